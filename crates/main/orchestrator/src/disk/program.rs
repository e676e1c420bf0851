//! The master's side of the disk of a supervised program. The files and their undo log belong to the supervisor.

use splitbrain_core::base::{Span, Time};
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::wire::program_disk::{
    ActiveDiskFaults, CallFault, DiskCall, DiskModel, DiskOperation, DiskSetup, FailingCalls, KeptChanges,
};
use splitbrain_core::wording::DiskExitCause;

use crate::disk::{FaultSource, NodeDisk};

/// How long a server may take to exit after an error of its disk. Its shutdown may sync files meanwhile.
pub const EXIT_TIME: Span = Span::seconds(5);

/// What outlives a supervisor.
#[derive(Debug, Default)]
pub struct ProgramDisk {
    /// The number of disk calls so far, in all incarnations.
    pub calls: u64,
    /// What the supervisor of the last start was given, and the faults that it knows now. `None` without a supervisor.
    pub setup: Option<DiskSetup>,
    /// Whether the last supervisor has saved its undo log.
    pub has_saved_log: bool,
    /// Whether a server in an image has not been seen ready since its last start.
    pub is_in_setup: bool,
    /// The number of disk calls when a server in an image was first ready.
    pub installation_calls: Option<u64>,
    /// What survives the imminent crash, even if the disk has the fault `torn`.
    pub kept_at_crash: Option<KeptChanges>,
    /// The fault that has last made a call of this incarnation fail.
    pub(super) last_failure: Option<FaultSource>,
    /// When that call failed.
    failed_at: Time,
    /// The line of the last fault that has made a call of this incarnation fail, even if the program has recovered.
    pub failed_by_line: Option<usize>,
}

impl NodeDisk {
    /// Returns what a supervisor needs to start. Unsynced changes keep the model under which they were made.
    #[must_use]
    pub fn setup_for(&self, model: DiskModel, may_fail_reads: bool, crash_at: Option<u64>) -> DiskSetup {
        let ProgramDisk { calls, has_saved_log, setup, .. } = &self.program;
        let model = match setup {
            Some(setup) if *has_saved_log => setup.model,
            Some(_) | None => model,
        };
        DiskSetup {
            model,
            may_fail_reads,
            calls: *calls,
            continues_log: *has_saved_log,
            faults: self.active_faults(crash_at),
        }
    }

    /// Records what a node was started with. `None` if it has turned out to have no supervisor.
    pub fn note_setup(&mut self, setup: Option<DiskSetup>) {
        let ProgramDisk { calls, installation_calls, is_in_setup, .. } = self.program;
        self.program = ProgramDisk { calls, installation_calls, is_in_setup, setup, ..ProgramDisk::default() };
    }

    /// Returns the faults that the supervisor must apply now.
    #[must_use]
    pub fn active_faults(&self, crash_at: Option<u64>) -> ActiveDiskFaults {
        ActiveDiskFaults {
            lies: self.faults.lie.is_some(),
            is_full: self.faults.full.is_some(),
            sync_time: self.faults.slow.map(|(time, _)| time),
            read_time: self.faults.slow_reads.map(|(time, _)| time),
            write_time: self.faults.slow_writes.map(|(time, _)| time),
            failing: self.faults.failing.iter().map(|(calls, _)| calls.clone()).collect(),
            crash_at,
        }
    }

    /// Counts a call, and records the effect of the fault that has hit it.
    pub fn note_call(&mut self, call: &DiskCall, now: Time) {
        if let Some(number) = call.number {
            self.program.calls = number;
        }
        let access = match call.operation {
            DiskOperation::Read => DiskAccess::Reads,
            DiskOperation::Sync => DiskAccess::Syncs,
            _ => DiskAccess::Writes,
        };
        let slow = match call.operation {
            DiskOperation::Sync => self.faults.slow.as_mut(),
            DiskOperation::Read => self.faults.slow_reads.as_mut(),
            DiskOperation::Write => self.faults.slow_writes.as_mut(),
            _ => None,
        };
        if let Some((_, slow)) = slow {
            slow.has_effect = true;
        }
        if matches!(call.fault, Some(CallFault::Full | CallFault::Short | CallFault::Fail)) {
            self.program.failed_at = now;
        }
        let is_healed = self.faults.full.is_none() && self.faults.failing.is_empty();
        if access == DiskAccess::Syncs && is_healed && now > self.program.failed_at + EXIT_TIME {
            // The program has recovered, so a later exit has another reason.
            self.program.last_failure = None;
        }
        self.note_fault_effect(call, access);
    }

    /// Marks the fault that has hit a call as effective, and remembers it as a possible cause of the program's exit.
    fn note_fault_effect(&mut self, call: &DiskCall, access: DiskAccess) {
        match call.fault {
            Some(CallFault::Full | CallFault::Short) => {
                let Some(full) = &mut self.faults.full else { return };
                full.has_effect = true;
                self.program.failed_by_line = Some(full.line);
                self.program.last_failure = Some(FaultSource { line: full.line, effect: DiskExitCause::Full });
            }
            Some(CallFault::Fail) => {
                // A sync of the whole directory fails if that of any file would.
                let is_hit = |calls: &FailingCalls| {
                    calls.include(access, &call.file) || (call.file == "." && calls.access == access)
                };
                let Some((_, fail)) = self.faults.failing.iter_mut().find(|(calls, _)| is_hit(calls)) else { return };
                fail.has_effect = true;
                self.program.failed_by_line = Some(fail.line);
                self.program.last_failure = Some(FaultSource { line: fail.line, effect: DiskExitCause::Failed });
            }
            Some(CallFault::Lie) => {
                let Some(lie) = &mut self.faults.lie else { return };
                lie.has_effect = true;
                self.note_skipped_sync();
            }
            Some(CallFault::Slow | CallFault::Crash | CallFault::WriteBack) | None => {}
        }
    }
}
