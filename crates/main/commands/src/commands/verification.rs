//! `verify`: checks the run so far, by the answers of clients and the state of servers.
//!
//! To add a check, add a row to [`CHECKS`], and a function that checks the run to one of the files beside this one.

mod all;
mod answers;
mod availability;
mod chains;
mod dump_evidence;
mod durability;
mod events;
mod lost_writes;
mod negation;
mod read_back;
mod recovery;
mod unchecked;

pub use dump_evidence::test_doubtful_dumps;
pub use recovery::{can_probe, next_probe};
pub use unchecked::check_the_unchecked;

use splitbrain_checker::consistency::verdict_word;
use splitbrain_checker::workload::has_only_failed_reads;
use splitbrain_core::base::Verdict;
use splitbrain_core::finding::{Code, Finding, GapKind, REMEDIES};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_protocols::Consistency;
use splitbrain_script::{Choice, Choices, CommandInfo, Phase, arguments};
use splitbrain_system::{Evidence, Settings};

use crate::command::{Command, CommandFacts, Statement, SystemNeed};
use crate::judge::{CheckOutcome, CheckViolation, RenderedViolation, ResponseCheck, UndecidedCause};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram, SystemPart};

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
    /// What a system must offer for a `verify` with the name of this check.
    system_need: SystemNeed,
    evaluate: fn(&mut Experiment, &Evidence) -> Result<PropertyOutcome, RunError>,
}

/// The result of the check of a property.
type PropertyOutcome = CheckOutcome<PropertyViolation>;

/// The evidence that a property is violated.
struct PropertyViolation {
    text: String,
    /// The violations that the text describes, as far as they name calls.
    problems: Vec<Problem>,
    /// The kind of the violation, if the check tells kinds apart.
    kind: Option<FailureKind>,
    /// Whether the violation was complete before any disk was damaged.
    precedes_damage: bool,
}

impl PropertyViolation {
    fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), problems: Vec::new(), kind: None, precedes_damage: false }
    }

    /// Returns a violation of one line. `kind` makes its kind from that line.
    fn of_kind(text: String, kind: impl FnOnce(String) -> FailureKind) -> Self {
        Self { kind: Some(kind(first_line(&text))), ..Self::new(text) }
    }

    fn of_problem(problem: Problem) -> Self {
        let text = problem.text.clone();
        Self { problems: vec![problem], ..Self::new(text) }
    }
}

impl From<PropertyViolation> for PropertyOutcome {
    fn from(violation: PropertyViolation) -> Self {
        Self::Violated(violation)
    }
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().to_owned()
}

fn by_consensus(program: &ServerProgram) -> bool {
    program.consistency() == Consistency::Consensus
}

/// All checks. Those that let time pass are the last, so that the others check the run as the script has left it.
const CHECKS: [RunCheck; 11] = [
    RunCheck {
        name: LINEARIZABLE,
        summary: "each operation appears to take effect atomically between its invocation and its completion",
        is_promised: |program| ResponseCheck::promised_by(program) == ResponseCheck::Linearizable,
        needs_disks: true,
        system_need: SystemNeed::Operations,
        evaluate: |experiment, evidence| Ok(answers::check_history(experiment, evidence, ResponseCheck::Linearizable)),
    },
    RunCheck {
        name: ORDERED,
        summary: "writes are linearizable, and each read returns a value that its key has had, or none",
        is_promised: |program| ResponseCheck::promised_by(program) == ResponseCheck::Ordered,
        needs_disks: true,
        system_need: SystemNeed::Operations,
        evaluate: |experiment, evidence| Ok(answers::check_history(experiment, evidence, ResponseCheck::Ordered)),
    },
    RunCheck {
        name: SEQUENTIAL,
        summary: "operations appear to take effect in one total order that preserves each client's own order",
        // This is not promised by itself: servers with consensus promise `linearizable`, which implies it.
        is_promised: |_| false,
        needs_disks: true,
        system_need: SystemNeed::Operations,
        evaluate: |experiment, evidence| Ok(answers::check_history(experiment, evidence, ResponseCheck::Sequential)),
    },
    RunCheck {
        name: SESSIONS,
        summary: "each client gets read-your-writes, monotonic reads, monotonic writes and writes-follow-reads",
        is_promised: |program| !by_consensus(program) && program.networked().is_none(),
        needs_disks: true,
        system_need: SystemNeed::NodeProtocol("do not stamp their writes"),
        evaluate: |experiment, evidence| Ok(answers::check_sessions(experiment, evidence)),
    },
    RunCheck {
        name: LEADERS,
        summary: "no two servers were leader in the same term",
        is_promised: |program| by_consensus(program) && events::has_exclusive_terms(program),
        needs_disks: true,
        system_need: SystemNeed::NodeProtocol("do not report their terms"),
        evaluate: events::check_leaders,
    },
    RunCheck {
        name: MESSAGES,
        summary: "no message was delivered without being sent, and each sent message is accounted for as delivered, \
                  dropped or still pending",
        is_promised: |program| program.networked().is_none(),
        needs_disks: false,
        system_need: SystemNeed::NodeProtocol("exchange packets, which this check does not count"),
        evaluate: events::check_message_counts,
    },
    RunCheck {
        name: DURABLE,
        summary: "every acknowledged write is on a majority of the disks, and no log contains a request twice",
        is_promised: |program| by_consensus(program) && matches!(program, ServerProgram::Protocol(_)),
        needs_disks: true,
        system_need: SystemNeed::BuiltInLogs,
        evaluate: durability::check_durability,
    },
    RunCheck {
        name: CHAINS,
        summary: "each block contains the previous block's hash and a valid proof of work; under a consensus protocol, \
                  no two servers have different blocks at the same position",
        is_promised: |program| {
            let shows_chain = program.networked().is_some_and(|spec| spec.offers(SystemPart::Chain));
            matches!(program, ServerProgram::Protocol(_)) || shows_chain && by_consensus(program)
        },
        needs_disks: true,
        system_need: SystemNeed::Part(SystemPart::Chain),
        evaluate: chains::check_chains,
    },
    RunCheck {
        name: AVAILABLE,
        summary: "each client that can reach a healthy majority can complete a new write and a new read; a majority is \
                  healthy if its servers are running and connected, and neither they nor the links between them have \
                  injected faults",
        // This is not promised for every fault: a leader stays as long as its heartbeats arrive, even if no other
        // message does.
        is_promised: |_| false,
        needs_disks: true,
        system_need: SystemNeed::Part(SystemPart::Put),
        evaluate: availability::check_availability,
    },
    RunCheck {
        name: recovery::CONVERGED,
        summary: "after `stabilize`, connected servers have the same state; under the gossip protocol, they must also \
                  hold the newest value of each key",
        is_promised: |_| true,
        needs_disks: true,
        system_need: SystemNeed::State,
        evaluate: recovery::check_convergence,
    },
    RunCheck {
        name: recovery::PROGRESS,
        summary: "once all faults are cleared and all servers run, each client completes a new write and a new read",
        is_promised: by_consensus,
        needs_disks: true,
        system_need: SystemNeed::Part(SystemPart::Put),
        evaluate: recovery::check_progress,
    },
];

const LINEARIZABLE: &str = ResponseCheck::Linearizable.name();
const ORDERED: &str = ResponseCheck::Ordered.name();
const SEQUENTIAL: &str = ResponseCheck::Sequential.name();
const SESSIONS: &str = ResponseCheck::Sessions.name();
const AVAILABLE: &str = "available";
const LEADERS: &str = "leaders";
const DURABLE: &str = "durable";
const CHAINS: &str = "chains";

/// The name of the only check that is about the network, and says nothing about the servers.
const MESSAGES: &str = "messages";

/// The name of all checks that servers promise to pass.
const ALL: &str = "all";

/// Why nothing can be checked in a run without evidence.
const NO_HISTORY: &str = "no history was recorded, because the script did not contain `verify` when the run started";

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
        let all = (
            ALL,
            "checks every property that the protocol guarantees, except `available`, in the order above, and that no acknowledged write is lost (`read-back`)",
        );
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
                      its own (`verifyc1` for c1; on built-in servers `verify/c1`). Both operations must complete \
                      within 20 election timeouts. `verify all` also reads the written keys back from every server. \
                      As the last line, it first ends all faults. It prints one line, and `-v` shows each check. \
                      To assert that a property is violated, write `! verify CHECK`.",
            glossary: CHECKS.iter().map(|check| (check.name, check.summary)).chain([all]).collect(),
            example: "verify linearizable",
            scripts: &[
                "verify/each-check-by-its-name",
                "verify/consensus-is-linearizable-while-a-leader-crashes",
                "verify/a-majority-goes-on-without-a-leader-that-hears-nobody",
                "verify/gossip-keeps-its-promises-across-a-partition",
            ],
            is_check: true,
            can_be_negated: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        // The evidence is cloned, because checks change `experiment` while they read it. Clones share the data.
        let Some(evidence) = experiment.system().evidence().cloned() else {
            return conclude(experiment, "verify", PropertyOutcome::inconclusive(NO_HISTORY));
        };
        match self.check {
            WantedChecks::One(check) => verify_one(experiment, &evidence, check),
            WantedChecks::All => all::verify_all(experiment, &evidence),
        }
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_evidence = true;
    }

    fn facts(&self) -> CommandFacts<'_> {
        match self.check {
            WantedChecks::One(check) => check.system_need.facts(),
            WantedChecks::All => SystemNeed::Promises.facts(),
        }
    }
}

/// Returns the checks of `verify all`.
fn promised_checks(experiment: &Experiment) -> Vec<&'static RunCheck> {
    let Settings { server_program, promises, .. } = experiment.settings();
    let is_promised =
        |check: &&RunCheck| promises.get(check.name).copied().unwrap_or((check.is_promised)(server_program));
    CHECKS.iter().filter(is_promised).collect()
}

fn verify_one(experiment: &mut Experiment, evidence: &Evidence, check: &RunCheck) -> Result<(), RunError> {
    let outcome = match check.evaluate(experiment, evidence)? {
        PropertyOutcome::Held(examined) => {
            let rests_on_reads = [LINEARIZABLE, ORDERED, SEQUENTIAL].contains(&check.name);
            if rests_on_reads && has_only_failed_reads(&evidence.operations()) {
                experiment.report(answers::failed_reads_gap())?;
            }
            if check.name == SESSIONS {
                answers::warn_of_failed_reads(experiment, evidence)?;
            }
            if check.name == recovery::CONVERGED && !examined.is_sufficient() {
                let message = "`verify converged` compared no two servers; heal the network and restart servers first";
                experiment.report(Finding::new(Code::ComparedOneServer, message))?;
            }
            let description = format!("{}; the run had {}", examined.description(), evidence.notes().exercised());
            let compares_state = [recovery::CONVERGED, CHAINS].contains(&check.name);
            if compares_state
                && read_back::Occasion::of(experiment).is_last
                && !test_doubtful_dumps(experiment, true)?.is_empty()
            {
                let reason = "the state that the servers show is no evidence".to_owned();
                return conclude(experiment, check.name, PropertyOutcome::NotApplicable(reason));
            }
            PropertyOutcome::Held(examined).described_as(description)
        }
        // The script has asked for this very check, so it cannot pass without it.
        PropertyOutcome::NotApplicable(reason) => PropertyOutcome::no_evidence(reason),
        other @ (PropertyOutcome::Violated(_) | PropertyOutcome::Undecided(_)) => other,
    };
    conclude(experiment, check.name, outcome)
}

impl RunCheck {
    /// Executes the check. A violation becomes undecided if the script has damaged disks, and these can be its cause.
    fn evaluate(&self, experiment: &mut Experiment, evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
        experiment.judge_mut().begin_check();
        let outcome = (self.evaluate)(experiment, evidence)?;
        Ok(self.weigh(experiment, evidence, outcome))
    }

    fn weigh(&self, experiment: &mut Experiment, evidence: &Evidence, outcome: PropertyOutcome) -> PropertyOutcome {
        answers::note_coverage(experiment, evidence, self.name, &outcome);
        match &outcome {
            PropertyOutcome::Held(_) => {
                experiment.judge_mut().note_pass(self.name);
            }
            PropertyOutcome::Violated(violation) => {
                if self.needs_disks && experiment.has_lost_disks() && !violation.precedes_damage {
                    return excuse_by_damaged_disks(violation);
                }
            }
            PropertyOutcome::Undecided(_) | PropertyOutcome::NotApplicable(_) => {}
        }
        outcome
    }
}

fn excuse_by_damaged_disks(violation: &PropertyViolation) -> PropertyOutcome {
    let (first, rest) = violation.text.split_once('\n').unwrap_or((&violation.text, ""));
    let text = format!("{first}; this is inconclusive because the script damaged disks\n{rest}");
    PropertyOutcome::inconclusive(text.trim_end())
}

/// Returns the message of a violation. A `reason` that lists its problems begins with a line that counts what was
/// checked.
fn describe_violation(name: &str, reason: &str, problems: &[Problem]) -> String {
    let is_list = problems.first().is_some_and(|problem| problem.text != reason);
    let text = match reason.split_once('\n') {
        Some((checked, list)) if is_list => format!("the `{name}` check found a violation ({checked})\n{list}"),
        Some(_) | None => format!("the `{name}` check found a violation: {reason}"),
    };
    text.replace('\n', "\n  ")
}

/// Returns the line that states the verdict of a check. Transcripts contain it.
fn verdict_line(name: &str, verdict: Verdict, text: &str) -> String {
    format!("{name}: {}: {}", verdict_word(verdict), text.replace('\n', "\n  "))
}

/// Returns the cause of an undecided check with the name of the check, and a remedy.
fn cause_with_remedy(name: &str, cause: &UndecidedCause) -> UndecidedCause {
    let remedy = if cause.kind == GapKind::NoEvidence && name == "sessions" {
        "let a client read a key right after it has written that key"
    } else if cause.kind == GapKind::NoEvidence {
        "put the check after operations that succeed, on servers to which it applies"
    } else {
        REMEDIES
    };
    UndecidedCause::new(cause.kind, verdict_line(name, Verdict::Undecided, &cause.text)).with_remedy(remedy)
}

/// Puts the result of a check into words, prints it if the check held, and passes it on.
fn conclude(experiment: &mut Experiment, name: &str, outcome: PropertyOutcome) -> Result<(), RunError> {
    let outcome = match outcome {
        PropertyOutcome::Held(examined) => {
            experiment.print_pass(&verdict_line(name, Verdict::Passed, examined.description()))?;
            CheckOutcome::Held(examined)
        }
        PropertyOutcome::Violated(PropertyViolation { text, problems, kind, .. }) => {
            let kind = kind.unwrap_or_else(|| FailureKind::Violation { reason: first_line(&text) });
            let code = Code::named(name).expect("each check has a code");
            let finding = Finding::new(code, describe_violation(name, &text, &problems));
            CheckOutcome::Violated(CheckViolation::Property(RenderedViolation { finding, kind, problems }))
        }
        PropertyOutcome::Undecided(cause) => CheckOutcome::Undecided(cause_with_remedy(name, &cause)),
        PropertyOutcome::NotApplicable(reason) => CheckOutcome::NotApplicable(reason),
    };
    experiment.conclude(name, outcome)
}
