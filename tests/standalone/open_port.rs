//! Invalid input at a server's port: the connection is closed, other clients are served, and memory is bounded.
//!
//! Without a secret, a connection can claim to be a server of the cluster. What it can do then is bounded, too.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Shutdown, TcpStream};
use std::rc::Rc;
use std::time::{Duration, Instant};

use serde::Serialize;
use splitbrain_core::base::{NodeName, Span, limits};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{Digest, Stamp};
use splitbrain_protocols::multi_paxos::Ballot;
use splitbrain_protocols::multi_paxos::messages::{PaxosHeartbeat, PaxosMessage, Prepare};
use splitbrain_protocols::raft::messages::{Append, LogPosition, RaftEntry, RaftMessage, RaftPull, TimeoutNow, Vote};
use splitbrain_standalone::node::bounds;
use splitbrain_standalone::node::founding::{DiskNumber, DiskStanding, Founding};
use test_series::one_of;

use super::harness::Cluster;
use super::harness::wire::{
    Asked, Frame, Introduction, Link, Status, assert_closed, connect, has_more_within, hear, hear_bytes, introduced,
    say,
};
use crate::support::waiting::{TIMEOUT, wait_until};

/// The memory that a server may use under an ordinary load, in KiB. Measured: some 20 MiB.
const ORDINARY_KIB: u64 = 96 * 1024;
/// The same while a client does not read its answers: with what may wait for it, and room for a buffer that doubles.
const BACKLOG_KIB: u64 = ORDINARY_KIB + 3 * 64 * 1024;
/// The time after which a request is sent again: much longer than an election takes.
const ASK_AGAIN: Duration = Duration::from_secs(2);

const PAXOS: &str = "multi-paxos";

/// Checks that a client is answered, that all servers run, and that none has used more memory than this.
#[track_caller]
fn assert_serves(cluster: &mut Cluster, memory_kib: u64) {
    assert_eq!(cluster.answers(998, "put 'still' 'here'\nget 'still'\n"), ["success", "here"]);
    cluster.assert_all_run();
    for id in cluster.alive() {
        let peak = cluster.server(id).peak_memory_kib();
        assert!(peak < memory_kib, "server {id} has used {peak} KiB");
    }
}

/// The port of a server that answers clients: the leader, if the protocol has one.
fn port_of(cluster: &mut Cluster, protocol: &str) -> u16 {
    let server = if protocol == "gossip" { 1 } else { cluster.leader() };
    cluster.port(server)
}

/// Random bytes, the same for the same seed.
fn noise(seed: u64, count: usize) -> Vec<u8> {
    let mut state = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1;
    let draw = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[3]
    };
    std::iter::repeat_with(draw).take(count).collect()
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("four bytes").to_be_bytes()
}

fn ask(sequence: u64, operation: Operation) -> Frame {
    Frame::Request(Asked { sequence, session: 7, operation, after: None, clock: 0 })
}

fn put(sequence: u64, key: &str, value: &str) -> Frame {
    ask(sequence, Operation::Put { key: Value::text(key), value: Value::text(value) })
}

fn get(sequence: u64, key: &str) -> Frame {
    ask(sequence, Operation::Get { key: Value::text(key) })
}

/// Waits for the answer to a request that was sent, and ignores other frames. Sends it again now and then, as clients
/// must: a server that loses the lead, as on a busy machine, forgets its requests.
#[track_caller]
fn assert_answered(stream: &mut TcpStream, sequence: u64, request: &[u8]) {
    let until = Instant::now() + TIMEOUT;
    while !is_answered(stream, sequence) {
        assert!(Instant::now() < until, "request {sequence} is not answered");
        say(stream, request);
    }
}

/// Returns whether a request is answered before it is time to send it again.
#[track_caller]
fn is_answered(stream: &mut TcpStream, sequence: u64) -> bool {
    let until = Instant::now() + ASK_AGAIN;
    while Instant::now() < until {
        if !has_more_within(stream, ASK_AGAIN) {
            return false;
        }
        match hear(stream) {
            Some(Frame::Response(_, answered, _)) if answered == sequence => return true,
            Some(_) => {}
            None => panic!("the connection is closed, and request {sequence} is not answered"),
        }
    }
    false
}

#[test]
#[ignore = "slow"]
fn connection_without_a_handshake_is_closed() {
    let mut cluster = Cluster::of_three(PAXOS);
    let half_a_frame = [length(100).as_slice(), &[0; 50]].concat();
    let mut silent: Vec<_> = (1..=3).map(|server| connect(cluster.port(server))).collect();
    silent.iter_mut().for_each(|stream| say(stream, &half_a_frame));

    let mut openings: Vec<Vec<u8>> = (1..=8).map(|seed| noise(seed, 10_000)).collect();
    // Frames with a valid length and random content.
    openings.extend((1..=8).map(|seed| [length(8000).as_slice(), &noise(seed, 10_000)].concat()));
    openings.push(vec![0; 10_000]);
    openings.push(vec![0xff; 10_000]);
    openings.push(length(u32::MAX as usize).to_vec());
    openings.push(length(bounds::FIRST_FRAME_BYTES + 1).to_vec());
    openings.push(length(0).to_vec());
    openings.push(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec());
    openings.push(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec());
    openings.push(b"SSH-2.0-OpenSSH_9.6\r\n".to_vec());
    openings.push([&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3], noise(9, 507).as_slice()].concat());
    openings.extend([get(1, "a"), Frame::Nominate, Frame::Refused("go".to_owned())].map(|frame| frame.bytes()));
    for server in 1..=3 {
        for opening in &openings {
            let mut stream = connect(cluster.port(server));
            say(&mut stream, opening);
            assert_closed(&mut stream);
            let mut gone = connect(cluster.port(server));
            say(&mut gone, &opening[..opening.len() / 2]);
        }
    }
    assert_serves(&mut cluster, ORDINARY_KIB);
    // Silent connections are closed after a while.
    silent.iter_mut().for_each(assert_closed);
}

#[test]
fn mismatched_handshake_is_rejected_with_the_reason() {
    let mut cluster = Cluster::of_three(PAXOS);
    let client = Introduction::of_client(PAXOS, 5);
    let standing = DiskStanding { disk: DiskNumber(1), founding: None };
    let server = |number| Introduction::of_server(PAXOS, number, standing.clone());
    let cases = [
        (Introduction { version: 1, ..server(2) }, "the peer uses version 1"),
        (Introduction { version: 4, ..client.clone() }, "the peer uses version 4"),
        (Introduction { product: "etcd".to_owned(), ..client.clone() }, "is not a splitbrain server or client"),
        (Introduction { cluster: "lab".to_owned(), ..client.clone() }, "it belongs to the cluster \"lab\""),
        (Introduction { protocol: "raft".to_owned(), ..client.clone() }, "it uses the protocol raft"),
        (Introduction { protocol: "\u{1b}[2Jraft\n".to_owned(), ..client.clone() }, "the protocol \\u{1b}[2Jraft\\n,"),
        (Introduction { servers: Vec::new(), ..client.clone() }, "its member list has no servers"),
        (Introduction { standing: Some(standing.clone()), ..client.clone() }, "its handshake is inconsistent"),
        (Introduction { session: None, ..client.clone() }, "its handshake is inconsistent"),
        (Introduction { session: Some(1), ..server(3) }, "its handshake is inconsistent"),
        (server(4), "which is not in the cluster"),
        (server(2), "but server 2 is already running"),
        (server(1), "the server with the higher id must open the connection"),
        (Introduction { delay: Span(u64::MAX), ..server(3) }, "use the same --delay for all servers"),
    ];
    for (introduction, expected) in cases {
        let mut stream = connect(cluster.port(2));
        say(&mut stream, &introduction.bytes());
        match hear(&mut stream) {
            Some(Frame::Refused(why)) => assert!(why.contains(expected), "{why}"),
            other => panic!("{introduction:?} is answered with {other:?}"),
        }
        assert_closed(&mut stream);
    }
    // A later session of a client replaces the earlier one.
    let leader = port_of(&mut cluster, PAXOS);
    let of_session = |session| Introduction { session: Some(session), ..client.clone() };
    let mut first = introduced(leader, &of_session(10));
    let mut second = introduced(leader, &of_session(11));
    assert_closed(&mut first);
    let mut late = connect(leader);
    say(&mut late, &of_session(9).bytes());
    assert!(matches!(hear(&mut late), Some(Frame::Refused(why)) if why.contains("another process has connected")));
    let mut again = introduced(leader, &of_session(11));
    assert_closed(&mut second);
    let request = get(1, "a").bytes();
    say(&mut again, &request);
    assert_answered(&mut again, 1, &request);
    cluster.server(2).wait_for_remark("the protocol \\u{1b}[2Jraft\\n,");
    assert!(!cluster.server(2).remarks().join("\n").contains('\u{1b}'), "it shows what a stranger wrote as it stands");
    assert_serves(&mut cluster, ORDINARY_KIB);
}

#[test]
fn client_sending_an_invalid_message_is_disconnected() {
    let mut cluster = Cluster::of_three(PAXOS);
    let stamp =
        Stamp { clock: u64::MAX, server: NodeName::server(9), incarnation: splitbrain_core::base::Incarnation(9) };
    let cases = [
        Introduction::of_client(PAXOS, 5).bytes(),
        Frame::Refused("no".to_owned()).bytes(),
        Frame::Peer(Vec::new()).bytes(),
        Frame::Peer(bytes_of(&prepare(1))).bytes(),
        Frame::Response(1, 2, 3).bytes(),
        Frame::Status(Status::default()).bytes(),
        Frame::Founding(Founding { disks: BTreeMap::new() }).bytes(),
        Frame::Link(Link::Cut).bytes(),
        Frame::Digest(Digest(5)).bytes(),
        noise(1, 10_000),
        [length(8000).as_slice(), &noise(2, 10_000)].concat(),
        length(0).to_vec(),
        length(bounds::REQUEST_FRAME_BYTES + 1).to_vec(),
        [get(1, "a").bytes(), noise(3, 100)].concat(),
    ];
    for (number, what) in (0..).zip(cases) {
        let mut stream = introduced(cluster.port(1), &Introduction::of_client(PAXOS, 100 + number));
        say(&mut stream, &what);
        assert_closed(&mut stream);
    }
    // The greatest numbers are valid.
    let leader = port_of(&mut cluster, PAXOS);
    let mut stream =
        introduced(leader, &Introduction { session: Some(u64::MAX), ..Introduction::of_client(PAXOS, u32::MAX) });
    let greatest = Asked {
        sequence: u64::MAX,
        session: u64::MAX,
        operation: Operation::Get { key: Value::Integer(i64::MIN) },
        after: Some(stamp),
        clock: u64::MAX,
    };
    let request = Frame::Request(greatest).bytes();
    say(&mut stream, &request);
    assert_answered(&mut stream, u64::MAX, &request);
    assert_serves(&mut cluster, ORDINARY_KIB);
}

/// The limit of an introduction does not apply to a request that arrives together with it.
#[test]
#[ignore = "slow"]
fn largest_request_is_served_directly_after_the_handshake() {
    let mut cluster = Cluster::of_three(PAXOS);
    let leader = port_of(&mut cluster, PAXOS);
    let long = "v".repeat(bounds::REQUEST_FRAME_BYTES - 100);
    // Each attempt is another client, because it begins with an introduction.
    let is_answered_at_once = (5..15).any(|number| {
        let mut stream = connect(leader);
        say(&mut stream, &[Introduction::of_client(PAXOS, number).bytes(), put(1, "long", &long).bytes()].concat());
        is_answered(&mut stream, 1)
    });
    assert!(is_answered_at_once);
    assert_eq!(cluster.answers(50, "get 'long'\n"), [long]);
    // Many at once, at a follower, which forwards them to the leader while the leader replicates the earlier ones.
    let (before, leads) = (cluster.depth(1), cluster.leader());
    let follower = if leads == 1 { 2 } else { 1 };
    let mut clients: Vec<_> =
        (100..112).map(|number| introduced(cluster.port(follower), &Introduction::of_client(PAXOS, number))).collect();
    let request = put(1, "long", &"w".repeat(bounds::REQUEST_FRAME_BYTES - 100)).bytes();
    clients.iter_mut().for_each(|stream| say(stream, &request));
    // The leader cannot answer these clients, which are connected to the follower only: that answers when they ask again.
    for stream in &mut clients {
        assert_answered(stream, 1, &request);
    }
    for server in 1..=3 {
        wait_until(&format!("server {server} holds them"), || cluster.depth(server) >= before + 12);
    }
    // The chain holds 13 of these requests, in memory, too.
    assert_serves(&mut cluster, BACKLOG_KIB);
}

/// Asks for far more than the bounds, and reads no answer.
fn assert_bounded_for_who_takes_nothing(protocol: &'static str) {
    const ASKED: u64 = 1500;
    let mut cluster = Cluster::of_three(protocol);
    let long = "v".repeat(900_000);
    let asked: Vec<u16> = match protocol {
        "gossip" => (1..=3).step_by(one_of(3)).map(|server| cluster.port(server)).collect(),
        _ => vec![port_of(&mut cluster, protocol)],
    };
    let mut greedy: Vec<_> =
        asked.iter().map(|port| introduced(*port, &Introduction::of_client(protocol, 5))).collect();
    for stream in &mut greedy {
        let request = put(1, "long", &long).bytes();
        say(stream, &request);
        assert_answered(stream, 1, &request);
        // 1.3 GB of answers.
        let gets: Vec<u8> = (2..2 + ASKED).flat_map(|sequence| get(sequence, "long").bytes()).collect();
        say(stream, &gets);
    }
    for _ in 0..3 / one_of(3) {
        assert_serves(&mut cluster, BACKLOG_KIB);
    }
    drop(greedy);
    assert_serves(&mut cluster, BACKLOG_KIB);
}

#[test]
fn unread_responses_are_bounded_under_gossip() {
    assert_bounded_for_who_takes_nothing("gossip");
}

#[test]
fn unread_responses_are_bounded_under_consensus() {
    assert_bounded_for_who_takes_nothing(PAXOS);
}

#[test]
#[ignore = "slow"]
fn connection_flood_does_not_lock_out_others() {
    let mut cluster = Cluster::of_three(PAXOS);
    for number in 0..5000 {
        drop(connect(cluster.port(number % 3 + 1)));
    }
    assert_serves(&mut cluster, ORDINARY_KIB);
    let idle: Vec<_> = (0..500).map(|_| connect(cluster.port(1))).collect();
    assert_serves(&mut cluster, ORDINARY_KIB);
    drop(idle);
    let mut clients: Vec<_> =
        (0..500).map(|number| introduced(cluster.port(1), &Introduction::of_client(PAXOS, 1000 + number))).collect();
    assert_serves(&mut cluster, ORDINARY_KIB);
    // Each sends half a request, and then nothing.
    let half = [length(60_000).as_slice(), &[3; 30_000]].concat();
    clients.iter_mut().for_each(|stream| say(stream, &half));
    assert_serves(&mut cluster, ORDINARY_KIB + 64 * 1024);
    drop(clients);
    assert_serves(&mut cluster, ORDINARY_KIB + 64 * 1024);
}

/// A Multi-Paxos message in the name of server 3.
fn prepare(number: u64) -> PaxosMessage {
    PaxosMessage::Prepare(Prepare { ballot: Ballot { number, server: NodeName::server(3) } })
}

/// A Raft server that wants to lead in this term.
fn vote(term: u64) -> RaftMessage {
    RaftMessage::Vote(Vote { term, last: LogPosition::default(), is_transfer: true })
}

fn bytes_of(message: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(message).expect("messages are representable")
}

/// A connection that claims to be server 3 while that is not running.
fn impostor(cluster: &Cluster, protocol: &str, at: u32, founding: Option<Founding>) -> TcpStream {
    let introduction = Introduction::of_server(protocol, 3, DiskStanding { disk: DiskNumber(99), founding });
    introduced(cluster.port(at), &introduction)
}

/// Asserts that an impostor's connection is closed for what it has sent. Keepalives rule out that its silence is the reason.
fn assert_expelled(stream: &mut TcpStream) {
    let start = Instant::now();
    while hear_bytes(stream).is_some() && start.elapsed() < TIMEOUT {
        say(stream, &Frame::Digest(Digest(5)).bytes());
    }
    assert!(start.elapsed() < TIMEOUT, "the connection stays open");
}

#[test]
#[ignore = "slow"]
fn server_that_is_silent_from_the_start_is_disconnected() {
    let mut cluster = Cluster::of_three("raft");
    cluster.kill(3);
    assert_closed(&mut impostor(&cluster, "raft", 1, None));
    cluster.server(1).wait_for_remark("lost the connection to server 3: nothing was received");
}

#[test]
#[ignore = "slow"]
fn peer_sending_garbage_or_extreme_numbers_is_disconnected() {
    for (protocol, far) in [
        (PAXOS, bytes_of(&prepare(u64::MAX))),
        (PAXOS, bytes_of(&prepare(limits::GREATEST_TERM + 1))),
        // These could be followed, and would leave no term for the next leader.
        (PAXOS, bytes_of(&prepare(limits::GREATEST_TERM))),
        ("raft", bytes_of(&vote(limits::GREATEST_TERM))),
        ("raft", bytes_of(&RaftMessage::TimeoutNow(TimeoutNow { term: u64::MAX }))),
        ("raft", bytes_of(&vote(u64::MAX))),
    ] {
        let mut cluster = Cluster::of_three(protocol);
        cluster.kill(3);
        let cases = [
            Frame::Peer(far).bytes(),
            Frame::Peer(Vec::new()).bytes(),
            Frame::Peer(noise(4, 10_000)).bytes(),
            Frame::Peer(vec![0xff; 100]).bytes(),
            length(bounds::PEER_FRAME_BYTES + 1).to_vec(),
            noise(5, 10_000),
            put(1, "a", "b").bytes(),
            Frame::Response(1, 2, 3).bytes(),
            Frame::Refused("go away".to_owned()).bytes(),
            Introduction::of_client(protocol, 5).bytes(),
        ];
        for at in [1, 2] {
            for what in &cases {
                let mut stream = impostor(&cluster, protocol, at, None);
                say(&mut stream, what);
                assert_expelled(&mut stream);
            }
        }
        assert_serves(&mut cluster, ORDINARY_KIB);
        cluster.start(3);
        assert_serves(&mut cluster, ORDINARY_KIB);
        let depth = cluster.depth(1);
        wait_until("server 3 is with the others again", || cluster.depth(3) >= depth);
    }
}

/// The stranger follows the leader until it knows where the log ends, and then claims to lead.
#[test]
fn invalid_log_from_a_fake_leader_crashes_no_server() {
    let mut cluster = Cluster::of_three("raft");
    cluster.kill(3);
    let leader = port_of(&mut cluster, "raft");
    let mut stream =
        introduced(leader, &Introduction::of_server("raft", 3, DiskStanding { disk: DiskNumber(99), founding: None }));
    let (term, previous) = loop {
        let Some(frame) = hear(&mut stream) else { panic!("it is closed") };
        if let Frame::Peer(bytes) = frame
            && let Ok(RaftMessage::Heartbeat(heartbeat)) = postcard::from_bytes(&bytes)
        {
            break (heartbeat.term + 1, heartbeat.commit);
        }
    };
    // The second term is not later than the first.
    let entries = [term, term].map(|term| RaftEntry { term, block: None }).to_vec();
    let append = RaftMessage::Append(Rc::new(Append { term, previous, entries, commit: u64::MAX }));
    say(&mut stream, &Frame::Peer(bytes_of(&append)).bytes());
    assert_expelled(&mut stream);
    assert_serves(&mut cluster, ORDINARY_KIB);
    cluster.start(3);
    let depth = cluster.depth(1);
    wait_until("server 3 is with the others again", || cluster.depth(3) >= depth);
}

/// A few bytes ask for as much of the log as fits into a message.
#[test]
#[ignore = "slow"]
fn endless_unread_pulls_have_bounded_cost() {
    let mut cluster = Cluster::of_three("raft");
    let puts: String = (0..300).map(|count| format!("put {count} 'a value'\n")).collect();
    assert_eq!(cluster.answers(50, &puts).len(), 300);
    cluster.kill(3);
    let pull = Frame::Peer(bytes_of(&RaftMessage::Pull(RaftPull { index: 0 }))).bytes();
    for at in [1, 2] {
        let mut stream = impostor(&cluster, "raft", at, None);
        say(&mut stream, &pull.repeat(200_000));
        assert_serves(&mut cluster, BACKLOG_KIB);
    }
}

#[test]
fn foreign_bootstrap_record_does_not_replace_the_existing_one() {
    let mut cluster = Cluster::of_three(PAXOS);
    cluster.kill(3);
    let record = |cluster: &Cluster| {
        [1, 2].map(|id| fs::read_to_string(cluster.data(id).join("founding.json")).expect("a record"))
    };
    let before = record(&cluster);
    let of = |numbers: &[(u32, u64)]| {
        let disks = numbers.iter().map(|(server, disk)| (NodeName::server(*server), DiskNumber(*disk))).collect();
        Some(Founding { disks })
    };
    for foreign in [of(&[(1, 1), (2, 2), (3, 99)]), of(&[(3, 99)])] {
        let standing = DiskStanding { disk: DiskNumber(99), founding: foreign.clone() };
        let mut stream = connect(cluster.port(1));
        say(&mut stream, &Introduction::of_server(PAXOS, 3, standing).bytes());
        match hear(&mut stream) {
            Some(Frame::Refused(why)) => assert!(why.contains("a separately bootstrapped cluster"), "{why}"),
            other => panic!("{other:?}"),
        }
        assert_closed(&mut stream);
        let mut stream = impostor(&cluster, PAXOS, 1, None);
        say(&mut stream, &Frame::Founding(foreign.expect("there is one")).bytes());
        assert_expelled(&mut stream);
    }
    let strangers: Vec<_> = (10..200).map(|number| (number, 7)).collect();
    for harmless in [None, of(&[]), of(&strangers)] {
        drop(impostor(&cluster, PAXOS, 2, harmless));
    }
    assert_serves(&mut cluster, ORDINARY_KIB);
    assert_eq!(record(&cluster), before);
    cluster.start(3);
    cluster.wait_for_role(3, "follower");
}

/// Two clients each write with the greatest clock that there is: under gossip a write is stamped with one above it.
#[test]
fn maximum_client_clock_crashes_no_gossip_server() {
    let mut cluster = Cluster::of_three("gossip");
    for server in 1..=3 {
        for clock in [limits::GREATEST_CLOCK - 1, limits::GREATEST_CLOCK, u64::MAX] {
            let mut stream = introduced(
                cluster.port(server),
                &Introduction { session: Some(clock), ..Introduction::of_client("gossip", 5) },
            );
            let (key, value) = (Value::text("far"), Value::text("out"));
            let operation = Operation::Put { key, value };
            say(
                &mut stream,
                &Frame::Request(Asked { sequence: 1, session: clock, operation, after: None, clock }).bytes(),
            );
            // Waits for an answer, or for the end of the connection.
            while matches!(hear_bytes(&mut stream), Some(body) if !body.starts_with(&[4])) {}
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
    cluster.assert_all_run();
    assert_eq!(cluster.answers(6, "get 'far'\nget 'first'\n")[0], "out");
    cluster.kill(2);
    cluster.start(2);
    wait_until("it comes back with what it kept", || cluster.store(2).contains(&"far:out".to_owned()));
    cluster.assert_all_run();
}

/// A heartbeat is answered on the connection on which it came.
#[test]
fn impostor_heartbeat_is_handled_like_any_other() {
    let mut cluster = Cluster::of_three(PAXOS);
    cluster.kill(3);
    let mut stream = impostor(&cluster, PAXOS, 1, None);
    let heartbeat = PaxosMessage::Heartbeat(PaxosHeartbeat { round: u64::MAX });
    say(&mut stream, &Frame::Peer(bytes_of(&heartbeat)).bytes());
    loop {
        match hear(&mut stream) {
            Some(Frame::Peer(bytes)) => {
                let message: PaxosMessage = postcard::from_bytes(&bytes).expect("a message");
                if matches!(message, PaxosMessage::HeartbeatOk(answer) if answer.round == u64::MAX) {
                    break;
                }
            }
            Some(_) => {}
            None => panic!("it is closed"),
        }
    }
    assert_serves(&mut cluster, ORDINARY_KIB);
}
