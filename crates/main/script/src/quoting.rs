//! Writes keys and values that are not single words, such as `hello world`, `#fff` or the empty string, in a line.
//!
//! A key or value that begins with a double quote is a JSON string. The courses' own `put 6 KEY VALUE` and `get 6 KEY`
//! have no quotes, so there they are ordinary characters if the line is valid that way. The word [`QUOTED`] after the
//! last key or value makes it invalid that way.

use std::fmt::Write as _;

/// The word after the last key or value that says that quotes enclose strings: `put 6 color "#fff" quoted`.
pub(super) const QUOTED: &str = "quoted";

/// Returns whether a command has the syntax of the courses' command files, given its name and its first argument.
pub(super) fn is_course_line(name: &str, client: &str) -> bool {
    ["put", "get"].contains(&name) && client.parse::<u64>().is_ok()
}

/// Returns whether the text begins a comment. It must begin where a word could begin; so no word begins with `#` or
/// `//`.
pub(super) fn begins_comment(rest: &str) -> bool {
    rest.starts_with('#') || rest.starts_with("//")
}

/// Returns whether a line can contain this key or value without quotes.
pub(super) fn is_word(text: &str) -> bool {
    let has_separator = text.contains(|c: char| c == ' ' || c.is_control());
    !text.is_empty() && !has_separator && !begins_comment(text) && !text.starts_with('"')
}

/// Returns a key or value as a line has it.
pub(super) fn quote(text: &str) -> String {
    if is_word(text) { text.to_owned() } else { json_string(text) }
}

/// Returns the keys and values of one command as a line has them.
pub(super) fn quote_all<'t>(texts: impl Iterator<Item = &'t str>, is_course_line: bool) -> Vec<String> {
    let mut words: Vec<_> = texts.map(quote).collect();
    let has_quotes = words.iter().any(|word| word.starts_with('"'));
    let has_space = words.iter().any(|word| word.contains(' '));
    if is_course_line
        && has_quotes
        && !has_space
        && let Some(last) = words.last_mut()
    {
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
