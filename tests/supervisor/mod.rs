//! Tests of unmodified programs in virtual time.

#[cfg(target_arch = "x86_64")]
mod adapters;
mod addressed_servers;
mod any_program;
#[cfg(target_arch = "x86_64")]
mod assertions;
#[cfg(target_arch = "x86_64")]
mod autobind;
#[cfg(target_arch = "x86_64")]
mod batches;
#[cfg(target_arch = "x86_64")]
mod bug_examples;
#[cfg(target_arch = "x86_64")]
mod clocks;
#[cfg(target_arch = "x86_64")]
mod clusters;
#[cfg(target_arch = "x86_64")]
mod compiled_programs;
#[cfg(target_arch = "x86_64")]
mod consoles;
#[cfg(target_arch = "x86_64")]
mod debug_line;
#[cfg(target_arch = "x86_64")]
mod debugger;
#[cfg(target_arch = "x86_64")]
mod disk_examples;
#[cfg(target_arch = "x86_64")]
mod disk_model;
#[cfg(target_arch = "x86_64")]
mod disks;
#[cfg(target_arch = "x86_64")]
mod host_independence;
#[cfg(target_arch = "x86_64")]
mod hosts;
mod inherited;
#[cfg(target_arch = "x86_64")]
mod localhost;
#[cfg(target_arch = "x86_64")]
mod machine;
#[cfg(target_arch = "x86_64")]
mod missed_checks;
mod named_services;
mod names;
mod node_commands;
mod program_ends;
#[cfg(target_arch = "x86_64")]
mod progress;
#[cfg(target_arch = "x86_64")]
mod reruns;
#[cfg(target_arch = "x86_64")]
mod run_lines;
#[cfg(target_arch = "x86_64")]
mod sanitizers;
mod setup;
#[cfg(target_arch = "x86_64")]
mod socket_buffers;
#[cfg(target_arch = "x86_64")]
mod socket_sequences;
#[cfg(target_arch = "x86_64")]
mod sockets;
#[cfg(target_arch = "x86_64")]
mod spin;
#[cfg(target_arch = "x86_64")]
mod stacks;
mod stalls;
mod stream_faults;
#[cfg(target_arch = "x86_64")]
mod syscall_buffer;
#[cfg(target_arch = "x86_64")]
mod syscall_log;
#[cfg(target_arch = "x86_64")]
mod syscall_loops;
#[cfg(target_arch = "x86_64")]
mod variables;
#[cfg(target_arch = "x86_64")]
mod waits;
#[cfg(target_arch = "x86_64")]
mod wrong_programs;
