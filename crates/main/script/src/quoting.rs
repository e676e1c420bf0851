//! Writes keys and values that are not single words, such as `hello world`, `#fff` or the empty string, in a line.
//!
//! Quotes are ordinary characters in every line that is valid that way. Only in a line that is not, they enclose JSON
//! strings. If no key or value has a space, the word [`QUOTED`] after the last one makes the line such a line.

use std::fmt::Write as _;

/// The word after the last key or value that says that quotes enclose strings: `put c1 color "#fff" quoted`.
pub(super) const QUOTED: &str = "quoted";

/// Returns whether the text begins a comment. It must begin where a word could begin; so no word begins with `#` or
/// `//`.
pub(super) fn begins_comment(rest: &str) -> bool {
    rest.starts_with('#') || rest.starts_with("//")
}

/// Returns whether a line can contain this key or value without quotes.
pub(super) fn is_word(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c == ' ' || c.is_control()) && !begins_comment(text)
}

/// Returns the keys and values of one command as a line has them, or `None` if none needs quotes.
pub(super) fn quote_all<'t>(texts: impl Iterator<Item = &'t str> + Clone) -> Option<Vec<String>> {
    if texts.clone().all(is_word) {
        return None;
    }
    let write = |text: &str| if is_word(text) && !text.contains('"') { text.to_owned() } else { json_string(text) };
    let mut words: Vec<_> = texts.map(write).collect();
    if !words.iter().any(|word| word.contains(' ')) {
        words.last_mut()?.extend([" ", QUOTED]);
    }
    Some(words)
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
