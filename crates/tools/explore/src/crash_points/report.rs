//! Groups the crash points that have not passed, and describes them. `docs/reference/formats.md` describes its fields.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::path::PathBuf;

use serde::Serialize;
use splitbrain_core::base::{NodeName, Shard, counted};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::program_disk::{CrashOutcome, DiskCall, DiskLoss, KeptChanges};

use crate::crash_points::evidence::Examination;
use crate::crash_points::outcomes::OutcomeRun;
use crate::crash_points::plan::{PlannedPoint, SeedPlan};
use crate::crash_points::runner::{ObservedRun, PointFailure};

/// How many seeds of a group the text lists, and how many ranges of each. JSON has all.
const LISTED_SEEDS: usize = 3;
const LISTED_RANGES: usize = 10;
/// A run of at least this many hexadecimal digits in a file name is a number.
const HEXADECIMAL_DIGITS: usize = 8;
/// The most gaps in a report.
const MAX_GAPS: usize = 20;

/// The results by crash point. Displayed, it is the undecided points and the totals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CrashReport {
    /// The number of points in the shard.
    pub points: u64,
    /// How many of them were tested.
    pub tested: u64,
    failed: u64,
    undecided: u64,
    /// Why the sweep proves nothing, although no point may have failed.
    vacuous: Option<String>,
    evidence: SweepEvidence,
    seeds: Vec<CountedSeed>,
    /// The points that have not passed, in the order of each group's first point.
    groups: Vec<PointGroup>,
}

/// What the result of the tested points rests on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
struct SweepEvidence {
    runs: u64,
    checks: CheckCounts,
    /// The points at which a check has examined the recovered data in every run.
    points_with_checked_data: u64,
    /// The disk calls of the load, in all seeds.
    disk_calls: u64,
    /// The commands that have failed because the crash came first.
    excused_failures: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct CountedSeed {
    seed: u64,
    server: NodeName,
    torn: bool,
    /// The numbers of the first and the last point, whatever `--calls` selects.
    first: u64,
    last: u64,
}

/// Points before similar calls, with the same kind of failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct PointGroup {
    #[serde(flatten)]
    key: GroupKey,
    count: u64,
    calls: Vec<SeedCalls>,
    first: FirstPoint,
    /// The file to which the script of the first point was saved.
    saved: Option<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct GroupKey {
    server: NodeName,
    /// The server as the text names it.
    #[serde(skip)]
    label: String,
    /// The operation and the file, with `*` for numbers. `None` for the point after the last call.
    before: Option<String>,
    kind: String,
    line: Option<usize>,
    #[serde(rename = "undecided")]
    is_undecided: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct SeedCalls {
    seed: u64,
    /// Inclusive ranges.
    ranges: Vec<(u64, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct FirstPoint {
    seed: u64,
    number: u64,
    call: Option<DiskCall>,
    /// `None` if the run has failed before the crash.
    lost: Option<Vec<DiskLoss>>,
    text: String,
    script: String,
    #[serde(skip)]
    outcome: CrashOutcome,
}

impl FirstPoint {
    fn crash_effect(&self) -> String {
        effect_of_crash(self.outcome, self.lost.as_deref())
    }
}

/// Says what a crash did. A change that has survived may be the problem.
fn effect_of_crash(outcome: CrashOutcome, lost: Option<&[DiskLoss]>) -> String {
    match lost {
        None => "was not reached".to_owned(),
        Some([]) if outcome != CrashOutcome::Keeps(KeptChanges::Nothing) => {
            "kept all changes, synced or not".to_owned()
        }
        Some(lost) if outcome == CrashOutcome::Keeps(KeptChanges::Names) => {
            format!("lost {}, but kept all names and truncations", DiskLoss::summary(lost))
        }
        Some(lost) => format!("lost {}", DiskLoss::summary(lost)),
    }
}

/// Returns what the points of one group have in common, as an ID.
pub(crate) fn group_id(plan: &SeedPlan, point: &PlannedPoint, failure: &PointFailure) -> String {
    format!("{} {:?} {:?} {}", plan.rewrite.server, masked_call(point), failure.line, failure.kind)
}

/// Describes the crash of a run that has failed.
pub(crate) fn describe_crash(plan: &SeedPlan, point: &PlannedPoint, failed: &OutcomeRun) -> String {
    let server = failed.edited.services().label_of(plan.rewrite.server);
    let effect = effect_of_crash(failed.outcome, failed.lost.as_deref());
    format!("the crash of {server} {} {effect}", moment(point.call.as_ref()))
}

fn masked_call(point: &PlannedPoint) -> Option<String> {
    point.call.as_ref().map(|call| without_numbers(&call.to_string()))
}

/// The results so far. They do not depend on the order in which they are added.
#[derive(Default)]
pub(crate) struct PointResults {
    tested: u64,
    failed: u64,
    undecided: u64,
    /// The numbers of the points of each group, by seed.
    numbers: BTreeMap<GroupKey, BTreeMap<u64, BTreeSet<u64>>>,
    first_points: BTreeMap<GroupKey, FirstPoint>,
    gaps: BTreeSet<Finding>,
    evidence: SweepEvidence,
}

impl PointResults {
    /// Returns whether points were tested, and all of them have passed.
    pub fn have_all_passed(&self) -> bool {
        self.tested > 0 && self.failed + self.undecided == 0
    }

    /// Adds gaps of the whole sweep.
    pub fn add_gaps<'g>(&mut self, gaps: impl IntoIterator<Item = &'g Finding>) {
        self.gaps.extend(gaps.into_iter().cloned());
        while self.gaps.len() > MAX_GAPS {
            let least = self.gaps.iter().rfind(|gap| !gap.is_undecided()).or(self.gaps.last()).cloned();
            self.gaps.retain(|gap| Some(gap) != least.as_ref());
        }
    }

    /// Counts a point by the first of its runs that has failed, or else by the first that is undecided.
    pub fn add(&mut self, plan: &SeedPlan, point: &PlannedPoint, runs: &[OutcomeRun]) {
        self.tested += 1;
        self.evidence.add(runs);
        let gaps = runs.iter().flat_map(|one| &one.run.gaps);
        self.add_gaps(gaps.filter(|gap| !gap.is_undecided()));
        let failed = runs.iter().find_map(|one| Some((one, one.run.failure.clone()?)));
        let worst = failed.or_else(|| runs.iter().find_map(|one| Some((one, doubt(plan, point, &one.run)?))));
        let Some((OutcomeRun { outcome, edited, run, lost, .. }, PointFailure { kind, line, text, .. })) = worst else {
            return;
        };
        let is_undecided = run.failure.is_none();
        *if is_undecided { &mut self.undecided } else { &mut self.failed } += 1;
        let (seed, server, number) = (plan.seed, plan.rewrite.server, point.number);
        let before = masked_call(point);
        let key = GroupKey { server, label: edited.services().label_of(server), before, kind, line, is_undecided };
        self.numbers.entry(key.clone()).or_default().entry(seed).or_default().insert(number);
        if self.first_points.get(&key).is_none_or(|first| (seed, number) < (first.seed, first.number)) {
            let (call, lost, script) = (point.call.clone(), lost.clone(), edited.to_string());
            self.first_points.insert(key, FirstPoint { seed, number, call, lost, text, script, outcome: *outcome });
        }
    }
}

impl SweepEvidence {
    fn add(&mut self, runs: &[OutcomeRun]) {
        self.points_with_checked_data += u64::from(runs.iter().all(|one| one.is_data_checked));
        for OutcomeRun { run, .. } in runs {
            self.runs += 1;
            self.checks.add(&run.checks);
            self.excused_failures += run.excused_failures;
        }
    }
}

/// Returns the failure of a run that has only counted the calls.
fn failure_of_unchanged_script(plans: &[SeedPlan]) -> Option<Finding> {
    let (plan, failure) = plans.iter().find_map(|plan| Some((plan, plan.failure.as_ref()?)))?;
    let message = format!(
        "with seed {}, the script fails as it is written; to save a script for that point, add `--calls {}`\n{failure}",
        plan.seed,
        plan.numbers.end()
    );
    Some(Finding::new(Code::FailedSchedule, message))
}

/// Returns the gap of a sweep whose points have all passed, if no check has examined the recovered data.
fn gap_of_pass(plans: &[SeedPlan], evidence: &SweepEvidence) -> Option<Finding> {
    if evidence.points_with_checked_data > 0 {
        return None;
    }
    let server = &plans.first()?.server_name;
    let message = format!(
        "no check has examined {server} after its restart, so nothing tests for lost data; after the restart, read the \
         data with `expect exec` or `exec`, on {server} or through a request to it"
    );
    // A sound check may have nothing to ask at the selected points, because nothing was acknowledged yet.
    // A script may also ask only whether the server starts.
    let is_sound = plans.iter().any(|plan| plan.examination != Examination::Missing || plan.checks_start);
    Some(Finding::new(if is_sound { Code::RecoveryNotChecked } else { Code::NoCrashPoints }, message))
}

/// Returns why a run without a failure does not show that its point passes.
fn doubt(plan: &SeedPlan, point: &PlannedPoint, run: &ObservedRun) -> Option<PointFailure> {
    let found = run.call(plan.rewrite.server, point.number).map(ToString::to_string);
    let gap = match point.call.as_ref().map(ToString::to_string) {
        Some(expected) if found.as_ref() != Some(&expected) => {
            let found = found.map_or_else(|| "missing".to_owned(), |found| format!("`{found}`"));
            let text = format!(
                "the call was `{expected}` in the first run, but is {found} now; does the program keep files in a \
                 path that `run` shares?"
            );
            Finding::new(Code::NotRepeated, text)
        }
        // An early crash leaves a workload nothing to read back. The restart is then the whole test.
        Some(_) if run.has_nothing_to_lose && plan.has_writes => return None,
        _ => run.gaps.iter().find(|gap| gap.is_undecided())?.clone(),
    };
    Some(PointFailure { kind: gap.code.name().to_owned(), line: None, text: gap.to_string(), is_stopped: false })
}

impl CrashReport {
    /// Also returns what the sweep could not test, apart from undecided points.
    pub(crate) fn new(plans: &[SeedPlan], shard: Shard, points: u64, results: PointResults) -> (Self, Vec<Finding>) {
        let have_all_passed = results.have_all_passed();
        let PointResults { tested, failed, undecided, numbers, first_points, mut gaps, mut evidence } = results;
        evidence.disk_calls = plans.iter().map(|plan| plan.numbers.end() - plan.numbers.start()).sum();
        if have_all_passed {
            gaps.extend(gap_of_pass(plans, &evidence));
        }
        if failed == 0 {
            gaps.extend(failure_of_unchanged_script(plans));
        }
        let mut groups = Vec::new();
        for (key, first) in first_points {
            let count = numbers[&key].values().map(|numbers| numbers.len() as u64).sum();
            let calls = numbers[&key].iter().map(|(&seed, numbers)| SeedCalls { seed, ranges: ranges(numbers) });
            groups.push(PointGroup { calls: calls.collect(), key, count, first, saved: None });
        }
        groups.sort_by_key(|group| (group.first.seed, group.first.number));
        let seeds = plans.iter().map(|SeedPlan { seed, rewrite, numbers, tears, .. }| CountedSeed {
            seed: *seed,
            server: rewrite.server,
            torn: *tears,
            first: *numbers.start(),
            last: *numbers.end(),
        });
        let vacuous = why_vacuous(plans, shard, points);
        let report = Self { points, tested, failed, undecided, vacuous, evidence, seeds: seeds.collect(), groups };
        (report, gaps.into_iter().collect())
    }

    /// Notes the shrunk script of the group that begins with a point, and returns the description of that group.
    pub(crate) fn attach(&mut self, seed: u64, number: u64, script: &str, saved: Option<PathBuf>) -> Option<String> {
        let group = self.groups.iter_mut().find(|group| (group.first.seed, group.first.number) == (seed, number))?;
        script.clone_into(&mut group.first.script);
        group.saved = saved;
        Some(group.to_string())
    }

    /// Returns what to try next, if the result may mislead.
    pub(crate) fn advice(&self) -> Option<String> {
        let advice =
            "every crash point fails, so first make sure that the script passes with `kill` in place of `crash`";
        (self.failed == self.tested && self.tested > 1).then(|| advice.to_owned())
    }

    /// Returns why the points are no pass, even if none of them has failed.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let undecided = self.groups.iter().filter(|group| group.key.is_undecided);
        let mut findings: Vec<_> = undecided.map(|group| Finding::new(Code::Inconclusive, &group.first.text)).collect();
        findings.extend(self.vacuous.iter().map(|reason| Finding::new(Code::NoCrashPoints, reason)));
        if self.tested < self.points {
            findings.push(Finding::new(Code::IncompleteSweep, "not all crash points were tested"));
        }
        findings
    }

    /// Returns what a pass rests on.
    #[must_use]
    pub fn grounds(&self) -> String {
        self.evidence.to_string()
    }
}

fn why_vacuous(plans: &[SeedPlan], shard: Shard, points: u64) -> Option<String> {
    let Some(first) = plans.first() else { return Some("the disk calls were not counted to the end".to_owned()) };
    if let Some(idle) = plans.iter().find(|plan| plan.numbers.start() == plan.numbers.end()) {
        let since = if idle.earlier_crashes > 0 { "between its last two crashes" } else { "before its crash" };
        return Some(format!(
            "with seed {}, {} made no disk calls {since}; only a supervised program's changes in {{data}} count",
            idle.seed, idle.rewrite.server
        ));
    }
    if plans.iter().all(|plan| plan.points.is_empty()) {
        let (seed, start, end) = (first.seed, first.numbers.start(), first.numbers.end());
        return Some(format!("--calls selects no crash point; those of seed {seed} are {start}..{end}"));
    }
    if points == 0 { Some(format!("shard {shard} has no crash point; use fewer shards")) } else { None }
}

impl Display for CrashReport {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        for group in self.groups.iter().filter(|group| group.key.is_undecided) {
            writeln!(formatter, "{group}\n")?;
        }
        if let Some(reason) = &self.vacuous {
            writeln!(formatter, "undecided: {reason}")?;
        }
        let Self { points, tested, failed, undecided, .. } = self;
        let of_all = if tested < points { format!(" of {points}") } else { String::new() };
        let seeds = if self.seeds.len() > 1 { format!(", seeds: {}", self.seeds.len()) } else { String::new() };
        let undecided = if *undecided > 0 { format!(", undecided: {undecided}") } else { String::new() };
        writeln!(formatter, "crash points: {tested}{of_all}{seeds}, failed: {failed}{undecided}")
    }
}

/// Writes `in 30 runs, 30 checks held; the restarted server was checked at 12 crash points; the load made 11 disk calls`.
impl Display for SweepEvidence {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let points = counted(self.points_with_checked_data, "crash point");
        write!(formatter, "in {}, {}", counted(self.runs, "run"), self.checks)?;
        write!(formatter, "; the restarted server was checked at {points}")?;
        write!(formatter, "; the load made {}", counted(self.disk_calls, "disk call"))?;
        if self.excused_failures > 0 {
            write!(
                formatter,
                "; the crashes made {} fail, which is allowed",
                counted(self.excused_failures, "command")
            )?;
        }
        Ok(())
    }
}

impl Display for PointGroup {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let Self { key, count, calls, first, .. } = self;
        let verdict = if key.is_undecided { "undecided" } else { "failed" };
        let points = counted(*count, "crash point");
        writeln!(formatter, "{verdict}: {points} of {} {}", key.label, moment(key.before.as_ref()))?;
        for calls in calls.iter().take(LISTED_SEEDS) {
            writeln!(formatter, "  {calls}")?;
        }
        if calls.len() > LISTED_SEEDS {
            writeln!(formatter, "  and {}", counted((calls.len() - LISTED_SEEDS) as u64, "more seed"))?;
        }
        writeln!(formatter, "  the crash at call {} {}", first.number, first.crash_effect())?;
        write!(formatter, "  {}", first.text.replace('\n', "\n  "))
    }
}

impl Display for SeedCalls {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let range =
            |(first, last): &(u64, u64)| if first == last { first.to_string() } else { format!("{first}..{last}") };
        let mut parts: Vec<_> = self.ranges.iter().take(LISTED_RANGES).map(range).collect();
        let rest: u64 = self.ranges.iter().skip(LISTED_RANGES).map(|(first, last)| last - first + 1).sum();
        if rest > 0 {
            parts.push(format!("and {rest} more"));
        }
        let noun = if matches!(self.ranges[..], [(first, last)] if first == last) { "call" } else { "calls" };
        write!(formatter, "seed {}, {noun} {}", self.seed, parts.join(", "))
    }
}

fn moment(call: Option<impl Display>) -> String {
    call.map_or_else(|| "after its last disk call".to_owned(), |call| format!("before `{call}`"))
}

fn ranges(numbers: &BTreeSet<u64>) -> Vec<(u64, u64)> {
    let numbers: Vec<_> = numbers.iter().copied().collect();
    numbers.chunk_by(|one, next| one + 1 == *next).map(|run| (run[0], run[run.len() - 1])).collect()
}

/// Replaces each number by `*`, so that the segments of a log have one name.
fn without_numbers(text: &str) -> String {
    let characters: Vec<_> = text.chars().collect();
    let mut masked = Vec::new();
    for run in characters.chunk_by(|one, next| one.is_ascii_hexdigit() == next.is_ascii_hexdigit()) {
        let is_number = run.len() >= HEXADECIMAL_DIGITS && run.iter().any(char::is_ascii_digit);
        masked.extend(run.iter().map(|c| if is_number || c.is_ascii_digit() { '*' } else { *c }));
    }
    masked.dedup_by(|next, one| (*one, *next) == ('*', '*'));
    masked.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_in_file_names_collapse() {
        for (name, expected) in [
            ("sync wal/000012.log", "sync wal/*.log"),
            ("write pg_wal/00000001000000000000000A", "write pg_wal/*"),
            ("rename 0.tmp to 000000000000000f-0000000000000a1b.wal", "rename *.tmp to *-*.wal"),
            ("create base/5/face2.db", "create base/*/face*.db"),
            ("sync .", "sync ."),
        ] {
            assert_eq!(without_numbers(name), expected);
        }
    }

    #[test]
    fn calls_are_listed_as_a_bounded_number_of_ranges() {
        let text =
            |numbers: &[u64]| SeedCalls { seed: 7, ranges: ranges(&numbers.iter().copied().collect()) }.to_string();
        assert_eq!(text(&[4]), "seed 7, call 4");
        assert_eq!(text(&[1, 2, 3, 5, 7, 8]), "seed 7, calls 1..3, 5, 7..8");
        let odd: Vec<_> = (1..30).step_by(2).chain([30]).collect();
        assert!(text(&odd).ends_with("17, 19, and 6 more"), "{}", text(&odd));
    }
}
