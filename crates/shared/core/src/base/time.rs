//! Virtual time, in whole microseconds since the start of a run.
//!
//! No clock is read here. Scripts write a [`Span`], such as `50ms`; transcripts print a [`Time`].

use std::fmt;
use std::ops::{Add, RangeInclusive, Sub};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::base::limits;
use crate::base::text::{is_digits, whole_number};

/// A point in time, in whole microseconds since the start of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Time(pub u64);

/// A length of time, in whole microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Span(pub u64);

impl Span {
    /// Returns a length of `count` milliseconds.
    pub const fn milliseconds(count: u64) -> Self {
        Self(count * 1_000)
    }

    /// Returns a length of `count` seconds.
    pub const fn seconds(count: u64) -> Self {
        Self(count * 1_000_000)
    }

    /// Returns `count` times this length, or the greatest possible length if that overflows.
    pub const fn times(self, count: u64) -> Self {
        Self(self.0.saturating_mul(count))
    }
}

impl Time {
    /// Returns the time as a message gives it: in seconds, rounded to a millisecond, as in `8.0 s` or `0.33 s`.
    #[must_use]
    pub fn in_words(self) -> String {
        let milliseconds = self.0.saturating_add(500) / 1_000;
        let fraction = format!("{:03}", milliseconds % 1_000);
        let digits = fraction.trim_end_matches('0').len().max(1);
        format!("{}.{} s", milliseconds / 1_000, &fraction[..digits])
    }
}

impl Add<Span> for Time {
    type Output = Self;
    fn add(self, span: Span) -> Self {
        Self(self.0.saturating_add(span.0))
    }
}

impl Add for Span {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl Sub for Time {
    type Output = Span;
    /// Returns the time from `earlier` to `self`, or zero if `earlier` is later.
    fn sub(self, earlier: Self) -> Span {
        Span(self.0.saturating_sub(earlier.0))
    }
}

/// Writes the time as transcripts print it, in seconds with six decimals: `0.004000`.
impl fmt::Display for Time {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000)
    }
}

/// Writes the canonical text of a duration, in the greatest unit that leaves no fraction: `2s`, `50ms`, `1500us`.
impl fmt::Display for Span {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let microseconds = self.0;
        if microseconds.is_multiple_of(1_000_000) {
            write!(formatter, "{}s", microseconds / 1_000_000)
        } else if microseconds.is_multiple_of(1_000) {
            write!(formatter, "{}ms", microseconds / 1_000)
        } else {
            write!(formatter, "{microseconds}us")
        }
    }
}

/// The reason why a string is not a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotASpan {
    /// The text is not a number followed by a unit.
    #[error("a duration must be a number with a unit (us, ms, s, min or h), such as 50ms or 1.5s")]
    Shape,
    /// The duration has a fraction finer than a microsecond.
    #[error("a duration cannot be more precise than one microsecond (1us)")]
    TooFine,
    /// The duration is longer than [`limits::TIME_OF_A_RUN`].
    #[error("the duration exceeds the maximum length of a run, {}", limits::TIME_OF_A_RUN)]
    TooLong,
}

impl FromStr for Span {
    type Err = NotASpan;

    fn from_str(text: &str) -> Result<Self, NotASpan> {
        let unit_at = text.find(|c: char| c.is_ascii_alphabetic()).ok_or(NotASpan::Shape)?;
        let (number, unit) = text.split_at(unit_at);
        let unit_us: u64 = match unit {
            "us" => 1,
            "ms" => 1_000,
            "s" => 1_000_000,
            "min" => 60_000_000,
            "h" => 3_600_000_000,
            _ => return Err(NotASpan::Shape),
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
        if !is_digits(whole) || !is_digits(fraction) {
            return Err(NotASpan::Shape);
        }
        let whole: u64 = whole.parse().map_err(|_| NotASpan::TooLong)?;
        let whole_us = whole.checked_mul(unit_us).ok_or(NotASpan::TooLong)?;
        let fraction_us = fraction_of(fraction, unit_us)?;
        let span = Self(whole_us.checked_add(fraction_us).ok_or(NotASpan::TooLong)?);
        if span > limits::TIME_OF_A_RUN {
            return Err(NotASpan::TooLong);
        }
        Ok(span)
    }
}

/// Returns a parser for a time on a command line, as a number of `unit`s within `range`. The text is that number, or a
/// time as in scripts, such as `25s`.
///
/// # Errors
/// The parser fails if the time is out of range, or is not a multiple of the unit.
pub fn whole_units(
    unit: Span,
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<u64, String> + Clone + Send + Sync {
    let parse_count = whole_number(range);
    move |text| match text.parse::<Span>() {
        Ok(time) if time.0.is_multiple_of(unit.0) => parse_count(&(time.0 / unit.0).to_string()),
        Ok(_) => Err(format!("expected a multiple of {unit}")),
        Err(_) => parse_count(text),
    }
}

/// Returns `0.FRACTION` of a unit in microseconds, which must be a whole number.
fn fraction_of(fraction: &str, unit_us: u64) -> Result<u64, NotASpan> {
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() {
        return Ok(0);
    }
    // No fraction with ten digits is a whole number of microseconds, whichever the unit. With at most nine digits, the
    // product below fits: it is less than 10^9 * 60,000,000.
    if fraction.len() > 9 {
        return Err(NotASpan::TooFine);
    }
    let scale = 10_u64.pow(u32::try_from(fraction.len()).expect("at most nine digits"));
    let numerator: u64 = fraction.parse().expect("at most nine digits");
    let scaled_us = numerator * unit_us;
    if scaled_us.is_multiple_of(scale) { Ok(scaled_us / scale) } else { Err(NotASpan::TooFine) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_exact() {
        for (text, microseconds) in [
            ("0s", 0),
            ("50ms", 50_000),
            ("1.5s", 1_500_000),
            ("2min", 120_000_000),
            ("7us", 7),
            ("0.000001s", 1),
            ("1.50ms", 1_500),
        ] {
            assert_eq!(text.parse(), Ok(Span(microseconds)), "{text}");
        }
    }

    #[test]
    fn invalid_duration_is_rejected() {
        for text in ["", "5", "ms", "-5ms", "5 ms", "5.ms", ".5s", "5hours", "5e3s", "1..2s", "٣s"] {
            assert_eq!(text.parse::<Span>(), Err(NotASpan::Shape), "{text}");
        }
        assert_eq!("0.5us".parse::<Span>(), Err(NotASpan::TooFine));
        for text in ["18446744073709551615s", "1000000.000001s"] {
            assert_eq!(text.parse::<Span>(), Err(NotASpan::TooLong));
        }
    }

    #[test]
    fn the_canonical_text_parses_back() {
        for microseconds in [0, 1, 999, 1_000, 1_500, 1_000_000, 61_000_000, 1_000_000_000_000] {
            assert_eq!(Span(microseconds).to_string().parse(), Ok(Span(microseconds)));
        }
    }

    #[test]
    fn times_have_six_decimals() {
        assert_eq!(Time(4_000).to_string(), "0.004000");
        assert_eq!(Time(12_345_678).to_string(), "12.345678");
    }
}
