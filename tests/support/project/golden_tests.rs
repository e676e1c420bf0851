//! Runs `master test` in a project.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use splitbrain_core::base::shell_word;

use super::Project;

impl Project {
    /// Returns a project with these scripts, by their paths below `scripts`.
    pub fn with_scripts(scripts: &[(&str, &str)]) -> Self {
        let project = Self::new();
        for (path, text) in scripts {
            project.write(format!("scripts/{path}"), text);
        }
        project
    }

    /// With these scripts and the goldens that `master` itself writes for them.
    pub fn accepted(scripts: &[(&str, &str)]) -> Self {
        let project = Self::with_scripts(scripts);
        assert_eq!(project.test(&["--accept"]).code, 0);
        project
    }

    /// What lies in folders for temporary files: the records of runs that did not pass.
    pub fn records(&self) -> Vec<PathBuf> {
        let within =
            |folder: &Path| -> Vec<_> { fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect() };
        within(self.temporary()).iter().flat_map(|folder| within(folder)).collect()
    }

    /// Returns the command for `master test` with these arguments.
    pub fn test_command(&self, arguments: &[&str]) -> Command {
        let mut command = self.master(&["test"]);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// What `master test` says with these arguments.
    pub fn test(&self, arguments: &[&str]) -> RunOutput {
        self.output_of(&self.test_command(arguments).output().unwrap())
    }

    /// What it said.
    pub fn output_of(&self, output: &Output) -> RunOutput {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let code = output.status.code().expect("it is not killed");
        let (mut out, err) = (text(&output.stdout), text(&output.stderr));
        for record in self.records() {
            // The records of runs that did not pass stay, and are named; of the runner itself nothing does.
            let path = record.display().to_string();
            assert!(out.contains(&path) || output.stdout.is_empty(), "{record:?} is left behind\n{out}");
            out = out.replace(&shell_word(&record), "[record]").replace(&path, "[record]");
            fs::remove_dir_all(&record).unwrap();
        }
        RunOutput { code, out, err }
    }
}

/// What the runner said.
#[derive(Debug)]
pub struct RunOutput {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl RunOutput {
    /// All of it, without times.
    pub fn golden(&self) -> String {
        format!("exit code: {}\nstdout:\n{}stderr:\n{}", self.code, without_times(&self.out), self.err)
    }
}

/// `0.03 s` becomes `[time]`.
fn without_times(text: &str) -> String {
    let is_of_time = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut parts = text.split(" s").peekable();
    let mut shown = String::new();
    while let Some(part) = parts.next() {
        let number = part.len() - part.trim_end_matches(is_of_time).len();
        let before = &part[..part.len() - number];
        let ends = parts.peek().is_some_and(|next| next.is_empty() || next.starts_with(['\n', ')']));
        match (parts.peek(), ends && number > 3) {
            (_, true) => shown.push_str(&format!("{before}[time]")),
            (Some(_), false) => shown.push_str(&format!("{part} s")),
            (None, false) => shown.push_str(part),
        }
    }
    shown
}
