//! The log in which supervisors note what their programs do outside `{data}`. The master explains a failure with it,
//! and learns from it whether a run can start again. Other supervisors learn of new shared files.
//!
//! An entry is a byte for its kind, the node's name, a tab, the path in the node, and a NUL.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use splitbrain_core::base::NodeName;

/// The name of the log in the directory of all nodes.
pub const FILE_USES: &str = "file-uses";
/// How many paths of each kind one start of a node reports.
const MAX_PATHS: usize = 10_000;

/// What a node has done with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UseKind {
    /// It has looked at a path in an own tree.
    Looked,
    /// It has changed a path in an own tree.
    ChangedOwn,
    /// It has changed a shared path.
    ChangedShared,
    /// It has tried to change any other path.
    Refused,
}

const KINDS: [UseKind; 4] = [UseKind::Looked, UseKind::ChangedOwn, UseKind::ChangedShared, UseKind::Refused];

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileUse {
    /// What has happened.
    pub kind: UseKind,
    /// On which node.
    pub node: NodeName,
    /// With which path of that node.
    pub path: PathBuf,
}

/// A supervisor's end of the log. It reports each use once.
pub struct FileUseWriter {
    log: PathBuf,
    node: NodeName,
    reported: [BTreeSet<Vec<u8>>; KINDS.len()],
    unwritten: Vec<u8>,
}

impl FileUseWriter {
    /// `nodes` is the directory of all nodes.
    #[must_use]
    pub fn new(nodes: &Path, node: NodeName) -> Self {
        Self { log: nodes.join(FILE_USES), node, reported: Default::default(), unwritten: Vec::new() }
    }

    /// Notes a use, which the next [`Self::flush`] writes.
    pub fn note(&mut self, kind: UseKind, path: &Path) {
        let path = path.as_os_str().as_bytes();
        let reported = &mut self.reported[kind as usize];
        if reported.len() < MAX_PATHS && reported.insert(path.to_vec()) {
            self.unwritten.push(b'0' + kind as u8);
            self.unwritten.extend([self.node.to_string().as_bytes(), b"\t", path, b"\0"].concat());
        }
    }

    /// Appends the new uses with one `write`, because several nodes may work at the same time.
    ///
    /// # Errors
    /// The log cannot be written.
    pub fn flush(&mut self) -> io::Result<()> {
        if self.unwritten.is_empty() {
            return Ok(());
        }
        File::options().append(true).create(true).open(&self.log)?.write_all(&std::mem::take(&mut self.unwritten))
    }
}

impl FileUse {
    /// Returns the entries of the log in the directory of all nodes, oldest first. Many runs have no log.
    #[must_use]
    pub fn read_all(nodes: &Path) -> Vec<Self> {
        Self::read_after(nodes, &mut 0)
    }

    /// Returns the entries that follow an offset in the log, and advances that.
    pub fn read_after(nodes: &Path, offset: &mut u64) -> Vec<Self> {
        let mut bytes = Vec::new();
        let _ = File::open(nodes.join(FILE_USES)).and_then(|mut log| {
            log.seek(SeekFrom::Start(*offset))?;
            log.read_to_end(&mut bytes)
        });
        *offset += bytes.len() as u64;
        bytes.split(|byte| *byte == 0).filter_map(Self::parse).collect()
    }

    fn parse(entry: &[u8]) -> Option<Self> {
        let (kind, rest) = entry.split_first()?;
        let kind = *KINDS.get(usize::from(kind.checked_sub(b'0')?))?;
        let (node, path) = rest.split_at(rest.iter().position(|byte| *byte == b'\t')?);
        let node = std::str::from_utf8(node).ok()?.parse().ok()?;
        Some(Self { kind, node, path: OsStr::from_bytes(&path[1..]).into() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_use_is_read_back_once_whatever_its_path() {
        let nodes = tempfile::tempdir().unwrap();
        let node = "s1".parse().unwrap();
        let path = PathBuf::from(OsStr::from_bytes(b"/a\tb\n\xff"));
        let mut writer = FileUseWriter::new(nodes.path(), node);
        for kind in KINDS.into_iter().chain(KINDS) {
            writer.note(kind, &path);
            writer.flush().unwrap();
        }
        assert_eq!(FileUse::read_all(nodes.path()), KINDS.map(|kind| FileUse { kind, node, path: path.clone() }));
    }
}
