//! A result and an idle fault are notes, and `must` and `!` belong to their operation.

use crate::trust::vacuous_checks::{assert_says, master, project_with};

fn script(lines: &str) -> String {
    format!("cluster servers=3 clients=2 protocol=raft\nput c1 x 1\n{}\n", lines.replace("; ", "\n"))
}

fn run(lines: &str) -> String {
    master(&project_with(&script(lines)), "s.txt --in-process --deny-warnings")
}

#[test]
fn an_expected_result_is_a_note() {
    for (lines, code, label) in [
        ("par; cas c1 x 1 2; cas c2 x 1 2; end", 0, "note: s.txt:"),
        ("cas c1 y 1 2", 0, "note: s.txt:3"),
        ("crash followers; async w = put c1 x 2; expect not answered w for 1s", 0, "note: s.txt:4"),
        ("crash followers; async w = put c1 x 2; expect not answered w for 1s; await w", 0, "note: s.txt:6"),
        ("crash followers; async w = put c1 x 2", 0, "note: s.txt:4"),
    ] {
        assert_says(&run(lines), code, label);
    }
}

#[test]
fn a_prefix_belongs_to_its_operation() {
    let forms = [
        "PREFIX OPERATION",
        "PREFIX async w = OPERATION; await w",
        "PREFIX async w = OPERATION",
        "async w = PREFIX OPERATION; await w",
        "async w = PREFIX OPERATION",
        "par; PREFIX OPERATION; get c2 x; end",
        "par; PREFIX async w = OPERATION; end",
        "when s1 dies: async w = PREFIX OPERATION; crash s1; wait 1s",
    ];
    for form in forms {
        for (prefix, operation, code) in [
            ("must", "cas c1 x 1 2", 0),
            ("must", "cas c1 x 3 2", 1),
            ("!", "cas c1 x 1 2", 1),
            ("!", "cas c1 x 3 2", 0),
        ] {
            let lines = form.replace("PREFIX", prefix).replace("OPERATION", operation);
            assert_says(&run(&lines), code, if code == 1 { "failed: s.txt:" } else { "" });
        }
    }
}

#[test]
fn a_prefix_does_not_widen_what_may_run_in_the_background() {
    for lines in
        ["par; must wait 1s; end", "async w = must wait 1s", "must async w = ! put c1 x 2", "par; ! verify all; end"]
    {
        assert_says(&run(lines), 2, "error");
    }
}

#[test]
fn a_fault_that_only_a_check_has_seen_had_no_effect() {
    for fault in ["isolate leader", "pause leader"] {
        assert_says(&run(&format!("wait 10ms; {fault}; verify all")), 0, "had no effect");
        let output = run(&format!("wait 10ms; {fault}; wait 1s; verify all"));
        assert!(output.contains("all: holds") && !output.contains("had no effect"), "{output}");
    }
}

#[test]
fn a_random_role_twice_in_a_list_is_one_server() {
    assert_says(&run("crash follower,follower"), 1, "naming it twice adds no server");
    assert_says(
        &run("let first = follower; let second = follower except first; crash first,second; ! put c1 x 2"),
        0,
        "",
    );
}

#[test]
fn a_random_fault_may_spare_all_messages_but_their_type_must_come() {
    for (fault, code) in
        [("reorder * * 10%; duplicate * * 10%", 0), ("reorder * * 0.0001%", 0), ("reorder vote c1 s1 10%", 5)]
    {
        let project = project_with("");
        project.write("scripts/a.txt", script(&format!("{fault}; put c1 x 2; expect get c2 x == 2")));
        let output = project.test(&["--deny-warnings", "--seeds", "1..20"]);
        assert_eq!(output.code, code, "{output:?}");
    }
}

#[test]
fn a_script_that_gains_a_matrix_misses_its_transcript() {
    let project = project_with("");
    let script = |values| format!("param n = {values}\ncluster servers=$n clients=1\nmust put c1 a 1\n");
    project.write("scripts/a.txt", script("3"));
    assert_says(&master(&project, "test --accept"), 0, "accepted");
    project.write("scripts/a.txt", script("3 | 5"));
    let output = project.test(&[]);
    assert!(output.out.contains("the script had one with other parameters"), "{output:?}");
}

#[test]
fn a_name_in_a_loop_does_not_seem_to_mean_the_victim_of_the_previous_round() {
    let round = "let v = random; crash v; must put c1 k 1; restart v; isolate random; must put c2 j 1; heal";
    let output = run(&format!("repeat 4; {round}; end; verify all"));
    assert!(output.contains("all: holds") && !output.contains("chosen again"), "{output}");
    assert_says(&run("repeat 4; isolate random; let v = random; wait 1s; heal; end"), 1, "chosen again");
}
