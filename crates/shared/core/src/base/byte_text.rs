//! Turns what programs print into text, so that different bytes stay different.
//!
//! A byte that is not UTF-8 becomes U+FFFD and its two hexadecimal digits. Valid text is unchanged.
//!
//! Deliberately missing: an escape for valid text, so a program that prints that very form equals one that prints the
//! byte.

use std::fmt::Write;

/// Returns the text of some bytes.
#[must_use]
pub fn text_of_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            write!(text, "{}{byte:02X}", char::REPLACEMENT_CHARACTER).expect("a string takes any text");
        }
    }
    text
}

/// Returns the length of some bytes without a character at their end that further bytes may complete.
#[must_use]
pub fn length_of_whole_characters(bytes: &[u8]) -> usize {
    let last = bytes.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
    let is_incomplete = std::str::from_utf8(last).is_err_and(|error| error.error_len().is_none());
    if is_incomplete { bytes.len() - last.len() } else { bytes.len() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_bytes_stay_apart_and_valid_text_stays() {
        assert_eq!(text_of_bytes(b"a\x80\xff\xe2\x82"), "a\u{fffd}80\u{fffd}FF\u{fffd}E2\u{fffd}82");
        assert_eq!(text_of_bytes("é\u{fffd}\\x80".as_bytes()), "é\u{fffd}\\x80");
    }

    #[test]
    fn only_a_character_that_may_still_be_completed_is_left_out() {
        let lengths = [&b"a\xe2\x82"[..], b"a\xff", b"a\xc3\xa9", b""].map(length_of_whole_characters);
        assert_eq!(lengths, [1, 2, 3, 0]);
    }
}
