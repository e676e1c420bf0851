//! Tests that a server which is thousands of blocks behind catches up to the same chain, in pieces of a bounded size.

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::Value;
use splitbrain_core::base::{NodeName, SystemError, limits};
use splitbrain_core::trace::{Event, EventHeader, Interest, NodeEvent, Observer};
use splitbrain_protocols::Protocol;
use test_series::one_of;

use crate::support::consensus;
use crate::support::consensus::words::{in_words_of, protocols, word};
use crate::support::sampling::staggered;

/// The longest message with a piece of a log, in bytes. Only little surrounds its blocks.
const LONGEST_BYTES: usize = limits::CHUNK_BYTES + 1024;
/// Every block is longer than this, in bytes, so that several pieces are needed.
const SHORTEST_BLOCK: usize = 200;

/// The types of the messages that contain a piece of a log, unasked or as an answer.
const KINDS: [&str; 2] = ["accept", "blocks"];
/// The fields of these messages that contain the blocks.
const FIELDS: [&str; 2] = ["blocks", "entries"];

/// Returns how many blocks s1 misses.
fn blocks() -> usize {
    10_000 / one_of(5)
}

/// An observer that records the lengths of all messages with blocks for a server.
struct Pieces {
    server: NodeName,
    kinds: [&'static str; 2],
    lengths: Rc<RefCell<Vec<usize>>>,
}

impl Observer for Pieces {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Node(node, NodeEvent::Step { line, .. }) = event
            && *node == self.server
        {
            let line_as_json: Value = serde_json::from_slice(line).expect("a line is JSON");
            let body = &line_as_json["body"];
            let is_piece = self.kinds.iter().any(|kind| body["type"] == *kind);
            let brings = |field: &&str| body[*field].as_array().is_some_and(|blocks| !blocks.is_empty());
            if is_piece && FIELDS.iter().any(brings) {
                self.lengths.borrow_mut().push(line.len());
            }
        }
        Ok(())
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}

/// Returns the script. The delays of messages with blocks make these messages visible in the transcript.
fn script() -> String {
    let puts: String = (1..=blocks()).map(|number| format!("put c1 k{number} v{number}\n")).collect();
    format!(
        "cluster servers=3 clients=1\njoinClient c1 s3\nisolate s1\n{puts}\
         delay accept s2,s3 -> s1 2ms\ndelay blocks s2,s3 -> s1 2ms\n\
         heal\nstabilize\nput c1 last 1\nstabilize\n\
         printBlockchain s1\nprintBlockchain s2\nprintBlockchain s3\n"
    )
}

/// Counts the pieces in a transcript, from lines such as `~ s3 -> s1 accept under way for 0.002000 x12`.
fn told(transcript: &str, kinds: [&str; 2]) -> usize {
    let pieces = |line: &&str| kinds.iter().any(|kind| line.contains(&format!("-> s1 {kind} ")));
    let is_lost = |line: &&str| line.contains(" lost ");
    let count = |line: &str| line.rsplit_once(" x").and_then(|(_, count)| count.parse().ok()).unwrap_or(1);
    transcript.lines().filter(pieces).filter(|line| !is_lost(line)).map(count).sum()
}

#[test]
#[ignore = "slow"]
fn a_server_thousands_of_blocks_behind_catches_up_in_pieces() {
    protocols().for_each(catches_up_in_pieces);
}

fn catches_up_in_pieces(protocol: &'static Protocol) {
    let kinds = KINDS.map(|kind| word(protocol, kind));
    let lengths = Rc::default();
    let pieces = Pieces { server: NodeName::server(1), kinds, lengths: Rc::clone(&lengths) };
    let ended = consensus::run(&in_words_of(protocol, &script()), protocol, vec![Box::new(pieces)]);
    assert_eq!(ended.objections(), []);
    assert!(ended.seen.chains.iter().all(|chain| chain.lines.len() == blocks() + 1));
    let lengths = lengths.borrow();
    let longest = lengths.iter().copied().max().unwrap_or(0);
    assert!(longest <= LONGEST_BYTES, "a piece has {longest} bytes");
    let least = blocks() * SHORTEST_BLOCK / LONGEST_BYTES;
    assert!(lengths.len() >= least, "{} pieces, and {least} at least were expected", lengths.len());
    let told = told(&ended.transcript, kinds);
    assert!(told >= least, "the transcript tells of {told} pieces");
}

/// Over slow links, the pieces with eight values of 200 kB take longer than an election timeout. A server that adopts
/// them has to keep the pieces that have arrived.
#[test]
fn a_log_that_takes_longer_than_a_round_to_adopt_is_adopted() {
    // Wide characters give a value its size with less to parse.
    let value = "🦀".repeat(200_000 / "🦀".len());
    let puts: String = (0..8).map(|number| format!("put c1 k{number} {value}\n")).collect();
    let script = format!(
        "cluster servers=3 clients=1\ndelay * -> * 50ms\nisolate s3\nput c1 a 1\n{puts}\
         crash s2\nheal\nwait 20s\nput c1 b 2\nrestart s2\nstabilize\n\
         printBlockchain s1\nprintBlockchain s2\nprintBlockchain s3\n"
    );
    for protocol in protocols().step_by(one_of(2)) {
        let ended = consensus::run(&script, protocol, Vec::new());
        assert_eq!(ended.objections(), [], "{}", protocol.name);
        assert!(ended.seen.chains.iter().all(|chain| chain.lines.len() == 10), "all puts are decided");
        assert!(!ended.transcript.contains("ERR_TIMEOUT"), "two of three decide under {}", protocol.name);
    }
}

/// Returns the lengths of the pieces that reach s3, which has missed 30 values of 10 kB. It must have caught up within
/// so many seconds after the commands of `comeback`.
fn pieces_for_s3(protocol: &'static Protocol, comeback: &str, seconds: u32) -> Vec<usize> {
    let value = "🦀".repeat(10_000 / "🦀".len());
    let puts: String = (0..30).map(|number| format!("put c1 k{number} {value}\n")).collect();
    let script = format!(
        "cluster servers=3 clients=1\nnominate s1\ncrash s3\n{puts}{comeback}\n\
         expect chains equal within {seconds}s\nput c1 last 1\nstabilize\nprintBlockchain s1\nprintBlockchain s3\n"
    );
    let lengths = Rc::default();
    let kinds = KINDS.map(|kind| word(protocol, kind));
    let pieces = Pieces { server: NodeName::server(3), kinds, lengths: Rc::clone(&lengths) };
    let ended = consensus::run(&in_words_of(protocol, &script), protocol, vec![Box::new(pieces)]);
    assert_eq!(ended.objections(), [], "{}: {comeback}", protocol.name);
    lengths.take()
}

/// Each limit is a little more than the link needs for 300 kB.
#[test]
fn blocks_on_a_slow_link_are_sent_once() {
    // Without s2 the leader loses its majority meanwhile. A nominated s3 pulls the blocks.
    let cases = [
        ("crash s2\nrate s1 -> s3 1mbit\nrestart s3", 4, 1),
        ("crash s2\nrate s1 -> s3 200kbit\nrestart s3", 15, 1),
        ("crash s2\nrate s1 -> s3 100kbit\nrestart s3", 29, 1),
        ("crash s2\nrate s1 -> s3 200kbit\nrestart s3\nnominate s3", 15, 1),
        ("rate s1,s2 -> s3 200kbit\nrestart s3", 15, 2),
    ];
    for (index, protocol) in protocols().enumerate().step_by(one_of(2)) {
        for (comeback, seconds, links) in staggered(cases, 5, 3 * index) {
            let bytes: usize = pieces_for_s3(protocol, comeback, seconds).iter().sum();
            assert!((300_000..links * 330_000).contains(&bytes), "{}: {bytes} bytes after {comeback}", protocol.name);
        }
    }
}

/// The answer to a later question shows the loss, long before the slowest link would have carried the piece.
#[test]
fn a_long_piece_that_is_lost_is_sent_again() {
    for protocol in staggered(protocols(), 2, 1) {
        let comeback = "crash s2\nmay drop accept s1 -> s3\nmay drop blocks s1 -> s3\nrestart s3\nwait 2s\nheal";
        pieces_for_s3(protocol, comeback, 2);
    }
}

/// The slowest link would take 20 s for each of these pieces.
#[test]
fn a_lost_piece_is_soon_sent_again_after_a_pause_and_in_answer_to_a_pull() {
    let put = format!("put c1 x {}", "🦀".repeat(200_000 / "🦀".len()));
    let after_pause = format!("pause s3\n{put}\nwait 10s\nresume s3\nwait 1s\ndrop next accept s1 -> s3\n{put}");
    let pulled = format!("isolate s3\n{put}\ndrop next blocks s2 -> s3\nmend s2 s3");
    for (index, protocol) in protocols().enumerate() {
        let cases = [("a pause", 3, &after_pause), ("a pull", 3, &pulled), ("a pull", 11, &pulled)];
        for (name, servers, steps) in staggered(cases, 3, index) {
            let script =
                format!("cluster servers={servers} clients=1\nnominate s1\n{steps}\nexpect chains equal within 3s");
            let ended = consensus::run(&in_words_of(protocol, &script), protocol, Vec::new());
            assert!(ended.objections().is_empty(), "{}: {name}, {servers} servers", protocol.name);
        }
    }
}
