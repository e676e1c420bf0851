//! `verify all` finds lost writes and forks on a user's servers, whatever part of their state they show.

use test_needs::needs;

use crate::support::project::Project;
use crate::trust::vacuous_checks::{assert_says, master, project_with};

const LOST: &str = "key `x` has no value, although `put c1 x 1` was acknowledged";

/// Runs `lines`, which semicolons separate, on three servers of `copier.py`.
fn run(agreement: &str, switches: &str, lines: &str, options: &str) -> String {
    let header = format!("run \"python3 -S copier.py {switches}\" agreement {agreement}\ncluster servers=3 clients=2");
    let project = project_with(&format!("{header}\n{}\n", lines.replace("; ", "\n")));
    project.write("copier.py", include_str!("../programs/copier.py"));
    master(&project, format!("{options} s.txt").trim_start())
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_lost_write_fails_whatever_the_servers_show() {
    for agreement in ["consensus", "eventual"] {
        for shown in ["", "hides-store", "hides-digest", "hides-store hides-digest"] {
            assert_says(&run(agreement, shown, "put c1 x 1; wait 10ms; verify all", ""), 0, "all: holds");
            assert_says(&run(agreement, shown, "put c1 x 1; crash all; verify all", ""), 1, LOST);
        }
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn each_bug_is_named() {
    for (agreement, switches, lines, failure) in [
        ("eventual", "stores-nothing", "put c1 x 1; verify all", LOST),
        ("consensus", "", "put c1 x 1; crash all; verify all; put c1 x 2", LOST),
        ("eventual", "has-no-index", "put c1 x 1; verify all", LOST),
        (
            "eventual",
            "",
            "cut s1 s2; put c1 y 1; heal; ! verify converged; put c1 y 1; crash all; verify all",
            "key `y`",
        ),
        ("eventual", "stores-nothing refuses-reads", "clock s3 rate 2; put c1 x 1; verify all", LOST),
        ("eventual", "hides-digest", "cut s1 s3; put c1 x 1; verify all", "on s1, and no value on s3"),
        ("consensus", "constant-digest", "cut s1 s3; put c1 x 1; verify all", "on s3, key `x` has no value"),
        ("consensus", "hides-digest shows-chain skips-copies", "put c1 x 1; verify all", "on s3, key `x` has no"),
        ("consensus", "constant-digest s3-does-not-serve", "cut s1 s3; put c1 x 1; verify all", "no value on s3"),
        ("consensus", "shows-chain", "cut s1 s3; put c1 x 1; heal; put c1 x 2; verify all", "have different blocks"),
        ("eventual", "", "delay s1 s2 100ms; clock s1 rate 2; put c1 x 1; wait 1s; crash all; verify all", LOST),
        ("consensus", "refuses-reads", "put c1 x 1; verify all", "failed: ERR_DEP"),
        ("consensus", "leads-after-restart hides-digest", "put c1 x 1; crash s3; verify all", "each leader in term 1"),
    ] {
        assert_says(&run(agreement, switches, lines, ""), 1, failure);
    }
}

#[needs(python3)]
#[test]
fn a_store_that_shows_values_in_another_form_has_lost_nothing() {
    for agreement in ["consensus", "eventual"] {
        assert_says(&run(agreement, "shows-versions", "put c1 x 1; verify all; put c1 x 2; wait 10ms", ""), 0, "holds");
    }
}

#[needs(python3)]
#[test]
fn stores_without_a_digest_or_a_chain_may_each_hold_a_part() {
    let lines = "cut s1 s3; put c1 x 1; wait 10ms; verify all";
    assert_says(&run("consensus", "hides-digest", lines, ""), 1, LOST);
    let output = run("consensus", "hides-digest s3-does-not-serve", lines, "--deny-warnings");
    assert_says(&output, 0, "stores may differ, and here key `x` has the value `1` on s1, and no value on s3");
}

#[needs(python3)]
#[test]
fn servers_must_respond_to_a_read_if_all_reads_of_the_script_have_failed() {
    let lines = "put c1 x 1; wait 10ms; cut c1 s1; ! get c1 x; heal; verify all";
    assert_says(&run("eventual", "", lines, "--deny-warnings"), 0, "all: holds");
    assert_says(&run("eventual", "fails-reads", lines, ""), 5, "could not read the writes back");
}

#[needs(python3)]
#[test]
fn a_later_fault_neither_causes_nor_hides_a_loss() {
    for agreement in ["consensus", "eventual"] {
        let lines = "put c1 x 1; wait 10ms; verify all; kill all";
        assert_says(&run(agreement, "hides-store", lines, "--deny-warnings"), 0, "all: holds");
        let lines = "cut s1 s3; put c1 x 1; heal; verify all; kill s3";
        assert_says(&run(agreement, "hides-store hides-digest", lines, ""), 1, "s3");
    }
}

#[needs(python3)]
#[test]
fn reads_must_succeed_unless_the_servers_have_none() {
    for (switches, code, part) in [
        ("lacks-reads", 0, "the servers do not support reads"),
        ("fails-reads", 5, "could not read the writes back"),
        ("fails-reads hides-store", 5, "could not read the writes back"),
    ] {
        assert_says(&run("eventual", switches, "put c1 x 1; wait 10ms; verify all", ""), code, part);
    }
}

#[needs(python3)]
#[test]
fn a_later_write_does_not_hide_a_loss() {
    let output = run("consensus", "hides-store", "put c1 x 1; crash all; verify all; put c1 x 2; verify all", "");
    assert_says(&output, 1, LOST);
}

#[needs(python3)]
#[test]
fn the_transcript_shows_each_stage_before_the_results() {
    let output = run("eventual", "", "put c1 x 1; wait 10ms; pause s3; verify all", "-v");
    let parts = ["~ end all faults", "~ compare the servers", "~ read the writes back", "| converged: holds", "| all:"];
    let positions = parts.map(|part| output.find(part));
    assert!(positions[0].is_some() && positions.is_sorted(), "{output}");
}

#[needs(python3)]
#[test]
fn a_constant_digest_and_an_empty_store_are_no_evidence() {
    for (switches, check, view) in [
        ("constant-digest", "stabilize; expect alive all", "digest"),
        ("constant-digest", "verify all", "digest"),
        ("shows-empty-store", "expect stores equal", "store"),
    ] {
        let output = run("eventual", switches, &format!("put c1 x 1; wait 10ms; {check}"), "");
        assert_says(&output, 5, &format!("the {view} that the servers show has nothing of any acknowledged write"));
        assert!(!output.contains("all: holds"), "{output}");
    }
}

#[needs(python3)]
#[test]
fn without_a_promise_the_check_is_undecided() {
    let project = project_with("run \"python3 -S copier.py\"\ncluster servers=1 clients=1\nput c1 x 1\nverify all\n");
    project.write("copier.py", include_str!("../programs/copier.py"));
    let output = master(&project, "s.txt");
    assert_says(&output, 5, "declare no consistency model");
    assert!(!output.contains("all: holds"), "{output}");
}

#[needs(python3)]
#[test]
fn later_checks_do_not_count_the_reads() {
    let output = run("eventual", "", "put c1 x 1; wait 10ms; verify all; verify messages; verify linearizable", "");
    assert_says(&output, 0, "messages: holds: 4 messages; the run had no faults\nlinearizable: holds: 1 operation");
}

#[needs(python3)]
#[test]
fn a_lost_write_can_be_expected() {
    assert_says(&run("eventual", "hides-store", "put c1 x 1; crash all; ! verify all", ""), 0, "");
}

#[needs(python3)]
#[test]
fn what_is_left_out_is_named() {
    let output = run("consensus", "", "put c1 x 1; call s1 {\"type\": \"compact\"}; verify all", "");
    for check in ["durable", "chains", "read-back"] {
        assert_says(&output, 0, &format!("note: `verify all` skipped `{check}`"));
    }
    let report = run("consensus", "", "put c1 x 1; call s1 {\"type\": \"compact\"}; verify all", "test --accept");
    assert_says(&report, 0, "skipped (chains, durable, leaders, read-back)");
}

#[needs(python3)]
#[test]
fn an_early_check_does_not_hide_later_responses() {
    let lines = "put c1 x 1; get c1 x; verify linearizable; crash all; restart all; get c1 x";
    assert_says(&run("consensus", "", lines, ""), 1, "the `linearizable` check found a violation");
    let weaker = lines.replace("linearizable", "sequential");
    assert_says(&run("consensus", "", &weaker, ""), 1, "the `linearizable` check found a violation");
}

#[needs(python3, linux)]
#[test]
fn a_grade_and_a_search_fail_on_a_forbidden_response_that_the_script_does_not_check() {
    let script = "run \"python3 -S copier.py stores-nothing\" agreement consensus\ncluster servers=1 clients=1\n\
                  nemesis for 100ms\nmust put c1 x 1\nget c1 x\n";
    let program = include_str!("../programs/copier.py");
    let project = Project::with_files(&[("hw/s.txt", script), ("eve/copier.py", program), ("copier.py", program)]);
    let grade = master(&project, "grade --box off --scripts hw --out out eve");
    assert_says(&grade, 0, "s 0/1: not linearizable");
    assert!(project.read("out/eve/report.txt").contains("not linearizable"));
    let search = master(&project, "explore --script hw/s.txt --seeds 1..2");
    assert_says(&search, 1, "linearizable");
}
