//! Appends a summary in Markdown to a file, such as the one that GitHub shows on the page of a job.
//!
//! Text of users stands only in code spans and fenced blocks, where Markdown and HTML have no meaning. There is no
//! table, because a pipe ends a cell even within a code span.

use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

use splitbrain_core::base::{Shard, SystemError, counted};
use splitbrain_os::whole_file::open_to_append;

use crate::cause::cause;
use crate::difference::{escaped, visible};
use crate::outcome::{CaseOutcome, NO_TRANSCRIPT};
use crate::report::Reporter;
use crate::report::description::{
    Detail, basis, commands, details, headline, stray_files, totals, unfinished_list, warning_list,
};
use crate::report::folding::FailureGroups;
use crate::suite::Summary;

/// The size of the whole file, in bytes. GitHub shows nothing of a larger one.
const MAX_FILE_BYTES: usize = 1024 * 1024;
/// The size of one summary, in bytes. A step of a job may run several suites.
const MAX_SUMMARY_BYTES: usize = 256 * 1024;
/// The room for the line that says what is left out, in bytes.
const LAST_LINE_BYTES: usize = 100;

/// The summary in Markdown.
pub struct MarkdownReporter {
    path: PathBuf,
    file: File,
    shard: Option<Shard>,
    /// The sections of the failures that may fit.
    sections: FailureGroups<String>,
    section_bytes: usize,
    /// How many failures are not among the sections.
    left_out: usize,
    /// The notices about cases that passed, each with the name of its case.
    notices: Vec<String>,
    /// The skipped cases, each with its reason.
    skipped: Vec<String>,
    /// The names of the cases that passed although no transcript was compared.
    without_transcript: Vec<String>,
    warnings: Vec<String>,
}

impl MarkdownReporter {
    /// Creates a summary that is appended to `path` at the end of the suite.
    ///
    /// # Errors
    /// The file can be neither opened nor made.
    pub fn new(path: PathBuf, shard: Option<Shard>) -> Result<Self, SystemError> {
        let file = open_to_append(&path).map_err(SystemError::while_trying(|| format!("write {}", path.display())))?;
        Ok(Self {
            path,
            file,
            shard,
            sections: FailureGroups::new(),
            section_bytes: 0,
            left_out: 0,
            notices: Vec::new(),
            skipped: Vec::new(),
            without_transcript: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// Returns the verdict and the totals, and as many sections as fit into `room` bytes.
    fn text(&self, summary: &Summary, sections: &[String], room: usize) -> String {
        // The empty line ends a paragraph that the file may end with.
        let mut text = format!("\n## {}\n\n{}\n\n{}\n", headline(summary, self.shard), totals(summary), basis(summary));
        let mut add = |section: &str| {
            let fits = text.len() + section.len() + LAST_LINE_BYTES <= room;
            if fits {
                text.push_str(section);
            }
            fits
        };
        let mut left_out = self.left_out;
        for section in sections {
            if !add(section) {
                left_out += 1;
            }
        }
        // The totals count unreferenced golden files, so a list that does not fit needs no remark.
        let lists = unfinished_list(summary).into_iter().chain(warning_list(summary, &self.warnings));
        for (heading, lines) in lists.chain(stray_files(summary)) {
            add(&format!("\n### {heading}\n{}", fenced("text", &lines)));
        }
        for (heading, lines) in
            [("skipped", &self.skipped), ("notices", &self.notices), (NO_TRANSCRIPT, &self.without_transcript)]
        {
            if !lines.is_empty() {
                add(&format!("\n### {heading}\n{}", fenced("text", lines)));
            }
        }
        if left_out > 0 {
            let failures = counted(left_out as u64, "failure");
            text.push_str(&format!(
                "\nOmitted because of the size limit: {failures}. See the output of `master test`.\n"
            ));
        }
        text
    }
}

impl Reporter for MarkdownReporter {
    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        if let Some(notice) = &outcome.notice {
            self.notices.push(format!("{}: {notice}", outcome.case.name));
        }
        self.warnings.extend(outcome.warnings());
        if let Some(reason) = outcome.reason_with_status() {
            self.skipped.push(format!("{}: {reason}", outcome.case.name));
        }
        if outcome.passed_without_transcript() {
            self.without_transcript.push(outcome.case.name.clone());
        }
        if !outcome.status.is_failure() || self.sections.join(outcome).is_some() {
            return Ok(());
        }
        let section = section(outcome);
        if self.section_bytes + section.len() <= MAX_SUMMARY_BYTES {
            self.section_bytes += section.len();
            self.sections.begin(outcome, section);
        } else {
            self.left_out += 1;
        }
        Ok(())
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        // Earlier steps of the job may have filled the file. One of unknown size counts as empty.
        let taken = self.file.metadata().map_or(0, |found| usize::try_from(found.len()).unwrap_or(usize::MAX));
        let with_others = |(section, others): (String, Option<String>)| match others {
            Some(others) => format!("{section}\n{}\n", code(&others)),
            None => section,
        };
        let sections: Vec<_> = self.sections.take().into_iter().map(with_others).collect();
        let text = self.text(summary, &sections, MAX_FILE_BYTES.saturating_sub(taken).min(MAX_SUMMARY_BYTES));
        let written = self.file.write_all(text.as_bytes());
        written.map_err(SystemError::while_trying(|| format!("write {}", self.path.display())))
    }
}

/// Returns a failure with its cause. Details and commands are folded.
fn section(outcome: &CaseOutcome) -> String {
    let cause = cause(outcome).unwrap_or_default();
    let mut text = format!("\n### ✗ {}: {}\n", outcome.status.words(), code(&outcome.case.shown()));
    if !cause.is_empty() {
        text.push_str(&format!("\n{}\n", code(&visible(&cause))));
    }
    text.push_str("\n<details><summary>Details and commands</summary>\n");
    for detail in details(outcome) {
        text.push_str(&match detail {
            Detail::Output(lines) => fenced("text", &lines),
            Detail::Sentence(sentence) if sentence == visible(&cause) => continue,
            Detail::Sentence(sentence) => format!("\n{}\n", code(&sentence)),
            Detail::Difference(rows) => fenced("diff", &rows.into_iter().map(|(_, row)| row).collect::<Vec<_>>()),
        });
    }
    text.push('\n');
    for (label, command) in commands(outcome, &[]) {
        text += &format!("- {label}: {}\n", code(&command));
    }
    text + "\n</details>\n"
}

/// Returns a string as a code span on one line.
fn code(text: &str) -> String {
    let ticks = "`".repeat(longest_backticks(text) + 1);
    // Markdown removes one space at each end. The spaces keep a backtick of the text apart from the delimiter.
    let space = if ticks.len() > 1 { " " } else { "" };
    format!("{ticks}{space}{}{space}{ticks}", escaped(text))
}

/// Returns lines as a fenced block, after an empty line.
fn fenced(language: &str, lines: &[String]) -> String {
    const SHORTEST_FENCE: usize = 3;
    // An empty line of a diff is a space, which is its mark and not a space at the end of the line.
    let shown = |line: &String| if line == " " { " \n".to_owned() } else { escaped(line) + "\n" };
    let text: String = lines.iter().map(shown).collect();
    let fence = "`".repeat(SHORTEST_FENCE.max(longest_backticks(&text) + 1));
    format!("\n{fence}{language}\n{text}{fence}\n")
}

fn longest_backticks(text: &str) -> usize {
    text.split(|c| c != '`').map(str::len).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_cannot_close_a_code_span_or_block() {
        assert_eq!(code("a|<b>"), "`a|<b>`");
        assert_eq!(code("`a``\n\n# b\r"), "``` `a``\\n\\n# b\\r ```");
        assert_eq!(fenced("diff", &[" ".into(), " ````".into()]), "\n`````diff\n \n ````\n`````\n");
    }
}
