//! Provides the temporary directory in which a test keeps its files and runs `master`.
//!
//! Its path may contain spaces, as may that of the repository. So a script names a file by its relative path, or else
//! through [`quoted`].

mod golden_tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::OnceLock;

use tempfile::TempDir;

pub use self::golden_tests::RunOutput;
use crate::support::binary::{Run, launcher_in, stdout_of};
use crate::support::compiler::compiled;

/// A user's working directory. It is removed when it is dropped.
#[derive(Debug)]
pub struct Project {
    directory: TempDir,
    temporary: OnceLock<TempDir>,
}

impl Project {
    pub fn new() -> Self {
        Self::new_in(std::env::temp_dir())
    }

    pub fn new_in(parent: impl AsRef<Path>) -> Self {
        Self { directory: tempfile::tempdir_in(parent).expect("a temporary directory"), temporary: OnceLock::new() }
    }

    /// Returns a project with files of these paths and contents.
    pub fn with_files(files: &[(&str, &str)]) -> Self {
        let project = Self::new();
        for (path, text) in files {
            project.write(path, text);
        }
        project
    }

    /// Returns a project with the script `s.txt`.
    pub fn with_script(script: &str) -> Self {
        Self::with_files(&[("s.txt", script)])
    }

    /// Returns a project with one program, which is [`compiled`] by this command.
    pub fn with_program(name: &str, command: &str) -> Self {
        let project = Self::new();
        project.install(name, &compiled(command));
        project
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    pub fn join(&self, path: impl AsRef<Path>) -> PathBuf {
        self.path().join(path)
    }

    /// Returns the `TMPDIR` of [`Self::command`], which is next to the project.
    pub fn temporary(&self) -> &Path {
        let parent = self.path().parent().expect("it was created in one");
        self.temporary.get_or_init(|| tempfile::tempdir_in(parent).expect("a temporary directory")).path()
    }

    /// Writes a file, and creates its directories.
    pub fn write(&self, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        let path = self.join(path);
        fs::create_dir_all(path.parent().expect("it is in the project")).expect("the project is writable");
        fs::write(&path, content).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }

    /// Adds a copy of a program, which the test may change.
    pub fn install(&self, name: &str, program: &Path) {
        // If this process opened the copy, another test's child could inherit the fd, and `execve` would give ETXTBSY.
        stdout_of(&Command::new("cp").arg(program).arg(self.join(name)).output().expect("cp starts"));
    }

    pub fn read(&self, path: impl AsRef<Path>) -> String {
        let path = self.join(path);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    pub fn has(&self, path: impl AsRef<Path>) -> bool {
        self.join(path).exists()
    }

    /// Returns the sorted names in a directory.
    pub fn names(&self, path: &str) -> Vec<String> {
        let entries = fs::read_dir(self.join(path)).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    pub fn has_temporary(&self) -> bool {
        fs::read_dir(self.temporary()).unwrap().next().is_some()
    }

    /// Returns the command for a program that runs in the project.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = launcher_in(program, self.path());
        command.env("TMPDIR", self.temporary());
        command
    }

    /// Returns the command for `master` with these arguments.
    pub fn master(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(env!("CARGO_BIN_EXE_master"));
        command.args(arguments);
        command
    }

    /// Runs `master` with this standard input, and checks that it leaves no temporary files.
    pub fn run(&self, arguments: &[&str], input: impl Into<Vec<u8>>) -> Output {
        Run::start_in(self.path(), arguments, input).end()
    }

    /// Runs `master` without input, with arguments that are separated by spaces.
    pub fn run_line(&self, arguments: &str) -> Output {
        self.run(&Vec::from_iter(arguments.split_whitespace()), "")
    }

    /// Runs shell commands, which must succeed, and returns their standard output.
    #[track_caller]
    pub fn shell(&self, lines: &str) -> String {
        stdout_of(&self.command("sh").args(["-ec", lines]).output().expect("sh starts"))
    }
}

impl AsRef<Path> for Project {
    fn as_ref(&self) -> &Path {
        self.path()
    }
}

/// Returns a path as one word for a shell, or for the command of a `run` or `exec` line.
///
/// It always adds quotes, so that a script has the same form on every machine.
pub fn quoted(path: impl AsRef<Path>) -> String {
    let path = path.as_ref().to_str().expect("the path is UTF-8");
    format!("'{}'", path.replace('\'', r"'\''"))
}
