//! Sets the node's date, which is `CLOCK_REALTIME`, for the script or for a syscall. None of these
//! syscalls reaches the kernel, so they behave alike for root and for other users.
//!
//! Deliberately missing: slewing, and the kernel's time zone. A syscall that would need them fails
//! with `EPERM`, as it does without `CAP_SYS_TIME`.

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::base::NodeDate;

use crate::abi::{Address, Plain as _, Timespec, Timeval, Timex, Timezone};
use crate::action::Handled;
use crate::action::SyscallAction::Return;
use crate::arguments::{ClockNanosleepArgs, FutexArgs, Syscall};
use crate::clock::ClockJump;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::time::{ClockId, MICROSECOND, Nanoseconds, SECOND};

pub fn clock_settime(supervisor: &mut Supervisor, call: &Syscall, clock: ClockId, time: Address) -> Handled {
    if clock != ClockId::REALTIME && !is_cpu_clock_of_task(clock) {
        return Err(Errno::INVAL);
    }
    let Timespec { tv_sec, tv_nsec } = supervisor.memory(call.tid).read(time)?;
    if clock != ClockId::REALTIME {
        return Err(Errno::PERM);
    }
    set_date(supervisor, valid_date(nanoseconds_of(tv_sec, tv_nsec, 1)?)?)?;
    Ok(Return(0))
}

pub fn settimeofday(supervisor: &mut Supervisor, call: &Syscall, time: Address, zone: Address) -> Handled {
    const MAX_MINUTES_WEST: u32 = 15 * 60;
    let memory = supervisor.memory(call.tid);
    let time: Option<Timeval> = memory.read_optional(time)?;
    let date = time.map(|time| valid_date(nanoseconds_of(time.tv_sec, time.tv_usec, MICROSECOND)?)).transpose()?;
    match memory.read_optional::<Timezone>(zone)? {
        None | Some(Timezone { tz_minuteswest: 0, tz_dsttime: 0 }) => {
            date.map_or(Ok(()), |date| set_date(supervisor, date)).map(|()| Return(0))
        }
        Some(zone) if zone.tz_minuteswest.unsigned_abs() > MAX_MINUTES_WEST => Err(Errno::INVAL),
        Some(_) => Err(Errno::PERM),
    }
}

pub fn adjtimex(supervisor: &mut Supervisor, call: &Syscall, timex: Address) -> Handled {
    adjust(supervisor, call.tid, ClockId::REALTIME, timex)
}

pub fn clock_adjtime(supervisor: &mut Supervisor, call: &Syscall, clock: ClockId, timex: Address) -> Handled {
    adjust(supervisor, call.tid, clock, timex)
}

/// Steps the clock if the `timex` at `address` asks for that, and reports a synchronized clock.
fn adjust(supervisor: &mut Supervisor, tid: Tid, clock: ClockId, address: Address) -> Handled {
    const VALID_TICKS: std::ops::RangeInclusive<i64> = 9_000..=11_000;
    let request: Timex = supervisor.memory(tid).read(address)?;
    match clock.0 {
        libc::CLOCK_REALTIME => {}
        1..=9 | libc::CLOCK_TAI => return Err(Errno::OPNOTSUPP),
        _ if is_cpu_clock_of_task(clock) => return Err(Errno::OPNOTSUPP),
        _ => return Err(Errno::INVAL),
    }
    match request.modes {
        0 | libc::ADJ_OFFSET_SS_READ => {}
        modes if modes & !(libc::ADJ_NANO | libc::ADJ_MICRO) == libc::ADJ_SETOFFSET => {
            let unit = if modes & libc::ADJ_NANO == 0 { MICROSECOND } else { 1 };
            let offset = nanoseconds_of(request.time.tv_sec, request.time.tv_usec, unit)?;
            set_date(supervisor, valid_date(i128::from(supervisor.clock.read(clock)) + offset)?)?;
        }
        modes if modes & libc::ADJ_TICK != 0 && !VALID_TICKS.contains(&request.tick) => return Err(Errno::INVAL),
        _ => return Err(Errno::PERM),
    }
    let time = Timeval::from_nanoseconds(supervisor.clock.read(clock));
    // The defaults of Linux.
    let defaults = Timex { constant: 2, precision: 1, tolerance: 500 << 16, tick: 10_000, ..Timex::zeroed() };
    supervisor.memory(tid).write(address, &Timex { modes: request.modes, time, ..defaults })?;
    Ok(Return(0))
}

/// Follows the jumps of the script, before a step that begins at `time`.
pub fn follow_date(supervisor: &mut Supervisor, time: Nanoseconds, date: NodeDate) {
    if let Some(jump) = supervisor.clock.take_master_jump(time, date) {
        apply_jump(supervisor, jump);
    }
}

fn set_date(supervisor: &mut Supervisor, date: Nanoseconds) -> Result<(), Errno> {
    supervisor.clock.jump_to(date).map(|jump| apply_jump(supervisor, jump))
}

/// Moves the date for all processes of the node. Absolute timers and timeouts keep their dates.
fn apply_jump(supervisor: &mut Supervisor, jump: ClockJump) {
    supervisor.clock.apply_jump(jump);
    supervisor.timers.apply_jump(jump);
    for tid in supervisor.tasks.tids() {
        // A change notifies the thread, which after a pause would wake it before its turn.
        let mut waits = supervisor.tasks.wait(tid).into_iter().chain(&supervisor.tasks[tid].interrupted);
        if !waits.any(|wait| ends_at_date(&wait.syscall)) {
            continue;
        }
        supervisor.tasks.change_wait(tid, |wait| {
            if let Some(deadline) = &mut wait.deadline
                && ends_at_date(&wait.syscall)
            {
                jump.shift(deadline);
            }
        });
    }
    let date_origin = supervisor.clock.for_vdso().date_origin;
    for process in supervisor.tasks.processes_mut() {
        process.load_vdso_reads();
        process.vdso_clock.date_origin = date_origin;
        process.store_vdso_clock();
    }
}

/// Returns whether the timeout of a syscall is an absolute date.
pub fn ends_at_date(syscall: &Registers) -> bool {
    match syscall.number() {
        libc::SYS_clock_nanosleep => {
            let ClockNanosleepArgs { clock, flags, .. } = syscall.decode();
            clock.is_realtime() && flags & libc::TIMER_ABSTIME != 0
        }
        libc::SYS_futex => {
            let operation = syscall.decode::<FutexArgs>().op & !libc::FUTEX_PRIVATE_FLAG;
            let with_flag = [libc::FUTEX_WAIT_BITSET, libc::FUTEX_LOCK_PI2].map(|op| op | libc::FUTEX_CLOCK_REALTIME);
            operation == libc::FUTEX_LOCK_PI || with_flag.contains(&operation)
        }
        number => [libc::SYS_mq_timedsend, libc::SYS_mq_timedreceive].contains(&number),
    }
}

/// Returns whether a clock id encodes a pid or tid. The other negative ids encode an fd.
fn is_cpu_clock_of_task(clock: ClockId) -> bool {
    const CLOCKFD: i32 = 3;
    const CLOCKFD_MASK: i32 = 7;
    clock.0 < 0 && clock.0 & CLOCKFD_MASK != CLOCKFD
}

/// Converts the fields of a `timespec` or `timeval`, whose fraction counts in `unit`.
fn nanoseconds_of(seconds: i64, fraction: i64, unit: Nanoseconds) -> Result<i128, Errno> {
    let fraction = u64::try_from(fraction).ok().filter(|fraction| *fraction < SECOND / unit).ok_or(Errno::INVAL)?;
    Ok(i128::from(seconds) * i128::from(SECOND) + i128::from(fraction * unit))
}

fn valid_date(date: i128) -> Result<Nanoseconds, Errno> {
    u64::try_from(date).ok().filter(|date| date / SECOND <= *NodeDate::ORIGINS.end()).ok_or(Errno::INVAL)
}
