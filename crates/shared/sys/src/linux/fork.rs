//! `fork` for a process with one thread.

use std::{fs, io};

use nix::sched::{CloneFlags, unshare};
use nix::unistd::ForkResult;

/// Forks this process, after checking that it has one thread. The child may then run any code.
///
/// # Errors
/// The process has several threads, their number cannot be determined, or the kernel refuses.
pub fn fork() -> io::Result<ForkResult> {
    expect_one_thread(fs::read("/proc/self/status"))?;
    // SAFETY: `fork` copies only the calling thread, so the child must not use locks or data that another thread was
    // changing. There is no other thread, and only this one could have started one since the check.
    Ok(unsafe { nix::unistd::fork() }?)
}

/// Fails unless this process has one thread. `status` is the content of `/proc/self/status`.
fn expect_one_thread(status: io::Result<Vec<u8>>) -> io::Result<()> {
    let problem = match status.ok().as_deref().and_then(thread_count) {
        Some(1) => return Ok(()),
        Some(threads) => format!("it has {threads} threads, and must have one"),
        // This `unshare` has no effect with one thread, and fails with several. It is the second choice because the
        // seccomp filters of containers often reject the syscall.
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
    use std::panic::catch_unwind;
    use std::sync::mpsc;
    use std::thread;

    use nix::libc;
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
        // SAFETY: Unless the test fails, the child only makes syscalls and allocates, and the C library keeps its
        // allocator usable across `fork`.
        exit_code_of(unsafe { nix::unistd::fork() }.unwrap(), body)
    }

    fn with_another_thread<T>(body: impl FnOnce() -> T) -> T {
        let (_keeps_it_alive, receiver) = mpsc::channel::<()>();
        thread::spawn(move || receiver.recv());
        body()
    }

    fn without_proc() -> io::Result<()> {
        expect_one_thread(Err(io::ErrorKind::NotFound.into()))
    }

    #[test]
    fn a_process_with_one_thread_forks() {
        assert_eq!(with_one_thread(|| exit_code_of(fork().unwrap(), || 7) + 1), 8);
    }

    #[test]
    fn a_process_with_several_threads_does_not_fork() {
        let error = with_another_thread(fork).unwrap_err().to_string();
        assert!(error.starts_with("cannot fork this process: it has "), "{error}");
        assert!(error.ends_with(" threads, and must have one"), "{error}");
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
