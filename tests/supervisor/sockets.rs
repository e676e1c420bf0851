//! Tests what `socket_sequences.rs` leaves out: calls that block, timers, and datagrams for several nodes.

use std::path::Path;
use std::process::Command;

use test_needs::needs;

use super::setup::{IDLE_SERVER, output_of};
use crate::support::binary::stdout_of;
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::python::python_interpreter;

fn programs() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/supervisor"))
}

#[needs(python3, ptrace)]
#[test]
fn blocking_calls_signals_and_epoll_behave_as_on_linux() {
    let native =
        stdout_of(&Command::new(python_interpreter()).arg("sockets.py").current_dir(programs()).output().unwrap());
    assert!(native.contains("\na_blocking_write_is_whole (True, [12048000])\n"), "{native}");
    assert_eq!(output_of(programs(), &format!("{IDLE_SERVER}exec s1 \"python3 sockets.py\" within 90s\n")), native);
}

#[needs(python3, ptrace)]
#[test]
fn timers_find_a_dead_peer() {
    let cases = "keepalive user-timeout retransmission connect connect-timeout";
    // `wait` skips idle time, whereas `await` polls in each millisecond.
    let script = format!(
        "run \"python3 -S peers.py sink\" port=80\ncluster servers=1 clients=1\n\
         async failures = exec c1 \"python3 -S peers.py wait_for_failures {cases}\" within 2000s\n\
         wait 1s\nkill s1\nwait 1000s\nawait failures\n"
    );
    assert_output!(output_of(programs(), &script));
}

#[needs(python3, ptrace)]
#[test]
fn broadcast_and_multicast_reach_other_nodes_as_each_link_allows() {
    let script = "run \"python3 -S peers.py listen groups\" network=ip ready=up
        cluster servers=2 clients=1
        run \"python3 -S peers.py listen\" network=ip ready=up
        joinServer 3
        cut c1 s2
        exec c1 \"python3 -S peers.py announce first\"
        exec s2 \"python3 -S peers.py announce second\"
        wait 1s
        log all\n";
    assert_output!(output_of(programs(), script));
}

#[needs(bash, python3, ptrace)]
#[test]
fn a_packet_for_a_node_that_has_not_started_is_lost() {
    let server =
        "sh -c 'python3 -S peers.py announce early; echo x | bash -c \\\"cat > /dev/udp/10.0.0.77/9\\\"; exec sleep 9'";
    let script =
        format!("run \"{server}\" network=ip\ncluster servers=1 clients=1\nwait 1s\nlog s1\nexec c1 \"echo ok\"\n");
    assert_eq!(output_of(programs(), &script), "ok\n");
}

#[needs(go, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn go_reads_a_socket_beside_a_busy_goroutine() {
    let directory = Project::with_program("program", "go tests/supervisor/busy_reader.go");
    assert_eq!(output_of(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program\" within 5s\n")), "hello\n");
}
