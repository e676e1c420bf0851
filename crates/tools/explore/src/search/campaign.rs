//! A whole search as `master explore` runs it: runs a script without faults, executes the seeds, and shrinks, confirms
//! and saves each failure.
//!
//! Deliberately missing: printing. The caller gets [events](CampaignEvent) and a report.

use std::io;
use std::path::{Path, PathBuf};

use splitbrain_core::base::log_target::SEARCH;
use splitbrain_core::base::{SystemError, ToolError};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::Processes;

use crate::error::SearchSetupError;
use crate::nemesis::machines::draw_schedule;
use crate::nemesis::program::ProgramSchedule;
use crate::run::failure::FailureCause;
use crate::run::gaps::SearchGap;
use crate::run::tally::Tally;
use crate::run::{ScheduleOutcome, ServersUnderTest, run_schedule};
use crate::search::accepted::identify;
use crate::search::baseline::Baseline;
use crate::search::coverage::Coverage;
use crate::search::processes::{ProgramRunner, is_same_on_processes};
use crate::search::program::ProgramSearch;
use crate::search::report::{ReportedSchedule, SearchReport, SearchedPart};
use crate::search::saving::file_name;
use crate::search::sweep::{CallSweep, SweepOverview};
use crate::search::{ScheduleRunner, Search, search};
use crate::shrink::Counterexample;
use crate::shrink::repeat::FailureCount;

/// The real time that shrinking episodes may take by default. Other schedules have few attempts.
const SHRINK_SECONDS: u64 = 120;

/// The servers that a search tests.
pub enum SearchSubject {
    /// A built-in protocol, in memory.
    Protocol(ServersUnderTest),
    /// A user's program, as processes.
    Program(Box<ProgramSearch>),
}

/// A search, and how it is run.
pub struct Campaign<'c> {
    /// The servers.
    pub subject: &'c SearchSubject,
    /// The seeds, and what identifies the search in its report.
    pub part: SearchedPart,
    /// The number of threads.
    pub jobs: usize,
    /// The directory for failing scripts.
    pub out: &'c Path,
    /// A temporary directory for the files of nodes.
    pub directory: &'c Path,
    /// Returns what starts nodes whose files are in this directory. Each thread calls it.
    pub processes: &'c (dyn Fn(PathBuf) -> Processes + Sync),
    /// Ends the search early.
    pub interruption: &'c Interruption,
    /// Receives the events, from any thread.
    pub notify: &'c (dyn Fn(CampaignEvent<'_>) + Sync),
}

/// Something that a user should see while a search runs.
pub enum CampaignEvent<'e> {
    /// A schedule has ended. The number counts the abstract states so far.
    Tried(&'e ScheduleOutcome, u64),
    /// A program has failed. Shrinking may take minutes, because each attempt starts its processes again.
    Shrinking(&'e Counterexample),
    /// The run without faults of a sweep has passed.
    Surveyed(&'e SweepOverview),
    /// A sweep has this many schedules, as far as is known.
    Planned(u64),
    /// A shorter plan is about to run.
    Attempt,
    /// Something has gone wrong with a finding, which is still reported.
    Warning(String),
}

/// Why a search, or a sweep of crash points, has no result.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The script or the options are invalid, or the program does not start.
    #[error("{0}")]
    Invalid(String),
    /// A file or process of this machine has failed.
    #[error(transparent)]
    Environment(#[from] SystemError),
}

impl From<SearchSetupError> for SearchError {
    fn from(error: SearchSetupError) -> Self {
        Self::Invalid(error.to_string())
    }
}

impl From<SearchError> for ToolError {
    fn from(error: SearchError) -> Self {
        match error {
            // The parser's diagnostics have their own label.
            SearchError::Invalid(text) => Self::usage(text.trim_start_matches("error: ")),
            SearchError::Environment(error) => Self::Environment(error),
        }
    }
}

impl Campaign<'_> {
    /// Runs the search. Also returns whether the servers of a program can lose power.
    ///
    /// # Errors
    /// A schedule fails for a reason that is not a finding.
    pub fn run(&self) -> Result<(SearchReport, bool), SearchError> {
        // The schedules of built-in protocols have no script, and no load whose failure is excused.
        let SearchSubject::Program(search) = self.subject else { return self.search_seeds(&[], None) };
        let (sweep, baseline) = on_own_thread(|| -> Result<_, SystemError> {
            let runner = self.program_runner()?;
            if search.call_faults.is_empty() {
                return Ok((None, search.run_baseline(&runner)));
            }
            let (sweep, baseline) = CallSweep::begin(search, self.part.seeds, self.part.findings, &runner);
            Ok((Some(sweep), baseline))
        })?;
        let report = match baseline {
            Baseline::Searchable(gaps) => return self.search_seeds(&gaps, sweep.as_ref()),
            Baseline::Undecided(gaps) if !self.is_over() => {
                self.empty_report(sweep.as_ref()).undecided_without_faults(gaps)
            }
            Baseline::Undecided(_) => self.empty_report(sweep.as_ref()).with_tally(Tally::default()),
            Baseline::Failed(found) => {
                self.empty_report(sweep.as_ref()).failed_without_faults(on_own_thread(|| self.keep(*found))?)
            }
        };
        Ok((report, false))
    }

    fn empty_report(&self, sweep: Option<&CallSweep<'_>>) -> SearchReport {
        SearchReport::new(SearchedPart::release(), self.part_of(sweep), 0, Vec::new(), Coverage::default())
    }

    /// Executes the seeds. Each schedule gets `common_gaps`.
    fn search_seeds(
        &self,
        common_gaps: &[SearchGap],
        sweep: Option<&CallSweep<'_>>,
    ) -> Result<(SearchReport, bool), SearchError> {
        if let Some(sweep) = sweep {
            (self.notify)(CampaignEvent::Surveyed(&sweep.overview));
        }
        let options = Search {
            seeds: self.part.seeds,
            jobs: self.jobs,
            findings: self.part.findings,
            runner: &|worker| self.schedule_runner(worker, common_gaps, sweep),
            keep: &|found| {
                let position = sweep.and_then(|sweep| sweep.position_of(found.seed));
                self.keep(found).map(|reported| ReportedSchedule { position, ..reported })
            },
            is_over: &|| self.is_over(),
        };
        let mut coverage = Coverage::default();
        let mut tally = Tally::default();
        let mut supports_power_loss = false;
        let mut accepted = match self.subject {
            SearchSubject::Protocol(_) => Vec::new(),
            SearchSubject::Program(search) => search.accepted.clone(),
        };
        let (found, schedules) = search(&options, &mut |seed, outcome| {
            coverage.add(seed, &outcome.states);
            tally.add(&outcome.tally);
            supports_power_loss |= outcome.supports_power_loss;
            for failure in &outcome.accepted {
                if let Some(known) = accepted.iter_mut().find(|known| known.covers(failure)) {
                    known.add_schedule(outcome.number.unwrap_or(seed), failure);
                }
            }
            if sweep.is_some() {
                (self.notify)(CampaignEvent::Planned(self.part_of(sweep).seeds.count()));
            }
            (self.notify)(CampaignEvent::Tried(outcome, coverage.states()));
        });
        let found = found.into_iter().collect::<Result<_, _>>()?;
        let mut report = SearchReport::new(SearchedPart::release(), self.part_of(sweep), schedules, found, coverage);
        report.accepted = accepted;
        report.first_untried = sweep.and_then(|sweep| sweep.first_after(report.first - 1 + schedules));
        if let Some(count) = sweep.map(CallSweep::count)
            && (report.first > 1 || report.last < count)
        {
            self.warn(format!("--seeds selects only a part of the sweep, which has at least {count} schedules"));
        }
        Ok((report.with_tally(tally), supports_power_loss))
    }

    fn part_of(&self, sweep: Option<&CallSweep<'_>>) -> SearchedPart {
        let mut part = self.part.clone();
        if let Some(sweep) = sweep {
            part.seeds.last = part.seeds.last.min(sweep.count());
        }
        part
    }

    fn warn(&self, text: String) {
        (self.notify)(CampaignEvent::Warning(text));
    }

    fn is_over(&self) -> bool {
        self.interruption.early_end().is_some()
    }

    fn schedule_runner<'r>(
        &'r self,
        worker: usize,
        common_gaps: &'r [SearchGap],
        sweep: Option<&'r CallSweep<'_>>,
    ) -> ScheduleRunner<'r> {
        let search = match self.subject {
            SearchSubject::Protocol(servers) => {
                return Box::new(|seed| draw_schedule(seed, *servers, self.interruption, &|_| None));
            }
            SearchSubject::Program(search) => search,
        };
        match self.new_processes() {
            Ok((directory, processes)) => {
                let processes = if self.jobs > 1 { processes.for_worker(worker) } else { processes };
                let runner =
                    ProgramRunner::new(processes.with_idle_nodes().quoting_errors(), directory, self.interruption);
                Box::new(move |seed| {
                    let mut outcome = if let Some(sweep) = sweep {
                        sweep.run_position(&runner, seed)
                    } else {
                        let mut outcome = search.run_seed(&runner, seed);
                        identify(&mut outcome, &search.accepted);
                        outcome
                    };
                    outcome.gaps.splice(..0, common_gaps.iter().cloned());
                    outcome
                })
            }
            Err(error) => {
                let outcome = ScheduleOutcome::from(error);
                Box::new(move |_| outcome.clone())
            }
        }
    }

    fn new_processes(&self) -> Result<(TemporaryDirectory, Processes), SystemError> {
        let directory = TemporaryDirectory::new_in(self.directory)
            .map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
        let processes = (self.processes)(directory.path().join("nodes"));
        Ok((directory, processes))
    }

    fn program_runner(&self) -> Result<ProgramRunner, SystemError> {
        let (directory, processes) = self.new_processes()?;
        Ok(ProgramRunner::new(processes.quoting_errors(), directory, self.interruption))
    }

    /// Shrinks a schedule that has failed, and saves its script.
    fn keep(&self, found: Counterexample) -> Result<ReportedSchedule, SearchError> {
        let seed = found.seed;
        let id = found.failure.id();
        let (found, repeated) = self.shrink(found)?;
        if self.is_over() {
            let remedy = format!("rerun with `--seeds {seed}` to shrink it");
            self.warn(format!("the search stopped before the script for seed {seed} was fully shrunk; {remedy}"));
        }
        let (name, mut reported) = match self.subject {
            SearchSubject::Protocol(servers) => {
                self.confirm_on_processes(&found, *servers);
                let name = file_name(*servers, &found.failure.kind, seed);
                (name, ReportedSchedule::of(found, servers.bug.map(|bug| bug.name), repeated))
            }
            SearchSubject::Program(search) => {
                // The ID in a sweep covers only the calls that shrinking has left.
                let id = if search.call_faults.is_empty() { id } else { found.failure.id() };
                let reported = ReportedSchedule { id: Some(id), repeated, ..self.report_of_program(found, search)? };
                (format!("{}-{seed}.txt", search.schedule.name()), reported)
            }
        };
        if let Err(error) = reported.save(self.out, Path::new(&name)) {
            self.warn(format!("the script for seed {seed} was not saved: {error}"));
        }
        Ok(reported)
    }

    fn report_of_program(
        &self,
        mut found: Counterexample,
        search: &ProgramSearch,
    ) -> Result<ReportedSchedule, SystemError> {
        let seed = found.seed;
        if let Some(caveat) = search.caveat(&found) {
            self.warn(format!("seed {seed}: {caveat}"));
        }
        // Stacks take another run, and a wrong response or an exit is no sign of a hang.
        let may_hang = !found.failure.details.identity.line.is_empty() || found.failure.cause == FailureCause::Outage;
        if may_hang && found.failure.is_debuggable && search.schedule.cluster.has_packets {
            for thread in self.program_runner()?.hung_threads(&found.plan) {
                found.failure.text += &format!("\n  {}", thread.description);
            }
        }
        if !found.failure.calls.is_empty() {
            found.failure.text += &format!("\n  at any call, this failure has the ID {}", found.failure.symptom_id());
        }
        let script = found.plan.saved_script(&search.schedule.parameters).unwrap_or_else(|expanded| {
            self.warn(format!("the script for seed {seed} has the values of its parameters, and takes no --set"));
            expanded
        });
        Ok(ReportedSchedule { script, ..ReportedSchedule::of(found, None, None) })
    }

    fn shrink(&self, found: Counterexample) -> Result<(Counterexample, Option<FailureCount>), SearchError> {
        match (found.failure.cause, self.subject) {
            (FailureCause::InvalidScript, _) => Err(SearchError::Invalid(found.failure.text)),
            (FailureCause::Environment, _) => {
                let source = io::Error::other(found.failure.text);
                Err(SystemError { attempt: "run a schedule".to_owned(), source }.into())
            }
            (_, SearchSubject::Protocol(servers)) => {
                let shorter = found.shrunk_against_correct_servers(*servers, self.interruption, &|plan| {
                    (self.notify)(CampaignEvent::Attempt);
                    run_schedule(&plan.to_string(), *servers, self.interruption).failure
                });
                Ok((shorter, None))
            }
            (_, SearchSubject::Program(search)) => {
                self.check_startup(&found, &search.schedule)?;
                (self.notify)(CampaignEvent::Shrinking(&found));
                Ok(self.shrink_for_program(&found, search)?)
            }
        }
    }

    /// Returns an error if a program has failed at its start, and does so again. A crash is a bug at any time.
    fn check_startup(&self, found: &Counterexample, schedule: &ProgramSchedule) -> Result<(), SearchError> {
        if found.failure.cause == FailureCause::Crash {
            return Ok(());
        }
        // The exit of a program that uses TCP may be noticed only after the next command has begun.
        if schedule.ends_at_start(&found.plan) || found.failure.cause == FailureCause::Exit {
            let runner = self.program_runner()?;
            if let Some(failure) = schedule.startup_plans().iter().find_map(|plan| runner.run(plan, None)) {
                return Err(SearchError::Invalid(format!("the program failed to start: {}", failure.text)));
            }
        }
        Ok(())
    }

    /// A program in real time may fail only in some runs, so its failures are also counted.
    fn shrink_for_program(
        &self,
        found: &Counterexample,
        search: &ProgramSearch,
    ) -> Result<(Counterexample, Option<FailureCount>), SystemError> {
        let schedule = &search.schedule;
        let on_attempt = || (self.notify)(CampaignEvent::Attempt);
        if found.uses_wall_clock {
            if search.shrink_limit.is_some() {
                self.warn("--shrink-limit has no effect in real time; use --wall-limit".to_owned());
            }
            let (shorter, count) = found.repeated(schedule, &|plan| {
                on_attempt();
                // The attempts run in parallel, so each needs a runner of its own.
                let runner = match self.program_runner() {
                    Ok(runner) => runner,
                    Err(error) => {
                        log::debug!(target: SEARCH, "an attempt has not run, and does not count: {error}");
                        return None;
                    }
                };
                let failure = runner.run(plan, None);
                if failure.is_none() && self.is_over() { None } else { Some(failure) }
            });
            return Ok((shorter, Some(count)));
        }
        let has_episodes = found.plan.recovery.is_some();
        let default_limit = if has_episodes { Some(SHRINK_SECONDS) } else { None };
        let limit = search.shrink_limit.or(default_limit);
        let runner = self.program_runner()?;
        let (shorter, is_cut_short) = if search.call_faults.is_empty() {
            runner.shrink(found, schedule, limit, &on_attempt)
        } else {
            let (mut shorter, is_cut_short) = runner.shrink_intercepts(found, limit, &on_attempt);
            shorter.describe_intercepts();
            (Some(shorter), is_cut_short)
        };
        if is_cut_short {
            self.warn(format!("the script for seed {} is not fully shrunk; raise --shrink-limit", found.seed));
        }
        if shorter.is_none() && !self.is_over() {
            let seed = found.seed;
            let may_be_timeout = found.failure.cause == FailureCause::NodeFault;
            let other = if may_be_timeout { ", or the machine was too busy for --step-limit" } else { "" };
            self.warn(format!("seed {seed} failed once but not when rerun: the program is nondeterministic{other}"));
        }
        Ok((shorter.unwrap_or_else(|| found.completed(schedule)), None))
    }

    /// Repeats a failure of servers in memory with servers as processes, which must behave alike.
    fn confirm_on_processes(&self, found: &Counterexample, servers: ServersUnderTest) {
        let compare = || -> Result<bool, SystemError> {
            let (_directory, processes) = self.new_processes()?;
            Ok(is_same_on_processes(&found.plan.to_string(), servers, processes, self.interruption))
        };
        match on_own_thread(compare) {
            Ok(false) if !self.is_over() => self.warn(format!(
                "seed {}: the script behaves differently when the servers run as separate processes; this is a bug in \
                 splitbrain, please report it with the script",
                found.seed
            )),
            Ok(_) => {}
            Err(error) => self.warn(error.to_string()),
        }
    }
}

/// A thread that starts processes is bound to one CPU together with them, and the caller continues the search.
fn on_own_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join()).expect("panics are caught within it")
}
