//! The options `store` and `chain`: a dump that fails is no empty store, and a fork is found.

use test_needs::needs;

use super::{FILE_STORE, assert_says, file_store, run};
use crate::support::project::Project;

#[needs(ptrace)]
#[test]
fn each_server_shows_its_own_store() {
    let header = format!("{FILE_STORE} store=\"sh kv.sh {{data}} dump\"\ncluster servers=3 clients=1\n");
    let output = run(&file_store(), &format!("{header}put c1 a 1\nkill s3\nsnapshot one\nexpect stores equal\n"));
    assert_says(&output, 1, "stdout:\ns1: store of 1 key\n  a: 1\ns2: empty store\ns3: dead\n");
    assert_says(&output, 1, "key `a` is `1` on s1 and missing on s2");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_failed_dump_fails_every_command_that_reads_it() {
    let failures = [
        ("sh -c 'echo down >&2; exit 7'", "exited with code 7"),
        ("sleep 99", "did not end within 200ms"),
        ("seq 200000", "more than 1 MiB"),
    ];
    let commands = [
        "snapshot one",
        "printStore s1",
        "printDepth s1",
        "expect stores equal",
        "expect not store s1 a == 1",
        "expect chain s1 length == 0",
        "stabilize",
        "verify chains",
        "verify all",
    ];
    for (index, (dump, reason)) in failures.into_iter().enumerate() {
        let header = format!(
            "run \"sleep infinity\" agreement consensus network=ip timeout=200ms store=\"{dump}\" chain=\"{dump}\"\n\
             cluster servers=2\n"
        );
        for command in if index == 0 { &commands[..] } else { &commands[..1] } {
            assert_says(&run(&Project::new(), &format!("{header}{command}\n")), 1, reason);
        }
    }
}

#[needs(ptrace)]
#[test]
fn dumps_that_show_nothing_prove_nothing() {
    let header = "run \"sleep infinity\" agreement eventual network=ip store=\"true\"\ncluster servers=2\n";
    assert_says(&run(&Project::new(), &format!("{header}expect stores equal\n")), 0, "every server has shown an empty");
    assert_says(&run(&Project::new(), &format!("{header}verify all\n")), 5, "nothing happened that could be checked");
}

/// Runs these lines after s1 and s2 have each appended a block of their own in a partition.
fn after_fork(agreement: &str, server: &str, lines: &str) -> String {
    let project = Project::with_files(&[("server.sh", server)]);
    let script = format!(
        "run \"sh server.sh {{data}}/chain\" agreement {agreement} network=ip timeout=1s chain=\"cat {{data}}/chain\"\n\
         cluster servers=2\nwait 1s\npartition s1 | s2\nexec all \"sh -c 'echo {{name}} >>{{data}}/chain'\"\n{lines}\n"
    );
    run(&project, &script)
}

#[needs(ptrace)]
#[test]
fn a_fork_is_a_violation_under_consensus_and_must_heal_otherwise() {
    let keeps_fork = "echo genesis >\"$1\"; exec sleep infinity";
    let ends_fork = "echo genesis >\"$1\"; sleep 3; printf 'genesis\\ns1\\n' >\"$1\"; exec sleep infinity";
    assert_says(&after_fork("consensus", ends_fork, "verify all"), 1, "s1 has block 2: s1");
    assert_says(&after_fork("eventual", keeps_fork, "heal\nverify all"), 1, "block 2 on s2: `s2`");
    assert_says(&after_fork("eventual", keeps_fork, "verify all"), 1, "block 2 on s2: `s2`");
    assert_says(&after_fork("eventual", ends_fork, "heal\nverify all"), 0, "all: holds");
}

#[needs(ptrace)]
#[test]
fn syscalls_take_time_only_with_a_cost() {
    let count = "sh -c 'for i in 1 2 3 4 5; do echo >/dev/null; done; date +%S'";
    let script = |option: &str| {
        format!("run \"sleep infinity\" network=ip{option}\ncluster servers=1\nexec s1 \"{count}\" within 10min\n")
    };
    assert_says(&run(&Project::new(), &script("")), 0, "stdout:\n00\n");
    let with_cost = run(&Project::new(), &script(" cost=50ms"));
    assert!(with_cost.starts_with("exit code: 0\n") && !with_cost.contains("\n00\n"), "{with_cost}");
    assert_says(&run(&Project::new(), &script(" cost=2s")), 2, "from 1us to 1s");
}

#[needs(ptrace)]
#[test]
fn stores_are_compared_again_after_the_operations_of_verify() {
    // Both servers show the same only until one of them has got a write.
    let system =
        format!("{FILE_STORE} store=\"sh kv.sh {{data}} dump\"").replace(" network", " agreement consensus network");
    let project = file_store();
    project.write("kv.sh", project.read("kv.sh").replace("key in *", "key in verify*"));
    let output = run(&project, &format!("{system}\ncluster servers=2 clients=1\nput c1 a 1\nverify progress\n"));
    assert_says(&output, 1, "they agreed until each client wrote and read a key");
}

#[needs(ptrace)]
#[test]
fn a_dump_that_hides_or_repeats_keys_does_not_pass_quietly() {
    let run_with = |dump: &str| {
        let system = format!("{FILE_STORE} store=\"{dump}\"").replace(" network", " agreement consensus network");
        run(&file_store(), &format!("{system}\ncluster servers=1 clients=1\nput c1 a 1\nverify all\n"))
    };
    assert_says(&run_with("echo version 1"), 5, "s.txt:4: the store that the servers show has nothing of any");
    assert_says(&run_with("sh -c 'echo user:1 a; echo user:2 b'"), 1, "it shows the key `user` twice");
}

/// Runs a line after a write to both servers of the file store, whose `part` is shown by `dump`.
fn after_write(part: &str, dump: &str, line: &str) -> String {
    let project = file_store();
    project.write("dump.sh", dump);
    let system = FILE_STORE.replace(" network", " agreement eventual timeout=200ms network");
    let writes = "cluster servers=2 clients=2\nmust put c1 a 1\nmust put c2 a 1";
    run(&project, &format!("{system} {part}=\"sh dump.sh {{data}}\"\n{writes}\n{line}\n"))
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_dump_is_evidence_only_if_it_can_show_writes() {
    for (part, check) in [
        // These two are no checks, so the dump matters only to what follows them.
        ("store", "stabilize\nexpect alive all"),
        ("store", "snapshot one\nexpect alive all"),
        ("store", "expect stores equal"),
        ("store", "verify converged"),
        ("store", "verify all"),
        ("chain", "expect chains equal"),
        ("chain", "verify chains"),
    ] {
        let output = after_write(part, "echo error 1: not a server", check);
        assert_says(&output, 5, &format!("s.txt:5: the {part} that the servers show has nothing of any acknowledged"));
        assert!(!output.contains("holds"), "{output}");
        assert_says(&after_write(part, "cat $1/* | cksum", check), 0, "");
    }
    assert_says(&after_write("store", "", "stabilize"), 0, "warning: s.txt:5: ");
    assert_says(&after_write("store", "", "expect stores equal"), 5, "has nothing of any acknowledged write");
}

#[needs(ptrace)]
#[test]
fn the_write_that_tests_a_dump_is_in_no_snapshot() {
    let output = after_write("chain", "cd $1; cksum * | cut -d' ' -f1", "stabilize\nsnapshot one");
    assert_says(&output, 0, "s1, s2: chain of 1 block\n");
}

#[needs(ptrace)]
#[test]
fn bytes_are_compared_as_bytes() {
    let run_with = |first: &str, second: &str, check: &str| {
        let print = format!("case $1 in s1) printf 'a={first}\\n' ;; *) printf 'a={second}\\n' ;; esac");
        let project = Project::with_files(&[("print.sh", &print), ("server.sh", "read line; . ./print.sh; read line")]);
        let system = "run \"sh server.sh {name}\" network=ip store=\"sh print.sh {name}\"";
        run(&project, &format!("{system}\ncluster servers=2\n{check}\n"))
    };
    const REPLACEMENT: &str = r"\357\277\275";
    for check in ["expect stores equal", "all: print\nexpect outputs equal within 1s"] {
        assert_says(&run_with(r"\200", r"\377", check), 1, "failed");
        assert_says(&run_with(r"\200", REPLACEMENT, check), 1, "failed");
        assert_says(&run_with(r"\200", r"\200", check), 0, "");
        assert_says(&run_with(REPLACEMENT, REPLACEMENT, check), 0, "");
    }
    let check = "expect exec s1 \"sh print.sh s1\" == \"a=\u{fffd}\"";
    assert_says(&run_with(REPLACEMENT, "", check), 0, "");
    assert_says(&run_with(r"\200", "", check), 1, "failed");
    let snapshot = run_with(r"\200", r"\377", "snapshot one exec=\"sh print.sh {name}\"");
    assert_says(&snapshot, 0, "s1: output of 1 line\n  a=\u{fffd}80\ns2: output of 1 line\n  a=\u{fffd}FF\n");
}

#[needs(ptrace)]
#[test]
fn a_fault_does_not_switch_off_the_check_of_responses() {
    let system = FILE_STORE.replace(" network", " agreement consensus network");
    let lines = "cluster servers=2 clients=1\nput c1 a 1\nstop s1\nget c1 a";
    assert_says(&run(&file_store(), &format!("{system}\n{lines}\n")), 1, "`linearizable` check found a violation");
}
