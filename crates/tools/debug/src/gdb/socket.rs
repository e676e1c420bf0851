//! The Unix socket on which gdb connects.

use std::convert::Infallible;
use std::fs::{self, Permissions};
use std::io::{self, BufReader, Read as _, Write as _};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use gdbstub::conn::Connection;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketType, bind, listen, socket};
use splitbrain_orchestrator::Interruption;

use crate::run::POLL_INTERVAL;

/// A socket that only this user can open, because a client can read all of the user's files. It is unlinked on drop.
pub struct PrivateSocket {
    listener: UnixListener,
    path: PathBuf,
}

impl PrivateSocket {
    pub fn bind(path: &Path) -> io::Result<Self> {
        let fd = socket(AddressFamily::UNIX, SocketType::STREAM, None)?;
        fcntl_setfd(&fd, FdFlags::CLOEXEC)?;
        bind(&fd, &SocketAddrUnix::new(path)?)?;
        let bound = Self { listener: fd.into(), path: path.to_owned() };
        // Nobody can connect before `listen`.
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        listen(&bound.listener, 1)?;
        Ok(bound)
    }

    pub(super) fn accept(self, must_end: &mut dyn FnMut() -> bool) -> io::Result<Option<UnixStream>> {
        while !is_readable(&self.listener, POLL_INTERVAL) {
            if must_end() {
                return Ok(None);
            }
        }
        Ok(Some(self.listener.accept()?.0))
    }
}

impl Drop for PrivateSocket {
    fn drop(&mut self) {
        // An error means that the user has removed it.
        let _ = fs::remove_file(&self.path);
    }
}

/// A buffered connection. Those of `gdbstub` make a syscall for each byte.
pub struct GdbConnection {
    stream: BufReader<UnixStream>,
    pending: Vec<u8>,
}

impl GdbConnection {
    pub fn new(stream: UnixStream) -> Self {
        Self { stream: BufReader::new(stream), pending: Vec::new() }
    }

    /// Waits for a byte. Returns `None` if gdb has left, or `master` is interrupted.
    pub fn read(&mut self, interruption: &Interruption) -> Option<u8> {
        while self.stream.buffer().is_empty() && !is_readable(self.stream.get_ref(), POLL_INTERVAL) {
            if interruption.happened() {
                return None;
            }
        }
        // A read error means that gdb has left, like the end of the stream.
        self.stream.by_ref().bytes().next()?.ok()
    }

    pub fn has_input(&self) -> bool {
        !self.stream.buffer().is_empty() || is_readable(self.stream.get_ref(), Duration::ZERO)
    }

    pub fn send_pending(&mut self) {
        // An error means that gdb has left, which the next read shows.
        let _ = self.stream.get_ref().write_all(&self.pending);
        self.pending.clear();
    }

    /// `gdbstub` does not respond to `vKill`, which gdb would report as an error.
    pub fn confirm_kill(&mut self) {
        self.pending.extend(b"$OK#9a");
        self.send_pending();
    }
}

impl Connection for GdbConnection {
    type Error = Infallible;

    fn write(&mut self, byte: u8) -> Result<(), Infallible> {
        self.pending.push(byte);
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Infallible> {
        self.send_pending();
        Ok(())
    }
}

fn is_readable(socket: &impl AsFd, within: Duration) -> bool {
    let timeout = PollTimeout::try_from(within).unwrap_or(PollTimeout::MAX);
    // A signal may interrupt the poll, which then counts as a timeout.
    poll(&mut [PollFd::new(socket.as_fd(), PollFlags::POLLIN)], timeout).is_ok_and(|ready| ready > 0)
}
