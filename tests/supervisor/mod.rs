//! Tests of unmodified programs in virtual time.

#[cfg(has_supervisor)]
mod actions;
#[cfg(has_supervisor)]
mod adapters;
mod addressed_servers;
mod any_program;
#[cfg(has_supervisor)]
mod assertions;
#[cfg(has_supervisor)]
mod autobind;
#[cfg(has_supervisor)]
mod batches;
#[cfg(has_supervisor)]
mod bug_examples;
#[cfg(has_supervisor)]
mod buggy_programs;
#[cfg(has_supervisor)]
mod captured_output;
#[cfg(has_supervisor)]
mod clocks;
#[cfg(has_supervisor)]
mod clusters;
#[cfg(has_supervisor)]
mod compiled_programs;
#[cfg(has_supervisor)]
mod consoles;
#[cfg(has_supervisor)]
mod damage;
#[cfg(has_supervisor)]
mod debug_line;
#[cfg(has_supervisor)]
mod debugger;
#[cfg(has_supervisor)]
mod disk_examples;
#[cfg(has_supervisor)]
mod disk_model;
#[cfg(has_supervisor)]
mod disks;
mod drive;
#[cfg(has_supervisor)]
mod drive_examples;
#[cfg(has_supervisor)]
mod drivers;
#[cfg(has_supervisor)]
mod host_independence;
#[cfg(has_supervisor)]
mod hosts;
mod images;
mod inherited;
mod interrupts;
mod launcher_clock;
#[cfg(has_supervisor)]
mod links;
mod localhost;
mod long_commands;
#[cfg(has_supervisor)]
mod lookups;
#[cfg(has_supervisor)]
mod machine;
#[cfg(has_supervisor)]
mod missed_checks;
mod named_services;
mod names;
mod node_commands;
#[cfg(has_supervisor)]
mod own_files;
mod pauses;
mod polling;
#[cfg(has_supervisor)]
mod process_crashes;
mod program_exits;
#[cfg(has_supervisor)]
mod progress;
#[cfg(has_supervisor)]
mod reruns;
#[cfg(has_supervisor)]
mod run_lines;
#[cfg(has_supervisor)]
mod sanitizers;
mod setup;
#[cfg(has_supervisor)]
mod socket_buffers;
#[cfg(has_supervisor)]
mod socket_sequences;
#[cfg(has_supervisor)]
mod sockets;
#[cfg(has_supervisor)]
mod spin;
#[cfg(has_supervisor)]
mod stacks;
mod stalls;
mod stream_faults;
#[cfg(all(has_supervisor, target_arch = "x86_64"))]
mod syscall_buffer;
#[cfg(has_supervisor)]
mod syscall_log;
#[cfg(has_supervisor)]
mod syscall_loops;
#[cfg(has_supervisor)]
mod variables;
#[cfg(has_supervisor)]
mod waits;
#[cfg(has_supervisor)]
mod wipes;
