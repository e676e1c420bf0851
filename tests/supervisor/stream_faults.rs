//! Tests the faults that look into TCP streams: `reset`, and segmentation on links with a rate. Programs must print the
//! same in virtual and in real time.

use std::fs;
use std::process::Output;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::python::python_word;

const START: &str = "run \"python3 streams.py serve\" port=80\ncluster servers=1 clients=1\n";
const AWAIT_CLIENT: &str = "exec c1 \"sh -c 'until rm /tmp/ready 2>/dev/null; do sleep 0.05; done'\" within 30s";
const HOSTS: [&str; 2] = ["s1", "fd00::10.0.0.1"];

fn directory() -> Project {
    let directory = Project::new();
    directory.write("streams.py", include_str!("streams.py"));
    directory.write("counter.py", include_str!("replicated_counter.py"));
    directory
}

fn run(directory: &Project, options: &[&str], script: &str) -> Output {
    directory.run(options, script)
}

/// Returns what a script prints, which must pass and find connections to reset.
#[track_caller]
fn printed(time: &str, script: &str) -> String {
    let output = run(&directory(), &["--time", time], &format!("{START}{script}"));
    assert!(
        output.status.success() && !golden(&output).contains("`reset` had no effect"),
        "{script}\n{}",
        golden(&output)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn both_ends_are_reset_under_every_fault(time: &str) {
    // What the client does, the faults before the reset, and the commands after it.
    let cases = [
        ("read", "", ""),
        ("read", "", "cut s1 c1"),
        ("read", "pause s1", "resume s1"),
        ("write", "", ""),
        ("write", "cut s1 c1", ""),
        ("write", "cut s1 -> c1", ""),
        ("write", "hold c1 -> s1", "release c1 -> s1"),
        ("write", "delay s1 c1 100ms", ""),
        ("write", "drop next 1 c1 -> s1\ndelay s1 -> c1 1s", ""),
    ];
    for host in HOSTS {
        let case = |(index, (mode, before, after))| {
            format!(
                "async a{index} = exec c1 \"python3 streams.py {mode} {host}\" within 60s\n{AWAIT_CLIENT}
                {before}\nwait 200ms\nreset s1 c1\n{after}\nawait a{index}
                expect exec s1 \"cat /tmp/end\" == ConnectionResetError within 60s
                exec s1 \"rm /tmp/end\"\nnetwork reset\n"
            )
        };
        let script: String = cases.into_iter().enumerate().map(case).collect();
        assert_eq!(printed(time, &script), "ConnectionResetError\n".repeat(cases.len()), "{host}");
    }
}

fn a_handshake_fails_and_the_next_connection_works(time: &str) {
    for fault in ["hold c1 -> s1", "hold s1 -> c1"] {
        let script = format!(
            "{fault}\nasync a = exec c1 \"python3 streams.py connect s1\" within 60s\n{AWAIT_CLIENT}
            wait 1s\nreset c1 *\nawait a\nheal\nexec c1 \"python3 streams.py fetch s1\""
        );
        assert!(printed(time, &script).starts_with("ConnectionRefusedError\nintact"), "{fault}");
    }
}

fn a_message_arrives_in_parts_over_a_slow_link(time: &str) {
    let fetches = HOSTS.map(|host| format!("exec c1 \"python3 streams.py fetch {host}\" within 60s\n")).concat();
    let script = format!("rate s1 c1 200kbit\n{fetches}drop next 3 s1 -> c1\nloss s1 -> c1 10%\n{fetches}");
    let printed = printed(time, &script);
    assert!(printed.starts_with("intact in parts\nintact in parts\n"), "{printed}");
    assert_eq!(printed.matches("intact").count(), 4, "{printed}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn connections_are_reset_in_virtual_time() {
    both_ends_are_reset_under_every_fault("virtual");
    a_handshake_fails_and_the_next_connection_works("virtual");
}

#[needs(python3, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn connections_are_reset_in_real_time() {
    both_ends_are_reset_under_every_fault("wall");
    a_handshake_fails_and_the_next_connection_works("wall");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn messages_are_segmented_in_virtual_time() {
    a_message_arrives_in_parts_over_a_slow_link("virtual");
}

#[needs(python3, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn messages_are_segmented_in_real_time() {
    a_message_arrives_in_parts_over_a_slow_link("wall");
}

/// The number of packets depends on the TCP stack, so only the lines about these faults are checked.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn resets_and_segments_are_in_the_transcript_the_statistics_and_the_diagram() {
    let directory = directory();
    let script = format!(
        "{START}rate s1 -> c1 200kbit\nexec c1 \"python3 streams.py fetch s1\"\nwait 1s
        async a = exec c1 \"python3 streams.py write s1\"\n{AWAIT_CLIENT}
        hold c1 -> s1\nwait 100ms\nreset s1 c1\nheal\nawait a\nwait 1s\n"
    );
    let options = ["-v", "--time", "virtual", "--connections", "--out", "record"];
    let transcript = golden(&run(&directory, &options, &script));
    for part in [
        "exit code: 0",
        "~ s1 -> c1 tcp:80 split into ",
        "~ s1 -> c1 tcp:80 RST injected",
        "~ c1 -> s1 tcp:80 RST injected",
        "~ c1 -> s1 tcp:80 lost (reset)",
        "~ c1 -> s1:80 reset, ",
        "c1 -> s1:80  2 opened, 1 reset, ",
        " 20001 B back",
    ] {
        assert!(transcript.contains(part), "no `{part}` in {transcript}");
    }
    let diagram = golden(&run(&directory, &["show", "record"], ""));
    for part in ["(segment 2 of ", "tcp:80 reset"] {
        assert!(diagram.contains(part), "no `{part}` in {diagram}");
    }
}

#[needs(ptrace)]
#[test]
fn a_reset_that_cannot_work_is_refused() {
    let start = "run \"sleep 1000\" network=ip\ncluster servers=2\n";
    let scripts = [
        "cluster servers=2\nreset s1 s2\n".to_owned(),
        format!("{start}reset s1 -> s2\n"),
        format!("{start}reset s1 s2\n"),
    ];
    let directory = directory();
    let yaml = "steps:\n  - run: {command: sleep 1000, network: ip}\n  - cluster: {servers: 2}\n  - reset: {between: [s1, s2]}\n";
    directory.write("reset.yaml", yaml);
    let outputs =
        scripts.iter().map(|script| run(&directory, &[], script)).chain([run(&directory, &["reset.yaml"], "")]);
    assert_output!(outputs.map(|output| golden(&output)).collect::<Vec<_>>().join("\n"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn explore_finds_a_blind_retry_only_with_resets() {
    let directory = directory();
    let python = python_word();
    let explore = |backup: &str, faults: &str| {
        let script = format!("run \"{python} -S counter.py {{name}} {backup}\" network=ip\ncluster servers=2\n");
        directory.write("counter.txt", script + "async a = exec s1 \"sleep 9\" within 60s\n");
        let options = ["--script", "counter.txt", "--faults", faults, "--seeds", "1..3", "--out", "found"];
        run(&directory, &[&["explore"], &options[..]].concat(), "")
    };
    for (backup, faults) in [("blind", "network"), ("careful", "network,resets")] {
        let output = explore(backup, faults);
        assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    }
    let output = explore("blind", "resets");
    assert_eq!(output.status.code(), Some(1), "{}", golden(&output));
    let found = fs::read_dir(directory.join("found")).unwrap().next().unwrap().unwrap().path();
    let script = fs::read_to_string(found).unwrap();
    assert!((1..=3).contains(&script.matches("reset s1 s2\n").count()), "not shrunk: {script}");
    assert!(golden(&run(&directory, &[], &script)).contains("an increment was applied twice"), "{script}");
}

#[test]
fn explore_refuses_resets_for_servers_without_tcp() {
    let output =
        golden(&Run::start(&["explore", "--run", "sh tests/maelstrom/echo.sh", "--faults", "all,resets"], "").end());
    assert!(output.starts_with("exit code: 2") && output.contains("requires servers that use TCP"), "{output}");
}
