//! Waits for a claim about the state of the cluster, such as `expect stores equal within 5s`.

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_script::{Claim, PrintedPart};
use splitbrain_system::{DumpKind, PollPauses};

use crate::claims::{CheckResult, check_claim, claim_holds, servers_of, visible_state};
use crate::command::Statement;
use crate::commands::expectations::lasting;
use crate::commands::leaders::detect_leader;
use crate::dump_reliance::rely_on_dumps;
use crate::execution::{advance_or_idle, settle, wait};
use crate::judge::CheckOutcome;
use crate::roles::{Eligible, resolve_roles};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster, SystemPart};

/// Checks a claim about state, which must have the wanted value by `deadline`, and then for `duration`. Returns the
/// result that refutes this, if there is one.
pub(super) fn check_state(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    deadline: Option<Time>,
    duration: Option<Span>,
) -> Result<Option<CheckResult>, RunError> {
    if experiment.settings().is_sampled() && part_of(claim).is_some() {
        return sample_until(experiment, claim, servers, wanted, deadline);
    }
    if await_claim(experiment, claim, servers, wanted, deadline)? {
        let Some(duration) = duration else { return Ok(None) };
        return lasting::watch_claim(experiment, claim, servers, wanted, duration);
    }
    // `await_claim` knows only that the claim failed. The finding needs the state that decided this.
    let mut result = check_claim(experiment, claim, servers)?;
    if duration.is_some() && deadline.is_none() && result.gap.is_none() {
        result.found += "; the condition must hold from the start, unless `within TIME` waits for it";
    }
    Ok(Some(result))
}

/// Returns the part of a server's state that a claim is about, if that is its store or its chain.
pub(super) fn part_of(claim: &Claim) -> Option<SystemPart> {
    match claim {
        Claim::StoresEqual(_) | Claim::Store { .. } | Claim::Printed(PrintedPart::Store, ..) => Some(SystemPart::Store),
        Claim::ChainsEqual(_)
        | Claim::Prefix(_)
        | Claim::ChainLength(..)
        | Claim::Printed(PrintedPart::Chain | PrintedPart::ChainLength, ..) => Some(SystemPart::Chain),
        _ => None,
    }
}

/// Samples servers with sockets until a claim has the wanted value, for the last time at `deadline`. Returns the last
/// result if it never has.
fn sample_until(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    deadline: Option<Time>,
) -> Result<Option<CheckResult>, RunError> {
    let mut pauses = PollPauses::default();
    loop {
        let result = check_claim(experiment, claim, servers)?;
        if result.holds == Some(wanted) {
            return Ok(None);
        }
        let now = experiment.cluster().now();
        let Some(deadline) = deadline.filter(|deadline| now < *deadline) else { return Ok(Some(result)) };
        wait(experiment, pauses.next(now, deadline))?;
    }
}

/// Lets time pass until a claim holds, or, if `wanted` is false, until it does not hold; at most until `deadline`.
/// Returns whether the claim had the wanted result before `deadline`.
fn await_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    servers: Option<&[NodeName]>,
    wanted: bool,
    deadline: Option<Time>,
) -> Result<bool, RunError> {
    let mut before = visible_state(experiment);
    let mut holds = claim_holds(experiment, claim, servers)?;
    let deadline = deadline.unwrap_or(experiment.cluster().now());
    // Servers that use TCP or UDP do not report who leads. The master must run the command of `role` again and again.
    while claim.is_about_leaders()
        && experiment.settings().polls_leader()
        && holds != Some(wanted)
        && experiment.cluster().now() < deadline
    {
        wait(experiment, limits::EXPECTED_GET_AGAIN)?;
        detect_leader(experiment)?;
        holds = claim_holds(experiment, claim, servers)?;
    }
    while holds != Some(wanted) && experiment.cluster().now() < deadline {
        advance_or_idle(experiment, deadline)?;
        settle(experiment)?;
        let now = visible_state(experiment);
        // The claim is checked again only if its result may have changed. The visible state shows neither responses to
        // operations, nor blocks that leave the store unchanged.
        if now.is_none()
            || now != before
            || matches!(claim, Claim::Answered(_) | Claim::ChainLength(..) | Claim::Printed(..))
        {
            before = now;
            holds = claim_holds(experiment, claim, servers)?;
        }
    }
    Ok(holds == Some(wanted))
}

/// Returns the result of a claim about state that has the wanted value. `named` are the servers that it names.
pub(super) fn describe_held_claim(
    experiment: &mut Experiment,
    claim: &Claim,
    named: Option<&[NodeName]>,
) -> Result<CheckOutcome, RunError> {
    if matches!(claim, Claim::Answered(_)) {
        return Ok(CheckOutcome::held_for(1, "operation"));
    }
    if claim.is_about_leaders() {
        return Ok(CheckOutcome::held_for(experiment.system().joined_servers().len(), "server"));
    }
    let servers = servers_of(experiment, named);
    if let [only] = servers[..]
        && matches!(claim, Claim::StoresEqual(_) | Claim::ChainsEqual(_))
    {
        let reason = format!("`expect` compared {only} with no other server");
        // A script may be meant for clusters of any size.
        if experiment.system().joined_servers().len() > 1 {
            experiment
                .report(Finding::new(Code::ComparedOneServer, format!("{reason}; it needs two running servers")))?;
        }
        return Ok(CheckOutcome::NotApplicable(reason));
    }
    if let Some(part) = part_of(claim) {
        rely_on_dumps(experiment, &[if part == SystemPart::Store { DumpKind::Store } else { DumpKind::Chain }])?;
    }
    Ok(CheckOutcome::held_for(servers.len(), "server"))
}

/// Returns whether a claim must hold for each of its servers on its own.
pub(super) fn is_about_each(claim: &Claim) -> bool {
    matches!(
        claim,
        Claim::Alive(_) | Claim::Store { .. } | Claim::ChainLength(..) | Claim::Term(..) | Claim::Printed(..)
    )
}

/// Returns the servers that a claim names. Returns `None` if it names none.
pub(super) fn servers_of_claim(
    experiment: &mut Experiment,
    statement: &Statement,
    claim: &Claim,
) -> Result<Option<Vec<NodeName>>, RunError> {
    let targets = claim.targets();
    if targets.is_empty() {
        return Ok(None);
    }
    // Among the live servers, `alive all` could never fail.
    let is_eligible: Eligible = if matches!(claim, Claim::Alive(_)) { |_, _| true } else { SimulatedCluster::is_alive };
    let roles = resolve_roles(experiment, statement, is_eligible)?;
    // Without a leader, `leader,s2` must not pass on s2 alone.
    if is_about_each(claim) && targets.iter().any(|target| roles.nodes_of(target).is_empty()) {
        return Ok(Some(Vec::new()));
    }
    let mut servers: Vec<_> = targets.iter().flat_map(|target| roles.nodes_of(target)).collect();
    // In `chain A prefix-of B`, the order matters.
    if !matches!(claim, Claim::Prefix(_)) {
        servers.sort_unstable();
        servers.dedup();
    }
    Ok(Some(servers))
}
