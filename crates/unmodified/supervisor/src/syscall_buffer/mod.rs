//! Saves the ptrace stops of frequent syscalls, as rr's syscall buffer does.
//!
//! Before a thread runs, the supervisor publishes in shared memory what its sockets would return. A hook in the
//! program answers from there, and logs each call. At the thread's next stop the supervisor replays the log. No other
//! thread runs in between, and no time passes, so **a run is the same with and without the buffer**. Wherever that is
//! in doubt, the hook declines, and the program makes the syscall at its original address.
//!
//! `spin/polling/` counts the instructions of a loop, so the patches are removed while it observes one.
//!
//! | call | what the hook does |
//! |---|---|
//! | a read or write on a TCP socket | answers it |
//! | `read`, `close` or `isatty` on a file | makes it, with a mark that the seccomp filter lets pass |
//! | a read of the clock at which `spin/calibration.rs` wants a sample | copies the registers and the stack |
//!
//! | hook of the supervisor | called |
//! |---|---|
//! | `await_buffered_event` | to run a thread that may use its buffer |
//! | `note_bufferable` | when a handler has answered a syscall |
//! | `give_file_slot`, `note_status_of_fd` | when the kind of an fd has become known |
//! | `learn_file_call`, `note_sampled_read`, `NodeBuffering::on_seccomp_stop` | before a seccomp stop is counted |
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | checks that no other part needs the stops, and accounts for replayed calls |
//! | `learning.rs` | decides which fds get a slot, and which sites a patch |
//! | `running.rs` | keeps the slots valid, and takes a stopped thread out of the hook |
//! | `state.rs` | the shared memory, and the fds that it describes |
//! | `patching.rs` | patches a syscall site, and maps the memory into the program |
//!
//! The hook in the program, and the code that leads to it, are in `arch/`. Only some architectures have them.
//!
//! Deliberately missing: vectored calls, polls, writes to files, and sites that are over 1 GiB from the first one.

mod hooks;
mod learning;
mod patching;
mod running;
pub mod state;

pub use hooks::BufferedRun;
