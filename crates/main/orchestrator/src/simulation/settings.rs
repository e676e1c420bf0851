//! The settings of a cluster, which are chosen before its nodes start.

use splitbrain_core::base::Date;

use crate::crash::CrashAtCall;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns the seed of all randomness in the run.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Sets the seed of all random draws.
    ///
    /// # Panics
    /// If a node was started already, because `init` has told it another seed.
    pub fn set_seed(&mut self, seed: u64) {
        assert!(self.nodes.is_empty(), "the seed is chosen before anything is started");
        self.seed = seed;
    }

    /// Returns the date that supervised nodes see at time 0.
    #[must_use]
    pub fn start_date(&self) -> Date {
        self.start_date
    }

    /// Simulates the disks of the supervised programs that start from now on.
    pub fn simulate_disks(&mut self) {
        self.may_have_disks = true;
    }

    /// Notes that the script wipes a disk, so that the files of servers must be watched.
    pub fn expect_wipe(&mut self) {
        self.has_wipe_command = true;
    }

    /// Adds crashes at disk calls whose commands come later, in the order of the script.
    pub fn expect_crashes(&mut self, crashes: Vec<CrashAtCall>) {
        self.crashes_at_calls.extend(crashes);
    }

    /// Stops publishing the line and the time of the run.
    pub fn hide_position(&mut self) {
        self.hides_position = true;
    }
}
