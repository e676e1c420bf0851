//! Keeps the records of runs that failed in one directory for each user, and removes old ones.
//!
//! 1. All records together take no more than a limit, and no more than is still free on the disk. So a small disk stays
//!    usable for later runs.
//! 2. A run writes its record elsewhere, and the record is moved here when it is complete. So none is removed while it
//!    is written.
//! 3. Several masters need no lock: each removes the oldest records first, and takes one that is gone already for
//!    removed.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, statvfs, utimensat};
use splitbrain_core::base::{SystemError, ToolError, whole_number};
use splitbrain_core::run_directory::{OwnerAccess, remove_tree};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::temporary::{create_private_directory, create_untracked_directory, keep_directory};
use splitbrain_os::tree_copy::{copy_contents, unchanged};

use super::directory::{NODE_DIRECTORIES, NODE_LOG, node_directories};
use super::states::save_states;

/// The size of all records together, the greatest age of one, and the environment variables that change them.
const KEPT_MEGABYTES: u64 = 500;
const KEPT_DAYS: u64 = 7;
const MEGABYTES_VARIABLE: &str = "SPLITBRAIN_KEEP_MB";
const DAYS_VARIABLE: &str = "SPLITBRAIN_KEEP_DAYS";
const MAX_LIMIT: u64 = 1_000_000_000;
const MEGABYTE: u64 = 1_000_000;
const DAY_SECONDS: i64 = 24 * 60 * 60;
/// How much is left of the log of a node in a record that is too large, in bytes.
const LOG_TAIL_BYTES: u64 = 1024 * 1024;

/// The directory of all kept records.
pub struct KeptRecords {
    directory: PathBuf,
    /// The size of all records together, in bytes.
    max_bytes: u64,
    age_seconds: i64,
}

/// A record in the directory.
struct Entry {
    path: PathBuf,
    bytes: u64,
    kept: FileTime,
}

/// The time of a file in seconds and nanoseconds. Ages are differences of such times, so that no clock is read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FileTime {
    seconds: i64,
    nanoseconds: i64,
}

impl KeptRecords {
    /// Returns the user's records, or `None` if none are kept. Removes old
    /// ones if the disk is nearly full, so that they do not make the next run fail.
    ///
    /// # Errors
    /// A limit in the environment is no whole number.
    pub fn open() -> Result<Option<Self>, ToolError> {
        let value_of = |variable| std::env::var_os(variable).map(|value| value.to_string_lossy().into_owned());
        let Some(records) = Self::below(&keep_directory(), value_of)? else { return Ok(None) };
        if free_bytes(&records.directory).is_some_and(|free| free < records.max_bytes) {
            records.remove_old(0, None);
        }
        Ok(Some(records))
    }

    pub(super) fn below(
        temporary: &Path,
        value_of: impl Fn(&'static str) -> Option<String>,
    ) -> Result<Option<Self>, ToolError> {
        let number = |variable: &'static str, default| match value_of(variable).filter(|value| !value.is_empty()) {
            None => Ok(default),
            Some(value) => whole_number::<u64>(0..=MAX_LIMIT)(&value).map_err(|why| {
                ToolError::usage(format!("invalid value `{value}` for the environment variable {variable}: {why}"))
            }),
        };
        let max_bytes = number(MEGABYTES_VARIABLE, KEPT_MEGABYTES)? * MEGABYTE;
        let age_seconds = number(DAYS_VARIABLE, KEPT_DAYS)?.cast_signed() * DAY_SECONDS;
        let user = rustix::process::geteuid().as_raw();
        let directory = temporary.join(format!("splitbrain-failed-{user}"));
        if max_bytes == 0 {
            return Ok(None);
        }
        Ok(Some(Self { directory, max_bytes, age_seconds }))
    }

    /// Makes a record small enough to be kept, and removes old ones for it.
    ///
    /// # Errors
    /// The record is larger than all may be, or the file system fails.
    pub fn make_room_for(&self, record: &Path) -> Result<(), SystemError> {
        self.make_room_for_one_of(record, 1)
    }

    /// Keeps two complete records, and returns their new paths. Each gets half of the room, so that the second does not
    /// displace the first.
    ///
    /// # Errors
    /// A record is too large, or the file system fails.
    pub fn take_both(
        &self,
        [one, other]: [&Path; 2],
        interruption: &Interruption,
    ) -> Result<[PathBuf; 2], SystemError> {
        self.make_room_for_one_of(one, 2)?;
        self.make_room_for_one_of(other, 2)?;
        Ok([self.take(one, interruption)?, self.take(other, interruption)?])
    }

    fn make_room_for_one_of(&self, record: &Path, records: u64) -> Result<(), SystemError> {
        let make_room = || {
            let bytes = self.shrink(record, records)?;
            // The time of a record is the time of keeping, whenever its run began.
            let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
            utimensat(CWD, record, &Timestamps { last_access: now, last_modification: now }, AtFlags::empty())?;
            self.remove_old(bytes, Some(file_time(&fs::metadata(record)?)));
            Ok(())
        };
        make_room().map_err(self.while_keeping())
    }

    /// Moves a complete record here, after [`Self::make_room_for`]. Returns its new path. It first adds the states of
    /// the servers, unless `interruption` ends that.
    ///
    /// # Errors
    /// The file system fails, or somebody else has taken the directory.
    pub fn take(&self, record: &Path, interruption: &Interruption) -> Result<PathBuf, SystemError> {
        // The record is worth keeping without its states, as on a disk that is nearly full.
        let _ = save_states(record, interruption);
        let take = || {
            if let Some(parent) = self.directory.parent() {
                create_untracked_directory(parent)?;
            }
            create_private_directory(&self.directory)?;
            // The states and the ends of long files were written after room was made.
            self.remove_old(disk_usage(record), None);
            // An empty directory reserves the name, and is replaced.
            let reserved = tempfile::Builder::new().prefix("").tempdir_in(&self.directory)?;
            move_directory(record, reserved.path())?;
            // A relative path stays so, because it is then also valid outside of a container.
            Ok(self.directory.join(reserved.keep().file_name().unwrap_or_default()))
        };
        take().map_err(self.while_keeping())
    }

    fn while_keeping(&self) -> impl FnOnce(io::Error) -> SystemError {
        SystemError::while_trying(|| format!("keep the record of the run in {}", self.directory.display()))
    }

    /// Makes a record small enough to be kept, if it is not: disks of nodes go first, then the beginnings of their
    /// logs. It shares the room with others if there are several `records`. Returns its size.
    fn shrink(&self, record: &Path, records: u64) -> io::Result<u64> {
        let limit = self.room(disk_usage(record) + total_bytes(&self.entries())) / records;
        for make_smaller in [remove_disks, cut_logs] {
            if disk_usage(record) > limit {
                make_smaller(record)?;
            }
        }
        match disk_usage(record) {
            size if size <= limit => Ok(size),
            size => Err(io::Error::other(format!(
                "the record is {} MB, but the limit is {} MB; use --out to save it elsewhere",
                size.div_ceil(MEGABYTE),
                limit / MEGABYTE
            ))),
        }
    }

    /// Removes the oldest records until there is room for `new` bytes, and those that are too old at the time `now`.
    fn remove_old(&self, new: u64, now: Option<FileTime>) {
        let mut entries = self.entries();
        entries.sort_by_key(|entry| entry.kept);
        let mut taken = new + total_bytes(&entries);
        let limit = self.room(taken);
        for entry in entries {
            let is_expired = now.is_some_and(|now| now.seconds - entry.kept.seconds > self.age_seconds);
            if taken > limit || is_expired {
                // An error is ignored: another master may have removed it.
                let _ = remove_tree(&entry.path);
                taken -= entry.bytes;
            }
        }
    }

    /// Returns how many bytes all records may have, if they have `taken` now: half of what would be free without them.
    fn room(&self, taken: u64) -> u64 {
        let free = free_bytes(&self.directory).unwrap_or(u64::MAX / 2);
        self.max_bytes.min(free.saturating_add(taken) / 2)
    }

    fn entries(&self) -> Vec<Entry> {
        // Errors are skipped: the directory may not exist yet, and another master may be removing records.
        let Ok(listing) = fs::read_dir(&self.directory) else { return Vec::new() };
        let mut entries = Vec::new();
        for entry in listing.flatten() {
            if let Ok(metadata) = entry.metadata()
                && metadata.is_dir()
            {
                let path = entry.path();
                entries.push(Entry { bytes: disk_usage(&path), path, kept: file_time(&metadata) });
            }
        }
        entries
    }
}

/// Moves a directory over an empty one.
fn move_directory(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {}
        result => return result,
    }
    copy_contents(from, to, unchanged)?;
    remove_tree(from)
}

fn file_time(metadata: &fs::Metadata) -> FileTime {
    FileTime { seconds: metadata.mtime(), nanoseconds: metadata.mtime_nsec() }
}

fn total_bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.bytes).sum()
}

/// Returns how many bytes an ordinary user can still write below the parent of `directory`, if the system says so.
fn free_bytes(directory: &Path) -> Option<u64> {
    let disk = statvfs(directory.parent()?).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Returns how many bytes a file or directory takes on the disk. What is gone or cannot be read takes none.
fn disk_usage(path: &Path) -> u64 {
    /// The unit of [`MetadataExt::blocks`].
    const BLOCK: u64 = 512;
    let Ok(metadata) = fs::symlink_metadata(path) else { return 0 };
    let mut bytes = metadata.blocks() * BLOCK;
    if !metadata.is_dir() {
        return bytes;
    }
    // A node may have taken away the owner's permission to list or search its directories.
    let is_listable = metadata.mode() & 0o500 == 0o500;
    let _access = if is_listable { None } else { Some(OwnerAccess::to_directories(path)) };
    if let Ok(entries) = fs::read_dir(path) {
        for entry in entries.flatten() {
            bytes += disk_usage(&entry.path());
        }
    }
    bytes
}

fn remove_disks(record: &Path) -> io::Result<()> {
    for node in node_directories(record).map_err(io::Error::other)? {
        for name in NODE_DIRECTORIES {
            let disk = node.join(name);
            if disk.is_dir() {
                remove_tree(&disk)?;
            }
        }
    }
    Ok(())
}

/// Keeps only the last [`LOG_TAIL_BYTES`] bytes of each node's log.
fn cut_logs(record: &Path) -> io::Result<()> {
    for node in node_directories(record).map_err(io::Error::other)? {
        let log = node.join(NODE_LOG);
        if fs::symlink_metadata(&log).is_ok_and(|metadata| metadata.is_file() && metadata.len() > LOG_TAIL_BYTES) {
            let mut end = Vec::new();
            let mut file = File::open(&log)?;
            file.seek(SeekFrom::End(-i64::try_from(LOG_TAIL_BYTES).expect("it is small")))?;
            file.take(LOG_TAIL_BYTES).read_to_end(&mut end)?;
            fs::write(&log, end)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes a record with a log of these many megabytes, and keeps it.
    fn keep(records: &KeptRecords, temporary: &Path, megabytes: usize) -> io::Result<PathBuf> {
        let record = temporary.join("running");
        fs::create_dir_all(record.join("nodes/s1/data")).unwrap();
        fs::write(record.join("trace.jsonl"), vec![b'x'; megabytes * 1_000_000]).unwrap();
        fs::write(record.join("nodes/s1/data/disk"), vec![b'x'; 2_000_000]).unwrap();
        let kept = records.make_room_for(&record).and_then(|()| records.take(&record, &Interruption::default()));
        let _ = remove_tree(&record);
        kept.map_err(|error| error.source)
    }

    fn records(temporary: &Path, megabytes: &str) -> KeptRecords {
        let value_of = |variable| (variable == MEGABYTES_VARIABLE).then(|| megabytes.to_owned());
        KeptRecords::below(temporary, value_of).unwrap().unwrap()
    }

    /// Makes a record older. The time of a directory changes with its contents, so that this comes last.
    fn age(record: &Path, days: u64) {
        let kept = file_time(&fs::metadata(record).unwrap()).seconds;
        let then = Timespec { tv_sec: kept - days.cast_signed() * DAY_SECONDS, tv_nsec: 0 };
        utimensat(CWD, record, &Timestamps { last_access: then, last_modification: then }, AtFlags::empty()).unwrap();
    }

    #[test]
    fn oldest_records_are_evicted_first() {
        let temporary = tempfile::tempdir().unwrap();
        let records = records(temporary.path(), "10");
        let [first, second] = [0, 1].map(|_| keep(&records, temporary.path(), 1).unwrap());
        age(&first, 1);
        age(&second, 2);
        let third = keep(&records, temporary.path(), 3).unwrap();
        assert_eq!([&first, &second, &third].map(|record| record.exists()), [true, false, true]);
        assert!(third.join("nodes/s1/data/disk").exists());
    }

    #[test]
    fn record_expires_after_the_retention_period() {
        let temporary = tempfile::tempdir().unwrap();
        let records = records(temporary.path(), "100");
        let [old, young] = [0, 1].map(|_| keep(&records, temporary.path(), 0).unwrap());
        age(&old, KEPT_DAYS + 1);
        age(&young, KEPT_DAYS - 1);
        keep(&records, temporary.path(), 0).unwrap();
        assert_eq!([old, young].map(|record| record.exists()), [false, true]);
    }

    #[test]
    fn oversized_record_loses_its_disks_or_is_rejected() {
        let temporary = tempfile::tempdir().unwrap();
        let records = records(temporary.path(), "4");
        let first = keep(&records, temporary.path(), 3).unwrap();
        assert!(first.join("trace.jsonl").exists() && !first.join("nodes/s1/data").exists());
        let refused = keep(&records, temporary.path(), 5).unwrap_err().to_string();
        assert_eq!(refused, "the record is 6 MB, but the limit is 4 MB; use --out to save it elsewhere");
        assert!(first.exists(), "nothing is removed in vain");
    }

    #[test]
    fn the_second_of_two_records_does_not_displace_the_first() {
        let temporary = tempfile::tempdir().unwrap();
        let running = ["one", "other"].map(|name| temporary.path().join(name));
        for record in &running {
            fs::create_dir_all(record.join("nodes/s1/data")).unwrap();
            fs::write(record.join("trace.jsonl"), "x").unwrap();
            fs::write(record.join("nodes/s1/data/disk"), vec![b'x'; 2_000_000]).unwrap();
        }
        let kept =
            records(temporary.path(), "3").take_both([&running[0], &running[1]], &Interruption::default()).unwrap();
        assert!(kept.iter().all(|record| record.join("trace.jsonl").exists()));
    }

    #[test]
    fn concurrent_masters_stay_within_the_limit() {
        let temporary = tempfile::tempdir().unwrap();
        let records = records(temporary.path(), "9");
        std::thread::scope(|scope| {
            for master in 0..8 {
                let (records, running) = (&records, temporary.path().join(master.to_string()));
                scope.spawn(move || {
                    for _ in 0..10 {
                        keep(records, &running, 1).unwrap();
                    }
                });
            }
        });
        keep(&records, temporary.path(), 1).unwrap();
        let left: u64 = records.entries().iter().map(|entry| entry.bytes).sum();
        assert!((6_000_000..=9_000_000).contains(&left), "{left}");
    }
}
