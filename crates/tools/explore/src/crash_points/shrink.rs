//! Removes the load that follows a crash point, and the crashes of other servers, unless the failure needs them.
//!
//! The point is the first of its group, and has the mildest outcome that fails, so neither can be simpler. A check may
//! rely on a removed line. So a shorter plan counts only if it passes when its servers are merely killed after the load.
//!
//! Deliberately missing: removing load before the point. It may be what entitles a check to expect data.

use crate::action::{Action, ServerAction};
use crate::crash_points::runner::{ObservedRun, PointFailure};
use crate::plan::{Origin, Plan, PlanLine};
use crate::shrink::shrinker::Shrinker;

const MAX_ATTEMPTS: usize = 30;

/// Returns the shortest plan that fails as this one does. `later` is the number of the user's lines between the crash
/// point and the `crash` line. `run` returns `None` if it cannot execute a plan.
pub(crate) fn shortest_plan(
    plan: &Plan,
    failure: &PointFailure,
    later: usize,
    run: &dyn Fn(&Plan) -> Option<ObservedRun>,
) -> Plan {
    let added: Vec<_> = (0..plan.lines.len()).filter(|index| plan.lines[*index].origin == Origin::Fault).collect();
    let removable: Vec<_> = (added[0].saturating_sub(later)..added[0]).chain(added[1..].iter().copied()).collect();
    let with_only = |kept: &[usize]| -> Plan {
        let lines =
            plan.lines.iter().enumerate().filter(|(index, _)| kept.contains(index) || !removable.contains(index));
        lines.map(|(_, line)| line.clone()).collect()
    };
    let fails = &|kept: &[usize]| {
        let shorter = with_only(kept);
        let is_alike = |other: PointFailure| other.kind == failure.kind && other.line == failure.line;
        let fails_alike = run(&shorter).and_then(|run| run.failure).is_some_and(is_alike);
        fails_alike && run(&with_kills(&shorter)).is_some_and(|run| run.has_passed())
    };
    let mut shrinker = Shrinker { items: removable.clone(), fails, kept: 0, budget: MAX_ATTEMPTS };
    shrinker.drop_items();
    with_only(&shrinker.items)
}

/// Returns a plan that kills the servers in place of the added crashes.
fn with_kills(plan: &Plan) -> Plan {
    let without_crash = |line: &PlanLine| match &line.action {
        Action::Server(crash) => PlanLine::fault(ServerAction::Kill(crash.targets())),
        _ => line.clone(),
    };
    plan.lines.iter().map(without_crash).collect()
}
