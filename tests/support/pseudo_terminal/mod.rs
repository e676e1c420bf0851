//! A pseudo-terminal: one end is a process's, at the other a test presses keys.

pub mod seen;

use std::fs::File;
use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::Stdio;

use nix::fcntl::OFlag;
use nix::pty::{grantpt, posix_openpt, unlockpt};
use nix::sys::termios::{LocalFlags, tcgetattr};

pub struct PseudoTerminal {
    /// The keyboard and the screen.
    outer: File,
    /// The end of a process.
    inner: File,
    /// The path of that end.
    name: String,
}

impl PseudoTerminal {
    /// Neither end is left open in the processes that other tests start meanwhile, as `openpty` would have it.
    pub fn open() -> Self {
        let outer = posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC).expect("a terminal");
        grantpt(&outer).and_then(|()| unlockpt(&outer)).expect("the terminal's other end");
        let name = rustix::pty::ptsname(&outer, []).expect("it has a name").into_string().expect("it is ASCII");
        let inner = File::options().read(true).write(true).custom_flags(OFlag::O_NOCTTY.bits()).open(&name);
        Self { outer: OwnedFd::from(outer).into(), inner: inner.expect("the terminal's other end"), name }
    }

    /// The end of a process.
    pub fn stream(&self) -> Stdio {
        self.inner.try_clone().expect("its end of the terminal").into()
    }

    /// The other end: the keyboard and the screen.
    pub fn other_end(&self) -> File {
        self.outer.try_clone().expect("the terminal's other end")
    }

    pub fn press(&self, keys: &str) {
        self.other_end().write_all(keys.as_bytes()).expect("the terminal takes keys");
    }

    /// Is it in the mode in which terminals are when no line editor has them?
    pub fn is_ordinary(&self) -> bool {
        let flags = tcgetattr(&self.outer).expect("a terminal").local_flags;
        flags.contains(LocalFlags::ICANON | LocalFlags::ECHO | LocalFlags::ISIG)
    }
}
