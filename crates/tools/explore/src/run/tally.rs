//! Counts what a search has tried, so that "found nothing" says how much that proves.
//!
//! Only effects count: a fault that met no message is not in the tally.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::wire::assertion::AssertionKind;

use crate::run::call_tally::CallTally;
use crate::run::gaps::GapTally;
use crate::run::load::LoadCounts;

/// How many types of messages a tally lists at most. A program may invent any number of types.
pub(super) const MAX_TYPES: usize = 64;

/// What a search says if all its schedules are [unjudged](Tally::unjudged).
pub const NOTHING_JUDGED: &str =
    "nothing was checked: no schedule had a successful operation to check during or after the faults";

/// What has happened in some schedules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// What has happened to messages, by type.
    pub messages: BTreeMap<String, TypeTally>,
    /// How often other things have happened, by their name in the report: `restarts`.
    pub events: BTreeMap<String, u64>,
    /// In how many schedules each check had enough evidence to hold.
    pub checks: BTreeMap<String, u64>,
    /// In how many schedules no check of the servers had anything to judge once the faults had begun.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unjudged: u64,
    /// How many schedules have ended early, because a server refused to start after a disk error.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub refused_starts: u64,
    /// The assertions of programs that must hold in some schedule, by their messages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub assertions: BTreeMap<String, AssertionTally>,
    /// What the schedules could not test.
    #[serde(default, skip_serializing_if = "GapTally::is_empty")]
    pub gaps: GapTally,
    /// The calls of a sweep, and what their faults have led to.
    #[serde(default, skip_serializing_if = "CallTally::is_empty")]
    pub calls: CallTally,
    /// The kinds of faults that the schedules have had.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub kinds: BTreeSet<String>,
    /// What a pass rests on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<SearchEvidence>,
}

/// The checks and the load of some schedules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchEvidence {
    /// The results of all checks.
    pub checks: CheckCounts,
    /// Whether programs have checked assertions that can fail.
    pub has_assertions: bool,
    /// The load, and how much of it has met the faults.
    pub load: LoadCounts,
}

impl SearchEvidence {
    fn add(&mut self, other: &Self) {
        self.checks.add(&other.checks);
        self.has_assertions |= other.has_assertions;
        self.load.add(other.load);
    }
}

/// Writes `16 checks held; load: 40 operations, 31 during faults`.
impl Display for SearchEvidence {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let assertions = if self.has_assertions { ", no assertion failed" } else { "" };
        write!(f, "{}{assertions}; {}", self.checks, self.load)
    }
}

/// How often an assertion has held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertionTally {
    /// What it claims.
    pub kind: AssertionKind,
    /// In how many schedules it has held at least once.
    pub schedules: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// What has happened to the messages of one type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypeTally {
    /// How many were sent.
    pub sent: u64,
    /// How many were lost.
    pub lost: u64,
    /// How many were held, and released later.
    pub late: u64,
    /// How many were duplicated.
    pub duplicated: u64,
    /// How often a server died within a millisecond after it had sent or received one.
    pub deaths: u64,
}

impl Tally {
    /// Returns lines on what the schedules have not reached, although that is no gap. Usually there are none.
    #[must_use]
    pub fn limitations(&self) -> String {
        let mut text = String::new();
        if self.refused_starts > 0 {
            text +=
                &format!("schedules that ended at a refusal to start after a disk error: {}\n", self.refused_starts);
        }
        let never_held: Vec<_> = self.assertions.iter().filter(|(_, it)| it.schedules == 0).collect();
        if !never_held.is_empty() {
            text += &format!("assertions that never held: {} of {}\n", never_held.len(), self.assertions.len());
        }
        for (message, it) in never_held {
            text += &format!("  {} `{message}`\n", it.kind.name());
        }
        text
    }

    /// Adds the counts of another run of the same schedule.
    pub fn add_run(&mut self, other: &Self) {
        let unjudged = self.unjudged.min(other.unjudged);
        self.add(other);
        self.unjudged = unjudged;
        for schedules in self.checks.values_mut().chain(self.assertions.values_mut().map(|it| &mut it.schedules)) {
            *schedules = (*schedules).min(1);
        }
    }

    /// Adds the counts of other schedules.
    pub fn add(&mut self, other: &Self) {
        for (name, counts) in &other.messages {
            let sum = self.messages.entry(name.clone()).or_default();
            sum.sent += counts.sent;
            sum.lost += counts.lost;
            sum.late += counts.late;
            sum.duplicated += counts.duplicated;
            sum.deaths += counts.deaths;
        }
        self.unjudged += other.unjudged;
        self.refused_starts += other.refused_starts;
        self.gaps.add(&other.gaps);
        self.calls.add(&other.calls);
        self.kinds.extend(other.kinds.iter().cloned());
        if let Some(evidence) = &other.evidence {
            self.evidence.get_or_insert_default().add(evidence);
        }
        for (message, AssertionTally { kind, schedules }) in &other.assertions {
            let none = AssertionTally { kind: *kind, schedules: 0 };
            self.assertions.entry(message.clone()).or_insert(none).schedules += schedules;
        }
        // The first names stay, so that the sum does not depend on the order of the schedules.
        while self.messages.len() > MAX_TYPES {
            self.messages.pop_last();
        }
        for (sums, counts) in [(&mut self.events, &other.events), (&mut self.checks, &other.checks)] {
            for (name, count) in counts {
                *sums.entry(name.clone()).or_default() += count;
            }
        }
    }
}

/// Writes a table of the messages, and a paragraph each for events and checks.
impl Display for Tally {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if !self.calls.is_empty() {
            writeln!(f, "{}", self.calls)?;
        }
        let names: Vec<_> = self.messages.keys().map(|name| name.escape_debug().to_string()).collect();
        let width = names.iter().map(|name| name.chars().count()).fold("messages".len(), usize::max);
        let mut row = |name: &str, [sent, lost, late, duplicated, deaths]: [&dyn Display; 5]| {
            writeln!(f, "{name:<width$} {sent:>10} {lost:>10} {late:>10} {duplicated:>10} {deaths:>10}")
        };
        row("messages", [&"sent", &"lost", &"late", &"duplicated", &"near crash"])?;
        for (name, TypeTally { sent, lost, late, duplicated, deaths }) in names.iter().zip(self.messages.values()) {
            row(name, [sent, lost, late, duplicated, deaths])?;
        }
        // The stored names are part of the JSON format.
        let in_words = |(name, count): (&String, &u64)| (name.replacen("deaths", "kills and crashes", 1), *count);
        // The faults of a sweep are in its list of calls.
        if self.calls.is_empty() || !self.events.is_empty() {
            write_counts(f, "events:", &self.events.iter().map(in_words).collect())?;
        }
        // Expectations are not counted, so "none" would read like a failure of a script that has only those.
        if !self.checks.is_empty() {
            write_counts(f, "schedules that passed each check:", &self.checks)?;
        }
        f.write_str(&self.limitations())
    }
}

fn write_counts(f: &mut Formatter<'_>, title: &str, counts: &BTreeMap<String, u64>) -> fmt::Result {
    const COLUMNS: usize = 80;
    let mut line = title.to_owned();
    for (index, (name, count)) in counts.iter().enumerate() {
        let item = format!(" {name} {count}{}", if index + 1 < counts.len() { "," } else { "" });
        if line.len() + item.len() > COLUMNS {
            writeln!(f, "{}", std::mem::replace(&mut line, " ".to_owned()))?;
        }
        line += &item;
    }
    writeln!(f, "{line}{}", if counts.is_empty() { " none" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_types(numbers: std::ops::Range<usize>) -> Tally {
        let counts = TypeTally { sent: 5, lost: 4, late: 3, duplicated: 2, deaths: 1 };
        let messages = numbers.map(|number| (format!("type{number:03}"), counts)).collect();
        Tally { messages, events: [("restarts".to_owned(), 2)].into(), ..Tally::default() }
    }

    #[test]
    fn tallies_add_up_in_any_order_though_types_are_left_out() {
        let sum = |order: [usize; 3]| {
            let mut sum = Tally::default();
            for first in order.iter() {
                sum.add(&of_types(*first..first + 40));
            }
            sum
        };
        assert_eq!(sum([0, 30, 60]), sum([60, 30, 0]));
        assert_eq!(sum([0, 30, 60]).messages.len(), MAX_TYPES);
        assert_eq!((sum([0, 30, 60]).messages["type035"].lost, sum([0, 30, 60]).events["restarts"]), (8, 6));
    }

    #[test]
    fn only_what_was_not_reached_is_a_limitation() {
        let held = AssertionTally { kind: AssertionKind::Sometimes, schedules: 1 };
        let mut tally = Tally { assertions: [("elects".to_owned(), held)].into(), ..of_types(0..1) };
        assert_eq!(tally.limitations(), "");
        tally.refused_starts = 2;
        assert_eq!(tally.limitations(), "schedules that ended at a refusal to start after a disk error: 2\n");
    }

    #[test]
    fn a_tally_is_a_table() {
        let expected = "messages       sent       lost       late duplicated near crash\n\
                        type000           5          4          3          2          1\n\
                        events: restarts 2\n";
        assert_eq!(of_types(0..1).to_string(), expected);
    }
}
