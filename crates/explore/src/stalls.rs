//! Replaces the random stalls of a failing script by the few `stall` commands that make it fail.
//!
//! A command counts hits from a time shortly before its own. So it mostly keeps its effect when earlier ones are removed.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, SystemError, limits};
use splitbrain_core::fault::StallCommand;
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer};

/// The end of a `run` line with random stalls. A canonical line has this option last.
pub(super) const RANDOM_THREADS: &str = " threads=random";
pub(super) const SCRIPTED_THREADS: &str = " threads=scripted";
/// How many lists of stalls are tried at most.
const MAX_TRIES: usize = 120;
/// How many of these may go into the search for one place that is enough.
const MAX_SINGLE_PLACES: usize = 24;

/// Collects the commands that would repeat the random stalls of a run.
#[derive(Clone, Default)]
pub struct StallRecorder(Rc<RefCell<Vec<StallCommand>>>);

impl StallRecorder {
    /// Returns the commands, in the order of their stalls.
    #[must_use]
    pub fn take(&self) -> Vec<StallCommand> {
        self.0.take()
    }
}

impl Observer for StallRecorder {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Node(_, NodeEvent::Stalled(stall)) = event
            && stall.is_random
        {
            self.0.borrow_mut().push(StallCommand { code: stall.code, ..stall.command.clone() });
        }
        Ok(())
    }
}

pub(super) fn has_random_stalls(script: &str) -> bool {
    script.lines().any(|line| before_random_threads(line).is_some())
}

fn before_random_threads(line: &str) -> Option<&str> {
    line.strip_suffix(RANDOM_THREADS).filter(|line| line.starts_with("run "))
}

/// Returns the script with these stalls in place of its random ones. `owner` numbers the `run` line of a node, among
/// those with random stalls.
pub(super) fn with_stalls(
    script: &str,
    commands: &[StallCommand],
    owner: &dyn Fn(NodeName) -> Option<usize>,
) -> String {
    let (mut text, mut runs) = (String::new(), 0);
    for line in script.lines() {
        let Some(run) = before_random_threads(line) else {
            text.extend([line, "\n"]);
            continue;
        };
        text.extend([run, SCRIPTED_THREADS, "\n"]);
        text.extend(
            commands.iter().filter(|command| owner(command.node) == Some(runs)).map(|command| format!("{command}\n")),
        );
        runs += 1;
    }
    text
}

/// Returns few of the commands with which a run still `fails`. Returns `None` if no list that was tried fails.
pub(super) fn fewest_stalls(
    all: Vec<StallCommand>,
    fails: &dyn Fn(&[StallCommand]) -> bool,
) -> Option<Vec<StallCommand>> {
    let mut search = StallShrinker { fails, left: MAX_TRIES, commands: all, has_failed: false };
    if search.take_if_failing(Vec::new()) {
        return Some(Vec::new());
    }
    // Most races have one window, and the stalls at its place open it again and again.
    let mut places = search.by_place();
    places.truncate(MAX_SINGLE_PLACES);
    if !places.into_iter().any(|commands| search.take_if_failing(commands))
        && !search.take_if_failing(search.commands.clone())
    {
        return None;
    }
    loop {
        let before = search.commands.len();
        search.drop_places();
        search.drop_ranges();
        if search.commands.len() == before || search.commands.len() == 1 {
            return search.has_failed.then_some(search.commands);
        }
    }
}

/// Removes the incarnations from the commands if a run still `fails`, so that earlier restarts can be removed too.
pub(super) fn without_incarnations(
    commands: Vec<StallCommand>,
    fails: &dyn Fn(&[StallCommand]) -> bool,
) -> Vec<StallCommand> {
    let simpler: Vec<_> = commands.iter().map(|it| StallCommand { incarnation: None, ..it.clone() }).collect();
    if simpler != commands && fails(&simpler) { simpler } else { commands }
}

struct StallShrinker<'f> {
    fails: &'f dyn Fn(&[StallCommand]) -> bool,
    left: usize,
    commands: Vec<StallCommand>,
    has_failed: bool,
}

impl StallShrinker<'_> {
    fn take_if_failing(&mut self, commands: Vec<StallCommand>) -> bool {
        if self.left == 0 || commands.len() > limits::STALL_COMMANDS {
            return false;
        }
        self.left -= 1;
        let fails = (self.fails)(&commands);
        if fails {
            (self.commands, self.has_failed) = (commands, true);
        }
        fails
    }

    /// Returns the commands of each place. Those that hold threads longest come first.
    fn by_place(&self) -> Vec<Vec<StallCommand>> {
        let mut places = BTreeMap::<_, Vec<_>>::new();
        self.commands
            .iter()
            .for_each(|command| places.entry((command.node, &command.place)).or_default().push(command.clone()));
        let mut places: Vec<_> = places.into_values().collect();
        places
            .sort_by_key(|commands| std::cmp::Reverse(commands.iter().map(|command| command.duration.0).sum::<u64>()));
        places
    }

    /// Halves the number of places for as long as one half is enough.
    fn drop_places(&mut self) {
        loop {
            let places = self.by_place();
            let mut halves = places
                .chunks(places.len().div_ceil(2).max(1))
                .map(|half| {
                    let is_kept = |command: &&StallCommand| {
                        half.iter().any(|it| (it[0].node, &it[0].place) == (command.node, &command.place))
                    };
                    self.commands.iter().filter(is_kept).cloned().collect()
                })
                .collect::<Vec<_>>()
                .into_iter();
            if places.len() < 2 || !halves.any(|commands| self.take_if_failing(commands)) {
                return;
            }
        }
    }

    /// Removes many commands at once, then fewer. The last ones go first, because no earlier event depends on them.
    fn drop_ranges(&mut self) {
        let mut size = self.commands.len() / 2;
        while size > 0 {
            let mut end = self.commands.len();
            while end > 0 {
                let begin = end.saturating_sub(size);
                let rest = [&self.commands[..begin], &self.commands[end..]].concat();
                if !rest.is_empty() {
                    self.take_if_failing(rest);
                }
                end = begin;
            }
            size = (size / 2).min(self.commands.len() / 2);
        }
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Span, Time};

    use super::*;

    fn command(index: u64) -> StallCommand {
        let (node, place) = (NodeName::server(1 + index as u32 % 2), format!("f+{:#x}", 1 + index % 37));
        StallCommand {
            node,
            after: Time(index * 1_000),
            place,
            hit: 1,
            duration: Span(1 + index % 11),
            incarnation: None,
            code: None,
        }
    }

    #[test]
    fn of_a_thousand_stalls_only_the_needed_ones_remain() {
        for needed in [&[][..], &[0], &[999], &[123, 197], &[40, 900]] {
            let needed: Vec<_> = needed.iter().copied().map(command).collect();
            let fails = |commands: &[StallCommand]| needed.iter().all(|it| commands.contains(it));
            assert_eq!(fewest_stalls((0..1_000).map(command).collect(), &fails), Some(needed.clone()));
        }
        assert_eq!(fewest_stalls((0..50).map(command).collect(), &|_| false), None);
    }

    #[test]
    fn incarnations_remain_only_if_the_failure_needs_them() {
        let exact = vec![StallCommand { incarnation: Some(2), ..command(0) }];
        assert_eq!(without_incarnations(exact.clone(), &|_| true), [command(0)]);
        assert_eq!(without_incarnations(exact.clone(), &|commands| commands == exact), exact);
    }

    #[test]
    fn each_stall_follows_the_run_line_of_its_node() {
        let script = "run \"a\" threads=random\njoinServer 1\nrun \"b threads=random\"\nrun \"c\" threads=random\n";
        assert_eq!(
            with_stalls(script, &[command(0), command(1)], &|node| Some(node.number as usize - 1)),
            "run \"a\" threads=scripted\nstall s1 for 1us at \"f+0x1\"\njoinServer 1\nrun \"b threads=random\"\n\
             run \"c\" threads=scripted\nstall s2 for 2us at \"f+0x2\" after 1ms\n"
        );
    }
}
