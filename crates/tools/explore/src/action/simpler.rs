//! The simpler values that shrinking tries for the arguments of an action, the simplest first.

use splitbrain_core::base::{NodeName, Span};

use crate::action::selection::{SelectedLinks, SelectedMessages, SelectedNodes};

/// The numbers that are tried in place of greater ones, the simplest first.
const SIMPLE_NUMBERS: [u32; 4] = [1, 2, 3, 10];
/// The durations that are tried in place of longer ones.
const SIMPLE_TIMES_MS: [u64; 6] = [1, 2, 10, 100, 500, 1_000];

pub fn smaller(number: u32) -> impl Iterator<Item = u32> {
    SIMPLE_NUMBERS.into_iter().take_while(move |simple| *simple < number)
}

pub fn shorter(time: Span) -> impl Iterator<Item = Span> {
    SIMPLE_TIMES_MS.into_iter().map(Span::milliseconds).take_while(move |simple| *simple < time)
}

/// Returns the simpler forms of an option that is set: first its absence, then its simpler values.
pub fn absent_or<T, I: Iterator<Item = T>>(option: Option<T>, simpler: fn(T) -> I) -> impl Iterator<Item = Option<T>> {
    option.into_iter().flat_map(move |value| [None].into_iter().chain(simpler(value).map(Some)))
}

pub fn fewer_messages(messages: &SelectedMessages) -> impl Iterator<Item = SelectedMessages> {
    fewer_links(&messages.links).map(|links| SelectedMessages { kind: messages.kind.clone(), links })
}

pub fn fewer_links(links: &SelectedLinks) -> impl Iterator<Item = SelectedLinks> {
    let senders = fewer_nodes(&links.from).map(|from| SelectedLinks { from, ..links.clone() });
    let recipients = fewer_nodes(&links.to).map(|to| SelectedLinks { to, ..links.clone() });
    senders.chain(recipients)
}

/// Returns the lists that lack one node each. A single node stays.
pub fn fewer_nodes(selected: &SelectedNodes) -> impl Iterator<Item = SelectedNodes> {
    let nodes: &[NodeName] = match selected {
        SelectedNodes::Only(nodes) if nodes.len() > 1 => nodes,
        _ => &[],
    };
    (0..nodes.len()).map(|index| [&nodes[..index], &nodes[index + 1..]].concat().into())
}
