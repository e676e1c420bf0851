//! `getrandom`, and the contents of the files that yield randomness.

use rustix::io::Errno;

use crate::abi::Address;
use crate::ids::Tid;
use crate::random::Random;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::SyscallAction::Return;
use crate::thread::{FileContent, Handled};

/// The most that one syscall returns.
const MAX_READ_BYTES: u64 = 1 << 25;
/// The size of the file that stands in for `/dev/urandom`.
const FILE_BYTES: usize = 1 << 16;

pub fn getrandom(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [buffer, length, ..] = syscall.args();
    supervisor.fill_with_random(tid, buffer, length)
}

/// Returns the content for a path, if that is a source of randomness.
pub fn random_file(random: &mut Random, path: &[u8]) -> Option<FileContent> {
    match path {
        b"/dev/urandom" | b"/dev/random" => Some(FileContent::Random(random.bytes(FILE_BYTES))),
        b"/proc/sys/kernel/random/uuid" => {
            let digits = const_hex::encode(random.bytes(16));
            let [one, two, three, four, five] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &digits[part]);
            Some(FileContent::Text(format!("{one}-{two}-4{three}-a{four}-{five}\n").into_bytes()))
        }
        _ => None,
    }
}

impl Supervisor {
    /// Emulates a read of random bytes. As in Linux, a fault after the first byte is a short read.
    pub fn fill_with_random(&mut self, tid: Tid, buffer: Address, length: u64) -> Handled {
        let bytes = self.random.bytes(length.min(MAX_READ_BYTES) as usize);
        match self.memory(tid).write_prefix(buffer, &bytes) {
            0 if length > 0 => Err(Errno::FAULT),
            written => Ok(Return(written as i64)),
        }
    }
}
