//! What a node keeps in order to save stacks.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use splitbrain_container::{SAVE_STACKS, StackFiles};
use splitbrain_core::base::Time;

use crate::code::file::CodeFiles;
use crate::ids::VirtualPid;
use crate::time::Nanoseconds;

pub struct NodeStacks {
    pub(super) output: StackFiles,
    pub(super) code: RefCell<CodeFiles>,
    /// Whether the master waits for the stacks of all threads.
    pub is_requested: Arc<AtomicBool>,
    /// The time of the current step. An order is executed before the clock advances to that.
    pub step_time: Time,
    /// The last refused syscall of each process that has not got over it.
    pub(super) refusals: BTreeMap<VirtualPid, RefusedSyscall>,
}

pub(super) struct RefusedSyscall {
    pub number: i64,
    pub result: i64,
    pub time: Nanoseconds,
    pub later_syscalls: u32,
}

impl NodeStacks {
    /// Begins to listen for the master's requests.
    pub fn listen(output: StackFiles) -> io::Result<Self> {
        let is_requested = Arc::default();
        signal_hook::flag::register(SAVE_STACKS as i32, Arc::clone(&is_requested))?;
        splitbrain_sys::unblock_stdin_on(SAVE_STACKS as i32)?;
        Ok(Self { output, code: RefCell::default(), is_requested, step_time: Time(0), refusals: BTreeMap::new() })
    }
}
