//! `verify`: checks the run so far, by the answers of clients and the state of servers.
//!
//! To add a check, add a row to [`CHECKS`], and a function that checks the run to one of the files beside this one.

mod answers;
mod availability;
mod chains;
mod durability;
mod events;
mod recovery;

use splitbrain_checker::consistency::{Guarantee, verdict_word};
use splitbrain_checker::workload::{NO_SUCCESSFUL_READ, has_only_failed_reads};
use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::gap::{Gap, GapKind, Impact, REMEDIES};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;
use splitbrain_script::{Choice, Choices, CommandInfo, Phase, arguments};

use crate::cluster::{RunError, ServerProgram};
use crate::experiment::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::experiment::state::{Evidence, Experiment, FailureReport, Settings};

pub use recovery::has_late_messages;

/// A property that a run must have.
#[derive(Clone, Copy, Debug)]
pub struct RunCheck {
    name: &'static str,
    summary: &'static str,
    /// Whether servers with this program promise the property. `verify all` leaves out properties that are not
    /// promised.
    is_promised: fn(&ServerProgram) -> bool,
    /// Whether damaged disks can be the cause of a violation.
    needs_disks: bool,
    judge: fn(&mut Experiment, &Evidence) -> Result<RunVerdict, RunError>,
}

/// The result of a check, with the evidence in words.
struct RunVerdict {
    /// `None` if nothing has happened that could be checked.
    verdict: Option<Verdict>,
    text: String,
    /// The violations that the text describes, as far as they name calls.
    problems: Vec<Problem>,
    /// The kind of the violation, if the check tells kinds apart.
    kind: Option<FailureKind>,
}

impl RunVerdict {
    fn holds(text: impl Into<String>) -> Self {
        Self { verdict: Some(Verdict::Passed), ..Self::nothing(text) }
    }

    fn violated(text: impl Into<String>) -> Self {
        Self { verdict: Some(Verdict::Failed), ..Self::nothing(text) }
    }

    /// Returns a violation of one line. `kind` makes its kind from that line.
    fn violated_as(text: String, kind: impl FnOnce(String) -> FailureKind) -> Self {
        Self { kind: Some(kind(first_line(&text))), ..Self::violated(text) }
    }

    fn violated_by(problem: Problem) -> Self {
        Self { verdict: Some(Verdict::Failed), text: problem.text.clone(), problems: vec![problem], kind: None }
    }

    fn undecided(text: impl Into<String>) -> Self {
        Self { verdict: Some(Verdict::Undecided), ..Self::nothing(text) }
    }

    /// Returns a result without a verdict. `why` says why nothing could be checked.
    fn nothing(why: impl Into<String>) -> Self {
        Self { verdict: None, text: why.into(), problems: Vec::new(), kind: None }
    }
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().to_owned()
}

fn by_consensus(program: &ServerProgram) -> bool {
    program.consistency() == Consistency::Consensus
}

/// All checks. Those that let time pass are the last, so that the others check the run as the script has left it.
const CHECKS: [RunCheck; 10] = [
    RunCheck {
        name: "linearizable",
        summary: "each operation appears to take effect atomically between its invocation and its completion",
        is_promised: by_consensus,
        needs_disks: true,
        judge: |experiment, evidence| Ok(answers::judge_history(experiment, evidence, Guarantee::Linearizable)),
    },
    RunCheck {
        name: "sequential",
        summary: "operations appear to take effect in one total order that preserves each client's own order",
        // This is not promised by itself: servers with consensus promise `linearizable`, which implies it.
        is_promised: |_| false,
        needs_disks: true,
        judge: |experiment, evidence| Ok(answers::judge_history(experiment, evidence, Guarantee::Sequential)),
    },
    RunCheck {
        name: "sessions",
        summary: "each client gets read-your-writes, monotonic reads, monotonic writes and writes-follow-reads",
        is_promised: |program| !by_consensus(program),
        needs_disks: true,
        judge: answers::judge_clients,
    },
    RunCheck {
        name: "leaders",
        summary: "no two servers were leader in the same term",
        is_promised: |program| by_consensus(program) && events::has_exclusive_terms(program),
        needs_disks: true,
        judge: events::judge_leaders,
    },
    RunCheck {
        name: MESSAGES,
        summary: "no message was delivered without being sent, and each sent message is accounted for as delivered, \
                  dropped or still pending",
        is_promised: |_| true,
        needs_disks: false,
        judge: events::judge_messages,
    },
    RunCheck {
        name: "durable",
        summary: "every acknowledged write is on a majority of the disks, and no log contains a request twice",
        is_promised: |program| by_consensus(program) && matches!(program, ServerProgram::Protocol(_)),
        needs_disks: true,
        judge: durability::judge_disks,
    },
    RunCheck {
        name: "chains",
        summary: "each block contains the previous block's hash and a valid proof of work; under a consensus protocol, \
                  no two servers have different blocks at the same position",
        is_promised: |program| matches!(program, ServerProgram::Protocol(_)),
        needs_disks: true,
        judge: chains::judge_chains,
    },
    RunCheck {
        name: "available",
        summary: "each client that can reach a healthy majority can complete a new write and a new read; a majority is \
                  healthy if its servers are running and connected, and neither they nor the links between them have \
                  injected faults",
        // This is not promised for every fault: a leader stays as long as its heartbeats arrive, even if no other
        // message does.
        is_promised: |_| false,
        needs_disks: true,
        judge: availability::judge_availability,
    },
    RunCheck {
        name: recovery::CONVERGED,
        summary: "after `stabilize`, connected servers have the same state; under the gossip protocol, they must also \
                  hold the newest value of each key",
        is_promised: |_| true,
        needs_disks: true,
        judge: recovery::judge_convergence,
    },
    RunCheck {
        name: "progress",
        summary: "once all faults are cleared and all servers run, each client completes a new write and a new read",
        is_promised: by_consensus,
        needs_disks: true,
        judge: recovery::judge_progress,
    },
];

/// The name of the only check that is about the network, and says nothing about the servers.
const MESSAGES: &str = "messages";

/// The name of all checks that servers promise to pass.
const ALL: &str = "all";

arguments! {
    /// `verify CHECK`
    pub struct Verify { check: WantedChecks }
}

/// The checks that a `verify` command selects.
#[derive(Clone, Copy, Debug)]
pub enum WantedChecks {
    One(&'static RunCheck),
    /// All properties that the servers promise.
    All,
}

impl Choices for WantedChecks {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        let all = Choice::word(ALL, Self::All);
        CHECKS.iter().map(|check| Choice::word(check.name, Self::One(check))).chain([all]).collect()
    }
}

impl Command for Verify {
    fn info() -> CommandInfo {
        let all = (ALL, "checks every property that the protocol guarantees, except `available`, in the order above");
        CommandInfo {
            name: "verify",
            phase: Phase::TakesTime,
            summary: "Check a property of the run so far. If it is violated, fail the run (exit code 1) and show \
                      evidence.",
            details: "The command prints what was checked and which faults occurred during the run. If there was \
                      nothing to check, the run neither passes nor fails: it is undecided (exit code 5). `verify \
                      available` leaves all current faults active. Some faults can make even a correct implementation \
                      fail the `available` check, so `verify all` omits that check. `verify converged` first runs \
                      `stabilize`, which waits for the servers to reach the same state. `verify progress` first clears \
                      network and disk faults, cancels scheduled crashes, restarts dead servers and resumes paused \
                      servers. In the `available` and `progress` checks, each client writes and then reads a key of \
                      its own (`verify/C` for client C). Both operations must complete within 20 election timeouts.",
            glossary: CHECKS.iter().map(|check| (check.name, check.summary)).chain([all]).collect(),
            example: "verify linearizable",
            scripts: &[
                "verify/each-check-by-its-name",
                "verify/consensus-is-linearizable-while-a-leader-crashes",
                "verify/a-majority-goes-on-without-a-leader-that-hears-nobody",
                "verify/gossip-keeps-its-promises-across-a-partition",
            ],
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        // The evidence is cloned, because checks change `experiment` while they read it. Clones share the data.
        let Some(evidence) = experiment.evidence.clone() else {
            let text = "no history was recorded, because the script did not contain `verify` when the run started";
            return tell(experiment, "verify", &RunVerdict::undecided(text));
        };
        match self.check {
            WantedChecks::One(check) => {
                let mut judged = check.judge(experiment, &evidence)?;
                let rests_on_reads = ["linearizable", "sequential"].contains(&check.name);
                if judged.verdict == Some(Verdict::Passed)
                    && rests_on_reads
                    && has_only_failed_reads(&evidence.operations())
                {
                    let message = format!("{NO_SUCCESSFUL_READ}; add a `get` after the faults");
                    experiment.report_gap(Gap::new(GapKind::NoEvidence, Impact::Undecided, message))?;
                }
                if judged.verdict == Some(Verdict::Passed) {
                    judged.text.push_str(&format!("; the run had {}", evidence.notes().exercised()));
                }
                tell(experiment, check.name, &judged)
            }
            WantedChecks::All => judge_promises(experiment, &evidence),
        }
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_evidence = true;
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NODE_PROTOCOL, may_lack_evidence: true, ..CommandFacts::default() }
    }
}

impl RunCheck {
    /// Executes the check. A violation becomes undecided if the script has damaged disks, and these can be its cause.
    fn judge(&self, experiment: &mut Experiment, evidence: &Evidence) -> Result<RunVerdict, RunError> {
        let judged = (self.judge)(experiment, evidence)?;
        if judged.verdict == Some(Verdict::Passed) {
            experiment.reports.passed_checks.insert(self.name);
            experiment.reports.judgments += u64::from(self.name != MESSAGES);
        }
        if judged.verdict != Some(Verdict::Failed) || !self.needs_disks || !experiment.has_lost_disks() {
            return Ok(judged);
        }
        let (first, rest) = judged.text.split_once('\n').unwrap_or((&judged.text, ""));
        let text = format!("{first}; this is inconclusive because the script damaged disks\n{rest}");
        Ok(RunVerdict::undecided(text.trim_end().to_owned()))
    }
}

/// Executes the checks of all properties that the servers promise. Checks without evidence are left out.
fn judge_promises(experiment: &mut Experiment, evidence: &Evidence) -> Result<(), RunError> {
    let program = experiment.settings.server_program.clone();
    let (mut verdicts, judgments) = (Vec::new(), experiment.reports.judgments);
    // This is noted before `progress` adds operations of its own.
    let had_no_success = evidence.operations().is_empty() || has_only_failures(evidence);
    let mut skipped = Vec::new();
    let promises = experiment.settings.promises.clone();
    let is_promised = |check: &&RunCheck| promises.get(check.name).copied().unwrap_or((check.is_promised)(&program));
    for check in CHECKS.iter().filter(is_promised) {
        let judged = check.judge(experiment, evidence)?;
        if let Some(verdict) = judged.verdict {
            tell(experiment, check.name, &judged)?;
            verdicts.push(verdict);
        } else {
            skipped.push(format!("`{}`", check.name));
        }
    }
    // The network delivers messages even if servers answer nothing. That is enough only for who has asked for just that.
    let wants_more = promises.get(MESSAGES) != Some(&true) && CHECKS.iter().filter(is_promised).count() > 1;
    let lacks_evidence = wants_more && experiment.reports.judgments == judgments && has_only_failures(evidence);
    match verdicts.iter().max() {
        Some(Verdict::Passed) if lacks_evidence => {
            tell(experiment, ALL, &RunVerdict::nothing("no operation succeeded, so only the network was checked"))?;
        }
        None => tell(experiment, ALL, &RunVerdict::nothing("nothing happened that could be checked"))?,
        Some(Verdict::Passed) => {
            let (checks, exercised) = (counted(verdicts.len() as u64, "check"), evidence.notes().exercised());
            tell(experiment, ALL, &RunVerdict::holds(format!("{checks}; the run had {exercised}")))?;
            if had_no_success && !skipped.is_empty() {
                let skipped = skipped.join(", ");
                // Not an event, so that the transcripts of such scripts stay as they are.
                let text = format!("all: no operation in the script succeeded, so `verify` skipped {skipped}");
                experiment.report_gap(Gap::warning(GapKind::NoEvidence, text))?;
            }
        }
        // The checks that did not pass were reported one by one.
        Some(_) => {}
    }
    if program.has_unknown_agreement() {
        experiment.warn(&RunWarning::AgreementUnknown)?;
    }
    Ok(())
}

/// Returns whether clients have invoked operations, and none of them has shown anything about a key.
fn has_only_failures(evidence: &Evidence) -> bool {
    let operations = evidence.operations();
    !operations.is_empty() && operations.iter().all(|call| call.succeeded().is_none() && !call.is_mismatch())
}

/// Returns the message of a violation. A `reason` that lists its problems begins with a line that counts what was
/// checked.
fn violation_in_words(name: &str, reason: &str, problems: &[Problem]) -> String {
    let is_list = problems.first().is_some_and(|problem| problem.text != reason);
    let text = match reason.split_once('\n') {
        Some((checked, list)) if is_list => format!("the `{name}` check found a violation ({checked})\n{list}"),
        Some(_) | None => format!("the `{name}` check found a violation: {reason}"),
    };
    text.replace('\n', "\n  ")
}

/// Reports the verdict of a check: prints a success, reports a violation as a finding, and warns of any other verdict.
fn tell(
    experiment: &mut Experiment,
    name: &str,
    RunVerdict { verdict, text: reason, problems, kind }: &RunVerdict,
) -> Result<(), RunError> {
    let has_evidence = verdict.is_some();
    // Without evidence the verdict is `undecided`.
    let verdict = verdict.unwrap_or(Verdict::Undecided);
    let text = format!("{name}: {}: {}", verdict_word(verdict), reason.replace('\n', "\n  "));
    match verdict {
        Verdict::Passed => experiment.print(&text),
        Verdict::Failed => {
            let kind = kind.clone().unwrap_or_else(|| FailureKind::Violation { reason: first_line(reason) });
            let text = violation_in_words(name, reason, problems);
            experiment.report(FailureReport { check: name, kind, text, frozen: name.to_owned(), problems }, None)
        }
        _ if has_evidence => {
            experiment.warn_with_details(&RunWarning::Undecided(GapKind::Inconclusive, text), REMEDIES)
        }
        _ => {
            let remedy = "put the check after operations that succeed, on servers to which it applies";
            experiment.warn_with_details(&RunWarning::Undecided(GapKind::NoEvidence, text), remedy)
        }
    }
}
