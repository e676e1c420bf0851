//! The search of a user's program: its options, and how its failures are reported, whichever faults have led to them.

use splitbrain_commands::{InterceptFault, Statement};
use splitbrain_core::base::SystemError;

use crate::episodes::schedule::Liveness;
use crate::error::{SearchError, SearchSetupError};
use crate::faults::kinds::{DISKS, FaultKinds};
use crate::nemesis::program::ProgramSchedule;
use crate::plan::PlanLine;
use crate::plan::windows::WindowKind;
use crate::run::failure::FailureCause;
use crate::search::accepted::AcceptedFailure;
use crate::search::context::SearchContext;
use crate::search::generator::NamedFailure;
use crate::search::report::ReportedSchedule;
use crate::shrink::Counterexample;

/// The search of a user's program.
pub struct ProgramSearch {
    /// What its schedules have in common.
    pub schedule: ProgramSchedule,
    /// The faults of a sweep of calls. Empty in a random search.
    pub(super) call_faults: Vec<&'static InterceptFault>,
    /// The failures past which it goes on.
    pub accepted: Vec<AcceptedFailure>,
    pub(super) liveness: Liveness,
}

impl ProgramSearch {
    /// Returns a search that has not begun.
    ///
    /// # Errors
    /// The liveness that is asked for cannot be checked.
    pub fn new(mut schedule: ProgramSchedule, liveness: Liveness) -> Result<Self, SearchSetupError> {
        if liveness.restarts_after_full_disk && !schedule.kinds.contains(&DISKS) {
            return Err(SearchSetupError::NoFullDisks);
        }
        if liveness.is_requested() {
            let option = if liveness.of_majority { "--majority-serves" } else { "--recovery-limit" };
            if !schedule.plan.has_steered_workload() {
                return Err(SearchSetupError::NoWorkload(option));
            }
            if liveness.of_majority {
                check_majority_can_serve(&schedule)?;
            }
            schedule.needs_supervisor.get_or_insert_with(|| option.to_owned());
        }
        Ok(Self { schedule, liveness, call_faults: Vec::new(), accepted: Vec::new() })
    }

    /// Turns the search into a sweep of calls. Without any faults, it has all.
    ///
    /// # Errors
    /// The script cannot be swept.
    pub fn sweeping_calls(mut self, faults: &[&'static InterceptFault]) -> Result<Self, SearchSetupError> {
        let plan = &self.schedule.plan;
        if !self.schedule.cluster.has_packets {
            return Err(SearchSetupError::NoCalls);
        }
        let may_intercept = |it: &Statement| it.command.name == "intercept" || it.action.facts().takes_orders;
        if plan.lines.iter().filter_map(PlanLine::statement).flat_map(Statement::and_nested).any(may_intercept) {
            return Err(SearchSetupError::OwnIntercepts);
        }
        if plan.windows.len() > 1 || plan.windows[0].kind == WindowKind::Default {
            return Err(SearchSetupError::NoSweepPeriod);
        }
        let slots = &plan.windows[0].slots;
        let period = &plan.lines[slots[0].position..slots[slots.len() - 1].position];
        if period.iter().any(|line| line.action.command() == "probe") {
            return Err(SearchSetupError::ProbeInSweep);
        }
        let is_selected = |fault: &&InterceptFault| faults.is_empty() || faults.contains(fault);
        self.call_faults = InterceptFault::ALL.into_iter().filter(is_selected).collect();
        self.schedule.kinds = FaultKinds::of(&[]);
        self.schedule.needs_supervisor = Some("--calls".to_owned());
        Ok(self)
    }
}

/// Returns an error unless a majority remains when the search takes a minority away.
fn check_majority_can_serve(schedule: &ProgramSchedule) -> Result<(), SearchSetupError> {
    if schedule.cluster.servers.len() < 3 {
        return Err(SearchSetupError::TooFewServers);
    }
    if schedule.cluster.replica_groups().is_empty() {
        return Err(SearchSetupError::TooFewReplicas);
    }
    if schedule.plan.acts_between_faults() {
        return Err(SearchSetupError::LinesBetweenFaults);
    }
    Ok(())
}

/// Returns an error if a program has failed at its start, and does so again. A crash is a bug at any time.
pub(super) fn check_startup(
    found: &Counterexample,
    schedule: &ProgramSchedule,
    context: &SearchContext<'_>,
) -> Result<(), SearchError> {
    if found.failure.cause == FailureCause::Crash {
        return Ok(());
    }
    // The exit of a program that uses TCP may be noticed only after the next command has begun.
    if schedule.ends_at_start(&found.plan) || found.failure.cause == FailureCause::Exit {
        let runner = context.program_runner()?;
        if let Some(failure) = schedule.startup_plans().iter().find_map(|plan| runner.run(plan, None)) {
            return Err(SearchError::Invalid(format!("the program failed to start: {}", failure.text)));
        }
    }
    Ok(())
}

/// Returns the entry of a shrunk failure, with the threads that hang, and with a script that its user can keep.
pub(super) fn report_of_program(
    mut found: Counterexample,
    schedule: &ProgramSchedule,
    context: &SearchContext<'_>,
) -> Result<NamedFailure, SystemError> {
    let seed = found.seed;
    // Stacks take another run, and a wrong response or an exit is no sign of a hang.
    let may_hang = !found.failure.details.identity.line.is_empty() || found.failure.cause == FailureCause::Outage;
    if may_hang && found.failure.is_debuggable && schedule.cluster.has_packets {
        for thread in context.program_runner()?.hung_threads(&found.plan) {
            found.failure.text += &format!("\n  {}", thread.description);
        }
    }
    if !found.failure.calls.is_empty() {
        found.failure.text += &format!("\n  at any call, this failure has the ID {}", found.failure.symptom_id());
    }
    let script = found.plan.saved_script(&schedule.parameters).unwrap_or_else(|expanded| {
        context.warn(format!("the script for seed {seed} has the values of its parameters, and takes no --set"));
        expanded
    });
    let reported = ReportedSchedule { script, ..ReportedSchedule::of(found, None) };
    Ok(NamedFailure { file_name: format!("{}-{seed}.txt", schedule.name()), reported })
}
