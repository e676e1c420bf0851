//! Finds the `syscall` instructions that often read or write a TCP socket, and leads them through the hook.
//!
//! The shared memory lies where the kernel would put nothing else, so the program's addresses stay the same. If any
//! step fails, the program just keeps its stops.

use std::cell::RefCell;
use std::fs;
use std::os::fd::AsFd as _;
use std::rc::Rc;

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_sys::SharedMemory;
use splitbrain_sys::syscall_hook::{CODE_BYTES, TOTAL_BYTES};
use splitbrain_tcpip::SocketProtocol;

use crate::abi::Address;
use crate::arch::{SEARCHED_BYTES, Trampoline};
use crate::ids::{Fd, Tid};
use crate::maps::{HIDDEN_FILE, Mapping, mappings_in};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscall_buffer::state::SyscallBuffer;

/// A patch costs about as much as so many stops.
const STOPS_BEFORE_PATCH: u64 = 48;
/// How far a site may be from the shared memory, so that all jumps have 32 bits.
const MAX_DISTANCE: u64 = 1 << 30;
/// The gap that Linux leaves between the stack and the other mappings, with and without randomization.
const STACK_GAPS: std::ops::Range<u64> = 1 << 26..1 << 45;

impl Supervisor {
    /// Notes the result of a syscall at whose entry a thread is stopped, so that the next one may need no stop.
    pub fn note_bufferable(&mut self, tid: Tid, syscall: &Registers, result: i64) {
        let is_empty = result == failure(Errno::AGAIN);
        let is_known =
            [libc::SYS_read, libc::SYS_write, libc::SYS_recvfrom, libc::SYS_sendto].contains(&syscall.number());
        // These tools observe every syscall.
        let is_observed = self.debugger.is_some() || self.syscall_log.is_some() || self.stalls.is_some();
        if !(is_known && (result > 0 || is_empty)) || is_observed || !self.buffering.is_enabled {
            return;
        }
        let Some(file) = self.tasks.process_of(tid).descriptors.get(syscall.fd()) else { return };
        let Some(socket) = file.ip_socket() else { return };
        if self.network().stack.transport(socket) != SocketProtocol::Tcp {
            return;
        }
        let site = syscall.syscall_address();
        let stops = self.tasks.process_of_mut(tid).patches.stops.entry(site).or_default();
        *stops += 1;
        if *stops == STOPS_BEFORE_PATCH {
            let outcome = if self.patch(tid, site).is_some() { "is patched" } else { "cannot be patched" };
            log::debug!(target: SCHEDULER, "the syscall of thread {} at {site:#x} {outcome}", self.tasks.log_id(tid));
        }
        if let Some(buffer) = self.tasks.process_of(tid).patches.buffer.clone() {
            // A relative that shares the buffer must not use this slot.
            self.buffering.last_process.take_if(|last| *last != self.tasks[tid].pid);
            let is_nonblocking = is_empty && file.flags(tid).contains(OFlags::NONBLOCK);
            buffer.borrow_mut().add_socket(&file, socket, is_nonblocking, &mut self.network_mut().stack);
        }
    }

    fn patch(&mut self, tid: Tid, site: Address) -> Option<()> {
        // A thread that was taken out of a loop may be in the middle of the replaced instructions.
        if self.tasks.process_of(tid).spin.was_preempted() || self.spin.has_known_loops() {
            return None;
        }
        let mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
        let text = mappings.iter().find(|it| it.addresses.contains(&site) && it.access == "r-xp" && it.inode != 0)?;
        let start = site.saturating_sub(SEARCHED_BYTES).max(text.addresses.start);
        let length = (site + SEARCHED_BYTES).min(text.addresses.end) - start;
        let code = self.tasks.process_of(tid).memory.peek_bytes(start, length as usize);
        let trampoline = Trampoline::find(&code, start, site)?;
        let is_inside = |tid: &Tid| self.tasks.wait(*tid).is_some_and(|it| trampoline.splits(it.syscall.pc()));
        if self.tasks.process_of(tid).threads.iter().any(is_inside) {
            return None;
        }
        if self.tasks.process_of(tid).patches.buffer.is_none() {
            let buffer = self.map_buffer(tid, free_address_near(tid, &mappings, site)?)?;
            self.tasks.process_of_mut(tid).patches.buffer = Some(Rc::new(RefCell::new(buffer)));
        }
        let process = self.tasks.process_of(tid);
        let mut buffer = process.patches.buffer.as_ref()?.borrow_mut();
        let address = buffer.next_code();
        let (code, jump) = (trampoline.code_at(address, buffer.address)?, trampoline.jump_to(address)?);
        buffer.add_code(&code).then(|| process.memory.poke_bytes(trampoline.start(), &jump))
    }

    fn map_buffer(&self, tid: Tid, address: Address) -> Option<SyscallBuffer> {
        // Exceeding this limit would kill the supervisor.
        if getrlimit(Resource::Fsize).current.is_some_and(|limit| limit < TOTAL_BYTES as u64) {
            return None;
        }
        let (space, name) = (&self.tasks.process_of(tid).memory, self.scratch(tid));
        let overwritten = space.peek_bytes(name, HIDDEN_FILE.len() + 1);
        space.poke_bytes(name, format!("{HIDDEN_FILE}\0").as_bytes());
        let flags = (libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING).into();
        let fd = self.inject(tid).and_then(|mut thread| thread.syscall(libc::SYS_memfd_create, &[name, flags]));
        space.poke_bytes(name, &overwritten);
        let fd = fd.ok()?;
        let memory =
            self.dup_fd(tid, Fd::from_arg(fd)).and_then(|dup| SharedMemory::map(dup.as_fd(), TOTAL_BYTES).ok());
        let mut thread = self.inject(tid).ok()?;
        let mut map = |offset: usize, end: usize, access: i32| {
            let (start, flags) = (address + offset as u64, libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE);
            let args =
                [start, (end - offset) as u64, (libc::PROT_READ | access) as u64, flags as u64, fd, offset as u64];
            thread.syscall(libc::SYS_mmap, &args) == Ok(start)
        };
        let is_mapped =
            memory.is_some() && map(0, CODE_BYTES, libc::PROT_EXEC) && map(CODE_BYTES, TOTAL_BYTES, libc::PROT_WRITE);
        thread.syscall(libc::SYS_close, &[fd]).ok()?;
        is_mapped.then_some(SyscallBuffer::new(memory?, address))
    }
}

/// Returns an address just above the libraries or just below the executable. Linux allocates downwards from the former.
fn free_address_near(tid: Tid, mappings: &[Mapping], site: Address) -> Option<Address> {
    let stack = mappings.iter().position(|it| it.path.as_deref() == Some("[stack]"))?;
    let above = Some(mappings[..stack].last()?.addresses.end)
        .filter(|end| STACK_GAPS.contains(&(mappings[stack].addresses.start - end)));
    let executable = fs::read_link(format!("/proc/{tid}/exe")).ok()?;
    let first = mappings.iter().find(|it| it.path.as_deref() == executable.to_str());
    let below = first.and_then(|it| it.addresses.start.checked_sub(TOTAL_BYTES as u64));
    above.into_iter().chain(below).find(|address| address.abs_diff(site) < MAX_DISTANCE)
}
