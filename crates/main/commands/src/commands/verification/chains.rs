//! Checks the blockchains of servers: whether their blocks are linked and mined correctly, and under consensus whether
//! they are equal.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::ledger::chain::verify;
use splitbrain_core::wording::CommandFailure;
use splitbrain_orchestrator::{RunError, ShownBlock};
use splitbrain_protocols::Consistency;
use splitbrain_system::{DumpKind, Evidence, Inspected, PollPauses, quoted};

use crate::commands::verification::{CHAINS, PropertyOutcome, PropertyViolation, excuse_by_damaged_disks};
use crate::dump_reliance::rely_on_dumps;
use crate::execution::wait;
use crate::state::Experiment;

/// Returns a block as `printBlockchain` shows it, with a label for its height.
fn labelled(height: u64, block: &ShownBlock) -> String {
    match block {
        ShownBlock::Record(_) => format!("block {block}").replacen(&format!("{height} "), &format!("{height}: "), 1),
        ShownBlock::Text(text) => format!("block {height}: {}", quoted(text)),
    }
}

/// The committed blocks of a server.
type Chain = (NodeName, Vec<ShownBlock>);

/// Returns the chains of the running servers that show theirs. A dump that fails is tried again, because its server may
/// still be starting. If it keeps failing, so does the run.
pub(super) fn shown_chains(experiment: &mut Experiment) -> Result<Vec<Chain>, RunError> {
    let mut servers = experiment.system().replicas();
    servers.retain(|server| experiment.cluster_mut().probe_node(*server, ProbePurpose::Comparison));
    let deadline = experiment.cluster().now() + experiment.settings().operation_limit();
    let mut pauses = PollPauses::default();
    let mut states = experiment.client().read_chains(&servers)?;
    while states.iter().any(|(_, state)| matches!(state, Inspected::Failed(_))) && experiment.cluster().now() < deadline
    {
        wait(experiment, pauses.next(experiment.cluster().now(), deadline))?;
        states = experiment.client().read_chains(&servers)?;
    }
    let mut chains = Vec::new();
    for (server, state) in states {
        match state {
            Inspected::Shown(blocks) => chains.push((server, blocks)),
            Inspected::Failed(reason) => {
                let failure = CommandFailure::DumpFailed(server, "chain".to_owned(), reason);
                // A `!` must not take this for the violation that it expects.
                experiment
                    .on_behalf_of(experiment.current().cloned(), |experiment| experiment.report_failure(&failure))?;
            }
            Inspected::NotShown | Inspected::Paused | Inspected::Dead => {}
        }
    }
    Ok(chains)
}

/// Returns two different blocks at one height. A chain need not begin at the first block.
fn find_fork(chains: &[Chain]) -> Option<PropertyViolation> {
    let longest = chains.iter().max_by_key(|(_, blocks)| blocks.len());
    let mut known = BTreeMap::new();
    for (server, blocks) in longest.into_iter().chain(chains) {
        for (index, other) in blocks.iter().enumerate() {
            let height = other.height(index);
            let (first, one) = *known.entry(height).or_insert((server, other));
            if one != other {
                return Some(PropertyViolation::new(format!(
                    "{first} and {server} have different blocks\n{first} has {}\n{server} has {}",
                    labelled(height, one),
                    labelled(height, other)
                )));
            }
        }
    }
    None
}

/// Under consensus, looks for a fork after the recovery. A user's blocks need not have the built-in proof of work.
pub(super) fn find_late_fork(experiment: &mut Experiment) -> Result<Option<PropertyOutcome>, RunError> {
    let is_switched_off = experiment.settings().promises.get(CHAINS) == Some(&false);
    if experiment.consistency() != Consistency::Consensus || is_switched_off {
        return Ok(None);
    }
    let chains = shown_chains(experiment)?;
    if chains.is_empty() {
        experiment.judge_mut().skip(CHAINS, "no server reports its blockchain");
    }
    let Some(fork) = find_fork(&chains) else { return Ok(None) };
    Ok(Some(if experiment.has_lost_disks() { excuse_by_damaged_disks(&fork) } else { fork.into() }))
}

/// Returns whether a server shows its blocks as texts.
pub(super) fn has_opaque_blocks(chains: &[Chain]) -> bool {
    chains.iter().any(|(_, blocks)| matches!(blocks.first(), Some(ShownBlock::Text(_))))
}

pub(super) fn check_chains(experiment: &mut Experiment, _evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    let chains = shown_chains(experiment)?;
    for (server, blocks) in &chains {
        if let Err(violation) = verify(&ShownBlock::records(blocks)) {
            let text = format!("the blockchain of {} is broken: {violation}", server.in_words());
            return Ok(PropertyViolation::new(text).into());
        }
    }
    let length = chains.iter().map(|(_, blocks)| blocks.len()).max().unwrap_or_default();
    if length == 0 {
        return Ok(PropertyOutcome::no_evidence("no server has a block"));
    }
    // Under gossip each server has a chain of its own. Opaque blocks can only be compared.
    if (experiment.consistency() == Consistency::Consensus || has_opaque_blocks(&chains))
        && let Some(fork) = find_fork(&chains)
    {
        return Ok(fork.into());
    }
    rely_on_dumps(experiment, &[DumpKind::Chain])?;
    let count = counted(length as u64, "block");
    let servers = counted(chains.len() as u64, "server");
    Ok(PropertyOutcome::held_for(length, "block").described_as(format!("up to {count} on {servers}")))
}
