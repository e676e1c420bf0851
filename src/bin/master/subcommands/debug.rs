//! `master debug`: stops a run, and opens gdb or another tool on one of its nodes.

use std::sync::Arc;
use std::time::Duration;

use splitbrain_commands::{check, parse_checked};
use splitbrain_container::Orphans;
use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_debug::{DebugOptions, DebugSetup, DebugTool, StopPoint};
use splitbrain_process::listen_for_signals;
use splitbrain_record::recorded_loops;

use crate::arguments::DebugArguments;
use crate::shared::input::{Extent, read_source};
use crate::shared::output::tell;
use crate::shared::scratch::scratch_directory;
use crate::shared::waiting::show_progress;

pub fn debug(arguments: DebugArguments) -> Result<Verdict, ToolError> {
    let DebugArguments {
        script,
        node,
        at,
        process,
        core,
        shell,
        listen,
        gdb,
        seed,
        parameters,
        format,
        step_limit,
        trace_hash,
        arguments,
    } = arguments;
    let (source, _) = read_source(Some(&script), format, Extent::Whole, &parameters)?;
    let loops = recorded_loops(&script)?;
    let script = Arc::new(parse_checked(&source, |statements| check(statements, None))?);
    let tool = match (core, listen) {
        (Some(file), _) => DebugTool::Core(file),
        (_, Some(path)) => DebugTool::Listen(path),
        _ if shell => DebugTool::Shell,
        _ => DebugTool::Gdb(gdb.unwrap_or_else(|| "gdb".into())),
    };
    let _orphans = Orphans::adopt()?;
    let interruption = listen_for_signals()?;
    let (scratch, _removal) = scratch_directory(&interruption)?;
    let step_limit = Duration::from_secs(step_limit);
    let setup = DebugSetup {
        script,
        loops,
        seed,
        step_limit,
        scratch: scratch.path().to_owned(),
        interruption,
        tell: |line| tell(line),
        // An error only means that no progress is shown.
        show_progress: |waits| _ = show_progress(waits),
    };
    let point = at.unwrap_or(StopPoint::Failure);
    let result = splitbrain_debug::debug(
        &setup,
        &DebugOptions { node, process, point, tool, arguments, wants_hash: trace_hash },
    );
    if setup.interruption.happened() { Ok(Verdict::Interrupted) } else { result }
}
