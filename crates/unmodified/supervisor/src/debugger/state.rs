//! What a supervisor keeps for `master debug`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::os::unix::net::UnixStream;

use rustix::net::{RecvFlags, recv};
use splitbrain_container::RawPath;
use splitbrain_container::debug_link::{
    DebugReport, DebugRequest, NodeMoment, ProcessImage, StopPlan, receive_message, send_message,
};

use crate::abi::Address;
use crate::code::file::CodeFiles;
use crate::ids::{Tid, VirtualPid};

pub struct Debugger {
    link: UnixStream,
    pub moment: NodeMoment,
    /// The thread that runs since that moment, and whether it has left the kernel.
    pub(super) last_thread: Option<Tid>,
    pub(super) has_run_code: bool,
    /// The processes that have been reported since their last `execve`.
    pub(super) images: BTreeMap<VirtualPid, ProcessImage>,
    /// See [`DebugRequest::Attach`].
    pub(super) wanted: Option<(RawPath, Option<i32>)>,
    pub(super) debugged: Option<VirtualPid>,
    pub(super) code: RefCell<CodeFiles>,
    pub(super) plan: StopPlan,
    /// The last content of each watched range.
    pub(super) values: Vec<Vec<u8>>,
    /// The instruction at which each thread has arrived, and which it has not completed. An arrival counts only once.
    pub(super) arrivals: BTreeMap<Tid, Address>,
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
            code: RefCell::default(),
            values: Vec::new(),
            arrivals: BTreeMap::new(),
        }
    }

    pub fn begin_step(&mut self, step: u64) {
        self.moment = NodeMoment { step, index: 0, ..self.moment };
    }

    pub(super) fn begin_moment(&mut self, tid: Tid) {
        self.moment = self.moment.next();
        self.last_thread = Some(tid);
        self.has_run_code = false;
    }

    pub(super) fn add_image(&mut self, image: ProcessImage) {
        if let Some((executable, pid)) = &self.wanted
            && *executable == image.executable
            && pid.map_or(!image.is_command, |pid| pid == image.pid)
        {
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
