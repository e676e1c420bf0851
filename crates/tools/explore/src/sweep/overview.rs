//! The size of a sweep, for the user who waits for it.

use std::time::Duration;

/// What the run without faults says about the size of a sweep. Calls that only faults bring about add to it.
pub struct SweepOverview {
    /// The calls of the fault period, each with the number of its requests.
    pub calls: Vec<(String, u64)>,
    /// How many schedules there are. Each starts the application.
    pub schedules: u64,
    /// How many rounds they have together. `None` if the script has no rounds.
    pub rounds: Option<u64>,
    /// Whether it has none only because a check lacks the number of the round.
    pub has_check_without_round: bool,
    /// The real time before the fault period.
    pub setup_time: Duration,
    /// The real time of the period and the checks.
    pub round_time: Duration,
}
