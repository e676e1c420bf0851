//! The suites of `master init --suite`, and the comments that make a script a scenario.

use std::path::Path;

use test_needs::needs;

use super::{FILE_STORE, assert_says, file_store, master};
use crate::support::project::{Project, quoted};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn project_with_suite(promise: &str) -> Project {
    let project = Project::new();
    project.write(".git/HEAD", "");
    assert_says(&master(&project, &format!("init --suite {promise}")), 0, "created my-store.txt");
    project
}

/// Describes the store of `naive/` with these switches in `my-store.txt`.
fn describe_naive_store(project: &Project, promise: &str, switches: &str) {
    let server = quoted(Path::new(ROOT).join("tests/trust/naive/server.py"));
    let run = format!("run \"python3 -BS {server} {promise} . digest inspect {switches}\" agreement {promise}\n");
    project.write("my-store.txt", run);
}

#[test]
#[ignore = "slow"]
fn the_built_in_servers_pass_what_init_writes() {
    for (promise, totals) in [("consensus", "94 passed, 70 skipped"), ("eventual", "20 passed, 2 skipped")] {
        let project = project_with_suite(promise);
        // The slow test with ten seeds has the whole search, which takes minutes in an unoptimized build.
        let search = format!("scripts/{promise}/search.txt");
        project.write(&search, project.read(&search).replace("search 48", "search 2"));
        assert_says(&master(&project, "test --deny-warnings --strict"), 0, totals);
        assert_says(&master(&project, "fmt --check scripts"), 0, "");
    }
}

#[test]
#[ignore = "slow"]
fn the_built_in_servers_pass_with_ten_seeds() {
    for promise in ["consensus", "eventual"] {
        assert_says(&master(&project_with_suite(promise), "test --deny-warnings --seeds 1..10"), 0, "extra seeds");
    }
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_survives_the_durability_scenarios() {
    let project = project_with_suite("consensus");
    let arguments =
        format!("test --deny-warnings --system {ROOT}/examples/systems/etcd.txt scripts/consensus/durability");
    assert_says(&master(&project, &arguments), 0, "12 passed");
}

#[test]
fn init_keeps_edited_scenarios() {
    let project = project_with_suite("eventual");
    project.shell("rm -r scripts/eventual/stronger");
    project.write("my-store.txt", "mine");
    assert_says(&master(&project, "init --suite eventual"), 0, "kept    scripts/eventual");
    assert!(!project.has("scripts/eventual/stronger"));
    assert_eq!(project.read("my-store.txt"), "mine");
}

#[test]
fn a_system_file_that_is_not_filled_in_passes_nothing() {
    let output = master(&project_with_suite("eventual"), "test --system my-store.txt");
    assert_says(&output, 2, "skipped, 1 has a script error");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_example_of_the_system_file_is_valid() {
    let project = project_with_suite("consensus");
    let template = project.read("my-store.txt");
    let examples = template.split("\n\n").filter(|paragraph| paragraph.contains("\n# run "));
    let mut count = 0;
    for example in examples {
        let (_, lines) = example.split_once("\n#\n").unwrap();
        project.write("my-store.txt", lines.replace("# ", "") + "\n");
        let output = master(&project, "test --system my-store.txt");
        // The server starts, and exits because its program does not exist.
        assert!(output.contains("82 skipped") && !output.contains("script error"), "{output}");
        count += 1;
    }
    assert_eq!(count, 6);
}

#[needs(python3)]
#[test]
fn a_broken_store_gets_one_diagnosis() {
    let project = project_with_suite("consensus");
    describe_naive_store(&project, "consensus", "stores-nothing");
    let output = master(&project, "test --system my-store.txt");
    assert_says(&output, 1, "82 skipped, 1 failed");
    assert!(output.contains("its prerequisite consensus/basic-operations did not pass"), "{output}");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_scenario_fails_for_the_bug_that_it_names() {
    for (promise, scenario, bug) in [
        ("consensus", "safety/stale-read-after-a-pause", "leader-reads"),
        ("consensus", "durability/any-two-disks-have-the-write", "followers-keep-no-log"),
        ("eventual", "safety/conflict-in-a-partition", "merge-only-adds"),
    ] {
        let project = project_with_suite(promise);
        for (switch, code) in [("", 0), (bug, 1)] {
            describe_naive_store(&project, promise, switch);
            let arguments = format!("test --system my-store.txt scripts/{promise}/{scenario}.txt");
            assert_says(&master(&project, &arguments), code, scenario);
        }
    }
}

#[needs(ptrace)]
#[test]
fn only_a_scenario_is_skipped_for_a_missing_part() {
    let project = file_store();
    project.write("system.txt", FILE_STORE);
    let test = |comment: &str, lines: &str| {
        project.write("scripts/a.txt", format!("{comment}\ncluster servers=1 clients=1\nmust put c1 a 1\n{lines}\n"));
        master(&project, "test --system system.txt")
    };
    let scenario = "# master test: scenario";
    assert_says(&test(scenario, "must get c1 a"), 0, "1 passed");
    assert_says(&test("", "must get c1 a"), 1, "1 new");
    assert_says(&test(scenario, "kill leader"), 5, "cannot determine the leader; add `role");
    assert_says(&test(scenario, "cas c1 a 1 2"), 5, "can compare and set a key; add `cas=");
    assert_says(&test(scenario, "kill leader\npar\nexpect get c1 a == 1 within 1s\nend"), 2, "1 has a script error");
    assert_says(&test("# master test: prerequisite", "kill leader"), 2, "1 has a script error");
    assert_says(&test("", "kill leader"), 2, "1 has a script error");
}

#[needs(python3, linux)]
#[test]
fn a_suite_can_be_graded() {
    let project = project_with_suite("eventual");
    project.shell("cd scripts/eventual && rm -r safety progress stronger");
    project.write("ada/.keep", "");
    for (switch, points) in [("", "4 of 4 runs passed"), ("no-persistence", "1 of 4 runs passed")] {
        describe_naive_store(&project, "eventual", switch);
        let options = "--box off --scripts scripts/eventual --system my-store.txt";
        assert_says(&master(&project, &format!("grade {options} --out results{switch} ada")), 0, points);
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_scenario_with_a_leader_is_skipped_if_no_server_reports_a_role() {
    let project = project_with_suite("consensus");
    let server = quoted(Path::new(ROOT).join("examples/register.py"));
    project.write("my-store.txt", format!("run \"python3 {server}\" agreement consensus\n"));
    let output = master(&project, "test --system my-store.txt --filter two-leaders");
    assert_says(&output, 5, "no server has reported a role; add `role` to `done`");

    let test = |lines: &str| {
        project.write("scripts/a.txt", format!("# master test: scenario\ncluster servers=3 clients=1\n{lines}\n"));
        master(&project, "test --system my-store.txt scripts/a.txt")
    };
    assert_says(&test("expect leader count == 1 within 1s"), 5, "1 skipped");
    assert_says(&test("expect get c1 x == 1\ncrash leader"), 1, "1 failed");
}

#[needs(python3, linux)]
#[test]
fn grading_skips_what_the_system_lacks_and_gives_no_points_without_a_fault() {
    let project = Project::new();
    let server = quoted(Path::new(ROOT).join("examples/register.py"));
    project.write("my-store.txt", format!("run \"python3 {server}\" agreement consensus\n"));
    project.write("ada/.keep", "");
    for (name, fault) in [("plain", ""), ("role", "kill leader"), ("sockets", "stop s2")] {
        let script = format!("# master test: scenario\ncluster servers=3 clients=1\n{fault}\nmust put c1 x 1\n");
        project.write(format!("suite/safety/{name}.txt"), script);
    }
    let output = master(&project, "grade --box off --scripts suite --system my-store.txt --out results ada");
    assert_says(&output, 0, "skipped suite/safety/sockets.txt: this `stop` needs servers with sockets");
    assert_says(&output, 0, "1 of 2 runs passed");
}

#[test]
fn a_scenario_finds_its_project_from_a_subdirectory() {
    let project = project_with_suite("eventual");
    for path in [".", "concurrent-writes.txt"] {
        let directory = project.join("scripts/eventual/safety");
        let output = project.master(&["test", path]).current_dir(directory).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
