//! Walks a path of a node component by component, by the rules of path_resolution(7).
//!
//! A symlink or `..` can lead into or out of a mount or a virtual directory, so one walk handles all of them. If it
//! cannot continue among the host's files, the rest of the path is left to the kernel, which then fails alike.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use splitbrain_container::original_of_target;

use crate::machine::virtual_files::{Content, VirtualEntry, has_virtual_files, is_all_virtual};
use crate::namespaces::path_map::PathMap;
pub use crate::namespaces::resolved_path::ResolvedPath;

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

/// What covers the host's files.
pub trait Overlay {
    fn mounts(&self) -> &PathMap;

    /// Looks up a path without symlinks. Returns `None` for a file of the host. A directory has its entries only if
    /// `is_listed`.
    fn entry(&mut self, path: &Path, is_listed: bool) -> Result<Option<VirtualEntry>, Errno>;

    /// Returns the path of the virtual directory that is open at a link such as `/proc/PID/fd/3`.
    fn open_directory(&self, link: &Path) -> Option<String>;
}

/// The directory in which a relative path begins. It is not virtual.
#[derive(Default)]
pub struct StartDirectory {
    pub in_node: PathBuf,
    /// The directory in which the kernel would begin. That may be an original which has been unfolded since.
    pub of_kernel: PathBuf,
}

/// Walks a path. Only virtual files cause errors.
pub fn walk(
    overlay: &mut dyn Overlay,
    start: &StartDirectory,
    given: &[u8],
    last_link: LastLink,
) -> Result<ResolvedPath, Errno> {
    let on_host = overlay.mounts().on_host(&start.in_node);
    let is_redirected = on_host != start.of_kernel;
    let path = ResolvedPath { in_node: start.in_node.clone(), on_host, is_redirected, ..ResolvedPath::default() };
    let mut walk = PathWalk { overlay, last_link, path, rest: Vec::new(), link_count: 0, is_left_to_kernel: false };
    walk.continue_with(given);
    let mut path = walk.finish()?;
    path.is_redirected &= path.host_bytes() != start.of_kernel.join(OsStr::from_bytes(given)).as_os_str().as_bytes();
    Ok(path)
}

struct PathWalk<'a> {
    overlay: &'a mut dyn Overlay,
    last_link: LastLink,
    /// The part that has been walked.
    path: ResolvedPath,
    /// A stack of the remaining components.
    rest: Vec<OsString>,
    link_count: usize,
    is_left_to_kernel: bool,
}

impl PathWalk<'_> {
    fn finish(mut self) -> Result<ResolvedPath, Errno> {
        // What the end of the path demands of the file: `/` a directory, and `/.` one that exists.
        let mut suffix = "";
        while !self.is_left_to_kernel
            && let Some(name) = self.rest.pop()
        {
            if !matches!(self.path.content, None | Some(Content::Directory(_) | Content::Link(_))) {
                return Err(Errno::NOTDIR);
            }
            match name.as_bytes() {
                b"" if suffix.is_empty() => suffix = "/",
                b"" => {}
                b"." => suffix = "/.",
                b".." if !self.has_parent_entry() => {
                    suffix = "/..";
                    break;
                }
                b".." => {
                    suffix = "/.";
                    self.enter_parent()?;
                }
                _ => {
                    suffix = "";
                    self.enter(&name)?;
                }
            }
        }
        self.path.on_host.as_mut_os_string().push(suffix);
        self.path.on_host = self.with_rest(&self.path.on_host);
        Ok(self.path)
    }

    /// Goes to an entry of the current directory.
    fn enter(&mut self, name: &OsStr) -> Result<(), Errno> {
        self.path.in_node.push(name);
        self.path.on_host.push(name);
        let Some(entry) = self.virtual_entry()? else { return self.enter_host_file() };
        if self.path.content.is_none() && !self.is_linked_to_own_process() {
            self.path.is_translated = true;
        }
        match entry {
            VirtualEntry::Virtual(Content::Link(target)) if self.follows_link() => self.follow_virtual_link(&target),
            VirtualEntry::Virtual(content) => {
                self.path.content = Some(content);
                Ok(())
            }
            VirtualEntry::Host(real) => self.enter_kernel_file(real.into()),
        }
    }

    fn enter_parent(&mut self) -> Result<(), Errno> {
        self.pop();
        self.jump_to(self.overlay.mounts().on_host(&self.path.in_node));
        if self.path.content.take().is_some() {
            match self.virtual_entry()? {
                Some(VirtualEntry::Virtual(directory)) => self.path.content = Some(directory),
                _ => self.path.after_virtual = Some(self.with_rest(&self.path.in_node)),
            }
        }
        Ok(())
    }

    fn enter_host_file(&mut self) -> Result<(), Errno> {
        if let Some(source) = self.overlay.mounts().source_at(&self.path.in_node) {
            self.jump_to(source.to_owned());
            return Ok(());
        }
        let mounts = self.overlay.mounts();
        if mounts.hides(&self.path.in_node) {
            self.jump_to(mounts.own_path(&self.path.in_node).expect("only a tree hides entries"));
            self.is_left_to_kernel = true;
            return Ok(());
        }
        // Virtual files exist even in a `chroot` that lacks their directory.
        let stops_here = !self.follows_link() || has_virtual_files(&self.path.in_node);
        if stops_here && !mounts.has_marked_links() {
            return Ok(());
        }
        let entry = self.path.on_host.clone();
        match self.read_link() {
            _ if stops_here => {}
            Ok(_) if self.link_count == MAX_SYMLINKS && !self.path.is_translated => {
                // The kernel fails on this path with `ELOOP` too, after the errors that take precedence.
                self.jump_to("/proc/self/root".repeat(MAX_SYMLINKS).into());
                self.path.after_virtual = None;
                self.is_left_to_kernel = true;
            }
            Ok(target) => {
                let target = self.overlay.mounts().target_in_folded_copy(&self.path, &target).unwrap_or(target);
                self.path.links.push(entry.clone());
                // A relative target begins in the node's directory, and not in that of an original.
                self.path.on_host = entry;
                self.follow_link(target.as_os_str().as_bytes())?;
            }
            // The file exists, and is no symlink.
            Err(error) if error.kind() == ErrorKind::InvalidInput => {}
            Err(_) => self.is_left_to_kernel = true,
        }
        Ok(())
    }

    /// Reads the symlink at the current position. If that stands for a file of the host, goes there, and reads that.
    fn read_link(&mut self) -> io::Result<PathBuf> {
        let target = fs::read_link(&self.path.on_host)?;
        match original_of_target(&target) {
            Some(original) if self.overlay.mounts().has_marked_links() => {
                self.jump_to(original);
                fs::read_link(&self.path.on_host)
            }
            _ => Ok(target),
        }
    }

    /// Follows a link such as `/proc/PID/fd/3` only into a directory. Otherwise it is left to the kernel, because it
    /// leads to an open file whatever its text says.
    fn enter_kernel_file(&mut self, real: PathBuf) -> Result<(), Errno> {
        if self.follows_link()
            && let Some(directory) = self.overlay.open_directory(&real)
        {
            return self.follow_virtual_link(&directory);
        }
        self.path.content = None;
        self.path.after_virtual = Some(self.with_rest(&real));
        if !self.rest.is_empty()
            && let Some(directory) = host_path_behind(&real).filter(|target| target.is_dir())
        {
            self.path.in_node = self.overlay.mounts().in_node(&directory);
            self.path.on_host = directory;
            self.jump_to(self.overlay.mounts().on_host(&self.path.in_node));
            return self.count_link();
        }
        self.path.on_host = real;
        self.path.is_of_kernel = true;
        self.is_left_to_kernel = true;
        Ok(())
    }

    fn follow_virtual_link(&mut self, target: &str) -> Result<(), Errno> {
        self.follow_link(target.as_bytes())?;
        self.path.after_virtual = Some(self.with_rest(&self.path.in_node));
        Ok(())
    }

    fn follow_link(&mut self, target: &[u8]) -> Result<(), Errno> {
        self.pop();
        self.continue_with(target);
        self.count_link()
    }

    fn count_link(&mut self) -> Result<(), Errno> {
        self.link_count += 1;
        if self.link_count > MAX_SYMLINKS { Err(Errno::LOOP) } else { Ok(()) }
    }

    /// Puts the components of `text` before the remaining ones.
    fn continue_with(&mut self, text: &[u8]) {
        if text.starts_with(b"/") {
            self.path.in_node = "/".into();
            self.path.on_host = "/".into();
            self.jump_to(self.overlay.mounts().on_host(&self.path.in_node));
            self.path.content = None;
        }
        self.rest.extend(text.rsplit(|byte| *byte == b'/').map(|name| OsStr::from_bytes(name).to_owned()));
    }

    fn virtual_entry(&mut self) -> Result<Option<VirtualEntry>, Errno> {
        // Listing a directory that is merely on the way would cost time for each of its entries.
        let is_last = self.rest.iter().all(|name| name.is_empty() || name == ".");
        self.overlay.entry(&self.path.in_node, is_last)
    }

    /// Returns whether a symlink at the current position is followed.
    fn follows_link(&self) -> bool {
        match self.last_link {
            LastLink::Follow => true,
            LastLink::Keep => !self.rest.is_empty(),
            LastLink::Entry => self.rest.iter().any(|name| !name.is_empty()),
        }
    }

    /// Returns whether a symlink of the host has led to a path such as `/dev/stdout` or `/proc/self/exe`. The kernel
    /// resolves that alike, and a translation would cost a stop and change the name of an executed program.
    fn is_linked_to_own_process(&self) -> bool {
        let is_own = self.path.in_node.starts_with("/dev") || self.rest.last().is_some_and(|next| next == "self");
        let may_have_virtual_id = self.rest.iter().any(|name| name == "task" || name == "..");
        !self.path.links.is_empty() && is_own && !may_have_virtual_id
    }

    /// Returns whether `..` can be looked up here. That also works in a working directory that has been removed.
    fn has_parent_entry(&self) -> bool {
        let path = &self.path;
        path.content.is_some() || path.on_host.join(".").exists() || path.host_bytes().ends_with(b" (deleted)")
    }

    /// Appends the remaining components to a path.
    fn with_rest(&self, start: &Path) -> PathBuf {
        let mut text = start.as_os_str().to_owned();
        text.extend(self.rest.iter().rev().flat_map(|name| [OsStr::new("/"), name]));
        text.into()
    }

    fn pop(&mut self) {
        self.path.in_node.pop();
        self.path.on_host.pop();
    }

    fn jump_to(&mut self, on_host: PathBuf) {
        self.path.is_redirected |= self.path.on_host != on_host;
        self.path.on_host = on_host;
    }
}

/// Returns the target of a link such as `/proc/PID/cwd`, if a walk can continue there. It cannot in the host's `/proc`
/// and `/sys`, parts of which a node without a network can enter.
pub fn host_path_behind(link: &Path) -> Option<PathBuf> {
    fs::read_link(link).ok().filter(|target| target.is_absolute() && !is_all_virtual(target))
}
