//! Captures the output of a program that no supervisor watches.
//!
//! A program that had the file itself could truncate or overwrite it, as `echo > /dev/stderr` does. So it gets a pipe,
//! and a thread appends to the file what arrives. The thread ends when no process has the pipe any more.

use std::fs::File;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::stat::{Mode, fchmod};

/// The most that one flush copies, so that it ends even if the program keeps writing. By default no pipe holds more.
const MAX_FLUSH_BYTES: usize = 1 << 20;
const CHUNK_BYTES: usize = 1 << 14;
const STACK_BYTES: usize = 1 << 17;

/// The reading end of a pipe whose content goes to a file.
#[derive(Clone, Debug)]
pub struct OutputPipe(Arc<PipeEnds>);

#[derive(Debug)]
struct PipeEnds {
    reader: PipeReader,
    /// The lock is held from a read to its write, so that bytes keep their order and a flush misses none.
    file: Mutex<File>,
}

impl OutputPipe {
    /// Returns a pipe to `file`, with the end for the program.
    ///
    /// # Errors
    /// The kernel refuses a pipe or a thread.
    pub fn to_file(file: File) -> io::Result<(Self, PipeWriter)> {
        let (reader, writer) = io::pipe()?;
        fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        // A program that has become another user may then open `/dev/stderr`. Pipes have no modes on some systems.
        let _ = fchmod(&writer, Mode::S_IRUSR | Mode::S_IWUSR | Mode::S_IWGRP | Mode::S_IWOTH);
        let ends = Arc::new(PipeEnds { reader, file: Mutex::new(file) });
        let pipe = Self(Arc::clone(&ends));
        thread::Builder::new()
            .name("output".to_owned())
            .stack_size(STACK_BYTES)
            .spawn(move || ends.copy_until_end())?;
        Ok((pipe, writer))
    }

    /// Makes sure that the file has all that was written before this call.
    pub fn flush(&self) {
        self.0.copy_available();
    }
}

impl PipeEnds {
    fn copy_until_end(&self) {
        while self.copy_available() {
            // An error is ignored: a signal only causes an empty read.
            let _ = poll(&mut [PollFd::new(self.reader.as_fd(), PollFlags::POLLIN)], PollTimeout::NONE);
        }
    }

    /// Returns whether more may follow.
    fn copy_available(&self) -> bool {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let mut chunk = [0; CHUNK_BYTES];
        let mut copied = 0;
        while copied < MAX_FLUSH_BYTES {
            let length = match (&self.reader).read(&mut chunk) {
                Ok(0) => return false,
                Ok(length) => length,
                Err(error) => return error.kind() == ErrorKind::WouldBlock,
            };
            // An error is ignored, as programs ignore it on their standard error. The pipe must still be emptied.
            let _ = file.write_all(&chunk[..length]);
            copied += length;
        }
        true
    }
}
