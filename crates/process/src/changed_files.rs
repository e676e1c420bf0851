//! Undoes what programs have done to files outside their nodes' own directories, before a run starts again.
//!
//! What they have created is removed, and a file whose content a supervisor has saved is written back. If any other
//! change is left, nothing is undone: a new file may then hold the only copy of the user's data.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use splitbrain_container::changed_files::{ChangedFile, FileVersion, is_node_entry};

/// The paths that differ from what they were before the run.
pub(super) struct OutsideChanges {
    files: BTreeMap<PathBuf, ChangedFile>,
    nodes: PathBuf,
    project: PathBuf,
}

impl OutsideChanges {
    pub fn read(nodes: &Path) -> io::Result<Self> {
        let (nodes, project) = (nodes.canonicalize()?, std::env::current_dir()?);
        let mut files = BTreeMap::new();
        for file in ChangedFile::read_all(&nodes)? {
            files.entry(file.path_on_host(&nodes, &project)).or_insert(file);
        }
        files.retain(|path, file| {
            !is_node_entry(path, &nodes) && path.symlink_metadata().ok().as_ref().map(FileVersion::from) != file.before
        });
        Ok(Self { files, nodes, project })
    }

    /// Returns a file that cannot be restored. With `is_shared`, others may be using all that are not the run's own.
    pub fn irreversible(&self, is_shared: bool) -> Option<&Path> {
        for (path, file) in &self.files {
            if is_shared && !path.starts_with(&self.nodes) || !self.can_restore(path, file).unwrap_or(false) {
                return Some(path.strip_prefix(&self.project).unwrap_or(path));
            }
        }
        None
    }

    fn can_restore(&self, path: &Path, file: &ChangedFile) -> io::Result<bool> {
        let parent = path.parent().unwrap_or(path);
        let (now, directory) = (path.symlink_metadata()?, parent.symlink_metadata()?);
        if (directory.dev(), directory.ino()) != file.directory {
            return Ok(false);
        }
        if file.before.is_some() {
            access(path, Access::WRITE_OK)?;
            return Ok(file.content.is_some() && now.is_file() && now.nlink() == 1);
        }
        access(parent, Access::WRITE_OK)?;
        if now.is_dir() {
            for entry in fs::read_dir(path)? {
                if self.files.get(&entry?.path()).is_none_or(|inner| inner.before.is_some()) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Restores all files. The nodes must have ended.
    pub fn undo(&self) -> io::Result<()> {
        if let Some(path) = self.irreversible(false) {
            return Err(io::Error::other(format!("`{}` cannot be restored", path.display())));
        }
        let at = |path: &Path, error| io::Error::other(format!("{}: {error}", path.display()));
        // Originals come first, so that an error leaves their copies.
        for (path, file) in &self.files {
            if let (Some(before), Some(content)) = (file.before, &file.content) {
                write_back(path, before, content).map_err(|error| at(path, error))?;
            }
        }
        for (path, _) in self.files.iter().rev().filter(|(_, file)| file.before.is_none()) {
            let removed = if path.symlink_metadata()?.is_dir() { fs::remove_dir(path) } else { fs::remove_file(path) };
            removed.map_err(|error| at(path, error))?;
        }
        Ok(())
    }
}

/// The file is cut last, so that the old lines of a log are there at every moment.
fn write_back(path: &Path, before: FileVersion, content: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    file.write_all(content)?;
    file.set_len(content.len() as u64)?;
    file.set_permissions(Permissions::from_mode(before.mode))?;
    before.written.map_or(Ok(()), |(_, time)| file.set_modified(time))
}
