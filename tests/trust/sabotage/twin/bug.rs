//! Selects the bug, and reports it to a witness file, which `master` never reads.
//!
//! `sabotage.conf` has the bug's name, or `none`, and the path of that file. So both twins run the same script.

use std::fs::{self, File};
use std::io::Write as _;
use std::sync::LazyLock;

static CONFIGURATION: LazyLock<Vec<String>> =
    LazyLock::new(|| fs::read_to_string("sabotage.conf").unwrap().lines().map(str::to_owned).collect());

/// Returns whether the program has this bug.
pub fn has(bug: &str) -> bool {
    CONFIGURATION[0] == bug
}

/// Like [`has`], for a place where the bug is visible from outside.
pub fn shows(bug: &str) -> bool {
    if has(bug) {
        note("shown");
    }
    has(bug)
}

/// Appends a line to the witness file. Both twins do so, lest the write itself affect only the broken one.
pub fn note(word: &str) {
    let mut witness = File::options().append(true).open(&CONFIGURATION[1]).unwrap();
    witness.write_all(format!("{word}\n").as_bytes()).unwrap();
}
