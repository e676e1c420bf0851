//! The rate of a node's clock, as scripts write it: at `1.5` a clock runs one and a half times as fast as a true clock.

use std::fmt;
use std::str::FromStr;

use crate::base::text::{decimal, is_digits};

/// The rate of a clock, in millionths of the rate of a true clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClockRate(pub u64);

impl ClockRate {
    /// The rate of a true clock.
    pub const TRUE: Self = Self(1_000_000);
    /// The slowest rate that a script may set: a thousandth of a true clock's.
    pub const SLOWEST: Self = Self(1_000);
    /// The fastest rate that a script may set: a thousand times a true clock's.
    pub const FASTEST: Self = Self(1_000_000_000);
}

/// The most decimal places of a rate, since rates count in millionths.
const PLACES: usize = 6;

/// Writes the canonical text of a rate: decimal, without trailing zeros, such as `2` or `0.001`.
impl fmt::Display for ClockRate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&decimal(self.0, PLACES))
    }
}

/// The reason why a string is not the rate of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAClockRate {
    /// The text is not a decimal number.
    #[error("a rate must be a number without a unit, such as 2, 1.5 or 0.999")]
    Shape,
    /// The number has a fraction finer than a millionth.
    #[error("a rate can have at most {PLACES} decimal places")]
    TooFine,
    /// The rate is below [`ClockRate::SLOWEST`] or above [`ClockRate::FASTEST`].
    #[error("a clock rate must be between {} and {}", ClockRate::SLOWEST, ClockRate::FASTEST)]
    OutOfBounds,
}

impl FromStr for ClockRate {
    type Err = NotAClockRate;

    fn from_str(text: &str) -> Result<Self, NotAClockRate> {
        let (whole, places) = text.split_once('.').unwrap_or((text, "0"));
        if !is_digits(whole) || !is_digits(places) {
            return Err(NotAClockRate::Shape);
        }
        // `trim_end_matches` keeps numbers such as `1.50000000`, which have more places than `PLACES` but lose nothing.
        let places = places.trim_end_matches('0');
        if places.len() > PLACES {
            return Err(NotAClockRate::TooFine);
        }
        // With exactly `PLACES` decimal places, the digits count millionths.
        let millionths = format!("{whole}{places:0<PLACES$}");
        let rate = Self(millionths.parse().map_err(|_| NotAClockRate::OutOfBounds)?);
        if !(Self::SLOWEST..=Self::FASTEST).contains(&rate) {
            return Err(NotAClockRate::OutOfBounds);
        }
        Ok(rate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_round_trips_through_text() {
        for (text, millionths) in [
            ("1", 1_000_000),
            ("1.5", 1_500_000),
            ("0.001", 1_000),
            ("1000", 1_000_000_000),
            ("999.999999", 999_999_999),
        ] {
            assert_eq!((text.parse(), ClockRate(millionths).to_string().as_str()), (Ok(ClockRate(millionths)), text));
        }
        assert_eq!("02.500000000".parse(), Ok(ClockRate(2_500_000)));
    }

    #[test]
    fn invalid_rate_is_rejected() {
        for text in ["", "x", "x2", "-1", "+1", "1.", ".5", "1,5", "1e3", "150%", "1 ", "1.5.0", "٣"] {
            assert_eq!(text.parse::<ClockRate>(), Err(NotAClockRate::Shape), "{text}");
        }
        assert_eq!("1.0000001".parse::<ClockRate>(), Err(NotAClockRate::TooFine));
        for text in ["0", "0.0", "0.000999", "1000.000001", "1001", "18446744073709551616", "18446744073709"] {
            assert_eq!(text.parse::<ClockRate>(), Err(NotAClockRate::OutOfBounds), "{text}");
        }
    }
}
