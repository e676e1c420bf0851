//! The offset by which a clock jumps, as scripts write it: `+5s` into the future, `-200ms` into the past.

use std::fmt;
use std::str::FromStr;

use crate::base::time::{NotASpan, Span};

/// A length of time with its direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Offset {
    /// Into the future.
    Ahead(Span),
    /// Into the past.
    Back(Span),
}

/// Writes the canonical text of an offset: its sign, then the canonical text of its length.
impl fmt::Display for Offset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ahead(span) => write!(formatter, "+{span}"),
            Self::Back(span) => write!(formatter, "-{span}"),
        }
    }
}

/// The reason why a string is not an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAnOffset {
    /// The text does not begin with a sign.
    #[error("an offset must start with + or -, as in +5s or -200ms")]
    NoSign,
    /// The text after the sign is not a number followed by a unit.
    #[error("expected a number and a unit (us, ms, s or min) after the sign, as in +50ms or -1.5s")]
    Shape,
    /// The length after the sign is too fine or too long.
    #[error(transparent)]
    Span(NotASpan),
}

impl FromStr for Offset {
    type Err = NotAnOffset;

    fn from_str(text: &str) -> Result<Self, NotAnOffset> {
        let unsigned = text.strip_prefix(['+', '-']).ok_or(NotAnOffset::NoSign)?;
        match unsigned.parse() {
            Ok(span) if text.starts_with('+') => Ok(Self::Ahead(span)),
            Ok(span) => Ok(Self::Back(span)),
            Err(NotASpan::Shape) => Err(NotAnOffset::Shape),
            Err(reason) => Err(NotAnOffset::Span(reason)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offset_round_trips_through_text() {
        let offsets = [
            ("+5s", Offset::Ahead(Span::seconds(5))),
            ("-200ms", Offset::Back(Span::milliseconds(200))),
            ("+0s", Offset::Ahead(Span(0))),
            ("-0s", Offset::Back(Span(0))),
            ("-1000000s", Offset::Back(Span::seconds(1_000_000))),
        ];
        for (text, offset) in offsets {
            assert_eq!((text.parse(), offset.to_string().as_str()), (Ok(offset), text));
        }
        assert_eq!("+1.5s".parse(), Ok(Offset::Ahead(Span(1_500_000))));
    }

    #[test]
    fn invalid_offset_is_rejected() {
        for text in ["", "5s", "s", " +5s", "−5s"] {
            assert_eq!(text.parse::<Offset>(), Err(NotAnOffset::NoSign), "{text}");
        }
        for text in ["+", "-", "+5", "--5s", "+-5s", "+ 5s"] {
            assert_eq!(text.parse::<Offset>(), Err(NotAnOffset::Shape), "{text}");
        }
        assert_eq!("-0.5us".parse::<Offset>(), Err(NotAnOffset::Span(NotASpan::TooFine)));
        assert_eq!("+1000001s".parse::<Offset>(), Err(NotAnOffset::Span(NotASpan::TooLong)));
    }
}
