//! The syscalls that ask about a file: `stat`, `statfs`, `access`, `readlink` and extended attributes.

use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::FOLDER_OF_NODES;
use splitbrain_disk::HostInode;

use crate::abi::{Address, FILE_BLOCK_BYTES, NULL, Plain as _, Statx, Timespec};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, errno_of, on_success, rewrite};
use crate::arch::Stat;
use crate::arguments::{Syscall, TypedHandler as _};
use crate::ids::{Fd, Tid, VirtualPid};
use crate::line_buffering::PSEUDOTERMINAL;
use crate::machine::inodes::{FileTimes, number_of_name};
use crate::machine::mounts::{Mount, ROOT};
use crate::machine::paths::{HostPath, LastLink, PathArg, PathTarget};
use crate::machine::sparse_files::SECTOR_BYTES;
use crate::machine::virtual_files::{Content, VirtualFile};
use crate::memory::UserMemory;
use crate::namespaces::user::set_ids;
use crate::own_files::state::PathUse;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::terminal::{CONTROLLING_TERMINAL, TERMINAL_PATH};
use crate::time::SECOND;

/// The only namespace of extended attributes. The others belong to the host's security modules.
pub const USER_XATTR: &[u8] = b"user.";

/// What a node sees of a file.
pub struct FileStatus {
    mount: &'static Mount,
    pub number: u64,
    pub mode: u32,
    links: u64,
    owner: [u32; 2],
    rdev: u64,
    size: u64,
    /// The space that it takes, if it has holes.
    sparse_bytes: Option<u64>,
    times: FileTimes,
}

impl FileStatus {
    fn blocks(&self) -> u64 {
        let bytes = self.sparse_bytes.unwrap_or(self.size.next_multiple_of(FILE_BLOCK_BYTES));
        if self.mode & libc::S_IFMT == libc::S_IFLNK { 0 } else { bytes / SECTOR_BYTES }
    }

    fn to_stat(&self) -> Stat {
        Stat {
            st_dev: libc::makedev(self.mount.device[0], self.mount.device[1]),
            st_ino: self.number,
            st_nlink: self.links as _,
            st_mode: self.mode,
            st_uid: self.owner[0],
            st_gid: self.owner[1],
            st_rdev: self.rdev,
            st_size: self.size,
            st_blksize: FILE_BLOCK_BYTES as _,
            st_blocks: self.blocks(),
            st_atim: timespec_of(self.times.access),
            st_mtim: timespec_of(self.times.modify),
            st_ctim: timespec_of(self.times.change),
            ..Stat::zeroed()
        }
    }

    fn to_statx(&self) -> Statx {
        Statx {
            stx_mask: libc::STATX_BASIC_STATS | libc::STATX_BTIME | libc::STATX_MNT_ID,
            stx_blksize: FILE_BLOCK_BYTES as u32,
            stx_nlink: self.links as u32,
            stx_uid: self.owner[0],
            stx_gid: self.owner[1],
            stx_mode: self.mode,
            stx_ino: self.number,
            stx_size: self.size,
            stx_blocks: self.blocks(),
            stx_atime: timespec_of(self.times.access),
            stx_btime: timespec_of(self.times.birth),
            stx_ctime: timespec_of(self.times.change),
            stx_mtime: timespec_of(self.times.modify),
            stx_rdev: [libc::major(self.rdev), libc::minor(self.rdev)],
            stx_dev: self.mount.device,
            stx_mnt_id: self.mount.id,
            ..Statx::zeroed()
        }
    }
}

fn timespec_of(date: i64) -> Timespec {
    Timespec { tv_sec: date.div_euclid(SECOND.cast_signed()), tv_nsec: date.rem_euclid(SECOND.cast_signed()) }
}

pub fn stat(supervisor: &mut Supervisor, call: &Syscall, _path: Address, result: Address) -> Handled {
    report_status(supervisor, call, PathArg::FIRST, 0, result)
}

pub fn lstat(supervisor: &mut Supervisor, call: &Syscall, _path: Address, result: Address) -> Handled {
    report_status(supervisor, call, PathArg::FIRST, libc::AT_SYMLINK_NOFOLLOW, result)
}

pub fn fstat(supervisor: &mut Supervisor, call: &Syscall, _fd: Fd, result: Address) -> Handled {
    report_status(supervisor, call, PathArg::FIRST, libc::AT_EMPTY_PATH, result)
}

pub fn newfstatat(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _dirfd: Fd,
    _path: Address,
    result: Address,
    flags: i32,
) -> Handled {
    report_status(supervisor, call, PathArg::FIRST_AT, flags, result)
}

pub fn statx(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _dirfd: Fd,
    _path: Address,
    flags: i32,
    _mask: u32,
    result: Address,
) -> Handled {
    report_status(supervisor, call, PathArg::FIRST_AT, flags, result)
}

/// `stat`, `lstat`, `fstat`, `newfstatat` and `statx`. The supervisor looks at the file itself, which
/// saves a stop.
fn report_status(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg, flags: i32, result: Address) -> Handled {
    const KNOWN_FLAGS: i32 =
        libc::AT_SYMLINK_NOFOLLOW | libc::AT_EMPTY_PATH | libc::AT_NO_AUTOMOUNT | libc::AT_STATX_SYNC_TYPE;
    let tid = call.tid;
    let number = call.number();
    let target = match number {
        libc::SYS_fstat if call.fd().0 < 0 => return Err(Errno::BADF),
        libc::SYS_fstat => PathTarget::Host(HostPath::of_fd(tid, call.fd())),
        _ if flags & !KNOWN_FLAGS != 0 => return Err(Errno::INVAL),
        _ => supervisor.locate(tid, call, arg, LastLink::of_at_flags(flags as u64))?,
    };
    let report = move |supervisor: &Supervisor, status: FileStatus| match number {
        libc::SYS_statx => supervisor.memory(tid).write(result, &status.to_statx()).map(|()| 0),
        _ => supervisor.memory(tid).write(result, &status.to_stat()).map(|()| 0),
    };
    let path = match target {
        PathTarget::Virtual(file) => return report(supervisor, status_of_virtual(supervisor, &file)).map(Return),
        PathTarget::Host(path) if path.given.is_empty() && flags & libc::AT_EMPTY_PATH == 0 => {
            return Ok(PassThrough);
        }
        PathTarget::Host(path) => path,
    };
    supervisor.note_needed_file(&path.for_supervisor);
    let sees_alike = path.given.is_empty() || !supervisor.tasks.process_of(tid).has_own_view;
    match path.metadata() {
        _ if supervisor.terminal.is_some() && path.given == TERMINAL_PATH.as_bytes() => {
            report(supervisor, status_of_terminal(supervisor)).map(Return)
        }
        Ok(file) if path.given.is_empty() && supervisor.is_terminal(HostInode::of(&file)) => {
            report(supervisor, status_of_terminal(supervisor)).map(Return)
        }
        Ok(file) if path.given.is_empty() && supervisor.is_assertion_file(&file) => {
            let status = status_at(supervisor, tid, &path, &file);
            report(supervisor, FileStatus { mode: libc::S_IFCHR | 0o666, rdev: PSEUDOTERMINAL, ..status }).map(Return)
        }
        Ok(file) if sees_alike => {
            if path.given.is_empty() {
                supervisor.note_status_of_fd(tid, call.fd(), &file);
            }
            let status = status_at(supervisor, tid, &path, &file);
            report(supervisor, status).map(Return)
        }
        Err(error) if error.kind() == ErrorKind::NotFound && sees_alike && !path.is_translated => Ok(PassThrough),
        file => on_success(supervisor.with_host_path(tid, call, arg, &path)?, move |supervisor, _| {
            let Ok(file) = file else { return Ok(0) };
            let status = status_at(supervisor, tid, &path, &file);
            report(supervisor, status)
        }),
    }
}

/// `setuid` and its kin, and `chroot`.
pub fn change_view(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    if call.number() != libc::SYS_chroot && supervisor.credentials.is_some() {
        return set_ids.invoke(supervisor, call);
    }
    // A path is redirected once it has been looked up.
    if call.number() == libc::SYS_chroot
        && supervisor.has_emulated_mounts(call.tid)
        && let PathTarget::Host(path) =
            supervisor.locate_for(PathUse::Pin, call.tid, call, PathArg::FIRST, LastLink::Follow)?
        && let Some(directory) = path.resolved()
    {
        supervisor.prepare_chroot(directory)?;
    }
    let process = supervisor.tasks.process_of_mut(call.tid);
    process.has_own_view = true;
    process.has_called_chroot |= call.number() == libc::SYS_chroot;
    Ok(PassThrough)
}

/// `statfs` and `fstatfs`.
pub fn statfs(supervisor: &mut Supervisor, call: &Syscall, _path_or_fd: u64, result: Address) -> Handled {
    let tid = call.tid;
    let path = match call.number() {
        libc::SYS_fstatfs => HostPath::of_fd(tid, call.fd()),
        _ => match supervisor.locate(tid, call, PathArg::FIRST, LastLink::Follow)? {
            PathTarget::Host(path) => path,
            PathTarget::Virtual(file) => {
                return supervisor.memory(tid).write(result, &Mount::of_path(&file.path).statfs()).map(|()| Return(0));
            }
        },
    };
    let mount = path.metadata().map_or(&ROOT, |file| match supervisor.substitutes.find(&file) {
        Some(substitute) => Mount::of_path(&substitute.file.path),
        None => supervisor.inodes.mount_of(HostInode::of(&file)),
    });
    let mut status = mount.statfs();
    if supervisor.disk.as_ref().is_some_and(|disk| disk.is_full_at(&path.for_supervisor)) {
        (status.f_bfree, status.f_bavail) = (0, 0);
    }
    on_success(supervisor.with_host_path(tid, call, PathArg::FIRST, &path)?, move |supervisor, _| {
        supervisor.memory(tid).write(result, &status).map(|()| 0)
    })
}

pub fn access(supervisor: &mut Supervisor, call: &Syscall, _path: Address, mode: i32) -> Handled {
    check_access(supervisor, call, PathArg::FIRST, mode, 0)
}

pub fn faccessat(supervisor: &mut Supervisor, call: &Syscall, _dirfd: Fd, _path: Address, mode: i32) -> Handled {
    check_access(supervisor, call, PathArg::FIRST_AT, mode, 0)
}

pub fn faccessat2(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _dirfd: Fd,
    _path: Address,
    mode: i32,
    flags: u64,
) -> Handled {
    check_access(supervisor, call, PathArg::FIRST_AT, mode, flags)
}

/// `access`, `faccessat` and `faccessat2`.
fn check_access(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg, mode: i32, flags: u64) -> Handled {
    let asks_to_write = mode & libc::W_OK != 0;
    let target = supervisor.locate(call.tid, call, arg, LastLink::of_at_flags(flags))?;
    match target {
        PathTarget::Virtual(file) => {
            let missing = mode.cast_unsigned() & !status_of_virtual(supervisor, &file).mode & 0o7;
            if missing == 0 { Ok(Return(0)) } else { Err(Errno::ACCESS) }
        }
        PathTarget::Host(path) if asks_to_write && supervisor.appears_read_only(&path) => Err(Errno::ACCESS),
        PathTarget::Host(path) if asks_to_write && supervisor.is_read_only(call.tid, &path) => Err(Errno::ROFS),
        PathTarget::Host(path) if path.is_translated => rewrite(supervisor.with_host_path(call.tid, call, arg, &path)?),
        PathTarget::Host(_) => Ok(PassThrough),
    }
}

pub fn readlink(supervisor: &mut Supervisor, call: &Syscall, _path: Address, buffer: Address, room: i32) -> Handled {
    report_link(supervisor, call, PathArg::FIRST, buffer, room)
}

pub fn readlinkat(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _dirfd: Fd,
    _path: Address,
    buffer: Address,
    room: i32,
) -> Handled {
    report_link(supervisor, call, PathArg::FIRST_AT, buffer, room)
}

/// `readlink` and `readlinkat`.
fn report_link(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg, buffer: Address, room: i32) -> Handled {
    let room = usize::try_from(room).ok().filter(|room| *room > 0).ok_or(Errno::INVAL)?;
    let link = supervisor.locate(call.tid, call, arg, LastLink::Keep)?;
    let target = match link {
        PathTarget::Virtual(VirtualFile { content: Content::Link(target), .. }) => target.into_bytes(),
        PathTarget::Virtual(_) => return Err(Errno::INVAL),
        PathTarget::Host(path) if path.is_of_kernel() => read_proc_link(supervisor, &path.for_supervisor)?,
        PathTarget::Host(path) if path.is_translated => {
            fs::read_link(&path.for_supervisor).map_err(errno_of)?.into_os_string().into_vec()
        }
        PathTarget::Host(path) if path.given.is_empty() => match read_open_link(supervisor, &path) {
            Some(target) => target.into_bytes(),
            None => return Ok(PassThrough),
        },
        PathTarget::Host(_) => return Ok(PassThrough),
    };
    let target = &target[..target.len().min(room)];
    supervisor.memory(call.tid).write_bytes(buffer, target).map(|()| Return(target.len() as i64))
}

/// `getxattr`, `lgetxattr` and `fgetxattr`.
pub fn getxattr(supervisor: &mut Supervisor, call: &Syscall, _path_or_fd: u64, name: Address) -> Handled {
    let rewritten = locate_for_xattr(supervisor, call)?.ok_or(Errno::OPNOTSUPP)?;
    let is_of_user = supervisor.memory(call.tid).read_string(name, USER_XATTR.len())? == USER_XATTR;
    if is_of_user { rewrite(rewritten) } else { Err(Errno::OPNOTSUPP) }
}

/// `listxattr`, `llistxattr` and `flistxattr`.
pub fn listxattr(supervisor: &mut Supervisor, call: &Syscall, _path_or_fd: u64, list: Address, room: u64) -> Handled {
    let tid = call.tid;
    let Some(rewritten) = locate_for_xattr(supervisor, call)? else { return Ok(Return(0)) };
    let list = if room == 0 { NULL } else { list };
    on_success(rewritten, move |supervisor, length| keep_user_xattrs(supervisor.memory(tid), list, length))
}

/// Returns the registers with which the kernel reaches the file; `None` for a virtual one, which has no attributes.
fn locate_for_xattr(supervisor: &mut Supervisor, call: &Syscall) -> Result<Option<Registers>, Errno> {
    let last_link = match call.number() {
        libc::SYS_fgetxattr | libc::SYS_flistxattr => return Ok(Some(call.registers)),
        libc::SYS_lgetxattr | libc::SYS_llistxattr => LastLink::Keep,
        _ => LastLink::Follow,
    };
    match supervisor.locate(call.tid, call, PathArg::FIRST, last_link)? {
        PathTarget::Virtual(_) => Ok(None),
        PathTarget::Host(path) => supervisor.with_host_path(call.tid, call, PathArg::FIRST, &path).map(Some),
    }
}

/// Returns the status of a file of the host, as if it had no holes. `name` is its last component.
pub fn status_of(supervisor: &mut Supervisor, file: &Metadata, name: impl FnOnce() -> String) -> FileStatus {
    if let Some(substitute) = supervisor.substitutes.find(file) {
        return status_of_virtual(supervisor, &substitute.file);
    }
    // The times depend on the name under which the file gets its number.
    let number = supervisor.inodes.number_of(file, name);
    let owner = supervisor.owner_of(file);
    let times = supervisor.read_file_times(file);
    let mount = supervisor.inodes.mount_of(HostInode::of(file));
    // What a directory reports depends on the file system. One link means that the count is unknown.
    let (size, links) =
        if file.is_dir() { (FILE_BLOCK_BYTES, file.nlink().min(1)) } else { (file.size(), file.nlink()) };
    FileStatus { mount, number, mode: file.mode(), links, owner, rdev: file.rdev(), size, sparse_bytes: None, times }
}

pub fn status_of_virtual(supervisor: &Supervisor, file: &VirtualFile) -> FileStatus {
    let mount = Mount::of_path(&file.path);
    let (mode, size) = match &file.content {
        Content::Text(text) if *mount == ROOT => (libc::S_IFREG | 0o644, text.len()),
        Content::Text(_) | Content::Uuid => (libc::S_IFREG | 0o444, 0),
        Content::Assertions => (libc::S_IFREG | 0o666, 0),
        Content::Random => (libc::S_IFCHR | 0o666, 0),
        Content::Directory(_) => (libc::S_IFDIR | 0o555, 0),
        Content::Link(target) => (libc::S_IFLNK | 0o777, target.len()),
    };
    let rdev = match file.path.as_str() {
        "/dev/random" => libc::makedev(1, 8),
        "/dev/urandom" => libc::makedev(1, 9),
        _ => 0,
    };
    let owner = owner_of_virtual(supervisor, &file.path);
    let times = FileTimes::all(supervisor.boot_date().cast_signed());
    // The file of a namespace is named after its inode number, which is the same for all processes.
    let of_namespace = || file.path.strip_suffix(']')?.rsplit_once(":[")?.1.parse().ok();
    let number = of_namespace().unwrap_or_else(|| number_of_name(&file.path));
    FileStatus { mount, number, mode, links: 1, owner, rdev, size: size as u64, sparse_bytes: None, times }
}

fn status_at(supervisor: &mut Supervisor, tid: Tid, path: &HostPath, file: &Metadata) -> FileStatus {
    let status = status_of(supervisor, file, || path.file_name());
    let sparse_bytes = supervisor.inodes.sparse_bytes(&path.for_supervisor, file);
    let is_virtual = supervisor.substitutes.find(file).is_some();
    let owner = if is_virtual { status.owner } else { supervisor.emulated_owner(tid).unwrap_or(status.owner) };
    FileStatus { owner, sparse_bytes, ..status }
}

fn status_of_terminal(supervisor: &Supervisor) -> FileStatus {
    let device =
        status_of_virtual(supervisor, &VirtualFile { path: TERMINAL_PATH.to_owned(), content: Content::Random });
    FileStatus { rdev: CONTROLLING_TERMINAL, ..device }
}

/// Tools such as `ps` take the owner of `/proc/PID` for the user of the process.
fn owner_of_virtual(supervisor: &Supervisor, path: &str) -> [u32; 2] {
    let id = path.strip_prefix("/proc/").and_then(|rest| rest.split('/').next()?.parse().ok());
    let pid = id.and_then(|id| supervisor.tasks.real_pid(VirtualPid(id)));
    if let Some(owner) = pid.and_then(|pid| supervisor.emulated_owner(Tid::leader_of(pid))) {
        return owner;
    }
    let real = pid.and_then(|pid| fs::metadata(format!("/proc/{pid}")).ok());
    real.map_or([0, 0], |it| supervisor.emulated_id().map_or([it.uid(), it.gid()], |id| [id; 2]))
}

/// Returns the target of a virtual link that is open with `O_PATH`.
fn read_open_link(supervisor: &Supervisor, fd: &HostPath) -> Option<String> {
    match &supervisor.substitutes.find(&fd.metadata().ok()?)?.file.content {
        Content::Link(target) => Some(target.clone()),
        _ => None,
    }
}

/// Reads a link such as `/proc/PID/fd/3`, which may name an inode or a file of the supervisor.
fn read_proc_link(supervisor: &mut Supervisor, link: &Path) -> Result<Vec<u8>, Errno> {
    let target = supervisor.path_in_node(fs::read_link(link).map_err(errno_of)?);
    let Ok(file) = fs::metadata(link) else { return Ok(target.into_os_string().into_vec()) };
    let is_this_file =
        |path: &String| fs::metadata(path).is_ok_and(|other| HostInode::of(&other) == HostInode::of(&file));
    let shown = match target.to_str().and_then(|target| target.split_once(":[")) {
        _ if supervisor.is_terminal(HostInode::of(&file)) => Some(TERMINAL_PATH.to_owned()),
        Some((kind @ ("pipe" | "socket"), _)) => {
            Some(format!("{kind}:[{}]", supervisor.inodes.number_of(&file, String::new)))
        }
        _ => supervisor.substitutes.find(&file).map(|substitute| substitute.file.path.clone()),
    };
    // The master has opened the log by a path that differs in each run.
    let log = || Some(format!("{FOLDER_OF_NODES}/{}/log", supervisor.network.as_ref()?.node())).filter(is_this_file);
    Ok(shown.or_else(log).map_or_else(|| target.into_os_string().into_vec(), String::into_bytes))
}

fn keep_user_xattrs(memory: UserMemory<'_>, list: Address, length: i64) -> Result<i64, Errno> {
    if list == NULL {
        return Ok(length);
    }
    let names = memory.read_bytes(list, length as usize)?;
    let mut names: Vec<_> =
        names.split_inclusive(|byte| *byte == 0).filter(|name| name.starts_with(USER_XATTR)).collect();
    names.sort_unstable();
    let names = names.concat();
    memory.write_bytes(list, &names).map(|()| names.len() as i64)
}
