//! The ids of threads, processes and open files.
//!
//! Real ids differ in each run, so they must never reach the program: it sees only [`VirtualPid`]s.
//! The real id of a process is a [`Pid`], and that of a thread a [`Tid`].

use std::fmt;

pub use nix::unistd::Pid;

/// The kernel's id of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tid(Pid);

impl Tid {
    pub const fn from_raw(tid: i32) -> Self {
        Self(Pid::from_raw(tid))
    }

    /// Returns the thread group leader of a process: the thread whose tid is the pid.
    pub const fn leader_of(pid: Pid) -> Self {
        Self(pid)
    }

    pub const fn as_raw(self) -> i32 {
        self.0.as_raw()
    }

    /// Returns the tid for `ptrace`, `waitpid` and `/proc`, which take one in place of a pid.
    pub const fn as_pid(self) -> Pid {
        self.0
    }
}

/// The id of a process or thread as the program sees it. It is the same in every run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct VirtualPid(pub i32);

impl VirtualPid {
    /// Stands for any process that is not supervised, as 0 does for one outside a pid namespace.
    pub const OUTSIDE: Self = Self(0);
    /// The parent of the program's main process.
    pub const SUPERVISOR: Self = Self(9_999);
    /// The parent of orphans.
    pub const INIT: Self = Self(1);

    /// Returns the pid of a node's main process. It changes with each restart.
    pub fn of_main_process(node: u64, incarnation: u64) -> Self {
        const FIRST: i32 = 10_000;
        const PER_NODE: i32 = 100;
        Self(FIRST + PER_NODE * slot_of(node) + (incarnation % PER_NODE as u64) as i32)
    }

    /// Returns the id of the first thread or process that is created on a node after that.
    pub fn of_first_child(node: u64) -> Self {
        const FIRST: i32 = 1_000_000;
        const PER_NODE: i32 = 1_000;
        Self(FIRST + PER_NODE * slot_of(node))
    }

    /// Reads a `pid_t` from a syscall argument. The kernel ignores the upper half of the register.
    pub const fn from_arg(arg: u64) -> Self {
        Self(arg as i32)
    }
}

/// Nodes get separate ranges of pids, because programs build unique ids from them.
fn slot_of(node: u64) -> i32 {
    (node % 1_000) as i32
}

impl From<VirtualPid> for i64 {
    fn from(pid: VirtualPid) -> Self {
        pid.0.into()
    }
}

/// A file descriptor of a tracee. It means nothing in the supervisor's own process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fd(pub i32);

impl Fd {
    pub const CWD: Self = Self(nix::libc::AT_FDCWD);

    pub const fn to_arg(self) -> u64 {
        self.0.cast_unsigned() as u64
    }

    /// Reads an fd from a syscall argument. The kernel ignores the upper half of the register.
    pub const fn from_arg(arg: u64) -> Self {
        Self(arg as i32)
    }
}

impl fmt::Display for Tid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl fmt::Display for VirtualPid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl fmt::Display for Fd {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}
