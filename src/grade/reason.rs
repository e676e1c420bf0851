//! Says in one line why a run has failed: the first thing that went wrong, in words for the student.

use std::collections::BTreeMap;

use crate::base::NodeName;
use crate::base::traceback::exception_in;
use crate::diagram::{Diagram, DrawnOperation, Fate, TimePoint, TimedOutcome};
use crate::experiment::{ScriptOutcome, names_a_cause};

/// Returns why a run has not passed. `logs` has the standard error of each node.
pub(super) fn reason(outcome: &ScriptOutcome, diagram: &Diagram, logs: &BTreeMap<NodeName, String>) -> String {
    let Some(finding) = diagram.findings.first() else {
        return format!("no verdict: {}", diagram.undecided.as_deref().unwrap_or("a check could not be decided"));
    };
    let (headline, is_stop) = (finding.headline(diagram), finding.line.is_none());
    let exception = first_exception(diagram, logs).filter(|(moment, ..)| is_stop || *moment <= finding.moment);
    if let Some((moment, node, exception)) = exception {
        // A program may print an exception that it has handled, so the line also says what came of it.
        let effect = match unanswered(diagram, Some((node, moment))) {
            Some((_, operation)) => format!("did not answer `{}`", kind_of(operation)),
            None if is_stop && headline.starts_with(&format!("{node}: it died")) => "ended".to_owned(),
            None => return format!("{headline}; {node} wrote {exception}"),
        };
        return format!("{node} wrote {exception}, and {effect}");
    }
    if is_stop {
        return stop_in_words(outcome.stopped.as_deref().unwrap_or(&headline));
    }
    if let Some(hint) = finding.text.lines().map(str::trim).find(|line| names_a_cause(line)) {
        // The body of the answer is left to the output of the run.
        return hint.split_once(": {").map_or(hint, |(words, _)| words).to_owned();
    }
    if let Some(loss) = finding.unrepaired_loss(diagram) {
        return format!("{headline}; {loss}");
    }
    match unanswered(diagram, None).filter(|(_, operation)| operation.begun <= finding.wrong_moment(diagram)) {
        Some((node, operation)) => {
            format!("{node} did not answer `{}` at {} s; {headline}", operation.text, operation.begun.at)
        }
        None => headline,
    }
}

/// Returns the first line of the reason why a run was stopped. Of a node that died the last line of its log follows,
/// which has what a shell or a runtime says.
fn stop_in_words(reason: &str) -> String {
    let first = reason.lines().next().unwrap_or_default().replacen(": it ", " ", 1);
    let last_words = reason.lines().filter_map(|line| line.strip_prefix("  | ")).rfind(|line| !line.trim().is_empty());
    match last_words.filter(|words| first.contains(" died") && !first.contains(words.trim())) {
        Some(words) => format!("{first}; its last line: {}", words.trim()),
        None => first,
    }
}

/// Returns the first exception that a node has written, with the moment of its step.
fn first_exception(diagram: &Diagram, logs: &BTreeMap<NodeName, String>) -> Option<(TimePoint, NodeName, String)> {
    let of_node = |(node, log): (&NodeName, &String)| {
        let exception = exception_in(log)?;
        let mut steps = diagram.steps.iter().filter(|step| step.node == *node);
        // The trace has no step in which a node dies, so that exception comes after all of its steps.
        let end = TimePoint { event: u64::MAX, at: diagram.end };
        Some((steps.find(|step| exception_in(&step.log).is_some()).map_or(end, |step| step.moment), *node, exception))
    };
    logs.iter().filter_map(of_node).min()
}

/// Returns the first operation that a server did not answer although no fault was in force, with that server. With
/// `after`, it is the first that this server left open at this moment or later, whatever the faults.
fn unanswered(diagram: &Diagram, after: Option<(NodeName, TimePoint)>) -> Option<(NodeName, &DrawnOperation)> {
    let is_silent = |operation: &&DrawnOperation| {
        operation.outcome == TimedOutcome::Unknown && ["no answer", "ERR_TIMEOUT"].contains(&&*operation.answer)
    };
    diagram.operations.iter().filter(is_silent).find_map(|operation| {
        let later = &diagram.messages[diagram.messages.partition_point(|message| message.sent < operation.begun)..];
        let request = later.iter().find(|message| message.from == operation.client)?;
        let is_open_at = |moment: TimePoint| operation.ended.is_none_or(|ended| ended > moment);
        let is_meant = match after {
            // A run that stops leaves other requests open too, but only one is on its way in at that instant.
            Some((node, moment)) if moment.event == u64::MAX => {
                request.to == node && request.fate == Fate::Open && is_open_at(moment)
            }
            Some((node, moment)) => request.to == node && is_open_at(moment),
            None => {
                let is_disturbed = diagram
                    .faults
                    .iter()
                    .any(|fault| fault.ended.is_none_or(|ended| ended > operation.begun) && is_open_at(fault.begun));
                request.fate == Fate::Arrived && !is_disturbed
            }
        };
        is_meant.then_some((request.to, operation))
    })
}

fn kind_of(operation: &DrawnOperation) -> &str {
    operation.text.split(' ').next().unwrap_or_default()
}
