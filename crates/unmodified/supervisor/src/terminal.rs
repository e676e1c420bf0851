//! Makes a program's stdin pipe and its log file look like a terminal, so that runtimes flush each line and prompt.
//!
//! A real pseudoterminal would not do: a kernel thread moves its data in real time, and its number depends on the host.
//!
//! Deliberately missing: echo, line editing and job control. Settings are stored and have no effect, and the terminal
//! is not a controlling one.

use std::fs;

use nix::libc::{
    self, TCFLSH, TCGETS, TCGETS2, TCSBRK, TCSETS, TCSETS2, TCSETSF, TCSETSF2, TCSETSW, TCSETSW2, TCXONC, TIOCGWINSZ,
    TIOCSWINSZ,
};
use rustix::io::Errno;
use splitbrain_core::wire::supervisor::{ConsoleStatus, SupervisorEvent};
use splitbrain_disk::HostInode;

use crate::abi::Address;
use crate::action::{Handled, SyscallAction};
use crate::ids::Tid;
use crate::state::Supervisor;

/// The name that `ttyname` finds. Like on any host without a controlling terminal, it cannot be opened.
pub const TERMINAL_PATH: &str = "/dev/tty";
/// The device number of that file.
pub const CONTROLLING_TERMINAL: u64 = libc::makedev(5, 0);

/// The sizes of the kernel's `struct termios` and `struct termios2`, which starts with the former.
const TERMIOS_BYTES: usize = 36;
const TERMIOS2_BYTES: usize = 44;
/// Programs that fit their output to the terminal find the usual size.
const ROWS_AND_COLUMNS: [u16; 4] = [24, 80, 0, 0];

/// The terminal of a node.
pub struct EmulatedTerminal {
    /// The stdin pipe and the log.
    files: [HostInode; 2],
    settings: Vec<u8>,
    size: [u16; 4],
}

/// The `ioctl` requests that [`Supervisor::control_terminal`] emulates.
pub const TERMINAL_REQUESTS: [libc::Ioctl; 13] = [
    TCGETS, TCGETS2, TCSETS, TCSETSW, TCSETSF, TCSETS2, TCSETSW2, TCSETSF2, TIOCGWINSZ, TIOCSWINSZ, TCSBRK, TCXONC,
    TCFLSH,
];

impl EmulatedTerminal {
    /// Returns the terminal that consists of the program's stdin, and the supervisor's own stderr.
    pub fn new(stdin: HostInode) -> std::io::Result<Self> {
        let log = HostInode::of(&fs::metadata("/proc/self/fd/2")?);
        Ok(Self { files: [stdin, log], settings: initial_settings(), size: ROWS_AND_COLUMNS })
    }
}

/// Returns the settings of a new terminal in Linux, without echo, which keeps GNU Readline from repeating each line.
fn initial_settings() -> Vec<u8> {
    const CONTROL_CHARACTERS: &[u8; 19] = b"\x03\x1c\x7f\x15\x04\0\x01\0\x11\x13\x1a\0\x12\x0f\x17\x16\0\0\0";
    const BAUD: u32 = 38_400;
    let flags = [
        libc::ICRNL | libc::IXON,
        libc::OPOST | libc::ONLCR,
        libc::B38400 | libc::CS8 | libc::CREAD,
        libc::ISIG | libc::ICANON | libc::IEXTEN,
    ];
    let line_discipline = [0];
    let (flags, speeds) = (flags.map(u32::to_ne_bytes), [BAUD; 2].map(u32::to_ne_bytes));
    [flags.as_flattened(), &line_discipline, CONTROL_CHARACTERS, speeds.as_flattened()].concat()
}

impl Supervisor {
    pub fn is_terminal(&self, file: HostInode) -> bool {
        self.terminal.as_ref().is_some_and(|terminal| terminal.files.contains(&file))
    }

    /// Handles an `ioctl` on the terminal.
    pub fn control_terminal(&mut self, tid: Tid, request: libc::Ioctl, arg: Address) -> Handled {
        let memory = self.tasks.process_of(tid).memory.as_user(tid);
        let terminal = self.terminal.as_mut().ok_or(Errno::NOTTY)?;
        let bytes = if matches!(request, TCGETS | TCSETS | TCSETSW | TCSETSF) { TERMIOS_BYTES } else { TERMIOS2_BYTES };
        match request {
            TIOCGWINSZ => memory.write(arg, &terminal.size)?,
            TIOCSWINSZ => terminal.size = memory.read(arg)?,
            // `tcdrain`, `tcflow` and `tcflush`. Output is never pending, and a line counts as typed when it is read.
            TCSBRK | TCXONC | TCFLSH => {}
            TCGETS | TCGETS2 => memory.write_bytes(arg, &terminal.settings[..bytes])?,
            _ => terminal.settings[..bytes].copy_from_slice(&memory.read_bytes(arg, bytes)?),
        }
        Ok(SyscallAction::Return(0))
    }

    /// Queues a line for the program's stdin, which need not be a terminal.
    pub fn type_line(&mut self, text: &str) {
        self.streams.queue_line(format!("{text}\n").into_bytes());
        self.feed_stdin("");
    }

    /// Returns the event that reports the console's status, if that has changed.
    pub fn take_console_status(&mut self) -> Option<SupervisorEvent> {
        let has_unread_input = self.streams.has_unread_line();
        let is_busy = self.run_queue.is_busy() || self.has_held_thread();
        let is_handling_line = self.console.is_handling_line(&self.tasks);
        let status = ConsoleStatus { has_unread_input, is_busy, is_handling_line };
        self.console.report(status).map(SupervisorEvent::Console)
    }
}
