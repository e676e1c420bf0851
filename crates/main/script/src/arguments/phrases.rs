//! Phrases that error messages use for the parts of a usage line.

use std::borrow::Borrow;

/// Returns the label for a word in whose place only these are valid.
pub(crate) fn expected_one_of(valid: &[impl Borrow<str>]) -> String {
    if valid.is_empty() { "not expected here".to_owned() } else { format!("expected {}", valid.join(" or ")) }
}

/// Returns whether this part of a usage line is a single placeholder, such as `KEY` or `"TEXT"`.
fn is_placeholder(shown: &str) -> bool {
    shown.chars().all(|c| c.is_ascii_uppercase() || c == '"')
}

/// Puts a part of a usage line in backquotes, so that it is not read as prose. A single placeholder needs none.
pub(super) fn marked(shown: &str) -> String {
    if is_placeholder(shown) { shown.to_owned() } else { format!("`{shown}`") }
}

/// Describes a part of a usage line for a sentence: `a key` for `KEY`.
pub(super) fn described(shown: &str) -> String {
    let noun = match shown {
        "A" | "NODE" | "NODES" => "a node",
        "B" => "a second node",
        "DEST" => "the server at the other end of the link",
        "ID" => "a node ID",
        "SERVER" | "SERVERS" => "a server",
        "CLIENT" => "a client",
        "KEY" => "a key",
        "VALUE" => "a value",
        "N" | "NUMBER" => "a number",
        "N outputs|calls" => "a count such as `3 outputs` or `3 calls`",
        "TIME" | "DURATION" | "DELAY" | "JITTER" => "a duration",
        "PERCENT" => "a percentage",
        "FACTOR" => "a factor such as 1.5",
        "OFFSET" => "an offset",
        "NAME" => "a name",
        "COMMAND" => "a command",
        "TEXT" => "a string",
        "\"COMMAND\"" => "a quoted command",
        "\"TEXT\"" => "a quoted string",
        "A [->] B" => "the two nodes of a link",
        "[not] CONDITION" => "a condition",
        _ if is_placeholder(shown) => return format!("the argument {shown}"),
        _ if shown.contains('|') && !shown.contains([' ', '=']) => {
            return format!("a keyword ({})", alternatives(shown.split('|')));
        }
        _ => return marked(shown),
    };
    noun.to_owned()
}

/// Joins the parts of an enumeration: `a, b and c`.
pub(super) fn enumerated(parts: &[String], conjunction: &str) -> String {
    match parts {
        [others @ .., last] if !others.is_empty() => format!("{} {conjunction} {last}", others.join(", ")),
        _ => parts.concat(),
    }
}

/// Lists words in backquotes, with `or` before the last.
pub(super) fn alternatives<'w>(words: impl Iterator<Item = &'w str>) -> String {
    enumerated(&words.map(|word| format!("`{word}`")).collect::<Vec<_>>(), "or")
}
