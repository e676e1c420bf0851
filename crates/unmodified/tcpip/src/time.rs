//! Units of time.

/// A duration, or an instant counted from the start of the run.
pub type Nanoseconds = u64;

/// In nanoseconds.
pub const MICROSECOND: Nanoseconds = 1_000;
/// In nanoseconds.
pub const MILLISECOND: Nanoseconds = 1_000 * MICROSECOND;
/// In nanoseconds.
pub const SECOND: Nanoseconds = 1_000 * MILLISECOND;

/// Returns the earliest of some deadlines.
pub fn earliest<const N: usize>(deadlines: [Option<Nanoseconds>; N]) -> Option<Nanoseconds> {
    deadlines.into_iter().flatten().min()
}

pub fn has_passed(deadline: Option<Nanoseconds>, now: Nanoseconds) -> bool {
    deadline.is_some_and(|deadline| deadline <= now)
}
