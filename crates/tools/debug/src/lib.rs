//! `master debug`: stops a run at a chosen point, and shows one node to gdb, in a core file or in a shell.
//!
//! A run repeats exactly, so nothing is recorded. A first run, the *survey*, finds the point and the processes that
//! exist there. Every later run stops one of them, and going backwards is running again and stopping earlier.
//!
//! | file | job |
//! |---|---|
//! | `command.rs` | the whole command |
//! | `run.rs`, `timeline.rs` | run the script on a thread, and compare its trace with the survey's |
//! | `survey.rs` | chooses the node, the process and the moment |
//! | `debuggee.rs`, `position.rs` | move that process forwards, also through restarts |
//! | `reverse.rs` | moves it backwards |
//! | `gdb/` | gdb's remote protocol |
//! | `mapped_files.rs`, `core_file.rs` | its executable and libraries, and core files |
//! | `node_files.rs` | copies a node's files |
//! | `child.rs` | runs gdb or a shell on the terminal |
//!
//! Deliberately missing: anything that changes the run, and several processes in one session.

mod child;
mod command;
mod core_file;
mod debuggee;
mod gdb;
mod mapped_files;
mod node_files;
mod position;
mod reverse;
mod run;
mod survey;
mod timeline;

pub use command::{DebugOptions, DebugTool, debug};
pub use run::DebugSetup;
pub use timeline::StopPoint;
