//! Chooses the addresses of the mappings that a running program makes.
//!
//! A request that is invalid, or fits nowhere, is left as it is, so that the kernel reports the error.

use std::fs;
use std::ops::Range;

use nix::libc;
use nix::sys::ptrace;

use crate::abi::{Address, NULL, page_bytes};
use crate::action::SyscallAction;
use crate::arch::{MAP_32BIT, stack_top};
use crate::ids::Tid;
use crate::namespaces::staging::KernelCall;
use crate::placement::free_ranges::{FreeRanges, huge_page_bytes};
use crate::placement::state::PLACEMENT_STOP;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::WaitStatus;

/// Where Linux puts mappings with `MAP_32BIT`.
const LOW_ADDRESSES: Range<Address> = 1 << 30..1 << 31;

impl Supervisor {
    /// Returns whether a thread has stopped only so that its mapping can be placed.
    pub fn is_placement_stop(&self, status: WaitStatus) -> bool {
        let WaitStatus::PtraceEvent(tid, libc::PTRACE_EVENT_SECCOMP) = status else { return false };
        self.placement.is_some() && ptrace::getevent(tid.as_pid()) == Ok(PLACEMENT_STOP.into())
    }

    /// Places the mapping of a syscall that stops on every host.
    pub fn placing_mapping(&mut self, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        if self.placement.is_none() || ![libc::SYS_mmap, libc::SYS_shmat].contains(&syscall.number()) {
            return action;
        }
        let Some(mut call) = KernelCall::of(tid, syscall, &action) else { return action };
        let placed = self.with_fixed_address(tid, &call.registers);
        call.registers = placed;
        call.at_exit(move |supervisor, result| supervisor.note_mapping_change(tid, &placed, result));
        call.into_action(syscall, action)
    }

    /// Returns the registers with which a syscall leaves the kernel no choice of an address.
    pub fn with_fixed_address(&mut self, tid: Tid, syscall: &Registers) -> Registers {
        let process = self.tasks.process_of(tid);
        let Some(placement) = &mut self.placement else { return *syscall };
        if !process.has_execed() {
            return *syscall;
        }
        if needs_exact_ranges(syscall) {
            placement.invalidate();
        }
        let free = placement.free_ranges(process.virtual_pid, tid);
        let placed = match syscall.number() {
            libc::SYS_mmap => place_mmap(syscall, free, process.mmap_base, stack_top(process.scratch)),
            libc::SYS_mremap => place_mremap(syscall, free, process.mmap_base),
            libc::SYS_shmat => place_shmat(syscall, free, process.mmap_base),
            _ => None,
        };
        placed.unwrap_or(*syscall)
    }

    /// Notes the result of such a syscall.
    pub fn note_mapping_change(&mut self, tid: Tid, syscall: &Registers, result: i64) {
        let process = self.tasks.process_of(tid);
        let Some(placement) = &mut self.placement else { return };
        if !process.has_execed() {
            return;
        }
        let free = placement.free_ranges(process.virtual_pid, tid);
        let [address, length, ..] = syscall.args();
        match (syscall.number(), Address::try_from(result)) {
            (libc::SYS_mmap, Ok(mapped)) => free.occupy(pages_at(mapped, length)),
            (libc::SYS_munmap, Ok(_)) => free.release(pages_at(address, length)),
            _ => placement.invalidate(),
        }
    }
}

/// Returns whether a syscall may concern the heap or the stack, whose growth the cache misses.
fn needs_exact_ranges(syscall: &Registers) -> bool {
    let [hint, _, _, flags, ..] = syscall.args();
    let has_hint = syscall.number() == libc::SYS_mmap && hint != NULL && flags & libc::MAP_FIXED as u64 == 0;
    has_hint || syscall.number() == libc::SYS_mremap
}

fn whole_pages(length: u64) -> u64 {
    length.checked_next_multiple_of(page_bytes()).unwrap_or(u64::MAX)
}

fn pages_at(address: Address, length: u64) -> Range<Address> {
    address..address.saturating_add(whole_pages(length))
}

fn place_mmap(syscall: &Registers, free: &FreeRanges, base: Address, top: Address) -> Option<Registers> {
    let [hint, length, _, flags, _, offset] = syscall.args();
    let has = |flag: i32| flags & flag as u64 != 0;
    let hinted = pages_at(hint / page_bytes() * page_bytes(), length);
    let top = if has(MAP_32BIT) { LOW_ADDRESSES.end } else { top };
    let takes_hint = hint != NULL && hinted.end <= top && free.is_free(hinted);
    if takes_hint || has(libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE) {
        return None;
    }
    let length = whole_pages(length);
    let address = if has(MAP_32BIT) {
        free.lowest(&LOW_ADDRESSES, length)
    } else if !has(libc::MAP_ANONYMOUS) {
        free.highest_aligned(base, length, offset)
    } else if hint == NULL && !has(libc::MAP_SHARED) {
        place_anonymous(free, base, length)
    } else {
        free.highest(base, length)
    };
    // `MAP_SHARED_VALIDATE` rejects the newer flag.
    let validates = has(libc::MAP_SHARED) && has(libc::MAP_PRIVATE);
    let fixed = if validates { libc::MAP_FIXED } else { libc::MAP_FIXED_NOREPLACE };
    Some(syscall.with_arg(0, address?).with_arg(3, flags | fixed as u64))
}

fn place_anonymous(free: &FreeRanges, base: Address, length: u64) -> Option<Address> {
    if length.is_multiple_of(huge_page_bytes()) {
        free.highest_aligned(base, length, 0)
    } else {
        free.highest(base, length)
    }
}

fn place_mremap(syscall: &Registers, free: &FreeRanges, base: Address) -> Option<Registers> {
    let [address, old_length, new_length, flags, ..] = syscall.args();
    let has = |flag: i32| flags & flag as u64 != 0;
    let growth = pages_at(address, old_length).end..pages_at(address, new_length).end;
    let stays = !has(libc::MREMAP_DONTUNMAP) && (growth.is_empty() || free.is_free(growth));
    if stays || !has(libc::MREMAP_MAYMOVE) || has(libc::MREMAP_FIXED) {
        return None;
    }
    let target = place_anonymous(free, base, whole_pages(new_length))?;
    Some(syscall.with_arg(3, flags | libc::MREMAP_FIXED as u64).with_arg(4, target))
}

fn place_shmat(syscall: &Registers, free: &FreeRanges, base: Address) -> Option<Registers> {
    let [id, NULL, ..] = syscall.args() else { return None };
    let table = fs::read_to_string("/proc/sysvipc/shm").ok()?;
    let length = table.lines().find_map(|row| match row.split_whitespace().collect::<Vec<_>>()[..] {
        [_key, listed, _mode, size, ..] if listed.parse() == Ok(id) => size.parse().ok(),
        _ => None,
    })?;
    Some(syscall.with_arg(1, free.highest(base, whole_pages(length))?))
}
