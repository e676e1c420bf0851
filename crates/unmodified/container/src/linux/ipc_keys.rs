//! The keys under which a node without an IPC namespace has objects on the host.
//!
//! The supervisor appends each key to a file before the object is created. The guard removes the objects when the node
//! has ended, also after a kill of the supervisor or of the master.

use std::ffi::CString;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::num::NonZeroI32;
use std::path::Path;

use serde::{Deserialize, Serialize};
use splitbrain_sys::ipc;

/// A kind of object, and its key on the host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum HostIpcKey {
    /// A System V shared memory segment.
    SharedMemory(NonZeroI32),
    /// A System V semaphore set.
    Semaphores(NonZeroI32),
    /// A System V message queue.
    Messages(NonZeroI32),
    /// A POSIX message queue.
    Queue(CString),
}

impl HostIpcKey {
    /// Adds this key to a list.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn append_to(&self, list: &Path) -> io::Result<()> {
        File::options().append(true).open(list)?.write_all((serde_json::to_string(self)? + "\n").as_bytes())
    }
}

/// Removes all objects in a list that still exist.
pub(super) fn remove_listed_objects(list: File) {
    // This is cleanup after the node has ended, so an unreadable line only leaves objects behind.
    for key in BufReader::new(list).lines().map_while(Result::ok).flat_map(|line| serde_json::from_str(&line)) {
        match key {
            HostIpcKey::SharedMemory(key) => ipc::remove_shared_memory(key),
            HostIpcKey::Semaphores(key) => ipc::remove_semaphores(key),
            HostIpcKey::Messages(key) => ipc::remove_messages(key),
            HostIpcKey::Queue(name) => ipc::remove_queue(&name),
        }
    }
}
