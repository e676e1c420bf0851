//! The random keys and names that the IPC objects of a node have on the host.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::io;
use std::num::NonZeroI32;
use std::path::{Path, PathBuf};

use nix::libc;
use splitbrain_container::{HostIpcKey, RawPath};

use crate::random::host_random;

/// Each key is in `file` before it is handed out, so the guard can remove every object.
pub struct IpcKeys {
    /// The host's key for each syscall number and key of the node.
    host_keys: BTreeMap<(i64, i32), NonZeroI32>,
    /// The node's key for each of the host's.
    node_keys: BTreeMap<i32, i32>,
    /// The host's name for each POSIX message queue.
    queue_names: BTreeMap<Vec<u8>, CString>,
    file: RawPath,
}

impl IpcKeys {
    pub fn new(file: RawPath) -> Self {
        Self { host_keys: BTreeMap::new(), node_keys: BTreeMap::new(), queue_names: BTreeMap::new(), file }
    }

    /// `syscall` is the number of `shmget`, `semget` or `msgget`, each of which has its own keys.
    pub fn on_host(&self, syscall: i64, key: i32) -> Option<NonZeroI32> {
        self.host_keys.get(&(syscall, key)).copied()
    }

    pub fn in_node(&self, host_key: i32) -> Option<i32> {
        self.node_keys.get(&host_key).copied()
    }

    /// Draws the host's key for a new System V object.
    pub fn allocate(&mut self, syscall: i64, key: i32) -> io::Result<NonZeroI32> {
        let host_key = loop {
            let drawn = NonZeroI32::new(i32::from_le_bytes(host_random()?));
            if let Some(unused) = drawn.filter(|drawn| !self.node_keys.contains_key(&drawn.get())) {
                break unused;
            }
        };
        let listed = match syscall {
            libc::SYS_shmget => HostIpcKey::SharedMemory(host_key),
            libc::SYS_semget => HostIpcKey::Semaphores(host_key),
            _ => HostIpcKey::Messages(host_key),
        };
        listed.append_to(&self.file)?;
        self.node_keys.insert(host_key.get(), key);
        if key != libc::IPC_PRIVATE {
            self.host_keys.insert((syscall, key), host_key);
        }
        Ok(host_key)
    }

    /// Returns the host's name for a message queue. It is drawn at the first use.
    pub fn queue_on_host(&mut self, name: Vec<u8>) -> io::Result<CString> {
        if let Some(known) = self.queue_names.get(&name) {
            return Ok(known.clone());
        }
        let digits = const_hex::encode(host_random::<8>()?);
        let host_name = CString::new(format!("splitbrain-{digits}")).expect("it has no NUL");
        HostIpcKey::Queue(host_name.clone()).append_to(&self.file)?;
        self.queue_names.insert(name, host_name.clone());
        Ok(host_name)
    }

    /// Translates the path that `/proc` has for a shared memory segment or a message queue.
    pub fn path_in_node(&self, path: &Path) -> Option<PathBuf> {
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
