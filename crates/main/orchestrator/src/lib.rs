//! The orchestrator: starts, steps, pauses and kills the nodes of a cluster, and controls their clocks and disks.
//!
//! A run is one totally ordered sequence of events, which [`SimulatedCluster::run_next_event`] takes from one queue.
//! Most events are *steps*: a node gets one input, and responds with all its outputs before the next event. The
//! orchestrator then executes these outputs. It passes messages through the [proxy](splitbrain_proxy), queues timers,
//! and records what was written and synced. Virtual time advances only between events. So two runs of a script in
//! virtual time have the same trace, whether the nodes are processes or in memory.
//!
//! A [`Spawner`] starts each node, and a [`Host`] represents it until it dies. If a node's [`Runtime`] has no virtual
//! time, the whole run follows the wall clock instead, and is not deterministic.
//!
//! | Module | Contents |
//! |---|---|
//! | `simulation` | The cluster and its event loop. Start with `state.rs` and `steps.rs`. |
//! | `queue.rs` | The order of events. |
//! | `hosts` | The traits for starting and stepping nodes, and their implementation in memory. |
//! | `node_spec.rs`, `runtime.rs` | What a node runs, and how. |
//! | `disk`, `crash.rs` | Disk faults, scheduled crashes, and the data that survives them. |
//! | `clock.rs` | Clocks that drift and jump. |
//! | `console` | The output of programs, as checks see it. |
//! | `run_error.rs`, `protocol_error.rs` | The reasons why a run stops early. |
//! | `replay` | Gives nodes their recorded inputs, and compares the outputs. |
//!
//! Deliberately missing: the commands of scripts, and the code that starts processes. Both build on this crate.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

mod clock;
mod console;
mod crash;
mod disk;
mod hosts;
mod node_spec;
mod protocol_error;
mod queue;
mod relay;
mod replay;
mod run_error;
mod runtime;
mod shown_block;
mod simulation;
mod system_parts;

pub use clock::ClockError;
pub use console::{ConsoleOutput, OutputView};
pub use crash::CrashAtCall;
pub use disk::{EXIT_TIME, FaultSource, NodeFiles};
pub use hosts::{
    Beginning, Cancellation, CommandKind, CommandResult, DiskAnswer, FailureMoment, Host, HostedProcess, HungThread,
    InMemory, Interruption, LineCapture, LiveOutput, LoopDiscovery, NetworkDevice, NodeCommand, NodeStart, OngoingWait,
    OutputPipe, OutputTail, Ports, ProgramEnd, ProgramOutput, ReadinessProbe, ReadinessSigns, RunLoops, RunPosition,
    Servers, SignalEffect, Spawner, StackDigest, Startup, SteppedProcess, SupervisorMailbox, Waits, WallClock,
    WallClockProgram, fill_in_with_network, how_it_died, is_service_list,
};
pub use node_spec::{
    DumpSource, ImageSpec, NodeSpec, OptionRequirement, ProgramNetwork, RequestKinds, RestartPolicy, ServerProgram,
    WorkingDirectory,
};
pub use protocol_error::{Activity, LineProblem, NodeFailure, ProtocolError, QUOTABLE_BYTES, Quoted, Transport};
pub use relay::RelayNews;
pub use replay::{
    RecordingEnd, RecordingReplay, ReplayDifference, ReplayStop, Replayed, ReplayedNodes, TraceReplay, replay,
    replay_states, under_matching_revision,
};
pub use run_error::{LimitReached, RunError};
pub use runtime::{Capabilities, Runtime};
pub use shown_block::{InspectedPage, ShownBlock};
pub use simulation::{
    Assertions, CallParty, CallTrap, Conduct, ConsoleWait, CrashLosses, DiskExit, DurableLog, Interceptor,
    KnownAssertion, LinkState, MessageStorm, NodeExit, OperationId, PacketAction, RequestAtConsole, START_TIME,
    SeenCall, SentMessages, SimulatedCluster, StallLog, StartConfig, WatchId,
};
pub use system_parts::{ConsoleDescription, ConsoleLine, PartSource, StartKind, StartLine, SystemPart};
