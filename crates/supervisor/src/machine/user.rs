//! The user of a node whose script names one. A user namespace gives programs its ids.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;

use splitbrain_container::NodeUser;

use crate::state::Supervisor;

impl Supervisor {
    pub fn user(&self) -> Option<&NodeUser> {
        self.network.as_ref()?.config.user.as_ref()
    }

    /// Returns the uid and gid of a file of the host. A named user owns every file: the kernel would report
    /// which ones belong to whoever runs the master.
    pub fn owner_of(&self, file: &Metadata) -> [u32; 2] {
        self.user().map_or([file.uid(), file.gid()], |user| [user.id(); 2])
    }
}
