//! The states of a cluster as values that can be copied and compared, and the transitions between them.
//!
//! The model knows nothing about protocols. It remembers what each node did with an input in a state, and has to be
//! told what a node does with any other.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use crate::action::CrashTrigger;
use crate::scope::Scope;
use crate::scope::script::{Activity, KeyAccess, NodeObservation, ScopeAction, ScopeSubject, Slot, Transition};

/// The state of a cluster between two transitions.
///
/// Invariants:
/// 1. `in_flight` is sorted by link, and within a link by the time of sending.
#[derive(Clone, Default)]
pub(super) struct GlobalState {
    /// The state of each node, as an index of [`ScopeModel::locals`].
    locals: [u32; Slot::COUNT],
    in_flight: Vec<ModelMessage>,
    /// The number of operations that have begun, and of the clients that have begun them.
    operations: u8,
    clients: u8,
    /// For each operation, a bit for each client that was busy when it began. Checks of histories depend on which
    /// operations overlap, and no node knows that.
    overlaps: u32,
    /// The link on which the request of the last operation is under way.
    arriving: Option<(Slot, Slot)>,
    /// The number of faults so far, and whether an election was among them. Neither is part of the hash.
    pub faults: u8,
    pub has_election: bool,
}

/// A message on a link.
#[derive(Clone, Copy)]
struct ModelMessage {
    link: (Slot, Slot),
    /// The number of the body. Equal bodies have equal numbers.
    body: u32,
}

impl GlobalState {
    /// Returns whether no message is under way.
    pub fn is_quiet(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Returns the link of a message that arrives before anything else happens: an answer, or a new request.
    pub fn urgent_link(&self) -> Option<(Slot, Slot)> {
        self.in_flight.iter().map(|message| message.link).find(|(_, to)| !to.is_server()).or(self.arriving)
    }

    /// Returns whether a scope leaves out a transition that its bounds allow, because of an election.
    pub fn is_left_out(&self, transition: &Transition, scope: Scope) -> bool {
        let operations = self.operations + u8::from(matches!(transition.action, ScopeAction::Begin { .. }));
        let has_election_and_other_fault =
            (self.has_election || transition.is_election()) && self.faults + transition.faults() > 1;
        has_election_and_other_fault && operations > (scope.operations - 1).max(1)
    }

    /// Returns the links to a node on which no message is under way.
    pub fn empty_links_to(&self, node: Slot) -> LinkSet {
        Slot::all().map(|from| (from, node)).filter(|link| self.oldest(*link).is_none()).collect()
    }

    /// Returns a hash of all that the other nodes depend on while this one takes no step.
    pub fn hash_without(&self, node: Slot) -> u128 {
        let in_flight = self.in_flight.iter().filter(|message| message.link.1 != node).copied().collect();
        let mut rest = Self { locals: self.locals, in_flight, ..Self::default() };
        rest.locals[node.index()] = u32::MAX;
        rest.hash()
    }

    /// Returns the states of the servers.
    pub fn servers(&self, scope: Scope) -> &[u32] {
        &self.locals[..usize::from(scope.servers)]
    }

    pub fn hash(&self) -> u128 {
        let mut bytes = Vec::with_capacity(size_of::<Self>() + size_of_val(&*self.in_flight));
        for number in self.locals.iter().chain([&self.overlaps]) {
            bytes.extend(number.to_le_bytes());
        }
        for ModelMessage { link: (from, to), body } in &self.in_flight {
            bytes.extend([from.0, to.0]);
            bytes.extend(body.to_le_bytes());
        }
        xxh3_128(&bytes)
    }

    fn oldest(&self, link: (Slot, Slot)) -> Option<usize> {
        self.in_flight.iter().position(|message| message.link == link)
    }

    fn enqueue(&mut self, message: ModelMessage) {
        self.in_flight.insert(self.in_flight.partition_point(|other| other.link <= message.link), message);
    }
}

/// A set of links, each in one direction.
#[derive(Clone, Copy, Default)]
pub(super) struct LinkSet(u128);

impl LinkSet {
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub fn is_disjoint(self, other: Self) -> bool {
        self.0 & other.0 == 0
    }
}

impl FromIterator<(Slot, Slot)> for LinkSet {
    fn from_iter<I: IntoIterator<Item = (Slot, Slot)>>(links: I) -> Self {
        Self(links.into_iter().fold(0, |bits, (from, to)| bits | 1 << (from.index() * Slot::COUNT + to.index())))
    }
}

/// What is known about the nodes of a cluster.
pub(super) struct ScopeModel {
    has_consensus: bool,
    locals: Vec<LocalState>,
    /// The index of each local state, by its hash.
    indices: BTreeMap<u128, u32>,
    /// The number of each body of a message, by its hash.
    bodies: BTreeMap<u128, u32>,
}

/// A state of one node.
struct LocalState {
    observation: NodeObservation,
    /// The terms in which the server has led. `verify leaders` remembers them, and a server need not.
    led: Vec<u64>,
    reactions: Vec<(LocalInput, LocalEffect)>,
}

/// An input of a node: a transition, with the body of the message that it delivers.
#[derive(Clone, PartialEq, Eq, Hash)]
struct LocalInput {
    transition: Transition,
    body: Option<u32>,
}

/// What a node does with an input.
struct LocalEffect {
    next: u32,
    sent: Vec<ModelMessage>,
    /// The messages that leave before the sync, as in [`Transition::crash_after`].
    early: Vec<Arc<CrashTrigger>>,
}

impl ScopeModel {
    /// Returns a model that knows only the first state of each node, and the first state of the cluster.
    pub fn new(subject: &ScopeSubject<'_>, observations: &[(Slot, NodeObservation)]) -> (Self, GlobalState) {
        let has_consensus = subject.has_consensus();
        let mut model = Self { has_consensus, locals: Vec::new(), indices: BTreeMap::new(), bodies: BTreeMap::new() };
        let mut state = GlobalState::default();
        for &(node, observation) in observations {
            let led = Vec::from_iter(observation.leads_in);
            state.locals[node.index()] = model.intern(hash_of(&(node, observation.state, &led)), observation, led);
        }
        (model, state)
    }

    /// Returns the actions that are possible in a state within the bounds of a scope, those without faults first.
    pub fn actions(&self, state: &GlobalState, scope: Scope) -> Vec<ScopeAction> {
        if let Some((from, to)) = state.urgent_link() {
            return vec![ScopeAction::Deliver { from, to }];
        }
        let links = || state.in_flight.chunk_by(|one, other| one.link == other.link).map(|messages| messages[0].link);
        let mut actions: Vec<_> = links().map(|(from, to)| ScopeAction::Deliver { from, to }).collect();
        if state.operations < scope.operations {
            self.add_operations(state, scope, &mut actions);
        }
        if state.faults < scope.faults {
            let servers = Slot::servers(scope.servers);
            let nodes = servers.clone().chain(Slot::clients(state.clients));
            actions
                .extend(links().filter(|(from, _)| from.is_server()).map(|(from, to)| ScopeAction::Lose { from, to }));
            actions.extend(servers.clone().map(ScopeAction::Crash));
            if self.has_consensus {
                actions.extend(servers.map(ScopeAction::Nominate));
            }
            actions
                .extend(nodes.filter(|node| self.local(state, *node).observation.has_timer).map(ScopeAction::Timeout));
        }
        actions
    }

    fn add_operations(&self, state: &GlobalState, scope: Scope, actions: &mut Vec<ScopeAction>) {
        let number = state.operations + 1;
        // A get before the first put can only find nothing. One that overlaps the put may begin after it.
        let accesses: &[_] = if number == 1 { &[KeyAccess::Put] } else { &[KeyAccess::Put, KeyAccess::Get] };
        // Clients that have done nothing are interchangeable, so only the first of them begins.
        for client in Slot::clients(state.clients + 1).filter(|client| !self.local(state, *client).observation.is_busy)
        {
            for &access in accesses {
                for server in Slot::servers(scope.servers) {
                    actions.push(ScopeAction::Begin { client, server, number, access });
                }
            }
        }
    }

    /// Returns the messages after which a server can crash within a transition that the model knows.
    pub fn crash_points(&self, state: &GlobalState, transition: &Transition) -> Vec<Arc<CrashTrigger>> {
        match self.reaction(state, transition.node(), &input(state, transition)) {
            Some(reaction) if !transition.has_crash() => reaction.early.clone(),
            _ => Vec::new(),
        }
    }

    /// Returns the link of each message that a node sends in a transition that the model knows.
    pub fn sent_links(&self, state: &GlobalState, transition: &Transition) -> impl Iterator<Item = (Slot, Slot)> {
        let reaction = self.reaction(state, transition.node(), &input(state, transition));
        reaction.expect("the model knows the transition").sent.iter().map(|message| message.link)
    }

    /// Returns the state after a transition, or `None` if the model has to [learn](Self::learn) it first.
    pub fn after(&self, state: &GlobalState, transition: &Transition) -> Option<GlobalState> {
        let mut next = state.clone();
        next.faults += transition.faults();
        next.has_election |= transition.is_election();
        match transition.action {
            ScopeAction::Lose { from, to } => {
                next.in_flight.retain(|message| message.link != (from, to));
                return Some(next);
            }
            ScopeAction::Deliver { from, to } => _ = next.in_flight.remove(state.oldest((from, to))?),
            ScopeAction::Begin { client, server, .. } => self.note_operation(&mut next, client, server),
            ScopeAction::Crash(_) | ScopeAction::Timeout(_) | ScopeAction::Nominate(_) => {}
        }
        if transition.has_crash() {
            next.in_flight.retain(|message| message.link.1 != transition.node());
        }
        let input = input(state, transition);
        for node in self.affected(state, transition) {
            let reaction = self.reaction(state, node, &input)?;
            next.locals[node.index()] = reaction.next;
            for message in reaction.sent.iter() {
                next.enqueue(*message);
            }
        }
        next.arriving = next.arriving.filter(|link| next.oldest(*link).is_some());
        Some(next)
    }

    fn note_operation(&self, state: &mut GlobalState, client: Slot, server: Slot) {
        for other in Slot::clients(state.clients) {
            state.overlaps = state.overlaps << 1 | u32::from(self.local(state, other).observation.is_busy);
        }
        state.clients += u8::from(Slot::clients(state.clients).all(|other| other != client));
        state.operations += 1;
        state.arriving = Some((client, server));
    }

    /// Returns the nodes whose state a transition may change. Without consensus, clients are told of a crash.
    pub fn affected(&self, state: &GlobalState, transition: &Transition) -> impl Iterator<Item = Slot> + use<> {
        let told = if transition.has_crash() && !self.has_consensus { state.clients } else { 0 };
        std::iter::once(transition.node()).chain(Slot::clients(told))
    }

    /// Remembers what the [affected](Self::affected) nodes did in a transition, and what they look like after it.
    pub fn learn(&mut self, state: &GlobalState, transition: &Transition, activity: &Activity) {
        let input = input(state, transition);
        for &(node, observation) in &activity.observations {
            if self.reaction(state, node, &input).is_some() {
                continue;
            }
            let before = state.locals[node.index()];
            let is_changed = node == transition.node() || activity.stepped.contains(&node);
            let next = if is_changed { self.successor(node, before, &input, observation) } else { before };
            let sent = activity.sent.iter().filter(|message| message.from == node);
            let sent = sent.map(|message| ModelMessage {
                link: (node, message.to),
                body: number_of(&mut self.bodies, message.body),
            });
            let reaction = LocalEffect { next, sent: sent.collect(), early: early_messages(activity) };
            self.locals[before as usize].reactions.push((input.clone(), reaction));
        }
    }

    /// Returns the state of a node that has had an input in the state `before`.
    fn successor(&mut self, node: Slot, before: u32, input: &LocalInput, observation: NodeObservation) -> u32 {
        let mut led = self.locals[before as usize].led.clone();
        led.extend(observation.leads_in.filter(|term| !led.contains(term)));
        let hash = if observation.state.is_some() {
            hash_of(&(node, observation.state, &led))
        } else {
            hash_of(&(before, input))
        };
        self.intern(hash, observation, led)
    }

    fn intern(&mut self, hash: u128, observation: NodeObservation, led: Vec<u64>) -> u32 {
        let index = number_of(&mut self.indices, hash);
        if index as usize == self.locals.len() {
            self.locals.push(LocalState { observation, led, reactions: Vec::new() });
        }
        index
    }

    fn local(&self, state: &GlobalState, node: Slot) -> &LocalState {
        &self.locals[state.locals[node.index()] as usize]
    }

    fn reaction(&self, state: &GlobalState, node: Slot, input: &LocalInput) -> Option<&LocalEffect> {
        self.local(state, node).reactions.iter().find(|(known, _)| known == input).map(|(_, reaction)| reaction)
    }
}

fn input(state: &GlobalState, transition: &Transition) -> LocalInput {
    let delivered =
        if let ScopeAction::Deliver { from, to } = transition.action { state.oldest((from, to)) } else { None };
    LocalInput { transition: transition.clone(), body: delivered.map(|index| state.in_flight[index].body) }
}

/// Returns the messages that left before the sync. `crash … when sends` finds the first of a type to a node, so later
/// ones are left out.
fn early_messages(activity: &Activity) -> Vec<Arc<CrashTrigger>> {
    let mut early = Vec::new();
    for message in &activity.sent[..activity.before_sync] {
        let (kind, to) = (message.kind.as_str().into(), message.to.name().into());
        let trigger = Arc::new(CrashTrigger::Sends { kind, to, is_before: false });
        if !early.contains(&trigger) {
            early.push(trigger);
        }
    }
    early
}

/// Returns the number of a hash. A new hash gets the next number.
fn number_of(numbers: &mut BTreeMap<u128, u32>, hash: u128) -> u32 {
    let next = u32::try_from(numbers.len()).expect("fewer than the limit of states");
    *numbers.entry(hash).or_insert(next)
}

fn hash_of(value: &impl Hash) -> u128 {
    let mut hasher = Xxh3::new();
    value.hash(&mut hasher);
    hasher.digest128()
}
