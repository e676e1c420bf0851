//! Shrinks a script that fails, until no line, option or digit can be taken away.
//!
//! A shorter script counts if it has a failure of the same kind. It must still pass with correct servers: so scripts of
//! state machines keep `verify all`, which leaves out what it cannot judge, and scripts of programs heal their faults.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;

use splitbrain_core::base::Span;
use splitbrain_core::fault::StallCommand;
use splitbrain_protocols::Protocol;
use splitbrain_sim::cluster::Interruption;

use crate::action::{Action, CheckAction, SetupAction, script_of};
use crate::periods::PlacedFault;
use crate::plan::ScheduleCheck;
use crate::program::ProgramSchedule;
use crate::run::{Flaw, KIND_LIMIT_REACHED, ServersUnderTest, run_schedule};
use crate::search::FailingSchedule;
use crate::simplification::{
    renumbered, simpler_actions, single_faults, with_leader, without_beginning, without_commands,
};
use crate::stalls::{fewest_stalls, has_random_stalls, with_stalls, without_incarnations};

/// How many shorter scripts are tried at most in memory.
const MAX_TRIES: usize = 12_000;
/// How many shorter scripts are tried at most with processes.
const MAX_TRIES_WITH_PROCESSES: usize = 80;
/// How many shorter scripts are tried at most if each run lasts until it reaches a limit.
const MAX_TRIES_AT_LIMIT: usize = 30;
/// The seeds with which a shrunk script should fail, so that it does not depend on luck. The first is the seed of a
/// script that names none.
const SEEDS: &[u64] = &[1, 2, 3, 4, 5];
/// The number of lines above which a script is also shrunk with other seeds.
const SHORT_ENOUGH: usize = 12;
/// How many seeds are tried for each shorter script then.
const OTHER_SEEDS: usize = 8;
/// The waits that are tried in place of several lines.
const OTHER_WAITS_MS: [u64; 5] = [1, 10, 100, 500, 1_000];

/// A function that executes a script, and returns its failure.
pub type Rerun<'r> = dyn Fn(&str) -> Option<Flaw> + 'r;

#[doc(hidden)]
impl FailingSchedule {
    /// Returns the schedule of state machines with the shortest script that was found to fail in the same way, and with
    /// the failure of that script.
    #[must_use]
    pub fn shrunk(self, run: &Rerun<'_>) -> Self {
        // A check that ended the run early may have nothing to judge with correct servers.
        let mut lines = Action::parse_script(&self.script);
        let available = Action::Check(CheckAction::Verify(ScheduleCheck::Available));
        if let Some(last) = lines.last_mut().filter(|last| last.is_verify() && **last != available) {
            *last = Action::VERIFY_ALL;
        }
        let Some(failure) = run(&script_of(&lines)) else { return self };
        let tries = if failure.kind == KIND_LIMIT_REACHED { MAX_TRIES_AT_LIMIT } else { MAX_TRIES };
        let found = Self { script: script_of(&lines), flaw: failure, ..self };
        found.shrink_memoized(run, &|kind, run| shrink_across_seeds(lines.clone(), kind, tries, run))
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
        let passes =
            |script: &str| correct.is_none_or(|correct| run_schedule(script, correct, interruption).has_passed);
        // A schedule may leave correct servers undecided, by faults that the bug has made it choose. Most of these go
        // first.
        let found = if passes(&self.script) { self } else { self.shrunk(run) };
        found.shrunk(&|script| run(script).filter(|_| passes(script)))
    }

    /// Returns the schedule of a program with the shortest script that was found to fail in the same way, and with the
    /// failure of that script. Returns `None` if the script does not fail again. `run` executes a script: whole, or
    /// until the given time after its last line. `stalls_of` does so too, and returns the random stalls.
    #[must_use]
    pub fn shrunk_for_program(
        &self,
        schedule: &ProgramSchedule,
        run: &dyn Fn(&str, Option<Span>) -> Option<Flaw>,
        stalls_of: &dyn Fn(&str, Option<Span>) -> Vec<StallCommand>,
    ) -> Option<Self> {
        let script = self.clone().completed(schedule).script;
        // An impossible answer shows long before the run ends.
        let tails = crate::program::TAILS.into_iter().map(Some).chain([None]);
        let (tail, failure) = tails.into_iter().find_map(|tail| Some((tail, run(&script, tail)?)))?;
        let tries = if failure.kind == KIND_LIMIT_REACHED { MAX_TRIES_AT_LIMIT } else { MAX_TRIES_WITH_PROCESSES };
        let (found, run_to_tail) = (Self { flaw: failure, ..self.clone() }, |script: &str| run(script, tail));
        let shorter = match has_random_stalls(&script) {
            true => found.shrink_with_stalls(schedule, tries, &run_to_tail, &|script| stalls_of(script, tail)),
            false => found.shrink_faults(&schedule.for_seed(self.seed), tries, &run_to_tail),
        };
        Some(Self { flaw: run(&shorter.script, None).unwrap_or(shorter.flaw), ..shorter })
    }

    /// Shrinks the faults, and then names the stalls that the failure needs.
    fn shrink_with_stalls(
        self,
        without_stalls: &ProgramSchedule,
        tries: usize,
        run: &Rerun<'_>,
        stalls_of: &dyn Fn(&str) -> Vec<StallCommand>,
    ) -> Self {
        let (kind, schedule) = (self.flaw.kind.clone(), without_stalls.for_seed(self.seed));
        let fails = |script: &str| run(script).is_some_and(|failure| failure.kind == kind);
        let plain = self.clone().shrink_faults(without_stalls, 0, &|_| None).script;
        if !has_random_stalls(&plain) && fails(&plain) {
            return self.shrink_faults(without_stalls, tries, run);
        }
        // While the stalls are random, a script without a fault gets new ones, which may meet the same race.
        let found = self.shrink_faults(&schedule, tries / 2, run);
        let owners = schedule.stalled_runs();
        let scripted =
            |script: &str, stalls: &[StallCommand]| with_stalls(script, stalls, &|node| owners.get(&node).copied());
        let fails_with = |stalls: &[StallCommand]| fails(&scripted(&found.script, stalls));
        let Some(stalls) = fewest_stalls(stalls_of(&found.script), &fails_with) else { return found };
        let stalls = without_incarnations(stalls, &fails_with);
        let found = found.shrink_faults(&schedule, tries / 2, &|script| run(&scripted(script, &stalls)));
        Self { script: scripted(&found.script, &stalls), ..found }
    }

    /// Returns the schedule of a program with a whole script, though its run has ended at the failure.
    #[must_use]
    pub fn completed(self, schedule: &ProgramSchedule) -> Self {
        let schedule = schedule.for_seed(self.seed);
        self.shrink_faults(&schedule, 0, &|_| None)
    }

    /// Tries at most `tries` shorter scripts for a program.
    pub(super) fn shrink_faults(self, schedule: &ProgramSchedule, tries: usize, run: &Rerun<'_>) -> Self {
        if schedule.ends_at_start(&self.script) {
            return self;
        }
        let actions = Action::parse_script(&self.script);
        if let Some(faults) = schedule.placed_faults(&actions) {
            let script = |faults: &[PlacedFault]| schedule.script_with_periods(&actions[0], faults);
            return self.shrink_memoized(run, &|kind, run| {
                let fails = |faults: &[PlacedFault]| run(&script(faults)).is_some_and(|failure| failure.kind == kind);
                script(&Shrinker { fails: &fails, kept: 0, left: tries, lines: faults.clone() }.shrink_periods())
            });
        }
        let [setup, faults] = schedule.changeable(&actions);
        self.shrink_memoized(run, &|kind, run| {
            let script = |lines: &[Action]| schedule.script(&actions[0], lines);
            let fails = |lines: &[Action]| run(&script(lines)).is_some_and(|failure| failure.kind == kind);
            let lines = [&setup[..], &faults].concat();
            let mut shrinker = Shrinker { fails: &fails, kept: setup.len(), left: tries, lines };
            shrinker.take_first_failing(single_faults(&faults).iter().map(|single| [&setup[..], single].concat()));
            // With fewer servers and requests all further runs are faster.
            (0..setup.len()).rev().for_each(|at| shrinker.simplify_line(at));
            script(&shrinker.shrink(&[Shrinker::drop_lines, Shrinker::simplify_lines]))
        })
    }

    /// Takes the script that `shrink` returns, with its failure. Results are cached: after the deadline no script can
    /// be run again, and none is run twice.
    fn shrink_memoized(self, run: &Rerun<'_>, shrink: &dyn Fn(&str, &Rerun<'_>) -> String) -> Self {
        let failures: RefCell<BTreeMap<String, Option<Flaw>>> = RefCell::default();
        let cached =
            |script: &str| failures.borrow_mut().entry(script.to_owned()).or_insert_with(|| run(script)).clone();
        let script = shrink(&self.flaw.kind, &cached);
        let mut failures = failures.take();
        let without_seed = script.strip_prefix(&script_with_seed(SEEDS[0], &[])).unwrap_or(&script);
        let failure = failures.remove(without_seed).flatten().or_else(|| failures.remove(&script).flatten());
        Self { flaw: failure.unwrap_or(self.flaw), script, ..self }
    }
}

fn script_with_seed(seed: u64, lines: &[Action]) -> String {
    script_of([&Action::Setup(SetupAction::Seed(seed))].into_iter().chain(lines))
}

/// Shrinks the script of state machines, and makes it fail with any seed if a choice of the leader does that.
fn shrink_across_seeds(mut lines: Vec<Action>, kind: &str, tries: usize, run: &Rerun<'_>) -> String {
    let named = if let Action::Setup(SetupAction::Seed(seed)) = lines[0] { Some(seed) } else { None };
    lines.drain(..usize::from(named.is_some()));
    let first_seed = named.unwrap_or(SEEDS[0]);
    let fails_with = |seed: u64, lines: &[Action]| {
        let text = if seed == SEEDS[0] { script_of(lines) } else { script_with_seed(seed, lines) };
        run(&text).is_some_and(|failure| failure.kind == kind)
    };
    let shrink = |lines, tries, fails: &dyn Fn(&[Action]) -> bool| {
        Shrinker { fails, kept: 1, left: tries, lines }.shrink(&[
            Shrinker::drop_lines,
            Shrinker::join_waits,
            Shrinker::simplify_lines,
            Shrinker::drop_commands,
            Shrinker::drop_beginning,
            Shrinker::drop_pairs,
            Shrinker::wait_instead,
        ])
    };
    let shortest = shrink(lines, tries, &|lines| fails_with(first_seed, lines));
    let fails_with_every_seed = |lines: &[Action]| SEEDS.iter().all(|seed| fails_with(*seed, lines));
    let certain = |lines: &[Action]| {
        std::iter::once(lines.to_vec()).chain(with_leader(lines)).take(tries).find(|lines| fails_with_every_seed(lines))
    };
    // Some lines only shift the random timeouts. Another seed may make those lines unnecessary.
    let first_failing_seed =
        |lines: &[Action]| named.into_iter().chain(SEEDS[0]..).take(OTHER_SEEDS).find(|seed| fails_with(*seed, lines));
    let shortest = match shortest.len() > SHORT_ENOUGH {
        true => shrink(shortest, tries / OTHER_SEEDS, &|lines| first_failing_seed(lines).is_some()),
        false => shortest,
    };
    match certain(&shortest) {
        Some(certain) => script_of(&shrink(certain, tries, &fails_with_every_seed)),
        None => script_with_seed(first_failing_seed(&shortest).unwrap_or(first_seed), &shortest),
    }
}

/// A line that shrinking may remove or simplify.
trait ShrinkableLine: Clone + PartialEq {
    fn action(&self) -> &Action;

    /// Returns a line with another action in the same place.
    fn with_action(&self, action: Action) -> Self;
}

impl ShrinkableLine for Action {
    fn action(&self) -> &Action {
        self
    }

    fn with_action(&self, action: Action) -> Self {
        action
    }
}

impl ShrinkableLine for PlacedFault {
    fn action(&self) -> &Action {
        &self.action
    }

    fn with_action(&self, action: Action) -> Self {
        Self { action, ..*self }
    }
}

/// Removes parts of a script while it still fails.
struct Shrinker<'f, L> {
    fails: &'f dyn Fn(&[L]) -> bool,
    /// How many of the first lines are not removed.
    kept: usize,
    /// How many more scripts may be tried.
    left: usize,
    lines: Vec<L>,
}

impl<L: ShrinkableLine> Shrinker<'_, L> {
    /// Takes a step only when those before it remove nothing more: the later ones try many more scripts.
    fn repeat_steps(&mut self, steps: &[fn(&mut Self)]) {
        let mut has_changed = true;
        while has_changed && self.left > 0 {
            has_changed = steps.iter().any(|step| {
                let before = self.lines.clone();
                step(self);
                self.lines != before
            });
        }
    }

    /// Takes other lines in place of the present ones if they fail. Returns whether they were taken.
    fn take_if_failing(&mut self, lines: Vec<L>) -> bool {
        if self.left == 0 || lines == self.lines {
            return false;
        }
        self.left -= 1;
        let fails = (self.fails)(&lines);
        if fails {
            self.lines = lines;
        }
        fails
    }

    /// Removes many lines at once, then fewer; the last ones first, on which no earlier line depends. Where lines are
    /// needed for the time that they take, a wait takes their place, so that later lines meet the same events.
    fn drop_lines(&mut self) {
        let mut size = (self.lines.len() - self.kept).div_ceil(2);
        while size > 0 {
            // A check at the end is needed as a rule, and would make every removal with it fail.
            let ends_with_check = size > 1 && self.lines.last().is_some_and(|last| last.action().is_verify());
            let mut end = self.lines.len() - usize::from(ends_with_check);
            while end > self.kept {
                let begin = end.saturating_sub(size).max(self.kept);
                let waits = self.lines[begin..end].iter().filter_map(|line| line.action().wait_time());
                let time = waits.reduce(|sum, time| sum + time);
                if !self.replace(begin..end, &[])
                    && let Some(time) = time.filter(|_| end - begin > 1)
                {
                    self.replace(begin..end, &[self.lines[begin].with_action(Action::Wait(time))]);
                }
                end = begin;
            }
            size /= 2;
        }
    }

    fn take_first_failing(&mut self, candidates: impl IntoIterator<Item = Vec<L>>) {
        for lines in candidates {
            if self.left == 0 || self.take_if_failing(lines) {
                return;
            }
        }
    }

    fn replace(&mut self, old: Range<usize>, new: &[L]) -> bool {
        self.take_if_failing(spliced(&self.lines, old, new))
    }

    fn simplify_lines(&mut self) {
        (0..self.lines.len()).rev().for_each(|at| self.simplify_line(at));
    }

    fn simplify_line(&mut self, at: usize) {
        let lines = self.lines.clone();
        self.take_first_failing(simpler_actions(lines[at].action()).into_iter().map(|actions| {
            let new: Vec<_> = actions.into_iter().map(|action| lines[at].with_action(action)).collect();
            spliced(&lines, at..at + 1, &new)
        }));
    }
}

impl Shrinker<'_, PlacedFault> {
    /// Shrinks the faults of a script with periods.
    fn shrink_periods(mut self) -> Vec<PlacedFault> {
        // The script may fail without any injected fault.
        self.take_if_failing(Vec::new());
        self.repeat_steps(&[Self::drop_lines, Self::simplify_lines, Self::move_to_script_lines]);
        self.lines
    }

    /// Moves faults to the beginning of their wait, which then needs one line less.
    fn move_to_script_lines(&mut self) {
        for at in 0..self.lines.len() {
            let moved = self.lines[at].right_after(self.lines[..at].last());
            self.replace(at..at + 1, &[moved]);
        }
    }
}

impl Shrinker<'_, Action> {
    fn shrink(mut self, steps: &[fn(&mut Self)]) -> Vec<Action> {
        self.repeat_steps(steps);
        self.take_if_failing(renumbered(&self.lines));
        self.lines
    }

    fn join_waits(&mut self) {
        for at in (1..self.lines.len()).rev() {
            if let Some((one, other)) = self.lines[at - 1].wait_time().zip(self.lines[at].wait_time()) {
                self.replace(at - 1..at + 1, &[Action::Wait(one + other)]);
            }
        }
    }

    fn drop_commands(&mut self) {
        self.take_first_failing(without_commands(&self.lines, self.kept));
    }

    /// The beginning of a script often does no more than make a certain server lead.
    fn drop_beginning(&mut self) {
        self.take_first_failing(without_beginning(&self.lines));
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

    /// Returns the lines, if enough tries are left for each pair of them.
    fn lines_if_few(&self) -> Option<Vec<Action>> {
        (self.lines.len().pow(2) <= self.left).then(|| self.lines.clone())
    }
}

fn spliced<L: Clone>(lines: &[L], old: Range<usize>, new: &[L]) -> Vec<L> {
    [&lines[..old.start], new, &lines[old.end..]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shrunk(script: &str, fails: impl Fn(&str) -> bool) -> String {
        let failure = Flaw { kind: "all".to_owned(), text: String::new() };
        let found = FailingSchedule::new(1, script.to_owned(), failure.clone());
        found.shrunk(&|script| fails(script).then(|| failure.clone())).script
    }

    fn has(script: &str, line: &str) -> bool {
        script.lines().any(|other| other == line)
    }

    /// Of sixty commands two are needed, and 7 ms between them.
    #[test]
    fn what_is_not_needed_goes() {
        let script: String = (1..=60).map(|number| format!("pause s{number}\nwait 1ms\n")).collect();
        let fails = |script: &str| {
            let between = script.split_once("pause s3\n").and_then(|(_, rest)| rest.split_once("pause s40\n"));
            let between = between.map_or_else(Vec::new, |(lines, _)| Action::parse_script(lines));
            let waited: u64 = between.iter().filter_map(Action::wait_time).map(|time| time.0).sum();
            waited >= 7_000 && has(script, "verify all")
        };
        let shortest = shrunk(&format!("cluster servers=2 reads=index\n{script}verify durable\n"), fails);
        assert_eq!(shortest, "cluster servers=1\npause s3\nwait 7ms\npause s40\nverify all\n");
    }

    #[test]
    fn a_fault_goes_together_with_the_command_that_heals_it() {
        let fails = |script: &str| has(script, "cut s1 s2") == has(script, "mend s1 s2") && has(script, "kill s3");
        assert_eq!(shrunk("cluster\ncut s1 s2\nkill s3\nmend s1 s2\n", fails), "cluster\nkill s3\n");
    }

    #[test]
    fn the_failure_is_that_of_the_shorter_script_even_after_the_deadline() {
        let left = std::cell::Cell::new(3);
        let lines = |script: &str| script.lines().filter(|line| !line.starts_with("seed ")).count();
        let failure = |script: &str| Flaw { kind: "all".to_owned(), text: lines(script).to_string() };
        let run = |text: &str| {
            left.set(left.get() - 1);
            (left.get() >= 0).then(|| failure(text))
        };
        let script = "cluster\na\nb\nc\nd\ne\nf\ng\nverify all\n".to_owned();
        let found = FailingSchedule::new(1, script.clone(), failure(&script)).shrunk(&run);
        assert_eq!(found.flaw, failure(&found.script));
        assert!(lines(&found.script) < 9, "{found}");
    }

    /// With the first seed s2 leads without a nomination.
    #[test]
    fn a_script_needs_no_luck_unless_it_has_nothing_else() {
        let script = "cluster servers=3\nkill s1\n";
        let fails = |leader: &'static str| {
            move |script: &str| {
                let is_lucky = !script.starts_with("seed ");
                script.contains("servers=3") && has(script, "kill s1") && (is_lucky || has(script, leader))
            }
        };
        assert_eq!(shrunk(script, fails("nominate s2")), "cluster servers=3\nnominate s2\nkill s1\n");
        assert_eq!(shrunk(script, fails("nominate s9")), format!("seed 1\n{script}"));
    }
}
