//! The `ptrace` requests that `nix` lacks, or cannot make for a real-time signal such as that of `pthread_cancel`.
//!
//! Signals are plain numbers. Every request fails with `ESRCH` unless the calling thread traces `tid`, and `tid` is in a
//! ptrace stop. A process cannot trace its own threads, so no request changes the state of this one.

use std::ffi::c_void;
use std::{io, ptr};

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{self, SaFlags, SigAction, SigHandler};
use nix::unistd::Pid;

/// The size of the kernel's `siginfo_t` in bytes, on every architecture.
pub const SIGINFO_SIZE: usize = 128;

const _: () = assert!(size_of::<libc::siginfo_t>() == SIGINFO_SIZE);

/// The argument `addr` of a request that ignores it.
const UNUSED: *mut c_void = ptr::null_mut();

/// Resumes a thread and delivers `signal` to it, or none if that is 0 (`PTRACE_CONT`).
///
/// # Errors
/// `ESRCH`, or `EIO` if `signal` is not a signal.
pub fn cont(tid: Pid, signal: i32) -> io::Result<()> {
    // SAFETY: This request takes `data` as a number, and accesses no memory of this process.
    check(unsafe { libc::ptrace(libc::PTRACE_CONT, tid.as_raw(), UNUSED, number(signal as usize)) })
}

/// Like [`cont`], but the thread stops again after one instruction, or on entering the handler (`PTRACE_SINGLESTEP`).
///
/// # Errors
/// `ESRCH`, or `EIO` if `signal` is not a signal.
pub fn step(tid: Pid, signal: i32) -> io::Result<()> {
    // SAFETY: This request takes `data` as a number, and accesses no memory of this process.
    check(unsafe { libc::ptrace(libc::PTRACE_SINGLESTEP, tid.as_raw(), UNUSED, number(signal as usize)) })
}

/// Like [`cont`], but the thread also stops at the next entry or exit of a syscall (`PTRACE_SYSCALL`).
///
/// # Errors
/// `ESRCH`, or `EIO` if `signal` is not a signal.
pub fn syscall(tid: Pid, signal: i32) -> io::Result<()> {
    // SAFETY: This request takes `data` as a number, and accesses no memory of this process.
    check(unsafe { libc::ptrace(libc::PTRACE_SYSCALL, tid.as_raw(), UNUSED, number(signal as usize)) })
}

/// Replaces the `siginfo_t` of the signal that has stopped a thread (`PTRACE_SETSIGINFO`).
///
/// # Errors
/// `ESRCH`, or `EINVAL` if the stop has no `siginfo_t`.
pub fn set_siginfo(tid: Pid, siginfo: &[u8; SIGINFO_SIZE]) -> io::Result<()> {
    // SAFETY: The kernel reads at most `SIGINFO_SIZE` bytes at `data`, at any alignment, and keeps no pointer to them.
    check(unsafe { libc::ptrace(libc::PTRACE_SETSIGINFO, tid.as_raw(), UNUSED, siginfo.as_ptr()) })
}

/// Returns the `siginfo` of the signal at which a thread has stopped (`PTRACE_GETSIGINFO`).
///
/// # Errors
/// `ESRCH`, or `EINVAL` in a group-stop.
pub fn siginfo(tid: Pid) -> io::Result<[u8; SIGINFO_SIZE]> {
    let mut siginfo = [0_u8; SIGINFO_SIZE];
    // SAFETY: The kernel writes at most `SIGINFO_SIZE` bytes to `data`, at any alignment, and keeps no pointer to them.
    check(unsafe { libc::ptrace(libc::PTRACE_GETSIGINFO, tid.as_raw(), UNUSED, siginfo.as_mut_ptr()) })?;
    Ok(siginfo)
}

/// Returns the signals that a thread blocks: bit `n - 1` is set for signal `n` (`PTRACE_GETSIGMASK`).
///
/// # Errors
/// `ESRCH`.
pub fn sigmask(tid: Pid) -> io::Result<u64> {
    let mut mask = 0_u64;
    // SAFETY: The kernel writes as many bytes to `data` as `addr` says, which is the size of `mask`, or fails. Every bit
    // pattern is a valid `u64`.
    check(unsafe {
        libc::ptrace(libc::PTRACE_GETSIGMASK as _, tid.as_raw(), number(size_of::<u64>()), &raw mut mask)
    })?;
    Ok(mask)
}

/// Replaces the signals that a thread blocks (`PTRACE_SETSIGMASK`).
///
/// # Errors
/// `ESRCH`.
pub fn set_sigmask(tid: Pid, mask: u64) -> io::Result<()> {
    // SAFETY: The kernel reads as many bytes at `data` as `addr` says, which is the size of `mask`, or fails.
    check(unsafe {
        libc::ptrace(libc::PTRACE_SETSIGMASK as _, tid.as_raw(), number(size_of::<u64>()), &raw const mask)
    })
}

/// Reads as much of a register set as fits into `bytes`, and returns how much that is (`PTRACE_GETREGSET`).
///
/// # Errors
/// `ESRCH`, or `EINVAL` if the CPU has no such set or the length does not suit it.
pub fn read_register_set(tid: Pid, set: i32, bytes: &mut [u8]) -> nix::Result<usize> {
    let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: The kernel writes at most `iov_len` bytes to `bytes`, and their number to `buffer`.
    let result = unsafe { libc::ptrace(libc::PTRACE_GETREGSET, tid.as_raw(), number(set as usize), &raw mut buffer) };
    Errno::result(result).map(|_| buffer.iov_len)
}

/// Replaces the beginning of a register set (`PTRACE_SETREGSET`).
///
/// # Errors
/// `ESRCH`, or the kernel refuses the values.
pub fn write_register_set(tid: Pid, set: i32, bytes: &[u8]) -> nix::Result<()> {
    let mut buffer = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
    // SAFETY: The kernel reads at most `iov_len` bytes of `bytes`, and writes only their number, to `buffer`.
    let result = unsafe { libc::ptrace(libc::PTRACE_SETREGSET, tid.as_raw(), number(set as usize), &raw mut buffer) };
    Errno::result(result).map(drop)
}

/// Sends `SIGSTOP` to one thread of a process (`tgkill`). Unlike a request, this works from any thread, and while the
/// tracee runs.
///
/// # Errors
/// `ESRCH` if the process has no such thread, or `EPERM`.
pub fn stop_thread(pid: Pid, tid: Pid) -> io::Result<()> {
    // SAFETY: The syscall takes only numbers.
    check(unsafe { libc::syscall(libc::SYS_tgkill, pid.as_raw(), tid.as_raw(), libc::SIGSTOP) })
}

/// Gives `SIGCHLD` its default action, and spares the kernel the work of generating it at each stop of a tracee.
pub fn skip_signals_for_stops() {
    let action = SigAction::new(SigHandler::SigDfl, SaFlags::SA_NOCLDSTOP, signal::SigSet::empty());
    // SAFETY: No code runs for `SIG_DFL`, and the previous handler is not used. The call cannot fail for this signal.
    let _ = unsafe { signal::sigaction(signal::SIGCHLD, &action) };
}

/// The two queues in which a signal can be pending for a thread.
#[derive(Clone, Copy, Debug)]
pub enum SignalQueue {
    /// The signals that were sent to the thread itself.
    Thread = 0,
    /// The signals that any thread of its process may handle.
    Process = 1,
}

/// Returns the signals in a queue: bit `n - 1` is set for signal `n` (`PTRACE_PEEKSIGINFO`).
///
/// # Errors
/// `ESRCH`.
pub fn queued_signals(tid: Pid, queue: SignalQueue) -> io::Result<u64> {
    /// The kernel's `ptrace_peeksiginfo_args`, which the crate `libc` lacks for musl.
    #[repr(C)]
    struct Request {
        off: u64,
        flags: u32,
        nr: i32,
    }
    const BATCH: usize = 16;
    let mut signals = 0;
    let mut request = Request { off: 0, flags: queue as u32, nr: BATCH as i32 };
    loop {
        let mut infos = [[0_i32; SIGINFO_SIZE / size_of::<i32>()]; BATCH];
        // SAFETY: The kernel reads `request`, and writes at most `nr` values of `SIGINFO_SIZE` bytes to `infos`, which has
        // room for them. Every bit pattern is a valid `i32`.
        let count = unsafe { libc::ptrace(libc::PTRACE_PEEKSIGINFO, tid.as_raw(), &raw const request, &raw mut infos) };
        let count = Errno::result(count)? as usize;
        // `si_signo` is the first field.
        signals = infos[..count].iter().fold(signals, |set, info| set | 1 << ((info[0] - 1) & 63));
        if count < BATCH {
            return Ok(signals);
        }
        request.off += BATCH as u64;
    }
}

/// Returns a number as the pointer that the variadic `ptrace` expects.
fn number(value: usize) -> *mut c_void {
    ptr::without_provenance_mut(value)
}

fn check(result: libc::c_long) -> io::Result<()> {
    Errno::result(result)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use nix::sys::ptrace::{getsiginfo, traceme};
    use nix::sys::signal::{SigSet, Signal, kill, raise};
    use nix::unistd::ForkResult;
    use test_needs::needs;

    use super::*;

    const REAL_TIME_SIGNAL: i32 = 40;

    /// Starts a tracee that blocks only SIGUSR1 and has stopped with SIGUSR2. If it is resumed, it exits with 7.
    fn stopped_tracee() -> Pid {
        // SAFETY: The child makes only async-signal-safe calls.
        match unsafe { nix::unistd::fork() }.unwrap() {
            ForkResult::Child => {
                let masked = SigSet::from(Signal::SIGUSR1).thread_set_mask();
                let stopped = masked.and_then(|()| traceme()).and_then(|()| raise(Signal::SIGUSR2));
                // SAFETY: `_exit` has no precondition.
                unsafe { libc::_exit(if stopped.is_ok() { 7 } else { 1 }) }
            }
            ForkResult::Parent { child } => {
                assert_eq!(wait(child), stopped_by(libc::SIGUSR2));
                child
            }
        }
    }

    /// Returns the raw wait status, since `nix` cannot represent one with a real-time signal.
    fn wait(child: Pid) -> i32 {
        let mut status = 0;
        // SAFETY: `status` is valid for the write of one `int`.
        assert_eq!(unsafe { libc::waitpid(child.as_raw(), &raw mut status, 0) }, child.as_raw());
        status
    }

    fn stopped_by(signal: i32) -> i32 {
        libc::W_STOPCODE(signal)
    }

    fn end(tracee: Pid) {
        kill(tracee, Signal::SIGKILL).unwrap();
        assert_eq!(wait(tracee), libc::SIGKILL);
    }

    #[needs(ptrace)]
    #[test]
    fn cont_and_step_deliver_a_real_time_signal() {
        for resume in [cont, step, syscall] {
            let tracee = stopped_tracee();
            resume(tracee, REAL_TIME_SIGNAL).unwrap();
            assert_eq!(wait(tracee), libc::W_EXITCODE(0, REAL_TIME_SIGNAL));
        }
    }

    #[needs(ptrace)]
    #[test]
    fn step_stops_again_and_cont_does_not() {
        let tracee = stopped_tracee();
        step(tracee, 0).unwrap();
        assert_eq!(wait(tracee), stopped_by(libc::SIGTRAP));
        cont(tracee, 0).unwrap();
        assert_eq!(wait(tracee), libc::W_EXITCODE(7, 0));
    }

    #[needs(ptrace)]
    #[test]
    fn a_number_that_is_no_signal_is_rejected() {
        let tracee = stopped_tracee();
        for signal in [-1, 1000, i32::MIN] {
            assert_eq!(cont(tracee, signal).unwrap_err().raw_os_error(), Some(libc::EIO));
            assert_eq!(step(tracee, signal).unwrap_err().raw_os_error(), Some(libc::EIO));
        }
        end(tracee);
    }

    #[needs(ptrace)]
    #[test]
    fn siginfo_is_replaced() {
        let tracee = stopped_tracee();
        let mut siginfo = [0; SIGINFO_SIZE];
        siginfo[..4].copy_from_slice(&REAL_TIME_SIGNAL.to_ne_bytes());
        siginfo[8..12].copy_from_slice(&libc::SI_TIMER.to_ne_bytes());
        set_siginfo(tracee, &siginfo).unwrap();
        let read = getsiginfo(tracee).unwrap();
        end(tracee);
        assert_eq!((read.si_signo, read.si_code), (REAL_TIME_SIGNAL, libc::SI_TIMER));
    }

    #[needs(ptrace)]
    #[test]
    fn sigmask_has_the_blocked_signals() {
        let tracee = stopped_tracee();
        let mask = sigmask(tracee);
        end(tracee);
        assert_eq!(mask.unwrap(), 1 << (libc::SIGUSR1 - 1));
    }

    #[needs(ptrace)]
    #[test]
    fn set_sigmask_replaces_the_mask() {
        let tracee = stopped_tracee();
        let mask = set_sigmask(tracee, 0b11).and_then(|()| sigmask(tracee));
        end(tracee);
        assert_eq!(mask.unwrap(), 0b11);
    }

    #[needs(ptrace)]
    #[test]
    fn stop_thread_uses_the_queue_of_the_thread() {
        let tracee = stopped_tracee();
        stop_thread(tracee, tracee).unwrap();
        let queues = [SignalQueue::Thread, SignalQueue::Process].map(|queue| queued_signals(tracee, queue));
        end(tracee);
        assert_eq!(queues.map(Result::unwrap), [1 << (libc::SIGSTOP - 1), 0]);
    }

    #[needs(ptrace)]
    #[test]
    fn a_register_set_is_replaced() {
        let (tracee, mut bytes) = (stopped_tracee(), [0; 1_024]);
        let length = read_register_set(tracee, libc::NT_PRSTATUS, &mut bytes).unwrap();
        bytes[..8].copy_from_slice(b"register");
        let written = write_register_set(tracee, libc::NT_PRSTATUS, &bytes[..length]);
        let mut first = [0; 8];
        let read = read_register_set(tracee, libc::NT_PRSTATUS, &mut first);
        end(tracee);
        assert_eq!((length, written, read, &first), (size_of::<libc::user_regs_struct>(), Ok(()), Ok(8), b"register"));
    }

    #[needs(ptrace)]
    #[test]
    fn a_signal_to_a_stopped_process_stays_in_its_shared_queue() {
        let tracee = stopped_tracee();
        kill(tracee, Signal::SIGUSR1).unwrap();
        let queues = [SignalQueue::Thread, SignalQueue::Process].map(|queue| queued_signals(tracee, queue));
        end(tracee);
        assert_eq!(queues.map(Result::unwrap), [0, 1 << (libc::SIGUSR1 - 1)]);
    }

    #[needs(ptrace)]
    #[test]
    fn every_request_fails_for_a_thread_that_is_not_traced() {
        let tid = Pid::this();
        for result in [cont(tid, 0), step(tid, 0), set_siginfo(tid, &[0; SIGINFO_SIZE]), sigmask(tid).map(drop)] {
            assert_eq!(result.unwrap_err().raw_os_error(), Some(libc::ESRCH));
        }
    }
}
