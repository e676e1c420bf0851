//! Finds what servers held during a run. The trace is replayed on new nodes, which are inspected after their steps.
//!
//! Deliberately missing: guesses. A part that a server does not show stays unknown. Where a replayed node emits
//! other lines than in the trace, the replay ends, and there are no later states.

use std::collections::BTreeMap;
use std::io::BufRead;

use splitbrain_core::base::{NodeName, SystemError, limits};
use splitbrain_core::store::Value;
use splitbrain_core::trace::{ListPiece, SavedTrace, StateParts, StepState};
use splitbrain_core::wire::control::{Inspect, InspectOk, Part, Revision};

use crate::hosts::{Host, Interruption, Spawner};
use crate::replay::outcome::ReplayStop;
use crate::replay::run::{ReplayedNodes, replay_run};

/// What a server held when it was last inspected.
#[derive(Default)]
struct KnownState {
    chain: Vec<String>,
    log: Vec<String>,
    queue: Vec<String>,
    store: Option<Vec<String>>,
    has_reported_change: bool,
}

/// Replays some servers of a trace, and calls `found` with each change of their states. Servers follow `assumed` if the
/// trace names no revision.
///
/// # Errors
/// If the replay ends early, or `found` fails.
pub fn replay_states(
    trace: impl BufRead,
    servers: ReplayedNodes,
    assumed: Revision,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
    found: &mut dyn FnMut(StepState) -> Result<(), SystemError>,
) -> Result<(), ReplayStop> {
    let mut known: BTreeMap<NodeName, KnownState> = BTreeMap::new();
    replay_run(SavedTrace::new(trace)?, servers, assumed, spawner, interruption, &mut |event, node, host, changes| {
        // Programs for Maelstrom do not show their state.
        if !host.runtime().capabilities().node_protocol {
            return Ok(());
        }
        let before = known.entry(node).or_default();
        before.has_reported_change |= !changes.is_empty();
        let parts = match (changes.is_empty(), before.has_reported_change) {
            (false, _) => changed_parts(host, before),
            (true, true) => StateParts::default(),
            // A server that has never reported a change may report none at all, so its store is read after every step.
            (true, false) => changed_store(host, before),
        };
        if parts == StateParts::default() { Ok(()) } else { found(StepState { event, node, parts }) }
    })?;
    Ok(())
}

/// Returns the parts that differ from `before`, and updates `before`. The store is not read: the changes that the
/// server reports are those of its store.
fn changed_parts(host: &mut dyn Host, before: &mut KnownState) -> StateParts {
    let (same, news) = changed_end_of_chain(host, &before.chain);
    let has_chain_changed = same < before.chain.len() || !news.is_empty();
    before.chain.truncate(same);
    before.chain.extend_from_slice(&news);
    let log = ask(host, Part::Log, before.chain.len(), |answer| answer.log.map(|entries| lines(&entries)));
    let queue = ask(host, Part::Queue, 0, |answer| answer.queue.map(|requests| lines(&requests)));
    StateParts {
        chain: has_chain_changed.then_some((same, news)),
        log: log.and_then(|log| changed_list(&mut before.log, log)),
        queue: queue.and_then(|queue| changed_list(&mut before.queue, queue)),
        store: None,
    }
}

/// Returns the pieces of a list if it differs from `before`, and updates `before`.
fn changed_list(before: &mut Vec<String>, now: Vec<String>) -> Option<Vec<ListPiece>> {
    if *before == now {
        return None;
    }
    let pieces = ListPiece::between(before, &now);
    *before = now;
    Some(pieces)
}

/// Returns how many of the `known` blocks the server still has, and its blocks after them.
///
/// A block has the hash of the one before it. So the chain is read from a known block on, and further back only if that
/// block has changed. The cost follows the size of the change, and not the length of the chain.
fn changed_end_of_chain(host: &mut dyn Host, known: &[String]) -> (usize, Vec<String>) {
    let mut distance = 1;
    loop {
        let start = known.len().saturating_sub(distance);
        let read = ask(host, Part::Chain, start, |answer| answer.chain.map(|blocks| lines(&blocks)));
        let mut blocks = read.unwrap_or_default();
        let equal = blocks.iter().zip(&known[start..]).take_while(|(now, before)| now == before).count();
        if equal > 0 || start == 0 {
            return (start + equal, blocks.split_off(equal));
        }
        distance *= 2;
    }
}

/// Returns the store if it differs from `before`, and updates `before`.
fn changed_store(host: &mut dyn Host, before: &mut KnownState) -> StateParts {
    let entry = |(key, value): (Value, Value)| format!("{key}:{value}");
    let store = ask(host, Part::Store, 0, |answer| answer.store.map(|store| store.into_iter().map(entry).collect()));
    let is_new = store.is_some() && store != before.store;
    before.store.clone_from(&store);
    StateParts { store: if is_new { store } else { None }, ..StateParts::default() }
}

fn lines(records: &[impl ToString]) -> Vec<String> {
    records.iter().map(ToString::to_string).collect()
}

/// Returns a part of a node's state from the index `from` on, or `None` if the node does not show that part. Nodes
/// answer in pieces.
fn ask(
    host: &mut dyn Host,
    part: Part,
    from: usize,
    read: impl Fn(InspectOk) -> Option<Vec<String>>,
) -> Option<Vec<String>> {
    let mut all = Vec::new();
    loop {
        let question = Inspect { msg_id: 0, part, skip: (from + all.len()) as u64 };
        // States only annotate the diagram, so a node that fails to respond is drawn without this part.
        let answer = host.inspect(&question).ok().flatten()?;
        let more = answer.more;
        let piece = read(answer)?;
        let is_end = !more || piece.is_empty() || all.len() > limits::INSPECTED_ENTRIES;
        all.extend(piece);
        if is_end {
            return Some(all);
        }
    }
}
