//! The table of a node's timers: interval timers, POSIX timers and timerfds.
//!
//! `syscalls/timers.rs` has the syscalls, and delivers the expirations. Only a jump of the date makes a
//! timerfd readable here.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use crate::clock::ClockJump;
use crate::ids::{Pid, Tid};
use crate::time::{ClockId, Nanoseconds};
use crate::tracing::Signal;

/// All timers of a node.
#[derive(Debug, Default)]
pub struct Timers {
    /// In the order in which they were armed, which decides between equal deadlines.
    armed: Vec<Timer>,
    /// The timer with the id 1 comes first.
    posix_timers: Vec<PosixTimer>,
    pub timerfd_clocks: BTreeMap<EventfdId, ClockId>,
    /// The timerfds that a jump of the date has cancelled, until they are read or set.
    cancelled: BTreeSet<EventfdId>,
    /// The periodic timers that are due because of a jump, with how much of the next interval it has skipped.
    skipped: Vec<(Target, Nanoseconds)>,
}

/// The id that `timer_create` returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimerId(pub i32);

impl TimerId {
    /// Stands for the timers of `alarm` and `setitimer`, which differ by their signals.
    pub const ITIMER: Self = Self(0);
}

/// The kernel's id of an eventfd, which all duplicates of the fd share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventfdId(pub u64);

/// An armed timer.
#[derive(Debug)]
pub(crate) struct Timer {
    pub target: Target,
    pub deadline: Nanoseconds,
    /// 0 for a timer that fires once.
    pub interval: Nanoseconds,
    pub on_clock_jump: OnClockJump,
    /// For a timerfd, a duplicate of the eventfd that stands in for it.
    pub eventfd: Option<Rc<OwnedFd>>,
}

/// Identifies a timer by what it notifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Signal(Pid, TimerId, Signal),
    Timerfd(EventfdId),
}

/// What happens to a timer when the date jumps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnClockJump {
    /// Nothing: the timer is relative, or its clock is monotonic.
    Ignore,
    /// It still expires at the date that it was given.
    KeepDate,
    /// It keeps its date, and the next read fails with `ECANCELED`: `TFD_TIMER_CANCEL_ON_SET`.
    Cancel,
}

/// The arguments of `timer_create`.
#[derive(Clone, Copy, Debug)]
pub struct PosixTimer {
    pub clock: ClockId,
    pub signal: Signal,
    /// The `si_value` of the signal.
    pub value: u64,
    /// The thread of `SIGEV_THREAD_ID`.
    pub thread: Option<Tid>,
}

/// Whose CPU time a clock shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CpuClock {
    Process(Pid),
    Thread(Tid),
}

/// An armed timer on a CPU clock. The value of its setting is the CPU time that remains.
#[derive(Debug)]
pub struct CpuTimer {
    pub target: Target,
    pub clock: CpuClock,
    pub setting: Setting,
}

/// The setting of a timer, as in an `itimerspec`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Setting {
    /// The time until it expires; 0 if it is disarmed.
    pub value: Nanoseconds,
    pub interval: Nanoseconds,
}

impl Timers {
    pub fn arm(&mut self, timer: Timer) {
        self.disarm(timer.target);
        self.armed.push(timer);
    }

    pub fn disarm(&mut self, target: Target) {
        self.armed.retain(|timer| timer.target != target);
        self.take_skipped(target);
        if let Target::Timerfd(id) = target {
            self.take_cancelled(id);
        }
    }

    pub fn disarm_where(&mut self, matches: impl Fn(Target) -> bool) {
        self.armed.retain(|timer| !matches(timer.target));
    }

    pub fn setting(&self, target: Target, now: Nanoseconds) -> Setting {
        let timer = self.armed.iter().find(|timer| timer.target == target);
        timer.map_or_else(Setting::default, |timer| Setting {
            value: timer.deadline.saturating_sub(now),
            interval: timer.interval,
        })
    }

    /// Returns the timer that expires next.
    pub fn next(&self) -> Option<&Timer> {
        self.armed.iter().min_by_key(|timer| timer.deadline)
    }

    /// Moves a timer that has fired on by its interval, or disarms it if it has none.
    pub fn rearm(&mut self, target: Target) {
        let skipped = self.take_skipped(target);
        match self.armed.iter_mut().find(|timer| timer.target == target) {
            Some(timer) if timer.interval > 0 => {
                timer.deadline = timer.deadline.saturating_add(timer.interval - skipped);
            }
            _ => self.armed.retain(|timer| timer.target != target),
        }
    }

    fn take_skipped(&mut self, target: Target) -> Nanoseconds {
        self.skipped.extract_if(.., |(other, _)| *other == target).last().map_or(0, |(_, skipped)| skipped)
    }

    /// Keeps absolute timers at their dates. A periodic one keeps its phase, and as a timerfd it
    /// counts the expirations that the jump has skipped.
    pub fn apply_jump(&mut self, jump: ClockJump) {
        for timer in self.armed.iter_mut().filter(|timer| timer.on_clock_jump != OnClockJump::Ignore) {
            let overshoot = jump.overshoot(timer.deadline);
            jump.shift(&mut timer.deadline);
            let mut count = 0;
            if timer.interval > 0 && overshoot > 0 {
                count = overshoot / timer.interval;
                self.skipped.push((timer.target, overshoot % timer.interval));
            }
            if let (OnClockJump::Cancel, Target::Timerfd(id)) = (timer.on_clock_jump, timer.target) {
                self.cancelled.insert(id);
                count += 1;
            }
            if let Some(eventfd) = &timer.eventfd
                && count > 0
            {
                // This fails only if the counter is at its maximum.
                let _ = rustix::io::write(eventfd, &count.to_le_bytes());
            }
        }
    }

    pub fn has_cancelled(&self) -> bool {
        !self.cancelled.is_empty()
    }

    /// Returns whether a jump has cancelled a timerfd since it was last read or set. If so, a read
    /// has to empty its eventfd, and fail with `ECANCELED`.
    pub fn take_cancelled(&mut self, id: EventfdId) -> bool {
        self.cancelled.remove(&id)
    }

    /// Returns the id that the next POSIX timer will have.
    pub fn next_id(&self) -> TimerId {
        TimerId(i32::try_from(self.posix_timers.len() + 1).expect("a node has few timers"))
    }

    pub fn add_posix_timer(&mut self, timer: PosixTimer) {
        self.posix_timers.push(timer);
    }

    pub fn posix_timer(&self, id: TimerId) -> Option<PosixTimer> {
        self.posix_timers.get(usize::try_from(id.0).ok()?.checked_sub(1)?).copied()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, pipe};

    use super::*;
    use crate::clock::Clock;
    use crate::time::SECOND;

    const ID: EventfdId = EventfdId(7);

    /// Arms a timerfd for 10 s, and moves the date ahead. Returns the timers, and what was written to the eventfd.
    fn after_jump(on_clock_jump: OnClockJump, interval: Nanoseconds, by: Nanoseconds) -> (Timers, Option<u64>) {
        let ((mut reader, writer), clock, mut timers) = (pipe().unwrap(), Clock::new(0), Timers::default());
        let eventfd = Some(Rc::new(OwnedFd::from(writer)));
        timers.arm(Timer { target: Target::Timerfd(ID), deadline: 10 * SECOND, interval, on_clock_jump, eventfd });
        timers.apply_jump(clock.jump_to(clock.start_date() + by).unwrap());
        timers.armed[0].eventfd = None;
        let mut count = [0; 8];
        (timers, reader.read_exact(&mut count).ok().map(|()| u64::from_le_bytes(count)))
    }

    fn next_seconds(timers: &Timers) -> Option<u64> {
        timers.next().map(|timer| timer.deadline / SECOND)
    }

    #[test]
    fn a_periodic_timer_keeps_its_phase_and_counts_what_a_jump_skips() {
        let (mut timers, count) = after_jump(OnClockJump::KeepDate, 10 * SECOND, 43 * SECOND);
        assert_eq!((next_seconds(&timers), count), (Some(0), Some(3)));
        for seconds in [7, 17] {
            timers.rearm(Target::Timerfd(ID));
            assert_eq!(next_seconds(&timers), Some(seconds));
        }
        let (timers, count) = after_jump(OnClockJump::Ignore, 10 * SECOND, 43 * SECOND);
        assert_eq!((next_seconds(&timers), count), (Some(10), None));
    }

    #[test]
    fn a_timerfd_is_cancelled_until_it_is_read_or_set() {
        let (mut timers, count) = after_jump(OnClockJump::Cancel, 0, SECOND);
        assert_eq!((next_seconds(&timers), count), (Some(9), Some(1)));
        timers.rearm(Target::Timerfd(ID));
        assert_eq!([timers.take_cancelled(ID), timers.take_cancelled(ID)], [true, false]);
        let (mut timers, _) = after_jump(OnClockJump::Cancel, 0, SECOND);
        timers.disarm(Target::Timerfd(ID));
        assert!(!timers.take_cancelled(ID));
        assert!(!after_jump(OnClockJump::KeepDate, 0, SECOND).0.take_cancelled(ID));
    }
}
