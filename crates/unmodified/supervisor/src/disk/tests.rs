//! Tests the decisions of the disk on a temporary directory, without a tracee.

use rustix::fs::OFlags;
use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::wire::program_disk::{DiskModel, DiskOrder, FailingCalls};
use splitbrain_disk::{FileChange, SyncTarget};
use tempfile::TempDir;

use super::descriptor_state::DescriptorOnDisk;
use super::writes::{OpenFile, RequestedWrite};
use super::*;

/// A node with one file of six bytes in its data directory.
struct Node {
    directory: TempDir,
    file: PathBuf,
    tasks: Tasks,
    inodes: Inodes,
}

impl Node {
    fn with(faults: ActiveDiskFaults) -> (Self, Disk) {
        let directory = TempDir::new().unwrap();
        let data = directory.path().join("data");
        let file = data.join("wal");
        fs::create_dir(&data).unwrap();
        fs::write(&file, "abcdef").unwrap();
        let setup =
            DiskSetup { model: DiskModel::Posix, may_fail_reads: false, calls: 0, continues_log: false, faults };
        let config = DiskConfig { setup, log_file: directory.path().join("log").into() };
        let disk = Disk::open("s1".to_owned(), &config, data, Draw::of(1)).unwrap();
        (Self { directory, file, tasks: Tasks::default(), inodes: Inodes::new(NodeName::server(1), 0) }, disk)
    }

    fn at(&self, now: Nanoseconds) -> DiskContext<'_> {
        DiskContext { now, tasks: &self.tasks, inodes: &self.inodes, redirection: None }
    }

    fn truncate(&self, disk: &mut Disk) {
        let before = self.file.metadata().unwrap();
        let change = disk.begin_truncate(self.at(0), &self.file, &before, Some(3)).unwrap();
        fs::write(&self.file, "abc").unwrap();
        disk.finish_change(change);
    }

    fn content_after_crash(&self, disk: &mut Disk, now: Nanoseconds) -> String {
        disk.execute(self.at(now), DiskOrder::LosePower { is_torn: false, keeps: None }, &mut Vec::new()).unwrap();
        fs::read_to_string(&self.file).unwrap()
    }
}

fn slow() -> ActiveDiskFaults {
    ActiveDiskFaults { sync_time: Some(Span(5)), ..ActiveDiskFaults::default() }
}

#[test]
fn slow_sync_is_durable_only_at_its_end() {
    for (crash_time, content) in [(4_999, "abcdef"), (5_000, "abc")] {
        let (node, mut disk) = Node::with(slow());
        node.truncate(&mut disk);
        assert_eq!(disk.sync_everything(node.at(0)).end.time, Some(5_000));
        assert_eq!(node.content_after_crash(&mut disk, crash_time), content);
    }
}

#[test]
fn slow_syncs_run_one_at_a_time() {
    let (node, mut disk) = Node::with(slow());
    let ends = [0, 1_000, 20_000].map(|now| disk.sync_everything(node.at(now)).end.time);
    assert_eq!(ends, [Some(5_000), Some(10_000), Some(25_000)]);
}

#[test]
fn lying_sync_succeeds_and_saves_nothing() {
    let (node, mut disk) = Node::with(ActiveDiskFaults { lies: true, ..ActiveDiskFaults::default() });
    node.truncate(&mut disk);
    assert_eq!(disk.sync_everything(node.at(0)).end.error, None);
    assert_eq!(node.content_after_crash(&mut disk, 0), "abcdef");
}

#[test]
fn sync_fault_affects_only_a_dirty_file() {
    let failing = vec![FailingCalls { access: DiskAccess::Syncs, files: None }];
    let (node, mut disk) = Node::with(ActiveDiskFaults { failing, ..ActiveDiskFaults::default() });
    let target = SyncTarget::File(HostInode::of(&node.file.metadata().unwrap()));
    assert_eq!(disk.sync(node.at(0), target, "wal").end.error, None);

    let metadata = node.file.metadata().unwrap();
    let write = FileChange::Write { file: &node.file, metadata: &metadata, range: 0..3 };
    let change = disk.begin_change(call_on(DiskOperation::Write, "wal"), vec![write]).unwrap();
    fs::write(&node.file, "ABCdef").unwrap();
    disk.finish_change(change);
    let outcome = disk.sync(node.at(0), target, "wal");
    assert_eq!(outcome.end.error, Some(Errno::IO));
    assert_eq!(outcome.failed, [target]);
}

#[test]
fn scheduled_crash_fails_its_call_and_all_later_ones() {
    let (node, mut disk) = Node::with(ActiveDiskFaults { crash_at: Some(2), ..ActiveDiskFaults::default() });
    let errors = [0, 1, 2].map(|now| disk.sync_everything(node.at(now)).end.error);
    assert_eq!(errors, [None, Some(Errno::IO), Some(Errno::IO)]);
    assert!(disk.has_lost_power());
    let faults: Vec<_> = disk.take_calls().map(|call| call.fault).collect();
    assert_eq!(faults, [None, Some(CallFault::Crash)]);
}

#[test]
fn full_disk_refuses_only_new_files_in_the_data_directory() {
    let (node, mut disk) = Node::with(ActiveDiskFaults { is_full: true, ..ActiveDiskFaults::default() });
    let mut create = |name| {
        let path = node.directory.path().join(name);
        disk.begin_name_change(node.at(0), FileChange::Create(&path)).err()
    };
    assert_eq!(create("data/new"), Some(Errno::NOSPC));
    assert_eq!(create("data/wal"), None);
    assert_eq!(create("outside"), None);
}

#[test]
fn write_range_follows_position_offset_and_append() {
    let (node, _) = Node::with(ActiveDiskFaults::default());
    let range = |flags, offset| {
        let file = OpenFile { metadata: node.file.metadata().unwrap(), position: 1, flags };
        RequestedWrite { offset, length: 2, flags: 0 }.range_in(&file)
    };
    assert_eq!(range(OFlags::WRONLY, None), Some(1..3));
    assert_eq!(range(OFlags::WRONLY, Some(4)), Some(4..6));
    assert_eq!(range(OFlags::WRONLY | OFlags::APPEND, Some(4)), Some(6..8));
    assert_eq!(range(OFlags::WRONLY, Some(u64::MAX >> 1)), None);
    assert_eq!(range(OFlags::RDONLY, None), None);
}

#[test]
fn rename_invalidates_the_cached_name() {
    let file = DescriptorOnDisk::default();
    assert_eq!(file.cached_name(0, || None), None);
    assert_eq!(file.cached_name(0, || Some("wal".into())), None);
    assert_eq!(file.cached_name(1, || Some("wal".into())).as_deref(), Some("wal"));
}
