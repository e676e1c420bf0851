//! A process of the program, and what `/proc` tells about it.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use rustix::io::Errno;
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::abi::{Address, IoEvent, NULL};
use crate::descriptors::DescriptorTable;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::machine::credentials::Credentials;
use crate::machine::limits::Limits;
use crate::memory::AddressSpace;
use crate::spin::state::ProcessSpin;
use crate::stalls::state::Breakpoints;
use crate::syscall_buffer::state::Patches;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::timers::TimerId;
use crate::tracing::Signal;
use crate::vdso::VdsoClock;

/// The size of the scratch area: arguments of rewritten syscalls first, then the data of the vDSO.
pub const SCRATCH_BYTES: u64 = VDSO_DATA_OFFSET + 256;
/// There is room for a path of the maximum length, with a prefix.
pub const VDSO_DATA_OFFSET: u64 = 4_096 + 256;

/// A traced process.
pub struct Process {
    pub virtual_pid: VirtualPid,
    /// `None` if the supervisor has spawned it, or if it is an orphan that no tracee has adopted.
    pub parent: Option<Pid>,
    /// The id of the script's command from which it descends, if any.
    pub command: Option<u64>,
    pub memory: AddressSpace,
    /// The part of its stack that `exec.rs` has reserved for the supervisor; null before that.
    pub scratch: Address,
    /// The address below which `placement/` puts its mappings.
    pub mmap_base: Address,
    /// Oldest first.
    pub threads: Vec<Tid>,
    /// Processes that are created with `CLONE_FILES` share this.
    pub descriptors: Rc<DescriptorTable>,
    pub limits: Limits,
    /// `None` unless its ids are emulated and can change.
    pub credentials: Option<Credentials>,
    /// Its working directory, if that is in `/proc` or `/sys`. For the kernel it is `/proc` then.
    pub virtual_cwd: Option<String>,
    /// With emulated mounts, the path by which it has last entered a directory.
    pub entered_directory: Option<PathBuf>,
    /// Whether it has changed its user, groups or root directory, and so may see files differently.
    pub has_own_view: bool,
    /// Whether it or an ancestor has called `chroot`.
    pub has_called_chroot: bool,
    /// The completed requests of each of its AIO contexts.
    pub aio_contexts: BTreeMap<Address, VecDeque<IoEvent>>,
    pub cpu_time: Nanoseconds,
    /// The CPU time of the descendants that have been reaped.
    pub children_cpu_time: Nanoseconds,
    pub started_at: Nanoseconds,
    /// `None` if the kernel refuses `pidfd_open`.
    pidfd: Option<OwnedFd>,
    /// Whether it has created a signalfd, which is readable only when the process itself polls it.
    pub has_signalfd: bool,
    /// The signals whose action has `SA_RESTART`. Tracked only without `RESTARTS_AFTER_SIGNAL_STOP`.
    pub restarting_signals: u64,
    pub vdso_clock: VdsoClock,
    pub spin: ProcessSpin,
    pub breakpoints: Breakpoints,
    pub patches: Patches,
    pub is_go: bool,
    /// Whether the launcher has started a Go program, whose seccomp filter all descendants keep.
    pub has_go_filter: bool,
    /// The timers that have expired, and whose signals have not been delivered yet.
    pub expired_timers: VecDeque<(TimerId, Signal)>,
    /// Whether it has been sent a crash signal, so that a crash shows no bug. Its handler may raise another one.
    pub is_crash_provoked: bool,
    /// The signal with which a child has last crashed after it was provoked.
    pub provoked_child_crash: Option<Signal>,
    /// Whether it has exited, and its parent has not reaped it yet.
    pub is_zombie: bool,
}

impl Process {
    pub fn new(pid: Pid, virtual_pid: VirtualPid, started_at: Nanoseconds) -> io::Result<Self> {
        let pidfd = rustix::process::Pid::from_raw(pid.as_raw()).map(|pid| pidfd_open(pid, PidfdFlags::empty()));
        Ok(Self {
            virtual_pid,
            parent: None,
            command: None,
            memory: AddressSpace::open(pid)?,
            scratch: NULL,
            mmap_base: NULL,
            threads: Vec::new(),
            descriptors: Rc::default(),
            limits: Limits::default(),
            credentials: None,
            virtual_cwd: None,
            entered_directory: None,
            has_own_view: false,
            has_called_chroot: false,
            aio_contexts: BTreeMap::new(),
            cpu_time: 0,
            children_cpu_time: 0,
            started_at,
            pidfd: pidfd.and_then(Result::ok),
            has_signalfd: false,
            restarting_signals: 0,
            vdso_clock: VdsoClock::default(),
            spin: ProcessSpin::default(),
            breakpoints: Breakpoints::default(),
            patches: Patches::default(),
            is_go: false,
            has_go_filter: false,
            expired_timers: VecDeque::new(),
            is_crash_provoked: false,
            provoked_child_crash: None,
            is_zombie: false,
        })
    }

    /// Takes over what a child inherits from `parent`.
    pub fn inherit(&mut self, parent_pid: Pid, parent: &Self) {
        self.parent = Some(parent_pid);
        self.command = parent.command;
        self.scratch = parent.scratch;
        self.mmap_base = parent.mmap_base;
        self.has_signalfd = parent.has_signalfd;
        self.restarting_signals = parent.restarting_signals;
        self.vdso_clock = parent.vdso_clock;
        self.is_go = parent.is_go;
        self.has_go_filter = parent.has_go_filter;
        self.limits = parent.limits;
        self.credentials.clone_from(&parent.credentials);
        self.has_own_view = parent.has_own_view;
        self.has_called_chroot = parent.has_called_chroot;
        self.virtual_cwd.clone_from(&parent.virtual_cwd);
        self.entered_directory.clone_from(&parent.entered_directory);
        self.breakpoints = parent.breakpoints.forked();
        self.patches = parent.patches.clone();
        self.spin.inherit(&parent.spin);
    }

    /// Returns whether it runs the user's program, and no longer the one in `launcher.rs`.
    pub fn has_execed(&self) -> bool {
        self.scratch != NULL
    }

    /// Duplicates one of its fds with `pidfd_getfd`. `Supervisor::dup_fd` also works where that is refused, but slowly.
    pub fn getfd(&self, fd: Fd) -> Result<OwnedFd, Errno> {
        if fd.0 < 0 {
            return Err(Errno::BADF);
        }
        pidfd_getfd(self.pidfd.as_ref().ok_or(Errno::NOSYS)?, fd.0, PidfdGetfdFlags::empty())
    }

    /// Writes its `vdso_clock` to where its vDSO reads it.
    pub fn store_vdso_clock(&self) {
        self.vdso_clock.store(&self.memory, self.scratch + VDSO_DATA_OFFSET);
    }

    /// Stores its `vdso_clock`, with the read at which `spin/calibration.rs` takes the next sample.
    pub fn schedule_sample(&mut self) {
        let reads = self.spin.reads_per_sample(self.is_go);
        self.vdso_clock.next_sample = self.vdso_clock.reads.saturating_add(reads);
        self.store_vdso_clock();
    }

    /// Lets its vDSO answer so many further reads.
    pub fn allow_clock_reads(&mut self, reads: u64) {
        self.load_vdso_reads();
        self.vdso_clock.max_reads = self.vdso_clock.reads + reads;
        self.store_vdso_clock();
    }

    /// Makes all further reads of the current microsecond show its last nanosecond.
    pub fn freeze_vdso_clock(&mut self) {
        self.load_vdso_reads();
        self.vdso_clock.node_offset = MICROSECOND - 1;
        self.store_vdso_clock();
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
    read.is_ok() && memchr::memmem::find(&start, NOTE).is_some()
}

/// Returns for how many fds the kernel has room in the table of a thread.
pub fn fd_table_size(tid: Tid) -> Option<usize> {
    proc_field(&format!("/proc/{tid}/status"), "FDSize:")?.parse().ok()
}

/// Returns the parent that the kernel has for a process.
pub fn real_parent(pid: Pid) -> Option<Pid> {
    proc_field(&format!("/proc/{pid}/status"), "PPid:")?.parse().ok().map(Pid::from_raw)
}

/// Returns the content of `/proc/PID/fdinfo/FD`, which is empty if the fd is not open.
pub fn fdinfo(tid: Tid, fd: Fd) -> String {
    fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}")).unwrap_or_default()
}

/// Returns a field of `/proc/PID/fdinfo/FD`, such as `flags:`.
pub fn fdinfo_field(pid: Pid, fd: Fd, name: &str) -> Option<String> {
    proc_field(&format!("/proc/{pid}/fdinfo/{fd}"), name)
}

/// Returns whether a process has installed a handler for a signal.
pub fn has_handler(pid: Pid, signal: Signal) -> bool {
    is_in_status_set(pid, "SigCgt:", signal)
}

pub fn is_ignored(pid: Pid, signal: Signal) -> bool {
    is_in_status_set(pid, "SigIgn:", signal)
}

/// Unlike ptrace, `/proc` has the temporary mask of a syscall such as `sigsuspend`.
pub fn is_blocked(tid: Tid, signal: Signal) -> bool {
    signal != Signal::NONE && is_in_status_set(tid.as_pid(), "SigBlk:", signal)
}

fn is_in_status_set(pid: Pid, field: &str, signal: Signal) -> bool {
    let set = proc_field(&format!("/proc/{pid}/status"), field);
    set.and_then(|mask| u64::from_str_radix(&mask, 16).ok()).is_some_and(|mask| signal.is_in(mask))
}

fn proc_field(path: &str, name: &str) -> Option<String> {
    field_in(&proc_text(path)?, name).map(str::to_owned)
}

/// Reads a file in `/proc`. It need not be UTF-8, because the kernel may cut a thread's name within a character.
pub fn proc_text(path: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned())
}

/// Returns the value after `name` in the text of a file in `/proc`.
pub fn field_in<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()))
}
