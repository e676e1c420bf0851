//! Starts `master` in virtual time, also behind wrappers, and samples tables of runs.

use std::path::Path;
#[cfg(has_supervisor)]
use std::process::Command;

use test_series::one_of;

#[cfg(has_supervisor)]
use crate::support::binary::launcher_in;
use crate::support::binary::{Run, stdout_of};

/// The start of a script whose server only runs what `exec` gives it.
pub const IDLE_SERVER: &str = "run \"sleep infinity\" network=ip\ncluster servers=1\n";

/// Returns every `step`-th case from the first on, or all cases in CI.
///
/// The order of a table thus decides which of its features and outcomes `cargo test` covers.
pub fn sample<T>(step: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(one_of(step))
}

/// Returns the command for `master` in virtual time. `launch` is shell code that ends with `exec` or a wrapper.
#[cfg(has_supervisor)]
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

/// Runs a script in virtual time, and checks its exit code and a part of its messages.
#[track_caller]
pub fn assert_ends(directory: &Path, script: &str, code: i32, message: &str) {
    let output = Run::start_in(directory, &["--time", "virtual"], script).end();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(code) && errors.contains(message), "{script}\n{}\n{errors}", output.status);
}
