//! Seccomp user notification: a filter stops a syscall until another process says how it ends.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, FromRawFd as _, OwnedFd};

use nix::errno::Errno;
use nix::libc;

/// The fd through which the syscalls arrive that a filter has stopped.
pub struct SyscallListener(OwnedFd);

/// A syscall that waits for its [`SyscallReply`].
pub struct StoppedSyscall {
    id: u64,
    /// The calling thread, in the PID namespace of the listener.
    pub tid: u32,
    /// The `AUDIT_ARCH_*` value of the syscall's ABI.
    pub abi: u32,
    /// The syscall's number in that ABI.
    pub number: i64,
    /// Its arguments.
    pub args: [u64; 6],
}

/// How a stopped syscall ends.
#[derive(Clone, Copy)]
pub enum SyscallReply {
    /// The kernel executes it.
    Execute,
    /// It returns 0.
    Succeed,
    /// It fails with this `errno`.
    Fail(i32),
}

impl SyscallListener {
    /// Installs a filter for the calling thread and all that it starts. The thread must have `no_new_privs`.
    ///
    /// # Errors
    /// The kernel refuses. It allows only one listener among the filters of a thread.
    pub fn install(filter: &[libc::sock_filter]) -> io::Result<Self> {
        let len = u16::try_from(filter.len()).map_err(io::Error::other)?;
        let program = libc::sock_fprog { len, filter: filter.as_ptr().cast_mut() };
        let install = |flags: libc::c_ulong| {
            // SAFETY: `program` describes `filter`, which the kernel only copies.
            let fd =
                unsafe { libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program) };
            Errno::result(fd)
        };
        let listens = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
        // Since Linux 5.19, this flag keeps a signal from interrupting a syscall that the listener is executing.
        let fd = match install(listens | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV) {
            // This flag does nothing here, but kernels before 5.7 refuse it. Most of them lack `SyscallReply::Execute`.
            Err(Errno::EINVAL) => install(listens | libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH)?,
            result => result?,
        };
        // SAFETY: The kernel has just opened this fd, so nothing else owns it.
        Ok(Self(unsafe { OwnedFd::from_raw_fd(fd as i32) }))
    }

    /// Waits for the next syscall.
    ///
    /// # Errors
    /// The syscall was interrupted meanwhile.
    pub fn receive(&self) -> io::Result<StoppedSyscall> {
        let data = libc::seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
        let mut request = libc::seccomp_notif { id: 0, pid: 0, flags: 0, data };
        // SAFETY: This request writes one `seccomp_notif`, whose size is a part of its number.
        Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut request) })?;
        let data = request.data;
        Ok(StoppedSyscall { id: request.id, tid: request.pid, abi: data.arch, number: data.nr.into(), args: data.args })
    }

    /// Returns whether a syscall still waits for its reply.
    #[must_use]
    pub fn is_waiting(&self, syscall: &StoppedSyscall) -> bool {
        // SAFETY: This request reads one `u64`.
        unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &raw const syscall.id) == 0 }
    }

    /// Ends a syscall.
    ///
    /// # Errors
    /// The syscall was interrupted meanwhile.
    pub fn reply(&self, syscall: &StoppedSyscall, reply: SyscallReply) -> io::Result<()> {
        let (error, flags) = match reply {
            SyscallReply::Execute => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            SyscallReply::Succeed => (0, 0),
            SyscallReply::Fail(errno) => (-errno, 0),
        };
        let response = libc::seccomp_notif_resp { id: syscall.id, val: 0, error, flags };
        // SAFETY: This request reads one `seccomp_notif_resp`, whose size is a part of its number.
        Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw const response) })?;
        Ok(())
    }
}

impl From<OwnedFd> for SyscallListener {
    fn from(fd: OwnedFd) -> Self {
        Self(fd)
    }
}

impl AsFd for SyscallListener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
