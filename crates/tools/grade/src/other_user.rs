//! Lets programs reach their directories if they run as another user, and no mount gives them a path of their own.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::{env, io};

use rustix::process::geteuid;
use splitbrain_core::base::{ToolError, shell_word};
use splitbrain_os::temporary::TemporaryDirectory;

use crate::boxes::{BoxRules, SandboxKind};

fn needs_open_paths(rules: &BoxRules) -> bool {
    rules.kind == SandboxKind::Landlock && geteuid().is_root()
}

/// Returns a directory on the way to a path that other users cannot enter.
fn closed_ancestor(path: &Path) -> Option<&Path> {
    path.ancestors().find(|ancestor| ancestor.metadata().is_ok_and(|directory| directory.mode() & 0o001 == 0))
}

/// Refuses a shared directory that programs could not read, which would cost every submission its points.
pub(super) fn check_shared_folders(rules: &BoxRules) -> Result<(), ToolError> {
    match rules.shared.iter().find_map(|folder| closed_ancestor(folder)) {
        Some(closed) if needs_open_paths(rules) => Err(ToolError::usage(format!(
            "--share: submissions run as another user, who cannot enter {0}; allow that with `chmod o+x {0}`",
            shell_word(closed)
        ))),
        _ => Ok(()),
    }
}

/// Returns `$TMPDIR`, unless programs could not reach it.
pub(super) fn temporary_parent(rules: &BoxRules) -> PathBuf {
    let chosen = env::temp_dir();
    let is_closed = chosen.canonicalize().is_ok_and(|path| closed_ancestor(&path).is_some());
    if is_closed && needs_open_paths(rules) { "/tmp".into() } else { chosen }
}

/// Creates a temporary directory through which programs can pass, whatever the umask is.
pub(super) fn create_temporary(parent: &Path, rules: &BoxRules) -> io::Result<TemporaryDirectory> {
    let directory = TemporaryDirectory::new_in(parent)?;
    let mode = if needs_open_paths(rules) { 0o711 } else { 0o700 };
    if rules.kind == SandboxKind::Landlock {
        fs::set_permissions(directory.path(), Permissions::from_mode(mode))?;
    }
    Ok(directory)
}
