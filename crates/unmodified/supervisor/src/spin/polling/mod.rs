//! Lets virtual time pass for a thread that polls: it keeps reading the clock or making syscalls, and never blocks.
//!
//! **A call that repeats a recent one costs virtual time, and the price grows with the time that the loop has lasted.**
//! The thread pays in pauses of a sixteenth of that time. An input of the node, or another thread's work, ends a pause.
//! A new call, incoming data or a block ends the loop.
//!
//! The first 1,000 calls after a block are free, and so are those that runtimes make for locks and memory. Output costs
//! by its lines. These blocks end no loop: a sleep below 50 µs, `connect`, and a wait for the GIL or for a lock while
//! another thread of the process is paused.
//!
//! Calls alone cannot tell `while time() < end` from work that gives each record a timestamp. So a thread that has paid
//! for some time runs a few rounds in single steps, a *window*. *Evidence* of progress in these lowers its prices, and
//! so does writing new data.
//!
//! A loop of new calls, or of threads that wake each other, pays only the far lower price in `run_queue.rs`.
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | connects these parts to the supervisor |
//! | `pace.rs` | finds a thread's loop, and decides when it pauses and when it is observed |
//! | `prices.rs` | what a call costs |
//! | `call.rs`, `classification.rs` | say which calls are the same |
//! | `recurrence.rs` | proves that a thread waits, so that its window can be short |
//! | `observing.rs`, `window.rs`, `evidence.rs` | record instructions, and find progress in them |
//!
//! Deliberately missing: a proof. Allocating garbage looks like filling an array, so weak evidence lowers prices little.

mod call;
mod classification;
mod evidence;
mod hooks;
mod observing;
pub(super) mod pace;
mod prices;
mod recurrence;
mod window;
