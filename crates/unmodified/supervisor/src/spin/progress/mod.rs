//! Keeps the pauses that are meant for waiting threads from slowing down a thread that works.
//!
//! A *poll* is a read of the clock, or an intercepted syscall. Counts of polls decide when a thread pauses, but cannot
//! tell `while time() < end` from a loop that gives each record a timestamp. So one rule applies to all these pauses:
//!
//! **A thread that is seen to make progress may catch up on the work that it would have done during its pause.**
//!
//! 1. A *busy period* begins with a thread's first pause, and ends when the thread blocks. Its decisions end with it.
//! 2. Once the pauses add up, the thread runs a few rounds in single steps, a *window*. It keeps its stops and pauses.
//! 3. If the window has *evidence* of progress, each pause earns *credit*.
//! 4. The thread pays for its polls with credit. Such a poll causes no pause, and does not count as a stop.
//!
//! In this directory, `steps` are instructions, and a *busy step* is a step of the node that ends with runnable threads.
//!
//! The pauses keep their lengths. So a wait that is mistaken for work costs CPU time, but ends when it would have.
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | connects these parts to the supervisor |
//! | `period.rs` | decides when a thread is observed |
//! | `observing.rs`, `window.rs`, `evidence.rs` | record its instructions, and find progress in them |
//! | `credit.rs` | the price of a poll, and the limits |
//! | `queries.rs`, `repeats.rs` | find a thread that keeps making the same calls on the same files |
//!
//! Deliberately missing: a proof. Allocating garbage looks like filling an array, so weak evidence gets little credit.

mod credit;
mod evidence;
mod hooks;
mod observing;
pub(super) mod period;
mod queries;
mod repeats;
mod window;
