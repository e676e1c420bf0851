//! Finds out whether a program can continue only after input from outside.
//!
//! A wrong yes would stop a correct program, so whatever is unknown or unreadable counts as possible progress.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;
use splitbrain_container::SANDBOX_COMMAND;
use splitbrain_os::platform::platform;

use crate::activity::threads_below;

/// The threads of a program that all wait without a timeout, with their counts of context switches. If two stalls are
/// equal, no thread has run in between.
#[derive(PartialEq, Eq)]
pub(super) struct Stall(BTreeMap<PathBuf, Vec<String>>);

impl Stall {
    /// Returns `None` if a thread below `guard` may continue without input.
    pub fn below(guard: Pid) -> Option<Self> {
        let mut threads = BTreeMap::new();
        for thread in threads_below(guard) {
            if !is_of_sandbox(&thread) {
                let switches = context_switches_if_stalled(&thread)?;
                threads.insert(thread, switches);
            }
        }
        Some(Self(threads))
    }
}

/// Returns the lines of a thread's `status` that count its context switches, if only input can wake it.
fn context_switches_if_stalled(thread: &Path) -> Option<Vec<String>> {
    let status = fs::read_to_string(thread.join("status")).ok()?;
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    // `/proc` does not show the timer of `alarm`, only the handler of its signal.
    let caught_signals = u64::from_str_radix(field("SigCgt:")?, 16).ok()?;
    let handles_alarm = caught_signals & (1 << (libc::SIGALRM - 1)) != 0;
    let is_sleeping = field("State:")?.starts_with('S');
    let pid = field("Tgid:")?.parse().ok()?;
    if !is_sleeping || handles_alarm || !platform().waits_for_input(pid, thread) {
        return None;
    }
    Some(status.lines().filter(|line| line.contains("ctxt_switches")).map(str::to_owned).collect())
}

/// Returns whether a thread belongs to the sandbox around the program, which polls its resource use.
fn is_of_sandbox(thread: &Path) -> bool {
    let command_line = fs::read_to_string(thread.join("cmdline")).unwrap_or_default();
    command_line.split('\0').take(SANDBOX_COMMAND.len()).eq(SANDBOX_COMMAND)
}
