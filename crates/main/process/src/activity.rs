//! Finds out whether a program that does not answer is computing or waiting. The advice to the user differs.

use std::fs;
use std::path::{Path, PathBuf};

use nix::unistd::Pid;
use splitbrain_core::base::thread_status::ThreadStatus;
use splitbrain_orchestrator::Activity;

/// The most processes of one node that are examined.
const MAX_PROCESSES: usize = 100;
/// The CPU time from which on a thread counts as computing. A thread that only starts on a busy machine has less.
const MIN_CPU_MS: u64 = 50;

/// Returns what the processes below `guard` do now.
pub(super) fn activity_below(guard: Pid) -> Activity {
    if computes_below(guard) {
        Activity::Computes
    } else if Path::new("/proc/self").exists() {
        Activity::Waits
    } else {
        Activity::Unknown
    }
}

/// Returns whether a thread of a process below `guard` computes now.
pub(super) fn computes_below(guard: Pid) -> bool {
    threads_below(guard).iter().any(|thread| computes(thread))
}

/// Returns the directories in `/proc` of the threads of all processes below `parent`.
pub(super) fn threads_below(parent: Pid) -> Vec<PathBuf> {
    let mut processes = vec![parent.to_string()];
    let mut threads = Vec::new();
    for index in 0..MAX_PROCESSES {
        let Some(process) = processes.get(index) else { break };
        // A process or thread may exit at any time, and then its files cannot be read.
        let Ok(tasks) = fs::read_dir(format!("/proc/{process}/task")) else { continue };
        let is_descendant = index > 0;
        for thread in tasks.flatten() {
            let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
            processes.extend(children.split_ascii_whitespace().map(str::to_owned));
            if is_descendant {
                threads.push(thread.path());
            }
        }
    }
    threads
}

fn computes(thread: &Path) -> bool {
    // The thread may have exited.
    let Ok(stat) = fs::read_to_string(thread.join("stat")) else { return false };
    ThreadStatus::parse(&stat).is_some_and(|status| status.state == 'R' && status.processor_ms >= MIN_CPU_MS)
}
