//! Diagnostics: the errors of a script, each with its place and a correction, drawn as compilers do.
//!
//! At most [`limits::MISTAKES_SHOWN`] errors are kept and shown, in the order of the script. Further ones are only
//! counted, without the search for a suggestion. The text does not depend on the terminal.
//!
//! Deliberately missing: colours, and failures that are not errors of a script.

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io};

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use splitbrain_core::base::input_text::{first_disguised, name_of_disguised};
use splitbrain_core::base::{SystemError, ToolError, counted, limits};

use crate::doubtful_words::DoubtfulWords;
use crate::excerpt::Excerpt;
use crate::names::SoughtId;
use crate::reference::SourceSpan;
use crate::source::{OriginalLines, Source};

/// An error in a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The error in one sentence.
    pub message: String,
    /// The place of the error.
    pub place: SourceSpan,
    /// The text beside the caret; may be empty.
    pub label: String,
    /// The correction.
    pub help: Option<String>,
    /// Another place that explains the error, with the explanation.
    pub also: Option<(SourceSpan, String)>,
}

impl Diagnostic {
    /// Returns an error without label, help and other place.
    #[must_use]
    pub fn new(message: impl Into<String>, place: SourceSpan) -> Self {
        Self { message: message.into(), place, label: String::new(), help: None, also: None }
    }

    /// Sets the text beside the caret.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    /// Sets the correction.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Appends a line to the correction.
    #[must_use]
    pub(super) fn more_help(self, help: &str) -> Self {
        let help = match &self.help {
            Some(before) => format!("{before}\n{help}"),
            None => help.to_owned(),
        };
        self.help(help)
    }

    /// Appends the question whether `near` was meant, if there is such a word.
    #[must_use]
    pub(super) fn did_you_mean(self, near: Option<&str>) -> Self {
        match near {
            Some(near) => self.more_help(&format!("did you mean `{near}`?")),
            None => self,
        }
    }

    /// Appends the name and column of the first invisible character or look-alike in the line, if there is one.
    #[must_use]
    pub(super) fn with_look_alike_help(self, line: &str) -> Self {
        let Some((at, c)) = first_disguised(line) else { return self };
        let column = line[..at].chars().count() + 1;
        self.more_help(&format!("column {column} of the line contains {}", name_of_disguised(c)))
    }

    /// Adds another place with an explanation.
    #[must_use]
    pub fn also(mut self, place: SourceSpan, what: impl Into<String>) -> Self {
        self.also = Some((place, what.into()));
        self
    }

    /// Returns the lines that are shown with the error.
    pub(super) fn lines(&self) -> impl Iterator<Item = usize> {
        std::iter::once(self.place.line).chain(self.also.iter().map(|(place, _)| place.line))
    }
}

/// All errors of a script, with the lines that are shown. There is at least one error.
#[derive(Clone, Debug)]
pub struct DiagnosticReport {
    source_name: String,
    pub(super) shown: Vec<Diagnostic>,
    /// The number of errors, shown or not.
    pub(super) count: usize,
    /// The text of the lines that are shown, by their numbers.
    pub(super) lines: BTreeMap<usize, String>,
    /// In an expanded script, the file and the number with which each of these lines is shown.
    pub(super) written: BTreeMap<usize, (String, usize)>,
    /// Whether the script did not fit into memory. That is a failure of the machine, and the script may be correct.
    pub is_out_of_memory: bool,
}

impl From<DiagnosticReport> for ToolError {
    fn from(errors: DiagnosticReport) -> Self {
        if errors.is_out_of_memory {
            let text = "it does not fit into the available memory; raise the memory limit, or split the script";
            let source = io::Error::new(io::ErrorKind::OutOfMemory, text);
            return Self::Environment(SystemError { attempt: "parse the script".to_owned(), source });
        }
        Self::Invalid(errors.to_string())
    }
}

impl DiagnosticReport {
    /// Returns the report of these errors in a source.
    #[must_use]
    pub fn gather(source: &Source, errors: Vec<Diagnostic>) -> Self {
        let mut diagnostics = Diagnostics::default();
        for error in errors {
            diagnostics.add(|| error);
        }
        diagnostics.into_report(source)
    }

    /// Returns the report of the errors in one line that was typed alone.
    #[must_use]
    pub fn of_line(source_name: &str, number: usize, text: &str, errors: Vec<Diagnostic>) -> Self {
        let mut gathered = Self::gather(&Source::empty(source_name), errors);
        gathered.lines.insert(number, text.to_owned());
        gathered
    }

    /// Returns the errors that are shown, in the order of the script.
    #[must_use]
    pub fn shown(&self) -> &[Diagnostic] {
        &self.shown
    }

    /// Returns the lines with errors. `None` if some errors are not shown, so that their lines are unknown.
    pub(super) fn lines_with_errors(&self) -> Option<BTreeSet<usize>> {
        if self.count != self.shown.len() {
            return None;
        }
        Some(self.shown.iter().map(|error| error.place.line).collect())
    }

    /// Converts the errors of a changed source to those of the original `source`, given the original text of the
    /// changed lines. The help of an error names a look-alike or invisible character in its line.
    pub(super) fn in_original_source(mut self, source: &Source, before: &OriginalLines<'_>) -> Self {
        self.lines = source.lines_of(&self.lines.keys().copied().collect());
        for error in &mut self.shown {
            error.place = before.place(error.place);
            if let Some((also, _)) = &mut error.also {
                *also = before.place(*also);
            }
            if let Some(line) = self.lines.get(&error.place.line) {
                *error = error.clone().with_look_alike_help(line);
            }
        }
        self
    }

    /// Returns the text of the errors that are shown, separated by blank lines, without the last line that counts
    /// them.
    #[must_use]
    pub fn reports(&self) -> String {
        let reports: Vec<_> = self.shown.iter().map(|error| self.report(error)).collect();
        reports.join("\n")
    }

    /// Returns the first error in a few lines, for people who have just typed the line: the message, the line, and
    /// the correction. There is no line end after the last line.
    #[must_use]
    pub fn brief(&self) -> String {
        let Some(error) = self.shown.first() else { return String::new() };
        let width = self.number_width(error.place.line);
        let report = title(Level::ERROR, &error.message) + &self.drawing(error, width);
        // The frame that is drawn around a line has lines with nothing but a bar.
        let says_something = |line: &&str| line.trim() != "|";
        report.lines().filter(says_something).collect::<Vec<_>>().join("\n")
    }

    /// Returns the text of one error, drawn as compilers do, with a line end.
    fn report(&self, error: &Diagnostic) -> String {
        let width = error.lines().map(|line| self.number_width(line)).max().unwrap_or(1);
        let mut report = title(Level::ERROR, &error.message);
        report.push_str(&self.origin(error.place, width));
        report.push_str(&self.drawing(error, width));
        if let Some((place, what)) = &error.also {
            report.push_str(&title(Level::NOTE, what));
            report.push_str(&self.origin(*place, width));
            let note = Diagnostic::new("", *place);
            report.push_str(&self.drawing(&note, width));
        }
        report
    }

    /// Returns the line `  --> script.txt:3:5`. It is not left to the renderer, which may draw only an excerpt of the
    /// line, and would give the columns of that. Columns count characters, or bytes if the text of the line was not
    /// kept.
    fn origin(&self, place: SourceSpan, width: usize) -> String {
        let before = self.lines.get(&place.line).and_then(|line| line.get(..place.start));
        let column = before.map_or(place.start, |before| before.chars().count()) + 1;
        let (name, line) = self.written(place.line);
        // A control character in a file name could move the terminal's cursor.
        let name: String = name.chars().map(|c| if c.is_control() { '?' } else { c }).collect();
        format!("{:width$}--> {name}:{line}:{column}\n", "")
    }

    /// Returns the file and the number with which a line is shown.
    fn written(&self, line: usize) -> (&str, usize) {
        match self.written.get(&line) {
            Some((name, number)) => (name, *number),
            None => (&self.source_name, line),
        }
    }

    /// Returns how many digits the number of a line has when it is shown.
    fn number_width(&self, line: usize) -> usize {
        let (_, number) = self.written(line);
        number.to_string().len()
    }

    /// Draws the line with its caret and label, and the help below it.
    fn drawing(&self, error: &Diagnostic, width: usize) -> String {
        let mut group = Group::with_level(Level::ERROR);
        if let Some(line) = self.lines.get(&error.place.line) {
            let excerpt = Excerpt::of(line, error.place.range());
            let label = (!error.label.is_empty()).then_some(error.label.as_str());
            let annotation = AnnotationKind::Primary.span(excerpt.marked).label(label);
            let (_, number) = self.written(error.place.line);
            let snippet = Snippet::source(excerpt.text).line_start(number).annotation(annotation);
            group = group.element(snippet);
        }
        if let Some(help) = &error.help {
            group = group.element(Level::HELP.message(help.as_str()));
        }
        if group.is_empty() {
            return String::new();
        }
        indented(&RENDERER.render(&[group]), width - self.number_width(error.place.line))
    }
}

/// The renderer, with a width that no drawing exceeds: long lines are shortened before, in the same way on every
/// terminal.
const RENDERER: Renderer = Renderer::plain().term_width(10_000);

/// Returns the first line of an error: `error: MESSAGE`.
fn title(level: Level<'_>, message: &str) -> String {
    RENDERER.render(&[Group::with_title(level.primary_title(message))]) + "\n"
}

/// Indents each line by `by` spaces, so that two drawings with line numbers of different length are aligned.
fn indented(drawing: &str, by: usize) -> String {
    drawing.lines().map(|line| format!("{:by$}{line}\n", "")).collect()
}

impl fmt::Display for DiagnosticReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{}", self.reports())?;
        let hidden = self.count - self.shown.len();
        if hidden > 0 {
            writeln!(formatter, "further errors not shown: {hidden}")?;
        }
        write!(formatter, "{}; nothing was started", counted(self.count as u64, "error"))
    }
}

impl std::error::Error for DiagnosticReport {}

/// Collects errors. The first ones are kept, further ones are counted.
#[derive(Clone, Debug, Default)]
pub(super) struct Diagnostics {
    kept: Vec<Diagnostic>,
    count: usize,
    /// Warnings, which are no errors.
    pub(super) warnings: DoubtfulWords,
    /// Whether the parser stopped for lack of memory.
    pub(super) is_out_of_memory: bool,
    /// The indices of the kept errors about an unknown node, each with that node.
    unknown_ids: Vec<(usize, SoughtId)>,
}

impl Diagnostics {
    /// Adds an error. `make` is only called if the error is kept.
    pub(super) fn add(&mut self, make: impl FnOnce() -> Diagnostic) {
        if self.keeps() {
            self.kept.push(make());
        }
        self.count += 1;
    }

    /// Counts an error that [is not kept](Self::keeps).
    pub(super) fn add_hidden(&mut self) {
        self.count += 1;
    }

    /// Replaces all errors after the first `count` by one that explains them.
    pub(super) fn replace_since(&mut self, count: usize, make: impl FnOnce() -> Diagnostic) {
        self.keep_first(count);
        self.add(make);
    }

    /// Appends a line to the help of the error after the first `count`, if there is one and it is kept.
    pub(super) fn add_help_since(&mut self, count: usize, help: &str) {
        if let Some(error) = self.kept.get_mut(count) {
            *error = error.clone().more_help(help);
        }
    }

    /// Removes all errors but the first `count`.
    pub(super) fn keep_first(&mut self, count: usize) {
        // Errors beyond the limit were counted but not kept.
        let kept = count.min(limits::MISTAKES_SHOWN);
        self.kept.truncate(kept);
        self.unknown_ids.retain(|(index, _)| *index < kept);
        self.count = count;
    }

    /// Returns the error after the first `count`, if there is one and it is kept.
    pub(super) fn first_since(&self, count: usize) -> Option<&Diagnostic> {
        self.kept.get(count)
    }

    /// Records that the next error is about an unknown node.
    pub(super) fn next_is_about_unknown_id(&mut self, sought: SoughtId) {
        if self.keeps() {
            self.unknown_ids.push((self.kept.len(), sought));
        }
    }

    /// Returns the number of errors so far.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Returns whether the next error will be kept.
    pub(super) fn keeps(&self) -> bool {
        self.kept.len() < limits::MISTAKES_SHOWN
    }

    /// Calls `explain` with each error about an unknown node, after it is known which nodes join later.
    pub(super) fn explain_unknown_ids(&mut self, explain: impl Fn(&mut Diagnostic, SoughtId)) {
        for (index, sought) in self.unknown_ids.drain(..) {
            explain(&mut self.kept[index], sought);
        }
    }

    /// Returns the kept errors, in the order of the script.
    pub(super) fn into_kept(mut self) -> Vec<Diagnostic> {
        self.kept.sort_by_key(|error| (error.place.line, error.place.start));
        self.kept
    }

    /// Returns the report of all errors, with the lines of `source` that are shown.
    pub(super) fn into_report(self, source: &Source) -> DiagnosticReport {
        let Self { count, is_out_of_memory, .. } = self;
        let shown = self.into_kept();
        let wanted: BTreeSet<_> = shown.iter().flat_map(Diagnostic::lines).collect();
        let lines = source.lines_of(&wanted);
        DiagnosticReport {
            source_name: source.name.clone(),
            shown,
            count,
            lines,
            written: BTreeMap::new(),
            is_out_of_memory,
        }
    }
}
