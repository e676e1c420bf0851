//! What the supervisor remembers in place of the kernel's namespaces.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::num::NonZeroI32;
use std::path::{Path, PathBuf};

use splitbrain_container::{EmulatedMounts, RawPath};

use crate::ids::Pid;
use crate::namespaces::path_map::{PathMap, ResolvedPath};

/// The emulated namespaces of a node.
pub struct EmulatedNamespaces {
    pub paths: PathMap,
    /// The paths that the handler of the current syscall has looked up.
    pub path_arguments: Vec<PathArgument>,
    /// The symlinks through which the last of them has led, as paths of the host.
    pub followed_links: Vec<PathBuf>,
    /// The path that a process has passed to `execve`, until its new program has the name that follows from it.
    pub executed_paths: BTreeMap<Pid, Vec<u8>>,
    /// The paths to which programs have bound Unix sockets, by those that the kernel has got.
    pub socket_names: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The host's key for each syscall number and key of the node.
    pub host_keys: BTreeMap<(i64, i32), NonZeroI32>,
    /// The node's key for each of the host's.
    pub node_keys: BTreeMap<i32, i32>,
    /// The host's name for each POSIX message queue.
    pub queue_names: BTreeMap<Vec<u8>, CString>,
    pub ipc_key_file: RawPath,
}

/// A path among the arguments of a syscall.
pub struct PathArgument {
    pub index: usize,
    pub given: Vec<u8>,
    pub resolved: ResolvedPath,
}

impl EmulatedNamespaces {
    pub fn new(mounts: &EmulatedMounts) -> Self {
        Self {
            paths: PathMap::new(&mounts.table),
            path_arguments: Vec::new(),
            followed_links: Vec::new(),
            executed_paths: BTreeMap::new(),
            socket_names: BTreeMap::new(),
            host_keys: BTreeMap::new(),
            node_keys: BTreeMap::new(),
            queue_names: BTreeMap::new(),
            ipc_key_file: mounts.ipc_keys.clone(),
        }
    }

    /// Translates the path that `/proc` has for a shared memory segment or a message queue.
    pub fn ipc_path_in_node(&self, path: &Path) -> Option<PathBuf> {
        let text = path.to_str()?.strip_prefix('/')?;
        let (name, remark) = text.split_at(text.find(' ').unwrap_or(text.len()));
        let shown = match name.strip_prefix("SYSV") {
            Some(key) => format!("SYSV{:08x}", self.node_keys.get(&u32::from_str_radix(key, 16).ok()?.cast_signed())?),
            None => {
                let (given, _) = self.queue_names.iter().find(|(_, on_host)| on_host.as_bytes() == name.as_bytes())?;
                String::from_utf8_lossy(given).into_owned()
            }
        };
        Some(format!("/{shown}{remark}").into())
    }
}
