//! Decides which thread of the program runs next, and when time moves.
//!
//! One thread runs until it waits. Then comes the next one that is ready, in the order in which they became ready; then
//! one whose file is ready, who has waited longest first; then the one with the next deadline, if that is near. Else
//! the step is over.

use std::io;

use nix::libc;

use crate::state::Supervisor;
use crate::streams::is_readable;
use crate::thread::{AtEnd, Cause, Next, State, Task, Thread, Wait};
use crate::time::Nanoseconds;
use crate::waiting::reads;
use crate::writing::is_writable;

/// How far the program's clock may run ahead within a step: runtimes sleep for some microseconds to wait for each other.
const AHEAD: Nanoseconds = 100_000;

/// How often threads may stop until the step is over, though some are ready. Time stands still within a step, so a program
/// that works until a certain time would never get there. With each such step time passes faster.
const STOPS_IN_A_STEP: u32 = 10_000;
const MILLISECOND: Nanoseconds = 1_000_000;
/// With this much output a pipe may have been full.
const FULL_PIPE: usize = 1 << 16;

impl Supervisor {
    /// Gives the program a line on its standard input.
    pub fn give(&mut self, line: &str) {
        self.streams.feed(line.as_bytes());
        // A program that looks again and again whether there is a line finds it at once.
        for id in self.waiting(|cause| matches!(cause, Cause::Clock)) {
            self.end_wait(id, self.threads[&id].wait().expect("it waits").at_deadline);
        }
    }

    /// Lets the program work from this time on until all its threads wait. Returns until when; `None` for as long as
    /// there is no input.
    pub fn run_until_idle(&mut self, now: Nanoseconds) -> io::Result<Option<Nanoseconds>> {
        self.set_time(now);
        self.events += 1;
        let begun = now;
        // A program that never waits must not keep others from their deadlines.
        while self.busy_steps > 0
            && let Some((_, thread)) = self.next_event().filter(|(deadline, _)| *deadline <= begun)
        {
            self.carry_out(thread);
        }
        while self.end.is_none() && self.streams.written.len() < self.output_limit {
            self.streams.feed_rest();
            if self.stops > STOPS_IN_A_STEP {
                self.stops = 0;
                self.busy_steps += 1;
                return Ok(Some(self.now + (MILLISECOND << self.busy_steps.min(10))));
            }
            if let Some(id) = self.ready.pop_front() {
                self.events += 1;
                self.run(id)?;
            } else if let Some(id) = self.next_with_file() {
                self.look_again(id)?;
            } else if self.exchange_packets() {
                self.events += 1;
            } else if self.streams.take_output()? >= FULL_PIPE {
                // Somebody may have waited for room.
                self.events += 1;
            } else {
                let next = self.next_event();
                match next {
                    Some((deadline, thread)) if deadline <= self.now.max(begun + AHEAD) => {
                        self.set_time(deadline);
                        self.carry_out(thread);
                    }
                    _ => {
                        (self.stops, self.busy_steps) = (0, 0);
                        let network = self.network.as_mut().and_then(|network| network.next_deadline(self.now));
                        return Ok(next.map(|(deadline, _)| deadline).into_iter().chain(network).min());
                    }
                }
            }
        }
        Ok(None)
    }

    /// Moves what the network can move. Returns whether a thread may find something new.
    pub(super) fn exchange_packets(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        let (has_moved, events) = network.exchange(self.now);
        events.into_iter().for_each(|event| self.on_connection_event(event));
        has_moved
    }

    /// Returns the next deadline, with its thread, or none if that is the deadline of a timer.
    fn next_event(&self) -> Option<(Nanoseconds, Option<i32>)> {
        let timer = self.next_timer().map(|position| (self.timers[position].deadline, None));
        self.next_deadline().map(|(deadline, id)| (deadline, Some(id))).into_iter().chain(timer).min()
    }

    /// Ends the wait of a thread at its deadline, or lets the next timer expire.
    fn carry_out(&mut self, thread: Option<i32>) {
        match thread {
            Some(id) => {
                let wait = self.threads[&id].wait().expect("it waits");
                self.write_rest_of_select(id, &wait.call, wait.deadline);
                self.end_wait(id, wait.at_deadline);
            }
            None => self.expire(),
        }
    }

    /// Lets the clock go on to a time, in whole microseconds: the nanoseconds below tell the reads of a program apart.
    fn set_time(&mut self, now: Nanoseconds) {
        self.now = self.now.max(now.div_ceil(1_000) * 1_000);
    }

    /// Returns the thread that goes on because a file may be ready. Of several, it is the one that has waited longest.
    fn next_with_file(&mut self) -> Option<i32> {
        let files = self.waiting(|cause| match cause {
            Cause::Input | Cause::InputLook { .. } | Cause::Room { .. } => true,
            Cause::Readable { seen, .. } | Cause::Files { seen, .. } => *seen != self.events,
            Cause::Futex { .. } | Cause::Time | Cause::Clock | Cause::Connection { .. } => false,
            Cause::Continuation | Cause::SharedMemory { .. } => false,
        });
        let events = self.events;
        files.into_iter().find(|id| {
            let Some(Thread { state: State::Waits(wait), .. }) = self.threads.get_mut(id) else { return false };
            match &mut wait.cause {
                Cause::Input | Cause::InputLook { .. } => self.streams.has_input(),
                Cause::Readable { copy, seen } => {
                    *seen = events;
                    is_readable(copy)
                }
                Cause::Room { file, .. } => is_writable(file),
                _ => true,
            }
        })
    }

    /// Lets a thread make the call again in which it waits for a file.
    fn look_again(&mut self, id: i32) -> io::Result<()> {
        let Some(wait) = self.threads[&id].wait().cloned() else { return Ok(()) };
        let before = (self.events, self.looks, self.other_waits);
        let call = wait.call;
        match &wait.cause {
            Cause::InputLook { found } => {
                self.find_input(id, &wait, found);
                return Ok(());
            }
            Cause::Readable { .. }
                if [libc::SYS_accept, libc::SYS_accept4].contains(&wait.call.call())
                    || reads(&wait.call) && self.reads_datagram(id, &wait.call) =>
            {
                self.make_again(id, wait);
                return Ok(());
            }
            // The kernel has not carried out these calls yet.
            Cause::Input | Cause::Readable { .. } | Cause::Room { .. } => {
                self.events += 1;
                let next = match wait.cause {
                    Cause::Room { written, .. } => {
                        Next::EndCall(AtEnd { call: wait.call, task: Task::WriteRest(written) })
                    }
                    _ => Next::Run,
                };
                self.threads.get_mut(&id).expect("it waits").state = State::Ready(next);
                self.run(id)?;
                return Ok(());
            }
            _ => {}
        }
        self.make_again(id, wait);
        self.ready.pop_back();
        self.events += 1;
        let stops = self.run(id)?;
        // A look in vain, which stops at the beginning and at the end of the call, is nothing for which others would have to
        // look.
        if let Some(Thread { state: State::Waits(wait), .. }) = self.threads.get_mut(&id)
            && wait.call.is_same_call(&call)
            && let Cause::Files { seen, .. } = &mut wait.cause
            && stops <= 2
        {
            *seen = before.0;
            (self.events, self.looks, self.other_waits) = before;
        }
        Ok(())
    }

    /// Returns the next deadline of a thread.
    fn next_deadline(&self) -> Option<(Nanoseconds, i32)> {
        let waits = || self.threads.iter().filter_map(|(id, thread)| Some((thread.wait()?, thread.process, *id)));
        // The second thread of a Go program sleeps again and again, to look after threads that the kernel blocks. While all
        // others wait for events there are none.
        let is_idle_go = |process: i32| {
            let others = self.threads_of(process).into_iter().enumerate().filter(|(place, _)| *place != 1);
            let is_idle = |wait: &Wait| match wait.cause {
                Cause::Futex { .. } | Cause::Readable { .. } => true,
                Cause::Files { .. } => [libc::SYS_epoll_wait, libc::SYS_epoll_pwait].contains(&wait.call.call()),
                _ => false,
            };
            self.processes[&process].is_go
                && others.into_iter().all(|(_, id)| self.threads[&id].wait().is_some_and(is_idle))
        };
        let counts = |wait: &Wait, process, id| {
            !matches!(wait.cause, Cause::Time) || !is_idle_go(process) || self.threads_of(process).get(1) != Some(&id)
        };
        let deadlines =
            waits().filter_map(|(wait, process, id)| Some((wait.deadline?, wait.since, (wait, process, id))));
        let deadlines = deadlines.filter(|(.., (wait, process, id))| counts(wait, *process, *id));
        deadlines.map(|(deadline, since, (.., id))| (deadline, since, id)).min().map(|(deadline, _, id)| (deadline, id))
    }
}
