//! Keeps the slots of a buffer valid, takes a stopped thread out of the hook, and replays its calls on sockets.

use std::cell::{RefCell, RefMut};
use std::io;
use std::rc::Rc;

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_tcpip::SocketId;

use crate::abi::PR_SET_SYSCALL_USER_DISPATCH;
use crate::clock::Clock;
use crate::descriptors::Descriptor;
use crate::ids::{Pid, Tid};
use crate::network::Network;
use crate::process::Process;
use crate::registers::{Registers, failure};
use crate::syscall_buffer::state::{LoggedTransfer, NodeBuffering, SOCKET_SYSCALLS, SyscallBuffer};
use crate::tasks::Tasks;
use crate::tracing::{Signal, TraceEvent, WaitStatus};

impl NodeBuffering {
    /// Returns the buffer of a process, if it has one and buffering is still enabled.
    pub(super) fn buffer_of(&self, process: &Process) -> Option<Rc<RefCell<SyscallBuffer>>> {
        if self.is_enabled { process.patches.buffer.clone() } else { None }
    }

    /// Publishes what the fds of a process would return.
    pub(super) fn publish(&mut self, buffer: &mut SyscallBuffer, pid: Pid, process: &Process, network: &mut Network) {
        let has_switched = self.last_process != Some(pid);
        self.last_process = Some(pid);
        buffer.publish(&process.descriptors, self.flag_changes, has_switched, network);
    }

    /// Takes a thread out of the hook, if `event` has stopped it there. Returns the event, unless it would not have
    /// occurred without the buffer.
    pub(super) fn leave_hook(
        &mut self,
        buffer: &SyscallBuffer,
        tid: Tid,
        event: TraceEvent,
    ) -> io::Result<Option<TraceEvent>> {
        if let TraceEvent::Interrupt | TraceEvent::Stop(WaitStatus::Stopped(..)) = event
            && let Some(registers) = buffer.leave_hook(Registers::of(tid)?)
        {
            registers.store(tid)?;
            // The hook may have changed a slot for a call that it has not logged.
            self.last_process = None;
            // A bad pointer must give `EFAULT`, which the handler of the syscall sees to.
            if matches!(event, TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGSEGV | Signal::SIGBUS))) {
                return Ok(None);
            }
        }
        Ok(Some(event))
    }

    /// Returns whether the hook could have given this result to a syscall on a TCP socket.
    pub(super) fn could_answer(&self, number: i64, result: i64) -> bool {
        self.is_enabled && SOCKET_SYSCALLS.contains(&number) && (result > 0 || result == failure(Errno::AGAIN))
    }

    /// Gives a socket a slot, if the thread's process has a buffer. A syscall on the socket has just returned `result`.
    pub(super) fn add_socket(
        &mut self,
        tasks: &Tasks,
        tid: Tid,
        file: &Descriptor,
        socket: SocketId,
        result: i64,
        network: &mut Network,
    ) {
        let Some(mut buffer) = self.buffer_for_new_slot(tasks, tid) else { return };
        let is_nonblocking = result == failure(Errno::AGAIN) && file.flags(tid).contains(OFlags::NONBLOCK);
        buffer.add_socket(file, socket, is_nonblocking, network);
    }

    /// Gives a file a slot, if the thread's process has a buffer.
    pub(super) fn add_file(&mut self, tasks: &Tasks, tid: Tid, file: &Descriptor, network: &mut Network) {
        if let Some(mut buffer) = self.buffer_for_new_slot(tasks, tid) {
            buffer.add_file(file, network);
        }
    }

    fn buffer_for_new_slot<'t>(&mut self, tasks: &'t Tasks, tid: Tid) -> Option<RefMut<'t, SyscallBuffer>> {
        let buffer = tasks.process_of(tid).patches.buffer.as_ref()?;
        // A relative that shares the buffer must not use the slot.
        self.last_process.take_if(|last| *last != tasks[tid].pid);
        Some(buffer.borrow_mut())
    }

    /// Notes a seccomp stop that may clear `O_NONBLOCK`, or install a filter. Returns whether it occurs only for the
    /// buffer, and so must not count.
    pub fn on_seccomp_stop(&mut self, syscall: &Registers) -> bool {
        let (option, command, flags): (i32, i32, i32) = syscall.decode();
        match syscall.number() {
            libc::SYS_fcntl if command == libc::F_SETFL => {
                self.flag_changes += 1;
                return flags & (libc::O_DIRECT | libc::O_ASYNC) == 0;
            }
            libc::SYS_ioctl if command == libc::FIONBIO as i32 => self.flag_changes += 1,
            libc::SYS_prctl if ![libc::PR_SET_SECCOMP, PR_SET_SYSCALL_USER_DISPATCH].contains(&option) => return false,
            // The filter has to see all syscalls of the program, and might kill it for those of a patch.
            libc::SYS_prctl | libc::SYS_seccomp => self.is_enabled = false,
            _ => return false,
        }
        true
    }
}

impl LoggedTransfer {
    /// Makes the read or write on the IP stack. Returns how many bytes it has transferred.
    pub fn replay(&self, buffer: &SyscallBuffer, network: &mut Network, clock: &Clock) -> Result<usize, Errno> {
        if self.is_read {
            network.replay_read(self.socket, self.length, clock)
        } else {
            network.replay_write(self.socket, self.length, clock, |length| buffer.written_bytes(self.index, length))
        }
    }

    /// Returns whether the hook has given the program this result.
    pub fn has_result(&self, transferred: Result<usize, Errno>) -> bool {
        match transferred {
            Ok(length) => self.result == length as i64,
            Err(errno) => self.result == failure(errno),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn syscall(number: i64, [first, second, third]: [i32; 3]) -> Registers {
        Registers::zeroed().replaced_by(number, [first, second, third, 0, 0, 0].map(|arg| arg as u64))
    }

    #[test]
    fn only_transfers_and_eagain_are_buffered() {
        let buffering = NodeBuffering::new(true);
        assert!(buffering.could_answer(libc::SYS_write, 1));
        assert!(buffering.could_answer(libc::SYS_read, failure(Errno::AGAIN)));
        assert!(!buffering.could_answer(libc::SYS_read, 0));
        assert!(!buffering.could_answer(libc::SYS_write, failure(Errno::PIPE)));
        assert!(!buffering.could_answer(libc::SYS_writev, 1));
    }

    #[test]
    fn seccomp_filter_of_the_program_disables_buffering() {
        let mut buffering = NodeBuffering::new(true);
        assert!(!buffering.on_seccomp_stop(&syscall(libc::SYS_prctl, [libc::PR_SET_NAME, 0, 0])));
        assert!(buffering.could_answer(libc::SYS_read, 1));
        assert!(buffering.on_seccomp_stop(&syscall(libc::SYS_prctl, [libc::PR_SET_SECCOMP, 0, 0])));
        assert!(!buffering.could_answer(libc::SYS_read, 1));
    }

    #[test]
    fn setfl_is_uncounted_unless_its_handler_needs_it() {
        let mut buffering = NodeBuffering::new(true);
        assert!(buffering.on_seccomp_stop(&syscall(libc::SYS_fcntl, [3, libc::F_SETFL, 0])));
        assert!(!buffering.on_seccomp_stop(&syscall(libc::SYS_fcntl, [3, libc::F_SETFL, libc::O_ASYNC])));
        assert_eq!(buffering.flag_changes, 2);
    }
}
