//! Writes the command line that repeats a run. `master` prints it on standard error after a run that did not pass.
//!
//! A script from a pipe cannot be read again, so the command line has a placeholder for it.

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

use splitbrain::base::{limits, shell_word};
use splitbrain::cluster::TimeMode;
use splitbrain::protocol::Protocol;

use crate::arguments::{CompareArguments, RunArguments, TIME_MODES, WallLimits};

/// Returns the command line that repeats this run.
pub fn repeat_line(arguments: &RunArguments) -> String {
    // The folder contains the record of this run, so the next one has to replace it.
    let out = arguments.out.as_ref().map(|folder| format!("--out {} --force", shell_word(folder)));
    run_line(arguments, out)
}

/// Returns the command line that repeats this run with a complete record. The user replaces `DIR` by the name of a
/// folder.
pub fn record_line(arguments: &RunArguments) -> String {
    run_line(arguments, Some("--out DIR".to_owned()))
}

/// Returns the command line that repeats this run; `out` are the options for its record. All fields are named here, so
/// that a new option cannot be forgotten.
fn run_line(arguments: &RunArguments, out: Option<String>) -> String {
    let RunArguments {
        script,
        seed,
        protocol,
        transcript,
        trace_hash,
        in_process,
        time,
        out: _,
        force: _,
        fail_fast,
        strict,
        snapshots,
        accept,
        pcap: _,
        connections,
        parent: _,
        printed: _,
        outcome: _,
        sent: _,
        record: _,
        packets: _,
        format,
        limits,
    } = arguments;
    let time_name = TIME_MODES.iter().find(|(_, mode)| mode == time && *mode != TimeMode::Auto).map(|(name, _)| name);
    let options = [
        value("--seed", seed.as_ref()),
        value("--protocol", protocol.as_ref()),
        switch("--transcript", *transcript),
        switch("--trace-hash", *trace_hash),
        switch("--in-process", *in_process),
        value("--time", time_name),
        switch("--fail-fast", *fail_fast),
        switch("--strict", *strict),
        out,
        snapshots.as_ref().map(|folder| format!("--snapshots {}", shell_word(folder))),
        switch("--accept", *accept),
        switch("--connections", *connections),
        value("--format", format.as_ref()),
    ];
    command_line(options, limits, script.as_deref())
}

/// Returns the command line that runs the script of a comparison under one protocol.
pub fn repeat_under_line(arguments: &CompareArguments, protocol: &Protocol) -> String {
    let CompareArguments { script, protocols: _, seed, in_process, format: _, limits } = arguments;
    let options = [
        value("--seed", seed.as_ref()),
        value("--protocol", Some(&protocol.name)),
        switch("--in-process", *in_process),
    ];
    command_line(options, limits, script.as_deref())
}

fn value(option: &str, value: Option<&impl Display>) -> Option<String> {
    value.map(|value| format!("{option} {value}"))
}

fn switch(option: &str, is_given: bool) -> Option<String> {
    is_given.then(|| option.to_owned())
}

fn command_line<const N: usize>(options: [Option<String>; N], limits: &WallLimits, script: Option<&Path>) -> String {
    let options = options.into_iter().flatten().chain(limit_options(limits));
    let words: Vec<_> = std::iter::once("master".to_owned()).chain(options).chain([input(script)]).collect();
    words.join(" ")
}

/// Returns the options for limits that differ from the defaults.
pub fn limit_options(WallLimits { step, run }: &WallLimits) -> impl Iterator<Item = String> {
    let step = Some(step).filter(|seconds| **seconds != limits::STEP_WALL_SECONDS);
    [value("--step-limit", step), value("--wall-limit", run.as_ref())].into_iter().flatten()
}

/// Returns the part of the command line that names the script.
fn input(script: Option<&Path>) -> String {
    match (script.filter(|path| *path != Path::new("-")), script_behind_standard_input()) {
        (Some(path), _) => shell_word(path),
        (None, Some(path)) => format!("< {}", shell_word(&path)),
        (None, None) => "< SCRIPT (it came through a pipe)".to_owned(),
    }
}

/// Returns whether the script is in a file, so that the run can be repeated.
pub fn can_be_read_again(script: Option<&Path>) -> bool {
    match script.filter(|path| *path != Path::new("-")) {
        Some(path) => path.is_file(),
        None => script_behind_standard_input().is_some(),
    }
}

/// Returns the path of the file that is standard input, if it is one, relative to the working directory.
fn script_behind_standard_input() -> Option<PathBuf> {
    let path = fs::read_link("/proc/self/fd/0").ok().filter(|path| path.is_file())?;
    let here = std::env::current_dir().ok()?;
    Some(path.strip_prefix(here).map(Path::to_path_buf).unwrap_or(path))
}
