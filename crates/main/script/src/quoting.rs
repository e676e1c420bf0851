//! Writes keys and values that are not single words, such as `hello world`, `#fff` or the empty string, in a line.
//!
//! A key or value that begins with a double quote is a JSON string. The courses' syntax, which names nodes by bare
//! numbers as in `put 6 KEY VALUE`, has no quotes. So there they are ordinary characters if the line is valid that way.
//! The word [`QUOTED`] after the last key or value makes it invalid that way.

use std::fmt::Write as _;

/// The word after the last key or value that says that quotes enclose strings: `put 6 color "#fff" quoted`.
pub(super) const QUOTED: &str = "quoted";

/// Returns whether a line has the courses' syntax, given the nodes that precede its key.
pub(super) fn is_course_syntax(nodes: &str) -> bool {
    nodes.starts_with(|first: char| first.is_ascii_digit())
}

/// Returns whether the text begins a comment. It must begin where a word could begin; so no word begins with `#` or
/// `//`.
pub(super) fn begins_comment(rest: &str) -> bool {
    rest.starts_with('#') || rest.starts_with("//")
}

/// Returns whether a line can contain this key or value without quotes.
pub(super) fn is_word(text: &str) -> bool {
    is_course_word(text) && !text.starts_with('"')
}

fn is_course_word(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c == ' ' || c.is_control()) && !begins_comment(text)
}

/// Returns the keys and values of one command as a line has them. They follow `nodes`.
pub(super) fn quote_all(texts: &[&str], nodes: &str) -> Vec<String> {
    if is_course_syntax(nodes) && texts.iter().all(|text| is_course_word(text)) {
        return texts.iter().map(|text| (*text).to_owned()).collect();
    }
    let quote = |text: &&str| if is_word(text) { (*text).to_owned() } else { json_string(text) };
    let mut words: Vec<_> = texts.iter().map(quote).collect();
    let needs_mark = is_course_syntax(nodes) && !words.iter().any(|word| word.contains(' '));
    if needs_mark && let Some(last) = words.last_mut() {
        last.extend([" ", QUOTED]);
    }
    words
}

/// Returns a JSON string, which is a YAML scalar too. It has no control character, and nothing that would begin a
/// comment if its quotes were ordinary characters.
pub(super) fn json_string(text: &str) -> String {
    let mut string = String::from('"');
    for (at, c) in text.char_indices() {
        match c {
            '"' | '\\' => string.extend(['\\', c]),
            '\n' => string.push_str("\\n"),
            '\t' => string.push_str("\\t"),
            _ if c.is_control() || string.ends_with(' ') && begins_comment(&text[at..]) => {
                write!(string, "\\u{:04x}", u32::from(c)).expect("a string takes any text");
            }
            _ => string.push(c),
        }
    }
    string + "\""
}

/// Parses the JSON string at the beginning of `text`. Returns it with its length in `text`.
pub(super) fn read_json_string(text: &str) -> Option<(String, usize)> {
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
    let string = strings.next()?.ok()?;
    Some((string, strings.byte_offset()))
}
