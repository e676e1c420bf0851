//! The host of a program with its own network in virtual time. Its supervisor speaks the node protocol, sends
//! packets as messages, and reports everything else as [`SupervisorEvent`]s.

use std::collections::BTreeMap;
use std::path::PathBuf;

use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::ports::{LastPacket, PortChange};
use splitbrain_core::wire::supervisor::{ConsoleStatus, SupervisorEvent};
use splitbrain_protocols::node::{StepInput, StepOutput};
use splitbrain_sim::cluster::{
    ExitSlot, Host, HostControl, HostedProcess, NodeCommand, ProgramEnd, ProtocolError, Quoted, ReadinessProbe,
    Runtime, Startup, SteppedNetwork, SupervisorControl,
};

use crate::process_host::ProcessHost;

/// A node whose supervisor carries packets and commands in steps.
pub struct SteppedHost {
    host: ProcessHost,
    readiness: ReadinessProbe,
    /// The directory for the output of commands.
    output_directory: PathBuf,
    /// The commands that have not exited, by their numbers.
    commands: BTreeMap<u64, ExitSlot>,
    /// The end of the program, until the cluster takes it.
    program_end: Option<ProgramEnd>,
    /// The changes of other nodes' ports until the next step, and those of its own until the cluster takes them.
    foreign_ports: Vec<PortChange>,
    own_ports: Vec<PortChange>,
    console_status: ConsoleStatus,
}

impl SteppedHost {
    pub(crate) fn new(host: ProcessHost, readiness: ReadinessProbe, output_directory: PathBuf) -> Self {
        Self {
            host,
            readiness,
            output_directory,
            commands: BTreeMap::new(),
            program_end: None,
            foreign_ports: Vec::new(),
            own_ports: Vec::new(),
            console_status: ConsoleStatus::default(),
        }
    }

    fn handle_event(&mut self, event: SupervisorEvent) {
        match event {
            SupervisorEvent::CommandExited { number, exit } => {
                // The supervisor also starts commands itself, for client requests. Nobody waits for those here.
                if let Some(slot) = self.commands.remove(&number) {
                    slot.get_or_init(|| exit);
                }
            }
            SupervisorEvent::ProgramExited { wait_status, is_expected, crash_signal } => {
                let end = ProgramEnd::from_wait_status(wait_status);
                // The script may have sent the fatal signal itself, which only the supervisor knows.
                let crash_signal = if is_expected { crash_signal } else { crash_signal.or(end.crash_signal) };
                self.program_end = Some(ProgramEnd { is_expected, crash_signal, ..end });
            }
            SupervisorEvent::Listening { addresses } => self.readiness.ports.report(addresses),
            SupervisorEvent::PortsChanged(changes) => self.own_ports.extend(changes),
            SupervisorEvent::Console(status) => self.console_status = status,
            // The inner host takes these.
            SupervisorEvent::DiskCall(_)
            | SupervisorEvent::DiskLoss(_)
            | SupervisorEvent::DiskOrderDone { .. }
            | SupervisorEvent::LastPacket(_)
            | SupervisorEvent::Observed(_)
            | SupervisorEvent::SocketsClosed => {}
        }
    }
}

impl SteppedNetwork for SteppedHost {
    fn supervisor(&mut self) -> &mut dyn SupervisorControl {
        &mut self.host
    }

    fn readiness_probe(&mut self) -> &mut ReadinessProbe {
        &mut self.readiness
    }

    fn take_program_end(&mut self) -> Option<ProgramEnd> {
        self.program_end.take()
    }

    fn console_status(&self) -> ConsoleStatus {
        self.console_status
    }

    fn expect_command(&mut self, number: u64) -> NodeCommand {
        let exit = self.commands.entry(number).or_default().clone();
        NodeCommand::supervised(number, self.output_directory.clone(), exit)
    }

    fn queue_port_changes(&mut self, changes: Vec<PortChange>) {
        self.foreign_ports.extend(changes);
    }

    fn take_port_changes(&mut self) -> Vec<PortChange> {
        std::mem::take(&mut self.own_ports)
    }

    fn close_sockets(&mut self) -> Result<Vec<LastPacket>, ProtocolError> {
        self.host.close_sockets()
    }
}

impl Host for SteppedHost {
    fn runtime(&self) -> Runtime {
        Runtime::SupervisedSockets
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        let result = self.host.update_ports(std::mem::take(&mut self.foreign_ports));
        let result = result.and_then(|()| self.host.step(header, input, output));
        // A command may have exited in the step in which its node died.
        for event in self.host.take_events() {
            self.handle_event(event);
        }
        result.map_err(|error| match error {
            // The line was for the supervisor: the program takes none.
            ProtocolError::Died { how, .. } => ProtocolError::Died { how, line: Quoted::new(b"") },
            error => error,
        })?;
        if !self.readiness.is_ready() {
            self.readiness.check();
        }
        Ok(())
    }

    fn startup(&self) -> Startup {
        self.readiness.startup()
    }

    fn control(&mut self) -> HostControl<'_> {
        HostControl::SupervisedSockets(self)
    }

    fn kill(&mut self) {
        self.host.kill();
    }

    fn close(&mut self) {
        self.host.close();
    }

    fn wait(&mut self) -> Result<(), ProtocolError> {
        self.host.wait()
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        self.host.process()
    }
}
