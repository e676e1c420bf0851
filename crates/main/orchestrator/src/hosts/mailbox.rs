//! What the cluster and a supervisor exchange besides the lines of steps.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

use splitbrain_core::wire::drive::DriveRequest;
use splitbrain_core::wire::ports::PortChange;
use splitbrain_core::wire::program_disk::DiskCall;
use splitbrain_core::wire::supervisor::{BacklogMessage, ConsoleStatus, Observation, SupervisorEvent};

use crate::hosts::networked::{ExitSlot, NodeCommand, ProgramEnd, ReadinessProbe};

/// The host fills this in each step, and the cluster takes from it. All but the first three fields are for nodes with sockets.
#[derive(Default)]
pub struct SupervisorMailbox {
    /// What the supervisor has observed.
    pub observations: Vec<Observation>,
    /// The disk calls of the program.
    pub disk_calls: Vec<DiskCall>,
    /// The messages that have waited during a pause. The host sends them before the step, and the cluster then takes them.
    pub backlog: Option<Vec<BacklogMessage>>,
    /// Whether the node is paused, and takes its next step only for a command.
    pub is_paused: bool,
    /// Checks whether the program is ready.
    pub readiness: Option<ReadinessProbe>,
    /// The changes of other nodes' ports under `network=localhost`, which the host sends before the next step.
    pub foreign_ports: Vec<PortChange>,
    /// The changes of the node's own ports under `network=localhost`.
    pub(crate) own_ports: Vec<PortChange>,
    pub(crate) program_end: Option<ProgramEnd>,
    pub(crate) console_status: ConsoleStatus,
    /// The requests of a test under `drive` that wait for their turns.
    pub(crate) drive_requests: VecDeque<DriveRequest>,
    /// The responses of the gateway or the adapter to questions about the server's state.
    pub(crate) inspections: Vec<String>,
    /// The directory for the output of commands.
    pub output_directory: PathBuf,
    /// The commands that have not exited, by their numbers.
    commands: BTreeMap<u64, ExitSlot>,
}

impl SupervisorMailbox {
    /// Records an event of a node with sockets.
    pub fn handle_event(&mut self, event: SupervisorEvent) {
        match event {
            SupervisorEvent::CommandExited { number, exit } => {
                // The supervisor also starts commands itself, for client requests. Nobody waits for those here.
                if let Some(slot) = self.commands.remove(&number) {
                    slot.get_or_init(|| exit);
                }
            }
            SupervisorEvent::ProgramExited { wait_status, is_expected } => {
                self.program_end = Some(ProgramEnd { is_expected, ..ProgramEnd::from_wait_status(wait_status) });
            }
            SupervisorEvent::Listening { addresses } => {
                if let Some(readiness) = &mut self.readiness {
                    readiness.ports.report(addresses);
                }
            }
            SupervisorEvent::PortsChanged(changes) => self.own_ports.extend(changes),
            SupervisorEvent::Console(status) => self.console_status = status,
            SupervisorEvent::DriveRequest(request) => self.drive_requests.push_back(request),
            SupervisorEvent::Inspected(body) => self.inspections.push(body),
            // The host takes these.
            SupervisorEvent::DiskCall(_)
            | SupervisorEvent::DiskLoss(_)
            | SupervisorEvent::DiskOrderDone { .. }
            | SupervisorEvent::HostRefused(_)
            | SupervisorEvent::LastPacket(_)
            | SupervisorEvent::Observed(_)
            | SupervisorEvent::SocketsClosed => {}
        }
    }

    /// Returns the handle of the command with this number. Call this before the supervisor is told to start the
    /// command, which may exit in that same step.
    pub(crate) fn expect_command(&mut self, number: u64) -> NodeCommand {
        let exit = self.commands.entry(number).or_default().clone();
        NodeCommand::Supervised(number, self.output_directory.clone(), exit)
    }
}
