//! A process of the program, and what `/proc` tells about it.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::path::Path;

use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::abi::{Address, NULL};
use crate::ids::{Fd, Pid, VirtualPid};
use crate::memory::AddressSpace;
use crate::timers::TimerId;
use crate::tracing::Signal;
use crate::vdso::VdsoClock;

/// The size of the scratch area: arguments of rewritten syscalls first, then the data of the vDSO.
pub const SCRATCH_BYTES: u64 = 512;
pub const VDSO_DATA_OFFSET: u64 = 256;

/// A traced process.
#[derive(Debug)]
pub struct Process {
    pub virtual_pid: VirtualPid,
    /// `None` if the supervisor has spawned it.
    pub parent: Option<Pid>,
    /// The id of the script's command from which it descends, if any.
    pub command: Option<u64>,
    pub memory: AddressSpace,
    /// The part of its stack that `exec.rs` has reserved for the supervisor; null before that.
    pub scratch: Address,
    /// Caches whether its fd 0 is the pipe that the supervisor feeds.
    pub has_node_stdin: Option<bool>,
    /// `None` if the kernel refuses `pidfd_open`.
    pidfd: Option<OwnedFd>,
    /// Whether it has created a signalfd, which is readable only when the process itself polls it.
    pub has_signalfd: bool,
    pub vdso_clock: VdsoClock,
    pub is_go: bool,
    /// The timers that have expired, and whose signals have not been delivered yet.
    pub expired_timers: VecDeque<(TimerId, Signal)>,
    /// Whether it has exited, and its parent has not reaped it yet.
    pub is_zombie: bool,
}

impl Process {
    pub fn new(pid: Pid, virtual_pid: VirtualPid) -> io::Result<Self> {
        let pidfd = rustix::process::Pid::from_raw(pid.as_raw()).map(|pid| pidfd_open(pid, PidfdFlags::empty()));
        Ok(Self {
            virtual_pid,
            parent: None,
            command: None,
            memory: AddressSpace::open(pid)?,
            scratch: NULL,
            has_node_stdin: None,
            pidfd: pidfd.and_then(Result::ok),
            has_signalfd: false,
            vdso_clock: VdsoClock::default(),
            is_go: false,
            expired_timers: VecDeque::new(),
            is_zombie: false,
        })
    }

    /// Takes over what a child inherits from `parent`.
    pub fn forked_from(self, parent_pid: Pid, parent: &Self) -> Self {
        let Self { command, scratch, has_signalfd, vdso_clock, is_go, .. } = *parent;
        Self { parent: Some(parent_pid), command, scratch, has_signalfd, vdso_clock, is_go, ..self }
    }

    /// Returns whether it runs the user's program, and no longer the launcher in `spawn.rs`.
    pub fn has_execed(&self) -> bool {
        self.scratch != NULL
    }

    /// Duplicates one of its fds into the supervisor, unless the kernel refuses.
    pub fn dup_fd(&self, fd: Fd) -> Option<OwnedFd> {
        let pidfd = self.pidfd.as_ref().filter(|_| fd.0 >= 0)?;
        pidfd_getfd(pidfd, fd.0, PidfdGetfdFlags::empty()).ok()
    }

    /// Writes its `vdso_clock` to where its vDSO reads it.
    pub fn store_vdso_clock(&self) {
        self.vdso_clock.store(&self.memory, self.scratch + VDSO_DATA_OFFSET);
    }

    /// Updates its `vdso_clock` with the reads that its vDSO has counted.
    pub fn load_vdso_reads(&mut self) {
        self.vdso_clock.load_reads(&self.memory, self.scratch + VDSO_DATA_OFFSET);
    }
}

/// Returns whether an executable is written in Go, by the ELF note near the start of the file.
pub fn is_go(executable: &Path) -> bool {
    const NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
    let mut start = Vec::new();
    let read = File::open(executable).and_then(|file| file.take(8192).read_to_end(&mut start));
    read.is_ok() && start.windows(NOTE.len()).any(|bytes| bytes == NOTE)
}

/// What is mapped at an address.
pub struct Mapping {
    pub is_shared: bool,
    /// The device and inode of the mapped file.
    pub file_id: String,
    pub path: Option<String>,
    /// The offset of the address in that file.
    pub offset: u64,
}

/// Looks up an address in `/proc/PID/maps`.
pub fn mapping_at(pid: Pid, address: Address) -> Option<Mapping> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).ok()?;
    maps.lines().find_map(|line| {
        // "7f00-7f10 rw-s 00001000 00:01 1025 /dev/shm/name"
        let mut fields = line.split_ascii_whitespace();
        let (start, end) = fields.next()?.split_once('-')?;
        let hex = |text| u64::from_str_radix(text, 16).ok();
        let (start, end) = (hex(start)?, hex(end)?);
        let is_shared = fields.next()?.ends_with('s');
        let offset = hex(fields.next()?)?;
        let file_id = format!("{} {}", fields.next()?, fields.next()?);
        let path = fields.next().map(str::to_owned);
        (start..end).contains(&address).then(|| Mapping { is_shared, file_id, path, offset: address - start + offset })
    })
}

/// Returns a field of `/proc/PID/fdinfo/FD`, such as `flags:`.
pub fn fdinfo_field(pid: Pid, fd: Fd, name: &str) -> Option<String> {
    proc_field(&format!("/proc/{pid}/fdinfo/{fd}"), name)
}

/// Returns whether a process has installed a handler for a signal.
pub fn has_handler(pid: Pid, signal: Signal) -> bool {
    let caught = proc_field(&format!("/proc/{pid}/status"), "SigCgt:");
    caught.and_then(|mask| u64::from_str_radix(&mask, 16).ok()).is_some_and(|mask| signal.is_in(mask))
}

fn proc_field(path: &str, name: &str) -> Option<String> {
    fs::read_to_string(path).ok()?.lines().find_map(|line| Some(line.strip_prefix(name)?.trim().to_owned()))
}
