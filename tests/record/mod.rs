//! Tests the record of a run: the files in its folder, when it is kept, and that it is the same every time.
//!
//! All tests use the program `master`. The snapshots in `tests/record/snapshots/` document the formats.

mod formats;
mod histories;
mod host_data;
mod messages;
mod retention;
mod run_directory;
mod states;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::binary::{self};
use crate::support::files::files_below;
use crate::support::project::Project;

/// Runs a script that has to end with this exit code, and returns its record.
#[track_caller]
fn recorded(project: &Project, name: &str, arguments: &[&str], script: &str, code: i32) -> Record {
    let output = project.run(&[&["--out", name], arguments].concat(), script);
    assert_eq!(output.status.code(), Some(code), "{}", binary::golden(&output));
    Record::read(&project.join(name))
}

/// Compares a text with its snapshot in `tests/record/snapshots/`.
#[track_caller]
fn assert_golden(name: &str, text: &str) {
    insta::assert_snapshot!(name, text);
}

/// The content of all files of a record, by path.
#[derive(Debug, PartialEq, Eq)]
struct Record(BTreeMap<String, Vec<u8>>);

impl Record {
    fn read(folder: &Path) -> Self {
        let read = |path: PathBuf| {
            let bytes = fs::read(folder.join(&path)).expect("a file");
            (path.display().to_string(), bytes)
        };
        Self(files_below(folder).into_iter().map(read).collect())
    }

    fn names(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }

    fn text(&self, name: &str) -> &str {
        std::str::from_utf8(&self.0[name]).expect("UTF-8")
    }

    /// Returns the lines of a JSON Lines file, parsed.
    fn objects(&self, name: &str) -> Vec<Value> {
        self.text(name).lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    /// Returns the record without the files of nodes, which exist only if nodes are processes.
    fn without_nodes(mut self) -> Self {
        self.0.retain(|name, _| !name.starts_with("nodes/"));
        self
    }
}
