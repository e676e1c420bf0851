//! The host of a program that runs in real time: one for Maelstrom that neither accepts lockstep nor has an
//! interpreter with a shim.
//!
//! The program gets messages when they arrive, and sends messages whenever it wants to. The master never waits for it:
//! a line for which its pipe has no room stays here, up to a limit.

use nix::poll::PollFd;
use splitbrain_core::base::{NodeName, Time, limits};
use splitbrain_core::machine::AnyInput;
use splitbrain_core::wire::envelope::{FIRST_CLIENT, StepHeader, write_maelstrom_line};
use splitbrain_orchestrator::{
    Host, HostedProcess, LineProblem, ProgramOutput, ProtocolError, Quoted, Runtime, Startup, WallClock,
    WallClockProgram,
};
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput};

use crate::node_line::{AllowedSource, NodeLine, parse};
use crate::pipes::NodePipes;
use crate::process_host::maelstrom_init;

/// The most bytes that may wait for a program that does not read its standard input.
const MAX_UNSENT_BYTES: usize = 64 * 1024 * 1024;

/// A program that runs in real time.
pub struct MaelstromHost {
    name: NodeName,
    /// The name as text, which the program writes in each line.
    text: String,
    pipes: NodePipes,
    /// The lines for which the pipe had no room yet.
    unsent: Vec<u8>,
    /// The `msg_id` of `init` until the program has answered it.
    unanswered_init: Option<u64>,
    /// The messages of other nodes that arrive before that answer, and wait for it. Those of services do not wait,
    /// because a program may need them to answer.
    early: Vec<u8>,
    agreement: Option<Consistency>,
    /// The time since the start of the program.
    age: WallClock,
}

impl MaelstromHost {
    /// Takes over a process that waits for `init`.
    pub fn new(name: NodeName, pipes: NodePipes) -> Self {
        Self {
            name,
            text: name.to_string(),
            pipes,
            unsent: Vec::new(),
            unanswered_init: None,
            early: Vec::new(),
            agreement: None,
            age: WallClock::from(Time(0)),
        }
    }

    /// Gives the program a line, at once or as soon as there is room.
    fn send(&mut self, line: &[u8]) -> Result<(), ProtocolError> {
        self.pipes.note_input(line);
        self.unsent.extend_from_slice(line);
        if self.unsent.len() > MAX_UNSENT_BYTES {
            return Err(ProtocolError::ReadsNothing { waiting: self.unsent.len() });
        }
        self.send_unsent()
    }

    /// Sends as much as the pipe has room for.
    fn send_unsent(&mut self) -> Result<(), ProtocolError> {
        let written = self.pipes.write_some(&self.unsent)?;
        self.unsent.drain(..written);
        Ok(())
    }
}

impl WallClockProgram for MaelstromHost {
    fn read_output(&mut self) -> Result<Option<ProgramOutput>, ProtocolError> {
        self.send_unsent()?;
        let Some(line) = self.pipes.try_receive()? else { return Ok(None) };
        let parsed = match parse(&self.text, line, AllowedSource::Anybody) {
            Ok(parsed) => parsed,
            Err(error) => {
                self.pipes.await_listener();
                return Err(error);
            }
        };
        match parsed {
            NodeLine::Effect(effect @ (NodeOutput::Send { .. } | NodeOutput::SendEarly { .. })) => {
                Ok(Some(ProgramOutput::Message(effect)))
            }
            NodeLine::InitOk(answer) if self.unanswered_init == Some(answer.in_reply_to) => {
                self.unanswered_init = None;
                self.pipes.end_init();
                self.agreement = answer.agreement;
                let early = std::mem::take(&mut self.early);
                self.send(&early)?;
                Ok(Some(ProgramOutput::InitOk))
            }
            NodeLine::Effect(_)
            | NodeLine::InitOk(_)
            | NodeLine::Done(_)
            | NodeLine::Shim
            | NodeLine::Escape
            | NodeLine::GiveUp(_) => Err(LineProblem::NoLockstep.of(Quoted::new(line))),
        }
    }

    fn poll_listener(&mut self) -> Result<(), ProtocolError> {
        self.pipes.poll_listener()
    }

    fn confirm_start(&mut self) -> Result<bool, ProtocolError> {
        // Any message will do: a program may ask a service before it answers, and no service responds any more.
        while self.unanswered_init.is_some() && self.read_output()?.is_none() {
            if self.age.wait(&mut self.poll_fds(), Time(0) + limits::START_GRACE) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn poll_fds(&self) -> Vec<PollFd<'_>> {
        self.pipes.poll_fds(!self.unsent.is_empty())
    }
}

impl Host for MaelstromHost {
    fn runtime(&self) -> Runtime {
        Runtime::RealTime
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        output.clear();
        input.write(&mut output.line, self.name, header);
        let mut line = Vec::new();
        match input {
            StepInput::Init(init) => {
                self.unanswered_init = Some(init.msg_id);
                self.pipes.begin_init(Runtime::RealTime);
                let body = maelstrom_init(init);
                write_maelstrom_line(&mut line, header.step, FIRST_CLIENT, self.name, |out| {
                    out.extend_from_slice(body.as_bytes());
                });
                self.send(&line)
            }
            StepInput::Input(AnyInput::Message { from, payload }) => {
                write_maelstrom_line(&mut line, header.step, from, self.name, |out| payload.encode(out));
                if self.unanswered_init.is_some() && from.service().is_none() {
                    self.early.append(&mut line);
                    return Ok(());
                }
                self.send(&line)
            }
            // Timers, control messages and the state of the disk exist in lockstep only.
            StepInput::Input(_) | StepInput::DiskSpace(_) => Ok(()),
        }
    }

    fn startup(&self) -> Startup {
        if self.unanswered_init.is_some() { Startup::Pending } else { Startup::Ready { agreement: self.agreement } }
    }

    fn real_time(&mut self) -> Option<&mut dyn WallClockProgram> {
        Some(self)
    }

    fn kill(&mut self) {
        self.pipes.kill();
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        Some(&self.pipes)
    }
}
