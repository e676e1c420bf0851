//! Serves the stopped syscalls of programs that have no supervisor, for `wipe_monitor.rs` and `attribute_limits.rs`.
//!
//! The program and each command have their own filter, and send its listener over a socket. It goes to the first process
//! of a node that has namespaces, and otherwise to the guard. Each listener gets a thread there.

use std::io::{Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::sync::Arc;
use std::{io, thread};

use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl::set_no_new_privs;
use nix::sys::signal::{SigSet, SigmaskHow};
use rustix::thread::CapabilitySet;
use splitbrain_sys::{StoppedSyscall, SyscallListener, SyscallReply};

use crate::descriptors::{receive_descriptors, send_descriptors};
use crate::guard::GuardConfig;
use crate::linux::attribute_limits::{ATTRIBUTE_SYSCALLS, AttributeLimits};
use crate::linux::capabilities::{SERVER_CAPABILITIES, keep_capabilities};
use crate::linux::stopped_syscalls::{Caller, SyscallNumbers, native_number, stop_syscalls};
use crate::linux::wipe_monitor::{WATCHED_SYSCALLS, WipeMonitor};
use crate::wipe_findings::{WipeFinding, WipeMonitorConfig};

/// The abstract Unix socket of the first process, in the node's network namespace.
const SOCKET_NAME: &str = "splitbrain-syscalls";

/// Starts the thread that accepts listeners. The caller must not have a filter yet, because the thread would inherit it.
pub(super) fn serve_node(monitor: Option<Arc<WipeMonitor>>) -> io::Result<()> {
    let socket = UnixListener::bind_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    spawn_without_signals(move || accept_listeners(&socket, monitor.as_ref()))
}

/// Lets the node's first process serve this thread, and all programs that it starts. A command has no `wipe`, so the
/// first process says whether it is watched.
pub(super) fn forward_to_first_process(wipe: Option<&WipeMonitorConfig>) -> io::Result<()> {
    let mut socket = UnixStream::connect_addr(&SocketAddr::from_abstract_name(SOCKET_NAME)?)?;
    let mut is_watched = [0];
    socket.read_exact(&mut is_watched)?;
    if is_watched == [0] {
        return Ok(());
    }
    match stop_syscalls(&WATCHED_SYSCALLS) {
        Ok(listener) => send_descriptors(&socket, &[listener.as_fd()], b"-"),
        Err(error) if matches!(error.raw_os_error(), Some(libc::EBUSY | libc::EINVAL)) => {
            wipe.map_or(Ok(()), |wipe| wipe.report(&WipeFinding::Unwatched))
        }
        Err(error) => Err(error),
    }
}

/// Returns the syscalls of its program that a guard must see.
pub(super) fn syscalls_for_guard(config: &GuardConfig) -> Vec<SyscallNumbers> {
    let watched = config.wipe.iter().flat_map(|_| WATCHED_SYSCALLS);
    watched.chain(config.writable_paths().into_iter().flat_map(|_| ATTRIBUTE_SYSCALLS)).collect()
}

/// Starts the thread that serves the program of a guard.
pub(super) fn serve_program(program: UnixStream, config: &GuardConfig) -> io::Result<()> {
    let monitor = config.wipe.clone().map(WipeMonitor::new);
    let limits = config.writable_paths().map(AttributeLimits::new);
    spawn_without_signals(move || serve(&program, monitor.as_ref(), limits.as_ref()))
}

/// Lets the guard decide the [`syscalls_for_guard`] of this thread, and those of all programs that it starts.
pub(super) fn forward_to_guard(guard: &UnixStream, config: &GuardConfig) -> io::Result<()> {
    set_no_new_privs()?;
    match stop_syscalls(&syscalls_for_guard(config)) {
        Ok(listener) => send_descriptors(guard, &[listener.as_fd()], b"-"),
        Err(_) => config.wipe.as_ref().map_or(Ok(()), |wipe| wipe.report(&WipeFinding::Unwatched)),
    }
}

/// The main thread waits for SIGCHLD, so no other may take it.
fn spawn_without_signals(work: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = thread::Builder::new().spawn(work);
    mask.thread_set_mask()?;
    started.map(drop)
}

fn accept_listeners(socket: &UnixListener, monitor: Option<&Arc<WipeMonitor>>) -> io::Result<()> {
    // Commands are no descendants of this process, so Yama would not let it read their memory.
    keep_capabilities(SERVER_CAPABILITIES | CapabilitySet::SYS_PTRACE)?;
    // One failed `accept` must not end the service for all other processes.
    for mut connection in socket.incoming().flatten() {
        let monitor = monitor.filter(|monitor| monitor.watches_new_commands()).cloned();
        // Without a thread the connection is closed, and the other process fails instead of waiting.
        let _ = thread::Builder::new().spawn(move || {
            connection.write_all(&[u8::from(monitor.is_some())])?;
            monitor.map_or(Ok(()), |monitor| serve(&connection, Some(&monitor), None))
        });
    }
    Ok(())
}

/// Decides the syscalls of one filter, until no process has that filter any more.
fn serve(connection: &UnixStream, monitor: Option<&WipeMonitor>, limits: Option<&AttributeLimits>) -> io::Result<()> {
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
            let _ = listener.reply(&syscall, reply_to(&listener, &syscall, monitor, limits));
        }
    }
}

fn reply_to(
    listener: &SyscallListener,
    syscall: &StoppedSyscall,
    monitor: Option<&WipeMonitor>,
    limits: Option<&AttributeLimits>,
) -> SyscallReply {
    // Only our own process that starts a command is outside the node's PID namespace.
    if syscall.tid == 0 {
        return SyscallReply::Execute;
    }
    let caller = Caller::of(syscall);
    // A caller that was killed has no memory either. It never sees the reply, and needs no warning.
    if caller.is_none() && !listener.is_waiting(syscall) {
        return SyscallReply::Fail(libc::EPERM);
    }
    if let Some((monitor, number)) = monitor.zip(native_number(syscall, &WATCHED_SYSCALLS)) {
        return monitor.reply_to(number, caller.as_ref());
    }
    if let Some((limits, number)) = limits.zip(native_number(syscall, &ATTRIBUTE_SYSCALLS)) {
        return limits.reply_to(number, caller.as_ref());
    }
    SyscallReply::Execute
}
