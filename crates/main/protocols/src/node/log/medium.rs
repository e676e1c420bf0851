//! The file that holds a log: a file in a directory, or a file in memory. Nodes in real time use
//! [`SyncedLogFile`](super::SyncedLogFile).
//!
//! Bytes that were appended are visible at once when either file is opened again. In virtual time the master decides
//! what survives a loss of power: it truncates the files of a dead node to the length that the last sync covers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;

use crate::node::log::directory::{FolderError, LockedFolder};

/// A file that holds a log.
pub trait Medium {
    /// Returns `count` bytes of the log from `offset`, or fewer at its end.
    ///
    /// # Errors
    /// The file cannot be read.
    fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>>;

    /// Writes at the end of the log.
    ///
    /// # Errors
    /// The file cannot be written. A part of the bytes may be in it then.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Truncates the log to `length` bytes.
    ///
    /// # Errors
    /// The file cannot be truncated.
    fn truncate(&mut self, length: u64) -> io::Result<()>;

    /// Makes everything that was appended survive a loss of power. This is never called in virtual time, where the
    /// master decides what survives.
    ///
    /// # Errors
    /// The disk failed. The node must stop, because it is unknown what is on the disk.
    fn sync(&mut self) -> io::Result<()>;

    /// Returns the preamble of the file. Only files of nodes in real time have one.
    fn preamble(&self) -> Preamble {
        Preamble::default()
    }
}

/// The file of an open log, which is appended to at its end while older parts are read.
pub(super) type SharedMedium = Rc<RefCell<Box<dyn Medium>>>;

/// What precedes a log in its file: a record of how much was synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preamble {
    /// The length of the preamble, in bytes.
    pub length: u64,
    /// The length of the log that was certainly synced, in bytes. The log may be longer.
    pub synced: u64,
}

/// A log in a file, without a preamble. Its directory is locked until this is dropped.
#[derive(Debug)]
pub struct LogFile {
    file: File,
    /// Keeps the directory locked.
    _directory: Rc<LockedFolder>,
}

impl LogFile {
    /// Opens the file `name` in `directory`, and creates it if it does not exist.
    ///
    /// # Errors
    /// The file cannot be created or opened.
    pub fn open(directory: Rc<LockedFolder>, name: &str) -> Result<Self, FolderError> {
        let path = directory.path().join(name);
        let file = OpenOptions::new().read(true).append(true).create(true).open(&path);
        let file = file.map_err(FolderError::while_trying("open", &path))?;
        Ok(Self { file, _directory: directory })
    }
}

impl Medium for LogFile {
    fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        read_range(&self.file, offset, count)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()
    }
}

/// Returns `count` bytes of a file from `offset`, or fewer at its end.
pub(super) fn read_range(file: &File, offset: u64, count: usize) -> io::Result<Vec<u8>> {
    // The count may come from a damaged header, so it must not decide how much memory is taken.
    let file_length = file.metadata()?.len();
    let left = usize::try_from(file_length.saturating_sub(offset)).unwrap_or(usize::MAX);
    let mut bytes = vec![0; count.min(left)];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}

/// A node's directory in memory, as a map from names to contents. Clones share their files: the node and the master
/// have one each.
#[derive(Clone, Debug, Default)]
pub struct MemoryFolder(Rc<RefCell<BTreeMap<String, Vec<u8>>>>);

impl MemoryFolder {
    /// Gives the files to `act`, which may change them.
    pub fn with<T>(&self, act: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> T) -> T {
        act(&mut self.0.borrow_mut())
    }

    /// Returns the file `name`, as the medium of a log.
    #[must_use]
    pub fn file(&self, name: &str) -> MemoryMedium {
        MemoryMedium { directory: self.clone(), name: name.to_owned() }
    }
}

/// The capacity of a new file, in bytes. It is enough for a log of about fifty frames, and most logs have fewer.
const INITIAL_CAPACITY_BYTES: usize = 32 * 1024;

/// A file of a [`MemoryFolder`].
#[derive(Clone, Debug)]
pub struct MemoryMedium {
    directory: MemoryFolder,
    name: String,
}

impl MemoryMedium {
    /// Gives the contents of the file to `act`. The file is created if it does not exist.
    fn with<T>(&self, act: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        // `entry` alone would copy the name at every access.
        self.directory.with(|files| match files.get_mut(&self.name) {
            Some(bytes) => act(bytes),
            None => act(files.entry(self.name.clone()).or_insert_with(|| Vec::with_capacity(INITIAL_CAPACITY_BYTES))),
        })
    }
}

impl Medium for MemoryMedium {
    fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        Ok(self.with(|bytes| {
            let start = usize::try_from(offset).unwrap_or(usize::MAX);
            let rest = &bytes[start.min(bytes.len())..];
            rest[..count.min(rest.len())].to_vec()
        }))
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.with(|file| file.extend_from_slice(bytes));
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.with(|bytes| bytes.truncate(usize::try_from(length).unwrap_or(usize::MAX)));
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}
