//! Parses lines into statements, with the nodes and names that earlier lines defined.
//!
//! [`parse`] parses a whole script. The steps of a script in YAML are converted to lines first. [`LineParser`] parses
//! lines one by one, also those that are typed at a prompt. After a line with errors, the nodes that it would have
//! joined count as joined, so that one error does not cause twenty.
//!
//! A line may have a command nested in another one (`async a = put 2 x 1`), and lines may form a block (`par`, `end`).

mod actions;
mod console;
mod definitions;
mod guesses;
mod line_breaks;
mod optional;
mod order;
mod parsed_lines;
mod skipped_checks;
mod typed_lines;
mod unknown_names;

use std::collections::{BTreeSet, TryReserveError};
use std::sync::Arc;

use splitbrain_core::base::input_text::{first_disguised, typed};
use splitbrain_core::base::{NodeName, limits};

use crate::arguments::{ArgumentReader, ParsedLine};
use crate::command::CommandInfo;
use crate::continuation::logical_lines;
use crate::diagnostic::{Diagnostic, DiagnosticReport, Diagnostics};
use crate::doubtful_words::DoubtfulWords;
use crate::excerpt::boundary_before;
use crate::names::KnownNames;
use crate::notation::Notation;
use crate::parser::console::NOWHERE;
use crate::parser::order::{OuterCommand, PlacedCommand, ScriptOrder};
use crate::parser::parsed_lines::ParsedLines;
use crate::parser::skipped_checks::warn_of_skipped_checks;
use crate::quoting::is_course_syntax;
use crate::reference::SourceSpan;
use crate::remarks::{LineRemarks, Remarks, comment_text, is_control_except_tab, remark};
use crate::source::{FIRST_LINE, OriginalLines, Source};
use crate::source_line::{LineOrigin, SourceLine};
use crate::table::{FoundCommand, ParsedCommand, Script, Statement, Table};
use crate::words::{TypedCommand, Words, command_name};
use crate::{expansion, yaml};

pub(super) use optional::misplaced_may;

/// The deepest nesting of commands in one line.
const MAX_NESTING_DEPTH: usize = 8;

/// Parses a script in its notation, up to the command that ends it.
///
/// If the script has errors, it is parsed again with look-alikes of spaces and quotes replaced: first in the lines
/// with errors, then everywhere.
///
/// # Errors
/// If no attempt succeeds, returns the errors of the attempt with the fewest.
pub fn parse<A>(table: &'static Table<A>, source: &Source) -> Result<Script<A>, DiagnosticReport> {
    parse_with(table, source, |_| Vec::new())
}

/// Parses a script as [`parse`] does, and gives its statements to `check`.
///
/// # Errors
/// The syntax errors, or else those that `check` finds.
pub fn parse_with<A>(
    table: &'static Table<A>,
    source: &Source,
    check: impl FnOnce(&[Statement<A>]) -> Vec<Diagnostic>,
) -> Result<Script<A>, DiagnosticReport> {
    let has_options = !source.assignments.is_empty() || source.system.is_some();
    let mut script = if has_options || expansion::has_directives(table, source) {
        expansion::parse(table, source, check)?
    } else {
        let script = parse_without_directives(table, source)?;
        let errors = check(&script.statements);
        if !errors.is_empty() {
            return Err(DiagnosticReport::gather(source, errors));
        }
        script
    };
    warn_of_skipped_checks(table, source, &mut script);
    Ok(script)
}

fn parse_without_directives<A>(table: &'static Table<A>, source: &Source) -> Result<Script<A>, DiagnosticReport> {
    let errors = match parse_source_verbatim(table, source) {
        Ok(script) => return Ok(script),
        Err(report) if report.is_out_of_memory => return Err(report),
        Err(errors) => errors,
    };
    let failing = errors.lines_with_errors();
    let in_these_lines =
        source.without_look_alikes(|line| failing.as_ref().is_none_or(|failing| failing.contains(&line)));
    // A character in one line may cause an error that is found in another, such as a node that has not joined.
    let everywhere = source.without_look_alikes(|_| true);
    let mut reports = Vec::new();
    for (typed, before) in in_these_lines.into_iter().chain(everywhere) {
        match parse_source_verbatim(table, &typed) {
            Ok(mut script) => {
                // The places of the statements must be those in the original text.
                for statement in &mut script.statements {
                    statement.change_places(&|place| before.place(place));
                }
                return Ok(script);
            }
            Err(errors) => reports.push(errors.in_original_source(source, &before)),
        }
    }
    reports.push(errors.in_original_source(source, &OriginalLines::default()));
    Err(reports.into_iter().min_by_key(|report| report.count).expect("there is at least one"))
}

/// Parses a script without replacing look-alikes.
fn parse_source_verbatim<A>(table: &'static Table<A>, source: &Source) -> Result<Script<A>, DiagnosticReport> {
    let mut parser = LineParser::new(table);
    let (statements, remarks) = match source.notation {
        Notation::Lines => parser.read_lines(source),
        Notation::Yaml => parser.read_document(source),
    };
    let warnings = parser.take_warnings();
    if parser.diagnostics.count() > 0 {
        let mut diagnostics = std::mem::take(&mut parser.diagnostics);
        // Only now is it known which of the unknown nodes join on later lines.
        diagnostics
            .explain_unknown_ids(|error, (id, wanted)| parser.explain_unknown_id(error, id, wanted, |line| line));
        return Err(diagnostics.into_report(source));
    }
    let remarks = Remarks::new(remarks, statements.iter().map(|statement| statement.place.line));
    Ok(Script {
        source_name: source.name.clone(),
        statements,
        remarks,
        warnings,
        is_expanded: false,
        parameters: Vec::new(),
    })
}

/// Parses lines one by one, and keeps the names that they define and the order of their commands.
///
/// A line with errors still joins its nodes. A prompt does not execute such a line, and so continues with a clone
/// that it made before the line.
#[derive(Clone)]
pub struct LineParser<A: 'static> {
    pub(super) table: &'static Table<A>,
    pub(super) known: KnownNames,
    /// The standalone node at whose console all lines are typed, if there is one.
    pub(super) console: Option<NodeName>,
    order: ScriptOrder,
    pub(super) diagnostics: Diagnostics,
    /// The byte in the last line at which the comment after its command begins.
    pub(super) comment: Option<usize>,
    /// Whether the last line defined a name, which may change the meaning of later lines.
    has_defined: bool,
    /// The last command that a line has named.
    previous_command: Option<&'static CommandInfo>,
}

impl<A> LineParser<A> {
    /// Returns a parser for a script from its first line on.
    #[must_use]
    pub fn new(table: &'static Table<A>) -> Self {
        Self {
            table,
            known: KnownNames::default(),
            console: None,
            order: ScriptOrder::default(),
            diagnostics: Diagnostics::default(),
            comment: None,
            has_defined: false,
            previous_command: None,
        }
    }

    /// Parses the next line of a prompt or console, without its line end. Returns `None` if the line is blank or a
    /// comment, or if the script has ended. The lines of a [continued](crate::Continuation) command are passed together,
    /// separated by line feeds, with the number of the first.
    ///
    /// # Errors
    /// Returns the errors of the line.
    pub fn parse_line(&mut self, line_number: usize, text: &str) -> Result<Option<Statement<A>>, Vec<Diagnostic>>
    where
        A: Clone,
    {
        // Only a line with look-alikes is parsed a second time, and needs the parser as it was before the line.
        if first_disguised(text).is_none() {
            return self.parse_verbatim(line_number, text);
        }
        let mut before = self.clone();
        let errors = match self.parse_verbatim(line_number, text) {
            Ok(statement) => return Ok(statement),
            Err(errors) => errors,
        };
        match before.parse_verbatim(line_number, &typed(text)) {
            Ok(statement) => {
                *self = before;
                Ok(statement)
            }
            Err(_) => {
                let explain = |error: Diagnostic| {
                    let line = text.split('\n').nth(error.place.line.saturating_sub(line_number));
                    error.with_look_alike_help(line.unwrap_or(text))
                };
                Err(errors.into_iter().map(explain).collect())
            }
        }
    }

    /// Parses a line that a test has ordered, as [`parse_line`](Self::parse_line) does.
    ///
    /// # Errors
    /// Returns the errors of the line.
    pub fn parse_order(&mut self, line_number: usize, text: &str) -> Result<Option<Statement<A>>, Vec<Diagnostic>> {
        let statement = self.read_line(SourceLine::new(line_number, text, LineOrigin::Order));
        if self.diagnostics.count() > 0 {
            return Err(std::mem::take(&mut self.diagnostics).into_kept());
        }
        Ok(statement)
    }

    /// Returns whether a line since the last call may have changed the meaning of later lines.
    pub fn take_has_defined(&mut self) -> bool {
        std::mem::take(&mut self.has_defined)
    }

    /// Parses a line without replacing look-alikes.
    fn parse_verbatim(&mut self, number: usize, text: &str) -> Result<Option<Statement<A>>, Vec<Diagnostic>> {
        let lines = (number..).zip(text.split('\n')).map(|(at, text)| SourceLine::new(at, text, LineOrigin::Prompt));
        let joined = logical_lines(lines).next().and_then(|line| line.joined).filter(|_| self.console.is_none());
        let text = joined.as_ref().map_or(text, |joined| &joined.text);
        let statement = match self.console {
            None => self.read_line(SourceLine::new(number, text, LineOrigin::Prompt)),
            Some(node) => {
                self.read_standalone(SourceLine::new(number, text, LineOrigin::Standalone), &node.to_string())
            }
        };
        if self.diagnostics.count() == 0 {
            return Ok(statement);
        }
        let mut errors = std::mem::take(&mut self.diagnostics).into_kept();
        let as_typed = |place: SourceSpan| match &joined {
            Some(joined) if place.line == number => joined.place(place.range()),
            Some(_) | None => place,
        };
        for error in &mut errors {
            error.place = as_typed(error.place);
            error.also = error.also.take().map(|(place, what)| (as_typed(place), what));
            // No line has joined the nodes of a standalone cluster, so a note has nothing to show.
            error.also.take_if(|(place, _)| *place == NOWHERE);
        }
        Err(errors)
    }

    /// Returns the warnings since the last call, about keys and values that were probably not meant as they are
    /// written.
    pub fn take_warnings(&mut self) -> DoubtfulWords {
        std::mem::take(&mut self.diagnostics.warnings)
    }

    /// Parses a script in lines. Also returns its comments and blank lines, by line.
    fn read_lines(&mut self, source: &Source) -> (Vec<Statement<A>>, LineRemarks) {
        let mut parsed = ParsedLines::default();
        if self.read_lines_into(source, &mut parsed).is_ok() {
            self.order.note_end(&mut self.diagnostics);
            return (parsed.statements, parsed.remarks);
        }
        // The error needs memory too.
        drop(parsed);
        self.diagnostics.is_out_of_memory = true;
        let error = Diagnostic::new("the script does not fit into the available memory", FIRST_LINE);
        self.diagnostics.add(|| error.help("raise the memory limit, or split the script"));
        Default::default()
    }

    fn read_lines_into<'s>(
        &mut self,
        source: &'s Source,
        parsed: &mut ParsedLines<'s, A>,
    ) -> Result<(), TryReserveError> {
        let remarks = source.lines().filter(|line| remark(line.text).is_some()).count();
        parsed.reserve(source.lines().count() - remarks, remarks)?;
        for logical in source.logical_lines() {
            let line = logical.line();
            parsed.check_memory(line.text)?;
            if let Some(remark) = remark(line.text) {
                parsed.add_remark(line.number, remark.map(Box::from))?;
            } else if self.ended() {
                // Lines after the end of the script are kept as comments, so that the formatter can write them again.
                for line in logical.physical_lines() {
                    parsed.add_remark(line.number, Some(as_comment(line.text)))?;
                }
            } else {
                for comment in logical.inner_comments() {
                    parsed.add_remark(line.number, Some(comment.into()))?;
                }
                self.comment = None;
                match self.read_line(line) {
                    // Commands that begin with the same line may differ in the next, so they share nothing.
                    Some(statement) if logical.joined.is_some() => parsed.statements.push(statement),
                    Some(statement) => parsed.add_statement(logical.first().text, statement),
                    None => {}
                }
                if self.take_has_defined() {
                    parsed.forget_lines();
                }
                if let Some(at) = self.comment.take() {
                    parsed.add_remark(line.number, Some(comment_text(&line.text[at..]).into()))?;
                }
            }
        }
        Ok(())
    }

    /// Parses a script in YAML. Also returns its comments and blank lines, by line.
    fn read_document(&mut self, source: &Source) -> (Vec<Statement<A>>, LineRemarks) {
        let (steps, remarks) = yaml::read(self.table, &source.text, &BTreeSet::new(), &mut self.diagnostics);
        let mut statements = Vec::new();
        for step in &steps {
            if step.is_refused {
                // Its errors are reported already. It is parsed only to record the nodes that it joins.
                self.read_line_quietly(SourceLine::of_mapped(step));
            } else if let Some(statement) = self.read_line(SourceLine::of_mapped(step)) {
                statements.push(statement);
            }
        }
        (statements, remarks)
    }

    /// Returns whether a command has ended the script.
    #[must_use]
    pub fn ended(&self) -> bool {
        self.order.has_ended
    }

    /// Returns whether the next line is in a block.
    #[must_use]
    pub fn in_block(&self) -> bool {
        self.order.block.is_some()
    }

    /// Parses a line. Errors are added to the diagnostics.
    pub(super) fn read_line(&mut self, line: SourceLine<'_>) -> Option<Statement<A>> {
        if self.ended() {
            return None;
        }
        if !is_readable(line, &mut self.diagnostics) {
            self.read_for_names(line);
            return None;
        }
        let before = self.diagnostics.count();
        let name = command_name(line.text, 0)?;
        let statement = self.read_from(line, name.clone(), None);
        self.explain_guess(line, before);
        self.explain_line_break(line, &name, before);
        self.explain_second_command(line, before);
        if statement.is_none() {
            self.known.note_attempted_name(line.text);
            // An error may have ended the line early. Its remaining words have no known syntax.
            if self.comment.is_none() {
                self.comment = Words::comment_after(line.text, &name);
            }
        }
        statement
    }

    /// Parses a line, and drops its errors and warnings.
    pub(super) fn read_line_quietly(&mut self, line: SourceLine<'_>) -> Option<Statement<A>> {
        let reported = std::mem::take(&mut self.diagnostics);
        let statement = self.read_line(line);
        self.diagnostics = reported;
        statement
    }

    /// Parses a command from its name to the end of the line. `outer` is the command in which it is nested.
    fn read_command(&mut self, typed: &TypedCommand<'_>, outer: Option<OuterCommand>) -> Option<Statement<A>> {
        let TypedCommand { line, node, name } = typed;
        let found = self.find_command(typed)?;
        let command = &found.entry.info;
        self.previous_command = Some(command);
        let before = self.diagnostics.count();
        let place = line.place(node.as_ref().unwrap_or(name).range.start..found.end);
        if let Some(outer) = outer {
            outer.check(command, place, &mut self.diagnostics);
            if outer.is_line_prefix && self.diagnostics.count() == before {
                self.order.check_block(command, place, &mut self.diagnostics);
            }
        }
        let reads_quotes = self.reads_quotes(typed, &found);
        let mut reader = ArgumentReader::new(typed, &found, &self.known, &mut self.diagnostics);
        reader.reads_quotes = reads_quotes;
        let action = (found.entry.read)(&mut reader);
        let ParsedLine { arguments, keys, selectors, message_types, new_names, nested_at, comment_at } = reader.parsed;
        self.comment = comment_at;
        if let Some(typing) = &self.table.typing
            && let Some(consoles) = (typing.consoles_after)(command, action.as_ref())
        {
            self.known.consoles = consoles;
            self.has_defined = true;
        }
        self.known.note_readers(&new_names);
        self.note_declaration(command, &arguments);
        self.note_settings(command, *line, &keys);
        match outer {
            None => {
                let first_node = self.known.nodes.first().map(|joined| joined.place);
                let placed = PlacedCommand { command, line: *line, place };
                self.order.note(placed, first_node, new_names.service.is_some(), &mut self.diagnostics);
            }
            Some(outer) => outer.check_no_new_nodes(&new_names, &self.known, place, &mut self.diagnostics),
        }
        let is_valid = self.diagnostics.count() == before;
        // A line with errors joins its nodes all the same. Otherwise each later line that names them would have an
        // error too.
        self.note_names(command, &new_names, place, is_valid);
        let nested = nested_at.and_then(|at| self.read_nested(command, *line, at, outer)).map(Box::new);
        let console = match (node, found.console) {
            (Some(node), Some(form)) => self.node_of_console(node, form),
            _ => None,
        };
        // Also an error in the nested command makes the whole statement invalid.
        if self.diagnostics.count() != before {
            return None;
        }
        let parsed = ParsedCommand {
            command,
            action: action?,
            typed_name: found.typed_name,
            console,
            is_typed_line: false,
            origin: None,
            written_at: None,
            is_optional: false,
            is_of_system: false,
            template: None,
            arguments: arguments.into(),
            selectors: selectors.into(),
            message_types: message_types.into(),
        };
        Some(Statement { parsed: Arc::new(parsed), nested, place })
    }

    /// Returns whether quotes enclose the keys and values of a command. In the courses' own syntax they do only if the
    /// line has fewer errors then.
    fn reads_quotes(&self, typed: &TypedCommand<'_>, found: &FoundCommand<A>) -> bool {
        if found.console.is_some() || !found.entry.info.takes_datum() || !typed.line.text.contains('"') {
            return false;
        }
        let mut arguments = typed.line.text[found.end..].split([' ', '\t', '(', ',']);
        // An expectation has the words `not` and `get` or `store` before its nodes.
        let nodes = arguments.find(|word| !["", "not", "get", "store"].contains(word)).unwrap_or_default();
        if !is_course_syntax(nodes) {
            return true;
        }
        let errors = |reads_quotes| {
            let mut diagnostics = Diagnostics::default();
            let mut reader = ArgumentReader::new(typed, found, &self.known, &mut diagnostics);
            reader.reads_quotes = reads_quotes;
            (found.entry.read)(&mut reader);
            // A YAML scalar has no comments, so that what looks like one is inside the quotes.
            let loses_text = typed.line.is_mapped() && reader.parsed.comment_at.is_some();
            diagnostics.count() + usize::from(loses_text)
        };
        errors(true) < errors(false)
    }

    /// Parses the command that is nested in `command`, from the byte `at` on.
    fn read_nested(
        &mut self,
        command: &'static CommandInfo,
        line: SourceLine<'_>,
        at: usize,
        outer: Option<OuterCommand>,
    ) -> Option<Statement<A>> {
        let name = command_name(line.text, at)?;
        let depth = outer.map_or(1, |outer| outer.depth + 1);
        if depth > MAX_NESTING_DEPTH {
            self.diagnostics.add(|| {
                Diagnostic::new("commands are nested too deeply", line.place(name.range.clone()))
                    .label("exceeds the nesting limit")
                    .help(format!("the maximum nesting depth is {MAX_NESTING_DEPTH}"))
            });
            return None;
        }
        let outer = OuterCommand::of(command, outer, depth)?;
        self.read_from(line, name, Some(outer))
    }
}

fn without_control_characters(text: &str) -> String {
    text.chars().filter(|c| !is_control_except_tab(*c)).collect()
}

/// Returns a line after the end of a script as a comment without its mark.
pub(super) fn as_comment(line: &str) -> Box<str> {
    format!(" {}", without_control_characters(line).trim()).trim_end().into()
}

/// UTF-16 without a byte-order mark is read as UTF-8, with a NUL next to each ASCII character.
pub(super) const NUL_HELP: &str = "a script cannot contain this character; if the file is in UTF-16, save it as UTF-8";

/// Returns whether a line is short enough and has no control characters. If not, that is reported.
pub(super) fn is_readable(line: SourceLine<'_>, diagnostics: &mut Diagnostics) -> bool {
    let text = line.text;
    let limit = limits::SCRIPT_LINE_BYTES;
    if text.len() > limit {
        diagnostics.add(|| {
            let start = boundary_before(text, limit);
            Diagnostic::new(format!("the line is longer than {limit} bytes"), line.place(start..text.len()))
                .label("the limit is reached here")
                .help(format!("the line has {} bytes", text.len()))
        });
        return false;
    }
    let Some((at, c)) = text.char_indices().find(|(_, c)| is_control_except_tab(*c)) else {
        return true;
    };
    diagnostics.add(|| {
        let code = format!("U+{:04X}", u32::from(c));
        let name = match c {
            '\0' => format!("a NUL byte ({code})"),
            '\r' => format!("a carriage return ({code})"),
            '\u{1b}' => format!("an escape character ({code})"),
            _ => format!("the control character {code}"),
        };
        let help = match c {
            '\0' => NUL_HELP,
            _ => "remove this character; a script cannot contain control characters",
        };
        Diagnostic::new(format!("the line contains {name}"), line.place(at..at + c.len_utf8())).label(code).help(help)
    });
    false
}
