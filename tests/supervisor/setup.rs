//! Starts `master` in virtual time, also behind wrappers.

use std::path::Path;
use std::process::Command;

use crate::support::binary::{Run, launcher_in, stdout_of};

/// The start of a script whose nodes only run what `exec` gives them.
pub const IDLE_SERVERS: &str = "run \"sleep infinity\" network=ip\ncluster servers=2\n";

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
