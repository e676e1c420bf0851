//! The files of a node, and the changes that the master makes after the node's death or for a disk fault.

use std::fs::{self, DirEntry, File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use splitbrain_core::base::SystemError;
use splitbrain_core::run_directory::{OwnerAccess, detach_from_other_links, remove_tree};
use splitbrain_protocols::node::log::MemoryFolder;

/// The bit of a byte that `flip` inverts.
const FLIPPED_BIT: u8 = 1;

/// The location of a node's files.
#[derive(Clone, Debug)]
pub enum NodeFiles {
    /// A directory, which may be absent until the node has files.
    Folder(PathBuf),
    /// The memory of the master.
    Memory(MemoryFolder),
}

impl Default for NodeFiles {
    fn default() -> Self {
        Self::Memory(MemoryFolder::default())
    }
}

impl NodeFiles {
    /// Checks that there are no files yet.
    ///
    /// # Errors
    /// If there are files, or the directory cannot be read.
    pub(crate) fn check_empty(&self) -> Result<(), SystemError> {
        if self.names()?.is_empty() {
            return Ok(());
        }
        let location = match self {
            Self::Folder(directory) => directory.display().to_string(),
            Self::Memory(_) => "memory".to_owned(),
        };
        let source = io::Error::other("the directory is not empty; it contains files from another run");
        Err(SystemError { attempt: format!("use {location} for a node's files"), source })
    }

    /// Returns the names of everything that is there, sorted.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn names(&self) -> Result<Vec<String>, SystemError> {
        match self {
            Self::Folder(directory) => {
                let name = |entry: &DirEntry| entry.file_name().to_string_lossy().into_owned();
                let mut names: Vec<_> = entries(directory)?.iter().map(name).collect();
                names.sort();
                Ok(names)
            }
            Self::Memory(directory) => Ok(directory.with(|files| files.keys().cloned().collect())),
        }
    }

    /// Returns the paths of all regular files at any depth, sorted, each with its length. Follows no link.
    ///
    /// # Errors
    /// If a directory cannot be read.
    pub(crate) fn all_files(&self) -> Result<Vec<(String, u64)>, SystemError> {
        let mut found = Vec::new();
        for name in self.names()? {
            if let Some(length) = self.length(&name)? {
                found.push((name, length));
            } else if let Self::Folder(directory) = self
                && directory.join(&name).is_dir()
            {
                for (path, length) in Self::Folder(directory.join(&name)).all_files()? {
                    found.push((format!("{name}/{path}"), length));
                }
            }
        }
        Ok(found)
    }

    /// Returns the length of a file in bytes. `None` if it is missing, or is not a regular file.
    ///
    /// # Errors
    /// If the directory cannot be accessed.
    pub fn length(&self, name: &str) -> Result<Option<u64>, SystemError> {
        match self {
            Self::Folder(directory) => {
                let path = directory.join(name);
                let found = if_exists(fs::symlink_metadata(&path)).map_err(failed("stat", &path))?;
                Ok(found.filter(fs::Metadata::is_file).map(|metadata| metadata.len()))
            }
            Self::Memory(directory) => Ok(directory.with(|files| files.get(name).map(|bytes| bytes.len() as u64))),
        }
    }

    /// Returns the first `length` bytes of a file, or all bytes if it has fewer. A missing file has none.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn beginning(&self, name: &str, length: u64) -> Result<Vec<u8>, SystemError> {
        match self {
            Self::Folder(directory) => {
                let path = directory.join(name);
                let Some(file) = if_exists(open_no_follow(&path)).map_err(failed("open", &path))? else {
                    return Ok(Vec::new());
                };
                let mut bytes = Vec::new();
                file.take(length).read_to_end(&mut bytes).map_err(failed("read", &path))?;
                Ok(bytes)
            }
            Self::Memory(directory) => {
                let length = usize::try_from(length).unwrap_or(usize::MAX);
                let beginning = |bytes: &Vec<u8>| bytes[..bytes.len().min(length)].to_vec();
                Ok(directory.with(|files| files.get(name).map(beginning).unwrap_or_default()))
            }
        }
    }

    /// Makes all directories accessible, whatever modes the node has given them, while the result lives.
    #[must_use]
    pub(crate) fn owner_access(&self) -> Option<OwnerAccess> {
        match self {
            Self::Folder(directory) => Some(OwnerAccess::to_directories(directory)),
            Self::Memory(_) => None,
        }
    }

    /// Makes sure that a change of a file stays inside the directory. Returns whether that took a copy of the file.
    ///
    /// # Errors
    /// If the directory is a symbolic link, or the file cannot be copied.
    pub fn detach(&self, name: &str) -> Result<bool, SystemError> {
        let Self::Folder(directory) = self else { return Ok(false) };
        let path = directory.join(name);
        if directory.is_symlink() {
            let reason = "the node has replaced its data directory by a symbolic link; keep its files in the directory";
            return Err(failed("apply a fault to", &path)(io::Error::other(reason)));
        }
        let file = path.symlink_metadata().map_err(failed("stat", &path))?;
        if file.nlink() == 1 {
            return Ok(false);
        }
        // Hard links inside the directory must keep sharing their content.
        let mut names: Vec<_> = self.all_files()?.into_iter().map(|(name, _)| directory.join(name)).collect();
        names.retain(|name| name.symlink_metadata().is_ok_and(|other| other.ino() == file.ino()));
        detach_from_other_links(&names).map_err(failed("copy", &path))
    }

    /// Truncates a file to `length` bytes, if it is longer. Does nothing if the file is missing.
    ///
    /// # Errors
    /// If the file cannot be truncated.
    pub fn cut(&self, name: &str, length: u64) -> Result<(), SystemError> {
        match self {
            Self::Folder(directory) => {
                let path = directory.join(name);
                if self.length(name)?.is_none_or(|found| found <= length) {
                    return Ok(());
                }
                self.detach(name)?;
                let _access = OwnerAccess::to_write(&path);
                open_no_follow(&path).and_then(|file| file.set_len(length)).map_err(failed("cut", &path))
            }
            Self::Memory(directory) => {
                let length = usize::try_from(length).unwrap_or(usize::MAX);
                directory.with(|files| {
                    if let Some(bytes) = files.get_mut(name) {
                        bytes.truncate(length);
                    }
                });
                Ok(())
            }
        }
    }

    /// Inverts a bit of the byte at `offset`. Call [`Self::detach`] first.
    ///
    /// # Errors
    /// If the byte cannot be read or written.
    pub fn flip(&self, name: &str, offset: u64) -> Result<(), SystemError> {
        match self {
            Self::Folder(directory) => {
                let path = directory.join(name);
                let _access = OwnerAccess::to_write(&path);
                let flip = || {
                    let file = open_no_follow(&path)?;
                    let mut byte = [0];
                    file.read_exact_at(&mut byte, offset)?;
                    file.write_all_at(&[byte[0] ^ FLIPPED_BIT], offset)
                };
                flip().map_err(failed("flip a bit in", &path))
            }
            Self::Memory(directory) => {
                let offset = usize::try_from(offset).unwrap_or(usize::MAX);
                directory.with(|files| {
                    let byte = files.get_mut(name).and_then(|bytes| bytes.get_mut(offset));
                    if let Some(byte) = byte {
                        *byte ^= FLIPPED_BIT;
                    }
                });
                Ok(())
            }
        }
    }

    /// Renames a file. It replaces another file that has the new name.
    ///
    /// # Errors
    /// If the file cannot be renamed.
    pub fn rename(&self, name: &str, to: &str) -> Result<(), SystemError> {
        match self {
            Self::Folder(directory) => {
                let path = directory.join(name);
                fs::rename(&path, directory.join(to)).map_err(failed("rename", &path))
            }
            Self::Memory(directory) => {
                directory.with(|files| {
                    if let Some(bytes) = files.remove(name) {
                        files.insert(to.to_owned(), bytes);
                    }
                });
                Ok(())
            }
        }
    }

    /// Deletes all files, and returns whether there were any. Symbolic links are deleted, never followed.
    ///
    /// # Errors
    /// If something cannot be deleted.
    pub fn wipe(&self) -> Result<bool, SystemError> {
        if let Self::Folder(directory) = self
            && directory.is_symlink()
        {
            fs::remove_file(directory).map_err(failed("remove", directory))?;
            return Ok(true);
        }
        let _access = self.owner_access();
        let had_files = !self.names()?.is_empty();
        self.remove_others(|_| false)?;
        Ok(had_files)
    }

    /// Removes everything except the files for whose names `keep` returns `true`.
    ///
    /// # Errors
    /// If something cannot be removed.
    pub(crate) fn remove_others(&self, keep: impl Fn(&str) -> bool) -> Result<(), SystemError> {
        let directory = match self {
            Self::Folder(directory) => directory,
            Self::Memory(directory) => {
                directory.with(|files| files.retain(|name, _| keep(name)));
                return Ok(());
            }
        };
        for entry in entries(directory)? {
            let path = entry.path();
            let found = entry.file_type().map_err(failed("stat", &path))?;
            // This includes a directory or link in the place of a file that is to be kept.
            if !found.is_file() || !entry.file_name().to_str().is_some_and(&keep) {
                remove_tree(&path).map_err(failed("remove", &path))?;
            }
        }
        Ok(())
    }
}

/// Opens a file without following a link, and without waiting for the other end of a pipe. The node may have put
/// anything in the place of its file.
fn open_no_follow(path: &Path) -> io::Result<File> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    OpenOptions::new().read(true).write(true).custom_flags(flags.bits()).open(path)
}

/// Returns the content of a directory, which may be absent.
fn entries(directory: &Path) -> Result<Vec<DirEntry>, SystemError> {
    // A node can replace its directory with a link. The files behind that link are not ours to delete.
    if directory.is_symlink() {
        return Ok(Vec::new());
    }
    let entries = if_exists(fs::read_dir(directory)).and_then(|entries| entries.into_iter().flatten().collect());
    entries.map_err(failed("read the directory", directory))
}

/// Turns `ENOENT` into `None`.
fn if_exists<T>(found: io::Result<T>) -> io::Result<Option<T>> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn failed(attempt: &str, path: &Path) -> impl FnOnce(io::Error) -> SystemError {
    SystemError::while_trying(move || format!("{attempt} {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn both() -> (tempfile::TempDir, [NodeFiles; 2]) {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("log"), b"abcdef").unwrap();
        fs::create_dir(directory.path().join("other")).unwrap();
        fs::write(directory.path().join("other/file"), b"x").unwrap();
        let memory = MemoryFolder::default();
        memory.with(|files| {
            files.insert("log".to_owned(), b"abcdef".to_vec());
            files.insert("other".to_owned(), b"x".to_vec());
        });
        let files = [NodeFiles::Folder(directory.path().to_path_buf()), NodeFiles::Memory(memory)];
        (directory, files)
    }

    #[test]
    fn directory_and_memory_behave_alike() {
        let (_folder, both) = both();
        for files in both {
            assert!(files.check_empty().is_err());
            assert_eq!(files.length("log").unwrap(), Some(6));
            assert_eq!(files.length("none").unwrap(), None);
            files.cut("none", 0).unwrap();
            files.cut("log", 10).unwrap();
            assert_eq!(files.length("log").unwrap(), Some(6), "cutting never makes longer");
            files.cut("log", 3).unwrap();
            files.cut("none", 0).unwrap();
            files.flip("log", 0).unwrap();
            files.rename("log", "vote").unwrap();
            assert_eq!((files.length("log").unwrap(), files.length("vote").unwrap()), (None, Some(3)));
            files.remove_others(|name| name == "vote").unwrap();
            assert_eq!((files.length("other").unwrap(), files.length("vote").unwrap()), (None, Some(3)));
            match &files {
                NodeFiles::Folder(directory) => assert_eq!(fs::read(directory.join("vote")).unwrap(), b"`bc"),
                NodeFiles::Memory(directory) => directory.with(|files| assert_eq!(files["vote"], b"`bc")),
            }
        }
    }

    #[test]
    fn deleting_files_follows_no_symbolic_link() {
        let (outside, _) = both();
        let node = tempfile::tempdir().unwrap();
        let (data, link) = (node.path().join("data"), node.path().join("link"));
        fs::create_dir_all(data.join("nested")).unwrap();
        for path in [&data.join("link"), &data.join("nested/link"), &link] {
            std::os::unix::fs::symlink(outside.path(), path).unwrap();
        }
        NodeFiles::Folder(link.clone()).remove_others(|_| false).unwrap();
        for files in [data, link].map(NodeFiles::Folder) {
            assert_eq!([files.wipe().unwrap(), files.wipe().unwrap()], [true, false]);
        }
        assert!(outside.path().join("log").exists() && outside.path().join("other/file").exists());
    }

    #[test]
    fn missing_directory_is_empty() {
        let files = NodeFiles::Folder(PathBuf::from("/proc/none/data"));
        assert_eq!(files.length("log").unwrap(), None);
        files.check_empty().unwrap();
        files.remove_others(|_| false).unwrap();
    }
}
