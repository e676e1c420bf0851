//! Gives a node in real time a [private copy](crate::linked_originals) when it copies the link to an entry of the host.
//!
//! No supervisor sees the syscalls of such a node. So a seccomp filter stops `symlink`, and threads of the node's first
//! process decide each call. The program and each command have their own filter, and send its listener to that process.
//!
//! Deliberately missing: 32-bit programs, and hosts that allow no listener, because an outer container has one.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::fd::AsFd as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, lchown, symlink};
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::{io, thread};

use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow};
use rustix::thread::CapabilitySet;
use splitbrain_sys::arch::SYS_symlink;
use splitbrain_sys::{StoppedSyscall, SyscallListener, SyscallReply};

use crate::descriptors::{receive_descriptors, send_descriptors};
use crate::linked_originals::PrivateCopies;
use crate::linux::bpf::{ABI, ARM, I386, NUMBER, allow, if_equal, instruction, load};
use crate::linux::capabilities::{SERVER_CAPABILITIES, keep_capabilities};
use crate::private_folders::{host_directory_of, original_of_relative_link};

/// The abstract Unix socket of the first process, in the node's network namespace.
const SOCKET_NAME: &str = "splitbrain-links";

/// Starts the thread that accepts listeners. The caller must not have a filter yet, because the thread would inherit it.
pub(super) fn serve_link_copies() -> io::Result<()> {
    let socket = UnixListener::bind_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    // The main thread waits for SIGCHLD, so no other may take it.
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = thread::Builder::new().spawn(move || accept_listeners(&socket));
    mask.thread_set_mask()?;
    started.map(drop)
}

/// Lets the node's first process decide the `symlink` calls of this thread, and of all programs that it starts.
pub(super) fn forward_link_creations() -> io::Result<()> {
    let socket = UnixStream::connect_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    match SyscallListener::install(&filter()) {
        Ok(listener) => send_descriptors(&socket, &[listener.as_fd()], b"-"),
        // The node can run without the filter, and node-files.md says what it then lacks.
        Err(error) if error.raw_os_error() == Some(libc::EBUSY) => Ok(()),
        Err(error) => Err(error),
    }
}

fn filter() -> Vec<libc::sock_filter> {
    let stop = [instruction(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF)];
    let stops = [SYS_symlink, libc::SYS_symlinkat].map(|number| if_equal(number as u32, &stop)).concat();
    let program = [load(ABI), if_equal(I386, &allow()), if_equal(ARM, &allow()), load(NUMBER), stops, allow()].concat();
    program.iter().map(|it| libc::sock_filter { code: it.code, jt: it.jt, jf: it.jf, k: it.k }).collect()
}

fn accept_listeners(socket: &UnixListener) -> io::Result<()> {
    // Commands are no descendants of this process, so Yama would not let it read their memory.
    keep_capabilities(SERVER_CAPABILITIES | CapabilitySet::SYS_PTRACE)?;
    for connection in socket.incoming().flatten() {
        // Without a thread the listener is closed, and `symlink` fails instead of waiting.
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
            let _ = listener.reply(&syscall, decide(&syscall));
        }
    }
}

fn decide(syscall: &StoppedSyscall) -> SyscallReply {
    let process = PathBuf::from(format!("/proc/{}", syscall.tid));
    let Some((original, link)) = copied_link(syscall, &process) else { return SyscallReply::Execute };
    match link_to_copy(&process, &original, &link) {
        Ok(()) => SyscallReply::Succeed,
        Err(error) => SyscallReply::Fail(error.raw_os_error().unwrap_or(libc::EIO)),
    }
}

/// Returns the original and the path of the new link, if a syscall copies a link to an entry of the host.
fn copied_link(syscall: &StoppedSyscall, process: &Path) -> Option<(PathBuf, PathBuf)> {
    let memory = File::open(process.join("mem")).ok()?;
    let target = read_path(&memory, syscall.args[0])?;
    let original = if private_copies().contains(&target) { target } else { original_of_relative_link(&target)? };
    let has_directory = syscall.number == libc::SYS_symlinkat;
    let directory = if has_directory { syscall.args[1] as i32 } else { libc::AT_FDCWD };
    let path = read_path(&memory, syscall.args[if has_directory { 2 } else { 1 }])?;
    let link = match path.strip_prefix("/") {
        Ok(relative) => process.join("root").join(relative),
        Err(_) if directory == libc::AT_FDCWD => process.join("cwd").join(path),
        Err(_) => process.join(format!("fd/{directory}")).join(path),
    };
    Some((original, link))
}

fn read_path(memory: &File, address: u64) -> Option<PathBuf> {
    let mut bytes = vec![0; libc::PATH_MAX as usize];
    // The read is short if the mapping ends.
    let count = memory.read_at(&mut bytes, address).ok()?;
    let length = bytes[..count].iter().position(|byte| *byte == 0)?;
    bytes.truncate(length);
    Some(OsString::from_vec(bytes).into())
}

/// Returns the node's copies. They are in its `/tmp`, which survives a restart, unless it shares all of that with the host.
fn private_copies() -> PrivateCopies {
    let tmp = Path::new("/tmp");
    PrivateCopies::inside(if host_directory_of(tmp).exists() { tmp } else { Path::new("/dev/shm") })
}

/// Creates a link to a new copy of the original. Both belong to the user of a process.
fn link_to_copy(process: &Path, original: &Path, link: &Path) -> io::Result<()> {
    // `cp` tries the name before it removes an older link.
    if link.symlink_metadata().is_ok() {
        return Err(io::Error::from_raw_os_error(libc::EEXIST));
    }
    let owner = fs::metadata(process)?;
    let mut give_to_owner = |path: &Path| {
        // Only root's programs can have switched to another user.
        let _ = lchown(path, Some(owner.uid()), Some(owner.gid()));
    };
    symlink(private_copies().add(original, &mut give_to_owner)?, link)?;
    give_to_owner(link);
    Ok(())
}
