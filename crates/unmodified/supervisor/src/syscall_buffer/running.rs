//! Decides whether a thread may use its buffer, and replays the calls that it has made there.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::NO_PATCHING;
use splitbrain_sys::syscall_hook::MAX_CALLS;
use splitbrain_tcpip::{ReadRequest, WriteRequest};

use crate::abi::PR_SET_SYSCALL_USER_DISPATCH;
use crate::action::SyscallAction::Return;
use crate::ids::Tid;
use crate::registers::{Registers, failure};
use crate::run_queue::{MAX_COST_PER_TURN, STOP_COST};
use crate::state::{ExitReason, Supervisor};
use crate::syscall_buffer::state::{LoggedCall, SyscallBuffer};
use crate::tracing::{Resumption, Signal, TraceEvent, WaitStatus};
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
        let Some(buffer) = self.open_buffer(tid) else {
            let event = Some(self.await_event(tid, resumption, Some(trigger))?);
            return Ok(BufferedRun { event, has_used_buffer: false });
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
            let reason = format!("the syscall buffer is inconsistent; to run without it, set {NO_PATCHING}=1");
            self.end = Some(ExitReason::Unsupported(reason));
        }
        Ok(BufferedRun { event: (!is_hidden).then_some(event), has_used_buffer: count > 0 })
    }

    /// Turns on the buffer of a thread's process, if it has one that it may use now.
    fn open_buffer(&mut self, tid: Tid) -> Option<Rc<RefCell<SyscallBuffer>>> {
        let pid = self.tasks[tid].pid;
        let buffer = Rc::clone(self.tasks[pid].patches.buffer.as_ref()?);
        if !self.may_buffer(tid) {
            return None;
        }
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
        let is_counted = self.spin.has_known_loops() || self.tasks.process_of(tid).spin.has_stopped_sampling();
        // The next stop would close sockets, fire timers, or continue a syscall.
        let has_work_due = self.has_closed_fds
            || self.network().stack.has_timer_due(self.clock.now())
            || self.tasks[tid].interrupted.is_some();
        self.buffering.is_enabled
            && is_within_limits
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

    /// Notes a seccomp stop that may clear `O_NONBLOCK`, or install a filter. Returns whether it occurs only for the
    /// buffer, and so must not count.
    pub fn handle_uncounted_for_buffer(&mut self, syscall: &Registers) -> bool {
        let [option, command, flags, ..] = syscall.args().map(|arg| arg as i32);
        match syscall.number() {
            libc::SYS_fcntl if command == libc::F_SETFL => {
                self.buffering.flag_changes += 1;
                return flags & (libc::O_DIRECT | libc::O_ASYNC) == 0;
            }
            libc::SYS_ioctl if command == libc::FIONBIO as i32 => self.buffering.flag_changes += 1,
            libc::SYS_prctl if ![libc::PR_SET_SECCOMP, PR_SET_SYSCALL_USER_DISPATCH].contains(&option) => return false,
            // The filter has to see all syscalls of the program, and might kill it for those of a patch.
            libc::SYS_prctl | libc::SYS_seccomp => self.buffering.is_enabled = false,
            _ => return false,
        }
        true
    }
}
