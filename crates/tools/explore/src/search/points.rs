//! Numbers the crash points of a script, so that a campaign can run them like the seeds of a random search.
//!
//! Each point is one schedule. Points with the same failure before similar calls form a group, and the campaign shrinks
//! and saves the first of each.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use splitbrain_core::base::{NodeName, grouped};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::program_disk::CrashOutcome;

use crate::crash_points::evidence::Examination;
use crate::crash_points::outcomes::test_point;
use crate::crash_points::plan::{PlannedPoint, SeedPlan};
use crate::crash_points::report::{CrashReport, PointResults, describe_crash, group_id};
use crate::crash_points::runner::{PointFailure, PointRunner};
use crate::crash_points::script::CrashScript;
use crate::crash_points::shrink::shortest_plan;
use crate::error::SearchError;
use crate::run::ScheduleOutcome;
use crate::run::failure::{FailureCause, ScheduleFailure};
use crate::run::gaps::SearchGap;
use crate::search::context::{SearchContext, on_own_thread};
use crate::search::generator::{Generator, NamedFailure, blaming_servers};
use crate::search::processes::ProgramRunner;
use crate::search::report::{NeededFaults, ReportedSchedule, SearchReport};
use crate::search::shrinking::shrink_within_limit;
use crate::search::{ScheduleRunner, Search, SeedRange, search};
use crate::shrink::Counterexample;

/// The most seeds whose crash points one search tests.
pub const MAX_CRASH_SEEDS: u64 = 100_000;
/// The most points of a search, in all shards. They are listed in memory.
const MAX_POINTS: usize = 2_000_000;
/// The name of the outcome that `--torn` selects, among the kinds of faults.
const TORN: &str = "torn";

/// The crash points to test.
pub struct CrashSearch {
    /// The user's script.
    pub script: CrashScript,
    /// The word with which the names of saved scripts begin.
    pub name: String,
    /// The server, if the script crashes several.
    pub node: Option<NodeName>,
    /// At most [`MAX_CRASH_SEEDS`] seeds, or `None` for the script's own.
    pub seeds: Option<RangeInclusive<u64>>,
    /// The numbers of the points to test.
    pub calls: RangeInclusive<u64>,
    /// Whether each point also gets a torn crash, even if the script does not say so.
    pub is_torn: bool,
}

/// A search whose disk calls are counted.
pub(super) struct PointSweep<'s> {
    search: &'s CrashSearch,
    /// Empty if the counting was interrupted.
    plans: Vec<SeedPlan>,
    /// For each schedule, the index of its plan, and that of its point in the plan.
    points: Vec<(usize, usize)>,
    results: Mutex<PointResults>,
    /// The failed points, by the numbers of their schedules.
    failed: Mutex<BTreeMap<u64, FailedPoint>>,
}

/// What shrinking needs to know about a point that has failed.
#[derive(Clone)]
struct FailedPoint {
    failure: PointFailure,
    is_torn: bool,
    /// The number of the user's lines between the crash and the `crash` line.
    later_lines: usize,
}

impl CrashSearch {
    fn with_runner<T>(&self, runner: &ProgramRunner, work: impl FnOnce(&PointRunner<'_>) -> T) -> T {
        work(&PointRunner { script: &self.script, options: &|| runner.next_options() })
    }
}

impl<'s> PointSweep<'s> {
    /// Runs the script once for each seed.
    pub fn begin(crashes: &'s CrashSearch, context: &SearchContext<'_>) -> Result<Self, SearchError> {
        let (first, last) = crashes.seeds.clone().unwrap_or(crashes.script.seed..=crashes.script.seed).into_inner();
        let seeds = SeedRange::all(first, last);
        let results = Mutex::new(PointResults::default());
        let plans = Mutex::new(BTreeMap::new());
        let point_count = AtomicUsize::new(0);
        let count = |runner: &PointRunner<'_>, seed| {
            let Some(run) = runner.count(seed)? else { return Ok(ScheduleOutcome::default()) };
            let mut plan = SeedPlan::new(&crashes.script, seed, &run, crashes.node, &crashes.calls)?;
            plan.tears |= crashes.is_torn;
            check_size(point_count.fetch_add(plan.points.len(), Ordering::Relaxed) + plan.points.len())?;
            results.lock().expect("no thread panics with it").add_gaps(&run.gaps);
            plans.lock().expect("no thread panics with it").insert(seed, plan);
            Ok(ScheduleOutcome::default())
        };
        let run =
            |runner: &ProgramRunner, seed| crashes.with_runner(runner, |it| count(it, seed)).unwrap_or_else(outcome_of);
        let options = Search {
            seeds,
            jobs: context.jobs,
            findings: 1,
            runner: &|worker| context.worker(worker, run),
            keep: &blaming_servers,
            is_over: &|| context.is_over(),
        };
        for error in search(&options, &mut |_, _| {}).0 {
            error?;
        }
        let mut plans: Vec<_> = plans.into_inner().expect("no thread panics with it").into_values().collect();
        if plans.len() as u64 != seeds.count() {
            plans.clear();
        }
        let mut points = Vec::new();
        for (index, plan) in plans.iter().enumerate() {
            points.extend((0..plan.points.len()).map(|point| (index, point)));
        }
        Ok(Self { search: crashes, plans, points, results, failed: Mutex::default() })
    }

    /// Returns the point of a schedule, which is numbered from 1.
    fn point(&self, schedule: u64) -> Option<(&SeedPlan, &PlannedPoint)> {
        let (plan, point) = *self.points.get(usize::try_from(schedule - 1).ok()?)?;
        Some((&self.plans[plan], &self.plans[plan].points[point]))
    }

    fn test(&self, runner: &PointRunner<'_>, schedule: u64) -> Result<ScheduleOutcome, SearchError> {
        let Some((plan, point)) = self.point(schedule) else {
            return Ok(ScheduleOutcome { is_past_end: true, ..ScheduleOutcome::default() });
        };
        let Some(runs) = test_point(runner, plan, point.number)? else { return Ok(ScheduleOutcome::default()) };
        self.results.lock().expect("no thread panics with it").add(plan, point, &runs);
        let Some((run, failure)) = runs.iter().find_map(|one| Some((one, one.run.failure.clone()?))) else {
            return Ok(ScheduleOutcome::default());
        };
        let text = format!("{}\n{}", describe_crash(plan, point, run), failure.text);
        let outcome = ScheduleOutcome {
            plan: run.edited.clone(),
            failure: Some(ScheduleFailure::new(FailureCause::Check, &failure.kind, text)),
            failure_id: Some(group_id(plan, point, &failure)),
            ..ScheduleOutcome::default()
        };
        let later_lines = run.begun_lines.map_or(0, |begun| self.search.script.lines_until_crash(&plan.rewrite, begun));
        let failed = FailedPoint { failure, is_torn: run.outcome == CrashOutcome::Torn, later_lines };
        self.failed.lock().expect("no thread panics with it").insert(schedule, failed);
        Ok(outcome)
    }

    /// Unless a check has examined the server directly, returns a gap if the script passes even when the crash erases
    /// all data.
    fn test_checks(&self, context: &SearchContext<'_>) -> Result<Option<Finding>, SearchError> {
        if self.plans.iter().any(|plan| plan.examination == Examination::Direct) {
            return Ok(None);
        }
        let Some(plan) = self.plans.iter().find(|plan| plan.examination == Examination::Possible) else {
            return Ok(None);
        };
        let edited = self.search.script.with_data_erased(plan.seed, &plan.rewrite);
        let run = self.search.with_runner(&context.program_runner()?, |it| it.test(&edited, plan.rewrite.index))?;
        if !run.is_some_and(|run| run.has_passed()) {
            return Ok(None);
        }
        let server = &plan.server_name;
        let message = format!(
            "the checks pass even if the crash erases all data of {server}, so they do not test for lost data; after the \
             restart, read what the load has written: from {{data}} on {server}, or with a request from a client to {server}"
        );
        Ok(Some(Finding::new(Code::RecoveryNotChecked, message)))
    }

    /// Returns a gap with the user's command that it is about.
    fn with_command(&self, gap: Finding) -> SearchGap {
        let mut statements = self.search.script.plan.lines.iter().filter_map(|line| line.statement());
        let command = statements.find(|it| Some(it.place.line) == gap.line).map(|it| it.canonical());
        SearchGap { command, ..SearchGap::of_all_schedules(gap) }
    }
}

impl Generator for PointSweep<'_> {
    fn count(&self) -> Option<u64> {
        Some(self.points.len() as u64)
    }

    fn runner<'r>(&'r self, context: &'r SearchContext<'_>, worker: usize) -> ScheduleRunner<'r> {
        context.worker(worker, |runner, schedule| {
            self.search.with_runner(runner, |runner| self.test(runner, schedule)).unwrap_or_else(outcome_of)
        })
    }

    fn shrink(&self, found: Counterexample, context: &SearchContext<'_>) -> Result<NamedFailure, SearchError> {
        let schedule = found.seed;
        let (plan, point) = self.point(schedule).expect("it has run");
        let failed = self.failed.lock().expect("no thread panics with it")[&schedule].clone();
        let mut found = Counterexample { seed: plan.seed, ..found };
        found.plan = shrink_within_limit(&found, context, |trials| {
            self.search.with_runner(trials.runner, |runner| {
                let run = |shorter: &_| {
                    if trials.admits_attempt() { runner.test(shorter, plan.rewrite.index).ok()? } else { None }
                };
                shortest_plan(&found.plan, &failed.failure, failed.later_lines, &run)
            })
        })?;
        let mut needs = NeededFaults::default();
        if failed.is_torn && !plan.rewrite.is_torn {
            needs = NeededFaults { kinds: vec![TORN.to_owned()], without: Some("--torn=no".to_owned()) };
        }
        let file_name =
            format!("{}-{}-seed-{}-call-{}.txt", self.search.name, plan.rewrite.server, plan.seed, point.number);
        // Only programs under the supervisor have crash points. `complete` finds the point by its schedule.
        let reported =
            ReportedSchedule { seed: schedule, needs, is_debuggable: true, ..ReportedSchedule::of(found, None) };
        Ok(NamedFailure { file_name, reported })
    }

    fn complete(&self, mut report: SearchReport, context: &SearchContext<'_>) -> Result<SearchReport, SearchError> {
        let mut results = std::mem::take(&mut *self.results.lock().expect("no thread panics with it"));
        if results.have_all_passed() {
            results.add_gaps(&on_own_thread(|| self.test_checks(context))?);
        }
        let shard = report.range().shard;
        let (mut points, gaps) = CrashReport::new(&self.plans, shard, report.seeds(), results);
        for found in &mut report.found {
            let (plan, point) = self.point(found.seed).expect("it has run");
            found.seed = plan.seed;
            if let Some(group) = points.attach(plan.seed, point.number, &found.script, found.saved.clone()) {
                found.text = group;
            }
        }
        if !self.plans.iter().any(|plan| plan.tears) {
            report.untried.insert(TORN.to_owned(), "--torn=no leaves them out".to_owned());
        }
        // The points say what was tested, and why that may prove nothing.
        Ok(SearchReport {
            shard: Some(shard.to_string()),
            tried: None,
            undecided: None,
            gaps: gaps.into_iter().map(|gap| self.with_command(gap)).collect(),
            notice: points.advice(),
            points: Some(points),
            ..report
        })
    }
}

fn check_size(points: usize) -> Result<(), SearchError> {
    if points <= MAX_POINTS {
        return Ok(());
    }
    let most = grouped(MAX_POINTS as u64);
    Err(SearchError::Invalid(format!("there are more than {most} crash points; select fewer with --calls or --seeds")))
}

/// Returns the outcome that ends a search with this error.
fn outcome_of(error: SearchError) -> ScheduleOutcome {
    match error {
        SearchError::Invalid(text) => {
            ScheduleOutcome { failure: Some(ScheduleFailure::invalid_script(text)), ..ScheduleOutcome::default() }
        }
        SearchError::Environment(error) => ScheduleOutcome::from(error),
    }
}
