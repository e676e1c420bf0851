//! Shared mappings of files in the data directory.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_disk::{HostInode, SyncTarget};

use crate::abi::Address;
use crate::disk::{Disk, UNNAMED};
use crate::maps::{Mapping, shared_mappings_in};
use crate::tasks::Tasks;

/// `munmap` does not stop. After this many mappings, the supervisor checks which files are still mapped.
const MAPPINGS_PER_CHECK: u64 = 256;

/// Returns a test for whether any process has a shared mapping of a file. It asks the kernel at its first use.
pub fn is_mapped_by(tasks: &Tasks) -> impl Fn(HostInode) -> bool {
    let inodes = LazyCell::new(|| {
        let threads = tasks.processes().filter_map(|(_, process)| process.threads.first());
        let mappings = threads.flat_map(|tid| shared_mappings_in(tid.as_pid(), 0..u64::MAX));
        mappings.map(|mapping| mapping.inode).collect::<BTreeSet<_>>()
    });
    move |file| inodes.contains(&file.inode)
}

impl Disk {
    /// Notes that the program can store into a file through a mapping.
    pub(super) fn note_mapping(&mut self, tasks: &Tasks, file: &Path) {
        let Some(name) = self.name_at(file) else { return };
        // Of the files without a name, only one from `O_TMPFILE` can still get one, and so survive a crash.
        if !name.ends_with(UNNAMED) && fs::metadata(file).is_ok_and(|file| file.nlink() == 0) {
            return;
        }
        self.mappings += 1;
        if self.mappings.is_multiple_of(MAPPINGS_PER_CHECK) {
            self.log.forget_mappings(is_mapped_by(tasks));
        }
        self.log.note_mapping(file, &name);
    }

    /// Returns what an `msync` up to an address covers, and the name of the file; `None` if that is not on this disk.
    pub(super) fn mapped_range(&self, mapping: &Mapping, until: Address) -> Option<(SyncTarget, String)> {
        let path = Path::new(mapping.path.as_ref()?);
        let name = self.name_of_real(path)?;
        let file = if let Ok(file) = fs::metadata(path) {
            HostInode::of(&file)
        } else {
            // The name is gone, and the device that the kernel lists for a mapping may not be that of `stat`.
            let device = fs::metadata(&self.root).ok()?.dev();
            HostInode { device, inode: mapping.inode }
        };
        let length = until.min(mapping.addresses.end) - mapping.addresses.start;
        let range = SyncTarget::MappedRange { file, start: mapping.offset, end: mapping.offset + length };
        Some((range, name))
    }
}
