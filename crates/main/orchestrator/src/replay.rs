//! Replays a saved trace: every node receives the same lines as in the run, and must write the same lines.
//!
//! If a node does not, it has an input that is on no line: a clock, a random number, a file, or the order of a hash
//! table. A replay has no network and no script, and the disk is changed as the trace says.
//!
//! The node of a recording has no disk either, and always runs in the master's memory, where a debugger finds it.
//! A panic of that node is a result, not an error.

mod input;
mod outcome;
mod recording;
mod run;
mod states;

pub use outcome::{RecordingEnd, RecordingReplay, ReplayDifference, ReplayStop, Replayed, TraceReplay};
pub use run::ReplayedNodes;
pub use states::replay_states;

use std::io::BufRead;

use splitbrain_core::trace::SavedTrace;
use splitbrain_core::wire::control::Revision;

use crate::hosts::{Interruption, Spawner};
use crate::replay::recording::replay_recording;
use crate::replay::run::replay_run;

/// Calls `attempt` with the revisions of the releases that named none in their files, until a replay does not diverge
/// in a server that depends on this choice. If all diverge, returns the one that came furthest. `stop_of` says why a
/// replay ended early.
///
/// # Errors
/// If `attempt` fails.
pub fn under_matching_revision<T, E>(
    mut attempt: impl FnMut(Revision) -> Result<T, E>,
    stop_of: impl Fn(&T) -> Option<&ReplayStop>,
) -> Result<T, E> {
    let divergence = |result: &T| stop_of(result).and_then(ReplayStop::divergence_under_assumed_revision);
    let first = attempt(Revision::First)?;
    let Some(reached) = divergence(&first) else { return Ok(first) };
    let initial = attempt(Revision::Initial)?;
    let gets_further = divergence(&initial).is_none_or(|position| position > reached);
    Ok(if gets_further { initial } else { first })
}

/// Replays the trace of a run, or a recording. The nodes of a run come from `spawner`. `interruption` may end the
/// replay early. Servers follow `assumed` if the file names no revision.
///
/// # Errors
/// If a node writes other lines, the file is no trace, a node cannot be started, or the replay has to end early.
pub fn replay(
    input: impl BufRead,
    assumed: Revision,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
) -> Result<Replayed, ReplayStop> {
    let trace = SavedTrace::of_run_or_node(Box::new(input))?;
    match trace.recorded() {
        Some(node) => replay_recording(trace, node, assumed, spawner, interruption).map(Replayed::Recording),
        None => replay_run(trace, ReplayedNodes::All, assumed, spawner, interruption, &mut |_, _, _, _| Ok(()))
            .map(Replayed::Run),
    }
}
