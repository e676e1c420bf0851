//! The log of a gossip server: truncated and corrupted at every byte, owned by another node, on a full disk, locked,
//! and at paths where no file can be created.

use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::wire::control::{Init, Inspect, LOCKSTEP, Part, ProtocolOptions, Timeouts};
use splitbrain_core::wire::request::{Request, Write};

use super::*;
use crate::PROTOCOLS;
use crate::node::program;
use crate::node::shell::{Shell, ShellError, Storage};
use crate::node::step::NodeOutput;

const SERVER: NodeName = NodeName::server(1);
const CLIENT: NodeName = NodeName::client(9);

/// The disk of a server, in memory.
#[derive(Default)]
struct Disk(MemoryFolder);

impl Disk {
    fn holding(bytes: &[u8]) -> Self {
        let disk = Self::default();
        disk.0.with(|files| files.insert("log".to_owned(), bytes.to_vec()));
        disk
    }

    fn bytes(&self) -> Vec<u8> {
        self.0.with(|files| files.get("log").cloned().unwrap_or_default())
    }

    fn medium(&self) -> Box<dyn Medium> {
        Box::new(self.0.file("log"))
    }

    /// Opens the log as its owner.
    fn open(&self) -> Result<OpenedLog, LogError> {
        self.open_as(&owner())
    }

    fn open_as(&self, owner: &LogOwner) -> Result<OpenedLog, LogError> {
        Log::open(self.medium(), "data/log".to_owned(), owner)
    }

    /// Starts a gossip server on this disk. Returns what it emits at its start, too.
    fn server(&self, room: DiskSpace) -> Result<(Shell, Vec<NodeOutput>), ShellError> {
        let storage = Storage { medium: self.medium(), place: "data/log".to_owned() };
        let init = Init {
            msg_id: 1,
            node_id: SERVER,
            node_ids: vec![SERVER],
            lockstep: Some(LOCKSTEP),
            seed: 1,
            incarnation: Incarnation(0),
            timeouts: Some(Timeouts { retry: Span::milliseconds(300), election: Span::milliseconds(300) }),
            protocol_options: ProtocolOptions::default(),
            disk: room,
        };
        let mut effects = Vec::new();
        let program = program::server(&PROTOCOLS[0]);
        let shell = Shell::start(&program, Some(storage), &init, Time(0), &mut effects)?;
        Ok((shell, effects))
    }

    /// Returns the error with which the log is refused, after a check that nothing was changed.
    fn refusal_for(&self, owner: &LogOwner) -> String {
        let before = self.bytes();
        let error = self.open_as(owner).err().expect("it is refused");
        assert!(self.bytes() == before, "it was changed, and refused: {error}");
        error.to_string()
    }
}

fn owner() -> LogOwner {
    LogOwner::new("gossip", "main", SERVER)
}

fn put(shell: &mut Shell, number: u64, value: &str) -> Result<Vec<NodeOutput>, ShellError> {
    let write = Write { msg_id: number, session: 0, key: "k".into(), value: value.into(), clock: 0 };
    let payload = Payload::request(Request::Write(write));
    let mut effects = Vec::new();
    shell.step(Time(0), AnyInput::Message { from: CLIENT, payload: &payload }, &mut effects)?;
    Ok(effects)
}

fn blocks(shell: &Shell) -> usize {
    let answer =
        shell.machine.inspect(&Inspect { msg_id: 1, part: Part::Chain, skip: 0 }).expect("a server has a chain");
    answer.chain.expect("it was asked for").len()
}

/// Returns the log of a server with three writes, the second of which takes several sectors, and the offsets at which
/// its frames end. The first frame records the incarnation.
fn written() -> (Vec<u8>, Vec<usize>) {
    let disk = Disk::default();
    let (mut server, _) = disk.server(DiskSpace::Space).unwrap();
    let mut ends = vec![disk.bytes().len()];
    for (number, value) in (1..).zip(["small", &"large".repeat(200), "last"]) {
        put(&mut server, number, value).unwrap();
        ends.push(disk.bytes().len());
    }
    (disk.bytes(), ends)
}

/// Describes the changes that a server made to its disk at its start.
fn disk_outputs(effects: &[NodeOutput]) -> Vec<String> {
    let shown = |effect: &NodeOutput| match effect {
        NodeOutput::Disk(DiskOutput::Append { length, .. }) => Some(format!("append {length}")),
        NodeOutput::Disk(DiskOutput::Truncate { length, .. }) => Some(format!("truncate {length}")),
        NodeOutput::Disk(other) => Some(other.to_string()),
        NodeOutput::Send { .. }
        | NodeOutput::SendEarly { .. }
        | NodeOutput::SetTimer { .. }
        | NodeOutput::CancelTimer { .. }
        | NodeOutput::Complete(_) => None,
    };
    effects.iter().filter_map(shown).collect()
}

#[test]
fn each_step_writes_one_aligned_frame() {
    let (log, ends) = written();
    assert_eq!(ends, [512, 1024, 1024 + 3 * 512, 1024 + 4 * 512]);
    assert_eq!(log.len(), ends[3]);
}

#[test]
fn log_with_torn_last_frame_recovers_and_accepts_appends() {
    let (log, ends) = written();
    let kept = ends[2];
    for end in kept..ends[3] {
        let disk = Disk::holding(&log[..end]);
        let (mut server, effects) =
            disk.server(DiskSpace::Space).unwrap_or_else(|error| panic!("cut at {end}: {error}"));
        assert_eq!(blocks(&server), 2, "cut at {end}: all but the write of the torn frame");
        let next = kept + 512;
        let appended = [format!("append {next}"), "sync log".to_owned()];
        let cut: Vec<_> = (end > kept).then(|| format!("truncate {kept}")).into_iter().collect();
        assert_eq!(disk_outputs(&effects), [cut, appended.to_vec()].concat(), "cut at {end}");
        put(&mut server, 9, "after").unwrap();
        drop(server);
        let (server, effects) = disk.server(DiskSpace::Space).expect("the log goes on without a gap");
        assert_eq!((blocks(&server), disk_outputs(&effects).len()), (3, 2), "cut at {end}: nothing is torn any more");
    }
}

/// If the first frame is torn, the log has no owner yet, and becomes the log of the node that opens it.
#[test]
fn log_with_torn_first_frame_starts_empty() {
    let (log, ends) = written();
    for end in 0..ends[0] {
        let disk = Disk::holding(&log[..end]);
        let (server, _) = disk.server(DiskSpace::Space).unwrap_or_else(|error| panic!("cut at {end}: {error}"));
        assert_eq!((blocks(&server), disk.bytes().len()), (0, 512), "cut at {end}");
        drop(server);
        assert!(disk.open().is_ok(), "cut at {end}");
    }
}

#[test]
fn corruption_before_last_frame_is_rejected_with_its_offset() {
    let (log, ends) = written();
    for at in 0..ends[2] {
        let mut flipped = log.clone();
        flipped[at] ^= 1;
        let frame = ends.iter().position(|end| at < *end).unwrap();
        let (offset, good) = (if frame == 0 { 0 } else { ends[frame - 1] }, ends[frame]);
        let expected = format!(
            "data/log: the frame at offset {offset} is corrupt, but a later frame at offset {good} is intact, so a \
             power failure cannot be the cause. Nothing was changed; {REPAIR}"
        );
        assert_eq!(Disk::holding(&flipped).refusal_for(&owner()), expected, "byte {at}");
    }
}

#[test]
fn corrupt_last_frame_is_treated_as_torn_write() {
    let (log, ends) = written();
    for at in ends[2]..ends[3] {
        let mut flipped = log.clone();
        flipped[at] ^= 1;
        let disk = Disk::holding(&flipped);
        assert_eq!(blocks(&disk.server(DiskSpace::Space).unwrap().0), 2, "byte {at}");
        assert_eq!(disk.bytes()[..ends[2]], log[..ends[2]], "byte {at}");
    }
}

#[test]
fn foreign_log_is_rejected() {
    let disk = Disk::holding(&written().0);
    let refusal = |owner: LogOwner| disk.refusal_for(&owner);
    insta::assert_snapshot!(refusal(LogOwner::new("gossip", "main", NodeName::server(2))), @r#"data/log: this log belongs to server 1 of the cluster "main", which runs gossip, but this is server 2 of the cluster "main", which runs gossip. Nothing was changed; each server needs its own data directory"#);
    insta::assert_snapshot!(refusal(LogOwner::new("gossip", "test", SERVER)), @r#"data/log: this log belongs to server 1 of the cluster "main", which runs gossip, but this is server 1 of the cluster "test", which runs gossip. Nothing was changed; each server needs its own data directory"#);
    insta::assert_snapshot!(refusal(LogOwner::new("raft", "main", SERVER)), @r#"data/log: this log belongs to server 1 of the cluster "main", which runs gossip, but this is server 1 of the cluster "main", which runs raft. Nothing was changed; each server needs its own data directory"#);
}

/// A torn write in the log of another node is not cut off.
#[test]
fn torn_foreign_log_is_not_modified() {
    let (log, ends) = written();
    let disk = Disk::holding(&log[..ends[3] - 1]);
    assert!(disk.refusal_for(&LogOwner::new("gossip", "test", SERVER)).contains("this log belongs to server 1"));
}

#[test]
fn unknown_file_format_is_rejected() {
    let founded_by = |record: &str| {
        let mut log = Vec::new();
        frame::write(0, &[record.as_bytes().to_vec()], &mut log);
        log
    };
    for bytes in [
        founded_by(r#"{"format":2,"protocol":"gossip","cluster":"main","node":"s1"}"#),
        founded_by(r#"{"type":"life","incarnation":0}"#),
        founded_by("\0"),
        b"2026-01-01 12:00:00 started\n".to_vec(),
        b"SBF2".repeat(200),
    ] {
        insta::allow_duplicates! {
            insta::assert_snapshot!(Disk::holding(&bytes).refusal_for(&owner()), @"data/log: not a splitbrain log of format version 1. Nothing was changed; each server needs its own data directory");
        }
    }
}

#[test]
fn full_disk_fails_appends_without_losing_data() {
    let disk = Disk::default();
    let (mut server, _) = disk.server(DiskSpace::Space).unwrap();
    put(&mut server, 1, "before").unwrap();
    let before = disk.bytes();
    server.set_space(DiskSpace::Full);
    let error = put(&mut server, 2, "refused").unwrap_err();
    insta::assert_snapshot!(error.to_string(), @"data/log: could not append to it: no storage space; nothing that was acknowledged is lost");
    assert!(disk.bytes() == before);
    drop(server);
    assert!(disk.server(DiskSpace::Full).is_err(), "a life that cannot be kept does not begin");
    assert!(disk.bytes() == before);
    let (server, effects) = disk.server(DiskSpace::Space).unwrap();
    assert_eq!((blocks(&server), disk_outputs(&effects)), (1, vec!["append 1536".to_owned(), "sync log".to_owned()]));
}

/// Locks a directory on the disk, and opens a file in it.
fn open_locked(path: &Path) -> Result<LogFile, String> {
    let file = LockedFolder::open(path).and_then(|locked| LogFile::open(Rc::new(locked), "log"));
    file.map_err(|error| error.to_string())
}

#[test]
fn data_directory_lock_is_exclusive() {
    let temporary = tempfile::tempdir().unwrap();
    let path = temporary.path().join("made/for/it");
    let mut first = open_locked(&path).unwrap();
    first.append(b"abc").unwrap();
    let expected = format!(
        "the data directory {} is in use: this server is already running, or another server uses it; each server needs \
         its own directory",
        path.display()
    );
    assert_eq!(open_locked(&path).err(), Some(expected));
    drop(first);
    assert_eq!(open_locked(&path).unwrap().read(0, usize::MAX).unwrap(), b"abc");
}

/// Tests may run as root, for whom permissions do not matter. At these paths nobody can create a file.
#[test]
fn unusable_directory_error_names_operation_and_path() {
    let temporary = tempfile::tempdir().unwrap();
    let file = temporary.path().join("file");
    fs::write(&file, "mine").unwrap();
    let with_directory = temporary.path().join("log-is-a-folder");
    fs::create_dir_all(with_directory.join("log")).unwrap();
    for (path, what) in [
        (PathBuf::from("/proc/none"), "could not create the data directory /proc/none: "),
        (file.clone(), "[path] is not a directory; "),
        (file.join("below"), "could not create the data directory [path]: "),
        (with_directory, "could not open [path]/log: "),
    ] {
        let error = open_locked(&path).err().unwrap_or_else(|| panic!("{} can be used", path.display()));
        let expected = what.replace("[path]", &path.display().to_string());
        assert!(error.starts_with(&expected) && error.len() > expected.len(), "{error}");
    }
    assert_eq!(fs::read(&file).unwrap(), b"mine");
}
