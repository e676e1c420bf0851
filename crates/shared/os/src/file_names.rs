//! Recognizes locks, logs and caches, mostly by their names. Such files are usually not the data of a server.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The names or extensions of files that concern only a running process.
const LOCK_NAMES: [&str; 5] = ["pid", "pidfile", "lock", "lockfile", "lck"];
const LOG_NAMES: [&str; 6] = ["log", "logfile", "out", "err", "stdout", "stderr"];
/// The directory in which any program may keep what it can compute again.
pub const USER_CACHE: &str = ".cache";
/// The directories in which runtimes and build tools do so.
const RUNTIME_CACHES: [&str; 13] = [
    "__pycache__",
    "go-build",
    "node-compile-cache",
    ".cache/JNA",
    ".cache/ccache",
    ".cache/deno",
    ".cache/fontconfig",
    ".cache/node",
    ".cache/pip",
    ".cache/pypoetry",
    ".cache/uv",
    ".cache/yarn",
    ".cache/zig",
];
/// A lock may have more than a pid: PostgreSQL adds two paths.
const MAX_LOCK_BYTES: u64 = 1_024;
/// Linux has at most 4,194,304 pids.
const MAX_PID_DIGITS: usize = 7;
/// The prefix of the directory in which the JVM names a file after its pid.
pub const JVM_PERF_DATA: &str = "/tmp/hsperfdata_";
/// The prefixes of what the JVM and `go run` leave behind when they are killed.
const RUNTIME_LEFTOVERS: [&str; 2] = [JVM_PERF_DATA, "/tmp/go-build"];

/// Returns whether a server could recover its data from the content of a regular file. Logs count, because a name does
/// not tell a write-ahead log from the file of a logger.
#[must_use]
pub fn may_hold_data(in_node: &Path, on_host: &Path) -> bool {
    let is_real_lock = is_lock(in_node) && has_content_of_lock(on_host);
    !is_real_lock && !belongs_to_runtime(in_node)
}

/// Returns whether a file is empty, or is short and begins with what may be a pid.
fn has_content_of_lock(path: &Path) -> bool {
    let mut content = Vec::new();
    let length = File::open(path).and_then(|file| file.take(MAX_LOCK_BYTES + 1).read_to_end(&mut content));
    if !length.is_ok_and(|length| length as u64 <= MAX_LOCK_BYTES) {
        return false;
    }
    let text = content.trim_ascii();
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    text.is_empty() || (1..=MAX_PID_DIGITS).contains(&digits)
}

/// Returns whether a file is in the cache of a runtime, or is what a killed runtime leaves behind.
#[must_use]
pub fn belongs_to_runtime(path: &Path) -> bool {
    let is_leftover = RUNTIME_LEFTOVERS.iter().any(|prefix| path.to_string_lossy().starts_with(prefix));
    is_leftover || is_in_runtime_cache(path)
}

/// Returns whether a file is in the cache of any program.
#[must_use]
pub fn is_cache(path: &Path) -> bool {
    path.iter().any(|name| name == USER_CACHE) || is_in_runtime_cache(path)
}

fn is_in_runtime_cache(path: &Path) -> bool {
    path.ancestors().any(|ancestor| RUNTIME_CACHES.iter().any(|cache| ancestor.ends_with(cache)))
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
