//! Names an SQL statement by its text without values.

use super::name::{CallName, CallPurpose, key_template};

pub(super) fn name_of(statement: &[u8]) -> CallName {
    let text = without_literals(&String::from_utf8_lossy(statement));
    let mut text = Vec::from_iter(text.split_whitespace()).join(" ").replace(" ,", ",");
    // Lists of any length get one name.
    for (two, one) in [("-?", "?"), ("?, ?", "?"), ("?,?", "?"), ("(?), (?)", "(?)"), ("(?),(?)", "(?)")] {
        while text.contains(two) {
            text = text.replace(two, one);
        }
    }
    let text = text.trim_end_matches([';', ' ']);
    let upper = text.to_uppercase();
    let purpose = match upper.split(' ').next().unwrap_or_default() {
        "" => return CallName::new("empty query", CallPurpose::Session),
        "BEGIN" | "START" | "SET" | "SHOW" | "ROLLBACK" | "DISCARD" | "RESET" if !text.contains(';') => {
            CallPurpose::Session
        }
        "SELECT" if upper == "SELECT ?" => CallPurpose::Session,
        "SELECT" if upper.contains(" FROM ") && !upper.contains(" FOR ") => CallPurpose::Read,
        _ => CallPurpose::Write,
    };
    CallName::new(text, purpose)
}

/// Replaces strings, numbers and parameters with `?`, and removes comments.
fn without_literals(mut sql: &str) -> String {
    let is_in_word = |character: char| character.is_alphanumeric() || "_$".contains(character);
    let mut text = String::new();
    while let Some(first) = sql.chars().next() {
        if let Some(comment) = sql.strip_prefix("--") {
            sql = after(comment, "\n");
            text.push(' ');
        } else if let Some(comment) = sql.strip_prefix("/*") {
            sql = after(comment, "*/");
            text.push(' ');
        } else if first == '\'' || sql.starts_with("E'") {
            sql = sql.trim_start_matches('E');
            // A doubled quote continues the string.
            while let Some(string) = sql.strip_prefix('\'') {
                sql = after(string, "'");
            }
            text.push('?');
        } else if first.is_ascii_digit() || first == '$' {
            sql = sql.trim_start_matches(|character| is_in_word(character) || character == '.');
            text.push('?');
        } else if is_in_word(first) {
            // Savepoints and cursors have numbered names.
            let (word, rest) = sql.split_at(sql.find(|character| !is_in_word(character)).unwrap_or(sql.len()));
            text += &key_template(word.as_bytes());
            sql = rest;
        } else {
            text.push(first);
            sql = &sql[first.len_utf8()..];
        }
    }
    text
}

fn after<'t>(text: &'t str, end: &str) -> &'t str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}
