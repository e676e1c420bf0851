//! Reads from `/proc` what a blocked thread waits for.

use std::fs;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::net::{AddressFamily, SocketType, sockopt};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use splitbrain_sys::arch;

pub(super) fn waits_without_timeout(thread: &Path) -> Option<bool> {
    let text = fs::read_to_string(thread.join("syscall")).ok()?;
    let mut words = text.split(' ');
    let number: libc::c_long = words.next()?.parse().ok()?;
    let mut argument = |index| u64::from_str_radix(words.nth(index)?.strip_prefix("0x")?, 16).ok();
    let is_negative_int = |milliseconds: u64| milliseconds & 1 << 31 != 0;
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
    let mut is_idle = fs::read(directory.join("timers")).ok()?.is_empty();
    for entry in fs::read_dir(directory.join("fd")).ok()? {
        let entry = entry.ok()?;
        let target = fs::read_link(entry.path()).ok()?;
        let target = target.to_string_lossy();
        if let Some(kind) = target.strip_prefix("anon_inode:") {
            is_idle &= ["[eventpoll]", "[eventfd]"].contains(&kind);
        } else if target.starts_with("socket:") {
            let number = entry.file_name().to_str()?.parse().ok()?;
            let socket = pidfd_getfd(&pidfd, number, PidfdGetfdFlags::empty()).ok()?;
            is_idle &= sockopt::socket_timeout(&socket, sockopt::Timeout::Recv).ok()?.is_none()
                && (sockopt::socket_acceptconn(&socket).ok()?
                    || sockopt::socket_type(&socket).ok()? == SocketType::DGRAM
                    || sockopt::socket_domain(&socket).ok()? == AddressFamily::UNIX);
        }
    }
    Some(is_idle)
}
