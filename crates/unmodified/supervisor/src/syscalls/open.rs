//! The syscalls that open or execute a file by its path.

use std::fs::{self, Metadata};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use splitbrain_disk::{FileChange, HostInode};

use crate::abi::Address;
use crate::action::SyscallAction::{Block, PassThrough, Throttle};
use crate::action::{Handled, execute, on_success, rewrite};
use crate::arch;
use crate::arguments::Syscall;
use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::path_walk::MAX_SYMLINKS;
use crate::machine::paths::{HostPath, LastLink, PathArg, PathTarget};
use crate::machine::process_files::is_in_host_session;
use crate::machine::substitutes::open_substitute;
use crate::machine::virtual_files::{Content, VirtualFile};
use crate::own_files::state::PathUse;
use crate::readiness::is_readable;
use crate::registers::Registers;
use crate::sanitizers::OWN_ENVIRONMENT;
use crate::state::Supervisor;
use crate::syscalls::directories::{BYTECODE_CACHE, hides_cache};
use crate::syscalls::file_changes::note_new_entry;
use crate::terminal::CONTROLLING_TERMINAL;
use crate::wait::{Channel, EventWait, Wait, WaitReason};

/// The prefix of the directory in which the JVM names a file after its pid.
const JVM_PERF_DATA: &str = "/tmp/hsperfdata_";

pub fn open(supervisor: &mut Supervisor, call: &Syscall, _path: Address, flags: u32) -> Handled {
    open_path(supervisor, call, PathArg::FIRST, flags)
}

pub fn openat(supervisor: &mut Supervisor, call: &Syscall, _dirfd: Fd, _path: Address, flags: u32) -> Handled {
    open_path(supervisor, call, PathArg::FIRST_AT, flags)
}

pub fn creat(supervisor: &mut Supervisor, call: &Syscall, path: Address, mode: u64) -> Handled {
    let flags = (libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC).cast_unsigned();
    let registers = call.replaced_by(arch::SYS_open, [path, flags.into(), mode, 0, 0, 0]);
    open(supervisor, &Syscall { registers, ..*call }, path, flags)
}

/// `open`, `openat` and `creat`.
fn open_path(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg, flags: u32) -> Handled {
    let tid = call.tid;
    let flags = OFlags::from_bits_retain(flags);
    let keeps_link = flags.contains(OFlags::NOFOLLOW) || flags.contains(OFlags::CREATE | OFlags::EXCL);
    let last_link = if keeps_link { LastLink::Keep } else { LastLink::Follow };
    let target = supervisor.locate_for(PathUse::Open(flags), tid, call, arg, last_link)?;
    match target {
        PathTarget::Virtual(file) => {
            check_virtual_open(&file, flags)?;
            open_substitute(supervisor, tid, call, file, flags.bits().cast_signed())
        }
        PathTarget::Host(path) if path.given.is_empty() => Ok(PassThrough),
        // The JVMs of concurrent runs have the same pids, and would share these files.
        PathTarget::Host(path) if path.given.starts_with(JVM_PERF_DATA.as_bytes()) => Err(Errno::ACCESS),
        PathTarget::Host(path) => {
            if path.given == OWN_ENVIRONMENT.as_bytes()
                && let Some(file) = supervisor.sanitizers.environment_without_leak_check(tid, call)
            {
                return open_substitute(supervisor, tid, call, file, flags.bits().cast_signed());
            }
            if !flags.contains(OFlags::CREATE) {
                supervisor.note_needed_file(&path.for_supervisor);
            }
            // Whether `O_DIRECT` works depends on the file system, and it makes no difference to a node.
            let mut allowed = flags - OFlags::DIRECT;
            if may_overwrite(flags) && supervisor.is_output_at(tid, &path.for_supervisor) {
                allowed = (allowed - OFlags::TRUNC) | OFlags::APPEND;
            }
            let is_rewritten = path.is_translated || allowed != flags;
            let with_flags = call.with_arg(arg.path + 1, allowed.bits().into());
            let rewritten = supervisor.with_host_path(tid, &with_flags, arg, &path)?;
            open_host_file(supervisor, tid, rewritten, path, allowed)
                .unwrap_or_else(|| if is_rewritten { rewrite(rewritten) } else { Ok(PassThrough) })
        }
    }
}

fn is_for_writing(flags: OFlags) -> bool {
    flags & OFlags::ACCMODE != OFlags::RDONLY && !flags.contains(OFlags::PATH)
}

fn may_overwrite(flags: OFlags) -> bool {
    let is_new = flags.contains(OFlags::CREATE | OFlags::EXCL);
    !is_new && (flags.contains(OFlags::TRUNC) || is_for_writing(flags) && !flags.contains(OFlags::APPEND))
}

fn check_virtual_open(file: &VirtualFile, flags: OFlags) -> Result<(), Errno> {
    match file.content {
        _ if flags.contains(OFlags::CREATE | OFlags::EXCL) => Err(Errno::EXIST),
        Content::Link(_) if !flags.contains(OFlags::PATH) => Err(Errno::LOOP),
        Content::Directory(_) if is_for_writing(flags) => Err(Errno::ISDIR),
        Content::Directory(_) => Ok(()),
        _ if flags.contains(OFlags::DIRECTORY) => Err(Errno::NOTDIR),
        Content::Text(_) | Content::Uuid if is_for_writing(flags) => Err(Errno::ACCESS),
        _ => Ok(()),
    }
}

/// Returns `None` if the `open` changes no file, and cannot block.
fn open_host_file(
    supervisor: &mut Supervisor,
    tid: Tid,
    open: Registers,
    path: HostPath,
    flags: OFlags,
) -> Option<Handled> {
    if flags.contains(OFlags::TMPFILE) {
        return Some(note_anonymous_file(open, tid, path.metadata().ok()));
    }
    if flags.intersects(OFlags::PATH | OFlags::DIRECTORY) {
        return None;
    }
    let Ok(file) = path.metadata() else {
        return flags.contains(OFlags::CREATE).then(|| create_file(supervisor, tid, open, path, flags));
    };
    if file.file_type().is_fifo() && !supervisor.inodes.mounts.is_pipe_device(file.dev()) {
        return Some(open_fifo(supervisor, tid, open, &path, flags));
    }
    if is_users_terminal(supervisor, tid, &file) {
        return Some(Err(Errno::NXIO));
    }
    if supervisor.is_terminal(HostInode::of(&file)) {
        return Some(rewrite(open));
    }
    let is_cache =
        || path.for_supervisor.parent().is_some_and(|it| it.ends_with(BYTECODE_CACHE) && hides_cache(supervisor, it));
    if !is_for_writing(flags) && is_cache() {
        return Some(Err(Errno::NOENT));
    }
    supervisor.check_open_after_wipe(tid, &path.for_supervisor, &file, flags);
    supervisor.note_outside_open(tid, &path.for_supervisor, &file, flags);
    (file.is_file() && (is_for_writing(flags) || flags.contains(OFlags::TRUNC))).then(|| {
        let length = (flags.contains(OFlags::TRUNC) && !flags.contains(OFlags::CREATE | OFlags::EXCL)).then_some(0);
        let change = supervisor.begin_truncate(&path.for_supervisor, &file, length)?;
        on_success(open, move |supervisor, fd| {
            supervisor.finish_change(change);
            supervisor.note_opened_for_writing(&file);
            // A path such as `/dev/stdout` leads to a file that is open already.
            if !path.is_of_kernel() {
                supervisor.follow_if_outside(&path.for_supervisor, flags);
                supervisor.note_writer(tid, &path, flags);
            }
            if flags.contains(OFlags::TRUNC) {
                supervisor.note_modified(HostInode::of(&file));
            }
            Ok(fd)
        })
    })
}

fn create_file(supervisor: &mut Supervisor, tid: Tid, open: Registers, mut path: HostPath, flags: OFlags) -> Handled {
    let opened = path.for_supervisor.clone();
    if path.last_link == LastLink::Follow {
        path.for_supervisor = end_of_links(path.for_supervisor);
    }
    let change = supervisor.begin_name_change(FileChange::Create(&path.for_supervisor))?;
    on_success(open, move |supervisor, fd| {
        supervisor.finish_change(change);
        note_new_entry(supervisor, &path);
        supervisor.note_writer(tid, &path, flags);
        supervisor.follow_if_outside(&opened, flags);
        supervisor.note_outside_name(&path.for_supervisor);
        Ok(fd)
    })
}

/// Returns the entry to which a chain of dangling symbolic links leads. That is the one that `open` creates.
fn end_of_links(mut path: PathBuf) -> PathBuf {
    for _ in 0..MAX_SYMLINKS {
        let Ok(target) = fs::read_link(&path) else { break };
        path.pop();
        path.push(target);
    }
    path
}

fn is_users_terminal(supervisor: &Supervisor, tid: Tid, file: &Metadata) -> bool {
    file.file_type().is_char_device()
        && file.rdev() == CONTROLLING_TERMINAL
        && is_in_host_session(supervisor.tasks[tid].pid)
}

/// A blocking `open` of a FIFO waits until the other end is open. Then the supervisor holds both ends
/// for a moment, so that the kernel cannot block.
fn open_fifo(supervisor: &mut Supervisor, tid: Tid, open: Registers, path: &HostPath, flags: OFlags) -> Handled {
    let open_end =
        |access| rustix::fs::open(&path.for_supervisor, access | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty());
    let wait = |fifo| {
        Block(WaitReason::Event(EventWait { channels: vec![Channel::FileSystem], files: Vec::new(), fifo }), None)
    };
    let other_end = match flags & OFlags::ACCMODE {
        _ if flags.contains(OFlags::NONBLOCK) => None,
        OFlags::WRONLY => match open_end(OFlags::WRONLY) {
            Err(Errno::NXIO) => return Ok(wait(None)),
            writer => Some((writer?, None)),
        },
        OFlags::RDONLY => {
            // A reader that waits counts as a reader, and receives what is written meanwhile.
            let reader = match &supervisor.tasks[tid].interrupted {
                Some(Wait { reason: WaitReason::Event(EventWait { fifo: Some(reader), .. }), .. }) => Rc::clone(reader),
                _ => {
                    supervisor.tasks.waiters.notify(&Channel::FileSystem);
                    Rc::new(open_end(OFlags::RDONLY)?)
                }
            };
            if !has_had_writer(&reader) {
                return Ok(wait(Some(reader)));
            }
            Some((open_end(OFlags::WRONLY)?, Some(reader)))
        }
        _ => None,
    };
    execute(open, move |supervisor, result| {
        drop(other_end);
        supervisor.tasks.waiters.notify(&Channel::FileSystem);
        // Those who wait for this end go first, before this thread can read, or remove the FIFO.
        Ok(if result < 0 { PassThrough } else { Throttle { until: supervisor.clock.now(), result } })
    })
}

fn has_had_writer(reader: &OwnedFd) -> bool {
    // Without data, a read returns 0 if there is no writer.
    is_readable(reader) || rustix::io::read(reader, &mut [0]) == Err(Errno::AGAIN)
}

pub fn memfd_create(_: &mut Supervisor, call: &Syscall) -> Handled {
    note_anonymous_file(call.registers, call.tid, None)
}

fn note_anonymous_file(create: Registers, tid: Tid, directory: Option<Metadata>) -> Handled {
    on_success(create, move |supervisor, fd| {
        if let Ok(file) = fs::metadata(fd_link(tid, Fd(fd as i32))) {
            supervisor.note_created(HostInode::of(&file));
            supervisor.inodes.inherit_mount(&file, directory.as_ref());
            supervisor.note_unnamed_file(&file);
            if create.number() != libc::SYS_memfd_create {
                supervisor.follow_if_outside(fd_link(tid, Fd(fd as i32)).as_ref(), OFlags::empty());
                supervisor.note_writer(tid, &HostPath::of_fd(tid, Fd(fd as i32)), OFlags::empty());
            }
        }
        Ok(fd)
    })
}

/// `execve` and `execveat`.
pub fn execve(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    let arg = if call.number() == libc::SYS_execve { PathArg::FIRST } else { PathArg::FIRST_AT };
    match supervisor.locate(call.tid, call, arg, LastLink::Follow)? {
        PathTarget::Virtual(_) => Err(Errno::ACCESS),
        // The kernel resolves `self` alike, and the new program can see the path.
        PathTarget::Host(path)
            if !path.is_translated || path.given.starts_with(b"/proc/self/") || path.given.starts_with(b"/dev/") =>
        {
            supervisor.with_runtime_option(call.tid, call, &path.given).map_or(Ok(PassThrough), rewrite)
        }
        PathTarget::Host(path) => rewrite(supervisor.with_host_path(call.tid, call, arg, &path)?),
    }
}
