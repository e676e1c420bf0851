//! Passes what is typed on the terminal to the line editor, one key per read.
//!
//! Before version 19, rustyline waits for standard input although its own buffer still has keys, so pasted text stops
//! after its first character. While a line is edited, standard input is therefore a datagram socket from which the
//! editor cannot read ahead. This file can go when the oldest supported Rust compiles rustyline 19.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixDatagram;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::dup2_stdin;

const ESCAPE: u8 = 0x1b;
/// The size of a terminal's input queue.
const READ_BYTES: usize = 4_096;
/// The pause before another attempt, where `poll` cannot tell when that will succeed.
const RETRY_MS: u8 = 5;

/// The relay of standard input. Clones share it.
#[derive(Clone)]
pub(super) struct KeyRelay(Arc<Shared>);

struct Shared {
    terminal: File,
    sender: UnixDatagram,
    receiver: UnixDatagram,
    /// The bytes for which the socket had no room yet.
    unsent: Mutex<VecDeque<u8>>,
    running: Mutex<Option<RelayThread>>,
}

struct RelayThread {
    /// Closing this pipe ends the thread.
    stop: PipeWriter,
    handle: JoinHandle<()>,
}

impl KeyRelay {
    pub fn new() -> io::Result<Self> {
        let terminal = io::stdin().as_fd().try_clone_to_owned()?.into();
        let (sender, receiver) = UnixDatagram::pair()?;
        Ok(Self(Arc::new(Shared { terminal, sender, receiver, unsent: Mutex::default(), running: Mutex::default() })))
    }

    /// Replaces standard input with the socket, if that has not happened yet.
    pub fn start(&self) -> io::Result<()> {
        let mut running = lock(&self.0.running);
        if running.is_some() {
            return Ok(());
        }
        let (stopped, stop) = io::pipe()?;
        let shared = Arc::clone(&self.0);
        let handle = thread::Builder::new().name("keys".to_owned()).spawn(move || {
            if shared.forward_until(&stopped).is_err() {
                // The terminal is gone. The editor takes an empty datagram for the end of its input.
                let _ = shared.sender.send(&[]);
            }
        })?;
        *running = Some(RelayThread { stop, handle });
        Ok(dup2_stdin(&self.0.receiver)?)
    }

    /// Makes the terminal standard input again, so that its mode can be changed. Unread keys wait for the next start.
    pub fn stop(&self) -> io::Result<()> {
        if let Some(RelayThread { stop, handle }) = lock(&self.0.running).take() {
            drop(stop);
            handle.join().expect("the relay does not panic");
        }
        Ok(dup2_stdin(&self.0.terminal)?)
    }

    /// Discards the unread keys of a stopped relay.
    pub fn discard(&self) -> io::Result<()> {
        lock(&self.0.unsent).clear();
        self.0.receiver.set_nonblocking(true)?;
        while self.0.receiver.recv(&mut [0]).is_ok() {}
        self.0.receiver.set_nonblocking(false)
    }
}

impl Shared {
    fn forward_until(&self, stopped: &PipeReader) -> io::Result<()> {
        let mut unsent = lock(&self.unsent);
        while wait_until_ready(PollFd::new(self.sender.as_fd(), PollFlags::POLLOUT), stopped)? {
            if !unsent.is_empty() {
                self.send_key(&mut unsent, stopped)?;
            } else if wait_until_ready(PollFd::new(self.terminal.as_fd(), PollFlags::POLLIN), stopped)? {
                self.read_terminal(&mut unsent)?;
            }
        }
        Ok(())
    }

    /// Sends the first key of `unsent`, which must not be empty, as one datagram.
    fn send_key(&self, unsent: &mut VecDeque<u8>, stopped: &PipeReader) -> io::Result<()> {
        // The editor tells an escape sequence from the key Esc by whether another byte is there already.
        let length = if unsent[0] == ESCAPE { unsent.len().min(2) } else { 1 };
        match self.sender.send(&unsent.make_contiguous()[..length]) {
            Ok(sent) => drop(unsent.drain(..sent)),
            // On macOS a full datagram socket counts as writable, and does not block.
            Err(error) if error.raw_os_error() == Some(Errno::ENOBUFS as i32) => pause(stopped),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn read_terminal(&self, unsent: &mut VecDeque<u8>) -> io::Result<()> {
        let mut bytes = [0; READ_BYTES];
        let length = (&self.terminal).read(&mut bytes)?;
        if length == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        unsent.extend(&bytes[..length]);
        Ok(())
    }
}

/// Waits until a file is ready. Returns `false` if the relay is stopped.
fn wait_until_ready(file: PollFd<'_>, stopped: &PipeReader) -> io::Result<bool> {
    let mut files = [file, PollFd::new(stopped.as_fd(), PollFlags::POLLIN)];
    loop {
        match poll(&mut files, PollTimeout::NONE) {
            Ok(_) => {}
            Err(Errno::EINTR) => continue,
            Err(error) => return Err(error.into()),
        }
        let [file, stop_pipe] = &files;
        let is_stopped = stop_pipe.any() != Some(false);
        if is_stopped {
            return Ok(false);
        }
        if !is_idle_without_poll(file) {
            return Ok(true);
        }
        pause(stopped);
    }
}

/// Returns whether a file has no input, and `poll` cannot wait for it. That is so for `/dev/tty` on macOS.
fn is_idle_without_poll(file: &PollFd<'_>) -> bool {
    file.revents() == Some(PollFlags::POLLNVAL) && rustix::io::ioctl_fionread(file) == Ok(0)
}

/// Sleeps for [`RETRY_MS`], or until the relay is stopped. An error only makes the next attempt come sooner.
fn pause(stopped: &PipeReader) {
    let _ = poll(&mut [PollFd::new(stopped.as_fd(), PollFlags::POLLIN)], RETRY_MS);
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
