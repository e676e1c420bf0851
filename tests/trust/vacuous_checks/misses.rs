//! What a script asks for and does not get: when that is undecided, a warning or a note, and what `may` changes.

use splitbrain::base::Verdict::{self, Failed, Passed, Undecided};
use splitbrain::{Options, Outcome};

const CHECK: &str = "expect get c1 x == 1";

/// Lines that miss, each with the code of its gap.
const MISSES: [(&str, &str); 8] = [
    ("crash leader\nMAY crash leader", "role-without-leader"),
    ("kill s5\nMAY pause s5", "pause-of-dead"),
    ("MAY when s1 dies: heal", "never-true"),
    ("when s1 dies: MAY disk s2 wipe\nkill s1", "still-alive"),
    ("MAY crash s1 after 1000 outputs", "too-few-outputs"),
    ("MAY drop vote c1 -> s2", "type-never-sent"),
    ("MAY partition s1 s2 s3 s4 s5 c1", "partition-cuts-nothing"),
    ("repeat 2\nMAY disk s1 wipe\nend", "still-alive"),
];

fn run(lines: &str) -> Outcome {
    let script = format!("cluster servers=5 clients=1 protocol=raft\nput c1 x 1\n{lines}\n");
    splitbrain::run(&script, &Options::default())
}

#[track_caller]
fn assert_verdicts(lines: &str, by_default: Verdict, with_denied_warnings: Verdict) {
    let outcome = run(lines);
    let reported = outcome.reported.clone();
    assert_eq!(
        (outcome.verdict, outcome.deny_warnings().verdict),
        (by_default, with_denied_warnings),
        "{lines}\n{reported}"
    );
}

#[test]
fn a_miss_is_undecided_if_a_check_follows_and_else_a_warning() {
    for (lines, code) in MISSES {
        let lines = lines.replace("MAY ", "");
        assert_eq!(run(&lines).gaps.first().map(|gap| gap.code.name()), Some(code), "{lines}");
        assert_verdicts(&format!("{lines}\n{CHECK}"), Undecided, Undecided);
        assert_verdicts(&format!("{CHECK}\n{lines}\nget c1 x\nstabilize"), Passed, Failed);
    }
}

#[test]
fn may_makes_a_miss_a_note_and_changes_nothing_else() {
    for (lines, _) in MISSES {
        let [plain, optional] = ["", "may "].map(|prefix| format!("{}\n{CHECK}", lines.replace("MAY ", prefix)));
        assert_verdicts(&optional, Passed, Passed);
        if !lines.starts_with("when") {
            assert_eq!(run(&optional).transcript, run(&plain).transcript);
        }
    }
    let faults = |prefix| run(&format!("{prefix}crash random\n{prefix}loss * * 30%\nput c1 x 2")).transcript;
    assert_eq!(faults("may "), faults(""));
}

#[test]
fn may_excuses_only_its_own_line_and_no_failure() {
    assert_verdicts(&format!("may crash leader\ncrash leader\n{CHECK}"), Undecided, Undecided);
    assert_verdicts(&format!("when s1 dies: disk s2 wipe\nmay kill s1\n{CHECK}"), Undecided, Undecided);
    assert_verdicts("may expect get c1 x == 2", Failed, Failed);
}

#[test]
fn a_check_earlier_in_a_loop_follows_the_miss_of_the_previous_round() {
    assert_verdicts(&format!("repeat 2\n{CHECK}\ndisk s1 wipe\nend"), Undecided, Undecided);
}

#[test]
fn a_workload_is_a_check_of_the_lines_that_run_alongside_it() {
    assert_verdicts("workload lin-kv time=1s\ndisk s1 wipe", Undecided, Undecided);
}

#[test]
fn an_idle_fault_and_an_end_state_that_holds_are_notes() {
    for lines in [
        "partition s1 | s2 s3 s4 s5\nheal",
        "kill s5\nkill s5",
        "kill all\nkill all\nrestart all",
        "restart all\nrestart s1\nrestart all except s1",
        "resume s1\nresume all",
        "cut s1 s2\ncut s1 s2\nmend s1 s2\nmend s1 s2",
        "disk s1 torn",
        "kill s1,s2,s3\nput c1 y 1\nrestart all",
    ] {
        assert_verdicts(&format!("{lines}\n{CHECK}"), Passed, Passed);
    }
}
