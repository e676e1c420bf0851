//! Signals: which threads they interrupt, and what a handler is told about the sender.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::{Pid, getpgid};

use crate::numbers::NO_SUCH_PROCESS;
use crate::process::about_file;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, MakeAs};
use crate::thread::{AtEnd, Cause, Next, Task, Wait};
use crate::time::SECOND;
use crate::tracing::{Signal, blocked_signals};

/// Where the number of the sender stands in a `siginfo`, and where the reason.
pub(super) const SENDER: u64 = 16;
const REASON: u64 = 8;
/// The reasons with which the kernel names the sender. A child it names with any reason, and with `sigqueue` the program
/// names the sender itself.
const NAMES_SENDER: [i32; 3] = [libc::SI_USER, libc::SI_TKILL, libc::SI_MESGQ];
const CHILD: u32 = libc::SIGCHLD as u32;

/// Requests that name a process for the signals of a file.
pub(super) const F_SETOWN_EX: u64 = 15;
pub(super) const FIOSETOWN: u64 = 0x8901;
pub(super) const SIOCSPGRP: u64 = 0x8902;

/// The calls that end with an error after a signal was handled, also if its handler asks for calls to be made again.
const NEVER_MADE_AGAIN: [i64; 8] = [
    libc::SYS_pause,
    libc::SYS_poll,
    libc::SYS_ppoll,
    libc::SYS_select,
    libc::SYS_pselect6,
    libc::SYS_epoll_wait,
    libc::SYS_epoll_pwait,
    libc::SYS_rt_sigtimedwait,
];

impl Supervisor {
    /// Lets a thread of a process that waits notice a signal that the process has got.
    pub(super) fn interrupt_process(&mut self, process: i32, signal: Signal) {
        if let Some(thread) = self.recipient(process, signal) {
            self.interrupt(thread);
        }
    }

    /// Lets a thread notice a signal: if it waits, it makes its call again, and the kernel hands over the signal first.
    pub(super) fn interrupt(&mut self, thread: i32) {
        let Some(wait) = self.threads.get(&thread).and_then(|thread| thread.wait()).cloned() else { return };
        match wait.cause {
            // The kernel does not interrupt these.
            Cause::SharedMemory { .. } | Cause::Continuation => {}
            Cause::Clock => self.end_wait(thread, wait.at_deadline),
            Cause::Room { written: written @ 1.., .. } => self.end_wait(thread, written.cast_signed()),
            _ => self.make_again(thread, wait),
        }
    }

    /// Returns the thread that gets a signal to its process: the first one that does not block the signal.
    fn recipient(&self, process: i32, signal: Signal) -> Option<i32> {
        self.threads_of(process).into_iter().find(|thread| !self.blocks(*thread, signal))
    }

    fn blocks(&self, thread: i32, signal: Signal) -> bool {
        let while_it_waits = self.threads.get(&thread).and_then(|thread| self.mask_of(thread.wait()?, thread.process));
        signal.is_in(while_it_waits.unwrap_or_else(|| blocked_signals(thread)))
    }

    /// Returns the signals that a thread blocks while it waits in a call that names them.
    fn mask_of(&self, wait: &Wait, process: i32) -> Option<u64> {
        let memory = &self.processes[&process].memory;
        let arguments = wait.call.arguments();
        let address = match wait.call.call() {
            libc::SYS_epoll_pwait => arguments[4],
            libc::SYS_ppoll => arguments[3],
            // The argument is the address of that address.
            libc::SYS_pselect6 if arguments[5] != 0 => memory.number(arguments[5]),
            _ => 0,
        };
        (address != 0).then(|| memory.number(address))
    }

    /// Takes note that the kernel has stopped a thread together with its process. When it has stopped all threads, it tells
    /// the parent.
    fn on_stopped_process(&mut self, id: i32) -> io::Result<()> {
        let registers = Registers::of(Pid::from_raw(id))?;
        self.wait(id, registers, Cause::Continuation, None, 0);
        let process = self.threads[&id].process;
        let is_stopped =
            |thread: &i32| matches!(self.threads[thread].wait(), Some(Wait { cause: Cause::Continuation, .. }));
        let others: Vec<_> = self.threads_of(process).into_iter().filter(|thread| !is_stopped(thread)).collect();
        if others.is_empty() {
            self.interrupt_process(self.processes[&process].parent, Signal::SIGCHLD);
        }
        others.into_iter().for_each(|thread| self.interrupt(thread));
        Ok(())
    }

    /// Lets the threads of a process that was stopped go on, if the process gets a signal that does this.
    fn continue_process(&mut self, process: i32, signal: Signal) {
        let stopped = self.waiting(|cause| signal == Signal::SIGCONT && matches!(cause, Cause::Continuation));
        for thread in stopped.into_iter().filter(|thread| self.threads[thread].process == process).collect::<Vec<_>>() {
            self.make_ready(thread, Next::Run);
        }
    }

    /// Continues a thread that gets a signal.
    pub(super) fn on_signal(&mut self, id: i32, signal: Signal) -> io::Result<Option<Next>> {
        let thread = Pid::from_raw(id);
        if signal.may_stop_process() && ptrace::getsiginfo(thread).is_err() {
            // The thread has got this signal before, and now stops by it.
            return self.on_stopped_process(id).map(|()| None);
        }
        if signal == Signal::SIGCONT {
            // The kernel has told the parent, and has taken back any SIGSTOP, with which timers are announced.
            let process = self.threads[&id].process;
            self.interrupt_process(self.processes[&process].parent, Signal::SIGCHLD);
            self.announce_timers(process);
        }
        let expired = if signal == Signal::SIGSTOP { self.take_expired(id)? } else { None };
        let signal = expired.unwrap_or(signal);
        if let Some(wait) = self.threads.get_mut(&id).expect("it runs").interrupted.take() {
            // A thread that stands elsewhere has ended its call.
            let (now, before) = (Registers::of(thread)?, wait.call.before_call());
            if (now.0.rip, now.0.rsp) == (before.0.rip, before.0.rsp) {
                // With these registers the kernel decides whether the call ends with an error or is made again.
                let is_made_again = wait.deadline.is_none() && !NEVER_MADE_AGAIN.contains(&wait.call.call());
                wait.call.interrupted(is_made_again).store(thread)?;
                self.write_rest_of_sleep(id, &wait);
                self.threads.get_mut(&id).expect("it runs").interrupted = Some(wait);
            }
        }
        Ok(Some(match signal {
            Signal::SIGBUS | Signal::SIGFPE | Signal::SIGILL | Signal::SIGTRAP | Signal::SIGSEGV => {
                Next::RunWithSignal(signal)
            }
            _ => Next::EnterHandler(signal),
        }))
    }

    /// Continues a thread that has made a single step with a signal. If that has led into a handler, the handler finds
    /// the number of the sender as the program knows it.
    pub(super) fn on_handler(&mut self, id: i32, signal: Signal) -> io::Result<Next> {
        let [number, information, ..] = Registers::of(Pid::from_raw(id))?.arguments();
        if number != u64::from(signal.0.cast_unsigned()) {
            return Ok(Next::Run);
        }
        // The call in which the thread waited has ended.
        self.threads.get_mut(&id).expect("it runs").interrupted = None;
        if self.memory_of(id).word(information) == signal.0.cast_unsigned() {
            self.name_sender(id, information);
        }
        Ok(Next::Run)
    }

    /// Tells a thread for how long it would still have slept.
    fn write_rest_of_sleep(&self, thread: i32, wait: &Wait) {
        const ABSOLUTE: u64 = 1;
        let arguments = wait.call.arguments();
        let into = match wait.call.call() {
            libc::SYS_nanosleep => arguments[1],
            libc::SYS_clock_nanosleep if arguments[1] & ABSOLUTE == 0 => arguments[3],
            _ => 0,
        };
        if let Some(deadline) = wait.deadline.filter(|_| into != 0) {
            let rest = deadline.saturating_sub(self.now);
            self.memory_of(thread).write_numbers(into, &[rest / SECOND, rest % SECOND]);
        }
    }

    /// Replaces the real pid in a `siginfo` by the virtual one. Returns the real one.
    pub(super) fn name_sender(&self, thread: i32, information: u64) -> i32 {
        let memory = self.memory_of(thread);
        let sender = memory.word(information + SENDER).cast_signed();
        // Timers, the kernel and files have other numbers there.
        if !NAMES_SENDER.contains(&memory.word(information + REASON).cast_signed()) && memory.word(information) != CHILD
        {
            return sender;
        }
        memory.write(information + SENDER, &self.virtual_pid(sender).to_le_bytes());
        sender
    }

    /// Returns the real pids of those processes of the program that are meant.
    pub(super) fn processes_where(&self, is_meant: impl Fn(i32) -> bool) -> Vec<i32> {
        let live = self.processes.iter().filter(|(_, process)| !process.has_ended).map(|(id, _)| *id);
        let mut processes: Vec<_> = live.filter(|id| is_meant(*id)).collect();
        processes.sort_unstable_by_key(|id| self.processes[id].number);
        processes
    }

    /// Lets the kernel send a signal to processes of the program, and waits for the end of those that are killed.
    fn send(
        &mut self,
        from: i32,
        call: &Registers,
        changed: Registers,
        recipients: &[i32],
        signal: Signal,
    ) -> Decision {
        let own = self.threads[&from].process;
        self.note_request(own, recipients, signal);
        let others: Vec<_> = recipients.iter().copied().filter(|process| *process != own).collect();
        let killed = if signal == Signal::SIGKILL { others } else { Vec::new() };
        killed.iter().for_each(|process| self.free_robust_locks_of(*process));
        if killed.is_empty() && signal.0 != 0 {
            recipients.iter().for_each(|process| self.interrupt_process(*process, signal));
            recipients.iter().for_each(|process| self.continue_process(*process, signal));
        }
        MakeAs(changed, AtEnd { call: *call, task: Task::AwaitEnd(killed) })
    }
}

/// `kill` and `rt_sigqueueinfo`. No signal reaches a process outside the program.
pub(super) fn kill(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [recipient, signal, ..] = call.arguments();
    let recipient = recipient as i32;
    let own = supervisor.threads[&id].process;
    let group = match recipient {
        -1 => None,
        0 => getpgid(Some(Pid::from_raw(own))).ok().map(Pid::as_raw),
        1.. => None,
        _ => match supervisor.real_pid(-recipient) {
            Some(group) => Some(group),
            None => return NO_SUCH_PROCESS,
        },
    };
    let (recipients, named) = match group {
        Some(group) => {
            let is_in = |id| getpgid(Some(Pid::from_raw(id))).is_ok_and(|own| own.as_raw() == group);
            (supervisor.processes_where(is_in), -group)
        }
        // The kernel would take -1 for all processes of the user.
        None if recipient == -1 => {
            let others = supervisor.processes_where(|process| process != own);
            let Some(first) = others.first().copied() else { return NO_SUCH_PROCESS };
            let named = nix::sys::signal::Signal::try_from(signal as i32).ok();
            if named.is_none() && signal != 0 {
                // Only the threads of the program can send others.
                return Answer(-i64::from(libc::EPERM));
            }
            for other in &others[1..] {
                // An error is ignored: the process ends at this moment.
                let _ = nix::sys::signal::kill(Pid::from_raw(*other), named);
            }
            (others, first)
        }
        None => match supervisor.real_pid(recipient) {
            Some(process) => (vec![process], process),
            None => return NO_SUCH_PROCESS,
        },
    };
    let has_ended = |process: &i32| supervisor.processes.get(process).is_none_or(|process| process.has_ended);
    if recipients.iter().all(has_ended) {
        // A process that has ended can be named until its parent knows.
        return if recipients.is_empty() { NO_SUCH_PROCESS } else { Answer(0) };
    }
    let mut changed = call.with(0, i64::from(named).cast_unsigned());
    if let [process] = recipients.as_slice()
        && let Some(thread) = supervisor.recipient(*process, Signal(signal as i32))
    {
        // The kernel would choose the thread that runs, since all others are stopped.
        let [process, thread] = [*process, thread].map(|id| u64::from(id.cast_unsigned()));
        if call.call() == libc::SYS_kill {
            changed = call.instead(libc::SYS_tgkill, [process, thread, signal, 0, 0, 0]);
        }
    }
    supervisor.send(id, call, changed, &recipients, Signal(signal as i32))
}

/// `tgkill` and `tkill`, whose last two arguments are the thread and the signal.
pub(super) fn kill_thread(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let arguments = call.arguments();
    let at = if call.call() == libc::SYS_tkill { 0 } else { 1 };
    let Some(thread) = supervisor.real_pid(arguments[at] as i32) else { return NO_SUCH_PROCESS };
    let Some(process) = supervisor.threads.get(&thread).map(|thread| thread.process) else { return NO_SUCH_PROCESS };
    let mut named = call.with(at, u64::from(thread.cast_unsigned()));
    if at == 1 {
        named = named.with(0, u64::from(process.cast_unsigned()));
    }
    let signal = Signal(arguments[at + 1] as i32);
    let is_other = process != supervisor.threads[&id].process;
    if is_other && signal == Signal::SIGKILL {
        supervisor.free_robust_locks_of(process);
        return MakeAs(named, AtEnd { call: *call, task: Task::AwaitEnd(vec![process]) });
    }
    if signal.0 != 0 {
        supervisor.interrupt(thread);
        supervisor.continue_process(process, signal);
    }
    MakeAs(named, AtEnd { call: *call, task: Task::RestoreArguments })
}

/// `pidfd_send_signal`. A program can only open its own processes.
pub(super) fn kill_by_file(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, signal, ..] = call.arguments();
    let process = about_file(id, file, "Pid:").and_then(|process| process.parse().ok());
    match process.filter(|process| supervisor.processes.get(process).is_some_and(|process| !process.has_ended)) {
        Some(process) => supervisor.send(id, call, *call, &[process], Signal(signal as i32)),
        None => NO_SUCH_PROCESS,
    }
}

/// `signalfd`. Only the program itself finds out whether such a file is ready.
pub(super) fn open_signals(supervisor: &mut Supervisor, id: i32, _: &Registers) -> Decision {
    let process = supervisor.threads[&id].process;
    supervisor.processes.get_mut(&process).expect("it runs").has_signal_file = true;
    Decision::Make
}

/// Names the process that gets the signals of a file. Only `F_SETOWN` can, and only one of the program's own.
pub(super) fn set_owner(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    let [_, request, owner, ..] = call.arguments();
    let owner = owner as i32;
    if call.call() != libc::SYS_fcntl || request != libc::F_SETOWN as u64 {
        return Answer(-i64::from(libc::EINVAL));
    }
    match supervisor.real_pid(owner.saturating_abs()) {
        Some(process) => {
            let named = call.with(2, i64::from(process * owner.signum()).cast_unsigned());
            MakeAs(named, AtEnd { call: *call, task: Task::RestoreArguments })
        }
        None if owner == 0 => Decision::Make,
        None => NO_SUCH_PROCESS,
    }
}
