//! Tests workloads for servers that talk TCP, and the search for schedules that such servers do not survive.

use std::fs;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::python::python_word;

const STORE: &str = "run \"python3 tests/sockets/store.py {data}/store\" gateway=redis\n";

#[needs(python3, ptrace)]
#[test]
fn a_gateway_takes_requests_to_a_server_that_talks_tcp() {
    let script = "cluster servers=1
call s1 {\"type\":\"write\",\"key\":1,\"value\":2}
call s1 {\"type\":\"cas\",\"key\":1,\"from\":2,\"to\":\"x\"}
call s1 {\"type\":\"cas\",\"key\":1,\"from\":2,\"to\":3}
call s1 {\"type\":\"cas\",\"key\":2,\"from\":2,\"to\":3}
kill s1
restart s1
call s1 {\"type\":\"read\",\"key\":1}
call s1 {\"type\":\"read\",\"key\":2}
call s1 {\"type\":\"add\",\"element\":1}
call s1 {\"type\":\"read\"}
workload lin-kv time=5s
";
    let refused = "run \"sleep 60\" network=ip\ncluster servers=1\nworkload lin-kv\n";
    let silent = "run \"sleep 60\" network=ip gateway=etcd\ncluster servers=1\ncall s1 {\"type\":\"read\",\"key\":1}\n";
    let output = [&(STORE.to_owned() + script), refused, silent].map(|script| golden(&Run::start(&[], script).end()));
    assert_output!(output.join("\n"));
}

#[needs(python3, namespaces, tun, ptrace)]
#[test]
fn gateway_workload_requires_virtual_time() {
    let output = golden(
        &Run::start(&["--time", "wall"], STORE.to_owned() + "cluster servers=1\nworkload lin-kv time=1s\n").end(),
    );
    assert!(output.starts_with("exit code: 1\n") && output.contains("require virtual time"), "{output}");
}

/// The lines of the user's script stay, and faults come behind its workload.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn random_faults_are_injected_into_a_user_script() {
    let folder = Project::new();
    let (script, out) = (folder.join("mine.txt"), folder.join("found"));
    let mine = "# Mine\nseed 7\n".to_owned()
        + STORE
        + "cluster servers=1 clients=1\nexec c1 \"true\"\nworkload lin-kv rate=2 time=1s\nexec c1 \"false\"\n";
    fs::write(&script, mine).expect("it is saved");
    let [path, out] = [&script, &out].map(|path| path.to_str().expect("UTF-8"));
    let found = Run::start(&["explore", "--script", path, "--seeds", "3", "--out", out], "").end();
    assert_eq!(found.status.code(), Some(1), "{}", golden(&found));
    // The script fails without faults, in a run that has its own seed.
    let saved = folder.read("found/script-7.txt");
    assert_output!(saved);
    fs::write(&script, "seed 7\n").expect("it is saved");
    let empty = Run::start(&["explore", "--script", path], "").end();
    assert!(golden(&empty).contains("add a line such as"), "{}", golden(&empty));
}

/// A store that keeps nothing on its disk loses an acknowledged write at a kill, and one that keeps it does not.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_store_that_forgets_is_found() {
    let folder = Project::new();
    let out = folder.path().to_str().expect("UTF-8");
    let python = python_word();
    let explore = |program: &str, seeds: &str, faults: &str| {
        let program = &program.replacen("python3", &python, 1);
        let search =
            ["explore", "--run", program, "--gateway", "redis", "--servers", "1", "--seeds", seeds, "--out", out];
        Run::start(&[&search[..], &["--faults", faults]].concat(), "").end()
    };
    let found = explore("python3 tests/sockets/store.py", "1..20", "all");
    assert_eq!(found.status.code(), Some(1), "{}", golden(&found));
    let script = folder.read("register-1.txt");
    assert!((script.contains("\nkill ") || script.contains("\nstop ")) && script.lines().count() <= 15, "{script}");
    // This store never syncs, so it does not survive a power loss.
    let right = explore("python3 tests/sockets/store.py {data}/store", "1..10", "processes");
    assert_eq!(right.status.code(), Some(0), "{}", golden(&right));
    let ends = golden(&explore("python3 -c 'raise SystemExit(7)'", "1", "all"));
    let reason = "stderr:\nerror: the program failed to start: s1 exited unexpectedly: exit status 7\n";
    assert!(ends.starts_with("exit code: 2\n") && ends.contains(reason), "{ends}");
}
