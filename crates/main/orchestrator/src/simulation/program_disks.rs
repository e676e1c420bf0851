//! The disks of supervised programs: passes faults to the supervisors, records their disk calls, and decides crashes.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::CrashPoint;
use splitbrain_core::trace::{Death, Event, NodeEvent};
use splitbrain_core::wire::program_disk::{CallFault, CrashOutcome, DiskOrder};

use crate::crash::{CrashAtCall, PendingCrash};
use crate::disk::{DiskAfterCrash, FaultSource, NodeState};
use crate::hosts::DiskAnswer;
use crate::run_error::RunError;
use crate::simulation::node::SimulatedNode;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns whether a server has exited at its last start, on the files that an earlier disk error has left.
    #[must_use]
    pub fn has_refused_start(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.start.is_refused)
    }

    /// Returns the disk fault that may have caused the exit of a node.
    pub(super) fn explain_exit(&mut self, name: NodeName, state: NodeState) -> Option<FaultSource> {
        let now = self.now;
        self.node(name).explain_exit(state, now)
    }

    /// Returns whether a supervisor simulates the disk of a server, or did so before the server died.
    #[must_use]
    pub fn has_program_disk(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.program.setup.is_some())
    }

    /// Returns how many disk calls a supervised server has made in this run.
    #[must_use]
    pub fn disk_calls(&self, name: NodeName) -> u64 {
        self.nodes.get(name).map_or(0, |node| node.disk.program.calls)
    }

    /// Removes a server's next crash at a call, because the script has reached its command.
    pub fn take_crash_at_call(&mut self, server: NodeName) -> Option<CrashAtCall> {
        let index = self.crashes_at_calls.iter().position(|crash| crash.server == server)?;
        Some(self.crashes_at_calls.remove(index))
    }

    /// Returns whether a server is down because of a crash at a call, whose command the script has not reached yet.
    #[must_use]
    pub fn has_crashed_early(&self) -> bool {
        self.crashes_at_calls.iter().any(|crash| crash.keeps_server_down)
    }

    /// Returns the index of a server's next crash at a call, unless that has happened.
    fn next_crash_at_call(&self, server: NodeName) -> Option<usize> {
        let index = self.crashes_at_calls.iter().position(|crash| crash.server == server)?;
        let has_happened = self.crashes_at_calls[index].happened_at.is_some();
        if has_happened { None } else { Some(index) }
    }

    /// Returns the number of the call at which a server must lose power.
    pub(super) fn crash_call(&self, name: NodeName, node: &SimulatedNode) -> Option<u64> {
        // A script names the call by a count from now, or by its number. The earlier of the two applies.
        let by_count = match node.pending_crash {
            Some(PendingCrash { point: CrashPoint::AfterCalls(left), is_cancelled: false, .. }) => {
                Some(node.disk.program.calls.saturating_add(left).saturating_add(1))
            }
            Some(_) | None => None,
        };
        let by_number = self.next_crash_at_call(name).map(|index| self.crashes_at_calls[index].call);
        [by_count, by_number].into_iter().flatten().min()
    }

    /// Records that a server has started with a simulated disk.
    pub(super) fn begin_disk(&mut self, name: NodeName) -> Result<(), RunError> {
        for crash in self.crashes_at_calls.iter_mut().filter(|crash| crash.server == name) {
            crash.keeps_server_down = false;
        }
        let is_in_image = self.spec_of(name).is_some_and(|spec| spec.image.is_some());
        let node = self.node(name);
        node.disk.program.is_in_setup = is_in_image;
        if !node.capabilities().supervisor {
            node.disk.note_setup(None);
        }
        let Some(setup) = node.disk.program.setup.clone() else { return Ok(()) };
        self.record(Event::Node(name, NodeEvent::DiskOrdered(&DiskOrder::Begin(setup))))
    }

    /// Ends the setup of a server in an image, if it has become ready. This precedes its next step, and its death.
    pub(super) fn end_setup_if_ready(&mut self, name: NodeName) -> Result<(), RunError> {
        let node = self.node(name);
        if !node.disk.program.is_in_setup || node.readiness().is_some() {
            return Ok(());
        }
        let disk = &mut node.disk.program;
        disk.is_in_setup = false;
        disk.installation_calls.get_or_insert(disk.calls);
        // Without such a sign, the first writes may be data.
        let says_when_ready = self.spec_of(name).is_some_and(|spec| spec.port.is_some() || spec.ready.is_some());
        if says_when_ready { self.report_file_change(name, &DiskOrder::EndSetup) } else { Ok(()) }
    }

    /// Returns how many disk calls a server in an image had made when it was first ready.
    #[must_use]
    pub fn installation_calls(&self, name: NodeName) -> Option<u64> {
        self.nodes.get(name)?.disk.program.installation_calls
    }

    /// Tells a supervisor before its step how the faults of its disk have changed.
    pub(super) fn update_disk_faults(&mut self, name: NodeName) -> Result<(), RunError> {
        let Some(node) = self.nodes.get(name).filter(|node| node.disk.program.setup.is_some()) else { return Ok(()) };
        let crash_at = self.crash_call(name, node);
        let disk = &mut self.node(name).disk;
        let faults = disk.active_faults(crash_at);
        let Some(setup) = &mut disk.program.setup else { return Ok(()) };
        if setup.faults == faults {
            return Ok(());
        }
        setup.faults = faults.clone();
        self.order_disk(name, &DiskOrder::Faults(faults)).map(drop)
    }

    /// Sends a supervisor a control message for its disk. The trace gets it too, so that a replay can repeat it.
    fn order_disk(&mut self, name: NodeName, order: &DiskOrder) -> Result<DiskAnswer, RunError> {
        self.record(Event::Node(name, NodeEvent::DiskOrdered(order)))?;
        let answer = self.node(name).stepped().expect("it is alive and supervised").order_disk(order);
        let answer = answer.map_err(|error| self.node_failure(name, error))?;
        answer.map_err(RunError::from)
    }

    /// Records the disk calls of the last step. Returns whether the power has failed in it.
    pub(super) fn note_disk_calls(&mut self, name: NodeName) -> Result<bool, RunError> {
        let Some(supervisor) = self.node(name).supervisor() else { return Ok(false) };
        let calls = std::mem::take(&mut supervisor.disk_calls);
        for call in &calls {
            self.record(Event::Node(name, NodeEvent::DiskCall(call)))?;
            let now = self.now;
            let node = self.node(name);
            node.disk.note_call(call, now);
            if let Some(CrashPoint::AfterCalls(left)) = node.pending_crash.as_mut().map(|crash| &mut crash.point)
                && call.number.is_some()
            {
                if *left > 0 {
                    *left -= 1;
                } else if call.fault == Some(CallFault::Crash) {
                    node.pending_crash = None;
                }
            }
        }
        Ok(calls.last().is_some_and(|call| call.fault == Some(CallFault::Crash)))
    }

    /// Ends a server whose supervisor has stopped it at a disk call.
    pub(super) fn crash_at_call(&mut self, name: NodeName) -> Result<(), RunError> {
        let calls = self.disk_calls(name);
        if let Some(index) = self.next_crash_at_call(name)
            && self.crashes_at_calls[index].call <= calls
        {
            let crash = &mut self.crashes_at_calls[index];
            crash.happened_at = Some(calls);
            crash.keeps_server_down = true;
            let outcome = crash.outcome;
            self.choose_crash_outcome(name, outcome);
        }
        self.die(name, Death::Crashed)
    }

    /// Sets what survives the next crash of a server. There is no warning if nothing is unsynced then.
    pub fn choose_crash_outcome(&mut self, name: NodeName, outcome: Option<CrashOutcome>) {
        let disk = &mut self.node(name).disk;
        match outcome {
            Some(CrashOutcome::Torn) => disk.tear_next_crash(),
            Some(CrashOutcome::Keeps(kept)) => disk.program.kept_at_crash = Some(kept),
            None => {}
        }
    }

    /// Lets the supervisor of a dying node undo the unsynced changes, or save its log.
    pub(super) fn end_program_disk(&mut self, name: NodeName, death: Death) -> Result<DiskAfterCrash, RunError> {
        let is_crash = matches!(death, Death::Crashed | Death::CrashedAfter { .. } | Death::CrashedWaiting);
        self.node(name).disk.program.has_saved_log = !is_crash;
        if death == Death::Refused {
            // The supervisor has saved its log, and exited.
            return Ok(DiskAfterCrash::default());
        }
        self.end_setup_if_ready(name)?;
        if !is_crash {
            // Unsynced changes outlive the process, so a later crash must still be able to undo them.
            self.order_disk(name, &DiskOrder::Save)?;
            return Ok(DiskAfterCrash::default());
        }
        let disk = &mut self.node(name).disk;
        let keeps = disk.program.kept_at_crash.take();
        let order = DiskOrder::LosePower { is_torn: disk.is_torn() && keeps.is_none(), keeps };
        let DiskAnswer { losses, had_unsynced_changes, gaps } = self.order_disk(name, &order)?;
        self.unreported_gaps.extend(gaps);
        let unused_fault = self.node(name).disk.use_up_torn(had_unsynced_changes);
        Ok(DiskAfterCrash { undone: Some(losses), unused_fault, ..DiskAfterCrash::default() })
    }

    /// Makes everything durable that a supervised server has written so far.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn sync_disk(&mut self, name: NodeName) -> Result<(), RunError> {
        // The next supervisor of a dead server then begins with an empty undo log.
        self.node(name).disk.program.has_saved_log = false;
        self.report_file_change(name, &DiskOrder::Sync)
    }

    /// Tells the supervisor of a live node what the master has done to its files.
    pub(super) fn report_file_change(&mut self, name: NodeName, change: &DiskOrder) -> Result<(), RunError> {
        let has_supervisor = self.is_alive(name) && self.has_program_disk(name);
        if has_supervisor {
            self.order_disk(name, change)?;
        }
        Ok(())
    }
}
