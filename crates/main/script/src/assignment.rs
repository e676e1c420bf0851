//! The value of a parameter in one run: `servers=5`.

use std::fmt;
use std::str::FromStr;

use crate::directives::is_name;
use crate::quoting::begins_comment;

/// A value that overrides the default of a `param`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// The name of the parameter.
    pub name: String,
    /// The text that replaces `$NAME`.
    pub value: String,
}

impl Assignment {
    /// Returns the arguments of `master` that make these assignments.
    pub fn options(assignments: &[Self]) -> impl Iterator<Item = String> {
        assignments.iter().flat_map(|assignment| ["--set".to_owned(), assignment.to_string()])
    }
}

impl FromStr for Assignment {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, value) = match text.split_once('=') {
            Some((name, value)) if is_name(name) => (name, value),
            _ => return Err("expected NAME=VALUE, as in servers=5"),
        };
        check_value(value)?;
        Ok(Self { name: name.to_owned(), value: value.to_owned() })
    }
}

impl fmt::Display for Assignment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.name, self.value)
    }
}

/// Refuses a value that could silently change how the rest of a line is read.
pub(super) fn check_value(value: &str) -> Result<(), &'static str> {
    if value.trim().is_empty() {
        Err("a value cannot be empty")
    } else if value.contains(|c: char| c == '"' || c == '\\' || c.is_control()) {
        Err("a value cannot contain double quotes, backslashes or control characters")
    } else if value.split(' ').any(begins_comment) {
        Err("no word of a value can start with `#` or `//`")
    } else {
        Ok(())
    }
}
