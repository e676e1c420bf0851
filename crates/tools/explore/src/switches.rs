//! The kinds of faults that random schedules of state machines have, and the checks that judge them.

use std::collections::BTreeMap;

/// A kind of faults that [`Cluster::explore`](crate::Cluster::explore) draws. All are on by default, except
/// [`WipedDisks`](Self::WipedDisks).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ScheduleFault {
    /// Single messages are lost, or all of a type, or a share of all: `drop`, `loss`.
    Losses,
    /// Messages arrive late, also out of order: `hold`, `delay`.
    Delays,
    /// Messages arrive twice: `duplicate`. Clients repeat their requests without this, too.
    Duplicates,
    /// Links are cut, in one direction or in both, and lose what is on them: `cut`.
    Partitions,
    /// Servers die, also within a step, and restart with their disks: `crash`, `kill`.
    Crashes,
    /// Servers stand still for a while: `pause`.
    Pauses,
    /// Clocks jump, or run at a wrong rate: `clock`.
    Clocks,
    /// Syncs take time: `disk slow`.
    SlowDisks,
    /// A server ends because it cannot write: `disk full`. Only together with [`Crashes`](Self::Crashes).
    FullDisks,
    /// A crash leaves a part of a write that was not synced: `disk torn`. Only together with
    /// [`Crashes`](Self::Crashes).
    TornWrites,
    /// Under consensus, one server restarts with an empty disk: `disk wipe`. Only together with
    /// [`Crashes`](Self::Crashes). Raft and Paxos as their papers describe them do not survive this.
    WipedDisks,
    /// Under consensus, a server is asked to lead: `nominate`.
    Nominations,
}

impl ScheduleFault {
    /// All kinds.
    pub const ALL: &[Self] = &[
        Self::Losses,
        Self::Delays,
        Self::Duplicates,
        Self::Partitions,
        Self::Crashes,
        Self::Pauses,
        Self::Clocks,
        Self::SlowDisks,
        Self::FullDisks,
        Self::TornWrites,
        Self::WipedDisks,
        Self::Nominations,
    ];
}

/// A check of `verify` that judges the schedules of [`Cluster::explore`](crate::Cluster::explore). By default these
/// are the checks of `verify all`. A check that has nothing to judge is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ScheduleCheck {
    /// Every answer is possible if each operation took effect at one instant. On under consensus.
    Linearizable,
    /// Every answer is possible if all operations took effect in one order, which keeps that of each client. Off by
    /// default.
    Sequential,
    /// No client sees a key go back. On without consensus.
    Sessions,
    /// No two servers report that they lead in one term. On under consensus.
    Leaders,
    /// Every message that arrives was sent, and none vanishes.
    Messages,
    /// If servers show their logs: every acknowledged write is in the log on a majority of the disks, and no request is
    /// in a log twice. On under consensus.
    Durable,
    /// If servers show their chains: the blocks are linked, and under consensus the same everywhere.
    Chains,
    /// Under consensus, in some schedules: a majority answers while the leader sends and hears nobody. Off by default,
    /// because Raft needs pre-votes for it, and a leader that steps down.
    Available,
    /// If servers report digests: these become equal once the faults are healed. Without consensus, schedules also
    /// have `stabilize` while links are cut: servers must converge over any path that remains, as gossip does.
    Converged,
    /// Each client has a put and a get answered once the faults are healed. On under consensus.
    Progress,
}

impl ScheduleCheck {
    /// All checks.
    pub const ALL: &[Self] = &[
        Self::Linearizable,
        Self::Sequential,
        Self::Sessions,
        Self::Leaders,
        Self::Messages,
        Self::Durable,
        Self::Chains,
        Self::Available,
        Self::Converged,
        Self::Progress,
    ];

    /// Returns the name of the check in `verify NAME`. It is also the [kind](crate::Flaw::kind) of its failures.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Sequential => "sequential",
            Self::Sessions => "sessions",
            Self::Leaders => "leaders",
            Self::Messages => "messages",
            Self::Durable => "durable",
            Self::Chains => "chains",
            Self::Available => "available",
            Self::Converged => "converged",
            Self::Progress => "progress",
        }
    }
}

/// Which faults schedules have, and which checks judge them.
#[derive(Clone, Copy, Debug)]
pub struct SearchSwitches {
    faults: [bool; ScheduleFault::ALL.len()],
    /// `None` leaves it to `verify all`, which asks what the servers promise.
    checks: [Option<bool>; ScheduleCheck::ALL.len()],
}

impl SearchSwitches {
    const ALL_FAULTS: Self =
        Self { faults: [true; ScheduleFault::ALL.len()], checks: [None; ScheduleCheck::ALL.len()] };

    /// Returns the switches for the included protocols, which survive everything.
    #[must_use]
    pub fn whole() -> Self {
        // Bugs that are planted in the network need no operation to show, so `messages` alone may decide a schedule.
        Self::ALL_FAULTS.with_checks(&[ScheduleCheck::Available, ScheduleCheck::Messages], true)
    }

    /// Returns the switches that textbook protocols survive.
    #[must_use]
    pub fn usual() -> Self {
        let switches = Self::ALL_FAULTS.with_faults(&[ScheduleFault::WipedDisks], false);
        switches.with_checks(&[ScheduleCheck::Available], false)
    }

    /// Switches kinds of faults on or off.
    #[must_use]
    pub fn with_faults(mut self, faults: &[ScheduleFault], is_on: bool) -> Self {
        for fault in faults {
            self.faults[*fault as usize] = is_on;
        }
        self
    }

    /// Switches checks on or off.
    #[must_use]
    pub fn with_checks(mut self, checks: &[ScheduleCheck], is_on: bool) -> Self {
        for check in checks {
            self.checks[*check as usize] = Some(is_on);
        }
        self
    }

    /// Returns whether schedules may have faults of this kind.
    #[must_use]
    pub fn draws(&self, fault: ScheduleFault) -> bool {
        self.faults[fault as usize]
    }

    /// Returns whether a check is not switched off.
    #[must_use]
    pub fn allows(&self, check: ScheduleCheck) -> bool {
        self.checks[check as usize] != Some(false)
    }

    /// Returns whether a check of the servers is on. A user who has switched all off looks only for panics.
    #[must_use]
    pub fn checks_servers(&self) -> bool {
        let is_on = |check: &ScheduleCheck| match check {
            ScheduleCheck::Messages => false,
            ScheduleCheck::Sequential => self.checks[*check as usize] == Some(true),
            _ => self.allows(*check),
        };
        ScheduleCheck::ALL.iter().any(is_on)
    }

    /// Returns the checks that `verify all` must have or leave out, by name.
    #[must_use]
    pub fn promises(&self) -> BTreeMap<&'static str, bool> {
        // `available` has an end of schedules to itself, because it needs an active fault.
        let checks = ScheduleCheck::ALL.iter().filter(|check| **check != ScheduleCheck::Available);
        checks.filter_map(|check| Some((check.name(), self.checks[*check as usize]?))).collect()
    }
}
