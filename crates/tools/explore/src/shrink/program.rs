//! Shrinks the faults in the windows of a program's plan, and then its stalls.

use splitbrain_core::base::Span;
use splitbrain_core::fault::StallCommand;

use crate::action::{Action, SelectedNodes, ServerAction, WorkloadSetup, total_wait};
use crate::nemesis::program::{ProgramSchedule, TAILS};
use crate::plan::windows::{RECOVERY_TIME, SlotFaults};
use crate::plan::{Plan, PlanLine};
use crate::run::failure::ScheduleFailure;
use crate::shrink::shrinker::{ShrinkableLine, Shrinker};
use crate::shrink::simplification::single_faults;
use crate::shrink::stalls::{fewest_stalls, without_incarnations};
use crate::shrink::{Attempts, Counterexample, Rerun};

/// How many shorter plans are tried at most.
const MAX_ATTEMPTS: usize = 80;
/// Episodes have more lines, and a limit of real time.
const MAX_EPISODE_ATTEMPTS: usize = 400;

impl Counterexample {
    /// Returns the shortest plan for a program that was found to fail in the same way, or `None` if the plan does not
    /// fail again. `run` executes a plan: whole, or until the given time after its last line. `stalls_of` does so too,
    /// and returns the random stalls.
    #[must_use]
    pub fn shrunk_for_program(
        &self,
        schedule: &ProgramSchedule,
        run: &dyn Fn(&Plan, Option<Span>) -> Option<ScheduleFailure>,
        stalls_of: &dyn Fn(&Plan, Option<Span>) -> Vec<StallCommand>,
    ) -> Option<Self> {
        let whole = self.completed(schedule).plan;
        // An impossible response shows long before the run ends.
        let tails = if self.plan.recovery.is_some() { &TAILS[..1] } else { &TAILS };
        let mut tails = tails.iter().copied().map(Some).chain([None]);
        let (tail, failure) = tails.find_map(|tail| Some((tail, run(&whole, tail)?)))?;
        let (found, run_to_tail) = (Self { failure, ..self.clone() }, |plan: &Plan| run(plan, tail));
        let shorter = if whole.has_random_stalls() {
            found.shrink_with_stalls(schedule, &run_to_tail, &|plan| stalls_of(plan, tail))
        } else {
            found.shrink_faults(schedule, &schedule.plan, found.program_budget(), &run_to_tail)
        };
        if let Some(plan) = without_disks(&shorter.plan)
            && let Some(failure) = run(&plan, None)
            && failure.is_like(&shorter.failure)
        {
            return Some(Self { plan, failure, ..shorter });
        }
        Some(Self { failure: run(&shorter.plan, None).unwrap_or(shorter.failure), ..shorter })
    }

    fn program_budget(&self) -> usize {
        self.budget(if self.plan.recovery.is_some() { MAX_EPISODE_ATTEMPTS } else { MAX_ATTEMPTS })
    }

    /// Shrinks the faults, and then names the stalls that the failure needs.
    fn shrink_with_stalls(
        &self,
        schedule: &ProgramSchedule,
        run: &Rerun<'_>,
        stalls_of: &dyn Fn(&Plan) -> Vec<StallCommand>,
    ) -> Self {
        let budget = self.program_budget();
        let fails = |plan: &Plan| run(plan).is_some_and(|failure| failure.is_like(&self.failure));
        let plain = self.shrink_faults(schedule, &schedule.plan, 0, run).plan;
        if !plain.has_random_stalls() && fails(&plain) {
            return self.shrink_faults(schedule, &schedule.plan, budget, run);
        }
        // While the stalls are random, a plan without a fault gets new ones, which may meet the same race.
        let unfilled = schedule.plan_for_seed(self.seed);
        let found = self.shrink_faults(schedule, &unfilled, budget / 2, run);
        let runs = unfilled.run_numbers();
        let fails_with = |stalls: &[StallCommand]| fails(&found.plan.with_stalls(stalls, &runs));
        let Some(stalls) = fewest_stalls(stalls_of(&found.plan), &fails_with) else { return found };
        let stalls = without_incarnations(stalls, &fails_with);
        let found =
            found.shrink_faults(schedule, &unfilled, budget / 2, &|plan| run(&plan.with_stalls(&stalls, &runs)));
        Self { plan: found.plan.with_stalls(&stalls, &runs), ..found }
    }

    /// Adds the lines that the run has not reached because it ended at the failure.
    #[must_use]
    pub fn completed(&self, schedule: &ProgramSchedule) -> Self {
        self.shrink_faults(schedule, &schedule.plan_for_seed(self.seed), 0, &|_| None)
    }

    /// Fills the windows of `unfilled` with as few of the faults as `budget` attempts show to be enough.
    pub(super) fn shrink_faults(
        &self,
        schedule: &ProgramSchedule,
        unfilled: &Plan,
        budget: usize,
        run: &Rerun<'_>,
    ) -> Self {
        if schedule.ends_at_start(&self.plan) {
            return self.clone();
        }
        let unfilled = Plan { recovery: self.plan.recovery.clone(), ..unfilled.with_seed(self.seed) };
        let attempts = Attempts::new(&self.failure, run);
        let faults = self.plan.faults();
        let plan = if unfilled.has_periods() {
            shrink_periods(&unfilled, &faults, budget, &attempts)
        } else {
            let load: Vec<_> = self.plan.actions().filter(|action| is_generated_load(action)).cloned().collect();
            let fill = |lines: &[Action]| fill_window(&unfilled, lines, schedule.cluster.has_packets);
            let faults: Vec<_> = faults.into_values().flatten().collect();
            let shrink = if unfilled.recovery.is_some() { shrink_episodes } else { shrink_window };
            fill(&shrink(&load, &faults, budget, &|lines| attempts.fails(&fill(lines))))
        };
        Self { failure: attempts.failure_of(&plan), plan: Plan { recovery: unfilled.recovery, ..plan }, ..*self }
    }
}

fn is_restart(action: &Action) -> bool {
    matches!(action, Action::Server(ServerAction::Restart(_) | ServerAction::RestartWithoutWait(_)))
}

/// Returns the plan without the sync of the installation, unless a fault may need it, or it has none.
fn without_disks(plan: &Plan) -> Option<Plan> {
    let uses_disks = |action: &Action| matches!(action, Action::Server(action) if action.facts().uses_disks);
    let has_user_faults =
        |line: &PlanLine| line.statement().is_some_and(|it| ["crash", "intercept"].contains(&it.command.name));
    let index = plan.actions().position(|action| *action == Action::SyncDisks(SelectedNodes::All))?;
    if plan.actions().any(uses_disks) || plan.lines.iter().any(has_user_faults) {
        return None;
    }
    let mut shorter = plan.clone();
    shorter.lines.remove(index);
    Some(shorter)
}

/// Returns whether an action starts the servers or the workload for a user who has no script.
fn is_generated_load(action: &Action) -> bool {
    matches!(action, Action::Cluster(_) | Action::Nodes(_) | Action::Workload(_))
}

/// Shrinks the generated load, followed by the faults of a window whose duration may change.
fn shrink_window(load: &[Action], faults: &[Action], budget: usize, fails: &dyn Fn(&[Action]) -> bool) -> Vec<Action> {
    let mut shrinker = Shrinker { items: [load, faults].concat(), fails, kept: load.len(), budget };
    shrinker.take_first_failing(single_faults(faults).iter().map(|single| [load, single].concat()));
    // With fewer servers and requests all further runs are faster.
    shrinker.simplify_lines_in(0..load.len());
    shrinker.repeat_steps(&[Shrinker::drop_lines, Shrinker::simplify_lines]);
    shrinker.items
}

/// Shrinks episodes. The cluster and the first `probe` stay, because without them even a correct system may not serve.
fn shrink_episodes(
    load: &[Action],
    faults: &[Action],
    budget: usize,
    fails: &dyn Fn(&[Action]) -> bool,
) -> Vec<Action> {
    let items = [load, &merged(faults)].concat();
    let kept = items.iter().position(is_probe).map_or(load.len(), |probe| probe + 1);
    let mut shrinker = Shrinker { items, fails, kept, budget };
    shrinker.repeat_steps(&[
        Shrinker::drop_beginning,
        Shrinker::drop_faults,
        Shrinker::drop_lines,
        Shrinker::simplify_faults,
    ]);
    shrinker.items
}

fn is_probe(action: &Action) -> bool {
    matches!(action, Action::Probe(..))
}

impl Shrinker<'_, Action> {
    /// Keeps as few of the last lines as it can. A run ends soon after its failure, so earlier episodes rarely matter.
    fn drop_beginning(&mut self) {
        let items = merged(&self.items);
        let (head, rest) = items.split_at(self.kept);
        let mut starts = Vec::new();
        for start in (1..rest.len()).rev().filter(|start| matches!(rest[*start], Action::Load(_))) {
            if starts.last().is_none_or(|last| (rest.len() - start) * 3 > (rest.len() - last) * 4) {
                starts.push(start);
            }
        }
        self.items.clone_from(&items);
        self.take_first_failing(starts.into_iter().map(|start| [head, &rest[start..]].concat()));
    }

    /// Removes faults, but leaves waits and loads, so that the other faults keep their times.
    fn drop_faults(&mut self) {
        let mut size = self.items.len() - self.kept;
        while size > 2 {
            for range in self.ranges(self.items.len(), size) {
                let mut rest = self.items[range.clone()].to_vec();
                rest.retain(|action| matches!(action, Action::Wait(_) | Action::Load(_)));
                self.replace(range, &rest);
            }
            size /= 2;
        }
    }

    fn simplify_faults(&mut self) {
        self.simplify_lines_in(self.kept..self.items.len());
    }
}

/// Joins consecutive waits.
fn merged(lines: &[Action]) -> Vec<Action> {
    let mut merged = Vec::new();
    for action in lines {
        match (action, merged.last_mut()) {
            (Action::Wait(more), Some(Action::Wait(time))) => *time = *time + *more,
            _ => merged.push(action.clone()),
        }
    }
    merged
}

/// Returns the plan for the lines of [`shrink_window`]. A generated workload ends [`RECOVERY_TIME`] after the faults.
fn fill_window(unfilled: &Plan, lines: &[Action], has_packets: bool) -> Plan {
    let (mut plan, slot) = (unfilled.clone(), unfilled.first_slot());
    let (load, faults): (Vec<_>, Vec<_>) = merged(lines).into_iter().partition(is_generated_load);
    for action in &load {
        plan.replace_setup(action);
    }
    if let Some(workload) = plan.generated_workload().cloned()
        && plan.recovery.is_none()
    {
        // A program that uses TCP gets a second for each start.
        let restarts = if has_packets { faults.iter().filter(|fault| is_restart(fault)).count() } else { 0 };
        let fault_time = total_wait(&faults).unwrap_or_default() + Span::seconds(restarts as u64);
        let time = Span((fault_time.min(slot.time) + RECOVERY_TIME).0.next_multiple_of(Span::seconds(1).0));
        plan.replace_setup(&Action::Workload(WorkloadSetup { time, ..workload }));
    }
    plan.with_faults(&[(slot.position, faults)].into())
}

/// A fault in a period. It keeps its time when earlier ones are removed.
#[derive(Clone, PartialEq)]
struct TimedFault {
    /// The position of its slot.
    slot: usize,
    /// How long the plan has waited in that slot.
    offset: Span,
    /// A `wait` stands for no fault, and keeps a slot as long as the nemesis has made it.
    action: Action,
}

impl ShrinkableLine for TimedFault {
    fn action(&self) -> &Action {
        &self.action
    }

    fn with_action(&self, action: Action) -> Self {
        Self { action, ..*self }
    }
}

fn shrink_periods(unfilled: &Plan, faults: &SlotFaults, budget: usize, attempts: &Attempts<'_>) -> Plan {
    let fails = |faults: &[TimedFault]| attempts.fails(&unfilled.with_faults(&with_waits(faults)));
    let items = with_offsets(unfilled, faults);
    let kept = items.iter().position(|fault| is_probe(&fault.action)).map_or(0, |probe| probe + 1);
    let mut shrinker = Shrinker { items, fails: &fails, kept, budget };
    // The script may fail without any injected fault.
    shrinker.take_first_failing([shrinker.items[..kept].to_vec()]);
    shrinker.repeat_steps(&[Shrinker::drop_lines, Shrinker::simplify_lines, Shrinker::move_earlier]);
    unfilled.with_faults(&with_waits(&shrinker.items))
}

impl Shrinker<'_, TimedFault> {
    /// Moves faults to the beginning of the wait before them, which saves a line.
    fn move_earlier(&mut self) {
        for at in 0..self.items.len() {
            let fault = self.items[at].clone();
            let previous = self.items[..at].last().filter(|previous| previous.slot == fault.slot);
            let offset = previous.map_or(Span(0), |previous| previous.offset);
            self.replace(at..at + 1, &[TimedFault { offset, ..fault }]);
        }
    }
}

fn with_offsets(unfilled: &Plan, faults: &SlotFaults) -> Vec<TimedFault> {
    let mut timed = Vec::new();
    for slot in unfilled.windows.iter().flat_map(|window| &window.slots) {
        let (mut offset, mut length) = (Span(0), slot.time);
        for action in faults.get(&slot.position).into_iter().flatten() {
            if let Some(time) = action.wait_time() {
                offset = offset + time;
            } else {
                timed.push(TimedFault { slot: slot.position, offset, action: action.clone() });
                length = length.max(offset);
            }
        }
        if offset > length {
            timed.push(TimedFault { slot: slot.position, offset, action: Action::Wait(Span(0)) });
        }
    }
    timed
}

fn with_waits(timed: &[TimedFault]) -> SlotFaults {
    let mut faults = SlotFaults::new();
    for of_slot in timed.chunk_by(|one, next| one.slot == next.slot) {
        let (actions, mut waited) = (faults.entry(of_slot[0].slot).or_default(), Span(0));
        for TimedFault { offset, action, .. } in of_slot {
            if waited < *offset {
                actions.push(Action::Wait(Span(offset.0 - waited.0)));
            }
            if action.wait_time().is_none() {
                actions.push(action.clone());
            }
            waited = *offset;
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::LinkAction::{Cut, Mend};
    use crate::action::script_of;
    use crate::action::tests::{between, wait_ms};
    use crate::faults::kinds::FaultKinds;
    use crate::run::failure::FailureCause;
    use crate::run::live::parse_schedule;

    fn completed(schedule: &ProgramSchedule, faults: &[Action]) -> String {
        let slot = schedule.plan.first_slot().position;
        let plan = schedule.plan.with_faults(&[(slot, faults.to_vec())].into());
        let found = Counterexample::new(1, plan, ScheduleFailure::new(FailureCause::Check, "stale", String::new()));
        script_of(&found.completed(schedule).plan.faults()[&slot])
    }

    #[test]
    fn faults_keep_their_times_even_beyond_the_end_of_a_period() {
        let script = parse_schedule("cluster servers=2\nnemesis for 2s\n", None).unwrap();
        let schedule = ProgramSchedule::of_script(&script, FaultKinds::default()).unwrap();
        let within = [between(Cut, 1, 2), wait_ms(5), between(Mend, 1, 2), wait_ms(1_995)];
        for faults in [&within[..], &[wait_ms(2_000), between(Cut, 1, 2), wait_ms(1_100)]] {
            assert_eq!(completed(&schedule, faults), script_of(faults));
        }
    }
}
