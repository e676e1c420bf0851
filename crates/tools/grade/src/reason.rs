//! Says in one line why a run has failed: the first thing that went wrong, in words for the student.

use std::collections::BTreeMap;

use splitbrain_commands::{ProgramFailure, ScriptFailure, ScriptOutcome};
use splitbrain_core::base::NodeName;
use splitbrain_core::trace::{Exhibit, StopReason};
use splitbrain_diagram::{
    Diagram, DrawnFinding, DrawnMessage, DrawnOperation, Fate, NO_ANSWER, TimePoint, TimedOutcome,
};
use splitbrain_logs::{exception_in, last_output};

/// What the operating system says about a failed start, each with what the student has to do. Archives from Windows
/// cause both.
const REMEDIES: [(&str, &str); 2] = [
    ("to pass options in shebang lines", "the program has CRLF line endings; convert them to LF"),
    ("Permission denied (os error 13)", "make the program executable with `chmod +x`"),
];

/// What went wrong in programs, but is not in the diagram of their run.
pub(super) struct ProgramEnds {
    /// The first exception in the log of each node.
    pub exceptions: BTreeMap<NodeName, String>,
    /// A client whose program has exited, and was not restarted.
    pub exited_client: Option<NodeName>,
}

/// Returns why a run has not passed.
pub(super) fn reason(outcome: &ScriptOutcome, diagram: &Diagram, ends: &ProgramEnds) -> String {
    let Some(finding) = diagram.findings.first() else {
        let cause = outcome.gaps.iter().find(|gap| gap.is_undecided()).and_then(|gap| gap.message.lines().next());
        return format!(
            "no verdict: {}",
            diagram.undecided.as_deref().or(cause).unwrap_or("a check could not be decided")
        );
    };
    let (headline, is_stop) = (finding.headline(diagram), finding.line.is_none());
    // The exceptions of other nodes are mostly consequences: their connections to this one fail.
    if let Some(exit) =
        outcome.failures.first().filter(|first| !is_stop && first.program == Some(ProgramFailure::Exited))
    {
        let log: Vec<_> = log_lines(exit).collect();
        return headline + &last_output(&log.join("\n"));
    }
    let is_before = |raised: &Raised<'_>| is_stop || raised.moment.is_some_and(|moment| moment <= finding.moment);
    if let Some(raised @ Raised { node, text: exception, .. }) =
        first_exception(diagram, &ends.exceptions).filter(is_before)
    {
        // A program may print an exception that it has handled, so the line also says what came of it.
        let effect = match left_open_by(diagram, &raised) {
            Some(operation) => format!("did not respond to `{}`", operation.request.name()),
            None if is_stop && outcome.stop_reason == Some(StopReason::NodeDied { node }) => "exited".to_owned(),
            None => return format!("{headline}; {node} logged {exception}"),
        };
        return format!("{node} logged {exception}, and {effect}");
    }
    if is_stop {
        return stop_in_words(outcome.stopped.as_deref().unwrap_or(&headline), outcome);
    }
    if let Some(cause) = outcome.failures.first().and_then(|finding| finding.cause.clone()) {
        return cause;
    }
    if let Some(loss) = finding.unrepaired_loss(diagram) {
        // No program can send anything across a cut that the script has left.
        if diagram.faults.iter().any(|fault| fault.kind == "cut" && fault.ended.is_none()) {
            return format!("{headline}; the script never heals the partition");
        }
        return format!("{headline}; {loss}");
    }
    match unanswered_without_fault(diagram).filter(|(_, operation)| operation.begun <= finding.wrong_moment(diagram)) {
        Some((node, operation)) => {
            format!("{node} did not respond to `{}` at {} s; {headline}", operation.text, operation.begun.at)
        }
        None => headline + &console_context(outcome, finding, ends).unwrap_or_default(),
    }
}

/// Returns what explains a failed expectation of a program's output: that a client has exited, which is no failure by
/// itself, or the line before the last one, which is often only a prompt.
fn console_context(outcome: &ScriptOutcome, finding: &DrawnFinding, ends: &ProgramEnds) -> Option<String> {
    let Some(Exhibit::Expectation { .. }) = finding.problems[finding.main_problem()].exhibit else { return None };
    if let Some(client) = ends.exited_client {
        return Some(format!("; {client} had exited"));
    }
    let lines: Vec<_> = log_lines(outcome.failures.first()?).filter(|line| !line.trim().is_empty()).collect();
    let [.., before, last] = lines[..] else { return None };
    Some(format!("; last lines: \"{before}\", \"{last}\""))
}

/// Returns the lines of a program's output that are evidence of a finding.
fn log_lines(finding: &ScriptFailure) -> impl Iterator<Item = &str> {
    finding.finding.evidence.iter().filter_map(|line| line.strip_prefix("| "))
}

/// Returns the first line of the reason why a run was stopped. Of a node that died the last line of its log follows,
/// which has what a shell or a runtime says.
fn stop_in_words(reason: &str, outcome: &ScriptOutcome) -> String {
    let first = reason.lines().next().unwrap_or_default().to_owned();
    let remedy = REMEDIES.iter().find(|(symptom, _)| reason.contains(symptom));
    if let Some((_, remedy)) = remedy {
        return format!("{first}; {remedy}");
    }
    if outcome.stop_reason.is_some_and(StopReason::is_death)
        && let Some(last) = outcome.stop_log.iter().map(|line| line.trim()).rfind(|line| !line.is_empty())
        && !first.contains(last)
    {
        return format!("{first}; last log line: {last}");
    }
    first
}

/// An exception that a node has written.
struct Raised<'e> {
    node: NodeName,
    /// The moment of its step. `None` if the node died in that step, which the trace then does not have.
    moment: Option<TimePoint>,
    text: &'e str,
}

fn first_exception<'e>(diagram: &Diagram, exceptions: &'e BTreeMap<NodeName, String>) -> Option<Raised<'e>> {
    let raised = exceptions.iter().map(|(node, text)| {
        let step = diagram.steps.iter().find(|step| step.node == *node && exception_in(&step.log).is_some());
        Raised { node: *node, moment: step.map(|step| step.moment), text }
    });
    raised.min_by_key(|raised| (raised.moment.is_none(), raised.moment))
}

/// Returns the operations that got no answer, each with its first request.
fn unanswered(diagram: &Diagram) -> impl Iterator<Item = (&DrawnOperation, &DrawnMessage)> {
    let is_silent = |operation: &&DrawnOperation| {
        operation.outcome == TimedOutcome::Unknown && [NO_ANSWER, "ERR_TIMEOUT"].contains(&&*operation.answer)
    };
    diagram.operations.iter().filter(is_silent).filter_map(|operation| {
        let later = &diagram.messages[diagram.messages.partition_point(|message| message.sent < operation.begun)..];
        Some((operation, later.iter().find(|message| message.from == operation.client)?))
    })
}

/// Returns the first operation that a node has left open at its exception or later.
fn left_open_by<'d>(diagram: &'d Diagram, raised: &Raised<'_>) -> Option<&'d DrawnOperation> {
    let mut of_node = unanswered(diagram).filter(|(_, request)| request.to == raised.node);
    let found = of_node.find(|(operation, request)| match raised.moment {
        Some(moment) => is_open_at(operation, moment),
        // A run that stops leaves other requests open too, but only one is on its way in at that instant.
        None => request.fate == Fate::Open && operation.ended.is_none(),
    });
    found.map(|(operation, _)| operation)
}

/// Returns the first operation that a server did not answer although no fault was in force, with that server.
fn unanswered_without_fault(diagram: &Diagram) -> Option<(NodeName, &DrawnOperation)> {
    let is_disturbed = |operation: &DrawnOperation| {
        let mut faults = diagram.faults.iter().filter(|fault| is_open_at(operation, fault.begun));
        faults.any(|fault| fault.ended.is_none_or(|ended| ended > operation.begun))
    };
    let found =
        unanswered(diagram).find(|(operation, request)| request.fate == Fate::Arrived && !is_disturbed(operation));
    found.map(|(operation, request)| (request.to, operation))
}

fn is_open_at(operation: &DrawnOperation, moment: TimePoint) -> bool {
    operation.ended.is_none_or(|ended| ended > moment)
}
