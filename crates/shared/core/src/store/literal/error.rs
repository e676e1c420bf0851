//! Errors in literals, with their position.

use std::ops::Range;

use crate::base::limits;

/// An error in a literal, and its position in the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{error}")]
pub struct LocatedLiteralError {
    /// The error.
    pub error: LiteralError,
    /// The position of the error, in bytes of the text that was read.
    pub range: Range<usize>,
}

/// An error in a literal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LiteralError {
    /// There is no literal.
    #[error("expected a literal")]
    Missing,
    /// No literal begins with this character.
    #[error("a literal cannot start with `{0}`")]
    UnexpectedCharacter(char),
    /// A name, probably a string without quotes.
    #[error("`{0}` is a name, not a literal")]
    BareName(String),
    /// A string has no closing quote.
    #[error("the closing quote is missing")]
    UnclosedString,
    /// An opening bracket has no closing one.
    #[error("the closing `{0}` is missing")]
    UnclosedBracket(char),
    /// There is no comma between two members.
    #[error("a comma is missing")]
    MissingComma,
    /// A key of a dict has no value.
    #[error("expected a colon and a value after this key")]
    MissingColon,
    /// A member of a set has a value.
    #[error("cannot mix set members and `key: value` pairs")]
    SetMemberWithValue,
    /// There is more text after the literal.
    #[error("unexpected text after the literal")]
    TrailingText,
    /// An escape that is incomplete in Python, too.
    #[error("incomplete escape sequence")]
    IncompleteEscape,
    /// An escape that names a character: `\N{…}`
    #[error("named Unicode escapes are not supported")]
    NamedLetter,
    /// Half of a surrogate pair: `'\ud800'`
    #[error("a lone surrogate is not a valid character")]
    Surrogate,
    /// Bytes: `b'a'`
    #[error("bytes literals are not supported")]
    Bytes,
    /// A formatted string: `f'a'`
    #[error("f-strings are not supported")]
    FormattedString,
    /// An invalid number: `1x`, `1__0`, `0o9`
    #[error("invalid number")]
    InvalidNumber,
    /// An integer with a leading zero: `007`
    #[error("an integer cannot have leading zeros")]
    LeadingZero,
    /// A complex number: `1j`
    #[error("complex numbers are not supported")]
    Complex,
    /// An integer has more digits than Python accepts.
    #[error("an integer can have at most {max} digits", max = limits::LITERAL_DIGITS)]
    TooManyDigits,
    /// A number that is too large for a float: `1e999`
    #[error("the number is too large for a float")]
    FloatTooLarge,
    /// Brackets are nested too deeply.
    #[error("literals can be nested at most {max} levels deep", max = limits::LITERAL_DEPTH)]
    TooDeeplyNested,
    /// A member of a set, or a key of a dict, that Python cannot hash: `{[]: 1}`
    #[error("a mutable value cannot be a dict key or a set member")]
    Unhashable,
}

impl LiteralError {
    /// Adds the byte range at which the error occurred.
    pub(super) fn at(self, range: Range<usize>) -> LocatedLiteralError {
        LocatedLiteralError { error: self, range }
    }

    /// Returns whether a word with this error may be meant as a string without quotes.
    pub fn may_be_text(&self) -> bool {
        matches!(
            self,
            Self::BareName(_) | Self::UnexpectedCharacter(_) | Self::InvalidNumber | Self::LeadingZero | Self::Complex
        )
    }
}
