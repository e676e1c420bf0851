//! Saves the ptrace stops of frequent syscalls, as rr's syscall buffer does: reads and writes on TCP sockets, and reads
//! and closes of virtual files such as `/proc/self/stat`.
//!
//! Before a thread runs, the supervisor publishes in shared memory what its sockets would return. A hook in the
//! program answers from there, and logs each call. At the thread's next stop the supervisor replays the log. No other
//! thread runs in between, and no time passes, so **a run is the same with and without the buffer**. Wherever that is
//! in doubt, the hook declines, and the program makes the syscall at its original address.
//!
//! The kernel has the text of a virtual file. So the hook logs a call on one, and then makes it with a mark that the
//! seccomp filter lets pass.
//!
//! | hook of the supervisor | called |
//! |---|---|
//! | `await_buffered_event` | to run a thread that may use its buffer |
//! | `note_bufferable` | when a handler has answered a syscall |
//! | `note_virtual_file`, `note_passable` | when a virtual file has been opened, and before the handler of a syscall |
//! | `NodeBuffering::on_seccomp_stop` | before a seccomp stop is counted |
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | checks that no other part needs the stops, and accounts for replayed calls |
//! | `running.rs` | turns the buffer on and off around a thread's run, and replays its calls |
//! | `state.rs` | the shared memory, and the fds that it describes |
//! | `patching.rs` | finds frequent syscall sites, and maps the memory into the program |
//!
//! The hook in the program, and the code that leads to it, are in `arch/`. Only some architectures have them.
//!
//! Deliberately missing: vectored calls, polls, other files, and sites that are over 1 GiB from the first one.

mod hooks;
mod patching;
mod running;
pub mod state;

pub use hooks::BufferedRun;
