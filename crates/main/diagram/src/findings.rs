//! The verdict of a run: its findings, the operation that each is about, and one sentence for each.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Time, counted, listed};
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{Exhibit, LostElement, Problem, WriteConflict};

use crate::words::visible;
use crate::{Diagram, DrawnOperation, Note, NoteKind, StepKind, TimePoint, TimedOutcome};

/// A check that failed, or the reason why the run could not continue.
#[derive(Debug)]
pub struct DrawnFinding {
    /// When the finding was reported. The wrong answer may have come much earlier.
    pub moment: TimePoint,
    /// The line of the script; `None` if the run was stopped, or the finding is about no line.
    pub line: Option<usize>,
    /// The finding as it was printed.
    pub text: String,
    /// The problems, at least one. A finding of a trace that has none is its own problem.
    pub problems: Vec<Problem>,
    /// The lines that the terminal has shown below the finding.
    pub explanation: Vec<String>,
    /// The index in [`Diagram::reads`] of the differing states that the failed command has read, if it has.
    pub differing_read: Option<usize>,
}

impl DrawnFinding {
    /// Returns the index of the operation to look at first: the one with the wrong answer, or the one whose effect is
    /// lost. `None` if the finding names none, or the record leaves it out.
    #[must_use]
    pub fn operation(&self, diagram: &Diagram) -> Option<usize> {
        let problem = &self.problems[self.main_problem()];
        let lost = match &problem.exhibit {
            Some(Exhibit::Elements { lost, .. }) => lost.first().map(|element| element.added),
            _ => None,
        };
        // The answer that comes last is the one that closes a cycle.
        let wrong = problem.wrong.iter().filter_map(|event| diagram.operation_of(*event));
        let last_wrong = wrong.max_by_key(|index| diagram.operations[*index].ended);
        let named = |events: &[u64]| events.iter().find_map(|event| diagram.operation_of(*event));
        named(lost.as_slice()).or(last_wrong).or_else(|| named(&problem.witnesses))
    }

    /// Returns the moment at which the run went wrong, as far as the finding shows it.
    #[must_use]
    pub fn wrong_moment(&self, diagram: &Diagram) -> TimePoint {
        let operation = self.operation(diagram).map(|index| &diagram.operations[index]);
        // The last step at a time is the first moment that shows all that has happened at that time.
        let steps_until = |at| &diagram.steps[..diagram.steps.partition_point(|step| step.moment.at <= at)];
        let step = self.problems[self.main_problem()].at.and_then(|at| steps_until(at).last());
        let answered = operation.map(|operation| operation.ended.unwrap_or(operation.begun));
        answered.or(step.map(|step| step.moment)).unwrap_or(self.moment)
    }

    /// Returns what is wrong, in one sentence.
    #[must_use]
    pub fn headline(&self, diagram: &Diagram) -> String {
        visible(&diagram.services.describe(|| self.in_one_sentence(diagram)))
    }

    fn in_one_sentence(&self, diagram: &Diagram) -> String {
        let problem = &self.problems[self.main_problem()];
        let mut lines = problem.text.lines().map(str::trim);
        let first = lines.next().unwrap_or_default();
        let operation = self.operation(diagram).map(|index| &diagram.operations[index]);
        match (&problem.exhibit, operation) {
            (Some(Exhibit::Register { possible, .. }), Some(operation)) if !possible.is_empty() => {
                format!("not linearizable: {}, but the key held {}", operation.in_words(), possible.join(" or "))
            }
            (Some(Exhibit::Register { .. }), Some(operation)) => format!("not linearizable: {}", operation.in_words()),
            (Some(Exhibit::Elements { lost, more, .. }), _) if !lost.is_empty() => {
                let count = counted((lost.len() + more) as u64, "element");
                format!(
                    "{count} missing at the end; the first is {}, missing from {}{}",
                    lost[0].element,
                    listed(&lost[0].lacking),
                    self.deaths_since(diagram, &lost[0]).unwrap_or_default()
                )
            }
            (Some(Exhibit::Cycle { steps, anomaly, conflict: None, .. }), _) => {
                let (name, meaning) = anomaly_in_words(anomaly);
                let term = if anomaly.is_empty() { String::new() } else { format!(" ({anomaly})") };
                format!("{name}{term}: {meaning}, in a cycle of {} transactions", steps.len())
            }
            (Some(Exhibit::Cycle { anomaly, conflict: Some(WriteConflict { key, .. }), .. }), _) => {
                format!("conflicting writes ({anomaly}): two writes to key {key} cause a cycle in either order")
            }
            // The script's own words for an expectation say what should be, and would read as its opposite behind `✗`.
            (Some(Exhibit::Expectation { expected, found, message: Some(message) }), _) => {
                format!("expected {expected}; found {found} ({message})")
            }
            (Some(Exhibit::Expectation { .. }), _) => first.to_owned(),
            _ if problem.wrong.len() > 1 => first.trim_end_matches(':').to_owned(),
            // A line that ends with a colon only announces the next one.
            _ if first.ends_with(':') => format!("{first} {}", lines.next().unwrap_or_default()),
            _ => first.to_owned(),
        }
    }

    /// Returns a clause about the servers that died since an element was added, of those that accepted it or lack it.
    fn deaths_since(&self, diagram: &Diagram, lost: &LostElement) -> Option<String> {
        let acceptor = diagram.operation_of(lost.added).and_then(|index| diagram.operations[index].server);
        let since = diagram.steps.iter().filter(|step| (lost.added..self.moment.event).contains(&step.moment.event));
        let mut dead: BTreeMap<&str, BTreeSet<NodeName>> = BTreeMap::new();
        for step in since.filter(|step| acceptor == Some(step.node) || lost.lacking.contains(&step.node)) {
            if let StepKind::Died(how) = &step.what {
                dead.entry(how).or_default().insert(step.node);
            }
        }
        let clause = |(how, nodes): (&&str, &BTreeSet<NodeName>)| {
            let verb = match (*how, nodes.len()) {
                ("killed", 1) => "was killed",
                ("killed", _) => "were killed",
                ("crashed", _) => "crashed",
                _ => "exited",
            };
            format!("{} {verb}", listed(nodes.iter()))
        };
        let clauses: Vec<_> = dead.iter().map(clause).collect();
        (!clauses.is_empty()).then(|| format!("; {} after it was added", clauses.join(" and ")))
    }

    /// Returns the index of the problem that is shown first: one that can be drawn, or else one that names a call.
    #[must_use]
    pub fn main_problem(&self) -> usize {
        let names_call = |problem: &Problem| !problem.wrong.is_empty() || !problem.witnesses.is_empty();
        let drawn = self.problems.iter().position(|problem| problem.exhibit.is_some());
        drawn.or_else(|| self.problems.iter().position(names_call)).unwrap_or(0)
    }
}

/// Returns the common name of an anomaly in Adya's notation, and what it means.
fn anomaly_in_words(anomaly: &str) -> (&'static str, &'static str) {
    match anomaly {
        "G0" => ("write cycle", "transactions overwrite each other's writes"),
        "G1c" => ("circular information flow", "transactions depend on each other's writes"),
        "G-single" => ("read skew or lost update", "a transaction does not see a write that must precede it"),
        "G-nonadjacent" => ("long fork", "transactions see writes in contradictory orders"),
        "G2" => ("write skew", "transactions do not see each other's writes"),
        "G0-realtime" => ("reordered writes", "the order of writes contradicts real time"),
        "G1c-realtime" => ("read from the future", "what transactions see contradicts their order in real time"),
        "G-single-realtime" => ("stale read", "a transaction does not see a write that must precede it in real time"),
        _ if anomaly.ends_with("-realtime") => ("stale reads", "what transactions miss contradicts real time"),
        _ => ("no serial order", "each transaction must precede the next"),
    }
}

/// Removes the exhibit of an older trace that has one branch of a case distinction, without its assumption. The text of
/// such a problem has more lines than a heading and the steps, and is shown instead.
pub(super) fn drop_partial_cycle(problem: &mut Problem) {
    let lines = problem.text.lines().count();
    problem
        .exhibit
        .take_if(|exhibit| matches!(exhibit, Exhibit::Cycle { steps, conflict: None, .. } if lines > steps.len() + 1));
}

/// What the checks of a run say about the answer to an operation. An error may be right, and a value wrong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Judgement {
    /// No finding and no expectation names the operation.
    #[default]
    Unjudged,
    /// The script expected the answer, or an order of the operations explains it.
    Right,
    /// A finding refuses the answer.
    Wrong,
}

impl Judgement {
    /// Returns the mark before the text of an operation: `✓ `, `✗ ` or nothing.
    #[must_use]
    pub fn mark(self) -> &'static str {
        match self {
            Self::Unjudged => "",
            Self::Right => "✓ ",
            Self::Wrong => "✗ ",
        }
    }
}

impl DrawnOperation {
    /// Returns the client, the operation and its answer: `c2 get color → ERR_KEY`.
    #[must_use]
    pub fn in_words(&self) -> String {
        format!("{} {} → {}", self.client, self.text, self.brief_answer)
    }
}

impl Diagram {
    /// Returns the index of the operation that began in this event.
    #[must_use]
    pub fn operation_of(&self, event: u64) -> Option<usize> {
        self.operations.binary_search_by_key(&event, |operation| operation.begun.event).ok()
    }

    /// Returns the verdict in one sentence, with `✗`, `?` or `✓` before it. A trace does not say whether golden files were
    /// compared, so the sentence of a run without findings claims no more than that.
    #[must_use]
    pub fn verdict(&self) -> String {
        match (self.findings.first(), &self.failed_test, &self.undecided) {
            (Some(finding), ..) => format!("✗ {}", finding.headline(self)),
            (None, _, Some(reason)) => format!("? no verdict: {}", visible(reason)),
            (None, Some(reason), None) => format!("✗ {}", visible(reason)),
            (None, None, None) if self.is_whole => "✓ no check failed".to_owned(),
            (None, None, None) => "? no check failed in the part of the run that was recorded".to_owned(),
        }
    }

    /// Adds a finding that the trace does not have, at the last step up to this time.
    pub fn add_finding(&mut self, at: Time, text: &str) {
        let step = self.steps.iter().map(|step| step.moment).take_while(|moment| moment.at <= at).last();
        let moment = step.unwrap_or(TimePoint { event: 0, at });
        let note = Note { moment, kind: NoteKind::Finding, text: text.to_owned() };
        self.notes.insert(self.notes.partition_point(|other| other.moment <= moment), note);
        let finding = DrawnFinding {
            moment,
            line: None,
            text: text.to_owned(),
            problems: vec![text.to_owned().into()],
            explanation: Vec::new(),
            differing_read: None,
        };
        self.findings.insert(self.findings.partition_point(|other| other.moment <= moment), finding);
    }

    /// Adds the warnings of the run that its trace omits, after the last note.
    pub fn add_missing_warnings(&mut self, gaps: &[Finding]) {
        let moment = self.notes.last().map_or(TimePoint { event: 0, at: Time(0) }, |note| note.moment);
        for gap in gaps {
            let is_same = |note: &Note| note.kind == NoteKind::Warning && gap.message.starts_with(&note.text);
            if !gap.is_undecided() && !self.notes.iter().any(is_same) {
                self.add_gap(moment, gap);
            }
        }
    }

    /// Adds a gap that is not an event, as a warning.
    pub(super) fn add_gap(&mut self, moment: TimePoint, gap: &Finding) {
        let text = gap.line.map_or_else(|| gap.to_string(), |line| format!("line {line}: {gap}"));
        if gap.is_undecided() && self.undecided.is_none() {
            self.undecided = text.lines().next().map(str::to_owned);
        }
        let index = self.notes.partition_point(|other| other.moment <= moment);
        self.notes.insert(index, Note { moment, kind: NoteKind::Warning, text });
    }

    /// Returns the class with which pages and pictures colour the verdict: `wrong`, `undecided` or `right`.
    pub(super) fn verdict_class(&self) -> &'static str {
        match (self.findings.first(), &self.failed_test, &self.undecided) {
            (Some(_), ..) | (None, Some(_), None) => "wrong",
            (None, None, None) if self.is_whole => "right",
            _ => "undecided",
        }
    }

    /// Marks the operations that findings name.
    pub(super) fn judge_operations(&mut self) {
        let mut judged = Vec::new();
        for problem in self.findings.iter().flat_map(|finding| &finding.problems) {
            if let Some(Exhibit::Register { order, .. }) = &problem.exhibit {
                judged.extend(order.iter().map(|event| (*event, Judgement::Right)));
            }
            judged.extend(problem.wrong.iter().map(|event| (*event, Judgement::Wrong)));
        }
        for (event, judgement) in judged {
            if let Some(operation) = self.operation_of(event).map(|index| &mut self.operations[index]) {
                // An order may have a write without an answer, and there is nothing right about that.
                let has_answer = operation.outcome != TimedOutcome::Unknown;
                if has_answer || judgement == Judgement::Wrong {
                    operation.judgement = operation.judgement.max(judgement);
                }
            }
        }
    }
}
