//! Imitates hosts that refuse some syscalls.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::support::binary::launcher_in;
use crate::support::compiler::compiled;

/// Returns the command for `master` on an imitated host.
pub fn master_on(host: &str, directory: &Path) -> Command {
    let mut command = launcher_in(&*RESTRICT, directory);
    command.args([host, env!("CARGO_BIN_EXE_master")]);
    command
}

/// The launcher `restrict HOST COMMAND...`, which is built from `restrict.c`. A test that uses it needs `cc`, and
/// `ptrace` for Linux.
pub static RESTRICT: LazyLock<PathBuf> = LazyLock::new(|| compiled("cc tests/support/restrict.c"));
