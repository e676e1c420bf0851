//! Answers the requests of `master debug` about a stopped process.

use std::path::Path;

use splitbrain_container::debug_link::{DebugReport, DebugRequest, DebugStop, DebugStopCause};

use crate::debugger::state::{AttachTarget, Debugger};
use crate::debugger::view::NodeView;
use crate::ids::Tid;

impl Debugger {
    /// Announces the supervisor, and returns when the debugger has sent its first plan.
    pub(super) fn greet(&mut self, node: &NodeView<'_>, above_tmp: Option<&Path>) {
        self.send(&DebugReport::Hello(above_tmp.map(|directory| node.path_from_outside(directory))));
        self.serve(node, None);
    }

    /// Reports a stop, and returns when the debugger has a new plan.
    pub(super) fn stop(&mut self, node: &NodeView<'_>, tid: Tid, cause: DebugStopCause) {
        let thread = node.tasks[tid].virtual_tid.0;
        let address = (node.registers_of)(tid).map_or(0, |registers| registers.pc());
        self.send(&DebugReport::Stopped(DebugStop { moment: self.moment, thread, address, cause }));
        node.watchdog.pause();
        self.serve(node, Some(tid));
        node.watchdog.restart_limit();
        // The new plan may watch other ranges.
        self.update_watched(|range| node.read(tid, range));
    }

    /// Answers requests until one resumes the node. No thread has stopped before the program starts.
    fn serve(&mut self, node: &NodeView<'_>, stopped: Option<Tid>) {
        let tid = || stopped.expect("the debugger asks only about a stopped process");
        while let Some(request) = self.receive() {
            let report = match request {
                DebugRequest::Resume(plan) => {
                    self.plan = plan;
                    return;
                }
                DebugRequest::Attach(executable, pid) => {
                    self.wanted = Some(AttachTarget { executable, pid });
                    continue;
                }
                DebugRequest::Interrupt => continue,
                DebugRequest::Threads => DebugReport::Threads(node.stopped_threads(tid())),
                DebugRequest::Read(range) => DebugReport::Bytes(node.read(tid(), &range)),
                DebugRequest::Locate(path) => DebugReport::Path(node.locate(tid(), &path)),
                DebugRequest::InstructionBefore(end) => {
                    DebugReport::Addresses(Vec::from_iter(node.instruction_before(tid(), end)))
                }
                DebugRequest::Writer => DebugReport::Frames(node.frames_of_writer(tid(), &mut self.code)),
                DebugRequest::PanicFunctions => DebugReport::Addresses(node.panic_functions(tid(), &mut self.code)),
            };
            self.send(&report);
        }
    }
}
