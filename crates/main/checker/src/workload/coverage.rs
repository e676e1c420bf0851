//! Guards against a vacuous pass: a history without successful reads or writes satisfies any consistency model.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use splitbrain_core::finding::Code;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::Problem;
use splitbrain_core::wire::ErrorCode;

use crate::history::{Call, CallOutcome, Request, kind_of_body};
use crate::workload::Workload;

/// How many requests of one kind are too many to have failed only because of faults.
const MANY_REQUESTS: usize = 10;

/// The kinds of requests that never succeeded. They were not tested, so their workload must not pass.
#[derive(Debug, Default)]
pub struct NeverSucceeded {
    /// Those that the servers may be blamed for, with the reasons.
    pub problems: Vec<Problem>,
    /// Those that were only sent while no request succeeded, not even one of a kind that works.
    pub in_outage: Vec<String>,
    /// The names of those that were sent so rarely that faults may have taken them all.
    pub rare: Vec<String>,
}

impl NeverSucceeded {
    /// Returns whether each kind has succeeded, or was rare.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.problems.is_empty() && self.in_outage.is_empty()
    }
}

/// Returns which kinds of requests never succeeded.
#[must_use]
pub fn what_never_succeeded(operations: &[Call]) -> NeverSucceeded {
    let mut never = NeverSucceeded::default();
    if operations.is_empty() {
        let problem = Problem::from("no server was available to receive requests".to_owned());
        never.problems.push(problem.with_code(Code::NoServerAvailable));
        return never;
    }
    let working: BTreeSet<_> = operations.iter().filter(|call| was_executed(call)).map(Call::kind).collect();
    if working.is_empty() {
        never.problems.push(explain_failure("request", operations.iter()));
        return never;
    }
    for (kind, failures) in count_failures(operations, &working) {
        if failures < MANY_REQUESTS {
            never.rare.push(kind.to_owned());
        } else if met_outage(kind, operations, &working) {
            let reason = format!(
                "every `{kind}` was sent while no request succeeded at its server; let the workload run longer"
            );
            never.in_outage.push(reason);
        } else {
            let calls = operations.iter().filter(|call| call.kind() == kind);
            never.problems.push(explain_failure(&format!("`{kind}`"), calls));
        }
    }
    never
}

/// Returns whether a server executed a request, even if the result is an error about the value of its key.
fn was_executed(operation: &Call) -> bool {
    match operation.outcome {
        CallOutcome::Answered(_) => true,
        // A key without a value is the response to a read.
        CallOutcome::Refused(ErrorCode::KEY_DOES_NOT_EXIST) if operation.kind() == "read" => true,
        CallOutcome::Refused(_) => operation.is_mismatch(),
        CallOutcome::Unknown => false,
    }
}

fn is_unsupported(operation: &Call) -> bool {
    operation.outcome == CallOutcome::Refused(ErrorCode::NOT_SUPPORTED)
}

/// Returns how often each kind of request has failed, other than the `working` ones.
fn count_failures<'c>(operations: &'c [Call], working: &BTreeSet<&str>) -> BTreeMap<&'c str, usize> {
    let mut failures: BTreeMap<&str, usize> = BTreeMap::new();
    for operation in operations {
        if operation.is_last || working.contains(operation.kind()) {
            continue;
        }
        // A few requests may all have met faults, but no fault makes a server call one unsupported.
        let weight = if is_unsupported(operation) { MANY_REQUESTS } else { 1 };
        *failures.entry(operation.kind()).or_default() += weight;
    }
    failures
}

/// Returns whether all requests of a kind were sent during an outage, in which the `working` kinds failed as well.
fn met_outage(kind: &str, operations: &[Call], working: &BTreeSet<&str>) -> bool {
    let is_of_kind = |operation: &Call| operation.kind() == kind && !operation.is_last;
    let Some(first) = operations.iter().position(is_of_kind) else { return false };
    let last = operations.iter().rposition(is_of_kind).unwrap_or(first);
    let meanwhile = &operations[first..=last];
    let tried_working_kind = meanwhile.iter().any(|operation| working.contains(operation.kind()));
    tried_working_kind && !meanwhile.iter().any(is_unsupported) && !met_serving_server(kind, meanwhile, working)
}

/// Returns whether a server got a request of a kind between two of the `working` kinds that it executed. A success at
/// another server or time does not show that it could have served: it may have been a follower, or down.
fn met_serving_server(kind: &str, operations: &[Call], working: &BTreeSet<&str>) -> bool {
    // The servers that executed their last working request, and whether they have got one of the kind since.
    let mut serving = BTreeMap::new();
    for operation in operations {
        let server = operation.asked();
        if operation.kind() == kind {
            serving.entry(server).and_modify(|was_asked| *was_asked = true);
        } else if was_executed(operation) {
            if serving.insert(server, false) == Some(true) {
                return true;
            }
        } else if working.contains(operation.kind()) {
            serving.remove(&server);
        }
    }
    false
}

/// Reports that none of these calls succeeded, with the first rejection as an example. `what` names the calls.
fn explain_failure<'c>(what: &str, calls: impl Iterator<Item = &'c Call>) -> Problem {
    for operation in calls {
        if let CallOutcome::Refused(code) = operation.outcome {
            let server = operation.asked();
            let request = operation.body();
            let error = format!("error {} ({})", code.0, code.name());
            let mut text = format!("no {what} succeeded; {server} rejected {request} with {error}");
            if code == ErrorCode::NOT_SUPPORTED && what == "`cas`" {
                text += "; for a store without it, give `run` the option `cas=no`";
            }
            return Problem::from(text).with_code(Code::RequestsRejected).about(what.trim_matches('`'));
        }
    }
    Problem::from(format!("no {what} got a response")).with_code(Code::RequestsUnanswered).about(what.trim_matches('`'))
}

/// Whether the reads of a workload had anything to find. If not, a server that stores nothing passes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteEvidence {
    /// A write was acknowledged, or a read of a register found its value.
    Acknowledged,
    /// No write was requested that could have taken effect. That is due to the script or its seed, not to the servers.
    NoneRequested,
    /// Writes were requested, and none was acknowledged. The workload is undecided.
    NoneAcknowledged,
}

/// Why a workload with [`WriteEvidence::NoneAcknowledged`] is undecided.
pub const NO_ACKNOWLEDGED_WRITE: &str = "no write was acknowledged, so there is nothing to check";

impl WriteEvidence {
    /// Returns the evidence in the operations of a workload. `others` are the requests outside of it.
    #[must_use]
    pub fn of(workload: &dyn Workload, operations: &[Call], others: &[Call]) -> Self {
        let writes = || operations.iter().filter(|call| is_write(call));
        let others = others.iter().filter(|other| workload.requires_effect_of(other));
        let is_acknowledged = writes().chain(others).any(|write| write.succeeded().is_some());
        // A write that timed out has taken effect if a read finds its value.
        if is_acknowledged || any_write_was_read(operations) {
            Self::Acknowledged
        } else if writes().next().is_some() {
            Self::NoneAcknowledged
        } else {
            Self::NoneRequested
        }
    }
}

/// Returns whether a request may change what a read finds.
pub(super) fn is_change(request: &Json) -> bool {
    !matches!(kind_of_body(request), "read" | "poll" | "list_committed_offsets" | "commit_offsets")
}

fn is_write(call: &Call) -> bool {
    match call.body()["txn"].as_array() {
        Some(steps) => steps.iter().any(|step| step[0] != "r"),
        // A compare-and-set that finds another value is a read.
        None => is_change(call.body()) && !call.is_mismatch(),
    }
}

fn any_write_was_read(operations: &[Call]) -> bool {
    let values = operations.iter().filter_map(|call| call.answer()?.get("value"));
    let read: BTreeSet<_> = values.map(Json::to_string).collect();
    let writes = operations.iter().filter(|call| is_write(call)).map(Call::body);
    let mut written = writes.filter_map(|write| write.get("value").or(write.get("to")));
    written.any(|value| read.contains(&value.to_string()))
}

/// Why a history for which [`has_only_failed_reads`] holds is undecided.
pub const NO_SUCCESSFUL_READ: &str = "no read succeeded, so nothing shows what became of the writes";

/// Returns whether clients have tried to read, and never learned anything. Writes alone satisfy any consistency model.
#[must_use]
pub fn has_only_failed_reads(operations: &[Call]) -> bool {
    let is_read = |call: &&Call| match &call.request {
        Request::Operation(operation) => !matches!(operation, Operation::Put { .. }),
        Request::Message(body) => match body["txn"].as_array() {
            Some(steps) => steps.iter().any(|step| step[0] == "r"),
            None => ["read", "cas", "poll"].contains(&call.kind()),
        },
    };
    let mut reads = operations.iter().filter(is_read).peekable();
    reads.peek().is_some() && !reads.any(Call::shows_state)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use splitbrain_core::base::NodeName;

    use super::*;
    use crate::history::Moment;

    /// Each word is a server's number, and `w` for a rejected write, `r` for a rejected read, or `R` for a served one.
    fn blames_servers(words: &str) -> bool {
        let call = |word: &str| {
            let (server, kind) = word.split_at(1);
            let request = json!({"type": if kind == "w" { "write" } else { "read" }, "key": 1});
            let code = if kind == "R" { ErrorCode::KEY_DOES_NOT_EXIST } else { ErrorCode::TEMPORARILY_UNAVAILABLE };
            let server = NodeName::server(server.parse().unwrap());
            let sent = Call::of_message(NodeName::client(1), server, request, Moment::default());
            Call { outcome: CallOutcome::Refused(code), ..sent }
        };
        let rejected = "2w 2r ".repeat(MANY_REQUESTS);
        let calls: Vec<_> = format!("{rejected} {words} {rejected}").split_whitespace().map(call).collect();
        let never = what_never_succeeded(&calls);
        assert_eq!(never.problems.len() + never.in_outage.len(), 1, "{words}");
        never.in_outage.is_empty()
    }

    #[test]
    fn rejected_writes_count_only_at_a_server_that_served_reads_meanwhile() {
        assert!(blames_servers("1R 1w 1R"));
        assert!(blames_servers("1R 2r 1w 2w 1R"));
        assert!(!blames_servers("1R 2w 1R"));
        assert!(!blames_servers("1R 1w 1r 1R"));
    }
}
