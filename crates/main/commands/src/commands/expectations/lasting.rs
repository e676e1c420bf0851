//! `expect ... for DURATION`: a claim that must hold in every state until the time is over.
//!
//! The claim is checked after every event, so even a violation within one instant counts.
//!
//! Deliberately missing: claims that can only be sampled, such as the result of a `get`. They are refused.

use std::cell::OnceCell;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::finding::GapKind;
use splitbrain_script::{Claim, ClaimSense, Diagnostic, Expectation, PrintedPart, SourceSpan};

use crate::claims::{CheckResult, check_claim, claim_holds, visible_state};
use crate::commands::expectations::console_claims::check_exit;
use crate::execution::{advance_or_idle, settle};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The first state in which a claim did not have the wanted value, once there is one.
type FirstViolation = Rc<OnceCell<CheckResult>>;

/// Returns the error in an expectation with `for`, if it has one.
pub(super) fn argument_error(
    Expectation { sense, claim, .. }: &Expectation,
    within: Option<Span>,
    duration: Span,
    place: SourceSpan,
) -> Option<Diagnostic> {
    let refuse = |form: &str, reason: &str, help: &str| {
        Some(Diagnostic::new(format!("`for` does not apply to `expect {form}`"), place).label(reason).help(help))
    };
    let is_negated = *sense == ClaimSense::HoldsNot;
    let stays_true = "once true, this stays true";
    let use_within = "to wait for it, write `within` in place of `for`";
    let sampled = "it samples the state, and would miss a brief violation";
    match claim {
        Claim::Get { .. } => refuse(
            "get",
            sampled,
            "watch a server's own copy with `expect store SERVERS KEY == VALUE for DURATION`, or put `expect get` and \
             `wait` into a `repeat` block",
        ),
        Claim::Exec { .. } => refuse("exec", sampled, "put `expect exec` and `wait` into a `repeat` block"),
        Claim::OutputsEqual(_) => refuse(
            "outputs equal",
            "programs do not print at the same instant",
            "`wait` first, and then compare the outputs",
        ),
        Claim::Output(..) if !is_negated => refuse("output", stays_true, use_within),
        Claim::Exit(_) if !is_negated => refuse("exit", stays_true, use_within),
        Claim::Answered(_) if !is_negated => refuse("answered", stays_true, use_within),
        Claim::Output(..) | Claim::Exit(_) | Claim::Answered(_) if within.is_some() => Some(
            Diagnostic::new("this condition cannot have both `within` and `for`", place)
                .label("once false, it stays false, so waiting cannot help")
                .help("remove `within` and its time"),
        ),
        _ if duration == Span(0) => {
            Some(Diagnostic::new("`for 0s` lets no time pass", place).help("to check a single instant, remove `for`"))
        }
        _ => None,
    }
}

/// Watches a claim about state. Returns its result in the first state in which it does not have the wanted value.
pub(super) fn watch_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    duration: Span,
) -> Result<Option<CheckResult>, RunError> {
    // A script is refused earlier, but a line at the prompt is not.
    if claim.is_about_leaders() && experiment.settings().polls_leader() {
        let found = "servers that do not report their role, so `for` cannot watch their leader";
        return Ok(Some(CheckResult::undecided(GapKind::NoEvidence, found)));
    }
    let begin = experiment.cluster().now();
    let was_frozen = is_frozen(experiment, claim, servers, wanted);
    let watched = claim.clone();
    let named = servers.map(<[_]>::to_vec);
    let mut before = None;
    let violation = watch(experiment, duration, move |experiment| {
        // A store may be large, so it is read again only if its digest has changed.
        if matches!(watched, Claim::Store { .. } | Claim::StoresEqual(_) | Claim::Printed(PrintedPart::Store, ..)) {
            let now = visible_state(experiment);
            if now.is_some() && now == before {
                return Ok(None);
            }
            before = now;
        }
        find_violation(experiment, &watched, named.as_deref(), wanted)
    })?;
    if violation.is_some() {
        return Ok(violation);
    }
    if was_frozen && is_frozen(experiment, claim, servers, wanted) {
        return Ok(Some(without_running_server()));
    }
    // A server may report a wrong digest.
    let last = find_violation(experiment, claim, servers, wanted)?;
    Ok(last.map(|result| with_time(result, begin, experiment.cluster().now())))
}

/// Returns whether every server that could refute a claim is dead or paused.
fn is_frozen(experiment: &Experiment, claim: &Claim, named: Option<&[NodeName]>, wanted: bool) -> bool {
    let is_running = |server: &NodeName| experiment.cluster().is_running(*server);
    match claim {
        Claim::Alive(_) => wanted && !named.unwrap_or_default().iter().any(is_running),
        // A client can end an operation without a server.
        Claim::Answered(_) => false,
        _ => !experiment.system().joined_servers().iter().any(is_running),
    }
}

/// Returns the result of a check that has held only because nothing could happen.
pub(super) fn without_running_server() -> CheckResult {
    CheckResult::undecided(
        GapKind::NoEvidence,
        "no running server that could make it fail; `restart` or `resume` one first",
    )
}

fn find_violation(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
) -> Result<Option<CheckResult>, RunError> {
    if claim_holds(experiment, claim, servers)? == Some(wanted) {
        return Ok(None);
    }
    check_claim(experiment, claim, servers).map(Some)
}

/// Checks that the programs of these nodes keep running. A program that a `when` command restarts at once does not.
pub(super) fn watch_programs(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    duration: Span,
) -> Result<CheckResult, RunError> {
    let begin = experiment.cluster().now();
    let watched = nodes.to_vec();
    let find_dead = move |experiment: &mut Experiment| {
        let dead = find_violation(experiment, &Claim::Alive(Vec::new()), Some(&watched), true)?;
        Ok(dead.map(|result| CheckResult { holds: None, ..result }))
    };
    let wait = |experiment: &mut Experiment, first: &FirstViolation| {
        let result = check_exit(experiment, nodes, ClaimSense::HoldsNot, Some(begin + duration))?;
        if result.holds != Some(false) {
            return Ok(with_time(result, begin, experiment.cluster().now()));
        }
        Ok(first.get().cloned().unwrap_or(result))
    };
    monitor(experiment, find_dead, wait)
}

/// Lets time pass until `find` returns a violation, or `duration` is over. Returns that violation.
pub(super) fn watch(
    experiment: &mut Experiment,
    duration: Span,
    find: impl FnMut(&mut Experiment) -> Result<Option<CheckResult>, RunError> + 'static,
) -> Result<Option<CheckResult>, RunError> {
    let end = experiment.cluster().now() + duration;
    monitor(experiment, find, |experiment, first| {
        while first.get().is_none() && experiment.cluster().now() < end {
            advance_or_idle(experiment, end)?;
            settle(experiment)?;
        }
        Ok(first.get().cloned())
    })
}

/// Calls `find` in every state while `wait` lets time pass, until it returns a violation.
fn monitor<T>(
    experiment: &mut Experiment,
    mut find: impl FnMut(&mut Experiment) -> Result<Option<CheckResult>, RunError> + 'static,
    wait: impl FnOnce(&mut Experiment, &FirstViolation) -> Result<T, RunError>,
) -> Result<T, RunError> {
    let begin = experiment.cluster().now();
    let first = FirstViolation::default();
    let shared = Rc::clone(&first);
    let check = move |experiment: &mut Experiment| {
        if shared.get().is_none()
            && let Some(result) = find(experiment)?
        {
            shared.get_or_init(|| with_time(result, begin, experiment.cluster().now()));
        }
        Ok(())
    };
    experiment.with_monitor(Box::new(check), |experiment| wait(experiment, &first))
}

/// Adds to a violation when the claim stopped holding. The check began at `begin`.
pub(super) fn with_time(mut result: CheckResult, begin: Time, at: Time) -> CheckResult {
    if result.gap.is_none() {
        result.found = format!("{}; the condition stopped holding at {at} s, after {}", result.found, at - begin);
    }
    result
}
