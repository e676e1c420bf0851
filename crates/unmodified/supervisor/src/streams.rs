//! The pipes that are the program's stdin and stdout.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::pipe2;
use rustix::io::ioctl_fionread;
use splitbrain_core::base::NodeName;
use splitbrain_core::wire::envelope::write_maelstrom_line;
use splitbrain_disk::HostInode;

/// How much a program may write before its first step ends. One that writes more is taken to write
/// forever.
pub const MAX_STARTUP_OUTPUT_BYTES: usize = 1 << 24;
/// The capacity that is requested for the stdout pipe.
const STDOUT_PIPE_BYTES: i32 = 1 << 20;
/// How much output is read at once.
const CHUNK_BYTES: usize = 1 << 16;

/// The supervisor's ends of the pipes.
#[derive(Debug)]
pub struct Streams {
    /// A duplicate of the program's stdin, to poll it.
    stdin_reader: OwnedFd,
    stdin_writer: File,
    pub stdin_inode: HostInode,
    /// The input that did not fit into the pipe.
    backlog: VecDeque<u8>,
    /// The typed lines that wait until the program has read the one before. So each read returns one line, as from a
    /// terminal, and a program that polls stdin does not miss a line in its own buffer.
    lines: VecDeque<Vec<u8>>,
    has_unread_line: bool,
    /// How many messages the program has got.
    messages: u64,
    /// Set when a thread runs. This saves syscalls while the pipe is known to be empty.
    pub may_have_output: bool,
    stdout_reader: File,
    /// What has been read from stdout in this step. The step ends when that reaches the limit.
    output: Vec<u8>,
    pub max_output_bytes: usize,
    chunk: Vec<u8>,
}

impl Streams {
    /// Also returns the program's ends of the pipes.
    pub fn new() -> io::Result<(Self, [OwnedFd; 2])> {
        let (stdin_reader, stdin_writer) = pipe2(OFlag::O_CLOEXEC)?;
        // Some programs refuse a stdout that is not a pipe.
        let (stdout_reader, stdout_writer) = pipe2(OFlag::O_CLOEXEC)?;
        // If this fails, the program merely blocks more often.
        let _ = fcntl(&stdout_reader, FcntlArg::F_SETPIPE_SZ(STDOUT_PIPE_BYTES));
        for fd in [stdin_writer.as_fd(), stdout_reader.as_fd()] {
            fcntl(fd, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        let stdin_reader = File::from(stdin_reader);
        let program_ends = [stdin_reader.try_clone()?.into(), stdout_writer];
        let streams = Self {
            stdin_inode: HostInode::of(&stdin_reader.metadata()?),
            stdin_reader: stdin_reader.into(),
            stdin_writer: File::from(stdin_writer),
            backlog: VecDeque::new(),
            lines: VecDeque::new(),
            has_unread_line: false,
            messages: 0,
            may_have_output: false,
            stdout_reader: File::from(stdout_reader),
            output: Vec::new(),
            max_output_bytes: MAX_STARTUP_OUTPUT_BYTES,
            chunk: vec![0; CHUNK_BYTES],
        };
        Ok((streams, program_ends))
    }

    pub fn is_stdin(&self, file: &Metadata) -> bool {
        HostInode::of(file) == self.stdin_inode
    }

    pub fn set_stdin_blocking(&self, is_blocking: bool) -> io::Result<()> {
        let flags = if is_blocking { OFlag::empty() } else { OFlag::O_NONBLOCK };
        fcntl(&self.stdin_reader, FcntlArg::F_SETFL(flags))?;
        Ok(())
    }

    /// Writes to the program's stdin, without blocking.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.backlog.extend(bytes);
        self.feed_backlog();
    }

    /// Feeds a message in Maelstrom's envelope.
    pub fn feed_message(&mut self, src: &str, dest: NodeName, body: &str) {
        self.messages += 1;
        let mut line = Vec::new();
        write_maelstrom_line(&mut line, self.messages, src, dest, |out| out.extend_from_slice(body.as_bytes()));
        self.feed(&line);
    }

    pub fn queue_line(&mut self, line: Vec<u8>) {
        self.lines.push_back(line);
        self.has_unread_line = true;
    }

    pub fn is_stdin_empty(&self) -> bool {
        ioctl_fionread(&self.stdin_reader) == Ok(0)
    }

    pub fn has_unread_line(&self) -> bool {
        self.has_unread_line
    }

    /// Writes as much of the backlog as the pipe has room for.
    pub fn feed_backlog(&mut self) {
        if self.has_unread_line && self.backlog.is_empty() && self.is_stdin_empty() {
            self.has_unread_line = !self.lines.is_empty();
            self.backlog.extend(self.lines.pop_front().unwrap_or_default());
        }
        while !self.backlog.is_empty() {
            let Ok(written) = self.stdin_writer.write(self.backlog.as_slices().0) else { return };
            self.backlog.drain(..written);
        }
    }

    /// Empties the stdout pipe into the buffer. Returns how many bytes that were.
    pub fn drain_output(&mut self) -> io::Result<usize> {
        let before = self.output.len();
        while self.may_have_output {
            match self.stdout_reader.read(&mut self.chunk) {
                Ok(length) => {
                    self.output.extend(&self.chunk[..length]);
                    self.may_have_output = length == self.chunk.len();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.may_have_output = false,
                Err(error) => return Err(error),
            }
        }
        Ok(self.output.len() - before)
    }

    /// Takes all that the program has written since the last time.
    pub fn take_output(&mut self) -> io::Result<Vec<u8>> {
        self.drain_output()?;
        Ok(std::mem::take(&mut self.output))
    }

    pub fn is_over_output_limit(&self) -> bool {
        self.output.len() >= self.max_output_bytes
    }
}
