//! The program's clock: the calls that ask for the time, and those that let it pass.

use nix::libc;

use crate::process::SHOWN_TIME;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, Wait};
use crate::thread::{AtEnd, Cause, Task};
use crate::time::{EPOCH, Nanoseconds, SECOND, UPTIME, shows_date};
use crate::vdso::ShownTime;

/// How often a program may ask for the time, before that counts as waiting for a later one.
const LOOKS_AT_CLOCK: u64 = 1_000;

/// Each node shows other nanoseconds at one time: this many, for as many nodes.
const LOOKS_OF_A_NODE: u64 = 40;
const NODES: u64 = 25;

impl Supervisor {
    /// Returns what a clock showed at the beginning of the run.
    fn offset_of(&self, clock: u64) -> Nanoseconds {
        if shows_date(clock) { self.date_at_start } else { UPTIME * SECOND }
    }

    /// Lets the process of a thread read the present time without a call.
    pub(super) fn show_time(&mut self, thread: i32) {
        let (now, other_waits) = (self.now, self.other_waits);
        let is_date_set = self.date_at_start != EPOCH * SECOND;
        let first = self.node % NODES * LOOKS_OF_A_NODE;
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("it runs");
        if process.shown.now != now {
            process.shown = ShownTime { now, looks: 0, allowed: LOOKS_AT_CLOCK, first, other_waits, is_date_set };
            process.shown.store(&process.memory, process.scratch + SHOWN_TIME);
        }
    }

    /// Answers a thread that asks for the time by a call. Returns the nanoseconds to add to the time, and whether it goes on.
    ///
    /// Successive reads differ by a nanosecond, and nodes begin at different ones, because programs make ids of the time. A
    /// program that reads the clock again and again waits for a time: then time passes.
    fn look_at_clock(&mut self, thread: i32) -> (Nanoseconds, Decision) {
        let other_waits = self.other_waits;
        let process = self.processes.get_mut(&self.threads[&thread].process).expect("it runs");
        let (shown, address) = (&mut process.shown, process.scratch + SHOWN_TIME);
        shown.read_looks(&process.memory, address);
        shown.looks += 1;
        let nanoseconds = (shown.first + shown.looks).min(999);
        let is_used_up = shown.looks > shown.allowed;
        let has_waited = shown.other_waits != other_waits;
        if is_used_up && has_waited {
            (shown.allowed, shown.other_waits) = (shown.looks + LOOKS_AT_CLOCK, other_waits);
        }
        shown.store(&process.memory, address);
        if !is_used_up || has_waited {
            return (nanoseconds, Answer(0));
        }
        // So many reads take a machine 30 us or more. A program that does nothing else waits for a later time, which comes
        // sooner and sooner.
        let pause = 32_000 << (self.rounds_of_looks / 8).min(6);
        self.rounds_of_looks += 1;
        (nanoseconds, Wait(Cause::Clock, Some(self.now + pause)))
    }

    /// Counts a look at something that does not change while time stands still.
    pub(super) fn note_look(&mut self) -> Decision {
        self.looks += 1;
        // The pauses grow from a microsecond to two milliseconds, and with them the error of a loop that measures a time.
        let spins = self.looks.saturating_sub(LOOKS_AT_CLOCK);
        if spins == 0 { Answer(0) } else { Wait(Cause::Clock, Some(self.now + (1_000 << (spins / 8).min(11)))) }
    }

    /// Returns when a time in the memory of a thread comes, rounded up to whole microseconds, which the master counts.
    /// `clock` is the clock of an absolute time.
    pub(super) fn deadline_in(&self, thread: i32, address: u64, clock: Option<u64>) -> Nanoseconds {
        let memory = self.memory_of(thread);
        let (seconds, rest) = (memory.number(address), memory.number(address + 8));
        let time = u128::from(seconds) * u128::from(SECOND) + u128::from(rest);
        let at = match clock {
            None => time + u128::from(self.now),
            Some(clock) => time.saturating_sub(self.offset_of(clock).into()),
        };
        let at = Nanoseconds::try_from(at).unwrap_or(Nanoseconds::MAX);
        at.div_ceil(1_000).saturating_mul(1_000)
    }

    pub(super) fn after_milliseconds(&self, milliseconds: u64) -> Option<Nanoseconds> {
        // A negative time is none.
        let milliseconds = u32::try_from(milliseconds & 0xffff_ffff).ok().filter(|time| *time <= i32::MAX as u32)?;
        Some(self.now + u64::from(milliseconds) * 1_000_000)
    }
}

pub(super) fn clock_gettime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [clock, into, ..] = call.arguments();
    // Processor time is virtual time as well.
    let is_of_processor = [2, 3].contains(&clock) || clock as i32 <= -1;
    let time = supervisor.now.saturating_add(if is_of_processor { 0 } else { supervisor.offset_of(clock) });
    let (nanoseconds, decision) = supervisor.look_at_clock(id);
    supervisor.memory_of(id).write_numbers(into, &[time / SECOND, time % SECOND + nanoseconds]);
    decision
}

pub(super) fn gettimeofday(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [into, ..] = call.arguments();
    let (seconds, rest) = (supervisor.date() / SECOND, supervisor.date() % SECOND);
    if into != 0 {
        supervisor.memory_of(id).write_numbers(into, &[seconds, rest / 1_000]);
    }
    supervisor.look_at_clock(id).1
}

pub(super) fn time(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [into, ..] = call.arguments();
    let seconds = supervisor.date() / SECOND;
    if into != 0 {
        supervisor.memory_of(id).write_numbers(into, &[seconds]);
    }
    match supervisor.note_look() {
        Wait(_, Some(deadline)) => Decision::WaitFor(deadline, seconds.cast_signed()),
        _ => Answer(seconds.cast_signed()),
    }
}

pub(super) fn times(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [into, ..] = call.arguments();
    if into != 0 {
        supervisor.memory_of(id).write_numbers(into, &[0; 4]);
    }
    Answer((supervisor.now / 10_000_000).cast_signed())
}

/// Processor time is virtual time. Everything else that the kernel counts differs in each run.
pub(super) fn getrusage(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let mut usage = [0; 18];
    (usage[0], usage[1]) = (supervisor.now / SECOND, supervisor.now % SECOND / 1_000);
    supervisor.memory_of(id).write_numbers(call.arguments()[1], &usage);
    Answer(0)
}

/// The state of the machine, with equal figures in each run where the kernel's own would differ.
pub(super) fn sysinfo(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    const FREE_BYTES: u64 = 1 << 30;
    const FREE_MEMORY: u64 = 40;
    const FREE_SWAP: u64 = 72;
    let bytes = |numbers: &[u64]| numbers.iter().flat_map(|number| number.to_le_bytes()).collect::<Vec<_>>();
    let [into, ..] = call.arguments();
    let changed = vec![
        // The time since the start of the machine, and its load.
        (into, bytes(&[supervisor.now / SECOND + UPTIME, 0, 0, 0])),
        (into + FREE_MEMORY, bytes(&[FREE_BYTES, 0, 0])),
        // After that comes the count of processes.
        (into + FREE_SWAP, bytes(&[0, 1])),
    ];
    Decision::MakeAs(*call, AtEnd { call: *call, task: Task::Write(changed) })
}

/// Returns whether there is a time at an address that a thread can sleep.
fn is_time(supervisor: &Supervisor, id: i32, address: u64) -> bool {
    let memory = supervisor.memory_of(id);
    i64::try_from(memory.number(address)).is_ok() && memory.number(address + 8) < SECOND
}

const NO_TIME: Decision = Answer(-(libc::EINVAL as i64));

pub(super) fn nanosleep(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    if !is_time(supervisor, id, call.arguments()[0]) {
        return NO_TIME;
    }
    Wait(Cause::Time, Some(supervisor.deadline_in(id, call.arguments()[0], None)))
}

pub(super) fn clock_nanosleep(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    const ABSOLUTE: u64 = 1;
    let [clock, flags, time, ..] = call.arguments();
    if !is_time(supervisor, id, time) {
        return NO_TIME;
    }
    Wait(Cause::Time, Some(supervisor.deadline_in(id, time, (flags & ABSOLUTE != 0).then_some(clock))))
}

/// Gives the other threads their turns.
pub(super) fn sched_yield(supervisor: &mut Supervisor, _: i32, _: &Registers) -> Decision {
    // One yield counts as that many reads of the clock.
    const LOOKS: u64 = 50;
    supervisor.looks += LOOKS - 1;
    match supervisor.note_look() {
        Answer(_) => Wait(Cause::Time, Some(supervisor.now)),
        wait => wait,
    }
}
