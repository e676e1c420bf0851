//! The text of a script and its lines.
//!
//! A source is at most [`limits::SCRIPT_BYTES`] long, and is [decoded](decode) like all text that comes in. Its lines
//! are numbered from 1 and do not include their line ends.
//!
//! Deliberately missing: checking the characters of a single line, which is in `parser`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use splitbrain_core::base::input_text::{
    TextFault, UnreadableText, byte_before_typing, decode, first_disguised, typed,
};
use splitbrain_core::base::limits;

use crate::assignment::Assignment;
use crate::continuation::{LogicalLine, logical_lines};
use crate::diagnostic::{Diagnostic, DiagnosticReport};
use crate::notation::Notation;
use crate::reference::SourceSpan;
use crate::source_line::{LineOrigin, SourceLine};

/// The text of a script and its origin.
#[derive(Clone, Debug)]
pub struct Source {
    /// The path of the script, or `standard input`.
    pub name: String,
    /// The notation of the script. It is detected from the text, unless the user sets it.
    pub notation: Notation,
    /// The values that override the defaults of its parameters.
    pub assignments: Vec<Assignment>,
    /// The file of `--system`, whose lines precede those of the script.
    pub system: Option<PathBuf>,
    pub(super) text: String,
    /// Whether the script was read from standard input. It then includes files from the working directory.
    pub(super) is_standard_input: bool,
}

impl Source {
    /// Decodes a script.
    ///
    /// # Errors
    /// If the bytes are no text, or too long, or a record of a run.
    pub fn from_bytes(name: impl Into<String>, bytes: Vec<u8>) -> Result<Self, DiagnosticReport> {
        let name = name.into();
        if bytes.len() > limits::SCRIPT_BYTES {
            return Err(too_long(name, &bytes));
        }
        let text = decode(&bytes).map_err(|error| unreadable(name.clone(), error))?.into_owned();
        drop(bytes);
        if let Some((what, help)) = recorded_as(&text) {
            let what = format!("this file is {what}, not a script");
            return Err(no_script(name, Diagnostic::new(what, FIRST_LINE).help(help)));
        }
        Ok(Self { notation: Notation::of_file(&name, &text), text, ..Self::empty(name) })
    }

    /// Marks the source as read from standard input. Its name then appears in messages, and has no other effect.
    #[must_use]
    pub fn on_standard_input(self) -> Self {
        Self { notation: Notation::of(&self.text), is_standard_input: true, ..self }
    }

    /// Reads and decodes a regular file.
    ///
    /// # Errors
    /// The file cannot be read, or [`from_bytes`](Self::from_bytes) refuses it.
    pub fn from_file(path: &Path) -> io::Result<Self> {
        // Opening a named pipe blocks until somebody writes to it.
        if !path.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        // One byte over the limit is enough to know that it is exceeded.
        let mut bytes = Vec::new();
        File::open(path)?.take(limits::SCRIPT_BYTES as u64 + 1).read_to_end(&mut bytes)?;
        let source = Self::from_bytes(path.display().to_string(), bytes);
        source.map_err(|report| io::Error::other(report.shown[0].message.clone()))
    }

    /// Returns the source with look-alikes of spaces and quotes replaced and invisible characters removed, in the lines
    /// that `is_meant` selects. Also returns these lines before that change. `None` if none of them has such a
    /// character.
    pub(super) fn without_look_alikes(&self, is_meant: impl Fn(usize) -> bool) -> Option<(Self, OriginalLines<'_>)> {
        // Most scripts have no such character at all.
        first_disguised(&self.text)?;
        let mut lines = BTreeMap::new();
        // The quotes of a continued command may be on other lines than its error.
        for logical in self.logical_lines().filter(|it| it.physical_lines().any(|line| is_meant(line.number))) {
            let disguised = logical.physical_lines().filter(|line| first_disguised(line.text).is_some());
            lines.extend(disguised.map(|line| (line.number, line.text)));
        }
        if lines.is_empty() {
            return None;
        }
        // `split_inclusive` keeps the line ends, so that the numbers of the lines stay the same.
        let numbered = (1..).zip(self.text.split_inclusive('\n'));
        let text =
            numbered.map(|(line, text)| if lines.contains_key(&line) { typed(text) } else { text.into() }).collect();
        Some((self.with_text(text), OriginalLines(lines)))
    }

    /// Returns a source without lines, to which a prompt adds the lines that are typed.
    #[must_use]
    pub fn empty(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            notation: Notation::Lines,
            assignments: Vec::new(),
            system: None,
            text: String::new(),
            is_standard_input: false,
        }
    }

    /// Returns the decoded text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the same file with another text.
    pub(super) fn with_text(&self, text: String) -> Self {
        Self {
            name: self.name.clone(),
            assignments: self.assignments.clone(),
            system: self.system.clone(),
            text,
            ..*self
        }
    }

    /// Appends a line, which is given without its line end.
    pub fn push_line(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// Returns the text of the lines with these numbers.
    pub(super) fn lines_of(&self, numbers: &BTreeSet<usize>) -> BTreeMap<usize, String> {
        let last = numbers.last().copied().unwrap_or(0);
        let wanted = self.lines().take(last).filter(|line| numbers.contains(&line.number));
        wanted.map(|line| (line.number, line.text.to_owned())).collect()
    }

    /// Returns each line together with those that continue it.
    pub(super) fn logical_lines(&self) -> impl Iterator<Item = LogicalLine<'_>> {
        logical_lines(self.lines())
    }

    /// Returns all lines with their numbers, as they are written.
    pub fn lines(&self) -> impl Iterator<Item = SourceLine<'_>> {
        self.text
            .split_terminator('\n')
            .zip(1..)
            .map(|(text, number)| SourceLine::new(number, text.strip_suffix('\r').unwrap_or(text), LineOrigin::Script))
    }
}

/// The original text of the lines that [`Source::without_look_alikes`] changed, by their numbers.
#[derive(Default)]
pub(super) struct OriginalLines<'s>(BTreeMap<usize, &'s str>);

impl OriginalLines<'_> {
    /// Converts a place in the changed lines to the place in the original ones.
    pub(super) fn place(&self, place: SourceSpan) -> SourceSpan {
        let Some(line) = self.0.get(&place.line) else { return place };
        SourceSpan { start: byte_before_typing(line, place.start), end: byte_before_typing(line, place.end), ..place }
    }
}

/// The place of an error that is about a whole file.
pub(super) const FIRST_LINE: SourceSpan = SourceSpan { line: 1, start: 0, end: 0 };

/// Returns the report of a file that is no script. None of its lines is shown.
fn no_script(name: String, error: Diagnostic) -> DiagnosticReport {
    DiagnosticReport::gather(&Source::empty(name), vec![error])
}

/// Returns what a file recorded by a run is, and the command that reads it. `None` if the text is no such file.
fn recorded_as(text: &str) -> Option<(&'static str, &'static str)> {
    let first = text.lines().next()?;
    let has_format = |format: &str| first.starts_with(&format!("{{\"format\":\"splitbrain {format}\""));
    if has_format("history") {
        Some(("the history of a run", "use `master check FILE` to check the history for consistency"))
    } else if has_format("trace") {
        Some(("the trace of a run", "use `master show FILE` to view the run"))
    } else {
        None
    }
}

/// Returns the error of a script that is longer than the limit. It points to the line that reaches the limit.
fn too_long(name: String, bytes: &[u8]) -> DiagnosticReport {
    let kept = &bytes[..limits::SCRIPT_BYTES];
    let number = memchr::memchr_iter(b'\n', kept).count() + 1;
    let shown = bytes.len().min(limits::SCRIPT_BYTES + limits::QUOTED_BYTES);
    let text = String::from_utf8_lossy(&bytes[..shown]).into_owned();
    let source = Source { text, ..Source::empty(name) };
    let place = SourceSpan { line: number, start: 0, end: 0 };
    let message = format!("the script is longer than {} bytes", limits::SCRIPT_BYTES);
    // The error cannot give the length of the script, since nothing is read beyond the limit.
    let error = Diagnostic::new(message, place)
        .label("the limit is reached on this line")
        .help(format!("split the script into files of at most {} bytes", limits::SCRIPT_BYTES));
    DiagnosticReport::gather(&source, vec![error])
}

/// Returns the error of a script that cannot be decoded.
fn unreadable(name: String, UnreadableText { fault, line, column, text }: UnreadableText) -> DiagnosticReport {
    let place = SourceSpan { line, start: column, end: column };
    let error = Diagnostic::new(format!("line {line} {fault}"), place).help(TextFault::REMEDY);
    DiagnosticReport::gather(&Source { text, ..Source::empty(name) }, vec![error])
}
