//! Protects the user's files from a node in real time, which sees the host's entries as symbolic links.
//!
//! - Copying such a link, as `cp -r` does, copies the original. Otherwise writes to the supposed copy would change it.
//! - Renaming such a link fails with `EXDEV`, so `mv` copies it.
//! - Removing a file behind such a link fails with `EPERM`, if the file is older than the node.
//!
//! No supervisor sees the syscalls of such a node. So a seccomp filter stops these calls, and threads of the node's first
//! process decide each. The program and each command have their own filter, and send its listener to that process.
//! `io_uring` cannot bypass the filter, because `socket_filter.rs` refuses it.
//!
//! Deliberately missing: protection in the cases of [`MissingProtection`], of which the master warns.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, lchown};
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;
use std::{io, thread};

use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow};
use rustix::thread::CapabilitySet;
use seccompiler::BpfProgram;
use splitbrain_os::platform::platform;
use splitbrain_os::tree_copy::copy_tree;
use splitbrain_sys::arch;
use splitbrain_sys::{StoppedSyscall, SyscallListener, SyscallReply};

use crate::descriptors::{receive_descriptors, send_descriptors};
use crate::linux::bpf::{ABI, ARM, I386, NUMBER, allow, if_equal, instruction, load};
use crate::linux::capabilities::{SERVER_CAPABILITIES, keep_capabilities};
use crate::missing_protection::MissingProtection;
use crate::private_folders::{MACHINE_ALIAS, host_directory_of};

/// The abstract Unix socket of the first process, in the node's network namespace.
const SOCKET_NAME: &str = "splitbrain-links";

const STOPPED_SYSCALLS: [SyscallNumbers; 8] = [
    SyscallNumbers { native: arch::SYS_symlink, i386: 83, arm: 83 },
    SyscallNumbers { native: libc::SYS_symlinkat, i386: 304, arm: 331 },
    SyscallNumbers { native: arch::SYS_unlink, i386: 10, arm: 10 },
    SyscallNumbers { native: arch::SYS_rmdir, i386: 40, arm: 40 },
    SyscallNumbers { native: libc::SYS_unlinkat, i386: 301, arm: 328 },
    SyscallNumbers { native: arch::SYS_rename, i386: 38, arm: 38 },
    SyscallNumbers { native: libc::SYS_renameat, i386: 302, arm: 329 },
    SyscallNumbers { native: libc::SYS_renameat2, i386: 353, arm: 382 },
];

/// The numbers of one syscall for 64-bit and 32-bit programs. Its arguments are the same for all.
struct SyscallNumbers {
    native: i64,
    i386: i64,
    arm: i64,
}

/// Starts the thread that accepts listeners. The caller must not have a filter yet, because the thread would inherit it.
pub(super) fn serve_name_changes() -> io::Result<()> {
    let socket = UnixListener::bind_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    // The main thread waits for SIGCHLD, so no other may take it.
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = thread::Builder::new().spawn(move || accept_listeners(&socket));
    mask.thread_set_mask()?;
    started.map(drop)
}

/// Lets the node's first process decide the [`STOPPED_SYSCALLS`] of this thread, and of all programs that it starts.
pub(super) fn forward_name_changes() -> io::Result<()> {
    let socket = UnixStream::connect_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    match SyscallListener::install(&filter()) {
        Ok(listener) => send_descriptors(&socket, &[listener.as_fd()], b"-"),
        Err(error) if error.raw_os_error() == Some(libc::EBUSY) => MissingProtection::NoListener.record(),
        Err(error) => Err(error),
    }
}

fn filter() -> Vec<libc::sock_filter> {
    let program = [
        load(ABI),
        if_equal(I386, &filter_of_abi(|it| it.i386)),
        if_equal(ARM, &filter_of_abi(|it| it.arm)),
        filter_of_abi(|it| it.native),
    ];
    program.iter().flatten().map(|it| libc::sock_filter { code: it.code, jt: it.jt, jf: it.jf, k: it.k }).collect()
}

fn filter_of_abi(number: fn(&SyscallNumbers) -> i64) -> BpfProgram {
    let stop = [instruction(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF)];
    let stops = STOPPED_SYSCALLS.map(|syscall| if_equal(number(&syscall) as u32, &stop));
    [load(NUMBER), stops.concat(), allow()].concat()
}

fn accept_listeners(socket: &UnixListener) -> io::Result<()> {
    // Commands are no descendants of this process, so Yama would not let it read their memory.
    keep_capabilities(SERVER_CAPABILITIES | CapabilitySet::SYS_PTRACE)?;
    // One failed `accept` must not end the service for all other processes.
    for connection in socket.incoming().flatten() {
        // Without a thread the listener is closed, and a stopped syscall fails instead of waiting.
        let _ = thread::Builder::new().spawn(move || serve(&connection));
    }
    Ok(())
}

/// Decides the syscalls of one filter, until no process has that filter any more.
fn serve(connection: &UnixStream) -> io::Result<()> {
    let (_, mut files) = receive_descriptors(connection, &mut [0])?;
    let Some(listener) = files.pop().map(SyscallListener::from) else { return Ok(()) };
    loop {
        let mut polled = [PollFd::new(listener.as_fd(), PollFlags::POLLIN)];
        match poll(&mut polled, PollTimeout::NONE) {
            Err(nix::Error::EINTR) => continue,
            result => result?,
        };
        if polled[0].revents().is_some_and(|events| events.contains(PollFlags::POLLHUP)) {
            return Ok(());
        }
        // Both calls fail only if the syscall has been interrupted, and then nobody waits for its result.
        if let Ok(syscall) = listener.receive() {
            let _ = listener.reply(&syscall, reply_to(&listener, &syscall));
        }
    }
}

fn reply_to(listener: &SyscallListener, syscall: &StoppedSyscall) -> SyscallReply {
    let process = PathBuf::from(format!("/proc/{}", syscall.tid));
    if let Ok(memory) = File::open(process.join("mem")) {
        return decide(&Caller { syscall, process, memory }).unwrap_or(SyscallReply::Execute);
    }
    // A caller that was killed has no memory either. It never sees the reply, and needs no warning.
    if !listener.is_waiting(syscall) {
        return SyscallReply::Fail(libc::EPERM);
    }
    // The program must still be able to remove its own files, provided that the user can be told of the risk.
    match MissingProtection::UnreadableMemory.record() {
        Ok(()) => SyscallReply::Execute,
        Err(_) => SyscallReply::Fail(libc::EPERM),
    }
}

/// Returns `None` if the syscall does not concern the host's entries, or has an invalid path, which the kernel reports.
fn decide(caller: &Caller<'_>) -> Option<SyscallReply> {
    let number = caller.native_number()?;
    let is_exchange = number == libc::SYS_renameat2 && caller.argument(4) as u32 & libc::RENAME_EXCHANGE != 0;
    match number {
        arch::SYS_symlink => decide_link(caller, &caller.path(None, 1)?),
        libc::SYS_symlinkat => decide_link(caller, &caller.path(Some(1), 2)?),
        arch::SYS_unlink | arch::SYS_rmdir => decide_removal(&caller.path(None, 0)?),
        libc::SYS_unlinkat => decide_removal(&caller.path(Some(0), 1)?),
        arch::SYS_rename => decide_rename(&caller.path(None, 0)?),
        _ if is_exchange => decide_rename(&caller.path(Some(0), 1)?).or(decide_rename(&caller.path(Some(2), 3)?)),
        _ => decide_rename(&caller.path(Some(0), 1)?),
    }
}

fn decide_link(caller: &Caller<'_>, link: &Path) -> Option<SyscallReply> {
    let original = original_of_relative_link(&caller.text(0)?)?;
    let owner = fs::metadata(&caller.process).ok()?;
    let mut give_to_owner = |path: &Path| {
        // Only root's programs can have switched to another user.
        let _ = lchown(path, Some(owner.uid()), Some(owner.gid()));
    };
    Some(match copy_tree(&original, link, &mut give_to_owner) {
        Ok(()) => SyscallReply::Succeed,
        Err(error) => SyscallReply::Fail(error.raw_os_error().unwrap_or(libc::EIO)),
    })
}

fn decide_rename(entry: &Path) -> Option<SyscallReply> {
    original_of_relative_link(&fs::read_link(entry).ok()?)?;
    Some(SyscallReply::Fail(libc::EXDEV))
}

fn decide_removal(entry: &Path) -> Option<SyscallReply> {
    let entry = entry.parent()?.canonicalize().ok()?.join(entry.file_name()?);
    let mut covered = ["/tmp", "/dev/shm"].map(Path::new).into_iter();
    let original = covered.find_map(|it| Some(it.join(entry.strip_prefix(host_directory_of(it)).ok()?)))?;
    let file = entry.symlink_metadata().ok()?;
    let birth = platform().birth_time(&entry, &file).or(file.modified().ok())?;
    // Nodes may share a directory of the host, and must then be able to remove their own files from it.
    if first_start().is_ok_and(|start| birth >= start) {
        return None;
    }
    // The error code alone would not tell the user why.
    // The removal is refused even if this message cannot be written.
    let _ = writeln!(
        io::stderr(),
        "splitbrain: a node may not remove your {}; remove it before the run",
        original.display()
    );
    Some(SyscallReply::Fail(libc::EPERM))
}

/// Returns the entry of the host for which a link with this target stands in real time. A program that copies the link
/// may have made its target absolute.
fn original_of_relative_link(target: &Path) -> Option<PathBuf> {
    let names = target.components().skip_while(|part| !matches!(part, Component::Normal(_)));
    let absolute: PathBuf = [Component::RootDir].into_iter().chain(names).collect();
    let directory = absolute.parent()?;
    (directory.parent()? == Path::new(MACHINE_ALIAS)).then_some(absolute)
}

/// Returns when the node's `/tmp` was created, which survives a restart. If that is unknown, this start counts.
fn first_start() -> io::Result<SystemTime> {
    let tmp = Path::new("/tmp");
    match platform().birth_time(tmp, &tmp.metadata()?) {
        Some(birth) if host_directory_of(tmp).exists() => Ok(birth),
        _ => fs::symlink_metadata(MACHINE_ALIAS)?.modified(),
    }
}

/// The thread that waits in a syscall.
struct Caller<'a> {
    syscall: &'a StoppedSyscall,
    /// Its directory in `/proc`.
    process: PathBuf,
    memory: File,
}

impl Caller<'_> {
    fn native_number(&self) -> Option<i64> {
        let number = |it: &SyscallNumbers| match self.syscall.abi {
            I386 => it.i386,
            ARM => it.arm,
            _ => it.native,
        };
        STOPPED_SYSCALLS.iter().find(|it| number(it) == self.syscall.number).map(|it| it.native)
    }

    fn argument(&self, index: usize) -> u64 {
        let register = self.syscall.args[index];
        // A 32-bit syscall ignores the upper half of a register.
        if matches!(self.syscall.abi, I386 | ARM) { u64::from(register as u32) } else { register }
    }

    /// Returns this process's path for the arguments at these positions.
    fn path(&self, dirfd: Option<usize>, path: usize) -> Option<PathBuf> {
        let directory = dirfd.map_or(libc::AT_FDCWD, |index| self.argument(index) as i32);
        let path = self.text(path)?;
        Some(match path.strip_prefix("/") {
            Ok(relative) => self.process.join("root").join(relative),
            Err(_) if directory == libc::AT_FDCWD => self.process.join("cwd").join(path),
            Err(_) => self.process.join(format!("fd/{directory}")).join(path),
        })
    }

    fn text(&self, index: usize) -> Option<PathBuf> {
        let mut bytes = vec![0; libc::PATH_MAX as usize];
        // The read is short if the mapping ends.
        let count = self.memory.read_at(&mut bytes, self.argument(index)).ok()?;
        let length = bytes[..count].iter().position(|byte| *byte == 0)?;
        bytes.truncate(length);
        Some(OsString::from_vec(bytes).into())
    }
}
