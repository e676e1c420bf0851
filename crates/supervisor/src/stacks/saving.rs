//! Decides when stacks are saved, and of which threads.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, StdinLock};
use std::sync::atomic::Ordering;

use nix::libc;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use splitbrain_container::{Suspicion, ThreadStack};
use splitbrain_core::base::Time;
use splitbrain_sys::ptrace::siginfo;

use crate::abi::{Plain as _, Siginfo};
use crate::code::unwind::{FrameRegisters, Unwinder};
use crate::ids::{Pid, Tid};
use crate::process::field_in;
use crate::registers::Registers;
use crate::stacks::frames::{goroutines, is_locking, named_frames};
use crate::state::Supervisor;
use crate::time::MICROSECOND;
use crate::tracing::Signal;

/// The most ends of commands and child processes that are saved in one incarnation.
const MAX_SAVED_ENDS: usize = 32;
const CRASH_SIGNALS: [i32; 7] =
    [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGABRT, libc::SIGTRAP, libc::SIGSYS];
/// A fault within this distance of null or of the stack pointer is put down to that.
const NEAR_BYTES: u64 = 1 << 16;

impl Supervisor {
    /// Waits for the master's next line, and answers its requests for stacks meanwhile.
    pub fn next_line(&self, input: &mut BufReader<StdinLock<'_>>) -> io::Result<Option<String>> {
        while let Some(stacks) = &self.stacks
            && input.buffer().is_empty()
        {
            let mut fds = [PollFd::new(&stacks.wakeup, PollFlags::IN), PollFd::new(input.get_ref(), PollFlags::IN)];
            retry_on_intr(|| poll(&mut fds, None))?;
            if fds[0].revents().is_empty() {
                break;
            }
            (&stacks.wakeup).read_exact(&mut [0])?;
            self.save_requested_stacks(None);
        }
        input.lines().next().transpose()
    }

    /// Answers the master's request, if there is one. All threads must be stopped; `running` is in its turn.
    pub fn save_requested_stacks(&self, running: Option<Tid>) {
        if let Some(stacks) = &self.stacks
            && stacks.is_requested.load(Ordering::Relaxed)
        {
            let threads = self.stacks_of(&self.tasks.live_processes(), running);
            stacks.is_requested.store(false, Ordering::Relaxed);
            let _ = stacks.output.write_live(&threads);
        }
    }

    /// Saves all stacks before the supervisor exits because of a thread.
    pub fn save_last_stacks(&mut self, running: Tid) {
        self.save_ended(self.stacks_of(&self.tasks.live_processes(), Some(running)));
    }

    /// Saves the stacks of a command that is about to be killed.
    pub fn save_timed_out_stacks(&mut self, command: u64) {
        let processes = self.tasks.processes_where(|process| process.command == Some(command) && !process.is_zombie);
        if processes.first().is_some_and(|pid| self.may_save_end_of(*pid)) {
            let mut threads = self.stacks_of(&processes, None);
            for thread in &mut threads {
                thread.suspicion = thread.suspicion.max(Suspicion::Stuck);
            }
            self.save_ended(threads);
        }
    }

    /// Saves the stacks of a process if it has caused the signal at which a thread is stopped, and will die of it.
    pub fn save_stacks_if_fatal(&mut self, tid: Tid, signal: Signal) {
        let pid = self.tasks[tid].pid;
        // The members of a shell's pipeline routinely die of `SIGPIPE`.
        let is_crash = CRASH_SIGNALS.contains(&signal.0) || signal.0 == libc::SIGPIPE && self.program.pid == Some(pid);
        if !is_crash || !self.may_save_end_of(pid) || !has_default_action(pid, signal) {
            return;
        }
        let Some(crash) = describe_crash(pid, tid, signal) else { return };
        let mut threads = self.stacks_of(&[pid], Some(tid));
        for thread in &mut threads {
            if thread.suspicion == Suspicion::Running {
                (thread.suspicion, thread.state) = (Suspicion::Crashed, crash.clone());
                thread.state.extend(self.take_refusal(pid));
            } else {
                thread.suspicion = Suspicion::None;
            }
        }
        self.save_ended(threads);
    }

    /// Saves the stack of a thread that ends its process with an error, right after a refused syscall.
    pub fn save_stack_if_refused(&mut self, tid: Tid, code: u8) {
        let pid = self.tasks[tid].pid;
        if let Some(refusal) = self.take_refusal(pid)
            && code != 0
            && self.may_save_end_of(pid)
        {
            let state = format!("exited with code {code}{refusal}");
            let (name, suspicion) = (self.thread_name(tid), Suspicion::Refused);
            self.save_ended(vec![ThreadStack { name, state, suspicion, ..ThreadStack::default() }]);
        }
    }

    fn may_save_end_of(&self, pid: Pid) -> bool {
        self.stacks.as_ref().is_some_and(|stacks| stacks.saved_ends < MAX_SAVED_ENDS || self.program.pid == Some(pid))
    }

    fn save_ended(&mut self, mut threads: Vec<ThreadStack>) {
        let Some(stacks) = &mut self.stacks else { return };
        for thread in &mut threads {
            thread.ended = Some(Time(self.clock.now() / MICROSECOND).max(stacks.step_time));
        }
        stacks.saved_ends += 1;
        let _ = stacks.output.append_ended(&threads);
    }

    fn stacks_of(&self, processes: &[Pid], running: Option<Tid>) -> Vec<ThreadStack> {
        let Some(stacks) = &self.stacks else { return Vec::new() };
        let (mut threads, mut code, suspicions) = (Vec::new(), stacks.code.borrow_mut(), self.suspicions(running));
        for &pid in processes.iter().filter(|pid| self.tasks[**pid].has_execed()) {
            let process = &self.tasks[pid];
            let mut unwinder = Unwinder::new(pid, &process.memory, &mut code);
            for &tid in &process.threads {
                threads.push(self.stack_of(tid, suspicions.get(&tid).copied().unwrap_or_default(), &mut unwinder));
            }
            if process.is_go {
                threads.extend(goroutines(process.virtual_pid, &mut unwinder));
            }
        }
        threads
    }

    fn stack_of(&self, tid: Tid, mut suspicion: Suspicion, unwinder: &mut Unwinder<'_>) -> ThreadStack {
        // In a syscall, `rip` is already past the instruction.
        let registers = self.registers_of(tid).map(|it| if it.number() < 0 { it } else { it.rewound() });
        let frames = registers.map(|it| named_frames(&unwinder.unwind(FrameRegisters::of(&it)))).unwrap_or_default();
        if is_locking(&frames) && self.waits_for_wakeup(tid) {
            suspicion = suspicion.max(Suspicion::Locked);
        }
        // The deadline of Go's idle `sysmon` passes without effect.
        let deadline = self.tasks.wait(tid).and_then(|wait| wait.deadline).filter(|time| *time >= self.clock.now());
        ThreadStack {
            name: self.thread_name(tid),
            state: self.describe_thread(tid),
            deadline: deadline.map(|deadline| Time(deadline / MICROSECOND)),
            ended: None,
            suspicion,
            frames,
        }
    }

    fn thread_name(&self, tid: Tid) -> String {
        let name = fs::read(format!("/proc/{tid}/comm")).unwrap_or_default();
        format!("thread {} ({})", self.tasks.log_id(tid), String::from_utf8_lossy(&name).trim_end())
    }
}

fn has_default_action(pid: Pid, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let mask = |name| field_in(&status, name).and_then(|mask| u64::from_str_radix(mask, 16).ok()).unwrap_or(0);
    !signal.is_in(mask("SigCgt:") | mask("SigIgn:"))
}

/// Returns `None` if another process has sent the signal, as scripts do to fake a crash.
fn describe_crash(pid: Pid, tid: Tid, signal: Signal) -> Option<String> {
    let info = Siginfo::decode(&siginfo(tid.as_pid()).ok()?[..size_of::<Siginfo>()]);
    if info.si_code <= libc::SI_USER && info.si_pid != pid.as_raw() {
        return None;
    }
    // A fault has `si_addr` in place of the sender.
    let address = u64::from(info.si_uid) << 32 | u64::from(info.si_pid.cast_unsigned());
    let Registers(registers) = Registers::of(tid).ok()?;
    let has_address = signal == Signal::SIGSEGV && info.si_code > libc::SI_USER && info.si_code != libc::SI_KERNEL;
    // Other addresses are left out, because they are random on some hosts.
    let cause = if has_address && address < NEAR_BYTES {
        format!(" (null pointer, address {address:#x})")
    } else if has_address && address != registers.rip && address.abs_diff(registers.rsp) < NEAR_BYTES {
        " (probably a stack overflow)".to_owned()
    } else {
        String::new()
    };
    Some(format!("crashed with {}{cause}", nix::sys::signal::Signal::try_from(signal.0).ok()?))
}
