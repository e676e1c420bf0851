//! Parameters that are texts: keys and values, texts for people, and command lines.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use serde_json::value::RawValue;
use splitbrain_core::base::limits::LITERAL_DEPTH;
use splitbrain_core::base::{OutsideService, user_json};
use splitbrain_core::store::Value;
use splitbrain_core::store::literal::LiteralError;

use crate::arguments::kind::{ReadValue, parameter_kinds};
use crate::arguments::reader::ArgumentReader;
use crate::diagnostic::Diagnostic;
use crate::excerpt::in_backquotes;
use crate::quoting::{QUOTED, json_string};
use crate::words::Word;

parameter_kinds! {
    /// A key or value: a word or a quoted string, or at a console a Python literal.
    Datum: Value, Datum => |reader, _, word| reader.datum(word);
    /// A text for people, in double quotes (`\"` and `\\` stand for a quote and a backslash).
    Text: String, Text, in_quotes => |reader, name, word| reader.text(name, word);
    /// A word without special characters.
    Name: String, Word => |_, _, word| Some((word.text.to_owned(), word.text.to_owned()));
    /// A JSON object with a `type`, up to the end of the line.
    Object: Json, Phrase => |reader, _, word| reader.object(word);
    /// A program with its arguments: a text in double quotes, which is split into words as a shell does. There must be
    /// at least one word.
    CommandLine: Vec<String>, Text, in_quotes => |reader, name, word| reader.command_line(name, word);
    /// A [`CommandLine`] that may be empty.
    CommandLineOrEmpty: Vec<String>, Text, in_quotes => |reader, name, word| reader.command_line_or_empty(name, word);
    /// Environment variables with their values: a text that is split as a shell does, into words such as `NAME=VALUE`.
    Variables: Vec<(String, String)>, Text, in_quotes => |reader, name, word| reader.variables(name, word);
    /// Services outside of the run: a text with words such as `HOST:PORT`.
    OutsideServices: Vec<OutsideService>, Text, in_quotes => |reader, name, word| reader.outside_services(name, word);
}

fn in_quotes(name: &str) -> String {
    format!("\"{name}\"")
}

impl ArgumentReader<'_> {
    fn datum(&mut self, word: &Word<'_>) -> ReadValue<Value> {
        self.warn_of_unreplaced_names(word);
        if self.console.is_some() {
            // A word without a value is an invalid literal, which is the syntax error of the line.
            let value = word.value.as_ref()?;
            return Some((value.clone(), value.repr().to_string()));
        }
        if let Some(text) = self.quoted_datum(word) {
            return Some((Value::text(&text), text));
        }
        self.diagnostics.warnings.check_datum(word.text, &self.line);
        Some((Value::text(word.text), word.text.to_owned()))
    }

    /// Warns of a `$name` in a key, a value or an expected output, which would be taken as it is written.
    pub(super) fn warn_of_unreplaced_names(&mut self, word: &Word<'_>) {
        let warnings = &mut self.diagnostics.warnings;
        if word.text.contains(['"', '\'']) {
            warnings.check_server_references(word.text, &self.line, self.known);
        } else {
            warnings.check_parameter_references(word.text, &self.line, self.known);
        }
    }

    /// Returns the key or value that a word stands for, if that is not the word itself.
    pub(super) fn quoted_datum(&mut self, word: &Word<'_>) -> Option<String> {
        let Some(Value::Text(text)) = &word.value else {
            return self.line.datum_at(word.range.start).map(str::to_owned);
        };
        if self.diagnostics.warnings.has_kept_quotes(word.text) {
            self.ambiguous_quotes.push(word.range.clone());
        }
        Some(text.to_string())
    }

    /// Reports the quoted words that are other strings here than in an earlier line. `!=` would hold for that alone.
    pub(super) fn report_ambiguous_quotes(&mut self) {
        for range in std::mem::take(&mut self.ambiguous_quotes) {
            let word = &self.line.text[range.clone()];
            let with_quotes = in_backquotes(&json_string(word));
            let message = format!("{} has two meanings in this script", in_backquotes(word));
            self.report(range, |_, place| {
                Diagnostic::new(message, place)
                    .label("these quotes enclose a string, but an earlier line with a bare number stores them too")
                    .help(format!("add `{QUOTED}` to the earlier line, or write {with_quotes} here"))
            });
        }
    }

    pub(super) fn text(&mut self, name: &str, word: &Word<'_>) -> ReadValue<String> {
        self.diagnostics.warnings.check_server_references(word.text, &self.line, self.known);
        self.quoted_text(name, word)
    }

    fn quoted_text(&mut self, name: &str, word: &Word<'_>) -> ReadValue<String> {
        if let Some(Value::Text(text)) = &word.value {
            return Some((text.to_string(), text.to_string()));
        }
        // Without quotes, the rest of the line was probably meant as the text.
        self.skip_rest();
        let message = format!("the {name} argument of `{}` must be in double quotes", self.typed);
        self.report_at(word.range.start..self.words.end, &message, "put this in quotes");
        None
    }

    fn object(&mut self, word: &Word<'_>) -> ReadValue<Json> {
        let start = word.range.start;
        let rest = &self.line.text[start..];
        // The iterator parses one JSON value and knows where it ends, though more text follows.
        let mut objects = serde_json::Deserializer::from_str(rest).into_iter::<&RawValue>();
        let read = objects.next().map(|object| user_json::parse(object?.get()));
        let length = objects.byte_offset();
        let expected = match read {
            Some(Ok(object)) if object["type"].is_string() && user_json::literal_of(&object["type"]).is_none() => {
                // The words after the object are parsed like those after any other argument.
                self.words.at = start + length;
                self.diagnostics.warnings.check_server_references(&rest[..length], &self.line, self.known);
                return Some((object, rest[..length].to_owned()));
            }
            Some(Err(error)) => format!("{}", error).replace(" at line 1", ""),
            Some(Ok(_)) | None => "expected a `type` field with a string value".to_owned(),
        };
        self.skip_rest();
        self.report(start..self.words.end.max(word.range.end), |_, place| {
            Diagnostic::new("invalid request", place)
                .label(expected)
                .help("a request is a JSON object, such as {\"type\":\"echo\",\"echo\":1}")
        });
        None
    }

    pub(super) fn command_line(&mut self, name: &str, word: &Word<'_>) -> ReadValue<Vec<String>> {
        let (text, _) = self.quoted_text(name, word)?;
        match shlex::split(&text) {
            None => self.refuse(word, "contains an unclosed quote or escape", "cannot be split into words"),
            Some(words) if words.is_empty() => {
                self.refuse_as(word, "the quoted command is empty", "expected a program and its arguments")
            }
            Some(words) => {
                // An argument with spaces may be a script for a shell, which has its own variables.
                for argument in words.iter().filter(|argument| !argument.contains(char::is_whitespace)) {
                    self.diagnostics.warnings.check_server_references(argument, &self.line, self.known);
                }
                Some((words, text))
            }
        }
    }

    fn command_line_or_empty(&mut self, name: &str, word: &Word<'_>) -> ReadValue<Vec<String>> {
        if word.text.starts_with("image=") {
            self.skip_rest();
            return self.refuse_as(
                word,
                "the command is missing",
                "put `\"\"` before this, for the image's own command",
            );
        }
        if word.value == Some(Value::text("")) {
            return Some((Vec::new(), String::new()));
        }
        self.command_line(name, word)
    }

    fn outside_services(&mut self, name: &str, word: &Word<'_>) -> ReadValue<Vec<OutsideService>> {
        let (text, _) = self.text(name, word)?;
        let services: Vec<OutsideService> = match text.split_whitespace().map(str::parse).collect() {
            Ok(services) => services,
            Err(error) => return self.refuse(word, "is not a valid [NAME=]HOST:PORT list", error),
        };
        let mut seen = BTreeSet::new();
        if let Some(twice) = services.iter().find(|service| !seen.insert((&service.name, service.port))) {
            let message = format!("`outside` defines the address `{}:{}` twice", twice.name, twice.port);
            return self.refuse_as(word, &message, "give each entry its own name or port");
        }
        Some((services, text))
    }

    fn variables(&mut self, name: &str, word: &Word<'_>) -> ReadValue<Vec<(String, String)>> {
        let (words, text) = self.command_line(name, word)?;
        let mut variables = Vec::new();
        for pair in &words {
            let Some((name, value)) = pair.split_once('=').filter(|(name, _)| !name.is_empty()) else {
                let expected =
                    format!("expected NAME=VALUE, found {}; quote a value that contains spaces", in_backquotes(pair));
                return self.refuse(word, "is not a valid list of environment variables", expected);
            };
            variables.push((name.to_owned(), value.to_owned()));
        }
        Some((variables, text))
    }
}

/// The beginning of the help for every invalid literal.
pub(super) const LITERALS_HELP: &str =
    "keys and values are plain words or Python literals: a, 'a b', 1, 2.5, None, [1, 'a'], {'a': 1}";

/// Returns the literal to write in place of a name without quotes.
fn in_place_of_name(name: &str) -> String {
    match name {
        "true" | "TRUE" => "did you mean `True`?".to_owned(),
        "false" | "FALSE" => "did you mean `False`?".to_owned(),
        "null" | "none" | "nil" | "NULL" => "did you mean `None`?".to_owned(),
        _ => format!("write {} if you mean a string", Value::text(name).repr()),
    }
}

/// Returns the message about an invalid literal, for a person who typed it.
pub(super) fn explain_literal(error: &LiteralError) -> String {
    match error {
        LiteralError::BareName(name) => format!("expected a Python literal, found the unquoted word `{name}`"),
        LiteralError::UnexpectedCharacter(found) => format!("expected a value, found `{found}`"),
        LiteralError::TooDeeplyNested => {
            format!("lists, tuples, sets and dicts can be nested at most {LITERAL_DEPTH} levels deep")
        }
        LiteralError::Unhashable => "a list, set or dict cannot be a dict key or a set member".to_owned(),
        _ => error.to_string(),
    }
}

/// Returns the correction of an invalid literal.
pub(super) fn correct_literal(error: &LiteralError) -> String {
    let correction = match error {
        LiteralError::BareName(name) => return in_place_of_name(name),
        LiteralError::Missing => "a literal is expected here",
        LiteralError::UnexpectedCharacter(',' | ')' | ']' | '}' | ':') => "a literal is expected before this",
        LiteralError::UnexpectedCharacter('+' | '-') => "expected a number directly after this sign",
        LiteralError::UnexpectedCharacter(_) => "a string must be quoted",
        LiteralError::UnclosedString => "the string starts here",
        LiteralError::UnclosedBracket(_) => "opened here",
        LiteralError::MissingComma => "expected a comma (or, in a dict, a colon) before this",
        LiteralError::MissingColon => "write KEY: VALUE",
        LiteralError::SetMemberWithValue => "remove the value, or give every key a value",
        LiteralError::TrailingText => "add a space before this, or quote the whole string",
        LiteralError::IncompleteEscape => "write \\\\ for a backslash",
        LiteralError::NamedLetter => "write the character itself",
        LiteralError::Surrogate => "write the character itself, or \\U and eight hex digits",
        LiteralError::Bytes => "remove this prefix to get a string",
        LiteralError::FormattedString => "remove this",
        LiteralError::InvalidNumber => "add quotes if you mean a string",
        LiteralError::LeadingZero => "remove the leading zeros, or add quotes if you mean a string",
        LiteralError::Complex => "remove the letter, or add quotes if you mean a string",
        LiteralError::TooManyDigits => "too many digits",
        LiteralError::FloatTooLarge => "at most about 1.8e308",
        LiteralError::TooDeeplyNested => "exceeds the nesting limit",
        LiteralError::Unhashable => "a list, set or dict is not allowed here; use a tuple",
    };
    correction.to_owned()
}
