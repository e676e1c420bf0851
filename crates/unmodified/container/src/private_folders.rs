//! Private `/tmp`, `/run` and `/dev/shm` for a node with a network of its own. Programs keep sockets, locks and shared
//! memory there, so without private directories nodes would interfere with each other and with programs of the host.
//!
//! All three are file systems in memory, which end with the run. That of `/tmp` outlives the program, as a disk does:
//! the master keeps it for the node's next start. In `/tmp` and `/dev/shm` a node finds links to what the host has
//! there, since programs and their data may lie there; in `/run` it finds the empty directories in which servers create
//! sockets.
//!
//! A link costs one syscall, and removing it cannot harm the original, which is not true of a mount. A supervisor shows
//! the originals in place of the links. Without one, `linux/host_links.rs` protects the originals.
//!
//! Deliberately missing: privacy of what is linked. A node that writes to a file which was in `/tmp` before the run
//! changes that file, as it does everywhere else on the host.

use std::ffi::OsStr;
use std::fs::{DirBuilder, DirEntry, Metadata, Permissions};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, FileTypeExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::config::RawPath;

/// Where a node finds the directories of the host that the private ones cover.
pub(super) const MACHINE: &str = "/run/splitbrain";

/// A spelling of the root directory that tells our links from those that programs make.
const MARK: &str = "/.//./.";

/// A second name of [`MACHINE`] in real time. Only our links use it, because `realpath` resolves it.
pub(super) const MACHINE_ALIAS: &str = "/run/splitbrain/host";

/// Where a node in virtual time finds the directory of all nodes. The path is the same in each run, since programs
/// write that of their data into logs and messages.
pub const FOLDER_OF_NODES: &str = "/run/splitbrain/nodes";

/// Where a node in virtual time also finds the master's working directory, whose own path differs between checkouts.
pub const PROJECT_FOLDER: &str = "/run/splitbrain/project";

/// Where the files of the home are in the private `/tmp`, with which they outlive the program.
pub(super) const HOME_IN_TMP: &str = ".splitbrain-home";

/// The directories of which each node has its own.
pub const PRIVATE_DIRECTORIES: [&str; 3] = ["/tmp", "/dev/shm", "/run"];

/// Returns whether a node gets a link to this entry of the host's `/dev/shm`. Files are shared memory, and stay private.
/// Directories are data that a user keeps in memory for speed.
pub(super) fn is_linked_in_memory(entry: &DirEntry) -> bool {
    // An entry whose type cannot be read has disappeared, and needs no link.
    entry.file_type().is_ok_and(|kind| kind.is_dir())
}

/// Returns whether a node gets a link to this entry of the host's `/tmp`.
pub(super) fn is_linked_in_tmp(entry: &DirEntry) -> bool {
    !is_state_of_programs(entry)
}

/// Whether programs that run on one machine find each other by this entry of `/tmp`.
fn is_state_of_programs(entry: &DirEntry) -> bool {
    let name = entry.file_name();
    let name = name.to_string_lossy();
    // Locks of servers and X displays, the directory of X sockets, and statistics of Java processes by their ids.
    name.rsplit(|character: char| !character.is_alphabetic()).next() == Some("lock")
        || name.ends_with("-unix")
        || name.starts_with("hsperfdata_")
        || entry.file_type().is_ok_and(|kind| kind.is_socket() || kind.is_fifo())
}

/// Returns whether an entry of a node's private `/tmp` or `/dev/shm` is a link or a mount that leads to the entry of
/// the host with the same name. `folder` is the path of the private directory, without symbolic links.
pub fn leads_to_machine(folder: &Path, entry: &DirEntry) -> bool {
    let original = host_directory_of(folder).join(entry.file_name());
    // An entry that cannot be examined counts as the node's own.
    let identity = |file: io::Result<Metadata>| file.ok().map(|file| (file.dev(), file.ino()));
    match entry.file_type() {
        Ok(kind) if kind.is_symlink() => fs::read_link(entry.path())
            .is_ok_and(|target| target == original || target == LinkStyle::Relative.target(folder, &entry.file_name())),
        Ok(kind) if kind.is_dir() => {
            identity(original.metadata()).is_some_and(|it| Some(it) == identity(entry.metadata()))
        }
        _ => false,
    }
}

/// Returns where a node finds the directory of the host that its private `folder` covers.
#[must_use]
pub fn host_directory_of(folder: &Path) -> PathBuf {
    Path::new(MACHINE).join(folder.file_name().unwrap_or(OsStr::new("tmp")))
}

/// Returns the master's path for a path in a node's mount namespace. `nodes` is the directory of all nodes, and `project`
/// the master's working directory.
#[must_use]
pub fn path_outside_node(path: &Path, nodes: &Path, project: &Path) -> PathBuf {
    let covered = PRIVATE_DIRECTORIES.map(Path::new).map(|path| (host_directory_of(path), path));
    let renamed = [(FOLDER_OF_NODES.into(), nodes), (PROJECT_FOLDER.into(), project)];
    for (point, source) in covered.into_iter().chain(renamed) {
        if let Ok(inside) = path.strip_prefix(point) {
            return source.join(inside);
        }
    }
    path.to_owned()
}

/// How the links to the host's entries name their targets.
#[derive(Clone, Copy)]
pub(super) enum LinkStyle {
    /// For a supervised node, which never sees the links. See [`marked_target`].
    Marked,
    /// For a node in real time. Where copies of the link cannot be intercepted, at least one in a deeper directory, such
    /// as `{data}`, does not lead to the user's files.
    Relative,
}

impl LinkStyle {
    fn target(self, folder: &Path, name: &OsStr) -> PathBuf {
        let directory = host_directory_of(folder);
        match self {
            Self::Marked => marked_target(&directory.join(name)),
            Self::Relative => {
                let to_root = folder.iter().skip(1).map(|_| OsStr::new(".."));
                let alias = Path::new(MACHINE_ALIAS).iter().skip(1);
                to_root.chain(alias).chain(directory.file_name()).chain([name]).collect()
            }
        }
    }
}

/// Returns the target for a symbolic link in whose place a supervisor shows the original, which has an absolute path.
#[must_use]
pub fn marked_target(original: &Path) -> PathBuf {
    Path::new(MARK).join(original.strip_prefix("/").unwrap_or(original))
}

/// Returns the target of the symbolic link at a path, if that stands for an entry of the host in a supervised node.
#[must_use]
pub fn host_link_target(path: &Path) -> Option<PathBuf> {
    let target = fs::read_link(path).ok()?;
    let is_marked = target.as_os_str().as_bytes().starts_with(MARK.as_bytes());
    is_marked.then_some(target)
}

/// Returns the entries of a directory that contain shared directories, or `None` if all of it is shared.
pub(super) fn shared_entries<'a>(directory: &Path, shared: &'a [RawPath]) -> Option<Vec<&'a OsStr>> {
    shared.iter().filter_map(|path| path.strip_prefix(directory).ok()).map(|below| below.iter().next()).collect()
}

/// Fills the directory `private` with links to the entries of the directory `host`. A node sees `private` at `point`.
pub(super) fn link_host_entries(
    point: &Path,
    host: &Path,
    private: &Path,
    style: LinkStyle,
    is_linked: impl Fn(&DirEntry) -> bool,
) -> io::Result<()> {
    // What this user may not list stays hidden from the node.
    for entry in fs::read_dir(host).into_iter().flatten().flatten().filter(is_linked) {
        let link = private.join(entry.file_name());
        match symlink(style.target(point, &entry.file_name()), link) {
            // The node may have its own entry. And a name is listed twice if another program replaces it meanwhile.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            result => result?,
        }
    }
    Ok(())
}

/// The directories and links in the host's `/run`: each with its relative path, its status, and the target of a link.
pub(super) struct RunSkeleton(Vec<(PathBuf, Metadata, Option<PathBuf>)>);

impl RunSkeleton {
    pub fn read(run: &Path) -> Self {
        let device = fs::metadata(run).map(|run| run.dev()).ok();
        let mut found = Vec::new();
        let mut unread = vec![PathBuf::new()];
        while let Some(directory) = unread.pop() {
            // What this user may not read stays hidden.
            for entry in fs::read_dir(run.join(&directory)).into_iter().flatten().flatten() {
                let Ok(metadata) = entry.metadata() else { continue };
                let path = directory.join(entry.file_name());
                if metadata.is_dir() && Some(metadata.dev()) == device {
                    // Below another mount may be whole file systems, such as those of containers.
                    unread.push(path.clone());
                }
                let target = if metadata.is_symlink() { fs::read_link(entry.path()).ok() } else { None };
                found.push((path, metadata, target));
            }
        }
        Self(found)
    }

    pub fn create_in(&self, run: &Path, keeps_owners: bool) -> io::Result<()> {
        for (path, metadata, target) in &self.0 {
            match target {
                Some(target) => symlink(target, run.join(path))?,
                None if metadata.is_dir() => DirBuilder::new().mode(0o700).create(run.join(path))?,
                None => {}
            }
        }
        // Permissions are set last, because nothing can be created in a directory that is read-only.
        for (path, metadata, _) in self.0.iter().filter(|(_, metadata, _)| metadata.is_dir()) {
            if keeps_owners {
                // An ordinary user cannot give directories away, and owns all of them.
                let _ = chown(run.join(path), Some(metadata.uid()), Some(metadata.gid()));
            }
            fs::set_permissions(run.join(path), Permissions::from_mode(metadata.mode()))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_is_listed_twice_gets_one_link() {
        let host = tempfile::tempdir().unwrap();
        let private = tempfile::tempdir().unwrap();
        fs::write(host.path().join("replaced"), "").unwrap();
        for _ in 0..2 {
            link_host_entries(Path::new("/tmp"), host.path(), private.path(), LinkStyle::Marked, |_| true).unwrap();
        }
        let link = private.path().join("replaced");
        assert!(host_link_target(&link).is_some());
        assert!(!link.exists(), "the link leads somewhere only within a node");
    }
}
