//! Collects the gaps of schedules, and decides which of them are gaps of the whole search.
//!
//! Random faults cause gaps of their own, so not every gap of a schedule counts:
//!
//! 1. A gap that [faults can cause](can_follow_from_faults), such as a command without a target, counts if every
//!    schedule has it.
//! 2. A check with nothing to examine counts if most schedules have one. Otherwise the others have tested the servers,
//!    and the search has a warning.
//! 3. Any other gap counts, even if only one schedule has it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;
use splitbrain_core::finding::{Code, Finding, FindingClass, GapKind, Severity};

use crate::action::Action;
use crate::plan::{Origin, Plan};

/// The most different gaps that a search keeps.
const MAX_GAPS: usize = 256;
/// The most seeds that are kept for one gap, and the most that a line of text names.
const MAX_SEEDS: usize = 100;
const MAX_NAMED_SEEDS: usize = 10;

/// The gaps of some schedules. The order in which schedules are added does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapTally {
    /// In how many schedules a check had nothing to examine.
    #[serde(rename = "undecided")]
    without_evidence: u64,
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

/// Returns whether an injected fault can cause a gap in a sound test: a command finds its server dead, an event does not
/// come, or a program complains.
#[must_use]
pub fn can_follow_from_faults(gap: &Finding) -> bool {
    match gap.code.info().class {
        FindingClass::Miss => gap.may_be_excused(),
        FindingClass::Note | FindingClass::Warning => gap.may_be_excused() || gap.kind == GapKind::Other,
        FindingClass::Undecided => matches!(gap.code, Code::CallNeverCame | Code::StallMissed),
        FindingClass::LostOutput | FindingClass::Distortion | FindingClass::Failure => false,
    }
}

/// Returns whether a gap leaves its schedule undecided, whatever the other schedules have.
pub(crate) fn leaves_schedule_undecided(gap: &Finding) -> bool {
    gap.is_undecided() && !can_follow_from_faults(gap)
}

/// Returns whether a gap says that a check had nothing to examine.
pub(crate) fn is_lack_of_evidence(gap: &Finding) -> bool {
    gap.kind == GapKind::NoEvidence && leaves_schedule_undecided(gap)
}

/// Returns the gaps of a schedule that consists of two runs. One that faults can cause remains only if both have it.
#[cfg(feature = "processes")]
pub(crate) fn gaps_of_both_runs(first: &[SearchGap], second: &[SearchGap]) -> Vec<SearchGap> {
    let remains = |one: &SearchGap, others: &[SearchGap]| {
        !can_follow_from_faults(&one.gap) || others.iter().any(|other| other.key() == one.key())
    };
    let of_first = first.iter().filter(|gap| remains(gap, second));
    of_first.chain(second.iter().filter(|gap| remains(gap, first))).cloned().collect()
}

impl SearchGap {
    /// Returns a gap of a run of `plan`, unless it is a note, or only says that the search chose a bad moment for a line.
    pub(super) fn of_run(mut gap: Finding, plan: &Plan) -> Option<Self> {
        if gap.severity == Severity::Note {
            return None;
        }
        let Some(line) = gap.line.take().and_then(|line| plan.lines.get(line.checked_sub(1)?)) else {
            return Some(gap.into());
        };
        // The search counts the schedules in which none of its checks has evidence.
        let is_own_check = line.action.is_verify() || line.action == Action::Stabilize;
        if line.origin != Origin::User && (can_follow_from_faults(&gap) || is_own_check && is_lack_of_evidence(&gap)) {
            return None;
        }
        let is_written = matches!(line.action, Action::User(_) | Action::BeginPeriod | Action::EndPeriod);
        Some(Self { command: is_written.then(|| line.to_string()), ..gap.into() })
    }

    /// Returns a gap of the search as a whole.
    #[cfg(feature = "processes")]
    pub(crate) fn of_all_schedules(gap: Finding) -> Self {
        Self { schedules: 0, ..gap.into() }
    }

    /// Returns the gap of one run, with the seed of that run.
    pub(crate) fn of_seed(self, seed: u64) -> Self {
        Self { seeds: [seed].into(), ..self }
    }

    /// Returns what gaps with the same cause have in common. A command may miss in another way in each schedule, and a
    /// warning without a command may be about several things.
    fn key(&self) -> impl Ord + use<'_> {
        let Self { gap, command, .. } = self;
        let code = (command.is_none() || gap.severity == Severity::Warning).then_some(gap.code);
        let needs_words = command.is_none() && gap.severity == Severity::Warning;
        let words = needs_words.then(|| gap.message.replace(|it: char| it.is_ascii_digit(), ""));
        let kind = (command.is_none() || !can_follow_from_faults(gap)).then_some(gap.kind);
        (Reverse(gap.severity), kind, can_follow_from_faults(gap), command, code, words)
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
        write!(f, "{}: ", self.gap.label())?;
        if self.schedules > 0 {
            let seeds: Vec<_> = self.seeds.iter().take(MAX_NAMED_SEEDS).map(u64::to_string).collect();
            let noun = if self.schedules == 1 { "seed" } else { "seeds" };
            let more = if self.schedules > seeds.len() as u64 { ", …" } else { "" };
            write!(f, "{} ({noun} {}{more}): ", counted(self.schedules, "schedule"), seeds.join(", "))?;
        }
        if let Some(command) = &self.command {
            write!(f, "`{command}`: ")?;
        }
        self.gap.fmt(f)
    }
}

impl GapTally {
    /// Adds the gaps of the schedule of a seed.
    pub fn add_schedule(&mut self, seed: u64, gaps: &[SearchGap]) {
        self.without_evidence += u64::from(gaps.iter().any(|it| is_lack_of_evidence(&it.gap)));
        let mut keys = BTreeSet::new();
        for gap in gaps {
            if keys.insert(gap.key()) {
                self.insert(&gap.clone().of_seed(seed));
            }
        }
    }

    /// Adds the gaps of other schedules.
    pub fn add(&mut self, other: &Self) {
        self.without_evidence += other.without_evidence;
        for group in &other.groups {
            self.insert(group);
        }
    }

    fn insert(&mut self, new: &SearchGap) {
        let position = self.groups.binary_search_by(|known| known.key().cmp(&new.key()));
        match position {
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
        let gap_of_search = |group: &SearchGap| {
            if can_follow_from_faults(&group.gap) {
                (group.schedules == schedules).then(|| group.clone())
            } else if is_lack_of_evidence(&group.gap) && self.without_evidence <= schedules / 2 {
                let gap = Finding::new(Code::UncheckedSchedules, group.gap.to_string()).about(group.gap.code.name());
                Some(SearchGap { gap, ..group.clone() })
            } else {
                Some(group.clone())
            }
        };
        self.groups.iter().filter_map(gap_of_search).collect()
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::finding::Reliance;

    use super::*;

    /// Returns the tally of schedules in which a check follows two findings with this code.
    fn tally(code: Code, seeds: impl IntoIterator<Item = u64>) -> GapTally {
        let reliance = Reliance { has_later_check: true, ..Reliance::default() };
        let mut tally = GapTally::default();
        for seed in seeds {
            let gaps = [1, 2].map(|node| Finding::new(code, format!("s{node} in {seed}")).weighed(reliance).into());
            tally.add_schedule(seed, &gaps);
        }
        tally
    }

    #[test]
    fn the_impact_on_a_search_follows_from_the_code_and_the_share_of_schedules() {
        use Severity::{Undecided, Warning};
        for (code, affected, expected) in [
            (Code::OptionIgnored, 9, None),
            (Code::OptionIgnored, 10, Some(Warning)),
            (Code::RoleWithoutLeader, 9, None),
            (Code::RoleWithoutLeader, 10, Some(Undecided)),
            (Code::CallNeverCame, 9, None),
            (Code::NoFaultEffect, 9, None),
            (Code::NoFaultEffect, 10, Some(Warning)),
            (Code::HostFallback, 1, Some(Warning)),
            (Code::NothingToCheck, 5, Some(Warning)),
            (Code::NothingToCheck, 6, Some(Undecided)),
            (Code::Inconclusive, 1, Some(Undecided)),
            (Code::DataOutsideDisk, 1, Some(Undecided)),
        ] {
            let gaps = tally(code, 1..=affected).of_search(10);
            let found: Vec<_> = gaps.iter().map(|it| (it.gap.severity, it.schedules)).collect();
            assert_eq!(found, Vec::from_iter(expected.zip(Some(affected))), "{code:?} in {affected} of 10");
        }
    }

    #[test]
    fn schedules_with_a_miss_do_not_count_as_schedules_without_evidence() {
        let mut sum = tally(Code::NothingToCheck, 1..=2);
        sum.add(&tally(Code::RoleWithoutLeader, 3..=10));
        assert_eq!(Vec::from_iter(sum.of_search(10).iter().map(|it| it.gap.code)), [Code::UncheckedSchedules]);
    }

    #[test]
    fn shards_add_up_to_the_tally_of_one_machine() {
        let shard = |first, step| tally(Code::Inconclusive, (first..=500).step_by(step));
        let mut sum = shard(2, 2);
        sum.add(&shard(1, 2));
        assert_eq!(sum, shard(1, 1));
        let text = sum.of_search(500)[0].to_string();
        assert_eq!(text, "undecided: 500 schedules (seeds 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, …): s1 in 1");
    }
}
