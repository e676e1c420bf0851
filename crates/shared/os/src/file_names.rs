//! Recognizes locks, logs and caches by their names. Such files are usually not the data of a server.

use std::path::Path;

/// The names or extensions of files that concern only a running process.
const LOCK_NAMES: [&str; 5] = ["pid", "pidfile", "lock", "lockfile", "lck"];
const LOG_NAMES: [&str; 6] = ["log", "logfile", "out", "err", "stdout", "stderr"];
/// The directories in which runtimes keep what they can compute again.
const CACHES: [&str; 4] = [".cache", "__pycache__", "go-build", "node-compile-cache"];
/// The prefix of the directory in which the JVM names a file after its pid.
pub const JVM_PERF_DATA: &str = "/tmp/hsperfdata_";
/// The prefixes of what the JVM and `go run` leave behind when they are killed.
const RUNTIME_LEFTOVERS: [&str; 2] = [JVM_PERF_DATA, "/tmp/go-build"];

/// Returns whether a server could recover its data from a file. Logs count, because a name does not tell a write-ahead
/// log from the file of a logger.
#[must_use]
pub fn may_hold_data(path: &Path) -> bool {
    let is_leftover = RUNTIME_LEFTOVERS.iter().any(|prefix| path.to_string_lossy().starts_with(prefix));
    !is_leftover && !is_lock(path) && !is_cache(path)
}

/// Returns whether a file is in the cache of a runtime.
#[must_use]
pub fn is_cache(path: &Path) -> bool {
    path.iter().any(|name| CACHES.iter().any(|cache| name == *cache))
}

/// Returns whether a file is named like a pid file or a lock.
#[must_use]
pub fn is_lock(path: &Path) -> bool {
    words_of_name(path).last().is_some_and(|word| LOCK_NAMES.contains(&word.as_str()))
}

/// Returns whether a file is named like a log.
#[must_use]
pub fn is_log(path: &Path) -> bool {
    words_of_name(path).iter().any(|word| LOG_NAMES.contains(&word.as_str()))
}

fn words_of_name(path: &Path) -> Vec<String> {
    path.file_name().unwrap_or_default().to_string_lossy().split(['.', '-', '_']).map(str::to_lowercase).collect()
}
