//! Checks the blockchains of servers: whether their blocks are linked and mined correctly, and under consensus whether
//! they are equal.

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::ledger::chain::verify;
use splitbrain_protocols::Consistency;

use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::inspection::{Inspected, inspect_all};
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RequestKinds, RunError, SimulatedCluster};

/// Returns a block as `printBlockchain` shows it, with a label for its height.
fn labelled(block: &BlockRecord) -> String {
    format!("block {block}").replacen(&format!("{} ", block.height), &format!("{}: ", block.height), 1)
}

pub(super) fn check_chains(experiment: &mut Experiment, _evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    let servers = experiment.servers_taking(RequestKinds::NodeProtocol);
    let inspected = inspect_all(experiment, &servers, SimulatedCluster::inspect_chain)?;
    let mut chains: Vec<(NodeName, Vec<BlockRecord>)> = Vec::new();
    for (server, chain) in inspected {
        if let Inspected::Shown(blocks) = chain {
            chains.push((server, blocks));
        }
    }
    for (server, blocks) in &chains {
        if let Err(violation) = verify(blocks) {
            let text = format!("the blockchain of {} is broken: {violation}", server.in_words());
            return Ok(PropertyViolation::new(text).into());
        }
    }
    let longest = chains.iter().max_by_key(|(_, blocks)| blocks.len());
    let Some((longest, blocks)) = longest.filter(|(_, blocks)| !blocks.is_empty()) else {
        return Ok(PropertyOutcome::no_evidence("no server has a block"));
    };
    // Under consensus every chain must be the beginning of the longest one. Under gossip each server has a chain of its
    // own.
    if experiment.consistency() == Consistency::Consensus {
        for (server, others) in &chains {
            if let Some((one, other)) = blocks.iter().zip(others).find(|(one, other)| one != other) {
                let text = format!(
                    "{longest} and {server} have different blocks\n{longest} has {}\n{server} has {}",
                    labelled(one),
                    labelled(other)
                );
                return Ok(PropertyViolation::new(text).into());
            }
        }
    }
    let count = counted(blocks.len() as u64, "block");
    let servers = counted(chains.len() as u64, "server");
    Ok(PropertyOutcome::held_for(blocks.len(), "block").described_as(format!("up to {count} on {servers}")))
}
