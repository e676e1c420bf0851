//! Faults of links and connections.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_proxy::is_between_clients;

use crate::action::{LinkAction, SelectedLinks, SelectedNodes};
use crate::faults::definition::{Effect, EpisodeForm, Fault, RapidForm};
use crate::faults::kinds::{NETWORK, PACKETS, RESETS};
use crate::faults::shape::{has_client_hosts, has_connections, has_links, has_packets, has_peers};
use crate::faults::stage::{Halt, MAX_EPISODE_DELAY, Stage};
use crate::faults::testbed::{MAX_DELAY, Testbed};
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::{Delays, Duplicates, Losses, Partitions};

pub static FAULTS: &[Fault] =
    &[PARTITION, PARTIAL_PARTITION, CLIENT_PARTITION, LOSSY_LINKS, SLOW_LINKS, HELD_LINKS, CONNECTION_RESET];

/// The longest delay of a link between programs that talk TCP or UDP.
const PACKET_DELAY: Span = Span::milliseconds(300);

/// A group of servers is separated from the rest.
const PARTITION: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm { weight: 16, applies_to: has_links, switches: &[Partitions], inject: rapid_partition }),
    episode: Some(EpisodeForm {
        weight: 10,
        applies_to: has_links,
        effect: Effect::Silences,
        inject: episode_partition,
    }),
};

/// Separates a server, or up to half of them, from all or some others, in both directions or in one.
fn rapid_partition(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    // Healing first moves the partition, so that consecutive majorities have few servers in common.
    if testbed.rng.one_in(2) {
        testbed.heal_active_faults()?;
    }
    let first = testbed.draw_target_server();
    partition_around(testbed, first)
}

pub fn episode_partition(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let mut minority = vec![target];
    let mut majority = stage.shape.peers(target);
    while minority.len() + 2 < majority.len() && stage.rng.one_in(2) {
        let index = stage.rng.index(majority.len());
        minority.push(majority.remove(index));
    }
    let mut rest = stage.others(target);
    rest.retain(|server| !minority.contains(server));
    stage.inject(LinkAction::Cut(SelectedLinks::both_ways(minority, rest)))
}

pub fn partition_around(testbed: &mut Testbed<'_>, first: NodeName) -> Result<(), RunEnd> {
    let mut side = vec![first];
    while (side.len() + 1) * 2 <= testbed.target.servers.len() && testbed.rng.one_in(2) {
        let more = testbed.servers_with(|_, server| !side.contains(&server));
        side.push(testbed.rng.one_of(&more));
    }
    let mut rest = testbed.servers_with(|_, server| !side.contains(&server));
    if testbed.rng.one_in(5) {
        rest = vec![testbed.rng.one_of(&rest)];
    }
    // A client that stays with a deposed leader keeps giving it work.
    for client in testbed.target.client_hosts.clone() {
        match testbed.rng.below(4) {
            0 => side.push(client),
            1 => rest.push(client),
            _ => {}
        }
    }
    let (from, to, is_one_way) =
        testbed.rng.weighted(&[(4, (&side, &rest, false)), (1, (&side, &rest, true)), (1, (&rest, &side, true))]);
    let links = SelectedLinks { from: from.clone().into(), to: to.clone().into(), is_one_way };
    // A cut loses what is in flight, and a hold keeps it for later, as a connection of TCP does.
    let has_late_messages = testbed.cluster().held_messages().any(|message| message.to == first);
    if may_hold(testbed) && (testbed.rng.one_in(3) || has_late_messages && !testbed.rng.one_in(4)) {
        testbed.inject(LinkAction::Hold(links.into()))
    } else {
        testbed.inject(LinkAction::Cut(links))
    }
}

/// Returns whether a rapid fault may hold messages instead of losing them.
pub fn may_hold(testbed: &Testbed<'_>) -> bool {
    !testbed.target.has_packets && testbed.draws(Delays)
}

/// A server loses some of its links, perhaps in only one direction.
const PARTIAL_PARTITION: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 9,
        applies_to: has_links,
        effect: Effect::Disturbs,
        inject: episode_partial_partition,
    }),
};

fn episode_partial_partition(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_links(stage, target, stage.others(target));
    stage.inject(LinkAction::Cut(links))
}

/// A client cannot reach some or all servers.
const CLIENT_PARTITION: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm { weight: 10, applies_to: has_client_hosts, switches: &[], inject: rapid_client_partition }),
    episode: Some(EpisodeForm {
        weight: 5,
        applies_to: has_client_hosts,
        effect: Effect::Disturbs,
        inject: episode_client_partition,
    }),
};

/// Cuts a client off from one server or from all, or slows down its links. A cut towards the client loses only the
/// responses, so that it repeats requests which have taken effect.
fn rapid_client_partition(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let hosts = &testbed.target.client_hosts;
    let busy = testbed.focus.and_then(|focus| [focus.from, focus.to].into_iter().find(|node| hosts.contains(node)));
    let client = busy.unwrap_or_else(|| testbed.rng.one_of(hosts));
    let servers =
        if testbed.rng.one_in(2) { vec![testbed.draw_target_server()] } else { testbed.target.servers.clone() };
    let fault = match testbed.rng.below(6) {
        0 => LinkAction::Delay { nodes: client.into(), delay: PACKET_DELAY, jitter: None },
        1 => LinkAction::Cut(SelectedLinks::one_way(client, servers)),
        2 | 3 => LinkAction::Cut(SelectedLinks::one_way(servers, client)),
        _ => LinkAction::Cut(SelectedLinks::both_ways(client, servers)),
    };
    testbed.inject(fault)
}

fn episode_client_partition(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let client = stage.rng.one_of(&stage.shape.client_hosts);
    let servers = if stage.rng.one_in(2) { vec![target] } else { stage.shape.servers.clone() };
    stage.inject(LinkAction::Cut(SelectedLinks::both_ways(client, servers)))
}

/// Links become unreliable.
const LOSSY_LINKS: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm {
        weight: 2,
        applies_to: has_links,
        switches: &[Losses, Delays, Duplicates],
        inject: rapid_lossy_links,
    }),
    episode: Some(EpisodeForm {
        weight: 2,
        applies_to: has_peers,
        effect: Effect::Disturbs,
        inject: episode_lossy_links,
    }),
};

/// Lets all links between servers lose, repeat or reorder messages at random, or slows down some.
fn rapid_lossy_links(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    // The last two choices belong to `--faults packets` if the servers use sockets.
    let kinds = if testbed.target.has_packets { 2 } else { 4 };
    let (kind, fault) = match testbed.rng.below(kinds) {
        0 => (Losses, LinkAction::Loss { percent: testbed.rng.one_of(&[5, 30]) }),
        1 => {
            // Programs that talk TCP are told of no timeouts.
            let delay = if testbed.target.has_packets { PACKET_DELAY } else { MAX_DELAY };
            let delay = testbed.rng.one_of(&[Span::milliseconds(5), delay]);
            (Delays, LinkAction::Delay { nodes: server.into(), delay, jitter: None })
        }
        2 => {
            let delay = Span::milliseconds(5);
            let jitter = Some(Span::milliseconds(4));
            (Delays, LinkAction::Delay { nodes: SelectedNodes::All, delay, jitter })
        }
        _ => {
            let lag = Span::milliseconds(testbed.rng.one_of(&[3, 50]));
            (Duplicates, LinkAction::Duplicate { percent: 30, lag: Some(lag) })
        }
    };
    if testbed.draws(kind) { testbed.inject(fault) } else { Ok(()) }
}

fn episode_lossy_links(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    let percent = stage.rng.one_of(&[5, 30]);
    stage.inject(LinkAction::Loss { percent })
}

/// The links of a server become slow.
const SLOW_LINKS: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 3,
        applies_to: has_peers,
        effect: Effect::Disturbs,
        inject: episode_slow_links,
    }),
};

fn episode_slow_links(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let delay = stage.draw_time(Span::milliseconds(20), MAX_EPISODE_DELAY);
    stage.inject(LinkAction::Delay { nodes: target.into(), delay, jitter: None })
}

/// Some links keep their packets until they are healed.
const HELD_LINKS: Fault = Fault {
    kind: Some(&PACKETS),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 8,
        applies_to: has_peers,
        effect: Effect::Disturbs,
        inject: episode_held_links,
    }),
};

fn episode_held_links(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_any_links(stage, target);
    stage.inject(LinkAction::Hold(links.into()))
}

/// Holds what a server sends to a peer, or what it gets from all. Returns these links.
pub fn hold_one_direction(stage: &mut Stage<'_>, target: NodeName) -> Result<SelectedLinks, Halt> {
    let others = stage.others(target);
    let links = if stage.rng.one_in(3) {
        SelectedLinks::one_way(others, target)
    } else {
        SelectedLinks::one_way(target, stage.rng.one_of(&others))
    };
    stage.inject(LinkAction::Hold(links.clone().into()))?;
    Ok(links)
}

/// TCP connections are reset.
const CONNECTION_RESET: Fault = Fault {
    kind: Some(&RESETS),
    rapid: Some(RapidForm { weight: 16, applies_to: has_packets, switches: &[], inject: rapid_connection_reset }),
    episode: Some(EpisodeForm {
        weight: 6,
        applies_to: has_connections,
        effect: Effect::Disturbs,
        inject: episode_connection_reset,
    }),
};

/// Resets the connections between two nodes. A packet in flight is mostly the target: its sender cannot tell whether it
/// has arrived, and it may be the only acknowledgment of a request.
fn rapid_connection_reset(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let mut pairs = Vec::from_iter(testbed.cluster().connected_nodes());
    // A search targets the links of servers.
    pairs.retain(|pair| pair.0 != pair.1 && !is_between_clients(*pair));
    let busy_pair = testbed.focus.map(|focus| (focus.from.min(focus.to), focus.from.max(focus.to)));
    let pair = match busy_pair {
        Some(pair) if pairs.contains(&pair) && !testbed.rng.one_in(4) => Some(pair),
        _ => testbed.rng.any_of(&pairs),
    };
    let Some((one, other)) = pair else { return Ok(()) };
    testbed.perform(LinkAction::ResetConnections(SelectedLinks::both_ways(one, other)))
}

fn episode_connection_reset(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_any_links(stage, target);
    // Requests take effect meanwhile, and their responses are lost with the connection.
    if stage.kinds.contains(&PACKETS) && stage.rng.one_in(2) {
        stage.perform(LinkAction::Hold(links.clone().into()))?;
        stage.send_rounds(3)?;
        stage.reset_connections(&links)?;
        return stage.perform(LinkAction::Release(links.into()));
    }
    // A flapping link finds what each connection leaks.
    for _ in 0..stage.rng.one_of(&[0, 0, 3, 20]) {
        stage.reset_connections(&links)?;
        stage.idle(Span(stage.scale.0 / 4))?;
    }
    stage.reset_connections(&links)
}

/// Draws the links between a server and one or all of these nodes, in one or both directions.
fn draw_links(stage: &mut Stage<'_>, target: NodeName, peers: Vec<NodeName>) -> SelectedLinks {
    let peers = if stage.rng.one_in(3) { peers } else { vec![stage.rng.one_of(&peers)] };
    match stage.rng.below(3) {
        0 => SelectedLinks::one_way(target, peers),
        1 => SelectedLinks::one_way(peers, target),
        _ => SelectedLinks::both_ways(target, peers),
    }
}

fn draw_any_links(stage: &mut Stage<'_>, target: NodeName) -> SelectedLinks {
    draw_links(stage, target, [stage.others(target), stage.shape.client_hosts.clone()].concat())
}
