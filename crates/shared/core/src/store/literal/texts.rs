//! Reads texts in single or triple quotes, with Python's escapes.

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
    let here = start..start + length;
    match prefix.to_ascii_lowercase().as_str() {
        "r" => quoted(line, start + length, Escapes::Kept),
        "u" => quoted(line, start + length, Escapes::Resolved),
        "b" | "br" | "rb" => LocatedLiteralError::new(LiteralError::Bytes, here),
        "f" | "fr" | "rf" => LocatedLiteralError::new(LiteralError::FormattedString, here),
        _ => LocatedLiteralError::new(LiteralError::BareName(prefix.to_owned()), here),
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
                return LocatedLiteralError::new(LiteralError::UnclosedString, start..line.trim_end().len());
            }
            // In a raw text the backslash stays, and a quote after it does not end the text.
            (Some('\\'), Some(escaped)) if escapes == Escapes::Kept => {
                text.extend(['\\', escaped]);
                at += 1 + escaped.len_utf8();
            }
            (Some('\\'), Some(_)) => at = escape(line, at, &mut text)?,
            (Some(letter), _) => {
                text.push(letter);
                at += letter.len_utf8();
            }
        }
    }
}

/// Appends the character that the escape at `at` stands for. Returns the position of the byte after the escape.
fn escape(line: &str, at: usize, text: &mut String) -> Result<usize, LocatedLiteralError> {
    let letter = line[at + 1..].chars().next().unwrap_or_default();
    let behind = at + 1 + letter.len_utf8();
    let simple = match letter {
        '\\' | '\'' | '"' => letter,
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
        'N' => return LocatedLiteralError::new(LiteralError::NamedLetter, at..behind),
        // Python keeps the backslash of an unknown escape.
        other => {
            text.extend(['\\', other]);
            return Ok(behind);
        }
    };
    text.push(simple);
    Ok(behind)
}

/// Appends the character of an octal escape, which has one to three digits.
fn octal(line: &str, at: usize, text: &mut String) -> usize {
    let digits = line[at + 1..].bytes().take(3).take_while(|byte| (b'0'..=b'7').contains(byte)).count();
    let end = at + 1 + digits;
    text.extend(u32::from_str_radix(&line[at + 1..end], 8).ok().and_then(char::from_u32));
    end
}

fn hexadecimal(line: &str, at: usize, digits: usize, text: &mut String) -> Result<usize, LocatedLiteralError> {
    let found = line[at + 2..].bytes().take(digits).take_while(u8::is_ascii_hexdigit).count();
    let end = at + 2 + found;
    match u32::from_str_radix(&line[at + 2..end], 16) {
        Ok(number) if found == digits && number <= u32::from(char::MAX) => {
            let surrogate = LocatedLiteralError { error: LiteralError::Surrogate, range: at..end };
            text.push(char::from_u32(number).ok_or(surrogate)?);
            Ok(end)
        }
        Ok(_) | Err(_) => LocatedLiteralError::new(LiteralError::IncompleteEscape, at..end),
    }
}
