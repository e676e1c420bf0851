//! Conditions on a text, such as a value or the output of a command: `== red`, `contains ed`, `matches "^r"`, `< 3`.

use std::fmt;

use crate::arguments::comparison::{NumberCondition, is_operator};
use crate::arguments::pattern::OutputPattern;
use crate::table::in_quotes;

/// Returns whether a word begins a condition on a text.
pub(super) fn is_relation(word: &str) -> bool {
    is_operator(word) || ["contains", "matches"].contains(&word)
}

/// A condition on a value, or on the output of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextCondition {
    /// The output equals this text, except for line breaks at its end.
    Equal(String),
    /// The output contains this text.
    Containing(String),
    /// The output has a match of this pattern.
    Matching(OutputPattern),
    /// The output is such a number.
    Number(NumberCondition),
    /// A forbidden word in other quotes than double ones. These are part of the text, which the author may not know,
    /// so an output fits if it fits either reading.
    Ambiguous {
        /// The word as the script has it.
        word: String,
        /// The condition with the quotes.
        literal: Box<Self>,
        /// The condition without them.
        bare: Box<Self>,
    },
}

impl TextCondition {
    /// Returns whether an output meets the condition.
    #[must_use]
    pub fn fits(&self, output: &str) -> bool {
        let without_last_breaks = output.trim_end_matches(['\n', '\r']);
        match self {
            Self::Equal(text) => without_last_breaks == text,
            Self::Containing(text) => output.contains(text),
            Self::Matching(pattern) => pattern.is_match(without_last_breaks),
            Self::Number(wanted) => wanted.fits_text(output) == Some(true),
            Self::Ambiguous { literal, bare, .. } => literal.fits(output) || bare.fits(output),
        }
    }

    /// Returns whether a whole text meets the condition. A text that is no number meets neither a condition on a number
    /// nor its negation.
    #[must_use]
    pub fn decide(&self, text: &str) -> Option<bool> {
        if let Self::Number(wanted) = self { wanted.fits_text(text) } else { Some(self.fits(text)) }
    }

    /// Returns whether an output that begins like this meets the condition, or `None` if that depends on the rest.
    #[must_use]
    pub fn fits_beginning(&self, beginning: &str) -> Option<bool> {
        // The cut may have split a character.
        let beginning = beginning.trim_end_matches(char::REPLACEMENT_CHARACTER);
        match self {
            // More output cannot undo a difference, nor remove a match.
            Self::Equal(text) if !text.starts_with(beginning.trim_end_matches(['\n', '\r'])) => Some(false),
            Self::Containing(text) if beginning.contains(text) => Some(true),
            Self::Matching(pattern) if pattern.matches_before_end(beginning) => Some(true),
            Self::Equal(_) | Self::Containing(_) | Self::Matching(_) | Self::Number(_) => None,
            Self::Ambiguous { literal, .. } => literal.fits_beginning(beginning),
        }
    }

    fn relation(&self) -> &'static str {
        match self {
            Self::Equal(_) => "==",
            Self::Containing(_) => "contains",
            Self::Matching(_) => "matches",
            Self::Number(wanted) => wanted.operator(),
            Self::Ambiguous { literal, .. } => literal.relation(),
        }
    }
}

/// Writes the condition as scripts do.
impl fmt::Display for TextCondition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Equal(text) | Self::Containing(text) => in_quotes(text),
            Self::Matching(pattern) => in_quotes(pattern.as_str()),
            Self::Number(wanted) => return wanted.fmt(formatter),
            // Double quotes would settle the question, and a search runs the script as it is written here.
            Self::Ambiguous { word, .. } => word.clone(),
        };
        write!(formatter, "{} {text}", self.relation())
    }
}
