//! Listing a directory, and the working directory. Entries are sorted by name on every file system.

use std::ffi::{OsStr, OsString};
use std::fs::{self, DirEntry, Metadata};
use std::io::ErrorKind;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::LazyLock;

use nix::libc;
use rustix::fs::{SeekFrom, seek, tell};
use rustix::io::Errno;
use splitbrain_container::{EmulatedMounts, FOLDER_OF_NODES, PROJECT_FOLDER, original_of_link};
use splitbrain_disk::HostInode;

use crate::abi::{Address, Plain as _};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success};
use crate::arguments::Syscall;
use crate::descriptors::{Descriptor, DirectoryEntry, FileKind, Listing, fd_link};
use crate::ids::{Fd, Tid};
use crate::machine::inodes::Inodes;
use crate::machine::mounts::{Mount, PRIVATE, RUN};
use crate::machine::paths::{LastLink, PathArg, PathTarget};
use crate::machine::virtual_files::{Content, VirtualFile, has_virtual_files};
use crate::own_files::state::PathUse;
use crate::process::fdinfo_field;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::stat::{status_of, status_of_virtual};

/// The directory in which Python keeps compiled modules.
pub const BYTECODE_CACHE: &str = "__pycache__";
/// The offset of `d_name` in `struct linux_dirent64`.
const NAME_OFFSET: usize = 19;

/// The working directory of the master.
static PROJECT: LazyLock<PathBuf> = LazyLock::new(|| std::env::current_dir().unwrap_or_default());

impl DirectoryEntry {
    /// Returns a `struct linux_dirent64`. `next` is the file offset after it.
    fn encode(&self, next: u64) -> Vec<u8> {
        let length = (NAME_OFFSET + self.name.len() + 1).next_multiple_of(size_of::<u64>());
        let kind = ((self.mode & libc::S_IFMT) >> 12) as u8;
        let mut bytes = Vec::with_capacity(length);
        self.number.encode(&mut bytes);
        next.encode(&mut bytes);
        (length as u16).encode(&mut bytes);
        bytes.push(kind);
        bytes.extend_from_slice(&self.name);
        bytes.resize(length, 0);
        bytes
    }
}

/// The file offset counts the entries returned so far, so `rewinddir` and `seekdir` need no emulation.
pub fn getdents64(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, buffer: Address, room: u32) -> Handled {
    let tid = call.tid;
    let file = supervisor.descriptor(tid, fd)?;
    let dup = supervisor.tasks.process_of(tid).getfd(file.fd).ok();
    let from_proc = || fdinfo_field(tid.as_pid(), file.fd, "pos:")?.parse().ok();
    let Some(mut offset) = dup.as_ref().map_or_else(from_proc, |dup| tell(dup).ok()) else { return Ok(PassThrough) };
    let known = if offset > 0 { file.listing.borrow().clone() } else { None };
    let Some(listing) = known.or_else(|| list(supervisor, tid, &file)) else { return Ok(PassThrough) };
    file.listing.replace(Some(Rc::clone(&listing)));
    let mut bytes = Vec::new();
    while let Some(entry) = listing.get(offset as usize).map(|entry| entry.encode(offset + 1)) {
        match bytes.len() + entry.len() <= room as usize {
            true => bytes.extend(entry),
            false if bytes.is_empty() => return Err(Errno::INVAL),
            false => break,
        }
        offset += 1;
    }
    if bytes.is_empty() {
        return Ok(Return(0));
    }
    supervisor.memory(tid).write_bytes(buffer, &bytes)?;
    match dup {
        Some(dup) => seek(dup, SeekFrom::Start(offset))?,
        None => supervisor.inject(tid)?.syscall(libc::SYS_lseek, &[fd.to_arg(), offset, libc::SEEK_SET as u64])?,
    };
    Ok(Return(bytes.len() as i64))
}

pub fn getcwd(supervisor: &mut Supervisor, call: &Syscall, buffer: Address, room: u64) -> Handled {
    let Some(path) = supervisor.virtual_directory(call.tid, Fd::CWD).map(|path| path + "\0") else {
        return Ok(PassThrough);
    };
    if path.len() as u64 > room {
        return Err(Errno::RANGE);
    }
    supervisor.memory(call.tid).write_bytes(buffer, path.as_bytes()).map(|()| Return(path.len() as i64))
}

pub fn chdir(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    match supervisor.locate_for(PathUse::Hold, call.tid, call, PathArg::FIRST, LastLink::Follow)? {
        PathTarget::Virtual(VirtualFile { path, content: Content::Directory(_) }) => {
            enter(supervisor, call.tid, call, Some(path))
        }
        PathTarget::Virtual(_) => Err(Errno::NOTDIR),
        PathTarget::Host(path) => {
            let rewritten = supervisor.with_host_path(call.tid, call, PathArg::FIRST, &path)?;
            enter(supervisor, call.tid, &rewritten, None)
        }
    }
}

pub fn fchdir(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let virtual_cwd = if fd == Fd::CWD { None } else { supervisor.virtual_directory(call.tid, fd) };
    enter(supervisor, call.tid, call, virtual_cwd)
}

/// Changes the working directory. In place of a virtual one, the kernel enters `/proc`.
fn enter(supervisor: &Supervisor, tid: Tid, syscall: &Registers, virtual_cwd: Option<String>) -> Handled {
    let rewritten = match virtual_cwd {
        Some(_) => syscall.replaced_by(libc::SYS_chdir, [supervisor.scratch_string(tid, "/proc"), 0, 0, 0, 0, 0]),
        None => *syscall,
    };
    on_success(rewritten, move |supervisor, result| {
        supervisor.tasks.process_of_mut(tid).virtual_cwd = virtual_cwd;
        Ok(result)
    })
}

/// Numbers the working directory and its ancestors, whose names differ between checkouts.
pub fn number_working_directories(supervisor: &mut Supervisor) {
    for (depth, directory) in PROJECT.ancestors().enumerate().filter(|(_, directory)| directory.parent().is_some()) {
        if let Ok(file) = fs::metadata(supervisor.path_on_host(directory, LastLink::Follow)) {
            supervisor.inodes.number_of(&file, || format!("/{depth}"));
        }
    }
}

/// Returns `None` if the kernel has to answer, most likely with an error.
fn list(supervisor: &mut Supervisor, tid: Tid, file: &Descriptor) -> Option<Listing> {
    match &file.kind {
        FileKind::Directory => {
            let open = PathBuf::from(fd_link(tid, file.fd));
            let real = fs::read_link(&open).ok().filter(|_| supervisor.has_emulated_mounts(tid));
            let in_node = real.clone().map(|real| supervisor.path_in_node(real));
            // The node may have unfolded or removed the directory since it has opened the original.
            let current =
                through_mounts(supervisor, in_node.as_deref()).filter(|current| Some(current) != real.as_ref());
            if current.as_ref().is_some_and(|current| !current.is_dir()) {
                return Some(Rc::new([]));
            }
            let mut entries = list_host_directory(supervisor, &current.unwrap_or(open), in_node.as_deref())?;
            show_virtual_types(supervisor, tid, file.fd, &mut entries);
            Some(entries.into())
        }
        FileKind::Substitute(substitute) => list_virtual_directory(supervisor, tid, &substitute.file.path),
        _ => None,
    }
}

fn list_host_directory(
    supervisor: &mut Supervisor,
    directory: &Path,
    in_node: Option<&Path>,
) -> Option<Vec<DirectoryEntry>> {
    let mut entries: Vec<_> = fs::read_dir(directory).ok()?.flatten().map(|entry| (entry.file_name(), entry)).collect();
    entries.retain(|(name, _)| name != BYTECODE_CACHE || !hides_cache(supervisor, &directory.join(name)));
    let own = fs::metadata(directory).ok()?;
    if let Some(mount) = private_root(supervisor, &own)
        && !supervisor.is_in_image
    {
        entries.retain(|(_, entry)| !is_from_host(supervisor, mount, entry));
    }
    entries.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    let mut listing = vec![describe_entry(&mut supervisor.inodes, ".".into(), &own)];
    let own_number = listing[0].number;
    if in_node.and_then(Path::parent) == Some(Path::new(FOLDER_OF_NODES)) {
        entries.retain(|(name, _)| name != EmulatedMounts::DIRECTORY);
    }
    let parent = through_mounts(supervisor, in_node.and_then(Path::parent)).unwrap_or(directory.join(".."));
    listing.extend(fs::metadata(parent).map(|parent| describe_entry(&mut supervisor.inodes, "..".into(), &parent)));
    for (name, entry) in entries {
        // Some runtimes list the same directories for each module that they load.
        let is_file = entry.file_type().is_ok_and(|kind| kind.is_file());
        let known = supervisor.inodes.known_number(HostInode { device: own.dev(), inode: entry.ino() });
        listing.extend(match known {
            Some(number) if is_file => Some(DirectoryEntry { name: name.into_vec(), number, mode: libc::S_IFREG }),
            _ => {
                let mounted = through_mounts(supervisor, in_node.map(|it| it.join(&name)).as_deref());
                match mounted.map_or_else(|| entry.metadata(), |path| path.symlink_metadata()) {
                    Ok(file) => Some(describe_entry(&mut supervisor.inodes, name, &file)),
                    // A directory that may be read but not searched still has its names. Their type is `DT_UNKNOWN`.
                    Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                        Some(DirectoryEntry { name: name.into_vec(), number: known.unwrap_or(own_number), mode: 0 })
                    }
                    // The original of a marked link may be gone.
                    Err(_) => None,
                }
            }
        });
    }
    Some(listing)
}

/// Gives entries of the host the types of the virtual files that cover them. On some hosts `/etc/resolv.conf` is a link.
fn show_virtual_types(supervisor: &mut Supervisor, tid: Tid, directory: Fd, entries: &mut [DirectoryEntry]) {
    if !fs::read_link(fd_link(tid, directory)).is_ok_and(|path| has_virtual_files(&path)) {
        return;
    }
    for entry in entries {
        if let Ok(PathTarget::Virtual(file)) =
            supervisor.locate_path(tid, directory, entry.name.clone(), LastLink::Keep)
        {
            entry.mode = status_of_virtual(supervisor, &file).mode;
        }
    }
}

fn through_mounts(supervisor: &Supervisor, in_node: Option<&Path>) -> Option<PathBuf> {
    Some(supervisor.redirection.as_ref()?.paths.on_host(in_node?))
}

/// Returns the mount, if this is the top directory of `/tmp`, `/run` or `/dev/shm`.
fn private_root(supervisor: &Supervisor, directory: &Metadata) -> Option<&'static Mount> {
    let mount = Some(supervisor.inodes.mount_of(HostInode::of(directory))).filter(|mount| PRIVATE.contains(mount))?;
    let top = fs::metadata(supervisor.path_on_host(mount.path.as_ref(), LastLink::Follow)).ok()?;
    (top.ino() == directory.ino()).then_some(mount)
}

/// Returns whether an entry of a private directory is there only because the host has it. It can be opened,
/// but is not listed: such entries come and go with other programs, and merely reading their names changes
/// when a runtime collects garbage.
fn is_from_host(supervisor: &mut Supervisor, mount: &Mount, entry: &DirEntry) -> bool {
    if *mount != RUN {
        let path = Path::new(mount.path).join(entry.file_name());
        return original_of_link(&entry.path()).is_some() || through_mounts(supervisor, Some(&path)) == Some(path);
    }
    // At each start, `/run` has only copies of the host's directories and links.
    let is_copy = |file: &Metadata| file.is_dir() || file.is_symlink();
    entry.metadata().is_ok_and(|file| is_copy(&file) && !supervisor.inodes.was_changed(HostInode::of(&file)))
}

fn describe_entry(inodes: &mut Inodes, name: OsString, file: &Metadata) -> DirectoryEntry {
    let number = inodes.number_of(file, || name.to_string_lossy().into_owned());
    DirectoryEntry { name: name.into_vec(), number, mode: file.mode() }
}

fn list_virtual_directory(supervisor: &mut Supervisor, tid: Tid, path: &str) -> Option<Listing> {
    let Ok(PathTarget::Virtual(VirtualFile { content, .. })) =
        supervisor.locate_path(tid, Fd::CWD, path.into(), LastLink::Follow)
    else {
        // Its process has exited.
        return Some(Rc::new([]));
    };
    let Content::Directory(names) = content else { return None };
    let entries = [".".to_owned(), "..".to_owned()].into_iter().chain(names).filter_map(|name| {
        let status = match supervisor.locate_path(tid, Fd::CWD, format!("{path}/{name}").into(), LastLink::Keep).ok()? {
            PathTarget::Virtual(file) => status_of_virtual(supervisor, &file),
            PathTarget::Host(path) => status_of(supervisor, &path.metadata().ok()?, || name.clone()),
        };
        Some(DirectoryEntry { name: name.into_bytes(), number: status.number, mode: status.mode })
    });
    Some(entries.collect())
}

/// Returns whether Python's cache in this directory is hidden. The cache for the user's modules exists
/// only where they have run before, and using it changes the addresses of objects.
pub fn hides_cache(supervisor: &Supervisor, cache: &Path) -> bool {
    let Ok(cache) = fs::canonicalize(cache) else { return false };
    let is_installed =
        |part: &OsStr| part.as_bytes().ends_with(b"-packages") || part.as_bytes().starts_with(b"python3");
    let in_node = supervisor.path_in_node(cache.clone());
    let is_in_project = in_node
        .strip_prefix(PROJECT_FOLDER)
        .or(in_node.strip_prefix(&*PROJECT))
        .is_ok_and(|below| !below.iter().any(is_installed));
    is_in_project && !fs::metadata(&cache).is_ok_and(|cache| supervisor.inodes.was_created(HostInode::of(&cache)))
}
