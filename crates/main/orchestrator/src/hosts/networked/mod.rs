//! What the cluster knows of a program that uses TCP or UDP. Its hosts are in splitbrain-process.
//!
//! - `readiness.rs` finds out when the program is ready for the script to continue.
//! - `command.rs` has the commands that a script runs in the network of a node.
//! - `program_end.rs` says how the program has exited.

mod command;
mod live_output;
mod program_end;
mod readiness;

pub use command::{CommandKind, CommandResult, ExitSlot, NodeCommand, OutputTail};
pub use live_output::LiveOutput;
pub use program_end::{ProgramEnd, how_it_died};
pub use readiness::{Ports, ReadinessProbe, ReadinessSigns, Startup};
