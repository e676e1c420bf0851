//! Makes `std::random_device` of C++ deterministic.
//!
//! On some architectures it uses an instruction that cannot be trapped. So when a program maps libstdc++ there, the
//! function is overwritten with one that calls `getrandom`.

use std::fs;

use nix::libc;

use crate::action::SyscallAction::PassThrough;
use crate::action::{Handled, on_success};
use crate::arch::RANDOM_DEVICE_CODE;
use crate::arguments::{MmapArgs, Syscall};
use crate::code::symbols::offset_of_function;
use crate::state::Supervisor;

const LIBRARY: &str = "/libstdc++.so.";
/// `std::random_device::_M_getval()`.
const FUNCTION: &str = "_ZNSt13random_device9_M_getvalEv";

/// `mmap` with `PROT_EXEC`.
pub fn map_code(supervisor: &mut Supervisor, call: &Syscall, args: MmapArgs) -> Handled {
    let tid = call.tid;
    let Some(replacement) = RANDOM_DEVICE_CODE else { return Ok(PassThrough) };
    if args.flags & libc::MAP_ANONYMOUS != 0 {
        return Ok(PassThrough);
    }
    let path = fs::read_link(format!("/proc/{}/fd/{}", supervisor.tasks[tid].pid, args.fd)).unwrap_or_default();
    let path = path.to_string_lossy();
    let function = if path.contains(LIBRARY) { offset_of_function(&path, FUNCTION) } else { None };
    let Some(offset) = function.and_then(|function| function.checked_sub(args.offset)) else {
        return Ok(PassThrough);
    };
    on_success(call.registers, move |supervisor, mapping| {
        supervisor.tasks.process_of(tid).memory.poke_bytes(mapping.cast_unsigned() + offset, replacement);
        Ok(mapping)
    })
}
