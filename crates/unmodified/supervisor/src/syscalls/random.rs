//! `getrandom`, and reads of `/dev/urandom`.

use rustix::io::Errno;

use crate::abi::Iovec;
use crate::action::Handled;
use crate::action::SyscallAction::Return;
use crate::arguments::Syscall;
use crate::ids::Tid;
use crate::state::Supervisor;

/// The most that one syscall returns.
const MAX_READ_BYTES: u64 = 1 << 25;

pub fn getrandom(supervisor: &mut Supervisor, call: &Syscall, buffer: Iovec) -> Handled {
    fill_with_random(supervisor, call.tid, &[buffer])
}

/// Emulates a read of random bytes. As in Linux, a fault after the first byte is a short read.
pub fn fill_with_random(supervisor: &mut Supervisor, tid: Tid, buffers: &[Iovec]) -> Handled {
    let bytes = supervisor.random.bytes(Iovec::total_length(buffers).min(MAX_READ_BYTES) as usize);
    match supervisor.memory(tid).scatter(buffers, &bytes) {
        0 if !bytes.is_empty() => Err(Errno::FAULT),
        written => Ok(Return(written as i64)),
    }
}
