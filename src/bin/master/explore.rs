//! `master explore`: searches for schedules of faults under which servers break a promise, and saves the shortest
//! script that shows it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use splitbrain_container::Orphans;
use splitbrain_core::base::{Shard, ShellCommand, SystemError, Verdict, limits};
use splitbrain_explore::{
    Coverage, FailingSchedule, FailureCount, FinishedSchedule, Flaw, KIND_NODE_FAULT, ProgramFaults, ProgramRunner,
    ProgramSchedule, ProgramUnderTest, ReportedSchedule, ScheduleOutcome, ScheduleRunner, Search, SearchReport,
    SearchedPart, SeedRange, ServersUnderTest, Tally, draw_schedule, is_same_on_processes, run_schedule, search,
};
use splitbrain_host::temporary::TemporaryDirectory;
use splitbrain_process::listen_for_signals;
use splitbrain_process::{Processes, WallLimit};
use splitbrain_protocols::{Protocol, raft};
use splitbrain_script::Source;
use splitbrain_sim::cluster::Interruption;
use splitbrain_sim::experiment::{Script, check, parse_checked};

use crate::arguments::{ExploreArguments, ExploreCommand, WallLimits, value_of_faults};
use crate::common::{Extent, Failure, announce, processes, read_source, remove_at_exit, run_statement, tell};
use crate::findings::{check_out, file_name, print_report, save_found, summary_of, verdict_of};
use crate::merge::merge_results;
use crate::search_progress::SearchProgress;

/// The servers that are explored.
enum Explored<'a> {
    /// A built-in protocol, in memory. `folder` is for the processes that repeat a finding.
    Protocol { servers: ServersUnderTest, folder: &'a Path },
    /// A program of the user's, as processes that keep their files in `folder`.
    Program { schedule: ProgramSchedule, folder: &'a Path },
}

/// Searches for schedules that fail, shortens and saves them; or merges the results of several machines.
pub fn explore(arguments: &ExploreArguments) -> Result<Verdict, Failure> {
    if let Some(ExploreCommand::Merge(arguments)) = &arguments.command {
        return merge_results(arguments);
    }
    check_out(&arguments.out)?;
    let has_program = arguments.run.is_some() || arguments.script.is_some();
    let orphans = has_program.then(Orphans::adopt).transpose()?;
    let interruption = listen_for_signals()?;
    // Schedules in memory never wait, and would pay for the notices in each command.
    if has_program {
        announce(interruption.waits())?;
    }
    let _limit = arguments.wall_limit.map(|seconds| WallLimit::start(seconds, &interruption)).transpose()?;
    let folder =
        TemporaryDirectory::new().map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
    let removal = remove_at_exit(folder.path(), &interruption);
    let source = arguments.script.as_deref().map(|path| read_source(Some(path), None, Extent::Whole)).transpose()?;
    let source = source.map(|(source, _)| source);
    let script =
        source.as_ref().map(|source| parse_checked(source, |statements| check(statements, None))).transpose()?;
    let explored = match program_schedule(arguments, source.as_ref())? {
        Some(schedule) => Explored::Program { schedule, folder: folder.path() },
        None => {
            let named = arguments.protocol.as_deref().and_then(Protocol::named).unwrap_or(&raft::PROTOCOL);
            let bug = arguments.bug();
            Explored::Protocol { servers: bug.map_or(named.into(), ServersUnderTest::from), folder: folder.path() }
        }
    };
    warn_of_useless(arguments, &explored);
    let report = explored.search(arguments, script.as_ref(), &interruption);
    drop((removal, orphans));
    let (report, supports_power_loss) = report?;
    print_report(&report, arguments.format)?;
    if let (Explored::Program { schedule, .. }, Verdict::Passed) = (&explored, report.verdict()) {
        let omitted = schedule.omitted_faults();
        name_omitted_faults(arguments, ProgramFaults { power: omitted.power && supports_power_loss, ..omitted });
    }
    if report.schedules == 0 && interruption.early_end().is_some() && !interruption.happened() {
        tell("warning: no schedule finished within --wall-limit, so there is no result; raise the limit");
    } else if interruption.early_end().is_some() && arguments.shard.is_none() && report.schedules < report.seeds() {
        let (next, last) = (report.first + report.schedules, report.last);
        tell(format_args!("notice: the search stopped early; continue it with `--seeds {next}..{last}`"));
    }
    Ok(match verdict_of(&report, arguments.warnings) {
        Verdict::Passed | Verdict::Undecided if interruption.happened() => Verdict::Interrupted,
        verdict => verdict,
    })
}

/// Names the kinds of faults that a search without findings says nothing about.
fn name_omitted_faults(arguments: &ExploreArguments, omitted: ProgramFaults) {
    let kinds = [
        ("network faults", omitted.network),
        ("kills and pauses", omitted.processes),
        ("connection resets", omitted.resets),
        ("power loss and slow disks", omitted.power),
    ];
    let kinds: Vec<_> = kinds.into_iter().filter_map(|(name, is_omitted)| is_omitted.then_some(name)).collect();
    if kinds.is_empty() {
        return;
    }
    let tried = arguments.program_faults();
    let (resets, power) = (tried.resets || omitted.resets, tried.power || omitted.power);
    let value =
        value_of_faults(ProgramFaults { network: true, processes: true, resets, power, threads: tried.threads });
    tell(format_args!("notice: faults not tried: {}; to include them, use `--faults {value}`", kinds.join(", ")));
}

/// Warns of options without an effect, and of a script that judges nothing.
fn warn_of_useless(arguments: &ExploreArguments, explored: &Explored<'_>) {
    if arguments.guided {
        tell("notice: --guided has no effect and can be omitted");
    }
    let options_of_run = [
        ("--servers", arguments.servers.is_some()),
        ("--workload", arguments.workload.is_some()),
        ("--gateway", arguments.gateway.is_some()),
    ];
    for (option, _) in options_of_run.iter().filter(|(_, is_given)| *is_given && arguments.script.is_some()) {
        tell(format_args!("warning: {option} has no effect with --script: the script starts and tests the servers"));
    }
    match explored {
        Explored::Protocol { .. } if arguments.faults_value().is_some() => {
            tell("notice: --faults has an effect only with --run or --script");
        }
        Explored::Program { schedule, .. } if !schedule.has_check() => {
            let remedy = if schedule.has_periods() {
                "add `expect` or `exec` after the fault period (a search compares no snapshots)"
            } else {
                "put `nemesis for 10s` or a `workload` before the checks, or else the faults follow the last line"
            };
            tell(format_args!(
                "warning: the script checks nothing after the faults, so only unexpected exits and failed assertions \
                 can be found; {remedy}"
            ));
        }
        Explored::Protocol { .. } | Explored::Program { .. } => {}
    }
}

/// Returns the schedules for a program or a script of the user's, if the command line names one.
fn program_schedule(arguments: &ExploreArguments, source: Option<&Source>) -> Result<Option<ProgramSchedule>, Failure> {
    let schedule = all_schedules(arguments, source)?.map(|schedule| schedule.with_faults(arguments.program_faults()));
    schedule.transpose().map_err(|error| Failure::Mistake(format!("error: {error}")))
}

fn all_schedules(arguments: &ExploreArguments, source: Option<&Source>) -> Result<Option<ProgramSchedule>, Failure> {
    if let Some(source) = source {
        return ProgramSchedule::of_script(source)
            .map(Some)
            .map_err(|mistake| Failure::Mistake(format!("error: {mistake}")));
    }
    let Some(run) = &arguments.run else { return Ok(None) };
    let gateway = arguments.gateway.as_ref().map(|name| format!(" gateway={name}"));
    let command = run_statement(run) + gateway.as_deref().unwrap_or_default();
    let (servers, workload) = arguments.servers_and_workload();
    let has_gateway = gateway.is_some();
    let program = ProgramUnderTest { command: &command, servers, workload, has_gateway };
    Ok(Some(ProgramSchedule::of_program(program)))
}

/// Returns the command line that repeats the search on one machine.
fn search_line(arguments: &ExploreArguments, explored: &Explored<'_>) -> String {
    let ExploreArguments { gateway, seeds, findings, .. } = arguments;
    let (servers, workload) = arguments.servers_and_workload();
    let explore = ShellCommand::new("master explore");
    let explore = match (explored, &arguments.script, &arguments.run) {
        (Explored::Protocol { servers, .. }, ..) => match servers.bug {
            Some(bug) => explore.option("--plant", bug.name),
            None => explore.option("--protocol", servers.protocol.name),
        },
        (_, Some(script), _) => explore.option("--script", script),
        (_, None, run) => explore
            .optional("--run", run.as_ref())
            .optional("--gateway", gateway.as_ref())
            .option("--servers", servers.to_string())
            .option("--workload", workload),
    };
    explore
        .optional("--faults", arguments.faults_value())
        .optional(
            "--step-limit",
            Some(arguments.step_limit).filter(|it| *it != limits::STEP_WALL_SECONDS).map(|it| it.to_string()),
        )
        .option("--seeds", format!("{}..{}", seeds.first, seeds.last))
        .optional("--findings", Some(findings).filter(|findings| findings.get() > 1))
        .to_string()
}

/// What the schedules of a search have reached so far.
#[derive(Default)]
struct Reached {
    coverage: Coverage,
    tally: Tally,
    supports_power_loss: bool,
}

impl Explored<'_> {
    /// Runs schedules, and saves the script of each one that fails as soon as it is shortened. Also returns whether the
    /// servers of a program can lose power.
    fn search(
        &self,
        arguments: &ExploreArguments,
        script: Option<&Script>,
        interruption: &Interruption,
    ) -> Result<(SearchReport, bool), Failure> {
        let shard = arguments.shard.unwrap_or(Shard::WHOLE);
        let seeds = SeedRange { shard, ..arguments.seeds };
        let findings = arguments.findings.get();
        let progress = SearchProgress::begin(seeds.count(), arguments.wall_limit);
        let reached = Mutex::new(Reached::default());
        let jobs = arguments.jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, |jobs| jobs.get());
        let workers = AtomicUsize::new(0);
        let (found, schedules) = search(&Search {
            seeds,
            jobs,
            findings,
            runner: &|| {
                let worker = Some(workers.fetch_add(1, Ordering::Relaxed)).filter(|_| jobs > 1);
                self.runner(arguments, worker, interruption)
            },
            tried: &|FinishedSchedule { seed, outcome }: &FinishedSchedule| {
                let Reached { coverage, tally, supports_power_loss } =
                    &mut *reached.lock().expect("no thread panics with it");
                coverage.add(*seed, &outcome.states);
                tally.add(&outcome.tally);
                *supports_power_loss |= outcome.supports_power_loss;
                progress.note_tried(outcome.failure.is_some(), coverage.states());
            },
            keep: &|found| self.keep(found, arguments, &progress, interruption),
            is_over: &|| interruption.early_end().is_some(),
        });
        drop(progress);
        let found = found.into_iter().collect::<Result<_, _>>()?;
        let part = SearchedPart {
            release: SearchedPart::release(),
            search: search_line(arguments, self),
            script_digest: script.map(SearchedPart::digest_of),
            seeds,
            findings,
        };
        let Reached { coverage, tally, supports_power_loss } = reached.into_inner().expect("no thread panics with it");
        Ok((SearchReport::new(part, schedules, found, coverage).with_tally(tally), supports_power_loss))
    }

    /// Returns a function that executes schedules, for one of several workers or for the only one.
    fn runner<'e>(
        &'e self,
        arguments: &ExploreArguments,
        worker: Option<usize>,
        interruption: &'e Interruption,
    ) -> ScheduleRunner<'e> {
        let (schedule, folder) = match self {
            Self::Protocol { servers, .. } => {
                return Box::new(|seed| draw_schedule(seed, *servers, interruption, &|_| None));
            }
            Self::Program { schedule, folder } => (schedule, folder),
        };
        let prepare = |new: Processes| worker.into_iter().fold(new.with_idle_nodes(), Processes::for_worker);
        match program_runner(folder, arguments, interruption, &prepare) {
            Ok(mut runner) => Box::new(move |seed| {
                let (runner, _nodes) = &mut runner;
                runner.draw(schedule, seed)
            }),
            Err(error) => {
                let outcome = ScheduleOutcome::from(error);
                Box::new(move |_| outcome.clone())
            }
        }
    }

    /// Shortens a schedule that has failed, and saves its script.
    fn keep(
        &self,
        found: FailingSchedule,
        arguments: &ExploreArguments,
        progress: &SearchProgress,
        interruption: &Interruption,
    ) -> Result<ReportedSchedule, Failure> {
        if let Some(failure) = search_failure(&found.flaw) {
            return Err(failure);
        }
        let seed = found.seed;
        let (found, repeated) = match self {
            Self::Protocol { servers, .. } => {
                let run = |script: &str| {
                    progress.note_attempt();
                    run_schedule(script, *servers, interruption).failure
                };
                (found.shrunk_against_correct_servers(*servers, interruption, &run), None)
            }
            Self::Program { schedule, folder } => {
                let runner = || program_runner(folder, arguments, interruption, &|new| new);
                check_start(schedule, &found, &mut runner()?.0)?;
                // Each shorter script starts the processes again, so shrinking may take minutes.
                tell(format_args!("found: seed {seed}: {}; shrinking", summary_of(&found.flaw.text)));
                shorten_for_program(found, (schedule, &runner), progress, interruption)?
            }
        };
        if interruption.early_end().is_some() {
            tell(format_args!(
                "warning: the search stopped before the script for seed {seed} was fully shrunk; rerun with `--seeds \
                 {seed}` to shrink it"
            ));
        }
        if let Err(error) = self.confirm(&found, interruption) {
            tell(format_args!("warning: {error}"));
        }
        let found = ReportedSchedule::new(found, repeated);
        let saved = match self.save(&arguments.out, &found) {
            Err(Failure::Environment(error)) => {
                tell(format_args!("warning: the script for seed {seed} was not saved: {error}"));
                None
            }
            saved => Some(saved?),
        };
        Ok(ReportedSchedule { saved, ..found })
    }

    /// Repeats a finding of servers in memory with servers as processes, which must behave alike.
    fn confirm(&self, found: &FailingSchedule, interruption: &Interruption) -> Result<(), SystemError> {
        let Self::Protocol { servers, folder } = self else { return Ok(()) };
        let nodes = folder_in(folder)?;
        let is_same = || {
            let processes = processes(nodes.path().join("nodes"), &WallLimits::default(), interruption);
            is_same_on_processes(&found.script, *servers, processes, interruption)
        };
        // A thread that starts processes is bound to one processor together with them. A separate thread starts these,
        // because this one continues the search.
        let is_same = std::thread::scope(|scope| scope.spawn(is_same).join()).expect("panics are caught within it");
        if !is_same && interruption.early_end().is_none() {
            let seed = found.seed;
            tell(format_args!(
                "warning: seed {seed}: the script behaves differently when the servers run as separate processes; \
                 this is a bug in splitbrain, please report it with the script"
            ));
        }
        Ok(())
    }

    /// Saves a script that fails, and returns its path.
    fn save(&self, folder: &Path, found: &ReportedSchedule) -> Result<PathBuf, Failure> {
        let name = match self {
            Self::Protocol { servers, .. } => file_name(*servers, found, found.seed),
            Self::Program { schedule, .. } => format!("{}-{}.txt", schedule.name(), found.seed),
        };
        save_found(folder, Path::new(&name), found)
    }
}

/// A runner, and the folder of its nodes. The fields of a tuple are dropped in order, so the nodes end before their
/// folder is removed.
type RunnerInFolder = (ProgramRunner, TemporaryDirectory);

/// Creates a runner of a program. `prepare` may change how processes are started.
fn program_runner(
    outer: &Path,
    arguments: &ExploreArguments,
    interruption: &Interruption,
    prepare: &dyn Fn(Processes) -> Processes,
) -> Result<RunnerInFolder, SystemError> {
    let nodes = folder_in(outer)?;
    let wall = WallLimits { step: arguments.step_limit, run: None };
    let processes = prepare(processes(nodes.path().join("nodes"), &wall, interruption).with_time(arguments.time));
    Ok((ProgramRunner::new(processes, interruption), nodes))
}

/// Returns a mistake if a program of the user's fails when it is started, and does so again.
fn check_start(schedule: &ProgramSchedule, found: &FailingSchedule, runner: &mut ProgramRunner) -> Result<(), Failure> {
    // The end of a program that talks TCP may be noticed only after the next command has begun.
    if !schedule.ends_at_start(&found.script) && !found.flaw.is_end_of_program() {
        return Ok(());
    }
    // If several servers fail, any of them may be reported first. A single server gives the same message every time.
    for tried in schedule.with_one_server().iter().chain([schedule]) {
        if let Some(flaw) = runner.run(&tried.start_script()) {
            return Err(Failure::Mistake(format!("error: the program failed to start: {}", flaw.text)));
        }
    }
    Ok(())
}

/// Shortens the schedule of a program. One that runs by the wall clock may fail only in some runs, so its failures are
/// counted.
fn shorten_for_program(
    found: FailingSchedule,
    (schedule, new_runner): (&ProgramSchedule, &(dyn Fn() -> Result<RunnerInFolder, SystemError> + Sync)),
    progress: &SearchProgress,
    interruption: &Interruption,
) -> Result<(FailingSchedule, Option<FailureCount>), SystemError> {
    if found.uses_wall_clock {
        let (found, count) = found.repeated(schedule, &|script| {
            progress.note_attempt();
            // The attempts run in parallel, so each needs a runner of its own.
            let flaw = new_runner().ok()?.0.run(script);
            Some(flaw).filter(|flaw| flaw.is_some() || interruption.early_end().is_none())
        });
        return Ok((found, Some(count)));
    }
    let shorter = new_runner()?.0.shrink(&found, schedule, &|| progress.note_attempt());
    if shorter.is_none() && interruption.early_end().is_none() {
        let seed = found.seed;
        let other_cause =
            if found.flaw.kind == KIND_NODE_FAULT { ", or the machine was too busy for --step-limit" } else { "" };
        tell(format_args!(
            "warning: seed {seed} failed once but not when rerun: the program is nondeterministic{other_cause}"
        ));
    }
    Ok((shorter.unwrap_or_else(|| found.completed(schedule)), None))
}

/// Returns the failure that ends the search if a flaw is not a finding, but a mistake on the command line or a failure
/// of this machine.
fn search_failure(Flaw { kind, text }: &Flaw) -> Option<Failure> {
    if kind == Verdict::Mistake.name() {
        let prefix = if text.starts_with("error: ") { "" } else { "error: " };
        return Some(Failure::Mistake(format!("{prefix}{text}")));
    }
    let failed = || SystemError { attempt: "run a schedule".to_owned(), source: io::Error::other(text.clone()) };
    (kind == Verdict::Environment.name()).then(|| failed().into())
}

/// Creates a folder for the nodes of one thread.
fn folder_in(outer: &Path) -> Result<TemporaryDirectory, SystemError> {
    TemporaryDirectory::new_in(outer).map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))
}
