//! The arguments and results of reads and writes, apart from their data.

use nix::libc;
use rustix::io::Result;

/// Returns the next bytes of a write, up to the given number.
pub type Fetch<'a> = &'a mut dyn FnMut(usize) -> Result<Vec<u8>>;

/// Takes the bytes of a read.
pub type Drain<'a> = &'a mut dyn FnMut(&[u8]) -> Result<()>;

/// A write to a socket.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteRequest<'a> {
    /// How many bytes the program still has to write.
    pub length: usize,
    /// The `MSG_` flags.
    pub flags: i32,
    /// The `sockaddr` of the recipient.
    pub name: Option<&'a [u8]>,
    /// The ancillary data.
    pub control: &'a [u8],
    /// Whether the same syscall has written before. An error then stays pending, and the result is 0.
    pub is_continued: bool,
}

/// A read from a socket.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadRequest {
    /// How many bytes still fit into the program's buffers.
    pub room: usize,
    /// The `MSG_` flags.
    pub flags: i32,
    /// How many bytes the same syscall has read before.
    pub copied: usize,
    /// The size of the buffer for ancillary data.
    pub control_room: usize,
    /// Whether the caller is going to wait.
    pub may_block: bool,
}

/// What a read has found.
#[derive(Clone, Debug, Default)]
pub struct ReadResult {
    /// What the syscall adds to its result.
    pub length: usize,
    /// Whether a blocking read has to wait for more, because of `MSG_WAITALL` or `SO_RCVLOWAT`.
    pub needs_more: bool,
    /// The value of `msg_flags`.
    pub flags: i32,
    /// The `sockaddr` of the sender. It is empty for TCP.
    pub name: Vec<u8>,
    /// The ancillary data.
    pub control: Vec<u8>,
}

impl WriteRequest<'_> {
    pub(crate) fn has(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }
}

impl ReadRequest {
    pub(crate) fn has(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }

    pub(crate) fn consumes(&self) -> bool {
        !self.has(libc::MSG_PEEK)
    }
}
