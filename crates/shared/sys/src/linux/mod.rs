//! What only the supervisor and the isolation of nodes need.

mod cpu_clocks;
mod fork;
mod input_signal;
pub mod ipc;
mod memory_map;
pub mod ptrace;
mod read_only;
mod reset;
mod shared_memory;
pub mod syscall_hook;
mod syscall_listener;

pub use cpu_clocks::{thread_cpu_time, user_cpu_time};
pub use fork::{fork, fork_to_exec, spawn_periodic};
pub use input_signal::unblock_stdin_on;
pub use memory_map::can_set_memory_map;
pub use nix::unistd::ForkResult;
pub use read_only::make_mounts_read_only;
pub use reset::{reset_signal_action, reset_signal_actions};
pub use shared_memory::SharedMemory;
pub use syscall_listener::{StoppedSyscall, SyscallListener, SyscallReply};
