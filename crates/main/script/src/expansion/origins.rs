//! Maps the lines of an expansion back to the files that the user wrote.
//!
//! While a script is parsed and checked, the line of a place is an index into [`Origins`], so that the parser needs to
//! know nothing about files and rounds.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::diagnostic::{DiagnosticReport, Diagnostics};
use crate::expansion::template::Template;
use crate::reference::SourceSpan;

/// The way in which the expansion has reached some lines.
#[derive(Clone)]
pub(super) struct ExpansionFrame {
    pub file: Rc<Template>,
    /// The `include` of the main script that leads to the file.
    pub include: Option<SourceSpan>,
    /// The enclosing directives in words, each after a comma, innermost first: `, round 2 of 3, included at a.txt:4`.
    pub context: Rc<str>,
    pub depth: usize,
}

impl ExpansionFrame {
    pub fn inside(&self, directive: &str) -> Self {
        Self { context: format!(", {directive}{}", self.context).into(), depth: self.depth + 1, ..self.clone() }
    }
}

/// For each expanded line, its frame and its number in the frame's file.
#[derive(Default)]
pub(super) struct Origins(Vec<(ExpansionFrame, usize)>);

impl Origins {
    /// Converts a place in the file of a frame to one in the expansion.
    pub fn add(&mut self, frame: &ExpansionFrame, place: SourceSpan) -> SourceSpan {
        let is_same_line =
            self.0.last().is_some_and(|(last, line)| *line == place.line && Rc::ptr_eq(&last.context, &frame.context));
        if !is_same_line {
            self.0.push((frame.clone(), place.line));
        }
        SourceSpan { line: self.0.len(), ..place }
    }

    /// Returns the name of the file, and the number of the line in it.
    pub fn written(&self, line: usize) -> (String, usize) {
        let (frame, line) = &self.0[line - 1];
        (frame.file.source.name.clone(), *line)
    }

    /// Returns the place in the main script, which for an included line is that of the `include`.
    pub fn in_main_script(&self, place: SourceSpan) -> SourceSpan {
        let (frame, line) = &self.0[place.line - 1];
        frame.include.unwrap_or(SourceSpan { line: *line, ..place })
    }

    /// Says where a repeated or included line comes from.
    pub fn describe(&self, line: usize) -> Option<String> {
        let (frame, line) = &self.0[line - 1];
        if frame.depth == 0 {
            return None;
        }
        Some(format!("{}:{line}{}", frame.file.source.name, frame.context))
    }

    /// Returns the report of these errors, each with the line that its author wrote.
    pub fn report(&self, main: &Template, errors: Diagnostics) -> DiagnosticReport {
        let mut report = errors.into_report(&main.source);
        let mut texts = BTreeMap::new();
        let mut written = BTreeMap::new();
        for error in &mut report.shown {
            for number in error.lines() {
                let (frame, line) = &self.0[number - 1];
                let mut lines = frame.file.source.lines_of(&BTreeSet::from([*line]));
                if let Some(text) = lines.remove(line) {
                    texts.insert(number, text);
                }
                written.insert(number, self.written(number));
            }
            *error = error.clone().with_look_alike_help(texts.get(&error.place.line).map_or("", String::as_str));
            let (frame, _) = &self.0[error.place.line - 1];
            if let Some(context) = frame.context.strip_prefix(", ") {
                error.message += &format!(" ({context})");
            }
        }
        report.lines = texts;
        report.written = written;
        report
    }
}
