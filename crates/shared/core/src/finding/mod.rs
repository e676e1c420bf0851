//! What a run has found, as one type, and the one function that makes a verdict of it.
//!
//! A [`Finding`] is a *failure* of the tested system, a *gap* (something that the run could not test), or a *note*. Its
//! [`Code`] says which, through its class. Golden files and IDs have only the code and the operands, so a message may
//! be reworded at any time.
//!
//! To add a finding, add a row to `codes.rs`, and pass a [`Finding`] to `Experiment::report` of splitbrain-commands.
//!
//! Deliberately missing: a way to change a verdict after [`decide`].

mod codes;
mod decision;

use std::fmt;

use crate::base::user_json::with_plain_literals;
use serde::{Deserialize, Serialize};

pub use codes::{Code, CodeInfo, FindingSource};
pub use decision::{FindingClass, Reliance, Severity, VerdictPolicy, decide};

/// The remedy for an inconclusive check, which has too many causes for one line.
pub const REMEDIES: &str = "for remedies, see `master help manual verdicts`";

/// A failure, a gap or a note.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// What the finding is about.
    #[serde(default)]
    pub code: Code,
    /// The group of the code.
    pub kind: GapKind,
    /// What follows for the verdict.
    #[serde(rename = "impact")]
    pub severity: Severity,
    /// The line of the script, or `None` if the finding concerns the whole run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The nodes, and the words of the script, that tell this finding from others with its code.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operands: Vec<String>,
    /// The cause and, after a semicolon, the remedy.
    pub message: String,
    /// What proves it, line by line: operations with their responses, what servers hold, or the end of a log.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<String>,
}

/// The groups of codes. Their names appear in JSON reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum GapKind {
    /// A sanitizer or race detector reported a bug, or could not look for leaks.
    Sanitizer,
    /// A fault, or another command or option, had no effect.
    NoEffect,
    /// A check had nothing to examine, or too little.
    NoEvidence,
    /// A check could neither confirm nor rule out a violation.
    Inconclusive,
    /// Output was cut off at a limit.
    TruncatedOutput,
    /// A program reported an assertion that could not be read.
    UnreadableAssertion,
    /// The disk model reached a limit, so a crash kept unsynced data.
    DiskModelLimit,
    /// A server wrote outside its data directory, where a crash loses nothing.
    DataOutsideDisk,
    /// No thread reached the place of a `stall`.
    StaleStall,
    /// The host lacks a feature, so the run used a weaker substitute.
    HostFallback,
    /// A random role stood for other servers than a reader of the script would expect.
    MisleadingRole,
    /// Anything else.
    #[default]
    #[serde(other)]
    Other,
}

impl Finding {
    /// Creates a finding without a line, on which nothing relies yet. Lines of `text` after the first are its evidence.
    pub fn new(code: Code, text: impl Into<String>) -> Self {
        let text = with_plain_literals(text.into());
        let (message, evidence) = text.split_once('\n').unwrap_or((&text, ""));
        Self {
            code,
            kind: code.info().kind,
            severity: code.info().class.severity(Reliance::default()),
            line: None,
            operands: Vec::new(),
            message: message.to_owned(),
            evidence: evidence.lines().map(|line| line.strip_prefix("  ").unwrap_or(line).to_owned()).collect(),
        }
    }

    /// Adds an operand.
    #[must_use]
    pub fn about(mut self, operand: impl fmt::Display) -> Self {
        self.operands.push(operand.to_string());
        self
    }

    /// Sets the line. 0 stands for the whole run.
    #[must_use]
    pub fn at(self, line: usize) -> Self {
        Self { line: (line > 0).then_some(line), ..self }
    }

    /// Adds to the message, after a semicolon.
    #[must_use]
    pub fn with_details(mut self, details: &str) -> Self {
        if !details.is_empty() {
            self.message = format!("{}; {details}", self.message);
        }
        self
    }

    /// Makes this a note if it says that its line had no effect, and the line `is_optional`: it begins with `may`.
    #[must_use]
    pub fn excused_if(self, is_optional: bool) -> Self {
        if is_optional && self.may_be_excused() { Self { severity: Severity::Note, ..self } } else { self }
    }

    /// Returns whether `may` before its line makes this a note.
    #[must_use]
    pub fn may_be_excused(&self) -> bool {
        self.code.info().class == FindingClass::Miss && self.kind != GapKind::Inconclusive
            || matches!(self.kind, GapKind::NoEffect | GapKind::NoEvidence | GapKind::StaleStall)
    }

    /// Returns the finding with the severity that it has if these parts of the run rely on it. A note stays one.
    #[doc(hidden)]
    #[must_use]
    pub fn weighed(self, reliance: Reliance) -> Self {
        if self.severity == Severity::Note {
            return self;
        }
        Self { severity: self.code.info().class.severity(reliance), ..self }
    }

    /// Returns whether the finding keeps a run from passing, without failing it.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.severity == Severity::Undecided
    }

    /// Returns the code and the operands, as transcripts have them: `already-paused s1`.
    #[must_use]
    pub fn signature(&self) -> String {
        let mut signature = self.code.name().to_owned();
        for operand in &self.operands {
            signature.push(' ');
            if operand.is_empty() || operand.contains(|c: char| c.is_whitespace() || c.is_control() || c == '"') {
                signature += &serde_json::Value::from(operand.as_str()).to_string();
            } else {
                signature += operand;
            }
        }
        signature
    }

    /// Returns what failures with one cause have in common: the signature without its digits, because the numbers of
    /// nodes and the values of keys change while a script is shrunk.
    #[must_use]
    pub fn identifier(&self) -> String {
        let mut identifier = self.code.name().to_owned();
        for operand in &self.operands {
            identifier.push(' ');
            identifier.extend(operand.chars().filter(|c| !c.is_ascii_digit()));
        }
        identifier.trim_end().to_owned()
    }

    /// Returns the word before the finding in a report.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self.severity {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Undecided => "undecided",
            Severity::Failure => "failed",
        }
    }

    /// Returns the finding as a report has it: `warning: a.txt:2: …`.
    pub fn in_script(&self, script: impl fmt::Display) -> String {
        format!("{}: {}", self.label(), self.located(script))
    }

    /// Returns the message and the evidence after their location: `a.txt:2: …`.
    pub fn located(&self, script: impl fmt::Display) -> String {
        match self.line {
            Some(line) => format!("{script}:{line}: {self}"),
            None => format!("{script}: {self}"),
        }
    }
}

/// Writes the message, and below it each line of evidence after two spaces.
impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)?;
        for line in &self.evidence {
            write!(formatter, "\n  {line}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_codes_have_one_name() {
        let names: BTreeSet<_> = Code::ALL.iter().map(|code| code.name()).collect();
        assert_eq!(names.len(), Code::ALL.len());
    }

    #[test]
    fn a_signature_keeps_its_operands_apart_and_on_one_line() {
        let finding = Finding::new(Code::ExecFailed, "any text").about("s1").about("echo \"a\"\n").about(2);
        assert_eq!(finding.signature(), r#"exec-failed s1 "echo \"a\"\n" 2"#);
    }

    #[test]
    fn an_identifier_depends_on_neither_the_message_nor_numbers() {
        let identifier = |text, node| Finding::new(Code::UnexpectedExit, text).about(node).identifier();
        assert_eq!(identifier("one text", "s1"), identifier("another", "s22"));
        assert_ne!(identifier("one text", "s1"), identifier("one text", "db1"));
    }

    #[test]
    fn may_excuses_no_failure_and_no_doubt_about_the_disk() {
        let severity = |code| Finding::new(code, "").excused_if(true).severity;
        assert_eq!(severity(Code::RoleWithoutLeader), Severity::Note);
        assert_eq!(severity(Code::Inconclusive), Severity::Undecided);
        assert_eq!(severity(Code::DataOutsideDisk), Severity::Warning);
        for code in Code::ALL.iter().filter(|code| code.info().class == FindingClass::Failure) {
            assert_eq!(severity(*code), Severity::Failure, "{code:?}");
        }
    }

    #[test]
    fn a_gap_that_an_earlier_release_has_saved_opens() {
        let saved = r#"{"kind":"no-evidence","impact":"undecided","line":2,"message":"no write"}"#;
        let finding: Finding = serde_json::from_str(saved).unwrap();
        assert_eq!(finding.in_script("a.txt"), "undecided: a.txt:2: no write");
    }
}
