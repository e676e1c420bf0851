//! Writes lines to a node, and reads its lines.
//!
//! An exchange is one line to the node, and the lines that the node answers. A program in real time has no exchanges:
//! its host uses the functions that do not wait.

use std::io::{self, BufRead as _, Write as _};
use std::os::fd::AsFd as _;
use std::process::ChildStdin;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use splitbrain_core::base::log_target::LINES;
use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_orchestrator::{LineProblem, ProtocolError, QUOTABLE_BYTES, Quoted};
use splitbrain_os::platform::platform;

use crate::pipes::NodePipes;

/// How long a pipe may be silent until the master checks whether the process is still alive, in milliseconds.
const SILENCE_MS: u16 = (limits::LISTENER_POLL.0 / 1_000) as u16;
/// The most reads for one unexpected line, which may arrive in pieces.
const UNEXPECTED_READS: usize = 20;

impl NodePipes {
    /// Sends lines whose exchanges have not begun, as far as the pipe has room for them. Returns the number of bytes
    /// that were sent.
    pub fn send_ahead(&mut self, lines: &[u8]) -> usize {
        if lines.is_empty() || !self.is_trusted() && self.is_readable(PollTimeout::ZERO) {
            return 0;
        }
        // An error is ignored here, and found when the first of these exchanges begins.
        self.write_some(lines).unwrap_or(0)
    }

    /// Begins an exchange, and sends the `rest` of its line. The part before was sent ahead.
    ///
    /// # Errors
    /// The node is dead, or has closed its input.
    pub fn send_rest(&mut self, rest: &[u8]) -> Result<(), ProtocolError> {
        if !self.is_debugged {
            self.watchdog.begin(self.name, self.process);
            if self.is_supervisor {
                splitbrain_sys::enter_tracee_mode();
            }
        }
        self.write(rest)
    }

    /// Begins an exchange, and sends its line, which ends with a line break.
    ///
    /// # Errors
    /// The node has written a line since the last exchange, is dead, or has closed its input.
    pub fn send(&mut self, line: &[u8]) -> Result<(), ProtocolError> {
        let is_first = self.last_input.is_empty();
        self.note_input(line);
        // Before the first exchange this check would depend on how fast the program starts. A line that comes too early
        // is then found in the answer.
        if !is_first && !self.is_trusted() && self.is_readable(PollTimeout::ZERO) {
            return Err(self.explain_unexpected_output());
        }
        self.send_rest(line)
    }

    /// Waits for the next line of the node, and returns it without its line break.
    ///
    /// # Errors
    /// The node died or closed its output, the line is too long, or the step took too long.
    pub fn receive(&mut self) -> Result<&[u8], ProtocolError> {
        self.line.clear();
        while !self.line.ends_with(b"\n") {
            if self.output.buffer().is_empty() {
                self.await_output()?;
            }
            let count = self.read_chunk();
            self.check_line_length()?;
            if count == 0 {
                return Err(self.explain_end_of_line());
            }
        }
        Ok(&self.line[..self.line.len() - 1])
    }

    /// Ends an exchange.
    ///
    /// # Errors
    /// The node has written more lines than belong to the exchange.
    pub fn finish(&mut self) -> Result<(), ProtocolError> {
        self.watchdog.end();
        if self.output.buffer().is_empty() { Ok(()) } else { Err(self.explain_unexpected_output()) }
    }

    /// Ends an exchange while the node has lines of the next ones. Lines that have arrived may belong to those.
    pub fn finish_before_next(&mut self) {
        self.watchdog.end();
    }

    /// Notes the line that the node has now, for the error if the node dies.
    pub fn note_input(&mut self, line: &[u8]) {
        self.last_input.clear();
        self.last_input.extend_from_slice(&line[..line.len().min(QUOTABLE_BYTES)]);
        self.last_input_length = line.len();
    }

    /// Writes as much as the pipe has room for, without waiting. Returns the number of bytes.
    ///
    /// # Errors
    /// The node has closed its input, and lives on.
    pub fn write_some(&mut self, bytes: &[u8]) -> Result<usize, ProtocolError> {
        if bytes.is_empty() {
            return Ok(0);
        }
        let Some(input) = &mut self.input else { return Ok(0) };
        match write_logged(self.name, input, bytes) {
            Ok(count) => Ok(count),
            Err(error) if [io::ErrorKind::Interrupted, io::ErrorKind::WouldBlock].contains(&error.kind()) => Ok(0),
            // The bytes count as written if the node is dead: the end of its output shows that.
            Err(_) => self.explain_closed_input().map(|()| bytes.len()),
        }
    }

    /// Returns the next line without its line break, or `None` if no whole line has arrived.
    ///
    /// # Errors
    /// The output has ended, or the line is too long.
    pub fn try_receive(&mut self) -> Result<Option<&[u8]>, ProtocolError> {
        if self.line.ends_with(b"\n") {
            self.line.clear();
        }
        while !self.line.ends_with(b"\n") {
            // Only Linux kills a program together with its guard, which closes the pipe.
            let end = if platform().is_linux() { None } else { self.child.try_wait().ok().flatten() };
            if self.is_silent() {
                if let Some(status) = end {
                    return Err(self.explain_death(status));
                }
                return Ok(None);
            }
            if self.read_chunk() == 0 {
                return Err(self.explain_end());
            }
            self.check_line_length()?;
        }
        Ok(Some(&self.line[..self.line.len() - 1]))
    }

    /// Returns file descriptors that are ready when the node has written something, and, if `wants_room` is set, when
    /// it can take more input.
    pub fn poll_fds(&self, wants_room: bool) -> Vec<PollFd<'_>> {
        let mut fds = vec![PollFd::new(self.output.get_ref().as_fd(), PollFlags::POLLIN)];
        if wants_room && let Some(input) = &self.input {
            fds.push(PollFd::new(input.as_fd(), PollFlags::POLLOUT));
        }
        fds
    }

    /// Returns whether the node is alive and has written nothing that was not read.
    pub fn is_silent(&self) -> bool {
        self.output.buffer().is_empty() && !self.is_readable(PollTimeout::ZERO)
    }

    /// Returns whether the node's output needs no polls.
    fn is_trusted(&self) -> bool {
        self.process.is_built_in() || self.is_supervisor && self.listener.is_none()
    }

    /// Returns whether the pipe has something to read, or has ended.
    pub(super) fn is_readable(&self, within: PollTimeout) -> bool {
        let mut pipes = [PollFd::new(self.output.get_ref().as_fd(), PollFlags::POLLIN)];
        poll(&mut pipes, within).is_ok_and(|ready| ready > 0)
    }

    /// Waits until there is something to read, or the node has died. The end of the pipe alone does not show that: a
    /// process that the node has started may outlive it, and keep the pipe open.
    fn await_output(&mut self) -> Result<(), ProtocolError> {
        if self.is_trusted() {
            return Ok(());
        }
        while !self.is_readable(PollTimeout::from(SILENCE_MS)) {
            // Lines that the node wrote before it died are in the pipe by now, and come first.
            if let Ok(Some(status)) = self.child.try_wait()
                && !self.is_readable(PollTimeout::ZERO)
            {
                return Err(self.explain_death(status));
            }
            self.poll_listener()?;
        }
        Ok(())
    }

    /// Writes all bytes, unless the node dies. The pipe is non-blocking, because a process that the node has started
    /// may outlive it, and keep the pipe open without reading.
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), ProtocolError> {
        while !bytes.is_empty() {
            let input = self.input.as_mut().expect("open until the run ends");
            match write_logged(self.name, input, bytes) {
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.await_room()?,
                Err(_) => return self.explain_closed_input(),
            }
        }
        Ok(())
    }

    /// Waits until the pipe has room, or the node has died.
    fn await_room(&mut self) -> Result<(), ProtocolError> {
        let input = self.input.as_ref().expect("open until the run ends");
        let mut pipes = [PollFd::new(input.as_fd(), PollFlags::POLLOUT)];
        let is_silent = poll(&mut pipes, PollTimeout::from(SILENCE_MS)).is_ok_and(|ready| ready == 0);
        match self.child.try_wait() {
            Ok(Some(status)) if is_silent => Err(self.explain_death(status)),
            Ok(Some(_) | None) | Err(_) => Ok(()),
        }
    }

    /// Returns the error of a node that did something between two exchanges: it wrote a line, or died.
    fn explain_unexpected_output(&mut self) -> ProtocolError {
        let Some(line) = self.unexpected_line() else { return self.explain_end() };
        LineProblem::AfterDone.of(line)
    }

    /// Reads the first line that does not belong to an exchange, or as much of it as an error quotes.
    pub(super) fn unexpected_line(&mut self) -> Option<Quoted> {
        self.line.clear();
        for _ in 0..UNEXPECTED_READS {
            let is_enough = self.line.ends_with(b"\n") || self.line.len() > limits::QUOTED_BYTES;
            let has_more = || !self.output.buffer().is_empty() || self.is_readable(PollTimeout::from(SILENCE_MS));
            if is_enough || !has_more() || self.read_chunk() == 0 {
                break;
            }
        }
        match self.line.strip_suffix(b"\n") {
            Some(line) => Some(Quoted::new(line)),
            None if self.line.is_empty() => None,
            None => Some(Quoted::beginning_of(&self.line)),
        }
    }

    /// Refuses a line that is too long, even before its end has arrived. The line break does not count.
    fn check_line_length(&self) -> Result<(), ProtocolError> {
        let content = self.line.strip_suffix(b"\n").unwrap_or(&self.line);
        if content.len() > limits::LINE_BYTES {
            return Err(LineProblem::TooLong.of(Quoted::beginning_of(&self.line)));
        }
        Ok(())
    }

    /// Appends what has arrived of the next line to `line`, after at most one read. Returns the number of bytes, which
    /// is 0 at the end of the pipe.
    fn read_chunk(&mut self) -> usize {
        while self.output.fill_buf().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted) {}
        let available = self.output.buffer();
        let length = memchr::memchr(b'\n', available).map_or(available.len(), |end| end + 1);
        log::trace!(target: LINES, "{} -> {}", self.name, shown(&available[..length]));
        self.line.extend_from_slice(&available[..length]);
        self.output.consume(length);
        length
    }
}

fn write_logged(node: NodeName, input: &mut ChildStdin, bytes: &[u8]) -> io::Result<usize> {
    let count = input.write(bytes)?;
    log::trace!(target: LINES, "{node} <- {}", shown(&bytes[..count]));
    Ok(count)
}

fn shown(lines: &[u8]) -> String {
    on_one_line(String::from_utf8_lossy(lines).trim_end()).into_owned()
}
