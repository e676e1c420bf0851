//! Makes an open file of assertions look like a terminal, so that C, Python, Perl and Ruby flush each line.
//!
//! A server never exits, so a line that stays in its buffer is lost. The C++ SDK does not flush.

use std::fs::{self, Metadata};
use std::io;

use nix::libc;

use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::registers::Registers;
use crate::state::Supervisor;

/// glibc takes a device with this number for a terminal, without an `ioctl`.
pub const PSEUDOTERMINAL: u64 = libc::makedev(136, 0);

impl Supervisor {
    pub fn is_assertion_file(&self, file: &Metadata) -> bool {
        self.substitutes.find(file).is_some_and(|it| matches!(it.file.content, Content::Assertions))
    }

    /// Returns whether a syscall is an `isatty` that must succeed. That function ignores the settings, so none are stored.
    pub fn is_isatty_of_assertions(&self, tid: Tid, syscall: &Registers) -> bool {
        is_isatty(syscall)
            && self.assertions.was_opened()
            && fs::metadata(fd_link(tid, syscall.fd())).is_ok_and(|file| self.is_assertion_file(&file))
    }

    /// Handles a seccomp stop if it is an `isatty` on a node without a terminal. Such a stop must not count, because
    /// that would change the schedules of programs without assertions.
    pub fn handle_uncounted_isatty(&self, tid: Tid, syscall: &Registers) -> io::Result<bool> {
        if self.terminal.is_some() {
            return Ok(false);
        }
        if self.is_isatty_of_assertions(tid, syscall) {
            syscall.returning(0).store(tid)?;
        }
        Ok(is_isatty(syscall))
    }
}

/// Standard streams are left out: a tool such as `jq` would write colors to the file.
fn is_isatty(syscall: &Registers) -> bool {
    let (fd, request): (Fd, u32) = syscall.decode();
    let request = request as libc::Ioctl;
    syscall.number() == libc::SYS_ioctl
        && !(0..=libc::STDERR_FILENO).contains(&fd.0)
        && [libc::TCGETS, libc::TCGETS2, libc::TIOCGWINSZ].contains(&request)
}
