//! The file of a log in real time. Its preamble says how much of the log was synced. Without it, a log whose last
//! frames were cut off would look complete.
//!
//! ```text
//! offset  bytes
//!      0      4  magic: "SBL2"
//!      4      4  CRC-32 of the next 8 bytes
//!      8      8  length of the log that was synced, in bytes
//!               zeros, up to 4096
//!   4096        the log: its frames, and zeros where space was reserved in advance
//! ```
//!
//! The length is written after each sync, and reaches the disk with the next one, so it needs no sync of its own. After
//! a loss of power it may therefore be older than the log by one sync, but it never exceeds the log. It is in the same
//! file as the log, so that no copy has one without the other. The preamble fills a block of its own, so that writing
//! it does not touch any frame on the disk.
//!
//! A log without a preamble has format 1, or is new. The first append writes the log with a preamble to a second file,
//! and renames that file to the name of the first. Until then nothing is changed, except that a torn write is cut off.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use nix::errno::Errno;

use crate::node::log::directory::{FolderError, LockedFolder};
use crate::node::log::medium::{Medium, Preamble, read_range};

/// The first bytes of the file. The digit is the version of its format.
const MAGIC: &[u8; 4] = b"SBL2";
pub(super) const PREAMBLE_BYTES: u64 = 4096;
/// The length of the part of the preamble that is not just zeros, in bytes.
const USED_BYTES: usize = 16;
/// The space that is reserved at once, in bytes.
const RESERVE_BYTES: u64 = 16 * 1024 * 1024;

/// A log in a file with a preamble. Its directory is locked until this is dropped.
///
/// Space on the disk is reserved in advance, so that a sync writes little more than data. Otherwise every append would
/// make the file longer, and every sync would have to write the new length too. The reserved space after the log holds
/// zeros. If they are left after a crash, the next start takes them for a torn write, and cuts them off.
#[derive(Debug)]
pub struct SyncedLogFile {
    file: File,
    path: PathBuf,
    /// The preamble of the file. Its length is 0 as long as the file has none.
    preamble: Preamble,
    /// The offset of the next append, in bytes.
    end: u64,
    /// The offset up to which space is reserved.
    reserved_end: u64,
    /// Keeps the directory locked, and syncs the names in it.
    directory: Rc<LockedFolder>,
}

impl SyncedLogFile {
    /// Opens the file `name` in `directory`, and creates it if it does not exist.
    ///
    /// # Errors
    /// The file cannot be created, opened, synced or read.
    pub fn open(directory: Rc<LockedFolder>, name: &str) -> Result<Self, FolderError> {
        let path = directory.path().join(name);
        let file = File::options().read(true).write(true).create(true).truncate(false).open(&path);
        let file = file.map_err(FolderError::while_trying("open", &path))?;
        // A killed server may have left a frame without its sync. It is about to be read as durable, and with a second
        // such frame after it, a loss of power could leave a gap.
        file.sync_data().map_err(FolderError::while_trying("sync", &path))?;
        // The file may be new: its name must survive a loss of power, too.
        directory.sync()?;
        let metadata = file.metadata().map_err(FolderError::while_trying("inspect", &path))?;
        let preamble = read_preamble(&file).map_err(FolderError::while_trying("inspect", &path))?;
        // A damaged file may end inside its preamble.
        let end = preamble.length.max(metadata.len());
        Ok(Self { file, path, preamble, end, reserved_end: end, directory })
    }

    /// Replaces the file by one with a preamble. A crash leaves the old file or the new one.
    fn add_preamble(&mut self) -> io::Result<()> {
        let new_path = self.path.with_extension("new");
        self.rewrite_with_preamble(&new_path).inspect_err(|_| {
            // An incomplete copy would take up the last space on a full disk. The copy's error is the one to report.
            let _ = fs::remove_file(&new_path);
        })
    }

    /// Copies the log after a preamble into a new file, and renames that to the name of the old one.
    fn rewrite_with_preamble(&mut self, new_path: &Path) -> io::Result<()> {
        let mut new = File::options().read(true).write(true).create(true).truncate(true).open(new_path)?;
        let preamble = Preamble { length: PREAMBLE_BYTES, synced: self.end };
        write_preamble(&new, preamble)?;
        new.seek(SeekFrom::Start(PREAMBLE_BYTES))?;
        self.file.rewind()?;
        io::copy(&mut (&self.file).take(self.end), &mut new)?;
        let end = PREAMBLE_BYTES + self.end;
        new.set_len(end)?;
        // The contents must be on the disk before the name refers to them.
        new.sync_all()?;
        fs::rename(new_path, &self.path)?;
        self.directory.sync().map_err(io::Error::other)?;
        self.file = new;
        self.preamble = preamble;
        self.end = end;
        self.reserved_end = end;
        Ok(())
    }

    /// Reserves space for at least `bytes` more. If the disk is nearly full, less is reserved in advance. A file system
    /// that cannot reserve space allocates it at each append.
    fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        if self.end + bytes <= self.reserved_end {
            return Ok(());
        }
        let mut reserved = bytes.next_multiple_of(RESERVE_BYTES);
        let offset = |bytes: u64| i64::try_from(bytes).map_err(io::Error::other);
        loop {
            match allocate(&self.file, offset(self.end)?, offset(reserved)?) {
                Ok(()) => {
                    self.reserved_end = self.end + reserved;
                    return Ok(());
                }
                Err(Errno::EOPNOTSUPP | Errno::ENOSYS) => return Ok(()),
                Err(Errno::ENOSPC | Errno::EDQUOT | Errno::EFBIG) if reserved > bytes => {
                    // The failed attempt may have reserved a part of the space.
                    self.file.set_len(self.end)?;
                    reserved = bytes.max(reserved / 2);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, offset: i64, length: i64) -> nix::Result<()> {
    nix::fcntl::fallocate(file, nix::fcntl::FallocateFlags::empty(), offset, length)
}

#[cfg(not(target_os = "linux"))]
fn allocate(_file: &File, _offset: i64, _length: i64) -> nix::Result<()> {
    Err(Errno::ENOSYS)
}

impl Medium for SyncedLogFile {
    fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        read_range(&self.file, self.preamble.length.saturating_add(offset), count)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.preamble.length == 0 {
            self.add_preamble()?;
        }
        self.reserve(bytes.len() as u64)?;
        self.file.write_all_at(bytes, self.end)?;
        self.end += bytes.len() as u64;
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.end = self.preamble.length + length;
        self.reserved_end = self.end;
        self.file.set_len(self.end)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        let synced = self.end - self.preamble.length;
        // This is written after the sync and reaches the disk with the next one, so the number never exceeds what is on
        // the disk. A file without a preamble has not been appended to since it was opened.
        if self.preamble.length > 0 && self.preamble.synced != synced {
            self.preamble.synced = synced;
            write_preamble(&self.file, self.preamble)?;
        }
        Ok(())
    }

    fn preamble(&self) -> Preamble {
        self.preamble
    }
}

/// Releases the space that was reserved in advance, so that the file ends where its log ends.
impl Drop for SyncedLogFile {
    fn drop(&mut self) {
        if self.reserved_end > self.end {
            // After an error the zeros stay in the file, and the next start cuts them off.
            let _ = self.file.set_len(self.end);
        }
    }
}

/// Reads the preamble of a file. A file without a valid one is read as a log from its first byte, and refused if it is
/// not a log.
pub(super) fn read_preamble(file: &File) -> io::Result<Preamble> {
    let mut bytes = [0; USED_BYTES];
    match file.read_exact_at(&mut bytes, 0) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(Preamble::default()),
        Err(error) => return Err(error),
    }
    let synced = u64::from_le_bytes(bytes[8..].try_into().expect("eight bytes"));
    let preamble = Preamble { length: PREAMBLE_BYTES, synced };
    // Encoding it again checks both the magic and the checksum.
    Ok(if bytes == preamble_bytes(preamble) { preamble } else { Preamble::default() })
}

fn write_preamble(file: &File, preamble: Preamble) -> io::Result<()> {
    file.write_all_at(&preamble_bytes(preamble), 0)
}

fn preamble_bytes(preamble: Preamble) -> [u8; USED_BYTES] {
    let synced = preamble.synced.to_le_bytes();
    let mut bytes = [0; USED_BYTES];
    bytes[..4].copy_from_slice(MAGIC);
    bytes[4..8].copy_from_slice(&crc32fast::hash(&synced).to_le_bytes());
    bytes[8..].copy_from_slice(&synced);
    bytes
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;

    use super::*;
    use crate::node::log::{Log, LogError, LogOwner, OpenedLog, frame};

    fn open(directory: &Path) -> SyncedLogFile {
        SyncedLogFile::open(Rc::new(LockedFolder::open(directory).unwrap()), "log").unwrap()
    }

    fn open_log(directory: &Path) -> Result<OpenedLog, LogError> {
        let owner = LogOwner::new("raft", "main", NodeName::server(1));
        let place = "data/log".to_owned();
        Log::open(Box::new(open(directory)), place, &owner)
    }

    /// Appends one frame with one record.
    fn append(log: &mut Log, record: &str) {
        log.add(record.into());
        log.append().unwrap();
    }

    /// Returns a directory with the log of a server that has synced three frames, the second of which takes several
    /// sectors, and has written a fourth one without a sync. Also returns the bytes of the file up to the last sync,
    /// and all of its bytes.
    fn written() -> (tempfile::TempDir, Vec<u8>, Vec<u8>) {
        let directory = tempfile::tempdir().unwrap();
        let bytes = || fs::read(directory.path().join("log")).unwrap();
        let mut log = open_log(directory.path()).unwrap().log;
        for record in ["one", &"two".repeat(500), "three"] {
            append(&mut log, record);
            log.sync().unwrap();
        }
        drop(log);
        let synced = bytes();
        let mut log = open_log(directory.path()).unwrap().log;
        append(&mut log, "four");
        drop(log);
        let all = bytes();
        (directory, synced, all)
    }

    #[test]
    fn preallocated_space_follows_log_and_is_released_on_drop() {
        let directory = tempfile::tempdir().unwrap();
        let bytes =
            || fs::read(directory.path().join("log")).unwrap().split_off(usize::try_from(PREAMBLE_BYTES).unwrap());
        let mut file = open(directory.path());
        file.append(b"one").unwrap();
        file.append(b"two").unwrap();
        file.sync().unwrap();
        let (used, reserved) = (&bytes()[..6], &bytes()[6..]);
        assert_eq!((used, reserved.len() as u64), (&b"onetwo"[..], RESERVE_BYTES - 6));
        assert!(reserved.iter().all(|byte| *byte == 0));
        drop(file);
        assert_eq!(bytes(), b"onetwo");
        let mut file = open(directory.path());
        assert_eq!((file.read(0, usize::MAX).unwrap(), file.preamble().synced), (b"onetwo".to_vec(), 6));
        file.truncate(3).unwrap();
        file.append(b"2").unwrap();
        drop(file);
        assert_eq!(bytes(), b"one2");
    }

    #[test]
    fn large_append_extends_preallocation() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = open(directory.path());
        let long = vec![7; usize::try_from(RESERVE_BYTES).unwrap() + 1];
        file.append(&long).unwrap();
        file.append(b"x").unwrap();
        drop(file);
        assert_eq!(directory.path().join("log").metadata().unwrap().len(), PREAMBLE_BYTES + RESERVE_BYTES + 2);
    }

    /// The missing end may also be replaced by zeros, as after the repair of a file system.
    #[test]
    fn log_missing_synced_tail_is_rejected_unmodified() {
        let (directory, synced, _) = written();
        let path = directory.path().join("log");
        for end in (USED_BYTES..synced.len()).step_by(61) {
            let cut = synced[..end].to_vec();
            let zeros = [&cut[..], &vec![0; synced.len() - end]].concat();
            for left in [cut, zeros] {
                // A cut within the zeros at the end of a frame leaves the same bytes when zeros fill it up.
                if left == synced {
                    continue;
                }
                fs::write(&path, &left).unwrap();
                let error = open_log(directory.path()).err().unwrap_or_else(|| panic!("cut at {end}")).to_string();
                assert!(
                    error.contains(&format!("the log was synced up to offset {}", synced.len())),
                    "cut at {end}: {error}"
                );
                assert!(fs::read(&path).unwrap() == left, "cut at {end}: it was changed");
            }
        }
        fs::write(&path, &synced).unwrap();
        assert_eq!(open_log(directory.path()).unwrap().records.len(), 3);
    }

    #[test]
    fn unsynced_tail_may_be_torn() {
        let (directory, synced, all) = written();
        for end in synced.len()..all.len() {
            fs::write(directory.path().join("log"), &all[..end]).unwrap();
            assert_eq!(open_log(directory.path()).unwrap().records.len(), 3, "cut at {end}");
        }
    }

    #[test]
    fn log_without_preamble_is_upgraded_on_first_append() {
        let (directory, _, all) = written();
        let path = directory.path().join("log");
        let old = &all[usize::try_from(PREAMBLE_BYTES).unwrap()..];
        fs::write(&path, old).unwrap();
        let OpenedLog { mut log, records, .. } = open_log(directory.path()).unwrap();
        assert_eq!(records.len(), 4);
        assert!(fs::read(&path).unwrap() == old, "reading changes nothing");
        append(&mut log, "five");
        drop(log);
        let new = fs::read(&path).unwrap();
        assert!(new[usize::try_from(PREAMBLE_BYTES).unwrap()..].starts_with(old));
        assert_eq!(open(directory.path()).preamble().synced, old.len() as u64);
        assert_eq!(open_log(directory.path()).unwrap().records.len(), 5);
        assert!(!directory.path().join("log.new").exists());
    }

    #[test]
    fn a_damaged_preamble_is_refused() {
        let (directory, mut synced, _) = written();
        for at in 0..USED_BYTES {
            synced[at] ^= 1;
            fs::write(directory.path().join("log"), &synced).unwrap();
            let error = open_log(directory.path()).err().unwrap_or_else(|| panic!("byte {at}")).to_string();
            assert!(
                error.contains("the frame at offset 0 is corrupt, but a later frame at offset 4096 is intact"),
                "{error}"
            );
            synced[at] ^= 1;
        }
    }

    #[test]
    fn errors_report_file_offsets() {
        let (directory, mut synced, _) = written();
        let first = usize::try_from(PREAMBLE_BYTES).unwrap();
        synced[first + 30] ^= 1;
        fs::write(directory.path().join("log"), &synced).unwrap();
        let error = open_log(directory.path()).err().unwrap().to_string();
        let good = first + frame::SECTOR_BYTES;
        assert!(
            error.contains(&format!("at offset {first} is corrupt, but a later frame at offset {good} is intact")),
            "{error}"
        );
    }
}
