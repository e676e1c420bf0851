//! Clocks that count CPU time.

use std::time::Duration;

use nix::libc;
use nix::unistd::Pid;

/// Returns how long the threads of a process have run in user mode, to a tick of the kernel. Returns `None` if there is
/// no such process.
#[must_use]
pub fn user_cpu_time(pid: Pid) -> Option<Duration> {
    // See `MAKE_PROCESS_CPUCLOCK` in Linux.
    const CPUCLOCK_VIRT: libc::clockid_t = 1;
    read(!pid.as_raw() << 3 | CPUCLOCK_VIRT)
}

/// Returns the CPU time of the calling thread.
#[must_use]
pub fn thread_cpu_time() -> Duration {
    read(libc::CLOCK_THREAD_CPUTIME_ID).unwrap_or_default()
}

fn read(clock: libc::clockid_t) -> Option<Duration> {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is valid for the write of one `timespec`, and the kernel rejects an unknown clock.
    let result = unsafe { libc::clock_gettime(clock, &raw mut time) };
    (result == 0).then(|| Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_clocks_advance_while_this_thread_computes() {
        let (user, own) = (user_cpu_time(Pid::this()).unwrap(), thread_cpu_time());
        while user_cpu_time(Pid::this()).unwrap() == user {}
        // Under gVisor this clock too moves only at ticks. If it never does, the test fails at its deadline.
        while thread_cpu_time() == own {}
        assert!(thread_cpu_time() > own);
    }

    #[test]
    fn a_process_that_does_not_exist_has_no_clock() {
        // Linux has at most 2^22 pids.
        assert_eq!(user_cpu_time(Pid::from_raw(1 << 23)), None);
    }
}
