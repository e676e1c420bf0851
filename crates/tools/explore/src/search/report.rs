//! The result of a search, as `master explore --format json` prints it, and how results of several machines are joined.
//!
//! The digest of a result depends on what was searched, which seeds were tried, what they found, and which states they
//! reached first. It does not depend on the number of processors or machines. `docs/reference/formats.md` describes the fields.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use splitbrain_commands::{Script, Statement};
use splitbrain_core::base::{Shard, Verdict, counted};
use splitbrain_core::finding::{Code, Finding, GapKind, VerdictPolicy, decide};
use splitbrain_core::wire::Digest;
use xxhash_rust::xxh3::xxh3_128;

use crate::failing_schedule::{FailingSchedule, Flaw};
use crate::plan::{Plan, PlanLine};
use crate::planted::{BUGS, PlantedBug};
use crate::run::gaps::SearchGap;
use crate::run::live::parse_schedule;
use crate::run::tally::{NOTHING_JUDGED, Tally};
use crate::search::SeedRange;
use crate::search::accepted::AcceptedFailure;
use crate::search::coverage::Coverage;
use crate::search::merge_error::{ShardFileError, ShardMergeError};
use crate::shrink::Counterexample;
use crate::shrink::repeat::FailureCount;

/// The version of the format.
const REPORT_VERSION: u64 = 1;

/// The result of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchReport {
    version: u64,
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
    /// The first schedule that a sweep has not run, because its order is not that of the numbers.
    #[serde(skip)]
    pub first_untried: Option<u64>,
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
    /// Its position in the order in which a sweep runs its schedules, from 1, if that is not its seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<u64>,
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
    /// Whether the script kills a user's program.
    #[serde(skip)]
    pub kills_program: bool,
    /// Whether `master debug` can repeat the failure.
    #[serde(default, rename = "debuggable", skip_serializing_if = "std::ops::Not::not")]
    pub is_debuggable: bool,
}

impl ReportedSchedule {
    /// Creates the entry of a counterexample that is not saved yet.
    pub(super) fn of(found: Counterexample, plant: Option<&'static str>, repeated: Option<FailureCount>) -> Self {
        let kills_program = kills_program(&found.plan);
        let is_debuggable = found.failure.is_debuggable;
        Self { repeated, kills_program, is_debuggable, ..Self::new(found.into(), plant) }
    }

    /// Returns the seed by which it is ordered among the schedules.
    fn ordering_seed(&self) -> u64 {
        self.position.unwrap_or(self.seed)
    }

    /// Creates the entry of a schedule that is not saved yet.
    #[must_use]
    pub fn new(found: FailingSchedule, plant: Option<&'static str>) -> Self {
        let FailingSchedule { seed, script, flaw: Flaw { kind, text }, .. } = found;
        Self {
            seed,
            position: None,
            kind,
            text,
            script,
            repeated: None,
            id: None,
            saved: None,
            plant,
            kills_program: false,
            is_debuggable: false,
        }
    }
}

/// Compares names, because a plan that is read from a stored report has only user lines.
fn kills_program(plan: &Plan) -> bool {
    let has = |command| plan.actions().any(|action| action.command() == command);
    // The hint is about lost state, and most findings of episodes have a `kill` for other reasons. So do those of applications.
    plan.lines.iter().any(PlanLine::is_run) && has("kill") && !has("probe") && plan.services().all().len() < 2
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
const SCHEDULES_DIGEST: &str = "c0d6b8eb";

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
                "{} of the fault period had no schedule of {} own; see `not tested` in the list of calls",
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
        findings.extend(self.gaps.iter().map(|it| it.gap.clone()));
        findings
    }

    /// Returns what the search rests on, if it has passed: `8 seeds, 16 checks held; load: …`.
    #[must_use]
    pub fn grounds(&self) -> Option<String> {
        let evidence = self.tried.as_ref()?.evidence.as_ref()?;
        if self.verdict() != Verdict::Passed {
            return None;
        }
        Some(format!("{}, {evidence}", counted(self.schedules, "seed")))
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

    /// Restores the fields of a report from a file for which the stored format has only the command line and the script.
    fn restore_unstored_fields(&mut self) {
        let is_planted = |bug: &&PlantedBug| self.search.starts_with(&format!("master explore --plant {} ", bug.name));
        let plant = BUGS.iter().find(is_planted).map(|bug| bug.name);
        for found in &mut self.found {
            found.plant = plant;
            found.kills_program =
                parse_schedule(&found.script, None).is_ok_and(|it| kills_program(&Plan::compile(&it)));
        }
    }

    fn with_digest(self) -> Self {
        Self { digest: self.computed_digest(), ..self }
    }

    fn computed_digest(&self) -> Digest {
        let found: Vec<_> =
            self.found.iter().map(|ReportedSchedule { seed, kind, script, .. }| (seed, kind, script)).collect();
        // A new version must not change the digest of the same result. Stored digests cover the first version number.
        let release = match self.release.split_once('+') {
            Some((_, schedules)) => format!("0.1.0+{schedules}"),
            None => self.release.clone(),
        };
        let searched = (&release, &self.search, &self.shard);
        let all = (searched, self.schedules, &self.schedules_of_shards, found, &self.coverage);
        Digest(xxh3_128(&serde_json::to_vec(&all).expect("texts and numbers")))
    }

    fn range(&self) -> SeedRange {
        let shard = self.shard.as_ref().and_then(|shard| shard.parse().ok()).unwrap_or(Shard::WHOLE);
        SeedRange { first: self.first, last: self.last, shard }
    }

    /// Returns whether all seeds up to this one were tried.
    fn has_tried(&self, seed: u64) -> bool {
        self.range().at(self.schedules).is_none_or(|next| next > seed)
    }
}

/// Parses a result, and checks its digest.
fn read(text: &str) -> Result<(Shard, SearchReport), ShardFileError> {
    #[derive(Deserialize)]
    struct Version {
        version: Option<u64>,
    }
    let unreadable = |reason: &dyn Display| ShardFileError::Unreadable(reason.to_string());
    if text.trim().is_empty() {
        return Err(ShardFileError::Empty);
    }
    // The version is read first: another version may lack fields, and would only be called unreadable.
    let Version { version } = serde_json::from_str(text).map_err(|error| unreadable(&error))?;
    let version = version.ok_or_else(|| unreadable(&"missing field `version`"))?;
    if version != REPORT_VERSION {
        return Err(ShardFileError::Version { found: version, expected: REPORT_VERSION });
    }
    let mut report: SearchReport = serde_json::from_str(text).map_err(|error| unreadable(&error))?;
    if report.digest != report.computed_digest() {
        return Err(ShardFileError::Corrupt);
    }
    report.restore_unstored_fields();
    let shard = report.shard.as_ref().ok_or(ShardFileError::WholeSearch)?;
    let shard = shard.parse().map_err(|error| unreadable(&error))?;
    Ok((shard, report))
}

/// Joins the results of all shards of a search. Each is given with the name of its file. The result equals that of one
/// machine that has tried all seeds. If some shards ended early, it contains what they have.
///
/// # Errors
/// If a file is no result of a shard, or belongs to another search, or if a shard is missing or occurs twice.
pub fn merge(files: &[(String, String)]) -> Result<SearchReport, ShardMergeError> {
    let mut shards = BTreeMap::<Shard, (&str, SearchReport)>::new();
    for (file, text) in files {
        let (shard, report) = read(text).map_err(|reason| ShardMergeError::File { file: file.clone(), reason })?;
        if let Some((other, first)) = shards.values().next() {
            check_same_search(file, &report, other, first)?;
        }
        if let Some((other, _)) = shards.insert(shard, (file, report)) {
            return Err(ShardMergeError::Duplicate { file: file.clone(), other: other.to_owned(), shard });
        }
    }
    let Some((any, (_, first))) = shards.first_key_value() else {
        return Err(ShardMergeError::NoReports);
    };
    let missing: Vec<_> = any.all().filter(|shard| !shards.contains_key(shard)).collect();
    if !missing.is_empty() {
        return Err(ShardMergeError::Missing { search: first.search.clone(), shards: missing });
    }
    Ok(joined(&shards.into_values().map(|(_, report)| report).collect::<Vec<_>>()))
}

fn check_same_search(file: &str, one: &SearchReport, other: &str, first: &SearchReport) -> Result<(), ShardMergeError> {
    let file = file.to_owned();
    let other = other.to_owned();
    if one.search != first.search {
        return Err(ShardMergeError::OtherSearch {
            file,
            other,
            search: one.search.clone(),
            other_search: first.search.clone(),
        });
    }
    if one.release != first.release {
        return Err(ShardMergeError::OtherRelease {
            file,
            other,
            release: one.release.clone(),
            other_release: first.release.clone(),
        });
    }
    if one.script_digest != first.script_digest {
        return Err(ShardMergeError::OtherScript { file, other });
    }
    let shard = one.range().shard;
    let other_shard = first.range().shard;
    if shard.count() != other_shard.count() {
        return Err(ShardMergeError::OtherShardCount { file, other, shard, other_shard });
    }
    Ok(())
}

/// Joins the results of all shards, given in the order of the shards.
fn joined(shards: &[SearchReport]) -> SearchReport {
    if let Some(broken) = shards.iter().filter(|shard| shard.broken_without_faults).max_by_key(|it| it.verdict()) {
        // Each shard has made the same run. Only in real time, others may have got further.
        let searched = shards.iter().filter(|shard| !shard.broken_without_faults);
        let found_later = searched.flat_map(|shard| shard.found.iter().cloned()).collect();
        return SearchReport { shard: None, found_later, ..broken.clone() }.with_digest();
    }
    let mut found: Vec<_> = shards.iter().flat_map(|shard| shard.found.iter().cloned()).collect();
    found.sort_by_key(ReportedSchedule::ordering_seed);
    let mut ids = BTreeSet::new();
    found.retain(|found| found.id.clone().is_none_or(|id| ids.insert(id)));
    let mut coverage = Coverage::default();
    for shard in shards {
        coverage.join(&shard.coverage);
    }
    let SearchReport { release, search, time, script_digest, first, last, findings, mut accepted, .. } =
        shards[0].clone();
    // A shard of a sweep that has ended early does not know all schedules.
    let last = shards.iter().map(|shard| shard.last).fold(last, u64::max);
    let counts: Vec<_> = shards.iter().map(|shard| shard.schedules).collect();
    // One machine would stop at the last finding that was asked for. Shards may have gone further.
    let end = findings.checked_sub(1).and_then(|index| found.get(index)).map(ReportedSchedule::ordering_seed);
    // That finding is certain only if no shard has left out an earlier seed.
    let end = end.filter(|seed| shards.iter().all(|shard| shard.has_tried(*seed)));
    let (schedules, found_later) = match end {
        Some(end) => {
            coverage.truncate_after(end);
            (end - first + 1, found.split_off(findings))
        }
        None => (counts.iter().sum(), Vec::new()),
    };
    found.sort_by_key(|found| found.seed);
    let part = SearchedPart { search, time, script_digest, seeds: SeedRange::all(first, last), findings };
    let mut tally = Tally::default();
    for tried in shards.iter().flat_map(|shard| &shard.tried) {
        tally.add(tried);
    }
    for (index, failure) in accepted.iter_mut().enumerate() {
        let parts: Vec<_> = shards.iter().filter_map(|shard| shard.accepted.get(index)).collect();
        failure.join(&parts, end.unwrap_or(u64::MAX));
    }
    let report =
        SearchReport { accepted, ..SearchReport::new(release, part, schedules, found, coverage) }.with_tally(tally);
    let has_gaps = end.is_none() && has_gaps(&counts);
    SearchReport { found_later, schedules_of_shards: if has_gaps { counts } else { Vec::new() }, ..report }
        .with_digest()
}

/// Returns whether some shards have tried later seeds while others have left out earlier ones.
fn has_gaps(counts: &[u64]) -> bool {
    let all = counts.iter().sum::<u64>();
    let shards = counts.len() as u64;
    (0..).zip(counts).any(|(index, count)| *count != all.saturating_sub(index).div_ceil(shards))
}

#[cfg(test)]
mod tests {
    use splitbrain_protocols::PROTOCOLS;
    use xxhash_rust::xxh3::xxh3_64;

    use crate::{FailureCause, ScheduleFailure, ScheduleOutcome, Search, script_of_seed, search};

    use super::*;

    #[test]
    fn the_digest_of_schedules_is_current() {
        let of_protocol = |protocol| (1..=3).map(move |seed| script_of_seed(protocol, seed));
        let schedules: String = PROTOCOLS.iter().flat_map(of_protocol).collect();
        let digest = format!("{:08x}", xxh3_64(schedules.as_bytes()) >> 32);
        assert_eq!(digest, SCHEDULES_DIGEST, "seeds have other schedules; if that is intended, update the constant");
    }

    /// Returns the report of a search in which the seeds `failing` fail, and whose time is over after `ends_after`
    /// schedules.
    fn report(shard: Shard, findings: usize, failing: &[u64], ends_after: u64) -> SearchReport {
        let seeds = SeedRange { first: 1, last: 40, shard };
        let mut coverage = Coverage::default();
        let tried = std::sync::atomic::AtomicU64::new(0);
        let options = Search {
            seeds,
            // With several threads the last schedule may have begun before the time is over.
            jobs: if ends_after == u64::MAX { 3 } else { 1 },
            findings,
            runner: &|_| {
                Box::new(|seed| {
                    let failure = ScheduleFailure::new(FailureCause::Check, "odd", format!("{seed} is odd"));
                    let states = [0, 1, 2].map(|part| u32::try_from(seed * part / 3).unwrap()).into();
                    ScheduleOutcome {
                        failure: failing.contains(&seed).then_some(failure),
                        states,
                        ..ScheduleOutcome::default()
                    }
                })
            },
            keep: &|found| ReportedSchedule::new(found.into(), None),
            is_over: &|| tried.load(std::sync::atomic::Ordering::Relaxed) >= ends_after,
        };
        let (found, schedules) = search(&options, &mut |seed, outcome| {
            tried.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            coverage.add(seed, &outcome.states);
        });
        let part = SearchedPart { search: "explore".to_owned(), time: None, script_digest: None, seeds, findings };
        SearchReport::new("1".to_owned(), part, schedules, found, coverage).with_tally(Tally::default())
    }

    fn shards(count: usize) -> impl Iterator<Item = Shard> {
        format!("1/{count}").parse::<Shard>().unwrap().all()
    }

    fn file(report: &SearchReport) -> (String, String) {
        let shard = report.shard.as_deref().unwrap_or("all").replace('/', "-of-");
        (format!("{shard}.json"), serde_json::to_string(report).unwrap())
    }

    #[test]
    fn shards_together_have_the_result_of_one_machine() {
        for (findings, failing) in
            [(1, &[][..]), (1, &[7, 9, 23]), (2, &[7, 9, 23]), (2, &[1, 4, 40]), (9, &[2, 3, 39])]
        {
            let one = report(Shard::WHOLE, findings, failing, u64::MAX);
            assert_eq!(one.found.len(), failing.len().min(findings));
            for count in 2..6 {
                let files: Vec<_> =
                    shards(count).map(|shard| file(&report(shard, findings, failing, u64::MAX))).collect();
                let merged = merge(&files).unwrap();
                assert_eq!(merged.digest, one.digest, "{count} shards, {findings} of {failing:?}");
                assert_eq!(SearchReport { found_later: Vec::new(), ..merged }, one);
            }
        }
    }

    #[test]
    fn merge_keeps_findings_of_interrupted_shards() {
        let early = |shard: Shard| report(shard, 9, &[3, 8], if shard.index() == 1 { 4 } else { u64::MAX });
        let files: Vec<_> = shards(3).map(|shard| file(&early(shard))).collect();
        let merged = merge(&files).unwrap();
        assert_eq!(merged.found.iter().map(|found| found.seed).collect::<Vec<_>>(), [3, 8]);
        let [first, second, third] = merged.schedules_of_shards[..] else { panic!("{merged:?}") };
        assert_eq!((second, third, merged.schedules), (13, 13, first + 26));
        assert!((4..14).contains(&first), "{first}");
        let early: Vec<_> = merged.early_shards().collect();
        assert_eq!(early, [format!("shard 1/3 ran only {first} of 14 schedules")]);
    }

    #[test]
    fn what_cannot_be_joined_says_what_would_be_right() {
        let one = |shard: &str| report(shard.parse().unwrap(), 1, &[], u64::MAX);
        let refused = |files: &[(String, String)]| merge(files).unwrap_err().to_string();
        let [first, second] = ["1/3", "2/3"].map(one);
        let other = SearchReport { search: "explore --plant x".to_owned(), ..second.clone() }.with_digest();
        let later = SearchReport { release: "2".to_owned(), ..second.clone() }.with_digest();
        let changed = SearchReport { schedules: 3, ..second.clone() };
        let newer = SearchReport { version: 2, ..second };
        let named = |name: &str, text: &str| (name.to_owned(), text.to_owned());
        let texts = [
            refused(&[]),
            refused(&[file(&first)]),
            refused(&[file(&one("7/20"))]),
            refused(&[file(&first), named("again.json", &file(&first).1)]),
            refused(&[file(&first), file(&other)]),
            refused(&[file(&first), file(&later)]),
            refused(&[file(&first), file(&one("2/4"))]),
            refused(&[file(&first), file(&changed)]),
            refused(&[file(&newer)]),
            refused(&[file(&report(Shard::WHOLE, 1, &[], u64::MAX))]),
            refused(&[named("empty.json", "\n")]),
            refused(&[named("old.json", r#"{"first":1,"last":9,"schedules":9,"found":[]}"#)]),
            refused(&[named("page.json", "<html>")]),
        ];
        insta::assert_snapshot!(texts.join("\n"));
    }
}
