//! Duplicates an fd of a tracee into the supervisor.
//!
//! Where the kernel refuses `pidfd_getfd`, as in Docker by default and before Linux 5.6, the thread itself is made to
//! send the fd over a Unix socket. That takes six ptrace stops.

use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::LazyLock;
use std::{fs, io};

use nix::libc;
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, prlimit};
use splitbrain_container::receive_descriptors;

use crate::abi::{Address, Cmsghdr, Iovec, Msghdr, Plain as _};
use crate::ids::{Fd, Tid};
use crate::injection::Injection;
use crate::machine::limits::within_host;
use crate::random::host_random;
use crate::state::Supervisor;

const SECRET_BYTES: usize = 16;

/// The socket to which threads send their fds.
struct Receiver {
    socket: UnixDatagram,
    /// Its `sockaddr_un`.
    address: Vec<u8>,
    /// The payload of each message. Every process of the host can send to an abstract name.
    secret: [u8; SECRET_BYTES],
}

impl Supervisor {
    /// Duplicates an fd of a thread that has stopped at a syscall.
    pub fn dup_fd(&self, tid: Tid, fd: Fd) -> Option<OwnedFd> {
        match self.tasks.process_of(tid).getfd(fd) {
            Err(Errno::PERM | Errno::ACCESS | Errno::NOSYS) if self.can_dup_fds(tid) => self.have_fd_sent(tid, fd),
            result => result.ok(),
        }
    }

    /// Returns `false` for a process that hides its fds by making itself undumpable.
    pub fn can_dup_fds(&self, tid: Tid) -> bool {
        fs::read_link(format!("/proc/{tid}/root")).is_ok()
    }

    fn have_fd_sent(&self, tid: Tid, fd: Fd) -> Option<OwnedFd> {
        static RECEIVER: LazyLock<Option<Receiver>> = LazyLock::new(|| Receiver::new().ok());
        let (receiver, memory, scratch) = (RECEIVER.as_ref()?, &self.tasks.process_of(tid).memory, self.scratch(tid));
        let mut thread = self.inject(tid).ok()?;
        let socket = self.create_sender(tid, &mut thread).ok()?;
        // If the new socket has this number, the fd was not open.
        if Fd::from_arg(socket) != fd {
            let message = receiver.message_at(scratch, fd);
            let overwritten = memory.peek_bytes(scratch, message.len());
            memory.poke_bytes(scratch, &message);
            // After an error there is nothing to receive.
            let _ = thread.syscall(libc::SYS_sendmsg, &[socket, scratch, libc::MSG_DONTWAIT as u64]);
            memory.poke_bytes(scratch, &overwritten);
        }
        let dup = receiver.receive();
        thread.syscall(libc::SYS_close, &[socket]).ok().and(dup)
    }

    /// Creates a socket in the thread, even if the program has used up its fds.
    fn create_sender(&self, tid: Tid, thread: &mut Injection<'_>) -> Result<u64, Errno> {
        let mut create = || thread.syscall(libc::SYS_socket, &[libc::AF_UNIX as u64, libc::SOCK_DGRAM as u64]);
        match create() {
            Err(Errno::MFILE) => {}
            result => return result,
        }
        let (pid, number) = (rustix::process::Pid::from_raw(tid.as_raw()), libc::RLIMIT_NOFILE as usize);
        let [_, hard] = within_host(number, self.tasks.process_of(tid).limits.0[number]);
        let limit = prlimit(pid, Resource::Nofile, Rlimit { current: Some(hard), maximum: Some(hard) })?;
        let socket = create();
        prlimit(pid, Resource::Nofile, limit).and(socket)
    }
}

impl Receiver {
    fn new() -> io::Result<Self> {
        let name = format!("splitbrain-fds-{}", const_hex::encode(host_random::<8>()?));
        let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name)?)?;
        socket.set_nonblocking(true)?;
        let address = [&(libc::AF_UNIX as u16).to_bytes(), &[0][..], name.as_bytes()].concat();
        Ok(Self { socket, address, secret: host_random()? })
    }

    /// Returns a `msghdr` that passes `fd`, followed by what it points to, for memory at `start`.
    fn message_at(&self, start: Address, fd: Fd) -> Vec<u8> {
        const CONTROL_BYTES: u64 = (size_of::<Cmsghdr>() + size_of::<i32>()) as u64;
        let msg_iov = start + size_of::<Msghdr>() as u64;
        let msg_control = msg_iov + size_of::<Iovec>() as u64;
        let payload = Iovec { iov_base: msg_control + CONTROL_BYTES, iov_len: SECRET_BYTES as u64 };
        let header = Msghdr {
            msg_name: payload.iov_base + payload.iov_len,
            msg_namelen: self.address.len() as u32,
            msg_iov,
            msg_iovlen: 1,
            msg_control,
            msg_controllen: CONTROL_BYTES,
            ..Msghdr::zeroed()
        };
        let rights = Cmsghdr { cmsg_len: CONTROL_BYTES, cmsg_level: libc::SOL_SOCKET, cmsg_type: libc::SCM_RIGHTS };
        let structs = [header.to_bytes(), payload.to_bytes(), rights.to_bytes(), fd.0.to_bytes()].concat();
        [&structs, &self.secret[..], &self.address].concat()
    }

    fn receive(&self) -> Option<OwnedFd> {
        loop {
            let mut payload = [0; SECRET_BYTES];
            let (_, mut fds) = receive_descriptors(&self.socket, &mut payload).ok()?;
            if payload == self.secret {
                return fds.pop();
            }
        }
    }
}
