//! The node's virtual clock. It touches no tracee.

use rustix::io::Errno;
use splitbrain_core::base::{Date, NodeDate, Time};
use splitbrain_os::diagnostic_log;

use crate::abi::Timespec;
use crate::time::{ClockId, MICROSECOND, MILLISECOND, Nanoseconds, SECOND, UPTIME_SECONDS};
use crate::vdso::{READS_PER_INSTANT, VdsoClock};

/// Each node gets its own 40 ns of a microsecond, so timestamps differ.
const NANOSECONDS_PER_NODE: Nanoseconds = 40;

/// The clock of a node.
///
/// 1. `now` never decreases.
/// 2. `now` and `date_origin` are whole microseconds, which is the master's unit. The nanoseconds
///    below that tell successive reads apart.
#[derive(Debug, Default)]
pub(crate) struct Clock {
    now: Nanoseconds,
    /// `CLOCK_REALTIME` minus `now`. It changes when the script or the program sets the date.
    date_origin: Nanoseconds,
    /// The date that the master has told last. `date_origin` includes its jumps.
    master_date: NodeDate,
    /// Where this node's share of each microsecond starts.
    node_offset: Nanoseconds,
    /// How much longer this node has been up than the others. Many reads in one microsecond use up `node_offset`, and
    /// servers that start together would then seed their random numbers alike, as Java does with this clock.
    extra_uptime: Nanoseconds,
    /// The last value of the CPU's counter.
    counter: u64,
    /// Whether each read takes time, under the option `cost`.
    pub has_cost: bool,
}

impl Clock {
    pub fn new(node: u64) -> Self {
        let share = node % (MICROSECOND / NANOSECONDS_PER_NODE);
        Self {
            date_origin: Date::default().unix_seconds() * SECOND,
            node_offset: share * NANOSECONDS_PER_NODE,
            extra_uptime: share * MICROSECOND,
            ..Self::default()
        }
    }

    /// Sets the date with which the node starts, before any process runs.
    pub fn set_initial_date(&mut self, date: NodeDate) {
        self.master_date = date;
        self.date_origin = moved_origin(self.start_date(), date.offset);
    }

    /// Returns the date at which the run began. No jump changes it.
    pub fn start_date(&self) -> Nanoseconds {
        self.master_date.start.unix_seconds() * SECOND
    }

    pub fn now(&self) -> Nanoseconds {
        self.now
    }

    /// Advances to `time`, rounded up to a microsecond, unless that has passed.
    pub fn advance_to(&mut self, time: Nanoseconds) {
        self.now = self.now.max(time.next_multiple_of(MICROSECOND));
        diagnostic_log::set_node_time(Time(self.now / MICROSECOND));
    }

    /// Returns what a clock shows, unless it counts CPU time.
    pub fn read(&self, clock: ClockId) -> Nanoseconds {
        self.now.saturating_add(self.origin_of(clock))
    }

    fn origin_of(&self, clock: ClockId) -> Nanoseconds {
        if clock.is_realtime() { self.date_origin } else { UPTIME_SECONDS * SECOND + self.extra_uptime }
    }

    pub fn has_passed(&self, deadline: Option<Nanoseconds>) -> bool {
        deadline.is_some_and(|deadline| deadline <= self.now)
    }

    /// Returns how long it is until `deadline`; 0 if that has passed.
    pub fn until(&self, deadline: Nanoseconds) -> Nanoseconds {
        deadline.saturating_sub(self.now)
    }

    /// Returns the deadline of a relative timeout, rounded up to a microsecond.
    pub fn deadline_after(&self, timeout: Timespec) -> Nanoseconds {
        self.deadline_in(timeout.to_nanoseconds())
    }

    pub fn deadline_in(&self, timeout: Nanoseconds) -> Nanoseconds {
        round_up(self.now.saturating_add(timeout))
    }

    /// Returns the deadline at which `clock` shows `time`, rounded up to a microsecond.
    pub fn deadline_at(&self, clock: ClockId, time: Timespec) -> Nanoseconds {
        match time.to_nanoseconds() {
            Nanoseconds::MAX => Nanoseconds::MAX,
            time => round_up(time.saturating_sub(self.origin_of(clock))),
        }
    }

    /// Returns the deadline of a timeout as `poll` takes it: a negative one means none.
    pub fn deadline_after_ms(&self, timeout_ms: i32) -> Option<Nanoseconds> {
        Some(self.now + u64::try_from(timeout_ms).ok()? * MILLISECOND)
    }

    /// Returns the step that would make `CLOCK_REALTIME` show `date`.
    ///
    /// # Errors
    /// `EINVAL` if the date would fall behind `CLOCK_MONOTONIC`, which Linux does not allow.
    pub fn jump_to(&self, date: Nanoseconds) -> Result<ClockJump, Errno> {
        let new_origin = date.next_multiple_of(MICROSECOND).checked_sub(self.now);
        let new_origin = new_origin.filter(|origin| *origin >= UPTIME_SECONDS * SECOND).ok_or(Errno::INVAL)?;
        Ok(ClockJump { old_origin: self.date_origin, new_origin, now: self.now })
    }

    /// Notes the date in a step that begins at `time`. If the script has made it jump, advances to
    /// `time`, and returns the jump. It adds to a date that the program has set.
    pub fn take_master_jump(&mut self, time: Nanoseconds, date: NodeDate) -> Option<ClockJump> {
        let by = date.offset.saturating_sub(std::mem::replace(&mut self.master_date, date).offset);
        (by != 0).then(|| {
            self.advance_to(time);
            ClockJump { old_origin: self.date_origin, new_origin: moved_origin(self.date_origin, by), now: self.now }
        })
    }

    pub fn apply_jump(&mut self, jump: ClockJump) {
        self.date_origin = jump.new_origin;
    }

    /// Returns the next value of the CPU's counter, which runs at 2 GHz and never repeats.
    pub fn tick_counter(&mut self) -> u64 {
        self.counter = (self.counter + 1).max(self.now * 2);
        self.counter
    }

    pub fn last_counter(&self) -> u64 {
        self.counter
    }

    /// Returns how many reads in one microsecond show different times.
    pub fn distinct_reads(&self) -> u64 {
        MICROSECOND - 1 - self.node_offset
    }

    /// Returns what the vDSO of a process has to show from now on.
    pub fn for_vdso(&self) -> VdsoClock {
        VdsoClock {
            now: self.now,
            reads: 0,
            max_reads: READS_PER_INSTANT,
            next_sample: u64::MAX,
            node_offset: self.node_offset,
            date_origin: self.date_origin,
            monotonic_origin: self.origin_of(ClockId::MONOTONIC),
            has_cost: self.has_cost,
        }
    }
}

/// Moves an origin of `CLOCK_REALTIME`, but not beyond the dates that Linux accepts.
fn moved_origin(origin: Nanoseconds, microseconds: i64) -> Nanoseconds {
    let moved = origin.saturating_add_signed(microseconds.saturating_mul(MICROSECOND.cast_signed()));
    moved.clamp(NodeDate::ORIGINS.start() * SECOND, NodeDate::ORIGINS.end() * SECOND)
}

fn round_up(time: Nanoseconds) -> Nanoseconds {
    time.div_ceil(MICROSECOND).saturating_mul(MICROSECOND)
}

/// A jump of `CLOCK_REALTIME`.
#[derive(Clone, Copy, Debug)]
pub struct ClockJump {
    old_origin: Nanoseconds,
    new_origin: Nanoseconds,
    now: Nanoseconds,
}

impl ClockJump {
    /// Moves a deadline so that it stays at its date. If the jump has skipped that, it is due now.
    pub fn shift(self, deadline: &mut Nanoseconds) {
        if *deadline != Nanoseconds::MAX {
            *deadline = deadline.saturating_add(self.old_origin).saturating_sub(self.new_origin).max(self.now);
        }
    }

    /// Returns by how much the new date is past that of a deadline which has not been shifted.
    pub fn overshoot(self, deadline: Nanoseconds) -> Nanoseconds {
        self.now.saturating_add(self.new_origin).saturating_sub(deadline.saturating_add(self.old_origin))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH_SECONDS: u64 = 946_684_800;

    fn clock_at(time: Nanoseconds) -> Clock {
        let mut clock = Clock::new(0);
        clock.advance_to(time);
        clock
    }

    #[test]
    fn time_advances_in_whole_microseconds_and_never_goes_back() {
        let mut clock = clock_at(1_001);
        assert_eq!(clock.now(), 2_000);
        clock.advance_to(5);
        assert_eq!(clock.now(), 2_000);
    }

    #[test]
    fn the_monotonic_clocks_of_nodes_differ_by_more_than_their_reads_add() {
        let [first, second] = [1, 2].map(|node| Clock::new(node).read(ClockId::MONOTONIC));
        assert!(second - first >= MICROSECOND);
    }

    #[test]
    fn each_kind_of_clock_has_its_origin() {
        let clock = clock_at(SECOND);
        assert_eq!(clock.read(ClockId::REALTIME), 946_684_801 * SECOND);
        assert_eq!(clock.read(ClockId::MONOTONIC), 1_001 * SECOND);
    }

    #[test]
    fn deadlines_round_up_and_saturate() {
        let (clock, never) = (clock_at(SECOND), Timespec { tv_sec: i64::MAX, tv_nsec: 0 });
        assert_eq!(clock.deadline_after(Timespec { tv_sec: 0, tv_nsec: 1 }), SECOND + MICROSECOND);
        assert_eq!(clock.deadline_at(ClockId::MONOTONIC, Timespec { tv_sec: 1_002, tv_nsec: 0 }), 2 * SECOND);
        assert_eq!(clock.deadline_at(ClockId::REALTIME, Timespec { tv_sec: 1_002, tv_nsec: 0 }), 0);
        assert_eq!([clock.deadline_after(never), clock.deadline_at(ClockId::REALTIME, never)], [Nanoseconds::MAX; 2]);
        assert_eq!([clock.deadline_after_ms(2), clock.deadline_after_ms(-1)], [Some(SECOND + 2 * MILLISECOND), None]);
    }

    #[test]
    fn a_step_of_the_date_moves_only_realtime_and_its_deadlines() {
        let mut clock = clock_at(SECOND);
        let jump = clock.jump_to((EPOCH_SECONDS + 11) * SECOND).unwrap();
        clock.apply_jump(jump);
        assert_eq!(clock.read(ClockId::REALTIME), (EPOCH_SECONDS + 11) * SECOND);
        assert_eq!(clock.read(ClockId::MONOTONIC), 1_001 * SECOND);
        let mut deadlines = [5 * SECOND, 30 * SECOND];
        for deadline in &mut deadlines {
            jump.shift(deadline);
        }
        assert_eq!(deadlines, [SECOND, 20 * SECOND]);
        assert_eq!(clock.jump_to(1_000 * SECOND).unwrap_err(), Errno::INVAL);
    }

    #[test]
    fn jumps_of_the_script_add_to_the_date_of_the_program_and_stop_at_the_boot() {
        let date = |seconds: i64| NodeDate { start: "1971-01-01".parse().unwrap(), offset: seconds * 1_000_000 };
        let mut clock = Clock::new(0);
        clock.set_initial_date(date(-5));
        assert_eq!(clock.read(ClockId::REALTIME), 31_535_995 * SECOND);
        assert!(clock.take_master_jump(SECOND, date(-5)).is_none());
        clock.apply_jump(clock.jump_to(2_000 * SECOND).unwrap());
        for (offset, shown) in [(5, 2_011), (-5_000, 1_001)] {
            let jump = clock.take_master_jump(SECOND, date(offset)).unwrap();
            clock.apply_jump(jump);
            assert_eq!(clock.read(ClockId::REALTIME), shown * SECOND);
        }
        assert_eq!([clock.read(ClockId::MONOTONIC), clock.start_date()], [1_001 * SECOND, 31_536_000 * SECOND]);
    }

    #[test]
    fn nodes_show_different_nanoseconds() {
        assert_eq!([0, 1, 24, 25].map(|node| Clock::new(node).for_vdso().node_offset), [0, 40, 960, 0]);
    }

    #[test]
    fn the_counter_follows_the_time_and_never_repeats() {
        let mut clock = clock_at(MICROSECOND);
        assert_eq!([clock.tick_counter(), clock.tick_counter(), clock.last_counter()], [2_000, 2_001, 2_001]);
    }
}
