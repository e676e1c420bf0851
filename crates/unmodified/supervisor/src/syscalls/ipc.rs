//! System V shared memory, semaphores and message queues, and POSIX message queues.
//!
//! The objects are the kernel's. Their ids are virtual.

use std::fs;

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Plain as _, Sembuf, Timespec, page_bytes};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::ids::{Pid, Tid};
use crate::machine::ipc_ids::{IpcKind, IpcObject};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::blocking::attempt;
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

/// `shmget`, `semget` and `msgget`.
pub fn get(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    let kind = IpcKind::of(syscall);
    if kind == IpcKind::SharedMemory && syscall.args()[2] as i32 & libc::SHM_HUGETLB != 0 {
        return Err(Errno::NOMEM);
    }
    on_success(*syscall, move |supervisor, id| Ok(supervisor.virtual_ipc_id(kind, id as i32) as i64))
}

/// `shmctl`, `semctl` and `msgctl`.
pub fn control(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let kind = IpcKind::of(syscall);
    let command_arg = 1 + usize::from(kind == IpcKind::Semaphores);
    let (command, status) = (syscall.args()[command_arg] as i32, syscall.args()[command_arg + 1]);
    if command == libc::IPC_INFO || command == kind.usage_command() {
        supervisor.memory(tid).write_bytes(status, &supervisor.ipc_info(kind, command))?;
        let highest_index = supervisor.ipc_ids.0[kind as usize].iter().rposition(|object| !object.is_removed);
        return Ok(Return(highest_index.unwrap_or(0) as i64));
    }
    let (rewritten, object) = supervisor.with_real_ipc_id(tid, syscall)?;
    match (command, kind) {
        // `*_STAT` takes an index, and returns the id. On a node, these are the same.
        _ if command.abs_diff(kind.usage_command()) == 1 => {
            let id = i64::from(syscall.args()[0] as u32);
            on_success(rewritten.with_arg(command_arg, libc::IPC_STAT as u64), move |supervisor, _| {
                supervisor.mask_ipc_status(tid, status, kind, object).map(|()| id)
            })
        }
        (libc::IPC_STAT, _) => on_success(rewritten, move |supervisor, result| {
            supervisor.mask_ipc_status(tid, status, kind, object).map(|()| result)
        }),
        (libc::GETPID, IpcKind::Semaphores) => {
            on_success(rewritten, |supervisor, pid| Ok(supervisor.tasks.virtual_pid(Pid::from_raw(pid as i32)).into()))
        }
        (libc::IPC_RMID, _) => {
            let id = syscall.args()[0] as u32 as usize;
            on_success(rewritten, move |supervisor, result| {
                supervisor.ipc_ids.0[kind as usize][id].is_removed = true;
                supervisor.tasks.waiters.notify(&Channel::Ipc);
                Ok(result)
            })
        }
        (libc::IPC_SET, _) | (libc::GETVAL..=libc::SETALL, IpcKind::Semaphores) => {
            attempt(rewritten, Channel::Ipc, None, None)
        }
        (libc::SHM_LOCK | libc::SHM_UNLOCK, IpcKind::SharedMemory) => rewrite(rewritten),
        _ => Err(Errno::INVAL),
    }
}

pub fn shmat(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    rewrite(supervisor.with_real_ipc_id(tid, syscall)?.0)
}

/// `semop` and `semtimedop`.
pub fn semop(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    const SEMOPM: u32 = 500;
    let [_, sops, nsops, timeout, ..] = syscall.args();
    let deadline = supervisor.read_deadline(tid, if syscall.number() == libc::SYS_semop { NULL } else { timeout })?;
    // A fault is left to the kernel, which knows whether another error comes first.
    let operations =
        supervisor.memory(tid).read_array::<Sembuf>(sops, SEMOPM.min(nsops as u32) as usize).unwrap_or_default();
    let waits = operations.iter().all(|operation| i32::from(operation.sem_flg) & libc::IPC_NOWAIT == 0);
    let id = supervisor.with_real_ipc_id(tid, syscall)?.0.args()[0];
    let nonblocking = syscall.replaced_by(libc::SYS_semtimedop, [id, sops, nsops, supervisor.zero_timeout(tid), 0, 0]);
    attempt(nonblocking, Channel::Ipc, waits.then_some(Errno::AGAIN), deadline)
}

/// `msgsnd` and `msgrcv`.
pub fn message(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    const NOWAIT: u64 = libc::IPC_NOWAIT as u64;
    let (index, would_block) = if syscall.number() == libc::SYS_msgsnd { (3, Errno::AGAIN) } else { (4, Errno::NOMSG) };
    let flags = syscall.args()[index];
    let nonblocking = supervisor.with_real_ipc_id(tid, syscall)?.0.with_arg(index, flags | NOWAIT);
    attempt(nonblocking, Channel::Ipc, (flags & NOWAIT == 0).then_some(would_block), None)
}

/// `mq_timedsend` and `mq_timedreceive`, whose timeout is a date.
pub fn mq_timed(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let date = supervisor.memory(tid).read_optional::<Timespec>(syscall.args()[4])?;
    let deadline = date.map(|date| supervisor.clock.deadline_at(ClockId::REALTIME, date));
    attempt(syscall.with_arg(4, supervisor.zero_timeout(tid)), Channel::Ipc, Some(Errno::TIMEDOUT), deadline)
}

pub fn mq_notify(supervisor: &mut Supervisor, _: Tid, _: &Registers) -> Handled {
    supervisor.kernel_signals.expect();
    Ok(PassThrough)
}

impl Supervisor {
    fn virtual_ipc_id(&mut self, kind: IpcKind, real_id: i32) -> usize {
        let (objects, date) = (&mut self.ipc_ids.0[kind as usize], self.clock.read(ClockId::REALTIME) / SECOND);
        objects.iter().rposition(|object| object.real_id == real_id).unwrap_or_else(|| {
            objects.push(IpcObject { real_id, date, is_removed: false });
            objects.len() - 1
        })
    }

    /// Translates the first argument.
    fn with_real_ipc_id(&self, tid: Tid, syscall: &Registers) -> Result<(Registers, IpcObject), Errno> {
        let objects = &self.ipc_ids.0[IpcKind::of(syscall) as usize];
        let object = *objects.get(syscall.args()[0] as u32 as usize).ok_or(Errno::INVAL)?;
        if object.is_removed && self.tasks[tid].interrupted.is_some() {
            // It was removed while the thread waited.
            return Err(Errno::IDRM);
        }
        Ok((syscall.with_arg(0, object.real_id as u64), object))
    }

    fn mask_ipc_status(&self, tid: Tid, status: Address, kind: IpcKind, object: IpcObject) -> Result<(), Errno> {
        let (memory, (times, pids)) = (self.memory(tid), kind.volatile_fields());
        // It begins with the key, and with the uid and gid of the owner and of the creator.
        memory.write(status, &self.ipc_key_in_node(memory.read(status)?))?;
        self.translate_user_at(tid, status + 4, 4)?;
        memory.write(status + SEQUENCE_OFFSET, &0_u16)?;
        for time in times.iter().map(|offset| status + offset) {
            memory.write(time, &if memory.read::<u64>(time)? == 0 { 0 } else { object.date })?;
        }
        for offset in pids {
            self.translate_id_at(tid, status + offset)?;
        }
        Ok(())
    }

    /// Returns the struct that `IPC_INFO` or the usage command fills. The limits are Linux's defaults, as in
    /// `/proc/sys/kernel`. The fields are listed in shmctl(2), semctl(2) and msgctl(2).
    fn ipc_info(&self, kind: IpcKind, command: i32) -> Vec<u8> {
        const SHMMAX: u64 = u64::MAX - (1 << 24);
        const SEMMNS: u32 = 1_024_000_000;
        let column = |name| self.ipc_column(kind, name);
        let (count, sum) = (column("perms").len(), |name| column(name).iter().sum::<u64>() as u32);
        let semaphores =
            |usz: u32, aem| [SEMMNS, 32_000, SEMMNS, SEMMNS, 32_000, 500, 500, usz, 32_767, aem].to_bytes();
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

    /// Returns the numbers in a column of [`Supervisor::ipc_table`].
    fn ipc_column(&self, kind: IpcKind, name: &str) -> Vec<u64> {
        let table = self.ipc_table(kind);
        let mut rows = table.lines().map(str::split_ascii_whitespace);
        let index = rows.next().and_then(|mut header| header.position(|column| column == name));
        rows.filter_map(|mut row| row.nth(index?)?.parse().ok()).collect()
    }

    /// Returns the content of a file in `/proc/sysvipc`, with the objects that the node has seen.
    pub fn ipc_table(&self, kind: IpcKind) -> String {
        let name = ["shm", "sem", "msg"][kind as usize];
        let table = fs::read_to_string(format!("/proc/sysvipc/{name}")).unwrap_or_default();
        let (header, rows) = table.split_once('\n').unwrap_or_default();
        let rows: Vec<Vec<_>> = rows.lines().map(|row| row.split_ascii_whitespace().collect()).collect();
        let own_rows = self.ipc_ids.0[kind as usize].iter().enumerate().filter_map(|(id, object)| {
            let row = rows.iter().find(|row| row.get(1) == Some(&object.real_id.to_string().as_str()))?;
            let fields = header.split_ascii_whitespace().zip(row).map(|(column, field)| match column {
                "shmid" | "semid" | "msqid" => id.to_string(),
                "key" => self.ipc_key_in_node(field.parse().unwrap_or(0)).to_string(),
                "uid" | "gid" | "cuid" | "cgid" => self.emulated_id().map_or((*field).to_owned(), |id| id.to_string()),
                "rss" | "swap" => "0".to_owned(),
                _ if column.ends_with("pid") => self.translate_pid(field),
                _ if column.ends_with("time") && *field != "0" => object.date.to_string(),
                _ => (*field).to_owned(),
            });
            Some(fields.map(|field| format!("{field:>10}")).collect::<Vec<_>>().join(" ") + "\n")
        });
        format!("{header}\n{}", own_rows.collect::<String>())
    }
}
