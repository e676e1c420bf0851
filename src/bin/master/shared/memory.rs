//! Ends a run with an error shortly before its memory runs out, and sets the exit code if an allocation fails anyway.
//!
//! Deliberately missing: other processes in the same cgroup.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::{fs, io};

use rustix::process::{Resource, getrlimit};
use signal_hook::consts::SIGABRT;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::trace::{Event, EventHeader, Observer};

/// How many events come between two checks of the memory. Short runs are never checked.
const EVENTS_BETWEEN_CHECKS: u64 = 4_096;

/// Makes a failed allocation end the process with the exit code for a failure of the machine.
///
/// Rust prints `memory allocation of N bytes failed` and aborts. Without unsafe code, the signal is the only hook, and it
/// does not show the reason. So the handler exists only where allocations can fail; elsewhere an abort stays an abort.
pub fn exit_when_allocation_fails() {
    if !can_allocations_fail() {
        return;
    }
    let code = Verdict::Environment.exit_code().into();
    // If no handler can be installed, the process still works, and aborts.
    let _ = signal_hook::flag::register_conditional_shutdown(SIGABRT, code, Arc::new(AtomicBool::new(true)));
}

/// Returns whether the kernel refuses memory when it runs out. Otherwise it kills the process that uses too much.
fn can_allocations_fail() -> bool {
    const NEVER_OVERCOMMIT: &str = "2";
    [Resource::As, Resource::Data].into_iter().any(|resource| getrlimit(resource).current.is_some())
        || fs::read_to_string("/proc/sys/vm/overcommit_memory").is_ok_and(|mode| mode.trim() == NEVER_OVERCOMMIT)
}

/// Observes a run, and fails if the master could not grow by another quarter.
#[derive(Default)]
pub struct MemoryMonitor {
    events: u64,
    /// The bytes in use at the last check that found room for more.
    checked: u64,
}

impl Observer for MemoryMonitor {
    fn observe(&mut self, _header: EventHeader, _event: &Event<'_>) -> Result<(), SystemError> {
        self.events += 1;
        if !self.events.is_multiple_of(EVENTS_BETWEEN_CHECKS) {
            return Ok(());
        }
        let used = used_bytes();
        // The last check found room for a quarter more, so a little growth needs no new one.
        if used <= self.checked + self.checked / 16 {
            return Ok(());
        }
        self.checked = used;
        if has_room(used, used / 4) {
            return Ok(());
        }
        let text = format!("out of memory at {} MB; allow more memory, or use a shorter run", used / 1_000_000);
        Err(SystemError { attempt: "continue the run".to_owned(), source: io::Error::other(text) })
    }
}

/// Returns the memory that this process uses. Without /proc this is 0, so the memory is not monitored.
pub fn used_bytes() -> u64 {
    bytes_in("/proc/self/status", "RssAnon:").unwrap_or(0)
}

/// Returns whether the limits of the process, its cgroup and the machine allow so many more bytes.
fn has_room(used: u64, more: u64) -> bool {
    // Without `black_box` the compiler may leave out an allocation that nobody uses.
    if std::hint::black_box(&mut Vec::<u8>::new()).try_reserve_exact(more as usize).is_err() {
        return false;
    }
    if cgroup_limit().is_some_and(|limit| used + more > limit) {
        return false;
    }
    let Some(available) = bytes_in("/proc/meminfo", "MemAvailable:") else { return true };
    let swap = bytes_in("/proc/meminfo", "SwapFree:").unwrap_or(0);
    more <= available + swap
}

/// Returns a field such as `RssAnon: 12 kB` of a file in /proc, in bytes. `None` if the host lacks it.
fn bytes_in(path: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes = value.split_whitespace().next()?;
    Some(kibibytes.parse::<u64>().ok()? * 1024)
}

/// Returns the memory limit of this process's cgroup. `None` without cgroup v2, or if the limit is `max`.
fn cgroup_limit() -> Option<u64> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    let group = groups.lines().find_map(|line| line.strip_prefix("0::"))?;
    fs::read_to_string(format!("/sys/fs/cgroup{group}/memory.max")).ok()?.trim().parse().ok()
}
