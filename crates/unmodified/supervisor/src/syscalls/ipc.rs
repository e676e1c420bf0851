//! System V shared memory, semaphores and message queues, and POSIX message queues.
//!
//! The objects are the kernel's. Their ids are virtual.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, Iovec, NULL, Plain as _, Sembuf, Timespec, page_bytes};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::arguments::Syscall;
use crate::ids::{Fd, Pid, Tid};
use crate::machine::ipc_ids::{IpcKind, IpcObject};
use crate::machine::ipc_table::ipc_table;
use crate::namespaces::ipc::ipc_key_in_node;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::blocking::attempt;
use crate::syscalls::fcntl::translate_id_at;
use crate::time::{ClockId, SECOND};
use crate::wait::Channel;

/// The offset of `seq` in `struct ipc64_perm`, with which the status of each object begins.
const SEQUENCE_OFFSET: u64 = 24;

impl IpcKind {
    fn of(syscall: &Registers) -> Self {
        match syscall.number() {
            libc::SYS_shmget | libc::SYS_shmat | libc::SYS_shmctl => Self::SharedMemory,
            libc::SYS_semget | libc::SYS_semop | libc::SYS_semtimedop | libc::SYS_semctl => Self::Semaphores,
            _ => Self::Messages,
        }
    }

    /// Returns the command that reports the use of this kind, such as `SHM_INFO`. The one before it is
    /// `*_STAT`, and the one after it `*_STAT_ANY`.
    fn usage_command(self) -> i32 {
        match self {
            Self::SharedMemory => 14,
            Self::Semaphores => libc::SEM_INFO,
            Self::Messages => libc::MSG_INFO,
        }
    }

    /// Returns the offsets of the times and of the pids in the struct that `IPC_STAT` fills.
    fn volatile_fields(self) -> (&'static [u64], &'static [u64]) {
        match self {
            Self::SharedMemory => (&[56, 64, 72], &[80, 84]),
            Self::Semaphores => (arch::SEMAPHORE_TIMES, &[]),
            Self::Messages => (&[48, 56, 64], &[96, 100]),
        }
    }
}

pub fn shmget(supervisor: &mut Supervisor, call: &Syscall, _key: i32, _size: u64, flags: i32) -> Handled {
    if flags & libc::SHM_HUGETLB != 0 {
        return Err(Errno::NOMEM);
    }
    get(supervisor, call)
}

/// `semget` and `msgget`.
pub fn get(_: &mut Supervisor, call: &Syscall) -> Handled {
    let kind = IpcKind::of(call);
    on_success(call.registers, move |supervisor, real_id| {
        let date = supervisor.clock.read(ClockId::REALTIME) / SECOND;
        Ok(supervisor.ipc_ids.register(kind, real_id as i32, date) as i64)
    })
}

pub fn semctl(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: u32,
    _semaphore: i32,
    command: i32,
    status: Address,
) -> Handled {
    control(supervisor, call, id, command, status)
}

/// `shmctl`, `semctl` and `msgctl`.
pub fn control(supervisor: &mut Supervisor, call: &Syscall, id: u32, command: i32, status: Address) -> Handled {
    let tid = call.tid;
    let kind = IpcKind::of(call);
    let command_arg = if kind == IpcKind::Semaphores { 2 } else { 1 };
    if command == libc::IPC_INFO || command == kind.usage_command() {
        supervisor.memory(tid).write_bytes(status, &ipc_info(supervisor, kind, command))?;
        let highest_index = supervisor.ipc_ids.highest_in_use(kind);
        return Ok(Return(highest_index.unwrap_or(0) as i64));
    }
    let object = find_object(supervisor, call, id)?;
    let rewritten = call.with_arg(0, object.real_id as u64);
    match (command, kind) {
        // `*_STAT` takes an index, and returns the id. On a node, these are the same.
        _ if command.abs_diff(kind.usage_command()) == 1 => {
            let id = i64::from(id);
            on_success(rewritten.with_arg(command_arg, libc::IPC_STAT as u64), move |supervisor, _| {
                mask_ipc_status(supervisor, tid, status, kind, object).map(|()| id)
            })
        }
        (libc::IPC_STAT, _) => on_success(rewritten, move |supervisor, result| {
            mask_ipc_status(supervisor, tid, status, kind, object).map(|()| result)
        }),
        (libc::GETPID, IpcKind::Semaphores) => {
            on_success(rewritten, |supervisor, pid| Ok(supervisor.tasks.virtual_pid(Pid::from_raw(pid as i32)).into()))
        }
        (libc::IPC_RMID, _) => on_success(rewritten, move |supervisor, result| {
            supervisor.ipc_ids.mark_removed(kind, id as usize);
            supervisor.tasks.waiters.notify(&Channel::Ipc);
            Ok(result)
        }),
        (libc::IPC_SET, _) | (libc::GETVAL..=libc::SETALL, IpcKind::Semaphores) => {
            attempt(rewritten, Channel::Ipc, None, None)
        }
        (libc::SHM_LOCK | libc::SHM_UNLOCK, IpcKind::SharedMemory) => rewrite(rewritten),
        _ => Err(Errno::INVAL),
    }
}

pub fn shmat(supervisor: &mut Supervisor, call: &Syscall, id: u32) -> Handled {
    let object = find_object(supervisor, call, id)?;
    rewrite(call.with_arg(0, object.real_id as u64))
}

/// `semop` and `semtimedop`.
pub fn semop(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: u32,
    sops: Address,
    nsops: u32,
    timeout: Address,
) -> Handled {
    const SEMOPM: u32 = 500;
    let deadline = supervisor.read_deadline(call.tid, if call.number() == libc::SYS_semop { NULL } else { timeout })?;
    // A fault is left to the kernel, which knows whether another error comes first.
    let operations =
        supervisor.memory(call.tid).read_array::<Sembuf>(sops, SEMOPM.min(nsops) as usize).unwrap_or_default();
    let waits = operations.iter().all(|operation| i32::from(operation.sem_flg) & libc::IPC_NOWAIT == 0);
    let id = find_object(supervisor, call, id)?.real_id as u64;
    let nonblocking =
        call.replaced_by(libc::SYS_semtimedop, [id, sops, nsops.into(), supervisor.zero_timeout(call.tid), 0, 0]);
    attempt(nonblocking, Channel::Ipc, waits.then_some(Errno::AGAIN), deadline)
}

pub fn msgsnd(supervisor: &mut Supervisor, call: &Syscall, id: u32, _message: Iovec, flags: u64) -> Handled {
    transfer_message(supervisor, call, id, flags)
}

pub fn msgrcv(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: u32,
    _message: Iovec,
    _type: i64,
    flags: u64,
) -> Handled {
    transfer_message(supervisor, call, id, flags)
}

/// `msgsnd` and `msgrcv`.
fn transfer_message(supervisor: &mut Supervisor, call: &Syscall, id: u32, flags: u64) -> Handled {
    const NOWAIT: u64 = libc::IPC_NOWAIT as u64;
    let (index, would_block) = if call.number() == libc::SYS_msgsnd { (3, Errno::AGAIN) } else { (4, Errno::NOMSG) };
    let object = find_object(supervisor, call, id)?;
    let nonblocking = call.with_arg(0, object.real_id as u64).with_arg(index, flags | NOWAIT);
    attempt(nonblocking, Channel::Ipc, (flags & NOWAIT == 0).then_some(would_block), None)
}

/// `mq_timedsend` and `mq_timedreceive`, whose timeout is a date.
pub fn mq_timed(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _queue: Fd,
    _message: Iovec,
    _priority: u64,
    timeout: Address,
) -> Handled {
    let date = supervisor.memory(call.tid).read_optional::<Timespec>(timeout)?;
    let deadline = date.map(|date| supervisor.clock.deadline_at(ClockId::REALTIME, date));
    attempt(call.with_arg(4, supervisor.zero_timeout(call.tid)), Channel::Ipc, Some(Errno::TIMEDOUT), deadline)
}

pub fn mq_notify(supervisor: &mut Supervisor, _: &Syscall) -> Handled {
    supervisor.kernel_signals.expect();
    Ok(PassThrough)
}

/// Looks up the object that a syscall names by its virtual id.
fn find_object(supervisor: &Supervisor, call: &Syscall, id: u32) -> Result<IpcObject, Errno> {
    let object = *supervisor.ipc_ids.objects(IpcKind::of(call)).get(id as usize).ok_or(Errno::INVAL)?;
    if object.is_removed && supervisor.tasks[call.tid].interrupted.is_some() {
        // It was removed while the thread waited.
        return Err(Errno::IDRM);
    }
    Ok(object)
}

fn mask_ipc_status(
    supervisor: &Supervisor,
    tid: Tid,
    status: Address,
    kind: IpcKind,
    object: IpcObject,
) -> Result<(), Errno> {
    let memory = supervisor.memory(tid);
    let (times, pids) = kind.volatile_fields();
    // It begins with the key, and with the uid and gid of the owner and of the creator.
    memory.write(status, &ipc_key_in_node(supervisor, memory.read(status)?))?;
    supervisor.translate_user_at(tid, status + 4, 4)?;
    memory.write(status + SEQUENCE_OFFSET, &0_u16)?;
    for time in times.iter().map(|offset| status + offset) {
        memory.write(time, &if memory.read::<u64>(time)? == 0 { 0 } else { object.date })?;
    }
    for offset in pids {
        translate_id_at(supervisor, tid, status + offset)?;
    }
    Ok(())
}

/// Returns the struct that `IPC_INFO` or the usage command fills. The limits are Linux's defaults, as in
/// `/proc/sys/kernel`. The fields are listed in shmctl(2), semctl(2) and msgctl(2).
fn ipc_info(supervisor: &Supervisor, kind: IpcKind, command: i32) -> Vec<u8> {
    const SHMMAX: u64 = u64::MAX - (1 << 24);
    const SEMMNS: u32 = 1_024_000_000;
    let column = |name| ipc_column(supervisor, kind, name);
    let count = column("perms").len();
    let sum = |name| column(name).iter().sum::<u64>() as u32;
    let semaphores = |usz: u32, aem| [SEMMNS, 32_000, SEMMNS, SEMMNS, 32_000, 500, 500, usz, 32_767, aem].to_bytes();
    let messages = |pool: u32, map, tql| [pool, map, 8_192, 16_384, 32_000, 16, tql, 0xffff].to_bytes();
    match (kind, command) {
        (IpcKind::SharedMemory, libc::IPC_INFO) => [SHMMAX, 1, 4_096, 4_096, SHMMAX, 0, 0, 0, 0].to_bytes(),
        (IpcKind::SharedMemory, _) => {
            let pages = column("size").iter().map(|bytes| bytes.div_ceil(page_bytes())).sum();
            [count as u64, pages, 0, 0, 0, 0].to_bytes()
        }
        (IpcKind::Semaphores, libc::IPC_INFO) => semaphores(20, 32_767),
        (IpcKind::Semaphores, _) => semaphores(count as u32, sum("nsems")),
        (IpcKind::Messages, libc::IPC_INFO) => messages(512_000, 16_384, 16_384),
        (IpcKind::Messages, _) => messages(count as u32, sum("qnum"), sum("cbytes")),
    }
}

/// Returns the numbers in a column of [`ipc_table`].
fn ipc_column(supervisor: &Supervisor, kind: IpcKind, name: &str) -> Vec<u64> {
    let table = ipc_table(supervisor, kind);
    let mut rows = table.lines().map(str::split_ascii_whitespace);
    let index = rows.next().and_then(|mut header| header.position(|column| column == name));
    rows.filter_map(|mut row| row.nth(index?)?.parse().ok()).collect()
}
