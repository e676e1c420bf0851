//! Tests `workload durable` with each way in which requests reach servers.

use std::fs;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::in_memory::output_in_memory;
use crate::support::messages::{assert_output, message};
use crate::support::project::{Project, quoted};
use crate::support::python::python_word;

const RESTART: &str = "workload durable rate=10 time=1s\nwait 500ms\nkill all\nwait 2s\nrestart all\n";

/// Runs a script, and asserts its exit code and a part of its output. `master check` must agree about its record.
fn assert_verdict(script: &str, code: i32, text: &str) -> String {
    let folder = Project::new();
    let record = folder.join("record");
    let record = record.to_str().expect("UTF-8");
    let [run, checked] = [(&["--out", record][..], script), (&["check", record], "")]
        .map(|(arguments, input)| golden(&Run::start(arguments, input).end()));
    let exit = format!("exit code: {code}\n");
    assert!(run.starts_with(&exit) && run.contains(text), "{run}");
    assert!(checked.starts_with(&exit) && checked.contains(" of durable"), "{checked}");
    assert!(code != 1 || checked.contains(text), "{checked}");
    // The path is in quotes if it has a space.
    run.replace(&format!("'{record}'"), "RECORD").replace(record, "RECORD")
}

#[test]
fn writes_that_lying_disks_lose_are_listed() {
    let script = "protocol raft\ncluster servers=2\nwait 1s\nworkload durable rate=20 time=1s\nwait 300ms\ndisk all lie\n\
                  wait 800ms\ncrash all\nrestart all\n";
    assert_output!(assert_verdict(script, 1, &message("lost-writes", &[])));
    let honest = output_in_memory(&script.replace("disk all lie\n", ""));
    assert!(honest.starts_with("exit code: 0\n") && honest.contains("durable: valid"), "{honest}");
}

#[test]
#[ignore = "slow"]
fn the_reads_wait_for_the_end_of_the_script() {
    let start = "protocol raft\ncluster servers=3\nwait 1s\nworkload durable rate=20 time=1s\nwait 500ms\n";
    assert_verdict(&format!("{start}crash all\nwait 30s\nrestart all\n"), 0, "durable: valid");
    assert_verdict(&format!("{start}crash all\nwait 30s\n"), 5, "no server could be asked at the end");
    assert_verdict(&format!("{start}crash s1\n"), 0, "durable: valid");
    assert_verdict(&format!("{start}crash s1\ncrash s2\n"), 5, "could not be read back");
}

#[test]
fn the_default_store_may_stamp_its_responses() {
    assert_verdict("cluster servers=1\nworkload durable time=2s\n", 0, "durable: valid");
}

#[test]
fn a_second_workload_has_keys_of_its_own() {
    assert_verdict(
        "protocol raft\ncluster servers=1\nworkload durable time=2s\nworkload durable time=2s\n",
        0,
        "durable: valid",
    );
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_maelstrom_program_is_read_back() {
    let script = |program: &str| format!("run \"python3 tests/maelstrom/{program}\"\nnodes 2\n{RESTART}");
    assert_verdict(&script("saving.py lin-kv"), 0, "durable: valid");
    assert_verdict(&script("workloads.py lin-kv keeps-nothing"), 1, "missing on n0, n1");
}

/// The reads fail until 15 s after the script's end, which is later than the first final read.
#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn commands_are_retried_while_a_server_recovers() {
    let folder = Project::new();
    let store = folder.join("store.sh");
    let text = "cd $2; case $1 in
        serve) rm -f /tmp/ready; sleep 15; touch /tmp/ready; exec sleep 1000;;
        write) echo $4 > $3;;
        read) test -e /tmp/ready || exit 1; test ! -e $3 || cat $3;;
        esac";
    fs::write(&store, text).expect("it is saved");
    let script = format!(
        "run \"sh STORE serve {{data}}\" network=ip read=\"sh STORE read {{data}} {{key}}\" \
         write=\"sh STORE write {{data}} {{key}} {{value}}\"\ncluster servers=1\n{RESTART}"
    );
    let script = script.replace("STORE", &quoted(&store));
    assert_verdict(&script, 0, "durable: valid");
    assert_verdict(&script.replace("{value}", "7{value}"), 1, "s1 returned 71000000");
}

#[needs("redis-server", "redis-cli", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn redis_keeps_writes_only_with_persistence() {
    let script = |options: &str| {
        format!(
            "run \"redis-server --protected-mode no --save '' --dir {{data}} {options}\" gateway=redis\n\
             cluster servers=2\nexec s2 \"redis-cli replicaof s1 6379\"\n\
             workload durable rate=20 time=1s\nwait 1s\nkill s1\nrestart s1\n"
        )
    };
    assert_verdict(&script("--appendonly yes --appendfsync always"), 0, "durable: valid");
    assert_verdict(&script(""), 1, "missing on s1\n");
}

#[needs(etcd, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_keeps_writes_when_all_members_are_killed() {
    let script = "run \"etcd --name {name} --data-dir {data} --initial-cluster {servers:NAME=http://NAME:2380} \
                  --initial-advertise-peer-urls http://{name}:2380 --listen-peer-urls http://{address}:2380 \
                  --listen-client-urls http://{address}:2379 --advertise-client-urls http://{name}:2379\" \
                  gateway=etcd\ncluster servers=3\nwait 3s\n\
                  workload durable rate=20 time=1s\nwait 800ms\nkill all\nrestart all\n";
    assert_verdict(script, 0, "durable: valid");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_search_finds_a_store_that_forgets() {
    let folder = Project::new();
    let out = folder.path().to_str().expect("UTF-8");
    let search = "explore --gateway redis --workload durable --servers 1 --seeds 1".split(' ');
    let program = format!("{} tests/sockets/store.py", python_word());
    let search: Vec<_> = search.chain(["--run", &program, "--out", out]).collect();
    let found = golden(&Run::start(&search, "").end());
    assert!(found.starts_with("exit code: 1\n") && found.contains(": missing on s1"), "{found}");
    assert!(!found.contains("can be lost"), "the headline of `verify durable`: {found}");
}
