//! Tests programs that communicate over TCP or UDP, each in a network of its own. The programs and scripts are those of
//! `docs/programs/servers.md`.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;

use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use super::setup::IDLE_SERVER;
use crate::support::binary::{Run, golden, kill, sleepers, stdout_of};
use crate::support::manual::Page;
use crate::support::messages::{assert_output, message};
use crate::support::ports::Ports;
use crate::support::project::Project;
use crate::support::python::python_interpreter;
use crate::support::sampling::staggered;
use crate::support::waiting::{TIMEOUT, holds_within};

const PAGE: &str = "docs/programs/servers.md";
const PAGE_ON_WORKLOADS: &str = "docs/programs/workloads.md";

/// Returns a folder with the server of the documentation.
fn folder() -> Project {
    let folder = Project::new();
    folder.write("kv.py", Page::read(PAGE).block("python", "socketserver"));
    folder
}

#[needs(python3, namespaces)]
#[test]
#[ignore = "slow"]
fn documented_socket_server_matches_its_output() {
    let folder = folder();
    folder.write("kv.txt", Page::read(PAGE).block("text", "replicas agree"));
    let output = folder.run(&["--connections", "kv.txt"], "");
    assert_eq!(output.status.code(), Some(1), "{}", golden(&output));
    let (printed, reported) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let finding = reported.lines().find(|line| line.starts_with("failed: ")).expect("a finding");
    assert_eq!(format!("$ master kv.txt\n{printed}{finding}\n"), Page::read(PAGE).block("console", "master kv.txt"));
    let connections = Page::read(PAGE).block("console", "--connections").lines().skip(1).filter(|line| *line != "...");
    let missing: Vec<_> = connections.filter(|line| !reported.lines().any(|reported| reported == *line)).collect();
    assert!(missing.is_empty(), "{missing:?} in {reported}");
}

/// A program that runs on s1 and s2, and a question that each of them answers.
struct Service<'a> {
    /// The lines that start the servers and c1.
    start: &'a str,
    port: u16,
    /// The command that asks a server. `SERVER` stands for the name of the server.
    question: &'a str,
    answer: &'a str,
}

/// Applies every `step`-th network fault and process fault to s1, from the index `first` on. Checks after each that a
/// client notices the fault and its end.
fn meets_faults(folder: &Path, service: &Service<'_>, step: usize, first: usize) {
    let Service { start, port, question, answer } = service;
    let [one, two] = ["s1", "s2"].map(|server| format!("\"{}\"", question.replace("SERVER", server)));
    let ask = format!("expect exec c1 {one} == {answer} within 20s");
    let time_out = format!("! exec c1 {one} within 1s");
    let faults = [
        format!("cut c1 -> s1\n{time_out}\nexpect exec c1 {two} == {answer}\nheal\n{ask}\n"),
        format!("partition c1 s2 | s1\n{time_out}\nheal\n{ask}\n"),
        format!("drop tcp:{port} c1 s1\n{time_out}\nheal\n"),
        format!("may drop tcp:{} c1 s1\n{ask}\nheal\n", port + 1),
        format!("delay c1 -> s1 1500ms\n{time_out}\nnetwork reset\n"),
        format!("loss c1 -> s1 20%\n{ask}\nheal\n"),
        format!("duplicate c1 -> s1 50%\nreorder c1 -> s1 50%\n{ask}\nheal\n"),
        format!("pause s1\n{time_out}\nresume s1\n{ask}\n"),
        format!("kill s1\n{time_out}\nrestart s1\n{ask}\n"),
    ];
    let faults: String = staggered(faults, step, first).concat();
    stdout_of(&Run::start_in(folder, &[], format!("{start}\n{ask}\n{faults}")).end());
}

#[needs(python3, namespaces)]
#[test]
#[ignore = "slow"]
fn every_fault_reaches_a_server_with_sockets() {
    let folder = folder();
    let start = "run \"python3 kv.py {name} {name}\" network=ip port=80\ncluster servers=2 clients=1";
    let question = "python3 kv.py ask SERVER copy x here";
    meets_faults(folder.path(), &Service { start, port: 80, question, answer: "here" }, 1, 0);
    let script = "run \"python3 kv.py s1 s1\" network=ip port=80\ncluster servers=2 clients=1\n! exec c1 \"false\"\n! crash s1 after 1 output\n\
                  ! exec s2 \"python3 kv.py ask 192.0.2.1 get x\" within 300ms\n";
    assert_eq!(golden(&folder.run(&[], script)), "exit code: 0\nstdout:\nstderr:\n");
}

#[needs("redis-server", "redis-cli", ptrace)]
#[test]
fn every_fault_reaches_redis() {
    let start = "run \"redis-server --protected-mode no --save '' --dir {data}\" network=ip port=6379\n\
                 cluster servers=2 clients=1";
    let question = "redis-cli -h SERVER ping";
    let folder = Project::new();
    meets_faults(folder.path(), &Service { start, port: 6379, question, answer: "PONG" }, 8, 0);
}

/// The faults follow the script of the manual, in which a member that was cut off catches up.
/// etcd answers only if a majority of its members agrees, so s1 cannot answer alone.
#[needs(etcd, etcdctl, ptrace)]
#[test]
fn every_fault_reaches_etcd() {
    let start = Page::read(PAGE).block("text", "etcdctl");
    let question = "sh -c 'etcdctl --endpoints=SERVER:2379 get nothing && echo agreed'";
    let folder = Project::new();
    meets_faults(folder.path(), &Service { start, port: 2379, question, answer: "agreed" }, 9, 2);
}

/// A new golden file of such a script has only printed lines, because the times in a transcript differ in each run.
#[needs(namespaces, ptrace)]
#[test]
fn golden_file_captures_socket_program_output() {
    let folder = Project::new();
    folder.write("scripts/a.txt", format!("{IDLE_SERVER}exec s1 \"echo here\"\n"));
    for arguments in [&["test", "--accept"][..], &["test"]] {
        let output = folder.run(arguments, "");
        assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    }
    let golden = folder.read("snapshots/a/transcript.txt");
    assert_eq!(golden, "# printed lines only\nhere\n");
}

/// Returns how many packets are in a pcapng file, and how many of them were lost by a cut.
fn packets_in(file: &Path) -> (usize, usize) {
    let bytes = fs::read(file).expect("it was written");
    let number = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes")) as usize;
    let (mut at, mut packets, mut lost) = (0, 0, 0);
    while at < bytes.len() {
        // A block has its length at both ends, which shows that the blocks are complete.
        let length = number(at + 4);
        assert_eq!(number(at + length - 4), length);
        // Type 6 is an enhanced packet block. The packet begins 28 bytes after the start of the block.
        if number(at) == 6 {
            packets += 1;
            assert_eq!(bytes[at + 28] >> 4, 4, "an IPv4 packet");
            lost += usize::from(bytes[at..at + length].windows(10).any(|part| part == b"lost (cut)"));
        }
        at += length;
    }
    (packets, lost)
}

#[needs(bash, namespaces, ptrace)]
#[test]
fn packets_are_written_for_wireshark() {
    let folder = Project::new();
    // Nothing listens, so each attempt that reaches s1 is a SYN and a reset.
    let script = r#"run "sleep infinity" network=ip
cluster servers=1 clients=1
! exec c1 "bash -c ': < /dev/tcp/s1/80; : < /dev/tcp/s1/80'"
cut c1 s1
! exec c1 "bash -c ': < /dev/tcp/s1/80'" within 2s
"#;
    let file = folder.join("run.pcapng");
    // The second run replaces the file that the first has written.
    for _ in 0..2 {
        let output = folder.run(&["--pcap", "run.pcapng"], script);
        assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    }
    let (packets, lost) = packets_in(&file);
    assert!(lost > 0 && packets > lost + 3, "{lost} of {packets}");
    // A file that is no capture must not be replaced.
    fs::write(&file, "mine").expect("it can be written");
    let output = folder.run(&["--pcap", "run.pcapng"], script);
    assert_eq!((output.status.code(), fs::read(&file).expect("it is there")), (Some(2), b"mine".to_vec()));
}

/// The counts do not depend on how the kernel divides data into packets, or on retransmissions.
#[needs(python3, namespaces)]
#[test]
#[ignore = "slow"]
fn connections_are_counted_by_outcome() {
    let folder = folder();
    let serve = "import socket, sys
server = socket.create_server(('', 80))
while True:
    connection, _ = server.accept()
    left = 300000
    while left > 0: left -= len(connection.recv(left))
    connection.sendall(b'thanks')
    connection.close()
";
    let ask = "import socket, sys
connection = socket.create_connection((sys.argv[1], int(sys.argv[2])), 0.5)
connection.settimeout(None)
connection.sendall(bytes(300000))
print(connection.recv(6).decode())
";
    for (name, text) in [("serve.py", serve), ("ask.py", ask)] {
        folder.write(name, text);
    }
    let script = r#"run "python3 serve.py" port=80
cluster servers=2 clients=2
exec c2 "python3 ask.py s1 80"
exec c1 "python3 ask.py s1 80"
loss c1 s1 2%
exec c1 "python3 ask.py s1 80"
! exec c1 "python3 ask.py s2 81"
cut c1 s2
! exec c1 "python3 ask.py s2 80"
kill s1
! exec s2 "python3 ask.py s1 80"
"#;
    assert_output!(golden(&folder.run(&["--connections"], script)));
}

/// In virtual time the transcript says what became of connections, and a diagram shows the data that they carried. The file
/// for Wireshark and the counts are those of a run by the wall clock.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn connections_are_in_the_transcript_and_in_the_diagram_of_virtual_time() {
    let folder = folder();
    let script = r#"run "python3 kv.py {name} {servers:NAME}" network=ip port=80
cluster servers=2 clients=1
exec c1 "python3 kv.py ask s1 put color green"
exec c1 "python3 -c 'import socket; print(socket.socket().connect_ex((\"s1\", 81)))'"
cut s1 -> s2
exec c1 "python3 kv.py ask s1 put color red"
heal
exec c1 "sh -c 'for i in 1 2 3; do python3 kv.py ask s2 get color; done'"
"#;
    let options = ["-v", "--time", "virtual", "--connections", "--pcap", "run.pcapng", "--out", "record"];
    let output = folder.run(&options, script);
    assert_output!("connections_in_virtual_time", golden(&output));
    let (packets, lost) = packets_in(&folder.join("run.pcapng"));
    assert!(lost > 0 && packets > lost + 4, "{lost} of {packets}");
    let shown = folder.run(&["show", "record"], "");
    assert_output!("packets_in_a_diagram", golden(&shown));
}

/// A replay would start the program outside of its network, where it could disturb this machine.
#[needs(ptrace)]
#[test]
fn a_record_is_not_replayed() {
    let folder = Project::new();
    let script = r#"run "sh -c 'echo began >> begins; exec sleep 60'" network=ip share=.
cluster servers=1 clients=1
expect exec s1 "cat begins" == began within 5s
kill s1
"#;
    let recorded = folder.run(&["--out", "record"], script);
    assert_eq!(recorded.status.code(), Some(0), "{}", golden(&recorded));
    assert_output!(golden(&folder.run(&["replay", "record"], "")));
    assert_eq!(folder.read("begins"), "began\n");
}

#[needs("redis-server", "redis-cli", namespaces)]
#[test]
#[ignore = "slow"]
fn redis_loses_an_acknowledged_write() {
    let output = Run::start(&[], Page::read(PAGE).block("text", "replicaof")).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
}

#[needs("redis-server", "redis-cli", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn redis_with_a_promoted_replica_is_not_linearizable() {
    let output = golden(&Run::start(&["examples/redis.yaml"], "").end());
    assert!(output.starts_with("exit code: 1\n") && output.contains(&message("not-linearizable", &["0"])), "{output}");
}

#[needs(etcd, ptrace)]
#[test]
fn the_answers_of_etcd_are_linearizable_in_a_partition() {
    let mut script = Page::read(PAGE_ON_WORKLOADS).block("text", "gateway=etcd").to_owned();
    // Only CI runs the script at its full length.
    if !runs_all_cases() {
        script = script.replace("rate=20 time=10s", "rate=5 time=5s").replace("wait 4s", "wait 2s");
        // Slow clocks save the heartbeats of the ten seconds that follow the workload.
        script += "wait 1s\nclock all rate 0.01\n";
    }
    // Some requests must meet the partition.
    let output = Run::start(&[], script + "require availability < 1\n").end();
    assert!(golden(&output).starts_with("exit code: 0\nstdout:\nlin-kv: valid\n"), "{}", golden(&output));
}

/// The commands `read` and `write` of the script find old values at a server that was cut off.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn store_that_replicates_once_is_not_linearizable() {
    let output = Run::start_in(folder().path(), &[], Page::read(PAGE_ON_WORKLOADS).block("text", " read=")).end();
    let printed = golden(&output);
    assert!(printed.starts_with("exit code: 1\nstdout:\nlin-kv: not valid\n"), "{printed}");
    assert!(printed.contains(&message("not-linearizable", &["0"])), "{printed}");
}

#[needs(ptrace)]
#[test]
fn command_identifies_the_leader() {
    let script = r#"run "sleep infinity" network=ip
role "test -e {data}/leads"
cluster servers=2
exec s1 "touch {data}/leads"
expect leader == s1
kill leader
expect not alive s1
exec s2 "touch {data}/leads"
expect leader == s2 within 5s
"#;
    let output = Run::start(&[], script).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    let without = script.lines().filter(|line| !line.starts_with("role")).collect::<Vec<_>>().join("\n");
    assert_output!(golden(&Run::start(&[], without).end()));
}

#[needs(ptrace)]
#[test]
fn what_a_command_prints_is_compared_in_three_ways() {
    let print = r#"exec s1 "printf 'role:master\\r\\nreplicas:12\\r\\n'""#;
    let script = format!(
        r#"run "sleep 60" network=ip
cluster servers=1
expect {print} matches ^role:master$
expect {print} matches "replicas:\\d\\d$"
expect not {print} matches ^master
expect {print} matches "^replicas: \\d+$" "replicas are there"
expect exec s1 "true" matches ^$
"#
    );
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[test]
fn a_wrong_expression_is_found_before_anything_runs() {
    let script = r#"run "./server" network=ip port=80
cluster servers=1 clients=1
expect exec c1 "date" matches "(Mon|Tue"
expect exec c1 "date" matches [z-a] within 2s
expect exec c1 "date" match Mon
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn server_starts_with_the_given_run_options() {
    let script = r#"run "sh -c 'echo in $(basename $PWD); echo $GREETING $X; sleep 0.2; echo Ready to go; exec sleep 60'" network=ip ready="Ready to go" folder={data} env="GREETING='hello from {name},' X=1"
cluster servers=2
log s2
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn startup_timeout_is_configurable() {
    let script = r#"run "sh -c 'sleep 0.{id}; test -e {data}/slow && sleep 25; touch {data}/slow; echo up; exec sleep 60'" network=ip ready=up
cluster servers=2 within 150ms
kill s1
restart s1 within 90s
kill s1
restart s1 within 500ms
joinServer 3 within 200ms
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

/// Messages of earlier incarnations do not make a server ready. After the finding, later commands do not wait for it.
#[needs(ptrace)]
#[test]
fn server_not_ready_after_restart_fails_the_run() {
    let script = r#"run "sh -c 'echo begins; [ -e again ] || { touch again; echo Ready; }; exec sleep 60'" network=ip ready=Ready folder={data}
cluster servers=2
kill s1,s2
restart s1,s2
joinServer 3
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn restart_starts_what_the_server_ran_and_join_server_the_latest_run() {
    let script = r#"run "sh -c 'echo one; exec sleep 60'" network=ip ready=one
cluster servers=1
run "sh -c 'echo two; exec sleep 60'" network=ip ready=two
joinServer 2
kill s1
restart s1
log s1
kill s1
joinServer 1
log s1
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

/// Through shared sockets or memory, programs could communicate despite a partition, or replace files of programs on
/// this machine.
#[needs(ipcs, grep, ipcmk, namespaces, tun, ptrace)]
#[test]
fn sockets_and_shared_memory_of_a_node_are_its_own() {
    let places = ["/dev/shm", "/run", "/tmp"].map(|folder| format!("{folder}/splitbrain-test-{}", std::process::id()));
    let of_machine = Project::new_in("/tmp");
    fs::write(of_machine.path().join("file"), "of the machine").expect("our folder");
    let socket = tempfile::Builder::new().make_in("/tmp", |path| UnixListener::bind(path)).expect("a socket");
    let (places, file, socket) = (places.join(" "), of_machine.path().join("file"), socket.path().to_owned());
    let (file, socket) = (file.display(), socket.display());
    let look = format!("\"sh -c 'ls {places} 2> /dev/null; ipcs -m | grep -c 1000000; true'\"");
    let script = format!(
        r#"run "sleep 600" network=ip
cluster servers=2
exec s1 "touch {places}" within 60s
exec s1 "ipcmk -M 1000000" within 60s
exec s1 "cat {file}" within 60s
! exec s1 "ls {socket}" within 60s
exec s2 {look} within 60s
kill s1
restart s1
exec s1 {look} within 60s
"#
    );
    let folder = Project::new();
    for time in ["wall", "virtual"] {
        let output = golden(&folder.run(&["--time", time], script.as_str()));
        let output = output.replace(&std::process::id().to_string(), "ID");
        assert_output!("sockets_and_shared_memory_of_a_node_are_its_own", output);
    }
    let left: Vec<_> = places.split(' ').filter(|place| Path::new(place).exists()).collect();
    assert!(left.is_empty(), "{left:?}");
}

/// The master checks the servers one after the other, and must not report the second one.
#[needs(python3, ptrace)]
#[test]
fn only_the_server_that_does_not_listen_is_reported() {
    let script = r#"run "sh -c '[ {name} = s1 ] || exec python3 -S tests/supervisor/adapters/server.py; exec sleep 60'" port=80
cluster servers=2
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

/// Faults do not affect connections to the outside. A connection that fails must be an error for the program, and not
/// an empty answer.
#[needs(bash, namespaces, tun)]
#[test]
fn nodes_reach_what_the_script_names_outside_and_nothing_else() {
    let service = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = service.local_addr().expect("it has one").port();
    let reserved = Ports::reserve(1);
    let closed = reserved.first;
    std::thread::spawn(move || {
        while let Ok((mut connection, _)) = service.accept() {
            let _ = connection.write_all(b"from outside\n");
        }
    });
    let ask = |host: &str, port: u16| format!("\"bash -c 'cat < /dev/tcp/{host}/{port}'\"");
    let (known, gone, itself) = (ask("db", port), ask("gone", closed), ask("localhost", port));
    let script = format!(
        "run \"sleep 600\" network=ip outside=\"db=localhost:{port} gone=localhost:{closed}\"
cluster servers=1 clients=1
exec s1 {known} within 60s
cut s1 c1
exec c1 {known} within 60s
heal
kill s1
restart s1
exec s1 {known} within 60s
! exec c1 {itself} within 30s
! exec c1 {gone} within 30s
log c1
"
    );
    let output = golden(&Run::start(&[], script.as_str()).end());
    let output = output.replace(&port.to_string(), "PORT").replace(&closed.to_string(), "CLOSED");
    assert_output!(output);
}

#[needs(linux)]
#[test]
fn invalid_startup_options_are_explained() {
    let without_network = "run \"./server\" env=A=1\ncluster servers=1\n";
    let errors = r#"run "./server" network=ip env="A=1 B 2"
run "./server" network=ip ready="" folder=
run "./server" network=ip prot=80 redy="is ready"
run "./server" network=ip outside="pypi.org"
run "./server" network=ip outside="localhost:5432"
run "./server" network=ip outside="a=b:1 a=c:1"
run "./server" network=ip ready="is ready
"#;
    let taken = "run \"./server\" port=80 outside=\"web=localhost:80\"\n";
    let no_folder = "run \"./server\" network=ip folder=work/{name}\ncluster servers=1\n";
    let output = [without_network, errors, taken, no_folder].map(|script| golden(&Run::start(&[], script).end()));
    assert_output!(output.join("\n"));
}

#[test]
fn a_misspelled_placeholder_is_found_before_anything_runs() {
    let script = r#"run "./server --name {nam} {servers:NAME}" network=ip
run "./server --peers {server:NAME}" port=80
run "./server" network=ip folder={dat}/{name}
run "awk '{print}' {\"name\":1} ${names}" network=ip env="PEERS={servers}"
role "curl http://{adress}/leader"
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(namespaces, tun)]
#[test]
fn options_unsupported_by_socket_programs_are_rejected() {
    let script = "run \"sleep 60\" network=ip\ncluster servers=1\n";
    assert_output!(golden(&Run::start(&["--protocol", "raft"], script).end()));
    let output = Run::start(&["--time", "wall"], script).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
}

#[test]
fn exec_requires_a_node_with_its_own_network() {
    let output = Run::start(&[], "cluster servers=1\nexec s1 \"true\"\n").end();
    assert_output!(golden(&output));
}

#[test]
fn socket_program_accepts_requests_only_from_its_own_clients() {
    let asked = "run \"./server\" network=ip port=80\ncluster servers=1 clients=1\nput c1 x 1\nworkload echo\nexpect get c1 x == 1\n\
                 verify all\n";
    let named = "run \"./server\" network=ip port=0\nrun \"./server\" network=udp\n";
    let output = [asked, named].map(|script| golden(&Run::start(&[], script).end()));
    assert_output!(output.join("\n"));
}

/// What a program finds out about sockets, compared with what the same program finds on this machine.
#[needs(python3, ptrace, ipv6)]
#[test]
fn sockets_behave_as_on_linux() {
    let rounds = (1_500 / one_of(30)).to_string();
    for arguments in [&["-S", "tests/sockets/linux.py"][..], &["-S", "tests/sockets/datagrams.py", &rounds]] {
        let native = stdout_of(&Command::new(python_interpreter()).args(arguments).output().expect("it runs"));
        let script = format!("{IDLE_SERVER}exec s1 \"python3 {}\" within 60s\n", arguments.join(" "));
        assert_eq!(stdout_of(&Run::start(&["--time", "virtual"], script).end()), native);
    }
}

/// A connection is opened at once, however much the program does meanwhile.
#[needs(python3, ptrace)]
#[test]
fn a_busy_program_opens_connections_without_delay() {
    let script = "run \"sleep 60\" network=ip\ncluster servers=1 clients=1\n\
                  exec c1 \"python3 tests/sockets/while_busy.py s1\"\n";
    let output = Run::start(&["--time", "virtual"], script).end();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "answered after 0.002 s\n", "{}", golden(&output));
}

/// Each fault shows in the answers that a client gets, and in how often it has to ask. They are the same in each run.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn every_fault_reaches_datagrams() {
    let script = "run \"python3 tests/sockets/question.py serve\" network=ip ready=Ready
cluster servers=2 clients=1
exec c1 \"python3 tests/sockets/question.py s1\" within 9s
loss c1 s1 20%
exec c1 \"python3 tests/sockets/question.py s1\" within 60s
heal
duplicate c1 s1 50%
exec c1 \"python3 tests/sockets/question.py s1\" within 9s
heal
reorder c1 s1 50%
exec c1 \"python3 tests/sockets/question.py s1\" within 9s
heal
drop udp:53 c1 -> s1
! exec c1 \"python3 tests/sockets/question.py s1\" within 9s
exec c1 \"python3 tests/sockets/question.py s2\" within 9s
heal
cut s1 -> c1
! exec c1 \"python3 tests/sockets/question.py s1\" within 9s
heal
exec c1 \"python3 tests/sockets/question.py s1\" within 9s
";
    let [output, again] = [0; 2].map(|_| Run::start(&["--time", "virtual", "--trace-hash"], script).end());
    assert_eq!(golden(&output), golden(&again));
    assert_output!(String::from_utf8_lossy(&output.stdout));
}

/// Servers that work under a user of their own still find the others by their names.
#[needs(setpriv, getent, root, namespaces, ptrace)]
#[test]
fn a_program_may_change_its_user_in_virtual_time() {
    let change = "setpriv --reuid 65534 --regid 65534 --clear-groups";
    let script = format!("run \"sleep 60\" network=ip\ncluster servers=2\nexec s1 \"{change} getent ahostsv4 s2\"\n");
    assert_output!(golden(&Run::start(&["--time", "virtual"], script).end()));
}

/// A program may start processes in a session of their own. These must end too.
#[needs(setsid, namespaces, tun, ptrace)]
#[test]
fn nothing_outlives_a_master_that_is_killed() {
    let mark = format!("86400.{}", std::process::id());
    // In virtual time a command that only sleeps would be over at once, so this one goes on to compute.
    let compute = format!("sh -c 'setsid sleep {mark} & sleep 1; while :; do read x < /dev/null; done'");
    for (time, command) in [("wall", format!("setsid sleep {mark}")), ("virtual", compute)] {
        ends_with_the_master(&mark, time, &command);
    }
}

fn ends_with_the_master(mark: &str, time: &str, command: &str) {
    let script = format!("run \"sleep {mark}\" network=ip\ncluster servers=2\nexec s1 \"{command}\" within 60s\n");
    let run = Run::start(&["--time", time, "--step-limit", "60"], script);
    let count = || sleepers(mark);
    let becomes = |wanted: usize| holds_within(TIMEOUT, || count() == wanted);
    assert!(becomes(3), "{} processes run", count());
    kill(run.process(), "KILL");
    assert!(becomes(0), "{} processes are left", count());
    run.end();
}
