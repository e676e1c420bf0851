//! The result of a search, as `--format json` prints it.
//!
//! The digest of a result depends on what was searched, which seeds were tried, what they found, and which states they
//! reached first. It does not depend on the number of processors or machines. `docs/reference/formats.md` describes the fields.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use splitbrain_commands::{Script, Statement};
use splitbrain_core::base::{Shard, Verdict, counted};
use splitbrain_core::finding::{Code, Finding, GapKind, VerdictPolicy, decide};
use splitbrain_core::wire::Digest;
use xxhash_rust::xxh3::xxh3_128;

use crate::crash_points::CrashReport;
use crate::failing_schedule::{FailingSchedule, Flaw};
use crate::planted::{BUGS, PlantedBug};
use crate::run::gaps::SearchGap;
use crate::run::tally::{NOTHING_JUDGED, Tally};
use crate::search::SeedRange;
use crate::search::accepted::AcceptedFailure;
use crate::search::coverage::Coverage;
use crate::shrink::Counterexample;
use crate::shrink::repeat::FailureCount;

/// The version of the format.
pub(super) const REPORT_VERSION: u64 = 1;

/// The result of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchReport {
    pub(super) version: u64,
    /// The release of `master`, followed by `+` and a digest of how it draws schedules.
    pub release: String,
    /// The command line that searches all seeds on one machine.
    pub search: String,
    /// The value of `--time`, unless it is the default. The found scripts need it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,
    /// A digest of the commands of the searched script, whose path alone does not identify it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script_digest: Option<Digest>,
    /// The shard that was searched, if it was not the whole search.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<String>,
    /// The first seed of all shards.
    pub first: u64,
    /// The last seed of all shards.
    pub last: u64,
    /// How many schedules had to fail until the search ended.
    pub findings: usize,
    /// How many schedules were tried, from the first on without a gap.
    pub schedules: u64,
    /// How many schedules each shard has tried. Empty unless some shards ended early.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedules_of_shards: Vec<u64>,
    /// Whether the script has failed, or had no evidence, in a run without faults. No schedule was tried then, and
    /// [`Self::found`] or [`Self::gaps`] are about that run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub broken_without_faults: bool,
    /// The schedules that failed, sorted by seed.
    pub found: Vec<ReportedSchedule>,
    /// Schedules after the last finding that was asked for. Shards find these if they get further than one machine
    /// would.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub found_later: Vec<ReportedSchedule>,
    /// The known failures, with the schedules that have had them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<AcceptedFailure>,
    /// How many abstract states were reached.
    pub states: u64,
    /// The abstract states, and the first seed that reached each.
    pub coverage: Coverage,
    /// What has happened in the schedules. `None` if the search has ended with its findings: shards go further than one
    /// machine then, and their counts would not add up to its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tried: Option<Tally>,
    /// Why a search without findings does not pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undecided: Option<UndecidedSearch>,
    /// What the search could not test.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<SearchGap>,
    /// The kinds of faults that no schedule has had, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub untried: BTreeMap<String, String>,
    /// What qualifies a pass, or may explain a failure.
    #[serde(skip)]
    pub notice: Option<String>,
    /// The results by crash point, if the schedules are such points. They cannot be merged.
    #[serde(flatten, skip_deserializing)]
    pub points: Option<CrashReport>,
    /// The digest of the result.
    pub digest: Digest,
}

/// The reason why a search without a failure is no pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum UndecidedSearch {
    /// The time was over first, or the shard has no seed.
    #[error("no schedule ran to completion")]
    NoSchedule,
    /// All schedules are [unjudged](Tally::unjudged).
    #[error("{NOTHING_JUDGED}")]
    NothingJudged,
    /// No schedule has got past the accepted failures.
    #[error("every schedule ended at an accepted failure, so none has passed")]
    AllAccepted,
    /// A sweep of calls has not run all its schedules.
    #[error("the sweep ended early, so some faults were not tried")]
    UnfinishedSweep,
    /// Checks rest on [gaps](SearchReport::gaps).
    #[error("not every schedule could be decided; to repeat one, add `--seeds SEED`")]
    Gaps,
    /// The script is [broken without faults](SearchReport::broken_without_faults).
    #[error("the script has no evidence even without faults, so nothing was searched")]
    NoEvidenceWithoutFaults,
}

impl UndecidedSearch {
    /// Returns the reason as a finding, unless it only sums up the gaps.
    fn finding(self) -> Option<Finding> {
        let code = match self {
            Self::NoSchedule => Code::NoSchedule,
            Self::NothingJudged | Self::NoEvidenceWithoutFaults => Code::NothingToCheck,
            Self::AllAccepted => Code::AllAccepted,
            Self::UnfinishedSweep => Code::IncompleteSweep,
            Self::Gaps => return None,
        };
        Some(Finding::new(code, self.to_string()))
    }
}

/// A [`Counterexample`] as the JSON report has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedSchedule {
    /// The seed of the schedule.
    pub seed: u64,
    /// What is broken, as in [`Flaw::kind`].
    pub kind: String,
    /// The ID of the failure of a program, for `--accept`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The evidence.
    pub text: String,
    /// The shortened script.
    pub script: String,
    /// How often the script fails, if its program keeps time by the wall clock. Other scripts always fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeated: Option<FailureCount>,
    /// The path of the saved script.
    pub saved: Option<PathBuf>,
    /// The name of the planted bug without which the script passes.
    #[serde(skip)]
    pub plant: Option<&'static str>,
    /// The faults of the script.
    #[serde(flatten)]
    pub needs: NeededFaults,
    /// Whether `master debug` can repeat the failure.
    #[serde(default, rename = "debuggable", skip_serializing_if = "std::ops::Not::not")]
    pub is_debuggable: bool,
}

/// The kinds of faults that a failure of a program needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NeededFaults {
    /// Their names, the milder ones first.
    #[serde(default, rename = "faults", skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<String>,
    /// The option that leaves out the last of them, unless no fault would remain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without: Option<String>,
}

impl ReportedSchedule {
    /// Creates the entry of a counterexample that is not saved yet.
    pub(super) fn of(found: Counterexample, plant: Option<&'static str>) -> Self {
        let is_debuggable = found.failure.is_debuggable;
        Self { is_debuggable, ..Self::new(found.into(), plant) }
    }

    /// Creates the entry of a schedule that is not saved yet.
    #[must_use]
    pub fn new(found: FailingSchedule, plant: Option<&'static str>) -> Self {
        let FailingSchedule { seed, script, flaw: Flaw { kind, text }, .. } = found;
        Self {
            seed,
            kind,
            text,
            script,
            repeated: None,
            id: None,
            saved: None,
            plant,
            needs: NeededFaults::default(),
            is_debuggable: false,
        }
    }
}

/// The search that a report is about.
#[derive(Clone, Debug)]
pub struct SearchedPart {
    /// See [`SearchReport::search`].
    pub search: String,
    /// See [`SearchReport::time`].
    pub time: Option<String>,
    /// See [`SearchReport::script_digest`].
    pub script_digest: Option<Digest>,
    /// The seeds that were to be tried.
    pub seeds: SeedRange,
    /// See [`SearchReport::findings`].
    pub findings: usize,
}

/// The digest of the first three schedules of each protocol. Computing it takes longer than a short search, so only a
/// test does that.
const SCHEDULES_DIGEST: &str = "5ec7a62b";

impl SearchedPart {
    /// Returns the digest of a script. Comments and layout do not change it.
    #[must_use]
    pub fn digest_of(script: &Script) -> Digest {
        let lines: Vec<_> = script.statements.iter().map(Statement::canonical).collect();
        Digest(xxh3_128(lines.join("\n").as_bytes()))
    }

    /// Returns the release of this program, with a digest of some of its schedules. Two releases that draw different
    /// schedules differ in it.
    #[must_use]
    pub fn release() -> String {
        format!("{}+{SCHEDULES_DIGEST}", env!("CARGO_PKG_VERSION"))
    }
}

impl SearchReport {
    /// Creates the report of a search, with its digest.
    #[must_use]
    pub fn new(
        release: String,
        part: SearchedPart,
        schedules: u64,
        found: Vec<ReportedSchedule>,
        coverage: Coverage,
    ) -> Self {
        let SearchedPart { search, time, script_digest, seeds: SeedRange { first, last, shard }, findings } = part;
        let shard = if shard == Shard::WHOLE { None } else { Some(shard.to_string()) };
        Self {
            version: REPORT_VERSION,
            release,
            search,
            time,
            script_digest,
            shard,
            first,
            last,
            findings,
            schedules,
            found,
            states: coverage.states(),
            coverage,
            ..Self::default()
        }
        .with_digest()
    }

    /// Turns an empty report into that of a script that has failed without faults.
    pub(super) fn failed_without_faults(self, found: ReportedSchedule) -> Self {
        Self { broken_without_faults: true, found: vec![ReportedSchedule { id: None, ..found }], ..self }.with_digest()
    }

    /// Turns an empty report into that of a script that has had no evidence without faults.
    pub(super) fn undecided_without_faults(self, gaps: Vec<SearchGap>) -> Self {
        Self { broken_without_faults: true, undecided: Some(UndecidedSearch::NoEvidenceWithoutFaults), gaps, ..self }
    }

    /// Adds what has happened in the schedules, unless the search has ended with its findings.
    #[must_use]
    pub fn with_tally(self, tally: Tally) -> Self {
        let mut gaps = tally.gaps.of_search(self.schedules);
        if !self.found.is_empty() {
            // There is no pass to qualify, but these may explain a finding.
            gaps.retain(|it| it.gap.kind == GapKind::HostFallback);
        }
        // Other shards may have tested them.
        let untested = if self.shard.is_some() { 0 } else { tally.calls.untested_count() };
        if untested > 0 && self.found.is_empty() {
            let message = format!(
                "{} of the fault period had no schedule of {} own; `-v` lists the calls",
                counted(untested, "call"),
                if untested == 1 { "its" } else { "their" }
            );
            gaps.push(SearchGap::of_all_schedules(Finding::new(Code::CallsNotSwept, message)));
        }
        if let Some(call) = tally.calls.first_untested_late_write()
            && self.shard.is_none()
            && self.found.is_empty()
        {
            let message = format!(
                "`{call}` follows a fault, but comes only after the fault period, so it gets no fault; add a `wait` \
                 before `nemesis end` that outlasts the recovery"
            );
            gaps.push(SearchGap::of_all_schedules(Finding::new(Code::CallsNotSwept, message)));
        }
        gaps.extend(self.accepted.iter().filter_map(AcceptedFailure::gap).map(SearchGap::of_all_schedules));
        let accepted: u64 = self.accepted.iter().map(|failure| failure.seeds.len() as u64).sum();
        let undecided = match self.schedules {
            _ if !self.found.is_empty() => None,
            0 => Some(UndecidedSearch::NoSchedule),
            schedules if accepted >= schedules && tally.unjudged == schedules => Some(UndecidedSearch::AllAccepted),
            schedules if tally.unjudged == schedules => Some(UndecidedSearch::NothingJudged),
            schedules if !tally.calls.is_empty() && schedules < self.seeds() => Some(UndecidedSearch::UnfinishedSweep),
            _ if gaps.iter().any(|it| it.gap.is_undecided()) => Some(UndecidedSearch::Gaps),
            _ => None,
        };
        let tried = if self.found.len() < self.findings { Some(tally) } else { None };
        Self { tried, undecided, gaps, ..self }
    }

    /// Returns the verdict, if warnings are allowed.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        decide(&self.findings(), None, VerdictPolicy::default())
    }

    /// Returns the failures and the gaps of the search.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        let failures = self.found.iter().chain(&self.found_later);
        let mut findings: Vec<_> = failures.map(|it| Finding::new(Code::FailedSchedule, &it.text)).collect();
        findings.extend(self.undecided.and_then(UndecidedSearch::finding));
        findings.extend(self.points.iter().flat_map(CrashReport::findings));
        findings.extend(self.gaps.iter().map(|it| it.gap.clone()));
        findings
    }

    /// Returns what the search rests on, if it has passed: `8 seeds, 16 checks held; load: …`.
    #[must_use]
    pub fn grounds(&self) -> Option<String> {
        if self.verdict() != Verdict::Passed {
            return None;
        }
        if let Some(points) = &self.points {
            return Some(points.grounds());
        }
        let evidence = self.tried.as_ref()?.evidence.as_ref()?;
        Some(format!("{}, {evidence}", counted(self.schedules, "seed")))
    }

    /// Returns the kinds of faults that were not tried, grouped by the reason: `drift, threads (REASON)`.
    #[must_use]
    pub fn untried_groups(&self) -> Vec<String> {
        let mut by_reason = BTreeMap::<&str, Vec<&str>>::new();
        for (kind, reason) in &self.untried {
            by_reason.entry(reason).or_default().push(kind);
        }
        by_reason.iter().map(|(reason, kinds)| format!("{} ({reason})", kinds.join(", "))).collect()
    }

    /// Returns how many seeds were to be tried.
    #[must_use]
    pub fn seeds(&self) -> u64 {
        self.range().count()
    }

    /// Describes the shards that have not tried all of their seeds, if some ended early.
    pub fn early_shards(&self) -> impl Iterator<Item = String> {
        let counts = &self.schedules_of_shards;
        let shards = Shard::first_of(counts.len()).into_iter().flat_map(Shard::all);
        shards.zip(counts).filter_map(|(shard, tried)| {
            let all = SeedRange { shard, ..self.range() }.count();
            if *tried < all { Some(format!("shard {shard} ran only {tried} of {all} schedules")) } else { None }
        })
    }

    /// Restores the fields of a report from a file for which the stored format has only the command line.
    pub(super) fn restore_unstored_fields(&mut self) {
        let is_planted = |bug: &&PlantedBug| self.search.starts_with(&format!("master explore --plant {} ", bug.name));
        let plant = BUGS.iter().find(is_planted).map(|bug| bug.name);
        for found in &mut self.found {
            found.plant = plant;
        }
    }

    pub(super) fn with_digest(self) -> Self {
        Self { digest: self.computed_digest(), ..self }
    }

    pub(super) fn computed_digest(&self) -> Digest {
        let found: Vec<_> =
            self.found.iter().map(|ReportedSchedule { seed, kind, script, .. }| (seed, kind, script)).collect();
        let searched = (&self.release, &self.search, &self.shard);
        let all = (searched, self.schedules, &self.schedules_of_shards, found, &self.coverage);
        Digest(xxh3_128(&serde_json::to_vec(&all).expect("texts and numbers")))
    }

    pub(super) fn range(&self) -> SeedRange {
        let shard = self.shard.as_ref().and_then(|shard| shard.parse().ok()).unwrap_or(Shard::WHOLE);
        SeedRange { first: self.first, last: self.last, shard }
    }

    /// Returns whether all seeds up to this one were tried.
    pub(super) fn has_tried(&self, seed: u64) -> bool {
        self.range().at(self.schedules).is_none_or(|next| next > seed)
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_protocols::PROTOCOLS;
    use xxhash_rust::xxh3::xxh3_64;

    use crate::script_of_seed;

    use super::*;

    #[test]
    fn the_digest_of_schedules_is_current() {
        let of_protocol = |protocol| (1..=3).map(move |seed| script_of_seed(protocol, seed));
        let schedules: String = PROTOCOLS.iter().flat_map(of_protocol).collect();
        let digest = format!("{:08x}", xxh3_64(schedules.as_bytes()) >> 32);
        assert_eq!(digest, SCHEDULES_DIGEST, "seeds have other schedules; if that is intended, update the constant");
    }
}
