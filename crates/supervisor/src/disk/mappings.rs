//! Shared mappings of files in the data directory.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_disk::{HostInode, SyncTarget};

use crate::disk::UNNAMED;
use crate::disk::syncs::SyncEnd;
use crate::process::{Mapping, shared_mappings_in};
use crate::state::Supervisor;

/// `munmap` does not stop. After this many mappings, the supervisor checks which files are still mapped.
const MAPPINGS_PER_CHECK: u64 = 256;

impl Supervisor {
    /// Notes that the program can store into a file through a mapping.
    pub fn map_on_disk(&mut self, file: &Path) {
        let Some((name, disk)) = self.disk.as_mut().and_then(|disk| Some((disk.name_at(file)?, disk))) else { return };
        if !name.ends_with(UNNAMED) && fs::metadata(file).is_ok_and(|file| file.nlink() == 0) {
            return;
        }
        disk.mappings += 1;
        if disk.mappings.is_multiple_of(MAPPINGS_PER_CHECK) {
            let mappings = self
                .tasks
                .processes()
                .filter_map(|(_, process)| process.threads.first())
                .flat_map(|tid| shared_mappings_in(tid.as_pid(), 0..u64::MAX));
            let mapped: BTreeSet<_> = mappings.filter_map(|mapping| mapping.inode_number()).collect();
            disk.log.forget_mappings(|HostInode(_, number)| mapped.contains(&number));
        }
        disk.log.note_mapping(file, &name);
    }

    /// Syncs the file of a mapping. Its name may be gone, and the device that the kernel lists may not be that of `stat`.
    pub fn sync_mapping(&mut self, mapping: &Mapping) -> SyncEnd {
        let file = self.disk.as_ref().and_then(|disk| {
            let path = Path::new(mapping.path.as_ref()?);
            let name = disk.name_of_real(path)?;
            let by_number = || Some(HostInode(fs::metadata(&disk.root).ok()?.dev(), mapping.inode_number()?));
            Some((fs::metadata(path).ok().map(|file| HostInode::of(&file)).or_else(by_number)?, name))
        });
        file.map(|(inode, name)| self.sync_disk(SyncTarget::File(inode), &name)).unwrap_or_default()
    }
}
