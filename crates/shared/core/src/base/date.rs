//! Calendar dates in UTC: the one at which a run begins, and the one of a node under the supervisor.
//!
//! Deliberately missing: time zones, leap seconds, and the date of the host, with which no run would repeat.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::base::offset::Offset;

const MICROSECONDS_PER_SECOND: i64 = 1_000_000;
/// The dates at which a run may begin, in seconds since the start of 1970: the years 1971 to 2199.
const STARTS: RangeInclusive<i64> = 31_536_000..=7_258_118_399;
/// The time of a date that names only a day.
const MIDNIGHT: &str = "T00:00:00Z";

/// A date at which a run may begin, in whole seconds. Its text is `2030-01-31` or `2030-01-31T12:00:00Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Date(u64);

impl Date {
    /// Returns the seconds since the start of 1970.
    #[must_use]
    pub const fn unix_seconds(self) -> u64 {
        self.0
    }
}

impl Default for Date {
    /// Returns the first second of 2000.
    fn default() -> Self {
        Self(946_684_800)
    }
}

/// The date of a node under the supervisor. The node shows `start`, plus `offset`, plus the time on its clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDate {
    /// The date at which the run began.
    pub start: Date,
    /// The sum of the node's jumps, in microseconds.
    pub offset: i64,
}

impl NodeDate {
    /// The bounds of `start` plus `offset`, in seconds since the start of 1970. Linux refuses a date before the boot,
    /// which is 1,000 s before the run, and one within 30 years of the overflow of its nanoseconds.
    pub const ORIGINS: RangeInclusive<u64> = 1_000..=8_277_292_035;

    /// Returns the date after a jump, which stops at the bounds of [`Self::ORIGINS`].
    #[must_use]
    pub fn after(self, jump: Offset) -> Self {
        let offset = match jump {
            Offset::Ahead(span) => self.offset.saturating_add_unsigned(span.0),
            Offset::Back(span) => self.offset.saturating_sub_unsigned(span.0),
        };
        let offset_of = |origin: u64| (origin.cast_signed() - self.start.0.cast_signed()) * MICROSECONDS_PER_SECOND;
        let earliest = offset_of(*Self::ORIGINS.start());
        let latest = offset_of(*Self::ORIGINS.end());
        Self { offset: offset.clamp(earliest, latest), ..self }
    }
}

/// The reason why a string is not a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotADate {
    /// The text has neither of the two forms, or its day or time does not exist.
    #[error("expected a day that exists, such as 2030-01-31, or a time in UTC such as 2030-01-31T12:00:00Z")]
    Invalid,
    /// The text names the date of the host.
    #[error("runs must not depend on the host's clock; write a fixed date, such as the output of `date -u +%FT%TZ`")]
    OfHost,
    /// The year is out of range.
    #[error("expected a year from 1971 to 2199")]
    Year,
}

impl FromStr for Date {
    type Err = NotADate;

    fn from_str(text: &str) -> Result<Self, NotADate> {
        if ["now", "today", "tomorrow"].contains(&text) {
            return Err(NotADate::OfHost);
        }
        let text = if text.contains('T') { text.to_owned() } else { format!("{text}{MIDNIGHT}") };
        let time: Timestamp = text.parse().map_err(|_| NotADate::Invalid)?;
        // The parser also takes offsets, fractions and leap seconds, which a date does not have.
        if format!("{time:.0}") != text {
            return Err(NotADate::Invalid);
        }
        let seconds = time.as_second();
        if STARTS.contains(&seconds) { Ok(Self(seconds.cast_unsigned())) } else { Err(NotADate::Year) }
    }
}

/// Writes the canonical text, which has no time at midnight.
impl fmt::Display for Date {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = Timestamp::from_second(self.0.cast_signed()).expect("a date is before 2200").to_string();
        formatter.write_str(text.strip_suffix(MIDNIGHT).unwrap_or(&text))
    }
}

impl TryFrom<String> for Date {
    type Error = NotADate;

    fn try_from(text: String) -> Result<Self, NotADate> {
        text.parse()
    }
}

impl From<Date> for String {
    fn from(date: Date) -> Self {
        date.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::Span;

    /// The numbers are those of `date -u -d TEXT +%s`.
    #[test]
    fn date_round_trips_through_text() {
        for (text, seconds) in [
            ("1971-01-01", 31_536_000),
            ("2000-01-01", Date::default().0),
            ("2000-02-29T23:59:59Z", 951_868_799),
            ("2038-01-19T03:14:08Z", 1 << 31),
            ("2100-03-01", 4_107_542_400),
            ("2199-12-31T23:59:59Z", 7_258_118_399),
        ] {
            assert_eq!((text.parse(), Date(seconds).to_string().as_str()), (Ok(Date(seconds)), text));
        }
        for date in (31_536_000..7_258_118_400).step_by(1_000_003).map(Date) {
            assert_eq!(date.to_string().parse(), Ok(date));
        }
    }

    #[test]
    fn invalid_date_is_rejected() {
        let shapes = ["", "2030", "2030-1-1", "+030-01-01", "2030-01-01-01", "2030-01-01T", "2030-01-01T12:00:00"];
        for (texts, reason) in [
            (&shapes[..], NotADate::Invalid),
            (
                &["2030-01-01T12:00Z", "2030-01-01T12:00:00+01:00", "2030-01-01T12:00:00.5Z", "2030-é-01"],
                NotADate::Invalid,
            ),
            (&["today", "now"], NotADate::OfHost),
            (&["0000-01-01", "1970-12-31", "2200-01-01"], NotADate::Year),
            (&["2030-00-01", "2030-13-01", "2030-01-00", "2030-04-31", "2100-02-29"], NotADate::Invalid),
            (&["2030-01-01T24:00:00Z", "2030-01-01T00:60:00Z", "2030-01-01T00:00:60Z"], NotADate::Invalid),
        ] {
            for text in texts.iter() {
                assert_eq!(text.parse::<Date>(), Err(reason), "{text}");
            }
        }
    }

    #[test]
    fn jumps_add_up_and_stop_at_the_bounds_of_linux() {
        let origin = |date: NodeDate| date.start.0.cast_signed() + date.offset / MICROSECONDS_PER_SECOND;
        let back = NodeDate::default().after(Offset::Back(Span::seconds(5)));
        assert_eq!(origin(back), 946_684_795);
        assert_eq!(back.after(Offset::Ahead(Span::seconds(5))), NodeDate::default());
        assert_eq!(origin(back.after(Offset::Back(Span(u64::MAX)))), 1_000);
        assert_eq!(origin(back.after(Offset::Ahead(Span(u64::MAX)))), 8_277_292_035);
    }
}
