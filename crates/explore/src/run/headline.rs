//! Says in one line what a user would see of a failure: an impossible answer with the write that contradicts it, a
//! write that can be lost, a request without an answer. The line ends with who leads.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::rc::Rc;

use splitbrain_checker::consistency::{Budget, Explanation, ModelName, explanation};
use splitbrain_checker::history::{Call, CallLog, CallOutcome, History, Request};
use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Event, EventHeader, FailureKind, Interest, Measure, Observer, ScriptEvent};
use splitbrain_sim::experiment::ScriptFinding;

/// How many bytes the search for the impossible answer may remember.
const SEARCH_BYTES: usize = 64 * 1024 * 1024;

/// What clients have asked in a run, and who has led.
pub(super) struct HeadlineRecorder {
    log: Rc<RefCell<CallLog>>,
    leaders: Leaders,
}

/// An observer of who leads from when on, up to the first finding.
#[derive(Clone, Default)]
struct Leaders(Rc<RefCell<LeaderLog>>);

#[derive(Default)]
struct LeaderLog {
    changes: Vec<(Time, Option<NodeName>)>,
    has_finding: bool,
}

impl Observer for Leaders {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        self.0.borrow_mut().has_finding |= matches!(event, Event::Script(ScriptEvent::Finding { .. }));
        Ok(())
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        if let (Measure::Leads { leader }, LeaderLog { changes, has_finding: false }) =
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

    /// Returns the line for a finding, or `None` if the finding itself says as much.
    pub fn headline(&self, finding: &ScriptFinding) -> Option<String> {
        use FailureKind::{
            Divergence, DuplicateRequest, FailedProbe, ReorderedWrite, StaleRead, UnreadableLog, Violation,
        };
        let mut at = Time(u64::MAX);
        let seen = match (finding.check.as_str(), &finding.kind) {
            ("linearizable" | "lin-kv", _) => {
                let (answered, text) = self.impossible_answer()?;
                at = answered;
                text
            }
            (_, DuplicateRequest { reason }) => format!("a request was executed twice: {reason}"),
            (_, UnreadableLog { reason }) => format!("a restart would fail: {reason}"),
            // `workload durable` lists its lost writes, and shares only its name with `verify durable`.
            (_, FailureKind::InvalidWorkload) => return None,
            ("durable", _) => format!("an acknowledged write can be lost: {}", finding.evidence.first()?.trim()),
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

    /// Returns the time of the first answer that nothing explains, and that answer in words.
    fn impossible_answer(&self) -> Option<(Time, String)> {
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
            Some((at, format!("{words} {} at {at}{}", answer_in_words(call), contradiction(of_key, call))))
        };
        all.chunk_by(|(one, _), (other, _)| one.operation().key() == other.operation().key()).filter_map(of_key).min()
    }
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
    // The value that the answer shows the key to have held.
    let shown = match broken.operation() {
        Operation::Cas { from, .. } if broken.succeeded().is_some() => Some(from),
        Operation::Get { .. } | Operation::Put { .. } | Operation::Cas { .. } => broken.found(),
    };
    let writers = others().filter(|(call, _)| shown.is_some() && call.written() == shown);
    // A refusal for the value of the key is no surprise. Any other promises that the write never takes effect.
    let (refused, possible): (Vec<_>, Vec<_>) =
        writers.partition(|(call, _)| matches!(call.outcome, CallOutcome::Refused(_)));
    let fallback = if possible.is_empty() { refused.last() } else { None };
    let suspect = refused.iter().rfind(|(call, _)| !call.is_mismatch()).or(fallback);
    let refusal = suspect.map(|(_, words)| format!(", although {words} was rejected"));
    if shown.is_some() && possible.is_empty() {
        return refusal.unwrap_or_else(|| ", although no client wrote that value".to_owned());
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
