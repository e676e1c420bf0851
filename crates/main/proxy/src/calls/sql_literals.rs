//! Removes the values and comments from SQL, by the lexical rules of PostgreSQL (section 4.1 of its manual).
//!
//! A packet may end within a token. That token then extends to the end of the text.

use super::name::key_template;

const LINE_BREAKS: [char; 2] = ['\n', '\r'];

/// What a backslash means in a string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum StringSyntax {
    /// It is an ordinary character.
    #[default]
    Standard,
    /// It escapes the next character.
    Escapes,
}

/// Replaces strings, numbers and parameters with `?`, and removes comments. `syntax` applies to plain strings.
pub(super) fn without_literals(mut sql: &str, syntax: StringSyntax) -> String {
    let mut text = String::new();
    while let Some(first) = sql.chars().next() {
        if let Some(rest) = after_line_comment(sql).or_else(|| after_block_comment(sql)) {
            text.push(' ');
            sql = rest;
        } else if let Some(rest) = after_value(sql, syntax) {
            text.push('?');
            sql = rest;
        } else if let Some(rest) = after_identifier(sql) {
            // Savepoints and cursors have numbered names.
            text += &key_template(&sql.as_bytes()[..sql.len() - rest.len()]);
            sql = rest;
        } else {
            text.push(first);
            sql = &sql[first.len_utf8()..];
        }
    }
    text
}

fn after_line_comment(sql: &str) -> Option<&str> {
    Some(sql.strip_prefix("--")?.trim_start_matches(|character| !LINE_BREAKS.contains(&character)))
}

fn after_block_comment(sql: &str) -> Option<&str> {
    let mut rest = sql.strip_prefix("/*")?;
    let mut depth = 1;
    while depth > 0 && !rest.is_empty() {
        if let Some(inner) = rest.strip_prefix("/*") {
            depth += 1;
            rest = inner;
        } else if let Some(outer) = rest.strip_prefix("*/") {
            depth -= 1;
            rest = outer;
        } else {
            rest = after_character(rest);
        }
    }
    Some(rest)
}

fn after_value(sql: &str, syntax: StringSyntax) -> Option<&str> {
    after_string(sql, syntax).or_else(|| after_dollar_string(sql)).or_else(|| after_number(sql))
}

fn after_string(sql: &str, plain_syntax: StringSyntax) -> Option<&str> {
    let (prefix_length, syntax) = match sql.as_bytes() {
        [b'\'', ..] => (0, plain_syntax),
        [b'N' | b'n', b'\'', ..] => (1, plain_syntax),
        [b'E' | b'e', b'\'', ..] => (1, StringSyntax::Escapes),
        [b'B' | b'b' | b'X' | b'x', b'\'', ..] => (1, StringSyntax::Standard),
        [b'U' | b'u', b'&', b'\'', ..] => (2, StringSyntax::Standard),
        _ => return None,
    };
    let mut rest = &sql[prefix_length..];
    while let Some(content) = after_opening_quote(rest) {
        rest = after_closing_quote(content, syntax);
    }
    Some(rest)
}

/// A string continues at a quote that follows it directly, or that begins a later line.
fn after_opening_quote(sql: &str) -> Option<&str> {
    let mut rest = sql.trim_ascii_start();
    while let Some(next_line) = after_line_comment(rest) {
        rest = next_line.trim_ascii_start();
    }
    let gap = &sql[..sql.len() - rest.len()];
    if gap.is_empty() || gap.contains(LINE_BREAKS) { rest.strip_prefix('\'') } else { None }
}

fn after_closing_quote(content: &str, syntax: StringSyntax) -> &str {
    let mut characters = content.chars();
    while let Some(character) = characters.next() {
        if character == '\'' {
            break;
        }
        if character == '\\' && syntax == StringSyntax::Escapes {
            characters.next();
        }
    }
    characters.as_str()
}

fn after_dollar_string(sql: &str) -> Option<&str> {
    let tag = sql.strip_prefix('$').filter(|tag| !begins_with_digit(tag))?;
    let content = tag.trim_start_matches(is_in_word).strip_prefix('$')?;
    let delimiter = &sql[..sql.len() - content.len()];
    Some(after(content, delimiter))
}

/// Also skips a parameter, such as `$1`.
fn after_number(sql: &str) -> Option<&str> {
    let digits = sql.strip_prefix(['$', '.']).unwrap_or(sql);
    if !begins_with_digit(digits) {
        return None;
    }
    // Letters are part of an exponent or of a hexadecimal number.
    let rest = digits.trim_start_matches(|character| is_in_word(character) || character == '.');
    let number = &digits[..digits.len() - rest.len()];
    let awaits_exponent = number.ends_with(['e', 'E']) && !number.contains(['x', 'X']);
    match rest.strip_prefix(['+', '-']) {
        Some(exponent) if awaits_exponent => Some(exponent.trim_start_matches(is_in_word)),
        _ => Some(rest),
    }
}

fn after_identifier(sql: &str) -> Option<&str> {
    if let Some(quoted) = sql.strip_prefix('"') {
        return Some(after(quoted, "\""));
    }
    let rest = sql.strip_prefix(is_in_word)?;
    Some(rest.trim_start_matches(|character| is_in_word(character) || character == '$'))
}

fn is_in_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_' || !character.is_ascii()
}

fn begins_with_digit(text: &str) -> bool {
    text.starts_with(|character: char| character.is_ascii_digit())
}

fn after_character(text: &str) -> &str {
    text.strip_prefix(|_| true).unwrap_or_default()
}

fn after<'t>(text: &'t str, end: &str) -> &'t str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_a_value_is_one_token() {
        for value in [
            r"'it''s -- /* \'",
            r"E'it\'s x'",
            r"e'a''b\'c\\'",
            "E'a' -- it's\n 'b\\'c'",
            r"U&'d\0061t'",
            "x'ff'",
            "B'01'",
            "N'a'",
            "$$it's $a$ x$$",
            "$a1$ $$ $a$ $a1$",
            "$12",
            "1.5e-3",
            ".5E+3",
            "0xfe",
            "1_000",
        ] {
            assert_eq!(without_literals(&format!("f({value}, a)"), StringSyntax::Standard), "f(?, a)", "{value}");
        }
    }

    #[test]
    fn other_tokens_begin_no_string() {
        for (sql, expected) in [
            ("a /* b /* it's */ c */ d", "a   d"),
            ("a -- it's\rb", "a  \rb"),
            (r#""it's--" = 1"#, r#""it's--" = ?"#),
            ("a$b$ = 1", "a$b$ = ?"),
            (r"date'a\' b", "date? b"),
            ("'a' 'b'", "? ?"),
            ("0xe-a", "?-a"),
            ("a = $b$ cut", "a = ?"),
        ] {
            assert_eq!(without_literals(sql, StringSyntax::Standard), expected);
        }
    }
}
