//! Raises the soft limit on open files to the hard one. The soft limit is often 1,024, and each connection or pipe is a
//! file.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The largest soft limit that every version of macOS accepts. Its hard limit is infinite.
const OPEN_MAX: u64 = 10_240;

/// Raises the limit of this process.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // `None` stands for no limit.
    let current = match maximum {
        Some(hard) => Some(hard),
        None => current.map(|soft| soft.max(OPEN_MAX)),
    };
    // An error is ignored: the old limit may be enough, and otherwise the file that cannot be opened says so.
    let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
}

/// Raises the limit once half of it is used. This is for a process that starts programs of the user's: they inherit the
/// limit, and some close every possible file when they start, or size a table by it.
pub fn raise_limit_if_near() {
    let Some(limit) = getrlimit(Resource::Nofile).current else { return };
    // Listing needs an fd itself, so an error may mean that the limit is reached.
    let has_room = fs::read_dir("/dev/fd").is_ok_and(|files| (files.count() as u64) < limit / 2);
    if !has_room {
        raise_limit();
    }
}
