//! Decodes all text that comes in: scripts, input of consoles, cluster files, golden files, records.
//!
//! Text is read as its author meant it, whichever way an editor has saved it: UTF-8 with or without a byte-order mark,
//! UTF-16 with one, and lines that end with LF, CRLF or CR. A line may also hold characters that look like a space or
//! are invisible, and typographic quotes, which word processors insert. [`typed`] replaces them, and
//! [`first_disguised`] finds the first of them.
//!
//! Deliberately missing: guesses of a code page. Text without a mark is UTF-8.

use std::borrow::Cow;

const BYTE_ORDER_MARK: char = '\u{feff}';
/// The byte-order mark encoded in UTF-8.
const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Decodes the bytes of a text file.
///
/// # Errors
/// If the text is not valid UTF-8, returns the bytes without a byte-order mark, and with LF in place of single CRs.
pub fn decode(bytes: Vec<u8>) -> Result<String, Vec<u8>> {
    let from_utf_16 = match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => from_utf_16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf_16(rest, u16::from_be_bytes),
        _ => None,
    };
    // UTF-16 that is not valid stays as it is: it is not valid UTF-8 either, and is refused below.
    let mut bytes = from_utf_16.map_or(bytes, String::into_bytes);
    if bytes.starts_with(UTF_8_MARK) {
        bytes.drain(..UTF_8_MARK.len());
    }
    // Lines that end with CR alone, as on old Macs.
    if bytes.contains(&b'\r') && !bytes.contains(&b'\n') {
        for byte in bytes.iter_mut().filter(|byte| **byte == b'\r') {
            *byte = b'\n';
        }
    }
    String::from_utf8(bytes).map_err(std::string::FromUtf8Error::into_bytes)
}

/// The number of bytes at the beginning of a file that decide whether it is binary.
const SNIFFED_BYTES: usize = 8 * 1024;
/// The most control characters that valid UTF-8 may have by mistake and still count as text.
const MAX_STRAY_CONTROLS: usize = 8;

/// Returns whether these are the bytes of a program, a picture or an archive.
///
/// A file is binary if its beginning has control characters that no editor writes, and is either not UTF-8 or has many
/// of them. So a single control character in a string does not make it binary.
#[must_use]
pub fn is_binary(bytes: &[u8]) -> bool {
    if bytes.starts_with(&[0xff, 0xfe]) || bytes.starts_with(&[0xfe, 0xff]) {
        // UTF-16 has a zero byte in every ASCII character, and is text all the same.
        return false;
    }
    let beginning = &bytes[..bytes.len().min(SNIFFED_BYTES)];
    // 0x1b begins the color codes of terminals, which saved output has.
    let is_control = |byte: &&u8| byte.is_ascii_control() && !byte.is_ascii_whitespace() && **byte != 0x1b;
    let controls = beginning.iter().filter(is_control).count();
    // `error_len` is `None` if the only error is that the last character is incomplete: the limit may have cut it in
    // two.
    let is_utf_8 = match std::str::from_utf8(beginning) {
        Ok(_) => true,
        Err(error) => error.error_len().is_none(),
    };
    let tolerated = if is_utf_8 { MAX_STRAY_CONTROLS.max(beginning.len() / 10) } else { 0 };
    controls > tolerated
}

/// Decodes UTF-16 without its mark; `unit` sets the byte order. `None` if it is not valid.
fn from_utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (units, odd_byte) = bytes.as_chunks();
    if !odd_byte.is_empty() {
        return None;
    }
    let chars = char::decode_utf16(units.iter().map(|pair| unit(*pair)));
    chars.collect::<Result<_, _>>().ok()
}

/// Returns `bytes` without the byte-order mark that some editors write before text in UTF-8.
#[must_use]
pub fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(UTF_8_MARK).unwrap_or(bytes)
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
    fn all_encodings_and_line_endings_are_decoded() {
        let text = "put é 𝄞\nget\n";
        let utf_16 = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
            mark.into_iter().chain(text.encode_utf16().flat_map(bytes)).collect::<Vec<_>>()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            [UTF_8_MARK, text.as_bytes()].concat(),
            utf_16([0xff, 0xfe], u16::to_le_bytes),
            utf_16([0xfe, 0xff], u16::to_be_bytes),
            text.replace('\n', "\r").into_bytes(),
        ] {
            assert_eq!(decode(bytes).as_deref(), Ok(text));
        }
        assert_eq!(decode(b"a\r\nb\rc".to_vec()).as_deref(), Ok("a\r\nb\rc"));
        assert_eq!(decode(b"\xff\xfea".to_vec()), Err(b"\xff\xfea".to_vec()), "half a character");
        assert_eq!(decode(b"caf\xe9".to_vec()), Err(b"caf\xe9".to_vec()));
    }

    #[test]
    fn binary_detection_tolerates_a_stray_byte() {
        let utf_16_without_mark: Vec<_> = "put c1 a 1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in
            [&b"\x7fELF\x02\x01\x01\0\0\0\xe0\0"[..], b"\x1f\x8b\x08\0\xff", &[0; 10_000], &utf_16_without_mark]
        {
            assert!(is_binary(bytes), "{bytes:?}");
        }
        let cut = ["a".repeat(SNIFFED_BYTES - 1).as_bytes(), "é".as_bytes()].concat();
        for bytes in [&b""[..], b"caf\xe9", b"put\0 2", b"\xff\xfea\0", b"\x1b[31mput\r\n\t", &cut] {
            assert!(!is_binary(bytes), "{bytes:?}");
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
