//! The file locks that the processes of a node hold: `/proc/locks`, and deadlocks between them.
//!
//! The locks are the kernel's, but threads wait for them in the supervisor, so the kernel sees no cycle.
//! Deliberately missing: the locks of other nodes, and waiters in `/proc/locks`.

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt as _;

use nix::libc;
use splitbrain_disk::HostInode;

use crate::abi::Flock;
use crate::arguments::FcntlArgs;
use crate::descriptors::{fd_link, open_fds};
use crate::ids::{Fd, Pid, Tid};
use crate::machine::paths::HostPath;
use crate::machine::process_files::translate_pid;
use crate::process::{fdinfo, fdinfo_field};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::wait::Channel;

/// A lock that is held through an fd.
struct HeldLock {
    fd: Fd,
    /// `POSIX`, `FLOCK` or `OFDLCK`.
    class: String,
    is_exclusive: bool,
    /// The real pid, or -1 if the lock belongs to an open file.
    owner: String,
    bytes: RangeInclusive<i64>,
}

/// The record lock that a thread asks for with `F_SETLKW`.
struct LockRequest {
    pid: Pid,
    file: HostInode,
    is_exclusive: bool,
    bytes: RangeInclusive<i64>,
}

/// Returns the content of `/proc/locks`.
pub fn lock_table(supervisor: &mut Supervisor) -> String {
    let mut table = String::new();
    let mut listed = BTreeSet::new();
    for tid in supervisor.tasks.live_processes().into_iter().map(Tid::leader_of) {
        // A lock shows in each duplicate of its fd.
        for row in locks_of(tid).iter().filter_map(|lock| lock_row(supervisor, tid, lock)) {
            if listed.insert(row.clone()) {
                table += &format!("{}: {row}\n", listed.len());
            }
        }
    }
    table
}

/// Returns whether an `F_SETLKW` would wait for a process that waits, maybe through others, for the caller.
pub fn would_deadlock(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> bool {
    // Only a new wait closes a cycle.
    if supervisor.tasks[tid].interrupted.is_some() {
        return false;
    }
    let waiters = supervisor.tasks.waiters.on(&Channel::FileSystem);
    let mut waiting: Vec<_> =
        waiters.filter_map(|it| lock_request(supervisor, it, &supervisor.tasks.wait(it)?.syscall)).collect();
    let own = if !waiting.is_empty() { lock_request(supervisor, tid, syscall) } else { None };
    let mut reached = Vec::from_iter(own);
    while let Some(request) = reached.pop() {
        if request.conflicts_with(supervisor.tasks[tid].pid) {
            return true;
        }
        reached.extend(waiting.extract_if(.., |other| request.conflicts_with(other.pid)));
    }
    false
}

fn lock_row(
    supervisor: &mut Supervisor,
    tid: Tid,
    HeldLock { fd, class, is_exclusive, owner, bytes }: &HeldLock,
) -> Option<String> {
    let path = HostPath::of_fd(tid, *fd);
    let file = path.metadata().ok()?;
    let [major, minor] = supervisor.inodes.mount_of(HostInode::of(&file)).device;
    let file = format!("{major:02x}:{minor:02x}:{}", supervisor.inodes.number_of(&file, || path.file_name()));
    let access = if *is_exclusive { "WRITE" } else { "READ" };
    let owner = if owner == "-1" { owner.clone() } else { translate_pid(&supervisor.tasks, owner) };
    let end = if *bytes.end() == i64::MAX { "EOF".to_owned() } else { bytes.end().to_string() };
    Some(format!("{class:6} ADVISORY  {access} {owner} {file} {} {end}", bytes.start()))
}

/// Returns `None` for another syscall, for an unlock, and for bad arguments.
fn lock_request(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<LockRequest> {
    let FcntlArgs { fd, command, arg } = syscall.decode();
    if syscall.number() != libc::SYS_fcntl || command != libc::F_SETLKW {
        return None;
    }
    let Flock { l_type, l_whence, l_start, l_len, .. } = supervisor.memory(tid).read(arg).ok()?;
    let file = fs::metadata(fd_link(tid, fd)).ok()?;
    let start = l_start.checked_add(match i32::from(l_whence) {
        libc::SEEK_SET => 0,
        libc::SEEK_CUR => fdinfo_field(tid.as_pid(), fd, "pos:")?.parse().ok()?,
        libc::SEEK_END => file.size().cast_signed(),
        _ => return None,
    })?;
    let bytes = match l_len {
        0 => start..=i64::MAX,
        1.. => start..=start.checked_add(l_len - 1)?,
        _ => start.checked_add(l_len)?..=start - 1,
    };
    let is_exclusive = i32::from(l_type) == libc::F_WRLCK;
    let request = LockRequest { pid: supervisor.tasks[tid].pid, file: HostInode::of(&file), is_exclusive, bytes };
    (is_exclusive || i32::from(l_type) == libc::F_RDLCK).then_some(request)
}

impl LockRequest {
    /// Returns whether a process holds a record lock for which the request has to wait.
    fn conflicts_with(&self, holder: Pid) -> bool {
        let tid = Tid::leader_of(holder);
        let conflicts = |lock: &HeldLock| {
            lock.class == "POSIX"
                && (lock.is_exclusive || self.is_exclusive)
                && lock.bytes.start().max(self.bytes.start()) <= lock.bytes.end().min(self.bytes.end())
                && fs::metadata(fd_link(tid, lock.fd)).is_ok_and(|file| HostInode::of(&file) == self.file)
        };
        holder != self.pid && locks_of(tid).iter().any(conflicts)
    }
}

/// Returns the locks of a process in the order of its fds. The host's `/proc/locks` has no fixed order.
fn locks_of(tid: Tid) -> Vec<HeldLock> {
    let parse = |fd, line: &str| {
        // "lock:\t1: POSIX  ADVISORY  WRITE 512 08:00:1025 0 EOF"
        let fields: Vec<_> = line.strip_prefix("lock:")?.split_ascii_whitespace().collect();
        let [_, class, _, access, owner, _, start, end] = fields[..] else { return None };
        let bytes = start.parse().ok()?..=end.parse().unwrap_or(i64::MAX);
        Some(HeldLock { fd, class: class.to_owned(), is_exclusive: access == "WRITE", owner: owner.to_owned(), bytes })
    };
    let of_fd = |fd| fdinfo(tid, fd).lines().filter_map(|line| parse(fd, line)).collect::<Vec<_>>();
    open_fds(tid).into_iter().flat_map(of_fd).collect()
}
