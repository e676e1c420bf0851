//! Says in one line what a user would see of a failure: an impossible answer with the write that contradicts it, a
//! write that can be lost, a request without an answer. The line ends with who leads. For a program that has exited or
//! is not ready, it quotes the error in the log.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::rc::Rc;

use splitbrain_checker::consistency::{Budget, Explanation, ModelName, explanation};
use splitbrain_checker::history::{Call, CallLog, CallOutcome, History, Request};
use splitbrain_commands::{ScriptFailure, ScriptOutcome};
use splitbrain_core::base::{NamedServices, NodeName, SystemError, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Event, EventHeader, FailureKind, Interest, Measure, Observer, ScriptEvent};
use splitbrain_logs::error_line;

/// How many bytes the search for the impossible answer may remember.
const SEARCH_BYTES: usize = 64 * 1024 * 1024;

/// What clients have asked in a run, and who has led.
pub(super) struct HeadlineRecorder {
    log: Rc<RefCell<CallLog>>,
    leaders: Leaders,
}

/// An observer of who leads from when on, up to the first failure.
#[derive(Clone, Default)]
struct Leaders(Rc<RefCell<LeaderLog>>);

#[derive(Default)]
struct LeaderLog {
    changes: Vec<(Time, Option<NodeName>)>,
    has_failure: bool,
    services: NamedServices,
}

impl Observer for Leaders {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        self.0.borrow_mut().has_failure |= matches!(event, Event::Script(ScriptEvent::Finding { .. }));
        if let Event::Script(ScriptEvent::ServiceNamed(service)) = event {
            self.0.borrow_mut().services.add(service);
        }
        Ok(())
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        if let (Measure::Leads { leader }, LeaderLog { changes, has_failure: false, .. }) =
            (measure, &mut *self.0.borrow_mut())
        {
            changes.push((at, leader.map(|leader| leader.server)));
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures, Interest::Leader]
    }
}

impl HeadlineRecorder {
    /// Adds the observers of a recorder to those of a run.
    pub fn attach(observers: &mut Vec<Box<dyn Observer>>) -> Self {
        let ((history, log), leaders) = (History::in_memory(), Leaders::default());
        observers.extend([Box::new(history) as Box<dyn Observer>, Box::new(leaders.clone())]);
        Self { log, leaders }
    }

    /// Returns the line for a failure, or `None` if the failure itself says as much.
    pub fn headline(&self, failure: &ScriptFailure) -> Option<String> {
        self.leaders.0.borrow().services.describe(|| self.describe(failure))
    }

    fn describe(&self, failure: &ScriptFailure) -> Option<String> {
        use FailureKind::{
            Divergence, DuplicateRequest, FailedProbe, ReorderedWrite, StaleRead, UnreadableLog, Violation,
        };
        if failure.program.is_some() {
            return with_logged_error(&failure.finding.message, &failure.finding.evidence);
        }
        let mut at = Time(u64::MAX);
        let seen = match (failure.check.as_str(), &failure.kind) {
            ("linearizable" | "lin-kv" | "register", _) => {
                let (answered, text) = self.impossible_answer(failure.kind == FailureKind::InvalidWorkload)?;
                at = answered;
                text
            }
            (_, DuplicateRequest { reason }) => format!("a request was executed twice: {reason}"),
            (_, UnreadableLog { reason }) => format!("a restart would fail: {reason}"),
            // `workload durable` lists its lost writes, and shares only its name with `verify durable`.
            (_, FailureKind::InvalidWorkload) => return None,
            ("durable", _) => {
                format!("an acknowledged write can be lost: {}", failure.finding.evidence.first()?.trim())
            }
            ("progress", Violation { reason } | FailedProbe { reason, .. }) => {
                format!("clients are still waiting after all faults were cleared: {reason}")
            }
            ("available", FailedProbe { reason, .. }) => {
                format!("clients are still waiting although a majority of servers is healthy: {reason}")
            }
            ("converged" | "stabilize", Divergence { difference }) => {
                format!("servers did not converge, so a read depends on which server handles it: {difference}")
            }
            ("converged", Violation { reason }) => format!("an acknowledged write was lost: {reason}"),
            ("chains", Violation { reason }) => format!("servers have conflicting chains: {reason}"),
            ("leaders", Violation { reason }) => return Some(format!("split brain: {reason}")),
            (_, ReorderedWrite { earlier, later }) => {
                format!("a write can be overwritten by an older one: `{later}` was issued after `{earlier}`")
            }
            (_, StaleRead { earlier, later }) => format!("a client read a stale value: `{later}` after `{earlier}`"),
            _ => return None,
        };
        Some(seen + &self.who_leads(at))
    }

    /// Returns `; s1 was the leader`, or nothing if no server of the run has ever said that it leads.
    fn who_leads(&self, at: Time) -> String {
        let changes = &self.leaders.0.borrow().changes;
        match changes.iter().rfind(|(since, _)| *since <= at) {
            _ if changes.is_empty() => String::new(),
            Some((_, Some(leader))) => format!("; {leader} was the leader"),
            Some((_, None)) | None => "; there was no leader".to_owned(),
        }
    }

    /// Returns the time of the first answer that nothing explains, and that answer in words, optionally with the
    /// [`origin`] of its value.
    fn impossible_answer(&self, names_origin: bool) -> Option<(Time, String)> {
        let log = self.log.borrow();
        let on_key = |call: &Call| Some((call.on_key()?.into_owned(), in_words(call)?));
        let mut all: Vec<_> = log.calls.iter().filter_map(on_key).collect();
        all.sort_by(|(one, _), (other, _)| {
            (one.operation().key(), one.begun).cmp(&(other.operation().key(), other.begun))
        });
        let budget = Budget { bytes: SEARCH_BYTES, is_over: &|| false };
        let of_key = |of_key: &[(Call, String)]| {
            let calls: Vec<_> = of_key.iter().map(|(call, _)| call.clone()).collect();
            let Explanation::NoneFor(broken) = explanation(&calls, ModelName::Register, &budget) else { return None };
            let (call, words) = &of_key[broken];
            let at = call.ended?.at;
            let mut text = format!("{words} {} at {at}{}", answer_in_words(call), contradiction(of_key, call));
            if names_origin
                && let Some(origin) = origin(of_key, call)
                && !text.contains(&origin)
            {
                text = format!("{text}; {origin}");
            }
            Some((at, text))
        };
        all.chunk_by(|(one, _), (other, _)| one.operation().key() == other.operation().key()).filter_map(of_key).min()
    }
}

/// Returns the line for a run that the death of a node has stopped, if that node has logged anything.
pub(super) fn headline_of_death(outcome: &ScriptOutcome) -> Option<String> {
    if !outcome.stop_reason?.is_death() {
        return None;
    }
    let log: Vec<_> = outcome.stop_log.iter().map(String::as_str).collect();
    Some(format!("{}; it logged: {}", outcome.stopped.as_ref()?.lines().next()?, error_line(&log)?))
}

/// Returns the text of a failure with the error in the log that its evidence quotes.
fn with_logged_error(text: &str, evidence: &[String]) -> Option<String> {
    let log: Vec<_> = evidence.iter().filter_map(|line| line.strip_prefix("| ")).collect();
    // Advice follows in the failure itself.
    let failure = text.split(';').next()?;
    Some(format!("{failure}; it logged: {}", error_line(&log)?))
}

/// Returns a call as its evidence names it: `` `get c2 x` `` or `` `write 1 2` of c3 at n0 ``.
fn in_words(call: &Call) -> Option<String> {
    let Request::Message(body) = &call.request else { return Some(format!("`{}`", call.command())) };
    let values = ["value", "from", "to"].iter().filter_map(|field| body.get(field));
    let values: String = values.map(|value| format!(" {value}")).collect();
    Some(format!("`{}{values}` of key {} on {}", call.kind(), body["key"], call.server?))
}

fn answer_in_words(call: &Call) -> String {
    match (&call.outcome, call.operation(), call.found()) {
        (CallOutcome::Answered(_), Operation::Get { .. }, Some(value)) => {
            format!("returned {}", value.canonical().to_string().trim_start_matches('='))
        }
        (CallOutcome::Answered(_), Operation::Get { .. }, None) => "returned no value".to_owned(),
        (CallOutcome::Answered(_), ..) => "succeeded".to_owned(),
        (CallOutcome::Refused(_) | CallOutcome::Unknown, ..) => "was rejected".to_owned(),
    }
}

/// Returns the earlier answer that makes the answer to `broken` impossible, as the end of a sentence.
fn contradiction(of_key: &[(Call, String)], broken: &Call) -> String {
    let others = || of_key.iter().filter(|(call, _)| call.begun != broken.begun && Some(call.begun) < broken.ended);
    let shown = shown_value(broken);
    let writers = others().filter(|(call, _)| shown.is_some() && call.written() == shown);
    // A refusal for the value of the key is no surprise. Any other promises that the write never takes effect.
    let (refused, possible): (Vec<_>, Vec<_>) =
        writers.partition(|(call, _)| matches!(call.outcome, CallOutcome::Refused(_)));
    let fallback = if possible.is_empty() { refused.last() } else { None };
    let suspect = refused.iter().rfind(|(call, _)| !call.is_mismatch()).or(fallback);
    let refusal = suspect.map(|(_, words)| format!(", although {words} was rejected"));
    if shown.is_some() && possible.is_empty() {
        return refusal.unwrap_or_else(|| ", although no client wrote that value to this key".to_owned());
    }
    let is_earlier = |call: &Call| call.succeeded().is_some_and(|answered| answered < broken.begun);
    let agrees = |call: &Call| shown.is_some() && call.written().or(call.found()) == shown;
    let mut earlier: Vec<_> = others().filter(|(call, _)| is_earlier(call)).collect();
    earlier.sort_by_key(|(call, _)| Reverse(call.ended));
    let mut since_shown = earlier
        .into_iter()
        .filter(|(call, _)| shown.is_some() || call.written().is_some() || call.found().is_some())
        .take_while(|(call, _)| !agrees(call));
    match since_shown.clone().find(|(call, _)| call.written().is_some()).or_else(|| since_shown.next()) {
        Some((call, words)) if call.written().is_some() => format!(", although {words} had already been acknowledged"),
        Some((call, words)) => format!(", after {words} {}", answer_in_words(call)),
        None => refusal.unwrap_or_else(|| ", which contradicts the other responses".to_owned()),
    }
}

/// Returns the value that the answer to a call shows its key to have held.
fn shown_value(call: &Call) -> Option<&Value> {
    match call.operation() {
        Operation::Cas { from, .. } if call.succeeded().is_some() => Some(from),
        Operation::Get { .. } | Operation::Put { .. } | Operation::Cas { .. } => call.found(),
    }
}

/// Describes the rejected or unknown write of the value that `broken` has found, or else of the value that the last
/// successful call before it has found.
fn origin(of_key: &[(Call, String)], broken: &Call) -> Option<String> {
    let latest_first = || of_key.iter().rev().filter(|(call, _)| Some(call.begun) < broken.ended);
    let previous = latest_first().find(|(call, _)| call.succeeded().is_some_and(|ended| ended < broken.begun));
    let is_acknowledged =
        |value: &Value| latest_first().any(|(call, _)| call.written() == Some(value) && call.succeeded().is_some());
    let earlier = previous.and_then(|(call, _)| call.found()).filter(|value| !is_acknowledged(value));
    let values = [shown_value(broken), earlier];
    for value in values.into_iter().flatten() {
        let writers = latest_first().filter(|(call, _)| call.written() == Some(value) && !call.is_mismatch());
        // Where values repeat, an acknowledged write is a likelier origin than anything before it.
        let mut suspects = writers.take_while(|(call, _)| call.succeeded().is_none());
        if let Some((_, words)) = suspects.clone().find(|(call, _)| call.outcome != CallOutcome::Unknown) {
            return Some(format!("{words} was rejected"));
        }
        if let Some((_, words)) = suspects.next() {
            return Some(format!("{words} had an unknown outcome"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};
    use splitbrain_checker::history::Moment;
    use splitbrain_core::wording::log_in_words;

    use super::*;

    fn headline_of(calls: &[(Json, Option<Json>)]) -> String {
        let recorder = HeadlineRecorder::attach(&mut Vec::new());
        let moment = |number| Moment { number, at: Time(0) };
        for (index, (request, answer)) in (1..).zip(calls.iter().cloned()) {
            let begun = Call::of_message(NodeName::client(1), NodeName::server(1), request, moment(2 * index));
            let call = Call { ended: Some(moment(2 * index + 1)), outcome: CallOutcome::of_message(answer), ..begun };
            recorder.log.borrow_mut().calls.push(call);
        }
        recorder.impossible_answer(true).unwrap().1
    }

    #[test]
    fn the_headline_names_the_unacknowledged_write_whose_value_was_read() {
        let write = |value: u64, answer| (json!({"type": "write", "key": 0, "value": value}), answer);
        let read = |value: u64| (json!({"type": "read", "key": 0}), Some(json!({"value": value})));
        let (ok, rejected) = (|| Some(json!({})), || Some(json!({"type": "error", "code": 11})));
        let text = headline_of(&[write(1, ok()), write(2, ok()), write(1, rejected()), read(1)]);
        assert!(text.ends_with("been acknowledged; `write 1` of key 0 on s1 was rejected"), "{text}");
        let text = headline_of(&[write(1, ok()), write(2, None), read(2), read(1)]);
        assert!(text.ends_with("returned 2; `write 2` of key 0 on s1 had an unknown outcome"), "{text}");
        assert_eq!(headline_of(&[write(1, rejected()), read(1)]).matches("was rejected").count(), 1);
        let text = headline_of(&[write(1, ok()), write(2, ok()), write(2, rejected()), read(2), read(1)]);
        assert!(!text.contains("was rejected"), "{text}");
    }

    #[test]
    fn the_headline_of_an_exit_quotes_the_error() {
        let log = log_in_words(&["FATAL: bad record".to_owned(), "bye".to_owned()]);
        let evidence: Vec<_> = log.lines().map(|line| line.trim().to_owned()).collect();
        let headline = with_logged_error("s1 exited unexpectedly: exit status 1", &evidence);
        assert_eq!(headline.unwrap(), "s1 exited unexpectedly: exit status 1; it logged: FATAL: bad record");
    }
}
