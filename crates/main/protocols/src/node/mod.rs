//! Nodes: a machine with its log, which reads and writes lines of the node protocol.
//!
//! - `shell.rs` joins a machine and its log. `step.rs` defines the inputs and outputs of a step, and their lines;
//!   `line_node.rs` reads and writes these on the pipes of a process.
//! - [`checkpoint`] bounds the memory and the restart time of standalone servers. [`backup`] restores their logs.
//!
//! Deliberately missing: nodes on sockets, in real time; they are in splitbrain-standalone.

pub mod backup;
pub mod checkpoint;
mod line_node;
pub mod log;
mod program;
mod shell;
mod step;

pub use line_node::{PIPE_BYTES, conclude, refusal_of_message, serve, serve_one_run};
pub use program::{client, client_in_session, server};
pub use shell::{
    DEFAULT_CLUSTER, Shell, ShellError, SteppedNode, Storage, storage_from_environment, storage_in, storage_of_host,
};
pub use splitbrain_core::wire::DATA_FOLDER;
pub use step::{LineError, NodeOutput, StepInput, StepOutput};
