//! Parameters that are one number, with or without a unit.

use std::fmt::Display;

use splitbrain_core::base::offset::NotAnOffset;
use splitbrain_core::base::{ClockRate, Date, Offset, ServerPort, Span, counted, decimal, limits, parse_decimal};
use splitbrain_core::wire::program_disk::CrashOutcome;

use crate::arguments::kind::{ReadValue, parameter_kinds, with_text};
use crate::arguments::reader::ArgumentReader;
use crate::words::Word;

/// A number of things that a server does: `3 outputs`, `1 call`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actions {
    /// Lines that a server writes.
    Outputs(u64),
    /// Disk calls.
    Calls(u64),
}

/// One disk call of a server, and how the server crashes there: `call 12 torn`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallNumber {
    /// The number of the call, from 1.
    pub number: u64,
    /// The outcome, if one follows.
    pub outcome: Option<CrashOutcome>,
}

parameter_kinds! {
    /// A length of time, such as `50ms`.
    Duration: Span, Word => |reader, _, word| {
        let has_no_unit = parse_decimal(word.text, DECIMAL_PLACES).is_some();
        let what = if has_no_unit { "has no unit; expected a duration such as 50ms" } else { "is not a duration" };
        reader.scalar(word, word.text.parse::<Span>(), what)
    };
    /// A number with at most three decimal places, in thousandths.
    Decimal: u64, Word => |reader, _, word| {
        let expected = || "expected a number with at most three decimal places, such as 30 or 0.99";
        let number = parse_decimal(word.text, DECIMAL_PLACES).ok_or_else(expected);
        let (number, _) = reader.scalar(word, number, "is not a number")?;
        Some((number, decimal(number, DECIMAL_PLACES)))
    };
    /// A whole number of 64 bits.
    Number: u64, Word => |reader, _, word| reader.number(word);
    /// A whole number from 1 to [`limits::GREATEST_COUNT`].
    Count: u64, Word => |reader, _, word| {
        let count = whole_number(word.text).filter(|count| (1..=limits::GREATEST_COUNT).contains(count));
        let expected = || format!("expected an integer from 1 to {}", limits::GREATEST_COUNT);
        reader.scalar(word, count.ok_or_else(expected), "is not a valid count")
    };
    /// A whole number from 0 to [`limits::GREATEST_SEED`].
    Seed: u64, Word => |reader, _, word| reader.seed(word);
    /// A port of TCP or UDP, which may differ between servers: `80`, `{id+7000}`.
    Port: ServerPort, Word => |reader, _, word| {
        reader.scalar(word, word.text.parse::<ServerPort>(), "is not a port from 1 to 65535")
    };
    Actions: Actions, Phrase, |name| format!("{name} outputs|calls") => |reader, _, word| reader.actions(word);
    CallNumber: CallNumber, Phrase, |name| format!("call {name} [torn|keep-none|keep-names|keep-all]")
        => |reader, _, word| reader.call_number(word);
    /// The rate of a clock, such as `1.5`.
    Factor: ClockRate, Word => |reader, _, word| {
        reader.scalar(word, word.text.parse::<ClockRate>(), "is not a clock rate such as 0.5 or 2")
    };
    /// A length of time with a sign, such as `+5s` or `-200ms`.
    Jump: Offset, Word => |reader, _, word| reader.jump(word);
    /// A date in UTC, such as `2030-01-31` or `2030-01-31T12:00:00Z`.
    CalendarDate: Date, Word => |reader, _, word| reader.scalar(word, word.text.parse::<Date>(), "is not a valid date");
    /// A percentage from `0%` to `100%`, with at most four decimal places, in millionths.
    Percent: u64, Word => |reader, _, word| match Percent::parse(word.text) {
        Some(millionths) => Some((millionths, Percent::text(millionths))),
        None => reader.refuse(word, "is not a percentage such as 5%", "expected 0% to 100%, such as 5% or 0.25%"),
    };
    /// A rate in bits a second, such as `1mbit`, in the units of `tc`. `off` is 0, and stands for an unlimited rate.
    Rate: u64, Word => |reader, _, word| match Rate::parse(word.text) {
        Some(rate) => Some((rate, Rate::text(rate))),
        None => {
            let expected = "expected an integer with the unit bit, kbit, mbit or gbit (per second), such as 64kbit, or off";
            reader.refuse(word, "is not a bit rate such as 64kbit", expected)
        }
    };
}

const DECIMAL_PLACES: usize = 3;

/// Parses a number of 64 bits. Unlike `parse`, refuses a leading `+`.
fn whole_number(text: &str) -> Option<u64> {
    if text.starts_with('+') { None } else { text.parse().ok() }
}

impl ArgumentReader<'_> {
    /// Returns the value of a word with its canonical text, or reports the word.
    fn scalar<T: ToString>(&mut self, word: &Word<'_>, parsed: Result<T, impl Display>, what: &str) -> ReadValue<T> {
        match parsed {
            Ok(value) => Some(with_text(value)),
            Err(expected) => self.refuse(word, what, expected),
        }
    }

    pub(super) fn number(&mut self, word: &Word<'_>) -> ReadValue<u64> {
        let expected = || format!("expected an integer from 0 to {}", u64::MAX);
        self.scalar(word, whole_number(word.text).ok_or_else(expected), "is not a valid number")
    }

    fn seed(&mut self, word: &Word<'_>) -> ReadValue<u64> {
        let seed = whole_number(word.text).filter(|seed| *seed <= limits::GREATEST_SEED);
        let expected = || format!("expected an integer from 0 to {}", limits::GREATEST_SEED);
        self.scalar(word, seed.ok_or_else(expected), "is not a valid seed")
    }

    fn actions(&mut self, word: &Word<'_>) -> ReadValue<Actions> {
        let number = self.number(word);
        let unit = self.word_after(word, "outputs|calls")?;
        let (actions, noun): (fn(u64) -> Actions, _) = match unit.text {
            "outputs" | "output" => (Actions::Outputs, "output"),
            "calls" | "call" => (Actions::Calls, "call"),
            _ => return self.refuse_in_place_of("outputs|calls", &unit),
        };
        // `?` comes only here, so that a wrong unit is reported even after a wrong number.
        let (number, _) = number?;
        Some((actions(number), counted(number, noun)))
    }

    fn call_number(&mut self, word: &Word<'_>) -> ReadValue<CallNumber> {
        if word.text != "call" {
            return self.refuse_rest("call", word);
        }
        let digits = self.word_after(word, "N")?;
        let outcome = self.peek().and_then(|next| CrashOutcome::ALL.into_iter().find(|one| one.word() == next.text));
        let mut suffix = String::new();
        if let Some(outcome) = outcome {
            self.next_word();
            suffix = format!(" {}", outcome.word());
        }
        let number = whole_number(digits.text).filter(|number| *number > 0).ok_or("calls are numbered from 1");
        let (number, _) = self.scalar(&digits, number, "is not the number of a disk call")?;
        Some((CallNumber { number, outcome }, format!("call {number}{suffix}")))
    }

    fn jump(&mut self, word: &Word<'_>) -> ReadValue<Offset> {
        let text = word.text;
        match text.parse::<Offset>() {
            Err(NotAnOffset::NoSign) if text.parse::<Span>().is_ok() => {
                self.refuse(word, "needs a sign", format!("expected +{text} to go forward, or -{text} to go back"))
            }
            offset => self.scalar(word, offset, "is not a clock offset such as +5s or -200ms"),
        }
    }
}

const ONE_PERCENT: u64 = 10_000;
const PERCENT_DECIMAL_PLACES: usize = 4;

impl Percent {
    /// Parses a percentage, in millionths. Returns `None` if the text is no percentage.
    fn parse(text: &str) -> Option<u64> {
        parse_decimal(text.strip_suffix('%')?, PERCENT_DECIMAL_PLACES)
            .filter(|millionths| *millionths <= 100 * ONE_PERCENT)
    }

    /// Returns the text of a percentage in millionths, without trailing zeros.
    #[must_use]
    pub fn text(millionths: u64) -> String {
        decimal(millionths, PERCENT_DECIMAL_PLACES) + "%"
    }
}

/// The units of rates in bits a second, from the largest to the smallest. The order matters, since `bit` ends all of
/// them.
const UNITS: [(&str, u64); 4] = [("gbit", 1_000_000_000), ("mbit", 1_000_000), ("kbit", 1_000), ("bit", 1)];
const OFF: &str = "off";

impl Rate {
    /// Parses a whole number with a unit. Returns `None` if the text is no rate, or too large.
    fn parse(text: &str) -> Option<u64> {
        if text == OFF {
            return Some(0);
        }
        let (unit, bits) = UNITS.into_iter().find(|(unit, _)| text.ends_with(unit))?;
        let count = whole_number(text.strip_suffix(unit)?)?;
        count.checked_mul(bits).filter(|rate| *rate > 0)
    }

    /// Returns the text of a rate, in the largest unit in which it is a whole number.
    #[must_use]
    pub fn text(rate: u64) -> String {
        let unit = UNITS.into_iter().find(|(_, bits)| rate > 0 && rate.is_multiple_of(*bits));
        match unit {
            Some((unit, bits)) => format!("{}{unit}", rate / bits),
            None => OFF.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentage_round_trips() {
        let pairs = [("0%", 0), ("5%", 50_000), ("0.25%", 2_500), ("99.9999%", 999_999), ("100%", 1_000_000)];
        for (written, millionths) in pairs {
            assert_eq!((Percent::parse(written), Percent::text(millionths).as_str()), (Some(millionths), written));
        }
        assert_eq!(Percent::parse("05.50%"), Some(55_000));
    }

    #[test]
    fn invalid_percentage_is_rejected() {
        for text in ["", "%", "5", "-1%", "+1%", "101%", "100.0001%", "1.%", ".5%", "1.23456%", "1,5%", "5 %", "1000%"]
        {
            assert_eq!(Percent::parse(text), None, "{text}");
        }
    }

    #[test]
    fn rate_round_trips() {
        for (written, rate) in
            [("1mbit", 1_000_000), ("64kbit", 64_000), ("1500bit", 1_500), ("off", 0), ("2gbit", 2_000_000_000)]
        {
            assert_eq!((Rate::parse(written), Rate::text(rate).as_str()), (Some(rate), written));
        }
        assert_eq!((Rate::parse("1000kbit"), Rate::parse("01bit")), (Some(1_000_000), Some(1)));
    }

    #[test]
    fn invalid_rate_is_rejected() {
        for text in
            ["", "bit", "1", "0bit", "-1bit", "+1bit", "1.5mbit", "1mb", "1 mbit", "1mbps", "99999999999gbit", "é1bit"]
        {
            assert_eq!(Rate::parse(text), None, "{text}");
        }
    }
}
