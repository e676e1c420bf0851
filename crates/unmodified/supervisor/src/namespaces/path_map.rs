//! Translates between the paths of a node and those of the host, as the kernel would with bind mounts.
//!
//! It only replaces prefixes. `machine/path_walk.rs` deals with symlinks and `..`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use splitbrain_container::{PROJECT_FOLDER, RawPath};

/// The map of a node whose mounts are real.
pub static NO_MOUNTS: PathMap = PathMap { to_host: Prefixes::new(), to_node: Prefixes::new() };

/// Replacements for the beginnings of paths. The longest match applies.
type Prefixes = BTreeMap<OsString, PathBuf>;

/// The mounts of a node.
pub struct PathMap {
    to_host: Prefixes,
    to_node: Prefixes,
}

impl PathMap {
    pub fn new(table: &[(RawPath, RawPath)]) -> Self {
        let mut map = Self { to_host: Prefixes::new(), to_node: Prefixes::new() };
        for (point, source) in table {
            map.to_host.insert(point.as_os_str().to_owned(), source.to_path_buf());
            // The project usually has its own path too, which counts until a process enters it by the other.
            if **point != *Path::new(PROJECT_FOLDER) || map.on_host(&map.in_node(source)) != **source {
                map.to_node.insert(source.as_os_str().to_owned(), point.to_path_buf());
            }
        }
        map
    }

    /// Returns the map of a process whose root is this directory of the host.
    pub fn of_chroot(root: PathBuf) -> Self {
        Self::new(&[("/".into(), root.into())])
    }

    pub fn is_empty(&self) -> bool {
        self.to_host.is_empty()
    }

    /// Translates an absolute path of the node that has no symlink and no `..`.
    pub fn on_host(&self, path: &Path) -> PathBuf {
        replace_prefix(&self.to_host, path)
    }

    /// Translates a path that the kernel has reported.
    pub fn in_node(&self, path: &Path) -> PathBuf {
        replace_prefix(&self.to_node, path)
    }

    /// Lets [`PathMap::in_node`] choose this path for a file that the node has under several.
    pub fn prefer(&mut self, path: &Path) {
        let on_host = self.on_host(path);
        if self.in_node(&on_host) != path {
            self.to_node.insert(on_host.into(), path.to_owned());
        }
    }

    /// Returns the mount point at or above a path of the node.
    pub fn mount_point_of<'a>(&self, path: &'a Path) -> Option<&'a Path> {
        path.ancestors().find(|ancestor| self.to_host.contains_key(ancestor.as_os_str()))
    }

    /// Returns the directory of the host that is mounted at a path of the node.
    pub fn source_at(&self, point: &Path) -> Option<&Path> {
        self.to_host.get(point.as_os_str()).map(PathBuf::as_path)
    }
}

fn replace_prefix(prefixes: &Prefixes, path: &Path) -> PathBuf {
    for ancestor in path.ancestors() {
        if let Some(replacement) = prefixes.get(ancestor.as_os_str()) {
            let mut replaced = replacement.clone();
            replaced.extend(path.strip_prefix(ancestor).expect("it is an ancestor"));
            return replaced;
        }
    }
    path.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_with_two_paths_has_the_one_by_which_it_was_entered() {
        let table = [("/tmp", "/work/private"), (PROJECT_FOLDER, "/work")];
        let mut map = PathMap::new(&table.map(|(point, source)| (point.into(), source.into())));
        let shown = |map: &PathMap| ["/work/a", "/work/private", "/workers"].map(|path| map.in_node(path.as_ref()));
        assert_eq!(shown(&map), ["/work/a", "/tmp", "/workers"].map(PathBuf::from));
        map.prefer(PROJECT_FOLDER.as_ref());
        assert_eq!(shown(&map), ["/run/splitbrain/project/a", "/tmp", "/workers"].map(PathBuf::from));
    }
}
