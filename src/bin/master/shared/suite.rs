//! The scenarios in `suites/`, for `master init --suite` and `master doctor --system`.

use std::path::Path;

use include_dir::{Dir, DirEntry, include_dir};

use crate::arguments::SuitePromise;

static SUITES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/suites");

impl SuitePromise {
    /// Returns the word for `agreement`, which is also the directory of the scenarios.
    pub fn word(self) -> &'static str {
        match self {
            Self::Consensus => "consensus",
            Self::Eventual => "eventual",
        }
    }

    /// Returns the path of each file below the directory of scripts, and its text.
    pub fn scenarios(self) -> Vec<(&'static Path, &'static str)> {
        let mut files = files_below(SUITES.get_dir(self.word()).expect("each promise has a suite"));
        files.sort_unstable();
        files
    }
}

fn files_below(directory: &'static Dir<'_>) -> Vec<(&'static Path, &'static str)> {
    let mut files = Vec::new();
    for entry in directory.entries() {
        match entry {
            DirEntry::Dir(inner) => files.extend(files_below(inner)),
            DirEntry::File(file) => files.push((file.path(), file.contents_utf8().expect("scripts are text"))),
        }
    }
    files
}
