//! Finds the steps that may have caused the answer to an operation, for `master show --why`.
//!
//! All these steps happened before the answer, in Lamport's sense. They are followed backwards in two rounds:
//! 1. From each step to its direct cause, which sent its message or set its timer, and to the last earlier step of the
//!    same node that wrote the operation's key.
//! 2. Also to the previous steps of the same nodes since the operation began. A leader, for example, counts answers of
//!    several followers before it answers the client.
//!
//! Lost messages about the key are added, because their absence may explain the answer.
//!
//! Deliberately missing: steps before the operation that neither wrote its key nor led to the answer by messages or
//! timers.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Exhibit, LostElement, is_heartbeat};

use crate::labels::values_in_words;
use crate::{Cause, Diagram, DrawnFinding, DrawnMessage, DrawnOperation, DrawnRequest, Fate, TimePoint, TimedOutcome};

/// The past of an answer, as indices into the diagram.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Past {
    /// The operation that was answered.
    pub operation: usize,
    /// The steps that may have caused the answer.
    pub steps: BTreeSet<usize>,
    /// The lost messages about the operation's key that these nodes sent or should have received.
    pub lost: BTreeSet<usize>,
}

/// The greatest number of lost messages in the past of an answer. The latest are kept.
const LOST: usize = 5;

/// The greatest number of steps in the past of an answer. The latest are kept.
const STEPS: usize = 30;

/// How many writes of its key are shown with a failed `get`. It takes two to show a conflict.
const LAST_WRITES: usize = 2;

/// Returns the past of the answer to the operation with this index. It is empty if the operation has not ended.
#[must_use]
pub fn past(diagram: &Diagram, index: usize) -> Past {
    let operation = &diagram.operations[index];
    let Some(ended) = operation.ended else { return Past { operation: index, ..Past::default() } };
    let is_command = matches!(operation.request, DrawnRequest::Exec(_));
    let key = &*operation.request.key();
    let mut of_node: BTreeMap<NodeName, Vec<usize>> = BTreeMap::new();
    for (place, step) in diagram.steps.iter().enumerate() {
        of_node.entry(step.node).or_default().push(place);
    }
    // The search begins at the client's last step before the end of the operation. A client that the master is itself
    // takes no steps, so there it begins at the step that sent the answer.
    let own = of_node.get(&operation.client).into_iter().flatten();
    let last = own.take_while(|place| diagram.steps[**place].moment <= ended).last().copied();
    let answer = diagram.messages.iter().find(|message| message.to == operation.client && message.ended == Some(ended));
    let last = last.or_else(|| answer.and_then(|message| message.step));
    let cause = |place: usize| match diagram.steps[place].cause {
        Some(Cause::Message(message)) => diagram.messages[message].step,
        Some(Cause::Step(step)) => Some(step),
        Some(Cause::Operation(_)) | None => None,
    };
    let before = |place: usize| {
        of_node[&diagram.steps[place].node].iter().rev().copied().skip_while(move |other| *other >= place)
    };
    // The last earlier step of the same node that wrote the key.
    let writer = |place: usize| {
        let writes_key =
            |other: &usize| diagram.steps[*other].changes.store.iter().any(|(written, _)| written.to_string() == key);
        before(place).find(writes_key)
    };
    let mut steps = BTreeSet::new();
    follow(&mut steps, last.into_iter().collect(), |place| [cause(place), writer(place)]);
    let is_heartbeat = |place: &usize| match diagram.steps[*place].cause {
        Some(Cause::Message(message)) => is_heartbeat(&diagram.messages[message].kind),
        Some(Cause::Step(_) | Cause::Operation(_)) | None => false,
    };
    // The previous step of the same node since the operation began. Heartbeats are left out, as they would use up the
    // limit.
    let previous = |place: usize| {
        let other = before(place).find(|other| !is_heartbeat(other));
        other.filter(|other| diagram.steps[*other].moment >= operation.begun)
    };
    let nearest = steps.clone();
    follow(&mut steps, nearest, |place| [cause(place), previous(place)]);
    let nodes: BTreeSet<_> = steps.iter().map(|place| diagram.steps[*place].node).collect();
    let lost = diagram.messages.iter().enumerate().filter(|(_, message)| {
        let is_lost = matches!(message.fate, Fate::Lost(_))
            && message.sent <= ended
            && (nodes.contains(&message.to) || nodes.contains(&message.from));
        // A packet that opens a connection has no data, and so no key.
        is_lost && (is_command || carries(message, &[key]))
    });
    let lost: Vec<_> = lost.map(|(place, _)| place).collect();
    Past { operation: index, steps, lost: lost[lost.len().saturating_sub(LOST)..].iter().copied().collect() }
}

/// Returns the first lost messages that carried what an operation has written, and were sent up to `until`.
pub(super) fn lost_effects(diagram: &Diagram, operation: &DrawnOperation, until: TimePoint) -> Vec<usize> {
    let values = operation.request.values();
    let values: Vec<_> = values.iter().flat_map(|value| words(value)).collect();
    let first = diagram.messages.partition_point(|message| message.sent < operation.begun);
    let later = (first..diagram.messages.len()).take_while(|index| diagram.messages[*index].sent <= until);
    let is_lost = |index: &usize| {
        let message = &diagram.messages[*index];
        matches!(message.fate, Fate::Lost(_)) && !values.is_empty() && carries(message, &values)
    };
    later.filter(is_lost).take(LOST).collect()
}

impl DrawnFinding {
    /// Returns the indices of writes that the check has not named, but that the reader needs, in ascending order: those
    /// of the values in which stores differ, or else the last ones of the key that a failed `get` has asked for.
    pub(super) fn related_writes(&self, diagram: &Diagram) -> Vec<usize> {
        if let Some(read) = self.differing_read {
            return diagram.reads[read].differing_writes(diagram);
        }
        let has_witnesses = !self.problems[self.main_problem()].witnesses.is_empty();
        if has_witnesses {
            return Vec::new();
        }
        let Some(index) = self.operation(diagram) else { return Vec::new() };
        let DrawnRequest::Store(Operation::Get { key }) = &diagram.operations[index].request else { return Vec::new() };
        let writes_key =
            |other: &usize| diagram.operations[*other].written().is_some_and(|(written, _)| written == key);
        let mut writes: Vec<_> = (0..index).rev().filter(writes_key).take(LAST_WRITES).collect();
        writes.reverse();
        writes
    }

    /// Returns why servers lack the first missing element, if a message with it was lost and no other one reached them.
    #[must_use]
    pub fn unrepaired_loss(&self, diagram: &Diagram) -> Option<String> {
        let Some(Exhibit::Elements { lost, .. }) = &self.problems[self.main_problem()].exhibit else { return None };
        let LostElement { element, added, lacking } = lost.first()?;
        let to_lacking =
            diagram.messages.iter().filter(|message| message.sent.event >= *added && lacking.contains(&message.to));
        let with_element: Vec<_> = to_lacking.filter(|message| carries(message, &[element])).collect();
        let is_lost = |message: &&DrawnMessage| matches!(message.fate, Fate::Lost(_));
        let DrawnMessage { kind, from, to, fate: Fate::Lost(reason), .. } = with_element.last()? else { return None };
        with_element.iter().all(is_lost).then(|| {
            let [from, to] = [from, to].map(|node| diagram.services.name_of(*node));
            format!("the `{kind}` message that carried it from {from} to {to} was lost ({reason}) and never resent")
        })
    }
}

impl DrawnOperation {
    /// Returns the key and the value of a `put` or a `cas` that may have taken effect.
    pub(super) fn written(&self) -> Option<(&Value, &Value)> {
        let DrawnRequest::Store(Operation::Put { key, value } | Operation::Cas { key, to: value, .. }) = &self.request
        else {
            return None;
        };
        (self.outcome != TimedOutcome::Failed).then_some((key, value))
    }
}

/// Returns whether each of these values is a word among the values of a message.
fn carries(message: &DrawnMessage, values: &[&str]) -> bool {
    // Most messages are ruled out before they are parsed.
    values.iter().all(|value| message.body.contains(value)) && {
        let body = values_in_words(&message.body);
        values.iter().all(|value| words(&body).any(|word| word == *value))
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', ',', '"', ':', '[', ']']).filter(|word| !word.is_empty())
}

/// Adds the steps in `open` to `found`, and follows their causes backwards. The latest step comes first, so that the
/// steps nearest to the answer are found before `found` has [`STEPS`] steps. Steps that are in `found` already are
/// followed again, because `causes` may differ from that of an earlier call.
fn follow(found: &mut BTreeSet<usize>, mut open: BTreeSet<usize>, causes: impl Fn(usize) -> [Option<usize>; 2]) {
    let mut seen = BTreeSet::new();
    while let Some(place) = open.pop_last() {
        if !found.contains(&place) {
            if found.len() >= STEPS {
                break;
            }
            found.insert(place);
        }
        seen.insert(place);
        open.extend(causes(place).into_iter().flatten().filter(|cause| !seen.contains(cause)));
    }
}
