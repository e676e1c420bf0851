//! Asks supervisors for the stacks of their threads, and saves them in the directories of the nodes.
//!
//! They are asked at most twice: at the first failure, and when the run stops early. A request is a signal, so that
//! any thread can make it, whatever the main thread and the nodes are doing.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use splitbrain_container::{SAVE_STACKS, StackFiles};
use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::{FailureMoment, Interruption, StackDigest};
use splitbrain_os::fixed_modes;

use crate::node_process::NodeProcess;
use crate::stacks::digest::digest;
use crate::stacks::text::{NodeThread, full_text};

/// The name of the file with the stacks, in the directory of a node.
pub const STACKS_FILE: &str = "stacks";

const POLL: Duration = Duration::from_millis(2);
/// A supervisor that is still starting misses a request, so that is repeated after so many polls.
const POLLS_PER_REQUEST: u32 = 250;
/// How long the supervisors may take together: usually, and after a signal or at `--wall-limit`.
const MAX_WAIT: Duration = Duration::from_secs(10);
const MAX_WAIT_AT_EARLY_END: Duration = Duration::from_secs(2);

/// Collects the stacks of one run.
pub struct StackCollector {
    state: Mutex<CollectorState>,
    interruption: Interruption,
}

#[derive(Default)]
struct CollectorState {
    /// The guard of the latest supervisor of each node.
    nodes: BTreeMap<NodeName, (NodeProcess, StackFiles)>,
    last_request: Option<RequestCause>,
    /// The nodes that have not answered in time, until the user is told.
    late: Vec<NodeName>,
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum RequestCause {
    Failure,
    Stop,
}

impl StackCollector {
    /// Creates a collector that also acts before a signal or a limit kills the nodes.
    pub fn new(interruption: &Interruption) -> Arc<Self> {
        let collector = Arc::new(Self { state: Mutex::default(), interruption: interruption.clone() });
        let weak = Arc::downgrade(&collector);
        interruption.before_kill(move || {
            if let Some(collector) = weak.upgrade() {
                collector.lock().request(RequestCause::Stop, &collector.interruption);
            }
        });
        collector
    }

    /// Notes that a supervisor has started.
    pub fn add(&self, node: NodeName, guard: NodeProcess, files: StackFiles) {
        self.lock().nodes.insert(node, (guard, files));
    }

    /// See [`Spawner::save_stacks`](splitbrain_orchestrator::Spawner::save_stacks).
    pub fn save(&self, failure: &FailureMoment<'_>) -> StackDigest {
        let cause = if failure.stops_run { RequestCause::Stop } else { RequestCause::Failure };
        let mut state = self.lock();
        state.request(cause, &self.interruption);
        let mut all = Vec::new();
        for (&node, (_, files)) in &state.nodes {
            let threads: Vec<_> = files.take().into_iter().map(|stack| NodeThread::new(node, stack, failure)).collect();
            if !threads.is_empty() {
                // An error must not hide the failure, or change the verdict.
                let _ = fixed_modes::append(&files.directory.join(STACKS_FILE))
                    .and_then(|mut file| file.write_all(full_text(node, &threads, failure).as_bytes()));
            }
            all.extend(threads);
        }
        digest(&all, &std::mem::take(&mut state.late), failure)
    }

    fn lock(&self) -> MutexGuard<'_, CollectorState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CollectorState {
    /// Waits until each supervisor has answered or exited, unless they have been asked for this cause before.
    fn request(&mut self, cause: RequestCause, interruption: &Interruption) {
        if self.last_request >= Some(cause) {
            return;
        }
        self.last_request = Some(cause);
        let mut pending = self.nodes.clone();
        for polls in 0.. {
            pending.retain(|_, (guard, files)| !files.has_live() && is_running(*guard));
            let max_wait = if interruption.early_end().is_some() { MAX_WAIT_AT_EARLY_END } else { MAX_WAIT };
            if pending.is_empty() || POLL * polls >= max_wait {
                break;
            }
            if polls % POLLS_PER_REQUEST == 0 {
                for (guard, _) in pending.values() {
                    guard.send(SAVE_STACKS);
                }
            }
            std::thread::sleep(POLL);
        }
        self.late = pending.into_keys().collect();
    }
}

impl Drop for CollectorState {
    fn drop(&mut self) {
        for (_, files) in self.nodes.values() {
            files.remove();
        }
    }
}

/// Returns whether a process is a child that has not exited. It is not reaped.
fn is_running(process: NodeProcess) -> bool {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    Pid::from_raw(process.pid().as_raw()).is_some_and(|pid| matches!(waitid(WaitId::Pid(pid), options), Ok(None)))
}
