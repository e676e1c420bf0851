//! Stops one process for `master debug`. The master waits for the step meanwhile, so the whole cluster stands still.
//!
//! Neither the program nor the rest of the supervisor notices these stops.
//!
//! | hook | called |
//! |---|---|
//! | `connect_debugger` | before the program starts |
//! | `Debugger::begin_step`, `debug_end_of_step` | around each step |
//! | `begin_moment` | when the scheduler resumes a thread |
//! | `Debugger::moment`, `Debugger::rewind_to` | around the retry of a syscall that may block again |
//! | `run_debugged` | in place of every ptrace request that resumes a thread |
//! | `Debugger::remove_image`, `debug_exit` | at `execve` and `exit_group` |
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | lends the debugger a view of the node, and runs threads as it decides |
//! | `view.rs` | what the debugger can read of the node |
//! | `moments.rs` | counts moments, and reports the processes |
//! | `running.rs` | decides whether a thread stops before its next instruction |
//! | `traps.rs` | sets and removes breakpoints, watchpoints and single steps |
//! | `watching.rs` | notices changes of watched memory |
//! | `serving.rs` | answers requests during a stop |
//! | `state.rs` | what is kept between stops |
//!
//! Deliberately missing: writes of any kind, and gdb's protocol, which has to outlive a supervisor.

mod hooks;
mod moments;
mod running;
mod serving;
pub mod state;
mod traps;
mod view;
mod watching;
