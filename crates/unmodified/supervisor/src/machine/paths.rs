//! The path arguments of syscalls. Tells a handler whether one leads to a virtual file or to a file of the host, and
//! by which paths the supervisor and the kernel reach the latter.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::abi::{Address, NULL};
use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
pub use crate::machine::path_walk::LastLink;
use crate::machine::path_walk::ResolvedPath;
use crate::machine::virtual_files::VirtualFile;
use crate::namespaces::state::PathArgument;
use crate::own_files::state::PathUse;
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

    /// Returns where the path leads, unless it is empty or invalid.
    pub fn resolved(&self) -> Option<&ResolvedPath> {
        self.resolved.as_deref()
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
    /// Resolves a path argument about which a syscall only asks.
    pub fn locate(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        self.locate_for(PathUse::Look, tid, syscall, arg, last_link)
    }

    /// Resolves a path argument, and makes its file ready for a use. A null or empty path stands for the directory fd.
    ///
    /// The argument is noted, and is redirected after the handler has returned.
    pub fn locate_for(
        &mut self,
        usage: PathUse,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        let (dirfd, given) = self.read_path(tid, syscall, arg)?;
        if given.is_empty() && arg.dirfd.is_some() && [PathUse::Modify, PathUse::Link].contains(&usage) {
            self.prepare_use_of_fd(tid, dirfd, usage)?;
        }
        // The kernel refuses to create a file at such a path, without following a link at its end.
        let is_refused =
            given.ends_with(b"/") && matches!(usage, PathUse::Open(flags) if flags.contains(OFlags::CREATE));
        let last_link = if is_refused { LastLink::Entry } else { last_link };
        let resolved = self.resolve_for(usage, tid, dirfd, &given, last_link)?;
        let target = self.target_of(tid, dirfd, given, last_link, resolved);
        if let PathTarget::Host(HostPath { given, resolved: Some(resolved), .. }) = &target
            && self.has_emulated_mounts(tid)
        {
            let redirection = self.redirection_mut();
            let mut resolved = ResolvedPath::clone(resolved);
            redirection.followed_links = std::mem::take(&mut resolved.links);
            redirection.path_arguments.push(PathArgument { index: arg.path, given: given.clone(), resolved });
        }
        Ok(target)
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
        let resolved = self.resolve_path(tid, dirfd, &given, last_link)?;
        Ok(self.target_of(tid, dirfd, given, last_link, resolved))
    }

    fn target_of(
        &self,
        tid: Tid,
        dirfd: Fd,
        given: Vec<u8>,
        last_link: LastLink,
        resolved: Option<ResolvedPath>,
    ) -> PathTarget {
        if given.is_empty() {
            return PathTarget::Host(HostPath::of_fd(tid, dirfd));
        }
        let for_supervisor = match resolved {
            Some(ResolvedPath { content: Some(content), in_node, .. }) => {
                return PathTarget::Virtual(VirtualFile { path: in_node.to_string_lossy().into_owned(), content });
            }
            Some(ref path) if path.is_redirected && self.has_emulated_mounts(tid) => path.on_host.clone(),
            Some(ResolvedPath { after_virtual: Some(ref path), .. }) => path.clone(),
            _ => anchored(self, tid, dirfd, &given),
        };
        let is_translated = resolved.as_ref().is_some_and(|path| path.is_translated);
        let resolved = resolved.map(Box::new);
        PathTarget::Host(HostPath { given, for_supervisor, is_translated, last_link, resolved })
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
