//! `fork` for a process whose other threads, if it has any, are known to be idle.

use std::convert::Infallible;
use std::os::fd::{OwnedFd, RawFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;
use std::{fs, io, process, thread};

use nix::libc;
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{ForkResult, Pid, dup2_stderr, dup2_stdin, dup2_stdout};

/// The number of periodic threads. Each holds the lock unless it sleeps or waits for the lock.
static PERIODIC_THREADS: Mutex<u32> = Mutex::new(0);

/// Forks this process, after checking that all its other threads are [periodic](spawn_periodic). The child may then run
/// any code.
///
/// # Errors
/// The process has other threads, their number cannot be determined, or the kernel refuses.
pub fn fork() -> io::Result<ForkResult> {
    let mut periodic_threads = lock_periodic_threads();
    expect_one_thread(fs::read("/proc/self/status"), *periodic_threads)?;
    // SAFETY: `fork` copies only the calling thread, so the child must not use locks or data that another thread was
    // changing. The others are periodic, and the lock keeps them idle. Only this one could have started a thread since
    // the check.
    let forked = unsafe { nix::unistd::fork() }?;
    if forked.is_child() {
        *periodic_threads = 0;
    }
    Ok(forked)
}

/// Forks a child that has only these standard streams, and calls `exec` in it. That must not use any fd of this process.
/// If it fails, the child prints the error and exits.
///
/// # Errors
/// As for [`fork`].
pub fn fork_to_exec(streams: [OwnedFd; 3], exec: impl FnOnce() -> io::Result<Infallible>) -> io::Result<Pid> {
    if let ForkResult::Parent { child } = fork()? {
        return Ok(child);
    }
    // A panic must not unwind into the code of the parent. Its message has been printed by then.
    let _ = catch_unwind(AssertUnwindSafe(|| {
        let Err(error) = keep_only_streams(&streams).and_then(|()| exec());
        eprintln!("{error}");
    }));
    process::exit(1)
}

/// The fds are closed at once, because a duplicate would keep a pipe or a socket open while the child waits to run.
fn keep_only_streams([stdin, stdout, stderr]: &[OwnedFd; 3]) -> io::Result<()> {
    dup2_stdin(stdin)?;
    dup2_stdout(stdout)?;
    dup2_stderr(stderr)?;
    let mut fds = Vec::new();
    for entry in fs::read_dir("/proc/self/fd")? {
        fds.extend(entry?.file_name().to_str().and_then(|name| name.parse::<RawFd>().ok()));
    }
    for fd in fds.into_iter().filter(|fd| *fd > libc::STDERR_FILENO) {
        // SAFETY: The child never returns to the owners of the fds. The call fails only for that of the listing.
        unsafe { libc::close(fd) };
    }
    Ok(())
}

/// Starts a thread that does not prevent a [`fork`]. It sleeps for an interval, and then calls `tick` with it, which
/// returns the next one.
///
/// # Errors
/// The kernel refuses a thread.
pub fn spawn_periodic(
    mut interval: Duration,
    mut tick: impl FnMut(Duration) -> Duration + Send + 'static,
) -> io::Result<()> {
    let (started, start) = mpsc::channel::<Infallible>();
    thread::Builder::new().spawn(move || {
        let mut periodic_threads = lock_periodic_threads();
        *periodic_threads += 1;
        drop(started);
        drop(periodic_threads);
        loop {
            thread::sleep(interval);
            let _prevents_fork = lock_periodic_threads();
            interval = tick(interval);
        }
    })?;
    // The channel closes once the thread is counted.
    let Err(mpsc::RecvError) = start.recv();
    Ok(())
}

fn lock_periodic_threads() -> MutexGuard<'static, u32> {
    PERIODIC_THREADS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Fails unless this process has one thread besides the periodic ones. `status` is the content of `/proc/self/status`.
fn expect_one_thread(status: io::Result<Vec<u8>>, periodic_threads: u32) -> io::Result<()> {
    let problem = match status.ok().as_deref().and_then(thread_count) {
        Some(threads) if threads == 1 + periodic_threads => return Ok(()),
        Some(threads) => format!("it has {threads} threads, and must have {}", 1 + periodic_threads),
        // This `unshare` has no effect with one thread, and fails with several, even periodic ones.
        // It is the second choice because the seccomp filters of containers often reject the syscall.
        None => match unshare(CloneFlags::CLONE_VM) {
            Ok(()) => return Ok(()),
            Err(errno) => format!("it must have one thread, and neither /proc nor unshare ({errno}) confirms that"),
        },
    };
    Err(io::Error::other(format!("cannot fork this process: {problem}")))
}

fn thread_count(status: &[u8]) -> Option<u32> {
    // The name of the process, in the first line, need not be UTF-8.
    String::from_utf8_lossy(status).lines().find_map(|line| line.strip_prefix("Threads:"))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use nix::sys::wait::{WaitStatus, waitpid};
    use test_needs::needs;

    use super::*;

    /// Runs `body` in the child of a fork, and returns its result through the exit code.
    fn exit_code_of(forked: ForkResult, body: fn() -> i32) -> i32 {
        match forked {
            ForkResult::Child => {
                let code = catch_unwind(body).unwrap_or(101);
                // SAFETY: `_exit` has no precondition.
                unsafe { libc::_exit(code) }
            }
            ForkResult::Parent { child } => match waitpid(child, None).unwrap() {
                WaitStatus::Exited(_, code) => code,
                other => panic!("the child did not exit: {other:?}"),
            },
        }
    }

    /// Runs `body` in a process with one thread, which the test harness is not.
    fn with_one_thread(body: fn() -> i32) -> i32 {
        // Another test must not hold this lock meanwhile.
        let lock = lock_periodic_threads();
        // SAFETY: Unless the test fails, the child only makes syscalls, starts threads and allocates, and the C library
        // keeps these usable across `fork`.
        let forked = unsafe { nix::unistd::fork() }.unwrap();
        drop(lock);
        exit_code_of(forked, body)
    }

    fn with_another_thread<T>(body: impl FnOnce() -> T) -> T {
        let (_keeps_it_alive, receiver) = mpsc::channel::<()>();
        thread::spawn(move || receiver.recv());
        body()
    }

    fn without_proc() -> io::Result<()> {
        expect_one_thread(Err(io::ErrorKind::NotFound.into()), 0)
    }

    #[test]
    fn a_process_with_one_thread_forks() {
        assert_eq!(with_one_thread(|| exit_code_of(fork().unwrap(), || 7) + 1), 8);
    }

    #[test]
    fn a_periodic_thread_holds_no_lock_in_the_child() {
        static SHARED: Mutex<()> = Mutex::new(());
        let body = || {
            let tick = |interval| {
                let _held = SHARED.lock();
                thread::sleep(interval * 10);
                interval
            };
            spawn_periodic(Duration::from_micros(100), tick).unwrap();
            (0..20).map(|_| exit_code_of(fork().unwrap(), || i32::from(SHARED.try_lock().is_err()))).sum()
        };
        assert_eq!(with_one_thread(body), 0);
    }

    #[test]
    fn a_process_with_several_threads_does_not_fork() {
        let error = with_another_thread(fork).unwrap_err().to_string();
        assert!(error.starts_with("cannot fork this process: it has "), "{error}");
        assert!(error.ends_with(" threads, and must have 1"), "{error}");
    }

    #[needs(namespaces)]
    #[test]
    fn without_proc_one_thread_is_accepted() {
        assert_eq!(with_one_thread(|| i32::from(without_proc().is_err())), 0);
    }

    #[test]
    fn without_proc_several_threads_are_rejected() {
        let error = with_another_thread(without_proc).unwrap_err().to_string();
        assert!(error.contains("neither /proc nor unshare"), "{error}");
    }

    #[test]
    fn the_name_of_the_process_does_not_affect_the_count() {
        assert_eq!(thread_count(b"Name:\t\xffThreads: 1\nThreads:\t12\nSigQ:\t0/1\n"), Some(12));
        assert_eq!(thread_count(b"Name:\tmaster\n"), None);
    }
}
