//! Notes which lines rely on a dump or a digest that is not known to show writes.
//!
//! Deliberately missing: the test that resolves such a doubt, which is in `commands/verification/dump_evidence.rs`.

use splitbrain_orchestrator::RunError;
use splitbrain_system::{Doubt, DumpKind};

use crate::state::Experiment;

/// Notes that the current line is void unless one of these views can show writes.
pub fn rely_on_dumps(experiment: &mut Experiment, views: &[DumpKind]) -> Result<(), RunError> {
    if views.is_empty() || experiment.system().trusts_any(views) || !experiment.system().has_acknowledged_write() {
        return Ok(());
    }
    // The line may have compared only summaries, and an inspection takes no time.
    if !experiment.settings().is_sampled() {
        look_at(experiment, views)?;
    }
    let doubt = Doubt { line: experiment.current_line(), views: views.to_vec() };
    experiment.system_mut().dumps_mut().add_doubt(doubt);
    Ok(())
}

/// Reads views at all running servers, which records the facts about them.
pub fn look_at(experiment: &mut Experiment, views: &[DumpKind]) -> Result<(), RunError> {
    let mut servers = experiment.system().replicas();
    servers.retain(|server| experiment.cluster().is_running(*server));
    experiment.system_mut().note_digests();
    if views.contains(&DumpKind::Store) {
        experiment.client().read_stores(&servers)?;
    }
    if views.contains(&DumpKind::Chain) {
        experiment.client().read_chains(&servers)?;
    }
    Ok(())
}
