//! The table of a node's processes and threads, and the mapping between real and virtual pids.
//!
//! Real pids can wrap around, so every list that decides a schedule is sorted by something else.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use nix::unistd::getpgid;

use crate::ids::{Pid, Tid, VirtualPid};
use crate::process::Process;
use crate::thread::{Thread, WaitReason};

/// All tracees. Index it with a [`Tid`] for a thread, or with a [`Pid`] for a process.
///
/// 1. The process of each thread is in the table.
/// 2. A thread leaves the table when it exits, and a process when it is reaped.
pub struct Tasks {
    processes: BTreeMap<Pid, Process>,
    threads: BTreeMap<Tid, Thread>,
    /// New threads whose first stop arrived before the clone event of their creator.
    stopped_early: Vec<Tid>,
    next_virtual_pid: VirtualPid,
}

impl Tasks {
    pub fn new(node: u64) -> Self {
        Self {
            processes: BTreeMap::new(),
            threads: BTreeMap::new(),
            stopped_early: Vec::new(),
            next_virtual_pid: VirtualPid::of_first_child(node),
        }
    }

    pub fn allocate_virtual_pid(&mut self) -> VirtualPid {
        let allocated = self.next_virtual_pid;
        self.next_virtual_pid.0 += 1;
        allocated
    }

    pub fn add_process(&mut self, pid: Pid, process: Process) {
        self.processes.insert(pid, process);
    }

    pub fn add_thread(&mut self, tid: Tid, thread: Thread) {
        self.threads.insert(tid, thread);
    }

    pub fn remove_thread(&mut self, tid: Tid) {
        self.threads.remove(&tid);
    }

    /// Removes a child that a wait has reported, unless that has only stopped or continued.
    pub fn reap(&mut self, pid: Pid) {
        if self.process(pid).is_some_and(|process| process.is_zombie) {
            self.processes.remove(&pid);
        }
    }

    pub fn note_early_stop(&mut self, tid: Tid) {
        self.stopped_early.push(tid);
    }

    /// Returns whether the first stop of a new thread has arrived already, and forgets it.
    pub fn take_early_stop(&mut self, tid: Tid) -> bool {
        let index = self.stopped_early.iter().position(|stopped| *stopped == tid);
        index.map(|index| self.stopped_early.remove(index)).is_some()
    }

    pub fn thread(&self, tid: Tid) -> Option<&Thread> {
        self.threads.get(&tid)
    }

    pub fn process(&self, pid: Pid) -> Option<&Process> {
        self.processes.get(&pid)
    }

    pub fn is_alive(&self, pid: Pid) -> bool {
        self.process(pid).is_some_and(|process| !process.is_zombie)
    }

    pub fn process_of(&self, tid: Tid) -> &Process {
        &self[self[tid].pid]
    }

    pub fn process_of_mut(&mut self, tid: Tid) -> &mut Process {
        let pid = self[tid].pid;
        &mut self[pid]
    }

    /// Returns all threads, in no reproducible order.
    pub fn threads(&self) -> impl Iterator<Item = (Tid, &Thread)> {
        self.threads.iter().map(|(tid, thread)| (*tid, thread))
    }

    pub fn threads_mut(&mut self) -> impl Iterator<Item = &mut Thread> {
        self.threads.values_mut()
    }

    /// Returns all processes, zombies included, in no reproducible order.
    pub fn processes(&self) -> impl Iterator<Item = (Pid, &Process)> {
        self.processes.iter().map(|(pid, process)| (*pid, process))
    }

    pub fn processes_mut(&mut self) -> impl Iterator<Item = &mut Process> {
        self.processes.values_mut()
    }

    /// Returns the threads of a process, oldest first.
    pub fn threads_of(&self, pid: Pid) -> Vec<Tid> {
        let mut tids: Vec<_> = self.threads().filter(|(_, thread)| thread.pid == pid).map(|(tid, _)| tid).collect();
        tids.sort_unstable_by_key(|tid| self[*tid].virtual_tid);
        tids
    }

    /// Returns the processes that have not exited, oldest first.
    pub fn live_processes(&self) -> Vec<Pid> {
        let mut pids: Vec<_> = self.processes().filter(|(_, process)| !process.is_zombie).map(|(pid, _)| pid).collect();
        pids.sort_unstable_by_key(|pid| self[*pid].virtual_pid);
        pids
    }

    /// Returns the live members of a process group, oldest first.
    pub fn process_group(&self, pgid: Pid) -> Vec<Pid> {
        self.live_processes().into_iter().filter(|pid| getpgid(Some(*pid)) == Ok(pgid)).collect()
    }

    /// Returns the threads that are blocked for a matching cause, longest waiter first.
    pub fn blocked_on(&self, matches: impl Fn(&WaitReason) -> bool) -> Vec<Tid> {
        let waits = self.threads.iter().filter_map(|(tid, thread)| Some((thread.wait()?, *tid)));
        let mut blocked: Vec<_> =
            waits.filter(|(wait, _)| matches(&wait.reason)).map(|(wait, tid)| (wait.ticket, tid)).collect();
        blocked.sort_unstable();
        blocked.into_iter().map(|(_, tid)| tid).collect()
    }

    pub fn real_tid(&self, virtual_tid: VirtualPid) -> Option<Tid> {
        self.threads().find(|(_, thread)| thread.virtual_tid == virtual_tid).map(|(tid, _)| tid)
    }

    /// Translates the id of a process or of a thread: many syscalls take either.
    pub fn real_pid(&self, virtual_pid: VirtualPid) -> Option<Pid> {
        let process = || self.processes().find(|(_, process)| process.virtual_pid == virtual_pid).map(|(pid, _)| pid);
        self.real_tid(virtual_pid).map(Tid::as_pid).or_else(process)
    }

    /// Translates a pid, or a negated process group id, and keeps its sign.
    pub fn real_pid_or_group(&self, id: VirtualPid) -> Option<Pid> {
        let pid = self.real_pid(VirtualPid(id.0.saturating_abs()))?;
        Some(Pid::from_raw(pid.as_raw() * id.0.signum()))
    }

    /// Translates the id of a process or of a thread.
    pub fn virtual_pid(&self, pid: Pid) -> VirtualPid {
        let thread = self.thread(Tid::leader_of(pid)).map(|thread| thread.virtual_tid);
        thread.or_else(|| Some(self.process(pid)?.virtual_pid)).unwrap_or(VirtualPid::OUTSIDE)
    }
}

impl Index<Tid> for Tasks {
    type Output = Thread;

    fn index(&self, tid: Tid) -> &Thread {
        self.threads.get(&tid).expect("the thread is alive")
    }
}

impl IndexMut<Tid> for Tasks {
    fn index_mut(&mut self, tid: Tid) -> &mut Thread {
        self.threads.get_mut(&tid).expect("the thread is alive")
    }
}

impl Index<Pid> for Tasks {
    type Output = Process;

    fn index(&self, pid: Pid) -> &Process {
        self.processes.get(&pid).expect("the process has not been reaped")
    }
}

impl IndexMut<Pid> for Tasks {
    fn index_mut(&mut self, pid: Pid) -> &mut Process {
        self.processes.get_mut(&pid).expect("the process has not been reaped")
    }
}
