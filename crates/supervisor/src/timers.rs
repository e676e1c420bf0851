//! The table of a node's timers: interval timers, POSIX timers and timerfds.
//!
//! It holds state only. `syscalls/timers.rs` has the syscalls, and delivers the expirations.

use std::collections::BTreeMap;
use std::fs::File;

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
    timerfd_clocks: BTreeMap<EventfdId, ClockId>,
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
    pub eventfd: Option<File>,
}

/// Identifies a timer by what it notifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Signal(Pid, TimerId, Signal),
    Timerfd(EventfdId),
}

/// What happens to a timer when the program sets the date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnClockJump {
    /// Nothing: the timer is relative, or its clock is monotonic.
    Ignore,
    /// It still expires at the date that it was given.
    KeepDate,
    /// It has asked to be cancelled, with `TFD_TIMER_CANCEL_ON_SET`.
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
    }

    /// Disarms the timers that signal a process. Its timerfds may be open in other processes.
    pub fn disarm_all_of(&mut self, pid: Pid) {
        self.armed.retain(|timer| !matches!(timer.target, Target::Signal(owner, ..) if owner == pid));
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
        match self.armed.iter_mut().find(|timer| timer.target == target) {
            Some(timer) if timer.interval > 0 => timer.deadline = timer.deadline.saturating_add(timer.interval),
            _ => self.disarm(target),
        }
    }

    pub fn any_cancels_on_clock_jump(&self) -> bool {
        self.armed.iter().any(|timer| timer.on_clock_jump == OnClockJump::Cancel)
    }

    pub fn apply_jump(&mut self, jump: ClockJump) {
        let timers = self.armed.iter_mut().filter(|timer| timer.on_clock_jump == OnClockJump::KeepDate);
        timers.for_each(|timer| jump.shift(&mut timer.deadline));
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

    pub fn add_timerfd(&mut self, id: EventfdId, clock: ClockId) {
        self.timerfd_clocks.insert(id, clock);
    }

    pub fn timerfd_clock(&self, id: EventfdId) -> Option<ClockId> {
        self.timerfd_clocks.get(&id).copied()
    }
}
