//! Writes the report for CI systems: JUnit XML with one test for each case.

use std::path::PathBuf;

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_host::whole_file::{expect_writable, make_folder_of, may_be_replaced, write_whole};

use crate::golden::case::Case;
use crate::golden::cause::cause;
use crate::golden::outcome::{CaseOutcome, Finding};
use crate::golden::report::description::commands;
use crate::golden::report::{ReportError, Reporter};
use crate::golden::suite::Summary;

/// The name of the report, and of its suite if the user names none.
const NAME: &str = "splitbrain";

/// The JUnit report.
pub struct JunitReporter {
    path: PathBuf,
    suite: TestSuite,
}

impl JunitReporter {
    /// Creates a report that is written to `path` at the end of the suite. An absent folder is made, and an earlier
    /// report is replaced. `name` is the name of the suite.
    ///
    /// # Errors
    /// If the file exists, and is no report.
    pub fn new(path: PathBuf, name: Option<&str>) -> Result<Self, ReportError> {
        if !may_be_replaced(&path, &format!("<testsuites name=\"{NAME}\"")) {
            return Err(ReportError::ForeignFile { option: "--junit", path });
        }
        Ok(Self { path, suite: TestSuite::new(name.unwrap_or(NAME)) })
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
        let (folder, name) = case.name.rsplit_once('/').unwrap_or(("", &case.name));
        let mut test = TestCase::new(name, status_of(outcome));
        // Some readers skip cases with an empty class name.
        let suite = self.suite.name.as_str().to_owned();
        test.set_classname(if folder.is_empty() { &suite } else { folder }).set_time(*wall);
        test.add_property(("script", case.script.display().to_string().as_str()));
        if let Some(protocol) = case.protocol {
            test.add_property(("protocol", protocol.name));
        }
        if let Some(unanswered) = outcome.unanswered() {
            test.add_property(("unanswered", unanswered.count.to_string().as_str()));
        }
        if let Some(notice) = &outcome.notice {
            test.add_property(("notice", notice.as_str()));
        }
        let said = format!("{stderr}{}", evidence.logs);
        if !status.is_passed() && !said.is_empty() {
            test.set_system_err(said);
        }
        self.suite.add_test_case(test);
        Ok(())
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        for path in &summary.unreferenced {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            status.set_message("no script produces this golden file").set_type("unreferenced");
            let mut test = TestCase::new(path.display().to_string(), status);
            test.set_classname("unreferenced");
            self.suite.add_test_case(test);
        }
        self.suite.set_time(summary.wall);
        let mut report = quick_junit::Report::new(NAME);
        report.set_time(summary.wall).add_test_suite(self.suite.clone());
        let attempt = || format!("write {} as XML", self.path.display());
        let text = report.to_string().map_err(std::io::Error::other).map_err(SystemError::while_trying(attempt))?;
        // `quick_junit` removes control characters, but not the two noncharacters that XML forbids as well.
        write_whole(&self.path, &text.replace('\u{fffe}', "\\u{fffe}").replace('\u{ffff}', "\\u{ffff}"))
    }
}

/// Returns the status of a test. A finding about the script is a failure, and anything else is an error.
fn status_of(outcome: &CaseOutcome) -> TestCaseStatus {
    let kind = match outcome.status.verdict() {
        Verdict::Passed => return TestCaseStatus::success(),
        Verdict::Failed | Verdict::NodeFault => NonSuccessKind::Failure,
        Verdict::Undecided | Verdict::Environment | Verdict::Interrupted | Verdict::Mistake => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    let mut text = String::new();
    for Finding { path, what } in &outcome.findings {
        text.push_str(&format!("{}: {}\n", path.display(), what.sentence()));
        text.push_str(&what.difference().map(ToString::to_string).unwrap_or_default());
    }
    // Many readers of reports show only the message, so it contains the cause.
    let words = outcome.status.words();
    let message = cause(outcome).map_or_else(|| words.clone(), |cause| format!("{words}: {cause}"));
    text.extend(outcome.evidence.show.iter().map(|show| format!("show: {show}\n")));
    text.extend(commands(outcome).map(|(label, command)| format!("{label}: {command}\n")));
    status.set_message(message).set_type(outcome.status.name()).set_description(text);
    status
}
