//! The limit of wall time of a run. It ends the run in three stages, whatever the run waits for:
//!
//! 1. At the limit the run is told to end, which it does at its next step.
//! 2. A little later every node is killed, because one of them may never end its step. The master, blocked on the pipe
//!    of that node, then reads the end of the pipe.
//! 3. At last the master exits. It is stuck itself if nobody reads its output.

use std::io::{self, Write as _};
use std::time::Duration;

use splitbrain_core::base::{SystemError, Verdict, limits};
use splitbrain_orchestrator::{Interruption, LimitReached};

use crate::signals::exit_at_once;
use crate::timer_thread::TimerThread;

/// How long a node may continue with its step after the limit.
const LAST_STEP: Duration = Duration::from_millis(500);
/// How long the run may take to end after its nodes were killed.
const LEAVE: Duration = Duration::from_secs(2 * limits::LEAVE_WALL_SECONDS);

/// The limit of a run. Dropping this clears it.
#[derive(Debug)]
pub struct WallLimit {
    _thread: TimerThread,
}

impl WallLimit {
    /// Limits the run of `interruption` to so many seconds from now on.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(seconds: u64, interruption: &Interruption) -> Result<Self, SystemError> {
        let shared = interruption.clone();
        shared.note_limit(seconds);
        let thread = TimerThread::start(move |sleep| {
            if !sleep(Duration::from_secs(seconds)) {
                return;
            }
            shared.note_reached_limit(seconds);
            if !sleep(LAST_STEP) {
                return;
            }
            shared.end_all();
            if sleep(LEAVE) {
                let reached = LimitReached::WallTime { seconds, busy: None };
                // An error is ignored: nobody may read standard error either.
                let _ = writeln!(
                    io::stderr(),
                    "error: {reached}\n  `master` itself is blocked; is anything reading its output?"
                );
                exit_at_once(&shared, Verdict::Undecided);
            }
        });
        let thread =
            thread.map_err(SystemError::while_trying(|| "start the thread that enforces --wall-limit".to_owned()))?;
        Ok(Self { _thread: thread })
    }
}
