//! The pipes that are the program's stdin and stdout.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::pipe2;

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
    stdin_inode: u64,
    /// The input that did not fit into the pipe.
    backlog: VecDeque<u8>,
    /// This saves syscalls while the pipe is known to be empty.
    may_have_output: bool,
    stdout_reader: File,
    /// What has been read from stdout in this step. The step ends when that reaches the limit.
    output: Vec<u8>,
    max_output_bytes: usize,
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
            stdin_inode: stdin_reader.metadata()?.ino(),
            stdin_reader: stdin_reader.into(),
            stdin_writer: File::from(stdin_writer),
            backlog: VecDeque::new(),
            may_have_output: false,
            stdout_reader: File::from(stdout_reader),
            output: Vec::new(),
            max_output_bytes: MAX_STARTUP_OUTPUT_BYTES,
            chunk: vec![0; CHUNK_BYTES],
        };
        Ok((streams, program_ends))
    }

    /// Returns whether a file is the stdin pipe. A regular file may have the same inode number.
    pub fn is_stdin(&self, file: &Metadata) -> bool {
        !file.is_file() && file.ino() == self.stdin_inode
    }

    /// Returns a duplicate of the stdin pipe, if a file is that. This needs no `pidfd_getfd`.
    pub fn dup_if_stdin(&self, file: &Metadata) -> Option<OwnedFd> {
        self.is_stdin(file).then(|| self.stdin_reader.try_clone().ok())?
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

    /// Writes as much of the backlog as the pipe has room for.
    pub fn feed_backlog(&mut self) {
        while !self.backlog.is_empty() {
            let Ok(written) = self.stdin_writer.write(self.backlog.as_slices().0) else { return };
            self.backlog.drain(..written);
        }
    }

    /// Records that a thread runs, and so may write.
    pub fn expect_output(&mut self) {
        self.may_have_output = true;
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

    pub fn set_output_limit(&mut self, max_bytes: usize) {
        self.max_output_bytes = max_bytes;
    }

    pub fn is_over_output_limit(&self) -> bool {
        self.output.len() >= self.max_output_bytes
    }
}
