//! Conditions on a number, such as `>= 3`.

use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::fmt;

use crate::arguments::reader::ArgumentReader;
use crate::words::Word;

/// Each operator, with the results of a comparison that it accepts.
const OPERATORS: [(&str, &[Ordering]); 6] = [
    ("==", &[Equal]),
    ("!=", &[Less, Greater]),
    ("<", &[Less]),
    ("<=", &[Less, Equal]),
    (">", &[Greater]),
    (">=", &[Greater, Equal]),
];

/// An operator with the number on its right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NumberCondition {
    operator: &'static str,
    accepted: &'static [Ordering],
    number: u64,
}

impl NumberCondition {
    /// Returns whether a number meets the condition.
    #[must_use]
    pub fn fits(self, found: u64) -> bool {
        self.accepted.contains(&found.cmp(&self.number))
    }

    /// Returns whether a text meets the condition, if it is a decimal number.
    #[must_use]
    pub fn fits_text(self, text: &str) -> Option<bool> {
        let text = text.trim();
        // A float would round large integers.
        let order = match text.parse::<i128>() {
            Ok(found) => found.cmp(&self.number.into()),
            Err(_) => text.parse::<f64>().ok().filter(|found| found.is_finite())?.partial_cmp(&(self.number as f64))?,
        };
        Some(self.accepted.contains(&order))
    }

    pub(super) fn operator(self) -> &'static str {
        self.operator
    }

    /// Returns whether [`fits`](Self::fits) has this result for every number.
    #[must_use]
    pub fn is_always(self, result: bool) -> bool {
        // The result depends only on whether a number is less, equal or greater, and these cover all three.
        [0, self.number, u64::MAX].into_iter().all(|found| self.fits(found) == result)
    }
}

/// Returns whether a word is an operator that compares numbers.
pub(crate) fn is_operator(word: &str) -> bool {
    OPERATORS.iter().any(|(operator, _)| *operator == word)
}

impl fmt::Display for NumberCondition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.operator, self.number)
    }
}

impl ArgumentReader<'_> {
    /// Parses an operator and a number after the word `before`.
    pub(super) fn number_condition(&mut self, before: &Word<'_>) -> Option<NumberCondition> {
        let word = self.word_after(before, "== N")?;
        let Some((operator, accepted)) = OPERATORS.into_iter().find(|(operator, _)| *operator == word.text) else {
            return if self.reports_missing_spaces(&word) { None } else { self.refuse_in_place_of("== N", &word) };
        };
        let number = self.word_after(&word, "N")?;
        let (number, _) = self.number(&number)?;
        Some(NumberCondition { operator, accepted, number })
    }
}
