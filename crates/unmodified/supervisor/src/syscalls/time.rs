//! The syscalls that read a clock or sleep.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Plain as _, Rusage, Timespec, Timeval, Timezone, Tms};
use crate::action::Handled;
use crate::action::SyscallAction::{self, Block, Return, Throttle};
use crate::arguments::{ClockNanosleepArgs, Syscall};
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::time::{CLOCK_TICK, ClockId, Nanoseconds, SECOND};
use crate::wait::WaitReason;

pub fn clock_gettime(supervisor: &mut Supervisor, call: &Syscall, clock: ClockId, result: Address) -> Handled {
    let tid = call.tid;
    let cpu_clock = supervisor.cpu_clock(tid, clock)?;
    let mut pause = count_clock_read(supervisor, tid, call);
    let extra = supervisor.tasks.process_of(tid).vdso_clock.extra_nanoseconds();
    let time = match cpu_clock {
        Some(cpu_clock) => {
            pause = pause.max(supervisor.pace_cpu_calibration(tid));
            // Programs divide by the difference between two reads.
            supervisor.charge_cpu_time(tid, 1);
            supervisor.cpu_time(cpu_clock)
        }
        None => supervisor.clock.read(clock).saturating_add(extra),
    };
    supervisor.memory(tid).write(result, &Timespec::from_nanoseconds(time))?;
    Ok(return_after(pause, 0))
}

pub fn clock_getres(supervisor: &mut Supervisor, call: &Syscall, clock: ClockId, result: Address) -> Handled {
    supervisor.cpu_clock(call.tid, clock)?;
    supervisor.memory(call.tid).write_optional(result, &Timespec::from_nanoseconds(1)).map(|()| Return(0))
}

pub fn gettimeofday(supervisor: &mut Supervisor, call: &Syscall, time: Address, zone: Address) -> Handled {
    let memory = supervisor.memory(call.tid);
    memory.write_optional(time, &Timeval::from_nanoseconds(supervisor.clock.read(ClockId::REALTIME)))?;
    memory.write_optional(zone, &Timezone::zeroed())?;
    Ok(return_after(count_clock_read(supervisor, call.tid, call), 0))
}

pub fn time(supervisor: &mut Supervisor, call: &Syscall, result: Address) -> Handled {
    let seconds = (supervisor.clock.read(ClockId::REALTIME) / SECOND).cast_signed();
    supervisor.memory(call.tid).write_optional(result, &seconds)?;
    Ok(Return(seconds))
}

/// Returns `result`, after a pause until the given time if there is one.
fn return_after(pause: Option<Nanoseconds>, result: i64) -> SyscallAction {
    pause.map_or(Return(result), |until| Throttle { until, result })
}

pub fn times(supervisor: &mut Supervisor, call: &Syscall, result: Address) -> Handled {
    let process = supervisor.tasks.process_of(call.tid);
    let [tms_utime, tms_cutime] =
        [process.cpu_time, process.children_cpu_time].map(|time| (time / CLOCK_TICK).cast_signed());
    supervisor.memory(call.tid).write_optional(result, &Tms { tms_utime, tms_cutime, ..Tms::zeroed() })?;
    Ok(Return((supervisor.clock.now() / CLOCK_TICK).cast_signed()))
}

/// All CPU time counts as user time. The other figures are not deterministic, so they are 0.
pub fn getrusage(supervisor: &mut Supervisor, call: &Syscall, who: i32, result: Address) -> Handled {
    let tid = call.tid;
    let time = match who {
        libc::RUSAGE_SELF => supervisor.tasks.process_of(tid).cpu_time,
        libc::RUSAGE_CHILDREN => supervisor.tasks.process_of(tid).children_cpu_time,
        libc::RUSAGE_THREAD => supervisor.tasks[tid].cpu_time,
        _ => return Err(Errno::INVAL),
    };
    supervisor.memory(tid).write(result, &Rusage { ru_utime: Timeval::from_nanoseconds(time), ..Rusage::zeroed() })?;
    Ok(return_after(supervisor.pace_calibration(tid, call), 0))
}

pub fn nanosleep(supervisor: &mut Supervisor, call: &Syscall, duration: Address) -> Handled {
    let duration = read_sleep_time(supervisor, call.tid, duration)?;
    Ok(Block(WaitReason::Sleep, Some(supervisor.clock.deadline_after(duration))))
}

pub fn clock_nanosleep(supervisor: &mut Supervisor, call: &Syscall, args: ClockNanosleepArgs) -> Handled {
    if supervisor.cpu_clock(call.tid, args.clock)?.is_some() {
        return Err(Errno::OPNOTSUPP);
    }
    let time = read_sleep_time(supervisor, call.tid, args.time)?;
    let deadline = match args.flags & libc::TIMER_ABSTIME {
        0 => supervisor.clock.deadline_after(time),
        _ => supervisor.clock.deadline_at(args.clock, time),
    };
    Ok(Block(WaitReason::Sleep, Some(deadline)))
}

/// Fails unless `address` holds a valid `timespec`.
fn read_sleep_time(supervisor: &Supervisor, tid: Tid, address: Address) -> Result<Timespec, Errno> {
    let time: Timespec = supervisor.memory(tid).read(address)?;
    if time.is_valid() { Ok(time) } else { Err(Errno::INVAL) }
}

/// Moves the thread to the back of the run queue. If that is empty, threads that wait for files and
/// the network go first.
pub fn sched_yield(supervisor: &mut Supervisor, _: &Syscall) -> Handled {
    let now = supervisor.clock.now();
    Ok(match supervisor.run_queue.last() {
        None => Throttle { until: now, result: 0 },
        Some(_) => Block(WaitReason::Sleep, Some(now)),
    })
}

impl Supervisor {
    /// Brings the vDSO of a thread's process up to date, before the thread runs.
    pub fn refresh_vdso_clock(&mut self, tid: Tid) {
        let process = self.tasks.process_of_mut(tid);
        if process.vdso_clock.now != self.clock.now() {
            process.vdso_clock = self.clock.for_vdso();
            process.schedule_sample();
        }
    }

    /// Reads a relative timeout, which may be null, and returns its deadline.
    pub fn read_deadline(&self, tid: Tid, timeout: Address) -> Result<Option<Nanoseconds>, Errno> {
        if timeout == NULL {
            return Ok(None);
        }
        Ok(Some(self.clock.deadline_after(read_sleep_time(self, tid, timeout)?)))
    }
}

/// Counts a read by syscall together with those of the vDSO. Returns the end of a pause, if the
/// thread has to make one.
fn count_clock_read(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Option<Nanoseconds> {
    let process = supervisor.tasks.process_of_mut(tid);
    process.load_vdso_reads();
    process.vdso_clock.reads += 1;
    process.store_vdso_clock();
    supervisor.pace_calibration(tid, syscall)
}
