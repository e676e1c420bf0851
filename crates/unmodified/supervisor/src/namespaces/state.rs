//! What the supervisor remembers in place of the kernel's namespaces.

use std::collections::BTreeMap;
use std::path::PathBuf;

use splitbrain_container::EmulatedMounts;

use crate::ids::Pid;
use crate::machine::path_walk::ResolvedPath;
use crate::namespaces::ipc_keys::IpcKeys;
use crate::namespaces::path_map::PathMap;

/// The emulated user and IPC namespaces of a node.
pub struct EmulatedNamespaces {
    pub ipc_keys: IpcKeys,
}

/// The emulated mounts of a node, and what it takes to hide them.
#[derive(Default)]
pub struct PathRedirection {
    pub paths: PathMap,
    /// The paths that the handler of the current syscall has looked up.
    pub path_arguments: Vec<PathArgument>,
    /// The symlinks through which the last of them has led, as paths of the host.
    pub followed_links: Vec<PathBuf>,
    /// The path that a process has passed to `execve`, until its new program has the name that follows from it.
    pub executed_paths: BTreeMap<Pid, Vec<u8>>,
    /// The paths to which programs have bound Unix sockets, by those that the kernel has got.
    pub socket_names: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// A path among the arguments of a syscall.
pub struct PathArgument {
    pub index: usize,
    pub given: Vec<u8>,
    pub resolved: ResolvedPath,
}

impl EmulatedNamespaces {
    pub fn new(mounts: &EmulatedMounts) -> Self {
        Self { ipc_keys: IpcKeys::new(mounts.ipc_keys.clone()) }
    }
}
