//! The program's standard input and output.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt as _;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::pipe2;

/// How much output the program can have at once, if the kernel allows that much.
const OUTPUT_BYTES: i32 = 1 << 20;
/// How much output is read at once.
const CHUNK_BYTES: usize = 1 << 16;

/// The pipes of the program.
#[derive(Debug)]
pub(super) struct Streams {
    /// The end of the standard input that the program reads, and the one that feeds it.
    input: OwnedFd,
    feed: File,
    pub input_inode: u64,
    /// What did not fit into the input yet.
    waiting_input: VecDeque<u8>,
    may_have_input: bool,
    /// The standard output, whether the program may have written to it, and what was read from it.
    output: File,
    may_have_output: bool,
    pub written: Vec<u8>,
    chunk: Vec<u8>,
}

impl Streams {
    /// Returns the pipes, and the ends for the program.
    pub fn new() -> io::Result<(Self, [OwnedFd; 2])> {
        let (input, feed) = pipe2(OFlag::O_CLOEXEC)?;
        // Some programs refuse an output that is no pipe.
        let (output, output_of_program) = pipe2(OFlag::O_CLOEXEC)?;
        // An error is ignored: a program whose output does not fit waits until it was read.
        let _ = fcntl(&output, FcntlArg::F_SETPIPE_SZ(OUTPUT_BYTES));
        for own in [feed.as_fd(), output.as_fd()] {
            fcntl(own, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        let input = File::from(input);
        let ends = [input.try_clone()?.into(), output_of_program];
        let streams = Self {
            input_inode: input.metadata()?.ino(),
            input: input.into(),
            feed: File::from(feed),
            waiting_input: VecDeque::new(),
            may_have_input: false,
            output: File::from(output),
            may_have_output: false,
            written: Vec::new(),
            chunk: vec![0; CHUNK_BYTES],
        };
        Ok((streams, ends))
    }

    /// Returns whether a read of the standard input waits. The program may have changed that.
    pub fn input_blocks(&self) -> bool {
        let flags = fcntl(&self.input, FcntlArg::F_GETFL);
        flags.is_ok_and(|flags| !OFlag::from_bits_retain(flags).contains(OFlag::O_NONBLOCK))
    }

    /// Decides whether the program waits in a read of its standard input, or gets an error.
    pub fn input_may_block(&self, may_block: bool) -> io::Result<()> {
        let flags = if may_block { OFlag::empty() } else { OFlag::O_NONBLOCK };
        fcntl(&self.input, FcntlArg::F_SETFL(flags))?;
        Ok(())
    }

    /// Writes to the program's standard input.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.waiting_input.extend(bytes);
        self.feed_rest();
    }

    /// Hands over what the program's standard input has room for.
    pub fn feed_rest(&mut self) {
        while !self.waiting_input.is_empty() {
            // An error is ignored: the pipe is full, and the program gets the rest when it has read.
            let Ok(written) = self.feed.write(self.waiting_input.as_slices().0) else { return };
            self.waiting_input.drain(..written);
            self.may_have_input = true;
        }
    }

    /// Takes note that the program runs, and may write.
    pub fn expect_output(&mut self) {
        self.may_have_output = true;
    }

    /// Reads what the program has written to its standard output. Returns how many bytes.
    pub fn take_output(&mut self) -> io::Result<usize> {
        let before = self.written.len();
        while self.may_have_output {
            match self.output.read(&mut self.chunk) {
                Ok(length) => {
                    self.written.extend(&self.chunk[..length]);
                    self.may_have_output = length == self.chunk.len();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.may_have_output = false,
                Err(error) => return Err(error),
            }
        }
        Ok(self.written.len() - before)
    }

    /// Returns the output of the program since the last call.
    pub fn written(&mut self) -> io::Result<Vec<u8>> {
        self.take_output()?;
        Ok(std::mem::take(&mut self.written))
    }

    /// Tells whether a file is the program's input. A file of another file system may have the number of that inode.
    pub fn is_input(&self, file: &std::fs::Metadata) -> bool {
        !file.is_file() && file.ino() == self.input_inode
    }

    /// Returns whether the program's standard input has something to read.
    pub fn has_input(&mut self) -> bool {
        self.may_have_input = self.may_have_input && is_readable(&self.input);
        self.may_have_input
    }
}

/// Returns whether a file has something to read.
pub(super) fn is_readable(file: &impl AsFd) -> bool {
    let mut file = [PollFd::new(file.as_fd(), PollFlags::POLLIN)];
    poll(&mut file, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
}
