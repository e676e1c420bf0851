//! The simulation of a cluster: nodes, their network and their time, one event after the other.
//!
//! A step is one input to one node, with all outputs that the node answers. Everything else in a run follows from steps
//! and from the commands of the script.
//!
//! - `state.rs` has the state of the cluster, `settings.rs` its settings, and `node.rs` the state of a node. `steps.rs`
//!   is the event loop, and `effects.rs` executes the outputs of steps.
//! - `ahead.rs` gives nodes inputs early, so that several nodes work at the same time. `batches.rs` gives a
//!   supervisor several messages or timers at once.
//! - `messages.rs` sends, loses and delivers messages, and `held.rs` has those that are held. `links.rs` sets the
//!   faults of links. `tcp.rs` resets connections and splits packets. `localhost.rs` is the machine that the nodes of
//!   `network=localhost` share.
//! - `calls.rs` waits for calls between programs, and loses or holds their packets.
//! - `timers.rs` has timers, which follow the clocks of their nodes. `dates.rs` has the dates of supervised nodes.
//! - `lifecycle.rs` starts nodes, `deaths.rs` ends them, and `pauses.rs` pauses them. `node_commands.rs` runs commands
//!   in them. `watches.rs` triggers the commands of `when`.
//! - `disk_faults.rs` sets the faults of disks, and `program_disks.rs` drives the disks of supervised programs.
//! - `operations.rs` has the operations of clients. `endpoints.rs` has the clients and services that the master
//!   emulates. `relay.rs` carries the requests of client nodes to servers with sockets.
//! - `sent_messages.rs` counts messages by link and type. `instruments.rs` gives commands the counters, watches and
//!   traps.
//! - `consoles.rs` types lines at programs, and follows their output.
//! - `assertions.rs` keeps what programs report about their own assertions, and `stall_log.rs` their stalls.
//!   `sanitizers.rs` collects the reports of sanitizers, and `process_crashes.rs` judges deaths by crash signals.
//! - `conduct.rs` watches user programs for common errors. `gaps.rs` hands over what the run could not test.
//! - `reruns.rs` abandons a run that must start again for a spin loop, and `attempts.rs` has what outlasts that.
//! - `inspection.rs` reads the state of a node, `recovery.rs` what would be left of it after a crash, and
//!   `leadership.rs` finds the leader.
//! - `real_time` has the clock and the events of a run in real time.
//!
//! Invariants:
//! 1. For messages between nodes, sent + duplicated = delivered + lost + held + in flight. Messages that wait for a
//!    paused node are in flight.
//! 2. Time never goes back.
//! 3. A dead node has no timers.
//! 4. No timer fires before the clock of its node shows its deadline.
//!
//! The first is checked after every event, and so is the third in builds with debug assertions, such as tests. The
//! second is checked when time advances, and the fourth when a timer is due.

mod ahead;
mod assertions;
mod attempts;
mod batches;
mod call_traps;
mod calls;
mod conduct;
mod consoles;
mod dates;
mod deaths;
mod disk_faults;
mod effects;
mod endpoints;
mod gaps;
mod held;
mod inspection;
mod instruments;
mod leadership;
mod lifecycle;
mod link_usage;
mod links;
mod listeners;
mod localhost;
mod messages;
mod names;
mod node;
mod node_commands;
mod node_state;
mod operations;
mod pauses;
mod process_crashes;
mod program_disks;
mod program_ends;
mod real_time;
mod recovery;
mod relay;
mod reruns;
mod sanitizers;
mod sent_messages;
mod settings;
mod stall_log;
mod startup_output;
mod state;
mod steps;
mod tcp;
mod timers;
mod topology;
mod watches;

pub use assertions::{Assertions, KnownAssertion};
pub use call_traps::{CallParty, CallTrap, Interceptor, PacketAction, SeenCall};
pub use conduct::{Conduct, CrashLosses, MessageStorm};
pub use consoles::ConsoleWait;
pub use endpoints::RequestAtConsole;
pub use lifecycle::StartConfig;
pub use links::LinkState;
pub use node::{DiskExit, NodeExit, START_TIME};
pub use operations::OperationId;
pub use recovery::DurableLog;
pub use sent_messages::SentMessages;
pub use stall_log::StallLog;
pub use state::SimulatedCluster;
pub use watches::WatchId;

#[cfg(test)]
mod tests;
