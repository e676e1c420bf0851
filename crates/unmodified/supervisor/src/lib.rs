//! Runs an unmodified Linux program in virtual time, under ptrace. It leaves out the CPUs that `arch/` lacks, and
//! preemption between syscalls except in spin loops and at the breakpoints of `stalls/`.
//!
//! A seccomp filter stops the program at the syscalls that involve time, blocking, randomness, pids
//! or the host. The supervisor emulates these, and runs one thread at a time until it blocks. When all
//! threads are blocked the step ends, and the master learns the next deadline. So the same inputs
//! at the same times produce the same outputs. The crate's `DESIGN.md` follows a syscall and a step.
//!
//! # The path of a syscall
//! `syscalls/table.rs` gives every syscall a class, and `seccomp.rs` compiles these into the filter.
//! The filter passes, skips or refuses a syscall without a stop. If the syscall is emulated, `stops.rs`
//! calls its handler, which returns a `SyscallAction` or an errno. An unknown one fails with `ENOSYS`.
//! A thread that has to block stays in its ptrace stop, with a `Wait` that holds its registers.
//! `wait.rs` indexes it by cause and deadline, and `scheduler.rs` wakes it when the cause is gone or
//! the deadline has come.
//!
//! # Files, in reading order
//! | file | job |
//! |---|---|
//! | `lockstep.rs`, `batch.rs`, `master_pipe.rs` | speaks the node protocol on behalf of the program |
//! | `state.rs`, `tasks.rs`, `process.rs`, `thread.rs`, `ids.rs` | the `Supervisor`, its processes and threads |
//! | `scheduler.rs`, `run_queue.rs`, `go_runtime.rs` | decide which thread runs next, and when time advances |
//! | `backlog/` | receives all that has arrived during a pause, before any thread runs |
//! | `stops.rs`, `running.rs`, `resumption.rs`, `action.rs` | resume a thread, dispatch its ptrace stops, and apply a handler's decision |
//! | `syscalls/`, `arguments.rs`, `seccomp.rs` | the syscall table, its handlers, their typed arguments, and the filter |
//! | `syscall_buffer/` | saves the stops of frequent calls on TCP sockets, files and clocks |
//! | `wait.rs`, `poller.rs`, `readiness.rs`, `kernel_signals.rs` | why a thread is blocked, and what wakes it |
//! | `descriptors.rs`, `lookup.rs`, `fd_passing.rs` | what each fd refers to, and its duplicate |
//! | `clock.rs`, `time.rs`, `timers.rs`, `cpu_time.rs` | virtual time, timers and CPU time |
//! | `machine/` | what a node sees in place of the host: limits, mounts, inodes, `/proc` and `/sys` |
//! | `own_files/` | keeps the node's changes from the host's files |
//! | `namespaces/` | redirects paths; the user and IPC objects, where the host refuses namespaces; the random names of Unix sockets |
//! | `placement/` | fixed addresses, where the host keeps them random |
//! | `probes.rs` | finds out what the host lets a supervisor do |
//! | `disk/` | power loss and disk faults in the data directory, on top of `splitbrain-disk` |
//! | `debugger/` | stops a process for `master debug` |
//! | `diagnostics.rs` | formats results of syscalls and deadlines for logs |
//! | `syscall_log/` | the log of `master show --syscalls` |
//! | `random.rs` | the node's random bytes |
//! | `vdso.rs`, `instructions.rs`, `random_device.rs` | what needs no syscall: the vDSO, the CPU's counter, random numbers in C++ |
//! | `spawn.rs`, `launcher.rs`, `lifecycle.rs`, `exec.rs`, `initial_stack.rs`, `program_end.rs` | start, `clone`, exit and `execve` |
//! | `crashes.rs` | processes that die of their own crash signal |
//! | `memory.rs`, `read_cache.rs`, `maps.rs`, `abi.rs`, `registers.rs`, `tracing.rs`, `injection.rs` | typed access to a tracee |
//! | `arch/` | all that depends on the architecture |
//! | `streams.rs`, `terminal.rs`, `console.rs` | the pipes for stdin and stdout, and the terminal and status of a console |
//! | `captured_output/` | lets the log and the output of commands only grow |
//! | `assertions.rs`, `line_buffering.rs`, `growing_file.rs` | the assertions that programs report, and lines from a file that grows |
//! | `network/` | the IP stack (`splitbrain-tcpip`) and its syscalls, epoll, interfaces, netlink, and the commands and adapters that run alongside the program |
//! | `spin/`, `watchdog.rs` | find a thread that never stops, park it, and say where it is |
//! | `breakpoints.rs` | recognizes and hides the breakpoints of `spin/` and `stalls/` |
//! | `code/`, `stacks/` | read functions, lines and frames; save the stacks of a failed run |
//! | `sanitizers.rs` | turns off the leak check of AddressSanitizer, and finds reports in output that the master never reads |
//! | `stalls/` | hold single threads at syscalls and breakpoints, so that races show |

#![cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

mod abi;
mod action;
mod arch;
mod arguments;
mod assertions;
mod backlog;
mod batch;
mod breakpoints;
mod captured_output;
mod clock;
mod code;
mod console;
mod cpu_time;
mod crashes;
mod debugger;
mod descriptors;
mod diagnostics;
mod disk;
mod exec;
mod fd_passing;
mod go_runtime;
mod go_test;
mod growing_file;
mod ids;
mod initial_stack;
mod injection;
mod instructions;
mod kernel_signals;
mod launcher;
mod lifecycle;
mod line_buffering;
mod lockstep;
mod lookup;
mod machine;
mod maps;
mod master_pipe;
mod memory;
mod namespaces;
mod network;
mod own_files;
mod placement;
mod poller;
mod probes;
mod process;
mod program_end;
mod random;
mod random_device;
mod read_cache;
mod readiness;
mod registers;
mod resumption;
mod run_queue;
mod running;
mod sanitizers;
mod scheduler;
mod seccomp;
mod spawn;
mod spin;
mod stacks;
mod stalls;
mod state;
mod stops;
mod streams;
mod syscall_buffer;
mod syscall_cost;
mod syscall_log;
mod syscalls;
mod tasks;
mod terminal;
mod thread;
mod time;
mod timers;
mod tracing;
mod vdso;
mod wait;
mod watchdog;

pub use arch::probe_instruction_traps;
pub use lockstep::supervise;
pub use probes::{probe_breakpoints, probe_ptrace};
pub use syscalls::syscall_names;
