//! Makes `std::random_device` of C++ deterministic.
//!
//! It uses `rdseed` or `rdrand`, which cannot be trapped. So when a program maps libstdc++, the
//! function is overwritten with one that calls `getrandom`.

use std::fs;

use nix::libc;

use crate::action::SyscallAction::PassThrough;
use crate::action::{Handled, on_success};
use crate::code::symbols::offset_of_function;
use crate::ids::{Fd, Tid};
use crate::registers::Registers;
use crate::state::Supervisor;

const LIBRARY: &str = "/libstdc++.so.";
/// `std::random_device::_M_getval()`.
const FUNCTION: &str = "_ZNSt13random_device9_M_getvalEv";

/// Returns four bytes from `getrandom`.
const REPLACEMENT: &[u8] = &[
    0x48, 0x83, 0xec, 0x18, //       sub rsp, 24
    0x48, 0x89, 0xe7, //             mov rdi, rsp
    0xbe, 0x04, 0x00, 0x00, 0x00, // mov esi, 4
    0x31, 0xd2, //                   xor edx, edx
    0xb8, 0x3e, 0x01, 0x00, 0x00, // mov eax, 318
    0x0f, 0x05, //                   syscall
    0x8b, 0x04, 0x24, //             mov eax, [rsp]
    0x48, 0x83, 0xc4, 0x18, //       add rsp, 24
    0xc3, //                         ret
];

/// `mmap` with `PROT_EXEC`.
pub fn map_code(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [.., flags, fd, mapped_offset] = syscall.args();
    if flags & libc::MAP_ANONYMOUS as u64 != 0 {
        return Ok(PassThrough);
    }
    let path =
        fs::read_link(format!("/proc/{}/fd/{}", supervisor.tasks[tid].pid, Fd::from_arg(fd))).unwrap_or_default();
    let path = path.to_string_lossy();
    let function = if path.contains(LIBRARY) { offset_of_function(&path, FUNCTION) } else { None };
    let Some(offset) = function.and_then(|function| function.checked_sub(mapped_offset)) else {
        return Ok(PassThrough);
    };
    on_success(*syscall, move |supervisor, mapping| {
        supervisor.tasks.process_of(tid).memory.poke_bytes(mapping.cast_unsigned() + offset, REPLACEMENT);
        Ok(mapping)
    })
}
