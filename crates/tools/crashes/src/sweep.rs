//! Counts the disk calls of each seed, and then tests the crash points, both on several threads.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use splitbrain_core::base::{NodeName, Shard, SystemError, grouped};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_explore::SearchError;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_os::workers::{self, Worker};
use splitbrain_process::Processes;

use crate::evidence::Examination;
use crate::outcomes::test_point;
use crate::plan::SeedPlan;
use crate::report::{CrashReport, PointResults};
use crate::runner::PointRunner;
use crate::script::CrashScript;

/// The most seeds of a sweep.
pub const MAX_SEEDS: u64 = 100_000;
/// The most points of a sweep, in all shards. They are listed in memory.
const MAX_POINTS: usize = 2_000_000;

/// The crash points to test, and how they are run.
pub struct CrashSweep<'s> {
    /// The user's script.
    pub script: &'s CrashScript,
    /// The server, if the script crashes several.
    pub node: Option<NodeName>,
    /// At most [`MAX_SEEDS`] seeds, or `None` for the script's own.
    pub seeds: Option<RangeInclusive<u64>>,
    /// The numbers of the points to test.
    pub calls: RangeInclusive<u64>,
    /// Whether each point also gets a torn crash, even if the script does not say so.
    pub is_torn: bool,
    /// The share of the points, which are ordered by seed and number.
    pub shard: Shard,
    /// The number of threads.
    pub jobs: NonZeroUsize,
    /// A temporary directory for the files of nodes.
    pub directory: &'s Path,
    /// Returns what starts nodes whose files are in this directory. Each thread calls it.
    pub processes: &'s (dyn Fn(PathBuf) -> Processes + Sync),
    /// Ends the sweep early.
    pub interruption: &'s Interruption,
    /// Is called after each run.
    pub progress: &'s (dyn Fn(SweepProgress) + Sync),
}

/// How far a sweep has come.
#[derive(Clone, Copy, Debug)]
pub enum SweepProgress {
    /// The disk calls are being counted.
    Counting {
        /// The seeds that are finished.
        done: u64,
        /// All seeds.
        seeds: u64,
    },
    /// The points are being tested.
    Testing {
        /// The points that are finished.
        done: u64,
        /// All points of the shard.
        points: u64,
        /// The points that have failed.
        failed: u64,
    },
}

impl CrashSweep<'_> {
    /// Tests the points. After an interruption, the report covers those that are finished.
    ///
    /// # Errors
    /// The script fails before its crash or does not fit the options, or the environment fails.
    pub fn run(&self) -> Result<CrashReport, SearchError> {
        let results = Mutex::new(PointResults::default());
        let plans = self.plan(&results)?;
        let all = plans.iter().flat_map(|plan| plan.points.iter().map(move |point| (plan, point)));
        let own: Vec<_> = all.enumerate().filter(|(position, _)| self.shard.holds(*position)).collect();
        self.in_parallel(&own, &|runner, (_, (plan, point))| {
            let Some(runs) = test_point(runner, plan, point.number)? else { return Ok(()) };
            let mut results = results.lock().expect("no thread panics with it");
            results.add(plan, point, &runs);
            let (done, failed) = (results.tested, results.failed);
            (self.progress)(SweepProgress::Testing { done, points: own.len() as u64, failed });
            Ok(())
        })?;
        if results.lock().expect("no thread panics with it").have_all_passed() {
            self.test_checks(&plans, &results)?;
        }
        let results = results.into_inner().expect("no thread panics with it");
        Ok(CrashReport::new(&plans, self.shard, own.len() as u64, results))
    }

    /// Unless a check has examined the server directly, warns if the script passes even when the crash erases all data.
    fn test_checks(&self, plans: &[SeedPlan], results: &Mutex<PointResults>) -> Result<(), SearchError> {
        if plans.iter().any(|plan| plan.examination == Examination::Direct) {
            return Ok(());
        }
        let Some(plan) = plans.iter().find(|plan| plan.examination == Examination::Possible) else { return Ok(()) };
        self.in_parallel(&[plan], &|runner, plan| {
            let edited = self.script.with_data_erased(plan.seed, &plan.rewrite);
            let Some(run) = runner.test(&edited, plan.rewrite.index)? else { return Ok(()) };
            if run.failure.is_none() && !run.gaps.iter().any(Finding::is_undecided) {
                let server = &plan.server_name;
                let message = format!(
                    "the checks pass even if the crash erases all data of {server}, so they do not test for lost data; \
                     after the restart, read what the load has written: from {{data}} on {server}, or with a request \
                     from a client to {server}"
                );
                let gap = Finding::new(Code::RecoveryNotChecked, message);
                results.lock().expect("no thread panics with it").add_gaps([&gap]);
            }
            Ok(())
        })
    }

    /// Runs the script once for each seed. Returns no plan if that was interrupted.
    fn plan(&self, results: &Mutex<PointResults>) -> Result<Vec<SeedPlan>, SearchError> {
        let seeds: Vec<_> = self.seeds.clone().unwrap_or(self.script.seed..=self.script.seed).collect();
        let (plans, points) = (Mutex::new(BTreeMap::new()), AtomicUsize::new(0));
        self.in_parallel(&seeds, &|runner, seed| {
            let Some(run) = runner.count(*seed)? else { return Ok(()) };
            let mut plan = SeedPlan::new(self.script, *seed, &run, self.node, &self.calls)?;
            results.lock().expect("no thread panics with it").add_gaps(&run.gaps);
            plan.rewrite.is_torn |= self.is_torn;
            if points.fetch_add(plan.points.len(), Ordering::Relaxed) + plan.points.len() > MAX_POINTS {
                let most = grouped(MAX_POINTS as u64);
                let text = format!("there are more than {most} crash points; select fewer with --calls or --seeds");
                return Err(SearchError::Invalid(text));
            }
            let mut plans = plans.lock().expect("no thread panics with it");
            plans.insert(*seed, plan);
            (self.progress)(SweepProgress::Counting { done: plans.len() as u64, seeds: seeds.len() as u64 });
            Ok(())
        })?;
        let plans = plans.into_inner().expect("no thread panics with it");
        Ok(if plans.len() == seeds.len() { plans.into_values().collect() } else { Vec::new() })
    }

    /// Calls `work` for the items until one fails or the sweep is interrupted. Items begin in order and all that have
    /// begun are finished, so the returned error, that of the first item, does not depend on the threads.
    fn in_parallel<T: Sync>(
        &self,
        items: &[T],
        work: &(dyn Fn(&PointRunner<'_>, &T) -> Result<(), SearchError> + Sync),
    ) -> Result<(), SearchError> {
        let jobs = self.jobs.get().min(items.len());
        let serve = |worker: &Worker<'_, T, _>| -> Result<(), (usize, SearchError)> {
            let directory = TemporaryDirectory::new_in(self.directory)
                .map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))
                .map_err(|error| (0, error.into()))?;
            let processes = (self.processes)(directory.path().join("nodes"));
            let processes = if jobs > 1 { processes.for_worker(worker.index) } else { processes };
            let runner = PointRunner { script: self.script, processes, interruption: self.interruption };
            while self.interruption.early_end().is_none()
                && let Some((position, item)) = worker.take()
            {
                work(&runner, item).map_err(|error| (position, error))?;
            }
            Ok(())
        };
        let serve_until_error = |worker: &Worker<'_, T, _>| {
            if let Err(error) = serve(worker) {
                worker.cancel_rest();
                worker.send(error);
            }
        };
        workers::run(items, self.jobs, serve_until_error, |errors| {
            errors.iter().min_by_key(|(position, _)| *position).map_or(Ok(()), |(_, error)| Err(error))
        })
    }
}
