//! Tests what is said of programs with sockets that do not begin as the script expects.

use std::process::Command;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;

/// Only s1 is at fault: s2 first listens for itself and then for all, and s3 needs longer than anyone waits for s1.
#[needs(python3, namespaces, tun, ptrace)]
#[test]
#[ignore = "slow"]
fn loopback_only_listener_is_reported_immediately() {
    let script = r#"run "sh -c '[ {name} = s1 ] && exec python3 -m http.server 80 --bind 127.0.0.1; [ {name} = s2 ] && timeout 2 python3 -m http.server 80 --bind 127.0.0.1; [ {name} = s3 ] && sleep 5; exec python3 -m http.server 80'" port=80
cluster servers=3
"#;
    for time in ["virtual", "wall"] {
        let output = golden(&Run::start(&["--time", time], script).end()).replace(time, "TIME");
        assert_output!("a_server_that_listens_for_itself_only_is_reported_at_once", output);
    }
    // The run lasts as long as s3 needs, and not the 20 s for which others are waited for.
    let transcript = Run::start(&["-v", "--time", "virtual"], script).end();
    let transcript = String::from_utf8_lossy(&transcript.stdout);
    let end = transcript.lines().find_map(|line| line.split_once(" end: ")?.0.parse::<f64>().ok());
    assert!(end.is_some_and(|seconds| seconds < 6.0), "{transcript}");
}

#[needs(python3, ptrace)]
#[test]
fn wrong_listen_address_is_reported() {
    let script = "run \"python3 -S tests/process/listener.py 8080\" port=80\ncluster servers=1\n";
    assert_output!(golden(&Run::start(&["--time", "virtual"], script).end()));
}

#[needs(namespaces, tun, ptrace)]
#[test]
fn daemonizing_server_gets_a_foreground_hint() {
    let script = "run \"sh -c 'sleep 60 &'\" port=80\ncluster servers=1\n";
    for time in ["virtual", "wall"] {
        let output = golden(&Run::start(&["--time", time], script).end());
        assert!(output.contains("Start it in the foreground."), "{output}");
    }
    let stopped = "run \"sh -c 'sleep 1'\" port=80\ncluster servers=1\n";
    let output = golden(&Run::start(&["--time", "virtual"], stopped).end());
    assert!(output.contains("exited unexpectedly: exit status 0") && !output.contains("foreground"), "{output}");
}

/// An ordinary container refuses namespaces. The master loses the right to make them here.
#[needs(setpriv, root, namespaces, tun)]
#[test]
fn root_without_capabilities_gets_a_hint() {
    const WITHOUT_RIGHT: [&str; 3] = ["--bounding-set", "-sys_admin", "--"];
    let mut command = Command::new("setpriv");
    command.args(WITHOUT_RIGHT).args([env!("CARGO_BIN_EXE_master"), "--time", "wall"]);
    let output = golden(&Run::begin(&mut command, "run \"sleep 60\" network=ip\ncluster servers=1\n").end());
    assert!(output.starts_with("exit code: 4") && output.contains("`docker run --privileged`"), "{output}");
}

/// A server that takes long to listen again delays nobody else.
#[needs(python3, ptrace)]
#[test]
fn slow_start_does_not_block_other_nodes() {
    let script = "run \"sh -c 'test {name} = s2 && sleep 3; exec python3 -S tests/process/listener.py 6379'\" port=6379
cluster servers=2 clients=1
kill s2
async during = exec c1 \"sh -c 'sleep 1; python3 -S tests/sockets/while_busy.py s1'\"
restart s2
await during
";
    let output = golden(&Run::start(&["--time", "virtual"], script).end());
    assert_eq!(output, "exit code: 0\nstdout:\nanswered after 0.002 s\nstderr:\n");
}
