//! Shrinks a plan of state machines, and makes it fail with any seed if a choice of the leader does that.

use std::ops::Range;

use splitbrain_core::base::Span;
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::Protocol;

use crate::action::Action;
use crate::plan::{Plan, PlanLine};
use crate::run::{ServersUnderTest, run_schedule};
use crate::shrink::shrinker::{Shrinker, spliced};
use crate::shrink::simplification::{renumbered, with_leader, without_beginning, without_commands};
use crate::shrink::{Attempts, Counterexample, Rerun};
use crate::switches::ScheduleCheck;

/// How many shorter plans are tried at most.
const MAX_ATTEMPTS: usize = 12_000;
/// The seeds with which a shrunk script should fail, so that it does not depend on luck. The first is the seed of a
/// script that names none.
const SEEDS: &[u64] = &[1, 2, 3, 4, 5];
/// The number of lines above which a script is also shrunk with other seeds.
const SHORT_ENOUGH: usize = 12;
/// How many seeds are tried for each shorter script then.
const OTHER_SEEDS: usize = 8;
/// The waits that are tried in place of several lines.
const OTHER_WAITS_MS: [u64; 5] = [1, 10, 100, 500, 1_000];

impl Counterexample {
    /// Returns the shortest plan of state machines that was found to fail in the same way.
    #[must_use]
    pub fn shrunk(self, run: &Rerun<'_>) -> Self {
        // A check that ended the run early may have nothing to judge with correct servers.
        let mut lines: Vec<_> = self.plan.actions().cloned().collect();
        let available = Action::Verify(ScheduleCheck::Available);
        if let Some(last) = lines.last_mut().filter(|last| last.is_verify() && **last != available) {
            *last = Action::VerifyAll;
        }
        let Some(failure) = run(&plan_of(None, &lines)) else { return self };
        let found = Self { failure, ..self };
        let attempts = Attempts::new(&found.failure, run);
        let tried_plan = |seed: Option<u64>, lines: &[Action]| plan_of(seed.filter(|seed| *seed != SEEDS[0]), lines);
        let fails_with = |seed, lines: &[Action]| attempts.fails(&tried_plan(Some(seed), lines));
        let (seed, lines) = shrink_across_seeds(lines, found.budget(MAX_ATTEMPTS), &fails_with);
        Self { plan: plan_of(seed, &lines), failure: attempts.failure_of(&tried_plan(seed, &lines)), ..found }
    }

    /// Shrinks the script as [`Self::shrunk`] does. If the servers have a planted bug, every shorter script must
    /// pass without the bug.
    #[must_use]
    pub fn shrunk_against_correct_servers(
        self,
        servers: ServersUnderTest,
        interruption: &Interruption,
        run: &Rerun<'_>,
    ) -> Self {
        let correct = servers.bug.and_then(|bug| Protocol::named(bug.protocol.name));
        let passes = |plan: &Plan| {
            correct.is_none_or(|correct| run_schedule(&plan.to_string(), correct, interruption).has_passed)
        };
        // A schedule may leave correct servers undecided, by faults that the bug has made it choose. Most of these go
        // first.
        let found = if passes(&self.plan) { self } else { self.shrunk(run) };
        found.shrunk(&|plan| {
            let failure = run(plan)?;
            if passes(plan) { Some(failure) } else { None }
        })
    }
}

fn plan_of(seed: Option<u64>, lines: &[Action]) -> Plan {
    let seed = seed.map(Action::Seed);
    seed.iter().chain(lines).cloned().map(PlanLine::fault).collect()
}

/// Returns the shortest lines, after the seed that they need, if they need one.
fn shrink_across_seeds(
    mut lines: Vec<Action>,
    budget: usize,
    fails_with: &dyn Fn(u64, &[Action]) -> bool,
) -> (Option<u64>, Vec<Action>) {
    let named = if let Action::Seed(seed) = lines[0] { Some(seed) } else { None };
    lines.drain(..usize::from(named.is_some()));
    let first_seed = named.unwrap_or(SEEDS[0]);
    let shrink = |items, budget, fails: &dyn Fn(&[Action]) -> bool| {
        let mut shrinker = Shrinker { items, fails, kept: 1, budget };
        shrinker.repeat_steps(&[
            Shrinker::drop_lines,
            Shrinker::join_waits,
            Shrinker::simplify_lines,
            |it| _ = it.take_first_failing(without_commands(&it.items, it.kept)),
            // The beginning of a script often does no more than make a certain server lead.
            |it| _ = it.take_first_failing(without_beginning(&it.items)),
            Shrinker::drop_pairs,
            Shrinker::wait_instead,
        ]);
        shrinker.take_first_failing([renumbered(&shrinker.items)]);
        shrinker.items
    };
    let mut shortest = shrink(lines, budget, &|lines| fails_with(first_seed, lines));
    let fails_with_every_seed = |lines: &[Action]| SEEDS.iter().all(|seed| fails_with(*seed, lines));
    // Some lines only shift the random timeouts. Another seed may make those lines unnecessary.
    let first_failing_seed =
        |lines: &[Action]| named.into_iter().chain(SEEDS[0]..).take(OTHER_SEEDS).find(|seed| fails_with(*seed, lines));
    if shortest.len() > SHORT_ENOUGH {
        shortest = shrink(shortest, budget / OTHER_SEEDS, &|lines| first_failing_seed(lines).is_some());
    }
    let candidates = std::iter::once(shortest.clone()).chain(with_leader(&shortest));
    let certain = candidates.take(budget).find(|lines| fails_with_every_seed(lines));
    match certain {
        Some(certain) => (None, shrink(certain, budget, &fails_with_every_seed)),
        None => (Some(first_failing_seed(&shortest).unwrap_or(first_seed)), shortest),
    }
}

impl Shrinker<'_, Action> {
    fn join_waits(&mut self) {
        for at in (1..self.items.len()).rev() {
            if let Some((one, other)) = self.items[at - 1].wait_time().zip(self.items[at].wait_time()) {
                self.replace(at - 1..at + 1, &[Action::Wait(one + other)]);
            }
        }
    }

    /// Removes two lines at once, such as a fault and the command that heals it.
    fn drop_pairs(&mut self) {
        let Some(lines) = self.lines_if_few() else { return };
        let pairs =
            (self.kept..lines.len()).flat_map(|first| (first + 1..lines.len()).map(move |second| (first, second)));
        self.take_first_failing(
            pairs.map(|(first, second)| spliced(&lines, first..second + 1, &lines[first + 1..second])),
        );
    }

    /// Puts a wait in the place of two or three lines, which may be needed only because they shift a timeout.
    fn wait_instead(&mut self) {
        let Some(lines) = self.lines_if_few() else { return };
        let ranges =
            (self.kept..lines.len()).flat_map(|at| [at..at + 3, at..at + 2]).filter(|range| range.end <= lines.len());
        let with_waits = |range: Range<usize>| {
            OTHER_WAITS_MS.map(|time| spliced(&lines, range.clone(), &[Action::Wait(Span::milliseconds(time))]))
        };
        self.take_first_failing(ranges.flat_map(with_waits));
    }

    /// Returns the lines, if enough attempts are left for each pair of them.
    fn lines_if_few(&self) -> Option<Vec<Action>> {
        if self.items.len().pow(2) <= self.budget { Some(self.items.clone()) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::LinkAction::{Cut, Mend};
    use crate::action::ServerAction::{Kill, Pause};
    use crate::action::tests::{between, on, wait_ms};
    use crate::action::{ClusterSetup, total_wait};
    use crate::run::failure::{FailureCause, ScheduleFailure};

    fn shrunk(actions: &[Action], fails: impl Fn(&Plan) -> bool) -> String {
        let failure = ScheduleFailure::new(FailureCause::Check, "all", String::new());
        let found = Counterexample::new(1, plan_of(None, actions), failure.clone());
        found.shrunk(&|plan| fails(plan).then(|| failure.clone())).plan.to_string()
    }

    fn has(plan: &Plan, line: &str) -> bool {
        plan.actions().any(|action| action.to_string() == line)
    }

    /// Of sixty commands two are needed, and 7 ms between them.
    #[test]
    fn what_is_not_needed_goes() {
        let mut actions =
            vec![Action::Cluster(ClusterSetup { servers: 2, reads_by_index: true, ..Default::default() })];
        actions.extend((1..=60).flat_map(|server| [on(Pause, server), wait_ms(1)]));
        actions.push(Action::Verify(ScheduleCheck::Durable));
        let fails = |plan: &Plan| {
            let between = plan.actions().skip_while(|it| **it != on(Pause, 3)).take_while(|it| **it != on(Pause, 40));
            total_wait(between) >= Some(Span::milliseconds(7)) && has(plan, "pause s40") && has(plan, "verify all")
        };
        let shortest = shrunk(&actions, fails);
        assert_eq!(shortest, "cluster servers=1\npause s3\nwait 7ms\npause s40\nverify all\n");
    }

    #[test]
    fn a_fault_goes_together_with_the_command_that_heals_it() {
        let fails = |plan: &Plan| has(plan, "cut s1 s2") == has(plan, "mend s1 s2") && has(plan, "kill s3");
        let actions = [Action::Nodes(3), between(Cut, 1, 2), on(Kill, 3), between(Mend, 1, 2)];
        assert_eq!(shrunk(&actions, fails), "nodes 3\nkill s3\n");
    }

    #[test]
    fn the_failure_is_that_of_the_shorter_script_even_after_the_deadline() {
        let left = std::cell::Cell::new(3);
        let lines = |plan: &Plan| plan.actions().filter(|action| !matches!(action, Action::Seed(_))).count();
        let failure = |plan: &Plan| ScheduleFailure::new(FailureCause::Check, "all", lines(plan).to_string());
        let run = |plan: &Plan| {
            left.set(left.get() - 1);
            (left.get() >= 0).then(|| failure(plan))
        };
        let plan = plan_of(None, &[vec![Action::Nodes(3)], vec![on(Kill, 1); 7], vec![Action::VerifyAll]].concat());
        let found = Counterexample::new(1, plan.clone(), failure(&plan)).shrunk(&run);
        assert_eq!(found.failure, failure(&found.plan));
        assert!(lines(&found.plan) < 9, "{}", found.plan);
    }

    /// With the first seed s2 leads without a nomination.
    #[test]
    fn a_script_needs_no_luck_unless_it_has_nothing_else() {
        let actions = [Action::Cluster(ClusterSetup { servers: 3, ..Default::default() }), on(Kill, 1)];
        let fails = |leader: &'static str| {
            move |plan: &Plan| {
                let is_lucky = !matches!(plan.lines[0].action, Action::Seed(_));
                has(plan, "cluster servers=3") && has(plan, "kill s1") && (is_lucky || has(plan, leader))
            }
        };
        assert_eq!(shrunk(&actions, fails("nominate s2")), "cluster servers=3\nnominate s2\nkill s1\n");
        assert_eq!(shrunk(&actions, fails("nominate s9")), "seed 1\ncluster servers=3\nkill s1\n");
    }
}
