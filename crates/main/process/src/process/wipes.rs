//! Finds the files outside `{data}` from which a server could recover after a wipe.
//!
//! A supervisor warns only once its server reads such a file. But there is none in real time, and one in a sandbox does
//! not know what earlier incarnations wrote. In these cases, it is enough that the file exists.

use std::fs::{self, Metadata};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use splitbrain_core::base::NodeName;
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_files::files_below;
use splitbrain_os::file_names::{is_cache, is_lock};

use crate::confinement::ScratchDirectory;
use crate::process::Processes;

/// A killed JVM leaves its performance counters in a directory with this prefix.
const JVM_COUNTERS: &str = "/tmp/hsperfdata_";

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
        // With the dot, the path is not that of a link.
        let on_host = PathBuf::from(format!("/proc/self/fd/{}/.", tmp.as_raw_fd()));
        let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        // A run in `/tmp` itself shares that with the host.
        let is_private = identity(&on_host) != identity("/tmp".as_ref());
        is_private.then_some(ScratchDirectory { on_host, in_node: "/tmp", original: None })
    }
}

/// Returns the node's path of the first file, by name, that it has written and that may hold data.
pub(super) fn first_data_file(directory: &ScratchDirectory) -> Option<PathBuf> {
    let _access = OwnerAccess::to_directories(&directory.on_host);
    let written = files_below(&directory.on_host, usize::MAX).filter_map(|(path, file)| {
        let relative = path.strip_prefix(&directory.on_host).expect("it was found there");
        let is_input = directory.original.as_ref().is_some_and(|root| is_unchanged_copy(&file, &root.join(relative)));
        (file.len() > 0 && !is_input).then(|| Path::new(directory.in_node).join(relative))
    });
    written.filter(|path| may_hold_data(path)).min()
}

fn is_unchanged_copy(copy: &Metadata, original: &Path) -> bool {
    let Ok(original) = original.symlink_metadata() else { return false };
    original.len() == copy.len() && original.modified().ok() == copy.modified().ok()
}

/// Logs count, because a name does not tell a write-ahead log from the file of a logger.
fn may_hold_data(path: &Path) -> bool {
    !is_lock(path) && !is_cache(path) && !path.to_string_lossy().starts_with(JVM_COUNTERS)
}
