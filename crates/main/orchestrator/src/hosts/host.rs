//! The interface through which the orchestrator steps and stops one node, however that node runs.

use std::any::Any;
use std::path::Path;

use nix::sys::signal::Signal;
use splitbrain_core::base::SystemError;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_protocols::node::{StepInput, StepOutput};

use crate::hosts::control::{SteppedProcess, WallClockProgram};
use crate::hosts::networked::Startup;
use crate::protocol_error::{ProtocolError, Transport};
use crate::runtime::Runtime;
use crate::shown_block::{InspectedPage, ShownBlock};

/// A node from its start to its end. `kill`, `close` and `wait` do nothing by default, because a node in memory ends
/// when it is dropped.
pub trait Host {
    /// Returns how the node runs. Its first step may change that.
    fn runtime(&self) -> Runtime;

    /// Runs one step: gives the node an input, and collects everything that it outputs until it is done. Use
    /// `take_step`, which also runs the first one.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError>;

    /// Returns the host with which the node continues after its first step, if that is another one: a program may turn
    /// out to run in another way than it was started.
    fn successor(&mut self) -> Option<Box<dyn Host>> {
        None
    }

    /// Returns a piece of the node's state, or `None` if the node does not show that part.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn inspect(&mut self, _question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        Ok(None)
    }

    /// Returns a piece of the node's chain, or `None` if the node does not show that.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn inspect_chain(&mut self, question: &Inspect) -> Result<Option<InspectedPage<ShownBlock>>, ProtocolError> {
        Ok(self.inspect(question)?.map(InspectedPage::of_chain))
    }

    /// Returns the machine of a server in memory: see [`AnyMachine::as_any`](splitbrain_core::machine::AnyMachine::as_any).
    fn machine(&self) -> Option<&dyn Any> {
        None
    }

    /// Returns whether the node is ready, and what it has said in `init_ok`.
    fn startup(&self) -> Startup {
        Startup::Ready { agreement: None }
    }

    /// Returns the node as a process that works in steps, if it is one.
    fn stepped(&mut self) -> Option<&mut dyn SteppedProcess> {
        None
    }

    /// Returns the node as a program in real time, if it is one.
    fn real_time(&mut self) -> Option<&mut dyn WallClockProgram> {
        None
    }

    /// Ends the node at once. It is dead when this returns.
    fn kill(&mut self) {}

    /// Ends the input of a user's program, so that the program can exit. Other nodes are killed.
    fn close(&mut self) {
        self.kill();
    }

    /// Waits until the node has exited after [`Host::close`].
    ///
    /// # Errors
    /// The program had died before, broke the protocol at the end, or had to be killed.
    fn wait(&mut self) -> Result<(), ProtocolError> {
        Ok(())
    }

    /// Ends the host after [`Host::wait`]. The process may stay for the next run.
    fn retire(self: Box<Self>) {}

    /// Returns the process of the node, unless the node is in memory.
    fn process(&self) -> Option<&dyn HostedProcess> {
        None
    }

    /// Returns the last lines of the node's standard error, which messages to the user call its log.
    fn last_stderr_lines(&self) -> Vec<String> {
        self.process().map(|process| process.last_log_lines(0)).unwrap_or_default()
    }
}

/// The process of a node, as the cluster sees it.
pub trait HostedProcess {
    /// Returns the file with its standard error.
    fn log(&self) -> &Path;

    /// Returns the signal that asks its program to exit: that of its image, or else `SIGTERM`.
    ///
    /// # Errors
    /// The image names a signal that cannot be sent. The error is that name.
    fn stop_signal(&self) -> Result<Signal, String>;

    /// Returns the last lines of its log, ignoring its first `offset` bytes.
    fn last_log_lines(&self, offset: u64) -> Vec<String>;

    /// Returns the error of this machine if its disk is too full for the node's files. No node can work then.
    fn full_disk(&self) -> Option<SystemError>;

    /// Returns the socket on which a program listens that has not answered `init`.
    fn listener(&self) -> Option<Transport>;

    /// Returns whether this is a program under test that has got `init`, and has not answered it.
    fn owes_init_ok(&self) -> bool;

    /// Stops a user's program until [`resume`](Self::resume).
    fn pause(&self);

    /// Lets a stopped program continue.
    fn resume(&self);
}

/// Runs a step of a node. The first step may replace the host: see [`Host::successor`].
///
/// # Errors
/// The node broke the protocol, or died.
pub fn take_step(
    host: &mut Box<dyn Host>,
    header: StepHeader,
    input: StepInput<'_>,
    output: &mut StepOutput,
) -> Result<(), ProtocolError> {
    let result = host.step(header, input, output);
    if let StepInput::Init(_) = input
        && let Some(successor) = host.successor()
    {
        *host = successor;
    }
    result
}
