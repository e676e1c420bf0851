//! The one interface to the state of servers: their stores, their chains and their roles.
//!
//! A server that speaks the node protocol is inspected, which takes no time. A server with sockets is sampled, while time
//! passes. Both return each server's own state, whether or not it reaches the others. A state that could not be read is
//! never returned as an empty one.
//!
//! Deliberately missing: operations. `state/sessions.rs` and the built-in clients perform those.

mod dump_ends;
mod dump_facts;
mod key_reads;
mod reading;
mod replies;
mod sampling;

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::Part;
use splitbrain_orchestrator::{RunError, ShownBlock, SimulatedCluster, SystemPart};

use crate::inspection::{Inspected, StoreEntries, inspect};
use crate::state::Experiment;
pub use dump_ends::check_ends_of_dumps;
pub use dump_facts::{Doubt, DumpFacts, StateView};
pub use key_reads::{KeyReads, ReadError, ReadingCaller, read_keys};
pub use reading::{Readers, read_back};
use replies::Reply;
pub use replies::SampledRole;
pub use sampling::PollPauses;

/// A part of the state of each of some servers.
pub type States<T> = Vec<(NodeName, Inspected<T>)>;

/// Reads the stores of servers, each in the server's own order.
pub fn read_stores(experiment: &mut Experiment, servers: &[NodeName]) -> Result<States<Vec<(Value, Value)>>, RunError> {
    let stores = read(experiment, servers, SystemPart::Store, SimulatedCluster::inspect_store, Reply::into_store)?;
    note_dumps(experiment, StateView::Store, &stores, |(key, value)| format!("{key} {value}"));
    Ok(stores)
}

fn note_dumps<T>(experiment: &mut Experiment, view: StateView, states: &States<Vec<T>>, text_of: fn(&T) -> String) {
    for (server, state) in states {
        if let Inspected::Shown(entries) = state {
            experiment.note_dump(view, *server, || entries.iter().map(text_of).collect());
        }
    }
}

/// Reads the stores of servers, each sorted by key.
pub fn read_sorted_stores(experiment: &mut Experiment, servers: &[NodeName]) -> Result<States<StoreEntries>, RunError> {
    let stores = read_stores(experiment, servers)?;
    Ok(stores.into_iter().map(|(server, store)| (server, store.map(sort_by_key))).collect())
}

fn sort_by_key(store: Vec<(Value, Value)>) -> StoreEntries {
    let mut entries: StoreEntries =
        store.into_iter().map(|(key, value)| (key.canonical().to_string(), value)).collect();
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    entries
}

/// Reads the committed blocks of servers.
pub fn read_chains(experiment: &mut Experiment, servers: &[NodeName]) -> Result<States<Vec<ShownBlock>>, RunError> {
    let chains = read(experiment, servers, SystemPart::Chain, SimulatedCluster::inspect_chain, Reply::into_chain)?;
    note_dumps(experiment, StateView::Chain, &chains, ShownBlock::to_string);
    Ok(chains)
}

/// The chains and the stores of some servers.
pub struct WholeStates {
    pub chains: States<Vec<ShownBlock>>,
    pub stores: States<StoreEntries>,
}

/// Reads the chains and the stores of servers. Time passes between two samples, so the chains are read again afterwards.
/// If they are unchanged, each store belongs to its chain.
pub fn read_whole_states(experiment: &mut Experiment, servers: &[NodeName]) -> Result<WholeStates, RunError> {
    /// The chain of a miner may change in every round.
    const MAX_ROUNDS: u32 = 3;
    let mut chains = read_chains(experiment, servers)?;
    let mut rounds = 1;
    loop {
        let begin = experiment.cluster.now();
        let stores = read_sorted_stores(experiment, servers)?;
        if experiment.cluster.now() == begin || !experiment.settings.is_sampled() || rounds == MAX_ROUNDS {
            return Ok(WholeStates { chains, stores });
        }
        let later_chains = read_chains(experiment, servers)?;
        if later_chains == chains {
            return Ok(WholeStates { chains, stores });
        }
        chains = later_chains;
        rounds += 1;
    }
}

/// Reads the numbers of the committed blocks of servers.
pub fn read_chain_lengths(experiment: &mut Experiment, servers: &[NodeName]) -> Result<States<u64>, RunError> {
    if experiment.settings.is_sampled() {
        let chains = read_chains(experiment, servers)?;
        return Ok(chains.into_iter().map(|(server, chain)| (server, chain.map(|it| it.len() as u64))).collect());
    }
    read(experiment, servers, SystemPart::Chain, chain_length, |reply| Ok(reply.into_chain()?.len() as u64))
}

fn chain_length(cluster: &mut SimulatedCluster, server: NodeName) -> Result<Option<u64>, RunError> {
    Ok(match cluster.summarize(server, Part::Chain)? {
        Some(summary) => Some(summary.entries),
        // Without a summary, the whole chain must be read.
        None => cluster.inspect_chain(server)?.map(|blocks| blocks.len() as u64),
    })
}

/// Asks servers with sockets whether they lead. Other servers report that without being asked.
pub fn read_roles(experiment: &mut Experiment, servers: &[NodeName]) -> Result<States<SampledRole>, RunError> {
    read(experiment, servers, SystemPart::Leader, |_, _| Ok(None), Reply::into_role)
}

/// Reads a part of the state of one server with one of the functions above.
pub fn read_one<T>(
    experiment: &mut Experiment,
    server: NodeName,
    read: fn(&mut Experiment, &[NodeName]) -> Result<States<T>, RunError>,
) -> Result<Inspected<T>, RunError> {
    let (_, state) = read(experiment, &[server])?.pop().expect("there is a result for each server");
    Ok(state)
}

/// Reads a part at each server, in the way that the server offers it.
fn read<T>(
    experiment: &mut Experiment,
    servers: &[NodeName],
    part: SystemPart,
    inspect_part: fn(&mut SimulatedCluster, NodeName) -> Result<Option<T>, RunError>,
    parse: fn(Reply) -> Result<T, String>,
) -> Result<States<T>, RunError> {
    let replies = sampling::sample(experiment, servers, part)?;
    let mut states = Vec::new();
    for &server in servers {
        let state = match replies.get(&server) {
            Some(reply) => {
                reply.clone().and_then(|reply| parse(reply).map_or_else(Inspected::Failed, Inspected::Shown))
            }
            None => inspect(experiment, server, inspect_part)?,
        };
        states.push((server, state));
    }
    Ok(states)
}
