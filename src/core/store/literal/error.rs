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

impl LocatedLiteralError {
    pub(super) fn new<T>(error: LiteralError, range: Range<usize>) -> Result<T, Self> {
        Err(Self { error, range })
    }
}

/// An error in a literal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LiteralError {
    /// There is no literal.
    #[error("a literal is missing")]
    Missing,
    /// No literal begins with this character.
    #[error("no literal begins with `{0}`")]
    UnexpectedCharacter(char),
    /// A name, probably a text without quotes.
    #[error("`{0}` is a name, and no literal")]
    BareName(String),
    /// A text has no closing quote.
    #[error("the closing quote is missing")]
    UnclosedString,
    /// An opening bracket has no closing one.
    #[error("the closing `{0}` is missing")]
    UnclosedBracket(char),
    /// There is no comma between two members.
    #[error("a comma is missing")]
    MissingComma,
    /// A key of a dict has no value.
    #[error("a colon and a value are missing behind this key")]
    MissingColon,
    /// A member of a set has a value.
    #[error("a set has no values, and a dict has one for each key")]
    SetMemberWithValue,
    /// There is more text after the literal.
    #[error("something touches the literal")]
    TrailingText,
    /// An escape that is incomplete in Python, too.
    #[error("this escape is not complete")]
    IncompleteEscape,
    /// An escape that names a letter: `\N{…}`
    #[error("a letter cannot be named here")]
    NamedLetter,
    /// Half of a surrogate pair: `'\ud800'`
    #[error("half a surrogate pair is no letter")]
    Surrogate,
    /// Bytes: `b'a'`
    #[error("bytes are no value here")]
    Bytes,
    /// A formatted string: `f'a'`
    #[error("a text that is made of others is no literal")]
    FormattedString,
    /// An invalid number: `1x`, `1__0`, `0o9`
    #[error("this is not a number")]
    InvalidNumber,
    /// An integer with a leading zero: `007`
    #[error("an integer does not begin with 0")]
    LeadingZero,
    /// A complex number: `1j`
    #[error("complex numbers are no values here")]
    Complex,
    /// An integer has more digits than Python accepts.
    #[error("an integer has at most {max} digits", max = limits::LITERAL_DIGITS)]
    TooManyDigits,
    /// A number that is too large for a float: `1e999`
    #[error("the number is too large for a float")]
    FloatTooLarge,
    /// Brackets are nested too deeply.
    #[error("literals nest at most {max} deep", max = limits::LITERAL_DEPTH)]
    TooDeeplyNested,
    /// A member of a set, or a key of a dict, that Python cannot hash: `{[]: 1}`
    #[error("what can change is neither a key of a dict nor a member of a set")]
    Unhashable,
}

impl LiteralError {
    /// Returns whether a word with this error may be meant as a text without quotes.
    pub fn may_be_text(&self) -> bool {
        matches!(
            self,
            Self::BareName(_) | Self::UnexpectedCharacter(_) | Self::InvalidNumber | Self::LeadingZero | Self::Complex
        )
    }
}
