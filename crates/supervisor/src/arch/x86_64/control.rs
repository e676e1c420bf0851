//! The debug registers of a stopped thread. Those from 0 to 3 hold addresses.

use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;

use crate::ids::Tid;

/// Has a bit for each address that has caused the last debug exception.
pub const STATUS: usize = 6;
/// Enables the addresses, and has their types and lengths.
pub const CONTROL: usize = 7;

/// Returns the bit of [`CONTROL`] that enables an address.
pub fn enable_bit(register: usize) -> u64 {
    1 << (2 * register)
}

pub fn read(tid: Tid, register: usize) -> nix::Result<u64> {
    ptrace::read_user(tid.as_pid(), offset(register)).map(i64::cast_unsigned)
}

pub fn write(tid: Tid, register: usize, value: u64) -> nix::Result<()> {
    ptrace::write_user(tid.as_pid(), offset(register), value.cast_signed())
}

fn offset(register: usize) -> ptrace::AddressType {
    (offset_of!(libc::user, u_debugreg) + register * size_of::<u64>()) as ptrace::AddressType
}
