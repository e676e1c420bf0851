//! Finds the `syscall` instructions whose stops the hook could often save, and leads them through it.
//!
//! The shared memory lies where the kernel would put nothing else, so the program's addresses stay the same. If any
//! step fails, the program just keeps its stops.

use std::cell::RefCell;
use std::fs;
use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use splitbrain_sys::SharedMemory;
use splitbrain_sys::syscall_hook::{CODE_BYTES, TOTAL_BYTES};

use crate::abi::Address;
use crate::arch::{SEARCHED_BYTES, Trampoline};
use crate::ids::{Fd, Tid};
use crate::injection::Injection;
use crate::maps::{HIDDEN_FILE, Mapping, mappings_in};
use crate::memory::AddressSpace;
use crate::process::Process;
use crate::syscall_buffer::state::{Patches, ReplacedCode, SyscallBuffer};
use crate::tasks::Tasks;

/// A patch costs about as much as so many stops.
const STOPS_BEFORE_PATCH: u64 = 48;
/// How far a site may be from the shared memory, so that all jumps have 32 bits.
const MAX_DISTANCE: u64 = 1 << 30;
/// The gap that Linux leaves between the stack and the other mappings, with and without randomization.
const STACK_GAPS: Range<u64> = 1 << 26..1 << 45;

impl Patches {
    /// Counts a call that a patch of `site` would save. Returns whether to try that patch now.
    pub(super) fn count_call(&mut self, site: Address) -> bool {
        let calls = self.calls.entry(site).or_default();
        *calls += 1;
        *calls == STOPS_BEFORE_PATCH
    }

    pub(super) fn has_buffer(&self) -> bool {
        self.buffer.is_some()
    }

    pub(super) fn set_buffer(&mut self, buffer: SyscallBuffer) {
        self.buffer = Some(Rc::new(RefCell::new(buffer)));
    }
}

impl Process {
    /// Restores the code that patches have replaced. Frequent sites get new ones later.
    pub fn remove_patches(&mut self) {
        self.patches.calls.clear();
        for ReplacedCode { start, bytes } in std::mem::take(&mut self.patches.replaced) {
            self.memory.poke_bytes(start, &bytes);
        }
    }
}

/// A syscall instruction that can be patched now.
pub(super) struct PlannedPatch {
    site: Address,
    trampoline: Trampoline,
    /// All mappings of the process.
    mappings: Vec<Mapping>,
}

impl PlannedPatch {
    /// Looks for instructions around `site` that a jump can replace.
    pub fn find(tasks: &Tasks, tid: Tid, site: Address) -> Option<Self> {
        let process = tasks.process_of(tid);
        let mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
        // Only read-only code from a file or from the kernel can be expected to stay as it is.
        let is_fixed = |it: &&Mapping| it.access == "r-xp" && (it.inode != 0 || it.path.as_deref() == Some("[vdso]"));
        let text = mappings.iter().find(|it| it.addresses.contains(&site)).filter(is_fixed)?;
        let start = site.saturating_sub(SEARCHED_BYTES).max(text.addresses.start);
        let end = (site + SEARCHED_BYTES).min(text.addresses.end);
        let code = process.memory.peek_bytes(start, (end - start) as usize);
        let trampoline = Trampoline::find(&code, start, site)?;
        // A blocked thread must not continue in the middle of the jump.
        let is_inside = |tid: &Tid| tasks.wait(*tid).is_some_and(|wait| trampoline.splits(wait.syscall.pc()));
        if process.threads.iter().any(is_inside) {
            return None;
        }
        Some(Self { site, trampoline, mappings })
    }

    /// Returns a free address near the site: just above the libraries, or just below the executable. Linux allocates
    /// downwards from the former.
    pub fn address_for_buffer(&self, tid: Tid) -> Option<Address> {
        let stack_index = self.mappings.iter().position(|it| it.path.as_deref() == Some("[stack]"))?;
        let above_libraries = self.mappings[..stack_index].last()?.addresses.end;
        let stack_gap = self.mappings[stack_index].addresses.start - above_libraries;
        // An undumpable process hides this link, and keeps its stops.
        let executable = fs::read_link(format!("/proc/{tid}/exe")).ok()?;
        let is_near = |address: Address| address.abs_diff(self.site) < MAX_DISTANCE;
        if STACK_GAPS.contains(&stack_gap) && is_near(above_libraries) {
            return Some(above_libraries);
        }
        let first = self.mappings.iter().find(|it| it.path.as_deref() == executable.to_str())?;
        let below_executable = first.addresses.start.checked_sub(TOTAL_BYTES as u64)?;
        is_near(below_executable).then_some(below_executable)
    }

    /// Writes the trampoline into the buffer, and a jump to it into the program. Returns `None` if the buffer is full or
    /// too far away.
    pub fn apply(&self, process: &Process) -> Option<ReplacedCode> {
        let mut buffer = process.patches.buffer.as_ref()?.borrow_mut();
        let address = buffer.next_code();
        let code = self.trampoline.code_at(address, buffer.address)?;
        let jump = self.trampoline.jump_to(address)?;
        if !buffer.add_code(&code) {
            return None;
        }
        let start = self.trampoline.start();
        let bytes = process.memory.peek_bytes(start, jump.len());
        process.memory.poke_bytes(start, &jump);
        Some(ReplacedCode { start, bytes })
    }
}

/// Makes a stopped thread create the shared memory, and map it at `address`. `inject` takes over that thread, and
/// `dup_fd` duplicates one of its fds. Errors are dropped, because the program also runs without a buffer.
pub(super) fn map_buffer<'a>(
    space: &AddressSpace,
    scratch: Address,
    address: Address,
    inject: impl Fn() -> Result<Injection<'a>, Errno>,
    dup_fd: impl FnOnce(Fd) -> Option<OwnedFd>,
) -> Option<SyscallBuffer> {
    // Exceeding this limit would kill the supervisor.
    if getrlimit(Resource::Fsize).current.is_some_and(|limit| limit < TOTAL_BYTES as u64) {
        return None;
    }
    // The file's name has to be in the program's memory, which must afterwards be as without a buffer.
    let overwritten = space.peek_bytes(scratch, HIDDEN_FILE.len() + 1);
    space.poke_bytes(scratch, format!("{HIDDEN_FILE}\0").as_bytes());
    let flags = (libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING).into();
    let fd = inject().and_then(|mut thread| thread.syscall(libc::SYS_memfd_create, &[scratch, flags]));
    space.poke_bytes(scratch, &overwritten);
    let fd = fd.ok()?;

    let memory = dup_fd(Fd::from_arg(fd)).and_then(|dup| SharedMemory::map(dup.as_fd(), TOTAL_BYTES).ok());
    let mut thread = inject().ok()?;
    let is_mapped = memory.is_some() && map_in_program(&mut thread, fd, address);
    // The program must not keep the fd, even after a failure.
    thread.syscall(libc::SYS_close, &[fd]).ok()?;
    let buffer = SyscallBuffer::new(memory?, address);
    is_mapped.then_some(buffer)
}

/// Maps the buffer's code as executable, and its data as writable. Returns whether both have succeeded.
fn map_in_program(thread: &mut Injection<'_>, fd: u64, address: Address) -> bool {
    let mut map = |offset: usize, end: usize, access: i32| {
        let start = address + offset as u64;
        let length = (end - offset) as u64;
        let protection = (libc::PROT_READ | access) as u64;
        let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        thread.syscall(libc::SYS_mmap, &[start, length, protection, flags, fd, offset as u64]) == Ok(start)
    };
    map(0, CODE_BYTES, libc::PROT_EXEC) && map(CODE_BYTES, TOTAL_BYTES, libc::PROT_WRITE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_site_is_patched_once_after_enough_stops() {
        let mut patches = Patches::default();
        for site in [0x1000, 0x2000] {
            let attempts: Vec<_> = (1..=3 * STOPS_BEFORE_PATCH).filter(|_| patches.count_call(site)).collect();
            assert_eq!(attempts, [STOPS_BEFORE_PATCH]);
        }
    }
}
