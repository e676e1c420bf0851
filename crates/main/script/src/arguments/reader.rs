//! Parses the words after a command's name, one parameter after the other.
//!
//! Every word is checked, even after an error in an earlier one. Errors are added to the diagnostics; a command is
//! valid only if there were none.

mod named;

use std::ops::Range;

use splitbrain_core::base::NodeName;

use crate::arguments::phrases::described;
use crate::command::{CommandInfo, ConsoleForm, ConsoleShape};
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::names::{KnownNames, NewNames};
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::quoting::QUOTED;
use crate::reference::{ARROW, Target, looks_like_a_name};
use crate::source_line::SourceLine;
use crate::table::FoundCommand;
use crate::words::{SeparateParenthesis, TypedCommand, Word, WordForm, Words, is_in_parentheses};

/// The result of parsing a line, apart from the fields of the command.
#[derive(Default)]
pub(crate) struct ParsedLine {
    /// The canonical text for each parameter except a nested command. `None` if the argument was absent.
    pub(crate) arguments: Vec<Option<String>>,
    /// The place of the keyword or key of each parameter that has one and was given.
    pub(crate) keys: Vec<Option<Range<usize>>>,
    /// The roles and exclusions that the line names.
    pub(crate) selectors: Vec<Target>,
    /// The types of messages that the line names.
    pub(crate) message_types: Vec<String>,
    /// The names that the line defines for later lines.
    pub(crate) new_names: NewNames,
    /// The byte at which the nested command begins, if there is one.
    pub(crate) nested_at: Option<usize>,
    /// The byte at which the comment after the last word begins, if there is one and no nested command.
    pub(crate) comment_at: Option<usize>,
}

/// Nodes with spaces between them, where a list needs commas. That is no error in itself, since a key may look like a node.
pub(super) struct SpacedList {
    /// The bytes at which an error is probably due to the spaces.
    pub(super) suspect: Range<usize>,
    /// The list with commas.
    pub(super) corrected: String,
}

/// Returns the parameters whose arguments are typed after a command's name. At a console that is all but the first,
/// which is the console's node, unless the form is [`ConsoleShape::Whole`]. Not valid for [`ConsoleShape::Link`], which
/// may omit either.
pub(super) fn typed_parameters(command: &'static CommandInfo, console: Option<ConsoleForm>) -> &'static [Parameter] {
    let omits_node = console.is_some_and(|console| console.shape != ConsoleShape::Whole);
    match command.parameters.as_slice() {
        [_node, others @ ..] if omits_node => others,
        all => all,
    }
}

/// Parses the argument that begins with a word into one field, and returns its canonical text.
type FieldReader<'f> = &'f mut dyn for<'r> FnMut(&mut ArgumentReader<'r>, &str, &Word<'r>) -> Option<String>;

/// Parses the arguments of one command.
pub struct ArgumentReader<'r> {
    pub(super) command: &'static CommandInfo,
    /// The name under which the command was typed.
    pub(super) typed: &'static str,
    /// The byte after the name.
    pub(super) name_end: usize,
    pub(super) line: SourceLine<'r>,
    pub(super) words: Words<'r>,
    /// The node of the console, as long as it stands for the first word and was not returned yet.
    node: Option<&'r Word<'r>>,
    pub(super) console: Option<ConsoleForm>,
    pub(super) known: &'r KnownNames,
    pub(super) diagnostics: &'r mut Diagnostics,
    /// The number of errors before the arguments of this line.
    earlier_errors: usize,
    /// The first end of a connection and its bytes in the line, against which the second end is checked.
    pub(super) first_end: Option<(NodeName, Range<usize>)>,
    /// The last list of nodes, if more nodes follow it without a comma.
    pub(super) spaced_list: Option<SpacedList>,
    /// Whether quotes enclose keys and values, instead of being part of them.
    pub(crate) reads_quotes: bool,
    /// The bytes of the quoted words that an earlier line has stored with their quotes.
    pub(super) ambiguous_quotes: Vec<Range<usize>>,
    /// The results apart from the fields of the command.
    pub(crate) parsed: ParsedLine,
}

impl<'r> ArgumentReader<'r> {
    /// Returns a reader for the arguments of a command.
    pub(crate) fn new<A>(
        typed: &'r TypedCommand<'r>,
        found: &FoundCommand<A>,
        known: &'r KnownNames,
        diagnostics: &'r mut Diagnostics,
    ) -> Self {
        let TypedCommand { line, node, name } = typed;
        let FoundCommand { entry, console, end, typed_name, is_implied } = found;
        let line = *line;
        let console = *console;
        let command = &entry.info;
        // A parenthesis after a space may begin the first argument, if that can be a key that is a tuple. But if one
        // pair of parentheses encloses the rest of the line, and there are further parameters, it encloses the
        // arguments.
        let may_be_datum = match typed_parameters(command, console) {
            [Parameter { syntax: Syntax::Datum, .. }, others @ ..] => {
                *end == name.range.end && (others.is_empty() || !is_in_parentheses(&line.text[*end..]))
            }
            _ => false,
        };
        let parenthesis = if may_be_datum { SeparateParenthesis::Word } else { SeparateParenthesis::Error };
        let mut words = Words::after(line.text, name, parenthesis);
        // The command's name may have a second word.
        if words.at < *end {
            words.next(WordForm::Plain);
        }
        if *is_implied {
            words.at = name.range.start;
        }
        let count = command.parameters.len();
        let parsed = ParsedLine { arguments: vec![None; count], keys: vec![None; count], ..ParsedLine::default() };
        let node = if console.is_some() { node.as_ref() } else { None };
        Self {
            command,
            typed: typed_name,
            name_end: *end,
            line,
            words,
            node,
            console,
            known,
            earlier_errors: diagnostics.count(),
            diagnostics,
            first_end: None,
            spaced_list: None,
            ambiguous_quotes: Vec::new(),
            reads_quotes: false,
            parsed,
        }
    }

    /// Parses all arguments into the fields of the command, one for each parameter.
    pub fn read(&mut self, fields: &mut [FieldReader<'_>]) {
        self.resolve_console_node();
        if self.read_in_order(fields) {
            self.read_quoted_mark();
            if self.command.nested.is_some() {
                self.find_nested(fields.len());
            } else if self.has_mostly_keys() {
                self.read_with_keys(fields);
            } else {
                self.read_with_keywords(fields);
            }
        } else {
            self.explain_missing_node();
        }
        // Only now are all words split, so that the first syntax error of the line is known.
        if let Some((error, range)) = self.words.error.clone() {
            self.report_word_error(&error, range);
        }
        self.parsed.comment_at = self.words.comment();
    }

    /// Returns whether the arguments that may still come have keys: all of them, or one that has to be there.
    fn has_mostly_keys(&self) -> bool {
        let parameters = &self.command.parameters;
        let have_no_keywords = parameters.iter().all(|parameter| parameter.keyword().is_none());
        parameters.iter().any(|parameter| parameter.key().is_some() && (have_no_keywords || !parameter.is_optional))
    }

    /// Returns the next word, parsed for a parameter of this syntax.
    pub(super) fn next(&mut self, syntax: Syntax) -> Option<Word<'r>> {
        let form = match syntax {
            Syntax::Text => WordForm::Text,
            Syntax::Datum if self.console.is_some() => WordForm::Literal,
            Syntax::Datum if self.reads_quotes => WordForm::Json,
            _ => WordForm::Plain,
        };
        if let Some(node) = self.node.take() {
            return Some(node.clone());
        }
        self.words.next(form)
    }

    /// Returns the next word without special characters.
    pub(super) fn next_word(&mut self) -> Option<Word<'r>> {
        self.next(Syntax::Word)
    }

    /// Returns the next word, which must be there. If it is not, reports that `missing` must follow `before`.
    pub(super) fn word_after(&mut self, before: &Word<'_>, missing: &str) -> Option<Word<'r>> {
        self.argument_after(before, Syntax::Word, missing)
    }

    /// Returns the next word in this syntax. If there is none, reports that `missing` must follow `before`.
    pub(super) fn argument_after(&mut self, before: &Word<'_>, syntax: Syntax, missing: &str) -> Option<Word<'r>> {
        let word = self.next(syntax);
        if word.is_none() {
            self.report_missing_after(before, missing);
        }
        word
    }

    /// Returns the next word, which must be `keyword`. Another one is reported, and the words after it are skipped.
    pub(super) fn keyword_after(&mut self, before: &Word<'_>, keyword: &str) -> Option<Word<'r>> {
        let word = self.word_after(before, keyword)?;
        if word.text == keyword { Some(word) } else { self.refuse_rest(keyword, &word) }
    }

    /// Returns the next word without consuming it.
    pub(super) fn peek(&self) -> Option<Word<'r>> {
        self.words.clone().next(WordForm::Plain)
    }

    /// Returns the word after the next one, without consuming any.
    pub(super) fn peek_second(&self) -> Option<Word<'r>> {
        let mut words = self.words.clone();
        words.next(WordForm::Plain)?;
        words.next(WordForm::Plain)
    }

    /// Returns `first` and all remaining words. Spaces or commas separate them.
    pub(super) fn take_rest(&mut self, first: &Word<'r>) -> Vec<Word<'r>> {
        let mut words = self.comma_separated(first);
        while let Some(word) = self.next_word() {
            words.extend(self.comma_separated(&word));
        }
        words
    }

    /// Returns the elements of the list that begins with `first`. Commas separate them, with or without spaces.
    pub(super) fn comma_separated(&mut self, first: &Word<'r>) -> Vec<Word<'r>> {
        let mut elements: Vec<_> = first.split(',').collect();
        while let Some(next) = self.peek() {
            // In parentheses a comma ends the argument, and `key=value` begins the next one.
            if !self.words.are_plain() || next.text.contains('=') {
                break;
            }
            // The list continues only if exactly one comma is between the two words.
            let ends_with_comma = elements.last().is_some_and(|last| last.text.is_empty());
            if ends_with_comma == next.text.starts_with(',') {
                break;
            }
            self.next_word();
            // That comma leaves an empty element on its side.
            if ends_with_comma {
                elements.pop();
                elements.extend(next.split(','));
            } else {
                elements.extend(next.split(',').skip(1));
            }
        }
        elements
    }

    /// Parses the word that may follow the last key or value of a line with quotes. It removes any doubt about them.
    fn read_quoted_mark(&mut self) {
        if self.reads_quotes && self.peek().is_some_and(|word| word.text == QUOTED) {
            self.next_word();
        } else {
            self.report_ambiguous_quotes();
        }
    }

    /// Skips all remaining words.
    pub(super) fn skip_rest(&mut self) {
        while self.words.next(WordForm::Plain).is_some() {}
    }

    /// Returns the part of `word` before the character `end`, which may also begin the next word. The text after `end`
    /// is parsed next.
    pub(super) fn cut_at<'l>(&mut self, end: char, word: &Word<'l>) -> Option<Word<'l>> {
        if let Some(length) = word.text.find(end) {
            let start = word.range.start;
            self.words.at = start + length + end.len_utf8();
            return Some(Word::at(start, &word.text[..length]));
        }
        let following = self.word_after(word, &end.to_string())?;
        if !following.text.starts_with(end) {
            return self.refuse_rest(&end.to_string(), &following);
        }
        self.words.at = following.range.start + end.len_utf8();
        Some(word.clone())
    }

    /// Parses the argument that begins with `word` for the parameter `index`.
    fn read_field(&mut self, fields: &mut [FieldReader<'_>], index: usize, word: &Word<'r>) {
        let name = self.command.parameters[index].in_capitals();
        self.parsed.arguments[index] = fields[index](self, &name, word);
    }

    /// Decides whether the node of the console stands for the first argument. It does not if the line has that argument
    /// itself: both ends of a link, or all parameters.
    fn resolve_console_node(&mut self) {
        let (Some(node), Some(console)) = (self.node, self.console) else { return };
        let mut ahead = self.words.clone();
        let first = ahead.next(WordForm::Plain);
        let is_no_argument = match console.shape {
            ConsoleShape::Own => false,
            ConsoleShape::OwnUnlessNamed => first.is_some(),
            ConsoleShape::Whole => true,
            ConsoleShape::Link => {
                // `-> 2` has two words but only one end: the node of the console is the other.
                ahead.next(WordForm::Plain).is_some() && first.is_some_and(|first| first.text != ARROW)
            }
        };
        if is_no_argument {
            self.node = None;
            // The node must have joined, even if it is no argument.
            self.known_node(None, node);
        }
    }

    /// Parses the arguments in order, except a nested command. Returns whether all required ones are there.
    fn read_in_order(&mut self, fields: &mut [FieldReader<'_>]) -> bool {
        let in_order = |parameter: &&Parameter| parameter.place == ArgumentPosition::InOrder;
        // A nested command is the last parameter, and has no field.
        for (index, parameter) in self.command.parameters.iter().take(fields.len()).take_while(in_order).enumerate() {
            if parameter.is_optional && self.is_at_named_argument() {
                break;
            }
            match self.next(parameter.syntax) {
                Some(word) => self.read_field(fields, index, &word),
                None if parameter.is_optional => {}
                None => {
                    self.report_missing(&self.command.parameters[index..]);
                    return false;
                }
            }
        }
        true
    }

    /// Returns whether the next word is the keyword or the key of a parameter.
    fn is_at_named_argument(&self) -> bool {
        let Some(word) = self.peek() else { return false };
        self.command.parameters.iter().any(|parameter| parameter.is_named_by(word.text))
    }

    /// Replaces the error about a missing word if the first word is no node: `put a 1` lacks its client, not its
    /// value.
    fn explain_missing_node(&mut self) {
        let Some(node) = self.command.parameters.first().filter(|first| first.syntax == Syntax::Node) else { return };
        let following = &self.line.text[self.name_end..];
        let first = following.trim_start_matches([' ', '\t', '(']);
        if self.console.is_some() || self.parsed.arguments[0].is_some() || !looks_like_a_name(first) {
            return;
        }
        let at = self.name_end + following.len() - first.len();
        let name = node.called();
        let place = self.line.place(at..at);
        let noun = described(&name);
        let error = Diagnostic::new(format!("`{}` is missing {noun}", self.typed), place)
            .label(format!("{name} expected before this"))
            .help(self.line.hint(self.command, None));
        self.diagnostics.replace_since(self.earlier_errors, || error);
    }

    /// Finds the beginning of the nested command, after the `before` other arguments.
    fn find_nested(&mut self, before: usize) {
        if self.parsed.arguments[..before].contains(&None) {
            // An argument before the nested command has an error, so that the beginning of the command is unknown.
            self.skip_rest();
        } else if !self.words.are_plain() {
            self.report_nested_in_parentheses();
        } else if self.peek().is_none() {
            self.report_missing(&self.command.parameters[before..]);
        } else {
            self.parsed.nested_at = Some(self.words.at);
        }
    }

    /// Returns the parameters whose keyword or key has not occurred yet.
    pub(super) fn not_given(&self) -> impl Iterator<Item = &'static Parameter> {
        let parameters = self.command.parameters.iter().zip(&self.parsed.keys);
        parameters.filter(|(_, key)| key.is_none()).map(|(parameter, _)| parameter)
    }
}
