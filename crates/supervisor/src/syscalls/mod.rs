//! The table of intercepted syscalls. It yields both the seccomp filter and the dispatch, so a new
//! syscall needs only a row in [`SYSCALLS`] and a handler.
//!
//! A handler accesses the program's pointers through `Supervisor::memory`, in the order in which
//! Linux does, so that a bad one fails with `EFAULT`.
//!
//! Syscalls without a row go to the kernel unexamined; if one blocks, `watchdog.rs` notices. The
//! exceptions are `fsync` and `fdatasync`, which return 0 without a stop: `seccomp.rs` says why.

mod blocking;
mod date;
pub mod futex;
mod open;
mod pids;
mod poll;
mod procfs;
mod random;
pub mod read;
mod signals;
mod time;
mod timers;
mod write;

use std::sync::LazyLock;

use nix::libc;
use rustix::io::Errno;

use crate::ids::Tid;
use crate::network::{sockets, udp};
use crate::random_device;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::{Handled, SyscallAction, WaitReason};

/// Decides what becomes of the syscall at whose entry a thread has stopped.
type Handler = fn(&mut Supervisor, Tid, &Registers) -> Handled;

/// A row of the table.
pub struct Syscall {
    pub number: i64,
    pub trap: Trap,
    handler: Handler,
}

/// When a syscall stops the program. A condition has the index of an argument, and a value.
pub enum Trap {
    Always,
    If(u8, u64),
    Unless(u8, u64),
    IfBit(u8, u64),
    /// Like `Unless` in a Go program, and like `Always` in any other.
    UnlessInGo(u8, u64),
}

const fn when(number: i64, trap: Trap, handler: Handler) -> Syscall {
    Syscall { number, trap, handler }
}

const fn always(number: i64, handler: Handler) -> Syscall {
    when(number, Trap::Always, handler)
}

/// A recent syscall, for which programs have a fallback.
const fn enosys(number: i64) -> Syscall {
    always(number, |_, _, _| Err(Errno::NOSYS))
}

/// A syscall that never returns. `stops.rs` handles it before it consults the table.
const fn exit(number: i64) -> Syscall {
    always(number, |_, _, _| Ok(SyscallAction::PassThrough))
}

/// The syscalls at which every program stops.
pub const SYSCALLS: &[Syscall] = &[
    // Time.
    always(libc::SYS_clock_gettime, time::clock_gettime),
    always(libc::SYS_gettimeofday, time::gettimeofday),
    always(libc::SYS_time, time::time),
    always(libc::SYS_clock_settime, date::clock_settime),
    always(libc::SYS_settimeofday, date::settimeofday),
    always(libc::SYS_adjtimex, date::adjtimex),
    always(libc::SYS_clock_adjtime, date::clock_adjtime),
    always(libc::SYS_times, time::times),
    always(libc::SYS_getrusage, time::getrusage),
    always(libc::SYS_sysinfo, time::sysinfo),
    always(libc::SYS_nanosleep, time::nanosleep),
    always(libc::SYS_clock_nanosleep, time::clock_nanosleep),
    always(libc::SYS_sched_yield, time::sched_yield),
    always(libc::SYS_pause, |_, _, _| Ok(SyscallAction::Block(WaitReason::Sleep, None))),
    always(libc::SYS_alarm, timers::alarm),
    always(libc::SYS_setitimer, timers::setitimer),
    always(libc::SYS_getitimer, timers::getitimer),
    always(libc::SYS_timerfd_create, timers::timerfd_create),
    always(libc::SYS_timerfd_settime, timers::timerfd_settime),
    always(libc::SYS_timerfd_gettime, timers::timerfd_gettime),
    always(libc::SYS_timer_create, timers::timer_create),
    always(libc::SYS_timer_settime, timers::timer_settime),
    always(libc::SYS_timer_gettime, timers::timer_gettime),
    always(libc::SYS_timer_delete, timers::timer_delete),
    always(libc::SYS_timer_getoverrun, |_, _, _| Ok(SyscallAction::Return(0))),
    // Blocking.
    always(libc::SYS_futex, futex::futex),
    always(libc::SYS_set_robust_list, futex::set_robust_list),
    // Go's stdin is nonblocking: see `exec.rs`.
    when(libc::SYS_read, Trap::UnlessInGo(0, 0), read::read),
    when(libc::SYS_close, Trap::If(0, 0), read::replace_stdin),
    when(libc::SYS_dup2, Trap::If(1, 0), read::replace_stdin),
    when(libc::SYS_dup3, Trap::If(1, 0), read::replace_stdin),
    always(libc::SYS_readv, read::read),
    always(libc::SYS_recvfrom, read::read),
    always(libc::SYS_recvmsg, read::read),
    always(libc::SYS_accept, read::read),
    always(libc::SYS_accept4, read::read),
    always(libc::SYS_poll, poll::poll),
    always(libc::SYS_ppoll, poll::ppoll),
    always(libc::SYS_select, poll::select),
    always(libc::SYS_pselect6, poll::select),
    // Go's scheduler polls with a zero timeout whenever a goroutine ends.
    when(libc::SYS_epoll_wait, Trap::UnlessInGo(3, 0), poll::epoll_wait),
    when(libc::SYS_epoll_pwait, Trap::UnlessInGo(3, 0), poll::epoll_wait),
    always(libc::SYS_rt_sigtimedwait, blocking::sigtimedwait),
    always(libc::SYS_signalfd, signals::signalfd),
    always(libc::SYS_signalfd4, signals::signalfd),
    always(libc::SYS_flock, blocking::flock),
    always(libc::SYS_semop, blocking::semop),
    always(libc::SYS_semtimedop, blocking::semop),
    always(libc::SYS_mq_timedsend, blocking::mq_timed),
    always(libc::SYS_mq_timedreceive, blocking::mq_timed),
    always(libc::SYS_wait4, blocking::wait4),
    always(libc::SYS_waitid, blocking::waitid),
    enosys(libc::SYS_epoll_pwait2),
    enosys(libc::SYS_futex_waitv),
    enosys(libc::SYS_io_uring_setup),
    // Randomness, and files that differ between runs.
    always(libc::SYS_getrandom, random::getrandom),
    always(libc::SYS_open, open::open),
    always(libc::SYS_openat, open::openat),
    when(libc::SYS_mmap, Trap::IfBit(2, libc::PROT_EXEC as u64), random_device::mmap),
    // Pids and tids.
    always(libc::SYS_getpid, pids::getpid),
    always(libc::SYS_getppid, pids::getppid),
    always(libc::SYS_gettid, pids::gettid),
    always(libc::SYS_set_tid_address, pids::set_tid_address),
    always(libc::SYS_getpgrp, pids::translate_result),
    always(libc::SYS_setsid, pids::translate_result),
    always(libc::SYS_getpgid, pids::translate_arg0_and_result),
    always(libc::SYS_getsid, pids::translate_arg0_and_result),
    always(libc::SYS_setpgid, pids::setpgid),
    always(libc::SYS_sched_getaffinity, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_setaffinity, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_getscheduler, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_setscheduler, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_getparam, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_setparam, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_getattr, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_setattr, pids::translate_pid_in_arg0),
    always(libc::SYS_sched_rr_get_interval, pids::translate_pid_in_arg0),
    always(libc::SYS_get_robust_list, pids::translate_pid_in_arg0),
    always(libc::SYS_migrate_pages, pids::translate_pid_in_arg0),
    always(libc::SYS_move_pages, pids::translate_pid_in_arg0),
    always(libc::SYS_process_vm_readv, pids::translate_pid_in_arg0),
    always(libc::SYS_process_vm_writev, pids::translate_pid_in_arg0),
    always(libc::SYS_ioprio_get, pids::translate_pid_in_arg1),
    always(libc::SYS_ioprio_set, pids::translate_pid_in_arg1),
    always(libc::SYS_prlimit64, pids::translate_pid_in_arg0),
    always(libc::SYS_pidfd_open, pids::translate_pid_in_arg0),
    always(libc::SYS_capget, pids::translate_cap_header),
    always(libc::SYS_capset, pids::translate_cap_header),
    always(libc::SYS_getpriority, pids::translate_pid_in_arg1),
    always(libc::SYS_setpriority, pids::translate_pid_in_arg1),
    // Signals.
    when(libc::SYS_fcntl, Trap::If(1, libc::F_SETOWN as u64), signals::set_owner),
    when(libc::SYS_fcntl, Trap::If(1, signals::F_SETOWN_EX), signals::set_owner),
    when(libc::SYS_ioctl, Trap::If(1, signals::FIOSETOWN), signals::set_owner),
    when(libc::SYS_ioctl, Trap::If(1, signals::SIOCSPGRP), signals::set_owner),
    always(libc::SYS_kill, signals::kill),
    always(libc::SYS_rt_sigqueueinfo, signals::kill),
    always(libc::SYS_tkill, signals::tgkill),
    always(libc::SYS_tgkill, signals::tgkill),
    always(libc::SYS_rt_tgsigqueueinfo, signals::tgkill),
    always(libc::SYS_pidfd_send_signal, signals::pidfd_send_signal),
    // Exits.
    exit(libc::SYS_exit),
    exit(libc::SYS_exit_group),
];

/// The syscalls at which a program with a network also stops.
pub const NETWORK_SYSCALLS: &[Syscall] = &[
    always(libc::SYS_socket, sockets::socket),
    always(libc::SYS_bind, sockets::bind),
    always(libc::SYS_listen, sockets::listen),
    always(libc::SYS_connect, sockets::connect),
    always(libc::SYS_getsockname, sockets::getsockname),
    always(libc::SYS_getpeername, sockets::getpeername),
    always(libc::SYS_setsockopt, sockets::setsockopt),
    always(libc::SYS_getsockopt, sockets::getsockopt),
    // Connected sockets, and thus all of TCP, send without an address.
    when(libc::SYS_sendto, Trap::Unless(4, 0), udp::sendto),
    always(libc::SYS_sendmsg, udp::sendmsg),
    always(libc::SYS_sendmmsg, udp::sendmmsg),
    always(libc::SYS_recvmmsg, read::read),
    always(libc::SYS_getdents64, procfs::getdents64),
    always(libc::SYS_stat, procfs::stat),
    always(libc::SYS_newfstatat, procfs::stat),
];

/// Returns the handler of a syscall, if it has a row.
pub fn handler_of(number: i64) -> Option<Handler> {
    static HANDLERS: LazyLock<[Option<Handler>; 512]> = LazyLock::new(|| {
        let mut handlers = [None; 512];
        for syscall in SYSCALLS.iter().chain(NETWORK_SYSCALLS) {
            handlers[syscall.number as usize] = Some(syscall.handler);
        }
        handlers
    });
    HANDLERS.get(usize::try_from(number).ok()?).copied()?
}
