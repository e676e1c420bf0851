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
        ("consensus", "constant-digest", "cut s1 s3; put c1 x 1; verify all", "on s1, and no value on s3"),
        ("consensus", "hides-digest shows-chain skips-copies", "put c1 x 1; verify all", "and no value on s3"),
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
    let output = run("consensus", "hides-digest", "cut s1 s3; put c1 x 1; wait 10ms; verify all", "--deny-warnings");
    assert_says(&output, 0, "stores may differ, and here key `x` has the value `1` on s1, and no value on s3");
}

#[needs(python3)]
#[test]
fn servers_must_respond_to_a_read_if_all_reads_of_the_script_have_failed() {
    let lines = "put c1 x 1; wait 10ms; cut c1 s1; ! get c1 x; heal; verify all";
    assert_says(&run("eventual", "", lines, "--deny-warnings"), 0, "all: holds");
    assert_says(&run("eventual", "fails-reads", lines, "--deny-warnings"), 1, "could not read the writes back");
}

#[needs(python3)]
#[test]
fn a_loss_after_a_later_fault_is_only_a_warning() {
    let lines = "put c1 x 1; wait 10ms; verify all; kill all";
    assert_says(&run("consensus", "hides-store", lines, ""), 0, "make it the last line");
    assert_says(&run("consensus", "hides-store", lines, "--deny-warnings"), 1, LOST);
    assert_says(&run("consensus", "", lines, "--deny-warnings"), 0, "all: holds");
}

#[needs(python3)]
#[test]
fn reads_that_fail_after_the_script_count_as_much_as_the_check_depends_on_them() {
    for (switches, code, part) in [
        ("lacks-reads", 0, "the servers do not support reads"),
        ("fails-reads", 1, "could not read the writes back"),
        ("fails-reads hides-store", 5, "could not read the writes back"),
    ] {
        assert_says(&run("eventual", switches, "put c1 x 1; wait 10ms; verify all", "--deny-warnings"), code, part);
    }
}

#[needs(python3)]
#[test]
fn a_second_check_does_not_hide_what_the_first_could_not_confirm() {
    let output = run("consensus", "hides-store", "put c1 x 1; crash all; verify all; put c1 x 2; verify all", "");
    assert_says(&output, 0, "keys that the script writes again are read back only afterwards");
}

#[needs(python3)]
#[test]
fn the_reads_after_the_script_are_in_no_transcript() {
    let lines = "put c1 x 1; wait 10ms; verify all";
    let transcript = |switches| {
        let output = run("consensus", switches, lines, "-v");
        output.lines().filter(|line| !line.contains("copier.py")).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(transcript("hides-store"), transcript(""));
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
    assert_says(&run("consensus", "", lines, "--strict"), 1, "the `linearizable` check found a violation");
    let weaker = lines.replace("linearizable", "sequential");
    assert_says(&run("consensus", "", &weaker, "--strict"), 1, "the `sequential` check found a violation");
}

#[needs(python3, linux)]
#[test]
fn a_grade_and_a_search_warn_of_a_forbidden_response_that_the_script_does_not_check() {
    let script = "run \"python3 -S copier.py stores-nothing\" agreement consensus\ncluster servers=1 clients=1\n\
                  nemesis for 100ms\nmust put c1 x 1\nget c1 x\n";
    let program = include_str!("../programs/copier.py");
    let project = Project::with_files(&[("hw/s.txt", script), ("eve/copier.py", program), ("copier.py", program)]);
    let grade = master(&project, "grade --box off --scripts hw --out out --deny-warnings eve");
    assert_says(&grade, 1, "warning");
    assert!(project.read("out/eve/report.txt").contains("the `linearizable` check found a violation"));
    let search = master(&project, "explore --script hw/s.txt --seeds 1..2 --deny-warnings");
    assert_says(&search, 1, "end it with `verify all`");
}
