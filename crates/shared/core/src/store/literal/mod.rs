//! Literals of Python: what a student types at a console, and what Python would print for it.
//!
//! [`read`] takes one literal from the beginning of a string. A [`Literal`] is displayed as its Python repr, from which
//! the same literal can be read again.
//!
//! What is guaranteed:
//! 1. Reading ends, whatever the text is: literals nest at most [`limits::LITERAL_DEPTH`] deep, and an integer has at
//!    most [`limits::LITERAL_DIGITS`] digits, which is Python's own limit.
//! 2. The repr is the one that CPython prints, except for two cases. The members of a set are in the order of `Value`s,
//!    because their order in CPython changes from run to run. Letters that Unicode has not assigned yet are printed as
//!    they are, because each version of Python knows other ones.
//! 3. Two members of a set, or two keys of a dict, are the same if Python considers them equal, as it does `1`, `1.0`
//!    and `True`. The first of them stays, with the last value.
//!
//! Deliberately missing: bytes, complex numbers, names, operators, and calls (except `set()`). Adjacent strings are not
//! joined either, because in a list they result from a forgotten comma.

mod error;
mod numbers;
mod reader;
mod repr;
mod strings;

#[cfg(test)]
mod tests;

use std::fmt;

pub use error::{LiteralError, LocatedLiteralError};
pub use reader::read;

#[cfg(doc)]
use crate::base::limits;

/// A literal, as a tree.
#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    /// `None`
    None,
    /// `True` or `False`
    Boolean(bool),
    /// An integer: its decimal digits without leading zeros, after a `-` if it is negative.
    Integer(String),
    /// A number with a point or an exponent; never infinite.
    Float(f64),
    /// A string.
    Text(String),
    /// `(1, 2)`
    Tuple(Vec<Literal>),
    /// `[1, 2]`
    List(Vec<Literal>),
    /// `{1, 2}`, in the order of values, none of them twice.
    Set(Vec<Literal>),
    /// `{'a': 1}`, in the order in which it was written, no key twice.
    Dictionary(Vec<(Literal, Literal)>),
}

impl Literal {
    /// Returns a string that two literals share exactly if Python considers them the same key; none if Python cannot
    /// hash the literal.
    fn identity(&self) -> Option<String> {
        match self {
            Self::Boolean(truth) => Some(u8::from(*truth).to_string()),
            // Without a fraction, a float has to have the same text as the equal integer. Adding 0.0 removes the sign
            // of -0.0.
            Self::Float(number) if number.fract() == 0.0 => Some(format!("{:.0}", number + 0.0)),
            Self::None | Self::Integer(_) | Self::Float(_) | Self::Text(_) => Some(self.to_string()),
            Self::Tuple(members) => {
                let members: Option<Vec<_>> = members.iter().map(Self::identity).collect();
                Some(format!("({})", members?.join(",")))
            }
            Self::List(_) | Self::Set(_) | Self::Dictionary(_) => None,
        }
    }
}

/// Writes the literal as Python prints it within a list: `'a'`, `1.0`, `{'phone': -5}`.
impl fmt::Display for Literal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => formatter.write_str("None"),
            Self::Boolean(true) => formatter.write_str("True"),
            Self::Boolean(false) => formatter.write_str("False"),
            Self::Integer(digits) => formatter.write_str(digits),
            Self::Float(number) => repr::write_float(*number, formatter),
            Self::Text(text) => repr::write_text(text, formatter),
            Self::Tuple(members) => match members.as_slice() {
                [only] => write!(formatter, "({only},)"),
                members => write_all('(', members, ')', formatter),
            },
            Self::List(members) => write_all('[', members, ']', formatter),
            Self::Set(members) if members.is_empty() => formatter.write_str("set()"),
            Self::Set(members) => write_all('{', members, '}', formatter),
            Self::Dictionary(pairs) => {
                write_all('{', pairs.iter().map(|(key, value)| Pair(key, value)), '}', formatter)
            }
        }
    }
}

/// A key of a dict with its value, displayed as `'a': 1`.
struct Pair<'a>(&'a Literal, &'a Literal);

impl fmt::Display for Pair<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.0, self.1)
    }
}

fn write_all(
    open: char,
    members: impl IntoIterator<Item = impl fmt::Display>,
    close: char,
    formatter: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    write!(formatter, "{open}")?;
    for (index, member) in members.into_iter().enumerate() {
        let comma = if index > 0 { ", " } else { "" };
        write!(formatter, "{comma}{member}")?;
    }
    write!(formatter, "{close}")
}
