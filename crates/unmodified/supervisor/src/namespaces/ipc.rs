//! Keeps the System V objects and POSIX message queues of a node apart from all others, by giving them random keys
//! on the host. The guard removes them by these keys.

use std::ffi::CString;
use std::num::NonZeroI32;

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::HostIpcKey;

use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, errno_of};
use crate::ids::Tid;
use crate::namespaces::staging::KernelCall;
use crate::random::host_random;
use crate::registers::Registers;
use crate::state::Supervisor;

const NAME_MAX: usize = 255;

/// `shmget`, `semget` and `msgget`.
pub fn get(supervisor: &mut Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let (number, args, namespaces) = (call.registers.number(), call.registers.args(), supervisor.namespaces_mut());
    let (key, flags_index) = (args[0] as i32, if number == libc::SYS_msgget { 1 } else { 2 });
    if let Some(known) = namespaces.host_keys.get(&(number, key)) {
        call.set_arg(0, known.get() as u64);
        return Ok(());
    }
    if key != libc::IPC_PRIVATE && args[flags_index] as i32 & libc::IPC_CREAT == 0 {
        return Err(Errno::NOENT);
    }
    let host_key = loop {
        let drawn = NonZeroI32::new(i32::from_le_bytes(host_random().map_err(errno_of)?));
        if let Some(unused) = drawn.filter(|drawn| !namespaces.node_keys.contains_key(&drawn.get())) {
            break unused;
        }
    };
    let listed = match number {
        libc::SYS_shmget => HostIpcKey::SharedMemory(host_key),
        libc::SYS_semget => HostIpcKey::Semaphores(host_key),
        _ => HostIpcKey::Messages(host_key),
    };
    listed.append_to(&namespaces.ipc_key_file).map_err(errno_of)?;
    namespaces.node_keys.insert(host_key.get(), key);
    if key != libc::IPC_PRIVATE {
        namespaces.host_keys.insert((number, key), host_key);
    }
    call.set_arg(0, host_key.get() as u64);
    call.set_arg(flags_index, args[flags_index] | (libc::IPC_CREAT | libc::IPC_EXCL) as u64);
    Ok(())
}

/// `mq_open` and `mq_unlink`.
pub fn named_queue(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let name = supervisor.memory(tid).read_string(syscall.args()[0], NAME_MAX + 1)?;
    let is_valid = name.len() <= NAME_MAX && !name.contains(&b'/') && !b"..".starts_with(&name);
    let (true, Some(namespaces)) = (is_valid, &mut supervisor.namespaces) else { return Ok(PassThrough) };
    if !namespaces.queue_names.contains_key(&name) {
        let digits = const_hex::encode(host_random::<8>().map_err(errno_of)?);
        let host_name = CString::new(format!("splitbrain-{digits}")).expect("it has no NUL");
        HostIpcKey::Queue(host_name.clone()).append_to(&namespaces.ipc_key_file).map_err(errno_of)?;
        namespaces.queue_names.insert(name.clone(), host_name);
    }
    let host_name = namespaces.queue_names[&name].clone();
    let args = syscall.with_arg(0, supervisor.scratch_string(tid, host_name.as_bytes())).args();
    Ok(Return(supervisor.inject(tid)?.syscall(syscall.number(), &args)?.cast_signed()))
}

impl Supervisor {
    /// Translates the key that the kernel has reported for a System V object.
    pub fn ipc_key_in_node(&self, key: i32) -> i32 {
        self.namespaces.as_ref().and_then(|it| it.node_keys.get(&key)).copied().unwrap_or(key)
    }
}
