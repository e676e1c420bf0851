//! The state of a program: its processes and threads, its clock, and what its threads wait for.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::sync::Arc;

use nix::unistd::Pid;
use splitbrain_core::base::Dice;

use crate::memory::Memory;
use crate::network::Network;
use crate::process::Process;
use crate::program_end::EndRequest;
use crate::registers::Registers;
use crate::streams::Streams;
use crate::thread::{Cause, Next, State, Thread, Wait};
use crate::time::Nanoseconds;
use crate::tracing::{Signal, WaitStatus};
use crate::watch::Watch;

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    Exited(u8),
    Killed(Signal),
    /// It cannot go on in virtual time, for this reason.
    GaveUp(String),
    /// A thread computes without end. The text says where.
    Endless(String),
}

impl End {
    /// Returns the end that the kernel reports.
    pub fn of(status: WaitStatus) -> Self {
        match status {
            WaitStatus::Signaled(_, signal) => Self::Killed(signal),
            WaitStatus::Exited(_, code) => Self::Exited((code & 0xff) as u8),
            _ => Self::Exited(0),
        }
    }
}

/// A timer that is set.
#[derive(Debug)]
pub(super) struct Timer {
    pub target: Target,
    pub deadline: Nanoseconds,
    /// How long after that it expires again; 0 for never.
    pub interval: Nanoseconds,
    pub clock: TimerClock,
}

/// What happens to a timer when the program sets the date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimerClock {
    /// Nothing: the timer is relative, or its clock is monotonic.
    Elapsed,
    /// It still expires at the date that it was given.
    Date,
    /// It has asked to be cancelled, with `TFD_TIMER_CANCEL_ON_SET`.
    DateUntilSet,
}

/// What a timer that `timer_create` has made sends.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimerSignal {
    pub signal: Signal,
    /// The value that the handler gets.
    pub value: u64,
    /// The thread that is to get the signal; `None` for any one of the process.
    pub thread: Option<i32>,
    /// The id of the timer's clock.
    pub clock: u64,
}

/// What a timer does when it expires.
#[derive(Debug)]
pub(super) enum Target {
    /// It sends this signal to a process. The number is that of `timer_create`; 0 is the timer of `alarm` and `setitimer`.
    Signal(i32, i32, Signal),
    /// It counts up an event file, which the kernel knows by this number.
    File(u64, File),
}

impl Target {
    /// Returns whether a timer with this target replaces one with the other.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Signal(process, number, signal), Self::Signal(other, its, sent)) => {
                (process, number, signal) == (other, its, sent)
            }
            (Self::File(number, _), Self::File(other, _)) => number == other,
            _ => false,
        }
    }
}

/// A program with its processes, their threads, and its clock.
pub(super) struct Supervisor {
    /// The number of the node.
    pub node: u64,
    /// The first process, with which the program ends; 0 if there is none, or none any more.
    pub program: Pid,
    /// The process group in which the program has begun, how it has ended if the master does not know that yet, and who has
    /// asked for that.
    pub group_of_program: Pid,
    pub program_end: Option<End>,
    pub end_request: EndRequest,
    /// Its virtual pid.
    pub first_number: i32,
    /// The processes and threads, by their real pids.
    pub processes: BTreeMap<i32, Process>,
    pub threads: BTreeMap<i32, Thread>,
    /// New threads that have stopped before the kernel reported that they exist.
    pub stopped_early: Vec<i32>,
    /// The threads that are ready, in the order of their turns.
    pub ready: VecDeque<i32>,
    /// The program's clock, and the timers that the program has set.
    pub now: Nanoseconds,
    pub timers: Vec<Timer>,
    /// The date at which `now` was 0, in nanoseconds since 1970. The program changes it by setting the clock.
    pub date_at_start: Nanoseconds,
    /// The clock id of each timerfd, by the kernel's id of the eventfd that stands for it.
    pub timer_file_clocks: BTreeMap<u64, u64>,
    /// The signals of the timers that `timer_create` has made, of which the first has the number 1.
    pub timer_signals: Vec<TimerSignal>,
    pub end: Option<End>,
    /// How often the program has looked for something without waiting since a thread has waited for more than a time.
    pub looks: u64,
    /// How often it has meanwhile read the clock as often as it may at one time.
    pub rounds_of_looks: u32,
    /// How many waits have begun, except those of threads that read the clock again and again.
    pub other_waits: u64,
    /// How much has happened that may have made a file ready.
    pub events: u64,
    /// How many waits have begun.
    pub waits: u64,
    /// How often threads have stopped since the program was idle, and how many steps have ended meanwhile without that.
    pub stops: u32,
    pub busy_steps: u32,
    /// What the counter of the processor has shown last.
    pub counter: u64,
    /// The files with random numbers that the program has opened, by their devices and inodes.
    pub random_files: BTreeSet<(u64, u64)>,
    /// The number of the next thread or process.
    pub next_number: i32,
    pub random: Dice,
    pub streams: Streams,
    /// The node's network, if its program may use one.
    pub network: Option<Network>,
    /// How many bytes the program may write until it waits. After that the step is over.
    pub output_limit: usize,
    pub watch: Arc<Watch>,
}

impl Supervisor {
    /// Returns the process of a thread.
    pub fn process_of(&self, thread: i32) -> &Process {
        &self.processes[&self.threads[&thread].process]
    }

    pub fn memory_of(&self, thread: i32) -> &Memory {
        &self.process_of(thread).memory
    }

    /// Returns the threads of a process, the first one of the process before the others.
    pub fn threads_of(&self, process: i32) -> Vec<i32> {
        let mut threads: Vec<_> =
            self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect();
        threads.sort_unstable_by_key(|id| self.threads[id].number);
        threads
    }

    /// Returns the real pid of the thread or process with this virtual pid.
    pub fn real_pid(&self, number: i32) -> Option<i32> {
        let thread = self.threads.iter().find(|(_, thread)| thread.number == number).map(|(id, _)| *id);
        thread.or_else(|| self.processes.iter().find(|(_, process)| process.number == number).map(|(id, _)| *id))
    }

    /// Returns the virtual pid of a thread or process; 0 for one that is not part of the program, as
    /// the kernel answers for processes outside a container.
    pub fn virtual_pid(&self, id: i32) -> i32 {
        let thread = self.threads.get(&id).map(|thread| thread.number);
        thread.or_else(|| Some(self.processes.get(&id)?.number)).unwrap_or(0)
    }

    /// Returns the number of a new thread or process.
    pub fn next_number(&mut self) -> i32 {
        self.next_number += 1;
        self.next_number - 1
    }

    /// Gives a thread a turn.
    pub fn make_ready(&mut self, id: i32, next: Next) {
        self.threads.get_mut(&id).expect("it lives").state = State::Ready(next);
        self.ready.push_back(id);
    }

    pub fn forget_thread(&mut self, id: i32) {
        self.threads.remove(&id);
        self.ready.retain(|ready| *ready != id);
    }

    /// Lets a thread wait in its call, which has this result at the deadline.
    pub fn wait(&mut self, id: i32, call: Registers, cause: Cause, deadline: Option<Nanoseconds>, at_deadline: i64) {
        self.waits += 1;
        if !matches!(cause, Cause::Clock) {
            (self.looks, self.rounds_of_looks) = (0, 0);
            self.other_waits += 1;
        }
        let wait = Wait { call, cause, deadline, at_deadline, since: self.waits };
        self.threads.get_mut(&id).expect("it lives").state = State::Waits(wait);
    }

    /// Returns the threads that wait for such a cause, who has waited longest first.
    pub fn waiting(&self, is_meant: impl Fn(&Cause) -> bool) -> Vec<i32> {
        let waits = self.threads.iter().filter_map(|(id, thread)| Some((thread.wait()?, *id)));
        let mut waiting: Vec<_> =
            waits.filter(|(wait, _)| is_meant(&wait.cause)).map(|(wait, id)| (wait.since, id)).collect();
        waiting.sort_unstable();
        waiting.into_iter().map(|(_, id)| id).collect()
    }

    /// Ends the call in which a thread waits, with this result.
    pub fn end_wait(&mut self, id: i32, result: i64) {
        let next = self.threads[&id].wait().map_or(Next::Run, |wait| Next::RunWith(wait.call.answered(result)));
        self.make_ready(id, next);
    }

    /// Lets a thread make the call again in which it waits. The call keeps its first deadline.
    pub fn make_again(&mut self, id: i32, wait: Wait) {
        let call = wait.call.before_call();
        if let Cause::Files { sets, .. } | Cause::InputLook { found: sets } = &wait.cause {
            sets.iter().for_each(|(address, set)| self.memory_of(id).write(*address, set));
        }
        self.threads.get_mut(&id).expect("it waits").interrupted = Some(wait);
        self.make_ready(id, Next::RunWith(call));
    }

    pub fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let bytes = (0..length.div_ceil(4)).flat_map(|_| (self.random.below(1 << 32) as u32).to_le_bytes());
        bytes.take(length).collect()
    }

    /// Writes a path into the memory of a thread. Returns its address.
    pub fn write_path(&self, thread: i32, path: &str) -> u64 {
        let address = self.process_of(thread).scratch;
        self.memory_of(thread).write(address, format!("{path}\0").as_bytes());
        address
    }

    /// Returns the address of a time that is 0, for calls that must not wait.
    pub fn no_time(&self, thread: i32) -> u64 {
        let scratch = self.process_of(thread).scratch;
        self.memory_of(thread).write_numbers(scratch, &[0, 0]);
        scratch
    }
}
