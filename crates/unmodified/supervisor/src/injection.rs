//! Makes a stopped thread execute syscalls for the supervisor, and then restores its stop.
//!
//! The thread runs none of its own code and handles no signal meanwhile, and no stop counts towards its turn.
//!
//! Deliberately missing: a way around a seccomp filter that the program has installed itself.

use std::cell::Cell;
use std::io;
use std::ops::Range;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{self, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use rustix::io::Errno;
use splitbrain_sys::ptrace::{set_sigmask, sigmask, stop_thread};

use crate::abi::{Address, NULL};
use crate::arch::{KEEPS_FIRST_ARG, SYSCALL};
use crate::ids::{Pid, Tid};
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::{Signal, WaitStatus, is_in_syscall, wait_for};

/// The `si_code` of the stop at the entry of a syscall, and of that at its exit.
const ENTRY_CODE: i32 = libc::SIGTRAP | libc::PTRACE_EVENT_SECCOMP << 8;
const EXIT_CODE: i32 = libc::SIGTRAP | 0x80;

/// A thread that works for the supervisor until this is dropped.
pub struct Injection<'a> {
    refusal: &'a Cell<Option<&'static str>>,
    /// All threads of the process.
    threads: &'a [Tid],
    pid: Pid,
    tid: Tid,
    /// The address of a syscall instruction.
    instruction: Address,
    saved_registers: Registers,
    saved_mask: u64,
    was_at_entry: bool,
    is_at_entry: bool,
    /// The `si_code` of each `SIGSTOP` that was pending. This signal cannot be blocked, so it is sent again.
    taken_stops: Vec<i32>,
}

impl Supervisor {
    /// Takes over a thread. Fails with `ESRCH` unless it has stopped at the entry or exit of a syscall.
    pub fn inject(&self, tid: Tid) -> Result<Injection<'_>, Errno> {
        let thread = self.tasks.thread(tid).ok_or(Errno::SRCH)?;
        let code = ptrace::getsiginfo(tid.as_pid()).or(Err(Errno::SRCH))?.si_code;
        let saved_registers = Registers::of(tid).or(Err(Errno::SRCH))?;
        let instruction = match saved_registers.number() {
            0.. => saved_registers.syscall_address(),
            _ => thread.last_syscall_address,
        };
        if ![ENTRY_CODE, EXIT_CODE].contains(&code) || instruction == NULL {
            return Err(Errno::SRCH);
        }
        let saved_mask = block_signals(tid)?;
        Ok(Injection {
            refusal: &self.host_refusal,
            threads: &self.tasks[thread.pid].threads,
            pid: thread.pid,
            tid,
            instruction,
            saved_registers,
            saved_mask,
            was_at_entry: code == ENTRY_CODE,
            is_at_entry: code == ENTRY_CODE,
            taken_stops: Vec::new(),
        })
    }

    /// Makes a new program execute a syscall, although it has no instruction for that yet.
    pub fn inject_at_entry_point(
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
        // The code may have been moved.
        memory.poke_bytes(Registers::of(tid).unwrap_or(registers).pc(), &code);
        Ok(result)
    }

    /// Makes the kernel execute `rewritten` in place of the syscall at whose entry a thread is stopped.
    pub fn replace_syscall(&self, tid: Tid, original: &Registers, rewritten: &Registers) -> nix::Result<()> {
        // Older kernels show seccomp the program's own first argument. Of the syscalls that replace others, filters such
        // as ours and Docker's check it only for `socket`.
        if !KEEPS_FIRST_ARG
            && rewritten.number() == libc::SYS_socket
            && original.number() != libc::SYS_socket
            && let Ok(mut injection) = self.inject(tid)
        {
            // The thread enters the syscall again when this is dropped.
            injection.saved_registers = *rewritten;
            injection.is_at_entry = false;
        }
        rewritten.store(tid)
    }

    /// Takes over a new process at its first stop, before it is registered.
    pub fn inject_into_child(&self, pid: Pid) -> Result<Injection<'_>, Errno> {
        let tid = Tid::leader_of(pid);
        let saved_registers = Registers::of(tid).or(Err(Errno::SRCH))?;
        Ok(Injection {
            refusal: &self.host_refusal,
            threads: &[],
            pid,
            tid,
            instruction: saved_registers.syscall_address(),
            saved_registers,
            saved_mask: block_signals(tid)?,
            was_at_entry: false,
            is_at_entry: false,
            taken_stops: Vec::new(),
        })
    }
}

/// Returns the previous mask.
fn block_signals(tid: Tid) -> Result<u64, Errno> {
    let mask = sigmask(tid.as_pid()).or(Err(Errno::SRCH))?;
    set_sigmask(tid.as_pid(), u64::MAX).or(Err(Errno::SRCH))?;
    Ok(mask)
}

impl Injection<'_> {
    /// Executes a syscall, which must not block. Missing arguments are 0.
    pub fn syscall(&mut self, number: i64, args: &[u64]) -> Result<u64, Errno> {
        match self.execute(number, std::array::from_fn(|index| args.get(index).copied().unwrap_or(0))) {
            Some(error @ -4095..0) => Err(Errno::from_raw_os_error(-error as i32)),
            Some(result) => Ok(result.cast_unsigned()),
            None => Err(Errno::SRCH),
        }
    }

    /// Moves a mapping. If the thread is stopped in it, the thread moves along.
    pub fn move_mapping(&mut self, from: Range<Address>, to: Address) -> Result<(), Errno> {
        let length = from.end - from.start;
        let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
        self.syscall(libc::SYS_mremap, &[from.start, length, length, flags as u64, to])?;
        if from.contains(&self.instruction) {
            self.instruction = to + (self.instruction - from.start);
            self.saved_registers = self.saved_registers.with_pc(to + (self.saved_registers.pc() - from.start));
        }
        Ok(())
    }

    /// Like the functions below, returns `None` if the thread has been killed.
    fn execute(&mut self, number: i64, args: [u64; 6]) -> Option<i64> {
        if !KEEPS_FIRST_ARG {
            // Filters would see the first argument of the program's syscall, so the entry is made again.
            self.is_at_entry = false;
        }
        self.go_to_entry(args)?;
        self.saved_registers.replaced_by(number, args).store(self.tid).ok()?;
        ptrace::syscall(self.tid.as_pid(), None).ok()?;
        self.is_at_entry = false;
        let WaitStatus::PtraceSyscall(_) = self.next_stop()? else { return None };
        Some(Registers::of(self.tid).ok()?.result())
    }

    /// Stops the thread at a `getpid`. The filter always traps that, and any other syscall can replace it.
    fn go_to_entry(&mut self, args: [u64; 6]) -> Option<()> {
        while !self.is_at_entry {
            self.saved_registers
                .with_args(args)
                .about_to_call(libc::SYS_getpid, self.instruction)
                .store(self.tid)
                .ok()?;
            ptrace::cont(self.tid.as_pid(), None).ok()?;
            match self.next_stop()? {
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP) => self.is_at_entry = true,
                WaitStatus::Stopped(_, Signal::SIGSTOP) => {
                    self.taken_stops.extend(ptrace::getsiginfo(self.tid.as_pid()).map(|info| info.si_code));
                }
                _ => return None,
            }
        }
        Some(())
    }

    fn next_stop(&self) -> Option<WaitStatus> {
        // The kernel reports the death of a leader only after the other threads have been reaped.
        if self.tid == Tid::leader_of(self.pid) && self.threads.len() > 1 {
            let peek = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT | WaitPidFlag::__WALL;
            if let Ok(nix::sys::wait::WaitStatus::Signaled(dead, ..)) = waitid(Id::All, peek)
                && self.threads.contains(&Tid::from_raw(dead.as_raw()))
            {
                return None;
            }
        }
        wait_for(Some(self.tid)).ok()
    }

    fn restore(&mut self) -> Option<()> {
        if self.was_at_entry {
            self.go_to_entry(self.saved_registers.args())?;
        }
        self.saved_registers.store(self.tid).ok()?;
        set_sigmask(self.tid.as_pid(), self.saved_mask).ok()?;
        for code in &self.taken_stops {
            match *code {
                libc::SI_TKILL => stop_thread(self.pid, self.tid.as_pid()).ok()?,
                _ => kill(self.tid.as_pid(), signal::SIGSTOP).ok()?,
            }
        }
        Some(())
    }
}

impl Drop for Injection<'_> {
    fn drop(&mut self) {
        if self.restore().is_none() {
            self.refusal.set(Some(
                "a process was killed in a syscall that the supervisor needs on this host; if the program has a seccomp \
                 filter, turn that off",
            ));
        }
    }
}
