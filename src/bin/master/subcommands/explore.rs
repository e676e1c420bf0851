//! `master explore`: searches for schedules of faults under which servers break a promise, and saves the shortest
//! script that shows it.

mod merge;
pub mod scope;

use std::collections::BTreeSet;

use splitbrain_commands::Script;
use splitbrain_core::base::{Shard, ShellCommand, ToolError, Verdict, limits};
use splitbrain_explore::{
    FaultKinds, Liveness, ProgramSchedule, ProgramSearch, SearchError, SearchSetupError, SearchSubject, SearchedPart,
    SeedRange,
};
use splitbrain_protocols::Protocol;

use crate::arguments::{ExploreArguments, ExploreCommand, ParameterOptions, time_value};
use crate::shared::findings::check_out;
use crate::shared::output::tell;
use crate::shared::search::{SearchRun, read_script};
use crate::shared::spawning::run_statement;
use crate::subcommands::explore::merge::merge_results;

/// Searches for schedules that fail, shrinks and saves them; or merges the results of several machines.
pub fn explore(arguments: &ExploreArguments) -> Result<Verdict, ToolError> {
    if let Some(ExploreCommand::Merge(arguments)) = &arguments.command {
        return merge_results(arguments);
    }
    check_out(&arguments.out)?;
    if arguments.calls.is_some() && arguments.seeds.first == 0 {
        return Err(ToolError::usage("the schedules of --calls are numbered from 1, so --seeds cannot begin with 0"));
    }
    let mut accepted_ids = BTreeSet::new();
    if let Some(repeated) = arguments.accept.iter().find(|failure| !accepted_ids.insert(&failure.id)) {
        return Err(ToolError::usage(format!("--accept names {} twice; give each failure one reason", repeated.id)));
    }
    let run = SearchRun {
        out: &arguments.out,
        jobs: arguments.jobs(),
        output: arguments.output,
        warnings: arguments.warnings,
        wall_limit: arguments.wall_limit,
        shrink_limit: arguments.shrink_limit,
        step_limit: arguments.step_limit,
        time: arguments.time,
    };
    let script = arguments.script().map(|path| read_script(path, &parameters_of(arguments))).transpose()?;
    let subject = subject_of(arguments, script.as_ref()).map_err(SearchError::from)?;
    warn_of_useless(arguments, &subject);
    run.search(&subject, searched_part(arguments, &subject, script.as_ref()))
}

/// Warns of options without an effect, and of a script that judges nothing.
fn warn_of_useless(arguments: &ExploreArguments, subject: &SearchSubject) {
    let options_of_run = [
        ("--servers", arguments.servers.is_some()),
        ("--workload", arguments.workload.is_some()),
        ("--gateway", arguments.gateway.is_some()),
    ];
    for (option, _) in options_of_run.iter().filter(|(_, is_given)| *is_given && arguments.script().is_some()) {
        tell(format_args!("warning: {option} has no effect with a script, which starts and tests the servers"));
    }
    match subject {
        SearchSubject::Protocol(_) if arguments.faults_value().is_some() => {
            tell("notice: --faults has an effect only with --run or a script");
        }
        SearchSubject::Program(search) if !search.schedule.has_check() && search.schedule.has_health_check() => {
            tell(
                "warning: only health checks follow the faults; to find lost or wrong data, add `expect` or `exec` after them",
            );
        }
        SearchSubject::Program(search) if !search.schedule.has_check() => {
            let remedy = if search.schedule.has_periods() {
                "add `expect` or `exec` after the fault period (a search compares no snapshots)"
            } else {
                "put `nemesis for 10s` or a `workload` before the checks, or else the faults follow the last line"
            };
            tell(format_args!(
                "warning: the script checks nothing after the faults, so only unexpected exits and failed assertions \
                 can be found; {remedy}"
            ));
        }
        SearchSubject::Protocol(_) | SearchSubject::Program(_) | SearchSubject::CrashPoints(_) => {}
    }
}

fn parameters_of(arguments: &ExploreArguments) -> ParameterOptions {
    ParameterOptions { set: arguments.set.clone(), system: arguments.system.clone() }
}

fn subject_of(arguments: &ExploreArguments, script: Option<&Script>) -> Result<SearchSubject, SearchSetupError> {
    let kinds = FaultKinds::chosen(&arguments.faults);
    let liveness = Liveness {
        limit: arguments.recovery_limit,
        of_majority: arguments.majority_serves,
        restarts_after_full_disk: arguments.restart_after_full_disk,
    };
    let subject = |schedule| {
        let mut search = ProgramSearch::new(schedule, liveness)?;
        search.accepted.clone_from(&arguments.accept);
        if let Some(faults) = &arguments.calls {
            search = search.sweeping_calls(faults)?;
        }
        Ok(SearchSubject::Program(Box::new(search)))
    };
    if let Some(script) = script {
        let schedule = ProgramSchedule::of_script(script, kinds)?;
        return match arguments.protocol.as_deref().and_then(Protocol::named) {
            Some(protocol) => subject(schedule.under(protocol)?),
            None => subject(schedule),
        };
    }
    let Some(run) = &arguments.run else { return Ok(SearchSubject::Protocol(arguments.built_in_servers())) };
    let mut line = run_statement(run);
    if let Some(gateway) = &arguments.gateway {
        line += &format!(" gateway={gateway}");
    }
    let (servers, workload) = arguments.servers_and_workload();
    ProgramSchedule::of_program(&line, servers as u32, workload, kinds).and_then(subject)
}

fn searched_part(arguments: &ExploreArguments, subject: &SearchSubject, script: Option<&Script>) -> SearchedPart {
    SearchedPart {
        search: search_line(arguments, subject),
        time: time_value(arguments.time).map(str::to_owned),
        script_digest: script.map(SearchedPart::digest_of),
        seeds: SeedRange { shard: arguments.shard.unwrap_or(Shard::WHOLE), ..arguments.seeds },
        findings: arguments.findings.get(),
    }
}

/// Returns the command line that repeats the search on one machine.
fn search_line(arguments: &ExploreArguments, subject: &SearchSubject) -> String {
    let ExploreArguments { gateway, seeds, findings, .. } = arguments;
    let (servers, workload) = arguments.servers_and_workload();
    let explore = ShellCommand::new("master explore");
    let explore = match (subject, arguments.script(), &arguments.run) {
        (SearchSubject::Protocol(servers), ..) => match servers.bug {
            Some(bug) => explore.option("--plant", bug.name),
            None => explore.option("--protocol", servers.protocol.name),
        },
        (_, Some(script), _) => explore
            .option("--script", script)
            .arguments(parameters_of(arguments).arguments())
            .optional("--protocol", arguments.protocol.as_ref()),
        (_, None, run) => explore
            .optional("--run", run.as_ref())
            .optional("--gateway", gateway.as_ref())
            .option("--servers", servers.to_string())
            .option("--workload", workload),
    };
    let step_limit = Some(arguments.step_limit).filter(|limit| *limit != limits::STEP_WALL_SECONDS);
    let calls = arguments.calls.as_ref().map(|faults| Vec::from_iter(faults.iter().map(|fault| fault.word)).join(","));
    let accepted = arguments.accept.iter().flat_map(|it| ["--accept".to_owned(), format!("{}={}", it.id, it.reason)]);
    explore
        .flag("--calls", calls.is_some())
        .arguments(calls.filter(|words| !words.is_empty()))
        .arguments(accepted)
        .optional("--faults", arguments.faults_value())
        .optional("--recovery-limit", arguments.recovery_limit.map(|it| it.to_string()))
        .flag("--majority-serves", arguments.majority_serves)
        .flag("--restart-after-full-disk", arguments.restart_after_full_disk)
        .optional("--shrink-limit", arguments.shrink_limit.map(|it| it.to_string()))
        .optional("--time", time_value(arguments.time))
        .optional("--step-limit", step_limit.map(|it| it.to_string()))
        .option("--seeds", format!("{}..{}", seeds.first, seeds.last))
        .optional("--findings", Some(findings).filter(|findings| findings.get() > 1))
        .to_string()
}
