//! Imitates hosts that refuse some syscalls.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::support::binary::launcher_in;

/// Returns the command for `master` on an imitated host.
pub fn master_on(host: &str, directory: &Path) -> Command {
    let mut command = launcher_in(&*RESTRICT, directory);
    command.args([host, env!("CARGO_BIN_EXE_master")]);
    command
}

/// The launcher `restrict HOST COMMAND...`, which is built from `restrict.c`. A test that uses it needs `cc`, and
/// `ptrace` for Linux.
pub static RESTRICT: LazyLock<PathBuf> = LazyLock::new(|| {
    let launcher = Path::new(env!("CARGO_TARGET_TMPDIR")).join("restrict");
    // Under nextest, several processes build it at once.
    let unfinished = launcher.with_extension(std::process::id().to_string());
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/restrict.c");
    assert!(Command::new("cc").arg(source).arg("-o").arg(&unfinished).status().unwrap().success());
    std::fs::rename(unfinished, &launcher).unwrap();
    launcher
});
