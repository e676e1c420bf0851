//! The file of the syscall log, and the syscalls in progress.
//!
//! No record is buffered, because the master may kill the supervisor at any time.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Write as _};

use nix::libc;
use splitbrain_container::{
    MAX_SYSCALL_LOG_BYTES, SyscallLogConfig, SyscallLogOptions, SyscallRecord, SyscallRecordKind,
};
use splitbrain_os::platform::platform;

use crate::ids::{Pid, VirtualPid};
use crate::registers::Registers;

/// How many keys a [`Numbering`] remembers. After that, all get new numbers.
const MAX_NUMBERED: usize = 1 << 16;

/// The syscall log of a node.
pub struct SyscallLog {
    file: File,
    written_bytes: usize,
    error: Option<io::Error>,
    /// The current step. What the program does before the first one belongs to that.
    pub step: u64,
    pub(super) options: SyscallLogOptions,
    pub(super) pending: BTreeMap<VirtualPid, PendingSyscall>,
    pub(super) has_fixed_addresses: bool,
    /// The inodes of pipes and sockets. Asking for their virtual numbers would change those of later files.
    pub(super) inodes: Numbering,
    /// The addresses of futexes, if these are random.
    pub(super) futexes: Numbering,
}

/// A syscall whose result the program has not seen yet.
pub(super) struct PendingSyscall {
    pub pid: Pid,
    pub registers: Registers,
    pub name: String,
    pub arguments: Vec<String>,
}

/// Numbers values of the host in the order in which they appear.
#[derive(Default)]
pub(super) struct Numbering {
    numbers: RefCell<BTreeMap<u64, u64>>,
    last: Cell<u64>,
}

impl SyscallLog {
    pub fn create(config: &SyscallLogConfig) -> io::Result<Self> {
        Ok(Self {
            file: File::create(&config.file)?,
            written_bytes: 0,
            error: None,
            step: 1,
            options: config.options.clone(),
            pending: BTreeMap::new(),
            has_fixed_addresses: !platform().has_random_addresses() || platform().can_place_mappings(),
            inodes: Numbering::default(),
            futexes: Numbering::default(),
        })
    }

    pub(super) fn write(&mut self, thread: VirtualPid, kind: SyscallRecordKind, text: String) {
        if self.written_bytes >= MAX_SYSCALL_LOG_BYTES {
            return;
        }
        let record = SyscallRecord { step: self.step, thread: thread.0, kind, text };
        let mut line = format!("{record}\n");
        self.written_bytes += line.len();
        if self.written_bytes >= MAX_SYSCALL_LOG_BYTES {
            line = format!("{}\n", SyscallRecord { kind: SyscallRecordKind::Overflow, text: String::new(), ..record });
        }
        if let Err(error) = self.file.write_all(line.as_bytes()) {
            self.error = Some(io::Error::other(format!("cannot write the syscall log: {error}")));
        }
    }

    pub(super) fn take_error(&mut self) -> io::Result<()> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Ends the syscall of a thread, if it has one, without decoding any output.
    pub(super) fn finish(&mut self, thread: VirtualPid, result: &str) {
        if let Some(pending) = self.pending.remove(&thread) {
            self.write(thread, SyscallRecordKind::Exit, format!("{pending} = {result}"));
        }
    }

    /// Ends the syscalls of a process. The order in which the kernel reports its threads differs between runs.
    pub(super) fn abandon_syscalls_of(&mut self, pid: Pid) {
        let mut threads = Vec::new();
        for (thread, pending) in &self.pending {
            if pending.pid == pid {
                threads.push((pending.registers.number() != libc::SYS_exit_group, *thread));
            }
        }
        threads.sort_unstable();
        for (is_cut_off, thread) in threads {
            self.finish(thread, if is_cut_off { "? (never returned)" } else { "?" });
        }
    }
}

impl fmt::Display for PendingSyscall {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}({})", self.name, self.arguments.join(", "))
    }
}

impl Numbering {
    pub fn of(&self, key: u64) -> u64 {
        let mut numbers = self.numbers.borrow_mut();
        if numbers.len() >= MAX_NUMBERED {
            numbers.clear();
        }
        *numbers.entry(key).or_insert_with(|| self.last.replace(self.last.get() + 1) + 1)
    }
}
