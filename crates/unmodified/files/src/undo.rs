//! Undoes what programs have done to files outside their nodes' own directories, before a run starts again.
//!
//! What they have created is removed, and a file whose content a supervisor has saved is written back. That requires an
//! unbroken history: each recorded change must begin with the version that the one before has left, and the last must
//! have left the present one. If any change cannot be undone, nothing is: a new file may then hold the only copy of the
//! user's data.
//!
//! Deliberately missing: noticing a write of another program that keeps the length of a file, and either coincides with
//! a node's syscall or leaves the file's times as they were.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use splitbrain_container::path_outside_node;

use crate::journal::{FileVersion, InitialFile, JournalRecord, is_node_entry};

/// The paths that differ from what they were before the run.
pub struct OutsideChanges {
    files: BTreeMap<PathBuf, FileHistory>,
    nodes: PathBuf,
    project: PathBuf,
}

/// Why the changes of a run cannot be undone. A path is relative to the working directory if it is below that.
#[derive(Debug, PartialEq, Eq)]
pub enum UndoObstacle {
    /// No recorded syscall of a node explains a change of this file.
    Unexplained(PathBuf),
    /// Nodes have changed this file, and its earlier state is not available.
    Irreversible(PathBuf),
}

/// What the journal says about a path.
struct FileHistory {
    initial: InitialFile,
    /// The version that the last recorded change has left.
    latest: Option<FileVersion>,
    /// Whether the file has changed between two recorded changes, or before the first.
    is_broken: bool,
}

impl OutsideChanges {
    /// Reads the journal in the directory of all nodes. `project` is the master's working directory.
    ///
    /// # Errors
    /// The journal cannot be read, or is damaged.
    pub fn read(nodes: &Path, project: PathBuf) -> io::Result<Self> {
        let nodes = nodes.canonicalize()?;
        let mut files = BTreeMap::new();
        for record in JournalRecord::read_all(&nodes)? {
            match record {
                JournalRecord::Initial(initial) => {
                    let path = path_outside_node(&initial.path, &nodes, &project);
                    files.entry(path).or_insert(FileHistory { latest: initial.version, initial, is_broken: false });
                }
                JournalRecord::Change(change) => {
                    let path = path_outside_node(&change.path, &nodes, &project);
                    let history = files.get_mut(&path).ok_or(io::ErrorKind::InvalidData)?;
                    history.is_broken |= change.before != history.latest;
                    history.latest = change.after;
                }
            }
        }
        files.retain(|path, history| {
            let differs = !FileVersion::are_equivalent(FileVersion::at(path), history.initial.version);
            // A node may have renamed a file after another program wrote to it.
            let has_moved_foreign_data = history.is_broken && history.latest.is_none();
            !is_node_entry(path, &nodes) && (differs || has_moved_foreign_data)
        });
        Ok(Self { files, nodes, project })
    }

    /// Returns the changed paths, relative to the working directory if they are below it.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        let outside = self.files.keys().filter(|path| !path.starts_with(&self.nodes));
        outside.map(|path| path.strip_prefix(&self.project).unwrap_or(path).to_owned()).collect()
    }

    /// Returns what prevents [`Self::undo`]. With `is_shared`, others may be using all files that are not the run's own.
    #[must_use]
    pub fn obstacle(&self, is_shared: bool) -> Option<UndoObstacle> {
        for (path, history) in &self.files {
            let shown = || path.strip_prefix(&self.project).unwrap_or(path).to_owned();
            if history.is_broken {
                return Some(UndoObstacle::Unexplained(shown()));
            }
            let is_in_use = is_shared && !path.starts_with(&self.nodes);
            if is_in_use || !self.can_restore(path, &history.initial).unwrap_or(false) {
                return Some(UndoObstacle::Irreversible(shown()));
            }
            if FileVersion::at(path) != history.latest {
                return Some(UndoObstacle::Unexplained(shown()));
            }
        }
        None
    }

    fn can_restore(&self, path: &Path, initial: &InitialFile) -> io::Result<bool> {
        let parent = path.parent().unwrap_or(path);
        let now = path.symlink_metadata()?;
        let directory = parent.symlink_metadata()?;
        if (directory.dev(), directory.ino()) != initial.directory {
            return Ok(false);
        }
        if initial.version.is_some() {
            access(path, Access::WRITE_OK)?;
            return Ok(initial.content.is_some() && now.is_file() && now.nlink() == 1);
        }
        access(parent, Access::WRITE_OK)?;
        if now.is_dir() {
            for entry in fs::read_dir(path)? {
                if self.files.get(&entry?.path()).is_none_or(|inner| inner.initial.version.is_some()) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Restores all files. The nodes must have ended.
    ///
    /// # Errors
    /// There is an obstacle, or a file cannot be written or removed.
    pub fn undo(&self) -> io::Result<()> {
        if let Some(obstacle) = self.obstacle(false) {
            return Err(io::Error::other(obstacle.to_string()));
        }
        // Originals come first, so that an error leaves their copies.
        let originals = self.files.iter().filter(|(_, history)| history.initial.version.is_some());
        let created = self.files.iter().rev().filter(|(_, history)| history.initial.version.is_none());
        for (path, history) in originals.chain(created) {
            history.restore(path).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
        }
        Ok(())
    }
}

impl FileHistory {
    fn restore(&self, path: &Path) -> io::Result<()> {
        // Checking and restoring the other files has taken time.
        if !FileVersion::are_equivalent(FileVersion::at(path), self.latest) {
            return Err(io::Error::other("another program has just changed it"));
        }
        match self.initial.version.zip(self.initial.content.as_ref()) {
            Some((version, content)) => write_back(path, version, content),
            None if path.symlink_metadata()?.is_dir() => fs::remove_dir(path),
            None => fs::remove_file(path),
        }
    }
}

/// The file is cut last, so that the old lines of a log are there at every moment.
fn write_back(path: &Path, version: FileVersion, content: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    file.write_all(content)?;
    file.set_len(content.len() as u64)?;
    file.set_permissions(Permissions::from_mode(version.mode))?;
    version.written.map_or(Ok(()), |(_, time)| file.set_modified(time))
}

impl Display for UndoObstacle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unexplained(path) => {
                write!(formatter, "a program outside the run may have changed `{}`", path.display())
            }
            Self::Irreversible(path) => write!(formatter, "a program has changed `{}`", path.display()),
        }
    }
}
