//! The user of a node whose script names one. A user namespace, or `namespaces/user.rs`, gives programs its ids.

use std::env;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::libc;
use splitbrain_container::{NodeUser, PRIVATE_DIRECTORIES};
use splitbrain_disk::HostInode;

use crate::machine::paths::{HostPath, LastLink};
use crate::state::Supervisor;

impl Supervisor {
    pub fn user(&self) -> Option<NodeUser<'_>> {
        self.options.user.as_deref().map(|name| NodeUser { name })
    }

    /// Returns whether the script has named root. A uid of 0 that comes from the master does not count.
    pub fn is_root(&self) -> bool {
        self.initial_uid() == Some(0)
    }

    /// Returns the uid with which programs start, unless it is the master's.
    pub fn initial_uid(&self) -> Option<u32> {
        self.credentials.as_ref().map(|it| it.user.real).or_else(|| Some(self.user()?.id()))
    }

    /// Returns the uid and gid of a file of the host. A named user owns every file: the kernel would report
    /// which ones belong to whoever runs the master.
    pub fn owner_of(&self, file: &Metadata) -> [u32; 2] {
        self.user().map_or([file.uid(), file.gid()], |user| [user.id(); 2])
    }

    /// Returns whether `access` denies a named user to write to a file, whatever the kernel says. Only root may
    /// write to installed files, and the JVM and Erlang ask about each one that they load.
    pub fn appears_read_only(&self, path: &HostPath) -> bool {
        let Some(file) = self.user().and_then(|_| path.metadata().ok()) else { return false };
        if file.mode() & libc::S_IWOTH != 0 || self.inodes.was_created(HostInode::of(&file)) {
            return false;
        }
        let in_node = |path: &Path| Some(self.path_in_node(fs::canonicalize(path).ok()?));
        let start = self.network().config().working_directory.as_ref();
        let start = start.and_then(|path| in_node(&self.path_on_host(path, LastLink::Follow)));
        let fixed = PRIVATE_DIRECTORIES.into_iter().chain(["/dev"]).map(Into::into);
        let mut own = fixed.chain(env::current_dir()).chain(start);
        in_node(&path.for_supervisor).is_some_and(|path| !own.any(|directory| path.starts_with(directory)))
    }
}
