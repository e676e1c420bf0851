//! `getrandom`, and reads of `/dev/urandom`.

use rustix::io::Errno;

use crate::abi::Iovec;
use crate::action::Handled;
use crate::action::SyscallAction::Return;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;

/// The most that one syscall returns.
const MAX_READ_BYTES: u64 = 1 << 25;

pub fn getrandom(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [iov_base, iov_len, ..] = syscall.args();
    supervisor.fill_with_random(tid, &[Iovec { iov_base, iov_len }])
}

impl Supervisor {
    /// Emulates a read of random bytes. As in Linux, a fault after the first byte is a short read.
    pub fn fill_with_random(&mut self, tid: Tid, buffers: &[Iovec]) -> Handled {
        let bytes = self.random.bytes(Iovec::total_length(buffers).min(MAX_READ_BYTES) as usize);
        match self.memory(tid).scatter(buffers, &bytes) {
            0 if !bytes.is_empty() => Err(Errno::FAULT),
            written => Ok(Return(written as i64)),
        }
    }
}
