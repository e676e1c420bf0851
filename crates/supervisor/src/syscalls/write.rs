//! Calls that write more than a file has room for. The kernel blocks such a call until the watch stops it, and then returns
//! after a part. A program that has no signals never sees that, so the supervisor writes the rest in further calls.

use std::io;
use std::os::fd::AsFd;
use std::rc::Rc;

use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::Pid;

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::{AtEnd, Cause, Next, Task};

impl Supervisor {
    /// Returns how much a call has written that was stopped because it did not get any further; `None` for another call, or
    /// one that is complete.
    pub(super) fn written_part(&self, id: i32, call: &Registers) -> Option<u64> {
        let total = total(&self.texts_of(id, call)?);
        let written = if call.was_interrupted() { 0 } else { u64::try_from(call.result()).ok()? };
        (written < total && (written > 0 || call.was_interrupted())).then_some(written)
    }

    /// Returns the addresses and lengths of what a call writes.
    fn texts_of(&self, id: i32, call: &Registers) -> Option<Vec<(u64, u64)>> {
        const MOST_TEXTS: u64 = 1_024;
        const TEXTS_OF_MESSAGE: u64 = 16;
        let memory = self.memory_of(id);
        let [_, address, length, ..] = call.arguments();
        let (texts, count) = match call.call() {
            libc::SYS_write | libc::SYS_sendto => return Some(vec![(address, length)]),
            libc::SYS_writev => (address, length),
            libc::SYS_sendmsg => {
                (memory.number(address + TEXTS_OF_MESSAGE), memory.number(address + TEXTS_OF_MESSAGE + 8))
            }
            _ => return None,
        };
        let places = (0..count.min(MOST_TEXTS)).map(|place| texts + 16 * place);
        Some(places.map(|place| (memory.number(place), memory.number(place + 8))).collect())
    }

    /// Lets a thread go on with a call that has written this much.
    pub(super) fn write_rest(&mut self, id: i32, call: Registers, written: u64) -> io::Result<Next> {
        let [file, .., flags, _, _] = call.arguments();
        let mut before = 0;
        let texts = self.texts_of(id, &call).unwrap_or_default();
        let text = texts.into_iter().find(|(_, length)| {
            before += length;
            before > written
        });
        let rest = match text {
            // A datagram must not become several.
            Some((address, length)) if written > 0 => {
                let left = before - written;
                let rest = [file, address + length - left, left, 0, 0, 0];
                match call.call() {
                    libc::SYS_sendto => call.instead(libc::SYS_sendto, rest).with(3, flags),
                    libc::SYS_sendmsg => call.instead(libc::SYS_sendto, rest).with(3, call.arguments()[2]),
                    _ => call.instead(libc::SYS_write, rest),
                }
            }
            _ => call,
        };
        rest.before_call().store(Pid::from_raw(id))?;
        Ok(Next::EndCall(AtEnd { call, task: Task::EnterRest(written) }))
    }

    /// Lets a thread that stands at the beginning of such a call write, or wait for room.
    pub(super) fn enter_rest(&mut self, id: i32, call: Registers, written: u64) -> io::Result<Option<Next>> {
        // The output of the program may be what was full.
        self.streams.take_output()?;
        let may_write = self.streams.written.len() < self.output_limit;
        match self.process_of(id).copy_of(call.arguments()[0]) {
            Some(file) if may_write && is_writable(&file) => {
                Ok(Some(Next::EndCall(AtEnd { call, task: Task::WriteRest(written) })))
            }
            Some(file) => {
                self.wait(id, call, Cause::Room { file: Rc::new(file), written }, None, 0);
                Ok(None)
            }
            // Nobody can tell when there is room.
            None if written > 0 => Ok(Some(Next::RunWith(call.answered(written.cast_signed())))),
            None => {
                self.wait(id, call, Cause::Files { seen: self.events, sets: Vec::new() }, None, 0);
                Ok(None)
            }
        }
    }

    /// Continues after a call that has written the rest, or a part of that. `before` was written before.
    pub(super) fn end_rest(&mut self, id: i32, call: Registers, before: u64, end: Registers) -> io::Result<Next> {
        let own = end.with_arguments(call.arguments());
        let written = before + u64::try_from(end.result()).unwrap_or(0);
        let total = total(&self.texts_of(id, &call).unwrap_or_default());
        if written < total && (end.result() > 0 || end.was_interrupted()) {
            return self.write_rest(id, call, written);
        }
        Ok(Next::RunWith(if written == 0 { own } else { own.answered(written.cast_signed()) }))
    }
}

fn total(texts: &[(u64, u64)]) -> u64 {
    // A call that the kernel has refused may name any lengths.
    texts.iter().fold(0, |sum, (_, length)| sum.saturating_add(*length))
}

/// Returns whether a file has room, or an error for who writes to it.
pub(super) fn is_writable(file: &impl AsFd) -> bool {
    let mut file = [PollFd::new(file.as_fd(), PollFlags::POLLOUT)];
    poll(&mut file, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
}
