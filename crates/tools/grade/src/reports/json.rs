//! Writes the formats in JSON: `grades.json`, Gradescope's `results.json`, and `classroom.json` for GitHub Classroom.
//!
//! Points are numbers with at most two decimal places, as in all other formats. Gradescope's format is that of its
//! "Autograder Specifications". Classroom's format is what `classroom-resources/autograding-grading-reporter` reads.
//!
//! Deliberately missing: Gradescope's `visibility`, which is the teacher's choice, and all execution times.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Number, Value, json};
use splitbrain_core::base::{NodeName, beginning, parse_decimal};
use splitbrain_core::finding::Finding;
use splitbrain_diagram::visible;
use splitbrain_golden::Basis;

use crate::marks::{Gradebook, Points, RunGrade, ScriptMarks, SubmissionMarks};
use crate::reports::words::{NO_GRADE, NO_GRADE_ADVICE, failed_runs, first_reason, has_passed, seeds_passed, total};

/// The version of `grades.json`.
const GRADES_VERSION: u32 = 1;
/// How many characters of a line are in `classroom.json`. The whole file must fit into one environment variable.
const MAX_CLASSROOM_CHARACTERS: usize = 400;

#[derive(Serialize)]
struct SavedGradebook<'a> {
    format: &'static str,
    version: u32,
    submissions: Vec<SavedSubmission<'a>>,
}

#[derive(Serialize)]
struct SavedSubmission<'a> {
    name: &'a str,
    points: Option<Number>,
    possible: Number,
    scripts: Vec<SavedScript<'a>>,
}

#[derive(Serialize)]
struct SavedScript<'a> {
    name: &'a str,
    points: Option<Number>,
    possible: Number,
    runs: Vec<SavedRun>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    services: &'a BTreeSet<NodeName>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    gaps: &'a BTreeSet<Finding>,
    #[serde(flatten)]
    basis: &'a Basis,
}

#[derive(Serialize)]
struct SavedRun {
    seed: u64,
    #[serde(flatten)]
    grade: RunGrade,
}

/// Returns `grades.json`.
pub(super) fn grades(book: &Gradebook) -> String {
    let submissions = book.submissions.iter().map(|marks| SavedSubmission {
        name: &marks.name,
        points: marks.earned().map(number),
        possible: number(marks.possible()),
        scripts: marks.scripts.iter().map(saved_script).collect(),
    });
    file(&SavedGradebook { format: "splitbrain grades", version: GRADES_VERSION, submissions: submissions.collect() })
}

fn saved_script(script: &ScriptMarks) -> SavedScript<'_> {
    let runs = script.runs.iter().cloned().map(|(seed, mut grade)| {
        // JSON cannot hold a path that is not UTF-8.
        if let RunGrade::Failed { evidence: Some(evidence), .. } = &mut grade {
            *evidence = evidence.to_string_lossy().into_owned().into();
        }
        SavedRun { seed, grade }
    });
    let (points, possible) = (script.earned().map(number), number(script.points));
    SavedScript {
        name: &script.name,
        points,
        possible,
        runs: runs.collect(),
        services: &script.services,
        gaps: &script.gaps,
        basis: &script.basis,
    }
}

/// Returns `results.json` for Gradescope.
pub(super) fn gradescope(marks: &SubmissionMarks) -> String {
    // Gradescope renders the top-level output as HTML unless the format says otherwise.
    file(&match marks.earned() {
        // The top-level score overrides the sum of the tests, whose scores are rounded one by one.
        Some(earned) => json!({
            "score": number(earned),
            "output": total(marks),
            "output_format": "text",
            "test_name_format": "text",
            "test_output_format": "text",
            "tests": marks.scripts.iter().map(gradescope_test).collect::<Vec<_>>(),
        }),
        // The format cannot say "no grade", and a score or a list of tests would be a grade. Without both, the file is
        // not a valid result.
        None => json!({"output": visible(&no_grade_message(marks)), "output_format": "text"}),
    })
}

fn gradescope_test(script: &ScriptMarks) -> Value {
    let mut lines = vec![seeds_passed(script)];
    lines.extend(script.warnings());
    for runs in failed_runs(script) {
        lines.push(format!("{}: {}", runs.label(), visible(&runs.reason)));
        lines.extend(runs.other_lines().map(|line| visible(&line)));
    }
    lines.extend(script.basis_line());
    json!({
        "name": visible(&script.name),
        "score": script.earned().map(number),
        "max_score": number(script.points),
        "status": if has_passed(script) { "passed" } else { "failed" },
        "output": lines.join("\n"),
    })
}

/// Returns `classroom.json`. A step of a workflow encodes the file in base64 for the reporter.
pub(super) fn classroom(marks: &SubmissionMarks) -> String {
    if marks.earned().is_none() {
        // Without `max_score` the reporter sends no points to Classroom, and the status makes its step fail.
        let test = json!({"name": NO_GRADE, "status": "error", "message": log_text(&no_grade_message(marks))});
        return file(&json!({"status": "error", "tests": [test]}));
    }
    let tests = marks.scripts.iter().zip(rounded_shares(marks)).map(|(script, share)| classroom_test(script, share));
    file(&json!({
        "status": if marks.scripts.iter().all(has_passed) { "pass" } else { "fail" },
        "max_score": number(marks.possible()),
        "tests": tests.collect::<Vec<_>>(),
    }))
}

fn classroom_test(script: &ScriptMarks, share: Points) -> Value {
    let reason =
        failed_runs(script).first().map(|runs| format!("{}; {}: {}", seeds_passed(script), runs.label(), runs.reason));
    json!({
        "name": log_text(&script.name),
        "status": if has_passed(script) { "pass" } else { "fail" },
        "score": number(share),
        // The reporter prints every other value as a line number, even an absent one.
        "line_no": 0,
        // The reporter prints this field for a failed test, and not `message`. The text begins with a number, so the
        // log cannot take it for a `::command`.
        "test_code": reason.as_deref().map(log_text),
    })
}

/// Returns the earned points of each script, rounded so that their sum is the rounded total. Classroom adds them up.
fn rounded_shares(marks: &SubmissionMarks) -> Vec<Points> {
    let (mut sum, mut given) = (0, 0);
    let share = |script: &ScriptMarks| {
        sum += script.earned().unwrap_or_default().0;
        let rounded = parse_decimal(&Points(sum).to_string(), Points::PLACES).expect("points are a decimal number");
        Points(rounded - std::mem::replace(&mut given, rounded))
    };
    marks.scripts.iter().map(share).collect()
}

/// Returns one line for the log of a workflow. There `##[` begins a command anywhere in a line, and a command can
/// report points.
fn log_text(text: &str) -> String {
    beginning(&visible(text).replace("##[", "## ["), MAX_CLASSROOM_CHARACTERS)
}

fn no_grade_message(marks: &SubmissionMarks) -> String {
    format!("No grade. {NO_GRADE_ADVICE} {}", first_reason(marks).unwrap_or_default())
}

fn number(points: Points) -> Number {
    points.to_string().parse().expect("points are a decimal number")
}

fn file(content: &impl Serialize) -> String {
    serde_json::to_string_pretty(content).expect("all keys and paths are text") + "\n"
}
