//! The rule for all comparisons of state: a dump or a digest is evidence only if it can show acknowledged writes.
//!
//! `DumpFacts` records the facts that prove that. A line that relies on a view without proof leaves a doubt.
//! One more write then tests the view: in `verify all`, in a `verify` in the last line, or else at the end of the run,
//! where no line can notice that write.

use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::Completion;
use splitbrain_orchestrator::RunError;
use splitbrain_system::{Doubt, DumpKind, PollPauses, STEADY_TIME};

use crate::commands::operations::submit;
use crate::commands::verification::recovery::{can_probe, next_probe, recover_for_good};
use crate::dump_reliance::look_at;
use crate::execution::{settle, wait};
use crate::state::Experiment;

/// Tests the views on which lines have relied without proof. Reports each line whose views show nothing of a new write,
/// and returns those views.
pub fn test_doubtful_dumps(experiment: &mut Experiment, may_end_faults: bool) -> Result<Vec<Vec<DumpKind>>, RunError> {
    experiment.system_mut().note_digests();
    let mut doubts = experiment.system_mut().dumps_mut().take_doubts();
    if doubts.is_empty() {
        return Ok(Vec::new());
    }
    experiment.begin_stage("test whether the state of the servers shows a write")?;
    if may_end_faults {
        recover_for_good(experiment)?;
    }
    look_again(experiment, &mut doubts)?;
    let has_written = !doubts.is_empty() && write_probe(experiment)?;
    let deadline = experiment.cluster().now() + experiment.system().convergence_limit() + STEADY_TIME.times(2);
    let mut pauses = PollPauses::default();
    while !doubts.is_empty() && experiment.cluster().now() < deadline {
        wait(experiment, pauses.next(experiment.cluster().now(), deadline))?;
        look_again(experiment, &mut doubts)?;
    }
    for doubt in &doubts {
        experiment.report(describe(doubt, has_written))?;
    }
    Ok(doubts.into_iter().map(|doubt| doubt.views).collect())
}

/// Reads the views in doubt, and drops the doubts that this resolves.
fn look_again(experiment: &mut Experiment, doubts: &mut Vec<Doubt>) -> Result<(), RunError> {
    let views: Vec<_> = doubts.iter().flat_map(|doubt| doubt.views.clone()).collect();
    look_at(experiment, &views)?;
    doubts.retain(|doubt| !experiment.system().trusts_any(&doubt.views));
    Ok(())
}

/// Lets one client after the other write a key of its own. Returns whether a write was acknowledged.
fn write_probe(experiment: &mut Experiment) -> Result<bool, RunError> {
    for client in experiment.cluster().node_names() {
        if can_probe(experiment, client) && !experiment.system().operations().is_busy(client) {
            let put = next_probe(experiment, client);
            let ticket = submit(experiment, client, put, Purpose::Probe)?;
            let completion = experiment.client().await_answer(ticket)?;
            settle(experiment)?;
            if matches!(completion, Completion::Ok(_)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn describe(doubt: &Doubt, has_written: bool) -> Finding {
    let views: Vec<_> = doubt.views.iter().map(|view| view.word()).collect();
    let test =
        if has_written { "and does not change with writes alone" } else { "and no client could write to test it" };
    let message = format!(
        "the {} that the servers show has nothing of any acknowledged write, {test}; correct how the state is read",
        views.join(" or ")
    );
    let finding = views.iter().fold(Finding::new(Code::DumpLacksWrites, message), Finding::about);
    finding.at(doubt.line)
}
