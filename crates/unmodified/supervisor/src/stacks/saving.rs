//! Decides when stacks are saved, and of which threads.

use std::io::{self, BufRead as _, StdinLock};
use std::sync::atomic::Ordering;

use nix::libc;
use rustix::io::ioctl_fionbio;
use splitbrain_container::{Suspicion, ThreadStack};
use splitbrain_core::base::Time;
use splitbrain_core::wire::supervisor::CRASH_SIGNALS;
use splitbrain_sys::ptrace::siginfo;

use crate::abi::{Plain as _, Siginfo};
use crate::code::unwind::Unwinder;
use crate::ids::{Pid, Tid};
use crate::process::{has_handler, is_ignored, proc_text};
use crate::registers::Registers;
use crate::stacks::frames::{WAITS_FOR_LOCK, goroutines, is_locking, named_frames};
use crate::state::Supervisor;
use crate::time::MICROSECOND;
use crate::tracing::Signal;

/// A fault within this distance of null or of the stack pointer is put down to that.
const NEAR_BYTES: u64 = 1 << 16;

impl Supervisor {
    /// Waits for the master's next line, and answers its requests for stacks meanwhile. Returns false at the end.
    pub fn read_line(&self, input: &mut StdinLock<'_>, line: &mut Vec<u8>) -> io::Result<bool> {
        line.clear();
        while let Err(error) = input.read_until(b'\n', line) {
            if error.kind() != io::ErrorKind::WouldBlock {
                return Err(error);
            }
            ioctl_fionbio(io::stdin(), false)?;
            self.save_requested_stacks(None);
        }
        Ok(!line.is_empty())
    }

    /// Answers the master's request, if there is one. All threads must be stopped; `running` is in its turn.
    pub fn save_requested_stacks(&self, running: Option<Tid>) {
        if let Some(stacks) = &self.stacks
            && stacks.is_requested.load(Ordering::Relaxed)
        {
            let threads = self.stacks_of(&self.tasks.live_processes(), running);
            stacks.is_requested.store(false, Ordering::Relaxed);
            // Stacks only explain a failure, so a write error must not change the run.
            let _ = stacks.output.write_live(&threads);
        }
    }

    /// Saves all stacks before the supervisor exits because of a thread.
    pub fn save_last_stacks(&self, running: Tid) {
        self.save_ended(self.stacks_of(&self.tasks.live_processes(), Some(running)), None);
    }

    /// Saves the stacks of a command that is about to be killed.
    pub fn save_timed_out_stacks(&self, command: u64) {
        let processes = self.tasks.processes_where(|process| process.command == Some(command) && !process.is_zombie);
        let mut threads = self.stacks_of(&processes, None);
        for thread in &mut threads {
            thread.suspicion = thread.suspicion.max(Suspicion::Stuck);
        }
        self.save_ended(threads, Some(command));
    }

    /// Saves the stacks of a process if it has caused the signal at which a thread is stopped, and will die of it.
    pub fn save_stacks_if_fatal(&mut self, tid: Tid, signal: Signal) {
        let pid = self.tasks[tid].pid;
        // The members of a shell's pipeline routinely die of `SIGPIPE`.
        let is_crash = CRASH_SIGNALS.iter().any(|(_, number)| *number == signal.0)
            || signal.0 == libc::SIGPIPE && self.program.pid == Some(pid);
        if !is_crash || self.stacks.is_none() || has_handler(pid, signal) || is_ignored(pid, signal) {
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
        self.save_ended(threads, self.running_script_command(pid));
    }

    /// Saves the stack of a thread that ends its process with an error, right after a refused syscall.
    pub fn save_stack_if_refused(&mut self, tid: Tid, code: u8) {
        let pid = self.tasks[tid].pid;
        if let Some(refusal) = self.take_refusal(pid)
            && code != 0
        {
            let state = format!("exited with code {code}{refusal}");
            let (name, suspicion) = (self.thread_name(tid), Suspicion::Refused);
            let thread = ThreadStack { name, state, suspicion, ..ThreadStack::default() };
            self.save_ended(vec![thread], self.running_script_command(pid));
        }
    }

    fn save_ended(&self, mut threads: Vec<ThreadStack>, command: Option<u64>) {
        let Some(stacks) = &self.stacks else { return };
        for thread in &mut threads {
            thread.command = command;
            thread.ended = Some(Time(self.clock.now() / MICROSECOND).max(stacks.step_time));
        }
        // Stacks only explain a failure, so a write error must not change the run.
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
        // In a syscall, the program counter is already past the instruction.
        let registers = self.registers_of(tid).map(|it| if it.number() < 0 { it } else { it.rewound() });
        let frames = registers.map(|it| named_frames(&unwinder.unwind(it.frame()))).unwrap_or_default();
        let mut state = self.describe_thread(tid);
        if is_locking(&frames) && self.waits_for_wakeup(tid) {
            suspicion = suspicion.max(Suspicion::Locked);
            if !self.has_known_blocker(tid) {
                WAITS_FOR_LOCK.clone_into(&mut state);
            }
        }
        // The deadline of Go's idle `sysmon` passes without effect.
        let deadline = self.tasks.wait(tid).and_then(|wait| wait.deadline).filter(|time| *time >= self.clock.now());
        ThreadStack {
            name: self.thread_name(tid),
            state,
            deadline: deadline.map(|deadline| Time(deadline / MICROSECOND)),
            awaits_reply_since: self.awaits_reply(tid).then(|| Time(self.tasks[tid].blocked_at / MICROSECOND)),
            ended: None,
            command: None,
            suspicion,
            frames,
        }
    }

    pub fn thread_name(&self, tid: Tid) -> String {
        // A thread that has just died has no name, and its id is enough.
        let name = proc_text(&format!("/proc/{tid}/comm")).unwrap_or_default();
        format!("thread {} ({})", self.tasks.log_id(tid), name.trim_end())
    }
}

/// Returns `None` if another process has sent the signal, as scripts do to fake a crash.
fn describe_crash(pid: Pid, tid: Tid, signal: Signal) -> Option<String> {
    // The ptrace requests fail only if the thread has been killed, and then it has no stack to describe.
    let info = Siginfo::decode(&siginfo(tid.as_pid()).ok()?[..size_of::<Siginfo>()]);
    if info.si_code <= libc::SI_USER && info.si_pid != pid.as_raw() {
        return None;
    }
    // A fault has `si_addr` in place of the sender.
    let address = u64::from(info.si_uid) << 32 | u64::from(info.si_pid.cast_unsigned());
    let registers = Registers::of(tid).ok()?;
    let has_address = signal == Signal::SIGSEGV && info.si_code > libc::SI_USER && info.si_code != libc::SI_KERNEL;
    // Other addresses are left out, because they are random on some hosts.
    let cause = if has_address && address < NEAR_BYTES {
        format!(" (address {address:#x})")
    } else if has_address && address != registers.pc() && address.abs_diff(registers.sp()) < NEAR_BYTES {
        " (probably a stack overflow)".to_owned()
    } else {
        String::new()
    };
    Some(format!("crashed with {}{cause}", nix::sys::signal::Signal::try_from(signal.0).ok()?))
}
