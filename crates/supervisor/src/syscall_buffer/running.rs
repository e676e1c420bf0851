//! Decides whether a thread may use its buffer, and replays the calls that it has made there.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;
use splitbrain_net::{ReadRequest, WriteRequest};
use splitbrain_sys::syscall_hook::MAX_CALLS;

use crate::action::SyscallAction::Return;
use crate::ids::Tid;
use crate::registers::{Registers, failure};
use crate::run_queue::{MAX_COST_PER_TURN, STOP_COST};
use crate::state::{ExitReason, Supervisor};
use crate::syscall_buffer::state::{LoggedCall, SyscallBuffer};
use crate::tracing::{Resumption, Signal, TraceEvent, WaitStatus};
use crate::watchdog::Trigger;

impl Supervisor {
    /// Like `await_event`, but the thread may use its buffer. Also returns whether it has. The event is `None` if only
    /// the buffer has caused it, or if it is an interrupt, which was meant for a thread that makes no syscalls.
    pub fn await_buffered_event(
        &mut self,
        tid: Tid,
        resumption: Resumption,
        trigger: Trigger,
    ) -> io::Result<(Option<TraceEvent>, bool)> {
        let Some(buffer) = self.open_buffer(tid) else {
            return Ok((Some(self.await_event(tid, resumption, Some(trigger))?), false));
        };
        let event = self.await_event(tid, resumption, Some(trigger));
        let (count, event) = (buffer.borrow().turn_off(), event?);
        let mut is_hidden = count > 0 && matches!(event, TraceEvent::Interrupt);
        if let TraceEvent::Interrupt | TraceEvent::Stop(WaitStatus::Stopped(..)) = event
            && let Some(registers) = buffer.borrow().leave_hook(Registers::of(tid)?)
        {
            registers.store(tid)?;
            // The hook may have changed a slot for a call that it has not logged.
            self.buffering.last_process = None;
            // A bad pointer must give `EFAULT`, which the handler of the syscall sees to.
            is_hidden |= matches!(event, TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGSEGV | Signal::SIGBUS)));
        }
        if self.tasks.thread(tid).is_some() && !(0..count).all(|index| self.replay(tid, &buffer.borrow(), index)) {
            let reason = "the program has overwritten splitbrain's syscall buffer; to run without that, set \
                SPLITBRAIN_NO_PATCHING=1";
            self.end = Some(ExitReason::Unsupported(reason.to_owned()));
        }
        Ok(((!is_hidden).then_some(event), count > 0))
    }

    /// Turns on the buffer of a thread's process, if it has one that it may use now.
    fn open_buffer(&mut self, tid: Tid) -> Option<Rc<RefCell<SyscallBuffer>>> {
        let pid = self.tasks[tid].pid;
        let buffer = Rc::clone(self.tasks[pid].patches.buffer.as_ref().filter(|_| self.may_buffer(tid))?);
        let has_switched = self.buffering.last_process.replace(pid) != Some(pid);
        let (table, stack) = (&self.tasks[pid].descriptors, &mut self.network.as_mut()?.stack);
        buffer.borrow_mut().publish(table, self.buffering.flag_changes, has_switched, stack);
        buffer.borrow().turn_on();
        Some(buffer)
    }

    /// Returns whether the stops of the next reads and writes would do nothing that the thread could notice.
    fn may_buffer(&self, tid: Tid) -> bool {
        let calls = MAX_CALLS as u64;
        let is_within_limits =
            self.run_queue.cost + calls * STOP_COST < MAX_COST_PER_TURN && self.clock.has_free_polls(calls);
        let is_counted =
            !self.spin.known_loops.is_empty() || self.tasks.process_of(tid).spin.calibration.has_given_up();
        // The next stop would close sockets, fire timers, or continue a syscall.
        let has_work_due = self.has_closed_fds
            || self.network().stack.has_timer_due(self.clock.now())
            || self.tasks[tid].interrupted.is_some();
        is_within_limits
            && !(is_counted || has_work_due || self.kernel_signals.are_expected() || self.may_need_netpoll(tid))
    }

    /// Does what the stop of a call would have done. Returns whether the program has got the same result.
    fn replay(&mut self, tid: Tid, buffer: &SyscallBuffer, index: usize) -> bool {
        let Some(LoggedCall { site, number, socket, length, result }) = buffer.call(index) else { return false };
        let transferred = match number {
            libc::SYS_read | libc::SYS_recvfrom => {
                let request = ReadRequest { room: length, flags: 0, copied: 0, control_room: 0, may_block: false };
                self.stack().read(socket, &request, |_| Ok(())).map(|result| result.length)
            }
            libc::SYS_write | libc::SYS_sendto => {
                let request = WriteRequest { length, flags: 0, name: None, control: &[], is_continued: false };
                self.stack().write(socket, &request, |length| Ok(buffer.written_bytes(index, length)))
            }
            _ => return false,
        };
        self.note_syscall(tid, number, site);
        if transferred == Err(Errno::AGAIN) {
            self.clock.count_empty_polls(1);
        }
        self.pace_syscall_loop(tid, &Registers::zeroed().replaced_by(number, [0; 6]), Return(result));
        self.pass_on_wakeups();
        transferred.map_or_else(failure, |length| length as i64) == result
    }

    /// Notes a syscall that may clear `O_NONBLOCK`. Returns whether it has stopped only for that.
    pub fn note_flag_change(&mut self, syscall: &Registers) -> bool {
        let [_, command, flags, ..] = syscall.args().map(|arg| arg as i32);
        let has_other_reason = match syscall.number() {
            libc::SYS_fcntl if command == libc::F_SETFL => flags & (libc::O_DIRECT | libc::O_ASYNC) != 0,
            libc::SYS_ioctl if command == libc::FIONBIO as i32 => false,
            _ => return false,
        };
        self.buffering.flag_changes += 1;
        !has_other_reason
    }
}
