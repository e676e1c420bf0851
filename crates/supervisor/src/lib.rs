//! Runs an unmodified program of the user's in steps of virtual time, whatever it is written in.
//!
//! The supervisor starts the program under ptrace, with a seccomp filter that stops it only at calls about time, waiting
//! and chance. It answers these calls itself, lets one thread run at a time, and gives the next one its turn when that
//! one waits. When all threads wait, the step is over, and the supervisor tells the master until when. So the same
//! inputs at the same times lead to the same outputs.
//!
//! A call goes this way: `stops::on_call` finds its row in `calls.rs`, whose function returns a `Decision`. If that is to
//! wait, the thread stays stopped, and its registers and the cause are kept in a `Wait`. `scheduler.rs` ends the wait when
//! the cause is gone or the deadline has come, and the thread goes on with the result.
//!
//! - `lockstep.rs` speaks the node protocol on behalf of the program.
//! - `scheduler.rs` decides which thread runs next, and when time moves.
//! - `stops.rs` handles what stops a running thread: a call, a signal, a new thread, its end.
//! - `vdso.rs` shows the program the time without a stop, and `libraries.rs` replaces a random device.
//! - `calls.rs` is the table of calls. The answers stand in `clock.rs`, `date.rs`, `timers.rs`, `waiting.rs`,
//!   `futexes.rs`, `signals.rs` and `numbers.rs`; `writing.rs` lets a thread write more than a file has room for.
//! - `state.rs`, `process.rs` and `thread.rs` define the state of the program; `tasks.rs` handles new threads and processes and
//!   their ends, and `streams.rs` standard input and output.
//! - `program.rs` starts the program. `memory.rs` and `registers.rs` reach into it, and `tracing.rs` has what stops it.
//! - `network` answers the calls about sockets of a program that talks TCP or UDP, and has the IP stack of its node.
//! - `program_end.rs` lets the machine of such a program live on when the program ends, and `process_list.rs` shows it the
//!   processes of its node.
//! - `time.rs` says which date and which uptime a program finds at the beginning of a run.
//! - `watch.rs` finds a thread that does not come back. `endless.rs` says where it is, with the help of `symbols.rs`.
//!
//! Deliberately missing: processors other than x86-64, and loops that wait for a change in memory without a call.

#![cfg(target_arch = "x86_64")]

#[path = "syscalls/mod.rs"]
mod calls;
#[path = "syscalls/time.rs"]
mod clock;
#[path = "syscalls/date.rs"]
mod date;
#[path = "spin_backtrace.rs"]
mod endless;
#[path = "syscalls/futex.rs"]
mod futexes;
#[path = "random_device.rs"]
mod libraries;
mod lockstep;
mod memory;
mod network;
#[path = "syscalls/pids.rs"]
mod numbers;
mod process;
#[path = "syscalls/procfs.rs"]
mod process_list;
#[path = "spawn.rs"]
mod program;
mod program_end;
mod registers;
mod scheduler;
#[path = "syscalls/signals.rs"]
mod signals;
mod state;
mod stops;
mod streams;
mod symbols;
#[path = "lifecycle.rs"]
mod tasks;
mod thread;
mod time;
#[path = "syscalls/timers.rs"]
mod timers;
mod tracing;
mod vdso;
#[path = "syscalls/blocking.rs"]
mod waiting;
#[path = "watchdog.rs"]
mod watch;
#[path = "syscalls/write.rs"]
mod writing;

pub use lockstep::{SupervisedNode, supervise, test_supervisor};
pub use network::PlaceInNetwork;
pub use program::become_program;
