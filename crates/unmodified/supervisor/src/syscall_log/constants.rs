//! The names of common flags and other constants in the arguments of syscalls.

use nix::libc;

/// The names for one kind of argument.
pub struct ConstantNames {
    /// The bits that together hold one of several choices. The others are flags.
    choice_mask: u32,
    /// A flag that includes another one comes before it.
    names: &'static [(u32, &'static str)],
}

impl ConstantNames {
    /// Returns a value as `O_RDWR|O_CREAT`. What has no name is a number.
    pub fn show(&self, value: u32) -> String {
        let (mut parts, mut rest) = (Vec::new(), value);
        for &(bits, name) in self.names {
            let applies = match self.choice_mask {
                0 if bits == 0 => value == 0,
                mask if bits & !mask == 0 => value & mask == bits,
                _ => rest & bits == bits,
            };
            if applies {
                parts.push(name.to_owned());
                rest &= !bits;
            }
        }
        if rest != 0 || parts.is_empty() {
            parts.push(if rest < 10 { rest.to_string() } else { format!("{rest:#x}") });
        }
        parts.join("|")
    }
}

/// Names real-time signals as strace does.
pub fn signal_name(number: i32) -> String {
    match nix::sys::signal::Signal::try_from(number) {
        Ok(signal) => signal.as_str().to_owned(),
        Err(_) if (32..=64).contains(&number) => format!("SIGRT_{}", number - 32),
        Err(_) => number.to_string(),
    }
}

macro_rules! constant_names {
    ($($set:ident($mask:expr): $($name:ident)*;)*) => {$(
        pub const $set: &ConstantNames =
            &ConstantNames { choice_mask: $mask, names: &[$((libc::$name as u32, stringify!($name))),*] };
    )*};
}

constant_names! {
    OPEN(3): O_RDONLY O_WRONLY O_RDWR O_CREAT O_EXCL O_NOCTTY O_TRUNC O_APPEND O_NONBLOCK O_SYNC O_DSYNC O_ASYNC
        O_DIRECT O_TMPFILE O_DIRECTORY O_NOFOLLOW O_NOATIME O_CLOEXEC O_PATH;
    NEW_FD(0): O_NONBLOCK O_CLOEXEC;
    AT(0): AT_SYMLINK_NOFOLLOW AT_SYMLINK_FOLLOW AT_NO_AUTOMOUNT AT_EMPTY_PATH;
    UNLINK(0): AT_REMOVEDIR;
    ACCESS(0): F_OK R_OK W_OK X_OK;
    FILE_TYPE(u32::MAX): S_IFREG S_IFDIR S_IFLNK S_IFCHR S_IFBLK S_IFIFO S_IFSOCK;
    SEEK(u32::MAX): SEEK_SET SEEK_CUR SEEK_END SEEK_DATA SEEK_HOLE;
    FLOCK(0): LOCK_SH LOCK_EX LOCK_UN LOCK_NB;
    LOCK_TYPE(u32::MAX): F_RDLCK F_WRLCK F_UNLCK;
    FALLOCATE(0): FALLOC_FL_KEEP_SIZE FALLOC_FL_PUNCH_HOLE FALLOC_FL_ZERO_RANGE;
    FCNTL(u32::MAX): F_DUPFD F_DUPFD_CLOEXEC F_GETFD F_SETFD F_GETFL F_SETFL F_GETLK F_SETLK F_SETLKW F_OFD_GETLK
        F_OFD_SETLK F_OFD_SETLKW F_GETOWN F_SETOWN F_GETPIPE_SZ F_SETPIPE_SZ;
    IOCTL(u32::MAX): TCGETS TCSETS TCSETSW TIOCGWINSZ TIOCGPGRP TIOCOUTQ FIONREAD FIONBIO FIOCLEX FIONCLEX;
    PROTECTION(0): PROT_NONE PROT_READ PROT_WRITE PROT_EXEC;
    MAP(0): MAP_SHARED MAP_PRIVATE MAP_FIXED MAP_ANONYMOUS MAP_NORESERVE MAP_POPULATE MAP_DENYWRITE MAP_STACK
        MAP_FIXED_NOREPLACE;
    MADVISE(u32::MAX): MADV_NORMAL MADV_RANDOM MADV_SEQUENTIAL MADV_WILLNEED MADV_DONTNEED MADV_FREE MADV_HUGEPAGE
        MADV_NOHUGEPAGE MADV_DONTDUMP;
    MSYNC(0): MS_ASYNC MS_INVALIDATE MS_SYNC;
    FAMILY(u32::MAX): AF_UNSPEC AF_UNIX AF_INET AF_INET6 AF_NETLINK AF_PACKET;
    SOCKET(0xf): SOCK_STREAM SOCK_DGRAM SOCK_RAW SOCK_SEQPACKET SOCK_CLOEXEC SOCK_NONBLOCK;
    MESSAGE(0): MSG_OOB MSG_PEEK MSG_TRUNC MSG_DONTWAIT MSG_WAITALL MSG_ERRQUEUE MSG_NOSIGNAL MSG_MORE MSG_CMSG_CLOEXEC;
    SHUTDOWN(u32::MAX): SHUT_RD SHUT_WR SHUT_RDWR;
    LEVEL(u32::MAX): SOL_SOCKET IPPROTO_IP IPPROTO_TCP IPPROTO_UDP IPPROTO_IPV6;
    SOCKET_OPTION(u32::MAX): SO_REUSEADDR SO_REUSEPORT SO_TYPE SO_ERROR SO_BROADCAST SO_SNDBUF SO_RCVBUF SO_KEEPALIVE
        SO_LINGER SO_RCVTIMEO SO_SNDTIMEO SO_PEERCRED;
    TCP_OPTION(u32::MAX): TCP_NODELAY TCP_CORK TCP_KEEPIDLE TCP_KEEPINTVL TCP_KEEPCNT TCP_INFO TCP_QUICKACK
        TCP_USER_TIMEOUT;
    POLL(0): POLLIN POLLPRI POLLOUT POLLERR POLLHUP POLLNVAL;
    EPOLL(0): EPOLLIN EPOLLPRI EPOLLOUT EPOLLERR EPOLLHUP EPOLLRDHUP EPOLLEXCLUSIVE EPOLLONESHOT EPOLLET;
    EPOLL_CTL(u32::MAX): EPOLL_CTL_ADD EPOLL_CTL_MOD EPOLL_CTL_DEL;
    FUTEX(0x7f): FUTEX_WAIT FUTEX_WAKE FUTEX_REQUEUE FUTEX_CMP_REQUEUE FUTEX_WAKE_OP FUTEX_LOCK_PI FUTEX_UNLOCK_PI
        FUTEX_TRYLOCK_PI FUTEX_WAIT_BITSET FUTEX_WAKE_BITSET FUTEX_PRIVATE_FLAG FUTEX_CLOCK_REALTIME;
    CLOCK(u32::MAX): CLOCK_REALTIME CLOCK_MONOTONIC CLOCK_PROCESS_CPUTIME_ID CLOCK_THREAD_CPUTIME_ID CLOCK_MONOTONIC_RAW
        CLOCK_REALTIME_COARSE CLOCK_MONOTONIC_COARSE CLOCK_BOOTTIME;
    TIMER(0): TIMER_ABSTIME;
    CLONE(0xff): CLONE_VM CLONE_FS CLONE_FILES CLONE_SIGHAND CLONE_PIDFD CLONE_VFORK CLONE_PARENT CLONE_THREAD
        CLONE_SYSVSEM CLONE_SETTLS CLONE_PARENT_SETTID CLONE_CHILD_CLEARTID CLONE_CHILD_SETTID CLONE_NEWNS CLONE_NEWUSER
        CLONE_NEWPID CLONE_NEWNET SIGCHLD;
    WAIT(0): WNOHANG WUNTRACED WEXITED WCONTINUED WNOWAIT;
    MASK(u32::MAX): SIG_BLOCK SIG_UNBLOCK SIG_SETMASK;
    LIMIT(u32::MAX): RLIMIT_CPU RLIMIT_FSIZE RLIMIT_DATA RLIMIT_STACK RLIMIT_CORE RLIMIT_NPROC RLIMIT_NOFILE
        RLIMIT_MEMLOCK RLIMIT_AS;
    PRCTL(u32::MAX): PR_SET_NAME PR_GET_NAME PR_SET_PDEATHSIG PR_SET_DUMPABLE PR_SET_NO_NEW_PRIVS PR_CAPBSET_READ;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn choices_flags_and_unknown_bits_are_told_apart() {
        assert_eq!(OPEN.show(libc::O_SYNC as u32 | 1 << 30), "O_RDONLY|O_SYNC|0x40000000");
        assert_eq!([0, 3].map(|value| PROTECTION.show(value)), ["PROT_NONE", "PROT_READ|PROT_WRITE"]);
        assert_eq!([SEEK.show(3), SEEK.show(7), MESSAGE.show(0)], ["SEEK_DATA", "7", "0"]);
    }
}
