//! Writes the command line that repeats a run. `master` prints it on standard error after a run that did not pass.
//!
//! A script from a pipe cannot be read again, so the command line has a placeholder for it.

use std::path::{Path, PathBuf};

use splitbrain_commands::{ComparedSystem, Script};
use splitbrain_core::base::{ShellCommand, Span, limits};
use splitbrain_os::platform::platform;

use splitbrain_record::SCRIPT;
use splitbrain_script::Assignment;

use crate::arguments::{CompareArguments, RunArguments, WallLimits, time_value};

/// Returns the command line that repeats this run.
pub fn repeat_line(arguments: &RunArguments) -> String {
    // The directory contains the record of this run, so the next one has to replace it.
    run_line(arguments, |command| match &arguments.out {
        Some(directory) => command.option("--out", directory).literal("--force"),
        None => command,
    })
}

/// Returns the command line that repeats this run with a complete record. The user replaces `DIR` by the name of a
/// directory.
pub fn record_line(arguments: &RunArguments) -> String {
    run_line(arguments, |command| command.literal("--out DIR"))
}

/// Returns the command line that repeats this run; `with_out` adds the options for its record. All fields are named here, so
/// that a new option cannot be forgotten.
fn run_line(arguments: &RunArguments, with_out: impl FnOnce(ShellCommand) -> ShellCommand) -> String {
    let RunArguments {
        script,
        seed,
        protocol,
        parameters,
        transcript,
        trace_hash,
        in_process,
        time,
        out: _,
        force: _,
        fail_fast,
        all_failures: _,
        strict,
        snapshots,
        accept,
        pcap: _,
        connections,
        for_test: _,
        packets: _,
        format,
        limits,
        warnings,
    } = arguments;
    let command = ShellCommand::new("master")
        .optional("--seed", seed.as_ref())
        .optional("--protocol", protocol.as_ref())
        .arguments(parameters.arguments())
        .flag("--transcript", *transcript)
        .flag("--trace-hash", *trace_hash)
        .flag("--in-process", *in_process)
        .optional("--time", time_value(*time))
        .flag("--fail-fast", *fail_fast)
        .flag("--strict", *strict)
        .flag("--deny-warnings", warnings.deny_warnings);
    let mut command = with_out(command);
    if let Some(directory) = snapshots {
        command = command.option("--snapshots", directory);
    }
    let command =
        command.flag("--accept", *accept).flag("--connections", *connections).optional("--format", format.as_ref());
    with_script(command, limits, script.as_deref())
}

/// Returns the command line that debugs this run, at its failure or else `at` a time. A script that was not named as a
/// file is taken from `record`.
pub fn debug_line(
    arguments: &RunArguments,
    script: &Script,
    record: Option<&Path>,
    at: Option<Span>,
) -> Option<String> {
    // `master debug` lacks this option, and would make another run.
    if arguments.protocol.is_some() {
        return None;
    }
    let file = arguments.script.as_deref().filter(|path| *path != Path::new("-") && path.is_file());
    let path = match file {
        Some(path) => path.to_owned(),
        None => record?.join(SCRIPT),
    };
    let mut command = ShellCommand::new("master debug")
        .path(&path)
        .optional("--at", at.as_ref())
        .optional("--seed", arguments.seed.as_ref());
    // A record has an expanded script as plain lines.
    if file.is_some() || !script.is_expanded {
        command = command.arguments(arguments.parameters.arguments()).optional("--format", arguments.format.as_ref());
    }
    // `master debug` has no limit for the whole run.
    let limits = WallLimits { step: arguments.limits.step, run: None };
    Some(command.arguments(limit_options(&limits)).to_string())
}

/// Returns the command line that runs the script of a comparison on one of its systems.
pub fn repeat_under_line(arguments: &CompareArguments, system: &ComparedSystem) -> String {
    let CompareArguments { script, protocols: _, seed, parameters, in_process, time, format: _, limits, warnings } =
        arguments;
    let option = if matches!(system, ComparedSystem::BuiltIn(_)) { "--protocol" } else { "--system" };
    let command = ShellCommand::new("master")
        .optional("--seed", seed.as_ref())
        .option(option, system.name())
        .arguments(Assignment::options(&parameters.set))
        .flag("--in-process", *in_process)
        .optional("--time", time_value(*time))
        .flag("--deny-warnings", warnings.deny_warnings);
    with_script(command, limits, script.as_deref())
}

/// Returns the arguments for limits that differ from the defaults.
pub fn limit_options(WallLimits { step, run }: &WallLimits) -> impl Iterator<Item = String> {
    let mut options = Vec::new();
    if *step != limits::STEP_WALL_SECONDS {
        options.extend(["--step-limit".to_owned(), step.to_string()]);
    }
    if let Some(seconds) = run {
        options.extend(["--wall-limit".to_owned(), seconds.to_string()]);
    }
    options.into_iter()
}

/// Completes a command line with the limits and the script.
fn with_script(command: ShellCommand, limits: &WallLimits, script: Option<&Path>) -> String {
    let command = command.arguments(limit_options(limits));
    let command = match (script.filter(|path| *path != Path::new("-")), standard_input_path()) {
        (Some(path), _) => command.script(path),
        (None, Some(path)) => command.input(path),
        (None, None) => command.literal("< SCRIPT (to rerun, first save the piped script as the file SCRIPT)"),
    };
    command.to_string()
}

/// Returns whether the script is in a file, so that the run can be repeated.
pub fn can_be_read_again(script: Option<&Path>) -> bool {
    match script.filter(|path| *path != Path::new("-")) {
        Some(path) => path.is_file(),
        None => standard_input_path().is_some(),
    }
}

/// Returns the path of the file that is standard input, if it is one, relative to the working directory.
pub fn standard_input_path() -> Option<PathBuf> {
    let path = platform().path_of_stdin().filter(|path| path.is_file())?;
    let here = std::env::current_dir().ok()?;
    Some(path.strip_prefix(here).map(Path::to_path_buf).unwrap_or(path))
}
