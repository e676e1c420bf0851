//! Cases with only built-in nodes share processes, and nothing else.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{Read as _, Write as _};
use std::process::{Child, Stdio};

use crate::support::binary::{Run, kill, launcher_in, stdout_of};
use crate::support::project::{Project, quoted};
use crate::support::waiting::wait_until;

const WRITES: &str = "cluster servers=1 clients=1\nput c1 x 1\nexpect get c1 x == 1\n";
const ENDLESS: &str = "cluster servers=3 protocol=raft\nwait 100000s\n";

/// Starts `master test` with one job, and with a log of its processes.
fn start(project: &Project) -> Child {
    project.write("log", "");
    let mut command = project.test_command(&["--accept", "-j", "1"]);
    command.env("SPLITBRAIN_LOG", "info").env("SPLITBRAIN_LOG_FILE", "log").spawn().unwrap()
}

/// Returns the pid of each start of a node.
fn pids(project: &Project, node: &str) -> Vec<i32> {
    let prefix = format!("{node} has pid ");
    project.read("log").lines().filter_map(|line| line.split_once(&prefix)?.1.parse().ok()).collect()
}

fn has_ended(pid: i32) -> bool {
    // An orphan stays a zombie in a container without an init process.
    fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default().is_empty()
}

#[test]
fn a_process_is_reused_unless_it_was_killed_or_its_run_failed() {
    let program = format!("run \"{}\"\n{WRITES}", quoted(env!("CARGO_BIN_EXE_server")));
    let project = Project::with_scripts(&[
        ("a.txt", WRITES),
        ("b.txt", &format!("{WRITES}kill s1\nrestart s1\n")),
        ("c.txt", &program),
        ("d.txt", &format!("{WRITES}expect get c1 x == 2\n")),
        ("e.txt", WRITES),
    ]);
    let output = project.output_of(&start(&project).wait_with_output().unwrap());
    assert!(output.code == 1 && output.out.contains("4 accepted"), "{output:?}");
    let [a, b, restarted, c, d, e] = pids(&project, "s1")[..] else { panic!("{}", project.read("log")) };
    assert_eq!(a, b);
    assert_eq!(restarted, d);
    assert_eq!(BTreeSet::from([a, restarted, c, e]).len(), 4);
    assert!([a, restarted, c, e].into_iter().all(has_ended));
}

#[test]
fn the_record_of_a_case_does_not_depend_on_the_case_before() {
    let last = "cluster servers=1 clients=1 protocol=raft\nput c1 y 1\nexpect get c1 x == 1\n";
    let project = Project::with_scripts(&[("a.txt", &format!("{WRITES}pause s1\n")), ("b.txt", last)]);
    assert_eq!(start(&project).wait_with_output().unwrap().status.code(), Some(1));
    let [record] = &project.records()[..] else { panic!("one case fails") };
    assert_eq!(project.run_line("--out alone scripts/b.txt").status.code(), Some(1));
    for file in ["trace.jsonl", "history.jsonl", "transcript.txt", "nodes/c1/log", "nodes/s1/data/log"] {
        assert_eq!(fs::read(record.join(file)).unwrap(), fs::read(project.join("alone").join(file)).unwrap(), "{file}");
    }
}

#[test]
fn waiting_nodes_give_way_when_fds_run_out() {
    let clients = "cluster servers=1 clients=20\nput c1 x 1\nexpect get c1 x == 1\n";
    let servers = "cluster servers=20 clients=1\nput c1 x 1\nexpect get c1 x == 1\n";
    let project = Project::with_scripts(&[("a.txt", servers), ("b.txt", clients)]);
    let mut command = launcher_in("sh", &project.join("."));
    command.args(["-c", r#"ulimit -n 80 && exec "$0" test --accept -j 1"#, env!("CARGO_BIN_EXE_master")]);
    assert!(stdout_of(&Run::begin(&mut command, "").end()).contains("2 accepted"));
}

/// Starts a suite, and waits for its second case, in which `s1` is reused and `c1` waits for the third.
fn in_endless_case() -> (Project, Child) {
    let project = Project::with_scripts(&[("a.txt", WRITES), ("b.txt", ENDLESS), ("c.txt", WRITES)]);
    let runner = start(&project);
    wait_until("the second case runs", || !pids(&project, "s3").is_empty());
    (project, runner)
}

#[test]
fn the_death_of_a_reused_node_fails_only_its_case() {
    let (project, runner) = in_endless_case();
    kill(pids(&project, "s1")[0], "KILL");
    let output = project.output_of(&runner.wait_with_output().unwrap());
    assert!(output.code == 3 && output.out.contains("2 accepted"), "{output:?}");
}

#[test]
fn working_and_waiting_nodes_end_with_the_runner() {
    for (signal, code) in [("TERM", Some(130)), ("KILL", None)] {
        let (project, runner) = in_endless_case();
        kill(runner.id().cast_signed(), signal);
        assert_eq!(runner.wait_with_output().unwrap().status.code(), code);
        for node in ["s1", "c1"] {
            wait_until("the node has ended", || has_ended(pids(&project, node)[0]));
        }
        wait_until("no file is left", || !project.has_temporary());
    }
}

/// `master test` then starts another one. If it stayed, the signal would interrupt the next case.
#[test]
fn an_idle_resident_master_exits_on_a_signal() {
    let project = Project::with_files(&[("a.txt", WRITES)]);
    let mut command = project.master(&["node", "--parent", &std::process::id().to_string(), "runs"]);
    let mut resident = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let request = serde_json::to_string(&[OsString::from("a.txt")]).unwrap();
    writeln!(resident.stdin.as_mut().unwrap(), "{request}").unwrap();
    let mut response = [1];
    resident.stdout.as_mut().unwrap().read_exact(&mut response).unwrap();
    assert_eq!(response, [0]);
    kill(resident.id().cast_signed(), "TERM");
    wait_until("the master has exited", || has_ended(resident.id().cast_signed()));
    resident.wait().unwrap();
    assert!(!project.has_temporary());
}
