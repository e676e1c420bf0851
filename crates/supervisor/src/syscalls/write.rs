//! Completes blocking writes that exceed the room in a pipe or socket.
//!
//! Writes are not intercepted. One that blocks is interrupted by the watchdog, and returns a short
//! count. A program without signal handlers does not expect that, so the supervisor makes the thread
//! write the rest in further syscalls.

use std::io;
use std::rc::Rc;

use nix::libc;

use crate::abi::Iovec;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::streams::is_writable;
use crate::thread::{OnExit, Resume, WaitReason};

impl Supervisor {
    /// Returns how much an interrupted write has written; `None` if the thread is not in a write, or
    /// if that is complete or has failed.
    pub fn partial_write(&self, tid: Tid, syscall: &Registers) -> Option<u64> {
        let total = Iovec::total_length(&self.iovecs_of(tid, syscall)?);
        let written = if syscall.was_interrupted() { 0 } else { u64::try_from(syscall.result()).ok()? };
        (written < total && (written > 0 || syscall.was_interrupted())).then_some(written)
    }

    /// Returns the buffers of a write; `None` for another syscall, or for a bad pointer.
    fn iovecs_of(&self, tid: Tid, syscall: &Registers) -> Option<Vec<Iovec>> {
        let (memory, [_, pointer, count, ..]) = (self.memory(tid), syscall.args());
        match syscall.number() {
            libc::SYS_write | libc::SYS_sendto => Some(vec![Iovec { iov_base: pointer, iov_len: count }]),
            libc::SYS_writev => memory.read_iovecs(pointer, count).ok(),
            libc::SYS_sendmsg => memory.read_message_iovecs(&memory.read(pointer).ok()?).ok(),
            _ => None,
        }
    }

    /// Makes a thread write the rest of the buffer in which its write has stopped.
    pub fn continue_write(&mut self, tid: Tid, syscall: Registers, written: u64) -> io::Result<Resume> {
        let [fd, _, sendmsg_flags, sendto_flags, ..] = syscall.args();
        let mut end = 0;
        let current = self.iovecs_of(tid, &syscall).unwrap_or_default().into_iter().find(|iovec| {
            end += iovec.iov_len;
            end > written
        });
        let next = match current {
            Some(Iovec { iov_base, iov_len }) if written > 0 => {
                let remaining = end - written;
                let args = [fd, iov_base + iov_len - remaining, remaining, 0, 0, 0];
                match syscall.number() {
                    libc::SYS_sendto => syscall.replaced_by(libc::SYS_sendto, args).with_arg(3, sendto_flags),
                    libc::SYS_sendmsg => syscall.replaced_by(libc::SYS_sendto, args).with_arg(3, sendmsg_flags),
                    _ => syscall.replaced_by(libc::SYS_write, args),
                }
            }
            // Repeat the whole syscall, so that a datagram is not split.
            _ => syscall,
        };
        next.rewound().store(tid)?;
        Ok(Resume::ToSyscallStop(syscall, OnExit::EnterWrite { written }))
    }

    /// Lets a thread at the entry of such a write proceed, or blocks it until there is room.
    pub fn enter_write(&mut self, tid: Tid, syscall: Registers, written: u64) -> io::Result<Option<Resume>> {
        // The full pipe may be stdout.
        self.streams.drain_output()?;
        match self.tasks.process_of(tid).dup_fd(syscall.fd()) {
            Some(dup) if !self.streams.is_over_output_limit() && is_writable(&dup) => {
                return Ok(Some(Resume::ToSyscallStop(syscall, OnExit::FinishWrite { written })));
            }
            Some(dup) => self.block(tid, syscall, WaitReason::Writable { dup: Rc::new(dup), written }),
            // We cannot poll this fd: return the short count.
            None if written > 0 => return Ok(Some(Resume::WithRegisters(syscall.returning(written.cast_signed())))),
            None => self.block_for_retry(tid, syscall),
        }
        Ok(None)
    }

    /// Handles the exit of such a write, which followed `before` bytes.
    pub fn finish_write(&mut self, tid: Tid, syscall: Registers, before: u64, exit: Registers) -> io::Result<Resume> {
        let written = before + u64::try_from(exit.result()).unwrap_or(0);
        let total = Iovec::total_length(&self.iovecs_of(tid, &syscall).unwrap_or_default());
        if written < total && (exit.result() > 0 || exit.was_interrupted()) {
            return self.continue_write(tid, syscall, written);
        }
        Ok(Resume::WithRegisters(if written == 0 { exit } else { exit.returning(written.cast_signed()) }))
    }
}
