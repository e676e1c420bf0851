//! The calls at which the program stops, with the answer to each. To add a call: a row in [`CALLS`], and its function.
//!
//! The kernel carries out all other calls, except the syncs that `program.rs` skips. If a call waits, `watch.rs` finds the
//! thread.

use std::sync::LazyLock;

use nix::libc;

use crate::futexes::{futex, set_robust_list};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::{Cause, Decision};
use crate::{clock, date, libraries, network, numbers, process_list, signals, timers, waiting};

/// Returns what becomes of the call that the thread with this id makes.
type Answering = fn(&mut Supervisor, i32, &Registers) -> Decision;

/// A call at which the program stops.
pub(super) struct Call {
    /// Its number on x86-64.
    pub number: i64,
    pub stops: Stops,
    pub answer: Answering,
}

/// When a call stops the program.
pub(super) enum Stops {
    Always,
    /// If the argument with this number has this value.
    If(u8, u64),
    /// Unless the argument with this number has this value.
    Unless(u8, u64),
    /// If the argument with this number has this bit.
    IfBit(u8, u64),
    /// In a program of Go, unless the argument with this number has this value. Always in others. The standard input of Go
    /// does not block.
    UnlessInGo(u8, u64),
}

const fn call(number: i64, answer: Answering) -> Call {
    Call { number, stops: Stops::Always, answer }
}

const fn unknown(number: i64) -> Call {
    // Programs that get this error make an older call.
    call(number, |_, _, _| Decision::Answer(-(libc::ENOSYS as i64)))
}

/// A call that `stops.rs` handles, because it ends a thread.
const fn end(number: i64) -> Call {
    call(number, |_, _, _| Decision::Make)
}

/// All calls at which the program stops.
pub(super) const CALLS: &[Call] = &[
    // Time.
    call(libc::SYS_clock_gettime, clock::clock_gettime),
    call(libc::SYS_gettimeofday, clock::gettimeofday),
    call(libc::SYS_time, clock::time),
    call(libc::SYS_clock_settime, date::clock_settime),
    call(libc::SYS_settimeofday, date::settimeofday),
    call(libc::SYS_adjtimex, date::adjtimex),
    call(libc::SYS_clock_adjtime, date::clock_adjtime),
    call(libc::SYS_times, clock::times),
    call(libc::SYS_getrusage, clock::getrusage),
    call(libc::SYS_sysinfo, clock::sysinfo),
    call(libc::SYS_nanosleep, clock::nanosleep),
    call(libc::SYS_clock_nanosleep, clock::clock_nanosleep),
    call(libc::SYS_sched_yield, clock::sched_yield),
    call(libc::SYS_pause, |_, _, _| Decision::Wait(Cause::Time, None)),
    call(libc::SYS_alarm, timers::alarm),
    call(libc::SYS_setitimer, timers::setitimer),
    call(libc::SYS_getitimer, timers::getitimer),
    call(libc::SYS_timerfd_create, timers::timerfd_create),
    call(libc::SYS_timerfd_settime, timers::timerfd_settime),
    call(libc::SYS_timerfd_gettime, timers::timerfd_gettime),
    call(libc::SYS_timer_create, timers::timer_create),
    call(libc::SYS_timer_settime, timers::timer_settime),
    call(libc::SYS_timer_gettime, timers::timer_gettime),
    call(libc::SYS_timer_delete, timers::timer_delete),
    call(libc::SYS_timer_getoverrun, |_, _, _| Decision::Answer(0)),
    // Waiting.
    call(libc::SYS_futex, futex),
    call(libc::SYS_set_robust_list, set_robust_list),
    Call { number: libc::SYS_read, stops: Stops::UnlessInGo(0, 0), answer: waiting::read },
    Call { number: libc::SYS_close, stops: Stops::If(0, 0), answer: waiting::change_input },
    Call { number: libc::SYS_dup2, stops: Stops::If(1, 0), answer: waiting::change_input },
    Call { number: libc::SYS_dup3, stops: Stops::If(1, 0), answer: waiting::change_input },
    call(libc::SYS_readv, waiting::read),
    call(libc::SYS_recvfrom, waiting::read),
    call(libc::SYS_recvmsg, waiting::read),
    call(libc::SYS_accept, waiting::read),
    call(libc::SYS_accept4, waiting::read),
    call(libc::SYS_poll, waiting::poll),
    call(libc::SYS_ppoll, waiting::ppoll),
    call(libc::SYS_select, waiting::select),
    call(libc::SYS_pselect6, waiting::select),
    // The runtime of Go looks for events without waiting whenever a goroutine ends.
    Call { number: libc::SYS_epoll_wait, stops: Stops::UnlessInGo(3, 0), answer: waiting::epoll_wait },
    Call { number: libc::SYS_epoll_pwait, stops: Stops::UnlessInGo(3, 0), answer: waiting::epoll_wait },
    call(libc::SYS_rt_sigtimedwait, waiting::sigtimedwait),
    call(libc::SYS_signalfd, signals::open_signals),
    call(libc::SYS_signalfd4, signals::open_signals),
    call(libc::SYS_flock, waiting::flock),
    call(libc::SYS_semop, waiting::semop),
    call(libc::SYS_semtimedop, waiting::semop),
    call(libc::SYS_mq_timedsend, waiting::message_queue),
    call(libc::SYS_mq_timedreceive, waiting::message_queue),
    call(libc::SYS_wait4, waiting::wait4),
    call(libc::SYS_waitid, waiting::waitid),
    unknown(libc::SYS_epoll_pwait2),
    unknown(libc::SYS_futex_waitv),
    unknown(libc::SYS_io_uring_setup),
    // Chance.
    call(libc::SYS_getrandom, numbers::getrandom),
    call(libc::SYS_open, numbers::open),
    call(libc::SYS_openat, numbers::openat),
    Call { number: libc::SYS_mmap, stops: Stops::IfBit(2, libc::PROT_EXEC as u64), answer: libraries::mmap },
    // Numbers of processes and threads.
    call(libc::SYS_getpid, numbers::getpid),
    call(libc::SYS_getppid, numbers::getppid),
    call(libc::SYS_gettid, numbers::gettid),
    call(libc::SYS_set_tid_address, numbers::set_tid_address),
    call(libc::SYS_getpgrp, numbers::own_group),
    call(libc::SYS_setsid, numbers::own_group),
    call(libc::SYS_getpgid, numbers::group_of),
    call(libc::SYS_getsid, numbers::group_of),
    call(libc::SYS_setpgid, numbers::setpgid),
    call(libc::SYS_sched_getaffinity, numbers::about_first),
    call(libc::SYS_sched_setaffinity, numbers::about_first),
    call(libc::SYS_sched_getscheduler, numbers::about_first),
    call(libc::SYS_sched_setscheduler, numbers::about_first),
    call(libc::SYS_sched_getparam, numbers::about_first),
    call(libc::SYS_sched_setparam, numbers::about_first),
    call(libc::SYS_sched_getattr, numbers::about_first),
    call(libc::SYS_sched_setattr, numbers::about_first),
    call(libc::SYS_sched_rr_get_interval, numbers::about_first),
    call(libc::SYS_get_robust_list, numbers::about_first),
    call(libc::SYS_migrate_pages, numbers::about_first),
    call(libc::SYS_move_pages, numbers::about_first),
    call(libc::SYS_process_vm_readv, numbers::about_first),
    call(libc::SYS_process_vm_writev, numbers::about_first),
    call(libc::SYS_ioprio_get, numbers::about_second),
    call(libc::SYS_ioprio_set, numbers::about_second),
    call(libc::SYS_prlimit64, numbers::about_first),
    call(libc::SYS_pidfd_open, numbers::about_first),
    call(libc::SYS_capget, numbers::capabilities),
    call(libc::SYS_capset, numbers::capabilities),
    call(libc::SYS_getpriority, numbers::about_second),
    call(libc::SYS_setpriority, numbers::about_second),
    // Signals.
    Call { number: libc::SYS_fcntl, stops: Stops::If(1, libc::F_SETOWN as u64), answer: signals::set_owner },
    Call { number: libc::SYS_fcntl, stops: Stops::If(1, signals::F_SETOWN_EX), answer: signals::set_owner },
    Call { number: libc::SYS_ioctl, stops: Stops::If(1, signals::FIOSETOWN), answer: signals::set_owner },
    Call { number: libc::SYS_ioctl, stops: Stops::If(1, signals::SIOCSPGRP), answer: signals::set_owner },
    call(libc::SYS_kill, signals::kill),
    call(libc::SYS_rt_sigqueueinfo, signals::kill),
    call(libc::SYS_tkill, signals::kill_thread),
    call(libc::SYS_tgkill, signals::kill_thread),
    call(libc::SYS_rt_tgsigqueueinfo, signals::kill_thread),
    call(libc::SYS_pidfd_send_signal, signals::kill_by_file),
    end(libc::SYS_exit),
    end(libc::SYS_exit_group),
];

/// The calls at which a program with a network stops as well.
pub(super) const CALLS_WITH_NETWORK: &[Call] = &[
    call(libc::SYS_socket, network::calls::socket),
    call(libc::SYS_bind, network::calls::bind),
    call(libc::SYS_listen, network::calls::listen),
    call(libc::SYS_connect, network::calls::connect),
    call(libc::SYS_getsockname, network::calls::getsockname),
    call(libc::SYS_getpeername, network::calls::getpeername),
    call(libc::SYS_setsockopt, network::calls::setsockopt),
    call(libc::SYS_getsockopt, network::calls::getsockopt),
    // Connected sockets, and thus all of TCP, send without an address.
    Call { number: libc::SYS_sendto, stops: Stops::Unless(4, 0), answer: network::datagrams::sendto },
    call(libc::SYS_sendmsg, network::datagrams::sendmsg),
    call(libc::SYS_sendmmsg, network::datagrams::sendmmsg),
    call(libc::SYS_recvmmsg, waiting::read),
    call(libc::SYS_getdents64, process_list::getdents),
    call(libc::SYS_stat, process_list::stat),
    call(libc::SYS_newfstatat, process_list::stat),
];

/// Returns the answer to a call, if the program stops there.
pub(super) fn answer_to(number: i64) -> Option<Answering> {
    static ANSWERS: LazyLock<[Option<Answering>; 512]> = LazyLock::new(|| {
        let mut answers = [None; 512];
        for call in CALLS.iter().chain(CALLS_WITH_NETWORK) {
            answers[usize::try_from(call.number).expect("a number of x86-64")] = Some(call.answer);
        }
        answers
    });
    ANSWERS.get(usize::try_from(number).ok()?).copied()?
}
