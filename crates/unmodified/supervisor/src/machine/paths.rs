//! The path arguments of syscalls. Tells a handler whether one leads to a virtual file or to a file of the host, and
//! by which paths the supervisor and the kernel reach the latter.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, NULL};
use crate::action::errno_of;
use crate::arch;
use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::host_entries::unfolding::copy_on_write;
pub use crate::machine::path_walk::LastLink;
use crate::machine::path_walk::ResolvedPath;
use crate::machine::virtual_files::VirtualFile;
use crate::namespaces::state::PathArgument;
use crate::registers::Registers;
use crate::state::Supervisor;

/// Most paths are shorter, and reading `PATH_MAX` bytes is slower.
const SHORT_PATH_BYTES: usize = 256;

/// The positions of a path and of its directory fd among the arguments of a syscall.
#[derive(Clone, Copy, Debug)]
pub struct PathArg {
    pub dirfd: Option<usize>,
    pub path: usize,
}

/// Where a path leads.
pub enum PathTarget {
    Virtual(VirtualFile),
    Host(HostPath),
}

/// A path for the kernel.
pub struct HostPath {
    /// The path that the program has passed. It is empty if the syscall concerns the fd itself.
    pub given: Vec<u8>,
    /// The path by which the supervisor reaches the file.
    pub for_supervisor: PathBuf,
    /// Whether the kernel must get `for_supervisor`, because the program's path has virtual parts.
    pub is_translated: bool,
    pub last_link: LastLink,
    /// The result of the walk, if the path has needed one.
    resolved: Option<Box<ResolvedPath>>,
}

impl LastLink {
    pub fn of_at_flags(flags: u64) -> Self {
        if flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0 { Self::Follow } else { Self::Keep }
    }
}

impl PathArg {
    pub const FIRST: Self = Self { dirfd: None, path: 0 };
    pub const FIRST_AT: Self = Self { dirfd: Some(0), path: 1 };

    fn dirfd_in(self, syscall: &Registers) -> Fd {
        self.dirfd.map_or(Fd::CWD, |index| syscall.decode_at(index))
    }
}

impl HostPath {
    pub fn of_fd(tid: Tid, fd: Fd) -> Self {
        let for_supervisor = fd_link(tid, fd).into();
        Self { given: Vec::new(), for_supervisor, is_translated: false, last_link: LastLink::Follow, resolved: None }
    }

    /// Returns whether the path ends at an entry of the kernel's `/proc`, as `/dev/stdout` does.
    pub fn is_of_kernel(&self) -> bool {
        self.resolved.as_ref().is_some_and(|resolved| resolved.is_of_kernel)
    }

    pub fn metadata(&self) -> io::Result<Metadata> {
        match self.last_link {
            LastLink::Follow => fs::metadata(&self.for_supervisor),
            LastLink::Keep | LastLink::Entry => fs::symlink_metadata(&self.for_supervisor),
        }
    }

    pub fn parent_metadata(&self) -> Option<Metadata> {
        fs::metadata(self.for_supervisor.parent()?).ok()
    }

    /// Returns the last component of the file's path.
    pub fn file_name(&self) -> String {
        // The inode number of a file in `/proc` follows from this name at each lookup, so a link must not change it.
        let linked = self.resolved.as_deref().filter(|path| path.is_of_kernel && !path.links.is_empty());
        let text = linked.map_or(&self.given[..], ResolvedPath::host_bytes);
        let given = Path::new(OsStr::from_bytes(text)).file_name().map(OsString::from);
        let real = || Some(fs::canonicalize(&self.for_supervisor).ok()?.file_name()?.to_owned());
        given.or_else(real).unwrap_or_default().to_string_lossy().into_owned()
    }
}

impl Supervisor {
    /// Resolves a path argument. A null or empty one stands for the directory fd.
    ///
    /// With emulated namespaces, the argument is noted, and is redirected after the handler has returned.
    pub fn locate(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        let (dirfd, given) = self.read_path(tid, syscall, arg)?;
        self.host_entries.note_lookup(&given, syscall.number(), last_link);
        let mut target = self.locate_path(tid, dirfd, given, last_link)?;
        if let PathTarget::Host(path) = &mut target {
            self.prepare_argument(tid, syscall, arg, path);
        }
        Ok(target)
    }

    /// Like [`Self::locate`], for a file whose content or attributes the syscall changes.
    pub fn locate_for_writing(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        let (dirfd, given) = self.read_path(tid, syscall, arg)?;
        self.host_entries.note_lookup(&given, syscall.number(), last_link);
        let mut target = self.locate_path(tid, dirfd, given, last_link)?;
        if let PathTarget::Host(path) = &mut target {
            if copy_if_shared(self, path).map_err(errno_of)? {
                return self.locate(tid, syscall, arg, last_link);
            }
            self.prepare_argument(tid, syscall, arg, path);
        }
        Ok(target)
    }

    /// Hides the links to the host's entries from a syscall, and notes its argument for redirection.
    fn prepare_argument(&mut self, tid: Tid, syscall: &Registers, arg: PathArg, path: &mut HostPath) {
        let dirfd = arg.dirfd_in(syscall);
        if path.last_link == LastLink::Keep {
            look_through_host_link(self, tid, dirfd, syscall.number(), path);
        }
        if path.given == b".."
            && let Some(parent) = self.host_entries.parent_of_link_to(fd_link(tid, dirfd).as_ref())
        {
            // `find` and `rm -r` leave a deep tree through `..`, and check that they are back where they came from.
            translate(self, tid, path, self.path_in_node(parent));
        }
        if self.has_emulated_mounts(tid)
            && let Some(namespaces) = &mut self.namespaces
            && let Some(mut resolved) = path.resolved.as_deref().cloned()
        {
            namespaces.followed_links = std::mem::take(&mut resolved.links);
            namespaces.path_arguments.push(PathArgument { index: arg.path, given: path.given.clone(), resolved });
        }
    }

    /// Returns the directory fd and the text of a path argument.
    fn read_path(&self, tid: Tid, syscall: &Registers, arg: PathArg) -> Result<(Fd, Vec<u8>), Errno> {
        let memory = self.memory(tid);
        let given = match syscall.decode_at::<Address>(arg.path) {
            NULL if arg.dirfd.is_some() => Vec::new(),
            address => match memory.read_string(address, SHORT_PATH_BYTES)? {
                short if short.len() < SHORT_PATH_BYTES => short,
                _ => memory.read_string(address, libc::PATH_MAX as usize)?,
            },
        };
        Ok((arg.dirfd_in(syscall), given))
    }

    pub fn locate_path(
        &mut self,
        tid: Tid,
        dirfd: Fd,
        given: Vec<u8>,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        if given.is_empty() {
            return Ok(PathTarget::Host(HostPath::of_fd(tid, dirfd)));
        }
        let resolved = self.resolve_path(tid, dirfd, &given, last_link)?;
        let for_supervisor = match resolved {
            Some(ResolvedPath { content: Some(content), in_node, .. }) => {
                return Ok(PathTarget::Virtual(VirtualFile { path: in_node.to_string_lossy().into_owned(), content }));
            }
            Some(ref path) if path.is_redirected && self.has_emulated_mounts(tid) => path.on_host.clone(),
            Some(ResolvedPath { after_virtual: Some(ref path), .. }) => path.clone(),
            _ => anchored(self, tid, dirfd, &given),
        };
        let is_translated = resolved.as_ref().is_some_and(|path| path.is_translated);
        let resolved = resolved.map(Box::new);
        Ok(PathTarget::Host(HostPath { given, for_supervisor, is_translated, last_link, resolved }))
    }

    /// Returns the registers with which the kernel reaches a path.
    pub fn with_host_path(
        &self,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        path: &HostPath,
    ) -> Result<Registers, Errno> {
        let bytes = path.for_supervisor.as_os_str().as_bytes();
        match path.is_translated {
            true if bytes.len() >= libc::PATH_MAX as usize => Err(Errno::NAMETOOLONG),
            true => Ok(syscall.with_arg(arg.path, self.scratch_string(tid, bytes))),
            false => Ok(*syscall),
        }
    }

    /// Like [`Self::with_host_path`], for the two paths of a `link` or a `rename`.
    pub fn with_host_paths(
        &self,
        tid: Tid,
        syscall: &Registers,
        paths: [(PathArg, &HostPath); 2],
    ) -> Result<Registers, Errno> {
        let mut rewritten = *syscall;
        let mut strings = Vec::new();
        for (arg, path) in paths.into_iter().filter(|(_, path)| path.is_translated) {
            rewritten = rewritten.with_arg(arg.path, self.scratch(tid) + strings.len() as u64);
            strings.extend(path.for_supervisor.as_os_str().as_bytes());
            strings.push(0);
        }
        if strings.len() > libc::PATH_MAX as usize {
            return Err(Errno::NAMETOOLONG);
        }
        if !strings.is_empty() {
            self.write_scratch(tid, &strings);
        }
        Ok(rewritten)
    }
}

/// Prefixes a path with the directory in which it starts for a thread.
fn anchored(supervisor: &Supervisor, tid: Tid, dirfd: Fd, given: &[u8]) -> PathBuf {
    let prefix = match given.starts_with(b"/") {
        true if supervisor.tasks.process_of(tid).has_own_view => format!("/proc/{tid}/root"),
        true => String::new(),
        false => fd_link(tid, dirfd) + "/",
    };
    OsString::from_vec([prefix.as_bytes(), given].concat()).into()
}

/// Gives the node its own copy of a file that it reaches through an unfolded tree. Returns whether it has made one.
fn copy_if_shared(supervisor: &mut Supervisor, path: &HostPath) -> io::Result<bool> {
    for link in path.resolved.iter().flat_map(|resolved| &resolved.links) {
        if copy_on_write(supervisor, link, LastLink::Keep)? {
            return Ok(true);
        }
    }
    // The walk may have kept the last link, or may have left the path to the kernel.
    copy_on_write(supervisor, &path.for_supervisor, path.last_link)
}

/// Lets a lookup that does not follow links reach the host's entry, if it ends at the link that stands for that.
fn look_through_host_link(supervisor: &mut Supervisor, tid: Tid, dirfd: Fd, syscall: i64, path: &mut HostPath) {
    // A second name for the link serves as one for the original, which is on another mount.
    if path.given.is_empty() || [arch::SYS_link, libc::SYS_linkat].contains(&syscall) {
        return;
    }
    let name_length = path.given.iter().rposition(|byte| *byte != b'/').map_or(0, |last| last + 1);
    let name = &path.given[..name_length];
    let has_slash = name_length < path.given.len();
    let link = match has_slash.then(|| supervisor.locate_path(tid, dirfd, name.to_vec(), LastLink::Keep)) {
        None => path.for_supervisor.clone(),
        Some(Ok(PathTarget::Host(link))) => link.for_supervisor,
        Some(_) => return,
    };
    let Some(entry) = supervisor.host_entry_at(&link) else { return };
    if ![arch::SYS_readlink, libc::SYS_readlinkat].contains(&syscall) {
        supervisor.host_entries.note_inspection(name, &link, &entry);
    }
    // With a slash at the end, the kernel follows the link itself.
    if !has_slash {
        translate(supervisor, tid, path, entry.in_node);
    }
}

/// Lets a path lead to an absolute path of the node.
fn translate(supervisor: &mut Supervisor, tid: Tid, path: &mut HostPath, in_node: PathBuf) {
    path.resolved = supervisor.resolve_mounts(tid, in_node.as_os_str().as_bytes(), LastLink::Keep).map(Box::new);
    path.for_supervisor = path.resolved.as_ref().map_or(in_node, |resolved| resolved.on_host.clone());
    path.is_translated = true;
}
