//! Collects the abstract states of a run. Their number measures how much of a protocol a search has covered.
//!
//! An abstract state describes all servers, in any order. For each server it contains: whether it runs, is paused or
//! down; its role; how many servers have a greater term, a longer chain or another store; whether requests are queued;
//! whether its last crash lost data of its disk; and how many servers it cannot hear, or cannot reach. Names, values,
//! times and exact numbers are left out. If a program reports no state, the `type` of the last message that it received
//! stands for its state. States are collected whenever time advances.
//!
//! Deliberately missing: state that a server does not report, such as its vote.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::LazyLock;

use memchr::memmem;
use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, MessageEnd, NodeEvent, NodeProgram, Observer};
use splitbrain_core::wire::{Digest, ServerRole, StateChange};
use xxhash_rust::xxh3::xxh3_64;

/// An abstract state: 32 bits of its hash.
pub type StateCode = u32;

/// Counts of servers above this number are not distinguished.
const MANY: usize = 3;

/// An observer that collects the abstract states of a run. Clones share them.
#[derive(Clone, Default)]
pub struct StateObserver(Rc<RefCell<Servers>>);

impl StateObserver {
    /// Takes out the states that were reached.
    #[must_use]
    pub fn take(&self) -> BTreeSet<StateCode> {
        let mut servers = self.0.borrow_mut();
        servers.note_state();
        std::mem::take(&mut servers.seen)
    }
}

/// The servers of a run, as far as abstract states depend on them.
#[derive(Default)]
struct Servers {
    /// The servers, in the order in which they were first started.
    servers: Vec<(NodeName, ServerView)>,
    /// The directions of links, from and to, that are cut or held.
    closed: Vec<(NodeName, NodeName)>,
    now: Time,
    /// Whether the state may have changed since the last one was collected.
    has_changed: bool,
    seen: BTreeSet<StateCode>,
    /// A buffer that is kept between calls, to save allocations.
    codes: Vec<u32>,
}

/// What is known of a server.
#[derive(Default)]
struct ServerView {
    life: Life,
    role: Option<ServerRole>,
    term: u64,
    length: u64,
    store: Digest,
    has_queue: bool,
    has_lost_writes: bool,
    /// Whether the server runs a user's program.
    runs_user_program: bool,
    /// A hash of the `type` of the last message that it received. 0 for the included servers.
    last_message: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Life {
    #[default]
    Runs,
    Paused,
    Down,
}

impl Observer for StateObserver {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut servers = self.0.borrow_mut();
        if header.at > servers.now {
            servers.note_state();
            servers.now = header.at;
        }
        servers.has_changed |= match event {
            Event::Node(name, event) if name.is_server() => servers.note(*name, event),
            Event::Outside { message, end: MessageEnd::Arrival, .. } if message.to.is_server() => {
                servers.server(message.to).note_message(message.kind.as_bytes())
            }
            _ => false,
        };
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        if let Measure::Closed { links } = measure {
            let mut servers = self.0.borrow_mut();
            servers.closed = links.to_vec();
            servers.has_changed = true;
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

impl Servers {
    fn server(&mut self, name: NodeName) -> &mut ServerView {
        let known = self.servers.iter().position(|(known, _)| *known == name);
        let index = known.unwrap_or_else(|| {
            self.servers.push((name, ServerView::default()));
            self.servers.len() - 1
        });
        &mut self.servers[index].1
    }

    /// Records an event of a server. Returns whether the abstract state may have changed.
    fn note(&mut self, name: NodeName, event: &NodeEvent<'_>) -> bool {
        let server = self.server(name);
        match event {
            // Most steps change nothing, and this is called for every step.
            NodeEvent::Step { changes, .. } if !server.runs_user_program && changes.is_empty() => return false,
            NodeEvent::Step { changes, line, .. } if server.runs_user_program => {
                let kind = kind_of(line).unwrap_or_default();
                // `|` and not `||`: the message must be noted even if the state changes.
                return server.change(changes) | server.note_message(kind);
            }
            NodeEvent::Step { changes, .. } => return server.change(changes),
            NodeEvent::Started { program, .. } => {
                server.life = Life::Runs;
                server.runs_user_program = matches!(program, NodeProgram::Command { .. });
            }
            NodeEvent::Died { losses, .. } => {
                server.life = Life::Down;
                server.has_lost_writes = !losses.is_empty();
            }
            NodeEvent::DiskLost(losses) => server.has_lost_writes = !losses.is_empty(),
            NodeEvent::Paused => server.life = Life::Paused,
            NodeEvent::Resumed => server.life = Life::Runs,
            _ => return false,
        }
        true
    }

    /// Adds the hash of the present state, if it may have changed.
    fn note_state(&mut self) {
        if !std::mem::take(&mut self.has_changed) {
            return;
        }
        let Self { servers, closed, codes, .. } = self;
        codes.clear();
        codes.extend(servers.iter().map(|(name, server)| {
            let role = server.role.map_or(0, |role| 1 + role as usize);
            let (mut later_terms, mut longer, mut others) = (0, 0, 0);
            for (_, other) in servers.iter() {
                later_terms += usize::from(other.term > server.term);
                longer += usize::from(other.length > server.length);
                others += usize::from(other.store != server.store);
            }
            let unheard = closed.iter().filter(|(_, to)| to == name).count();
            let unreached = closed.iter().filter(|(from, _)| from == name).count();
            let flags = usize::from(server.has_queue) | usize::from(server.has_lost_writes) << 1;
            let counts = [later_terms, longer, others, unheard, unreached].map(|count| count.min(MANY));
            // The role takes 3 bits, each count 2, the flags and the life 4, and the message type 8.
            let code = counts.into_iter().fold(role, |code, count| code << 2 | count);
            let code = code << 4 | flags << 2 | server.life as usize;
            u32::try_from(code << 8 | usize::from(server.last_message)).expect("25 bits")
        }));
        // Without the names, and in sorted order, it does not matter which server is in which state.
        codes.sort_unstable();
        let bytes: Vec<u8> = codes.iter().flat_map(|code| code.to_le_bytes()).collect();
        self.seen.insert(xxh3_64(&bytes) as StateCode);
    }
}

impl ServerView {
    fn note_message(&mut self, kind: &[u8]) -> bool {
        let [hash, ..] = xxh3_64(kind).to_le_bytes();
        std::mem::replace(&mut self.last_message, hash) != hash
    }

    /// Records the changes that a server reports. Returns whether there are any.
    fn change(&mut self, changes: &StateChange) -> bool {
        let StateChange { digest, length, role, term, queued, store: _ } = changes;
        self.store = digest.unwrap_or(self.store);
        self.length = length.unwrap_or(self.length);
        self.term = term.unwrap_or(self.term);
        self.role = role.or(self.role);
        self.has_queue = queued.map_or(self.has_queue, |queued| queued > 0);
        digest.is_some() || length.is_some() || role.is_some() || term.is_some() || queued.is_some()
    }
}

/// Returns the `type` of the message on a line that a node received.
fn kind_of(line: &[u8]) -> Option<&[u8]> {
    const KEY: &[u8] = b"\"type\":\"";
    static FINDER: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new(KEY));
    let kind = &line[FINDER.find(line)? + KEY.len()..];
    kind.split(|&byte| byte == b'"').next()
}

#[cfg(test)]
mod tests {
    use splitbrain_core::trace::StepMessages;

    use super::*;

    const NAMES: [NodeName; 3] = [NodeName::server(1), NodeName::server(2), NodeName::server(3)];

    /// Returns the states of three servers that have these events.
    fn states(events: &[(usize, NodeEvent<'_>)]) -> BTreeSet<StateCode> {
        let mut observer = StateObserver::default();
        let started = NAMES.map(|name| {
            (name, NodeEvent::Started { incarnation: Default::default(), program: NodeProgram::Protocol("raft") })
        });
        let events = started.into_iter().chain(events.iter().map(|(server, event)| (NAMES[*server], *event)));
        for (number, (name, event)) in (1..).zip(events) {
            observer.observe(EventHeader { event: number, at: Time(number) }, &Event::Node(name, event)).unwrap();
        }
        observer.take()
    }

    #[test]
    fn a_state_is_the_same_whoever_is_in_it_and_whatever_its_numbers_are() {
        let with_term =
            |term| StateChange { term: Some(term), role: Some(ServerRole::Leader), ..StateChange::default() };
        let (seven, nine) = (with_term(7), with_term(9));
        let messages = StepMessages::default();
        let step = |changes| NodeEvent::Step {
            now: Time(0),
            messages: &messages,
            line: b"",
            outputs: b"",
            changes,
            log: "",
            log_bytes: None,
        };
        let first = states(&[(0, step(&seven))]);
        assert_eq!(first.len(), 4, "one, two and three servers, and a leader");
        assert_eq!(states(&[(2, step(&nine))]), first);
        assert_eq!(states(&[(2, step(&nine)), (2, step(&seven))]), first);
        assert!(states(&[(0, step(&nine)), (1, step(&seven))]).len() > first.len());
        assert!(states(&[(0, step(&nine)), (1, NodeEvent::Paused)]).len() > first.len());
    }

    #[test]
    fn the_type_of_a_line_is_read() {
        assert_eq!(kind_of(br#"{"src":"n1","body":{"type":"read","msg_id":1}}"#), Some(&b"read"[..]));
        assert_eq!(kind_of(b"{}"), None);
    }
}
