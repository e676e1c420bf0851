//! Reads the comments that make a script a *scenario*: a test for any system, which only its own checks decide.
//!
//! - `# master test: scenario`: the script needs no golden files, and is skipped if the system lacks a part that it uses.
//! - `# master test: prerequisite`: the script needs no golden files, and the other scripts in its directory and below
//!   run only if it passes.

use std::path::Path;

use splitbrain_script::Source;

/// The kind of a script that needs no golden files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScenarioKind {
    /// It is skipped if the system lacks a part that it uses.
    Ordinary,
    /// Other scripts run only if it passes.
    Prerequisite,
}

impl ScenarioKind {
    /// Returns the kind that a comment before the first command states. A script that cannot be read has none.
    #[must_use]
    pub fn of(script: &Path) -> Option<Self> {
        let source = Source::from_file(script).ok()?;
        let lines = source.lines().map(|line| line.text.trim());
        let mut comments = lines.filter(|line| !line.is_empty() && *line != "---").map_while(comment_in);
        comments.find_map(|comment| match comment {
            "master test: scenario" => Some(Self::Ordinary),
            "master test: prerequisite" => Some(Self::Prerequisite),
            _ => None,
        })
    }
}

/// Returns whether a script is a scenario of any kind.
#[must_use]
pub fn is_scenario(script: &Path) -> bool {
    ScenarioKind::of(script).is_some()
}

/// Returns the text of a line that is a comment.
pub(super) fn comment_in(line: &str) -> Option<&str> {
    line.strip_prefix('#').or_else(|| line.strip_prefix("//")).map(str::trim)
}
