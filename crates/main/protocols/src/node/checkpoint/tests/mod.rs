//! Checkpoints and old blocks of single servers under each protocol, with every kind of damage.

mod schedules;
mod server;

use std::fs;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::{AnyInput, Outputs, Payload};
use splitbrain_core::store::Value;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::request::Write;
use test_series::one_of;

use crate::node::ShellError;
use crate::node::checkpoint::CheckpointProblem;
use crate::node::checkpoint::tests::server::{Server, blocks_of, store_of};
use crate::node::log::frame::{self, FrameHeader};
use crate::node::log::{LogError, LogProblem};
use crate::{PROTOCOLS, Protocol, multi_paxos, raft};

const NOW: Time = Time(0);
/// Each put takes one sector of the log, so a segment has four blocks.
const INTERVAL_BYTES: u64 = 16 * frame::SECTOR_BYTES as u64;

/// Starts the only server of a cluster again, and lets it lead.
fn restart(server: &mut Server) {
    server.start(NOW, None).unwrap();
    server.step(NOW + Span(1), AnyInput::Control(&Control::Nominate)).unwrap();
}

/// Sends a put of a client, and returns the answer.
fn put(server: &mut Server, client: u32, msg_id: u64) -> String {
    let (key, value) = (Value::text(&format!("k{}", msg_id % 3)), Value::text(&format!("value-{msg_id}-")));
    let payload = Payload::request(Request::Write(Write { msg_id, session: 0, key, value, clock: 0 }));
    server.step(NOW, AnyInput::Message { from: NodeName::client(client), payload: &payload }).unwrap();
    format!("{:?}", server.sent.pop().expect("an answer"))
}

fn server_with(protocol: &'static Protocol, puts: u64) -> Server {
    let mut server = Server::new(protocol, 0, 1, INTERVAL_BYTES);
    restart(&mut server);
    for msg_id in 1..=puts {
        put(&mut server, 1, msg_id);
    }
    server
}

fn problems(server: &Server) -> Vec<CheckpointProblem> {
    server.problems.take()
}

#[test]
fn only_the_last_blocks_stay_in_memory_and_all_can_be_read() {
    for protocol in PROTOCOLS {
        let mut server = server_with(protocol, 0);
        for msg_id in 1..=150 {
            put(&mut server, 1, msg_id);
            assert!(server.chain().length() - server.chain().evicted() <= 20, "{protocol:?}");
            if msg_id % 37 == 0 {
                restart(&mut server);
            }
        }
        let (blocks, store) = (server.blocks(), store_of(&*server.shell().machine));
        splitbrain_core::ledger::chain::verify(&blocks).unwrap();
        assert!(blocks.iter().map(|block| block.request).eq(1..=150));
        server.stop();
        // A consensus server learns only from a leader that its last block is decided.
        assert!(blocks.starts_with(&blocks_of(&*server.twin(NOW, &mut Outputs::default()))));
        restart(&mut server);
        assert_eq!((server.blocks(), store_of(&*server.shell().machine)), (blocks, store));
        assert!(problems(&server).is_empty());
    }
}

#[test]
fn a_repeated_request_has_no_second_effect_after_eviction_and_restart() {
    for protocol in PROTOCOLS {
        let mut server = server_with(protocol, 0);
        let answer = put(&mut server, 2, 7);
        for msg_id in 1..=60 {
            put(&mut server, 1, msg_id);
        }
        assert_eq!(put(&mut server, 2, 7), answer);
        restart(&mut server);
        assert_eq!((put(&mut server, 2, 7), server.chain().length()), (answer, 61));
    }
}

#[test]
fn a_gossip_server_issues_no_stamp_twice_after_a_checkpoint() {
    let mut server = server_with(&PROTOCOLS[0], 40);
    let mut whole = server_with(&PROTOCOLS[0], 40);
    fs::remove_file(whole.checkpoint_path()).unwrap();
    for server in [&mut server, &mut whole] {
        server.stop();
        // A standalone server takes the number of its incarnation from the disk alone.
        server.setup.incarnation.0 = 0;
        restart(server);
    }
    assert_eq!(put(&mut server, 1, 41), put(&mut whole, 1, 41));
    assert_eq!(server.shell().machine.take_changes(), whole.shell().machine.take_changes());
}

#[test]
fn a_server_that_lost_its_disk_stays_a_learner() {
    for protocol in [&multi_paxos::PROTOCOL, &raft::PROTOCOL] {
        let mut server = server_with(protocol, 40);
        server.stop();
        server.with_log(Vec::clear);
        // Each start appends a frame, so later ones find a checkpoint.
        for _ in 0..20 {
            restart(&mut server);
            let role = server.shell().machine.take_changes().role;
            assert_eq!(role, Some(splitbrain_core::wire::ServerRole::Learner));
        }
        assert!(matches!(problems(&server)[..], [CheckpointProblem::EmptyLog]));
        assert!(server.checkpoint_path().exists() && server.checkpoint_path().with_extension("unused").exists());
    }
}

#[test]
fn a_checkpoint_that_is_damaged_or_cut_anywhere_is_rebuilt() {
    for protocol in PROTOCOLS {
        let mut server = server_with(protocol, 40);
        let (blocks, log) = (server.blocks(), server.with_log(|log| log.clone()));
        let good = fs::read(server.checkpoint_path()).unwrap();
        for at in (0..good.len()).step_by(one_of(97)) {
            let mut flipped = good.clone();
            flipped[at] ^= 1;
            for bad in [&flipped[..], &good[..at]] {
                server.stop();
                server.with_log(|file| file.clone_from(&log));
                fs::write(server.checkpoint_path(), bad).unwrap();
                restart(&mut server);
                assert!(matches!(problems(&server)[..], [CheckpointProblem::Damaged]), "byte {at}");
                assert_eq!(server.blocks(), blocks);
            }
        }
        restart(&mut server);
        assert!(problems(&server).is_empty() && server.checkpoint_path().exists());
    }
}

#[test]
fn the_checkpoint_of_another_log_is_not_used() {
    for (protocol, other_protocol) in PROTOCOLS.iter().flat_map(|one| PROTOCOLS.iter().map(move |other| (one, other))) {
        let mut other = server_with(other_protocol, 0);
        for msg_id in 101..=160 {
            put(&mut other, 1, msg_id);
        }
        // A log with the same owner has other frames at the same offsets. One with another owner may also be shorter.
        let mut server = server_with(protocol, if protocol.name == other_protocol.name { 90 } else { 20 });
        let blocks = server.blocks();
        server.stop();
        fs::copy(other.checkpoint_path(), server.checkpoint_path()).unwrap();
        restart(&mut server);
        assert!(matches!(problems(&server)[..], [CheckpointProblem::OtherLog]));
        assert_eq!(server.blocks(), blocks);
    }
}

/// The first log is from an old backup, and has forgotten acknowledged writes.
#[test]
fn log_behind_checkpoint_or_without_owner_is_rejected_unmodified() {
    let changes: [fn(&mut Vec<u8>); 2] = [|log| log.truncate(10 * frame::SECTOR_BYTES), |log| log[30] ^= 1];
    for (protocol, change) in PROTOCOLS.iter().flat_map(|protocol| changes.map(|change| (protocol, change))) {
        let mut server = server_with(protocol, 60);
        server.stop();
        server.with_log(change);
        let files = |server: &Server| (server.with_log(|log| log.clone()), fs::read(server.checkpoint_path()).unwrap());
        let before = files(&server);
        let Err(ShellError::Log(error)) = server.start(NOW, None) else { panic!("it is not refused") };
        assert!(matches!(error.problem, LogProblem::BehindCheckpoint { .. } | LogProblem::Corrupt(_)));
        assert!(files(&server) == before && problems(&server).is_empty());
    }
}

#[test]
fn checkpoint_write_failure_is_reported_once_and_not_fatal() {
    let mut server = server_with(&raft::PROTOCOL, 0);
    let in_the_way = server.checkpoint_path().with_extension("new");
    fs::create_dir(&in_the_way).unwrap();
    for msg_id in 1..=100 {
        put(&mut server, 1, msg_id);
        if msg_id == 60 {
            fs::remove_dir(&in_the_way).unwrap();
        }
    }
    assert!(matches!(problems(&server)[..], [CheckpointProblem::Unwritable(_)]));
    assert!(server.checkpoint_path().exists());
}

/// Changes the value of put 10 in a log, with or without a new checksum for its frame.
fn tamper(log: &mut [u8], fixes_checksum: bool) {
    let at = log.windows(9).position(|bytes| bytes == b"value-10-").unwrap();
    log[at] = b'V';
    if fixes_checksum {
        let frame = &mut log[at / frame::SECTOR_BYTES * frame::SECTOR_BYTES..];
        let length = usize::try_from(FrameHeader::read(frame).unwrap().frame_length()).unwrap();
        let checksum = crc32fast::hash(&frame[8..length]);
        frame[4..8].copy_from_slice(&checksum.to_le_bytes());
    }
}

#[test]
fn a_damaged_old_block_is_reported_and_never_shown() {
    for (protocol, fixes_checksum) in PROTOCOLS.iter().flat_map(|protocol| [(protocol, false), (protocol, true)]) {
        let mut server = server_with(protocol, 60);
        let blocks = server.blocks();
        server.stop();
        server.with_log(|log| tamper(log, fixes_checksum));
        restart(&mut server);
        let shown = server.blocks();
        let LogProblem::DamagedBlocks { first, last, .. } = server.shell().check_archive().unwrap_err().problem else {
            panic!("another problem")
        };
        assert!((first..=last).contains(&10) && last - first < 4 && (!fixes_checksum || first == last));
        assert_eq!(shown, blocks[..first as usize - 1]);
        // Other blocks can be read, and the server goes on.
        assert_eq!(server.chain().records_after(last).collect::<Vec<_>>(), blocks[last as usize..]);
        put(&mut server, 1, 61);
        // Without the checkpoint the damage is found at the start.
        fs::remove_file(server.checkpoint_path()).unwrap();
        assert!(server.start(NOW, None).is_err());
    }
}

#[test]
fn bit_flip_in_old_frame_never_changes_served_blocks() {
    for protocol in PROTOCOLS {
        let mut server = server_with(protocol, 40);
        let (blocks, log) = (server.blocks(), server.with_log(|log| log.clone()));
        let checkpoint = fs::read(server.checkpoint_path()).unwrap();
        for at in (frame::SECTOR_BYTES..12 * frame::SECTOR_BYTES).step_by(7 * one_of(29)) {
            server.stop();
            fs::write(server.checkpoint_path(), &checkpoint).unwrap();
            server.with_log(|file| {
                file.clone_from(&log);
                file[at] ^= 0x40;
            });
            restart(&mut server);
            assert!(blocks.starts_with(&server.blocks()) && server.shell().check_archive().is_err(), "byte {at}");
        }
    }
}

#[test]
fn a_server_that_would_send_a_damaged_block_sends_nothing() {
    let pulls = [(&multi_paxos::PROTOCOL, r#"{"ballot":null,"skip":0}"#), (&raft::PROTOCOL, r#"{"index":0}"#)];
    for (protocol, pull) in pulls {
        let payload = Payload::text("pull", pull);
        let pull = AnyInput::Message { from: NodeName::server(2), payload: &payload };
        let mut server = server_with(protocol, 60);
        restart(&mut server);
        server.sent.clear();
        server.step(NOW, pull).unwrap();
        assert_eq!(std::mem::take(&mut server.sent).len(), 1);
        server.with_log(|log| tamper(log, true));
        restart(&mut server);
        server.sent.clear();
        let error = server.step(NOW, pull).unwrap_err();
        assert!(matches!(
            error,
            ShellError::Log(LogError { problem: LogProblem::DamagedBlocks { first: 10, .. }, .. })
        ));
        assert!(server.sent.is_empty());
    }
}
