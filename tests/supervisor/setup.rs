//! Builds the programs of these tests, and starts `master` in other conditions.

use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::support::binary::{Run, golden, launcher_in};

/// The start of a script whose nodes only run what `exec` gives them.
pub const IDLE_SERVERS: &str = "run \"sleep infinity\" network=ip\ncluster servers=2\n";

/// Returns a directory with the executable `program`, built by this command from a file in this directory.
pub fn directory_with(compiler: &[&str], source: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/supervisor").join(source);
    let mut command = Command::new(compiler[0]);
    command.args(&compiler[1..]).args(["-o", "program"]).arg(source).current_dir(&directory);
    stdout_of(&command.output().unwrap());
    directory
}

/// Returns the command for `master` in virtual time. `launch` is shell code that ends with `exec` or a wrapper.
pub fn master_after(launch: &str, directory: &Path) -> Command {
    let mut command = launcher_in("sh", directory);
    command.args(["-c", &format!("{launch} \"$@\""), "sh", env!("CARGO_BIN_EXE_master"), "--time", "virtual"]);
    command
}

/// Returns the output of a script, which must pass in virtual time.
#[track_caller]
pub fn output_of(directory: &Path, script: &str) -> String {
    stdout_of(&Run::start_in(directory, &["--time", "virtual"], script).end())
}

/// Returns the standard output of a process, which must have succeeded.
#[track_caller]
pub fn stdout_of(output: &Output) -> String {
    assert!(output.status.success(), "{}", golden(output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
