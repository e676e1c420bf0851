//! Checks the blockchains of servers: whether their blocks are linked and mined correctly, and under consensus whether
//! they are equal.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::ledger::chain::verify;
use splitbrain_protocols::Consistency;

use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RequestKinds, RunError};

/// Returns a block as `printBlockchain` shows it, with a label for its height.
fn labelled(block: &BlockRecord) -> String {
    format!("block {block}").replacen(&format!("{} ", block.height), &format!("{}: ", block.height), 1)
}

/// The committed blocks of a server.
type Chain = (NodeName, Vec<BlockRecord>);

/// Returns the chains of the running servers that show theirs.
pub(super) fn shown_chains(experiment: &mut Experiment) -> Result<Vec<Chain>, RunError> {
    let mut chains = Vec::new();
    for server in experiment.servers_taking(RequestKinds::NodeProtocol) {
        if experiment.cluster.probe_node(server, ProbePurpose::Comparison)
            && let Some(blocks) = experiment.cluster.inspect_chain(server)?
        {
            chains.push((server, blocks));
        }
    }
    Ok(chains)
}

/// Returns two different blocks at one height. A chain need not begin at the first block.
pub(super) fn find_fork(chains: &[Chain]) -> Option<PropertyViolation> {
    let longest = chains.iter().max_by_key(|(_, blocks)| blocks.len());
    let mut known = BTreeMap::new();
    for (server, blocks) in longest.into_iter().chain(chains) {
        for other in blocks {
            let (first, one) = *known.entry(other.height).or_insert((server, other));
            if one != other {
                return Some(PropertyViolation::new(format!(
                    "{first} and {server} have different blocks\n{first} has {}\n{server} has {}",
                    labelled(one),
                    labelled(other)
                )));
            }
        }
    }
    None
}

pub(super) fn check_chains(experiment: &mut Experiment, _evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    let chains = shown_chains(experiment)?;
    for (server, blocks) in &chains {
        if let Err(violation) = verify(blocks) {
            let text = format!("the blockchain of {} is broken: {violation}", server.in_words());
            return Ok(PropertyViolation::new(text).into());
        }
    }
    let length = chains.iter().map(|(_, blocks)| blocks.len()).max().unwrap_or_default();
    if length == 0 {
        return Ok(PropertyOutcome::no_evidence("no server has a block"));
    }
    // Under gossip each server has a chain of its own.
    if experiment.consistency() == Consistency::Consensus
        && let Some(fork) = find_fork(&chains)
    {
        return Ok(fork.into());
    }
    let count = counted(length as u64, "block");
    let servers = counted(chains.len() as u64, "server");
    Ok(PropertyOutcome::held_for(length, "block").described_as(format!("up to {count} on {servers}")))
}
