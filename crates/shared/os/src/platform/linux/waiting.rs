//! Reads from `/proc` what a blocked thread waits for.
//!
//! Any error gives `None`, which means "unknown": the process may have ended, or may not allow inspection.

use std::fs;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::net::{AddressFamily, SocketType, sockopt};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use splitbrain_sys::arch;

/// Returns whether the thread with this directory in `/proc` is blocked in a syscall that has no timeout.
pub(super) fn waits_without_timeout(thread: &Path) -> Option<bool> {
    // The file has the syscall number in decimal, and then the arguments in hexadecimal.
    let text = fs::read_to_string(thread.join("syscall")).ok()?;
    let mut words = text.split(' ');
    let number: libc::c_long = words.next()?.parse().ok()?;
    let mut argument = |index| {
        let digits = words.nth(index)?.strip_prefix("0x")?;
        u64::from_str_radix(digits, 16).ok()
    };
    // An infinite timeout is a null pointer, or a negative `int` of milliseconds.
    let is_negative_int = |milliseconds: u64| (milliseconds as i32) < 0;
    Some(match number {
        libc::SYS_accept | libc::SYS_accept4 | libc::SYS_recvfrom | libc::SYS_recvmsg | libc::SYS_read => true,
        libc::SYS_wait4 | libc::SYS_waitid => true,
        libc::SYS_futex => argument(3)? == 0,
        libc::SYS_ppoll => argument(2)? == 0,
        libc::SYS_pselect6 => argument(4)? == 0,
        libc::SYS_epoll_pwait => is_negative_int(argument(3)?),
        arch::SYS_poll => is_negative_int(argument(2)?),
        arch::SYS_select => argument(4)? == 0,
        arch::SYS_epoll_wait => is_negative_int(argument(3)?),
        _ => false,
    })
}

/// Returns whether a process has no timer, no socket with a timeout, and no TCP connection on which a reply may come.
pub(super) fn has_only_idle_descriptors(process: i32) -> Option<bool> {
    let directory = PathBuf::from(format!("/proc/{process}"));
    let pidfd = pidfd_open(rustix::process::Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
    let timers = fs::read(directory.join("timers")).ok()?;
    let mut is_idle = timers.is_empty();
    for entry in fs::read_dir(directory.join("fd")).ok()? {
        let entry = entry.ok()?;
        let target = fs::read_link(entry.path()).ok()?;
        let target = target.to_string_lossy();
        if let Some(kind) = target.strip_prefix("anon_inode:") {
            // Other kinds, such as a timerfd, can become ready without any input.
            is_idle &= ["[eventpoll]", "[eventfd]"].contains(&kind);
        } else if target.starts_with("socket:") {
            let fd = entry.file_name().to_str()?.parse().ok()?;
            let socket = pidfd_getfd(&pidfd, fd, PidfdGetfdFlags::empty()).ok()?;
            is_idle &= is_idle_socket(&socket).ok()?;
        }
    }
    Some(is_idle)
}

/// Returns whether a socket has no receive timeout, and is a listener, a datagram socket or a Unix socket.
fn is_idle_socket(socket: &OwnedFd) -> rustix::io::Result<bool> {
    if sockopt::socket_timeout(socket, sockopt::Timeout::Recv)?.is_some() {
        return Ok(false);
    }
    Ok(sockopt::socket_acceptconn(socket)?
        || sockopt::socket_type(socket)? == SocketType::DGRAM
        || sockopt::socket_domain(socket)? == AddressFamily::UNIX)
}
