//! Creates the errors about words that do not fit their command.
//!
//! Deliberately missing: the decision that they do not fit.

use std::fmt::Display;
use std::ops::Range;

use splitbrain_core::base::{NodeKind, NodeName, counted};

use crate::arguments::phrases::{described, enumerated, expected_one_of, marked};
use crate::arguments::reader::{ArgumentReader, typed_parameters};
use crate::arguments::texts::{LITERALS_HELP, correct_literal, explain_literal};
use crate::diagnostic::Diagnostic;
use crate::directives::leading_name;
use crate::excerpt::in_backquotes;
use crate::names::{JoinedNode, NodeId};
use crate::nearest::nearest;
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::reference::SourceSpan;
use crate::words::{SEPARATORS, Word, WordError};

/// The words with which users try to select the other servers.
const GUESSES_FOR_EXCEPT: [&str; 5] = ["rest", "others", "but", "without", "minus"];

impl ArgumentReader<'_> {
    /// Reports the error that `make` returns for these bytes of the line. The usage of the command is appended to its
    /// help.
    pub(super) fn report(&mut self, range: Range<usize>, make: impl FnOnce(&Self, SourceSpan) -> Diagnostic) {
        // Errors that are not shown are only counted: computing a suggestion costs more than parsing the line.
        if !self.diagnostics.keeps() {
            self.diagnostics.add_hidden();
            return;
        }
        let mut error = make(self, self.line.place(range.clone()));
        if let Some(advice) = self.advice_about_nodes(range) {
            error = error.more_help(&advice);
        }
        let error = self.with_hint(error);
        self.diagnostics.add(|| error);
    }

    /// Returns advice for an error at these bytes, if it comes from a common mistake with lists or names of servers.
    fn advice_about_nodes(&self, range: Range<usize>) -> Option<String> {
        if let Some(list) = self.spaced_list.as_ref().filter(|list| list.suspect.contains(&range.start)) {
            return Some(format!("separate several nodes with commas and no spaces: `{}`", list.corrected));
        }
        let marked = self.line.text.get(range)?;
        let takes_list = |parameter: &Parameter| {
            matches!(
                parameter.syntax,
                Syntax::Nodes | Syntax::Links | Syntax::Messages | Syntax::Groups | Syntax::Claim
            )
        };
        let may_exclude = self.console.is_none() && self.command.parameters.iter().any(takes_list);
        if may_exclude && GUESSES_FOR_EXCEPT.contains(&marked) {
            return Some("to select the other servers, use `except`, as in `all except s1,s2`".to_owned());
        }
        let mut names = marked.split('$').skip(1).map(|rest| leading_name(rest.trim_start_matches('{')));
        if let Some(name) = names.find(|name| self.known.servers.contains_key(*name)) {
            return Some(format!(
                "`{name}` names servers: write it without `$`, or declare a value with `param {name} = VALUE`"
            ));
        }
        let name = &self.parsed.new_names.servers.as_ref()?.name;
        let is_value = marked.starts_with(|first: char| first.is_ascii_digit());
        if !is_value {
            return None;
        }
        Some(format!("`let` only names servers; for a value, write `param {name} = {marked}`"))
    }

    fn with_hint(&self, error: Diagnostic) -> Diagnostic {
        let mut hint = self.line.hint(self.command, self.console);
        if self.console.is_some() && !self.line.is_standalone() {
            // A console may know the command by another name than scripts do.
            hint = hint.replacen(self.command.name, self.typed, 1);
        }
        error.more_help(&hint)
    }

    /// Reports an error whose only help is the usage of the command.
    pub(super) fn report_at(&mut self, range: Range<usize>, message: &str, label: &str) {
        self.report(range, |_, place| Diagnostic::new(message, place).label(label));
    }

    /// Reports a word. `what` describes the error, and `label` the correction.
    pub(super) fn refuse<T>(&mut self, word: &Word<'_>, what: &str, label: impl Display) -> Option<T> {
        self.refuse_as(word, &format!("{} {what}", in_backquotes(word.text)), &label.to_string())
    }

    /// Reports a word with a message that does not begin with it.
    pub(super) fn refuse_as<T>(&mut self, word: &Word<'_>, message: &str, label: &str) -> Option<T> {
        self.report_at(word.range.clone(), message, label);
        None
    }

    /// Reports a word at a place where only `wanted` is valid.
    pub(super) fn refuse_in_place_of<T>(&mut self, wanted: &str, word: &Word<'_>) -> Option<T> {
        self.refuse_as(word, &format!("expected `{wanted}`, found {}", in_backquotes(word.text)), "not expected here")
    }

    /// Reports a word at a place where only `wanted` is valid, and skips all words after it.
    pub(super) fn refuse_rest<T>(&mut self, wanted: &str, word: &Word<'_>) -> Option<T> {
        self.skip_rest();
        self.refuse_in_place_of(wanted, word)
    }

    /// Reports that a word names a node that has not joined.
    pub(super) fn report_unknown_id(&mut self, id: NodeId, wanted: Option<NodeKind>, word: &Word<'_>) {
        self.diagnostics.next_is_about_unknown_id((id, wanted));
        self.report(word.range.clone(), |reader, place| {
            let nodes = &reader.known.nodes;
            let sought = nodes.kind_sought(id, wanted);
            let what = sought.map_or_else(|| "node".to_owned(), |kind| kind.to_string());
            Diagnostic::new(nodes.report_unknown(&what, id.number), place)
                .label("not known here")
                .help(nodes.suggest(id.number, sought))
        });
    }

    /// Reports a name whose kind differs from that of the node `joined` with the same number.
    pub(super) fn report_misnamed(&mut self, typed: NodeKind, joined: &JoinedNode, word: &Word<'_>) {
        let kind = joined.name.kind;
        let number = joined.name.number;
        self.report(word.range.clone(), |_, place| {
            Diagnostic::new(
                format!("there is no {typed} {}: ID {number} belongs to a {kind}", in_backquotes(word.text)),
                place,
            )
            .label(format!("write this {kind} as {number} or {}{number}", kind.letter()))
            .also(joined.place, format!("node {number} joined as a {kind} here"))
        });
    }

    /// Reports that a parameter needs a node of another kind than `joined`.
    pub(super) fn report_misused(&mut self, wanted: NodeKind, joined: &JoinedNode, word: &Word<'_>) {
        self.report(word.range.clone(), |reader, place| {
            let nodes = &reader.known.nodes;
            let kind = joined.name.kind;
            let node = nodes.text(joined.name);
            let message = format!("`{}` expects a {wanted} here, but node {node} is a {kind}", reader.typed);
            Diagnostic::new(message, place)
                .label(format!("a {kind}"))
                .help(nodes.suggest(joined.name.number, Some(wanted)))
                .also(joined.place, format!("node {node} joined as a {kind} here"))
        });
    }

    /// Reports two ends of a link between which there can be no link.
    pub(super) fn check_ends(&mut self, one: &(NodeName, Range<usize>), other: &(NodeName, Range<usize>)) {
        let (first, first_range) = one;
        let (second, second_range) = other;
        if first == second {
            self.report(second_range.clone(), |_, place| {
                Diagnostic::new(format!("there is no link from {first} to itself"), place)
                    .label("the same node again")
                    .help("a link connects two servers, or a client and a server")
            });
        } else if !first.is_server() && !second.is_server() && !self.known.consoles.are_on_hosts() {
            let start = first_range.start.min(second_range.start);
            let end = first_range.end.max(second_range.end);
            self.report(start..end, |_, place| {
                Diagnostic::new(format!("there is no link between {first} and {second}: both are clients"), place)
                    .label("two clients")
                    .help("at least one end of a link must be a server")
            });
        }
    }

    /// Reports what is missing at the end of the line, unless a syntax error already explains it.
    fn report_at_end(&mut self, shown: &str, message: &str) {
        if self.words.error.is_none() {
            self.report_at(self.words.end..self.words.end, message, &format!("{} expected here", marked(shown)));
        }
    }

    /// Reports the required ones of these parameters as missing.
    pub(super) fn report_missing(&mut self, left: impl IntoIterator<Item = &'static Parameter>) {
        let missing = left.into_iter().filter(|parameter| !parameter.is_optional);
        let missing = missing.map(Parameter::called).collect::<Vec<_>>();
        if !missing.is_empty() {
            let nouns: Vec<_> = missing.iter().map(String::as_str).map(described).collect();
            let message = format!("`{}` is missing {}", self.typed, enumerated(&nouns, "and"));
            self.report_at_end(&missing.join(" "), &message);
        }
    }

    /// Reports that something is missing after the word `before`. `shown` is its text in usage lines.
    pub(super) fn report_missing_after(&mut self, before: &Word<'_>, shown: &str) {
        self.report_at_end(shown, &format!("expected {} after `{}`", described(shown), before.text));
    }

    /// Reports a keyword or key that is given a second time.
    pub(super) fn report_repeated_keyword(&mut self, keyword: &Word<'_>, first: Range<usize>) {
        self.report(keyword.range.clone(), |reader, place| {
            Diagnostic::new(format!("`{}` is given twice", keyword.text), place)
                .label("repeated here")
                .also(reader.line.place(first), "first given here")
        });
    }

    /// Reports each keyword that has no meaning without another one, if that one is absent.
    pub(super) fn report_missing_prerequisites(&mut self) {
        let missing: Vec<_> = self.not_given().filter_map(Parameter::keyword).collect();
        for (parameter, key) in self.command.parameters.iter().zip(self.parsed.keys.clone()) {
            let ArgumentPosition::Behind { keyword, needs: Some(needs) } = parameter.place else { continue };
            let Some(range) = key else { continue };
            if missing.contains(&needs) {
                self.report_at(range, &format!("`{keyword}` requires `{needs}`"), &format!("`{needs}` is missing"));
            }
        }
    }

    /// Reports that a command with a nested one is written in parentheses.
    pub(super) fn report_nested_in_parentheses(&mut self) {
        let message = format!("`{0}(...)` is not allowed; write `{0} ...` instead", self.typed);
        self.report_at(self.words.end..self.words.end, &message, "only the nested command may use parentheses");
    }

    /// Reports an unknown key. `key` is the part of `word` before its `=`, or all of it.
    pub(super) fn report_unknown_key(&mut self, word: &Word<'_>, key: &str) {
        let key_end = word.range.start + key.len();
        let range = if key.is_empty() { word.range.clone() } else { word.range.start..key_end };
        self.report(range, |reader, place| {
            let message = if key.is_empty() {
                format!("a parameter name is missing before {}", in_backquotes(word.text))
            } else if key.len() == word.text.len() {
                let example = reader.command.parameters.iter().find_map(Parameter::key).unwrap_or_default();
                format!("{} needs a parameter name before it, such as `{example}=`", in_backquotes(key))
            } else {
                format!("unknown parameter {} for `{}`", in_backquotes(key), reader.typed)
            };
            let left = || reader.not_given().filter(|left| left.key().is_some());
            let shown: Vec<_> = left().map(Parameter::called).collect();
            let label = expected_one_of(&shown);
            Diagnostic::new(message, place).label(label).did_you_mean(nearest(key, left().filter_map(Parameter::key)))
        });
    }

    /// Reports that the key `word` has no value, or not even an `=`.
    pub(super) fn report_missing_value(&mut self, word: &Word<'_>, parameter: &Parameter) {
        let key = word.text.trim_end_matches('=');
        let message = format!("`{key}` must be followed by `=` and a value, without spaces");
        self.report_at(word.range.clone(), &message, &format!("expected {}", parameter.called()));
    }

    /// Reports the word `first`, which is none of the `keywords` that may still follow. All words after it are skipped,
    /// and count as too many as well.
    pub(super) fn report_surplus(&mut self, first: &Word<'_>, keywords: &[String]) {
        let mut count = 1;
        while self.next_word().is_some() {
            count += 1;
        }
        if self.words.error.is_some() {
            return;
        }
        // Without possible keywords all remaining words are marked, otherwise only the unknown one.
        let range = if keywords.is_empty() { first.range.start..self.words.end } else { first.range.clone() };
        self.report(range, |reader, place| {
            let error = if keywords.is_empty() {
                let label = counted(count, "extra argument");
                Diagnostic::new(format!("too many arguments for `{}`", reader.typed), place).label(label)
            } else {
                let message = format!("unexpected argument {} for `{}`", in_backquotes(first.text), reader.typed);
                // Only the key of a key with its value can be mistyped: `prot=80`.
                let word = first.text.split_inclusive('=').next().unwrap_or_default();
                Diagnostic::new(message, place)
                    .label(expected_one_of(keywords))
                    .did_you_mean(nearest(word, keywords.iter().map(String::as_str)))
            };
            match reader.advice_about_surplus(keywords) {
                Some(advice) => error.more_help(&advice),
                None => error,
            }
        });
    }

    /// Returns the likely cause of extra words. `keywords` are those that may still follow.
    fn advice_about_surplus(&self, keywords: &[String]) -> Option<String> {
        let arguments = self.line.text[self.name_end..].trim_start_matches([' ', '\t', '(']);
        let first = arguments.split([' ', '\t', ',']).next().unwrap_or_default();
        if self.console.is_some() && first.parse::<NodeName>().is_ok() {
            return Some(format!("omit `{first}`: a console command applies to the console's own node"));
        }
        let takes_message = self.command.parameters.iter().any(|parameter| parameter.place == ArgumentPosition::AtEnd);
        if keywords.is_empty() && takes_message {
            return Some("the quoted message must be the last argument".to_owned());
        }
        // A key or value in quotes with spaces in it probably caused the additional words.
        if self.words.saw_ordinary_quote && self.command.takes_datum() {
            return Some("if a key or value has spaces, put all of it in one pair of double quotes".to_owned());
        }
        None
    }

    /// Reports a character at a console that does not belong there: a comma or similar between words or after the last
    /// one, or a quote or bracket in a word.
    fn report_mark(&mut self, mark: char, range: Range<usize>) {
        self.report(range, |reader, place| {
            if !SEPARATORS.contains(&mark) {
                let message = format!("a string that contains `{mark}` must be quoted");
                return Diagnostic::new(message, place).label("not allowed without quotes");
            }
            let message = format!("arguments are separated by spaces, not by `{mark}`");
            let error = Diagnostic::new(message, place).label("remove this");
            if mark != ',' {
                return error.help(format!("if `{mark}` is part of a key or value, put that key or value in quotes"));
            }
            let (name, second) = reader.typed.split_once(' ').unwrap_or((reader.typed, ""));
            let parameters = typed_parameters(reader.command, reader.console).iter().map(Parameter::called);
            let words: Vec<_> = std::iter::once(second.to_owned()).chain(parameters).collect();
            error.help(format!("to use commas, write `{name}({})`", words.join(", ").trim_start_matches(", ")))
        });
    }

    /// Reports a syntax error of the line.
    pub(super) fn report_word_error(&mut self, error: &WordError, range: Range<usize>) {
        let (message, label) = match error {
            WordError::SpaceBeforeParenthesis => {
                ("the opening parenthesis must directly follow the command name", "remove the space before this")
            }
            WordError::MissingParenthesis => ("the closing parenthesis is missing", "`)` expected here"),
            WordError::SurplusAfterParenthesis => {
                ("only a space and a comment may follow the closing parenthesis", "not expected here")
            }
            WordError::MissingWord => ("the argument list has an empty entry", "expected an argument before this"),
            WordError::MissingComma => ("missing comma between two arguments", "expected a comma before this"),
            WordError::MissingQuote => ("the closing quote is missing", "the string starts here"),
            WordError::MissingSpace => ("a space must follow the closing quote", "add a space before this"),
            WordError::UnknownEscape => ("quotes have no escapes but \\\" and \\\\", "write \\\\ for a backslash"),
            WordError::Mark(mark) => return self.report_mark(*mark, range),
            WordError::Literal(error) => {
                return self.report(range, |_, place| {
                    Diagnostic::new(explain_literal(error), place).label(correct_literal(error)).help(LITERALS_HELP)
                });
            }
        };
        // A comma or parenthesis in a key or value is a likely cause of these errors.
        let may_be_datum = matches!(error, WordError::SurplusAfterParenthesis | WordError::MissingWord)
            && self.console.is_none()
            && self.command.takes_datum();
        self.report(range, |_, place| {
            let error = Diagnostic::new(message, place).label(label);
            let help = "if a key or value contains a comma or parenthesis, write the command without parentheses";
            if may_be_datum { error.help(help) } else { error }
        });
    }
}
