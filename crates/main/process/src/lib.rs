//! Runs the nodes of a simulated cluster as child processes of `master`. It leaves out the event queue and the links,
//! which are in splitbrain-orchestrator, and what happens inside a node's process, which is in splitbrain-container and
//! splitbrain-supervisor.
//!
//! [`Processes`] (`process.rs`) is the [`Spawner`](splitbrain_orchestrator::Spawner). It returns one of three hosts:
//!
//! | host | node |
//! |---|---|
//! | `process_host.rs` | a process that works in steps of virtual time, with or without its own network |
//! | `real_time_hosts/maelstrom_host.rs` | a Maelstrom program in real time |
//! | `real_time_hosts/device_host.rs` | a program with its own network, in real time |
//!
//! - `launcher.rs` starts a process. `starting.rs` decides how a user program runs, and `context.rs` remembers the
//!   decision. `shims.rs` runs Python and Node.js in virtual time without ptrace. `hash_seed.rs` seeds Python's
//!   `hash()`. `private_directories.rs` prepares the directories of a program with a network, and `hosts_file.rs`
//!   its `/etc/hosts`.
//! - `pipes.rs` exchanges lines with a process, and `node_line.rs` parses them. The master trusts no line of a node.
//!   `process_log.rs` follows its log, and `log_tail.rs` reads the end of that. `syscall_logs.rs` says which nodes log
//!   their syscalls. `batch.rs` sends a supervisor several lines at once.
//! - `idle.rs` keeps the processes of user programs for the next run. `resident_nodes.rs` and `resident_host.rs` keep
//!   those of built-in nodes. `cpus.rs` chooses their CPUs. `debugging.rs` serves `master debug`.
//! - `watchdog.rs` stops a step that takes too long, `wall_limit.rs` a run that does, and `signals.rs` a run that gets
//!   a signal. To explain a silent program, `activity.rs` detects whether it uses the CPU, `listener.rs` whether it
//!   listens on a socket, and `stalled.rs` whether it can continue without input.
//! - `own_files.rs` decides which of the host's files a node has for itself, and `storage.rs` keeps its changes.
//! - `reruns.rs` resets the files of a run that starts again. `file_clock.rs` dates the files that survive a wipe.
//! - `stacks/` saves the stacks of supervised programs when a run fails.
//! - `removal.rs` removes the temporary directory even if the master is killed.

mod activity;
mod batch;
mod confinement;
mod context;
mod cpus;
mod debugging;
mod file_clock;
mod file_times;
mod hash_seed;
mod hosts_file;
mod idle;
mod launcher;
mod listener;
mod log_tail;
mod node_line;
mod node_process;
mod own_files;
mod pipes;
mod private_directories;
mod process;
mod process_host;
mod process_log;
mod real_time_hosts;
mod removal;
mod reruns;
mod resident_host;
mod resident_nodes;
mod shims;
mod signals;
mod stacks;
mod stalled;
mod starting;
mod storage;
mod syscall_logs;
mod timer_thread;
mod wall_limit;
mod watchdog;

pub use confinement::{Confinement, SandboxEmulation, ScratchDirectory};
pub use context::TimeMode;
pub use cpus::keep_to_processor;
pub use debugging::DebugHook;
pub use launcher::fix_environment;
pub use log_tail::last_lines;
pub use process::{Processes, UNDO_LOG_DIRECTORY};
pub use removal::Removal;
pub use reruns::{LOOPS_FILE, read_loops};
pub use resident_nodes::{ResidentNodes, accept_assignment};
pub use signals::{die_of_signals_while, listen_for_signals};
pub use stacks::STACKS_FILE;
pub use syscall_logs::SyscallLogs;
pub use wall_limit::WallLimit;
