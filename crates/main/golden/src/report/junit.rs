//! Writes the report for CI systems: JUnit XML with one test for each case.
//!
//! No two tests have the same class and name, because CI systems would keep only one of them.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, Report, TestCase, TestCaseStatus, TestSuite};
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::finding::Finding;
use splitbrain_os::whole_file::{expect_writable, make_folder_of, may_be_replaced, write_whole};

use crate::basis::Basis;
use crate::case::Case;
use crate::cause::cause;
use crate::difference::TextDiff;
use crate::outcome::{CaseOutcome, GoldenDifference};
use crate::report::description::command_lines;
use crate::report::{Reporter, foreign_file};
use crate::suite::{Summary, UnfinishedCase};

/// The name of the report, and of its suite if the user names none.
const NAME: &str = "splitbrain";

/// The JUnit report.
pub struct JunitReporter {
    path: PathBuf,
    suite: TestSuite,
}

impl JunitReporter {
    /// Creates a report that is written to `path` at the end of the suite. An absent directory is made, and an earlier
    /// report is replaced. `name` is the name of the suite.
    ///
    /// # Errors
    /// If the file exists, and is no report.
    pub fn new(path: PathBuf, name: Option<&str>) -> Result<Self, ToolError> {
        if !may_be_replaced(&path, &format!("<testsuites name=\"{NAME}\"")) {
            return Err(foreign_file("--junit", &path));
        }
        Ok(Self { path, suite: TestSuite::new(name.unwrap_or(NAME)) })
    }

    fn test_of(&self, case: &Case, status: TestCaseStatus, time: Duration) -> TestCase {
        let (directory, name) = case.directory_and_name();
        let mut test = TestCase::new(name, status);
        test.set_classname(class_of(directory, self.suite.name.as_str())).set_time(time);
        test
    }
}

impl Reporter for JunitReporter {
    /// Checks that the report can be written before any script is run for it.
    fn begin(&mut self, _cases: &[Case]) -> Result<(), SystemError> {
        make_folder_of(&self.path)?;
        expect_writable(&self.path)
    }

    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let CaseOutcome { case, status, wall, stderr, evidence, .. } = outcome;
        let mut test = self.test_of(case, status_of(outcome), *wall);
        test.add_properties(properties(outcome));
        if status.is_passed() && evidence.divergence.is_some() {
            test.set_system_out(divergence_and_commands(outcome));
        }
        let mut error_output: String = outcome.warnings().into_iter().map(|line| line + "\n").collect();
        if !status.is_passed() {
            error_output.extend([stderr.as_str(), &evidence.logs]);
        }
        if !error_output.is_empty() {
            test.set_system_err(error_output);
        }
        self.suite.add_test_case(test);
        Ok(())
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        for unfinished in &summary.unfinished {
            let test = self.test_of(&unfinished.case, status_of_unfinished(unfinished, summary), Duration::ZERO);
            self.suite.add_test_case(test);
        }
        self.suite.add_test_cases(summary.unreferenced.iter().map(|path| unreferenced(path)));
        self.suite.add_test_cases(summary.blocking_gaps().map(blocking_gap));
        self.suite.add_properties(suite_properties(summary)).set_time(summary.wall);
        number_duplicates(&mut self.suite.test_cases);
        write_whole(&self.path, &document(self.suite.clone(), summary.wall))
    }
}

/// Returns the class of the scripts in a directory. It does not depend on which scripts run, so shards agree on it.
fn class_of(directory: &str, suite: &str) -> String {
    if directory.is_empty() {
        // Some readers skip cases with an empty class name.
        suite.to_owned()
    } else if directory == suite {
        format!("{directory}/")
    } else {
        directory.to_owned()
    }
}

/// Appends a number to the name of each test that a CI system would take for an earlier one.
fn number_duplicates(tests: &mut [TestCase]) {
    let mut keys = BTreeSet::new();
    for test in tests {
        let class = test.classname.as_deref().unwrap_or_default();
        let mut name = test.name.as_str().to_owned();
        let mut number = 1;
        // GitLab joins the two in this way, so it cannot tell `a_b/c` from `a/b_c`.
        while !keys.insert(format!("{class}_{name}")) {
            number += 1;
            name = format!("{} #{number}", test.name.as_str());
        }
        test.name = name.into();
    }
}

/// Returns the XML of a report, which is well-formed whatever text the suite has.
fn document(suite: TestSuite, time: Duration) -> String {
    let mut report = Report::new(NAME);
    report.set_time(time).add_test_suite(suite);
    let xml = report.to_string().expect("memory takes any text");
    // XML forbids these two noncharacters, and quick-junit removes only control characters.
    xml.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

fn properties(outcome: &CaseOutcome) -> Vec<Property> {
    let mut properties = vec![property("script", outcome.case.script.display())];
    if let Some(protocol) = outcome.case.protocol {
        properties.push(property("protocol", protocol.name));
    }
    if let Some(unanswered) = outcome.unanswered() {
        properties.push(property("unanswered", unanswered.count));
    }
    if !outcome.gaps.is_empty() {
        properties.push(property("gaps", outcome.gaps.len()));
    }
    if let Some(notice) = &outcome.notice {
        properties.push(property("notice", notice));
    }
    properties.extend(basis_properties(&outcome.basis));
    properties.push(property("extra_seeds", outcome.extra_seeds));
    properties.push(property("without_transcript", outcome.passed_without_transcript()));
    properties
}

fn suite_properties(summary: &Summary) -> Vec<Property> {
    let mut properties = Vec::from(basis_properties(&summary.basis));
    properties.push(property("cases_run", summary.cases_run()));
    properties.push(property("extra_seeds", summary.extra_seeds));
    properties.push(property("without_transcript", summary.without_transcript));
    properties.extend(summary.gaps.iter().map(|gap| property("warning", gap)));
    properties
}

fn basis_properties(basis: &Basis) -> [Property; 3] {
    [
        property("checks_held", basis.checks.held),
        property("checks_skipped", basis.checks.skipped.values().sum::<u64>()),
        property("golden_files", basis.golden_files),
    ]
}

fn property(name: &'static str, value: impl Display) -> Property {
    Property::new(name, value.to_string())
}

/// Returns the test that stands for a gap which keeps the whole suite from passing.
fn blocking_gap(gap: &Finding) -> TestCase {
    let message = gap.to_string();
    let kind = if gap.is_undecided() { NonSuccessKind::Error } else { NonSuccessKind::Failure };
    let mut test = TestCase::new(&message, not_passed(kind, gap.label(), &message));
    test.set_classname("warnings");
    test
}

/// Returns the failed test that stands for a golden file without a script.
fn unreferenced(path: &Path) -> TestCase {
    let status = not_passed(NonSuccessKind::Failure, "unreferenced", "no script produces this golden file");
    let mut test = TestCase::new(path.to_string_lossy(), status);
    test.set_classname("unreferenced");
    test
}

/// A finding about the script is a failure, and any other reason not to pass is an error.
fn status_of(outcome: &CaseOutcome) -> TestCaseStatus {
    match outcome.status.verdict() {
        Verdict::Passed => outcome.reason_with_status().as_deref().map_or_else(TestCaseStatus::success, skipped),
        Verdict::Failed | Verdict::NodeFault => problem(NonSuccessKind::Failure, outcome),
        Verdict::Undecided | Verdict::Environment | Verdict::Interrupted | Verdict::Mistake => {
            problem(NonSuccessKind::Error, outcome)
        }
    }
}

/// After an interruption a case without a result is an error, because nothing else may have failed.
fn status_of_unfinished(unfinished: &UnfinishedCase, summary: &Summary) -> TestCaseStatus {
    if !summary.is_interrupted {
        return skipped("the suite stopped early");
    }
    let when = if unfinished.was_running { "while this case ran" } else { "before this case ran" };
    not_passed(NonSuccessKind::Error, "interrupted", &format!("the suite was interrupted {when}"))
}

fn skipped(reason: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(reason);
    status
}

fn not_passed(kind: NonSuccessKind, type_name: &str, message: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(type_name).set_message(message);
    status
}

/// Returns the status that says why a case did not pass.
fn problem(kind: NonSuccessKind, outcome: &CaseOutcome) -> TestCaseStatus {
    let mut text = String::new();
    for GoldenDifference { path, what } in outcome.differences_snapshots_first() {
        text.push_str(&format!("{}: {}\n", path.display(), what.sentence()));
        text.push_str(&what.diff().map(TextDiff::shown).unwrap_or_default());
    }
    // Many readers of reports show only the message, so it contains the cause.
    let words = outcome.status.name().replace('-', " ");
    let message = match cause(outcome) {
        Some(cause) => format!("{words}: {cause}"),
        None => words,
    };
    text.push_str(&divergence_and_commands(outcome));
    let mut status = not_passed(kind, outcome.status.name(), &message);
    status.set_description(text);
    status
}

/// Returns where repeated runs first differ, if they do, and the commands that help with the case.
fn divergence_and_commands(outcome: &CaseOutcome) -> String {
    let commands = command_lines(outcome);
    match &outcome.evidence.divergence {
        Some(divergence) => format!("{divergence}{commands}\n"),
        None => format!("{commands}\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_with_the_name_of_the_suite_has_its_own_class() {
        assert_eq!(["", "a", "b"].map(|directory| class_of(directory, "a")), ["a", "a/", "b"]);
    }

    #[test]
    fn tests_with_one_key_get_different_names() {
        let mut tests = [("a", "b_c"), ("a", "b_c #2"), ("a_b", "c"), ("a", "b_c"), ("d", "c")].map(|(class, name)| {
            let mut test = TestCase::new(name, TestCaseStatus::success());
            test.set_classname(class);
            test
        });
        number_duplicates(&mut tests);
        assert_eq!(tests.each_ref().map(|test| test.name.as_str()), ["b_c", "b_c #2", "c #3", "b_c #4", "c"]);
    }

    #[test]
    fn report_has_only_characters_that_xml_allows() {
        let mut suite = TestSuite::new("a");
        suite.set_system_err("\x1b[31m]]>\0\x08\u{fffe}\u{ffff}");
        let xml = document(suite, Duration::ZERO);
        assert!(xml.contains("<system-err>]]&gt;\u{fffd}\u{fffd}</system-err>"), "{xml}");
    }
}
