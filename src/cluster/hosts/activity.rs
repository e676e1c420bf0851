//! Finds out whether a program that does not answer is computing or waiting. The advice to the user differs.

use std::fs;
use std::path::Path;

use nix::unistd::Pid;

use crate::base::thread_status::ThreadStatus;

/// The most processes of one node that are examined.
const MOST_PROCESSES: usize = 100;
/// The processor time from which on a thread counts as computing. A thread that only starts on a busy machine has less.
const LEAST_PROCESSOR_MS: u64 = 50;

/// Returns whether a thread of a process below `guard` computes now.
pub(super) fn computes_below(guard: Pid) -> bool {
    let mut processes = vec![guard.to_string()];
    for place in 0..MOST_PROCESSES {
        let Some(process) = processes.get(place) else { break };
        for thread in fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten() {
            if place > 0 && computes(&thread.path()) {
                return true;
            }
            let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
            processes.extend(children.split_ascii_whitespace().map(str::to_owned));
        }
    }
    false
}

fn computes(thread: &Path) -> bool {
    let status = fs::read_to_string(thread.join("stat")).ok().and_then(|text| ThreadStatus::parse(&text));
    status.is_some_and(|status| status.state == 'R' && status.processor_ms >= LEAST_PROCESSOR_MS)
}
