//! Says what a thread waits for, and finds threads that wait for each other.
//!
//! Only the mutexes of glibc and `pthread_join` name another thread. The locks of Rust and Go record no owner.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use nix::libc;
use splitbrain_container::Suspicion;
use splitbrain_core::addresses::node_at;
use splitbrain_tcpip::SocketId;

use crate::action::Resume;
use crate::arguments::FutexArgs;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Tid, VirtualPid};
use crate::network::SocketDescription;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::name_of;
use crate::wait::{EventWait, Wait, WaitReason};

const MAX_LISTED_FDS: usize = 4;
/// The lock word of an ordinary mutex for which threads wait.
const CONTENDED: u32 = 2;
/// The type and the flags of a mutex lie below this.
const MUTEX_KINDS: u32 = 1 << 10;

/// The thread that has to act before another one can continue.
#[derive(Clone, Copy)]
enum Blocker {
    MutexOwner(VirtualPid),
    Joined(VirtualPid),
}

impl Supervisor {
    /// Returns the registers of a stopped thread as its program sees them. The kernel may have those of a rewritten
    /// syscall, or lack the result with which the thread will be resumed.
    pub fn registers_of(&self, tid: Tid) -> Option<Registers> {
        match (self.resumes.get(&tid), self.tasks.wait(tid)) {
            (Some(Resume::WithRegisters(it) | Resume::ToSyscallExit(it, _) | Resume::ToUncountedExit(it, _)), _) => {
                Some(*it)
            }
            (_, Some(wait)) if !matches!(wait.reason, WaitReason::Spinning { .. } | WaitReason::Stall) => {
                Some(wait.syscall)
            }
            // A thread that has been killed has no registers, and is shown without frames.
            _ => Registers::of(tid).ok(),
        }
    }

    /// Says in one line what a thread does. Its deadline is left out, because only the master knows the run's time.
    pub fn describe_thread(&self, tid: Tid) -> String {
        let Some(wait) = self.tasks.wait(tid) else {
            return if self.resumes.contains_key(&tid) { "is ready to run" } else { "is running" }.to_owned();
        };
        let syscall = name_of(wait.syscall.number());
        match &wait.reason {
            WaitReason::Futex { .. } => format!("waits in {syscall}{}", self.describe_blocker(tid)),
            WaitReason::Event(event) => format!("waits in {syscall}{}", self.describe_files(event)),
            WaitReason::Sleep => format!("sleeps in {syscall}"),
            WaitReason::Throttled { .. } => "busy-waits".to_owned(),
            WaitReason::Spinning { .. } => "spins in a loop".to_owned(),
            WaitReason::Disk { .. } => format!("waits in {syscall} for the slow disk"),
            WaitReason::Cost { .. } => "spends the `cost` of a syscall".to_owned(),
            WaitReason::Stall => "is held by a stall".to_owned(),
            WaitReason::Linger(_) => format!("waits in {syscall} for the peer to acknowledge its data"),
            WaitReason::GroupStop => "is stopped by a signal".to_owned(),
            WaitReason::Vfork { child } => format!("waits in {syscall} for process {}", self.tasks.virtual_pid(*child)),
        }
    }

    /// Returns the threads that may explain a hang.
    pub(super) fn suspicions(&self, running: Option<Tid>) -> BTreeMap<Tid, Suspicion> {
        let mut found = Vec::from_iter(running.map(|tid| (tid, Suspicion::Running)));
        for (_, process) in self.tasks.processes() {
            if process.threads.iter().all(|tid| self.waits_for_wakeup(*tid)) {
                found.extend(process.threads.iter().map(|tid| (*tid, Suspicion::Stuck)));
            }
        }
        for tid in self.tasks.tids() {
            if self.is_deadlocked(tid) {
                found.push((tid, Suspicion::Deadlocked));
            } else if let Some(Blocker::MutexOwner(owner)) = self.blocker_of(tid) {
                found.push((tid, Suspicion::Locked));
                found.extend(self.tasks.real_tid(owner).map(|owner| (owner, Suspicion::Locked)));
            } else if self.tasks.wait(tid).is_some_and(|wait| matches!(wait.reason, WaitReason::Spinning { .. })) {
                found.push((tid, Suspicion::Stuck));
            }
        }
        // The map keeps the last entry of each thread.
        found.sort();
        found.into_iter().collect()
    }

    /// Returns whether only another thread can end the wait of this one.
    pub(super) fn waits_for_wakeup(&self, tid: Tid) -> bool {
        self.tasks.wait(tid).is_some_and(|it| it.deadline.is_none() && matches!(it.reason, WaitReason::Futex { .. }))
    }

    /// Returns whether a thread waits without a deadline on a connection that its node has opened.
    pub(super) fn awaits_reply(&self, tid: Tid) -> bool {
        let Some(Wait { reason: WaitReason::Event(event), deadline: None, .. }) = self.tasks.wait(tid) else {
            return false;
        };
        event.files.iter().any(|file| {
            let (FileKind::IpSocket(socket), Some(network)) = (&file.kind, &self.network) else { return false };
            // Ephemeral ports are higher than those of almost all services.
            network.describe_socket(*socket).is_some_and(|it| it.peer.is_some_and(|peer| peer.port() < it.local.port()))
        })
    }

    /// Returns whether a thread is part of a cycle of waits without deadlines.
    fn is_deadlocked(&self, tid: Tid) -> bool {
        let (mut current, mut seen) = (tid, BTreeSet::new());
        while self.waits_for_wakeup(current)
            && seen.insert(current)
            && let Some(Blocker::MutexOwner(next) | Blocker::Joined(next)) = self.blocker_of(current)
            && let Some(next) = self.tasks.real_tid(next)
        {
            if next == tid {
                return true;
            }
            current = next;
        }
        false
    }

    pub(super) fn has_known_blocker(&self, tid: Tid) -> bool {
        self.blocker_of(tid).is_some()
    }

    fn blocker_of(&self, tid: Tid) -> Option<Blocker> {
        let wait = self.tasks.wait(tid).filter(|wait| matches!(wait.reason, WaitReason::Futex { .. }))?;
        let (address, process) = (wait.syscall.decode::<FutexArgs>().uaddr, self.tasks.process_of(tid));
        if let Some(joined) = process.threads.iter().find(|other| self.tasks[**other].clear_child_tid == address) {
            return Some(Blocker::Joined(self.tasks.log_id(*joined)));
        }
        // The start of a `pthread_mutex_t`. The lock word of a robust or priority-inheriting one repeats the owner.
        let [lock, _count, owner, users, kind] = process.memory.peek::<[u32; 5]>(address)?;
        let is_mutex = (lock == CONTENDED || lock & libc::FUTEX_TID_MASK == owner) && kind < MUTEX_KINDS;
        let owner = VirtualPid(owner.cast_signed());
        // Other data can look like a mutex, so an owner that no longer exists needs more evidence.
        let is_owner = self.tasks.real_tid(owner).is_some() || users == 1 && owner > VirtualPid::SUPERVISOR;
        (is_mutex && users > 0 && is_owner).then_some(Blocker::MutexOwner(owner))
    }

    fn describe_blocker(&self, tid: Tid) -> String {
        match self.blocker_of(tid) {
            None => String::new(),
            Some(Blocker::Joined(other)) => format!(" for thread {other} to exit"),
            Some(Blocker::MutexOwner(owner)) => match self.tasks.real_tid(owner) {
                Some(real) if real == tid => " for a mutex that it holds itself".to_owned(),
                Some(_) => format!(" for a mutex that thread {owner} holds"),
                None => format!(" for a mutex that thread {owner} held when it exited"),
            },
        }
    }

    fn describe_files(&self, EventWait { files, .. }: &EventWait) -> String {
        let listed = files.iter().take(MAX_LISTED_FDS).map(|it| format!("fd {} ({})", it.fd, self.describe_file(it)));
        let listed = listed.collect::<Vec<_>>().join(", ");
        match files.len() {
            0 => String::new(),
            1..=MAX_LISTED_FDS => format!(" for {listed}"),
            count => format!(" for {listed} and {} more", count - MAX_LISTED_FDS),
        }
    }

    fn describe_file(&self, file: &Descriptor) -> String {
        let kind = match file.kind {
            FileKind::IpSocket(socket) => return self.describe_ends(socket).unwrap_or_else(|| "socket".to_owned()),
            FileKind::Socket { .. } => "socket",
            FileKind::Pipe => "pipe",
            FileKind::Epoll => "epoll",
            FileKind::Signalfd => "signalfd",
            FileKind::Notifier => "events",
            FileKind::Device | FileKind::MemoryDevice => "device",
            FileKind::Regular | FileKind::Directory | FileKind::Substitute(_) | FileKind::Unknown => "file",
        };
        kind.to_owned()
    }

    fn describe_ends(&self, socket: SocketId) -> Option<String> {
        let network = self.network.as_ref()?;
        // Another thread may have closed the socket during the wait.
        let SocketDescription { protocol, local, peer, .. } = network.describe_socket(socket)?;
        let Some(peer) = peer else { return Some(format!("{protocol} port {}", local.port())) };
        let node = match peer.ip().to_canonical() {
            IpAddr::V4(address) if !network.config().is_on_localhost() => node_at(address),
            IpAddr::V4(_) | IpAddr::V6(_) => None,
        };
        Some(match node {
            Some(node) => format!("{protocol} to {}:{}", network.config().services.name_of(node), peer.port()),
            None => format!("{protocol} to {peer}"),
        })
    }
}
