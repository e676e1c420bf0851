//! Decides where the path of a syscall leads: to a file of the host, or to a virtual one.
//!
//! All of `/proc` and `/sys` is virtual, so a file there that has no emulation does not exist. In `/dev`
//! and `/etc` only some files are. Paths are resolved as text, so a symlink that the user has made into
//! one of these directories reaches the host's file.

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
use crate::descriptors::{FileKind, fd_link};
use crate::ids::{Fd, Tid};
use crate::machine::host_entries::unfolding::copy_on_write;
use crate::machine::process_files::process_entry;
use crate::machine::system_files::{has_virtual_files, system_entry};
use crate::machine::virtual_files::{Content, VirtualEntry, VirtualFile};
pub use crate::namespaces::path_map::LastLink;
use crate::namespaces::path_map::ResolvedPath;
use crate::namespaces::state::PathArgument;
use crate::registers::Registers;
use crate::state::Supervisor;

/// Most paths are shorter, and reading `PATH_MAX` bytes is slower.
const SHORT_PATH_BYTES: usize = 256;
const MAX_LINKS: usize = 8;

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
    /// Its way through the emulated mounts, if there are any.
    resolved: Option<ResolvedPath>,
}

impl LastLink {
    pub fn of_at_flags(flags: u64) -> Self {
        if flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0 { Self::Follow } else { Self::Keep }
    }
}

impl PathArg {
    pub const FIRST: Self = Self { dirfd: None, path: 0 };
    pub const FIRST_AT: Self = Self { dirfd: Some(0), path: 1 };
}

impl HostPath {
    pub fn of_fd(tid: Tid, fd: Fd) -> Self {
        let for_supervisor = fd_link(tid, fd).into();
        Self { given: Vec::new(), for_supervisor, is_translated: false, last_link: LastLink::Follow, resolved: None }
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
        let given = Path::new(OsStr::from_bytes(&self.given)).file_name().map(OsString::from);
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
        if let (LastLink::Keep, PathTarget::Host(path)) = (last_link, &mut target) {
            look_through_host_link(self, tid, dirfd, syscall.number(), path);
        }
        if let PathTarget::Host(path) = &mut target
            && path.given == b".."
            && let Some(parent) = self.host_entries.parent_of_link_to(fd_link(tid, dirfd).as_ref())
        {
            // `find` and `rm -r` leave a deep tree through `..`, and check that they are back where they came from.
            translate(self, tid, path, self.path_in_node(parent));
        }
        if let (Some(namespaces), PathTarget::Host(path)) = (&mut self.namespaces, &mut target)
            && let Some(mut resolved) = path.resolved.take()
        {
            namespaces.followed_links = std::mem::take(&mut resolved.links);
            namespaces.path_arguments.push(PathArgument { index: arg.path, given: path.given.clone(), resolved });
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
        // `locate` reports any error of the lookup.
        if let Ok(PathTarget::Host(entry)) = self.locate_path(tid, dirfd, given, LastLink::Entry) {
            copy_on_write(self, &entry.for_supervisor, last_link).map_err(errno_of)?;
        }
        self.locate(tid, syscall, arg, last_link)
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
        let dirfd = arg.dirfd.map_or(Fd::CWD, |index| syscall.decode_at(index));
        Ok((dirfd, given))
    }

    pub fn locate_path(
        &mut self,
        tid: Tid,
        dirfd: Fd,
        given: Vec<u8>,
        last_link: LastLink,
    ) -> Result<PathTarget, Errno> {
        let mut target = locate_virtual(self, tid, dirfd, given, last_link)?;
        if let PathTarget::Host(path) = &mut target {
            let text = if path.is_translated { path.for_supervisor.as_os_str().as_bytes() } else { &path.given };
            path.resolved = self.resolve_mounts(tid, dirfd, text, last_link);
            if let Some(ResolvedPath { is_redirected: true, on_host, .. }) = &path.resolved {
                path.for_supervisor.clone_from(on_host);
            }
        }
        Ok(target)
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

    /// Returns the path of a directory fd or of the working directory, if that is virtual.
    pub fn virtual_directory(&self, tid: Tid, dirfd: Fd) -> Option<String> {
        if dirfd == Fd::CWD {
            return self.tasks.process_of(tid).virtual_cwd.clone();
        }
        match &self.descriptor(tid, dirfd).ok()?.kind {
            FileKind::Substitute(substitute) if matches!(substitute.file.content, Content::Directory(_)) => {
                Some(substitute.file.path.clone())
            }
            _ => None,
        }
    }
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
fn translate(supervisor: &Supervisor, tid: Tid, path: &mut HostPath, in_node: PathBuf) {
    path.resolved = supervisor.resolve_mounts(tid, Fd::CWD, in_node.as_os_str().as_bytes(), LastLink::Keep);
    path.for_supervisor = path.resolved.as_ref().map_or(in_node, |resolved| resolved.on_host.clone());
    path.is_translated = true;
}

/// Resolves the parts of a path that are virtual files.
fn locate_virtual(
    supervisor: &mut Supervisor,
    tid: Tid,
    dirfd: Fd,
    given: Vec<u8>,
    last_link: LastLink,
) -> Result<PathTarget, Errno> {
    let base = || HostPath::of_fd(tid, dirfd);
    if given.is_empty() {
        return Ok(PathTarget::Host(base()));
    }
    let is_absolute = given.starts_with(b"/");
    let virtual_base = if is_absolute { None } else { supervisor.virtual_directory(tid, dirfd) };
    let has_special = Path::new(OsStr::from_bytes(&given)).iter().any(|part| is_special(part.as_bytes()));
    let start = match virtual_base.clone() {
        None if !has_special => None,
        None if is_absolute => Some(String::new()),
        None => target_in_node(supervisor, &fd_link(tid, dirfd)),
        start => start,
    };
    if let (Some(start), Ok(text)) = (start, str::from_utf8(&given)) {
        let (entry, path, was_virtual) = resolve(supervisor, tid, &format!("{start}/{text}"), last_link)?;
        let real = match entry {
            Some(VirtualEntry::Virtual(content)) => return Ok(PathTarget::Virtual(VirtualFile { path, content })),
            Some(VirtualEntry::Host(real)) => Some(real),
            None => (was_virtual || virtual_base.is_some()).then_some(path),
        };
        if let Some(real) = real {
            return Ok(PathTarget::Host(HostPath {
                given,
                for_supervisor: real.into(),
                is_translated: true,
                last_link,
                resolved: None,
            }));
        }
    }
    let prefix = match is_absolute {
        true if supervisor.tasks.process_of(tid).has_own_view => format!("/proc/{tid}/root").into_bytes(),
        true => Vec::new(),
        false => [base().for_supervisor.as_os_str().as_bytes(), b"/"].concat(),
    };
    let for_supervisor = OsString::from_vec([&prefix[..], &given].concat()).into();
    Ok(PathTarget::Host(HostPath { given, for_supervisor, is_translated: false, last_link, resolved: None }))
}

/// Walks an absolute path. Returns its entry unless the host has it, the path without `.`, `..` and
/// virtual links, and whether it has led through a virtual file.
fn resolve(
    supervisor: &mut Supervisor,
    tid: Tid,
    path: &str,
    last_link: LastLink,
) -> Result<(Option<VirtualEntry>, String, bool), Errno> {
    let components = |path: &str| path.rsplit('/').map(str::to_owned).collect::<Vec<_>>();
    let mut rest = components(path);
    let mut walked = Vec::new();
    let mut links = 0;
    let mut was_virtual = false;
    let mut entry = None;
    while let Some(name) = rest.pop() {
        if matches!(&entry, Some(VirtualEntry::Virtual(it)) if !matches!(it, Content::Directory(_) | Content::Link(_)))
        {
            return Err(Errno::NOTDIR);
        }
        match name.as_str() {
            "" | "." => continue,
            ".." => drop(walked.pop()),
            _ => walked.push(name),
        }
        // Listing a directory that is merely on the way would cost time for each of its entries.
        let is_last = rest.iter().all(|name| name.is_empty() || name == ".");
        entry = entry_at(supervisor, tid, &walked, is_last)?;
        was_virtual |= entry.is_some();
        let is_followed = !rest.is_empty() || last_link == LastLink::Follow;
        if is_followed
            && let Some(VirtualEntry::Host(real)) = &entry
            && let Some(target) = way_back(supervisor, real, &rest)
        {
            entry = Some(VirtualEntry::Virtual(Content::Link(target)));
        }
        match &mut entry {
            Some(VirtualEntry::Virtual(Content::Link(target))) if is_followed => {
                links += 1;
                if links > MAX_LINKS {
                    return Err(Errno::LOOP);
                }
                walked.truncate(if target.starts_with('/') { 0 } else { walked.len() - 1 });
                rest.extend(components(target));
                entry = None;
            }
            Some(VirtualEntry::Host(real)) => real.extend(rest.drain(..).rev().map(|name| format!("/{name}"))),
            _ => {}
        }
    }
    Ok((entry, format!("/{}", walked.join("/")), was_virtual))
}

/// Returns the target of a link of the kernel, such as `/proc/PID/root` or `/proc/PID/fd/3`, if it or the
/// `rest` of the path may lead to a virtual file.
fn way_back(supervisor: &Supervisor, link: &str, rest: &[String]) -> Option<String> {
    let file = fs::metadata(link).ok()?;
    if let Some(substitute) = supervisor.substitutes.find(&file) {
        return matches!(substitute.file.content, Content::Directory(_)).then(|| substitute.file.path.clone());
    }
    let is_special = rest.iter().any(|name| is_special(name.as_bytes()));
    if file.is_dir() && is_special { target_in_node(supervisor, link) } else { None }
}

fn target_in_node(supervisor: &Supervisor, link: &str) -> Option<String> {
    supervisor.path_in_node(fs::read_link(link).ok()?).into_os_string().into_string().ok()
}

/// Returns `None` for a file of the host. A directory has its entries only if `is_listed`.
fn entry_at(
    supervisor: &mut Supervisor,
    tid: Tid,
    path: &[String],
    is_listed: bool,
) -> Result<Option<VirtualEntry>, Errno> {
    let path: Vec<_> = path.iter().map(String::as_str).collect();
    match path[..] {
        ["proc", id, ref rest @ ..] if id.starts_with(|first: char| first.is_ascii_digit()) => {
            process_entry(supervisor, id, rest, is_listed).ok_or(Errno::NOENT).map(Some)
        }
        ["proc" | "sys", ..] => system_entry(supervisor, tid, &path.join("/"), is_listed).ok_or(Errno::NOENT).map(Some),
        [directory, _, ..] if has_virtual_files(directory) => {
            let entry = system_entry(supervisor, tid, &path.join("/"), false);
            Ok(entry.filter(|entry| !matches!(entry, VirtualEntry::Virtual(Content::Directory(_)))))
        }
        _ => Ok(None),
    }
}

/// A path that has no such component, and does not start in a virtual directory, is the host's.
fn is_special(component: &[u8]) -> bool {
    matches!(component, b"proc" | b"sys" | b"dev" | b"etc")
}
