//! Executes one run of a sweep, with one round or several.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use splitbrain_commands::ServiceGoal;
use splitbrain_core::base::{Draw, Rng, Span};
use splitbrain_orchestrator::SeenCall;

use crate::action::Action;
use crate::action::intercept::InterceptAction;
use crate::nemesis::program::ProgramSchedule;
use crate::plan::windows::Installation;
use crate::plan::{Origin, Plan, PlanLine};
use crate::run::live::{LiveRun, RunEnd};
use crate::run::{RunConfig, ScheduleOutcome};

/// How long the requests of a workload may fail after the faults.
const RECOVERY_LIMIT: Span = Span::seconds(180);

/// What a round has shown of its calls.
#[derive(Default)]
pub struct RoundCalls {
    /// The first round also has the calls of the setup.
    pub log: Vec<SeenCall>,
    /// The faults whose calls have come, in that order.
    pub triggered: Vec<InterceptAction>,
    pub has_datagrams: bool,
    pub has_failed_load: bool,
    /// The real time of the setup before it, and its own. They are only displayed.
    pub setup_time: Duration,
    pub time: Duration,
}

/// Executes the script with the faults of each round, until one does not pass. Returns the rounds that have begun. The
/// plan of a failure has only the faults that were triggered.
pub fn run_rounds(
    config: RunConfig,
    schedule: &ProgramSchedule,
    rounds: &[Vec<InterceptAction>],
) -> (ScheduleOutcome, Vec<RoundCalls>) {
    let mut unfilled = schedule.plan.clone();
    schedule.draw_load(&mut unfilled, &mut Rng::new(Draw::of(schedule.plan.seed()).named("program")));
    // Only these runs pay for simulated disks.
    let has_power_loss = rounds.iter().flatten().any(|action| action.fault.is_power_loss());
    if has_power_loss {
        unfilled.sync_installation(Installation::Setup);
    }
    let seen = RefCell::new(Vec::new());
    let drive = |run: &mut LiveRun, _| {
        let begin = Instant::now();
        run.runner.log_calls();
        schedule.begin(run, &unfilled)?;
        let mut seen = seen.borrow_mut();
        let setup_time = begin.elapsed();
        let end = perform_rounds(run, &unfilled, rounds, &mut seen);
        seen[0].setup_time = setup_time;
        end
    };
    let mut outcome = config.draw(&drive, None);
    let seen = seen.take();
    if !schedule.ends_at_start(&outcome.plan) {
        let setup = unfilled.lines[..unfilled.first_slot().position].to_vec();
        let triggered = |index: usize| seen.get(index).map_or(&[][..], |round| &round.triggered);
        // A failure in the setup still gets the whole script.
        let rounds = (0..seen.len().max(1)).flat_map(|index| lines_of_round(&unfilled, index, triggered(index)));
        outcome.plan = setup.into_iter().chain(rounds).collect();
    }
    if let Some(failure) = &mut outcome.failure {
        failure.calls = calls_of(&outcome.plan);
    }
    (outcome, seen)
}

/// Returns the calls at which a plan has faults.
pub fn calls_of(plan: &Plan) -> BTreeSet<String> {
    plan.intercepts().map(|fault| fault.call.to_string()).collect()
}

fn perform_rounds(
    run: &mut LiveRun,
    unfilled: &Plan,
    rounds: &[Vec<InterceptAction>],
    seen: &mut Vec<RoundCalls>,
) -> Result<(), RunEnd> {
    // The index of a fault among those of all rounds is the ID of its trap.
    let all_faults = rounds.concat();
    let mut earlier_calls = 0;
    for (index, faults) in rounds.iter().enumerate() {
        let begin = Instant::now();
        let earlier_faults = run.cluster().calls().history.len();
        let earlier_failures = run.failed_load();
        let lines = lines_of_round(unfilled, index, faults);
        let end = if index + 1 == rounds.len() { run.perform_ending(&lines) } else { run.perform_lines(&lines) };
        let calls = run.cluster().calls();
        let mut log = calls.log.as_deref().unwrap_or_default()[earlier_calls..].to_vec();
        earlier_calls += log.len();
        for call in &mut log {
            call.earlier_faults -= earlier_faults;
        }
        seen.push(RoundCalls {
            log,
            triggered: calls.history[earlier_faults..].iter().map(|id| all_faults[*id].clone()).collect(),
            has_datagrams: calls.has_datagrams,
            has_failed_load: run.failed_load() > earlier_failures,
            setup_time: Duration::ZERO,
            time: begin.elapsed(),
        });
        end?;
        if run.doubts().next().is_some() {
            break;
        }
    }
    Ok(())
}

/// Returns the lines from the fault period on. The setup has already begun the period of the first round.
fn lines_of_round(unfilled: &Plan, index: usize, faults: &[InterceptAction]) -> Vec<PlanLine> {
    let period = unfilled.first_slot().position;
    if index == 0 {
        return filled(unfilled, faults).lines.split_off(period);
    }
    let mut lines = filled(unfilled, faults).lines.split_off(period - 1);
    // A snapshot's name is unique, and a search compares none.
    lines.retain(|line| line.statement().is_none_or(|it| it.action.facts().snapshot_name.is_none()));
    lines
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
