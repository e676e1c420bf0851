//! Connects the syscall buffer to the parts of the supervisor that would have seen the stops which it saves.

use std::io;
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::NO_PATCHING;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_sys::syscall_hook::MAX_CALLS;

use crate::abi::Address;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::registers::Registers;
use crate::run_queue::{MAX_COST_PER_TURN, STOP_COST};
use crate::state::{ExitReason, Supervisor};
use crate::syscall_buffer::patching::{PlannedPatch, map_buffer};
use crate::syscall_buffer::state::{FILE_SYSCALLS, SyscallBuffer};
use crate::tracing::{Resumption, TraceEvent};
use crate::watchdog::Trigger;

/// What a thread has done since it was resumed.
pub struct BufferedRun {
    /// `None` if only the buffer has caused it, or if it is an interrupt, which is for a thread that makes no syscalls.
    pub event: Option<TraceEvent>,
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
        self.buffering.begin_run(&mut buffer.borrow_mut(), pid, &self.tasks[pid].descriptors, network);
        let event = self.await_event(tid, resumption, Some(trigger));
        let event = event.and_then(|event| self.buffering.leave_hook(&buffer.borrow(), tid, event));
        let calls = buffer.borrow().turn_off();
        // The watchdog only means to interrupt a thread that makes no syscalls.
        let event = event?.filter(|event| calls == 0 || !matches!(event, TraceEvent::Interrupt));

        if self.tasks.thread(tid).is_some() {
            let is_consistent = (0..calls).all(|index| self.replay(tid, &buffer.borrow(), index));
            if !is_consistent {
                let reason = format!("the syscall buffer is inconsistent; to run without it, set {NO_PATCHING}=1");
                self.end = Some(ExitReason::Unsupported(reason));
            }
        }
        Ok(BufferedRun { event, has_used_buffer: calls > 0 })
    }

    /// Notes the result of a syscall at whose entry a thread is stopped, so that the next one may need no stop.
    pub fn note_bufferable(&mut self, tid: Tid, syscall: &Registers, result: i64) {
        if self.are_all_syscalls_observed() || !self.buffering.could_answer(syscall.number(), result) {
            return;
        }
        let Some(file) = self.tasks.process_of(tid).descriptors.get(syscall.fd()) else { return };
        let Some(socket) = file.ip_socket() else { return };
        if !self.network().is_tcp(socket) {
            return;
        }
        self.count_avoidable_stop(tid, syscall);
        let network = self.network.as_mut().expect("node has a network");
        self.buffering.add_socket(&self.tasks, tid, &file, socket, result, network);
    }

    /// Notes a new fd of a virtual file, so that reading and closing it may need no stop.
    pub fn note_virtual_file(&mut self, tid: Tid, fd: Fd) {
        if let Some(file) = self.passable_file(tid, fd) {
            let network = self.network.as_mut().expect("node has a network");
            self.buffering.add_file(&self.tasks, tid, &file, network);
        }
    }

    /// Notes a `read` or `close` at whose entry a thread is stopped, so that later ones may need no stop.
    pub fn note_passable(&mut self, tid: Tid, syscall: &Registers) {
        // A patch would add instructions to a loop that polls the file, which `spin/` is observing.
        let is_passable = FILE_SYSCALLS.contains(&syscall.number()) && self.passable_file(tid, syscall.fd()).is_some();
        if is_passable && self.may_buffer(tid) {
            self.count_avoidable_stop(tid, syscall);
        }
    }

    /// Returns a virtual file with a fixed text, if the hook may pass its calls on. Their handlers decide nothing.
    fn passable_file(&self, tid: Tid, fd: Fd) -> Option<Rc<Descriptor>> {
        if self.network.is_none() || !self.buffering.is_enabled || self.are_all_syscalls_observed() {
            return None;
        }
        let file = self.tasks.process_of(tid).descriptors.get(fd)?;
        let FileKind::Substitute(substitute) = &file.kind else { return None };
        matches!(substitute.file.content, Content::Text(_)).then_some(file)
    }

    fn are_all_syscalls_observed(&self) -> bool {
        self.debugger.is_some() || self.syscall_log.is_some() || self.stalls.is_some() || self.options.cost.is_some()
    }

    /// Counts a stop that the hook could have saved, and patches its site if that is frequent.
    fn count_avoidable_stop(&mut self, tid: Tid, syscall: &Registers) {
        let site = syscall.syscall_address();
        let is_patch_due = self.tasks.process_of_mut(tid).patches.count_stop(site);
        if is_patch_due {
            let outcome = if self.patch(tid, site).is_some() { "is patched" } else { "cannot be patched" };
            log::debug!(target: SCHEDULER, "the syscall of thread {} at {site:#x} {outcome}", self.tasks.log_id(tid));
        }
    }

    /// Returns whether the stops of the next calls would do nothing that the thread could notice.
    fn may_buffer(&self, tid: Tid) -> bool {
        let calls = MAX_CALLS as u64;
        let is_within_limits =
            self.run_queue.cost + calls * STOP_COST < MAX_COST_PER_TURN && self.clock.has_free_polls(calls);
        let is_counted = self.spin.has_known_loops()
            || self.tasks.process_of(tid).spin.has_stopped_sampling()
            || self.period_needs_stops(tid);
        // The next stop would close sockets, fire timers, or continue a syscall.
        let has_work_due =
            self.has_closed_fds || self.network().has_timer_due(&self.clock) || self.tasks[tid].interrupted.is_some();
        is_within_limits
            && !(is_counted || has_work_due || self.kernel_signals.are_expected() || self.may_need_netpoll(tid))
    }

    /// Does what the stop of a logged call would have done. Returns whether the program has got the same result.
    fn replay(&mut self, tid: Tid, buffer: &SyscallBuffer, index: usize) -> bool {
        let Some(call) = buffer.call(index) else { return false };
        let mut is_same = true;
        let mut action = PassThrough;
        if let Some(transfer) = &call.transfer {
            let network = self.network.as_mut().expect("node has a network");
            let transferred = transfer.replay(buffer, network, &self.clock);
            if transferred == Err(Errno::AGAIN) {
                self.clock.count_empty_polls(1);
            }
            is_same = transfer.has_result(transferred);
            action = Return(transfer.result);
        } else if call.number == libc::SYS_close {
            self.note_closed(tid, call.fd..=call.fd);
        }
        self.note_syscall(tid, call.number, call.site);
        let syscall = Registers::zeroed().replaced_by(call.number, [0; 6]);
        self.pace_syscall_loop(tid, &syscall, action);
        self.pass_on_wakeups();
        is_same
    }

    /// Leads the syscall instruction at `site` through the hook. Returns `None` if that is not possible.
    fn patch(&mut self, tid: Tid, site: Address) -> Option<()> {
        let process = self.tasks.process_of(tid);
        // A thread that was taken out of a loop may be in the middle of the replaced instructions.
        if process.spin.was_preempted() || self.spin.has_known_loops() {
            return None;
        }
        let patch = PlannedPatch::find(&self.tasks, tid, site)?;
        if !process.patches.has_buffer() {
            let address = patch.address_for_buffer(tid)?;
            let inject = || self.inject(tid);
            let dup_fd = |fd| self.dup_fd(tid, fd);
            let buffer = map_buffer(&process.memory, self.scratch(tid), address, inject, dup_fd)?;
            self.tasks.process_of_mut(tid).patches.set_buffer(buffer);
        }
        patch.apply(self.tasks.process_of(tid))
    }
}
