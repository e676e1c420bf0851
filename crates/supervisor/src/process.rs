//! A process of the program.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::path::Path;

use nix::unistd::Pid;
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::memory::Memory;
use crate::tracing::Signal;
use crate::vdso::ShownTime;

/// A process of the program.
#[derive(Debug)]
pub(super) struct Process {
    /// The virtual pid, which the program sees. Real pids differ in each run.
    pub number: i32,
    /// The real pid of the process that has started this one.
    pub parent: i32,
    /// The number of the command of the script that has started it, with all that it has left in the background.
    pub command: Option<u64>,
    pub memory: Memory,
    /// The address of [`SCRATCH_BYTES`] in its memory that the program does not use; 0 until there is a program.
    pub scratch: u64,
    /// Whether its standard input is that of the program, if that is known.
    pub reads_input: Option<bool>,
    /// The process for the kernel, which gives copies of its open files, unless it refuses that.
    pub handle: Option<OwnedFd>,
    /// Whether it has files from which it reads signals. Only the process itself finds such a file ready.
    pub has_signal_file: bool,
    /// The time that the program reads without a call.
    pub shown: ShownTime,
    /// Whether the program was made by the Go compiler, whose runtime waits for its standard input by epoll.
    pub is_go: bool,
    /// The timers that have expired since a thread of the process ran, by their numbers, and their signals.
    pub expired: VecDeque<(i32, Signal)>,
    /// Whether the process has ended. Its parent may still ask how.
    pub has_ended: bool,
}

/// How many bytes the supervisor has in the memory of a program, and where in these the time stands.
pub(super) const SCRATCH_BYTES: u64 = 512;
pub(super) const SHOWN_TIME: u64 = 256;

impl Process {
    pub fn new(id: Pid, number: i32, parent: i32) -> io::Result<Self> {
        let handle = rustix::process::Pid::from_raw(id.as_raw());
        Ok(Self {
            number,
            parent,
            command: None,
            memory: Memory::of(id)?,
            scratch: 0,
            reads_input: None,
            handle: handle.and_then(|id| pidfd_open(id, PidfdFlags::empty()).ok()),
            has_signal_file: false,
            shown: ShownTime::default(),
            is_go: false,
            expired: VecDeque::new(),
            has_ended: false,
        })
    }

    /// Returns a copy of an open file, unless the kernel refuses.
    pub fn copy_of(&self, file: u64) -> Option<OwnedFd> {
        let handle = self.handle.as_ref()?;
        pidfd_getfd(handle, i32::try_from(file).ok()?, PidfdGetfdFlags::empty()).ok()
    }
}

/// Returns whether the Go compiler has made this program: its note stands near the beginning of the file.
pub(super) fn is_go(program: &Path) -> bool {
    const NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
    let mut start = Vec::new();
    let read = File::open(program).and_then(|file| file.take(8192).read_to_end(&mut start));
    read.is_ok() && start.windows(NOTE.len()).any(|bytes| bytes == NOTE)
}

/// What stands at an address in the memory of a process.
pub(super) struct Mapping {
    /// Whether processes can share the memory there.
    pub is_shared: bool,
    /// The device and the inode of the file behind it, its path if it has one, and the place in the file.
    pub file: String,
    pub path: Option<String>,
    pub place: u64,
}

/// Returns what stands at an address in the memory of a process.
pub(super) fn mapping_at(process: i32, address: u64) -> Option<Mapping> {
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).ok()?;
    maps.lines().find_map(|line| {
        // "7f00-7f10 rw-s 00001000 00:01 1025 /dev/shm/name"
        let mut words = line.split_ascii_whitespace();
        let (from, to) = words.next()?.split_once('-')?;
        let number = |text| u64::from_str_radix(text, 16).ok();
        let (from, to) = (number(from)?, number(to)?);
        let is_shared = words.next()?.ends_with('s');
        let offset = number(words.next()?)?;
        let file = format!("{} {}", words.next()?, words.next()?);
        let path = words.next().map(str::to_owned);
        (from..to).contains(&address).then(|| Mapping { is_shared, file, path, place: address - from + offset })
    })
}

/// Returns what the kernel says of an open file of a process under this name: `flags:`, for example.
pub(super) fn about_file(process: i32, file: u64, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{file}")).ok()?;
    text.lines().find_map(|line| Some(line.strip_prefix(name)?.trim().to_owned()))
}
