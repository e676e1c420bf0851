//! Prepares a process after `execve`, before its first instruction: seeds `AT_RANDOM`, patches the
//! vDSO, traps the instructions that reveal the host, and reserves a scratch area on the stack.

use std::ops::Range;
use std::rc::Rc;
use std::{fs, io};

use nix::libc;
use nix::sys::ptrace;
use rustix::io::Errno;

use crate::abi::{Address, AuxvEntry, NULL, Plain as _};
use crate::arch::{HIDDEN_FEATURES, SETUP_SYSCALLS, SYSCALL, entry_code, stack_top, without_hidden_features};
use crate::go_test::{NO_CACHE_FLAG, flag_index};
use crate::ids::{Pid, Tid};
use crate::injection::Injection;
use crate::maps::mapping_at;
use crate::memory::AddressSpace;
use crate::process::{SCRATCH_BYTES, VDSO_DATA_OFFSET, is_go};
use crate::registers::Registers;
use crate::spin::state::ProcessSpin;
use crate::stalls::state::Breakpoints;
use crate::state::Supervisor;
use crate::syscall_buffer::state::Patches;
use crate::thread::Thread;
use crate::timers::{Target, TimerId};
use crate::tracing::{is_in_syscall, wait_for};
use crate::vdso::{VdsoClock, add_to_vdso, patch_vdso};
use crate::wait::Channel;

const POINTER_BYTES: u64 = size_of::<Address>() as u64;
const AUXV_ENTRY_BYTES: u64 = size_of::<AuxvEntry>() as u64;
/// How many bytes `AT_RANDOM` points to.
const AT_RANDOM_BYTES: usize = 16;
/// Half of what the kernel has mapped below the initial stack.
const STACK_ALIGNMENT: u64 = 1 << 16;
/// Room for the gap below a stack, and for the vDSO, which older kernels put just above a stack.
const STACK_MARGIN: u64 = 4 << 20;

impl Supervisor {
    /// Handles `PTRACE_EVENT_EXEC`. The process now has one thread and a new address space.
    pub fn on_exec(&mut self, pid: Pid) -> io::Result<()> {
        let nice = self.tasks[pid].threads.first().map_or(0, |tid| self.tasks[*tid].nice);
        for tid in self.tasks.threads_of(pid) {
            self.remove_thread(tid);
        }
        let leader = Tid::leader_of(pid);
        self.tasks.add_thread(leader, Thread { nice, ..Thread::new(pid, self.tasks[pid].virtual_pid) });
        let memory = AddressSpace::open(pid)?;
        for (number, args) in SETUP_SYSCALLS {
            // The kernel may lack the feature. `master doctor` says what follows.
            let _ = self.inject_at_entry_point(leader, &memory, |thread| thread.syscall(*number, args))?;
        }
        let is_go = is_go(format!("/proc/{pid}/exe").as_ref());
        let go_flag = if is_go { flag_index(pid) } else { None };
        let scratch = self.prepare_stack(leader, &memory, go_flag)?;
        if self.program.pid == Some(pid) {
            self.clock.reset_counts();
        }
        let has_stdin = || fs::metadata(format!("/proc/{pid}/fd/0")).is_ok_and(|stdin| self.streams.is_stdin(&stdin));
        if self.network.is_none() && has_stdin() {
            // Go waits for a nonblocking stdin with epoll, so its reads need no ptrace stop.
            self.streams.set_stdin_blocking(!is_go)?;
        }
        let process = &mut self.tasks[pid];
        if let Some(debugger) = &mut self.debugger {
            debugger.remove_image(process.virtual_pid);
        }
        process.has_go_filter |= is_go && !process.has_execed();
        (process.memory, process.scratch, process.is_go) = (memory, scratch, is_go);
        (process.descriptors, process.vdso_clock) = (Rc::default(), VdsoClock::stale());
        process.aio_contexts.clear();
        process.patches = Patches::default();
        (process.spin, process.breakpoints) = (ProcessSpin::default(), Breakpoints::default());
        // Interval timers survive, and POSIX timers do not.
        process.expired_timers.retain(|(id, _)| *id == TimerId::ITIMER);
        let is_deleted =
            |target| matches!(target, Target::Signal(owner, id, _) if owner == pid && id != TimerId::ITIMER);
        self.disarm_timers(is_deleted);
        self.has_closed_fds = self.network.is_some();
        self.tasks.waiters.notify(&Channel::FileSystem);
        self.release_vfork_parent(pid);
        Ok(())
    }

    /// Edits the auxiliary vector, and returns the address of the scratch area.
    ///
    /// The initial stack holds `argc`, `argv`, `envp` and the auxiliary vector, and above them the
    /// strings to which they point. Moving the former down opens a gap that the program never uses.
    /// They move to a round address, so the size of the environment does not show in later addresses.
    /// `go_flag` is the index at which `argv` gets [`NO_CACHE_FLAG`].
    fn prepare_stack(&mut self, tid: Tid, memory: &AddressSpace, go_flag: Option<usize>) -> io::Result<Address> {
        let start = Registers::of(tid)?.sp();
        let auxv = read_auxv(memory, start);
        // The path of the program is the last string of the stack.
        let top = auxv.iter().find(|(_, entry)| entry.a_type == libc::AT_EXECFN).map_or(start, |(_, path)| path.a_val);
        let shift = self.map_fixed_stack(tid, memory, start..top)?;
        let mut registers = Registers::of(tid)?;
        let end = auxv.last().map_or(start, |(address, _)| address + AUXV_ENTRY_BYTES);
        let scratch = end - SCRATCH_BYTES;
        for (address, entry) in auxv {
            match entry.a_type {
                libc::AT_RANDOM => memory.poke_bytes(entry.a_val, &self.random.bytes(AT_RANDOM_BYTES)),
                libc::AT_SYSINFO_EHDR if !patch_vdso(memory, entry.a_val, scratch + VDSO_DATA_OFFSET) => {
                    // Without a vDSO the program reads the clock with syscalls.
                    memory.poke(address, &AuxvEntry { a_type: libc::AT_IGNORE, ..entry });
                }
                libc::AT_UID | libc::AT_EUID | libc::AT_GID | libc::AT_EGID => {
                    if let Some(id) = self.emulated_id() {
                        memory.poke(address, &AuxvEntry { a_val: id.into(), ..entry });
                    }
                }
                libc::AT_EXECFN => self.restore_executed_path(tid.as_pid(), memory, entry.a_val),
                libc::AT_HWCAP | libc::AT_HWCAP2 if !HIDDEN_FEATURES.is_empty() => {
                    memory.poke_bytes(address, &without_hidden_features(&entry.to_bytes()));
                }
                _ => {}
            }
            if entry.a_type == libc::AT_SYSINFO_EHDR
                && let Some(code) = entry_code(registers.pc())
                && let Some(address) = add_to_vdso(memory, entry.a_val, &code)
            {
                registers = registers.with_pc(address);
            }
        }
        let added_bytes = if go_flag.is_some() { POINTER_BYTES + NO_CACHE_FLAG.len() as u64 } else { 0 };
        let registers = registers.with_sp(moved_stack_start(start + shift - added_bytes));
        let mut vectors = memory.peek_bytes(start, (end - start) as usize);
        if let Some(index) = go_flag {
            insert_argument(&mut vectors, registers.sp(), index, NO_CACHE_FLAG);
        }
        memory.poke_bytes(registers.sp(), &vectors);
        registers.store(tid)?;
        Ok(scratch)
    }

    /// If the kernel has put the stack at a random address, maps another one where it would otherwise be, because glibc
    /// derives the names of temporary files from a stack address. Returns the distance between the two.
    fn map_fixed_stack(&mut self, tid: Tid, memory: &AddressSpace, used: Range<Address>) -> io::Result<u64> {
        let top = stack_top(used.end);
        let shift = top.saturating_sub(used.end);
        let [max_bytes, _] = self.tasks.process_of(tid).limits.0[libc::RLIMIT_STACK as usize];
        if shift < max_bytes.saturating_add(STACK_MARGIN) {
            return Ok(0);
        }
        let bottom = moved_stack_start(used.start + shift) - STACK_ALIGNMENT;
        let is_executable = mapping_at(tid.as_pid(), used.start).is_some_and(|stack| stack.access.contains('x'));
        let access = libc::PROT_READ | libc::PROT_WRITE | if is_executable { libc::PROT_EXEC } else { 0 };
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_GROWSDOWN | libc::MAP_FIXED_NOREPLACE;
        let args = [bottom, top - bottom, access as u64, flags as u64, u64::MAX];
        let mapped = self.inject_at_entry_point(tid, memory, |thread| thread.syscall(libc::SYS_mmap, &args))?;
        Ok(if mapped == Ok(bottom) { shift } else { 0 })
    }

    /// Makes a new program execute a syscall, although it has no instruction for that yet.
    fn inject_at_entry_point(
        &mut self,
        tid: Tid,
        memory: &AddressSpace,
        syscall: impl FnOnce(&mut Injection<'_>) -> Result<u64, Errno>,
    ) -> io::Result<Result<u64, Errno>> {
        // A syscall can be injected only at the exit of `execve`.
        if is_in_syscall(tid) {
            ptrace::syscall(tid.as_pid(), None)?;
            wait_for(Some(tid))?;
        }
        let registers = Registers::of(tid)?.returning(0);
        registers.store(tid)?;
        let code = memory.peek_bytes(registers.pc(), SYSCALL.len());
        memory.poke_bytes(registers.pc(), &SYSCALL);
        self.tasks[tid].last_syscall_address = registers.pc();
        let result = self.inject(tid).and_then(|mut thread| syscall(&mut thread));
        self.tasks[tid].last_syscall_address = NULL;
        memory.poke_bytes(registers.pc(), &code);
        Ok(result)
    }
}

/// Adds an argument to the vectors of an initial stack, which will lie at `address`. Its text follows them.
fn insert_argument(vectors: &mut Vec<u8>, address: Address, index: usize, text: &[u8]) {
    let text_address = address + vectors.len() as u64 + POINTER_BYTES;
    let Some(argc) = vectors.first_chunk_mut() else { return };
    *argc = (u64::from_ne_bytes(*argc) + 1).to_ne_bytes();
    let offset = (1 + index) * POINTER_BYTES as usize;
    vectors.splice(offset..offset, text_address.to_ne_bytes());
    vectors.extend_from_slice(text);
}

/// Returns the initial stack pointer of a program, given the one that the kernel has chosen.
pub fn moved_stack_start(start: Address) -> Address {
    start.saturating_sub(SCRATCH_BYTES) / STACK_ALIGNMENT * STACK_ALIGNMENT
}

/// Returns the entries of the auxiliary vector with their addresses, the final `AT_NULL` included.
fn read_auxv(memory: &AddressSpace, stack_pointer: Address) -> Vec<(Address, AuxvEntry)> {
    let word_at = |address| memory.peek::<u64>(address).unwrap_or(NULL);
    // Skip `argc`, then `argv` and `envp`, each of which ends with a null pointer.
    let mut address = stack_pointer + POINTER_BYTES * (word_at(stack_pointer) + 2);
    while word_at(address) != NULL {
        address += POINTER_BYTES;
    }
    address += POINTER_BYTES;
    let mut entries = Vec::new();
    while let Some(entry) = memory.peek::<AuxvEntry>(address) {
        entries.push((address, entry));
        if entry.a_type == libc::AT_NULL {
            break;
        }
        address += AUXV_ENTRY_BYTES;
    }
    entries
}
