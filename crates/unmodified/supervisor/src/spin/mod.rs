//! Parks or pauses a thread that waits in a loop without a syscall, such as `while not done: pass`.
//!
//! Only one thread runs at a time, so such a loop would never end. It has no stop that comes in
//! every run, and real time must not decide where it is preempted. But a loop that only waits is a
//! *cycle*: the registers and all memory recur. Any number of rounds is then as good as none, and the
//! thread can be left at a state that depends on the cycle alone.
//!
//! 1. The watchdog interrupts a thread that has computed for some time.
//! 2. A *probe* follows it with a breakpoint. A probe that finds no cycle changes nothing, because
//!    the thread has only run on.
//! 3. The thread is *parked* at the least state at the cycle's *anchor*, one of its instructions. It
//!    wakes at a signal, or after another thread of the node has run.
//! 4. The breakpoint stays at the anchor, as the thread's *site*. Hits of it come in every run, so a
//!    park there needs no proof, and mostly compares only the pages that are known to change.
//!
//! A loop that also counts has no cycle, and the rounds that it has made cannot be undone.
//!
//! 1. An *examination* steps through it, sees that it only waits, and reports its *location*.
//! 2. The master starts the run again. A breakpoint there now counts from the first round on.
//! 3. The thread *pauses* after a fixed number of hits and steps, if these show the same.
//!
//! A thread in any other loop is preempted at the step limit, and the master warns of that.
//!
//! # Hooks
//! The fields of `NodeSpin`, `ProcessSpin` and `ThreadSpin` are private to this directory. Only the hooks see the
//! `Supervisor`. The other files return decisions: a `LoopVerdict`, a `Suspension`, a `Wakeup`, or a pause.
//!
//! | when | hooks |
//! |---|---|
//! | a step begins or ends | `NodeSpin::begin_step`, `wake_pollers`, `NodeSpin::take_observations` |
//! | a turn begins or ends | `begin_turn_in_loop`, `wake_spinners_after` |
//! | a thread is resumed | `NodeSpin::begin_counting`, `ProcessSpin::trigger` |
//! | it is interrupted, or traps | `inspect_computation`, `on_site`, `on_loop_breakpoint` |
//! | it reads the clock | `on_clock_read`, `pace_counter_read`, `pace_calibration` |
//! | it makes any syscall | `pause_before_syscall`, `note_syscall_of_spinner`, `note_result_in_loop`, `note_block_in_loop` |
//! | it uses a futex | `count_lock_wait`, `after_futex_wake` |
//! | it calls `fork` or `execve` | `ProcessSpin::inherit`, `with_runtime_option` |
//!
//! # Files, in reading order
//! | file | job |
//! |---|---|
//! | `state.rs` | what is remembered about threads and processes |
//! | `hooks.rs` | lends the supervisor's fields, and applies decisions |
//! | `tracer.rs`, `context.rs` | what is lent to follow a thread, and to park it |
//! | `inspection.rs` | decides when a thread is interrupted, probed, examined or preempted |
//! | `parking.rs` | parks and preempts threads |
//! | `idling.rs` | wakes them, and prolongs their waits for the GIL |
//! | `fairness.rs` | keeps a loop that takes a lock from starving other threads |
//! | `pacing.rs` | how often probes and checks happen, and how long idle threads wait |
//! | `anchor.rs`, `cycle.rs`, `probe.rs` | the proof |
//! | `snapshot.rs`, `cpython.rs` | compare memory |
//! | `stepping.rs`, `waiting.rs` | observe what a loop compares, and decide whether it waits |
//! | `discovery.rs`, `counting.rs` | find a loop without a cycle, and pause it in the next attempt |
//! | `calibration.rs`, `heap_calibration.rs` | let time pass in a loop that times ever more work |
//! | `runtimes.rs` | recognizes CPython and Go; the options with which the loops of Java and Node.js are cycles |
//! | `polling/` | the rule for loops that read the clock or make syscalls; has its own hooks |
//! | `backtrace.rs` | says where a loop is |
//!
//! # Limits
//! Parking works for C, C++, Rust, Go and CPython 3.8 to 3.15. In Python 2.7 the proof can be too slow, and in
//! free-threaded Python a wait that builds a list in each round is preempted. On a host without debug registers, parking
//! is slower, and the trace can differ from that on other hosts.
//!
//! The master does not start a run again if it uses real time, has a debugger attached, is ending, or has preempted a
//! thread. Nor does it if splitbrain-files cannot undo the nodes' changes, or if an earlier rerun for this loop has not helped.
//!
//! Deliberately missing: watchpoints on what a loop reads, so any thread that runs wakes all parked ones;
//! and loops with a syscall that passes the filter, which count as having no cycle.

mod anchor;
mod backtrace;
mod calibration;
mod context;
mod counting;
mod cpython;
mod cycle;
mod discovery;
mod fairness;
mod heap_calibration;
mod hooks;
mod idling;
pub mod inspection;
mod pacing;
mod parking;
mod polling;
mod probe;
mod runtimes;
mod snapshot;
pub mod state;
mod stepping;
#[cfg(test)]
mod tests;
mod tracer;
mod waiting;
