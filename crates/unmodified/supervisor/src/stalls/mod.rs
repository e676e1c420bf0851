//! Holds single threads for a stretch of virtual time, so that races between threads show.
//!
//! A thread can be held before a syscall that does I/O, and at a breakpoint. It then waits like any blocked thread,
//! except that no signal wakes it. A hit without a stall costs no virtual time and counts towards no limit of a turn.
//! So a run depends only on its stalls, and repeats if the script names them instead of drawing them.
//!
//! A *site* is an instruction that can have a breakpoint. A *place* is what a script calls a site or a kind of syscall,
//! such as `main+0x1f` or `syscall write`. A *hit* is the arrival of a thread at a place.
//!
//! | hook | called |
//! |---|---|
//! | `begin_step_of_stalls` | at the start of a step |
//! | `prepare_stalls_of` | for a new thread |
//! | `stall_before_syscall` | at the entry of a syscall |
//! | `on_breakpoint` | when a thread has hit a breakpoint instruction |
//! | `has_held_thread` | before a console counts as idle |
//! | `Stalls::take_observations` | at the end of a step |
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | applies the decisions: blocks a thread, or steps over a breakpoint |
//! | `node.rs`, `state.rs` | the state of a node, a process and a thread |
//! | `policy.rs` | decides which hits become stalls |
//! | `syscalls.rs` | decides which syscalls are hits |
//! | `breakpoints.rs` | sets breakpoints in a process, and counts their hits |
//! | `sites.rs` | finds the instructions at which a function synchronizes |
//! | `callers.rs` | finds the program's function that has made a syscall |
//! | `unheld.rs` | reports processes that may race, but are never held |
//!
//! Deliberately missing: weak memory order, torn accesses, and breakpoints in code that is generated at run time.

mod breakpoints;
mod callers;
mod hooks;
pub mod node;
mod policy;
mod sites;
pub mod state;
mod syscalls;
mod unheld;
