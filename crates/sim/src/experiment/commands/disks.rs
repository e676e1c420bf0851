//! `disk`: gives a server's disk a fault, or lifts its faults.

use splitbrain_core::fault::DiskFault;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{Choice, Choices, CommandInfo, Duration, Number, Servers, arguments};

use crate::cluster::{RunError, SimulatedCluster};
use crate::experiment::command::{Command, Statement};
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::{Experiment, Settings};

arguments! {
    /// `disk SERVERS FAULT`
    pub struct Disk { servers: Servers, fault: DiskFaultChoice }
}

/// The words for a [`DiskFault`].
pub struct DiskFaultChoice;

impl Choices for DiskFaultChoice {
    type Chosen = DiskFault;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![
            Choice::word("lie", DiskFault::Lie),
            Choice::word("torn", DiskFault::Torn),
            Choice::with::<Number>("flip", "OFFSET", |offset| DiskFault::Flip { offset }),
            Choice::word("full", DiskFault::Full),
            Choice::with::<Duration>("slow", "TIME", |by| DiskFault::Slow { by }),
            Choice::word("wipe", DiskFault::Wipe),
            Choice::word("heal", DiskFault::Heal),
        ]
    }
}

impl Command for Disk {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "disk",
            summary: "Inject a fault into a server's disk, or clear its disk faults.",
            details: "`lie`: syncs report success but save nothing, so the data is lost at the next crash. `torn`: at \
                      the next crash, only half of the last unsynced append stays on the disk. `flip`: flip one bit of \
                      the byte at OFFSET in the file named `log` on the server's disk. `full`: appends fail, and the \
                      server exits. `slow`: each sync takes TIME, and anything that the server sends after a sync \
                      waits until that sync completes. `wipe`: erase the disk of a dead server. Under a consensus \
                      protocol, a wiped server restarts as a learner: it copies committed log entries, but it never \
                      again votes, counts toward a quorum or becomes leader. `heal`: clear the `lie`, `torn`, `full` \
                      and `slow` faults. A `torn` fault applies only to the next crash. The `lie`, `full` and `slow` \
                      faults persist across restarts until they are cleared. See `master help manual faults`.",
            example: "disk 1 slow 50ms",
            scripts: &[
                "disk/a-lie-loses-what-was-acknowledged",
                "disk/a-torn-append-is-cut-off",
                "disk/a-flip-before-the-last-frame-is-refused",
                "disk/a-full-disk-ends-a-server",
                "disk/a-slow-disk-delays-answers-and-not-what-is-sent-early",
                "disk/a-wiped-server-begins-with-nothing",
                "consensus/a-server-that-lost-its-disk-only-learns",
                "disk/heal-lifts-every-fault-that-lasts",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault = self.fault;
        let may = |cluster: &SimulatedCluster, server| fault != DiskFault::Wipe || !cluster.runs_program(server);
        for server in resolve_targets(experiment, statement, &self.servers, may)? {
            if fault == DiskFault::Wipe && experiment.cluster.runs_program(server) {
                experiment.refuse(&RunWarning::StillAlive(server))?;
            } else if fault != DiskFault::Wipe && !experiment.cluster.reports_writes(server) {
                experiment.report_finding(&CommandFailure::WritesNotReported(server))?;
            } else {
                let unused = experiment.cluster.set_disk_fault(server, fault, statement.place.line)?;
                experiment.warn_of_unused(unused)?;
            }
        }
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        if let DiskFault::Slow { by } = self.fault {
            settings.largest_disk_delay = settings.largest_disk_delay.max(by);
        }
    }
}
