//! Lets a thread run, and handles what stops it: a call, a signal, a new thread, or its end.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::calls::answer_to;
use crate::process::about_file;
use crate::registers::Registers;
use crate::state::{End, Supervisor};
use crate::thread::{AtEnd, Cause, Decision, Look, LookAnswer, Next, Task};
use crate::tracing::{Signal, WaitStatus, wait_for};
use crate::waiting::reads;

/// How many stops a turn may have, so that others have their turns beside a thread that never waits.
const LONGEST_TURN: u32 = 10_000;

impl Supervisor {
    /// Lets a thread run until it waits or ends. Returns how often it has stopped.
    pub(super) fn run(&mut self, mut id: i32) -> io::Result<u32> {
        let mut next = self.threads.get_mut(&id).map(|thread| thread.take_next());
        let mut stops = 0;
        while let Some(resumed) = next {
            if stops == LONGEST_TURN {
                self.make_ready(id, resumed);
                break;
            }
            let thread = Pid::from_raw(id);
            self.show_time(id);
            let (mut at_end, mut handled) = (None, None);
            match resumed {
                Next::Run => ptrace::cont(thread, None)?,
                Next::RunWith(registers) => {
                    registers.store(thread)?;
                    ptrace::cont(thread, None)?;
                }
                Next::RunWithSignal(signal) => signal.deliver(thread)?,
                Next::EnterHandler(signal) => {
                    signal.deliver_and_step(thread)?;
                    handled = Some(signal);
                }
                Next::EndCall(task) => {
                    ptrace::syscall(thread, None)?;
                    at_end = Some(task);
                }
            }
            let status = self.await_stop(thread)?;
            stops += 1;
            self.stops += 1;
            next = match status {
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP) => self.on_call(id)?,
                WaitStatus::PtraceSyscall(_) => match at_end {
                    Some(at_end) => self.on_end_of_call(id, at_end)?,
                    None => Some(Next::Run),
                },
                WaitStatus::PtraceEvent(
                    _,
                    event @ (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK),
                ) => self.on_new_task(id, event)?,
                WaitStatus::PtraceEvent(leader, libc::PTRACE_EVENT_EXEC) => {
                    id = leader.as_raw();
                    self.on_new_program(id)?;
                    Some(Next::Run)
                }
                WaitStatus::Stopped(_, Signal::SIGTRAP) if handled.is_some() => {
                    Some(self.on_handler(id, handled.expect("it was checked"))?)
                }
                WaitStatus::Stopped(_, Signal::SIGSTOP) if self.watch.has_stopped() => match at_end {
                    Some(at_end) => Some(Next::EndCall(at_end)),
                    None => self.on_blocked_call(id)?,
                },
                WaitStatus::Stopped(_, Signal::SIGSEGV) => self.on_fault(id)?,
                WaitStatus::Stopped(_, signal) => self.on_signal(id, signal)?,
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => {
                    let process = self.threads[&id].process;
                    self.on_end(id, status)?;
                    if id != process {
                        self.await_end(process)?;
                    }
                    None
                }
                WaitStatus::PtraceEvent(..) => Some(Next::Run),
            };
        }
        Ok(stops)
    }

    /// Waits until a thread that runs has stopped or ended. If it has replaced the program, the first thread of the process
    /// has stopped in its place.
    fn await_stop(&mut self, thread: Pid) -> io::Result<WaitStatus> {
        self.streams.expect_output();
        self.watch.begin_turn(thread.as_raw());
        let status = loop {
            let status = wait_for(None)?;
            match status {
                _ if status.pid() == thread => break status,
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_EXEC) => break status,
                // A process ends with all its threads, and the kernel reports the first one last.
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => self.on_end(status.pid().as_raw(), status)?,
                _ => self.stopped_early.push(status.pid().as_raw()),
            }
        };
        self.watch.end_turn();
        Ok(status)
    }

    /// Answers the call at which a thread has stopped.
    fn on_call(&mut self, id: i32) -> io::Result<Option<Next>> {
        let thread = Pid::from_raw(id);
        let call = Registers::of(thread)?;
        match call.call() {
            libc::SYS_exit_group if self.threads[&id].process == self.program.as_raw() && !self.outlives_program() => {
                self.end = Some(End::Exited((call.arguments()[0] & 0xff) as u8));
                return Ok(None);
            }
            libc::SYS_exit_group => {
                self.free_robust_locks_of(self.threads[&id].process);
                ptrace::cont(thread, None)?;
                self.await_end(self.threads[&id].process)?;
                return Ok(None);
            }
            libc::SYS_exit => return self.end_thread(id).map(|()| None),
            _ => {}
        }
        let own = self.threads.get_mut(&id).expect("it runs");
        let (decision, first) = if std::mem::take(&mut own.may_read) {
            (self.accept(id, &call), None)
        } else {
            // A call that is made again keeps its first deadline.
            let first = own.interrupted.take_if(|wait| wait.call.is_same_call(&call)).map(|wait| wait.deadline);
            let Some(answer) = answer_to(call.call()) else { return Ok(Some(Next::Run)) };
            (answer(self, id, &call), first)
        };
        Ok(match decision {
            Decision::Make => Some(Next::Run),
            Decision::Answer(result) => Some(Next::RunWith(call.answered(result))),
            Decision::MakeAs(changed, mut at_end) => {
                if let (Task::Look(look), Some(first)) = (&mut at_end.task, first) {
                    look.deadline = first;
                }
                changed.store(thread)?;
                Some(Next::EndCall(at_end))
            }
            Decision::Wait(cause, deadline) => {
                let deadline = first.unwrap_or(deadline);
                if matches!(cause, Cause::Time) && deadline.is_some_and(|deadline| deadline <= self.now) {
                    // Others have their turns first.
                    self.make_ready(id, Next::RunWith(call.answered(0)));
                } else {
                    let at_deadline = match call.call() {
                        libc::SYS_futex => -i64::from(libc::ETIMEDOUT),
                        _ if reads(&call) => -i64::from(libc::EAGAIN),
                        _ => 0,
                    };
                    self.wait(id, call, cause, deadline, at_deadline);
                }
                None
            }
            Decision::WaitFor(deadline, result) => {
                self.wait(id, call, Cause::Clock, Some(deadline), result);
                None
            }
            Decision::GiveUp(what) => {
                let reason = format!("the program uses {what}, which virtual time does not support; use --time wall");
                self.end = Some(End::GaveUp(reason));
                None
            }
        })
    }

    /// Continues after a call that the kernel has carried out in another form.
    fn on_end_of_call(&mut self, id: i32, AtEnd { call, task }: AtEnd) -> io::Result<Option<Next>> {
        let registers = Registers::of(Pid::from_raw(id))?;
        let own = registers.with_arguments(call.arguments());
        Ok(Some(Next::RunWith(match task {
            Task::RestoreArguments => own,
            Task::Write(texts) => {
                texts.iter().for_each(|(address, text)| self.memory_of(id).write(*address, text));
                own
            }
            Task::FillFile(content) => {
                self.fill_file(id, registers.result(), &content);
                own
            }
            Task::WriteCode(distance, code) => {
                if let Ok(begin) = u64::try_from(registers.result()) {
                    self.memory_of(id).write(begin + distance, code);
                }
                own
            }
            Task::EnterRest(written) => return self.enter_rest(id, call, written),
            Task::WriteRest(before) => return self.end_rest(id, call, before, registers).map(Some),
            Task::NoteTimerFile => {
                self.on_timer_file(id, &call, registers.result());
                own
            }
            Task::NoteSocket => {
                self.on_socket(id, &call, registers.result());
                own
            }
            Task::NoteConnection => {
                self.on_connection(id, &call, registers.result());
                own
            }
            Task::NoteDatagram { name } => own.answered(self.on_datagram(id, &call, name, registers.result())),
            Task::GiveNumber => match i32::try_from(registers.result()) {
                Ok(group @ 1..) => own.answered(i64::from(self.virtual_pid(group))),
                _ => own,
            },
            Task::Answer(result) => own.answered(result),
            Task::AwaitEnd(processes) => {
                for process in processes {
                    self.await_end(process)?;
                }
                own
            }
            Task::Look(look) => return self.on_look(id, call, look, registers),
            Task::Read => {
                if registers.result() == 0 && !self.never_blocks(id, call.arguments()[0]) {
                    self.wait(id, call, Cause::Files { seen: self.events, sets: Vec::new() }, None, 0);
                    return Ok(None);
                }
                self.threads.get_mut(&id).expect("it runs").may_read = true;
                call.before_call()
            }
        })))
    }

    /// Continues after a call that did not wait.
    fn on_look(&mut self, id: i32, call: Registers, look: Look, registers: Registers) -> io::Result<Option<Next>> {
        let result = registers.result();
        let own = registers.with_arguments(call.arguments());
        let (is_vain, at_deadline) = match look.answer {
            LookAnswer::Result(at_deadline) => (result == at_deadline, at_deadline),
            LookAnswer::Child => (result == 0, 0),
            LookAnswer::Signal(_) => (result == -i64::from(libc::EAGAIN), -i64::from(libc::EAGAIN)),
            LookAnswer::Siginfo(address) => {
                let sender = self.memory_of(id).word(address + super::signals::SENDER);
                (result == 0 && sender == 0, 0)
            }
        };
        self.write_rest_of_select(id, &call, look.deadline);
        if !is_vain {
            return Ok(Some(Next::RunWith(match look.answer {
                LookAnswer::Child if result > 0 => {
                    let child = i32::try_from(result).map_err(io::Error::other)?;
                    own.answered(i64::from(self.forget_process(child)))
                }
                LookAnswer::Siginfo(address) | LookAnswer::Signal(address) if result >= 0 && address != 0 => {
                    let child = self.name_sender(id, address);
                    if matches!(look.answer, LookAnswer::Siginfo(_)) && call.arguments()[3] & libc::WNOWAIT as u64 == 0
                    {
                        self.forget_process(child);
                    }
                    own
                }
                _ => own,
            })));
        }
        if look.deadline.is_none_or(|deadline| deadline > self.now) {
            self.wait(id, call, Cause::Files { seen: self.events, sets: look.sets }, look.deadline, at_deadline);
            return Ok(None);
        }
        // A program that looks again and again without waiting lets time pass.
        if let Decision::Wait(cause, until) = self.note_look() {
            self.wait(id, call, cause, until, at_deadline);
            return Ok(None);
        }
        Ok(Some(Next::RunWith(own)))
    }

    /// Returns whether a call on this file returns at once, with an error if there is nothing to read.
    fn never_blocks(&self, id: i32, file: u64) -> bool {
        let process = self.threads[&id].process;
        let flags = about_file(process, file, "flags:").and_then(|flags| i32::from_str_radix(&flags, 8).ok());
        flags.is_none_or(|flags| flags & libc::O_NONBLOCK != 0)
    }

    /// Lets a thread wait that the kernel has blocked in a call without a row in the table of calls: a `write` into a full
    /// pipe, for example. The thread makes the call again when something has happened.
    fn on_blocked_call(&mut self, id: i32) -> io::Result<Option<Next>> {
        let call = Registers::of(Pid::from_raw(id))?;
        if let Some(written) = self.written_part(id, &call) {
            return self.write_rest(id, call, written).map(Some);
        }
        if !call.was_interrupted() {
            if self.watch.is_over_limit() {
                self.end = Some(End::Endless(self.explain_endless_turn(id, call)));
                return Ok(None);
            }
            return Ok(Some(Next::Run));
        }
        self.wait(id, call, Cause::Files { seen: self.events, sets: Vec::new() }, None, 0);
        Ok(None)
    }

    /// Takes note of a thread that has ended with its process.
    fn on_end(&mut self, id: i32, status: WaitStatus) -> io::Result<()> {
        let Some(thread) = self.threads.get(&id) else { return Ok(()) };
        let process = thread.process;
        self.forget_thread(id);
        if id == process {
            self.note_end(process, End::of(status));
        }
        Ok(())
    }

    /// Answers an instruction that reads the counter of the processor. Any other fault is the program's own.
    fn on_fault(&mut self, id: i32) -> io::Result<Option<Next>> {
        const READ_COUNTER: &[u8] = &[0x0f, 0x31];
        const READ_COUNTER_AND_PROCESSOR: &[u8] = &[0x0f, 0x01, 0xf9];
        let mut registers = Registers::of(Pid::from_raw(id))?;
        let own = &mut registers.0;
        let code = self.memory_of(id).read(own.rip, 3);
        let length = match code.as_slice() {
            READ_COUNTER_AND_PROCESSOR => {
                own.rcx = 0;
                3
            }
            code if code.starts_with(READ_COUNTER) => 2,
            _ => return self.on_signal(id, Signal::SIGSEGV),
        };
        // `master` itself reads the counter now and then before it becomes the program. That must not show later.
        if self.process_of(id).scratch != 0 {
            self.looks += 1;
            // Two ticks are a nanosecond.
            self.counter = (self.counter + 1).max(self.now * 2);
        }
        let ticks = self.counter;
        (own.rax, own.rdx) = (ticks & 0xffff_ffff, ticks >> 32);
        own.rip += length;
        Ok(Some(Next::RunWith(registers)))
    }
}
