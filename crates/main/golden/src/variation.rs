//! Compares runs of one script with each other, for `--repeat`.
//!
//! Only what the golden files compare counts: if each run is as they say, the runs do not differ, whatever times or
//! random numbers are in their transcripts.

use std::collections::BTreeSet;
use std::process::ExitStatus;

use splitbrain_core::base::SystemError;
use splitbrain_os::children::end_in_words;

use crate::case::Case;
use crate::comparison::{compare, has_wildcards};
use crate::difference::TextDiff;
use crate::directory::read;
use crate::outcome::{DifferenceKind, GoldenDifference, GoldenFiles, RunVariation, text};

/// Returns the differences between the first run of a case and the one with this number. Each run has its end, and its
/// files in the form in which golden files contain them.
pub(super) fn variations(
    case: &Case,
    run: u32,
    [(first_end, first), (end, again)]: [(ExitStatus, &GoldenFiles); 2],
) -> Result<Vec<GoldenDifference>, SystemError> {
    let varies = |path, how| GoldenDifference { path, what: DifferenceKind::Varies { run, how } };
    let mut differences = Vec::new();
    if first_end != end {
        let words = format!("the first {}, and the second {}", end_in_words(first_end), end_in_words(end));
        differences.push(varies(case.script.clone(), RunVariation::Words(words)));
    }
    for name in first.keys().chain(again.keys()).collect::<BTreeSet<_>>() {
        let path = case.golden.join(name);
        let how = match (first.get(name), again.get(name)) {
            (Some(one), Some(other)) if one == other => None,
            (Some(one), Some(other)) => match (text(one), text(other)) {
                (Ok(one), Ok(other)) => variation(read(&path)?.as_deref(), one, other),
                (Err(_), _) | (_, Err(_)) => {
                    Some(RunVariation::Words("their output cannot be shown because it is too large".to_owned()))
                }
            },
            (None, _) | (_, None) => Some(RunVariation::Words("only one of them takes this snapshot".to_owned())),
        };
        if let Some(how) = how {
            differences.push(varies(path, how));
        }
    }
    Ok(differences)
}

/// Returns how two texts differ that are compared with the same golden file, or `None` if both match it.
fn variation(golden: Option<&[u8]>, one: &str, other: &str) -> Option<RunVariation> {
    let is_as_golden = |found| golden.is_some() && compare(golden, found).is_none();
    match (is_as_golden(one), is_as_golden(other)) {
        (true, true) => None,
        // What differs may be in a wildcard. The difference from the golden file shows what is wrong.
        (false, false) if golden.is_some_and(has_wildcards) => None,
        (true, false) if golden.is_some_and(has_wildcards) => match compare(golden, other) {
            Some(DifferenceKind::Differs(difference)) => Some(RunVariation::Text(difference)),
            _ => TextDiff::between(one, other).map(RunVariation::Text),
        },
        _ => TextDiff::between(one, other).map(RunVariation::Text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_differ_only_in_what_the_golden_compares() {
        let differ = |golden: &str, one, other| variation(Some(golden.as_bytes()), one, other).is_some();
        let with_wildcards = "# with holes\nx:*\ny:1\n";
        assert!(!differ(with_wildcards, "x:1\ny:1\n", "x:2\ny:1\n"));
        assert!(differ(with_wildcards, "x:1\ny:1\n", "x:1\ny:2\n"));
        assert!(differ(with_wildcards, "x:1\ny:2\n", "x:1\ny:1\n"));
        assert!(!differ(with_wildcards, "x:1\ny:2\n", "x:2\ny:2\n"), "both differ from the golden");
        assert!(differ("x:1\n", "x:1\n", "x:2\n"));
        assert!(differ("x:1\n", "x:2\n", "x:3\n"));
        assert!(variation(None, "x:1\n", "x:2\n").is_some());
    }

    /// What is in a wildcard is not shown as a difference.
    #[test]
    fn the_difference_is_only_what_the_golden_does_not_allow() {
        let golden = "# with holes\nx:*\ny:1\n";
        let Some(RunVariation::Text(difference)) = variation(Some(golden.as_bytes()), "x:1\ny:1\n", "x:2\ny:2\n")
        else {
            panic!("they differ")
        };
        let text = difference.to_string();
        assert!(text.contains("\n-y:1\n+y:2\n") && !text.contains("x:2"), "{text}");
    }
}
