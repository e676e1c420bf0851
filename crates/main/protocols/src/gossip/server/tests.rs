//! Tests of a single gossip server, and of several on a network that delivers in order.

use std::collections::VecDeque;
use std::rc::Rc;

use proptest::prelude::*;
use splitbrain_core::base::{Span, limits};
use splitbrain_core::ledger::chain::verify;
use splitbrain_core::machine::Output;
use splitbrain_core::store::Value;
use splitbrain_core::wire::Digest;
use splitbrain_core::wire::control::{Part, ProtocolOptions, StabilizeRound, Timeouts};
use test_series::case_count;

use super::*;
use crate::gossip::messages::StabilizePhase;

const A: NodeName = NodeName::server(1);
const B: NodeName = NodeName::server(2);
const C: NodeName = NodeName::server(3);
const CLIENT: NodeName = NodeName::client(9);
const OTHER_CLIENT: NodeName = NodeName::client(8);

type Sent = (NodeName, Payload);

/// A server whose invariants are checked after every step.
struct Bench {
    server: GossipServer,
    digest: Digest,
    /// Whether the server has set the timer that sends more pieces.
    is_to_be_woken: bool,
    /// The records that the server has persisted.
    records: Vec<Vec<u8>>,
}

impl Bench {
    fn new(name: NodeName) -> Self {
        Self::of_life(name, 0)
    }

    fn of_life(name: NodeName, incarnation: u32) -> Self {
        let timeouts = Timeouts { retry: Span::milliseconds(300), election: Span::milliseconds(300) };
        let incarnation = Incarnation(incarnation);
        let setup = Setup {
            name,
            servers: vec![A, B, C],
            seed: 1,
            incarnation,
            timeouts,
            protocol_options: ProtocolOptions::default(),
        };
        let mut server = GossipServer::new(&setup);
        let digest = server.take_changes().digest.expect("the first report has one");
        Self { server, digest, is_to_be_woken: false, records: Vec::new() }
    }

    fn step(&mut self, input: Input<'_, GossipMessage>) -> Result<Vec<Sent>, Violation> {
        let mut outputs = Outputs::default();
        self.server.step(Time(0), input, &mut outputs)?;
        self.digest = self.server.take_changes().digest.unwrap_or(self.digest);
        let greatest = self.entries().iter().map(|entry| entry.stamp.clock).max().unwrap_or(0);
        assert!(self.server.clock >= greatest, "the clock is below a write that it has seen");
        let sent: Vec<_> = outputs.drain().filter_map(|output| self.note(output)).collect();
        let pieces = sent.iter().filter(|(_, payload)| payload.kind() == "stabilize").count();
        assert!(pieces <= limits::PIECES_IN_A_STEP, "{pieces} pieces in one step");
        Ok(sent)
    }

    fn note(&mut self, output: Output) -> Option<Sent> {
        match output {
            Output::Send { to, payload } | Output::SendEarly { to, payload } => Some((to, payload)),
            Output::Persist(record) => {
                self.records.push(record);
                None
            }
            Output::Sync => None,
            Output::SetTimer { id, after } => {
                assert_eq!((&*id, after), (PIECES, Span(0)));
                self.is_to_be_woken = true;
                None
            }
            Output::CancelTimer { .. } | Output::Complete(_) => panic!("a server has no business to: {output:?}"),
        }
    }

    fn wake(&mut self) -> Vec<Sent> {
        assert!(std::mem::take(&mut self.is_to_be_woken), "it did not ask for it");
        self.step(Input::Timer { id: PIECES }).unwrap()
    }

    fn request(&mut self, from: NodeName, request: &Request) -> Vec<Sent> {
        self.step(Input::Request { from, request }).unwrap()
    }

    fn write(&mut self, from: NodeName, msg_id: u64, key: &str, value: &str, clock: u64) -> Vec<Sent> {
        let write = Write { msg_id, session: 0, key: key.into(), value: value.into(), clock };
        self.request(from, &Request::Write(write))
    }

    fn read(&mut self, key: &str, after: Option<Stamp>) -> Response {
        let read = Read { msg_id: 77, session: 0, key: key.into(), after };
        match self.request(CLIENT, &Request::Read(read)).as_slice() {
            [(CLIENT, Payload::Response(answer))] => answer.response.clone(),
            sent => panic!("one answer: {sent:?}"),
        }
    }

    fn hear(&mut self, from: NodeName, entry: &GossipWrite) -> Result<Vec<Sent>, Violation> {
        let message = GossipMessage::Write(Replicated { entry: entry.clone() });
        self.step(Input::Peer { from, message: &message })
    }

    fn piece(
        &mut self,
        from: NodeName,
        round: u64,
        phase: StabilizePhase,
        entries: &[GossipWrite],
        more: bool,
    ) -> Vec<Sent> {
        let piece = StorePiece { round, phase, entries: entries.to_vec(), more };
        self.step(Input::Peer { from, message: &GossipMessage::Stabilize(Rc::new(piece)) }).unwrap()
    }

    fn stabilize(&mut self, round: u64, parent: Option<NodeName>, children: &[NodeName]) -> Vec<Sent> {
        let order = Control::Stabilize(StabilizeRound { round, parent, children: children.to_vec() });
        self.step(Input::Control(&order)).unwrap()
    }

    fn entries(&self) -> Vec<GossipWrite> {
        self.server.replica.pieces().concat()
    }

    fn store(&self) -> Vec<(Value, Value)> {
        self.entries().into_iter().map(|entry| (entry.key, entry.value)).collect()
    }

    /// Returns the operations of the server's chain, after checking its hashes.
    fn chain(&self) -> Vec<String> {
        let (mut blocks, mut more) = (Vec::new(), true);
        while more {
            let question = Inspect { msg_id: 1, part: Part::Chain, skip: blocks.len() as u64 };
            let answer = self.server.inspect(&question).expect("a server shows its chain");
            blocks.extend(answer.chain.expect("it was asked for"));
            more = answer.more;
        }
        assert_eq!(verify(&blocks), Ok(()));
        blocks.into_iter().map(|block| block.operation).collect()
    }
}

/// Returns the stamp in the answer to a write.
fn answered(sent: &[Sent]) -> Stamp {
    let stamps: Vec<_> = sent
        .iter()
        .filter_map(|(_, payload)| match payload {
            Payload::Response(answer) => match &answer.response {
                Response::Write(WriteOk { stamp, .. }) => *stamp,
                other => panic!("a write is answered: {other:?}"),
            },
            Payload::Request(_) | Payload::Peer(_) | Payload::Text(_) | Payload::Packet(_) => None,
        })
        .collect();
    assert_eq!(stamps.len(), 1, "one answer with a stamp: {sent:?}");
    stamps[0]
}

/// Returns the messages to other servers, each encoded and decoded as on a pipe.
fn to_peers(sent: &[Sent]) -> Vec<(NodeName, GossipMessage)> {
    let decode = |payload: &Payload| {
        let mut json = Vec::new();
        payload.encode(&mut json);
        assert!(json.len() < limits::LINE_BYTES);
        let json = String::from_utf8(json).unwrap();
        <GossipMessage as splitbrain_core::machine::Message>::decode(payload.kind(), &json).unwrap().unwrap()
    };
    sent.iter()
        .filter(|(_, payload)| matches!(payload, Payload::Peer(_)))
        .map(|(to, payload)| (*to, decode(payload)))
        .collect()
}

fn code(response: &Response) -> ErrorCode {
    match response {
        Response::Error(ErrorBody { code, .. }) => *code,
        Response::Read(_) | Response::Write(_) | Response::CompareAndSet(_) => panic!("a refusal: {response:?}"),
    }
}

fn value(response: &Response) -> &Value {
    match response {
        Response::Read(ReadOk { value, .. }) => value,
        Response::Error(_) | Response::Write(_) | Response::CompareAndSet(_) => panic!("a value: {response:?}"),
    }
}

fn stamp(clock: u64, server: NodeName) -> Stamp {
    Stamp { clock, server, incarnation: Incarnation(0) }
}

fn entry(key: &str, value: &str, stamp: Stamp) -> GossipWrite {
    let request = RequestId { client: OTHER_CLIENT, session: 0, sequence: stamp.clock };
    let nonce = Nonce::search(&Operation::Put { key: key.into(), value: value.into() }.to_string());
    GossipWrite { key: key.into(), value: value.into(), stamp, request, nonce }
}

#[test]
fn a_write_is_answered_and_sent_once_to_every_other_server() {
    let mut server = Bench::new(B);
    let sent = server.write(CLIENT, 1, "a", "1", 0);
    assert_eq!(answered(&sent), stamp(1, B));
    let written =
        GossipWrite { request: RequestId { client: CLIENT, session: 0, sequence: 1 }, ..entry("a", "1", stamp(1, B)) };
    let message = GossipMessage::Write(Replicated { entry: written });
    assert_eq!(to_peers(&sent), [(A, message.clone()), (C, message)]);
    assert_eq!(sent.len(), 3);
}

#[test]
fn a_replicated_write_is_not_passed_on() {
    let mut server = Bench::new(B);
    assert!(server.hear(A, &entry("a", "1", stamp(1, A))).unwrap().is_empty());
    assert_eq!(value(&server.read("a", None)), &"1".into());
}

#[test]
fn members_that_join_later_get_writes_too() {
    let mut server = Bench::new(A);
    let later = NodeName::server(7);
    server.step(Input::Control(&Control::Members { servers: vec![A, later] })).unwrap();
    let recipients: Vec<_> = to_peers(&server.write(CLIENT, 1, "a", "1", 0)).into_iter().map(|(to, _)| to).collect();
    assert_eq!(recipients, [later]);
}

#[test]
fn duplicate_request_gets_same_stamp_without_side_effects() {
    let mut server = Bench::new(A);
    let first = answered(&server.write(CLIENT, 1, "a", "1", 0));
    server.write(OTHER_CLIENT, 1, "a", "2", 0);
    let digest = server.digest;
    let again = server.write(CLIENT, 1, "a", "1", 0);
    assert_eq!((answered(&again), again.len()), (first, 1));
    assert_eq!((server.chain(), server.digest), (vec!["put a 1".to_owned(), "put a 2".to_owned()], digest));
}

#[test]
fn an_older_request_of_a_session_is_ignored_and_one_of_a_newer_session_is_not() {
    let mut server = Bench::new(A);
    server.write(CLIENT, 5, "a", "new", 0);
    assert!(server.write(CLIENT, 4, "a", "old", 0).is_empty());
    assert_eq!(value(&server.read("a", None)), &"new".into());
    let next_life = Write { msg_id: 1, session: 1, key: "a".into(), value: "newer".into(), clock: 0 };
    answered(&server.request(CLIENT, &Request::Write(next_life)));
    assert!(server.write(CLIENT, 6, "a", "of the life before", 0).is_empty());
    assert_eq!(server.chain(), ["put a new", "put a newer"]);
}

#[test]
fn a_write_wins_over_everything_that_server_or_client_have_seen() {
    let mut server = Bench::new(A);
    assert_eq!(answered(&server.write(CLIENT, 1, "a", "1", 0)).clock, 1);
    server.hear(B, &entry("b", "1", stamp(10, B))).unwrap();
    assert_eq!(answered(&server.write(CLIENT, 2, "a", "2", 4)).clock, 11);
    assert_eq!(answered(&server.write(CLIENT, 3, "a", "3", 20)).clock, 21);
    // A write that loses raises the clock as well.
    server.hear(B, &entry("a", "lost", stamp(21, NodeName::server(0)))).unwrap();
    server.piece(B, 0, StabilizePhase::Spread, &[entry("c", "1", stamp(30, B))], false);
    assert_eq!(answered(&server.write(CLIENT, 4, "a", "4", 0)).clock, 31);
}

#[test]
fn of_two_writes_the_one_with_the_greater_stamp_stays() {
    let mut server = Bench::new(A);
    for (value, stamp, expected) in [
        ("first", stamp(3, B), "first"),
        ("older", stamp(2, C), "first"),
        ("lower server", stamp(3, A), "first"),
        ("higher server", stamp(3, C), "higher server"),
        ("later life", Stamp { incarnation: Incarnation(1), ..stamp(3, C) }, "later life"),
        ("newer", stamp(4, A), "newer"),
    ] {
        server.hear(C, &entry("a", value, stamp)).unwrap();
        assert_eq!(server.store(), [("a".into(), expected.into())]);
    }
    assert_eq!(server.chain().len(), 4, "one block for each write that won");
}

#[test]
fn missing_dependency_is_reported_before_missing_key() {
    let mut server = Bench::new(A);
    assert_eq!(code(&server.read("a", None)), ErrorCode::KEY_DOES_NOT_EXIST);
    assert_eq!(code(&server.read("a", Some(stamp(1, B)))), ErrorCode::DEPENDENCIES_NOT_SATISFIED);
    server.hear(B, &entry("a", "1", stamp(5, B))).unwrap();
    server.hear(B, &entry("other", "1", stamp(9, B))).unwrap();
    for (after, is_answered) in [
        (None, true),
        (Some(stamp(4, C)), true),
        (Some(stamp(5, A)), true),
        (Some(stamp(5, B)), true),
        (Some(stamp(5, C)), false),
        (Some(Stamp { incarnation: Incarnation(1), ..stamp(5, B) }), false),
        (Some(stamp(6, A)), false),
    ] {
        let answer = server.read("a", after);
        match &answer {
            Response::Read(ReadOk { in_reply_to: 77, stamp: told, .. }) if is_answered => {
                assert_eq!((value(&answer), *told), (&"1".into(), Some(stamp(5, B))));
            }
            refusal => assert_eq!((code(refusal), is_answered), (ErrorCode::DEPENDENCIES_NOT_SATISFIED, false)),
        }
    }
}

#[test]
fn compare_and_set_is_refused_and_changes_nothing() {
    let mut server = Bench::new(A);
    server.write(CLIENT, 1, "a", "1", 0);
    let cas = CompareAndSet { msg_id: 2, session: 0, key: "a".into(), from: "1".into(), to: "2".into() };
    match server.request(CLIENT, &Request::CompareAndSet(cas)).as_slice() {
        [(CLIENT, Payload::Response(answer))] => assert_eq!(code(&answer.response), ErrorCode::NOT_SUPPORTED),
        sent => panic!("one answer: {sent:?}"),
    }
    assert_eq!(server.chain(), ["put a 1"]);
}

#[test]
fn write_with_invalid_nonce_is_rejected() {
    let good = entry("a", "1", stamp(1, B));
    let bad = (0..).map(Nonce).find(|nonce| !nonce.is_accepted_for("put a 1")).unwrap();
    let mut server = Bench::new(A);
    assert!(server.hear(B, &GossipWrite { nonce: bad, ..good.clone() }).is_err());
    assert_eq!(server.store(), []);
    assert!(server.hear(B, &good).is_ok());
}

#[test]
fn client_input_to_server_is_a_violation() {
    let response = Response::Write(WriteOk { in_reply_to: 1, stamp: None });
    for input in [
        Input::Response { from: A, response: &response },
        Input::Timer { id: "retry" },
        Input::Control(&Control::Attach { servers: Vec::new() }),
    ] {
        assert!(Bench::new(A).step(input).is_err());
    }
}

#[test]
fn leaf_reports_immediately_and_isolated_server_sends_nothing() {
    let mut server = Bench::new(C);
    server.write(CLIENT, 1, "a", "1", 0);
    let sent = to_peers(&server.stabilize(1, Some(B), &[]));
    let piece = StorePiece { round: 1, phase: StabilizePhase::Gather, entries: server.entries(), more: false };
    assert_eq!(sent, [(B, GossipMessage::Stabilize(Rc::new(piece)))]);
    assert!(server.stabilize(2, None, &[]).is_empty());
}

#[test]
fn a_parent_waits_for_the_last_piece_of_every_child() {
    let mut server = Bench::new(A);
    assert!(server.stabilize(1, None, &[B, C]).is_empty());
    assert!(server.piece(B, 1, StabilizePhase::Gather, &[entry("b", "1", stamp(1, B))], true).is_empty());
    assert!(server.piece(C, 1, StabilizePhase::Gather, &[entry("c", "1", stamp(1, C))], false).is_empty());
    assert!(server.piece(C, 1, StabilizePhase::Gather, &[], false).is_empty(), "once more the same child");
    let sent = to_peers(&server.piece(B, 1, StabilizePhase::Gather, &[entry("d", "1", stamp(2, B))], false));
    let piece = Rc::new(StorePiece { round: 1, phase: StabilizePhase::Spread, entries: server.entries(), more: false });
    assert_eq!(server.entries().len(), 3);
    assert_eq!(sent, [B, C].map(|child| (child, GossipMessage::Stabilize(Rc::clone(&piece)))));
}

#[test]
fn piece_from_outside_tree_is_merged_without_advancing_round() {
    let mut server = Bench::new(B);
    server.stabilize(1, Some(A), &[C]);
    let stranger = NodeName::server(7);
    assert!(server.piece(stranger, 1, StabilizePhase::Gather, &[entry("x", "1", stamp(1, A))], false).is_empty());
    assert!(server.piece(stranger, 1, StabilizePhase::Spread, &[entry("y", "1", stamp(1, A))], false).is_empty());
    assert_eq!(server.store().len(), 2);
    assert_eq!(to_peers(&server.piece(C, 1, StabilizePhase::Gather, &[], false))[0].0, A, "the child is still awaited");
    assert_eq!(to_peers(&server.piece(A, 1, StabilizePhase::Spread, &[], false))[0].0, C);
}

#[test]
fn piece_of_other_round_is_merged_without_advancing_round() {
    let mut server = Bench::new(B);
    server.stabilize(1, Some(A), &[C]);
    server.stabilize(2, Some(A), &[C]);
    for round in [0, 1, 3] {
        let key = format!("of round {round}");
        assert!(server.piece(C, round, StabilizePhase::Gather, &[entry(&key, "1", stamp(1, C))], false).is_empty());
        assert!(server.piece(A, round, StabilizePhase::Spread, &[entry(&key, "2", stamp(2, C))], false).is_empty());
        assert_eq!(value(&server.read(&key, None)), &"2".into());
    }
    assert_eq!(to_peers(&server.piece(C, 2, StabilizePhase::Gather, &[], false))[0].0, A);
}

#[test]
fn a_large_store_leaves_in_several_steps_and_a_new_round_stops_it() {
    let mut server = Bench::new(A);
    let value = "v".repeat(limits::CHUNK_BYTES);
    for number in 1..=20 {
        server.write(CLIENT, number, &format!("k{number}"), &value, 0);
    }
    let mut sent = server.stabilize(1, Some(B), &[]);
    assert_eq!(sent.len(), limits::PIECES_IN_A_STEP);
    sent.extend(server.wake());
    let pieces: Vec<_> = to_peers(&sent)
        .into_iter()
        .map(|(to, message)| match message {
            GossipMessage::Stabilize(piece) => (to, piece.entries.clone(), piece.more),
            GossipMessage::Write(_) => panic!("no write: {message:?}"),
        })
        .collect();
    assert_eq!(pieces.iter().flat_map(|(_, entries, _)| entries.clone()).collect::<Vec<_>>(), server.entries());
    assert!(pieces.split_last().is_some_and(|(last, others)| !last.2 && others.iter().all(|piece| piece.2)));
    assert!(!server.is_to_be_woken);

    server.stabilize(2, Some(B), &[]);
    assert!(server.stabilize(3, None, &[]).is_empty());
    assert!(server.wake().is_empty(), "what was left of the round before stays");
}

/// Servers, and the messages in transit between them, in order.
struct Network {
    servers: BTreeMap<NodeName, Bench>,
    under_way: VecDeque<(NodeName, NodeName, GossipMessage)>,
    pieces: usize,
    wakes: usize,
}

impl Network {
    fn of(names: &[NodeName]) -> Self {
        let servers = names.iter().map(|&name| (name, Bench::new(name))).collect();
        Self { servers, under_way: VecDeque::new(), pieces: 0, wakes: 0 }
    }

    fn at(&mut self, name: NodeName) -> &mut Bench {
        self.servers.get_mut(&name).unwrap()
    }

    fn send(&mut self, from: NodeName, sent: &[Sent]) {
        self.under_way.extend(to_peers(sent).into_iter().map(|(to, message)| (from, to, message)));
    }

    /// Delivers all messages, and fires the servers' timers when none is left, all at one instant.
    fn run(&mut self) {
        loop {
            let Some((from, to, message)) = self.under_way.pop_front() else {
                let sleeper = self.servers.iter().find(|(_, server)| server.is_to_be_woken).map(|(name, _)| *name);
                let Some(name) = sleeper else { return };
                let sent = self.at(name).wake();
                self.send(name, &sent);
                self.wakes += 1;
                continue;
            };
            if let GossipMessage::Stabilize(piece) = &message {
                self.pieces += 1;
                let bytes: usize = piece.entries.iter().map(|entry| serde_json::to_vec(entry).unwrap().len()).sum();
                assert!(bytes < limits::CHUNK_BYTES * 2, "a piece of {bytes} bytes");
            }
            let sent = self.at(to).step(Input::Peer { from, message: &message }).unwrap();
            self.send(to, &sent);
        }
    }
}

#[test]
fn stores_of_several_pieces_are_gathered_and_spread_along_a_line() {
    let mut network = Network::of(&[A, B, C]);
    let value = "v".repeat(33_000);
    for (index, name) in [A, B, C].into_iter().enumerate() {
        for number in 0..60 {
            // Every third key is written on all servers, where the greatest stamp wins.
            let key = if number % 3 == 0 { format!("all{number}") } else { format!("{name}-{number}") };
            network.at(name).write(CLIENT, number + 1, &key, &format!("{index}{value}"), 0);
        }
    }
    for (name, parent, children) in [(A, None, &[B][..]), (B, Some(A), &[C]), (C, Some(B), &[])] {
        let sent = network.at(name).stabilize(1, parent, children);
        network.send(name, &sent);
    }
    network.run();
    let store = network.at(A).store();
    assert_eq!(store.len(), 20 + 3 * 40);
    let written_everywhere = store.iter().filter(|(key, _)| key.to_string().starts_with("all"));
    assert!(written_everywhere.clone().count() == 20);
    assert!({ written_everywhere }.all(|(_, value)| value.to_string().starts_with('2')), "the greatest server wins");
    let digest = network.at(A).digest;
    for name in [B, C] {
        assert!(network.at(name).store() == store && network.at(name).digest == digest, "{name} differs");
    }
    assert!(network.wakes > 0, "the root's report took several steps");
    assert!(network.pieces > 2 * 2 * 8, "each way on each link took several pieces, all together {}", network.pieces);
    for server in network.servers.values() {
        assert!(server.chain().len() >= store.len());
    }
}

/// An event in a history of three servers.
#[derive(Clone, Debug)]
enum Event {
    /// A client writes.
    Write { server: usize, key: usize, value: usize, clock: u64 },
    /// A message arrives, for the first time or again.
    Arrive { message: prop::sample::Index },
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..3_usize, 0..4_usize, 0..3_usize, 0..8_u64).prop_map(|(server, key, value, clock)| Event::Write {
            server,
            key,
            value,
            clock
        }),
        any::<prop::sample::Index>().prop_map(|message| Event::Arrive { message }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(case_count(ProptestConfig::default().cases, 8)))]

    #[test]
    fn servers_converge_in_whatever_order_and_however_often_writes_arrive(
        events in prop::collection::vec(event(), 1..60),
        order in any::<u64>(),
    ) {
        let names = [A, B, C];
        let mut network = Network::of(&names);
        let mut sent: Vec<(NodeName, NodeName, GossipMessage)> = Vec::new();
        for (number, event) in (1..).zip(events) {
            match event {
                Event::Write { server, key, value, clock } => {
                    let name = names[server];
                    let did = network.at(name).write(CLIENT, number, &format!("k{key}"), &format!("v{value}"), clock);
                    sent.extend(to_peers(&did).into_iter().map(|(to, message)| (name, to, message)));
                }
                Event::Arrive { message } if !sent.is_empty() => {
                    let (from, to, message) = message.get(&sent);
                    network.at(*to).step(Input::Peer { from: *from, message }).unwrap();
                }
                Event::Arrive { .. } => {}
            }
        }
        let draw = |index: usize| splitbrain_core::base::Draw::of(order).numbered(index as u64).below(u64::MAX);
        let mut rest: Vec<_> = sent.iter().enumerate().collect();
        rest.sort_by_key(|(index, _)| draw(*index));
        for (_, (from, to, message)) in rest {
            network.at(*to).step(Input::Peer { from: *from, message }).unwrap();
        }
        let (store, digest) = (network.at(A).store(), network.at(A).digest);
        for name in names {
            let server = network.at(name);
            prop_assert_eq!(server.store(), store.clone());
            prop_assert_eq!(server.digest, digest);
            let chain = server.chain();
            for (key, value) in &store {
                let last = chain.iter().rfind(|operation| operation.starts_with(&format!("put {key} ")));
                let expected = format!("put {key} {value}");
                prop_assert_eq!(last, Some(&expected));
            }
        }
    }
}

/// After the greatest possible clock there is none for the next write of this server, which would lose against all
/// others.
#[test]
fn clock_above_maximum_is_rejected() {
    let mut bench = Bench::new(A);
    let far = Stamp { clock: u64::MAX, ..stamp(1, B) };
    let violation = bench.hear(B, &entry("a", "1", far)).unwrap_err();
    assert!(violation.0.contains("the Lamport clock 18446744073709551615 is greater"), "{violation}");
    assert_eq!(bench.store(), []);
}

/// A client may send any clock. The other servers, and this one's next incarnation, would refuse a stamp above the
/// greatest clock.
#[test]
fn write_after_maximum_clock_is_rejected_without_side_effects() {
    let mut bench = Bench::new(A);
    let last = answered(&bench.write(CLIENT, 1, "a", "1", limits::GREATEST_CLOCK - 1));
    assert_eq!(check_clock(last.clock), Ok(()));
    let kept = bench.records.len();
    for (client, clock) in [(CLIENT, limits::GREATEST_CLOCK), (OTHER_CLIENT, 0)] {
        let sent = bench.write(client, 2, "a", "2", clock);
        assert_eq!(sent.iter().map(|(to, payload)| (*to, payload.kind())).collect::<Vec<_>>(), [(client, "error")]);
    }
    assert_eq!(bench.records.len(), kept);
    assert_eq!(bench.store(), [("a".into(), "1".into())]);
}

// Recovery.

/// Starts a server with records of earlier incarnations. `init` gives it the number `incarnation`.
fn reborn_as(name: NodeName, records: &[Vec<u8>], incarnation: u32) -> Bench {
    let mut bench = Bench::of_life(name, incarnation);
    bench.records = records.to_vec();
    let records = records.to_vec();
    bench.step(Input::Start { records: &records }).expect("records that a server wrote");
    bench
}

fn reborn(bench: &Bench) -> Bench {
    reborn_as(bench.server.name, &bench.records, bench.server.incarnation.0 + 1)
}

/// Returns why a server refuses to start with these records.
fn refused(records: &[Vec<u8>]) -> String {
    Bench::new(A).step(Input::Start { records }).expect_err("the records are refused").0
}

impl GossipServer {
    /// Returns everything that distinguishes two servers, except for their incarnation.
    fn shown(&self) -> String {
        let Self { name, incarnation: _, servers, clock, replica, answered, stabilization: _ } = self;
        let mut chain = Vec::new();
        while let Some(piece) = replica
            .inspect(&Inspect { msg_id: 1, part: Part::Chain, skip: chain.len() as u64 })
            .unwrap()
            .chain
            .filter(|piece| !piece.is_empty())
        {
            chain.extend(piece);
        }
        format!("{name} {servers:?} {clock} {:?} {chain:?} {answered:?}", replica.pieces())
    }
}

#[test]
fn first_start_persists_only_its_incarnation() {
    let server = reborn_as(A, &[], 0);
    assert_eq!(server.records, [br#"{"type":"life","incarnation":0}"#.to_vec()]);
    assert_eq!(server.store(), []);
}

#[test]
fn winning_write_is_persisted_regardless_of_origin() {
    let mut server = reborn_as(A, &[], 0);
    let kept = |server: &Bench| server.records.len();
    server.write(CLIENT, 1, "a", "1", 0);
    assert_eq!(kept(&server), 2);
    server.write(CLIENT, 1, "a", "1", 0);
    server.read("a", None);
    assert_eq!(kept(&server), 2, "neither a repetition nor a read is anything new");
    server.hear(B, &entry("b", "1", stamp(9, B))).unwrap();
    assert_eq!(kept(&server), 3);
    server.hear(C, &entry("b", "0", stamp(8, C))).unwrap();
    assert_eq!(kept(&server), 3, "what did not win is not kept");
    server.piece(C, 0, StabilizePhase::Spread, &[entry("b", "2", stamp(10, C)), entry("c", "1", stamp(1, C))], false);
    assert_eq!(kept(&server), 5);
}

#[test]
fn duplicate_request_gets_same_stamp_after_restart() {
    let mut server = reborn_as(A, &[], 0);
    let first = answered(&server.write(CLIENT, 3, "a", "1", 0));
    let mut server = reborn(&server);
    let again = server.write(CLIENT, 3, "a", "1", 0);
    assert_eq!((answered(&again), again.len()), (first, 1), "and nobody else is told again");
    assert!(server.write(CLIENT, 2, "a", "older", 0).is_empty());
    assert_eq!(server.chain(), ["put a 1"]);
}

#[test]
fn incarnation_increases_even_if_setup_names_smaller_one() {
    let mut records = reborn_as(A, &[], 0).records;
    for (told, expected) in [(0, 1), (0, 2), (7, 7), (3, 8), (8, 9)] {
        let mut server = reborn_as(A, &records, told);
        let stamp = answered(&server.write(CLIENT, u64::from(expected), "a", "1", 0));
        assert_eq!(stamp.incarnation, Incarnation(expected));
        records = server.records;
    }
}

/// A server sends a write to the others before it is durable, and then loses power. The others return the write, and no
/// other write has its stamp.
#[test]
fn lost_write_returns_from_peers_and_its_stamp_is_not_reused() {
    let mut server = reborn_as(A, &[], 0);
    let durable = server.records.clone();
    let told = to_peers(&server.write(CLIENT, 1, "a", "lost", 0));
    let GossipMessage::Write(Replicated { entry: lost }) = &told[0].1 else { panic!("a write: {told:?}") };
    let mut server = reborn_as(A, &durable, 1);
    let stamp = answered(&server.write(OTHER_CLIENT, 1, "a", "new", 0));
    assert_eq!((stamp.clock, lost.stamp.clock), (1, 1), "the clock went back with the disk");
    assert_ne!(stamp, lost.stamp);
    server.hear(B, lost).unwrap();
    assert_eq!(server.store(), [("a".into(), "new".into())], "the later life's write wins");
    // The client may still repeat its request. It gets the same answer, and nothing is applied.
    assert_eq!(answered(&server.write(CLIENT, 1, "a", "lost", 0)), lost.stamp);
    assert_eq!(server.chain(), ["put a new"]);
}

#[test]
fn records_that_were_tampered_with_are_refused_with_their_number() {
    let mut server = reborn_as(A, &[], 0);
    server.write(CLIENT, 1, "a", "1", 0);
    server.write(CLIENT, 2, "b", "2", 0);
    server.write(CLIENT, 3, "a", "3", 0);
    let records = server.records;
    assert_eq!(records.len(), 4);
    assert_eq!(reborn_as(A, &records, 1).chain().len(), 3);
    let replaced = |index: usize, from: &str, to: &str| {
        let mut records = records.clone();
        let text = String::from_utf8(records[index].clone()).unwrap();
        assert!(text.contains(from), "{text}");
        records[index] = text.replacen(from, to, 1).into_bytes();
        refused(&records)
    };
    insta::assert_snapshot!(replaced(1, r#""nonce":1"#, r#""nonce":3"#), @"record 2: block 1: SHA-256 of `put a 1` and the nonce 3 does not end in 0, 1 or 2");
    insta::assert_snapshot!(replaced(2, r#""value":"2""#, r#""value":"1""#), @"record 3: block 2: SHA-256 of `put b 1` and the nonce 11 does not end in 0, 1 or 2");
    insta::assert_snapshot!(replaced(1, r#""hash":"0b"#, r#""hash":"0c"#), @"record 2: the block of `put a 1` has hash 0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed, expected 0c54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed");
    insta::assert_snapshot!(replaced(3, r#""clock":3"#, r#""clock":1"#), @"record 4: `put a 3` is not newer than the previous write to its key");
    insta::assert_snapshot!(replaced(3, r#""clock":3"#, r#""clock":18446744073709551615"#), @"record 4: the Lamport clock 18446744073709551615 is greater than 9007199254740991, which no run reaches");
    insta::assert_snapshot!(replaced(0, r#""incarnation":0"#, r#""incarnation":4294967295"#), @"record 1: incarnation 4294967295 is already the maximum");
    insta::assert_snapshot!(replaced(0, r#""type":"life""#, r#""type":"death""#), @"record 1: unknown variant `death`, expected `life` or `write` at line 1 column 15");
    insta::assert_snapshot!(refused(&[b"\0\xff".to_vec()]), @"record 1: expected value at line 1 column 1");
    // A missing write changes the hash of the next block.
    let without_the_second = [&records[..1], &records[2..]].concat();
    insta::assert_snapshot!(refused(&without_the_second), @"record 2: the block of `put b 2` has hash dcdf795259117841278e318924baa5de9b7ccdaff8a40bdb8a8444fde50d6d4a, expected 79a509fd3d86d36d9240685f21e8e1c6ddd6d641c6e216d2f5e741605dff5dea");
    let repeated = [&records[..], &records[3..]].concat();
    insta::assert_snapshot!(refused(&repeated), @"record 5: `put a 3` is not newer than the previous write to its key");
}

/// An event in the history of a server whose disk loses nothing.
#[derive(Clone, Debug)]
enum Lived {
    /// A client writes, or repeats its last request.
    Asked { client: bool, key: usize, value: usize, clock: u64, again: bool },
    /// A write of another server arrives.
    Heard { from: usize, key: usize, value: usize, clock: u64 },
    /// The server is killed, and restarted.
    Reborn,
}

fn lived() -> impl Strategy<Value = Lived> {
    let asked = (any::<bool>(), 0..4_usize, 0..3_usize, 0..8_u64, any::<bool>())
        .prop_map(|(client, key, value, clock, again)| Lived::Asked { client, key, value, clock, again });
    let heard = (0..3_usize, 0..4_usize, 0..3_usize, 1..20_u64).prop_map(|(from, key, value, clock)| Lived::Heard {
        from,
        key,
        value,
        clock,
    });
    prop_oneof![4 => asked, 3 => heard, 1 => Just(Lived::Reborn)]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(case_count(ProptestConfig::default().cases, 8)))]

    #[test]
    fn replaying_records_restores_server_for_any_history(history in prop::collection::vec(lived(), 0..40)) {
        let mut server = reborn_as(A, &[], 0);
        let mut sequences = BTreeMap::from([(CLIENT, 0), (OTHER_CLIENT, 0)]);
        let mut issued = Vec::new();
        for event in history {
            match event {
                Lived::Asked { client, key, value, clock, again } => {
                    let client = if client { CLIENT } else { OTHER_CLIENT };
                    let sequence = sequences.get_mut(&client).unwrap();
                    let is_again = again && *sequence > 0;
                    *sequence += u64::from(!is_again);
                    let stamp = answered(&server.write(client, *sequence, &format!("k{key}"), &format!("v{value}"), clock));
                    if !is_again {
                        issued.push(stamp);
                    }
                }
                // These stamps are of other servers, so they are not added to `issued`.
                Lived::Heard { from, key, value, clock } => {
                    let writer = [B, C, NodeName::server(7)][from];
                    server.hear(B, &entry(&format!("k{key}"), &format!("v{value}"), stamp(clock, writer))).unwrap();
                }
                Lived::Reborn => server = reborn(&server),
            }
        }
        let again = reborn(&server);
        // Writes that did not win have no record, so the restarted server may have a lower clock. Its stamps must be
        // new even so.
        let clock = server.entries().iter().map(|entry| entry.stamp.clock).max().unwrap_or(0);
        prop_assert!(again.server.clock >= clock && again.server.clock <= server.server.clock);
        let at_one_clock = |server: &GossipServer| server.shown().replacen(&format!("] {} [", server.clock), "] [", 1);
        prop_assert_eq!(at_one_clock(&again.server), at_one_clock(&server.server));
        prop_assert_eq!(again.digest, server.digest);
        prop_assert!(again.server.incarnation > server.server.incarnation);
        prop_assert_eq!(&again.records[..server.records.len()], &server.records[..], "nothing is kept twice");
        prop_assert_eq!(again.records.len(), server.records.len() + 1);
        let distinct: std::collections::BTreeSet<_> = issued.iter().collect();
        prop_assert_eq!(distinct.len(), issued.len(), "a stamp was issued twice");
    }
}
