//! Answers reads and writes on TCP sockets inside the program, without a ptrace stop, as rr's syscall buffer does.
//!
//! Before a thread runs, the supervisor publishes in shared memory what its sockets would return. A hook in the
//! program answers from there, and logs each call. At the thread's next stop the supervisor replays the log. No other
//! thread runs in between, and no time passes, so **a run is the same with and without the buffer**. Wherever that is
//! in doubt, the hook declines, and the program makes the syscall at its original address.
//!
//! | file | job |
//! |---|---|
//! | `running.rs` | decides whether a thread may use the buffer, and replays its calls |
//! | `state.rs` | the shared memory, and the sockets that it describes |
//! | `patching.rs` | finds frequent syscall sites, and maps the memory into the program |
//!
//! The hook, and the code that leads to it, are in `arch/`. Only some architectures have them.
//!
//! Deliberately missing: vectored calls, polls, files, and sites that are over 1 GiB from the first one.

mod patching;
mod running;
pub mod state;

pub use running::BufferedRun;
