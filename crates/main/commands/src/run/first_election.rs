//! Waits for a cluster's first election, before a command with a role such as `leader`.
//!
//! A check never gets more time than the script has given it. The wait counts toward its `within`. Without `within`, a
//! check waits only if the script has let no time pass yet.
//!
//! Deliberately missing: waiting for later elections. `kill old`, `wait 1s`, `expect alive leader` checks how fast a leader
//! is replaced, and the seeds of a search depend on commands that find no leader after a fault.

use splitbrain_core::base::{Span, limits};
use splitbrain_script::{Nested, Phase, Role};

use crate::command::Statement;
use crate::commands::expectations::Expect;
use crate::commands::expected_results::MustFail;
use crate::commands::leaders::detect_leader;
use crate::execution::{settle, wait, wait_until};
use crate::leaderless::{has_had_leader, running_minority};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// Lets time pass until there is a leader, if a command needs one and none was elected yet.
pub fn await_first_election(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    experiment.roles_mut().election_wait.began = None;
    experiment.roles_mut().election_wait.earlier_messages = None;
    let waits = |statement: &Statement| waits_for_leader(statement) && may_wait(experiment, statement);
    // The lines of a block begin at one instant, so the whole block waits.
    let is_needed = match (statement.command.phase, experiment.block()) {
        (Phase::BlockEnd, Some(lines)) => lines.iter().any(waits),
        _ => waits(statement),
    };
    if !is_needed {
        return Ok(());
    }
    if statement.command.phase == Phase::BlockEnd && !has_had_leader(experiment) {
        detect_leader(experiment)?;
    }
    if has_had_leader(experiment) || running_minority(experiment).is_some() {
        return Ok(());
    }
    let own_limit = own_limit(statement);
    if own_limit.is_some() {
        experiment.roles_mut().election_wait.began = Some(experiment.cluster().now());
        experiment.roles_mut().election_wait.earlier_messages = experiment.cluster().sent_messages().cloned();
    }
    let limit = own_limit.unwrap_or_else(|| experiment.settings().operation_limit());
    await_leader(experiment, limit)
}

/// Lets time pass until there is a leader. If `limit` passes first, notes that for the command's warning.
fn await_leader(experiment: &mut Experiment, limit: Span) -> Result<(), RunError> {
    let deadline = experiment.cluster().now() + limit;
    while experiment.cluster().leader().is_none() {
        let now = experiment.cluster().now();
        if now >= deadline {
            experiment.roles_mut().election_wait.expired = Some((now, limit));
            break;
        }
        if experiment.settings().polls_leader() {
            // These servers do not report their role, so they are polled.
            wait(experiment, limits::EXPECTED_GET_AGAIN.min(deadline - now))?;
            detect_leader(experiment)?;
        } else {
            wait_until(experiment, deadline - now, &mut |cluster| cluster.leader().is_some())?;
        }
        settle(experiment)?;
    }
    Ok(())
}

/// Returns the time within which an expectation must become true.
fn own_limit(statement: &Statement) -> Option<Span> {
    statement.action.downcast::<Expect>()?.time_limit()
}

/// Returns whether a command can wait without changing what it asserts.
fn may_wait(experiment: &Experiment, statement: &Statement) -> bool {
    if !statement.command.is_check || own_limit(statement).is_some() {
        return true;
    }
    !experiment.roles().election_wait.has_script_waited
        && !statement.action.downcast::<Expect>().is_some_and(Expect::limits_messages)
}

/// Returns whether a command resolves a role that needs a leader, as soon as it is executed.
fn waits_for_leader(statement: &Statement) -> bool {
    if statement.roles().any(Role::needs_a_leader) {
        return true;
    }
    let Some(nested) = statement.nested.as_deref() else { return false };
    // The command of a `when` runs later, and `! crash leader` asserts that there is no leader now.
    let runs_later = statement.command.nested == Some(Nested::Instant);
    let asserts_none = statement.action.downcast::<MustFail>().is_some() && nested.command.phase == Phase::Step;
    !runs_later && !asserts_none && waits_for_leader(nested)
}
