//! Timers of the program: `alarm`, `setitimer`, and `timerfd`, which the program finds ready like any other file.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};

use nix::libc;
use nix::sys::signal;
use nix::unistd::Pid;

use crate::process::about_file;
use crate::registers::Registers;
use crate::state::{Supervisor, Target, Timer, TimerClock, TimerSignal};
use crate::streams::is_readable;
use crate::thread::Decision::{self, Answer, GiveUp, MakeAs};
use crate::thread::{AtEnd, Task};
use crate::time::{Nanoseconds, SECOND, shows_date};
use crate::tracing::{Signal, set_information};

impl Supervisor {
    /// Lets the timer with the earliest deadline expire.
    pub(super) fn expire(&mut self) {
        let Some(next) = self.next_timer() else { return };
        if let Timer { target: Target::File(number, file), interval: 1.., .. } = &self.timers[next]
            && is_readable(file)
            && !self.is_open(*number)
        {
            self.timers.remove(next);
            return;
        }
        let timer = &mut self.timers[next];
        self.events += 1;
        let signal = match &mut timer.target {
            Target::Signal(process, number, signal) => Some((*process, (*number, *signal))),
            Target::File(_, file) => {
                // An error is ignored: the count is at its end.
                let _ = file.write_all(&1_u64.to_le_bytes());
                None
            }
        };
        match timer.interval {
            0 => drop(self.timers.remove(next)),
            interval => timer.deadline = timer.deadline.saturating_add(interval),
        }
        // The kernel may have given the number of a process that has ended to another one.
        if let Some((id, timer)) = signal
            && timer.1 != Signal::NONE
            && let Some(process) = self.processes.get_mut(&id).filter(|process| !process.has_ended)
        {
            // The signal of a timer is never pending twice.
            if !process.expired.contains(&timer) {
                process.expired.push_back(timer);
            }
            self.announce_timers(id);
            match self.made_timer(timer.0).and_then(|made| made.thread) {
                Some(thread) => self.interrupt(thread),
                None => self.interrupt_process(id, timer.1),
            }
        }
    }

    /// Lets a process notice that timers have expired. No program can block or ignore this signal.
    pub(super) fn announce_timers(&self, process: i32) {
        if !self.processes[&process].expired.is_empty() {
            // An error is ignored: the process ends at this moment.
            let _ = signal::kill(Pid::from_raw(process), signal::Signal::SIGSTOP);
        }
    }

    /// Returns what a timer that `timer_create` has made sends, by its number.
    fn made_timer(&self, number: i32) -> Option<TimerSignal> {
        self.timer_signals.get(usize::try_from(number).ok()?.checked_sub(1)?).copied()
    }

    /// Returns the signal of a timer of the program for a thread that has got a `SIGSTOP`, if that was meant. Only a signal
    /// that a thread gets can be replaced by any other, with what the handler finds out about the timer.
    pub(super) fn take_expired(&mut self, thread: i32) -> io::Result<Option<Signal>> {
        const OF_KERNEL: i32 = 128;
        const OF_TIMER: i32 = -2;
        let id = self.threads[&thread].process;
        let process = self.processes.get_mut(&id).expect("it runs");
        let Some((number, signal)) = process.expired.pop_front() else { return Ok(None) };
        self.announce_timers(id);
        let made = self.made_timer(number);
        let code = if made.is_some() { OF_TIMER } else { OF_KERNEL };
        set_information(thread, signal, code, [u64::from(number.cast_unsigned()), made.map_or(0, |made| made.value)])?;
        Ok(Some(signal))
    }

    /// Returns whether a process of the program has an event file open. The supervisor's own copy keeps the file in being.
    fn is_open(&self, number: u64) -> bool {
        let files = |process: &i32| fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
        self.processes.keys().any(|process| {
            let names = files(process).filter_map(|file| file.file_name().to_str()?.parse().ok());
            names.into_iter().any(|file| event_file(*process, file) == Some(number))
        })
    }

    /// Returns the position of the timer with the earliest deadline; of several, the one that was set first.
    pub(super) fn next_timer(&self) -> Option<usize> {
        (0..self.timers.len()).min_by_key(|position| self.timers[*position].deadline)
    }

    /// Records the clock of the timerfd that `timerfd_create` has returned as `result`.
    pub(super) fn on_timer_file(&mut self, id: i32, call: &Registers, result: i64) {
        let number = u64::try_from(result).ok().and_then(|file| event_file(id, file));
        self.timer_file_clocks.extend(number.map(|number| (number, call.arguments()[0])));
    }

    /// Sets a timer, or ends it if `after` is 0. Returns for how long the old one would have gone on, and its interval.
    fn set_timer(
        &mut self,
        target: Target,
        [after, interval]: [Nanoseconds; 2],
        clock: TimerClock,
    ) -> [Nanoseconds; 2] {
        let left = self.time_left(|other| target.is_same(other));
        self.timers.retain(|timer| !target.is_same(&timer.target));
        if after != 0 {
            self.timers.push(Timer { target, deadline: self.now.saturating_add(after), interval, clock });
        }
        left
    }

    /// Returns for how long a timer still goes on, and its interval.
    fn time_left(&self, is_meant: impl Fn(&Target) -> bool) -> [Nanoseconds; 2] {
        let timer = self.timers.iter().find(|timer| is_meant(&timer.target));
        timer.map_or([0, 0], |timer| [timer.deadline.saturating_sub(self.now), timer.interval])
    }
}

pub(super) fn alarm(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let process = supervisor.threads[&id].process;
    let after = call.arguments()[0] & 0xffff_ffff;
    let [left, _] =
        supervisor.set_timer(Target::Signal(process, 0, Signal::SIGALRM), [after * SECOND, 0], TimerClock::Elapsed);
    Answer(left.div_ceil(SECOND).cast_signed())
}

/// `setitimer`. Processor time is virtual time, so all three of its timers go by that.
pub(super) fn setitimer(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [which, new, old, ..] = call.arguments();
    let Some(signal) = signal_of(which) else { return Answer(-i64::from(libc::EINVAL)) };
    let process = supervisor.threads[&id].process;
    let memory = supervisor.memory_of(id);
    let microseconds =
        |at: u64| memory.number(at).saturating_mul(SECOND).saturating_add(memory.number(at + 8).saturating_mul(1_000));
    let (interval, after) = if new == 0 { (0, 0) } else { (microseconds(new), microseconds(new + 16)) };
    let left = supervisor.set_timer(Target::Signal(process, 0, signal), [after, interval], TimerClock::Elapsed);
    if old != 0 {
        let [left, interval] = left.map(|time| [time / SECOND, time % SECOND / 1_000]);
        supervisor.memory_of(id).write_numbers(old, &[interval[0], interval[1], left[0], left[1]]);
    }
    Answer(0)
}

pub(super) fn getitimer(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [which, into, ..] = call.arguments();
    let process = supervisor.threads[&id].process;
    let Some(signal) = signal_of(which) else { return Answer(-i64::from(libc::EINVAL)) };
    let target = Target::Signal(process, 0, signal);
    let [left, interval] =
        supervisor.time_left(|other| target.is_same(other)).map(|time| [time / SECOND, time % SECOND / 1_000]);
    supervisor.memory_of(id).write_numbers(into, &[interval[0], interval[1], left[0], left[1]]);
    Answer(0)
}

/// Returns what a timer of `setitimer` sends.
fn signal_of(which: u64) -> Option<Signal> {
    [Signal::SIGALRM, Signal::SIGVTALRM, Signal::SIGPROF].get(usize::try_from(which).ok()?).copied()
}

/// `timer_create`. The C library calls a function in a thread of its own when that has got a signal.
pub(super) fn timer_create(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    const NO_NOTICE: u32 = 1;
    const TO_THREAD: u32 = 4;
    let [clock, event, into, ..] = call.arguments();
    let memory = supervisor.memory_of(id);
    let number = i32::try_from(supervisor.timer_signals.len() + 1).expect("there are few timers");
    let (signal, value, notice) = match event {
        0 => (Signal::SIGALRM, u64::from(number.cast_unsigned()), 0),
        _ => (Signal(memory.word(event + 8).cast_signed()), memory.number(event), memory.word(event + 12)),
    };
    let signal = if notice == NO_NOTICE { Signal::NONE } else { signal };
    let thread = if notice == TO_THREAD { supervisor.real_pid(memory.word(event + 16).cast_signed()) } else { None };
    supervisor.timer_signals.push(TimerSignal { signal, value, thread, clock });
    supervisor.memory_of(id).write(into, &number.to_le_bytes());
    Answer(0)
}

/// Returns what a timer that `timer_create` has made does.
fn target_of(supervisor: &Supervisor, id: i32, call: &Registers) -> Option<Target> {
    let number = call.arguments()[0] as i32;
    let made = supervisor.made_timer(number)?;
    Some(Target::Signal(supervisor.threads[&id].process, number, made.signal))
}

const NO_SUCH_TIMER: Decision = Answer(-(libc::EINVAL as i64));

pub(super) fn timer_settime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [timer, flags, new, old, ..] = call.arguments();
    let Some(target) = target_of(supervisor, id, call) else { return NO_SUCH_TIMER };
    let clock = supervisor.made_timer(timer as i32).map(|made| made.clock);
    let clock = clock.filter(|_| flags & libc::TIMER_ABSTIME as u64 != 0);
    let follows = if clock.is_some_and(shows_date) { TimerClock::Date } else { TimerClock::Elapsed };
    let left = supervisor.set_timer(target, read_times(supervisor, id, new, clock), follows);
    write_times(supervisor, id, old, left);
    Answer(0)
}

pub(super) fn timer_gettime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let Some(target) = target_of(supervisor, id, call) else { return NO_SUCH_TIMER };
    let left = supervisor.time_left(|other| target.is_same(other));
    write_times(supervisor, id, call.arguments()[1], left);
    Answer(0)
}

pub(super) fn timer_delete(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let Some(target) = target_of(supervisor, id, call) else { return NO_SUCH_TIMER };
    supervisor.set_timer(target, [0, 0], TimerClock::Elapsed);
    Answer(0)
}

/// `timerfd_create` makes an event file, which has the same flags, and is read in the same way.
pub(super) fn timerfd_create(_: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    let changed = call.instead(libc::SYS_eventfd2, [0, call.arguments()[1], 0, 0, 0, 0]);
    MakeAs(changed, AtEnd { call: *call, task: Task::NoteTimerFile })
}

pub(super) fn timerfd_settime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, flags, new, old, ..] = call.arguments();
    let Some(number) = event_file(id, file) else { return Answer(-i64::from(libc::EINVAL)) };
    let Some(copy) = supervisor.process_of(id).copy_of(file) else {
        return GiveUp("timerfd on a host that denies the pidfd_getfd syscall");
    };
    let mut copy = File::from(copy);
    let clock = supervisor.timer_file_clocks.get(&number).copied();
    let clock = clock.filter(|_| flags & libc::TFD_TIMER_ABSTIME as u64 != 0);
    let follows = match clock.is_some_and(shows_date) {
        true if flags & libc::TFD_TIMER_CANCEL_ON_SET as u64 != 0 => TimerClock::DateUntilSet,
        true => TimerClock::Date,
        false => TimerClock::Elapsed,
    };
    let times = read_times(supervisor, id, new, clock);
    if is_readable(&copy) {
        // What has expired before does not count any more.
        let _ = copy.read(&mut [0; 8]);
    }
    let left = supervisor.set_timer(Target::File(number, copy), times, follows);
    write_times(supervisor, id, old, left);
    Answer(0)
}

pub(super) fn timerfd_gettime(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, into, ..] = call.arguments();
    let number = event_file(id, file);
    let left = supervisor.time_left(|target| matches!(target, Target::File(own, _) if Some(*own) == number));
    write_times(supervisor, id, into, left);
    Answer(0)
}

/// Reads after which time a timer expires, and its interval, from an `itimerspec`. 0 ends the timer, and a time that has
/// passed comes at once. `clock` is the clock of an absolute time.
fn read_times(supervisor: &Supervisor, id: i32, from: u64, clock: Option<u64>) -> [Nanoseconds; 2] {
    let memory = supervisor.memory_of(id);
    let interval = memory.number(from).saturating_mul(SECOND).saturating_add(memory.number(from + 8));
    if memory.number(from + 16) == 0 && memory.number(from + 24) == 0 {
        return [0, interval];
    }
    [supervisor.deadline_in(id, from + 16, clock).saturating_sub(supervisor.now).max(1), interval]
}

/// Writes an interval and the time that is left, as `itimerspec`.
fn write_times(supervisor: &Supervisor, id: i32, into: u64, [left, interval]: [Nanoseconds; 2]) {
    if into != 0 {
        let times = [interval / SECOND, interval % SECOND, left / SECOND, left % SECOND];
        supervisor.memory_of(id).write_numbers(into, &times);
    }
}

/// Returns the kernel's number of an event file, by which its copies are known.
fn event_file(process: i32, file: u64) -> Option<u64> {
    about_file(process, file, "eventfd-id:")?.parse().ok()
}
