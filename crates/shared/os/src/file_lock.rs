//! Waits for a lock on a file, with a time limit. The lock is polled, because a blocking `flock` would not notice an
//! interruption.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::thread;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Locks a file or directory exclusively.
///
/// # Errors
/// Another process holds the lock for too long, the wait is interrupted, or the file system has no locks.
pub fn lock_within(mut file: File, limit_seconds: u64, is_interrupted: &dyn Fn() -> bool) -> io::Result<Flock<File>> {
    let start = Instant::now();
    loop {
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Ok(lock),
            Err((same, Errno::EWOULDBLOCK | Errno::EINTR)) => file = same,
            Err((_, error)) => return Err(error.into()),
        }
        if is_interrupted() {
            return Err(io::Error::new(ErrorKind::Interrupted, "interrupted"));
        }
        if start.elapsed().as_secs() >= limit_seconds {
            let message =
                format!("another process has held a lock on it for {limit_seconds} s; retry when it has finished");
            return Err(io::Error::new(ErrorKind::TimedOut, message));
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_ends_at_its_limit_or_at_an_interruption() {
        let directory = tempfile::tempdir().unwrap();
        let lock = |seconds, is_interrupted| lock_within(File::open(&directory).unwrap(), seconds, &|| is_interrupted);
        let held = lock(0, false).unwrap();
        assert_eq!(lock(0, false).unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(lock(u64::MAX, true).unwrap_err().kind(), ErrorKind::Interrupted);
        drop(held);
        lock(0, false).unwrap();
    }
}
