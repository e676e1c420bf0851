//! Pins the wording of common messages in one place, `messages.txt`.
//!
//! A snapshot has `‹not-joined server, 3›` where the program prints "server 3 has not joined the cluster". No check is
//! lost: a text that differs from its entry is not replaced, and so differs from the snapshot.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};

use regex::{Captures, Regex};

use super::files::files_below;

/// Compares a text with its snapshot file, in which the messages of `messages.txt` appear by name.
macro_rules! assert_output {
    ($text:expr) => {
        $crate::support::messages::assert_output!(insta::internals::AutoName, $text)
    };
    ($name:expr, $text:expr) => {
        insta::assert_snapshot!($name, $crate::support::messages::abbreviate(&$text), stringify!($text))
    };
}
pub(crate) use assert_output;

/// Returns the text of a message in `messages.txt`, with these values for its placeholders.
#[track_caller]
pub fn message(name: &str, values: &[&str]) -> String {
    let Some(message) = MESSAGES.iter().find(|message| message.name == name) else {
        panic!("messages.txt has no entry `{name}`");
    };
    assert_eq!(values.len(), message.literals.len() - 1, "the number of values for `{name}`");
    let mut text = message.literals[0].to_owned();
    for (value, literal) in values.iter().zip(&message.literals[1..]) {
        text.extend([*value, literal]);
    }
    text
}

/// Replaces each message in `messages.txt` by its name and values.
pub fn abbreviate(text: &str) -> String {
    let mut text = text.to_owned();
    for message in MESSAGES.iter() {
        // This is much faster than compiling and running each pattern.
        if message.may_be_in(&text) {
            text = text.split_inclusive('\n').map(|line| message.abbreviate(line)).collect();
        }
    }
    text
}

static MESSAGES: LazyLock<Vec<Message>> = LazyLock::new(|| {
    let entries = include_str!("messages.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    entries.map(Message::parse).collect()
});

struct Message {
    name: &'static str,
    template: &'static str,
    /// The text before, between and after the placeholders.
    literals: Vec<&'static str>,
    pattern: OnceLock<Regex>,
}

impl Message {
    fn parse(entry: &'static str) -> Self {
        let (name, template) = entry.split_once(" = ").unwrap_or_else(|| panic!("not `NAME = TEXT`: {entry}"));
        let literals = template.split("{}").flat_map(|part| part.split("{..}")).collect();
        Self { name, template, literals, pattern: OnceLock::new() }
    }

    fn may_be_in(&self, text: &str) -> bool {
        self.literals.iter().all(|literal| text.contains(literal))
    }

    fn abbreviate(&self, line: &str) -> String {
        if !self.may_be_in(line) || is_transcript(line) {
            return line.to_owned();
        }
        let pattern = self.pattern.get_or_init(|| {
            let escaped = regex::escape(self.template);
            Regex::new(&escaped.replace(r"\{\}", "(`[^`]*`|[^ \n,;]+)").replace(r"\{\.\.\}", "(.+)")).unwrap()
        });
        let reference = |found: &Captures<'_>| {
            let values: Vec<_> = found.iter().skip(1).flatten().map(|value| format!(" {}", value.as_str())).collect();
            format!("‹{}{}›", self.name, values.join(","))
        };
        pattern.replace_all(line, reference).into_owned()
    }
}

/// Users keep transcripts, so an edit of `messages.txt` must not be able to accept a change in one.
fn is_transcript(line: &str) -> bool {
    static START: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"^([0-9]+\.[0-9]{6}| {9,}[|~=!]) ").unwrap());
    START.is_match(line)
}

#[test]
fn only_an_exact_message_outside_a_transcript_is_replaced() {
    let text = message("not-joined", &["server", "3"]);
    assert_eq!(abbreviate(&format!("error: {text}\n")), "error: ‹not-joined server, 3›\n");
    for kept in [text.to_uppercase(), format!("         ! {text}")] {
        assert_eq!(abbreviate(&kept), kept);
    }
}

#[test]
fn every_message_has_its_own_name_and_is_used() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let mut used = BTreeSet::new();
    for file in files_below(&tests) {
        let start = match file.extension().and_then(|extension| extension.to_str()) {
            Some("snap") => "‹",
            Some("rs") => "message(\"",
            _ => continue,
        };
        for rest in fs::read_to_string(tests.join(file)).unwrap().split(start).skip(1) {
            used.extend(rest.split([' ', '›', '"']).next().map(str::to_owned));
        }
    }
    for Message { name, .. } in MESSAGES.iter() {
        assert!(used.remove(*name), "`{name}` in messages.txt is unused, or is defined twice");
    }
}
