//! A thread of the program.

use std::fs::File;
use std::rc::Rc;

use crate::abi::{Address, IoEvent, NULL};
use crate::arch::ThreadControl;
use crate::descriptors::Descriptor;
use crate::ids::{Pid, VirtualPid};
use crate::registers::Registers;
use crate::spin::state::ThreadSpin;
use crate::stalls::state::ThreadStalls;
use crate::time::Nanoseconds;
use crate::wait::{Wait, WaitReason};

/// A traced thread. Unless it is the one that runs, it is in a ptrace stop.
pub struct Thread {
    pub virtual_tid: VirtualPid,
    /// The process to which it belongs.
    pub pid: Pid,
    /// The futex that the kernel clears when the thread exits, or null. See set_tid_address(2).
    pub clear_child_tid: Address,
    /// Its `robust_list_head`, or null.
    pub robust_list: Address,
    /// The wait that has ended without a result, until the restarted syscall returns or blocks.
    pub interrupted: Option<Wait>,
    /// Whether it has waited for the `cost` of the syscall that it makes next.
    pub has_paid_for_syscall: bool,
    /// Whether a `poll` has just shown that its next syscall, a read, will not block.
    pub read_is_ready: bool,
    /// The number of the last syscall at which it has stopped.
    pub last_syscall: i64,
    /// The address of that syscall's instruction, or null.
    pub last_syscall_address: Address,
    /// When it last blocked in a syscall.
    pub blocked_at: Nanoseconds,
    pub control: ThreadControl,
    pub spin: ThreadSpin,
    pub stalls: ThreadStalls,
    pub cpu_time: Nanoseconds,
    pub nice: i32,
    /// The requests of its `io_submit` that wait for a slow disk.
    pub delayed_aio: Vec<AioCompletion>,
}

/// The result of an AIO request, and who is told of it.
pub struct AioCompletion {
    pub context: Address,
    pub event: IoEvent,
    pub eventfd: Option<File>,
}

impl Thread {
    pub fn new(pid: Pid, virtual_tid: VirtualPid) -> Self {
        Self {
            virtual_tid,
            pid,
            clear_child_tid: NULL,
            robust_list: NULL,
            interrupted: None,
            has_paid_for_syscall: false,
            read_is_ready: false,
            last_syscall: -1,
            last_syscall_address: NULL,
            control: ThreadControl::default(),
            spin: ThreadSpin::default(),
            stalls: ThreadStalls::default(),
            cpu_time: 0,
            blocked_at: 0,
            nice: 0,
            delayed_aio: Vec::new(),
        }
    }

    /// Returns whether the supervisor has restarted this syscall, which the program has made only once.
    pub fn is_retrying(&self, syscall: &Registers) -> bool {
        self.read_is_ready || self.interrupted.as_ref().is_some_and(|wait| wait.syscall.is_same_syscall(syscall))
    }

    /// Returns the file for which its current syscall has been waiting.
    pub fn awaited_file(&self) -> Option<Rc<Descriptor>> {
        let WaitReason::Event(watch) = &self.interrupted.as_ref()?.reason else { return None };
        watch.files.first().cloned()
    }

    /// Returns how many bytes its current read or write has transferred before it was restarted.
    pub fn transferred(&self) -> u64 {
        self.interrupted.as_ref().map_or(0, |wait| wait.transferred)
    }
}
