//! Shared mappings of files in the data directory.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_disk::{HostInode, SyncTarget};

use crate::abi::Address;
use crate::disk::UNNAMED;
use crate::disk::syncs::SyncEnd;
use crate::ids::Tid;
use crate::maps::{Mapping, shared_mappings_in};
use crate::state::Supervisor;
use crate::tasks::Tasks;

/// `munmap` does not stop. After this many mappings, the supervisor checks which files are still mapped.
const MAPPINGS_PER_CHECK: u64 = 256;

/// Returns a test for whether any process has a shared mapping of a file. It asks the kernel at its first use.
pub fn is_mapped_by(tasks: &Tasks) -> impl Fn(HostInode) -> bool {
    let numbers = LazyCell::new(|| {
        let threads = tasks.processes().filter_map(|(_, process)| process.threads.first());
        let mappings = threads.flat_map(|tid| shared_mappings_in(tid.as_pid(), 0..u64::MAX));
        mappings.map(|mapping| mapping.inode).collect::<BTreeSet<_>>()
    });
    move |file| numbers.contains(&file.inode)
}

impl Supervisor {
    /// Notes that the program can store into a file through a mapping.
    pub fn map_on_disk(&mut self, tid: Tid, file: &Path) {
        self.note_outside_mapping(tid, file);
        let Some((name, disk)) = self.disk.as_mut().and_then(|disk| Some((disk.name_at(file)?, disk))) else { return };
        if !name.ends_with(UNNAMED) && fs::metadata(file).is_ok_and(|file| file.nlink() == 0) {
            return;
        }
        disk.mappings += 1;
        if disk.mappings.is_multiple_of(MAPPINGS_PER_CHECK) {
            disk.log.forget_mappings(is_mapped_by(&self.tasks));
        }
        disk.log.note_mapping(file, &name);
    }

    /// Syncs a mapping up to an address.
    pub fn sync_mapping(&mut self, mapping: &Mapping, until: Address) -> SyncEnd {
        // The name of the file may be gone, and the device that the kernel lists may not be that of `stat`.
        let file = self.disk.as_ref().and_then(|disk| {
            let path = Path::new(mapping.path.as_ref()?);
            let name = disk.name_of_real(path)?;
            let by_number = || Some(HostInode { device: fs::metadata(&disk.root).ok()?.dev(), inode: mapping.inode });
            Some((fs::metadata(path).ok().map(|file| HostInode::of(&file)).or_else(by_number)?, name))
        });
        let Some((file, name)) = file else { return SyncEnd::default() };
        let end = mapping.offset + (until.min(mapping.addresses.end) - mapping.addresses.start);
        self.sync_disk(SyncTarget::MappedRange { file, start: mapping.offset, end }, &name)
    }
}
