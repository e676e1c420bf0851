//! Patches the vDSO, through which a program reads the clock without a syscall.
//!
//! The kernel's functions compute the time from the CPU's counter. Their replacements read virtual time from
//! a [`VdsoData`] in the scratch area. They count the reads, and fall back on the syscall when
//! there are too many, so that the supervisor notices busy-waiting.

use std::mem::offset_of;

use nix::libc;
use object::{Object as _, ObjectSymbol as _};
use splitbrain_sys::syscall_hook::{VDSO_MAX_READS, VDSO_READS};

use crate::abi::{Address, NULL, field_address, plain_structs};
use crate::arch::{CLOCK_GETTIME, GETTIMEOFDAY, PATCHED_BYTES, RETURN_BYTES, VDSO_FUNCTIONS, vdso_prologue};
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::time::{ClockId, MICROSECOND, Nanoseconds, SECOND};

/// Successive reads differ by a nanosecond, so a microsecond has room for this many. Time must then pass.
pub const READS_PER_INSTANT: u64 = 1_000;
const MAX_VDSO_BYTES: usize = 1 << 14;

plain_structs! {
    /// What the replacements read. Their code, and that of the syscall hook, has the offsets of these fields.
    pub struct VdsoData {
        pub monotonic_seconds: u64,
        pub monotonic_nanoseconds: u64,
        pub reads: u64,
        pub max_reads: u64,
        pub node_offset: u64,
        pub realtime_seconds: u64,
        pub realtime_nanoseconds: u64,
        pub realtime_microseconds: u64,
    }
}

const _: () = assert!(offset_of!(VdsoData, reads) == VDSO_READS && offset_of!(VdsoData, max_reads) == VDSO_MAX_READS);

/// Overwrites the functions of the vDSO at `vdso` with ones that read the [`VdsoData`] at `data`.
/// Returns `false`, and changes nothing, if a function of this kernel is too short for that.
pub fn patch_vdso(memory: &AddressSpace, vdso: Address, data: Address) -> bool {
    let image = memory.peek_bytes(vdso, MAX_VDSO_BYTES);
    let Ok(file) = object::File::parse(image.as_slice()) else { return false };
    let mut patches = Vec::new();
    for symbol in file.dynamic_symbols() {
        let Some((_, code)) = VDSO_FUNCTIONS.iter().find(|(name, _)| symbol.name() == Ok(name)) else { continue };
        let code = [&vdso_prologue(data), *code].concat();
        if symbol.size() < code.len() as u64 {
            return false;
        }
        patches.push((vdso + symbol.address(), code));
    }
    for (address, code) in &patches {
        memory.poke_bytes(*address, code);
    }
    true
}

/// If a replacement makes this syscall only because of its count of reads, returns the registers that start it again.
pub fn interrupted_function(memory: &AddressSpace, syscall: &Registers) -> Option<Registers> {
    let code = match syscall.number() {
        libc::SYS_clock_gettime if matches!(syscall.decode(), ClockId(0 | 1 | 4..=11)) => CLOCK_GETTIME,
        libc::SYS_gettimeofday if syscall.decode::<Address>() != NULL => GETTIMEOFDAY,
        _ => return None,
    };
    // The arguments and the address of the data are still loaded.
    let start = syscall.pc().wrapping_sub((code.len() - RETURN_BYTES) as u64);
    let unpatched = &code[..code.len() - PATCHED_BYTES];
    (memory.peek_bytes(start, unpatched.len()) == unpatched)
        .then(|| syscall.returning(0).with_args(syscall.args()).with_pc(start))
}

/// Puts code into the padding at the end of the vDSO's last page, if there is room. Returns its address.
pub fn add_to_vdso(memory: &AddressSpace, vdso: Address, code: &[u8]) -> Option<Address> {
    // The section headers come last in the file. These are `e_shoff`, `e_shentsize` and `e_shnum`.
    let (offset, [size, count]) = (memory.peek::<u64>(vdso + 0x28)?, memory.peek::<[u16; 2]>(vdso + 0x3a)?);
    let end = vdso + offset + u64::from(size) * u64::from(count);
    let has_room = end.next_multiple_of(crate::abi::MIN_PAGE_BYTES) - end >= code.len() as u64;
    has_room.then(|| memory.poke_bytes(end, code)).map(|()| end)
}

/// The time that the vDSO of one process shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VdsoClock {
    pub now: Nanoseconds,
    /// How often the process has read this time, and how often it may without a syscall.
    pub reads: u64,
    pub max_reads: u64,
    /// The count of reads at which `spin/calibration.rs` takes a sample.
    pub next_sample: u64,
    /// Where this node's share of each microsecond starts.
    pub node_offset: Nanoseconds,
    /// `CLOCK_REALTIME` minus `now`.
    pub date_origin: Nanoseconds,
    /// `CLOCK_MONOTONIC` minus `now`.
    pub monotonic_origin: Nanoseconds,
    /// Whether each read is a syscall, because it has a cost.
    pub has_cost: bool,
}

impl VdsoClock {
    /// Returns a clock that will be refreshed before its process runs.
    pub fn stale() -> Self {
        Self { now: Nanoseconds::MAX, ..Self::default() }
    }

    /// Returns the nanoseconds that the latest read adds to `now`, as `CLOCK_GETTIME` computes them.
    /// Successive reads differ, because programs build unique ids from timestamps.
    pub fn extra_nanoseconds(&self) -> Nanoseconds {
        (self.node_offset + self.reads).min(MICROSECOND - 1)
    }

    pub fn store(&self, memory: &AddressSpace, address: Address) {
        let date = self.now.saturating_add(self.date_origin);
        let uptime = self.now.saturating_add(self.monotonic_origin);
        let data = VdsoData {
            monotonic_seconds: uptime / SECOND,
            monotonic_nanoseconds: uptime % SECOND,
            reads: self.reads,
            max_reads: if self.has_cost { 0 } else { self.max_reads.min(self.next_sample) },
            node_offset: self.node_offset,
            realtime_seconds: date / SECOND,
            realtime_nanoseconds: date % SECOND,
            realtime_microseconds: date % SECOND / MICROSECOND,
        };
        memory.poke(address, &data);
    }

    /// Fetches the count of reads, which the vDSO increments.
    pub fn load_reads(&mut self, memory: &AddressSpace, address: Address) {
        self.reads = memory.peek(field_address!(address, VdsoData, reads)).unwrap_or(0);
    }
}
