//! The option `--system` in each subcommand, and the golden files of each system.

use splitbrain_commands::{check, parse_checked};
use splitbrain_script::Source;
use test_needs::needs;

use super::{FILE_STORE, assert_says, file_store, master};
use crate::support::project::{Project, quoted};

const SCRIPT: &str =
    "cluster servers=1 clients=1 protocol=raft seed=7\nput c1 a 1\nget c1 a\nsnapshot end\nverify all\n";

/// Returns a project with a script, the system `good.txt`, and `bad.txt`, which forgets every write.
fn project() -> Project {
    let project = file_store();
    let system =
        format!("{FILE_STORE} store=\"sh kv.sh {{data}} dump\"\n").replace(" network", " agreement eventual network");
    project.write("good.txt", &system);
    project.write("bad.txt", system.replace("write=\"", "write=\"true "));
    project.write("scripts/a.txt", SCRIPT);
    project
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn each_system_has_its_own_golden_files() {
    let project = project();
    assert_says(&master(&project, "test --accept"), 0, "");
    let built_in = project.read("snapshots/a/end.txt");
    assert_says(&master(&project, "test --system good.txt"), 1, "@good.txt");
    assert_says(&master(&project, "test --system good.txt --accept"), 0, "");
    let results = "# results only\nput c1 a 1\n  success\nget c1 a\n  a:1\n";
    assert_eq!(project.read("snapshots/a/@good.txt/transcript.txt"), results);
    assert_eq!(project.read("snapshots/a/@good.txt/end.txt"), "s1: store of 1 key\n  a: 1\n");
    assert_eq!(project.read("snapshots/a/end.txt"), built_in);
    for arguments in ["test", "test --system ./good.txt", "--system good.txt --snapshots snapshots/a scripts/a.txt"] {
        assert_says(&master(&project, arguments), 0, "");
    }

    // A slower server has the same results.
    project.write("kv.sh", format!("sleep 0.3\n{}", project.read("kv.sh")));
    assert_says(&master(&project, "test --system good.txt"), 0, "");
    project.write("good.txt", project.read("bad.txt"));
    assert_says(&master(&project, "test --system good.txt"), 1, "--system=good.txt");
}

#[needs(ptrace)]
#[test]
fn systems_with_one_name_do_not_overwrite_each_other() {
    let project = project();
    for (directory, value) in [("one", "{value}"), ("other", "other-{value}")] {
        project.write(format!("{directory}/system.txt"), project.read("good.txt").replace("{value}", value));
        project.write(format!("{directory}/kv.sh"), project.read("kv.sh"));
    }
    project.write("scripts/a.txt", "cluster servers=1 clients=1\nput c1 a 1\nsnapshot end\n");
    let accept = |directory: &str, arguments: &str| {
        let master = quoted(env!("CARGO_BIN_EXE_master"));
        project.shell(&format!("cd {directory}; {master} {arguments} --system system.txt --accept 2>&1 || echo failed"))
    };
    let suite = "test --scripts ../scripts --snapshots ../snapshots";
    assert!(!accept("one", suite).ends_with("failed\n"));
    let accepted = project.read("snapshots/a/@system.txt/end.txt");
    for arguments in [suite, "run ../scripts/a.txt --snapshots ../snapshots/a"] {
        let output = accept("other", arguments);
        assert!(output.contains("one/system.txt; rename one") && output.ends_with("failed\n"), "{output}");
        assert_eq!(project.read("snapshots/a/@system.txt/end.txt"), accepted);
    }

    // A file that has moved takes its directory along.
    project.shell("rm -r one");
    assert!(!accept("other", suite).ends_with("failed\n"));
    assert_ne!(project.read("snapshots/a/@system.txt/end.txt"), accepted);
}

#[needs(ptrace)]
#[test]
fn a_suite_skips_scripts_with_their_own_servers_and_finds_orphans() {
    let project = project();
    project.write("scripts/own.txt", "run \"sleep 9\" network=ip\ncluster servers=1\nexpect alive s1\n");
    project.write("scripts/system.txt", project.read("good.txt"));
    let listed = master(&project, "test --list --system good.txt");
    assert_says(&listed, 0, "stdout:\nscripts/a.txt\nscripts/own.txt  skipped: it has its own `run` line");
    assert!(!listed.contains("scripts/system.txt"), "{listed}");
    project.write("snapshots/gone/@good.txt/transcript.txt", "# results only\n");
    assert_says(&master(&project, "test --accept"), 0, "");
    assert_says(&master(&project, "test --accept --system good.txt"), 1, "snapshots/gone/@good.txt/transcript.txt");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn searches_grades_and_comparisons_take_the_same_file() {
    let project = project();
    project.write("search.txt", "cluster servers=1 clients=1\nput c1 a 1\nnemesis for 1s\nexpect store s1 a == 1\n");
    project.write("ada/kv.sh", project.read("kv.sh"));
    project.write("graded/a.txt", SCRIPT.replace("snapshot end\n", ""));
    for (system, code, points) in [("good", 0, "1 of 1"), ("bad", 1, "0 of 1")] {
        let option = format!("--system {system}.txt");
        assert_says(
            &master(&project, &format!("explore --script search.txt --seeds 1 --faults network {option}")),
            code,
            "",
        );
        assert_says(
            &master(&project, &format!("compare scripts/a.txt --protocols raft {option}")),
            code,
            &format!("{system}.txt\n"),
        );
        assert_says(
            &master(&project, &format!("grade --box off --scripts graded --out {system} {option} ada")),
            0,
            points,
        );
    }
}

#[needs(ptrace)]
#[test]
fn a_script_means_the_same_with_a_system_file_and_with_a_header() {
    let project = project();
    project.write("s.txt", "cluster servers=1 clients=1\nput c1 a \"$$x\"\nget c1 a\n");
    for arguments in ["s.txt", "--system good.txt s.txt"] {
        assert_says(&master(&project, arguments), 0, "stdout:\na:$$x\n");
    }
    let header = "run: {command: sleep infinity, network: ip, read: 'sh kv.sh {data} get {key}', write: 'sh kv.sh {data} put {key} {value}'}\n";
    project.write("s.yaml", format!("cluster: {{servers: 1, clients: 1, protocol: raft, seed: 7}}\n{header}steps:\n  - put: [c1, a, 1]\n  - get: [c1, a]\n"));
    assert_says(&master(&project, "s.yaml"), 0, "stdout:\na:1\n");
}

#[test]
fn wrong_system_files_are_refused() {
    let project = project();
    project.write("empty.txt", "# nothing\n");
    project.write("more.txt", format!("{FILE_STORE}\ncluster servers=1\n"));
    project.write("own.txt", format!("{FILE_STORE}\n{SCRIPT}"));
    let cases = [
        ("--system none.txt scripts/a.txt", "--system none.txt: No such file"),
        ("--system empty.txt scripts/a.txt", "has no `run` line"),
        ("--system more.txt scripts/a.txt", "`cluster` is not allowed in a system file"),
        ("--system good.txt own.txt", "`run` conflicts with --system"),
        ("--system good.txt --protocol raft scripts/a.txt", "--system conflicts with --protocol"),
        ("--system good.txt --in-process scripts/a.txt", "cannot be used with --in-process"),
    ];
    for (arguments, message) in cases {
        assert_says(&master(&project, arguments), 2, message);
    }
}

/// Returns the errors that a script has before it runs.
fn errors_of(script: &str) -> String {
    let source = Source::from_bytes("s.txt", script.into()).unwrap();
    parse_checked(&source, |statements| check(statements, None)).err().map_or_else(String::new, |it| it.to_string())
}

#[test]
fn a_run_line_in_the_script_is_checked_like_a_system_file() {
    let sockets = "run \"app\" network=ip\ncluster servers=1 clients=1";
    for (start, line, error) in [
        (sockets, "printStore s1", "can show its store"),
        (sockets, "printDepth s1", "can show its chain"),
        (sockets, "printLog s1", "use the node protocol"),
        (sockets, "snapshot a", "can show its store"),
        ("run \"app\" network=localhost\ncluster servers=1", "snapshot a parts=store", "can show its store"),
        ("run \"app\" port=1 gateway=redis\ncluster servers=1", "snapshot a parts=chain,store", "can show its chain"),
        ("run \"app\" agreement consensus\ncluster servers=1 clients=1", "verify durable", "the built-in servers"),
    ] {
        let errors = errors_of(&format!("{start}\n{line}\n"));
        assert!(errors.contains(error), "{start}\n{line}\n{errors}");
    }
}

#[test]
fn output_and_the_state_of_an_earlier_service_can_be_captured() {
    let services = "run \"db\" port=1 gateway=redis\ncluster servers=1 service=db\n\
                    run \"app\" network=ip\ncluster servers=1 service=app\n";
    assert_eq!(errors_of(&format!("{services}printStore db\nsnapshot a of=db\n")), "");
    assert!(errors_of(&format!("{services}printDepth db\n")).contains("can show its chain"));
    assert_eq!(errors_of("run \"app\" network=localhost\ncluster servers=1\nsnapshot a\n"), "");
}
