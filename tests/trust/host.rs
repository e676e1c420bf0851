//! A program under test cannot harm the host, and failures of the host are named as such.

mod capabilities;
mod clock;
mod diagnostic_log;
mod failed_starts;
mod faults_spare_files;
mod full_tmpdir;
mod helper_configs;
mod killed_master;
mod listeners;
mod moved_files;
mod read_only_directories;
mod socket_families;
mod unprotected_files;
mod unreadable_submissions;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::support::python::common_variables;

const MASTER: &str = env!("CARGO_BIN_EXE_master");
/// The arguments that grade the submission `ada` with the scripts in `hw`.
const GRADE: [&str; 8] = ["grade", "--jobs", "1", "--scripts", "hw", "--out", "out", "ada"];
/// The options of `setpriv` for a user without privileges.
const ORDINARY_USER: &str = "--reuid 4321 --regid 4321 --clear-groups";

/// A working directory that every user may write to, with its own TMPDIR.
struct Workspace(TempDir);

/// The exit code of a command, and its standard output and error together.
#[derive(Debug)]
struct Outcome {
    code: Option<i32>,
    text: String,
}

impl Workspace {
    fn with(files: &[(&str, &str)]) -> Self {
        let workspace = Self(tempfile::tempdir().unwrap());
        for directory in ["", "tmp", "hw", "ada"].map(|name| workspace.path().join(name)) {
            fs::create_dir_all(&directory).unwrap();
            fs::set_permissions(directory, fs::Permissions::from_mode(0o777)).unwrap();
        }
        files.iter().for_each(|(name, text)| workspace.write(name, text));
        workspace
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path().join(name), text).unwrap();
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.path())
            .envs(common_variables())
            .env("TMPDIR", self.path().join("tmp"))
            .env("COLUMNS", "0");
        command
    }

    fn give_to_ordinary_user(&self) {
        assert!(self.command("chown").args(["-R", "4321:4321", "."]).status().unwrap().success());
    }

    fn master(&self, arguments: &[&str]) -> Outcome {
        Outcome::of(self.command(MASTER).args(arguments))
    }

    /// Runs `master` under `setpriv` with these options. It is started by its fd, because another user may not reach its path.
    fn master_under(&self, setpriv: &str, arguments: &[&str]) -> Outcome {
        let line = format!(r#"exec setpriv {setpriv} /proc/self/fd/3 "$@" 3<"$0""#);
        Outcome::of(self.command("sh").args(["-c", &line, MASTER]).args(arguments))
    }
}

impl Outcome {
    fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        Self {
            code: output.status.code(),
            text: String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into(),
        }
    }
}
