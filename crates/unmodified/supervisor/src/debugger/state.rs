//! What a supervisor keeps for `master debug`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::net::UnixStream;

use rustix::net::{RecvFlags, recv};
use splitbrain_container::RawPath;
use splitbrain_container::debug_link::{
    DebugReport, DebugRequest, NodeMoment, ProcessImage, StopPlan, receive_message, send_message,
};

use crate::abi::Address;
use crate::code::file::CodeFiles;
use crate::ids::{Tid, VirtualPid};

/// The supervisor's end of the link to `master debug`.
pub struct Debugger {
    link: UnixStream,
    pub(super) moment: NodeMoment,
    /// The thread that runs since that moment, and whether it has left the kernel.
    pub(super) last_thread: Option<Tid>,
    pub(super) has_run_code: bool,
    /// The processes that have been reported since their last `execve`.
    pub(super) images: BTreeMap<VirtualPid, ProcessImage>,
    pub(super) wanted: Option<AttachTarget>,
    pub(super) debugged: Option<VirtualPid>,
    pub(super) code: CodeFiles,
    pub(super) plan: StopPlan,
    /// The last content of each watched range.
    pub(super) values: Vec<Vec<u8>>,
    /// The instruction at which each thread has arrived, and which it has not completed. An arrival counts only once.
    pub(super) arrivals: BTreeMap<Tid, Address>,
}

/// The process that the user wants to debug.
pub(super) struct AttachTarget {
    pub executable: RawPath,
    /// `None` for the first process that is not a command of the script.
    pub pid: Option<i32>,
}

impl AttachTarget {
    fn matches(&self, image: &ProcessImage) -> bool {
        let is_wanted_process = match self.pid {
            Some(pid) => pid == image.pid,
            None => !image.is_command,
        };
        is_wanted_process && self.executable == image.executable
    }
}

impl Debugger {
    pub(super) fn new(link: UnixStream, incarnation: u64) -> Self {
        Self {
            link,
            moment: NodeMoment { incarnation, ..NodeMoment::default() },
            last_thread: None,
            has_run_code: false,
            images: BTreeMap::new(),
            wanted: None,
            debugged: None,
            plan: StopPlan::default(),
            code: CodeFiles::default(),
            values: Vec::new(),
            arrivals: BTreeMap::new(),
        }
    }

    pub fn begin_step(&mut self, step: u64) {
        self.moment = NodeMoment { step, index: 0, ..self.moment };
    }

    pub(super) fn end_step(&mut self) {
        self.moment.index = NodeMoment::END_OF_STEP;
        self.has_run_code = false;
    }

    pub fn moment(&self) -> NodeMoment {
        self.moment
    }

    /// Takes back the moments of an attempt that the program cannot have noticed.
    pub fn rewind_to(&mut self, moment: NodeMoment) {
        self.moment = moment;
    }

    pub(super) fn begin_moment(&mut self, tid: Tid) {
        self.moment = self.moment.next();
        self.last_thread = Some(tid);
        self.has_run_code = false;
    }

    /// Reports a new process, and attaches to it if it is the first that the user wants.
    pub(super) fn add_image(&mut self, image: ProcessImage) {
        if self.wanted.as_ref().is_some_and(|wanted| wanted.matches(&image)) {
            self.debugged.get_or_insert(VirtualPid(image.pid));
        }
        self.send(&DebugReport::Seen(image.clone(), self.moment, None));
        self.images.insert(VirtualPid(image.pid), image);
    }

    /// Forgets a process that has called `execve`.
    pub fn remove_image(&mut self, pid: VirtualPid) {
        self.images.remove(&pid);
        self.debugged.take_if(|debugged| *debugged == pid);
    }

    pub(super) fn has_reached_goal(&self) -> bool {
        self.plan.until.is_some_and(|until| self.moment >= until)
    }

    /// Returns whether the plan can stop a thread before the next moment.
    pub(super) fn is_observing(&self) -> bool {
        let StopPlan { breakpoints, watched, step, .. } = &self.plan;
        self.has_reached_goal() || !breakpoints.is_empty() || !watched.is_empty() || step.is_some()
    }

    /// Returns the addresses through which the plan steps this thread, if it does.
    pub(super) fn step_range(&self, thread: VirtualPid) -> Option<&Range<Address>> {
        match &self.plan.step {
            Some((stepping, range)) if *stepping == thread.0 => Some(range),
            _ => None,
        }
    }

    /// If the user has interrupted the run, plans a stop at the next moment. A second interrupt stops at once.
    pub(super) fn poll_interrupt(&mut self) {
        let is_readable = recv(&self.link, &mut [0_u8; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT).is_ok();
        if is_readable && self.receive().is_some() {
            // A rerun can return exactly to a moment, but not to where real time has stopped a thread.
            let is_repeated = self.plan.until.is_some_and(|until| until <= self.moment.next());
            self.plan.until = Some(if is_repeated { self.moment } else { self.moment.next() });
        }
    }

    pub(super) fn send(&self, report: &DebugReport) {
        // An error means that the debugger has left, which `receive` handles.
        let _ = send_message(&self.link, report);
    }

    /// Waits for a request. If the debugger has left, nothing stops the process any more.
    pub(super) fn receive(&mut self) -> Option<DebugRequest> {
        let request = receive_message(&self.link).ok();
        if request.is_none() {
            self.wanted = None;
            self.debugged = None;
            self.plan = StopPlan::default();
        }
        request
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn connected() -> (Debugger, UnixStream) {
        let (link, master) = UnixStream::pair().unwrap();
        (Debugger::new(link, 0), master)
    }

    #[test]
    fn attaches_to_the_first_matching_process_that_is_not_a_command() {
        let (mut debugger, _master) = connected();
        debugger.wanted = Some(AttachTarget { executable: PathBuf::from("db").into(), pid: None });
        for (pid, name, is_command) in [(2, "sh", false), (3, "db", true), (4, "db", false), (5, "db", false)] {
            let executable = PathBuf::from(name).into();
            debugger.add_image(ProcessImage { pid, executable, names: Vec::new(), is_command });
        }
        assert_eq!(debugger.debugged, Some(VirtualPid(4)));
        debugger.remove_image(VirtualPid(4));
        assert_eq!(debugger.debugged, None);
    }

    #[test]
    fn first_interrupt_waits_for_the_next_moment_and_second_stops_at_once() {
        let (mut debugger, master) = connected();
        for expected in [debugger.moment().next(), debugger.moment()] {
            send_message(&master, &DebugRequest::Interrupt).unwrap();
            debugger.poll_interrupt();
            assert_eq!(debugger.plan.until, Some(expected));
        }
    }

    #[test]
    fn closed_link_cancels_the_plan() {
        let (mut debugger, master) = connected();
        debugger.plan.watched.push(0..8);
        assert!(debugger.is_observing());
        drop(master);
        assert!(debugger.receive().is_none());
        assert!(!debugger.is_observing());
    }
}
