//! Splits an inline command of redis, which is a line of words with optional quotes.

/// Returns the words that white space follows. The end of a packet may have cut off a later one.
pub(super) fn inline_words(mut line: &[u8]) -> Vec<Vec<u8>> {
    let mut words = Vec::new();
    while let Some(word) = take_word(&mut line) {
        words.push(word);
    }
    words
}

fn take_word(line: &mut &[u8]) -> Option<Vec<u8>> {
    *line = line.trim_ascii_start();
    let mut word = Vec::new();
    let mut open_quote = None;
    loop {
        let byte = *line.split_off_first()?;
        match (open_quote, byte) {
            (None, _) if byte.is_ascii_whitespace() => return Some(word),
            (None, b'"' | b'\'') => open_quote = Some(byte),
            (Some(quote), _) if byte == quote => open_quote = None,
            (Some(b'"'), b'\\') => word.push(take_escaped(line)?),
            (Some(b'\''), b'\\') if line.starts_with(b"'") => word.push(*line.split_off_first()?),
            _ => word.push(byte),
        }
    }
}

/// Takes what follows a backslash between double quotes.
fn take_escaped(line: &mut &[u8]) -> Option<u8> {
    if let [b'x', high, low, rest @ ..] = *line
        && let Some(high) = char::from(*high).to_digit(16)
        && let Some(low) = char::from(*low).to_digit(16)
    {
        *line = rest;
        return u8::try_from(high * 16 + low).ok();
    }
    Some(match *line.split_off_first()? {
        b'a' => 0x07,
        b'b' => 0x08,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_escapes_form_words() {
        for (line, words) in [
            (" SET\ta  b\r\n", "SET|a|b"),
            (r#"a "b c" "" "\x41\"\n\xz" "#, "a|b c||A\"\nxz"),
            (r#"'it\'s "\n' "#, r#"it's "\n"#),
            ("SET a cut", "SET|a"),
            ("SET a \"cut off", "SET|a"),
        ] {
            assert_eq!(inline_words(line.as_bytes()).join(&b'|'), words.as_bytes(), "{line}");
        }
    }
}
