//! The types under which the HTML report groups messages: a packet with text has its first word, and not its port.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::columns::View;
use crate::{Diagram, DrawnMessage};

/// The most words that become types. Each gets a checkbox, and a text may begin with the user's data.
const MAX_WORDS: usize = 16;
/// The longest word that becomes a type, in bytes.
const MAX_WORD_BYTES: usize = 32;

/// Returns the word with which a text begins. Of a JSON object it returns the `type`, as for the messages of nodes.
pub(super) fn first_word(text: &str) -> Option<String> {
    let text = if text.starts_with('{') { &type_field(text)? } else { text };
    let word = text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '-').next()?;
    (word.starts_with(char::is_alphabetic) && word.len() <= MAX_WORD_BYTES).then(|| word.to_owned())
}

/// Returns the field `type` of an object. The object may be cut off, so it is parsed only up to that field.
fn type_field(object: &str) -> Option<String> {
    let mut rest = object.strip_prefix('{')?;
    loop {
        let (key, after_key) = leading_json::<String>(rest)?;
        let value = after_key.strip_prefix(':')?;
        if key == "type" {
            return leading_json(value).map(|(kind, _)| kind);
        }
        let (IgnoredAny, after_value) = leading_json(value)?;
        rest = after_value.strip_prefix(',')?;
    }
}

/// Returns the JSON value with which a text begins, and what follows it.
fn leading_json<T: DeserializeOwned>(text: &str) -> Option<(T, &str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value = values.next()?.ok()?;
    Some((value, text[values.byte_offset()..].trim_start()))
}

/// The types of the messages of a run.
pub(super) struct MessageTypes<'a> {
    messages: &'a [DrawnMessage],
    /// The most frequent first words.
    words: BTreeSet<&'a str>,
}

impl<'a> MessageTypes<'a> {
    pub fn of(diagram: &'a Diagram) -> Self {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for word in diagram.messages.iter().filter_map(|message| message.word.as_deref()) {
            *counts.entry(word).or_default() += 1;
        }
        let mut words: Vec<_> = counts.keys().copied().collect();
        words.sort_by_key(|word| Reverse(counts[word]));
        Self { messages: &diagram.messages, words: words.into_iter().take(MAX_WORDS).collect() }
    }

    pub fn type_of(&self, message: &'a DrawnMessage) -> &'a str {
        message.word.as_deref().filter(|word| self.words.contains(word)).unwrap_or(&message.kind)
    }

    /// Returns the types of all messages that are shown, in ascending order.
    pub fn all(&self) -> Vec<&'a str> {
        let shown = self.messages.iter().filter(|message| message.fate.is_shown());
        let types: BTreeSet<_> = shown.map(|message| self.type_of(message)).collect();
        types.into_iter().collect()
    }

    /// Returns the types that `--type` selects. It names a port, which stands for all words that were sent there.
    pub fn selected_by(&self, view: &'a View) -> BTreeSet<&'a str> {
        let selected = self.messages.iter().filter(|message| view.types.contains(&message.kind));
        let words = selected.map(|message| self.type_of(message));
        view.types.iter().map(String::as_str).chain(words).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_named_by_its_first_word() {
        for (text, word) in [
            ("prepare 3 s1", Some("prepare")),
            ("ACCEPT_OK|3", Some("ACCEPT_OK")),
            ("HTTP/1.1 200 OK", Some("HTTP")),
            (r#"{"term": 2, "type": "vote", "log": [ (900 B)"#, Some("vote")),
            (r#"{"entries":[{"type":"put"}],"type":"append"}"#, Some("append")),
            (r#"{"term": 2}"#, None),
            ("(17 B)", None),
            ("12 13", None),
        ] {
            assert_eq!(first_word(text).as_deref(), word, "{text}");
        }
    }
}
