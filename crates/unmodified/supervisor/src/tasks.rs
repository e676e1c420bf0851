//! The table of a node's processes and threads, and the mapping between real and virtual pids.
//!
//! Real pids can wrap around, so every list that decides a schedule is sorted by something else.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut};

use nix::unistd::getpgid;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_tcpip::IdMap;

use crate::descriptors::open_fds;
use crate::diagnostics::shown_deadline;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::process::Process;
use crate::thread::Thread;
use crate::wait::{Channel, Wait, WaitReason, Waiters};

/// All tracees. Index it with a [`Tid`] for a thread, or with a [`Pid`] for a process.
///
/// 1. The process of each thread is in the table, and lists the thread.
/// 2. A thread leaves the table when it exits, and a process when it is reaped.
/// 3. `waiters` indexes exactly the `waits`.
#[derive(Default)]
pub struct Tasks {
    processes: IdMap<Pid, Process>,
    threads: IdMap<Tid, Thread>,
    /// Each thread has an entry, so blocking allocates nothing.
    waits: IdMap<Tid, Option<Wait>>,
    pub waiters: Waiters,
    /// The ids of all threads, and of all processes that have ever run. The id of a process lives on as
    /// that of its process group, and in signals that it has sent.
    real_ids: BTreeMap<VirtualPid, Pid>,
    virtual_ids: BTreeMap<Pid, VirtualPid>,
    /// New threads whose first stop arrived before the clone event of their creator.
    pub stopped_early: BTreeSet<Tid>,
    next_virtual_pid: VirtualPid,
}

impl Tasks {
    pub fn new(node: u64) -> Self {
        Self { next_virtual_pid: VirtualPid::of_first_child(node), ..Self::default() }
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
        // The kernel may have reused the id of a process that is long gone.
        if let Some(old) = self.virtual_ids.insert(tid.as_pid(), thread.virtual_tid) {
            self.real_ids.remove(&old);
        }
        self.real_ids.insert(thread.virtual_tid, tid.as_pid());
        log::debug!(target: SCHEDULER, "thread {} starts in process {}, with host tid {tid}", thread.virtual_tid, self[thread.pid].virtual_pid);
        self[thread.pid].threads.push(tid);
        self.threads.insert(tid, thread);
        self.waits.insert(tid, None);
    }

    pub fn remove_thread(&mut self, tid: Tid) {
        self.unblock(tid);
        self.waits.remove(tid);
        let Some(thread) = self.threads.remove(tid) else { return };
        log::debug!(target: SCHEDULER, "thread {} ends", thread.virtual_tid);
        self[thread.pid].threads.retain(|other| *other != tid);
        if tid != Tid::leader_of(thread.pid) {
            self.virtual_ids.remove(&tid.as_pid());
            self.real_ids.remove(&thread.virtual_tid);
        }
    }

    /// Removes a child that a wait has reported, unless that has only stopped or continued. Returns it.
    pub fn reap(&mut self, pid: Pid) -> Option<Process> {
        self.process(pid).filter(|process| process.is_zombie)?;
        self.processes.remove(pid)
    }

    pub fn block(&mut self, tid: Tid, wait: Wait) {
        log::debug!(target: SCHEDULER, "thread {} waits for {:?} {}", self.log_id(tid), wait.reason, shown_deadline(wait.deadline));
        self.waiters.add(tid, &wait);
        *self.waits.get_mut(tid).expect("the thread is alive") = Some(wait);
    }

    /// Ends the wait of a thread, if it is blocked, and returns it.
    pub fn unblock(&mut self, tid: Tid) -> Option<Wait> {
        self.waits.get_mut(tid)?.take().inspect(|wait| self.waiters.remove(wait))
    }

    pub fn wait(&self, tid: Tid) -> Option<&Wait> {
        self.waits.get(tid)?.as_ref()
    }

    /// Changes the wait of a thread, and the one that it is about to restart.
    pub fn change_wait(&mut self, tid: Tid, change: impl Fn(&mut Wait)) {
        if let Some(wait) = &mut self[tid].interrupted {
            change(wait);
        }
        if let Some(mut wait) = self.unblock(tid) {
            change(&mut wait);
            // The thread may have been notified, and must not miss that.
            let is_event = matches!(wait.reason, WaitReason::Event(_));
            let ticket = wait.ticket;
            self.block(tid, wait);
            if is_event {
                self.waiters.notify_thread(ticket, tid);
            }
        }
    }

    /// Returns the threads that wait on a channel, longest waiter first.
    pub fn blocked_on(&self, channel: &Channel) -> Vec<Tid> {
        // Most stops and steps ask for a channel on which nobody waits.
        if self.waiters.has_any_on(channel) { self.waiters.on(channel).collect() } else { Vec::new() }
    }

    /// Returns the virtual tid for the diagnostic log, which must not panic if the thread is gone.
    pub fn log_id(&self, tid: Tid) -> VirtualPid {
        self.thread(tid).map_or(VirtualPid::OUTSIDE, |thread| thread.virtual_tid)
    }

    pub fn thread(&self, tid: Tid) -> Option<&Thread> {
        self.threads.get(tid)
    }

    pub fn process(&self, pid: Pid) -> Option<&Process> {
        self.processes.get(pid)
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
    pub fn tids(&self) -> Vec<Tid> {
        self.threads.iter().map(|(tid, _)| tid).collect()
    }

    /// Returns all processes, zombies included, in no reproducible order.
    pub fn processes(&self) -> impl Iterator<Item = (Pid, &Process)> {
        self.processes.iter()
    }

    pub fn processes_mut(&mut self) -> impl Iterator<Item = &mut Process> {
        self.processes.values_mut()
    }

    /// Returns the threads of a process, oldest first.
    pub fn threads_of(&self, pid: Pid) -> Vec<Tid> {
        self.process(pid).map(|process| process.threads.clone()).unwrap_or_default()
    }

    /// Returns the processes that match, zombies included, oldest first.
    pub fn processes_where(&self, matches: impl Fn(&Process) -> bool) -> Vec<Pid> {
        let mut pids: Vec<_> = self.processes().filter(|(_, process)| matches(process)).map(|(pid, _)| pid).collect();
        pids.sort_unstable_by_key(|pid| self[*pid].virtual_pid);
        pids
    }

    /// Returns the processes that have not exited, oldest first.
    pub fn live_processes(&self) -> Vec<Pid> {
        self.processes_where(|process| !process.is_zombie)
    }

    /// Returns the open fds of all live processes, each with the leader of its process. The order is reproducible.
    pub fn all_fds(&self) -> impl Iterator<Item = (Tid, Fd)> + use<> {
        let leaders = self.live_processes().into_iter().map(Tid::leader_of);
        leaders.flat_map(|tid| open_fds(tid).into_iter().map(move |fd| (tid, fd)))
    }

    /// Returns the live members of a process group, oldest first.
    pub fn process_group(&self, pgid: Pid) -> Vec<Pid> {
        self.live_processes().into_iter().filter(|pid| getpgid(Some(*pid)) == Ok(pgid)).collect()
    }

    pub fn real_tid(&self, virtual_tid: VirtualPid) -> Option<Tid> {
        self.real_ids.get(&virtual_tid).map(|id| Tid::leader_of(*id)).filter(|tid| self.threads.contains(*tid))
    }

    /// Translates the id of a process or of a thread: many syscalls take either.
    pub fn real_pid(&self, virtual_pid: VirtualPid) -> Option<Pid> {
        let exists = |id: &Pid| self.processes.contains(*id) || self.threads.contains(Tid::leader_of(*id));
        self.real_ids.get(&virtual_pid).copied().filter(exists)
    }

    /// Translates the id of a process group, whose leader may be gone.
    pub fn real_group(&self, id: VirtualPid) -> Option<Pid> {
        self.real_pid(id).or_else(|| self.real_ids.get(&id).copied().filter(|id| !self.process_group(*id).is_empty()))
    }

    /// Translates a pid, or a negated process group id, and keeps its sign.
    pub fn real_pid_or_group(&self, id: VirtualPid) -> Option<Pid> {
        match id.0 {
            ..0 => self.real_group(VirtualPid(id.0.saturating_neg())).map(|group| Pid::from_raw(-group.as_raw())),
            _ => self.real_pid(id),
        }
    }

    /// Translates the id of a process or of a thread.
    pub fn virtual_pid(&self, pid: Pid) -> VirtualPid {
        self.virtual_ids.get(&pid).copied().unwrap_or(VirtualPid::OUTSIDE)
    }
}

impl Index<Tid> for Tasks {
    type Output = Thread;

    fn index(&self, tid: Tid) -> &Thread {
        self.threads.get(tid).expect("the thread is alive")
    }
}

impl IndexMut<Tid> for Tasks {
    fn index_mut(&mut self, tid: Tid) -> &mut Thread {
        self.threads.get_mut(tid).expect("the thread is alive")
    }
}

impl Index<Pid> for Tasks {
    type Output = Process;

    fn index(&self, pid: Pid) -> &Process {
        self.processes.get(pid).expect("the process has not been reaped")
    }
}

impl IndexMut<Pid> for Tasks {
    fn index_mut(&mut self, pid: Pid) -> &mut Process {
        self.processes.get_mut(pid).expect("the process has not been reaped")
    }
}
