//! The limits of a program in a sandbox, and the monitor that finds when it goes over one.
//!
//! The monitor adds up what all processes of the program use, many times a second. No limit of a node is one of wall
//! time, so a busy machine changes no mark.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;
use std::{fs, io};

use nix::poll::{PollFd, PollFlags, poll};
use nix::unistd::Pid;
use rustix::fs::statvfs;
use rustix::process::{PidfdFlags, WaitOptions, pidfd_open, wait};
use serde::{Deserialize, Serialize};

/// The time between two polls of the program, in milliseconds.
const POLL_MS: u16 = 25;
/// Measuring a directory may take a walk through all its files.
const POLLS_PER_DISK_CHECK: u64 = 4;
/// The least size that a file counts for. Empty files take room too.
pub(super) const FILE_BYTES: u64 = 2_048;
/// The unit of CPU times in `/proc`, on all architectures.
const TICKS_IN_A_SECOND: u64 = 100;
const MEGABYTE: u64 = 1 << 20;

/// What a program may use, with all processes that it starts.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ResourceLimits {
    /// CPU time, in seconds.
    pub processor_seconds: u64,
    /// Memory that is in use, in bytes. Pages that processes share count once.
    pub memory_bytes: u64,
    /// Processes and threads at one time.
    pub processes: u64,
    /// What the program writes to its standard error, in bytes; and also what a node sends.
    pub output_bytes: u64,
    /// What the program adds to its directories, in bytes.
    pub disk_bytes: u64,
    /// Wall time, in seconds. Only a build has this limit, because it does not run in virtual time.
    pub wall_seconds: Option<u64>,
}

/// A limit that a program has gone over. If there are several, the first is named: many processes take much memory too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ExceededLimit {
    /// [`ResourceLimits::processes`]
    Processes,
    /// [`ResourceLimits::output_bytes`]
    Output,
    /// [`ResourceLimits::disk_bytes`]
    Disk,
    /// [`ResourceLimits::memory_bytes`]
    Memory,
    /// [`ResourceLimits::processor_seconds`]
    ProcessorTime,
    /// [`ResourceLimits::wall_seconds`]
    WallTime,
}

impl ResourceLimits {
    /// Returns what a program has done that went over a limit, as a predicate.
    #[must_use]
    pub fn in_words(&self, limit: ExceededLimit) -> String {
        match limit {
            ExceededLimit::Processes => format!("had more than {} processes and threads", self.processes),
            ExceededLimit::Output => format!("wrote more than {} MB of output", self.output_bytes / MEGABYTE),
            ExceededLimit::Disk => format!("wrote more than {} MB of files", self.disk_bytes / MEGABYTE),
            ExceededLimit::Memory => format!("used more than {} MB of memory", self.memory_bytes / MEGABYTE),
            ExceededLimit::ProcessorTime => format!("used more than {} s of CPU time", self.processor_seconds),
            ExceededLimit::WallTime => format!("ran for more than {} s", self.wall_seconds.unwrap_or_default()),
        }
    }

    /// Waits until the child `program` ends or goes over a limit. Reaps all other children meanwhile.
    pub(super) fn watch(
        &self,
        program: Pid,
        is_full: &dyn Fn() -> bool,
        log: Option<&File>,
    ) -> io::Result<Result<ExitStatus, ExceededLimit>> {
        let id = rustix::process::Pid::from_raw(program.as_raw()).expect("a child has an id");
        let end = pidfd_open(id, PidfdFlags::empty())?;
        for polls in 1.. {
            // An error is ignored: a signal only makes this poll early.
            let _ = poll(&mut [PollFd::new(end.as_fd(), PollFlags::POLLIN)], POLL_MS);
            let is_full = polls % POLLS_PER_DISK_CHECK == 0 && is_full();
            if let Some(limit) = self.exceeded(is_full, log, polls * u64::from(POLL_MS) / 1_000) {
                return Ok(Err(limit));
            }
            while let Some((child, status)) = wait(WaitOptions::NOHANG)? {
                if child == id {
                    return Ok(Ok(ExitStatus::from_raw(status.as_raw())));
                }
            }
        }
        unreachable!("the polls have no end")
    }

    fn exceeded(&self, is_full: bool, log: Option<&File>, seconds: u64) -> Option<ExceededLimit> {
        let (own, processes) = own_and_descendants();
        let sum = |part: fn(&Usage) -> u64| processes.iter().map(part).sum::<u64>();
        // After an error, the next poll tries again.
        let log = log.and_then(|log| log.metadata().ok()).map_or(0, |log| log.len());
        // The exact count of shared pages is slow, so it is made only if the simple sum is too large.
        let has_much_memory = sum(|process| process.resident_bytes) > self.memory_bytes
            && processes.iter().map(Usage::proportional_bytes).sum::<u64>() > self.memory_bytes;
        let ticks =
            sum(|process| process.ticks + process.ticks_of_children) + own.map_or(0, |own| own.ticks_of_children);
        let limits = [
            (ExceededLimit::Processes, sum(|process| process.threads) > self.processes),
            (ExceededLimit::Output, log > self.output_bytes),
            (ExceededLimit::Disk, is_full),
            (ExceededLimit::Memory, has_much_memory),
            (ExceededLimit::ProcessorTime, ticks > self.processor_seconds * TICKS_IN_A_SECOND),
            (ExceededLimit::WallTime, self.wall_seconds.is_some_and(|max| seconds > max)),
        ];
        limits.into_iter().find(|(_, is_exceeded)| *is_exceeded).map(|(limit, _)| limit)
    }
}

/// Returns whether a directory in memory has no room for another file.
#[must_use]
pub fn is_disk_full(folder: &Path) -> bool {
    // The disks of the host are not the program's, and some of them count no files at all.
    // A directory that cannot be examined is no evidence against the program.
    let is_in_memory = rustix::fs::statfs(folder).is_ok_and(|disk| disk.f_type == nix::libc::TMPFS_MAGIC);
    is_in_memory && statvfs(folder).is_ok_and(|disk| disk.f_bavail == 0 || disk.f_files > 0 && disk.f_favail == 0)
}

/// Returns whether a directory would not fit into a file system in memory of this size.
#[must_use]
pub fn holds_more_than(folder: &Path, max_bytes: u64) -> bool {
    /// The unit of `st_blocks`.
    const BLOCK_BYTES: u64 = 512;
    let mut bytes = 0;
    let mut files = 0;
    let mut unread = vec![folder.to_owned()];
    while let Some(directory) = unread.pop() {
        // The program may remove its files meanwhile.
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(file) if file.is_dir() => unread.push(entry.path()),
                Ok(file) => bytes += file.blocks() * BLOCK_BYTES / file.nlink().max(1),
                Err(_) => {}
            }
            files += 1;
            if bytes.max(files * FILE_BYTES) > max_bytes {
                return true;
            }
        }
    }
    false
}

/// What one process uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Usage {
    id: u64,
    parent: u64,
    threads: u64,
    ticks: u64,
    /// The CPU time of children that have ended and were reaped.
    ticks_of_children: u64,
    resident_bytes: u64,
}

impl Usage {
    /// Reads the text of `/proc/ID/stat`; proc_pid_stat(5) numbers its fields.
    fn of(stat: &str) -> Option<Self> {
        // The second field is the program's name, which may contain spaces and parentheses.
        let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Self {
            id: stat.split(' ').next()?.parse().ok()?,
            parent: field(4)?,
            threads: field(20)?,
            ticks: field(14)? + field(15)?,
            ticks_of_children: field(16)? + field(17)?,
            resident_bytes: field(24)? * splitbrain_sys::page_bytes(),
        })
    }

    /// Returns the memory of the process without its files, in which each shared page counts in part.
    fn proportional_bytes(&self) -> u64 {
        let Ok(text) = fs::read_to_string(format!("/proc/{}/smaps_rollup", self.id)) else {
            // The process has ended or hides its mappings. Its resident size is an upper bound.
            return self.resident_bytes;
        };
        let kilobytes = |name: &str| {
            text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<u64>().ok())
        };
        let own = kilobytes("Pss_Anon:").zip(kilobytes("Pss_Shmem:")).map(|(private, shared)| private + shared);
        own.or_else(|| kilobytes("Pss:")).unwrap_or(0) * 1_024
    }
}

/// Returns what this process uses, and each of those below it.
fn own_and_descendants() -> (Option<Usage>, Vec<Usage>) {
    // Processes may end during the scan, so unreadable entries are skipped.
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let folders = folders.filter(|folder| folder.file_name().as_encoded_bytes()[0].is_ascii_digit());
    // A program may give itself a name that is not UTF-8.
    let all =
        folders.filter_map(|folder| Usage::of(&String::from_utf8_lossy(&fs::read(folder.path().join("stat")).ok()?)));
    let all: BTreeMap<_, _> = all.map(|process| (process.id, process)).collect();
    let own = u64::from(std::process::id());
    let mut below = BTreeSet::from([own]);
    // Children mostly have greater ids than their parents, so few passes are needed.
    loop {
        let known = below.len();
        for process in all.values() {
            if below.contains(&process.parent) {
                below.insert(process.id);
            }
        }
        if below.len() == known {
            let descendants = all.values().filter(|process| process.id != own && below.contains(&process.id));
            return (all.get(&own).copied(), descendants.copied().collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_with_parenthesis_does_not_shift_stat_fields() {
        let stat = "7 (a) R 1 1 1) S 2 7 7 0 -1 0 0 0 0 0 30 4 500 60 20 0 3 0 99 1000 0 0";
        let usage = Usage { id: 7, parent: 2, threads: 3, ticks: 34, ticks_of_children: 560, resident_bytes: 0 };
        assert_eq!(Usage::of(stat), Some(usage));
    }
}
