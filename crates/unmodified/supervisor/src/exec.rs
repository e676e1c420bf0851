//! Prepares a process after `execve`, before its first instruction: seeds `AT_RANDOM`, patches the
//! vDSO, traps the instructions that reveal the host, and reserves a scratch area on the stack.

use std::rc::Rc;
use std::{fs, io};

use nix::libc;

use crate::abi::{Address, AuxvEntry, Plain as _};
use crate::arch::{HIDDEN_FEATURES, SETUP_SYSCALLS, entry_code, without_hidden_features};
use crate::go_test::{NO_CACHE_FLAG, flag_index};
use crate::ids::{Pid, Tid};
use crate::initial_stack::{AUXV_ENTRY_BYTES, POINTER_BYTES, read_auxv};
use crate::memory::AddressSpace;
use crate::process::{SCRATCH_BYTES, VDSO_DATA_OFFSET, is_go};
use crate::registers::Registers;
use crate::spin::state::ProcessSpin;
use crate::stalls::state::Breakpoints;
use crate::state::Supervisor;
use crate::syscall_buffer::state::Patches;
use crate::thread::Thread;
use crate::timers::{Target, TimerId};
use crate::vdso::{VdsoClock, add_to_vdso, patch_vdso};
use crate::wait::Channel;

/// How many bytes `AT_RANDOM` points to.
const AT_RANDOM_BYTES: usize = 16;
/// Half of what the kernel has mapped below the initial stack.
const STACK_ALIGNMENT: u64 = 1 << 16;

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
        self.place_program(leader, &memory)?;
        let is_go = is_go(format!("/proc/{pid}/exe").as_ref());
        let go_flag = if is_go { flag_index(pid) } else { None };
        let scratch = self.prepare_stack(leader, &memory, go_flag)?;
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
        if let Some(credentials) = &mut process.credentials {
            credentials.on_exec();
        }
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
                    if let Some([uid, gid]) = self.emulated_owner(tid) {
                        let id = if matches!(entry.a_type, libc::AT_UID | libc::AT_EUID) { uid } else { gid };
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
        let registers = registers.with_sp(moved_stack_start(start - added_bytes));
        let mut vectors = memory.peek_bytes(start, (end - start) as usize);
        if let Some(index) = go_flag {
            insert_argument(&mut vectors, registers.sp(), index, NO_CACHE_FLAG);
        }
        memory.poke_bytes(registers.sp(), &vectors);
        registers.store(tid)?;
        Ok(scratch)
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
