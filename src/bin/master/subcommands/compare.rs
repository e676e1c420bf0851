//! `master compare`: runs one script under several protocols, and prints their metrics side by side.

use splitbrain_commands::{
    ComparedSystem, Comparison, ProtocolResult, RunOptions, Script, Statistics, check, check_comparable, parse_checked,
    protocols_to_compare, run_script,
};
use splitbrain_container::Orphans;
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::trace::{Memory, Sink};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::Protocol;
use splitbrain_script::{DiagnosticReport, Source};

use crate::arguments::{CompareArguments, ReportFormat};
use crate::shared::input::{Extent, read_source};
use crate::shared::notes::note_first_values;
use crate::shared::output::{print, tell};
use crate::shared::repeat::repeat_under_line;
use crate::shared::scratch::scratch_directory;
use crate::shared::spawning::{processes, spawner};
use crate::shared::verdicts::final_verdict;
use crate::shared::waiting::listen;

/// Compares protocols. Before the first run it checks that the script can run under each of them.
pub fn compare(arguments: &CompareArguments) -> Result<Verdict, ToolError> {
    let names = &arguments.protocols;
    for (index, name) in names.iter().enumerate() {
        if names[..index].contains(name) {
            return Err(ToolError::usage(format!("`{name}` appears twice in --protocols; list each protocol once")));
        }
    }
    let (mut source, _) = read_source(
        arguments.script.as_deref(),
        None,
        Extent::UpToExit,
        &arguments.parameters.for_built_in(arguments.in_process || !names.is_empty()),
    )?;
    let own = own_run(arguments, &source)?;
    source.system = None;
    let script = parse_checked(&source, |statements| check_comparable(statements).into_iter().collect())?;
    let protocols = match names.as_slice() {
        [] => protocols_to_compare(&script.statements),
        names => names.iter().filter_map(|name| Protocol::named(name)).collect(),
    };
    refuse_impossible(&source, &script, &protocols)?;
    note_first_values(&source);
    let built_in = protocols.iter().map(|protocol| (ComparedSystem::BuiltIn(protocol), &script));
    let runs = built_in.chain(own.iter().map(|(system, script)| (system.clone(), script)));
    let comparison = run_each(arguments, runs)?;
    let verdict = comparison.verdict();
    if verdict != Verdict::Interrupted {
        print(match arguments.format {
            ReportFormat::Human => comparison.table(),
            ReportFormat::Json => format!("{}\n", comparison.object()),
        })?;
    }
    Ok(verdict)
}

/// Returns the system of `--system` with the script for it, if that option is given.
fn own_run(arguments: &CompareArguments, source: &Source) -> Result<Option<(ComparedSystem, Script)>, ToolError> {
    let Some(path) = &source.system else { return Ok(None) };
    if arguments.in_process {
        return Err(ToolError::usage("--system starts separate processes, so it cannot be used with --in-process"));
    }
    let script = parse_checked(source, |statements| check(statements, None))?;
    Ok(Some((ComparedSystem::File(path.display().to_string()), script)))
}

/// Refuses a script that cannot run under one of these protocols, and names those under which it can.
fn refuse_impossible(source: &Source, script: &Script, protocols: &[&'static Protocol]) -> Result<(), ToolError> {
    let mut possible = Vec::new();
    let mut texts = Vec::new();
    for protocol in protocols {
        let errors = check(&script.statements, Some(protocol));
        if errors.is_empty() {
            possible.push(protocol.name);
        } else {
            texts.push(format!("under {}:\n{}", protocol.name, DiagnosticReport::gather(source, errors)));
        }
    }
    if texts.is_empty() {
        return Ok(());
    }
    if !possible.is_empty() {
        let possible = possible.join(",");
        texts.push(format!("help: this script can be run with `--protocols {possible}`"));
    }
    Err(ToolError::Invalid(texts.join("\n")))
}

/// Runs the script on one system after the other, until a signal interrupts it.
fn run_each<'s>(
    arguments: &CompareArguments,
    runs: impl Iterator<Item = (ComparedSystem, &'s Script)>,
) -> Result<Comparison, SystemError> {
    let _orphans = if arguments.in_process { None } else { Some(Orphans::adopt()?) };
    // The signal handlers come before the first temporary directory, so that a signal does not leave one behind.
    let interruption = listen()?;
    let mut comparison = Comparison::default();
    for (system, script) in runs {
        let result = run_once(arguments, script, system, &interruption)?;
        comparison.results.push(result);
        if interruption.happened() {
            break;
        }
    }
    Ok(comparison)
}

/// Runs the script once, and prints what it reports together with the name of the protocol.
fn run_once(
    arguments: &CompareArguments,
    script: &Script,
    system: ComparedSystem,
    interruption: &Interruption,
) -> Result<ProtocolResult, SystemError> {
    let (nodes, _removal) = scratch_directory(interruption)?;
    let nodes = nodes.path().join("nodes");
    let statistics = Statistics::default();
    let stderr = Memory::default();
    let spawner =
        spawner(arguments.in_process, || processes(nodes, &arguments.limits, interruption).with_time(arguments.time));
    let options = RunOptions {
        seed: arguments.seed,
        protocol: if let ComparedSystem::BuiltIn(protocol) = system { Some(protocol) } else { None },
        err: Sink::new("memory", stderr.clone()),
        ..RunOptions::silent(spawner, interruption)
    };
    let limit = arguments.limits.limit(interruption)?;
    let outcome = run_script(script, options, vec![Box::new(statistics.clone())]);
    drop(limit);
    let stderr = stderr.text();
    // Warnings and failures were collected in memory, so that they follow the name of the protocol.
    if !stderr.is_empty() {
        tell(format_args!("under {}:\n{}", system.name(), stderr.trim_end()));
    }
    let verdict = final_verdict(outcome.findings(), outcome.stop, arguments.warnings.policy());
    if !matches!(verdict, Verdict::Passed | Verdict::Interrupted) {
        tell(format_args!("repeat: {}", repeat_under_line(arguments, &system)));
    }
    Ok(ProtocolResult { system, verdict, gaps: outcome.gaps, figures: statistics.figures() })
}
