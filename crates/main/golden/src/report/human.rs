//! Writes the report for people: a line for each case, then details of every failure, then totals.

use std::collections::BTreeSet;

use anstyle::{AnsiColor, Style};
use splitbrain_core::base::{SystemError, counted};
use splitbrain_core::trace::Sink;
use textwrap::core::display_width;
use textwrap::{Options, WordSplitter};

use crate::case::Case;
use crate::difference::{DiffSide, visible};
use crate::evidence::CommandLabel;
use crate::header::GoldenKind;
use crate::message_count::in_words;
use crate::outcome::{
    CaseOutcome, CaseStatus, DENIED_WARNINGS, GoldenDifference, NO_TRANSCRIPT, UNANSWERED, UNREFERENCED,
};
use crate::report::Reporter;
use crate::report::description::{
    Detail, LEFT_OUT, basis, commands, details, first_of, left_out_scripts, suite_warnings, totals, unfinished_list,
    unreferenced_goldens,
};
use crate::report::folding::FailureGroups;
use crate::suite::Summary;
use crate::wall_time::in_seconds;

/// The width of the status column.
const STATUS_WIDTH: usize = 9;
/// The greatest width of the name column, with which status and time fit into 80 columns. A longer name makes only its
/// own line longer.
const NAME_WIDTH: usize = 60;

const BOLD: Style = Style::new().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const NEW: Style = AnsiColor::Cyan.on_default();
const SKIPPED: Style = AnsiColor::Yellow.on_default();
const FAINT: Style = Style::new().dimmed();

/// The report for people.
pub struct HumanReporter {
    out: Sink,
    /// The width at which sentences are wrapped, in columns.
    width: usize,
    name_width: usize,
    is_verbose: bool,
    /// Details of the failures, printed at the end.
    problems: FailureGroups<String>,
    /// The warnings of the last case.
    last_warnings: Vec<String>,
    /// The types of messages that may be new, for each transcript that differs only by more messages.
    new_types: Vec<BTreeSet<String>>,
}

impl HumanReporter {
    /// Creates a report that is written to `out`, with escape codes for colours. The stream removes them if they are
    /// not wanted. Sentences are wrapped at `width`. Commands and diffs stay whole, so that they can be copied.
    #[must_use]
    pub fn new(out: Sink, width: usize) -> Self {
        Self {
            out,
            width,
            name_width: 0,
            is_verbose: false,
            problems: FailureGroups::new(),
            last_warnings: Vec::new(),
            new_types: Vec::new(),
        }
    }

    /// Makes the report show all diffs and commands for a failure, and the checks that were skipped.
    #[must_use]
    pub fn verbose(self, is_verbose: bool) -> Self {
        Self { is_verbose, ..self }
    }

    fn case_line(&self, style: Style, status: &str, case: &Case, rest: &str) -> Result<(), SystemError> {
        self.out.line(format_args!("{style}{status:STATUS_WIDTH$}{style:#} {0:1$}  {rest}", case.name, self.name_width))
    }

    /// Returns the details of a failure, or of repeated runs that passed and still differ.
    pub(crate) fn problem(&self, outcome: &CaseOutcome) -> String {
        let heading = if outcome.status.is_passed() { "notice".to_owned() } else { outcome.status.words() };
        let mut lines = vec![format!("{BOLD}{heading}: {}{BOLD:#}", outcome.case.shown())];
        let margin = format!("  {FAINT}|{FAINT:#} ");
        // Later golden files mostly show the same change again.
        let shows_one_diff = !self.is_verbose && outcome.evidence.divergence.is_none();
        let mut has_diff = false;
        for detail in details(outcome) {
            match detail {
                Detail::Difference(_) if has_diff && shows_one_diff => {
                    lines.push(format!("  {FAINT}… -v shows this diff too{FAINT:#}"));
                }
                Detail::Output(output) => lines.extend(output.iter().map(|line| self.wrapped(&margin, line))),
                Detail::Sentence(sentence) => lines.push(self.wrapped("  ", &sentence)),
                Detail::Difference(rows) => {
                    lines.extend(rows.iter().map(|(side, row)| coloured(*side, row)));
                    has_diff = true;
                }
            }
        }
        for (label, command) in commands(outcome, &outcome.evidence.show_commands()) {
            // The command that repeats the run prints these too.
            if self.is_verbose || !matches!(label, CommandLabel::Debug | CommandLabel::Stacks) {
                lines.push(format!("  {label}: {command}"));
            }
        }
        lines.join("\n")
    }

    /// Names the type of message that explains all transcripts with more messages, if there are several.
    fn common_new_type(&self) -> Option<String> {
        let count = self.new_types.len();
        let common = self.new_types.iter().cloned().reduce(|common, next| &common & &next)?;
        if count <= 1 || common.is_empty() {
            return None;
        }
        let types = in_words(&common);
        Some(format!(
            "{count} transcripts differ only in a higher message count; in each, the increase equals the \
            number of {types} messages"
        ))
    }

    /// Returns a string with `margin` before each of its lines. Paths are not divided.
    fn wrapped(&self, margin: &str, text: &str) -> String {
        let line = format!("{margin}{text}");
        if display_width(&line) <= self.width {
            return line;
        }
        let options = Options::new(self.width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
        textwrap::fill(text, options.initial_indent(margin).subsequent_indent(&format!("{margin}  ")))
    }
}

impl Reporter for HumanReporter {
    fn begin(&mut self, cases: &[Case]) -> Result<(), SystemError> {
        let widths = cases.iter().map(|case| case.name.chars().count());
        self.name_width = widths.max().unwrap_or(0).min(NAME_WIDTH);
        Ok(())
    }

    fn accepts(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        if let Some(unanswered) = outcome.unanswered() {
            self.case_line(NEW, "accepting", &outcome.case, &format!("{UNANSWERED}{unanswered}"))?;
        }
        self.out.flush()
    }

    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let CaseOutcome { case, status, wall, golden, differences, .. } = outcome;
        let has_passed = matches!(status, CaseStatus::Passed(_));
        let word = if has_passed { "ok".to_owned() } else { status.words() };
        let mut rest = outcome.reason.clone().unwrap_or_else(|| in_seconds(*wall));
        // A warning names its script, so only the cases of one script have equal ones.
        let mut warnings = outcome.warnings();
        let last_warnings = std::mem::replace(&mut self.last_warnings, warnings.clone());
        if !warnings.is_empty() && warnings == last_warnings {
            rest += &format!(", with {} as above", counted(outcome.gaps.len() as u64, "warning"));
            warnings.clear();
        }
        self.case_line(style_of(*status), &word, case, &rest)?;
        // A transcript shows unanswered operations itself. When golden files are accepted, the user was told before.
        let is_hidden = has_passed && *golden != GoldenKind::Transcript;
        if is_hidden && let Some(unanswered) = outcome.unanswered() {
            self.out.line(format_args!("{:STATUS_WIDTH$} {UNANSWERED}{unanswered}", ""))?;
        }
        if outcome.passed_without_transcript() {
            self.out.line(format_args!("{:STATUS_WIDTH$} {NO_TRANSCRIPT}", ""))?;
        }
        if let Some(notice) = &outcome.notice {
            self.out.line(format_args!("{:STATUS_WIDTH$} notice: {notice}", ""))?;
        }
        for warning in warnings {
            self.out.line(self.wrapped(&" ".repeat(STATUS_WIDTH + 1), &warning))?;
        }
        for GoldenDifference { path, what } in differences.iter().filter(|difference| difference.what.is_change()) {
            self.out.line(format_args!("{:STATUS_WIDTH$} {} {}", "", what.sentence(), path.display()))?;
        }
        if status.is_failure() || outcome.evidence.divergence.is_some() {
            if self.problems.join(outcome).is_none() {
                let problem = self.problem(outcome);
                self.problems.begin(outcome, problem);
            }
            self.new_types.extend(outcome.evidence.new_types.clone());
        }
        self.out.flush()
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        for (problem, others) in self.problems.take() {
            self.out.line(format_args!("\n{problem}"))?;
            if let Some(others) = others {
                self.out.line(self.wrapped("  ", &others))?;
            }
        }
        if let Some(sentence) = self.common_new_type() {
            self.out.line(format_args!("\n{}", self.wrapped("", &sentence)))?;
        }
        if let Some(lines) = unreferenced_goldens(&summary.unreferenced) {
            self.out.line(format_args!("\n{BOLD}{UNREFERENCED}:{BOLD:#}\n  {}", lines.join("\n  ")))?;
        }
        if let Some(scripts) = left_out_scripts(&summary.left_out) {
            self.out.line(format_args!("\n{}", self.wrapped("", &format!("{BOLD}{LEFT_OUT}:{BOLD:#} {scripts}"))))?;
        }
        // After --fail-fast, the number in the totals says enough.
        if let Some((heading, cases)) = unfinished_list(summary).filter(|_| summary.is_interrupted) {
            self.out.line(format_args!("\n{BOLD}{heading}:{BOLD:#}\n  {}", first_of(cases).join("\n  ")))?;
        }
        let mut lines = suite_warnings(summary);
        lines.extend(summary.notes.iter().map(|note| format!("note: {note}")));
        if self.is_verbose {
            for (check, (case, reason)) in &summary.skipped_checks {
                lines.push(visible(&format!("note: `{check}` was skipped, first in {case}: {reason}")));
            }
        }
        if summary.has_denied_warnings() {
            lines.push(format!("failed: {DENIED_WARNINGS}"));
        }
        lines.push(basis(summary));
        lines.push(format!("{} ({})", totals(summary), in_seconds(summary.wall)));
        self.out.line("")?;
        for line in lines {
            self.out.line(self.wrapped("", &line))?;
        }
        self.out.flush()
    }
}

fn style_of(status: CaseStatus) -> Style {
    match status {
        CaseStatus::Passed(_) => GOOD,
        CaseStatus::New | CaseStatus::Accepted(_) => NEW,
        CaseStatus::Skipped | CaseStatus::NotOffered | CaseStatus::KnownFailure => SKIPPED,
        _ => BAD,
    }
}

fn coloured(side: DiffSide, row: &str) -> String {
    let style = match side {
        DiffSide::Both => Style::new(),
        DiffSide::Golden => BAD,
        DiffSide::Found => GOOD,
        DiffSide::Comment | DiffSide::Remark => FAINT,
    };
    format!("  {style}{row}{style:#}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_is_wrapped_between_words_and_a_path_stays_whole() {
        let report = HumanReporter::new(Sink::new("nowhere", std::io::sink()), 16);
        assert_eq!(
            report.wrapped("| ", "a/very-long-path.txt: golden and run differ"),
            "| a/very-long-path.txt:\n|   golden and\n|   run differ"
        );
        assert_eq!(report.wrapped("| ", ""), "| ");
    }
}
