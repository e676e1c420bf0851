//! Times on the program's clocks.

use nix::libc;

/// A time on the program's clock, in nanoseconds since the beginning of the run.
pub(super) type Nanoseconds = u64;

pub(super) const SECOND: Nanoseconds = 1_000_000_000;
/// The date at the beginning of the run: the first second of 2000, since a run has no date.
pub(super) const EPOCH: u64 = 946_684_800;
/// How long the machine has been running at the beginning of the run, in seconds. Programs may subtract from that.
pub(super) const UPTIME: u64 = 1_000;

/// Returns whether a clock shows the date. All others count from the start of a machine.
pub(super) fn shows_date(clock: u64) -> bool {
    [libc::CLOCK_REALTIME, libc::CLOCK_REALTIME_COARSE, libc::CLOCK_REALTIME_ALARM, libc::CLOCK_TAI]
        .contains(&(clock as i32))
}
