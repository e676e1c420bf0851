//! The kinds of the arguments and of the result of each syscall. Those that the filter refuses need no row.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use nix::libc;

use self::ValueKind::*;
use crate::arch;
use crate::registers::Registers;
use crate::syscall_log::constants::*;
use crate::syscalls::syscall_names;

/// How an argument or a result is shown.
#[derive(Clone, Copy)]
pub enum ValueKind {
    Int,
    Long,
    Mode,
    Named(&'static ConstantNames),
    Signo,
    File,
    Pointer,
    Futex,
    /// What is not decoded at all.
    Omitted,
    /// A pointer to what the syscall reads.
    In(Pointee),
    /// A pointer to what it writes if it succeeds.
    Out(Pointee),
    InOut(Pointee),
}

/// What an argument points to. The length of a buffer, address or array is in the next argument.
#[derive(Clone, Copy)]
pub enum Pointee {
    Text,
    Argv,
    Bytes,
    Iovecs,
    Msghdr,
    Sockaddr,
    Integer,
    FilePair,
    Timespec,
    Timeval,
    Itimerspec,
    Stat,
    Flock,
    Pollfds,
    /// The first argument has its length.
    FdSet,
    EpollEvent,
    EpollEvents,
    Sigset,
    ExitStatus,
}

/// The kinds of the arguments, and that of the result.
pub type SyscallSignature = (&'static [ValueKind], ValueKind);

/// Returns the signature of a syscall. Some depend on an argument, and unused registers have arbitrary values.
pub fn signature_of(syscall: &Registers) -> SyscallSignature {
    static BY_NUMBER: LazyLock<BTreeMap<i64, SyscallSignature>> = LazyLock::new(|| {
        let mut by_name = BTreeMap::new();
        for (names, arguments, result) in SIGNATURES {
            by_name.extend(names.split(' ').map(|name| (name, (*arguments, *result))));
        }
        syscall_names().filter_map(|(number, name)| Some((number, *by_name.get(name)?))).collect()
    });
    variant_of(syscall).or_else(|| BY_NUMBER.get(&syscall.number()).copied()).unwrap_or((&[Omitted], Long))
}

#[rustfmt::skip]
fn variant_of(syscall: &Registers) -> Option<SyscallSignature> {
    use Pointee::*;
    let [first, second, third, ..] = syscall.args().map(|arg| arg as i32);
    let creates = |flags| flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
    Some(match (syscall.number(), second) {
        (arch::SYS_open, _) if creates(second) => (&[PATH, Named(OPEN), Mode], File),
        (libc::SYS_openat, _) if creates(third) => (&[File, PATH, Named(OPEN), Mode], File),
        (libc::SYS_fcntl, libc::F_GETFD | libc::F_GETOWN | libc::F_GETPIPE_SZ) => (&[File, Named(FCNTL)], Long),
        (libc::SYS_fcntl, libc::F_SETFD | libc::F_SETOWN | libc::F_SETPIPE_SZ) => (&[File, Named(FCNTL), Int], Long),
        (libc::SYS_fcntl, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) => (&[File, Named(FCNTL), Int], File),
        (libc::SYS_fcntl, libc::F_GETFL) => (&[File, Named(FCNTL)], Named(OPEN)),
        (libc::SYS_fcntl, libc::F_SETFL) => (&[File, Named(FCNTL), Named(OPEN)], Long),
        (libc::SYS_fcntl, libc::F_GETLK..=libc::F_SETLKW | libc::F_OFD_GETLK..=libc::F_OFD_SETLKW) => (&[File, Named(FCNTL), InOut(Flock)], Long),
        (libc::SYS_futex, _) if [libc::FUTEX_WAIT, libc::FUTEX_WAIT_BITSET].contains(&(second & 0x7f)) => (&[Futex, Named(FUTEX), Int, In(Timespec)], Long),
        (libc::SYS_setsockopt, libc::SOL_SOCKET) if [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO].contains(&third) => (&[File, Named(LEVEL), Named(SOCKET_OPTION), In(Timeval), Int], Long),
        (libc::SYS_setsockopt, libc::SOL_SOCKET) => (&[File, Named(LEVEL), Named(SOCKET_OPTION), In(Integer), Int], Long),
        (libc::SYS_getsockopt, libc::SOL_SOCKET) => (&[File, Named(LEVEL), Named(SOCKET_OPTION), Out(Integer), Out(Integer)], Long),
        (libc::SYS_setsockopt, libc::IPPROTO_TCP) => (&[File, Named(LEVEL), Named(TCP_OPTION), In(Integer), Int], Long),
        (libc::SYS_getsockopt, libc::IPPROTO_TCP) => (&[File, Named(LEVEL), Named(TCP_OPTION), Out(Integer), Out(Integer)], Long),
        (libc::SYS_epoll_ctl, libc::EPOLL_CTL_DEL) => (&[File, Named(EPOLL_CTL), File], Long),
        (libc::SYS_prctl, _) if first == libc::PR_SET_NAME => (&[Named(PRCTL), In(Text)], Long),
        _ => return None,
    })
}

const PATH: ValueKind = In(Pointee::Text);

#[rustfmt::skip]
const SIGNATURES: &[(&str, &[ValueKind], ValueKind)] = { use Pointee::*; &[
    // Reads and writes.
    ("read", &[File, Out(Bytes), Long], Long),
    ("write", &[File, In(Bytes), Long], Long),
    ("pread64", &[File, Out(Bytes), Long, Long], Long),
    ("pwrite64", &[File, In(Bytes), Long, Long], Long),
    ("readv", &[File, Out(Iovecs), Int], Long),
    ("writev vmsplice", &[File, In(Iovecs), Int], Long),
    ("preadv preadv2", &[File, Out(Iovecs), Int, Long], Long),
    ("pwritev pwritev2", &[File, In(Iovecs), Int, Long], Long),
    ("sendfile", &[File, File, Pointer, Long], Long),
    ("splice copy_file_range", &[File, Pointer, File, Pointer, Long, Int], Long),
    ("tee", &[File, File, Long, Int], Long),
    ("lseek", &[File, Long, Named(SEEK)], Long),
    ("readahead", &[File, Long, Long], Long),
    ("fadvise64 sync_file_range", &[File, Long, Long, Int], Long),
    ("io_submit", &[Pointer, Long, Pointer], Long),
    ("io_getevents", &[Pointer, Long, Long, Pointer, In(Timespec)], Long),
    // Fds.
    ("close fsync fdatasync syncfs fchdir", &[File], Long),
    ("dup", &[File], File),
    ("dup2", &[File, Int], File),
    ("dup3", &[File, Int, Named(NEW_FD)], File),
    ("pipe", &[Out(FilePair)], Long),
    ("pipe2", &[Out(FilePair), Named(NEW_FD)], Long),
    ("fcntl", &[File, Named(FCNTL), Pointer], Long),
    ("ioctl", &[File, Named(IOCTL), Pointer], Long),
    ("flock", &[File, Named(FLOCK)], Long),
    ("inotify_init", &[], File),
    ("eventfd epoll_create", &[Int], File),
    ("epoll_create1 inotify_init1", &[Named(NEW_FD)], File),
    ("eventfd2 pidfd_open", &[Int, Named(NEW_FD)], File),
    ("inotify_add_watch", &[File, PATH, Int], Long),
    // Files.
    ("open mq_open", &[PATH, Named(OPEN)], File),
    ("openat", &[File, PATH, Named(OPEN)], File),
    ("openat2", &[File, PATH, Pointer, Long], File),
    ("creat", &[PATH, Mode], File),
    ("memfd_create", &[PATH, Int], File),
    ("stat lstat", &[PATH, Out(Stat)], Long),
    ("fstat", &[File, Out(Stat)], Long),
    ("newfstatat", &[File, PATH, Out(Stat), Named(AT)], Long),
    ("statx", &[File, PATH, Named(AT), Int, Pointer], Long),
    ("statfs utime utimes", &[PATH, Pointer], Long),
    ("fstatfs", &[File, Pointer], Long),
    ("access", &[PATH, Named(ACCESS)], Long),
    ("faccessat", &[File, PATH, Named(ACCESS)], Long),
    ("faccessat2", &[File, PATH, Named(ACCESS), Named(AT)], Long),
    ("readlink listxattr llistxattr", &[PATH, Out(Bytes), Long], Long),
    ("readlinkat fgetxattr", &[File, PATH, Out(Bytes), Long], Long),
    ("getdents64 flistxattr", &[File, Pointer, Long], Long),
    ("getcwd", &[Out(Text), Long], Long),
    ("chdir chroot rmdir unlink mq_unlink", &[PATH], Long),
    ("unlinkat", &[File, PATH, Named(UNLINK)], Long),
    ("mkdir chmod mknod", &[PATH, Mode], Long),
    ("mkdirat fchmodat mknodat", &[File, PATH, Mode], Long),
    ("fchmod", &[File, Mode], Long),
    ("umask", &[Mode], Mode),
    ("rename link symlink removexattr lremovexattr", &[PATH, PATH], Long),
    ("renameat", &[File, PATH, File, PATH], Long),
    ("renameat2 linkat", &[File, PATH, File, PATH, Int], Long),
    ("symlinkat", &[PATH, File, PATH], Long),
    ("truncate", &[PATH, Long], Long),
    ("ftruncate", &[File, Long], Long),
    ("fallocate", &[File, Named(FALLOCATE), Long, Long], Long),
    ("chown lchown", &[PATH, Int, Int], Long),
    ("fchown", &[File, Int, Int], Long),
    ("fchownat", &[File, PATH, Int, Int, Named(AT)], Long),
    ("futimesat", &[File, PATH, Pointer], Long),
    ("utimensat", &[File, PATH, Pointer, Named(AT)], Long),
    ("getxattr lgetxattr", &[PATH, PATH, Out(Bytes), Long], Long),
    ("setxattr lsetxattr", &[PATH, PATH, In(Bytes), Long, Int], Long),
    ("fsetxattr", &[File, PATH, In(Bytes), Long, Int], Long),
    ("fremovexattr", &[File, PATH], Long),
    // Sockets.
    ("socket", &[Named(FAMILY), Named(SOCKET), Int], File),
    ("socketpair", &[Named(FAMILY), Named(SOCKET), Int, Out(FilePair)], Long),
    ("bind connect", &[File, In(Sockaddr), Int], Long),
    ("listen inotify_rm_watch", &[File, Int], Long),
    ("accept", &[File, Out(Sockaddr), Out(Integer)], File),
    ("accept4", &[File, Out(Sockaddr), Out(Integer), Named(SOCKET)], File),
    ("getsockname getpeername", &[File, Out(Sockaddr), Out(Integer)], Long),
    ("sendto", &[File, In(Bytes), Long, Named(MESSAGE), In(Sockaddr), Int], Long),
    ("recvfrom", &[File, Out(Bytes), Long, Named(MESSAGE), Out(Sockaddr), Out(Integer)], Long),
    ("sendmsg", &[File, In(Msghdr), Named(MESSAGE)], Long),
    ("recvmsg", &[File, Out(Msghdr), Named(MESSAGE)], Long),
    ("sendmmsg", &[File, Pointer, Int, Named(MESSAGE)], Long),
    ("recvmmsg", &[File, Pointer, Int, Named(MESSAGE), In(Timespec)], Long),
    ("setsockopt", &[File, Named(LEVEL), Int, In(Bytes), Int], Long),
    ("getsockopt", &[File, Named(LEVEL), Int, Pointer, Out(Integer)], Long),
    ("shutdown", &[File, Named(SHUTDOWN)], Long),
    // Waits and time.
    ("futex", &[Futex, Named(FUTEX), Int], Long),
    ("poll", &[InOut(Pollfds), Int, Int], Long),
    ("ppoll", &[InOut(Pollfds), Int, In(Timespec), In(Sigset)], Long),
    ("select", &[Int, InOut(FdSet), InOut(FdSet), InOut(FdSet), In(Timeval)], Long),
    ("pselect6", &[Int, InOut(FdSet), InOut(FdSet), InOut(FdSet), In(Timespec), Pointer], Long),
    ("epoll_ctl", &[File, Named(EPOLL_CTL), File, In(EpollEvent)], Long),
    ("epoll_wait", &[File, Out(EpollEvents), Int, Int], Long),
    ("epoll_pwait", &[File, Out(EpollEvents), Int, Int, In(Sigset)], Long),
    ("nanosleep", &[In(Timespec), Pointer], Long),
    ("clock_nanosleep", &[Named(CLOCK), Named(TIMER), In(Timespec), Pointer], Long),
    ("clock_gettime clock_getres", &[Named(CLOCK), Out(Timespec)], Long),
    ("clock_settime", &[Named(CLOCK), In(Timespec)], Long),
    ("gettimeofday", &[Out(Timeval), Pointer], Long),
    ("settimeofday", &[In(Timeval), Pointer], Long),
    ("timer_create", &[Named(CLOCK), Pointer, Out(Integer)], Long),
    ("timer_settime", &[Int, Named(TIMER), In(Itimerspec), Pointer], Long),
    ("timerfd_create", &[Named(CLOCK), Named(NEW_FD)], File),
    ("timerfd_settime", &[File, Named(TIMER), In(Itimerspec), Pointer], Long),
    ("timerfd_gettime", &[File, Out(Itimerspec)], Long),
    ("semtimedop", &[Int, Pointer, Long, In(Timespec)], Long),
    ("mq_timedsend", &[File, In(Bytes), Long, Int, In(Timespec)], Long),
    ("mq_timedreceive", &[File, Out(Bytes), Long, Pointer, In(Timespec)], Long),
    // Memory.
    ("brk", &[Pointer], Pointer),
    ("mmap", &[Pointer, Long, Named(PROTECTION), Named(MAP), File, Long], Pointer),
    ("mremap", &[Pointer, Long, Long, Int], Pointer),
    ("mprotect", &[Pointer, Long, Named(PROTECTION)], Long),
    ("madvise", &[Pointer, Long, Named(MADVISE)], Long),
    ("msync", &[Pointer, Long, Named(MSYNC)], Long),
    ("shmat", &[Int, Pointer, Int], Pointer),
    // Processes and signals.
    ("clone", &[Named(CLONE), Pointer, Omitted], Long),
    ("unshare", &[Named(CLONE)], Long),
    ("execve", &[PATH, In(Argv), Omitted], Long),
    ("execveat", &[File, PATH, In(Argv), Omitted, Named(AT)], Long),
    ("wait4", &[Int, Out(ExitStatus), Named(WAIT), Pointer], Long),
    ("waitid", &[Int, Int, Pointer, Named(WAIT), Pointer], Long),
    ("prctl", &[Named(PRCTL), Omitted], Long),
    ("getrlimit setrlimit", &[Named(LIMIT), Pointer], Long),
    ("prlimit64", &[Int, Named(LIMIT), Pointer, Pointer], Long),
    ("getrandom", &[Out(Bytes), Long, Int], Long),
    ("kill tkill", &[Int, Signo], Long),
    ("tgkill", &[Int, Int, Signo], Long),
    ("rt_sigqueueinfo", &[Int, Signo, Pointer], Long),
    ("rt_tgsigqueueinfo", &[Int, Int, Signo, Pointer], Long),
    ("pidfd_send_signal", &[File, Signo, Pointer, Int], Long),
    ("rt_sigaction", &[Signo, Pointer, Pointer], Long),
    ("rt_sigprocmask", &[Named(MASK), In(Sigset), Out(Sigset)], Long),
    ("rt_sigpending", &[Out(Sigset)], Long),
    ("rt_sigsuspend", &[In(Sigset)], Long),
    ("rt_sigtimedwait", &[In(Sigset), Pointer, In(Timespec)], Signo),
    ("rt_sigreturn", &[], Omitted),
    ("signalfd signalfd4", &[File, In(Sigset)], File),
    // Those with only numbers and plain pointers.
    ("getpid getppid gettid getpgrp setsid getuid geteuid getgid getegid", &[], Long),
    ("fork vfork pause sched_yield sync munlockall restart_syscall", &[], Long),
    ("exit exit_group alarm getpgid getsid setuid setgid setfsuid setfsgid personality mlockall", &[Int], Long),
    ("timer_delete timer_getoverrun sched_getscheduler sched_get_priority_max sched_get_priority_min", &[Int], Long),
    ("setpgid setreuid setregid getpriority ioprio_get membarrier msgget", &[Int, Int], Long),
    ("close_range setresuid setresgid setpriority ioprio_set semget", &[Int, Int, Int], Long),
    ("shmget", &[Int, Long, Int], Long),
    ("arch_prctl getrusage getitimer timer_gettime clock_adjtime getgroups setgroups", &[Int, Pointer], Long),
    ("io_setup mq_notify sched_getparam sched_setparam sched_rr_get_interval", &[Int, Pointer], Long),
    ("setitimer get_robust_list mq_getsetattr", &[Int, Pointer, Pointer], Long),
    ("sched_getaffinity sched_setaffinity sched_setscheduler seccomp shmctl msgctl", &[Int, Int, Pointer], Long),
    ("semctl", &[Int, Int, Int, Omitted], Long),
    ("semop", &[Int, Pointer, Long], Long),
    ("msgsnd msgrcv process_vm_readv process_vm_writev", &[Int, Pointer, Long, Omitted], Long),
    ("uname sysinfo time times adjtimex set_tid_address shmdt io_destroy", &[Pointer], Long),
    ("munmap mlock munlock set_robust_list", &[Pointer, Long], Long),
    ("mlock2 mincore remap_file_pages", &[Pointer, Long, Omitted], Long),
    ("sigaltstack capget capset getcpu", &[Pointer, Pointer], Long),
    ("getresuid getresgid", &[Out(Integer), Out(Integer), Out(Integer)], Long),
]};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arch::has_syscall;
    use crate::syscalls::{Class, class_of, syscall_names_of_any_architecture};

    #[test]
    fn every_syscall_that_is_not_refused_has_exactly_one_row() {
        let mut rows: Vec<_> = SIGNATURES.iter().flat_map(|(names, ..)| names.split(' ')).collect();
        let mut missing = Vec::new();
        for (number, name) in syscall_names_of_any_architecture() {
            match rows.iter().position(|row| *row == name) {
                Some(index) => _ = rows.remove(index),
                None if !has_syscall(number) => {}
                None if matches!(class_of(number), Some(Class::Refuse(_) | Class::Deny(_))) => {}
                None => missing.push(name),
            }
        }
        assert_eq!((missing, rows), (vec![], vec![]));
    }
}
