//! The class of every syscall. One that this architecture lacks has a number all the same, and is left out at run time.
//!
//! To add a syscall:
//! 1. Add a row here. Both the seccomp filter and the dispatch are built from this table.
//! 2. Choose what happens. Use `Pass`, which leaves the syscall to the kernel, only if its result cannot depend on the
//!    host. Otherwise use `Skip`, `Refuse`, or a handler that returns a `SyscallAction`.
//! 3. Declare the handler's arguments in the kernel's order, as in
//!    `fn fchdir(supervisor: &mut Supervisor, call: &Syscall, fd: Fd)`, and name it in the row as
//!    `typed!(directories::fchdir)`. `arguments.rs` decodes each by its type, so use `i32` for an `int`.
//! 4. Each syscall number has exactly one row. So remove the number from its old row. If it is newer than all others,
//!    raise `LAST_SYSCALL` instead.
//! 5. Unless the syscall is refused, add its signature to `syscall_log/signatures.rs`.

use nix::libc::*;
use rustix::io::Errno;

use crate::abi::{PR_SET_SYSCALL_USER_DISPATCH, PR_SET_TAGGED_ADDR_CTRL};
use crate::action::SyscallAction::{Block, PassThrough};
use crate::arch::syscalls::*;
use crate::arch::{
    HAS_MADV_FREE, HAS_POINTER_TAGS, KEEPS_FIRST_ARG, RESTARTS_AFTER_SIGNAL_STOP, SYS_fchmodat2, SYS_kexec_file_load,
};
use crate::arguments::TypedHandler as _;
use crate::go_runtime::NETPOLL_EVENTS;
use crate::namespaces;
use crate::network::syscalls::epoll;
use crate::registers::{MARKED_POLL_ARG, TRAP_MARK};
use crate::run_queue::{FILE_STOP_COST, STOP_COST};
use crate::syscalls::Class::{self, Deny, Namespaced, Observed, Pass, Refuse, Skip};
use crate::syscalls::{
    DiskStops, Handler, Test, Trap, aio, blocking, date, directories, fcntl, file_changes, file_syncs, futex, ipc,
    open, pids, poll, random, read, signals, sockets, stat, system, time, timers, write,
};
use crate::wait::WaitReason;

/// The highest number that has a row.
pub const LAST_SYSCALL: i64 = 471;

/// Turns a function with typed arguments into a [`Handler`].
macro_rules! typed {
    ($function:path) => {
        |supervisor, call| $function.invoke(supervisor, call)
    };
}

const fn stop(handler: Handler) -> Class {
    Class::Emulate { trap: Trap::Always, handler, cost: STOP_COST }
}

const fn file_stop(handler: Handler) -> Class {
    Class::Emulate { trap: Trap::Always, handler, cost: FILE_STOP_COST }
}

const fn stop_if(rules: &'static [&'static [Test]], handler: Handler) -> Class {
    Class::Emulate { trap: Trap::If(rules), handler, cost: STOP_COST }
}

/// A stop that only a simulated disk needs. It costs nothing, so that the disk does not change the order of threads.
const fn disk_stop(trap: Trap, handler: Handler) -> Class {
    Class::Emulate { trap, handler, cost: 0 }
}

const fn is(arg: u32, value: i32) -> Test {
    Test { word: 2 * arg, mask: u32::MAX, value: value.cast_unsigned(), is_equal: true }
}

const fn is_not(arg: u32, value: i32) -> Test {
    Test { is_equal: false, ..is(arg, value) }
}

const fn has_any(arg: u32, bits: i32) -> Test {
    Test { mask: bits.cast_unsigned(), ..is_not(arg, 0) }
}

const HAS_TRAP_MARK: Test = Test { word: 1, mask: u32::MAX, value: TRAP_MARK, is_equal: true };
const POLL_HAS_TRAP_MARK: Test = Test { word: 2 * MARKED_POLL_ARG as u32 + 1, ..HAS_TRAP_MARK };

/// Without a network, messages go through the standard streams, and a stop for each would be slow. Go's
/// stdin is nonblocking (see `exec.rs`), and stdout has a large buffer. If one blocks, the watchdog steps in.
const UNLESS_STDIN_OF_GO: Trap = Trap::Depending(|it| {
    if it.is_go && !it.has_network && !it.has_stalls {
        Trap::If(const { &[&[is_not(0, 0)], &[HAS_TRAP_MARK]] })
    } else {
        Trap::Always
    }
});
const UNLESS_STDOUT: Trap = Trap::Depending(|it| {
    // A shell writes to files through its stdout. To continue a write that the watchdog has cut short, its fd must be known.
    if it.has_network || it.has_stalls || it.disk > DiskStops::None || !KEEPS_FIRST_ARG {
        Trap::Always
    } else {
        Trap::If(const { &[&[is_not(0, 1), is_not(0, 2)], &[HAS_TRAP_MARK]] })
    }
});
/// Go's scheduler polls with a zero timeout whenever a goroutine ends. Such a poll misses the events of IP
/// sockets, which the next blocking one gets. `go_runtime.rs` takes care of a program that never blocks.
const UNLESS_POLL_OF_GO: Trap = Trap::Depending(|it| {
    const RULES: &[&[Test]] = &[&[is_not(3, 0)], &[is_not(2, NETPOLL_EVENTS)], &[POLL_HAS_TRAP_MARK]];
    if it.is_go { Trap::If(RULES) } else { Trap::Always }
});
/// For a syscall that matters only on IP sockets.
const WITH_NETWORK: Trap = Trap::Depending(|it| if it.has_network { Trap::Always } else { Trap::If(&[]) });
const IF_READS_MAY_FAIL: Trap =
    Trap::Depending(|it| if it.disk == DiskStops::Reads { Trap::Always } else { Trap::If(&[]) });
const PREADV2_TRAP: Trap =
    Trap::Depending(|it| if it.disk == DiskStops::Reads { Trap::Always } else { Trap::If(const { &[&[is(3, -1)]] }) });
const SYNC_TRAP: Trap = Trap::Depending(|it| if it.disk == DiskStops::None { Trap::Skip } else { Trap::Always });
const MPROTECT_TRAP: Trap = Trap::Depending(|it| {
    Trap::If(if it.disk == DiskStops::None { &[] } else { const { &[&[has_any(2, PROT_WRITE)]] } })
});
const EPOLL_CTL_TRAP: Trap =
    Trap::Depending(|it| if it.has_network { Trap::Always } else { Trap::If(const { &[&[is(1, EPOLL_CTL_ADD)]] }) });
/// The last rule is for `syscall_buffer/`.
const FCNTL_TRAP: Trap =
    Trap::Depending(|it| Trap::If(&FCNTL_RULES[..FCNTL_RULES.len() - usize::from(!it.has_network)]));
/// The last rules are for a terminal, and those before them for IP sockets.
const IOCTL_TRAP: Trap = Trap::Depending(|it| {
    let unused = usize::from(!it.has_network) * SOCKET_RULES + usize::from(!it.has_terminal) * TERMINAL_RULES;
    Trap::If(&IOCTL_RULES[..IOCTL_RULES.len() - unused])
});
const SOCKET_RULES: usize = 3;
const TERMINAL_RULES: usize = 13;

#[rustfmt::skip]
const FCNTL_RULES: &[&[Test]] = &[
    &[is(1, F_SETFL), has_any(2, O_DIRECT | O_ASYNC)],
    &[is(1, F_GETLK)], &[is(1, F_SETLK)], &[is(1, F_SETLKW)],
    &[is(1, F_OFD_GETLK)], &[is(1, F_OFD_SETLK)], &[is(1, F_OFD_SETLKW)],
    &[is(1, F_SETOWN)], &[is(1, F_GETOWN)], &[is(1, fcntl::F_SETOWN_EX)], &[is(1, fcntl::F_GETOWN_EX)],
    &[is(1, F_SETLEASE)], &[is(1, F_NOTIFY)],
    // For `captured_output/`.
    &[is(1, F_SETFL), Test { mask: O_APPEND as u32, ..is(2, 0) }],
    &[is(1, F_SETFL), Test { mask: O_NONBLOCK as u32, ..is(2, 0) }],
];

/// The requests of type `T` are for terminals and for any fd, such as `TCGETS` and `FIONBIO`.
#[rustfmt::skip]
const IOCTL_RULES: &[&[Test]] = &[
    &[Test { mask: 0xff00, ..is_not(1, 0x5400) }],
    &[is(1, TIOCGPGRP as i32)], &[is(1, TIOCSPGRP as i32)], &[is(1, TIOCGSID as i32)], &[is(1, TIOCSCTTY as i32)],
    &[is(1, FIOASYNC as i32)],
    // For `line_buffering.rs`.
    &[is(1, TCGETS as i32), is_not(0, 0), is_not(0, 1), is_not(0, 2)],
    &[is(1, TCGETS2 as i32), is_not(0, 0), is_not(0, 1), is_not(0, 2)],
    &[is(1, TIOCGWINSZ as i32), is_not(0, 0), is_not(0, 1), is_not(0, 2)],
    &[is(1, FIONREAD as i32)], &[is(1, TIOCOUTQ as i32)], &[is(1, FIONBIO as i32)],
    &[is(1, TCGETS as i32)], &[is(1, TCSETS as i32)], &[is(1, TCSETSW as i32)], &[is(1, TCSETSF as i32)],
    &[is(1, TCGETS2 as i32)], &[is(1, TCSETS2 as i32)], &[is(1, TCSETSW2 as i32)], &[is(1, TCSETSF2 as i32)],
    &[is(1, TIOCGWINSZ as i32)], &[is(1, TIOCSWINSZ as i32)],
    &[is(1, TCSBRK as i32)], &[is(1, TCXONC as i32)], &[is(1, TCFLSH as i32)],
];

#[rustfmt::skip]
const MMAP_RULES: &[&[Test]] = &[
    &[has_any(2, PROT_EXEC)], &[has_any(3, MAP_HUGETLB)],
    &[has_any(2, PROT_WRITE), Test { mask: (MAP_SHARED | MAP_ANONYMOUS) as u32, ..is(3, MAP_SHARED) }],
];

#[rustfmt::skip]
const MADVISE_RULES: &[&[Test]] = &[
    &[is(2, MADV_HUGEPAGE)], &[has_any(2, !0xf), is_not(2, MADV_DONTDUMP), is_not(2, MADV_DODUMP)], &[is(2, MADV_FREE)],
];
const MADVISE_TRAP: Trap = Trap::If(MADVISE_RULES.split_at(MADVISE_RULES.len() - HAS_MADV_FREE as usize).0);

#[rustfmt::skip]
const PRCTL_RULES: &[&[Test]] =
    &[&[is(0, PR_SET_TAGGED_ADDR_CTRL)], &[is(0, PR_SET_PDEATHSIG)], &[is(0, PR_SET_PTRACER)],
      &[is(0, PR_SET_TSC)], &[is(0, PR_GET_TSC)],
      // For `syscall_buffer/`.
      &[is(0, PR_SET_SECCOMP)], &[is(0, PR_SET_SYSCALL_USER_DISPATCH)],
      &[is(0, PR_SET_DUMPABLE), is(1, 0)]];
/// The first rule is for CPUs with tags in pointers, and the last for emulated mounts.
const PRCTL_TRAP: Trap = Trap::Depending(|it| {
    Trap::If(&PRCTL_RULES[usize::from(!HAS_POINTER_TAGS)..PRCTL_RULES.len() - usize::from(!it.emulates_mounts)])
});

/// Defines `TABLE` from its rows, and `NAMES` from the constants in them.
macro_rules! table {
    ($((&[$($number:tt),* $(,)?], $class:expr),)*) => {
        pub const TABLE: &[(&[i64], Class)] = &[$((&[$($number),*], $class)),*];
        const NAMES: &[(i64, &str)] = &[$($(($number, stringify!($number)),)*)*];
    };
}

/// Returns the name of a syscall, for the diagnostic log.
pub fn name_of(number: i64) -> &'static str {
    syscall_names().find(|(known, _)| *known == number).map_or("unknown", |(_, name)| name)
}

/// Returns the number and the name of each syscall of this architecture that `libc` names.
pub fn syscall_names() -> impl Iterator<Item = (i64, &'static str)> {
    syscall_names_of_any_architecture().filter(|(number, _)| has_syscall(*number))
}

pub fn syscall_names_of_any_architecture() -> impl Iterator<Item = (i64, &'static str)> {
    NAMES.iter().filter_map(|(number, name)| Some((*number, name.strip_prefix("SYS_")?)))
}

// Each row has syscall numbers, and their class. Those that `libc` does not name have no `SYS_`.
table! {
    // Time.
    (&[SYS_clock_gettime], stop(typed!(time::clock_gettime))),
    (&[SYS_clock_getres], file_stop(typed!(time::clock_getres))),
    (&[SYS_gettimeofday], stop(typed!(time::gettimeofday))),
    (&[SYS_time], stop(typed!(time::time))),
    (&[SYS_times], stop(typed!(time::times))),
    (&[SYS_getrusage], stop(typed!(time::getrusage))),
    (&[SYS_nanosleep], stop(typed!(time::nanosleep))),
    (&[SYS_clock_nanosleep], stop(typed!(time::clock_nanosleep))),
    (&[SYS_sched_yield], stop(typed!(time::sched_yield))),
    (&[SYS_clock_settime], stop(typed!(date::clock_settime))),
    (&[SYS_settimeofday], stop(typed!(date::settimeofday))),
    (&[SYS_adjtimex], stop(typed!(date::adjtimex))),
    (&[SYS_clock_adjtime], stop(typed!(date::clock_adjtime))),
    (&[SYS_alarm], stop(typed!(timers::alarm))),
    (&[SYS_setitimer], stop(typed!(timers::setitimer))),
    (&[SYS_getitimer], stop(typed!(timers::getitimer))),
    (&[SYS_timerfd_create], stop(typed!(timers::timerfd_create))),
    (&[SYS_timerfd_settime], stop(typed!(timers::timerfd_settime))),
    (&[SYS_timerfd_gettime], stop(typed!(timers::timerfd_gettime))),
    (&[SYS_timer_create], stop(typed!(timers::timer_create))),
    (&[SYS_timer_settime], stop(typed!(timers::timer_settime))),
    (&[SYS_timer_gettime], stop(typed!(timers::timer_gettime))),
    (&[SYS_timer_delete], stop(typed!(timers::timer_delete))),
    (&[SYS_timer_getoverrun], Skip),

    // Reads and writes.
    (&[SYS_read], Class::Emulate { trap: UNLESS_STDIN_OF_GO, handler: typed!(read::read), cost: FILE_STOP_COST }),
    (&[SYS_readv, SYS_recvfrom, SYS_recvmsg, SYS_recvmmsg, SYS_accept, SYS_accept4], stop(typed!(read::read))),
    (&[SYS_preadv2], Class::Emulate { trap: PREADV2_TRAP, handler: typed!(read::preadv2), cost: STOP_COST }),
    (&[SYS_pread64, SYS_preadv], disk_stop(IF_READS_MAY_FAIL, typed!(read::pread))),
    (&[SYS_write, SYS_writev], Class::Emulate { trap: UNLESS_STDOUT, handler: typed!(write::write), cost: FILE_STOP_COST }),
    (&[SYS_pwrite64, SYS_pwritev, SYS_pwritev2, SYS_sendto, SYS_sendmsg, SYS_sendmmsg], file_stop(typed!(write::write))),
    (&[SYS_sendfile], file_stop(typed!(write::sendfile))),
    (&[SYS_splice], file_stop(typed!(write::splice))),
    (&[SYS_tee], file_stop(typed!(write::tee))),
    (&[SYS_vmsplice], file_stop(typed!(write::vmsplice))),
    (&[SYS_copy_file_range], file_stop(typed!(write::copy_file_range))),
    (&[SYS_io_setup], stop(typed!(aio::io_setup))),
    (&[SYS_io_destroy], stop(typed!(aio::io_destroy))),
    (&[SYS_io_submit], stop(typed!(aio::io_submit))),
    (&[SYS_io_getevents], stop(typed!(aio::io_getevents))),
    // Each request is complete when `io_submit` returns.
    (&[SYS_io_cancel], Refuse(Errno::INVAL)),
    (&[SYS_lseek, SYS_readahead, SYS_fadvise64], Pass),

    // Waits.
    (&[SYS_futex], stop(typed!(futex::futex))),
    (&[SYS_set_robust_list], stop(typed!(futex::set_robust_list))),
    (&[SYS_poll], stop(typed!(poll::poll))),
    (&[SYS_ppoll], stop(typed!(poll::ppoll))),
    (&[SYS_select, SYS_pselect6], stop(typed!(poll::select))),
    (&[SYS_epoll_wait], stop(typed!(epoll::epoll_wait))),
    (&[SYS_epoll_pwait], Class::Emulate { trap: UNLESS_POLL_OF_GO, handler: typed!(epoll::epoll_wait), cost: STOP_COST }),
    (&[SYS_pause], stop(|_, _| Ok(Block(WaitReason::Sleep, None)))),
    (&[SYS_rt_sigsuspend], stop(typed!(signals::sigsuspend))),
    (&[SYS_rt_sigtimedwait], stop(typed!(blocking::sigtimedwait))),
    (&[SYS_flock], stop(typed!(blocking::flock))),
    (&[SYS_wait4], stop(typed!(blocking::wait4))),
    (&[SYS_waitid], stop(typed!(blocking::waitid))),
    (&[SYS_epoll_ctl], Class::Emulate { trap: EPOLL_CTL_TRAP, handler: typed!(epoll::epoll_ctl), cost: FILE_STOP_COST }),
    (&[SYS_epoll_create, SYS_epoll_create1, SYS_restart_syscall], Pass),

    // Fds.
    (&[SYS_close], file_stop(typed!(fcntl::close))),
    (&[SYS_close_range], file_stop(typed!(fcntl::close_range))),
    (&[SYS_dup2, SYS_dup3], file_stop(typed!(fcntl::dup2))),
    (&[SYS_fcntl], Class::Emulate { trap: FCNTL_TRAP, handler: typed!(fcntl::fcntl), cost: FILE_STOP_COST }),
    (&[SYS_ioctl], Class::Emulate { trap: IOCTL_TRAP, handler: typed!(fcntl::ioctl), cost: STOP_COST }),
    (&[SYS_dup, SYS_pipe, SYS_pipe2, SYS_eventfd, SYS_eventfd2], Pass),
    (&[SYS_inotify_init, SYS_inotify_init1, SYS_inotify_rm_watch], Pass),
    (&[SYS_inotify_add_watch], Observed(typed!(namespaces::files::inotify_add_watch))),

    // Files.
    (&[SYS_open], stop(typed!(open::open))),
    (&[SYS_openat], stop(typed!(open::openat))),
    (&[SYS_creat], stop(typed!(open::creat))),
    (&[SYS_memfd_create], file_stop(typed!(open::memfd_create))),
    (&[SYS_stat], file_stop(typed!(stat::stat))),
    (&[SYS_lstat], file_stop(typed!(stat::lstat))),
    (&[SYS_fstat], file_stop(typed!(stat::fstat))),
    (&[SYS_newfstatat], file_stop(typed!(stat::newfstatat))),
    (&[SYS_statx], file_stop(typed!(stat::statx))),
    (&[SYS_statfs, SYS_fstatfs], file_stop(typed!(stat::statfs))),
    (&[SYS_access], file_stop(typed!(stat::access))),
    (&[SYS_faccessat], file_stop(typed!(stat::faccessat))),
    (&[SYS_faccessat2], file_stop(typed!(stat::faccessat2))),
    (&[SYS_readlink], file_stop(typed!(stat::readlink))),
    (&[SYS_readlinkat], file_stop(typed!(stat::readlinkat))),
    (&[SYS_getdents64], file_stop(typed!(directories::getdents64))),
    (&[SYS_getcwd], file_stop(typed!(directories::getcwd))),
    (&[SYS_chdir], file_stop(typed!(directories::chdir))),
    (&[SYS_fchdir], file_stop(typed!(directories::fchdir))),
    (&[SYS_getxattr, SYS_lgetxattr, SYS_fgetxattr], file_stop(typed!(stat::getxattr))),
    (&[SYS_listxattr, SYS_llistxattr, SYS_flistxattr], file_stop(typed!(stat::listxattr))),
    (&[SYS_mkdir, SYS_mknod], file_stop(typed!(file_changes::mkdir))),
    (&[SYS_mkdirat, SYS_mknodat], file_stop(typed!(file_changes::mkdirat))),
    (&[SYS_symlink], file_stop(typed!(file_changes::symlink))),
    (&[SYS_symlinkat], file_stop(typed!(file_changes::symlinkat))),
    (&[SYS_unlink, SYS_rmdir], file_stop(typed!(file_changes::unlink))),
    (&[SYS_unlinkat], file_stop(typed!(file_changes::unlinkat))),
    (&[SYS_link], file_stop(typed!(file_changes::link))),
    (&[SYS_linkat], file_stop(typed!(file_changes::linkat))),
    (&[SYS_rename], file_stop(typed!(file_changes::rename))),
    (&[SYS_renameat], file_stop(typed!(file_changes::renameat))),
    (&[SYS_renameat2], file_stop(typed!(file_changes::renameat2))),
    (&[SYS_truncate], file_stop(typed!(file_changes::truncate))),
    (&[SYS_ftruncate], file_stop(typed!(file_changes::ftruncate))),
    (&[SYS_fallocate], file_stop(typed!(file_changes::fallocate))),
    (&[SYS_chmod, SYS_chown], file_stop(typed!(file_changes::chmod))),
    (&[SYS_fchmod, SYS_fchown], file_stop(typed!(file_changes::fchmod))),
    (&[SYS_lchown], file_stop(typed!(file_changes::lchown))),
    (&[SYS_fchmodat], file_stop(typed!(file_changes::fchmodat))),
    (&[SYS_fchownat], file_stop(typed!(file_changes::fchownat))),
    (&[SYS_utime], file_stop(typed!(file_changes::utime))),
    (&[SYS_utimes], file_stop(typed!(file_changes::utimes))),
    (&[SYS_futimesat], file_stop(typed!(file_changes::futimesat))),
    (&[SYS_utimensat], file_stop(typed!(file_changes::utimensat))),
    (&[SYS_setxattr, SYS_removexattr], file_stop(typed!(file_changes::setxattr))),
    (&[SYS_lsetxattr, SYS_lremovexattr], file_stop(typed!(file_changes::lsetxattr))),
    (&[SYS_fsetxattr, SYS_fremovexattr], file_stop(typed!(file_changes::fsetxattr))),
    (&[SYS_fsync, SYS_fdatasync], file_stop(typed!(file_syncs::fsync))),
    (&[SYS_syncfs], file_stop(typed!(file_syncs::syncfs))),
    (&[SYS_sync_file_range], file_stop(typed!(file_syncs::sync_file_range))),
    (&[SYS_sync], disk_stop(SYNC_TRAP, typed!(file_syncs::sync))),
    (&[SYS_umask], Pass),
    (&[SYS_name_to_handle_at], Refuse(Errno::OPNOTSUPP)),

    // Sockets.
    (&[SYS_socket], stop(typed!(sockets::socket))),
    (&[SYS_bind, SYS_listen, SYS_connect, SYS_getsockname, SYS_getpeername, SYS_setsockopt, SYS_getsockopt], stop(typed!(sockets::dispatch))),
    (&[SYS_shutdown], Class::Emulate { trap: WITH_NETWORK, handler: typed!(sockets::dispatch), cost: STOP_COST }),
    (&[SYS_socketpair], Pass),

    // System V IPC, and POSIX message queues.
    (&[SYS_shmget], stop(typed!(ipc::shmget))),
    (&[SYS_semget, SYS_msgget], stop(typed!(ipc::get))),
    (&[SYS_shmctl, SYS_msgctl], stop(typed!(ipc::control))),
    (&[SYS_semctl], stop(typed!(ipc::semctl))),
    (&[SYS_shmat], stop(typed!(ipc::shmat))),
    (&[SYS_semop, SYS_semtimedop], stop(typed!(ipc::semop))),
    (&[SYS_msgsnd], stop(typed!(ipc::msgsnd))),
    (&[SYS_msgrcv], stop(typed!(ipc::msgrcv))),
    (&[SYS_mq_timedsend, SYS_mq_timedreceive], stop(typed!(ipc::mq_timed))),
    (&[SYS_mq_notify], stop(typed!(ipc::mq_notify))),
    (&[SYS_mq_open, SYS_mq_unlink], Namespaced(typed!(namespaces::ipc::named_queue))),
    (&[SYS_shmdt, SYS_mq_getsetattr], Pass),

    // Memory. The machine has no swap, so locking changes nothing.
    (&[SYS_mmap], stop_if(MMAP_RULES, typed!(system::mmap))),
    (&[SYS_madvise], Class::Emulate { trap: MADVISE_TRAP, handler: typed!(system::madvise), cost: STOP_COST }),
    (&[SYS_mincore], stop(typed!(system::mincore))),
    (&[SYS_msync], file_stop(typed!(file_syncs::msync))),
    (&[SYS_mprotect], disk_stop(MPROTECT_TRAP, typed!(file_syncs::mprotect))),
    (&[SYS_membarrier], stop_if(&[&[is(0, 0)]], typed!(system::membarrier))),
    (&[SYS_mlock, SYS_mlock2, SYS_munlock, SYS_mlockall, SYS_munlockall], Skip),
    (&[SYS_brk, SYS_munmap, SYS_mremap, SYS_remap_file_pages], Pass),

    // Processes. `stops.rs` handles the exits before it consults the table.
    (&[SYS_clone], stop_if(&[&[has_any(0, pids::FORBIDDEN_CLONE_FLAGS)]], |_, _| Err(Errno::PERM))),
    (&[SYS_unshare], stop_if(&[&[has_any(0, pids::FORBIDDEN_CLONE_FLAGS | CLONE_NEWTIME)]], |_, _| Err(Errno::PERM))),
    (&[SYS_execve, SYS_execveat], file_stop(typed!(open::execve))),
    (&[SYS_exit, SYS_exit_group], stop(|_, _| Ok(PassThrough))),
    (&[SYS_prctl], Class::Emulate { trap: PRCTL_TRAP, handler: typed!(system::prctl), cost: STOP_COST }),
    (&[SYS_seccomp], Class::Emulate { trap: WITH_NETWORK, handler: |_, _| Ok(PassThrough), cost: 0 }),
    (&[SYS_fork, SYS_vfork, SYS_arch_prctl, SYS_personality], Pass),

    // Pids and tids.
    (&[SYS_getpid], stop(typed!(pids::getpid))),
    (&[SYS_getppid], stop(typed!(pids::getppid))),
    (&[SYS_gettid], stop(typed!(pids::gettid))),
    (&[SYS_set_tid_address], stop(typed!(pids::set_tid_address))),
    (&[SYS_getpgrp, SYS_setsid], stop(typed!(pids::translate_result))),
    (&[SYS_getpgid, SYS_getsid], stop(typed!(pids::translate_argument_and_result))),
    (&[SYS_setpgid], stop(typed!(pids::setpgid))),
    (&[SYS_capget, SYS_capset], stop(typed!(pids::translate_cap_header))),
    (&[SYS_get_robust_list, SYS_process_vm_readv, SYS_process_vm_writev, SYS_pidfd_open], stop(typed!(pids::translate_argument))),

    // Signals.
    (&[SYS_kill], stop(typed!(signals::kill))),
    (&[SYS_rt_sigqueueinfo], stop(typed!(signals::rt_sigqueueinfo))),
    (&[SYS_tkill], stop(typed!(signals::tkill))),
    (&[SYS_tgkill], stop(typed!(signals::tgkill))),
    (&[SYS_rt_tgsigqueueinfo], stop(typed!(signals::rt_tgsigqueueinfo))),
    (&[SYS_pidfd_send_signal], stop(typed!(signals::pidfd_send_signal))),
    (&[SYS_signalfd, SYS_signalfd4], stop(typed!(signals::signalfd))),
    (&[SYS_rt_sigaction], if RESTARTS_AFTER_SIGNAL_STOP { Pass } else { Observed(typed!(signals::sigaction)) }),
    (&[SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_sigaltstack], Pass),

    // The machine: one CPU, and one scheduling order whatever the priorities.
    (&[SYS_uname], file_stop(typed!(system::uname))),
    (&[SYS_sysinfo], stop(typed!(system::sysinfo))),
    (&[SYS_getrandom], stop(typed!(random::getrandom))),
    (&[SYS_getrlimit], stop(typed!(system::getrlimit))),
    (&[SYS_setrlimit], stop(typed!(system::setrlimit))),
    (&[SYS_prlimit64], stop(typed!(system::prlimit))),
    (&[SYS_getcpu], file_stop(typed!(system::getcpu))),
    (&[SYS_sched_getaffinity], stop(typed!(system::sched_getaffinity))),
    (&[SYS_sched_setaffinity], stop(typed!(system::sched_setaffinity))),
    (&[SYS_sched_rr_get_interval], stop(typed!(system::sched_rr_get_interval))),
    (&[SYS_sched_getscheduler, SYS_sched_setscheduler, SYS_sched_getparam, SYS_sched_setparam], stop(typed!(pids::translate_argument))),
    (&[SYS_getpriority, SYS_setpriority], stop(typed!(system::priority))),
    (&[SYS_ioprio_get, SYS_ioprio_set], Skip),
    (&[SYS_sched_get_priority_max, SYS_sched_get_priority_min], Pass),

    // The user is the one who runs the master, unless the script names one.
    (&[SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid], Namespaced(typed!(namespaces::user::get_id))),
    (&[SYS_getresuid, SYS_getresgid], Namespaced(typed!(namespaces::user::get_ids))),
    (&[SYS_getgroups], stop(typed!(system::getgroups))),
    (&[SYS_setuid, SYS_setreuid, SYS_setresuid, SYS_setfsuid, SYS_chroot], file_stop(typed!(stat::change_view))),
    (&[SYS_setgid, SYS_setregid, SYS_setresgid, SYS_setfsgid, SYS_setgroups], Namespaced(typed!(namespaces::user::set_ids))),

    // These would inspect or change the host.
    (&[
        SYS_ptrace, SYS_pidfd_getfd, SYS_syslog, SYS_acct, SYS_reboot, SYS_kexec_load, SYS_kexec_file_load, SYS_vhangup,
        SYS_sethostname, SYS_setdomainname, SYS_setns, SYS_iopl, SYS_ioperm, SYS_swapon, SYS_swapoff,
        SYS_init_module, SYS_finit_module, SYS_delete_module, SYS_bpf, SYS_fanotify_init, SYS_fanotify_mark,
        SYS_mount, SYS_umount2, SYS_pivot_root, SYS_open_tree, SYS_move_mount, SYS_fsopen, SYS_fsconfig, SYS_fsmount,
        SYS_fspick, SYS_mount_setattr, SYS_open_by_handle_at,
    ], Deny(Errno::PERM)),
    // Kernels are built with or without these, so programs do without them. `rseq` would show the CPU number.
    (&[
        SYS_rseq,
        SYS_mbind, SYS_set_mempolicy, SYS_get_mempolicy, SYS_migrate_pages, SYS_move_pages, SYS_set_mempolicy_home_node,
        SYS_pkey_alloc, SYS_pkey_free, SYS_pkey_mprotect, SYS_memfd_secret, SYS_kcmp, SYS_modify_ldt,
    ], Refuse(Errno::NOSYS)),
    // These are optional too, but no C library or allocator probes for them.
    (&[
        SYS_io_uring_setup, SYS_io_uring_enter, SYS_io_uring_register, SYS_perf_event_open, SYS_userfaultfd,
        SYS_add_key, SYS_request_key, SYS_keyctl, SYS_quotactl, SYS_quotactl_fd,
        SYS_landlock_create_ruleset, SYS_landlock_add_rule, SYS_landlock_restrict_self,
    ], Deny(Errno::NOSYS)),
    // Recent syscalls, for which programs fall back on older ones.
    (&[
        SYS_clone3, SYS_openat2, SYS_epoll_pwait2, SYS_futex_waitv, SYS_sched_getattr, SYS_sched_setattr,
        SYS_process_madvise, SYS_process_mrelease, SYS_fchmodat2, SYS_mseal,
        IO_PGETEVENTS, URETPROBE, UPROBE,
        451, 453, // cachestat, map_shadow_stack
        454, 455, 456, // futex_wake, futex_wait, futex_requeue
        457, 458, // statmount, listmount
        459, 460, 461, // lsm_get_self_attr, lsm_set_self_attr, lsm_list_modules
        463, 464, 465, 466, // setxattrat, getxattrat, listxattrat, removexattrat
        467, 468, 469, 470, 471, // open_tree_attr, file_getattr, file_setattr, listns, rseq_slice_yield
    ], Refuse(Errno::NOSYS)),
    // Obsolete syscalls, and those that Linux has never implemented.
    (&[
        SYS_getdents, SYS_uselib, SYS_ustat, SYS_sysfs, SYS__sysctl, SYS_nfsservctl, SYS_lookup_dcookie,
        SYS_getpmsg, SYS_putpmsg, SYS_afs_syscall, SYS_tuxcall, SYS_security, SYS_vserver,
        SYS_set_thread_area, SYS_get_thread_area, SYS_epoll_ctl_old, SYS_epoll_wait_old,
        CREATE_MODULE, GET_KERNEL_SYMS, QUERY_MODULE,
    ], Refuse(Errno::NOSYS)),
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use test_needs::needs;

    use super::{LAST_SYSCALL, TABLE};
    use crate::arch::{OWN_SYSCALLS, has_syscall};
    use crate::syscalls::class_of;

    #[test]
    fn every_number_has_exactly_one_row() {
        let mut numbers: Vec<_> = TABLE.iter().flat_map(|(numbers, _)| *numbers).copied().collect();
        numbers.retain(|number| has_syscall(*number));
        numbers.sort_unstable();
        assert_eq!(numbers, OWN_SYSCALLS.iter().cloned().flatten().chain(424..=LAST_SYSCALL).collect::<Vec<_>>());
    }

    #[needs(cc)]
    #[test]
    fn every_syscall_in_the_headers_of_the_kernel_has_a_row() {
        let args = ["-E", "-dM", "-include", "asm/unistd.h", "-x", "c", "/dev/null"];
        let macros = String::from_utf8(Command::new("cc").args(args).output().unwrap().stdout).unwrap();
        let definitions = macros.lines().filter_map(|line| line.strip_prefix("#define __NR")?.split_once(' '));
        let mut syscalls: Vec<_> =
            definitions.filter_map(|(name, number)| Some((name, number.parse().ok()?))).collect();
        syscalls.retain(|(name, _)| !["_syscalls", "_arch_specific_syscall"].contains(name));
        assert!(syscalls.len() > 280, "{macros}");
        let missing: Vec<_> = syscalls.iter().filter(|(_, number)| class_of(*number).is_none()).collect();
        assert!(missing.is_empty(), "syscalls without a row: {missing:?}");
    }
}
