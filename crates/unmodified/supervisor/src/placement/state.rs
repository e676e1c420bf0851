//! What the supervisor remembers while it places mappings.

use nix::libc;
use splitbrain_os::platform::platform;

use crate::ids::{Tid, VirtualPid};
use crate::maps::mappings_in;
use crate::placement::free_ranges::FreeRanges;

/// The syscalls that change an address space, and that the filter would otherwise let pass, at least with some arguments.
pub const MAPPING_SYSCALLS: [i64; 4] = [libc::SYS_mmap, libc::SYS_munmap, libc::SYS_mremap, libc::SYS_shmdt];
/// The `SECCOMP_RET_DATA` of their additional stops.
pub const PLACEMENT_STOP: u32 = 0x706c;

/// The state of a node whose mappings the supervisor places.
pub struct MappingPlacement {
    /// Only the last process is cached, because another one may share its address space.
    cached: Option<(VirtualPid, FreeRanges)>,
}

impl MappingPlacement {
    /// Returns `None` if the kernel's addresses are fixed already, or cannot be changed.
    pub fn if_needed() -> Option<Self> {
        (platform().has_random_addresses() && platform().can_place_mappings()).then_some(Self { cached: None })
    }

    /// Returns the free addresses of a process, to which the thread belongs.
    pub(super) fn free_ranges(&mut self, process: VirtualPid, tid: Tid) -> &mut FreeRanges {
        self.cached.take_if(|(cached, _)| *cached != process);
        let (_, free) = self.cached.get_or_insert_with(|| {
            let mappings = mappings_in(tid.as_pid(), &(0..u64::MAX));
            (process, FreeRanges::around(mappings.into_iter().map(|mapping| mapping.addresses)))
        });
        free
    }

    /// Makes the next lookup ask the kernel.
    pub(super) fn invalidate(&mut self) {
        self.cached = None;
    }
}
