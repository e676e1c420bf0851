//! `std::random_device` of C++ draws numbers by an instruction of the processor, which no call shows. Its function is
//! overwritten when a program maps the library.

use std::fs;

use nix::libc;

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::symbols::place_of;
use crate::thread::Decision::{self, Make, MakeAs};
use crate::thread::{AtEnd, Task};

const LIBRARY: &str = "/libstdc++.so.";
/// `std::random_device::_M_getval()`.
const FUNCTION: &str = "_ZNSt13random_device9_M_getvalEv";

/// Returns four bytes from `getrandom`.
const BY_CALL: &[u8] = &[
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

/// `mmap` of code.
pub(super) fn mmap(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [.., flags, file, offset] = call.arguments();
    if flags & libc::MAP_ANONYMOUS as u64 != 0 {
        return Make;
    }
    let process = supervisor.threads[&id].process;
    let name = fs::read_link(format!("/proc/{process}/fd/{}", file as u32)).unwrap_or_default();
    let name = name.to_string_lossy();
    let place = if name.contains(LIBRARY) { place_of(&name, FUNCTION) } else { None };
    match place.and_then(|place| place.checked_sub(offset)) {
        Some(distance) => MakeAs(*call, AtEnd { call: *call, task: Task::WriteCode(distance, BY_CALL) }),
        None => Make,
    }
}
