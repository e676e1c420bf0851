//! Replaces the random stalls of a failing script by the few `stall` commands that make it fail.
//!
//! A command counts hits from a time shortly before its own. So it mostly keeps its effect when earlier ones are removed.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use splitbrain_core::base::limits;
use splitbrain_core::fault::StallCommand;

use crate::shrink::shrinker::Shrinker;

/// How many lists of stalls are tried at most.
const MAX_TRIES: usize = 120;
/// How many of these may go into the search for one place that is enough.
const MAX_SINGLE_PLACES: usize = 24;

/// Returns few of the commands with which a run still `fails`. Returns `None` if no list that was tried fails.
pub(super) fn fewest_stalls(
    all: Vec<StallCommand>,
    fails: &dyn Fn(&[StallCommand]) -> bool,
) -> Option<Vec<StallCommand>> {
    // Most races have one window, and the stalls at its place open it again and again.
    let single_places = by_place(&all).into_iter().take(MAX_SINGLE_PLACES);
    let mut candidates = [Vec::new()].into_iter().chain(single_places).chain([all]);
    let mut shrinker = Shrinker { items: Vec::new(), fails, kept: 0, budget: MAX_TRIES };
    if !candidates.any(|commands| commands.len() <= limits::STALL_COMMANDS && shrinker.attempt(commands)) {
        return None;
    }
    loop {
        let before = shrinker.items.len();
        drop_places(&mut shrinker);
        drop_ranges(&mut shrinker);
        if shrinker.items.len() == before {
            return Some(shrinker.items);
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

/// Returns the commands of each place. Those that hold threads longest come first.
fn by_place(commands: &[StallCommand]) -> Vec<Vec<StallCommand>> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for command in commands {
        places.entry((command.node, &command.place)).or_default().push(command.clone());
    }
    let mut places: Vec<_> = places.into_values().collect();
    places.sort_by_key(|commands| Reverse(commands.iter().map(|command| command.duration.0).sum::<u64>()));
    places
}

/// Halves the number of places for as long as one half is enough.
fn drop_places(shrinker: &mut Shrinker<'_, StallCommand>) {
    loop {
        let (commands, places) = (shrinker.items.clone(), by_place(&shrinker.items));
        let halves = places.chunks(places.len().div_ceil(2).max(1)).map(|half| {
            let is_kept = |it: &&StallCommand| half.iter().any(|at| at[0].node == it.node && at[0].place == it.place);
            commands.iter().filter(is_kept).cloned().collect()
        });
        if !shrinker.take_first_failing(halves) {
            return;
        }
    }
}

/// Removes many commands at once, then fewer. The empty list is known to pass.
fn drop_ranges(shrinker: &mut Shrinker<'_, StallCommand>) {
    let mut size = shrinker.items.len() / 2;
    while size > 0 {
        for range in shrinker.ranges(shrinker.items.len(), size) {
            if range.len() < shrinker.items.len() {
                shrinker.replace(range, &[]);
            }
        }
        size = size.min(shrinker.items.len()) / 2;
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{NodeName, Span, Time};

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
}
