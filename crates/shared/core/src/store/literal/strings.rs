//! Reads strings in single or triple quotes, with Python's escapes.

use crate::store::literal::Literal;
use crate::store::literal::error::{LiteralError, LocatedLiteralError};

/// Reads the text whose quote is the byte `start` of `line`. Returns it with the position of the byte after it.
pub(super) fn read(line: &str, start: usize) -> Result<(Literal, usize), LocatedLiteralError> {
    quoted(line, start, Escapes::Resolved)
}

/// Reads a string with a prefix before its quote. `r'…'` keeps backslashes, `u'…'` changes nothing.
pub(super) fn read_prefixed(line: &str, start: usize) -> Result<(Literal, usize), LocatedLiteralError> {
    let length = line[start..].find(['\'', '"']).unwrap_or_default();
    let prefix = &line[start..start + length];
    let span = start..start + length;
    match prefix.to_ascii_lowercase().as_str() {
        "r" => quoted(line, start + length, Escapes::Kept),
        "u" => quoted(line, start + length, Escapes::Resolved),
        "b" | "br" | "rb" => Err(LiteralError::Bytes.at(span)),
        "f" | "fr" | "rf" => Err(LiteralError::FormattedString.at(span)),
        _ => Err(LiteralError::BareName(prefix.to_owned()).at(span)),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Escapes {
    Resolved,
    Kept,
}

fn quoted(line: &str, start: usize, escapes: Escapes) -> Result<(Literal, usize), LocatedLiteralError> {
    let quote = &line[start..=start];
    let three = quote.repeat(3);
    let closing = if line[start..].starts_with(&three) { three.as_str() } else { quote };
    let mut text = String::new();
    let mut at = start + closing.len();
    loop {
        let rest = &line[at..];
        if rest.starts_with(closing) {
            return Ok((Literal::Text(text), at + closing.len()));
        }
        let mut chars = rest.chars();
        match (chars.next(), chars.next()) {
            (None, _) | (Some('\\'), None) => {
                return Err(LiteralError::UnclosedString.at(start..line.trim_end().len()));
            }
            // In a raw text the backslash stays, and a quote after it does not end the text.
            (Some('\\'), Some(escaped)) if escapes == Escapes::Kept => {
                text.extend(['\\', escaped]);
                at += 1 + escaped.len_utf8();
            }
            (Some('\\'), Some(_)) => at = escape(line, at, &mut text)?,
            (Some(character), _) => {
                text.push(character);
                at += character.len_utf8();
            }
        }
    }
}

/// Appends the character that the escape at `at` stands for. Returns the position of the byte after the escape.
fn escape(line: &str, at: usize, text: &mut String) -> Result<usize, LocatedLiteralError> {
    let character = line[at + 1..].chars().next().unwrap_or_default();
    let end = at + 1 + character.len_utf8();
    let simple = match character {
        '\\' | '\'' | '"' => character,
        'a' => '\u{7}',
        'b' => '\u{8}',
        'f' => '\u{c}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\u{b}',
        '0'..='7' => return Ok(octal(line, at, text)),
        'x' => return hexadecimal(line, at, 2, text),
        'u' => return hexadecimal(line, at, 4, text),
        'U' => return hexadecimal(line, at, 8, text),
        'N' => return Err(LiteralError::NamedLetter.at(at..end)),
        // Python keeps the backslash of an unknown escape.
        other => {
            text.extend(['\\', other]);
            return Ok(end);
        }
    };
    text.push(simple);
    Ok(end)
}

/// Appends the character of an octal escape, which has one to three digits.
fn octal(line: &str, at: usize, text: &mut String) -> usize {
    let digits = line[at + 1..].bytes().take(3).take_while(|byte| (b'0'..=b'7').contains(byte)).count();
    let end = at + 1 + digits;
    let code = u32::from_str_radix(&line[at + 1..end], 8).expect("the caller has seen an octal digit");
    text.push(char::from_u32(code).expect("three octal digits are below the surrogates"));
    end
}

/// Appends the character of an escape such as `\x41`, which must have exactly this many digits. Returns its end.
fn hexadecimal(line: &str, at: usize, digits: usize, text: &mut String) -> Result<usize, LocatedLiteralError> {
    let found = line[at + 2..].bytes().take(digits).take_while(u8::is_ascii_hexdigit).count();
    let end = at + 2 + found;
    match u32::from_str_radix(&line[at + 2..end], 16) {
        Ok(number) if found == digits && number <= u32::from(char::MAX) => {
            let Some(character) = char::from_u32(number) else { return Err(LiteralError::Surrogate.at(at..end)) };
            text.push(character);
            Ok(end)
        }
        Ok(_) | Err(_) => Err(LiteralError::IncompleteEscape.at(at..end)),
    }
}
