//! `master crashes`: crashes a server before each of its disk calls in turn, and saves a script for each group of
//! failures.

use splitbrain_commands::named_services;
use splitbrain_core::base::{NamedServices, NodeName, Shard, ShellCommand, ToolError, Verdict, limits};
use splitbrain_explore::{CrashScript, CrashSearch, SearchSubject, SearchedPart, SeedRange};
use splitbrain_os::workers;
use splitbrain_process::TimeMode;

use crate::arguments::CrashesArguments;
use crate::shared::findings::check_out;
use crate::shared::input::is_standard_input;
use crate::shared::search::{SearchRun, read_script};

/// Tests the crash points of a script.
pub fn crashes(arguments: &CrashesArguments) -> Result<Verdict, ToolError> {
    check_out(&arguments.out)?;
    let script = read_script(&arguments.script, &arguments.parameters)?;
    let services = named_services(&script.statements);
    let name = match arguments.script.file_stem() {
        Some(stem) if !is_standard_input(Some(&arguments.script)) => stem.to_string_lossy(),
        Some(_) | None => "script".into(),
    };
    let search = CrashSearch {
        node: arguments.node.as_ref().map(|text| server(text, &services)).transpose()?,
        script: CrashScript::new(&script)?,
        name: name.into_owned(),
        seeds: arguments.seeds.clone(),
        calls: arguments.calls.clone().unwrap_or(1..=u64::MAX),
        is_torn: arguments.torn,
    };
    let part = SearchedPart {
        search: search_line(arguments),
        time: None,
        script_digest: Some(SearchedPart::digest_of(&script)),
        seeds: SeedRange { first: 1, last: u64::MAX, shard: arguments.shard.unwrap_or(Shard::WHOLE) },
        findings: usize::MAX,
    };
    let run = SearchRun {
        out: &arguments.out,
        jobs: workers::count(arguments.jobs).get(),
        output: arguments.output,
        warnings: arguments.warnings,
        wall_limit: arguments.wall_limit,
        shrink_limit: arguments.shrink_limit,
        step_limit: limits::STEP_WALL_SECONDS,
        time: TimeMode::default(),
    };
    run.search(&SearchSubject::CrashPoints(Box::new(search)), part)
}

/// Returns the command line that tests all points on one machine.
fn search_line(arguments: &CrashesArguments) -> String {
    let [seeds, calls] =
        [&arguments.seeds, &arguments.calls].map(|it| it.as_ref().map(|it| format!("{}..{}", it.start(), it.end())));
    ShellCommand::new("master crashes")
        .path(&arguments.script)
        .arguments(arguments.parameters.arguments())
        .optional("--node", arguments.node.as_ref())
        .optional("--seeds", seeds)
        .optional("--calls", calls)
        .flag("--torn=no", !arguments.torn)
        .to_string()
}

/// Parses the value of `--node`. As in scripts, `2` stands for `s2`.
fn server(text: &str, services: &NamedServices) -> Result<NodeName, ToolError> {
    if let [member] = services.resolve(text)[..] {
        return Ok(member);
    }
    match text.parse::<NodeName>().or_else(|_| format!("s{text}").parse()) {
        Ok(name) if name.is_server() => Ok(name),
        _ => Err(ToolError::usage(format!("invalid value '{text}' for '--node': expected one server, such as s1"))),
    }
}
