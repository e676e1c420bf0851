//! A server with sockets whose script lacks `network=ip` is told so. A program that also speaks the protocol runs.

use test_needs::needs;
use test_series::one_of;

use super::{GRADE, Outcome, master, open_project};
use crate::support::sampling::staggered;
use crate::support::waiting::with_limit_from;

const TCP: &str = "import socket\ns = socket.create_server(('127.0.0.1', 0))\ns.accept()\n";
const UDP: &str = "import socket\ns = socket.socket(type=socket.SOCK_DGRAM)\ns.bind(('127.0.0.1', 0))\ns.recv(1)\n";
const ASYNCIO: &str = "import asyncio\nasync def main():\n    await (await asyncio.start_server(print, '127.0.0.1', 0)).serve_forever()\nasyncio.run(main())\n";
const POLLING: &str = "import socketserver\nsocketserver.TCPServer(('127.0.0.1', 0), None).serve_forever()\n";
/// Ways to wait for longer than a stalled server is waited for.
const SLOW_STARTS: [&str; 7] = [
    "time.sleep(5)",
    "for i in range(10): time.sleep(.5)",
    "select.poll().poll(5000)",
    "t = threading.Thread(target=threading.Event().wait, args=[5]); t.start(); t.join()",
    "subprocess.run(['sleep', '5'])",
    "r, w = os.pipe(); signal.signal(signal.SIGALRM, lambda *_: os.write(w, b'x')); signal.alarm(5); os.read(r, 1)",
    "s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('ll', 5, 0))\ntry: s.accept()\nexcept OSError: pass",
];
/// Listens, runs `START`, and then answers.
const METRICS: &str = "import json, os, select, signal, socket, struct, subprocess, sys, threading, time
s = socket.create_server(('127.0.0.1', 0))
START
for m in map(json.loads, sys.stdin):
    body = {'type': 'init_ok', 'in_reply_to': m['body']['msg_id']}
    print(json.dumps({'src': m['dest'], 'dest': m['src'], 'body': body}), flush=True)
";

/// The wall limit is shorter than the limit for `init`, so a server that is not stopped early gives exit code 5.
fn run(program: &str, time: &str, start: &str) -> Outcome {
    run_with(&["--time", time, "--wall-limit", "50"], program, start)
}

fn run_with(options: &[&str], program: &str, start: &str) -> Outcome {
    // The shell makes the program a child process.
    let script = format!("run \"sh -c 'python3 server.py; exit'\" share=.\n{start}\n");
    master(&open_project(&[("server.py", program), ("script.txt", &script)]), &[options, &["script.txt"]].concat())
}

fn assert_advised(outcome: &Outcome, transport: &str) {
    let advice = format!("listens on a {transport} port: a server that uses sockets needs `network=ip`");
    assert!(outcome.text.contains(&advice) && !outcome.text.contains("flush"), "{}", outcome.text);
}

#[needs(python3, ptrace)]
#[test]
fn a_listener_is_named_in_virtual_time_and_after_a_banner() {
    let with_banner = TCP.replace("s.accept", "print('ready')\ns.accept");
    let cases = [
        (UDP, "virtual", "nodes 1", "UDP"),
        (TCP, "virtual", "nodes 1", "TCP"),
        (&with_banner, "auto", "cluster servers=1", "TCP"),
    ];
    for (program, time, start, transport) in cases.into_iter().step_by(one_of(2)) {
        assert_advised(&run(program, time, start), transport);
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_server_that_only_listens_is_stopped_before_the_limit() {
    for (program, transport) in [(TCP, "TCP"), (UDP, "UDP"), (ASYNCIO, "TCP")] {
        for (time, start) in [("auto", "cluster servers=3"), ("wall", "nodes 2"), ("shims", "nodes 1")] {
            let outcome = run(program, time, start);
            assert_advised(&outcome, transport);
            assert!(outcome.code == Some(3) && outcome.text.contains("; it did not respond to `init`"), "{outcome:?}");
        }
    }
}

#[needs("/usr/bin/python3", ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn explore_and_grade_name_the_option() {
    let script = "run \"/usr/bin/python3 server.py\"\ncluster servers=1\nworkload echo rate=5 time=1s";
    let project = open_project(&[("ada/server.py", TCP), ("hw/a.txt", script)]);
    assert_advised(&master(&project, &[&GRADE[..], &["--seeds", "1"]].concat()), "TCP");
    let explore = ["explore", "--jobs", "1", "--seeds", "1", "--run", "/usr/bin/python3 ada/server.py"];
    assert_advised(&master(&project, &explore), "TCP");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_program_with_a_metrics_port_may_start_slowly() {
    let ways = [("auto", "cluster servers=1"), ("virtual", "nodes 1")].map(|way| (way, SLOW_STARTS[1]));
    std::thread::scope(|scope| {
        for ((time, start), wait) in ways.into_iter().chain(SLOW_STARTS.map(|wait| (("wall", "nodes 1"), wait))) {
            scope.spawn(move || {
                let outcome = run(&METRICS.replace("START", wait), time, start);
                assert_eq!(outcome.code, Some(0), "{time}, {wait}: {}", outcome.text);
            });
        }
    });
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_server_that_polls_gets_a_warning_and_an_error_at_the_limit() {
    let warning = "warning: s1 has not responded to `init` yet, and listens on a TCP";
    let (_, text) = with_limit_from(6, warning, |seconds| {
        let outcome = run_with(&["--step-limit", seconds], POLLING, "cluster servers=1");
        assert_eq!(outcome.code, Some(3), "{outcome:?}");
        outcome.text
    });
    assert!(text.starts_with(warning) && text.contains("s1 listens on a TCP port"), "{text}");
}

#[needs(python3, ptrace)]
#[test]
fn a_dead_node_is_not_blamed_for_the_listener_of_another_program() {
    let script = "run \"python3 server.py\"\njoinServer 1\nrun \"python3 missing.py\"\njoinServer 2\n";
    let project = open_project(&[("server.py", &METRICS.replace("START", "")), ("script.txt", script)]);
    for time in staggered(["virtual", "wall"], 2, 1) {
        let outcome = master(&project, &["--time", time, "script.txt"]);
        let error = outcome.text.split_once("s2 died").unwrap_or_else(|| panic!("{outcome:?}")).1;
        assert!(outcome.code == Some(3) && !error.contains("listens"), "{outcome:?}");
    }
}

#[needs(python3, child_lists)]
#[test]
fn a_node_that_may_have_taken_the_port_is_named() {
    // The first process listens, and the second dies as if it had wanted the same port.
    let program = "import os, socket, time\ntry: os.mkdir('port')\nexcept OSError:\n    while not os.path.exists('port/open'): time.sleep(.01)\n    raise\n\
                   s = socket.create_server(('127.0.0.1', 0))\nos.mkdir('port/open')\ntime.sleep(60)\n";
    let outcome = run(program, "wall", "nodes 2");
    assert!(outcome.text.contains("runs the same program, and listens on a TCP port"), "{outcome:?}");
}
