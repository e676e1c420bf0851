//! `master replay`: repeats the trace of a run, or the recording of a server or client in real time.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Display;

use splitbrain_container::Orphans;
use splitbrain_core::base::{ToolError, Verdict, counted};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_core::trace::Ending;
use splitbrain_core::wire::control::Revision;
use splitbrain_orchestrator::{RecordingEnd, RecordingReplay, ReplayStop, Replayed, TraceReplay};
use splitbrain_process::TimeMode;
use splitbrain_record::{TRACE, recorded_loops};

use crate::arguments::ReplayArguments;
use crate::shared::input::open_trace;
use crate::shared::output::{print, prose, tell};
use crate::shared::scratch::scratch_directory;
use crate::shared::spawning::{processes, spawner};
use crate::shared::waiting::listen;

/// Replays a recording, or the trace in a file or in the directory of a record. Prints whether the nodes behaved as
/// before.
pub fn replay(arguments: &ReplayArguments) -> Result<Verdict, ToolError> {
    let path = if arguments.record.is_dir() { arguments.record.join(TRACE) } else { arguments.record.clone() };
    let name = path.display();
    let _orphans = if arguments.in_process { None } else { Some(Orphans::adopt()?) };
    let interruption = listen()?;
    let _limit = arguments.limits.limit(&interruption)?;
    let fallbacks = RefCell::new(BTreeSet::new());
    let attempt = |time: TimeMode, assumed| {
        let file = open_trace(&path)?;
        let (nodes, _removal) = scratch_directory(&interruption)?;
        let directory = nodes.path().join("nodes");
        let loops = recorded_loops(&path)?;
        let mut spawner = spawner(arguments.in_process, || {
            processes(directory, &arguments.limits, &interruption).with_time(time).knowing_loops(loops)
        });
        let result = splitbrain_orchestrator::replay(file, assumed, &mut *spawner, &interruption);
        fallbacks.borrow_mut().extend(spawner.fallbacks().into_iter().map(possible_cause));
        Ok::<_, ToolError>(result)
    };
    // A pipe can be read only once.
    let may_retry = path.is_file();
    let replay = |time| {
        if may_retry {
            splitbrain_orchestrator::under_matching_revision(
                |assumed| attempt(time, assumed),
                |result| result.as_ref().err(),
            )
        } else {
            attempt(time, Revision::First)
        }
    };
    let mut result = replay(TimeMode::Auto)?;
    if may_retry && matches!(result, Err(ReplayStop::Difference(_))) {
        // Where the record was made, the programs may have run with a shim.
        result = replay(TimeMode::Shims)?.or(result);
    }
    if interruption.happened() {
        return Ok(Verdict::Interrupted);
    }
    match result {
        Ok(Replayed::Run(TraceReplay { steps: 0, ending: Ending::Stopped(reason), .. })) => {
            print_undecided(&name, &format!("the run stopped before its first step: {reason}"))
        }
        Ok(Replayed::Run(TraceReplay { steps: 0, .. })) => print_undecided(&name, "the trace has no steps"),
        Ok(Replayed::Recording(RecordingReplay { inputs: 0, .. })) => {
            print_undecided(&name, "the recording has no input")
        }
        Ok(Replayed::Recording(recording)) => print_recording(&name, recording),
        Ok(Replayed::Run(run)) => print_run(&name, run),
        Err(stop) => {
            // The host may be the cause.
            for fallback in fallbacks.take() {
                tell(format_args!("warning: {fallback}"));
            }
            tell(format_args!("error: {name}: {stop}"));
            Ok(stop.verdict())
        }
    }
}

/// Words a fallback as a cause of a difference. A replay tries the shims by itself, and so has no `--time` to advise.
fn possible_cause(fallback: Finding) -> String {
    if fallback.code == Code::Unsupervised {
        return "a program was replayed without the supervisor, and so with other random numbers; see `master doctor`"
            .to_owned();
    }
    fallback.message
}

fn print_undecided(name: &dyn Display, reason: &str) -> Result<Verdict, ToolError> {
    let gap = Finding::new(Code::IncompleteReplay, format!("nothing was replayed; {reason}"));
    print(prose(&format!("{name}: {}: {gap}\n", gap.label())))?;
    Ok(decide([&gap], None, VerdictPolicy::default()))
}

fn print_run(name: &dyn Display, run: TraceReplay) -> Result<Verdict, ToolError> {
    // The steps that a trace lacks might have differed.
    let lacks_steps = matches!(run.ending, Ending::Omitted | Ending::Missing);
    let end = match run.ending {
        Ending::End => String::new(),
        Ending::Stopped(reason) => format!("\nthe run then stopped in a step that is not in the trace: {reason}"),
        Ending::Omitted => {
            "\nthis record omits the steps that followed; `master --out DIR SCRIPT` records a whole run".to_owned()
        }
        Ending::Missing => "\nthe trace is truncated: the rest of the run is missing".to_owned(),
    };
    let steps = counted(run.steps, "step");
    let nodes = counted(run.nodes as u64, "node");
    print(prose(&format!("{name}: replayed {steps} of {nodes} with identical output{end}\n")))?;
    let gap = lacks_steps.then(|| Finding::new(Code::IncompleteReplay, end.trim_start()));
    Ok(decide(&gap, None, VerdictPolicy::default()))
}

fn print_recording(name: &dyn Display, recording: RecordingReplay) -> Result<Verdict, ToolError> {
    let RecordingReplay { node, inputs, outputs, end } = recording;
    let how = match &end {
        RecordingEnd::Whole => String::new(),
        RecordingEnd::Unanswered => {
            "\nthe node was killed during the last input, or before its output was recorded".to_owned()
        }
        RecordingEnd::Refused(why) => format!("\nthe node rejected the last input, as in the recording: {why}"),
        RecordingEnd::Panicked => "\nthe node panicked on the last input".to_owned(),
    };
    let node = node.in_words();
    let inputs = counted(inputs, "input");
    let outputs = counted(outputs, "output");
    print(prose(&format!("{name}: replayed {inputs} and {outputs} of {node} identically{how}\n")))?;
    Ok(if end == RecordingEnd::Panicked { Verdict::NodeFault } else { Verdict::Passed })
}
