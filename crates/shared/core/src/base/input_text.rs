//! Decodes all text that comes in: scripts, input of consoles, cluster files, golden files, records.
//!
//! A text file is UTF-8 with or without a byte-order mark, or UTF-16 with one. Its lines end with LF or CRLF. A line may
//! also hold characters that look like a space or are invisible, and typographic quotes, which word processors insert.
//! [`typed`] replaces them, and [`first_disguised`] finds the first of them.
//!
//! Deliberately missing: guesses of an encoding. Text without a mark is UTF-8.

use std::borrow::Cow;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Decodes the bytes of a text file. The result has no byte-order mark.
///
/// # Errors
/// If the bytes are not valid in their encoding, or the file has several lines that all end with CR alone.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, UnreadableText> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if is_malformed {
        // A replacement character may also be valid, so the strict decoder says how much text precedes the error.
        let mut valid = String::with_capacity(2 * text.len());
        let _ = encoding_rs::UTF_8.new_decoder().decode_to_string_without_replacement(bytes, &mut valid, true);
        let offset = valid.len();
        return Err(UnreadableText::at(&text, offset, TextFault::Encoding(encoding.name())));
    }
    // Such a file would be read as one line, and a comment at its start would hide all the rest.
    if !text.contains('\n')
        && let Some(offset) = text.trim_end().find('\r')
    {
        return Err(UnreadableText::at(&text, offset, TextFault::CarriageReturns));
    }
    Ok(text)
}

/// A file that [`decode`] has refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} {fault}; {}", TextFault::REMEDY)]
pub struct UnreadableText {
    /// What is wrong.
    pub fault: TextFault,
    /// The number of the first line with invalid bytes or a lone CR.
    pub line: usize,
    /// The byte position of that fault in its line.
    pub column: usize,
    /// The text, with replacement characters for invalid bytes.
    pub text: String,
}

impl UnreadableText {
    fn at(text: &str, offset: usize, fault: TextFault) -> Self {
        let before = &text[..offset];
        let line_start = before.rfind('\n').map_or(0, |end| end + 1);
        Self { fault, line: before.matches('\n').count() + 1, column: offset - line_start, text: text.to_owned() }
    }
}

/// What is wrong with a line of a text file. Its message follows the name of the line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextFault {
    /// The line has bytes that this encoding does not allow.
    #[error("is not valid {0}")]
    Encoding(&'static str),
    /// The file has CR, and no LF.
    #[error("ends with a carriage return (CR) alone")]
    CarriageReturns,
}

impl TextFault {
    /// What the user can do about either fault.
    pub const REMEDY: &str = "save the file as UTF-8 text with LF line endings";
}

/// Returns the space or quote that a look-alike stands for, `None` for an invisible character, and any other unchanged.
fn normalize(c: char) -> Option<char> {
    match c {
        '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => Some(' '),
        '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}' => Some('"'),
        '\u{2018}'..='\u{201b}' => Some('\''),
        '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' => None,
        '\u{2060}'..='\u{2069}' | BYTE_ORDER_MARK => None,
        _ => Some(c),
    }
}

/// Returns the text with ordinary spaces and quotes in place of look-alikes, and without invisible characters.
#[must_use]
pub fn typed(text: &str) -> Cow<'_, str> {
    if first_disguised(text).is_none() {
        return Cow::Borrowed(text);
    }
    text.chars().filter_map(normalize).collect()
}

/// Converts a byte position in the [typed](typed) text to the position of the same character in `text` itself.
#[must_use]
pub fn byte_before_typing(text: &str, at: usize) -> usize {
    let mut typed_offset = 0;
    for (offset, original) in text.char_indices() {
        if typed_offset >= at {
            return offset;
        }
        if let Some(typed) = normalize(original) {
            typed_offset += typed.len_utf8();
        }
    }
    text.len()
}

/// Returns the first invisible character, or look-alike of a space or a quote, with its byte position.
#[must_use]
pub fn first_disguised(text: &str) -> Option<(usize, char)> {
    if text.is_ascii() {
        return None;
    }
    text.char_indices().find(|(_, c)| normalize(*c) != Some(*c))
}

/// Returns how messages name a character that [`first_disguised`] found: `a no-break space (U+00A0)`.
#[must_use]
pub fn name_of_disguised(c: char) -> String {
    let name = match (c, normalize(c)) {
        ('\u{a0}' | '\u{202f}', _) => "a no-break space",
        (BYTE_ORDER_MARK, _) => "a byte-order mark",
        ('\u{ad}', _) => "a soft hyphen",
        (_, Some(' ')) if c != ' ' => "a special space",
        (_, Some(quote)) if quote != c => "a typographic quote",
        _ => "an invisible character",
    };
    format!("{name} (U+{:04X})", u32::from(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_replacement_character_is_not_blamed() {
        let error = decode(b"\xef\xbf\xbd\nab\xff").unwrap_err();
        assert_eq!((error.line, error.column), (2, 2));
    }

    #[test]
    fn byte_order_mark_selects_the_encoding() {
        let text = "put é 𝄞\r\na\rb\n";
        let utf_16 = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
            mark.into_iter().chain(text.encode_utf16().flat_map(bytes)).collect::<Vec<_>>()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("{BYTE_ORDER_MARK}{text}").into_bytes(),
            utf_16([0xff, 0xfe], u16::to_le_bytes),
            utf_16([0xfe, 0xff], u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text));
        }
        assert_eq!(decode(b"a\r").as_deref(), Ok("a\r"), "no line is hidden");
    }

    #[test]
    fn invalid_bytes_and_lone_carriage_returns_are_located() {
        for (bytes, expected) in [
            (&b"\xef\xbb\xbfa\ncaf\xe9\n\xff"[..], (TextFault::Encoding("UTF-8"), 2, 3)),
            (b"\xff\xfea\0\n\0b", (TextFault::Encoding("UTF-16LE"), 2, 0)),
            (b"# a\rput\r", (TextFault::CarriageReturns, 1, 3)),
            (b"\xff\xfe#\0\r\0a\0", (TextFault::CarriageReturns, 1, 1)),
        ] {
            let error = decode(bytes).unwrap_err();
            assert_eq!((error.fault, error.line, error.column), expected);
        }
    }

    #[test]
    fn look_alikes_are_normalized() {
        assert_eq!(typed("put\u{a0}c1\u{2003}a\u{200b}b \u{201c}x\u{201d}\u{feff}"), "put c1 ab \"x\"");
        let text = "\u{200b}a\u{a0}\u{201c}b";
        assert_eq!([0, 1, 2, 3, 4].map(|at| byte_before_typing(text, at)), [0, 4, 6, 9, 10]);
        // Joiners within an emoji or a word are invisible too, but change how the text looks.
        for text in ["größe 日本", "👩\u{200d}🔬", "می\u{200c}خواهم"] {
            assert_eq!(typed(text), text);
        }
        assert_eq!(
            first_disguised("a\u{a0}b").map(|(at, c)| (at, name_of_disguised(c))),
            Some((1, "a no-break space (U+00A0)".to_owned()))
        );
    }
}
