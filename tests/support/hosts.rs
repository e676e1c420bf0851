//! Imitates hosts that refuse some syscalls.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// The launcher `restrict HOST COMMAND...`, which is built from `restrict.c`. A test that uses it needs `cc`.
pub static RESTRICT: LazyLock<PathBuf> = LazyLock::new(|| {
    let launcher = Path::new(env!("CARGO_TARGET_TMPDIR")).join("restrict");
    // Under nextest, several processes build it at once.
    let unfinished = launcher.with_extension(std::process::id().to_string());
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/restrict.c");
    assert!(Command::new("cc").arg(source).arg("-o").arg(&unfinished).status().unwrap().success());
    std::fs::rename(unfinished, &launcher).unwrap();
    launcher
});
