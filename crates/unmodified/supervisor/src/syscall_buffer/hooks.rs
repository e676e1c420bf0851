//! Runs a thread with its buffer, and tells the parts of the supervisor what the saved stops would have told them.

use std::io;

use nix::libc;
use splitbrain_container::NO_PATCHING;
use splitbrain_sys::syscall_hook::MAX_CALLS;

use crate::ids::Tid;
use crate::run_queue::{MAX_COST_PER_TURN, STOP_COST};
use crate::state::{ExitReason, Supervisor};
use crate::syscall_buffer::state::{CallKind, LoggedCall, SyscallBuffer};
use crate::tracing::{Resumption, TraceEvent};
use crate::watchdog::Trigger;

/// What a thread has done since it was resumed.
pub struct BufferedRun {
    /// `None` if only the buffer has caused it, or if it is an interrupt, which is for a thread that makes no syscalls.
    pub event: Option<TraceEvent>,
    /// Whether it has made a call whose stop would have counted.
    pub has_used_buffer: bool,
}

impl Supervisor {
    /// Like `await_event`, but the thread may use its buffer.
    pub fn await_buffered_event(
        &mut self,
        tid: Tid,
        resumption: Resumption,
        trigger: Trigger,
    ) -> io::Result<BufferedRun> {
        let pid = self.tasks[tid].pid;
        let buffer = match self.buffering.buffer_of(&self.tasks[pid]) {
            Some(buffer) if self.may_buffer(tid) => buffer,
            _ => {
                let event = self.await_event(tid, resumption, Some(trigger))?;
                return Ok(BufferedRun { event: Some(event), has_used_buffer: false });
            }
        };
        let network = self.network.as_mut().expect("node has a network");
        self.buffering.publish(&mut buffer.borrow_mut(), pid, &self.tasks[pid], network);
        buffer.borrow().turn_on(self.tasks[pid].hook_sampling());
        let event = self.await_event(tid, resumption, Some(trigger));
        let event = event.and_then(|event| self.buffering.leave_hook(&buffer.borrow(), tid, event));
        let calls = buffer.borrow().turn_off();
        let event = event?;

        let has_used_buffer = self.tasks.thread(tid).is_some() && self.replay_log(tid, &buffer.borrow(), calls);
        // The watchdog only means to interrupt a thread that makes no syscalls.
        let event = event.filter(|event| !has_used_buffer || !matches!(event, TraceEvent::Interrupt));
        Ok(BufferedRun { event, has_used_buffer })
    }

    /// Returns whether the stops of the next calls would do nothing that the thread could notice.
    fn may_buffer(&self, tid: Tid) -> bool {
        let calls = MAX_CALLS as u64;
        let is_within_limits =
            self.run_queue.cost + calls * STOP_COST < MAX_COST_PER_TURN && self.has_free_calls(tid, calls);
        let is_counted = self.spin.has_known_loops() || self.tasks.process_of(tid).spin.has_stopped_sampling();
        // The next stop would close sockets, fire timers, or continue a syscall.
        let has_work_due =
            self.has_closed_fds || self.network().has_timer_due(&self.clock) || self.tasks[tid].interrupted.is_some();
        is_within_limits
            && !(is_counted || has_work_due || self.kernel_signals.are_expected() || self.may_need_netpoll(tid))
    }

    /// Replays so many calls. Returns whether any of their stops would have counted.
    fn replay_log(&mut self, tid: Tid, buffer: &SyscallBuffer, calls: usize) -> bool {
        let mut has_counted = false;
        for index in 0..calls {
            let call = buffer.call(index);
            has_counted |= call.as_ref().is_some_and(LoggedCall::is_counted);
            if !call.is_some_and(|call| self.replay(tid, buffer, &call)) {
                let reason = format!("the syscall buffer is inconsistent; to run without it, set {NO_PATCHING}=1");
                self.end = Some(ExitReason::Unsupported(reason));
                break;
            }
        }
        has_counted
    }

    /// Does what the stop of a logged call would have done. Returns `false` if that contradicts what the hook has done.
    fn replay(&mut self, tid: Tid, buffer: &SyscallBuffer, call: &LoggedCall) -> bool {
        match &call.kind {
            CallKind::Socket(transfer) => {
                let network = self.network.as_mut().expect("node has a network");
                let transferred = transfer.replay(buffer, network, &self.clock);
                self.count_call(tid, call);
                transfer.has_result(transferred)
            }
            CallKind::File(fd) => {
                if call.number == libc::SYS_close {
                    self.note_closed(tid, *fd..=*fd);
                }
                if call.is_counted() {
                    self.count_call(tid, call);
                }
                true
            }
            CallKind::Sample { reads, sample } => self.tasks.process_of_mut(tid).add_sample_of_hook(*reads, sample),
        }
    }

    /// Accounts for a call as its stop would have.
    fn count_call(&mut self, tid: Tid, call: &LoggedCall) {
        self.take_free_calls(tid, 1);
        self.note_syscall(tid, call.number, call.site);
        self.pass_on_wakeups();
    }
}
