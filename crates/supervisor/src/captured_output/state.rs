//! Which files are captured output, and which paths lead to them.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use nix::libc;
use splitbrain_disk::HostInode;

use crate::ids::{Fd, Tid};
use crate::namespaces::path_map::{LastLink, PathMap};

/// A process that is not dumpable hides its files. These fds are then taken for what they were at its start.
pub(super) const STREAMS: [Fd; 2] = [Fd(libc::STDOUT_FILENO), Fd(libc::STDERR_FILENO)];

/// The files from which the master reads the output of a node.
pub struct CapturedOutput {
    pub(super) log: Option<HostInode>,
    pub(super) of_commands: BTreeSet<HostInode>,
}

impl CapturedOutput {
    /// Takes the supervisor's own stderr for the log.
    pub fn of_this_process() -> Self {
        let log = fs::metadata("/proc/self/fd/2").ok().filter(Metadata::is_file);
        Self { log: log.as_ref().map(HostInode::of), of_commands: BTreeSet::new() }
    }

    pub fn add_command_output(&mut self, file: HostInode) {
        self.of_commands.insert(file);
    }

    pub fn contains(&self, file: HostInode) -> bool {
        self.log == Some(file) || self.of_commands.contains(&file)
    }

    /// Returns whether a path leads a thread to captured output.
    pub fn is_at(&self, tid: Tid, path: &Path) -> bool {
        let path = as_seen_by(tid, path);
        match fs::metadata(&path) {
            Ok(file) => self.contains(HostInode::of(&file)),
            Err(error) => {
                let is_stream =
                    path.starts_with("/proc") && STREAMS.iter().any(|fd| path.ends_with(format!("fd/{fd}")));
                is_stream && error.kind() == ErrorKind::PermissionDenied
            }
        }
    }
}

/// Follows the symbolic links in a path, because `/proc/self` in their targets would mean the supervisor.
fn as_seen_by(tid: Tid, path: &Path) -> PathBuf {
    let bytes = path.as_os_str().as_encoded_bytes();
    let resolved = PathMap::new(&[]).resolve(tid, PathBuf::new(), bytes, LastLink::Follow).on_host;
    match resolved.strip_prefix("/proc/self").or_else(|_| resolved.strip_prefix("/proc/thread-self")) {
        Ok(inside) => Path::new("/proc").join(tid.to_string()).join(inside),
        Err(_) => resolved,
    }
}
