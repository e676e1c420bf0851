//! A server with sockets whose script lacks `network=ip` is told so. A program that also speaks the protocol runs.

use test_needs::needs;

use super::{GRADE, Outcome, Workspace};

const TCP: &str = "import socket\ns = socket.create_server(('127.0.0.1', 0))\ns.accept()\n";
const UDP: &str = "import socket\ns = socket.socket(type=socket.SOCK_DGRAM)\ns.bind(('127.0.0.1', 0))\ns.recv(1)\n";
/// Listens, sleeps for longer than a silent server is waited for, and then answers.
const METRICS: &str = "import json, socket, sys, time
s = socket.create_server(('127.0.0.1', 0))
time.sleep(5)
for m in map(json.loads, sys.stdin):
    body = {'type': 'init_ok', 'in_reply_to': m['body']['msg_id']}
    print(json.dumps({'src': m['dest'], 'dest': m['src'], 'body': body}), flush=True)
";

fn run(program: &str, time: &str, start: &str) -> Outcome {
    // The shell makes the program a child process.
    let script = format!("run \"sh -c 'python3 server.py; exit'\"\n{start}\n");
    Workspace::with(&[("server.py", program), ("script.txt", &script)]).master(&["--time", time, "script.txt"])
}

fn assert_advised(outcome: &Outcome, transport: &str) {
    let advice = format!("listens on a {transport} port: a server with sockets needs `network=ip`");
    assert!(outcome.text.contains(&advice) && !outcome.text.contains("flushed"), "{}", outcome.text);
}

#[needs(python3, ptrace)]
#[test]
fn a_listener_is_named_in_virtual_time_and_after_a_banner() {
    assert_advised(&run(TCP, "virtual", "nodes 1"), "TCP");
    assert_advised(&run(UDP, "virtual", "nodes 1"), "UDP");
    assert_advised(&run(&TCP.replace("s.accept", "print('ready')\ns.accept"), "auto", "cluster servers=1"), "TCP");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_server_that_only_listens_is_stopped_before_the_limit() {
    for (program, transport) in [(TCP, "TCP"), (UDP, "UDP")] {
        for (time, start) in [("auto", "cluster servers=3"), ("wall", "nodes 2"), ("shims", "nodes 1")] {
            let outcome = run(program, time, start);
            assert_advised(&outcome, transport);
            assert!(outcome.code == Some(3) && outcome.text.contains("it does not answer `init`;"), "{outcome:?}");
        }
    }
}

#[needs("/usr/bin/python3", ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn explore_and_grade_name_the_option() {
    let script = "run \"/usr/bin/python3 server.py\"\ncluster servers=1\nworkload echo rate=5 time=1s";
    let workspace = Workspace::with(&[("ada/server.py", TCP), ("hw/a.txt", script)]);
    assert_advised(&workspace.master(&[&GRADE[..], &["--seeds", "1"]].concat()), "TCP");
    let explore = ["explore", "--jobs", "1", "--seeds", "1", "--run", "/usr/bin/python3 ada/server.py"];
    assert_advised(&workspace.master(&explore), "TCP");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_program_with_a_metrics_port_may_start_slowly() {
    for (time, start) in [("auto", "cluster servers=1"), ("virtual", "nodes 1"), ("wall", "nodes 1")] {
        let outcome = run(METRICS, time, start);
        assert_eq!(outcome.code, Some(0), "{time}: {}", outcome.text);
    }
}
