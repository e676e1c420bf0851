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
mod read_only_directories;
mod socket_families;
mod unreadable_submissions;
mod unsupervised;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use crate::support::project::Project;

const MASTER: &str = env!("CARGO_BIN_EXE_master");
/// The arguments that grade the submission `ada` with the scripts in `hw`.
const GRADE: [&str; 8] = ["grade", "--jobs", "1", "--scripts", "hw", "--out", "out", "ada"];
/// The options of `setpriv` for a user without privileges.
const ORDINARY_USER: &str = "--reuid 4321 --regid 4321 --clear-groups";

/// The exit code of a command, and its standard output and error together.
#[derive(Debug)]
struct Outcome {
    code: Option<i32>,
    text: String,
}

/// Returns a project that every user may write to, as to its TMPDIR.
fn open_project(files: &[(&str, &str)]) -> Project {
    let project = Project::with_files(files);
    for directory in [project.path(), project.temporary(), &project.join("hw"), &project.join("ada")] {
        fs::create_dir_all(directory).unwrap();
        fs::set_permissions(directory, fs::Permissions::from_mode(0o777)).unwrap();
    }
    project
}

fn give_to_ordinary_user(project: &Project) {
    assert!(
        project.command("chown").args(["-R", "4321:4321", "."]).arg(project.temporary()).status().unwrap().success()
    );
}

fn master(project: &Project, arguments: &[&str]) -> Outcome {
    Outcome::of(&mut project.master(arguments))
}

/// Runs `master` under `setpriv` with these options. It is started by its fd, because another user may not reach its path.
fn master_under(project: &Project, setpriv: &str, arguments: &[&str]) -> Outcome {
    let line = format!(r#"exec setpriv {setpriv} /proc/self/fd/3 "$@" 3<"$0""#);
    Outcome::of(project.command("sh").args(["-c", &line, MASTER]).args(arguments))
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
