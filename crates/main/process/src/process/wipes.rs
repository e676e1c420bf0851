//! Finds the files outside `{data}` from which a server could recover after a wipe.
//!
//! A supervisor warns only once its server reads such a file. But real time has no supervisor, and a supervisor in a
//! sandbox does not know what earlier incarnations wrote. In these cases, it is enough that the file exists.

use std::fs::Metadata;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use splitbrain_core::base::NodeName;
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_files::files_below;
use splitbrain_os::file_names::{is_cache, is_lock};

use crate::confinement::ScratchDirectory;
use crate::process::Processes;

/// The prefixes of what the JVM and `go run` leave behind when they are killed.
const RUNTIME_LEFTOVERS: [&str; 2] = ["/tmp/hsperfdata_", "/tmp/go-build"];

impl Processes {
    /// Returns the directories of a node in which no supervisor notices that old files are read.
    pub(super) fn unwatched_directories(&self, name: NodeName) -> Vec<ScratchDirectory> {
        match &self.confinement {
            Some(confinement) => confinement.scratch_directories(name),
            None if self.nodes_with_device.contains(&name) => Vec::from_iter(self.private_tmp(name)),
            None => Vec::new(),
        }
    }

    fn private_tmp(&self, name: NodeName) -> Option<ScratchDirectory> {
        let tmp = self.directories.get(&name)?.tmp()?;
        // Without the dot, the path would be a link, which `OwnerAccess` does not follow.
        let on_host = PathBuf::from(format!("/proc/self/fd/{}/.", tmp.as_raw_fd()));
        Some(ScratchDirectory { on_host, in_node: "/tmp", original: None })
    }
}

/// Returns the files that a node has written and that may hold data.
pub(super) fn data_files(directory: &ScratchDirectory) -> Vec<PathBuf> {
    let _access = OwnerAccess::to_directories(&directory.on_host);
    let written = files_below(&directory.on_host, usize::MAX).filter_map(|(path, file)| {
        let relative = path.strip_prefix(&directory.on_host).expect("it was found there");
        let is_input = directory.original.as_ref().is_some_and(|root| is_unchanged_copy(&file, &root.join(relative)));
        (file.len() > 0 && !is_input).then(|| Path::new(directory.in_node).join(relative))
    });
    written.filter(|path| may_hold_data(path)).collect()
}

fn is_unchanged_copy(copy: &Metadata, original: &Path) -> bool {
    let Ok(original) = original.symlink_metadata() else { return false };
    original.len() == copy.len() && original.modified().ok() == copy.modified().ok()
}

/// Logs count, because a name does not tell a write-ahead log from the file of a logger.
fn may_hold_data(path: &Path) -> bool {
    let is_leftover = RUNTIME_LEFTOVERS.iter().any(|prefix| path.to_string_lossy().starts_with(prefix));
    !is_leftover && !is_lock(path) && !is_cache(path)
}
