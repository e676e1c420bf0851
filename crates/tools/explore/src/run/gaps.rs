//! Collects the gaps of schedules, and decides which of them are gaps of the whole search.
//!
//! Random faults cause gaps of their own, so not every gap of a schedule counts:
//!
//! 1. A warning that faults can cause, such as one about a command without effect, counts if every schedule has it.
//! 2. Schedules in which a check had nothing to examine are a warning, unless most schedules are undecided.
//! 3. Any other gap counts as it is, even if only one schedule has it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;
use splitbrain_core::finding::{Finding, GapKind, Severity};

use crate::action::Action;
use crate::plan::Plan;

/// The most different gaps that a search keeps.
const MAX_GAPS: usize = 256;
/// The most seeds that are kept for one gap, and the most that a line of text names.
const MAX_SEEDS: usize = 100;
const MAX_NAMED_SEEDS: usize = 10;

/// The gaps of some schedules. The order in which schedules are added does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapTally {
    /// How many schedules were undecided.
    undecided: u64,
    /// The worst gaps first.
    groups: Vec<SearchGap>,
}

/// A gap, and the schedules that have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchGap {
    /// The gap as the first of these schedules has it.
    #[serde(flatten)]
    pub gap: Finding,
    /// The user's command, whose line number differs between schedules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// How many schedules have the gap. It is 0 for a gap of the search as a whole.
    pub schedules: u64,
    /// Their first seeds.
    pub seeds: BTreeSet<u64>,
}

impl SearchGap {
    /// Returns a gap of a run of `plan`, unless it only says that a random fault came at a bad moment.
    pub(super) fn of_run(mut gap: Finding, plan: &Plan) -> Option<Self> {
        use Action::*;
        let line = gap.line.take().and_then(|line| plan.lines.get(line.checked_sub(1)?));
        let command = match line.map(|line| &line.action) {
            Some(User(_) | BeginPeriod | EndPeriod) => line.map(ToString::to_string),
            // The search has chosen this check, and counts the schedules in which no check has evidence.
            Some(Verify(_) | VerifyAll | Stabilize) if gap.kind == GapKind::NoEvidence => return None,
            Some(Verify(_) | VerifyAll | Stabilize | Seed(_) | Cluster(_) | Nodes(_) | Workload(_) | Stall(_)) => None,
            Some(_) if gap.may_follow_from_faults() => return None,
            _ => None,
        };
        Some(Self { command, ..gap.into() })
    }

    /// Returns the gap of one run, with the seed of that run.
    pub(crate) fn of_seed(self, seed: u64) -> Self {
        Self { seeds: [seed].into(), ..self }
    }

    /// Returns whether both gaps have the same cause.
    #[cfg(feature = "processes")]
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.key() == other.key()
    }

    /// Returns what gaps with the same cause have in common. Their messages differ in nodes, keys and counts.
    fn key(&self) -> (Reverse<Severity>, GapKind, &Option<String>, Option<String>) {
        let Self { gap, command, .. } = self;
        let needs_words = command.is_none()
            && (gap.may_follow_from_faults() || matches!(gap.kind, GapKind::HostFallback | GapKind::Sanitizer));
        let words = if needs_words { Some(gap.message.replace(|it: char| it.is_ascii_digit(), "")) } else { None };
        (Reverse(gap.severity), gap.kind, command, words)
    }
}

impl From<Finding> for SearchGap {
    fn from(gap: Finding) -> Self {
        Self { gap, command: None, schedules: 1, seeds: BTreeSet::new() }
    }
}

/// Writes a line such as `undecided: 2 schedules (seeds 3, 7): …`.
impl Display for SearchGap {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.schedules == 0 {
            return write!(f, "{}: {}", self.gap.label(), self.gap);
        }
        let seeds: Vec<_> = self.seeds.iter().take(MAX_NAMED_SEEDS).map(u64::to_string).collect();
        let noun = if self.schedules == 1 { "seed" } else { "seeds" };
        let more = if self.schedules > seeds.len() as u64 { ", …" } else { "" };
        let schedules = counted(self.schedules, "schedule");
        write!(f, "{}: {schedules} ({noun} {}{more}): ", self.gap.label(), seeds.join(", "))?;
        if let Some(command) = &self.command {
            write!(f, "`{command}`: ")?;
        }
        self.gap.fmt(f)
    }
}

impl GapTally {
    /// Adds the gaps of the schedule of a seed.
    pub fn add_schedule(&mut self, seed: u64, gaps: &[SearchGap]) {
        self.undecided += u64::from(gaps.iter().any(|it| it.gap.is_undecided()));
        let mut keys = BTreeSet::new();
        for gap in gaps {
            if keys.insert(gap.key()) {
                self.insert(&gap.clone().of_seed(seed));
            }
        }
    }

    /// Adds the gaps of other schedules.
    pub fn add(&mut self, other: &Self) {
        self.undecided += other.undecided;
        for group in &other.groups {
            self.insert(group);
        }
    }

    fn insert(&mut self, new: &SearchGap) {
        match self.groups.binary_search_by(|known| known.key().cmp(&new.key())) {
            Ok(index) => {
                let known = &mut self.groups[index];
                if new.seeds.first() < known.seeds.first() {
                    known.gap = new.gap.clone();
                }
                known.schedules += new.schedules;
                known.seeds = known.seeds.union(&new.seeds).copied().take(MAX_SEEDS).collect();
            }
            Err(index) => {
                self.groups.insert(index, new.clone());
                self.groups.truncate(MAX_GAPS);
            }
        }
    }

    /// Returns whether no schedule had a gap.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns the gaps of a search of so many schedules.
    #[must_use]
    pub fn of_search(&self, schedules: u64) -> Vec<SearchGap> {
        let mut gaps = self.groups.clone();
        gaps.retain(|it| !it.gap.may_follow_from_faults() || it.schedules == schedules);
        for SearchGap { gap, .. } in &mut gaps {
            if gap.kind == GapKind::NoEvidence && self.undecided <= schedules / 2 {
                gap.severity = Severity::Warning;
            }
        }
        gaps
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::finding::Code;

    use super::*;

    fn tally(kind: GapKind, impact: Severity, seeds: impl IntoIterator<Item = u64>) -> GapTally {
        let mut tally = GapTally::default();
        for seed in seeds {
            let gaps = [1, 2].map(|node| {
                let mut gap = Finding::new(Code::OptionIgnored, format!("s{node} in {seed}"));
                gap.kind = kind;
                gap.severity = impact;
                gap.into()
            });
            tally.add_schedule(seed, &gaps);
        }
        tally
    }

    #[test]
    fn the_impact_on_a_search_follows_from_the_kind_and_the_share_of_schedules() {
        use Severity::{Undecided, Warning};
        for (kind, impact, affected, expected) in [
            (GapKind::NoEffect, Warning, 9, None),
            (GapKind::NoEffect, Warning, 10, Some(Warning)),
            (GapKind::HostFallback, Warning, 1, Some(Warning)),
            (GapKind::NoEvidence, Undecided, 5, Some(Warning)),
            (GapKind::NoEvidence, Undecided, 6, Some(Undecided)),
            (GapKind::Inconclusive, Undecided, 1, Some(Undecided)),
            (GapKind::DataOutsideDisk, Undecided, 1, Some(Undecided)),
        ] {
            let gaps = tally(kind, impact, 1..=affected).of_search(10);
            let found: Vec<_> = gaps.iter().map(|it| (it.gap.severity, it.schedules)).collect();
            assert_eq!(found, Vec::from_iter(expected.zip(Some(affected))), "{kind:?} in {affected} of 10");
        }
    }

    #[test]
    fn shards_add_up_to_the_tally_of_one_machine() {
        let shard = |first, step| tally(GapKind::Inconclusive, Severity::Undecided, (first..=500).step_by(step));
        let mut sum = shard(2, 2);
        sum.add(&shard(1, 2));
        assert_eq!(sum, shard(1, 1));
        let text = sum.of_search(500)[0].to_string();
        assert_eq!(text, "undecided: 500 schedules (seeds 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, …): s1 in 1");
    }
}
