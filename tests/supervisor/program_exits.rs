//! Ends of programs that talk TCP, on machines that live on: by `stop`, by a command of the script, and by themselves.

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Needs a moment to end after SIGTERM, ends with 3 when it is told to, and keeps a connection open when it is told to.
const SERVER: &str = r#"
import signal, socket, sys, time
def leave(*_):
    print("saves", flush=True)
    time.sleep(0.2)
    print("saved", flush=True)
    sys.exit(0)
signal.signal(signal.SIGTERM, signal.SIG_IGN if "deaf" in sys.argv else leave)
server, kept = socket.create_server(("", 80)), []
def note(what): open("keeps", "w").write(what)
note("nothing")
print("listens", flush=True)
while True:
    connection, _ = server.accept()
    word = connection.recv(100)
    if word == b"end": sys.exit(3)
    connection.sendall(b"hello")
    if word == b"stay":
        kept.append(connection)
        note("one")
    if word == b"greet": connection.close()
"#;

/// Prints what becomes of a connection after the greeting: nothing is sent then.
const CLIENT: &str = r#"
import socket, sys
try:
    connection = socket.create_connection((sys.argv[1], 80), 3 if "briefly" in sys.argv else 60)
    connection.sendall(sys.argv[2].encode())
    print(connection.recv(100).decode() or "closed at once")
    if sys.argv[2] == "stay": print(connection.recv(100).decode() or "closed")
except ConnectionError as error: print("refused or reset")
except socket.timeout: print("silence")
"#;

/// Does what `pkill -f serve.py` does.
const KILL: &str = r#"
import os, signal
for process in filter(str.isdigit, os.listdir("/proc")):
    os.stat(f"/proc/{process}")
    if b"\0serve.py" in open(f"/proc/{process}/cmdline", "rb").read(): os.kill(int(process), signal.SIGTERM)
"#;

fn folder() -> Project {
    let folder = Project::new();
    for (name, text) in [("serve.py", SERVER), ("ask.py", CLIENT), ("kill.py", KILL)] {
        folder.write(name, text);
    }
    folder
}

/// Removes the lines that list faults, because their times differ in real time.
fn without_fault_times(output: &str) -> String {
    let lists_faults = |line: &str| line.starts_with("  faults ") || line.starts_with("  no fault was in force");
    output.split_inclusive('\n').filter(|line| !lists_faults(line)).collect()
}

/// Returns what a script prints, in virtual time if this machine has that, and checks that it prints the same in real time.
fn output_in_both_times(script: &str) -> String {
    output_in_both_times_after(script, |output| output)
}

/// Like [`output_in_both_times`], but `normalize` first removes from each output what may differ in real time.
fn output_in_both_times_after(script: &str, normalize: fn(String) -> String) -> String {
    let folder = folder();
    let output_for = |time| normalize(without_fault_times(&golden(&folder.run(&["--time", time], script))));
    let (first, in_real_time) = (output_for("auto"), output_for("wall"));
    assert_eq!(first.replace(" --time auto", ""), in_real_time.replace(" --time wall", ""));
    first
}

#[needs(python3, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn stopped_host_refuses_connections_and_killed_host_is_silent() {
    let script = r#"run "python3 serve.py" network=ip port=80 share=.
cluster servers=1 clients=2
async kept = exec c2 "python3 ask.py s1 stay" within 120s
expect exec c1 "cat keeps" == one within 60s
stop s1
log s1
await kept
expect not alive s1
exec c1 "python3 ask.py s1 greet" within 60s
! stop s1
restart s1
exec c1 "python3 ask.py s1 greet" within 60s
stop s1 signal=KILL
exec c1 "python3 ask.py s1 greet" within 60s
kill s1
exec c1 "python3 ask.py s1 greet briefly" within 60s
"#;
    assert_output!(output_in_both_times(script));
}

#[needs(python3, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn program_that_ignores_stop_fails_the_run() {
    let script = r#"run "python3 serve.py deaf" network=ip port=80
cluster servers=2 clients=1
! stop s2 within 500ms
stop s1 within 1s
exec c1 "python3 ask.py s1 greet" within 60s
restart all
pause s1
exec c1 "python3 ask.py s1 greet briefly" within 60s
stop s1
"#;
    assert_output!(output_in_both_times(script));
}

#[needs(python3, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn unexpected_exit_fails_the_run() {
    let script = r#"run "python3 serve.py" network=ip port=80
cluster servers=3 clients=1
when s1 dies: cut s2 s3
exec c1 "python3 ask.py s1 end" within 60s
expect not alive s1 within 60s
! cut s2 s3
restart s1
exec s2 "python3 kill.py" within 60s
expect not alive s2 within 60s
restart s2
exec c1 "python3 ask.py s3 end" within 60s
expect not alive s3 within 60s
exec c1 "python3 ask.py s3 greet" within 60s
restart s3
exec c1 "python3 ask.py s3 greet" within 60s
"#;
    // In real time the command of line 11 may exit before the server does.
    let normalize = |output: String| output.replace("standard input:12: s3 exited", "standard input:11: s3 exited");
    assert_output!(output_in_both_times_after(script, normalize));
}

#[test]
fn only_programs_with_a_network_of_their_own_can_be_stopped() {
    let script = "cluster servers=1\nstop s1\n";
    assert_output!(golden(&Run::start(&[], script).end()));
}
