//! Translates between the paths of a node and those of the host, as the kernel would with bind mounts.
//!
//! A symlink or `..` can lead into or out of a mount, so paths are walked component by component, by the rules of
//! path_resolution(7). Where the walk cannot go on, the rest of the path is left to the kernel, which then fails alike.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use splitbrain_container::{PROJECT_FOLDER, RawPath};

use crate::ids::Tid;

/// How many symlinks Linux follows in one path.
pub const MAX_SYMLINKS: usize = 40;

/// Whether a symlink at the end of a path is followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastLink {
    Follow,
    /// Only if the path ends with a slash.
    Keep,
    /// Never, because the syscall creates, removes or renames the directory entry.
    Entry,
}

/// Replacements for the beginnings of paths. The longest match applies.
type Prefixes = BTreeMap<OsString, PathBuf>;

/// The mounts of a node.
pub struct PathMap {
    to_host: Prefixes,
    to_node: Prefixes,
}

/// Where a path leads.
#[derive(Clone, Debug)]
pub struct ResolvedPath {
    /// The node's path without symlinks, as far as it exists.
    pub in_node: PathBuf,
    pub on_host: PathBuf,
    /// Whether the kernel would get elsewhere with the path as it was given.
    pub is_redirected: bool,
    /// The symlinks on the way, as paths of the host.
    pub links: Vec<PathBuf>,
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

    /// Walks a path from the node's directory `start`, for a thread.
    pub fn resolve(&self, tid: Tid, start: PathBuf, given: &[u8], last_link: LastLink) -> ResolvedPath {
        let mut path =
            ResolvedPath { on_host: self.on_host(&start), in_node: start, is_redirected: false, links: Vec::new() };
        let mut rest = Vec::new();
        path.continue_with(given, &mut rest);
        // What the end of the path demands of the file: `/` a directory, and `/.` one that exists.
        let mut suffix = "";
        while let Some(name) = rest.pop() {
            match name.as_bytes() {
                b"" if suffix.is_empty() => suffix = "/",
                b"" => {}
                b"." => suffix = "/.",
                b".." if !path.has_parent_entry() => {
                    suffix = "/..";
                    break;
                }
                b".." => {
                    suffix = "/.";
                    path.pop();
                    path.jump_to(&self.on_host(&path.in_node));
                }
                _ => {
                    suffix = "";
                    if !self.enter(tid, &mut path, &name, &mut rest, last_link) {
                        break;
                    }
                }
            }
        }
        let text = path.on_host.as_mut_os_string();
        text.push(suffix);
        text.extend(rest.iter().rev().flat_map(|name| [OsStr::new("/"), name]));
        path.is_redirected &= text.as_bytes() != given;
        path
    }

    /// Follows a link such as `/proc/self/fd/3` if the path continues in that directory. Any other link in `/proc` is
    /// left to the kernel, because it leads to an open file whatever its text says.
    fn leave_proc(&self, tid: Tid, path: &mut ResolvedPath, rest: &mut Vec<OsString>) -> bool {
        let mut link = PathBuf::from("/proc");
        for (remaining, name) in rest.iter().enumerate().skip(1).rev() {
            link.push(if name == "self" || name == "thread-self" { tid.to_string().into() } else { name.clone() });
            let Ok(target) = fs::read_link(&link) else { continue };
            let is_directory = target.is_absolute() && target.is_dir();
            if is_directory {
                (path.in_node, path.on_host) = (self.in_node(&target), target);
                rest.truncate(remaining);
            }
            return is_directory;
        }
        false
    }

    /// Goes to an entry of the current directory. Returns `false` if it cannot be looked up.
    fn enter(
        &self,
        tid: Tid,
        path: &mut ResolvedPath,
        name: &OsStr,
        rest: &mut Vec<OsString>,
        last_link: LastLink,
    ) -> bool {
        path.in_node.push(name);
        path.on_host.push(name);
        if let Some(source) = self.to_host.get(path.in_node.as_os_str()) {
            path.jump_to(source);
            return true;
        }
        if path.in_node.as_os_str() == "/proc" {
            return self.leave_proc(tid, path, rest);
        }
        let is_kept = match last_link {
            LastLink::Follow => false,
            LastLink::Keep => rest.is_empty(),
            LastLink::Entry => rest.iter().all(|name| name.is_empty()),
        };
        if is_kept {
            return true;
        }
        match fs::read_link(&path.on_host) {
            Ok(_) if path.links.len() == MAX_SYMLINKS => {
                // The kernel fails on this path with `ELOOP` too, after the errors that take precedence.
                path.jump_to("/proc/self/root".repeat(MAX_SYMLINKS).as_ref());
                false
            }
            Ok(target) => {
                path.links.push(path.on_host.clone());
                path.pop();
                path.continue_with(target.as_os_str().as_bytes(), rest);
                true
            }
            // This error means that the file exists, and is no symlink.
            Err(error) => error.kind() == ErrorKind::InvalidInput,
        }
    }
}

impl ResolvedPath {
    /// Puts the components of `text` on the stack `rest`.
    fn continue_with(&mut self, text: &[u8], rest: &mut Vec<OsString>) {
        if text.starts_with(b"/") {
            (self.in_node, self.on_host) = ("/".into(), "/".into());
        }
        rest.extend(text.rsplit(|byte| *byte == b'/').map(|name| OsStr::from_bytes(name).to_owned()));
    }

    /// Returns whether `..` can be looked up here. That also works in a working directory that has been removed.
    fn has_parent_entry(&self) -> bool {
        self.on_host.join(".").exists() || self.host_bytes().ends_with(b" (deleted)")
    }

    fn pop(&mut self) {
        self.in_node.pop();
        self.on_host.pop();
    }

    fn jump_to(&mut self, on_host: &Path) {
        self.is_redirected |= self.on_host != on_host;
        on_host.clone_into(&mut self.on_host);
    }

    pub fn host_bytes(&self) -> &[u8] {
        self.on_host.as_os_str().as_bytes()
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
