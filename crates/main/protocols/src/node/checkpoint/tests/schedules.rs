//! Random schedules of three servers, with crashes, partitions, lost messages, and logs that take several pieces.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use splitbrain_core::base::{Draw, NodeName, Rng, Span, Time};
use splitbrain_core::machine::{AnyInput, AnyMachine, Output, Outputs, Payload};
use splitbrain_core::store::Value;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::{Control, ReadMode};
use splitbrain_core::wire::request::{CompareAndSet, Read, Write};
use test_series::one_of;

use crate::Protocol;
use crate::invariants::{Checker, ProtocolUnderTest, ServerLife, server_index, server_name};
use crate::multi_paxos::{self, MultiPaxos, PaxosMessage};
use crate::node::checkpoint::tests::server::{Server, store_of};
use crate::raft::{self, Raft};
use crate::replicated::Store;

const SERVERS: usize = 3;
const CLIENTS: u32 = 4;
/// Seven of these values fill a piece of a log.
const LONG_VALUE_BYTES: usize = 36 * 1024;

/// How the servers of a schedule restart.
#[derive(Clone, Copy, PartialEq)]
enum Restart {
    /// From the whole log. Each server then has a twin with all blocks in memory, which must send the same messages.
    FromLog,
    /// From a checkpoint, which must give the same state as the whole log.
    FromCheckpoint,
}

/// What the schedules have reached, so that a test without any of it fails.
#[derive(Debug, Default)]
struct Coverage {
    answers: usize,
    restored: usize,
    /// Messages with blocks that were read from the disk.
    archived_pieces: usize,
    /// Steps in which a follower of Multi-Paxos has decided blocks of a log that it has not taken over yet.
    staged_decided: usize,
    /// Steps in which a candidate of Multi-Paxos has decided blocks of a log that it has not adopted yet.
    adopted_decided: usize,
}

struct Schedule<'c, S: ProtocolUnderTest> {
    rng: Rng,
    restart: Restart,
    now: Time,
    servers: Vec<Server>,
    twins: Vec<Option<Box<dyn AnyMachine>>>,
    checker: Checker<S>,
    isolated: Option<usize>,
    in_transit: VecDeque<(usize, usize, Vec<u8>)>,
    /// The last request of each client, and whether it was answered.
    requests: BTreeMap<NodeName, (Request, bool)>,
    answers: BTreeMap<(NodeName, u64), Vec<u8>>,
    coverage: &'c mut Coverage,
}

fn encoded(payload: &Payload) -> Vec<u8> {
    let mut bytes = Vec::new();
    match payload {
        Payload::Peer(message) => message.encode_binary(&mut bytes),
        _ => payload.encode(&mut bytes),
    }
    bytes
}

fn typed<S: ProtocolUnderTest<Server: 'static>>(machine: &dyn AnyMachine) -> &S::Server {
    machine.as_any().unwrap().downcast_ref().unwrap()
}

impl<S: ProtocolUnderTest<Server: 'static>> Schedule<'_, S> {
    fn start(&mut self, index: usize) {
        let (server, mut outputs) = (&mut self.servers[index], Outputs::default());
        server.stop();
        let twin = server.twin(self.now, &mut outputs);
        let has_checkpoint = server.checkpoint_path().exists();
        server.start(self.now, (self.restart == Restart::FromLog).then(|| Box::new(|_: &[u8]| {}) as _)).unwrap();
        assert!(server.problems.borrow().is_empty(), "{:?}", server.problems);
        if self.restart == Restart::FromLog {
            let life = ServerLife { number: server.setup.incarnation.0, lost_all_unsynced: true, is_wiped: false };
            self.checker.recover(index, typed::<S>(&*twin), life).unwrap();
            self.twins[index] = Some(twin);
        } else {
            let (restored, whole) = (S::look(typed::<S>(&*server.shell().machine)), S::look(typed::<S>(&*twin)));
            assert!(!restored.differs_on_disk_from(&whole) && restored.decided >= whole.decided);
            self.assert_store_follows_chain(index);
            self.coverage.restored += usize::from(has_checkpoint);
        }
        self.send(index, outputs);
    }

    fn assert_store_follows_chain(&mut self, index: usize) {
        let machine = self.servers[index].shell().machine.as_standalone().unwrap();
        let (decided, mut store) = (machine.decided(), Store::default());
        for block in machine.chain().read(0, decided) {
            store.apply(&block.operation);
        }
        assert!(store.pairs().eq(&store_of(&*self.servers[index].shell().machine)));
    }

    fn give(&mut self, index: usize, input: AnyInput<'_>) {
        let mut outputs = Outputs::default();
        if self.servers[index].shell.is_none() {
            return;
        }
        self.servers[index].step(self.now, input).unwrap();
        if let Some(twin) = &mut self.twins[index] {
            twin.step(self.now, input, &mut outputs).unwrap();
            let before = Rc::clone(self.checker.now(index));
            self.checker.observe(index, S::look(typed::<S>(&**twin))).unwrap();
            if let AnyInput::Message { payload, .. } = input
                && self.checker.now(index).log.len() > before.log.len()
            {
                let is_preparing = !matches!(self.checker.now(index).role, crate::invariants::ObservedRole::Follower);
                self.coverage.staged_decided += usize::from(payload.kind() == "decide");
                self.coverage.adopted_decided +=
                    usize::from(is_preparing && paxos_piece(payload).is_some_and(|(_, more)| more));
            }
        }
        self.send(index, outputs);
    }

    /// Sends a server's messages, after comparing them with the `outputs` of its twin, if it has one.
    fn send(&mut self, index: usize, mut outputs: Outputs) {
        let sent = std::mem::take(&mut self.servers[index].sent);
        if let Some(twin) = &mut self.twins[index] {
            twin.flush(&mut outputs);
            self.checker.observe(index, S::look(typed::<S>(&**twin))).unwrap();
            let state = Rc::clone(self.checker.now(index));
            self.checker.sync(index, &state).unwrap();
            self.checker.show(index, &state).unwrap();
            let expected = outputs.drain().filter_map(|output| match output {
                Output::Send { to, payload } | Output::SendEarly { to, payload } => Some((to, encoded(&payload))),
                _ => None,
            });
            assert!(expected.eq(sent.iter().map(|(to, payload)| (*to, encoded(payload)))), "the twin sends otherwise");
            for (to, payload) in &sent {
                self.checker.check_sent(index, *to, payload).unwrap();
            }
        }
        for (to, payload) in sent {
            let Payload::Response(answer) = &payload else {
                let skip = paxos_piece(&payload).map(|(skip, _)| skip).or_else(|| raft_piece(&payload));
                self.coverage.archived_pieces +=
                    usize::from(skip.is_some_and(|skip| skip < self.servers[index].chain().evicted()));
                self.in_transit.push_back((index, server_index(to), encoded(&payload)));
                continue;
            };
            let sequence = answer.response.in_reply_to();
            let first = self.answers.entry((to, sequence)).or_insert_with(|| encoded(&payload));
            assert!(*first == encoded(&payload), "request {sequence} of {to} has two results");
            let (last, is_answered) = self.requests.get_mut(&to).unwrap();
            *is_answered |= last.id(to).sequence == sequence;
            self.coverage.answers += 1;
        }
    }

    /// Delivers at most `messages` messages, and then lets time pass.
    fn run(&mut self, messages: u64, span: Span, loses_one_in: u64) {
        for _ in 0..messages {
            let Some((from, to, bytes)) = self.in_transit.pop_front() else { break };
            let is_lost = self.isolated.is_some_and(|cut| [from, to].contains(&cut)) || self.rng.one_in(loses_one_in);
            if !is_lost && let Some(shell) = &self.servers[to].shell {
                let payload = shell.machine.decode_peer(&bytes).unwrap();
                self.give(to, AnyInput::Message { from: server_name(from), payload: &payload });
            }
        }
        self.now = self.now + span;
        for index in 0..SERVERS {
            let due: Vec<_> = self.servers[index].timers.iter().filter(|(_, at)| **at <= self.now).collect();
            if let Some(id) = due.first().map(|(id, _)| String::clone(id)) {
                self.servers[index].timers.remove(&id);
                self.give(index, AnyInput::Timer { id: &id });
            }
        }
    }

    /// Lets a client send its next request, or its last one again, to any server. Client 1 mostly repeats, so that it
    /// asks for results of evicted blocks.
    fn request(&mut self) {
        let client = NodeName::client(1 + self.rng.below(CLIENTS.into()) as u32);
        let last = self.requests.get(&client);
        if last.is_none_or(|(_, is_answered)| *is_answered && (client.number > 1 || self.rng.one_in(20))) {
            let msg_id = last.map_or(1, |(last, _)| last.id(client).sequence + 1);
            let (key, short) = (Value::Integer(self.rng.below(3) as i64), Value::Integer(self.rng.below(2) as i64));
            let long = Value::text(&format!("{msg_id}{}", "x".repeat(LONG_VALUE_BYTES)));
            let request = match self.rng.below(6) {
                0 => Request::Read(Read { msg_id, session: 0, key, after: None }),
                1 => Request::CompareAndSet(CompareAndSet {
                    msg_id,
                    session: 0,
                    key,
                    from: short,
                    to: Value::Integer(1),
                }),
                2 => Request::Write(Write { msg_id, session: 0, key, value: short, clock: 0 }),
                _ => Request::Write(Write { msg_id, session: 0, key, value: long, clock: 0 }),
            };
            self.requests.insert(client, (request, false));
        }
        let (payload, to) = (Payload::request(self.requests[&client].0.clone()), self.rng.index(SERVERS));
        self.give(to, AnyInput::Message { from: client, payload: &payload });
    }

    fn fault(&mut self) {
        let index = self.rng.index(SERVERS);
        // The server that has missed most is the one that is asked to lead.
        let absent = self.isolated.or_else(|| self.servers.iter().position(|server| server.shell.is_none()));
        match (absent, self.rng.below(4)) {
            (None, 0 | 1) => self.isolated = Some(index),
            (None, 2) => self.servers[index].stop(),
            (_, 3) => self.start(index),
            (Some(absent), choice) => {
                self.heal();
                let nominee = if choice == 0 { absent } else { index };
                self.give(nominee, AnyInput::Control(&Control::Nominate));
            }
            (None, _) => unreachable!("there are four choices"),
        }
    }

    fn heal(&mut self) {
        self.isolated = None;
        for index in 0..SERVERS {
            if self.servers[index].shell.is_none() {
                self.start(index);
            }
        }
    }
}

/// Returns how many blocks precede those in a message of Multi-Paxos, and whether more follow.
fn paxos_piece(payload: &Payload) -> Option<(u64, bool)> {
    let Payload::Peer(message) = payload else { return None };
    match (&**message as &dyn std::any::Any).downcast_ref()? {
        PaxosMessage::Accept(accept) => Some((accept.skip, accept.more)),
        PaxosMessage::Blocks(piece) => Some((piece.skip, piece.more)),
        _ => None,
    }
}

/// Returns how many entries precede those in an append of Raft.
fn raft_piece(payload: &Payload) -> Option<u64> {
    let Payload::Peer(message) = payload else { return None };
    match (&**message as &dyn std::any::Any).downcast_ref()? {
        raft::RaftMessage::Append(append) => Some(append.previous.index),
        _ => None,
    }
}

fn run<S: ProtocolUnderTest<Server: 'static>>(protocol: &'static Protocol, restart: Restart) -> Coverage {
    let mut coverage = Coverage::default();
    for seed in (0..150).step_by(one_of(10)) {
        let mut rng = Rng::new(Draw::of(seed).named(protocol.name));
        let interval_bytes = rng.one_of(&[1, 300_000]);
        let mut schedule = Schedule::<S> {
            rng,
            restart,
            now: Time(0),
            servers: (0..SERVERS).map(|index| Server::new(protocol, index, SERVERS, interval_bytes)).collect(),
            twins: (0..SERVERS).map(|_| None).collect(),
            checker: Checker::new(SERVERS, ReadMode::Chain),
            isolated: None,
            in_transit: VecDeque::new(),
            requests: BTreeMap::new(),
            answers: BTreeMap::new(),
            coverage: &mut coverage,
        };
        println!("seed {seed}");
        schedule.heal();
        for _ in 0..300 {
            schedule.request();
            let messages = schedule.rng.below(30);
            schedule.run(messages, Span::milliseconds(40), 60);
            // Faults are rare, so that a server misses much, but some come in the middle of a catch-up.
            if schedule.rng.one_in(if schedule.isolated.is_some() { 60 } else { 15 }) {
                schedule.fault();
            }
        }
        schedule.heal();
        for _ in 0..200 {
            schedule.run(1_000, Span::milliseconds(100), u64::MAX);
        }
        let chains: Vec<_> = schedule.servers.iter_mut().map(Server::blocks).collect();
        assert!(chains.iter().all(|chain| *chain == chains[0]), "the servers have not caught up");
        for (client, sequence) in schedule.answers.keys() {
            assert!(chains[0].iter().any(|block| (block.client, block.request) == (*client, *sequence)));
        }
        for index in 0..SERVERS {
            schedule.assert_store_follows_chain(index);
        }
    }
    println!("{coverage:?}");
    assert!(coverage.answers > 300 && coverage.archived_pieces > 5);
    coverage
}

#[test]
#[ignore = "slow"]
fn eviction_does_not_change_raft_messages() {
    run::<Raft>(&raft::PROTOCOL, Restart::FromLog);
}

#[test]
#[ignore = "slow"]
fn eviction_preserves_multi_paxos_messages_and_invariants() {
    let coverage = run::<MultiPaxos>(&multi_paxos::PROTOCOL, Restart::FromLog);
    assert!(coverage.staged_decided > 0 && coverage.adopted_decided > 0);
}

#[test]
#[ignore = "slow"]
fn raft_checkpoint_matches_log_replay() {
    assert!(run::<Raft>(&raft::PROTOCOL, Restart::FromCheckpoint).restored > 5);
}

#[test]
#[ignore = "slow"]
fn multi_paxos_checkpoint_matches_log_replay() {
    assert!(run::<MultiPaxos>(&multi_paxos::PROTOCOL, Restart::FromCheckpoint).restored > 5);
}
