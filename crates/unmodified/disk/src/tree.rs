//! The real directory tree: finds files by identity, and takes back changes of names.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{
    CWD, FileType, Mode, RenameFlags, XattrFlags, lgetxattr, llistxattr, lsetxattr, mknodat, renameat_with,
};
use serde::{Deserialize, Serialize};
use splitbrain_core::run_directory::detach_from_other_links;

use crate::pages::Pages;

const OWNER_ACCESS: u32 = 0o700;

/// The device and inode number of a file on the host, which reuses them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostInode {
    /// `st_dev`.
    pub device: u64,
    /// `st_ino`.
    pub inode: u64,
}

impl HostInode {
    /// Returns the inode of a file.
    #[must_use]
    pub fn of(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino() }
    }
}

/// Identifies a file or directory for the whole run. Unlike inode numbers, ids are the same on every host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileId(pub u64);

#[derive(Clone, Serialize, Deserialize)]
pub struct Attributes {
    mode: u32,
    owner: (u32, u32),
    extended: Vec<(Vec<u8>, Vec<u8>)>,
}

/// A copy of a file of which a name was removed. Its other names may be outside the tree.
#[derive(Serialize, Deserialize)]
pub struct DeletedFile {
    attributes: Attributes,
    /// Whether that was its last name.
    pub is_gone: bool,
    length: u64,
    pub content: Pages,
    link_target: Option<std::ffi::OsString>,
}

impl Attributes {
    pub fn of(path: &Path, file: &Metadata) -> Self {
        // Not every file system has extended attributes. Those that cannot be read are not restored.
        let read = |get: &dyn Fn(&mut [u8]) -> rustix::io::Result<usize>| {
            let mut bytes = vec![0; get(&mut []).ok()?];
            get(&mut bytes).ok().map(|_| bytes)
        };
        let names = read(&|bytes| llistxattr(path, bytes)).unwrap_or_default();
        let names = names.split(|byte| *byte == 0).filter(|name| name.starts_with(b"user."));
        let extended = names.filter_map(|name| Some((name.to_vec(), read(&|bytes| lgetxattr(path, name, bytes))?)));
        Self { mode: file.mode(), owner: (file.uid(), file.gid()), extended: extended.collect() }
    }
}

impl DeletedFile {
    pub fn copy(path: &Path, file: &Metadata, limit: u64) -> io::Result<Self> {
        let has_content = file.is_file() && file.len() > 0;
        Ok(Self {
            attributes: Attributes::of(path, file),
            is_gone: file.nlink() <= 1,
            length: file.len(),
            content: if has_content {
                Pages::read(&File::open(path)?, 0..file.len(), limit)?
            } else {
                Pages::default()
            },
            link_target: if file.is_symlink() { Some(fs::read_link(path)?.into()) } else { None },
        })
    }
}

/// The paths of the files that have ids, while nothing else changes the tree.
#[derive(Default)]
pub struct Tree {
    ids: BTreeMap<HostInode, FileId>,
    paths: BTreeMap<FileId, Vec<PathBuf>>,
    /// The modes that files get back in the end. Until then their owner may read and write them.
    modes: BTreeMap<FileId, u32>,
    /// The modes of directories without an id, by open file, because their paths may change.
    other_modes: Vec<(File, u32)>,
    /// The files and directories that were created again, in order.
    restored: Vec<FileId>,
}

impl Tree {
    /// Walks a directory, without following links. `ids` may have inodes that are gone.
    pub fn scan(root: &Path, ids: &BTreeMap<HostInode, FileId>) -> io::Result<Self> {
        let mut tree = Self::default();
        // The program may have removed the root, which leaves an empty tree.
        let mut unread = Vec::from_iter(fs::symlink_metadata(root).ok().map(|file| (root.to_owned(), file)));
        while let Some((path, file)) = unread.pop() {
            let id = ids.get(&HostInode::of(&file)).copied();
            if let Some(id) = id {
                tree.ids.insert(HostInode::of(&file), id);
                tree.paths.entry(id).or_default().push(path.clone());
            }
            if !file.is_dir() {
                continue;
            }
            if file.mode() & OWNER_ACCESS != OWNER_ACCESS {
                set_mode(&path, file.mode() | OWNER_ACCESS)?;
                match id {
                    Some(id) => drop(tree.modes.insert(id, file.mode())),
                    None => tree.other_modes.push((File::open(&path)?, file.mode())),
                }
            }
            for entry in fs::read_dir(&path)? {
                let entry = entry?;
                unread.push((entry.path(), entry.metadata()?));
            }
        }
        Ok(tree)
    }

    pub fn path_of(&self, id: FileId) -> Option<&Path> {
        self.paths.get(&id)?.first().map(PathBuf::as_path)
    }

    /// Opens a file for writing, whatever its mode. Its hard links outside the tree keep their content.
    /// Returns `None` if it has no name.
    pub fn open(&mut self, id: FileId) -> io::Result<Option<File>> {
        let Some(path) = self.path_of(id).map(Path::to_owned) else { return Ok(None) };
        let file = fs::symlink_metadata(&path)?;
        if !file.is_file() {
            return Ok(None);
        }
        if detach_from_other_links(&self.paths[&id])? {
            self.restored.push(id);
        }
        self.modes.entry(id).or_insert(file.mode());
        set_mode(&path, file.mode() | OWNER_ACCESS)?;
        File::options().write(true).open(path).map(Some)
    }

    /// Removes whatever is at a path, with everything below it.
    pub fn remove(&mut self, path: &Path) -> io::Result<()> {
        // `scan` has made all directories accessible, so an error means that nothing is there.
        let Ok(file) = fs::symlink_metadata(path) else { return Ok(()) };
        if file.is_dir() {
            for entry in fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()? {
                self.remove(&entry.path())?;
            }
        }
        let inode = HostInode::of(&file);
        if let Some(paths) = self.ids.get(&inode).and_then(|id| self.paths.get_mut(id)) {
            paths.retain(|other| other != path);
            if paths.is_empty() {
                self.ids.remove(&inode);
            }
        }
        if file.is_dir() { fs::remove_dir(path) } else { fs::remove_file(path) }
    }

    /// Moves whatever is at `from`, if there is anything.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        // As in `remove`, an error means that nothing is there.
        let Ok(file) = fs::symlink_metadata(from) else { return Ok(()) };
        self.remove(to)?;
        fs::rename(from, to)?;
        self.note_moves(&[(from, to, file)]);
        Ok(())
    }

    pub fn exchange(&mut self, first: &Path, second: &Path) -> io::Result<()> {
        let [Ok(one), Ok(other)] = [first, second].map(fs::symlink_metadata) else { return Ok(()) };
        renameat_with(CWD, first, CWD, second, RenameFlags::EXCHANGE)?;
        self.note_moves(&[(first, second, one), (second, first, other)]);
        Ok(())
    }

    fn note_moves(&mut self, moves: &[(&Path, &Path, Metadata)]) {
        let follow = |path: &mut PathBuf| {
            let moved = moves.iter().find_map(|(from, to, _)| Some(to.iter().chain(path.strip_prefix(from).ok()?)));
            if let Some(moved) = moved.map(Iterator::collect) {
                *path = moved;
            }
        };
        if moves.iter().any(|(.., file)| file.is_dir()) {
            for path in self.paths.values_mut().flatten() {
                follow(path);
            }
            return;
        }
        for id in moves.iter().filter_map(|(.., file)| self.ids.get(&HostInode::of(file))) {
            for path in self.paths.get_mut(id).into_iter().flatten() {
                follow(path);
            }
        }
    }

    /// Gives a file a name back: as a link if it has another, or else from its copy.
    pub fn restore_file(&mut self, id: FileId, path: &Path, copy: Option<&DeletedFile>) -> io::Result<()> {
        self.remove(path)?;
        if let Some(other) = self.path_of(id) {
            fs::hard_link(other, path)?;
            self.paths.entry(id).or_default().push(path.to_owned());
            return Ok(());
        }
        let Some(DeletedFile { attributes, length, content, link_target, .. }) = copy else { return Ok(()) };
        match (link_target, FileType::from_raw_mode(attributes.mode)) {
            (Some(target), _) => symlink(target, path)?,
            (None, FileType::RegularFile) => {
                let file = File::create_new(path)?;
                file.set_len(*length)?;
                content.write_to(&file)?;
            }
            (None, kind) => mknodat(CWD, path, kind, Mode::empty(), 0)?,
        }
        self.note_restored(id, path, attributes)
    }

    pub fn restore_directory(&mut self, id: FileId, path: &Path, attributes: &Attributes) -> io::Result<()> {
        self.remove(path)?;
        fs::create_dir(path)?;
        self.note_restored(id, path, attributes)
    }

    fn note_restored(&mut self, id: FileId, path: &Path, attributes: &Attributes) -> io::Result<()> {
        // Only root's programs can have had another owner.
        let _ = lchown(path, Some(attributes.owner.0), Some(attributes.owner.1));
        for (name, value) in &attributes.extended {
            lsetxattr(path, &name[..], value, XattrFlags::empty())?;
        }
        let file = fs::symlink_metadata(path)?;
        if !file.is_symlink() {
            self.modes.insert(id, attributes.mode);
        }
        self.ids.insert(HostInode::of(&file), id);
        self.paths.insert(id, vec![path.to_owned()]);
        self.restored.push(id);
        Ok(())
    }

    /// Gives files their modes back. Returns the inodes of those that were created again.
    pub fn finish(self) -> io::Result<Vec<HostInode>> {
        // A later undo step may have removed a restored file again.
        let restored = self.restored.iter().filter_map(|id| fs::symlink_metadata(self.path_of(*id)?).ok());
        let restored = restored.map(|file| HostInode::of(&file)).collect();
        let mut modes: Vec<_> = self.modes.iter().filter_map(|(id, mode)| Some((self.path_of(*id)?, *mode))).collect();
        // A directory may lose the permission to reach what is below it.
        modes.sort_unstable();
        for (path, mode) in modes.into_iter().rev() {
            set_mode(path, mode)?;
        }
        for (file, mode) in &self.other_modes {
            file.set_permissions(Permissions::from_mode(*mode))?;
        }
        Ok(restored)
    }
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))
}
