//! Counts moments, and tells `master debug` at which of them each process can be stopped.

use std::fs;

use splitbrain_container::debug_link::{DebugReport, DebugStopCause, ProcessFault, ProcessImage};
use splitbrain_core::wire::supervisor::crash_signal;

use crate::debugger::state::Debugger;
use crate::debugger::view::NodeView;
use crate::ids::Tid;
use crate::process::{Process, has_handler, is_ignored};
use crate::tracing::Signal;

impl Debugger {
    /// Begins the moment in which the scheduler resumes a thread, perhaps with a signal.
    pub(super) fn on_resume(&mut self, node: &NodeView<'_>, tid: Tid, signal: Option<Signal>) {
        let process = node.tasks.process_of(tid);
        // What the launcher does depends on the host.
        if !process.has_execed() {
            return;
        }
        self.begin_moment(tid);
        if !self.images.contains_key(&process.virtual_pid) {
            self.add_image(image_of(process, tid));
        }
        // Any signal may be the last thing that happens to the process.
        if let Some(signal) = signal {
            let pid = node.tasks[tid].pid;
            // Java and Go handle `SIGSEGV` routinely.
            let is_crash = crash_signal(signal.0).is_some() && !has_handler(pid, signal) && !is_ignored(pid, signal);
            self.offer_stop(node, tid, is_crash.then_some(ProcessFault::Signal(signal.0)));
        }
    }

    /// Begins the last moment of a process that calls `exit_group`.
    pub(super) fn on_exit(&mut self, node: &NodeView<'_>, tid: Tid, code: u8) {
        self.begin_moment(tid);
        let fault = if code == 0 { None } else { Some(ProcessFault::Exit(code)) };
        self.offer_stop(node, tid, fault);
    }

    /// Offers a stop of each live process, at the end of a step.
    pub(super) fn offer_all_processes(&mut self, node: &NodeView<'_>) {
        for pid in node.tasks.live_processes() {
            if let Some(&tid) = node.tasks[pid].threads.first() {
                self.offer_stop(node, tid, None);
            }
        }
    }

    /// Offers a stop of the thread that ran last, because of which the node cannot continue.
    pub(super) fn offer_stuck_thread(&mut self, node: &NodeView<'_>) {
        if let Some(tid) = self.last_thread
            && node.tasks.thread(tid).is_some()
        {
            self.offer_stop(node, tid, Some(ProcessFault::Stuck));
        }
    }

    /// Reports that the process of a thread can be stopped now, and stops it if there is a reason.
    fn offer_stop(&mut self, node: &NodeView<'_>, tid: Tid, fault: Option<ProcessFault>) {
        let pid = node.tasks.process_of(tid).virtual_pid;
        let Some(image) = self.images.get(&pid) else { return };
        self.send(&DebugReport::Seen(image.clone(), self.moment, fault));
        if self.debugged != Some(pid) {
            return;
        }
        self.stop_if_changed(node, tid);
        match fault {
            Some(fault) => self.stop(node, tid, DebugStopCause::Fault(fault)),
            None => self.stop_if_reached(node, tid),
        }
    }
}

/// Describes a process, so that the user can choose it. What `/proc` refuses to tell stays empty.
fn image_of(process: &Process, tid: Tid) -> ProcessImage {
    /// An interpreter, an option and a script.
    const NAMED_WORDS: usize = 3;
    let line = fs::read(format!("/proc/{tid}/cmdline")).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    let words = line.split_terminator('\0').take(NAMED_WORDS);
    let file_names = words.filter_map(|word| word.rsplit('/').next());
    ProcessImage {
        pid: process.virtual_pid.0,
        executable: fs::read_link(format!("/proc/{tid}/exe")).unwrap_or_default().into(),
        names: file_names.map(str::to_owned).collect(),
        is_command: process.command.is_some(),
    }
}
