//! The one interface to the state of servers: their stores, their chains and their roles.
//!
//! A server that speaks the node protocol is inspected, which takes no time. A server with sockets is sampled, while
//! time passes. Both return each server's own state, whether or not it reaches the others. A state that could not be
//! read is never returned as an empty one.

mod annotations;
mod dump_ends;
mod replies;
mod sampling;

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::Part;
use splitbrain_orchestrator::{RunError, ShownBlock, SimulatedCluster, SystemPart};

use crate::client::{SystemClient, Timekeeper};
use crate::dump_facts::DumpKind;
use crate::inspection::{Inspected, StoreEntries};
use crate::system::System;
use replies::Reply;
pub use replies::SampledRole;
pub use sampling::PollPauses;

/// A part of the state of each of some servers.
pub type States<T> = Vec<(NodeName, Inspected<T>)>;

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Reads the stores of servers, each in the server's own order.
    pub fn read_stores(&mut self, servers: &[NodeName]) -> Result<States<Vec<(Value, Value)>>, RunError> {
        let stores = self.read(servers, SystemPart::Store, SimulatedCluster::inspect_store, Reply::into_store)?;
        self.note_dumps(DumpKind::Store, &stores, |(key, value)| format!("{key} {value}"));
        self.annotate_stores(&stores);
        Ok(stores)
    }

    /// Reads the stores of servers, each sorted by key.
    pub fn read_sorted_stores(&mut self, servers: &[NodeName]) -> Result<States<StoreEntries>, RunError> {
        let stores = self.read_stores(servers)?;
        Ok(stores.into_iter().map(|(server, store)| (server, store.map(sort_by_key))).collect())
    }

    /// Reads the committed blocks of servers.
    pub fn read_chains(&mut self, servers: &[NodeName]) -> Result<States<Vec<ShownBlock>>, RunError> {
        let chains = self.read(servers, SystemPart::Chain, SimulatedCluster::inspect_chain, Reply::into_chain)?;
        self.note_dumps(DumpKind::Chain, &chains, ShownBlock::to_string);
        self.annotate_chains(&chains);
        Ok(chains)
    }

    /// Reads the chains and the stores of servers. Time passes between two samples, so the chains are read again
    /// afterwards. If they are unchanged, each store belongs to its chain.
    pub fn read_whole_states(&mut self, servers: &[NodeName]) -> Result<WholeStates, RunError> {
        /// The chain of a miner may change in every round.
        const MAX_ROUNDS: u32 = 3;
        let mut chains = self.read_chains(servers)?;
        let mut rounds = 1;
        loop {
            let begin = self.cluster.now();
            let stores = self.read_sorted_stores(servers)?;
            if self.cluster.now() == begin || !self.settings.is_sampled() || rounds == MAX_ROUNDS {
                return Ok(WholeStates { chains, stores });
            }
            let later_chains = self.read_chains(servers)?;
            if later_chains == chains {
                return Ok(WholeStates { chains, stores });
            }
            chains = later_chains;
            rounds += 1;
        }
    }

    /// Reads the numbers of the committed blocks of servers.
    pub fn read_chain_lengths(&mut self, servers: &[NodeName]) -> Result<States<u64>, RunError> {
        if self.settings.is_sampled() {
            let chains = self.read_chains(servers)?;
            return Ok(chains.into_iter().map(|(server, chain)| (server, chain.map(|it| it.len() as u64))).collect());
        }
        self.read(servers, SystemPart::Chain, chain_length, |reply| Ok(reply.into_chain()?.len() as u64))
    }

    /// Asks servers with sockets whether they lead. Other servers report that without being asked.
    pub fn read_roles(&mut self, servers: &[NodeName]) -> Result<States<SampledRole>, RunError> {
        self.read(servers, SystemPart::Leader, |_, _| Ok(None), Reply::into_role)
    }

    /// Reads the store of one server, in its own order.
    pub fn read_store(&mut self, server: NodeName) -> Result<Inspected<Vec<(Value, Value)>>, RunError> {
        self.read_stores(&[server]).map(only_state)
    }

    /// Reads the committed blocks of one server.
    pub fn read_chain(&mut self, server: NodeName) -> Result<Inspected<Vec<ShownBlock>>, RunError> {
        self.read_chains(&[server]).map(only_state)
    }

    /// Reads the number of the committed blocks of one server.
    pub fn read_chain_length(&mut self, server: NodeName) -> Result<Inspected<u64>, RunError> {
        self.read_chain_lengths(&[server]).map(only_state)
    }

    /// Reads a part at each server, in the way that the server offers it.
    fn read<T>(
        &mut self,
        servers: &[NodeName],
        part: SystemPart,
        inspect_part: fn(&mut SimulatedCluster, NodeName) -> Result<Option<T>, RunError>,
        parse: fn(Reply) -> Result<T, String>,
    ) -> Result<States<T>, RunError> {
        let replies = self.sample(servers, part)?;
        let mut states = Vec::new();
        for &server in servers {
            let state = match replies.get(&server) {
                Some(reply) => {
                    reply.clone().and_then(|reply| parse(reply).map_or_else(Inspected::Failed, Inspected::Shown))
                }
                None => self.inspect(server, inspect_part)?,
            };
            states.push((server, state));
        }
        Ok(states)
    }
}

impl System {
    /// Reads a part of a server's state. If the server is paused, notes that the pause had an effect: otherwise the
    /// user would be warned that it had none.
    pub fn inspect<T>(
        &mut self,
        server: NodeName,
        part: impl FnOnce(&mut SimulatedCluster, NodeName) -> Result<Option<T>, RunError>,
    ) -> Result<Inspected<T>, RunError> {
        let cluster = &mut self.cluster;
        if !cluster.is_alive(server) {
            return Ok(Inspected::Dead);
        }
        if cluster.is_paused(server) {
            cluster.note_pause_effect(server);
            return Ok(Inspected::Paused);
        }
        Ok(part(cluster, server)?.map_or(Inspected::NotShown, Inspected::Shown))
    }

    /// Reads a part of the state of each of these servers.
    pub fn inspect_all<T>(
        &mut self,
        servers: &[NodeName],
        part: impl Fn(&mut SimulatedCluster, NodeName) -> Result<Option<T>, RunError>,
    ) -> Result<Vec<(NodeName, Inspected<T>)>, RunError> {
        servers.iter().map(|&server| Ok((server, self.inspect(server, &part)?))).collect()
    }

    fn note_dumps<T>(&mut self, view: DumpKind, states: &States<Vec<T>>, text_of: fn(&T) -> String) {
        for (server, state) in states {
            if let Inspected::Shown(entries) = state {
                self.note_dump(view, *server, || entries.iter().map(text_of).collect());
            }
        }
    }
}

fn sort_by_key(store: Vec<(Value, Value)>) -> StoreEntries {
    let mut entries: StoreEntries =
        store.into_iter().map(|(key, value)| (key.canonical().to_string(), value)).collect();
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    entries
}

/// The chains and the stores of some servers.
pub struct WholeStates {
    /// The chain of each server.
    pub chains: States<Vec<ShownBlock>>,
    /// The store of each server.
    pub stores: States<StoreEntries>,
}

fn chain_length(cluster: &mut SimulatedCluster, server: NodeName) -> Result<Option<u64>, RunError> {
    Ok(match cluster.summarize(server, Part::Chain)? {
        Some(summary) => Some(summary.entries),
        // Without a summary, the whole chain must be read.
        None => cluster.inspect_chain(server)?.map(|blocks| blocks.len() as u64),
    })
}

fn only_state<T>(mut states: States<T>) -> Inspected<T> {
    states.pop().expect("there is a result for each server").1
}
