//! Finds out whether a program can continue only after input from outside.
//!
//! A wrong yes would stop a correct program, so whatever is unknown or unreadable counts as possible progress.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;
use rustix::net::{AddressFamily, SocketType, sockopt};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use splitbrain_container::SANDBOX_COMMAND;

use crate::activity::threads_below;

/// The threads of a program that all wait without a timeout, with their counts of context switches. If two stalls are
/// equal, no thread has run in between.
#[derive(PartialEq, Eq)]
pub(super) struct Stall(BTreeMap<PathBuf, Vec<String>>);

impl Stall {
    /// Returns `None` if a thread below `guard` may continue by itself.
    pub fn below(guard: Pid) -> Option<Self> {
        let stalled = |thread: PathBuf| {
            let status = fs::read_to_string(thread.join("status")).ok()?;
            let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
            // `/proc` does not show the timer of `alarm`, only the handler of its signal.
            let handles_alarm = u64::from_str_radix(field("SigCgt:")?, 16).ok()? & 1 << (libc::SIGALRM - 1) != 0;
            let is_stalled = field("State:")?.starts_with('S')
                && !handles_alarm
                && waits_without_timeout(&thread)?
                && has_only_idle_descriptors(field("Tgid:")?.parse().ok()?)?;
            let switches = status.lines().filter(|line| line.contains("ctxt_switches")).map(str::to_owned);
            is_stalled.then(|| (thread, switches.collect()))
        };
        threads_below(guard)
            .into_iter()
            .filter(|thread| !is_of_sandbox(thread))
            .map(stalled)
            .collect::<Option<_>>()
            .map(Self)
    }
}

/// Returns whether a thread belongs to the sandbox around the program, which polls its resource use.
fn is_of_sandbox(thread: &Path) -> bool {
    let command_line = fs::read_to_string(thread.join("cmdline")).unwrap_or_default();
    command_line.split('\0').take(SANDBOX_COMMAND.len()).eq(SANDBOX_COMMAND)
}

fn waits_without_timeout(thread: &Path) -> Option<bool> {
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
        #[cfg(target_arch = "x86_64")]
        libc::SYS_poll => is_negative_int(argument(2)?),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_select => argument(4)? == 0,
        #[cfg(target_arch = "x86_64")]
        libc::SYS_epoll_wait => is_negative_int(argument(3)?),
        _ => false,
    })
}

/// Returns whether a process has no timer, no socket with a timeout, and no TCP connection on which a reply may come.
fn has_only_idle_descriptors(process: i32) -> Option<bool> {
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
