//! Compares golden files with wildcards. Wildcards are for values that differ from run to run of a user's program.
//!
//! Only a golden file with `# with holes` among its first lines has wildcards. In such a file
//!
//! - a line that begins with `#` is a comment, or one of the two marks below;
//! - a field (text between spaces) is a wildcard if it is `*` or `{name}`, or ends with one of these after its last `:`
//!   or `=`: `id:*`, `leader={leader}`. `*` matches any text without a space. `{name}` also matches any text where it
//!   first occurs in the file, and later only the text that it matched there;
//! - the lines between `# unordered` and `# end` match in any order;
//! - `\*`, `\{name}` and, at the beginning of a line, `\#` are the texts `*`, `{name}` and `#`.
//!
//! Lines are compared without their line breaks. A name gets its value from the first line that contains it. In an
//! unordered block, names get their values from the first order in which all lines match, and later lines do not change
//! that. If an unordered block and a later line share a name, put a line with that name before the block.
//!
//! Deliberately missing: names that are shared by several files, wildcards within a word, and regular expressions.
//! Fields are split in the same way in the golden and in the run, so that a reader sees where a wildcard ends.

mod pattern;
mod placement;
mod template;
mod unordered;

pub use self::pattern::WildcardError;
use self::pattern::escaped;
use self::placement::{PlacedLine, place};
use self::template::Template;
use crate::difference::{AlignmentStep, DiffLine, DiffSide, TextDiff, push};
use crate::header::Header;

/// Compares a golden file with wildcards with the output of a run. Returns `None` if they match.
///
/// # Errors
/// If the golden file is malformed.
pub(super) fn compare(golden: &str, found: &str) -> Result<Option<TextDiff>, WildcardError> {
    let mut both = Vec::new();
    for placed in place(golden, found)? {
        let (side, line, remark) = match placed {
            PlacedLine::Comment(raw) => (DiffSide::Comment, raw, None),
            PlacedLine::Kept(raw) => (DiffSide::Both, raw, None),
            PlacedLine::Extra(line) => (DiffSide::Found, line, None),
            PlacedLine::Missing { raw, remark } => (DiffSide::Golden, raw, remark),
        };
        push(&mut both, side, &format!("{line}\n"));
        if let Some(remark) = remark {
            both.push(DiffLine { side: DiffSide::Remark, text: format!(" {remark}") });
        }
    }
    Ok(TextDiff::of(&both))
}

/// Pairs the lines that match. A comment is only in the golden file. Returns `None` if pairs cannot explain the result:
/// the file has an unordered block, or a line differs that has a name with a value.
pub(super) fn alignment(golden: &str, found: &str) -> Option<Vec<AlignmentStep>> {
    if !Template::read(golden).ok()?.blocks.is_empty() {
        return None;
    }
    let mut steps = Vec::new();
    let mut old = 0..;
    let mut new = 0..;
    for placed in place(golden, found).ok()? {
        steps.push(match placed {
            PlacedLine::Kept(_) => AlignmentStep::Both { golden: old.next()?, found: new.next()? },
            PlacedLine::Extra(_) => AlignmentStep::Found(new.next()?),
            PlacedLine::Comment(_) | PlacedLine::Missing { remark: None, .. } => AlignmentStep::Golden(old.next()?),
            PlacedLine::Missing { remark: Some(_), .. } => return None,
        });
    }
    Some(steps)
}

/// Returns the golden file that matches this run: its old lines if they match, and the lines of the run elsewhere.
///
/// # Errors
/// If the golden file is malformed, or no such file exists.
pub(super) fn accepted(golden: &str, found: &str) -> Result<String, WildcardError> {
    let mut text = String::new();
    for placed in place(golden, found)? {
        match placed {
            PlacedLine::Comment(raw) | PlacedLine::Kept(raw) => text.push_str(raw),
            PlacedLine::Extra(line) => text.push_str(&escaped(line)),
            PlacedLine::Missing { .. } => continue,
        }
        text.push('\n');
    }
    // New lines may have changed what a name stands for, so the result is checked.
    if Header::of(&text).has_wildcards && compare(&text, found) == Ok(None) {
        return Ok(text);
    }
    let what =
        "cannot accept this run without losing wildcards; edit the golden file manually, or remove it".to_owned();
    Err(WildcardError { line: 1, what })
}

#[cfg(test)]
mod tests;
