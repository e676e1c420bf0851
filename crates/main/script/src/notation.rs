//! The two notations of scripts, lines and YAML, and how to tell them apart.

use std::fmt;

use crate::quoting::begins_comment;
use crate::words::SPACES;

/// The top-level keys of a script in YAML, in the order in which their commands are executed.
pub(super) const SECTIONS: [&str; 3] = ["cluster", "network", "steps"];

/// The commands that may be top-level keys too, because they describe a system. They are executed before the sections.
pub(super) const HEADER: [&str; 6] = ["date", RUN, ROLE, CONSOLE, DRIVER, ACTION];
pub(super) const RUN: &str = "run";
pub(super) const ROLE: &str = "role";
pub(super) const CONSOLE: &str = "console";

/// The command that gives clients a program for their operations.
pub(super) const DRIVER: &str = "driver";

/// The command that declares an action.
pub(super) const ACTION: &str = "action";

/// The actions that are commands too, and are declared under their own names.
pub(super) const ADD: &str = "add";
pub(super) const REMOVE: &str = "remove";
pub(super) const UPGRADE: &str = "upgrade";

/// The commands of the header that a system may have several of.
pub(super) const REPEATED_IN_HEADER: [&str; 2] = [CONSOLE, ACTION];

/// An example of a script in YAML with all sections.
pub const SKELETON: &str = "cluster: {servers: 3, clients: 1}\n\
                            network:\n  - delay: [s1, s2, 50ms]\n\
                            steps:\n  - put: [c1, color, blue]";

/// The notation of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// One command a line.
    Lines,
    /// A document in YAML or JSON. Every JSON document is valid YAML.
    Yaml,
}

impl Notation {
    /// All notations.
    pub const ALL: [Self; 2] = [Self::Lines, Self::Yaml];

    /// Detects the notation from the first line that is neither blank nor a comment. A YAML script begins with a
    /// marker, a directive, a collection or a key. No script in lines does, except with a console such as `c1:`.
    #[must_use]
    pub fn of(text: &str) -> Self {
        let significant = |line: &&str| !line.is_empty() && !begins_comment(line);
        let first = text.lines().map(|line| line.trim_matches(SPACES)).find(significant).unwrap_or_default();
        let is_marker = ["---", "...", "-", "?"].contains(&first.split(SPACES).next().unwrap_or_default());
        let has_indicator = ["{", "[", "&", "!!", "%YAML", "%TAG"].iter().any(|start| first.starts_with(start));
        // A key that a line of a script could begin with, too, needs a section after it.
        let has_section = || text.lines().filter_map(key_of).any(|key| SECTIONS.contains(&key));
        let is_plain = |key: &str| !key.contains(SPACES) && !is_console(key);
        let has_key = key_of(first).is_some_and(|key| is_plain(key) || has_section());
        if is_marker || has_indicator || has_key { Self::Yaml } else { Self::Lines }
    }

    /// Detects the notation of a file. Files whose names end in `.yaml`, `.yml` or `.json` are YAML; for all others the
    /// text decides.
    #[must_use]
    pub fn of_file(name: &str, text: &str) -> Self {
        if [".yaml", ".yml", ".json"].iter().any(|ending| name.ends_with(ending)) { Self::Yaml } else { Self::of(text) }
    }

    /// Returns the notation with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|notation| notation.to_string() == name)
    }
}

impl fmt::Display for Notation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Lines => "lines",
            Self::Yaml => "yaml",
        })
    }
}

/// Returns the YAML key with which a line begins, without quotes.
fn key_of(line: &str) -> Option<&str> {
    let ends_key = |(at, _): &(usize, _)| line[at + 1..].chars().next().is_none_or(|next| SPACES.contains(&next));
    let (end, _) = line.match_indices(':').find(ends_key)?;
    let key = line[..end].trim_matches(SPACES).trim_matches(['"', '\'']);
    if key.is_empty() { None } else { Some(key) }
}

/// Returns whether a word may be meant as the console of a node: `c1`, `2`, `Server1`.
fn is_console(word: &str) -> bool {
    word.ends_with(|last: char| last.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notation_is_detected_from_first_significant_line() {
        for yaml in
            ["---", "# a claim\n\n--- # here", "{\"steps\": []}", "steps:", "'cluster' : {servers: 3}", "network:\t[]"]
        {
            assert_eq!(Notation::of(yaml), Notation::Yaml, "{yaml}");
        }
        for start in ["protocol: raft", "%YAML 1.2", "- heal", "[heal]", "&a {}", "c1: x\nsteps:"] {
            assert_eq!(Notation::of(start), Notation::Yaml, "{start}");
        }
        for start in ["c1: put a 1", "2: get a", "! put 2 a 1", "when s1 dies: heal", "seed 1 # steps: 3"] {
            assert_eq!(Notation::of(start), Notation::Lines, "{start}");
        }
        for lines in
            ["", "# steps:", "cluster servers=3", "steps", "s1: printStore", "----", "steps:x", "// {\nput 2 a 1"]
        {
            assert_eq!(Notation::of(lines), Notation::Lines, "{lines}");
        }
    }
}
