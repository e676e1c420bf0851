//! Writes the report for GitHub Actions: a workflow command for each failure, shown as an annotation at the script.
//!
//! It complements the report for people. A message begins with the cause and ends with the commands that show, accept
//! and repeat. As much of the explanation as fits is between them. The annotated line is the line of the script that the
//! run named on standard error, if it named one. A line of the golden file would be no place in the script.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use splitbrain_core::base::{SystemError, counted};
use splitbrain_core::trace::Sink;

use crate::case::Case;
use crate::cause::explanation;
use crate::outcome::{CaseOutcome, WARNINGS_SHOWN};
use crate::report::Reporter;
use crate::report::description::{command_lines, first_of, unfinished_list};
use crate::report::folding::FailureGroups;
use crate::suite::Summary;

/// The longest message, in UTF-16 units. GitHub omits the rest of a longer one.
const MESSAGE_LENGTH: usize = 4096;
/// How many errors of a step GitHub shows as annotations. Later ones are only in its log.
const ANNOTATIONS_SHOWN: usize = 10;

/// The report for GitHub Actions.
pub struct WorkflowReporter {
    out: Sink,
    checkout: Checkout,
    /// How many annotations were written.
    written: usize,
    /// The last annotation that GitHub shows, and all later ones. They wait until their number is known.
    waiting: Vec<Annotation>,
    /// How many cases of each script have no outcome yet.
    cases_left: BTreeMap<PathBuf, usize>,
    /// The failures of the current script. They wait for its last case.
    failures: FailureGroups<Annotation>,
    /// The warnings that were written for the current script.
    warnings: BTreeSet<String>,
}

/// An error at a file.
struct Annotation {
    path: PathBuf,
    /// The properties after the file, each with a comma before it.
    properties: String,
    /// The beginning of the message, which is shortened if there is no room.
    explanation: String,
    /// The end of the message, which stays whole.
    end: String,
}

impl WorkflowReporter {
    /// Creates a report that is written to `out`.
    #[must_use]
    pub fn new(out: Sink) -> Self {
        Self {
            out,
            checkout: Checkout::find(),
            written: 0,
            waiting: Vec::new(),
            cases_left: BTreeMap::new(),
            failures: FailureGroups::new(),
            warnings: BTreeSet::new(),
        }
    }

    fn annotate(&mut self, annotation: Annotation) -> Result<(), SystemError> {
        if self.written + 1 < ANNOTATIONS_SHOWN {
            return self.write(annotation);
        }
        self.waiting.push(annotation);
        Ok(())
    }

    fn write(&mut self, Annotation { path, properties, explanation, end }: Annotation) -> Result<(), SystemError> {
        self.written += 1;
        let file = property(&self.checkout.path_within(&path).display().to_string());
        let room = MESSAGE_LENGTH.saturating_sub(end.encode_utf16().count());
        let message = shortened(explanation, room) + &end;
        self.out.line(format_args!("::error file={file}{properties}::{}", data(&message)))
    }

    /// Annotates the failures of a script whose cases have ended.
    fn end_script(&mut self) -> Result<(), SystemError> {
        self.warnings.clear();
        for (mut annotation, others) in self.failures.take() {
            if let Some(others) = others {
                annotation.end += &format!("\n{others}");
            }
            self.annotate(annotation)?;
        }
        Ok(())
    }

    fn add(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let file = property(&self.checkout.path_within(&outcome.case.script).display().to_string());
        for gap in outcome.gaps.iter().filter(|gap| !gap.is_undecided()).take(WARNINGS_SHOWN) {
            let line = gap.line.map(|line| format!(",line={line}")).unwrap_or_default();
            let warning = format!("::warning file={file}{line}::{}", data(&gap.message));
            if self.warnings.insert(warning.clone()) {
                self.out.line(warning)?;
            }
        }
        if let Some(notice) = &outcome.notice {
            self.out.line(format_args!("::notice file={file}::{}", data(notice)))?;
        }
        if let Some(reason) = &outcome.reason {
            let title = outcome.status.words();
            return self.out.line(format_args!("::notice file={file},title={title}::{}", data(reason)));
        }
        if outcome.status.is_passed() || self.failures.join(outcome).is_some() {
            return Ok(());
        }
        let CaseOutcome { case, status, stderr, evidence, .. } = outcome;
        let line = line_named(case, stderr).map(|line| format!(",line={line}")).unwrap_or_default();
        let protocol = case.protocol.map(|protocol| format!(" under {}", protocol.name)).unwrap_or_default();
        let title = property(&format!("{}{}{protocol}", status.words(), case.shown_values()));
        let annotation = Annotation {
            path: case.script.clone(),
            properties: format!("{line},title={title}"),
            explanation: shortened(without_markers(&(explanation(outcome) + &evidence.logs)), MESSAGE_LENGTH),
            end: command_lines(outcome),
        };
        self.failures.begin(outcome, annotation);
        Ok(())
    }
}

impl Reporter for WorkflowReporter {
    fn begin(&mut self, cases: &[Case]) -> Result<(), SystemError> {
        for case in cases {
            *self.cases_left.entry(case.script.clone()).or_default() += 1;
        }
        Ok(())
    }

    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        self.add(outcome)?;
        let left = self.cases_left.entry(outcome.case.script.clone()).or_default();
        *left = left.saturating_sub(1);
        if *left == 0 { self.end_script() } else { Ok(()) }
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        self.end_script()?;
        if let Some((heading, cases)) = unfinished_list(summary).filter(|_| summary.is_interrupted) {
            self.out.line(format_args!("::error title={heading}::{}", data(&first_of(cases).join("\n"))))?;
        }
        for gap in &summary.gaps {
            let level = if gap.is_undecided() { "error" } else { "warning" };
            self.out.line(format_args!("::{level}::{}", data(&gap.message)))?;
        }
        for path in &summary.unreferenced {
            let properties = ",title=unreferenced".to_owned();
            let end = "no script produces this golden file".to_owned();
            self.annotate(Annotation { path: path.clone(), properties, explanation: String::new(), end })?;
        }
        let mut waiting = std::mem::take(&mut self.waiting);
        if let [last, hidden @ ..] = &mut waiting[..]
            && !hidden.is_empty()
        {
            let more = counted(hidden.len() as u64, "more failure");
            last.end.push_str(&format!(
                "\n… and {more}; see the log of this step (GitHub shows only {ANNOTATIONS_SHOWN} annotations)"
            ));
        }
        for annotation in waiting {
            self.write(annotation)?;
        }
        self.out.flush()
    }
}

/// The directory that was checked out. Paths in annotations are relative to it.
#[derive(Default)]
struct Checkout(Option<PathBuf>);

impl Checkout {
    /// Finds the nearest directory above the current one that contains `.git`, or else takes the workspace that GitHub
    /// names.
    fn find() -> Self {
        // Without a working directory, only the environment can name the checkout.
        let here = std::env::current_dir().unwrap_or_default();
        let of_git = here.ancestors().find(|directory| directory.join(".git").exists()).map(Path::to_owned);
        Self(of_git.or_else(|| std::env::var_os("GITHUB_WORKSPACE").map(PathBuf::from)))
    }

    /// Returns the path relative to the checkout if it is below, and otherwise the path as it is.
    fn path_within(&self, path: &Path) -> PathBuf {
        let mut whole = PathBuf::new();
        // Links stay unresolved: GitHub knows files by their paths in the repository.
        for part in std::path::absolute(path).unwrap_or_default().components() {
            match part {
                Component::ParentDir => drop(whole.pop()),
                other => whole.push(other),
            }
        }
        let within = self.0.as_ref().and_then(|checkout| whole.strip_prefix(checkout).ok());
        within.unwrap_or(path).to_owned()
    }
}

/// Returns the text if it has at most `room` UTF-16 units, and otherwise its beginning and a line with `…`.
fn shortened(mut text: String, room: usize) -> String {
    const CUT: &str = "…\n";
    if text.encode_utf16().count() <= room {
        return text;
    }
    let mut length = CUT.encode_utf16().count();
    let mut end = 0;
    for character in text.chars() {
        length += character.len_utf16();
        if length > room {
            break;
        }
        end += character.len_utf8();
    }
    text.truncate(end);
    text + CUT
}

/// Returns the first line number that the run named for its script, as in `scripts/heal.txt:12`.
fn line_named(case: &Case, stderr: &str) -> Option<usize> {
    let name = format!("{}:", case.script.display());
    stderr.match_indices(&name).find_map(|(at, _)| {
        let digits: String = stderr[at + name.len()..].chars().take_while(char::is_ascii_digit).collect();
        digits.parse().ok()
    })
}

/// Escapes a message, so that it is one line.
fn data(text: &str) -> String {
    one_line(&without_markers(text))
}

/// A runner that does not know the command of a line looks for another one in its message.
fn without_markers(text: &str) -> String {
    text.replace("##[", r"##\[")
}

fn one_line(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes the value of a property, which ends at a comma or colon.
fn property(text: &str) -> String {
    one_line(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workflow_command_delimiters_are_escaped() {
        assert_eq!(data("a: 50%\r\nb::c"), "a: 50%25%0D%0Ab::c");
        assert_eq!(data("a ##[error]"), r"a ##\[error]");
        assert_eq!(property("a,b:c\n"), "a%2Cb%3Ac%0A");
    }

    #[test]
    fn a_long_message_is_cut_off() {
        let smiles = |count: usize| "\u{1f600}".repeat(count);
        assert_eq!(shortened(smiles(50), 100), smiles(50));
        assert_eq!(shortened(smiles(51), 100), smiles(49) + "…\n");
        assert_eq!(shortened(smiles(51), 101), smiles(49) + "…\n");
    }

    #[test]
    fn annotation_line_comes_from_stderr() {
        let case = Case::new(Path::new("scripts"), Path::new("snapshots"), Path::new("a.txt"));
        let named = |text| line_named(&case, text);
        assert_eq!(named("repeat: scripts/a.txt\nfailed: scripts/a.txt:12: x\nfailed: scripts/a.txt:14: y"), Some(12));
        assert_eq!(named(" --> scripts/a.txt:3:5"), Some(3));
        assert_eq!(named("scripts/a.txt: nothing"), None);
    }
}
