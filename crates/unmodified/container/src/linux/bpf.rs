//! The parts from which seccomp filters are assembled. Those of `seccompiler` know one ABI, and kill every 32-bit
//! program.

use nix::libc;
use seccompiler::{BpfProgram, sock_filter};

/// The offsets of the syscall number, the ABI and the low half of the first argument in `seccomp_data`.
pub(super) const NUMBER: u32 = 0;
pub(super) const ABI: u32 = 4;
pub(super) const FIRST_ARGUMENT: u32 = 16;

/// The values of `AUDIT_ARCH_I386` and `AUDIT_ARCH_ARM`.
pub(super) const I386: u32 = 0x4000_0003;
pub(super) const ARM: u32 = 0x4000_0028;

pub(super) fn if_equal(value: u32, then: &[sock_filter]) -> BpfProgram {
    branch(libc::BPF_JEQ, value, then)
}

/// Runs `then` if the loaded word passes the test against `value`.
pub(super) fn branch(test: u32, value: u32, then: &[sock_filter]) -> BpfProgram {
    let skipped = u8::try_from(then.len()).expect("the filter is short");
    [&[sock_filter { jf: skipped, ..instruction(libc::BPF_JMP | test, value) }], then].concat()
}

pub(super) fn load(offset: u32) -> BpfProgram {
    vec![instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)]
}

pub(super) fn allow() -> BpfProgram {
    vec![instruction(libc::BPF_RET, libc::SECCOMP_RET_ALLOW)]
}

pub(super) fn refuse(errno: i32) -> BpfProgram {
    vec![instruction(libc::BPF_RET, libc::SECCOMP_RET_ERRNO | errno.cast_unsigned())]
}

pub(super) fn instruction(code: u32, operand: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k: operand }
}
