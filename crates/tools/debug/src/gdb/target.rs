//! Answers gdb's questions about the stopped process, and keeps its breakpoints.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;

use gdbstub::common::Tid;
use gdbstub::target::ext::auxv::AuxvOps;
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{MultiThreadBase, MultiThreadResumeOps};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, HwWatchpoint, HwWatchpointOps, SwBreakpoint, SwBreakpointOps, WatchKind,
};
use gdbstub::target::ext::exec_file::ExecFileOps;
use gdbstub::target::ext::host_io::HostIoOps;
use gdbstub::target::ext::monitor_cmd::MonitorCmdOps;
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetError, TargetResult};
use splitbrain_container::debug_link::{MAX_WATCHED_WORDS, StopPlan, StoppedThread, watched_words};
use splitbrain_os::features::HostFeature;
use splitbrain_os::platform::platform;
use splitbrain_sys::arch::USER_SPACE_END;

use crate::debuggee::Debuggee;
use crate::gdb::registers::{HostArch, RegisterPacket};

const READ_ONLY: &str = "memory and registers are read-only, because a write would change the run";

/// How gdb wants the process to move next.
#[derive(Clone, Copy)]
pub enum Motion {
    Forward,
    ReverseContinue,
    ReverseStep(Tid),
    /// It stays, for this reason.
    Refused(&'static str),
}

pub struct GdbTarget<'a> {
    pub debuggee: &'a mut Debuggee,
    /// The threads at the current stop.
    pub threads: Vec<StoppedThread>,
    pub plan: StopPlan,
    pub motion: Motion,
    /// Whether Ctrl-C ends the next motion before it begins.
    pub is_interrupt_due: bool,
    /// Whether gdb is about to step over a watched write, which the process has already passed.
    pub skips_next_step: bool,
    /// The thread that gdb has last named in a request to resume.
    pub resumed_thread: Option<i32>,
    /// The files that gdb has opened, by fd.
    pub files: BTreeMap<u32, File>,
    /// The code at each breakpoint so far. gdb sets them again at a time when their library is not loaded yet.
    known: StopPlan,
}

impl<'a> GdbTarget<'a> {
    pub fn new(debuggee: &'a mut Debuggee) -> io::Result<Self> {
        Ok(Self {
            threads: debuggee.threads()?,
            debuggee,
            plan: StopPlan::default(),
            motion: Motion::Forward,
            is_interrupt_due: false,
            skips_next_step: false,
            resumed_thread: None,
            files: BTreeMap::new(),
            known: StopPlan::default(),
        })
    }

    pub fn thread(&self, tid: Tid) -> Option<&StoppedThread> {
        self.threads.iter().find(|thread| gdb_tid(thread.id) == tid)
    }

    /// The protocol has only numbers for errors, so the reason goes to the terminal.
    pub fn explain(&self, reason: &str) {
        (self.debuggee.setup.tell)(&format!("note: {reason}"));
    }

    fn refuse<T>(&self, reason: &str) -> TargetResult<T, Self> {
        self.explain(reason);
        Err(TargetError::NonFatal)
    }
}

/// Returns why these ranges cannot be watched, if that is so.
pub fn watch_refusal(ranges: &[Range<u64>]) -> Option<String> {
    if let Some(why) = HostFeature::Breakpoints.refusal(&platform().own_program()) {
        return Some(format!("watchpoints need debug registers, but {why}"));
    }
    if ranges.iter().any(|range| range.end > USER_SPACE_END) {
        return Some("the watched address is outside of the process".to_owned());
    }
    watched_words(ranges).nth(MAX_WATCHED_WORDS)?;
    Some(format!(
        "at most {MAX_WATCHED_WORDS} aligned words of 8 bytes can be watched; choose one field, with `watch -l`"
    ))
}

pub fn gdb_tid(id: i32) -> Tid {
    Tid::new(id as usize).expect("a virtual tid is positive")
}

/// Fills a buffer from an offset in `bytes`, and returns how much has fitted.
pub fn fill(buffer: &mut [u8], bytes: &[u8], offset: u64, max_length: usize) -> usize {
    let rest = bytes.get(offset as usize..).unwrap_or_default();
    let length = rest.len().min(buffer.len()).min(max_length);
    buffer[..length].copy_from_slice(&rest[..length]);
    length
}

/// Implements the methods by which `gdbstub` asks for extensions.
macro_rules! extensions {
    ($($method:ident -> $operations:ty),*) => {
        $(fn $method(&mut self) -> Option<$operations> { Some(self) })*
    };
}
pub(super) use extensions;

impl Target for GdbTarget<'_> {
    type Arch = HostArch;
    type Error = io::Error;

    fn base_ops(&mut self) -> BaseOps<'_, HostArch, io::Error> {
        BaseOps::MultiThread(self)
    }

    /// Without this, gdb would accept `catch fork`, which never stops.
    fn use_fork_stop_reason(&self) -> bool {
        false
    }

    fn use_vfork_stop_reason(&self) -> bool {
        false
    }

    /// gdb would probe for it with an empty write.
    fn use_x_upcase_packet(&self) -> bool {
        false
    }

    extensions!(support_breakpoints -> BreakpointsOps<'_, Self>, support_monitor_cmd -> MonitorCmdOps<'_, Self>);
    extensions!(support_auxv -> AuxvOps<'_, Self>, support_exec_file -> ExecFileOps<'_, Self>);
    extensions!(support_host_io -> HostIoOps<'_, Self>);
}

impl MultiThreadBase for GdbTarget<'_> {
    fn read_registers(&mut self, packet: &mut RegisterPacket, tid: Tid) -> TargetResult<(), Self> {
        *packet = RegisterPacket::of(self.thread(tid).ok_or(TargetError::NonFatal)?);
        Ok(())
    }

    fn write_registers(&mut self, _: &RegisterPacket, _: Tid) -> TargetResult<(), Self> {
        self.refuse(READ_ONLY)
    }

    fn read_addrs(&mut self, address: u64, buffer: &mut [u8], _: Tid) -> TargetResult<usize, Self> {
        let bytes = self.debuggee.read(address, buffer.len())?;
        if bytes.is_empty() { Err(TargetError::NonFatal) } else { Ok(fill(buffer, &bytes, 0, bytes.len())) }
    }

    fn write_addrs(&mut self, _: u64, _: &[u8], _: Tid) -> TargetResult<(), Self> {
        self.refuse(READ_ONLY)
    }

    fn list_active_threads(&mut self, add: &mut dyn FnMut(Tid)) -> io::Result<()> {
        for thread in &self.threads {
            add(gdb_tid(thread.id));
        }
        Ok(())
    }

    extensions!(support_resume -> MultiThreadResumeOps<'_, Self>);
    extensions!(support_thread_extra_info -> ThreadExtraInfoOps<'_, Self>);
}

impl ThreadExtraInfo for GdbTarget<'_> {
    fn thread_extra_info(&self, tid: Tid, buffer: &mut [u8]) -> io::Result<usize> {
        let text = self.thread(tid).map_or("has exited", |thread| &thread.description);
        Ok(fill(buffer, text.as_bytes(), 0, text.len()))
    }
}

impl Breakpoints for GdbTarget<'_> {
    extensions!(support_sw_breakpoint -> SwBreakpointOps<'_, Self>, support_hw_watchpoint -> HwWatchpointOps<'_, Self>);
}

impl SwBreakpoint for GdbTarget<'_> {
    fn add_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        self.debuggee.add_breakpoint(&mut self.known, address)?;
        let Some(code) = self.known.breakpoints.get(&address) else { return Ok(false) };
        self.plan.breakpoints.insert(address, code.clone());
        Ok(true)
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        self.plan.breakpoints.remove(&address);
        Ok(true)
    }
}

impl HwWatchpoint for GdbTarget<'_> {
    fn add_hw_watchpoint(&mut self, address: u64, length: u64, kind: WatchKind) -> TargetResult<bool, Self> {
        if kind != WatchKind::Write {
            return self.refuse("only changes can be watched; use `watch`");
        }
        self.plan.watched.push(address..address.saturating_add(length));
        if let Some(reason) = watch_refusal(&self.plan.watched) {
            self.plan.watched.pop();
            return self.refuse(&reason);
        }
        Ok(true)
    }

    fn remove_hw_watchpoint(&mut self, address: u64, length: u64, _: WatchKind) -> TargetResult<bool, Self> {
        if let Some(index) =
            self.plan.watched.iter().position(|range| *range == (address..address.saturating_add(length)))
        {
            self.plan.watched.remove(index);
        }
        Ok(true)
    }
}
