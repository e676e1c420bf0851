//! Writes the report for CI systems: JUnit XML with one test for each case.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::gap::Gap;
use splitbrain_os::whole_file::{expect_writable, make_folder_of, may_be_replaced, write_whole};

use crate::basis::Basis;
use crate::case::Case;
use crate::cause::cause;
use crate::difference::TextDiff;
use crate::outcome::{CaseOutcome, GoldenDifference};
use crate::report::description::command_lines;
use crate::report::xml::Element;
use crate::report::{Reporter, foreign_file};
use crate::suite::{Summary, UnfinishedCase};

/// The name of the report, and of its suite if the user names none.
const NAME: &str = "splitbrain";

/// The JUnit report.
pub struct JunitReporter {
    path: PathBuf,
    suite: String,
    tests: Vec<Element>,
    failures: usize,
    errors: usize,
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
        Ok(Self { path, suite: name.unwrap_or(NAME).to_owned(), tests: Vec::new(), failures: 0, errors: 0 })
    }

    fn add_test(&mut self, case: &Case, children: Vec<Element>, wall_seconds: f64) {
        let (directory, name) = case.directory_and_name();
        // Some readers skip cases with an empty class name.
        let class = if directory.is_empty() { &self.suite } else { directory };
        let test = Element::new("testcase", children).attribute("name", name).attribute("classname", class);
        self.tests.push(test.attribute("time", seconds(wall_seconds)));
    }

    /// Adds the cases without a result. After an interruption they are errors, because nothing else may have failed.
    /// Returns how many it has added as skipped.
    fn add_unfinished(&mut self, summary: &Summary) -> usize {
        for UnfinishedCase { case, was_running } in &summary.unfinished {
            let element = if summary.is_interrupted {
                let when = if *was_running { "while this case ran" } else { "before this case ran" };
                self.errors += 1;
                let error = Element::new("error", []).attribute("message", format!("the suite was interrupted {when}"));
                error.attribute("type", "interrupted")
            } else {
                Element::new("skipped", []).attribute("message", "the suite stopped early")
            };
            self.add_test(case, vec![element], 0.0);
        }
        if summary.is_interrupted { 0 } else { summary.unfinished.len() }
    }

    /// Counts a test that did not pass, and returns the name of the element that says why. A finding about the script
    /// is a failure, and anything else is an error.
    fn count(&mut self, verdict: Verdict) -> Option<&'static str> {
        let (count, element) = match verdict {
            Verdict::Passed => return None,
            Verdict::Failed | Verdict::NodeFault => (&mut self.failures, "failure"),
            Verdict::Undecided | Verdict::Environment | Verdict::Interrupted | Verdict::Mistake => {
                (&mut self.errors, "error")
            }
        };
        *count += 1;
        Some(element)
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
        let mut children = vec![properties(outcome)];
        if let Some(element) = self.count(status.verdict()) {
            children.push(problem(element, outcome));
        }
        if let Some(reason) = &outcome.skipped {
            children.push(Element::new("skipped", []).attribute("message", reason));
        }
        if status.is_passed() && evidence.divergence.is_some() {
            children.push(Element::text("system-out", &divergence_and_commands(outcome)));
        }
        let mut error_output: String = outcome.warnings().into_iter().map(|line| line + "\n").collect();
        if !status.is_passed() {
            error_output.extend([stderr.as_str(), &evidence.logs]);
        }
        if !error_output.is_empty() {
            children.push(Element::text("system-err", &error_output));
        }
        self.add_test(case, children, wall.as_secs_f64());
        Ok(())
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        let skipped = summary.skipped() + self.add_unfinished(summary);
        self.failures += summary.unreferenced.len();
        self.tests.extend(summary.unreferenced.iter().map(|path| unreferenced(path)));
        if summary.has_denied_warnings() {
            self.failures += summary.gaps.len();
            self.tests.extend(summary.gaps.iter().map(denied_warning));
        }
        let tests = self.tests.len();
        let time = seconds(summary.wall.as_secs_f64());
        let suite = Element::new("testsuite", [suite_properties(summary)].into_iter().chain(self.tests.drain(..)))
            .attribute("name", &self.suite)
            .attribute("tests", tests)
            .attribute("skipped", skipped)
            .attribute("errors", self.errors)
            .attribute("failures", self.failures)
            .attribute("time", &time);
        let report = Element::new("testsuites", [suite])
            .attribute("name", NAME)
            .attribute("tests", tests)
            .attribute("skipped", skipped)
            .attribute("failures", self.failures)
            .attribute("errors", self.errors)
            .attribute("time", &time);
        write_whole(&self.path, &report.to_string())
    }
}

fn seconds(seconds: f64) -> String {
    format!("{seconds:.3}")
}

fn properties(outcome: &CaseOutcome) -> Element {
    let mut properties = vec![property("script", outcome.case.script.display())];
    if let Some(protocol) = outcome.case.protocol {
        properties.push(property("protocol", protocol.name));
    }
    if let Some(unanswered) = outcome.unanswered() {
        properties.push(property("unanswered", unanswered.count));
    }
    if !outcome.gaps().is_empty() {
        properties.push(property("gaps", outcome.gaps().len()));
    }
    if let Some(notice) = &outcome.notice {
        properties.push(property("notice", notice));
    }
    properties.extend(basis_properties(&outcome.basis));
    properties.push(property("extra_seeds", outcome.extra_seeds));
    properties.push(property("without_transcript", outcome.passed_without_transcript()));
    Element::new("properties", properties)
}

fn suite_properties(summary: &Summary) -> Element {
    let mut properties = Vec::from(basis_properties(&summary.basis));
    properties.push(property("cases_run", summary.cases_run()));
    properties.push(property("extra_seeds", summary.extra_seeds));
    properties.push(property("without_transcript", summary.without_transcript));
    properties.extend(summary.gaps.iter().map(|gap| property("warning", gap)));
    Element::new("properties", properties)
}

fn basis_properties(basis: &Basis) -> [Element; 3] {
    [
        property("checks_held", basis.checks.held),
        property("checks_skipped", basis.checks.skipped.values().sum::<u64>()),
        property("golden_files", basis.golden_files),
    ]
}

fn property(name: &'static str, value: impl Display) -> Element {
    Element::new("property", []).attribute("name", name).attribute("value", value)
}

/// Returns the failed test that stands for a warning about the whole suite.
fn denied_warning(gap: &Gap) -> Element {
    let failure = Element::new("failure", []).attribute("message", gap).attribute("type", "warning");
    Element::new("testcase", [failure]).attribute("name", gap).attribute("classname", "warnings")
}

/// Returns the failed test that stands for a golden file without a script.
fn unreferenced(path: &Path) -> Element {
    let failure = Element::new("failure", []).attribute("message", "no script produces this golden file");
    Element::new("testcase", [failure.attribute("type", "unreferenced")])
        .attribute("name", path.display())
        .attribute("classname", "unreferenced")
}

/// Returns the element that says why a test did not pass.
fn problem(element: &'static str, outcome: &CaseOutcome) -> Element {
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
    Element::text(element, &text).attribute("message", message).attribute("type", outcome.status.name())
}

/// Returns where repeated runs first differ, if they do, and the commands that help with the case.
fn divergence_and_commands(outcome: &CaseOutcome) -> String {
    let commands = command_lines(outcome);
    match &outcome.evidence.divergence {
        Some(divergence) => format!("{divergence}{commands}\n"),
        None => format!("{commands}\n"),
    }
}
