//! Tests that no server fails on messages that a healthy server would not send: real messages with altered numbers, and
//! with blocks removed, repeated or reversed. No server panics on one, answers one with an unbounded number of outputs,
//! or persists anything that keeps its next incarnation from starting.
//!
//! Deliberately missing: a check that the cluster still agrees. Servers cannot tell a forged message of a leader from a
//! real one.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Draw, Incarnation, NodeName, Rng, Span, Time, limits};
use splitbrain_core::machine::{AnyInput, AnyMachine, Output, Outputs, Payload, Setup};
use splitbrain_core::store::Value;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::{ProtocolOptions, Timeouts};
use splitbrain_core::wire::request::Write;
use test_series::one_of;

use crate::invariants::{server_index, server_name};
use crate::{PROTOCOLS, Protocol};

const SERVERS: usize = 3;
/// The number of outputs that one message must stay below.
const MAX_OUTPUTS: usize = 200;

struct Server {
    machine: Box<dyn AnyMachine>,
    incarnation: u32,
    records: Vec<Vec<u8>>,
    timers: BTreeMap<String, Time>,
}

struct Cluster {
    protocol: &'static Protocol,
    now: Time,
    servers: Vec<Server>,
    /// Messages in transit: sender, recipient and payload.
    sent: VecDeque<(NodeName, NodeName, Payload)>,
    /// The types and bodies of all messages that servers have received from each other.
    heard: Vec<(String, Json)>,
    writes: u64,
}

fn machine(protocol: &Protocol, place: usize, incarnation: u32) -> Box<dyn AnyMachine> {
    (protocol.server)(Setup {
        name: server_name(place),
        servers: (0..SERVERS).map(server_name).collect(),
        seed: 1,
        incarnation: Incarnation(incarnation),
        timeouts: Timeouts::for_delay(Span(0)),
        protocol_options: ProtocolOptions::default(),
    })
}

impl Cluster {
    fn begin(protocol: &'static Protocol) -> Self {
        let server = |place| Server {
            machine: machine(protocol, place, 0),
            incarnation: 0,
            records: Vec::new(),
            timers: BTreeMap::new(),
        };
        let servers = (0..SERVERS).map(server).collect();
        let (sent, heard) = (VecDeque::new(), Vec::new());
        let mut cluster = Self { protocol, now: Time(0), servers, sent, heard, writes: 0 };
        for place in 0..SERVERS {
            cluster.give(place, AnyInput::Start { records: &[] }).unwrap();
        }
        cluster
    }

    /// Gives a server one input and executes its outputs. Returns the number of outputs, or the reason why the
    /// server refuses the input.
    fn give(&mut self, at: usize, input: AnyInput<'_>) -> Result<usize, String> {
        let server = &mut self.servers[at];
        let mut outputs = Outputs::default();
        let result = server.machine.step(self.now, input, &mut outputs);
        server.machine.flush(&mut outputs);
        let count = outputs.count();
        for output in outputs.drain() {
            match output {
                Output::Persist(record) => server.records.push(record),
                Output::Send { to, payload } | Output::SendEarly { to, payload } if to.is_server() => {
                    self.sent.push_back((server_name(at), to, payload));
                }
                Output::SetTimer { id, after } => drop(server.timers.insert(id.into_owned(), self.now + after)),
                Output::CancelTimer { id } => drop(server.timers.remove(&*id)),
                Output::Send { .. } | Output::SendEarly { .. } | Output::Sync | Output::Complete(_) => {}
            }
        }
        result.map(|()| count).map_err(|error| error.to_string())
    }

    /// Lets time pass: messages arrive, and timers fire.
    fn run(&mut self, span: Span) {
        let end = self.now + span;
        loop {
            while let Some((from, to, payload)) = self.sent.pop_front() {
                let mut body = Vec::new();
                payload.encode(&mut body);
                self.heard.push((payload.kind().to_owned(), serde_json::from_slice(&body).unwrap()));
                // Once forged messages have arrived, servers may refuse each other's messages. That is no failure.
                let _ = self.give(server_index(to), AnyInput::Message { from, payload: &payload });
            }
            let timers =
                (0..SERVERS).flat_map(|at| self.servers[at].timers.iter().map(move |(id, due)| (*due, at, id)));
            let Some((due, at, id)) = timers.min().map(|(due, at, id)| (due, at, id.clone())) else { break };
            if due > end {
                break;
            }
            self.now = self.now.max(due);
            self.servers[at].timers.remove(&id);
            self.give(at, AnyInput::Timer { id: &id }).unwrap();
        }
        self.now = end;
    }

    fn write(&mut self, at: usize) {
        self.writes += 1;
        let (key, value) = (Value::text("k"), Value::Integer(i64::try_from(self.writes).unwrap()));
        let payload = Payload::request(Request::Write(Write { msg_id: self.writes, session: 0, key, value, clock: 0 }));
        let _ = self.give(at, AnyInput::Message { from: NodeName::client(1), payload: &payload });
    }

    fn restart(&mut self, at: usize) {
        let server = &mut self.servers[at];
        server.incarnation += 1;
        server.machine = machine(self.protocol, at, server.incarnation);
        server.timers.clear();
        let records = server.records.clone();
        self.give(at, AnyInput::Start { records: &records }).unwrap_or_else(|why| panic!("its next life: {why}"));
    }
}

/// Collects every number, truth value and list of a message.
fn parts<'j>(json: &'j mut Json, found: &mut Vec<&'j mut Json>) {
    // Lists of objects are searched if their length is even, and altered as a whole otherwise, so that both happen.
    let is_looked_into = json.as_array().is_some_and(|items| items.len() % 2 == 0 && items.iter().any(Json::is_object));
    if is_looked_into {
        for item in json.as_array_mut().unwrap().iter_mut() {
            parts(item, found);
        }
    } else if json.is_object() {
        let fields = json.as_object_mut().unwrap().iter_mut();
        for (_, field) in fields.filter(|(name, _)| *name != "type") {
            parts(field, found);
        }
    } else if json.is_number() || json.is_boolean() || json.is_array() {
        found.push(json);
    }
}

/// Changes one randomly drawn number, truth value or list of a message.
fn alter(message: &mut Json, rng: &mut Rng) {
    let mut found = Vec::new();
    parts(message, &mut found);
    if found.is_empty() {
        return;
    }
    let chosen = rng.index(found.len());
    let part = &mut *found[chosen];
    match part {
        Json::Number(number) => {
            let number = number.as_u64().unwrap_or_default();
            let near = [number.wrapping_add(1), number.saturating_sub(1), number.wrapping_add(1000), 0, 1];
            let far = [u64::MAX, u64::MAX - 1, limits::GREATEST_TERM, limits::GREATEST_TERM - 1, 1 << 40];
            let drawn = if rng.below(2) == 0 { rng.one_of(&near) } else { rng.one_of(&far) };
            *part = json!(drawn);
        }
        Json::Bool(truth) => *truth = !*truth,
        Json::Array(items) => match rng.below(3) {
            0 => drop(items.pop()),
            1 => items.extend(items.first().cloned()),
            _ => items.reverse(),
        },
        Json::Object(_) | Json::String(_) | Json::Null => unreachable!("no part"),
    }
}

#[test]
fn servers_survive_malformed_messages() {
    for protocol in PROTOCOLS {
        let (mut taken, mut refused) = (0, 0);
        let seeds = (0..400).step_by(one_of(134));
        let runs = seeds.clone().count();
        for seed in seeds {
            let mut rng = Rng::new(Draw::of(seed).named(protocol.name));
            let mut cluster = Cluster::begin(protocol);
            for at in [0, 1, 2, 0, 1, 2] {
                cluster.run(Span::milliseconds(700));
                cluster.write(at);
            }
            cluster.run(Span::seconds(2));
            cluster.restart(1);
            cluster.run(Span::seconds(2));
            for round in 0..300 {
                let (kind, mut message) = cluster.heard[rng.index(cluster.heard.len())].clone();
                for _ in 0..rng.below(4) {
                    alter(&mut message, &mut rng);
                }
                let at = rng.index(SERVERS);
                let from = server_name((at + 1 + rng.index(SERVERS - 1)) % SERVERS);
                let payload = Payload::text(&kind, &message.to_string());
                match cluster.give(at, AnyInput::Message { from, payload: &payload }) {
                    Ok(count) => {
                        assert!(count < MAX_OUTPUTS, "{count} outputs come of {message}");
                        taken += 1;
                    }
                    Err(_) => refused += 1,
                }
                match round % 10 {
                    3 => cluster.write(at),
                    6 => cluster.run(Span::milliseconds(50 * rng.below(20))),
                    9 => cluster.restart(at),
                    _ => {}
                }
            }
        }
        assert!(taken > 50 * runs && refused > 5 * runs, "{}: {taken} were taken, {refused} refused", protocol.name);
    }
}
