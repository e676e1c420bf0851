//! Runs seeded random programs on a real directory, and compares the result of a power loss with a reference model.
//!
//! The reference works the other way round: it keeps every version of every file in memory, and undoes nothing.

mod ranges;
mod space;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, RenameFlags, renameat_with};
use splitbrain_core::base::{Draw, Rng};
use splitbrain_core::wire::program_disk::{DiskLoss, DiskModel};
use tempfile::TempDir;
use test_series::one_of;

use crate::{CallLabel, FileChange, HostInode, SyncTarget, UndoLog};

const NAMES: [&str; 9] = ["a", "b", "c", "d", "e", "d/a", "d/b", "d/e", "e/a"];

fn seed_count() -> u64 {
    100 / one_of(5) as u64
}

/// The content of each file by path; `None` for a directory.
type Content = BTreeMap<PathBuf, Option<Vec<u8>>>;

/// A real directory whose changes are logged.
struct Disk {
    root: TempDir,
    log: UndoLog,
    calls: u64,
}

impl Disk {
    fn new(model: DiskModel) -> Self {
        Self { root: tempfile::tempdir().unwrap(), log: UndoLog::new(model), calls: 0 }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn change<T, E>(&mut self, name: &str, change: FileChange<'_>, act: impl FnOnce() -> Result<T, E>) -> bool {
        let prepared = self.log.prepare(change);
        self.calls += 1;
        act().map(|_| self.log.record(prepared, CallLabel { call: self.calls, path: name.to_owned() })).is_ok()
    }

    fn create(&mut self, name: &str) -> bool {
        let path = self.path(name);
        self.change(name, FileChange::Create(&path), || File::create_new(&path))
    }

    fn mkdir(&mut self, name: &str) -> bool {
        let path = self.path(name);
        self.change(name, FileChange::Create(&path), || fs::create_dir(&path))
    }

    fn remove(&mut self, name: &str) -> bool {
        let path = self.path(name);
        self.change(name, FileChange::Remove(&path), || fs::remove_file(&path).or_else(|_| fs::remove_dir(&path)))
    }

    fn rename(&mut self, name: &str, new: &str) -> bool {
        let (from, to) = (&self.path(name), &self.path(new));
        self.change(name, FileChange::Rename { from, to }, || fs::rename(from, to))
    }

    fn open(&self, name: &str) -> File {
        File::options().write(true).open(self.path(name)).unwrap()
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) {
        let (file, open, range) = (&self.path(name), self.open(name), offset..offset + bytes.len() as u64);
        let metadata = &open.metadata().unwrap();
        self.change(name, FileChange::Write { file, metadata, range }, || open.write_all_at(bytes, offset));
    }

    fn resize(&mut self, name: &str, length: u64) {
        let (file, open) = (&self.path(name), self.open(name));
        self.change(name, FileChange::Resize { file, metadata: &open.metadata().unwrap(), length }, || {
            open.set_len(length)
        });
    }

    fn target(&self, name: &str) -> SyncTarget {
        let file = fs::metadata(self.path(name)).unwrap();
        if file.is_dir() { SyncTarget::Directory(HostInode::of(&file)) } else { SyncTarget::File(HostInode::of(&file)) }
    }

    fn sync(&mut self, name: &str) {
        self.sync_target(self.target(name));
    }

    fn sync_target(&mut self, target: SyncTarget) {
        let sync = self.log.start_sync(target);
        self.log.finish_sync(sync);
    }

    /// Returns a disk with one synced file `a`.
    fn with_file(model: DiskModel, content: &[u8]) -> Self {
        let mut disk = Self::new(model);
        disk.create("a");
        disk.write("a", 0, content);
        disk.sync_target(SyncTarget::Everything);
        disk
    }

    fn crash(&mut self, tearing: Option<Draw>) -> String {
        let empty = UndoLog::new(self.log.model);
        DiskLoss::summary(
            &std::mem::replace(&mut self.log, empty).lose_power(self.root.path(), tearing).unwrap().losses,
        )
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap()
    }

    fn content(&self) -> Content {
        let (mut content, mut unread) = (Content::new(), vec![self.root.path().to_owned()]);
        while let Some(directory) = unread.pop() {
            for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
                content.insert(path.strip_prefix(self.root.path()).unwrap().to_owned(), fs::read(&path).ok());
                unread.extend(path.is_dir().then_some(path));
            }
        }
        content
    }
}

/// The file of each path; `None` for a directory.
type Names = BTreeMap<PathBuf, Option<usize>>;

/// All states since the last sync. The first of each list is durable.
struct Reference {
    /// After each change of names or lengths: the names, and the file that was resized with its new length.
    history: Vec<(Names, Option<(usize, usize)>)>,
    versions: Vec<Vec<Vec<u8>>>,
    /// What is durable of each file if the first entry of `history` is.
    durable: Vec<Vec<u8>>,
}

impl Reference {
    fn names(&self) -> &Names {
        &self.history.last().unwrap().0
    }

    fn change_names(&mut self, change: impl FnOnce(&mut Names)) {
        let mut names = self.names().clone();
        change(&mut names);
        self.history.push((names, None));
    }

    fn edit(&mut self, file: usize, edit: impl FnOnce(&mut Vec<u8>)) {
        let mut content = self.versions[file].last().unwrap().clone();
        edit(&mut content);
        self.versions[file].push(content);
    }

    fn sync_names(&mut self) {
        for (file, length) in self.history.iter().filter_map(|(_, resize)| *resize) {
            self.durable[file].resize(length, 0);
        }
        self.history = vec![(self.names().clone(), None)];
    }

    fn sync_data(&mut self, file: usize) {
        self.durable[file] = self.versions[file].pop().unwrap();
        self.versions[file] = vec![self.durable[file].clone()];
    }

    fn durable_content(&self) -> Content {
        self.history[0]
            .0
            .iter()
            .map(|(path, file)| (path.clone(), file.map(|file| self.durable[file].clone())))
            .collect()
    }

    /// Returns whether each sector is that of some version, and the length is one that the model allows.
    fn allows(&self, file: usize, found: &[u8], model: DiskModel) -> bool {
        let versions = || self.versions[file].iter().chain([&self.durable[file]]);
        let was_resized = self.versions[file].windows(2).any(|it| it[1].len() < it[0].len() || it[1].ends_with(&[0]));
        let may_have_zeros = was_resized || model == DiskModel::Posix;
        let has_sector = |(index, sector): (usize, &[u8])| {
            let is_in = |version: &Vec<u8>| {
                let mut bytes = sector.iter().zip(index * 512..);
                bytes.all(|(byte, at)| version.get(at) == Some(byte) || may_have_zeros && *byte == 0)
            };
            versions().any(is_in)
        };
        (found.len().is_multiple_of(4_096) || versions().any(|version| version.len() == found.len()))
            && found.chunks(512).enumerate().all(has_sector)
    }
}

fn move_names(names: &mut Names, moves: &[(&str, &str)]) {
    let moved = |path: &Path| {
        moves.iter().find_map(|(from, to)| Some(Path::new(to).iter().chain(path.strip_prefix(from).ok()?).collect()))
    };
    let (moving, staying): (Names, Names) =
        std::mem::take(names).into_iter().partition(|(path, _)| moved(path).is_some());
    *names = staying.into_iter().chain(moving.into_iter().map(|(path, file)| (moved(&path).unwrap(), file))).collect();
}

fn change_a_name(disk: &mut Disk, reference: &mut Reference, rng: &mut Rng) {
    let (name, other) = (rng.one_of(&NAMES), rng.one_of(&NAMES));
    let (path, other_path) = (disk.path(name), disk.path(other));
    let [file, other_file] = [name, other].map(|name| reference.names().get(Path::new(name)).copied());
    let is_same = file.flatten().is_some() && file == other_file || name == other;
    match rng.below(9) {
        0..3 if disk.create(name) => {
            reference.versions.push(vec![Vec::new()]);
            reference.durable.push(Vec::new());
            let file = reference.durable.len() - 1;
            reference.change_names(|names| _ = names.insert(name.into(), Some(file)));
        }
        3 if disk.mkdir(name) => reference.change_names(|names| _ = names.insert(name.into(), None)),
        4 if disk.remove(name) => reference.change_names(|names| _ = names.remove(Path::new(name))),
        5 | 6 if disk.rename(name, other) && !is_same => {
            reference.change_names(|names| move_names(names, &[(name, other)]));
        }
        7 if disk.change(other, FileChange::Link(&other_path), || fs::hard_link(&path, &other_path)) => {
            reference.change_names(|names| _ = names.insert(other.into(), file.unwrap()));
        }
        8 if !is_same => {
            let exchange = || renameat_with(CWD, &path, CWD, &other_path, RenameFlags::EXCHANGE);
            if disk.change(name, FileChange::Exchange(&path, &other_path), exchange) {
                reference.change_names(|names| move_names(names, &[(name, other), (other, name)]));
            }
        }
        _ => {}
    }
}

fn change_a_file(disk: &mut Disk, reference: &mut Reference, rng: &mut Rng) {
    let files: Vec<_> = reference.names().iter().filter_map(|(path, file)| Some((path.clone(), (*file)?))).collect();
    let Some((path, file)) = files.get(rng.index(files.len().max(1))).cloned() else { return };
    let (name, length) = (path.to_str().unwrap(), reference.versions[file].last().unwrap().len());
    let size = 1 + rng.one_of(&[20, 600, 9_000]);
    let (count, byte, inside) = (1 + rng.index(size), 1 + (disk.calls % 255) as u8, rng.index(length + 1));
    let mut write = |offset: usize, count: usize| {
        reference.edit(file, |content| {
            content.resize(length.max(offset + count), 0);
            content[offset..offset + count].fill(byte);
        });
        vec![byte; count]
    };
    match rng.below(10) {
        0..4 => disk.write(name, length as u64, &write(length, count)),
        4..7 => disk.write(name, inside as u64, &write(inside, count)),
        7 if inside < length => {
            // A write that the log does not see is like a store into a mapping.
            disk.log.note_mapping(&disk.path(name), name);
            disk.open(name).write_all_at(&write(inside, count.min(length - inside)), inside as u64).unwrap();
            // An unfinished sync finds the store. Otherwise a later write would hide this version.
            disk.log.start_sync(disk.target(name));
        }
        _ => {
            let new = rng.one_of(&[0, inside, length + count]);
            disk.resize(name, new as u64);
            if new != length {
                reference.edit(file, |content| content.resize(new, 0));
                reference.history.push((reference.names().clone(), Some((file, new))));
            }
        }
    }
}

/// Under `Posix` the reference knows only syncs of everything. `other_syncs` allows the others all the same.
fn run_program(model: DiskModel, seed: u64, other_syncs: bool) -> (Disk, Reference) {
    run_program_on(Disk::new(model), seed, other_syncs)
}

fn run_program_on(mut disk: Disk, seed: u64, other_syncs: bool) -> (Disk, Reference) {
    let mut rng = Rng::new(Draw::of(seed));
    let mut reference = Reference { history: vec![(Names::new(), None)], versions: Vec::new(), durable: Vec::new() };
    for _ in 0..10 + rng.below(70) {
        let name = rng.one_of(&NAMES);
        match (rng.below(40), reference.names().get(Path::new(name)).copied()) {
            (0, _) => {
                disk.sync_target(SyncTarget::Everything);
                reference.sync_names();
                for file in 0..reference.durable.len() {
                    reference.sync_data(file);
                }
            }
            (1..6, Some(file)) if other_syncs => {
                disk.sync(name);
                reference.sync_names();
                if let Some(file) = file {
                    reference.sync_data(file);
                }
            }
            (6, _) => {
                // The reference does not know that closing flushes a truncated file.
                disk.log.find_all_stores();
                disk.log = UndoLog::load(&postcard::to_stdvec(&disk.log).unwrap()).unwrap();
            }
            (..24, _) => change_a_name(&mut disk, &mut reference, &mut rng),
            _ => change_a_file(&mut disk, &mut reference, &mut rng),
        }
    }
    (disk, reference)
}

#[test]
fn a_power_loss_leaves_exactly_what_was_synced() {
    for (seed, model) in (0..seed_count()).flat_map(|seed| [(seed, DiskModel::Journal), (seed, DiskModel::Posix)]) {
        let (mut disk, reference) = run_program(model, seed, model == DiskModel::Journal);
        let (before, lost) = (disk.content(), disk.crash(None));
        assert!(disk.content() == reference.durable_content(), "seed {seed} under {model:?} lost {lost}");
        assert!(lost != "nothing" || disk.content() == before, "seed {seed} under {model:?} reports no loss");
    }
}

#[test]
fn torn_journal_keeps_prefix_of_directory_changes_and_whole_sectors() {
    let mut torn = 0;
    for seed in 0..seed_count() {
        let (mut disk, reference) = run_program(DiskModel::Journal, seed, true);
        let lost = disk.crash(Some(Draw::of(seed)));
        let found = disk.content();
        let fits = |(names, _): &(Names, _)| {
            names.keys().eq(found.keys())
                && names.values().zip(found.values()).all(|pair| match pair {
                    (Some(file), Some(content)) => reference.allows(*file, content, DiskModel::Journal),
                    (file, content) => file.is_none() && content.is_none(),
                })
        };
        assert!(reference.history.iter().any(fits), "seed {seed} lost {lost}");
        torn += u64::from(lost.contains("torn"));
    }
    assert!(torn > seed_count() / 10, "only {torn} runs tore a write");
}

#[test]
fn a_torn_posix_disk_invents_nothing_and_keeps_what_was_synced_with_its_directories() {
    for seed in 0..seed_count() {
        let (mut disk, _) = run_program(DiskModel::Posix, seed, true);
        let kept = disk.content().into_iter().rfind(|(_, content)| content.is_some());
        for path in kept.iter().flat_map(|(path, _)| path.ancestors()) {
            disk.sync(path.to_str().unwrap());
        }
        let lost = disk.crash(Some(Draw::of(seed)));
        assert!(
            kept.is_none_or(|(path, content)| disk.content().get(&path) == Some(&content)),
            "seed {seed} lost {lost}"
        );

        let (mut disk, reference) = run_program(DiskModel::Posix, seed, false);
        let lost = disk.crash(Some(Draw::of(seed)));
        let is_known = |content: Vec<u8>| {
            (0..reference.durable.len()).any(|file| reference.allows(file, &content, DiskModel::Posix))
        };
        assert!(disk.content().into_values().flatten().all(is_known), "seed {seed} lost {lost}");
    }
}

#[test]
fn fsync_persists_directory_entry_only_with_journal() {
    for (model, lost) in [(DiskModel::Journal, "nothing"), (DiskModel::Posix, "the creation of a")] {
        let mut disk = Disk::new(model);
        disk.create("a");
        disk.write("a", 0, b"data");
        disk.sync("a");
        assert_eq!(disk.crash(None), lost);
    }
}

#[test]
fn durable_rename_does_not_persist_unsynced_data() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"old");
    disk.create("b");
    disk.write("b", 0, b"new");
    disk.rename("b", "a");
    disk.sync("");
    assert_eq!((disk.crash(None).as_str(), disk.read("a")), ("1 write to b (3 B)", Vec::new()));
}

#[test]
fn a_truncated_file_is_flushed_when_it_is_closed() {
    for (is_open, expected) in [(true, &b""[..]), (false, b"new")] {
        let mut disk = Disk::with_file(DiskModel::Journal, b"old");
        disk.resize("a", 0);
        disk.write("a", 0, b"new");
        disk.log.note_closed(|_| is_open);
        disk.sync("");
        disk.crash(None);
        assert_eq!(disk.read("a"), expected);
    }
}

#[test]
fn durably_truncated_data_does_not_reappear() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"old");
    disk.write("a", 0, b"new");
    disk.resize("a", 1);
    disk.resize("a", 3);
    disk.sync("");
    disk.crash(None);
    assert_eq!(disk.read("a"), b"o\0\0");
}

#[test]
fn a_sync_does_not_cover_what_is_written_meanwhile() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"");
    disk.write("a", 0, b"before");
    let sync = disk.log.start_sync(disk.target("a"));
    disk.write("a", 6, b"during");
    disk.log.finish_sync(sync);
    assert_eq!((disk.crash(None).as_str(), disk.read("a")), ("1 write to a (6 B)", b"before".to_vec()));
}

#[test]
fn after_a_failed_sync_only_pages_that_are_written_again_are_saved() {
    let mut disk = Disk::with_file(DiskModel::Journal, &[1; 8_192]);
    disk.write("a", 4_000, &[2; 200]);
    let sync = disk.log.start_sync(disk.target("a"));
    disk.log.fail_sync(sync);
    assert!(!disk.log.has_writes_for(sync));
    disk.write("a", 0, &[3]);
    disk.sync("a");
    assert_eq!(disk.crash(None), "1 write to a (104 B)");
    assert!(disk.read("a") == [vec![3], vec![1; 3_999], vec![2; 96], vec![1; 4_096]].concat());
}

#[test]
fn the_oldest_changes_beyond_the_bound_count_as_written_back() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"");
    disk.log.limit = 8 * 4_096;
    for offset in 0..100 {
        disk.write("a", offset, b"x");
    }
    disk.crash(None);
    assert!((90..=92).contains(&disk.read("a").len()), "{} bytes are left", disk.read("a").len());

    disk.log.limit = 8 * 4_096;
    disk.write("a", 0, &[1; 9 * 4_096]);
    disk.remove("a");
    assert_eq!((disk.crash(None).as_str(), disk.content().len()), ("nothing", 0));
}

#[test]
fn a_replaced_file_returns_although_its_other_name_is_outside() {
    let (mut disk, outside) = (Disk::with_file(DiskModel::Journal, b"old"), tempfile::tempdir().unwrap());
    fs::hard_link(disk.path("a"), outside.path().join("backup")).unwrap();
    disk.create("b");
    disk.rename("b", "a");
    disk.crash(None);
    assert_eq!(disk.read("a"), b"old");
}

#[test]
fn bit_flip_in_mapped_file_is_not_undone_by_power_loss() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"old");
    disk.log.note_mapping(&disk.path("a"), "a");
    disk.open("a").write_all_at(b"m", 1).unwrap();
    disk.log.note_flip(HostInode::of(&fs::metadata(disk.path("a")).unwrap()), 1);
    assert_eq!((disk.crash(None).as_str(), disk.read("a")), ("nothing", b"omd".to_vec()));
}

#[test]
fn undone_deletion_restores_file_type_and_mode() {
    let mut disk = Disk::with_file(DiskModel::Journal, b"secret");
    fs::set_permissions(disk.path("a"), fs::Permissions::from_mode(0o400)).unwrap();
    symlink("a", disk.path("link")).unwrap();
    assert!(disk.remove("link") && disk.remove("a"));
    assert_eq!(disk.crash(None), "the removal of link and the removal of a");
    assert_eq!((disk.read("link"), fs::read_link(disk.path("link")).unwrap()), (b"secret".to_vec(), "a".into()));
    assert_eq!(fs::metadata(disk.path("a")).unwrap().permissions().mode() & 0o777, 0o400);
}
