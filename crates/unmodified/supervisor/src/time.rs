//! The units and origins of virtual time, and the ids of clocks.

use nix::libc;
pub use splitbrain_tcpip::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};

/// The unit of `times` and of `/proc/PID/stat`: `USER_HZ` is 100.
pub const CLOCK_TICK: Nanoseconds = SECOND / 100;

/// `CLOCK_MONOTONIC` at the start of every run. It is not 0, because programs subtract from it.
pub const UPTIME_SECONDS: u64 = 1_000;

/// A `clockid_t`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockId(pub i32);

impl ClockId {
    pub const REALTIME: Self = Self(libc::CLOCK_REALTIME);
    pub const MONOTONIC: Self = Self(libc::CLOCK_MONOTONIC);

    pub const fn from_arg(arg: u64) -> Self {
        Self(arg as i32)
    }

    /// Returns whether the clock shows the date, and not the time since boot.
    pub fn is_realtime(self) -> bool {
        [libc::CLOCK_REALTIME, libc::CLOCK_REALTIME_COARSE, libc::CLOCK_REALTIME_ALARM, libc::CLOCK_TAI]
            .contains(&self.0)
    }
}
