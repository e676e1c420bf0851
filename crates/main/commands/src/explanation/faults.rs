//! Names the faults of a period, each with its line.

use splitbrain_core::base::{NodeName, Time};

use crate::explanation::fault_record::{FaultPeriod, FaultTarget};
use crate::explanation::journal::{RunJournal, shown};

/// The most faults in one line. The latest are named.
const MAX_FAULTS: usize = 6;

/// Returns the faults that were in force at any event from `first` to `last`, or else those before.
pub(super) fn describe_period<'p>(
    periods: impl Iterator<Item = &'p FaultPeriod> + Clone,
    first: u64,
    last: u64,
) -> String {
    if let Some(faults) = list(periods.clone().filter(|period| period.overlaps(first, last))) {
        return format!("faults at that time: {faults}");
    }
    match list(periods.filter(|period| period.begun.event <= last)) {
        Some(faults) => format!("no fault was in force; earlier faults: {faults}"),
        None => "the run had no fault until then".to_owned(),
    }
}

/// Returns a line with the faults that had begun by an event, if there were any.
pub(super) fn describe_all(journal: &RunJournal, last: u64) -> Option<String> {
    let faults = list(journal.faults.periods().iter().filter(|period| period.begun.event <= last))?;
    Some(format!("faults until then: {faults}"))
}

/// Returns a line with the faults from `first` to `last`, if there were any.
pub(super) fn describe_since(journal: &RunJournal, first: u64, last: u64) -> Option<String> {
    let faults = list(journal.faults.periods().iter().filter(|period| period.overlaps(first, last)))?;
    Some(format!("faults in force then or later: {faults}"))
}

/// The periods that one command has begun.
struct CommandFaults<'p> {
    first: &'p FaultPeriod,
    nodes: Vec<NodeName>,
    /// When the last of them has ended.
    ended: Option<Time>,
    /// Whether the command has other periods, which have ended while these have not, or the reverse.
    is_partial: bool,
}

fn list<'p>(periods: impl Iterator<Item = &'p FaultPeriod>) -> Option<String> {
    let mut groups: Vec<CommandFaults<'_>> = Vec::new();
    for period in periods {
        let ended = period.ended.map(|ended| ended.at);
        let nodes = node_of(period.target);
        let of_command = groups.iter().rev().take_while(|group| is_of_same_command(group.first, period)).count();
        let others = groups.len() - of_command;
        let siblings = &mut groups[others..];
        if let Some(group) = siblings.iter_mut().find(|group| group.ended.is_some() == ended.is_some()) {
            group.nodes.extend(nodes);
            group.ended = group.ended.max(ended);
            continue;
        }
        for sibling in siblings {
            sibling.is_partial = true;
        }
        groups.push(CommandFaults { first: period, nodes: Vec::from_iter(nodes), ended, is_partial: of_command > 0 });
    }
    let omitted = groups.len().saturating_sub(MAX_FAULTS);
    let mut named: Vec<_> = groups[omitted..].iter().map(describe).collect();
    if omitted > 0 {
        named.push(format!("and {omitted} earlier"));
    }
    if named.is_empty() { None } else { Some(named.join(", ")) }
}

/// A line in a loop runs several times, and time passes in between.
fn is_of_same_command(one: &FaultPeriod, other: &FaultPeriod) -> bool {
    one.command.is_some() && one.command == other.command && one.begun.at == other.begun.at
}

fn node_of(target: FaultTarget) -> Option<NodeName> {
    match target {
        FaultTarget::Links(_) | FaultTarget::Unspecified => None,
        FaultTarget::Down(node)
        | FaultTarget::Paused(node)
        | FaultTarget::Disk(node)
        | FaultTarget::ClockRate(node)
        | FaultTarget::ClockOffset(node)
        | FaultTarget::Threads(node) => Some(node),
    }
}

fn describe(CommandFaults { first, nodes, ended, is_partial }: &CommandFaults<'_>) -> String {
    let begun = first.begun.at;
    let time = match ended {
        Some(ended) if *ended == begun => format!("at {}", begun.in_words()),
        Some(ended) => format!("{} to {}", begun.in_words(), ended.in_words()),
        None => format!("since {}", begun.in_words()),
    };
    let names: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    let Some((line, text)) = &first.command else {
        let what = match first.target {
            FaultTarget::Links(_) => "a fault of links",
            FaultTarget::Down(_) => "down",
            FaultTarget::Paused(_) => "paused",
            FaultTarget::Disk(_) => "with a disk fault",
            FaultTarget::ClockRate(_) | FaultTarget::ClockOffset(_) => "with a clock fault",
            FaultTarget::Threads(_) => "with stalled threads",
            FaultTarget::Unspecified => "a fault",
        };
        return format!("{} {what} ({time})", names.join(" ")).trim_start().to_owned();
    };
    // A role or a name from `let` does not show its servers.
    let is_named = |name: &String| text.split([' ', ',']).any(|word| word == name);
    let of = if names.iter().all(is_named) && !is_partial { String::new() } else { format!(" of {}", names.join(" ")) };
    format!("`{}`{of} (line {line}, {time})", shown(text))
}
