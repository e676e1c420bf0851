//! The syscalls that ask about the machine, or about a process's share of it.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Plain as _, Sysinfo, Timespec, encode_all, page_bytes};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::arguments::{MmapArgs, Syscall};
use crate::ids::{Tid, VirtualPid};
use crate::machine::credentials::Credentials;
use crate::machine::limits::{Limit, within_host};
use crate::machine::{FREE_MEMORY_BYTES, KERNEL_RELEASE, KERNEL_VERSION, MEMORY_BYTES};
use crate::random_device;
use crate::state::Supervisor;
use crate::syscalls::file_syncs::map_for_writing;
use crate::tasks::Tasks;
use crate::time::{CLOCK_TICK, ClockId, SECOND};

pub fn uname(supervisor: &mut Supervisor, call: &Syscall, result: Address) -> Handled {
    const FIELD_BYTES: usize = 65;
    let fields = ["Linux", supervisor.hostname(), KERNEL_RELEASE, KERNEL_VERSION, arch::MACHINE, "(none)"];
    let utsname = fields.map(|field| format!("{field:\0<FIELD_BYTES$}")).concat();
    supervisor.memory(call.tid).write_bytes(result, utsname.as_bytes()).map(|()| Return(0))
}

pub fn sysinfo(supervisor: &mut Supervisor, call: &Syscall, result: Address) -> Handled {
    let uptime = supervisor.clock.read(ClockId::MONOTONIC) / SECOND;
    let info = Sysinfo {
        uptime,
        totalram: MEMORY_BYTES,
        freeram: FREE_MEMORY_BYTES,
        procs: 1,
        mem_unit: 1,
        ..Sysinfo::zeroed()
    };
    supervisor.memory(call.tid).write(result, &info).map(|()| Return(0))
}

pub fn getrlimit(supervisor: &mut Supervisor, call: &Syscall, resource: u32, limit: Address) -> Handled {
    if limit == NULL {
        return Err(Errno::FAULT);
    }
    prlimit(supervisor, call, VirtualPid(0), resource, NULL, limit)
}

pub fn setrlimit(supervisor: &mut Supervisor, call: &Syscall, resource: u32, limit: Address) -> Handled {
    if limit == NULL {
        return Err(Errno::FAULT);
    }
    prlimit(supervisor, call, VirtualPid(0), resource, limit, NULL)
}

pub fn prlimit(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: VirtualPid,
    resource: u32,
    new: Address,
    old_address: Address,
) -> Handled {
    let tid = call.tid;
    let new: Option<Limit> = supervisor.memory(tid).read_optional(new)?;
    let pid = supervisor.tasks[target_thread(&supervisor.tasks, tid, id)?].pid;
    let number = resource as usize;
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
                call.replaced_by(libc::SYS_prlimit64, [target, resource.into(), real, NULL, 0, 0]),
                move |supervisor, _| {
                    supervisor.tasks[pid].limits.0[number] = new;
                    report(supervisor)
                },
            )
        }
    }
}

/// The kernel lets no ordinary user drop supplementary groups, so those of the master's user are hidden.
pub fn getgroups(supervisor: &mut Supervisor, call: &Syscall, room: i32, list: Address) -> Handled {
    let is_valid = room >= 0;
    if let Some(Credentials { groups, .. }) = &supervisor.tasks.process_of(call.tid).credentials {
        match usize::try_from(room) {
            Ok(0) => {}
            Ok(room) if room >= groups.len() => supervisor.memory(call.tid).write_bytes(list, &encode_all(groups))?,
            _ => return Err(Errno::INVAL),
        }
        return Ok(Return(groups.len() as i64));
    }
    Ok(if supervisor.user().is_some() && is_valid { Return(0) } else { PassThrough })
}

pub fn getcpu(supervisor: &mut Supervisor, call: &Syscall, cpu: Address, numa_node: Address) -> Handled {
    for address in [cpu, numa_node] {
        supervisor.memory(call.tid).write_optional(address, &0_u32)?;
    }
    Ok(Return(0))
}

pub fn sched_getaffinity(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: VirtualPid,
    length: u32,
    mask: Address,
) -> Handled {
    if length == 0 || !(length as usize).is_multiple_of(size_of::<u64>()) {
        return Err(Errno::INVAL);
    }
    target_thread(&supervisor.tasks, call.tid, id)?;
    supervisor.memory(call.tid).write(mask, &1_u64).map(|()| Return(size_of::<u64>() as i64))
}

/// The kernel's affinity stays, because a stop is fastest on the supervisor's CPU.
pub fn sched_setaffinity(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: VirtualPid,
    length: u32,
    mask: Address,
) -> Handled {
    let mask = supervisor.memory(call.tid).read_bytes(mask, size_of::<u64>().min(length as usize))?;
    target_thread(&supervisor.tasks, call.tid, id)?;
    if mask.first().is_some_and(|cpus| cpus & 1 == 1) { Ok(Return(0)) } else { Err(Errno::INVAL) }
}

pub fn sched_rr_get_interval(supervisor: &mut Supervisor, call: &Syscall, id: VirtualPid, result: Address) -> Handled {
    target_thread(&supervisor.tasks, call.tid, id)?;
    supervisor.memory(call.tid).write(result, &Timespec::from_nanoseconds(CLOCK_TICK)).map(|()| Return(0))
}

/// `getpriority` and `setpriority`. The nice value starts at 0, and can only rise.
pub fn priority(supervisor: &mut Supervisor, call: &Syscall, which: i32, id: VirtualPid, nice: i32) -> Handled {
    let tid = call.tid;
    let tasks = &supervisor.tasks;
    let threads = match (which as _, id) {
        (libc::PRIO_PROCESS, _) => vec![target_thread(&supervisor.tasks, tid, id)?],
        (libc::PRIO_PGRP, id) => {
            let group = if id.0 == 0 { nix::unistd::getpgid(Some(tasks[tid].pid)).ok() } else { tasks.real_group(id) };
            tasks.process_group(group.ok_or(Errno::SRCH)?).into_iter().flat_map(|pid| tasks.threads_of(pid)).collect()
        }
        (libc::PRIO_USER, _) => tasks.tids(),
        _ => return Err(Errno::INVAL),
    };
    let values = || threads.iter().map(|tid| supervisor.tasks[*tid].nice);
    if call.number() == libc::SYS_getpriority {
        return Ok(Return((20 - values().min().ok_or(Errno::SRCH)?).into()));
    }
    let nice = nice.clamp(-20, 19);
    if values().any(|old| nice < old) {
        return Err(Errno::ACCESS);
    }
    for tid in threads {
        supervisor.tasks[tid].nice = nice;
    }
    Ok(Return(0))
}

/// `mmap` of code or of huge pages. The machine has none of the latter.
pub fn mmap(supervisor: &mut Supervisor, call: &Syscall, args: MmapArgs) -> Handled {
    let MmapArgs { protection, flags, .. } = args;
    let is_shared_file = flags & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == libc::MAP_SHARED;
    match flags & libc::MAP_HUGETLB {
        0 if is_shared_file && protection & libc::PROT_WRITE != 0 => map_for_writing(supervisor, call, args.fd),
        0 => random_device::map_code(supervisor, call, args),
        _ => Err(Errno::NOMEM),
    }
}

/// The advice that only some kernels know. Huge pages change nothing that a program can see.
pub fn madvise(_: &mut Supervisor, call: &Syscall, _address: Address, _length: u64, advice: i32) -> Handled {
    match advice {
        libc::MADV_HUGEPAGE => rewrite(call.with_arg(2, libc::MADV_NORMAL as u64)),
        libc::MADV_WIPEONFORK | libc::MADV_KEEPONFORK => Ok(PassThrough),
        _ => Err(Errno::INVAL),
    }
}

/// All pages count as resident, whatever the host has cached.
pub fn mincore(_: &mut Supervisor, call: &Syscall, _address: Address, length: u64, vector: Address) -> Handled {
    let tid = call.tid;
    on_success(call.registers, move |supervisor, result| {
        supervisor.memory(tid).write_bytes(vector, &vec![1; length.div_ceil(page_bytes()) as usize]).map(|()| result)
    })
}

/// `MEMBARRIER_CMD_QUERY`: reports the commands of Linux 4.16.
pub fn membarrier(_: &mut Supervisor, call: &Syscall) -> Handled {
    on_success(call.registers, |_, commands| Ok(commands & 0x7f))
}

/// The options for which `table.rs` stops the program.
pub fn prctl(supervisor: &mut Supervisor, call: &Syscall, option: i32, arg: u64) -> Handled {
    match option {
        libc::PR_SET_PDEATHSIG => {
            supervisor.kernel_signals.expect();
            Ok(PassThrough)
        }
        // An undumpable process hides its working directory, and its paths would reach the host.
        libc::PR_SET_DUMPABLE => Ok(Return(0)),
        // The supervisor traps reads of the counter, and must go on doing so.
        libc::PR_GET_TSC => supervisor.memory(call.tid).write(arg, &libc::PR_TSC_ENABLE).map(|()| Return(0)),
        libc::PR_SET_TSC if arg == libc::PR_TSC_ENABLE as u64 => Ok(Return(0)),
        // `PR_SET_PTRACER` fails like this without Yama, and `PR_SET_TAGGED_ADDR_CTRL` where tags are turned off.
        _ => Err(Errno::INVAL),
    }
}

/// Translates the argument by which a syscall names a thread. 0 means the caller.
fn target_thread(tasks: &Tasks, caller: Tid, id: VirtualPid) -> Result<Tid, Errno> {
    match id {
        VirtualPid(0) => Ok(caller),
        id => tasks.real_tid(id).ok_or(Errno::SRCH),
    }
}
