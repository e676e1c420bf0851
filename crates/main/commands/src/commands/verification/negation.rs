//! `! verify`: a check that must find a violation.
//!
//! Only a violation that would fail the run passes. The violation is not a failure, so no report shows it as a failure.
//! Anything else that goes wrong during the check, such as the exit of a server, fails the run as usual.

use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::finding::GapKind;
use splitbrain_core::wording::CommandFailure;

use crate::command::Statement;
use crate::commands::verification::all::check_everything;
use crate::commands::verification::recovery::CONVERGED;
use crate::commands::verification::{
    ALL, AVAILABLE, LINEARIZABLE, NO_HISTORY, ORDERED, PropertyOutcome, SEQUENTIAL, Verify, WantedChecks, conclude,
    first_line, verdict_line,
};
use crate::judge::{CheckOutcome, ResponseCheck, UndecidedCause};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram};

/// The results of the checks of one `! verify`.
#[derive(Default)]
struct Results {
    /// The first line of each violation.
    violations: Vec<String>,
    /// The first check that could not rule out a violation.
    inconclusive: Option<(&'static str, UndecidedCause)>,
    /// The verdicts of the checks that held.
    held: Vec<String>,
    has_evidence_about_servers: bool,
    /// Why the last check without evidence had none.
    lack_of_evidence: String,
}

impl Verify {
    /// Executes the check as the command after `!`. `statement` is that command.
    pub fn expect_violation(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let Some(evidence) = experiment.system().evidence().cloned() else {
            return conclude(experiment, "verify", PropertyOutcome::inconclusive(NO_HISTORY));
        };
        let mut results = Results::default();
        let mut has_problem = false;
        match self.check {
            WantedChecks::One(check) => {
                let outcome = check.evaluate(experiment, &evidence)?;
                results.take(experiment, check.name, outcome)?;
            }
            WantedChecks::All => {
                let mut take = |experiment: &mut Experiment, name, outcome| results.take(experiment, name, outcome);
                has_problem = check_everything(experiment, &evidence, &mut take)?.has_problem;
            }
        }
        if !results.violations.is_empty() {
            let count = results.violations.len();
            let description = format!("{}: {}", counted(count as u64, "violation"), results.violations.join("; "));
            return experiment.conclude("!", CheckOutcome::held_for(count, "violation").described_as(description));
        }
        if let Some((name, cause)) = results.inconclusive {
            return conclude(experiment, name, PropertyOutcome::Undecided(cause));
        }
        match self.check {
            WantedChecks::One(check) if results.held.is_empty() => {
                conclude(experiment, check.name, PropertyOutcome::no_evidence(results.lack_of_evidence))
            }
            WantedChecks::All if has_problem => {
                conclude(experiment, ALL, PropertyOutcome::inconclusive("not all of its checks could be made"))
            }
            WantedChecks::All if !results.has_evidence_about_servers => {
                conclude(experiment, ALL, PropertyOutcome::no_evidence("nothing happened that could be checked"))
            }
            WantedChecks::One(_) | WantedChecks::All => experiment
                .conclude("!", CommandFailure::DidNotFail(statement.canonical_without_may(), results.held).into()),
        }
    }
}

impl Results {
    fn take(
        &mut self,
        experiment: &mut Experiment,
        name: &'static str,
        outcome: PropertyOutcome,
    ) -> Result<(), RunError> {
        match outcome {
            PropertyOutcome::Violated(violation) => {
                experiment.transcribe(&format!("{name}: violated, as expected"))?;
                if shows_wrong_data(name, &experiment.settings().server_program) {
                    experiment.judge_mut().expect_wrong_data();
                }
                self.violations.push(format!("{name}: {}", first_line(&violation.text)));
            }
            PropertyOutcome::Held(examined) => {
                self.held.push(verdict_line(name, Verdict::Passed, examined.description()));
                self.has_evidence_about_servers |= examined.is_sufficient();
            }
            PropertyOutcome::Undecided(cause) if cause.kind != GapKind::NoEvidence => {
                self.inconclusive.get_or_insert((name, cause));
            }
            PropertyOutcome::Undecided(UndecidedCause { text, .. }) | PropertyOutcome::NotApplicable(text) => {
                self.lack_of_evidence = text;
            }
        }
        Ok(())
    }
}

/// Returns whether a violation of this check means that the final values of keys may be wrong too.
fn shows_wrong_data(name: &str, program: &ServerProgram) -> bool {
    let promised = ResponseCheck::promised_by(program);
    match name {
        // Servers that were unavailable or apart must still have their data after a recovery.
        AVAILABLE | CONVERGED => false,
        // Servers need not keep an order that they do not promise.
        LINEARIZABLE | SEQUENTIAL => promised == ResponseCheck::Linearizable,
        ORDERED => promised != ResponseCheck::Sessions,
        _ => true,
    }
}
