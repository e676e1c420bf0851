//! The cluster: nodes, their network, disks and clocks, driven by one event queue in virtual time.
//!
//! A run is one totally ordered sequence of events. Most events are steps: a node gets one line, and answers with all
//! its outputs before the next event. So two runs of a script in virtual time have the same trace, whether the nodes
//! are processes or in memory.
//!
//! `simulation` is the cluster itself, and `queue.rs` orders the events. The master controls the disk (`disk`) and the
//! clock (`clock.rs`) of each node, so that it can give them faults. `hosts` has the traits that start nodes, and
//! runs nodes in memory; splitbrain-process runs them as processes.
//! `node_spec.rs` says what a node runs, and `runtime.rs` how. `replay.rs` replays a saved trace or a recording.
//!
//! Deliberately missing: the commands of scripts, which are in [`experiment`](splitbrain_commands).

mod clock;
mod console;
mod crash;
mod disk;
mod hosts;
mod node_spec;
mod protocol_error;
mod queue;
mod replay;
mod run_error;
mod runtime;
mod simulation;

pub use console::{ConsoleOutput, OutputView};
pub use crash::CrashAtCall;
pub use disk::{FaultSource, NodeFiles};
pub use hosts::{
    Beginning, Cancellation, CommandResult, DiskAnswer, ErrorStream, FailureMoment, Host, HostedProcess, InMemory,
    Interruption, LineCapture, LoopDiscovery, NetworkDevice, NodeCommand, NodeStart, OngoingWait, OutputPipe, Ports,
    ProgramEnd, ProgramOutput, ReadinessProbe, ReadinessSigns, RunLoops, RunPosition, Servers, SignalEffect, Spawner,
    Startup, SteppedProcess, SupervisorMailbox, Waits, WallClock, WallClockProgram, fill_in_with_network, how_it_died,
    is_service_list,
};
pub use node_spec::{NodeSpec, OptionRequirement, ProgramNetwork, RequestKinds, ServerProgram, WorkingDirectory};
pub use protocol_error::{Activity, LineProblem, NodeFailure, ProtocolError, QUOTABLE_BYTES, Quoted, Transport};
pub use replay::{
    RecordingEnd, RecordingReplay, ReplayDifference, ReplayStop, Replayed, TraceReplay, replay, under_matching_revision,
};
pub use run_error::{LimitReached, RunError};
pub use runtime::{Capabilities, Runtime};
pub use simulation::{
    Assertions, Conduct, ConsoleWait, DiskExit, DurableLog, KnownAssertion, LinkState, MessageStorm, NodeExit,
    OperationId, SentMessages, SimulatedCluster, StartConfig, WatchId,
};
