//! Saves the stacks of threads: when the master asks, and before a process dies of a crash or a timeout.
//!
//! This only reads registers and memory, so it never changes the run. Errors are ignored for the same reason.
//!
//! | file | job |
//! |---|---|
//! | `state.rs` | what a node keeps for this |
//! | `saving.rs` | the occasions, and the files for the master |
//! | `frames.rs` | names the frames of threads and goroutines |
//! | `waits.rs` | says what a thread waits for, and finds deadlocks |
//! | `refusals.rs` | notices a process that dies right after a refused syscall |
//!
//! Deliberately missing: the frames of interpreted code, and tasks of async runtimes that are not running.

pub mod frames;
mod refusals;
mod saving;
pub mod state;
mod waits;
