//! Guesses whether a text that may have errors is meant as a script.
//!
//! In doubt it is one: another file that runs as a test fails visibly, but a test that is ignored checks nothing.

use splitbrain_commands::TABLE;
use splitbrain_script::Continuation;

/// The words that mark a script if a single line or YAML step begins with one.
const TYPICAL_WORDS: [&str; 6] = ["cluster", "joinServer", "joinClient", "include", "expect", "verify"];

/// Returns whether a text has a line that is typical of scripts, or mostly lines that begin with a command.
#[must_use]
pub fn looks_like_script(text: &str) -> bool {
    let lines = || code_lines(text);
    let commands = lines().filter(|line| TABLE.find(split_step(line).0).is_some()).count();
    2 * commands > lines().count() || lines().any(is_typical)
}

/// Returns whether every line of a text is blank or a comment.
#[must_use]
pub fn has_only_comments(text: &str) -> bool {
    code_lines(text).next().is_none()
}

/// Returns the lines that are no comments, are not blank, and do not continue a command.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    let is_code = |line: &str| !line.is_empty() && !line.starts_with('#') && !line.starts_with("//");
    let mut continuation = Continuation::default();
    text.lines().filter(move |line| {
        let continues_command = continuation.is_open();
        continuation.note_line(line);
        !continues_command && is_code(line.trim())
    })
}

fn is_typical(line: &str) -> bool {
    let (word, rest) = split_step(line);
    let is_key = rest.starts_with(':') && !line.trim_start().starts_with('-');
    if is_key {
        // Other YAML files have such keys too, but rarely at the top level.
        return line.starts_with("steps:") || line.starts_with("cluster:");
    }
    let is_cmake = word == "include" && rest.trim_start().starts_with('(');
    TYPICAL_WORDS.contains(&word) && !is_cmake
}

/// Splits a line or a YAML step after its first word.
fn split_step(line: &str) -> (&str, &str) {
    let step = line.trim_start_matches([' ', '\t', '-', '{']);
    step.split_at(step.find([' ', '\t', ':', '(']).unwrap_or(step.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_does_not_hide_a_script() {
        for text in [
            "include setup.inc\nstabilise now\n",
            "steps:\n  - clutser: {servers: 3}\n",
            "stpes:\n  - cluster: {servers: 3}\n",
            "  cluster servers=1\n  heel\n",
            "# One.\n# Two.\nclutser servers=1\nput c1 a 1\nget c1 a\n",
            "run \"a \\\n  --b\" \\\n  prot=1\n",
        ] {
            assert!(looks_like_script(text), "{text}");
        }
    }

    #[test]
    fn other_files_are_no_scripts() {
        for text in ["", "pytest>=8\n", "project(a)\ninclude(CTest)\n", "jobs:\n  a:\n    steps:\n      - run: make\n"]
        {
            assert!(!looks_like_script(text), "{text}");
        }
    }
}
