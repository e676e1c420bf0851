//! The syscalls that ask about the machine, or about a process's share of it.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{NULL, Plain as _, Sysinfo, Timespec, page_bytes};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::ids::{Tid, VirtualPid};
use crate::machine::limits::{Limit, within_host};
use crate::machine::{FREE_MEMORY_BYTES, KERNEL_RELEASE, KERNEL_VERSION, MEMORY_BYTES};
use crate::random_device;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::file_syncs::map_for_writing;
use crate::time::{CLOCK_TICK, ClockId, SECOND};

pub fn uname(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    const FIELD_BYTES: usize = 65;
    let fields = ["Linux", supervisor.hostname(), KERNEL_RELEASE, KERNEL_VERSION, arch::MACHINE, "(none)"];
    let utsname = fields.map(|field| format!("{field:\0<FIELD_BYTES$}")).concat();
    supervisor.memory(tid).write_bytes(syscall.args()[0], utsname.as_bytes()).map(|()| Return(0))
}

pub fn sysinfo(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let uptime = supervisor.clock.read(ClockId::MONOTONIC) / SECOND;
    let info = Sysinfo {
        uptime,
        totalram: MEMORY_BYTES,
        freeram: FREE_MEMORY_BYTES,
        procs: 1,
        mem_unit: 1,
        ..Sysinfo::zeroed()
    };
    supervisor.memory(tid).write(syscall.args()[0], &info).map(|()| Return(0))
}

/// `getrlimit`, `setrlimit` and `prlimit64`.
pub fn prlimit(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [id, resource, new, old_address] = match (syscall.number(), syscall.args()) {
        (libc::SYS_prlimit64, [id, resource, new, old, ..]) => [id, resource, new, old],
        (_, [_, NULL, ..]) => return Err(Errno::FAULT),
        (libc::SYS_getrlimit, [resource, old, ..]) => [0, resource, NULL, old],
        (_, [resource, new, ..]) => [0, resource, new, NULL],
    };
    let new: Option<Limit> = supervisor.memory(tid).read_optional(new)?;
    let (pid, number) = (supervisor.tasks[supervisor.target_thread(tid, id)?].pid, resource as u32 as usize);
    let old = *supervisor.tasks[pid].limits.0.get(number).ok_or(Errno::INVAL)?;
    let report = move |supervisor: &Supervisor| supervisor.memory(tid).write_optional(old_address, &old).map(|()| 0);
    match new {
        None => report(supervisor).map(Return),
        Some([soft, hard]) if soft > hard => Err(Errno::INVAL),
        Some([_, hard]) if hard > old[1] => Err(Errno::PERM),
        Some(new) => {
            let real = supervisor.write_scratch(tid, &within_host(number, new).to_bytes());
            let target = if pid == supervisor.tasks[tid].pid { 0 } else { pid.as_raw() as u64 };
            on_success(
                syscall.replaced_by(libc::SYS_prlimit64, [target, resource, real, NULL, 0, 0]),
                move |supervisor, _| {
                    supervisor.tasks[pid].limits.0[number] = new;
                    report(supervisor)
                },
            )
        }
    }
}

/// The kernel lets no ordinary user drop supplementary groups, so those of the master's user are hidden.
pub fn getgroups(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    let is_valid = syscall.args()[0] as i32 >= 0;
    Ok(if supervisor.user().is_some() && is_valid { Return(0) } else { PassThrough })
}

pub fn getcpu(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    for address in &syscall.args()[..2] {
        supervisor.memory(tid).write_optional(*address, &0_u32)?;
    }
    Ok(Return(0))
}

pub fn sched_getaffinity(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [id, length, mask, ..] = syscall.args();
    if length as u32 == 0 || !(length as usize).is_multiple_of(size_of::<u64>()) {
        return Err(Errno::INVAL);
    }
    supervisor.target_thread(tid, id)?;
    supervisor.memory(tid).write(mask, &1_u64).map(|()| Return(size_of::<u64>() as i64))
}

/// The kernel's affinity stays, because a stop is fastest on the supervisor's CPU.
pub fn sched_setaffinity(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [id, length, mask, ..] = syscall.args();
    let mask = supervisor.memory(tid).read_bytes(mask, size_of::<u64>().min(length as u32 as usize))?;
    supervisor.target_thread(tid, id)?;
    if mask.first().is_some_and(|cpus| cpus & 1 == 1) { Ok(Return(0)) } else { Err(Errno::INVAL) }
}

pub fn sched_rr_get_interval(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [id, result, ..] = syscall.args();
    supervisor.target_thread(tid, id)?;
    supervisor.memory(tid).write(result, &Timespec::from_nanoseconds(CLOCK_TICK)).map(|()| Return(0))
}

/// `getpriority` and `setpriority`. The nice value starts at 0, and can only rise.
pub fn priority(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [which, id, nice, ..] = syscall.args();
    let tasks = &supervisor.tasks;
    let threads = match (which as _, VirtualPid::from_arg(id)) {
        (libc::PRIO_PROCESS, _) => vec![supervisor.target_thread(tid, id)?],
        (libc::PRIO_PGRP, id) => {
            let group = if id.0 == 0 { nix::unistd::getpgid(Some(tasks[tid].pid)).ok() } else { tasks.real_group(id) };
            tasks.process_group(group.ok_or(Errno::SRCH)?).into_iter().flat_map(|pid| tasks.threads_of(pid)).collect()
        }
        (libc::PRIO_USER, _) => tasks.tids(),
        _ => return Err(Errno::INVAL),
    };
    let values = || threads.iter().map(|tid| supervisor.tasks[*tid].nice);
    if syscall.number() == libc::SYS_getpriority {
        return Ok(Return((20 - values().min().ok_or(Errno::SRCH)?).into()));
    }
    let nice = (nice as i32).clamp(-20, 19);
    if values().any(|old| nice < old) {
        return Err(Errno::ACCESS);
    }
    for tid in threads {
        supervisor.tasks[tid].nice = nice;
    }
    Ok(Return(0))
}

/// `mmap` of code or of huge pages. The machine has none of the latter.
pub fn mmap(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, _, protection, flags, ..] = syscall.args().map(|arg| arg as i32);
    let is_shared_file = flags & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == libc::MAP_SHARED;
    match flags & libc::MAP_HUGETLB {
        0 if is_shared_file && protection & libc::PROT_WRITE != 0 => map_for_writing(supervisor, tid, syscall),
        0 => random_device::map_code(supervisor, tid, syscall),
        _ => Err(Errno::NOMEM),
    }
}

/// The advice that only some kernels know. Huge pages change nothing that a program can see.
pub fn madvise(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    match syscall.args()[2] as i32 {
        libc::MADV_HUGEPAGE => rewrite(syscall.with_arg(2, libc::MADV_NORMAL as u64)),
        libc::MADV_WIPEONFORK | libc::MADV_KEEPONFORK => Ok(PassThrough),
        _ => Err(Errno::INVAL),
    }
}

/// All pages count as resident, whatever the host has cached.
pub fn mincore(_: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, length, vector, ..] = syscall.args();
    on_success(*syscall, move |supervisor, result| {
        supervisor.memory(tid).write_bytes(vector, &vec![1; length.div_ceil(page_bytes()) as usize]).map(|()| result)
    })
}

/// `MEMBARRIER_CMD_QUERY`: reports the commands of Linux 4.16.
pub fn membarrier(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    on_success(*syscall, |_, commands| Ok(commands & 0x7f))
}

/// The options for which `table.rs` stops the program.
pub fn prctl(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [option, arg, ..] = syscall.args();
    match option as i32 {
        libc::PR_SET_PDEATHSIG => {
            supervisor.kernel_signals.expect();
            Ok(PassThrough)
        }
        // An undumpable process hides its working directory, and its paths would reach the host.
        libc::PR_SET_DUMPABLE => Ok(Return(0)),
        // The supervisor traps reads of the counter, and must go on doing so.
        libc::PR_GET_TSC => supervisor.memory(tid).write(arg, &libc::PR_TSC_ENABLE).map(|()| Return(0)),
        libc::PR_SET_TSC if arg == libc::PR_TSC_ENABLE as u64 => Ok(Return(0)),
        // `PR_SET_PTRACER` fails like this without Yama, and `PR_SET_TAGGED_ADDR_CTRL` where tags are turned off.
        _ => Err(Errno::INVAL),
    }
}

impl Supervisor {
    /// Translates the argument by which a syscall names a thread. 0 means the caller.
    fn target_thread(&self, caller: Tid, id: u64) -> Result<Tid, Errno> {
        match VirtualPid::from_arg(id) {
            VirtualPid(0) => Ok(caller),
            id => self.tasks.real_tid(id).ok_or(Errno::SRCH),
        }
    }
}
