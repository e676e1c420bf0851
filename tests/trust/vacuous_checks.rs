//! No check passes, or blames a program, without evidence.

mod early_exits;
mod excuses;
mod expectations;
mod expected_violations;
mod faults;
mod gaps;
mod grading;
mod hints;
mod replays;
mod roles;
mod searches;
mod table;

use std::fs;

use tempfile::TempDir;

use crate::support::binary::{Run, golden};

/// A working directory with the script `s.txt` and the server `idle.py`.
struct Directory(TempDir);

impl Directory {
    fn with_script(script: &str) -> Self {
        let directory = Self(tempfile::tempdir().expect("a directory"));
        directory.write("s.txt", script);
        directory.write("idle.py", include_str!("programs/idle.py"));
        directory
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("our directory");
        fs::write(path, text).expect("our directory");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    /// Runs `master` with arguments that are separated by spaces. Returns its exit code and all its output.
    fn master(&self, arguments: &str) -> String {
        golden(&Run::start_in(self.0.path(), &arguments.split(' ').collect::<Vec<_>>(), "").end())
    }
}

#[track_caller]
fn assert_says(output: &str, code: i32, part: &str) {
    let is_right = output.starts_with(&format!("exit code: {code}\n")) && output.contains(part);
    assert!(is_right, "expected exit code {code} and `{part}`:\n{output}");
}
