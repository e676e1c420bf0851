//! Hosts: nodes as the cluster sees them.
//!
//! A [`Spawner`] starts a node and returns its [`Host`]. `memory.rs` keeps a built-in node in the master's memory. The
//! hosts of processes are in splitbrain-process. `networked` has what the cluster knows of a program with a network,
//! and `control.rs` the operations that only some runtimes have.
//!
//! `interruption.rs` stops a run early, `cancellation.rs` stops one command of the prompt, and `waits.rs` tells the user
//! what takes long. `loops.rs` has the spin loops of which supervisors are told.
//!
//! Deliberately missing: the event queue and the links between nodes. A host knows no other node.

mod cancellation;
mod control;
mod host;
mod interruption;
mod loops;
mod mailbox;
mod memory;
mod networked;
mod output_pipe;
mod placeholders;
mod spawner;
mod waits;
mod wall_clock;

pub use cancellation::Cancellation;
pub use control::{DiskAnswer, NetworkDevice, ProgramOutput, SteppedProcess, WallClockProgram};
pub use host::{Host, HostedProcess, take_step};
pub use interruption::{Interruption, SignalEffect};
pub use loops::{LoopDiscovery, RunLoops};
pub use mailbox::SupervisorMailbox;
pub use memory::InMemory;
#[cfg(test)]
pub use memory::MemoryHost;
pub use networked::{
    CommandKind, CommandResult, LiveOutput, NodeCommand, OutputTail, Ports, ProgramEnd, ReadinessProbe, ReadinessSigns,
    Startup, how_it_died,
};
pub use output_pipe::OutputPipe;
pub use placeholders::{Servers, fill_in_with_network, is_service_list};
pub use spawner::{Beginning, FailureMoment, HungThread, LineCapture, NodeStart, Spawner, StackDigest};
pub use waits::{OngoingWait, RunPosition, Waits};
pub use wall_clock::WallClock;
