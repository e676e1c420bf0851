//! The journal in which supervisors describe files outside the nodes' own directories, before programs change them.
//! With it the master can start a run again.
//!
//! An entry is a line of JSON, followed by the content of the file if that was saved.

use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::config::RawPath;
use crate::private_folders::{FOLDER_OF_NODES, PRIVATE_DIRECTORIES, PROJECT_FOLDER, host_directory_of};

/// The name of the journal in the directory of all nodes.
pub const CHANGED_FILES: &str = "changed-files";
/// The entries in the directory of a node that each attempt at a run creates again. They need no journal.
pub const NODE_ENTRIES: [&str; 5] =
    ["data", "files", "commands", "log", crate::emulated_mounts::EmulatedMounts::DIRECTORY];

/// What was at a path before a node first tried to change it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ChangedFile {
    /// The path in the node's mount namespace, without links.
    pub path: RawPath,
    /// The device and inode of its directory.
    pub directory: (u64, u64),
    /// `None` if nothing was there.
    pub before: Option<FileVersion>,
    /// Its content, if that was saved.
    #[serde(skip)]
    pub content: Option<Vec<u8>>,
}

/// What shows that a file has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileVersion {
    inode: u64,
    /// Its type and permissions.
    pub mode: u32,
    /// Its length and modification time. A directory has none, because its entries are described on their own.
    pub written: Option<(u64, SystemTime)>,
}

impl From<&Metadata> for FileVersion {
    fn from(file: &Metadata) -> Self {
        // An earlier time cannot be serialized.
        let written = file.modified().ok().map(|time| (file.len(), time.max(SystemTime::UNIX_EPOCH)));
        Self { inode: file.ino(), mode: file.mode(), written: if file.is_dir() { None } else { written } }
    }
}

impl ChangedFile {
    /// Appends this entry with one `write`, because several nodes may work at the same time.
    ///
    /// # Errors
    /// The journal cannot be written.
    pub fn append(&self, nodes: &Path) -> io::Result<()> {
        let mut bytes = serde_json::to_vec(&(self, self.content.as_ref().map(Vec::len)))?;
        bytes.push(b'\n');
        bytes.extend_from_slice(self.content.as_deref().unwrap_or_default());
        File::options().append(true).create(true).mode(0o600).open(nodes.join(CHANGED_FILES))?.write_all(&bytes)
    }

    /// Returns all entries, oldest first.
    ///
    /// # Errors
    /// The journal cannot be read, or is damaged.
    pub fn read_all(nodes: &Path) -> io::Result<Vec<Self>> {
        let bytes = match fs::read(nodes.join(CHANGED_FILES)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        let (mut entries, mut rest) = (Vec::new(), bytes.as_slice());
        while !rest.is_empty() {
            let end = rest.iter().position(|byte| *byte == b'\n').ok_or(io::ErrorKind::UnexpectedEof)?;
            let (entry, length): (Self, Option<usize>) = serde_json::from_slice(&rest[..end])?;
            let content;
            (content, rest) =
                rest[end + 1..].split_at_checked(length.unwrap_or(0)).ok_or(io::ErrorKind::UnexpectedEof)?;
            entries.push(Self { content: length.map(|_| content.to_vec()), ..entry });
        }
        Ok(entries)
    }

    /// Returns the path for the master, whose working directory is `project`.
    #[must_use]
    pub fn path_on_host(&self, nodes: &Path, project: &Path) -> PathBuf {
        let covered = PRIVATE_DIRECTORIES.map(Path::new).map(|path| (host_directory_of(path), path));
        for (point, source) in
            covered.into_iter().chain([(FOLDER_OF_NODES.into(), nodes), (PROJECT_FOLDER.into(), project)])
        {
            if let Ok(inside) = self.path.strip_prefix(point) {
                return source.join(inside);
            }
        }
        self.path.to_path_buf()
    }
}

/// Returns whether a path is at or below one of the [`NODE_ENTRIES`].
#[must_use]
pub fn is_node_entry(path: &Path, nodes: &Path) -> bool {
    let entry = path.strip_prefix(nodes).ok().and_then(|inside| inside.iter().nth(1));
    entry.is_some_and(|entry| NODE_ENTRIES.iter().any(|name| entry == *name))
}
