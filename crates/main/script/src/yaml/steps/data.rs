//! Converts the keys and values of a step, which may be any string.

use splitbrain_core::base::Span;

use crate::command::CommandInfo;
use crate::parameter::Syntax;
use crate::yaml::document::{Content, Node, Text};
use crate::yaml::steps::StepWriter;

/// The keyword before the time for which a claim must hold.
pub(super) const FOR: &str = "for";

impl<A> StepWriter<'_, A> {
    /// Appends a key or value.
    pub(super) fn datum(&mut self, Text { text, place }: &Text) {
        self.line.push_key_or_value(text, *place);
    }

    /// Appends a list of the form `[get, CLIENT, KEY, ==, VALUE]`, or the like with `store` or `!=`. It may begin with
    /// `not`, and go on with `within`, `every`, `for` and a message. Returns false if the list has another form.
    pub(super) fn get_claim(&mut self, command: &CommandInfo, nodes: &[Node]) -> bool {
        let is = |index: usize, word: &str| {
            nodes.get(index).is_some_and(|node| matches!(&node.content, Content::Text(text) if text.text == word))
        };
        let subject = usize::from(is(0, "not"));
        let key = subject + 2;
        let operator = subject + 3;
        let value = subject + 4;
        let has_subject = is(subject, "get") || is(subject, "store");
        let has_operator = is(operator, "==") || is(operator, "!=");
        if !has_subject || !has_operator {
            return false;
        }
        let mut message = value + 1;
        // As the last element, `every` or `for` is the message.
        while is(message, "within") || (is(message, "every") || is(message, FOR)) && message + 1 < nodes.len() {
            message += 2;
        }
        for (index, node) in nodes.iter().enumerate() {
            let syntax = match &node.content {
                _ if index == key || index == value => Syntax::Datum,
                Content::Text(text) if index == message && !is_lasting(&text.text) && !text.text.starts_with('"') => {
                    Syntax::Text
                }
                _ => Syntax::Phrase,
            };
            self.element(command, syntax, node);
        }
        true
    }
}

/// Returns whether a string has an unclosed quote, or a comment outside of quotes. As a line it could then lose its end.
pub(super) fn would_lose_text(text: &str) -> bool {
    let mut is_quoted = false;
    let mut previous = ' ';
    for (at, character) in text.char_indices() {
        let is_escaped = is_quoted && previous == '\\';
        if !is_quoted && previous.is_whitespace() && (character == '#' || text[at..].starts_with("//")) {
            return true;
        }
        if character == '"' && !is_escaped {
            is_quoted = !is_quoted;
        }
        // An escaped backslash escapes nothing.
        previous = if is_escaped { '_' } else { character };
    }
    is_quoted
}

/// Returns whether an element of a list is `for DURATION`, which must not be taken for the message of a claim.
pub(super) fn is_lasting(element: &str) -> bool {
    element.split_once(' ').is_some_and(|(keyword, time)| keyword == FOR && time.parse::<Span>().is_ok())
}

/// Returns whether a claim has a key and a value, as that of a `get` does.
pub(super) fn is_get_claim(claim: &str) -> bool {
    matches!(claim.split_whitespace().find(|word| *word != "not"), Some("get" | "store"))
}
