//! Measures how long servers take to start and to fail over, so that scenarios can allow for a slow system.

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::RunError;
use splitbrain_system::PollPauses;

use crate::commands::checkup::{KEY, Trial, VALUE};
use crate::commands::leaders::detect_leader;
use crate::execution::wait;

/// How long servers may take to elect a leader.
const ELECTION_LIMIT: Span = Span::seconds(60);
/// The pauses between questions for the leader are a fraction of the time so far, which bounds the error of the result.
const ELECTION_POLL_DIVISOR: u64 = 8;
const START_POLL_DIVISOR: u64 = 4;
const MIN_ELECTION_POLL: Span = Span::milliseconds(200);
/// Scenarios get this multiple of the measured time, because the next election may need a second round.
const MARGIN: u64 = 2;

impl Trial<'_> {
    /// Notes that the servers were not ready after the time that the script has given them, but only `delay` later.
    pub(super) fn note_late_start(&mut self, delay: Span) {
        if delay > Span(0) {
            self.note_recovery(self.allowed_failover.unwrap_or_default() + delay);
        }
    }

    fn note_recovery(&mut self, time: Span) {
        self.slowest_recovery = self.slowest_recovery.max(in_tenths(time));
    }

    /// Measures how long the servers take to replace their dead leader. Returns a remark on that.
    pub(super) fn measure_election(&mut self) -> Result<String, RunError> {
        let Some(time) = self.await_leader()? else {
            let message = format!("no other server led within {ELECTION_LIMIT} after the death of the leader");
            self.experiment.report(Finding::new(Code::NoFailover, message))?;
            return Ok(String::new());
        };
        // A new leader may need more time before it takes writes, and its clients before they find it.
        let begin = self.experiment.cluster().now();
        let others = self.servers.iter().find(|server| self.experiment.cluster().is_running(**server));
        if let Some(&other) = others {
            self.experiment.system_mut().join(self.client, other)?;
        }
        if self.await_write(&Operation::Put { key: KEY.into(), value: VALUE.into() })?.is_none() {
            let message = format!("another server led, but no write succeeded within {ELECTION_LIMIT}");
            self.experiment.report(Finding::new(Code::NoFailover, message))?;
            return Ok(String::new());
        }
        let time = in_tenths(time + (self.experiment.cluster().now() - begin));
        self.note_recovery(time);
        Ok(format!("; another server led and took a write within {time}"))
    }

    /// Pauses each server in turn, since any may be the leader, and measures the time until a write succeeds. Returns a
    /// remark on that.
    pub(super) fn measure_with_pauses(&mut self) -> Result<String, RunError> {
        let put = Operation::Put { key: KEY.into(), value: VALUE.into() };
        let mut longest = None;
        for (index, server) in self.servers.clone().into_iter().enumerate() {
            if !self.experiment.cluster().is_running(server) {
                break;
            }
            let other = self.servers[(index + 1) % self.servers.len()];
            self.experiment.system_mut().join(self.client, other)?;
            let line = self.experiment.current_line();
            self.experiment.cluster_mut().pause(server, line)?;
            let time = self.await_write(&put)?;
            longest = longest.max(time);
            if self.experiment.cluster().is_paused(server) {
                self.experiment.cluster_mut().resume(server)?;
            }
            let Some(time) = time else {
                self.report_indispensable(server)?;
                return Ok(String::new());
            };
            self.note_recovery(time);
            // The next pause must not meet a cluster that still recovers from this one.
            wait(self.experiment, self.allowed_failover.unwrap_or_default())?;
        }
        let remark = |time| format!("; with a server paused, a write succeeded within {}", in_tenths(time));
        Ok(longest.map(remark).unwrap_or_default())
    }

    fn report_indispensable(&mut self, server: NodeName) -> Result<(), RunError> {
        let other_cause = if self.has_client_program() {
            ", unless the client's program uses only one server: then omit `client=`, and run that program beside each \
             server, as the tutorial shows for consoles"
        } else {
            ""
        };
        let message = format!(
            "no write succeeded within {ELECTION_LIMIT} while {server} was paused; scenarios will report that as a bug of \
             the servers{other_cause}"
        );
        self.experiment.report(Finding::new(Code::NoFailover, message))
    }

    /// Repeats the first write of a cluster that may still be starting. Returns the result that says the most.
    ///
    /// A client would read first, and leave a slow server early. These attempts show what the write itself does. They
    /// are few, because each may start a program that fails at once.
    pub(super) fn await_first_write(&mut self, put: &Operation, begin: Time) -> Result<Completion, RunError> {
        loop {
            let mut errors = Vec::new();
            for server in self.servers.clone() {
                match self.perform_at(server, put)? {
                    Completion::Error(error) => errors.push(error),
                    success @ Completion::Ok(_) => {
                        self.note_late_start(self.experiment.cluster().now() - begin);
                        return Ok(success);
                    }
                }
            }
            let waited = self.experiment.cluster().now() - begin;
            if waited >= ELECTION_LIMIT || !self.experiment.judge().failures().is_empty() {
                errors.sort_by_key(|error| error.code == ErrorCode::TEMPORARILY_UNAVAILABLE);
                return Ok(Completion::Error(errors.remove(0)));
            }
            wait(self.experiment, Span(waited.0 / START_POLL_DIVISOR).max(MIN_ELECTION_POLL))?;
        }
    }

    /// Repeats a write. Returns how long it has taken until one succeeds, if one does.
    fn await_write(&mut self, put: &Operation) -> Result<Option<Span>, RunError> {
        let begin = self.experiment.cluster().now();
        let deadline = begin + ELECTION_LIMIT;
        let mut pauses = PollPauses::default();
        loop {
            self.experiment.system_mut().sessions_mut().note_fault();
            let completion = self.perform(put)?;
            let now = self.experiment.cluster().now();
            if matches!(completion, Completion::Ok(_)) {
                return Ok(Some(now - begin));
            }
            if now >= deadline || !self.experiment.judge().failures().is_empty() {
                return Ok(None);
            }
            wait(self.experiment, pauses.next(now, deadline))?;
        }
    }

    /// Returns how long it has taken until a server leads, if one does.
    pub(super) fn await_leader(&mut self) -> Result<Option<Span>, RunError> {
        let mut waited = Span(0);
        while waited <= ELECTION_LIMIT {
            let begin = self.experiment.cluster().now();
            detect_leader(self.experiment)?;
            if self.experiment.cluster().leader().is_some() {
                return Ok(Some(in_tenths(waited)));
            }
            wait(self.experiment, Span(waited.0 / ELECTION_POLL_DIVISOR).max(MIN_ELECTION_POLL))?;
            waited = waited + (self.experiment.cluster().now() - begin);
        }
        Ok(None)
    }

    /// Records the value of `failover` that the scenarios need, if it is more than the script allows.
    pub(super) fn report_needed_failover(&mut self) -> Result<(), RunError> {
        let time = self.slowest_recovery;
        let needed = Span::seconds(time.times(MARGIN).0.div_ceil(Span::seconds(1).0));
        if self.allowed_failover.is_none_or(|allowed| needed <= allowed) {
            return Ok(());
        }
        self.experiment.judge_mut().note_needed_failover(needed);
        let message = format!(
            "the servers took {time} to start or to fail over, so scenarios need `param failover = {needed}`; `master \
             test` uses that value unless the system file has such a line"
        );
        self.experiment.report(Finding::new(Code::SlowFailover, message))
    }
}

/// Rounds a time up to tenths of a second.
fn in_tenths(time: Span) -> Span {
    Span(time.0.next_multiple_of(Span::milliseconds(100).0))
}
