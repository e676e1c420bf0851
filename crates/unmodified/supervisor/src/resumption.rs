//! Resumes a thread until its next ptrace stop. The program's own code runs nowhere else, so tools that observe it
//! begin here.

use std::io;

use nix::libc;
use splitbrain_sys::ptrace;

use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::{Resumption, Until, WaitStatus, wait_for};

impl Supervisor {
    /// Runs a thread until it stops as requested, or exits. Stops that only an observer has caused stay hidden.
    pub fn run_thread(&mut self, tid: Tid, resumption: Resumption) -> io::Result<WaitStatus> {
        if self.debugger.is_some() {
            return self.run_debugged(tid, resumption);
        }
        if self.syscall_log.is_some() {
            return self.run_logging_syscalls(tid, resumption);
        }
        self.run_to_ptrace_stop(tid, resumption)
    }

    /// Runs a thread until any stop, or its exit. After `execve`, its leader stops in its place.
    pub fn run_to_ptrace_stop(&mut self, tid: Tid, wanted: Resumption) -> io::Result<WaitStatus> {
        let mut control = self.tasks[tid].control;
        let status = control.resume(tid, wanted, |resumption| self.resume_past_placements(tid, resumption))?;
        if self.tasks.thread(tid).is_some() {
            self.tasks[tid].control = control;
        }
        Ok(status)
    }

    /// Hides the stops of `placement/`: the thread stops next where it would if the filter had let the syscall pass.
    fn resume_past_placements(&mut self, tid: Tid, wanted: Resumption) -> io::Result<WaitStatus> {
        let mut status = self.resume_once(tid, wanted)?;
        while self.is_placement_stop(status) {
            let syscall = Registers::of(tid)?;
            let placed = self.with_fixed_address(tid, &syscall);
            placed.store(tid)?;
            let until_exit = if wanted.until == Until::Event { Until::Syscall } else { wanted.until };
            status = self.resume_once(tid, until_exit.into())?;
            if let WaitStatus::Exited(..) | WaitStatus::Signaled(..) = status {
                break;
            }
            let exit = Registers::of(tid)?;
            exit.with_args(syscall.args()).with_result(exit.result()).store(tid)?;
            self.note_mapping_change(tid, &placed, exit.result());
            if wanted.until == Until::Event {
                status = self.resume_once(tid, Until::Event.into())?;
            }
        }
        Ok(status)
    }

    fn resume_once(&mut self, tid: Tid, Resumption { until, signal }: Resumption) -> io::Result<WaitStatus> {
        match until {
            Until::Event => ptrace::cont(tid.as_pid(), signal.0)?,
            Until::Syscall => ptrace::syscall(tid.as_pid(), signal.0)?,
            Until::Instruction => ptrace::step(tid.as_pid(), signal.0)?,
        }
        // For a wait on any thread, the kernel looks at every tracee. That is needed only if it may hold
        // back the report until the other threads of the process have been reaped.
        let thread = &self.tasks[tid];
        let is_in_exec = matches!(thread.last_syscall, libc::SYS_execve | libc::SYS_execveat);
        let has_followers = tid == Tid::leader_of(thread.pid) && self.tasks[thread.pid].threads.len() > 1;
        let wanted = (!is_in_exec && !has_followers).then_some(tid);
        loop {
            let status = wait_for(wanted)?;
            match status {
                _ if status.tid() == tid => return Ok(status),
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_EXEC) => return Ok(status),
                // A process dies with all its threads, and the kernel reports the leader last.
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => self.on_thread_death(status),
                _ => _ = self.tasks.stopped_early.insert(status.tid()),
            }
        }
    }
}
