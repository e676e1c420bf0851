//! Tests programs that repeat a syscall in vain.

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::project::Project;

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_long_wait_takes_few_rounds_and_ends_when_another_thread_has_run() {
    let directory = Project::with_program("a.out", "cc -pthread tests/supervisor/syscall_loops.c");
    let kinds = ["refused", "eof", "epipe", "empty", "poll", "yield", "sleep", "access", "stat"];
    let commands = kinds.map(|kind| format!("exec s1 \"./a.out {kind}\" within 30s\nwait 61s\n")).concat();
    let script = format!("run \"sleep 10000\" network=ip\ncluster servers=1\n{commands}");
    let expected = kinds.map(|kind| format!("{kind}: 0 ms late, after few rounds\n")).concat();
    let output = golden(&directory.run(&["--time", "virtual"], script));
    assert_eq!(output, format!("exit code: 0\nstdout:\n{expected}stderr:\n"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn servers_that_retry_until_their_peer_listens_connect_and_see_packets_at_once() {
    let directory = Project::new();
    let program = "import socket, sys, time
me = int(sys.argv[1])
listener = socket.create_server(('localhost', 5000 + me))
while (peer := socket.socket()).connect_ex(('localhost', 5003 - me)): pass
time.sleep(10 * (me - 1))
peer.send(str(time.time()).encode())
connection, _ = listener.accept()
connection.setblocking(False)
while me == 1:
    try: print('late', round(-float(connection.recv(99)) + time.time(), 3))
    except BlockingIOError: pass
input()
";
    directory.write("a.py", program);
    let script = "run \"python3 a.py {id}\" network=localhost\ncluster servers=2\nwait 15s\n";
    let output = golden(&directory.run(&[], script));
    assert_eq!(output, "exit code: 0\nstdout:\ns1: late 0.001\nstderr:\n");
}
