//! Scripted runs in real time, for programs that cannot take steps of virtual time.
//!
//! `state.rs` has the clock of such a run, and reads its programs. `events.rs` executes their outputs. The pipes and
//! network devices of these programs are in `real_time_hosts` of splitbrain-process.

mod events;
mod state;

pub(super) use state::WallClockRun;
