//! Tests all formats on a small course, and on names and reasons that are made to break them.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use serde_json::{Value, json};
use splitbrain_core::base::is_printable;
use splitbrain_golden::Basis;

use super::*;
use crate::marks::{Points, RunGrade, ScriptMarks};

const HOSTILE: &str = "=1+1,\"<img src=x>\"\r\n::error::\u{1b}[2J\u{202e}##[notice];@a";

fn failed(reason: &str, evidence: &str) -> RunGrade {
    RunGrade::Failed {
        reason: reason.to_owned(),
        explanation: Vec::new(),
        other_reasons: Vec::new(),
        evidence: (!evidence.is_empty()).then(|| evidence.into()),
    }
}

/// Returns marks for three scripts and two seeds. `failures` has the script and the seed of each run that did not pass.
fn submission(name: &str, failures: &[(usize, u64, RunGrade)]) -> SubmissionMarks {
    let script = |(name, points): (&str, u64)| ScriptMarks {
        name: name.to_owned(),
        points: Points(points * Points::ONE.0),
        runs: vec![(1, RunGrade::Passed), (2, RunGrade::Passed)],
        uses_shims: false,
        services: BTreeSet::new(),
        gaps: BTreeSet::new(),
        basis: Basis { golden_files: 2, ..Basis::default() },
    };
    let mut scripts = [("1-echo", 1), ("2-broadcast", 2), ("3-kafka", 5)].map(script).to_vec();
    for (script, seed, grade) in failures {
        scripts[*script].runs[*seed as usize - 1].1 = grade.clone();
    }
    SubmissionMarks { name: name.to_owned(), scripts }
}

fn course() -> Gradebook {
    let lost = failed("n0 lacks 14 of 36 values", "2-broadcast/seed-2");
    let raised = failed("n1 wrote KeyError: 'offsets' (kafka.py:19), and did not answer", "3-kafka/seed-1");
    let full = RunGrade::NotGraded { reason: "no space left on device".to_owned() };
    let unbuilt: Vec<_> = (0..3).flat_map(|at| [1, 2].map(|seed| (at, seed, failed("`make` failed", "")))).collect();
    let submissions = vec![
        submission("ada", &[]),
        submission("ben", &[(1, 2, lost.clone()), (2, 1, raised)]),
        submission("cleo", &unbuilt),
        submission("dan", &[(1, 2, lost), (2, 2, full)]),
    ];
    Gradebook { submissions }
}

fn hostile() -> Gradebook {
    let mut marks = submission(HOSTILE, &[(0, 1, failed(HOSTILE, HOSTILE))]);
    marks.scripts[0].name = HOSTILE.to_owned();
    let mut ungraded = marks.clone();
    ungraded.scripts[0].runs[1].1 = RunGrade::NotGraded { reason: HOSTILE.to_owned() };
    Gradebook { submissions: vec![marks, ungraded] }
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

fn body(page: &str) -> &str {
    page.split_once("<body>\n").unwrap().1
}

#[test]
fn lines_of_the_terminal_form_columns() {
    let lines: Vec<_> = course().submissions.iter().map(|marks| summary_line(marks, 4)).collect();
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn the_teacher_gets_three_files() {
    let mut book = course();
    assert_eq!(
        course_files(&book).iter().map(|file| file.0).collect::<Vec<_>>(),
        ["grades.csv", "grades.json", "index.html"]
    );
    insta::assert_snapshot!("csv", csv::grades(&book).replace("\r\n", "␍\n"));
    insta::assert_snapshot!("index", body(&html::index(&book)));
    book.submissions.drain(..3);
    insta::assert_snapshot!("json", json::grades(&book));
}

#[test]
fn a_student_gets_three_files() {
    let book = course();
    for marks in [&book.submissions[1], &book.submissions[3]] {
        let files: String = submission_files(marks).iter().map(|(name, text)| format!("== {name}\n{text}")).collect();
        insta::assert_snapshot!(marks.name.clone(), files);
    }
    insta::assert_snapshot!("failed_build", text::report(&book.submissions[2]));
}

#[test]
fn no_grade_is_not_zero_points() {
    let marks = &course().submissions[3];
    assert!(!json::gradescope(marks).contains("score\"") && !json::classroom(marks).contains("score\""));
    assert_eq!(parsed(&json::classroom(marks))["status"], "error");
}

#[test]
fn a_script_without_points_is_no_reason() {
    let mut marks = submission("ada", &[(0, 1, failed("wrong", "a"))]);
    marks.scripts[0].points = Points(0);
    assert_eq!(summary_line(&marks, 0), "ada  7    of 7");
    assert_eq!(parsed(&json::gradescope(&marks))["tests"][0]["status"], "failed");
}

#[test]
fn the_scores_for_classroom_add_up_to_the_total() {
    let runs = vec![(1, RunGrade::Passed), (2, failed("", "")), (3, failed("", ""))];
    let third = ScriptMarks {
        name: String::new(),
        points: Points::ONE,
        runs,
        uses_shims: false,
        services: BTreeSet::new(),
        gaps: BTreeSet::new(),
        basis: Basis::default(),
    };
    let marks = SubmissionMarks { name: String::new(), scripts: vec![third; 3] };
    let result = parsed(&json::classroom(&marks));
    assert_eq!([0, 1, 2].map(|at| result["tests"][at]["score"].clone()), [json!(0.33), json!(0.34), json!(0.33)]);
    assert_eq!(parsed(&json::gradescope(&marks))["score"], 1);
}

#[test]
fn hostile_text_stays_text() {
    let book = hostile();
    for marks in &book.submissions {
        assert!(summary_line(marks, 4).chars().all(is_printable));
        assert!(text::report(marks).lines().all(|line| line.chars().all(is_printable) && !line.starts_with("::")));
        for file in [json::gradescope(marks), json::classroom(marks)] {
            assert!(["\\u001b", "\\n::", "\u{202e}"].iter().all(|part| !file.contains(part)), "{file}");
        }
        assert!(!json::classroom(marks).contains("##["));
    }
    let page = html::index(&book);
    assert!(!page.contains("<img") && page.lines().all(|line| line.chars().all(is_printable)));
    assert_eq!(parsed(&json::grades(&book))["submissions"][0]["scripts"][0]["runs"][0]["reason"], HOSTILE);
    insta::assert_snapshot!(csv::grades(&book).replace("\r\n", "␍\n"));
}

#[test]
fn paths_are_encoded_for_links_and_quoted_for_shells() {
    let evidence = Some(OsStr::from_bytes(b"-a b#?/\xff").into());
    let marks = submission(
        "javascript:é%",
        &[(
            0,
            1,
            RunGrade::Failed { reason: String::new(), explanation: Vec::new(), other_reasons: Vec::new(), evidence },
        )],
    );
    assert!(text::report(&marks).contains(r"master $'./-a b\043\077/\377/script.txt' --seed "));
    let book = Gradebook { submissions: vec![marks] };
    assert!(html::index(&book).contains("href=\"javascript%3A%C3%A9%25/-a%20b%23%3F/%FF/run.html\""));
    assert!(json::grades(&book).contains("-a b#?/\u{fffd}"));
}

#[test]
fn an_empty_course_has_files_too() {
    let files = course_files(&Gradebook::default());
    assert_eq!(files[0].1, "name,points,possible,reason\r\n");
    assert!(files[2].1.contains("<p>0 submissions</p>"));
}
