//! Formats a script by editing its text, and converts it between the notations.
//!
//! Guarantees:
//! 1. [`reformat`] changes only spaces, tabs and line ends. It adds and removes no line, and changes no comment.
//! 2. It needs only the text, so a file gets the same layout whichever script includes it.
//! 3. It leaves its own results unchanged, and also those of [`convert`].
//! 4. [`convert`] keeps all commands and comments, or fails.
//!
//! Deliberately missing: wrapping long lines, choosing among the spellings of a command, and deciding whether the body
//! of `par` is indented.

mod conversion;
mod line_layout;
mod yaml_layout;

use std::fs;

use crate::assignment::Assignment;
use crate::expansion::{self, ReplacedFile, has_directives, matrix};
use crate::notation::Notation;
use crate::parser::parse;
use crate::remarks::remark;
use crate::source::Source;
use crate::table::{Statement, Table};

pub use conversion::convert;

/// The comment, before the first command, with which a script keeps its layout.
const SKIP: &str = "master fmt: skip";

/// Returns a script with the standard layout.
#[must_use]
pub fn reformat<A>(table: &Table<A>, source: &Source) -> Source {
    let mut header = source.lines().map_while(|line| remark(line.text)).flatten();
    if header.any(|comment| comment.trim() == SKIP) {
        return source.clone();
    }
    let text = match source.notation {
        Notation::Lines => line_layout::format(table, source),
        Notation::Yaml => yaml_layout::format(&source.text),
    };
    source.with_text(text)
}

/// Returns whether two scripts have the same commands, with each combination of their parameters.
#[must_use]
pub fn have_same_plan<A>(table: &'static Table<A>, before: &Source, after: &Source) -> bool {
    let combinations = matrix(table, before);
    let is_same = |values: &Vec<Assignment>| plan(table, before, values, None) == plan(table, after, values, None);
    combinations == matrix(table, after) && combinations.iter().all(is_same)
}

/// Returns whether a script keeps its commands if a file that it includes gets the text of `included`.
#[must_use]
pub fn keeps_plan_with<A>(table: &'static Table<A>, script: &Source, included: &Source) -> bool {
    let Ok(path) = fs::canonicalize(&included.name) else { return false };
    let replaced = ReplacedFile { path, text: included.text.clone() };
    let is_same =
        |values: &Vec<Assignment>| plan(table, script, values, None) == plan(table, script, values, Some(&replaced));
    matrix(table, script).iter().all(is_same)
}

/// Returns the canonical text of a script's commands, or `None` if the script has errors.
fn plan<A>(
    table: &'static Table<A>,
    source: &Source,
    values: &[Assignment],
    replaced: Option<&ReplacedFile>,
) -> Option<String> {
    let statements = if has_directives(table, source) {
        expansion::statements(table, &Source { assignments: values.to_vec(), ..source.clone() }, replaced)?
    } else {
        parse(table, source).ok()?.statements
    };
    Some(statements.iter().map(Statement::canonical).map(|line| line + "\n").collect())
}
