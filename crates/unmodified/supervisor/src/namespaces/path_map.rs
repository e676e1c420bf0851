//! Translates between the paths of a node and those of the host, as the kernel would with bind mounts.
//!
//! It replaces prefixes, and looks through marked links. `machine/path_walk.rs` deals with other symlinks and `..`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use splitbrain_container::{RawPath, TreeKind, original_of_link, target_in_copy};

use crate::namespaces::node_paths::NodePaths;
use crate::namespaces::resolved_path::ResolvedPath;

/// The map of a node whose paths are those of the kernel.
pub static NO_MOUNTS: PathMap = PathMap {
    mounts: BTreeMap::new(),
    to_node: NodePaths::new(),
    project: None,
    has_marked_links: false,
    has_unfolded_tree: false,
};

/// The mounts of a node. Of several that contain a path, the innermost applies.
#[derive(Default)]
pub struct PathMap {
    mounts: BTreeMap<OsString, PathMount>,
    to_node: NodePaths,
    /// The original of `{copy}`.
    pub project: Option<PathBuf>,
    has_marked_links: bool,
    has_unfolded_tree: bool,
}

/// What a node finds at a mount point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathMount {
    /// The directory that appears there.
    pub source: PathBuf,
    pub role: MountRole,
}

/// Who else sees the changes in a mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MountRole {
    /// The source belongs to the node or to the run.
    Private,
    /// Likewise, and files can move between it and the own trees.
    Stored,
    /// The source is the host's, and the node may change it.
    Shared,
    /// An own tree. The source is the host's until it is unfolded, and from then on the storage.
    Tree { storage: PathBuf, kind: TreeKind },
}

/// Files can be renamed and linked only within one of these.
#[derive(PartialEq, Eq)]
enum FileSystem<'a> {
    ReadOnly,
    Shared,
    Storage,
    MountedAt(&'a Path),
}

impl PathMount {
    /// Returns a mount that needs no translation.
    pub fn in_place(point: &Path, role: MountRole) -> Self {
        Self { source: point.to_owned(), role }
    }

    fn is_temporary(&self) -> bool {
        matches!(self.role, MountRole::Tree { kind: TreeKind::Tmp | TreeKind::Memory, .. })
    }

    /// Returns the directory that takes the node's changes.
    fn own_directory(&self) -> &Path {
        if let MountRole::Tree { storage, .. } = &self.role { storage } else { &self.source }
    }
}

impl PathMap {
    /// Returns the map with these private directories, each after its mount point.
    pub fn new(table: &[(RawPath, RawPath)]) -> Self {
        let mut map = Self::default();
        for (point, source) in table {
            map.add(point, PathMount { source: source.to_path_buf(), role: MountRole::Private });
        }
        map
    }

    /// Returns the map of a process whose root is this directory of the host.
    pub fn of_chroot(root: PathBuf) -> Self {
        Self::new(&[("/".into(), root.into())])
    }

    pub fn add(&mut self, point: &Path, mount: PathMount) {
        self.has_marked_links |= matches!(mount.role, MountRole::Tree { .. });
        self.has_unfolded_tree |= matches!(&mount.role, MountRole::Tree { storage, .. } if *storage == mount.source);
        let directory = mount.own_directory().as_os_str().to_owned();
        if directory != point.as_os_str() {
            self.to_node.insert(directory, point.to_owned());
        }
        self.mounts.insert(point.as_os_str().to_owned(), mount);
    }

    /// Gives a directory a second path. The first still counts until a process enters it by the second.
    pub fn add_alias(&mut self, alias: &Path, directory: &Path) {
        let mut inner = vec![(alias.to_owned(), PathMount::in_place(directory, MountRole::Shared))];
        for (point, mount) in &self.mounts {
            if let Ok(below) = Path::new(point).strip_prefix(directory) {
                inner.push((appended(alias, below), mount.clone()));
            }
        }
        self.mounts.extend(inner.into_iter().map(|(point, mount)| (point.into_os_string(), mount)));
    }

    /// Returns whether marked links stand for their originals.
    pub fn has_marked_links(&self) -> bool {
        self.has_marked_links
    }

    pub fn has_unfolded_tree(&self) -> bool {
        self.has_unfolded_tree
    }

    /// Returns the mount at or above a path of the node, after its mount point.
    pub fn mount_of<'a>(&self, path: &'a Path) -> Option<(&'a Path, &PathMount)> {
        path.ancestors().find_map(|ancestor| Some((ancestor, self.mounts.get(ancestor.as_os_str())?)))
    }

    /// Returns the directory of the host that is mounted at a path of the node.
    pub fn source_at(&self, point: &Path) -> Option<&Path> {
        self.mounts.get(point.as_os_str()).map(|mount| mount.source.as_path())
    }

    /// Translates an absolute path of the node that has no symlink and no `..`.
    pub fn on_host(&self, path: &Path) -> PathBuf {
        let Some((point, mount)) = self.mount_of(path) else { return path.to_owned() };
        let mut names = below(path, point).iter();
        let mut on_host = mount.source.clone();
        let may_have_links = self.has_marked_links && mount.source == mount.own_directory();
        while may_have_links && let Some(name) = names.next() {
            on_host.push(name);
            if let Some(original) = original_of_link(&on_host) {
                on_host = original;
                break;
            }
        }
        on_host.extend(names);
        on_host
    }

    /// Returns where the file at such a path is once the node may change it. Returns `None` if it never may.
    pub fn own_path(&self, path: &Path) -> Option<PathBuf> {
        let (point, mount) = self.mount_of(path)?;
        Some(appended(mount.own_directory(), below(path, point)))
    }

    /// Returns whether the mounts leave a path of the node as it is. Marked links may still be on the way.
    pub fn is_in_place(&self, path: &Path) -> bool {
        self.mount_of(path).is_none_or(|(point, mount)| mount.source == point && !mount.is_temporary())
    }

    /// Returns whether a path is the node's `/tmp` or `/dev/shm`.
    pub fn is_temporary_directory(&self, path: &Path) -> bool {
        self.mounts.get(path.as_os_str()).is_some_and(PathMount::is_temporary)
    }

    /// Returns whether the node must not see an entry of the host in a directory that is not unfolded yet.
    pub fn hides(&self, path: &Path) -> bool {
        let Some(mount) = path.parent().and_then(|parent| self.mounts.get(parent.as_os_str())) else { return false };
        match &mount.role {
            MountRole::Tree { storage, kind } if *kind != TreeKind::User && *storage != mount.source => {
                path.symlink_metadata().is_ok_and(|file| kind.hides(path, file.file_type()))
            }
            _ => false,
        }
    }

    /// Translates a path that the kernel has reported.
    pub fn in_node(&self, path: &Path) -> PathBuf {
        // This drops a slash or a dot at the end.
        let known = path.components().as_path().ancestors().find_map(|above| Some((above, self.to_node.get(above)?)));
        known.map_or_else(|| path.to_owned(), |(above, in_node)| appended(in_node, below(path, above)))
    }

    /// Lets [`PathMap::in_node`] choose this path for a file that the node has under several.
    pub fn prefer(&mut self, path: &ResolvedPath) {
        if !path.is_of_kernel && self.in_node(&path.on_host) != path.in_node {
            self.to_node.insert(path.on_host.components().collect::<PathBuf>().into(), path.in_node.clone());
        }
    }

    /// Does the same, but only for a mount point. That spares an unfolding.
    pub fn prefer_mount(&mut self, path: &ResolvedPath) {
        if self.source_at(&path.in_node).is_some() {
            self.prefer(path);
        }
    }

    /// Notes that a directory of the node is now its own. Processes may still have its `original` open.
    pub fn note_unfolded(&mut self, path: &Path, original: Option<&PathBuf>) {
        if let Some(original) = original {
            self.to_node.insert(original.into(), path.to_owned());
        }
        let Some(PathMount { role: role @ MountRole::Tree { storage, .. }, .. }) =
            &self.mounts.get(path.as_os_str()).cloned()
        else {
            return;
        };
        self.to_node.insert(storage.into(), path.to_owned());
        self.has_unfolded_tree = true;
        // The tree may have an alias.
        for mount in self.mounts.values_mut().filter(|mount| mount.role == *role) {
            mount.source.clone_from(storage);
        }
    }

    /// Lets the open originals at or below a renamed directory follow it.
    pub fn note_renamed(&mut self, from: &Path, to: &Path, is_exchange: bool) {
        let moved = |from: &Path, to: &Path| -> Vec<_> {
            let pairs = self.to_node.below(from);
            pairs.map(|(in_node, on_host)| (on_host.clone(), appended(to, below(in_node, from)))).collect()
        };
        let mut pairs = moved(from, to);
        if is_exchange {
            pairs.extend(moved(to, from));
        }
        for (on_host, in_node) in pairs {
            self.to_node.insert(on_host, in_node);
        }
    }

    /// Returns where a symlink of the project leads from a part of `{copy}` that is not unfolded, if that differs.
    pub fn target_in_folded_copy(&self, link: &ResolvedPath, target: &Path) -> Option<PathBuf> {
        let (_, mount) = self.mount_of(&link.in_node)?;
        let is_in_copy = matches!(mount.role, MountRole::Private | MountRole::Stored);
        if !is_in_copy || link.on_host.starts_with(&mount.source) {
            return None;
        }
        target_in_copy(&link.on_host, target, self.project.as_ref()?)
    }

    /// Returns whether a file can be renamed or linked from one path of the node to another.
    pub fn is_one_file_system(&self, one: &Path, other: &Path) -> bool {
        self.file_system_of(one) == self.file_system_of(other)
    }

    fn file_system_of<'a>(&self, path: &'a Path) -> FileSystem<'a> {
        let Some((point, mount)) = self.mount_of(path) else { return FileSystem::ReadOnly };
        match mount.role {
            MountRole::Shared => FileSystem::Shared,
            MountRole::Private | MountRole::Tree { kind: TreeKind::Memory, .. } => FileSystem::MountedAt(point),
            MountRole::Stored | MountRole::Tree { .. } => FileSystem::Storage,
        }
    }

    /// Returns whether there is a mount point at or below a path. One in a shared directory of the host does not count.
    pub fn has_mount_point_in(&self, path: &Path) -> bool {
        let is_shared = |path: &Path| self.file_system_of(path) == FileSystem::Shared;
        if is_shared(path) && path.parent().is_some_and(is_shared) {
            return false;
        }
        self.mounts.keys().any(|point| Path::new(point).starts_with(path))
    }
}

fn below<'a>(path: &'a Path, ancestor: &Path) -> &'a Path {
    path.strip_prefix(ancestor).expect("it is an ancestor")
}

/// Unlike `join`, this adds no slash for an empty path.
fn appended(directory: &Path, rest: &Path) -> PathBuf {
    directory.iter().chain(rest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_project() -> PathMap {
        let mut map = PathMap::default();
        let role = MountRole::Tree { storage: "/storage/1".into(), kind: TreeKind::User };
        map.add("/work".as_ref(), PathMount::in_place("/work".as_ref(), role));
        map.add("/work/out".as_ref(), PathMount::in_place("/work/out".as_ref(), MountRole::Shared));
        map.add_alias("/run/project".as_ref(), "/work".as_ref());
        map
    }

    #[test]
    fn a_tree_and_its_alias_lead_to_the_storage_once_it_is_unfolded() {
        let mut map = with_project();
        let places =
            |map: &PathMap| ["/work/a", "/run/project/a", "/run/project/out/a"].map(|it| map.on_host(it.as_ref()));
        assert_eq!(places(&map), ["/work/a", "/work/a", "/work/out/a"].map(PathBuf::from));
        map.note_unfolded("/work".as_ref(), None);
        assert_eq!(places(&map), ["/storage/1/a", "/storage/1/a", "/work/out/a"].map(PathBuf::from));
        assert_eq!(map.in_node("/storage/1/a".as_ref()), Path::new("/work/a"));
        assert_eq!(map.own_path("/workers".as_ref()), None);
    }

    #[test]
    fn an_open_original_follows_its_renamed_directory() {
        let mut map = with_project();
        map.note_unfolded("/work/a".as_ref(), Some(&"/work/a".into()));
        map.note_renamed("/work/a".as_ref(), "/work/b".as_ref(), false);
        assert_eq!(
            ["/work/a/x", "/work/ab"].map(|it| map.in_node(it.as_ref())),
            ["/work/b/x", "/work/ab"].map(PathBuf::from)
        );
    }
}
