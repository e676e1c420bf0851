//! A golden file depends on all that its script asks for, so it proves nothing if a line had no effect.

use serde_json::Value;
use test_needs::needs;

use crate::support::project::Project;

/// The last line misses, and no check follows it.
const MISSES: &str = "cluster servers=2 clients=1\nmust put c1 x 1\nwhen s2 dies: kill s1\n";

fn first_case(project: &Project, options: &[&str]) -> Value {
    let output = project.test(&[options, &["--format=json"]].concat());
    serde_json::from_str(output.out.lines().next().unwrap()).unwrap()
}

/// Checks that the first case has this status, and that the command in its report exits with this code.
#[track_caller]
fn assert_repeats(project: &Project, options: &[&str], status: &str, code: i32) {
    let case = first_case(project, options);
    assert_eq!(case["status"], status, "{case}");
    let words: Vec<_> = case["repeat"].as_str().unwrap().split(' ').skip(1).collect();
    let repeated = match &words[..] {
        ["test", options @ ..] => Some(project.test(options).code),
        _ => project.run(&words, "").status.code(),
    };
    assert_eq!(repeated, Some(code), "{case}");
}

#[test]
fn a_miss_is_accepted_into_no_kind_of_golden_file_without_may() {
    for kind in ["transcript", "printed", "results"] {
        let project = Project::with_scripts(&[("a.txt", &format!("{MISSES}printStore s1\n"))]);
        assert_repeats(&project, &["--accept", "--golden", kind], "undecided", 5);
        assert!(!project.has("snapshots"), "{kind}");
        project.write("scripts/a.txt", format!("{MISSES}printStore s1\n").replace("when", "may when"));
        assert_eq!(project.test(&["--accept", "--deny-warnings", "--golden", kind]).code, 0, "{kind}");
        assert_eq!(first_case(&project, &["--deny-warnings"])["gaps"], Value::Null, "notes are no gaps");
        project.write("scripts/a.txt", format!("{MISSES}printStore s1\n"));
        assert_repeats(&project, &[], "undecided", 5);
    }
}

#[test]
fn a_miss_on_which_nothing_depends_is_a_warning() {
    let project = Project::with_scripts(&[("a.txt", MISSES)]);
    let gap = &first_case(&project, &[])["gaps"][0];
    let fields = ["code", "kind", "impact"].map(|field| gap[field].as_str().unwrap());
    assert_eq!((fields, gap["line"].as_u64()), (["never-true", "no-effect", "warning"], Some(3)));
    assert_eq!(project.test(&["--accept", "--golden=expectations"]).code, 0);
    assert_repeats(&project, &["--deny-warnings"], "failed", 1);
}

#[test]
fn a_snapshot_alone_depends_on_a_miss() {
    let script = MISSES.replace("when", "snapshot early\nwhen");
    let project = Project::with_scripts(&[("a.txt", &script)]);
    assert_eq!(project.test(&["--accept", "--golden=expectations"]).code, 5);
    let single = |options: &[&str]| project.run(&[options, &["scripts/a.txt"]].concat(), "").status.code();
    assert_eq!(single(&[]), Some(0));
    assert_eq!(single(&["--snapshots", "snapshots/a", "--accept"]), Some(5));
    assert!(!project.has("snapshots"));
    project.write("snapshots/a/early.txt", "s1: dead\n");
    assert_eq!(single(&["--snapshots", "snapshots/a"]), Some(5));
    project.write("scripts/a.txt", script.replace("when", "may when"));
    assert_eq!(single(&["--snapshots", "snapshots/a"]), Some(1));
}

/// Returns a project whose script kills a random one of two servers, and has a seed with which that is `s1`.
fn killing_s1_by_chance(rest: &str) -> Project {
    let project = Project::new();
    let script = |seed| format!("seed {seed}\ncluster servers=2\nwhen s1 dies: heal\nkill random\n");
    let kills_s1 =
        |seed: &u32| project.run(&["--in-process"], format!("{}expect alive s2\n", script(*seed))).status.success();
    let seed = (1..=20).find(kills_s1).unwrap();
    assert!(!(1..=20).all(|seed| kills_s1(&seed)));
    project.write("scripts/a.txt", format!("{}{rest}\n", script(seed)));
    project
}

#[test]
fn under_a_further_seed_a_miss_is_no_gap_but_a_failure_counts() {
    let project = killing_s1_by_chance("restart all\nexpect alive all");
    let case = first_case(&project, &["--seeds=1..20", "--deny-warnings"]);
    assert!(case["status"] == "passed" && case["extra_seeds"] == 20 && case["gaps"].is_null(), "{case}");
    assert_repeats(&killing_s1_by_chance("expect alive s2"), &["--seeds=1..20"], "failed", 1);
}

#[test]
fn a_scenario_needs_no_transcript_beside_its_snapshots() {
    let project = Project::accepted(&[("a.txt", "# master test: scenario\ncluster servers=1\nsnapshot end\n")]);
    assert!(project.has("snapshots/a/end.txt") && !project.has("snapshots/a/transcript.txt"));
    assert_eq!(project.test(&["--deny-warnings"]).code, 0);
}

/// Returns a project with a scenario, and a system whose client program talks to no server.
fn with_console_client(lines: &str) -> Project {
    let system = "run \"sleep 999\" client=\"sh client.sh\" network=localhost\nconsole put \"put {key} {value}\" ok=\"^stored\"\n";
    let scenario = format!("# master test: scenario\ncluster servers=2 clients=1\n{lines}\nmust put c1 x 1\n");
    Project::with_files(&[
        ("system.txt", system),
        ("client.sh", "while read -r line; do echo stored; done\n"),
        ("scripts/a.txt", &scenario),
    ])
}

#[needs(ptrace)]
#[test]
fn a_scenario_that_must_move_a_client_program_is_skipped() {
    let options = ["--system=system.txt", "--deny-warnings"];
    let moving = first_case(&with_console_client("joinClient c1 s2"), &options);
    assert!(moving["skipped"].as_str().is_some_and(|reason| reason.contains("cannot move c1")), "{moving}");
    for line in ["may joinClient c1 s2", "joinClient c2 s2"] {
        assert_eq!(first_case(&with_console_client(line), &options)["status"], "passed", "{line}");
    }
}

#[needs(python3)]
#[test]
fn a_scenario_that_lacks_roles_is_not_skipped_once_it_has_seen_a_stale_read() {
    let system = "run \"python3 register.py\" agreement consensus\n";
    let project =
        Project::with_files(&[("system.txt", system), ("register.py", include_str!("../../examples/register.py"))]);
    for (reader, status) in [("c1", "skipped"), ("c2", "failed")] {
        let lines = format!("kill leader\ncut s1 s2\nmust put c1 x 1\nget {reader} x\n");
        project.write("scripts/a.txt", format!("# master test: scenario\ncluster servers=2 clients=2\n{lines}"));
        assert_eq!(first_case(&project, &["--system=system.txt"])["status"], status);
    }
}
