//! Parts of messages to users: counted nouns and decimal numbers. Also parses the numbers of command
//! lines.

use std::ops::RangeInclusive;
use std::str::FromStr;

/// Writes a count with its noun: `1 key`, `2 keys`.
pub fn counted(count: u64, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}

/// Writes a number with commas between thousands.
pub fn grouped(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// Writes `number` / 10^`places` as a decimal number without trailing zeros: 15 with one place is `1.5`.
pub fn decimal(number: u64, places: usize) -> String {
    let digits = format!("{number:0width$}", width = places + 1);
    let (whole, fraction) = digits.split_at(digits.len() - places);
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() { whole.to_owned() } else { format!("{whole}.{fraction}") }
}

/// Returns whether a string consists of one or more decimal digits.
pub fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses a decimal number such as `1.5`, and returns it times 10^`places`, as [`decimal`] takes it. `None` if the text
/// is no such number, has more places, or is too large.
pub fn parse_decimal(text: &str, places: usize) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    if !is_digits(whole) || !is_digits(fraction) || fraction.len() > places {
        return None;
    }
    format!("{whole}{fraction:0<places$}").parse().ok()
}

/// Returns a parser for a whole number on a command line, which must be within `range`.
///
/// # Errors
/// The parser fails if the text is not a whole number or is out of range; the error says which numbers are valid.
pub fn whole_number<T: FromStr>(
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<T, String> + Clone + Send + Sync {
    move |text| {
        let is_within = text.parse().is_ok_and(|number: u64| range.contains(&number));
        if is_within && let Ok(number) = text.parse() {
            return Ok(number);
        }
        let least = range.start();
        match *range.end() {
            u64::MAX => Err(format!("expected an integer of at least {least}")),
            greatest => Err(format!("expected an integer from {least} to {greatest}")),
        }
    }
}

/// Returns the first characters of a string, with `…` if there are more.
#[must_use]
pub fn beginning(text: &str, chars: usize) -> String {
    match text.char_indices().nth(chars) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns whether terminals and browsers show a character as it is. Control characters, whitespace other than the space,
/// characters without a width or that change the direction of text, and those that XML forbids must be escaped.
#[must_use]
pub fn is_printable(c: char) -> bool {
    match c {
        ' ' => true,
        // Zero-width characters, separators and bidirectional controls.
        '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}' => false,
        // XML forbids these.
        '\u{fffe}' | '\u{ffff}' => false,
        _ => !c.is_control() && !c.is_whitespace(),
    }
}

/// Returns the items, separated by commas.
pub fn listed(items: impl IntoIterator<Item: ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_round_trips_through_text() {
        for (text, thousandths) in [("30", 30_000), ("0.99", 990), ("8.425", 8_425), ("0", 0)] {
            assert_eq!((parse_decimal(text, 3), decimal(thousandths, 3).as_str()), (Some(thousandths), text));
        }
        for text in ["", "-1", "1.2345", ".5", "1.", "1e3", "99999999999999999999"] {
            assert_eq!(parse_decimal(text, 3), None, "{text}");
        }
    }
}
