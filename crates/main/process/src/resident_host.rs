//! The host of a built-in node whose process may stay for the next run. It differs from others only at the end of a run.

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_orchestrator::{Host, HostedProcess, ProtocolError, Runtime, Startup, SteppedProcess};
use splitbrain_protocols::node::{StepInput, StepOutput};

use crate::process_host::ProcessHost;
use crate::resident_nodes::ResidentNodes;

pub(super) struct ResidentHost {
    pub name: NodeName,
    pub host: ProcessHost,
    /// Where the process waits for the next run. `None` once it is known to end with this one.
    pub residents: Option<Rc<ResidentNodes>>,
}

impl Host for ResidentHost {
    fn close(&mut self) {
        // A node that has died must fail this run, in the usual way.
        if !self.host.pipes.is_silent() {
            self.residents = None;
            self.host.close();
        }
    }

    fn wait(&mut self) -> Result<(), ProtocolError> {
        if self.residents.is_some() { Ok(()) } else { self.host.wait() }
    }

    fn retire(self: Box<Self>) {
        if let Some(residents) = self.residents {
            residents.keep(self.name, self.host.pipes);
        }
    }

    fn kill(&mut self) {
        self.host.kill();
    }

    fn runtime(&self) -> Runtime {
        self.host.runtime()
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        self.host.step(header, input, output)
    }

    fn inspect(&mut self, question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        self.host.inspect(question)
    }

    fn startup(&self) -> Startup {
        self.host.startup()
    }

    fn stepped(&mut self) -> Option<&mut dyn SteppedProcess> {
        self.host.stepped()
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        self.host.process()
    }
}
