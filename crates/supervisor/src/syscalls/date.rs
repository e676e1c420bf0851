//! The node's date, which is `CLOCK_REALTIME`, and the syscalls that set it. None of them reaches the kernel, so they
//! behave alike for root and for other users.
//!
//! Deliberately missing: slewing, time zones of the kernel, and `TFD_TIMER_CANCEL_ON_SET`. A syscall that would need them
//! fails with `EPERM`, as it does for a process that may not set the clock.

use nix::errno::Errno;
use nix::libc;

use crate::memory::Memory;
use crate::process::SHOWN_TIME;
use crate::registers::Registers;
use crate::state::{Supervisor, TimerClock};
use crate::thread::{Decision, State};
use crate::time::{Nanoseconds, SECOND, UPTIME, shows_date};

/// The first second that Linux refuses as a date: 30 years before its 64-bit nanoseconds overflow.
const MAX_SECONDS: i64 = 8_277_292_036;
const MICROSECOND: Nanoseconds = 1_000;
/// The size of `struct timex` in 64-bit words, and the indexes of its fields.
const TIMEX_WORDS: usize = 26;
const TIMEX_TIME: usize = 9;
const TIMEX_TICK: usize = 11;

pub(super) fn clock_settime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [clock, time, ..] = call.arguments();
    let date = match clock as i32 {
        libc::CLOCK_REALTIME => read_words(supervisor.memory_of(id), time).and_then(|time| date_of(time, 1)),
        clock if is_cpu_clock(clock) => Err(Errno::EPERM),
        _ => Err(Errno::EINVAL),
    };
    answer(date.and_then(|date| supervisor.set_date(date)))
}

pub(super) fn settimeofday(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    const MAX_MINUTES_WEST: u32 = 15 * 60;
    let [time, zone, ..] = call.arguments();
    let mut set = || {
        let memory = supervisor.memory_of(id);
        let date = (time != 0).then(|| date_of(read_words(memory, time)?, MICROSECOND)).transpose()?;
        match (zone != 0).then(|| read_words(memory, zone)).transpose()? {
            None | Some([0]) => date.map_or(Ok(()), |date| supervisor.set_date(date)),
            Some([zone]) if (zone as i32).unsigned_abs() > MAX_MINUTES_WEST => Err(Errno::EINVAL),
            Some(_) => Err(Errno::EPERM),
        }
    };
    answer(set())
}

pub(super) fn adjtimex(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    answer(supervisor.adjust(id, libc::CLOCK_REALTIME, call.arguments()[0]))
}

pub(super) fn clock_adjtime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [clock, timex, ..] = call.arguments();
    answer(supervisor.adjust(id, clock as i32, timex))
}

impl Supervisor {
    /// Returns the present date, in nanoseconds since 1970.
    pub(super) fn date(&self) -> Nanoseconds {
        self.date_at_start.saturating_add(self.now)
    }

    /// Emulates `clock_adjtime`: steps the clock if the `timex` at `address` asks for that, and reports a synchronized clock.
    fn adjust(&mut self, id: i32, clock: i32, address: u64) -> Result<(), Errno> {
        const TICKS: std::ops::RangeInclusive<i64> = 9_000..=11_000;
        const MAX_FREQUENCY_ERROR: u64 = 500 << 16;
        let timex: [i64; TIMEX_WORDS] = read_words(self.memory_of(id), address)?;
        match clock {
            libc::CLOCK_REALTIME => {}
            1..=9 | libc::CLOCK_TAI => return Err(Errno::EOPNOTSUPP),
            _ if is_cpu_clock(clock) => return Err(Errno::EOPNOTSUPP),
            _ => return Err(Errno::EINVAL),
        }
        match timex[0] as u32 {
            0 | libc::ADJ_OFFSET_SS_READ => {}
            modes if modes & !(libc::ADJ_NANO | libc::ADJ_MICRO) == libc::ADJ_SETOFFSET => {
                let unit = if modes & libc::ADJ_NANO == 0 { MICROSECOND } else { 1 };
                let step = nanoseconds_of([timex[TIMEX_TIME], timex[TIMEX_TIME + 1]], unit)?;
                self.set_date(valid_date(i128::from(self.date()) + step)?)?;
            }
            modes if modes & libc::ADJ_TICK != 0 && !TICKS.contains(&timex[TIMEX_TICK]) => return Err(Errno::EINVAL),
            _ => return Err(Errno::EPERM),
        }
        let (date, mut reply) = (self.date(), [0; TIMEX_WORDS]);
        // `constant`, `precision`, `tolerance`, `time` and `tick`, with the defaults of Linux.
        let fields = [2, 1, MAX_FREQUENCY_ERROR, date / SECOND, date % SECOND / MICROSECOND, 10_000];
        reply[TIMEX_TICK + 1 - fields.len()..=TIMEX_TICK].copy_from_slice(&fields);
        self.memory_of(id).write_numbers(address + 8, &reply[1..]);
        Ok(())
    }

    /// Sets the date for all processes of the node. Timers and waits that end at a date still end at that date.
    fn set_date(&mut self, date: Nanoseconds) -> Result<(), Errno> {
        // The nanoseconds below a microsecond tell reads of the clock apart.
        let at_start = date.next_multiple_of(MICROSECOND).checked_sub(self.now);
        // Linux never lets the date fall behind `CLOCK_MONOTONIC`.
        let at_start = at_start.filter(|at_start| *at_start >= UPTIME * SECOND).ok_or(Errno::EINVAL)?;
        if self.timers.iter().any(|timer| timer.clock == TimerClock::DateUntilSet) {
            return Err(Errno::EPERM);
        }
        let (before, now) = (std::mem::replace(&mut self.date_at_start, at_start), self.now);
        let shift = |deadline: &mut Nanoseconds| {
            *deadline = deadline.saturating_add(before).saturating_sub(at_start).max(now);
        };
        let timers = self.timers.iter_mut().filter(|timer| timer.clock == TimerClock::Date);
        timers.for_each(|timer| shift(&mut timer.deadline));
        for thread in self.threads.values_mut() {
            let current = if let State::Waits(wait) = &mut thread.state { Some(wait) } else { None };
            let waits = current.into_iter().chain(&mut thread.interrupted).filter(|wait| ends_at_date(&wait.call));
            waits.filter_map(|wait| wait.deadline.as_mut()).for_each(shift);
        }
        for process in self.processes.values_mut() {
            let address = process.scratch + SHOWN_TIME;
            process.shown.read_looks(&process.memory, address);
            process.shown.is_date_set = true;
            process.shown.store(&process.memory, address);
        }
        Ok(())
    }
}

/// Returns whether the timeout of a syscall is an absolute date.
pub(super) fn ends_at_date(call: &Registers) -> bool {
    let [first, second, ..] = call.arguments();
    match call.call() {
        libc::SYS_clock_nanosleep => shows_date(first) && second & libc::TIMER_ABSTIME as u64 != 0,
        libc::SYS_futex => {
            let operation = second as i32 & !libc::FUTEX_PRIVATE_FLAG;
            let with_flag = [libc::FUTEX_WAIT_BITSET, libc::FUTEX_LOCK_PI2].map(|one| one | libc::FUTEX_CLOCK_REALTIME);
            operation == libc::FUTEX_LOCK_PI || with_flag.contains(&operation)
        }
        number => [libc::SYS_mq_timedsend, libc::SYS_mq_timedreceive].contains(&number),
    }
}

/// Returns whether a clock id names the CPU time of a process or thread. The other negative ids name devices.
fn is_cpu_clock(clock: i32) -> bool {
    const DEVICE: i32 = 3;
    clock < 0 && clock & 7 != DEVICE
}

/// Converts a `timespec` or `timeval`, whose fraction counts in `unit`, into a date that Linux accepts.
fn date_of(time: [i64; 2], unit: Nanoseconds) -> Result<Nanoseconds, Errno> {
    valid_date(nanoseconds_of(time, unit)?)
}

fn nanoseconds_of([seconds, fraction]: [i64; 2], unit: Nanoseconds) -> Result<i128, Errno> {
    let fraction = u64::try_from(fraction).ok().filter(|fraction| *fraction < SECOND / unit).ok_or(Errno::EINVAL)?;
    Ok(i128::from(seconds) * i128::from(SECOND) + i128::from(fraction * unit))
}

fn valid_date(date: i128) -> Result<Nanoseconds, Errno> {
    u64::try_from(date).ok().filter(|date| date / SECOND < MAX_SECONDS.cast_unsigned()).ok_or(Errno::EINVAL)
}

fn read_words<const N: usize>(memory: &Memory, address: u64) -> Result<[i64; N], Errno> {
    let bytes = memory.read(address, 8 * N);
    let words = <[[u8; 8]; N]>::try_from(bytes.as_chunks().0).map_err(|_| Errno::EFAULT)?;
    Ok(words.map(i64::from_le_bytes))
}

fn answer(result: Result<(), Errno>) -> Decision {
    Decision::Answer(result.map_or_else(|errno| -(errno as i64), |()| 0))
}
