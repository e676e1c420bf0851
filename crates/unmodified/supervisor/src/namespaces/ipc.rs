//! Keeps the System V objects and POSIX message queues of a node apart from all others, by giving them random keys
//! on the host. The guard removes them by these keys.

use nix::libc;
use rustix::io::Errno;

use crate::abi::Address;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, errno_of};
use crate::arguments::Syscall;
use crate::namespaces::ipc_keys::IpcKeys;
use crate::namespaces::staging::KernelCall;
use crate::state::Supervisor;

const NAME_MAX: usize = 255;

/// `shmget`, `semget` and `msgget`.
pub fn get(keys: &mut IpcKeys, call: &mut KernelCall, key: i32) -> Result<(), Errno> {
    let number = call.registers.number();
    let flags_index = if number == libc::SYS_msgget { 1 } else { 2 };
    let flags: i32 = call.registers.decode_at(flags_index);
    if let Some(known) = keys.on_host(number, key) {
        call.set_arg(0, known.get() as u64);
        return Ok(());
    }
    if key != libc::IPC_PRIVATE && flags & libc::IPC_CREAT == 0 {
        return Err(Errno::NOENT);
    }
    let host_key = keys.allocate(number, key).map_err(errno_of)?;
    call.set_arg(0, host_key.get() as u64);
    call.set_arg(flags_index, (flags | libc::IPC_CREAT | libc::IPC_EXCL) as u64);
    Ok(())
}

/// `mq_open` and `mq_unlink`.
pub fn named_queue(supervisor: &mut Supervisor, call: &Syscall, name: Address) -> Handled {
    let name = supervisor.memory(call.tid).read_string(name, NAME_MAX + 1)?;
    let is_valid = name.len() <= NAME_MAX && !name.contains(&b'/') && !b"..".starts_with(&name);
    let (true, Some(namespaces)) = (is_valid, &mut supervisor.namespaces) else { return Ok(PassThrough) };
    let host_name = namespaces.ipc_keys.queue_on_host(name).map_err(errno_of)?;
    let args = call.with_arg(0, supervisor.scratch_string(call.tid, host_name.as_bytes())).args();
    Ok(Return(supervisor.inject(call.tid)?.syscall(call.number(), &args)?.cast_signed()))
}

/// Translates the key that the kernel has reported for a System V object.
pub fn ipc_key_in_node(supervisor: &Supervisor, key: i32) -> i32 {
    supervisor.namespaces.as_ref().and_then(|it| it.ipc_keys.in_node(key)).unwrap_or(key)
}
