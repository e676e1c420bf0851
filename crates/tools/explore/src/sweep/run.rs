//! Executes one schedule of a sweep.

use std::cell::RefCell;

use splitbrain_commands::ServiceGoal;
use splitbrain_core::base::{Draw, Rng, Span};
use splitbrain_orchestrator::SeenCall;

use crate::action::Action;
use crate::action::intercept::InterceptAction;
use crate::nemesis::program::ProgramSchedule;
use crate::plan::{Origin, Plan, PlanLine};
use crate::run::live::LiveRun;
use crate::run::{RunConfig, ScheduleOutcome};

/// How long the requests of a workload may fail after the faults.
const RECOVERY_LIMIT: Span = Span::seconds(180);

/// What a run has shown of its calls.
#[derive(Default)]
pub struct RunCalls {
    pub log: Vec<SeenCall>,
    /// The faults whose calls have come, in that order.
    pub triggered: Vec<InterceptAction>,
    pub has_datagrams: bool,
}

/// Executes the script with these faults. The plan of a failure has only those that were triggered.
pub fn run_intercepts(
    config: RunConfig,
    schedule: &ProgramSchedule,
    faults: &[InterceptAction],
) -> (ScheduleOutcome, RunCalls) {
    let mut unfilled = schedule.plan.clone();
    schedule.draw_load(&mut unfilled, &mut Rng::new(Draw::of(schedule.plan.seed()).named("program")));
    let calls = RefCell::new(RunCalls::default());
    let drive = |run: &mut LiveRun, _| {
        run.runner.log_calls();
        schedule.begin(run, &unfilled)?;
        let end = run.perform_lines(&filled(&unfilled, faults).lines[unfilled.first_slot().position..]);
        let seen = run.cluster().calls();
        let triggered = seen.history.iter().map(|id| faults[*id].clone()).collect();
        calls.replace(RunCalls {
            log: seen.log.clone().unwrap_or_default(),
            triggered,
            has_datagrams: seen.has_datagrams,
        });
        end
    };
    let mut outcome = config.draw(&drive, None);
    let calls = calls.take();
    if !schedule.ends_at_start(&outcome.plan) {
        outcome.plan = filled(&unfilled, &calls.triggered);
    }
    (outcome, calls)
}

/// Returns the plan with these faults at the beginning of its period. The window of a workload becomes a period.
fn filled(unfilled: &Plan, faults: &[InterceptAction]) -> Plan {
    let slot = unfilled.first_slot();
    let mut actions: Vec<_> = faults.iter().map(|fault| Action::Intercept(Box::new(fault.clone()))).collect();
    if !unfilled.has_periods() {
        actions.insert(0, Action::BeginPeriod);
        actions.extend([
            Action::Wait(slot.time),
            Action::EndPeriod,
            Action::Probe(ServiceGoal::default(), RECOVERY_LIMIT),
        ]);
    }
    let mut plan = unfilled.with_faults(&[(slot.position, actions)].into());
    // These faults end on their own.
    plan.lines.retain(|PlanLine { origin, action }| *origin != Origin::Recovery || *action != Action::RESET_NETWORK);
    plan
}
