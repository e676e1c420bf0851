//! Describes a file of the user's, so that the master can recognize it among a node's files after it has left its place.
//!
//! The master describes the files that it can list in advance, and a supervisor those that its program removes.

use std::fmt::Display;
use std::fs::{File, Metadata};
use std::hash::{DefaultHasher, Hasher as _};
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use splitbrain_container::RawPath;
use splitbrain_os::platform::{NO_ATIME, platform};

/// The file in the directory of all nodes to which supervisors append each removed [`OriginalFile`], as a line of JSON.
pub const REMOVED_FILES: &str = "removed-files";
/// How much of a file a sample covers.
const SAMPLE_BYTES: u64 = 4_096;

/// Returns where a supervisor copies files that may be the user's, before its program removes them from `{data}`.
#[must_use]
pub fn removed_data_directory(nodes: &Path, node: impl Display) -> PathBuf {
    nodes.join(format!("removed-from-{node}"))
}

/// A file as it was in its original place.
#[derive(Debug, Serialize, Deserialize)]
pub struct OriginalFile {
    /// That place.
    pub path: RawPath,
    /// The length in bytes.
    pub length: u64,
    /// The birth time, or the modification time if the file system has none.
    pub born: Option<SystemTime>,
    /// What a move preserves.
    pub fingerprints: Vec<Fingerprint>,
    /// Whether a supervisor has seen its node remove the file. Otherwise any process of the host may have.
    pub was_removed_by_node: bool,
    /// A hash of the first bytes, by which a copy with new times is recognized.
    sample: Option<u64>,
}

/// A property that a moved file shares with its original.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fingerprint {
    /// The inode and its birth time, because inode numbers are reused. They survive a move within a file system.
    Inode(u64, SystemTime),
    /// The size and the modification time, which survive any move.
    Modified(u64, SystemTime),
    /// The access time, which also survives a write after the move.
    Accessed(SystemTime),
}

impl Fingerprint {
    /// Returns the fingerprints of a file.
    pub fn all_of(path: &Path, file: &Metadata) -> impl Iterator<Item = Self> + use<> {
        let inode = platform().birth_time(path, file).map(|born| Self::Inode(file.ino(), born));
        let modified = file.modified().map(|time| Self::Modified(file.len(), time));
        // A time that the file system does not keep gives no fingerprint.
        [inode, modified.ok(), file.accessed().map(Self::Accessed).ok()].into_iter().flatten()
    }

    /// Returns whether a file may have got this from the clock, at or after `birth`. The clock is coarse, so all files
    /// that are used in the same tick share such a time.
    pub(super) fn may_be_from_clock(self, birth: SystemTime) -> bool {
        match self {
            Self::Inode(..) => false,
            Self::Modified(_, time) | Self::Accessed(time) => (birth..=SystemTime::now()).contains(&time),
        }
    }
}

impl OriginalFile {
    /// Describes a file without reading it.
    #[must_use]
    pub fn new(path: PathBuf, file: &Metadata) -> Self {
        let born = platform().birth_time(&path, file).or(file.modified().ok());
        let fingerprints = Fingerprint::all_of(&path, file).collect();
        Self { path: path.into(), length: file.len(), born, fingerprints, was_removed_by_node: false, sample: None }
    }

    /// Describes a file with a sample of its content, if that can be read without changing its access time.
    #[must_use]
    pub fn with_sample(path: PathBuf, file: &Metadata) -> Self {
        // The files of `/proc` and `/sys` have no blocks, and reading them can have effects.
        let has_content = file.len() > 0 && file.blocks() > 0;
        let sample = if has_content { NO_ATIME.and_then(|flags| sample_of(&path, file.len(), flags)) } else { None };
        Self { sample, ..Self::new(path, file) }
    }

    /// Returns whether the description has a sample.
    #[must_use]
    pub fn has_sample(&self) -> bool {
        self.sample.is_some()
    }

    /// Returns whether the file at `path` begins with the sampled bytes.
    #[must_use]
    pub fn matches_sample(&self, path: &Path) -> bool {
        let sample = |flags| sample_of(path, self.length, flags);
        // Only the owner may ask to keep the access time.
        self.has_sample() && self.sample == NO_ATIME.and_then(sample).or_else(|| sample(OFlags::empty()))
    }

    /// Returns whether the file is gone, or another one has taken its place.
    #[must_use]
    pub fn has_disappeared(&self) -> bool {
        let identifies = |print| !matches!(print, Fingerprint::Accessed(_)) && self.fingerprints.contains(&print);
        // An error counts as a disappearance, because a needless copy is better than a lost file.
        !self.path.symlink_metadata().is_ok_and(|file| Fingerprint::all_of(&self.path, &file).any(identifies))
    }
}

/// Hashes the first bytes of a file. Returns `None` if it cannot be read, which leaves its fingerprints to identify it.
fn sample_of(path: &Path, length: u64, flags: OFlags) -> Option<u64> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty()).ok()?);
    let (mut bytes, mut hasher) = (Vec::new(), DefaultHasher::new());
    file.take(length.min(SAMPLE_BYTES)).read_to_end(&mut bytes).ok()?;
    hasher.write(&bytes);
    Some(hasher.finish())
}
