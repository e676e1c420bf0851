//! `broadcast` and `g-set`: in the end every server has each added element once.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use crate::base::{Dice, NodeName, Span};
use crate::history::{Call, CallOutcome, kind_of_body};
use crate::trace::{Exhibit, LostElement, Problem};
use crate::workload::{
    Figure, Topology, Workload, WorkloadKind, WorkloadOptions, WorkloadReport, expect_field, note_silent_servers,
};

pub(super) const BROADCAST: WorkloadKind = WorkloadKind {
    name: "broadcast",
    summary: "what one server is told, all know in the end",
    make: |options| Box::new(Elements::new(&WORDS_OF_BROADCAST, options, Some(options.topology))),
};

pub(super) const G_SET: WorkloadKind = WorkloadKind {
    name: "g-set",
    summary: "clients add elements to a set; in the end every server has all",
    make: |options| Box::new(Elements::new(&WORDS_OF_G_SET, options, None)),
};

/// The names in the messages of a workload.
struct Words {
    /// The `type` of the request that adds an element.
    add: &'static str,
    /// The field of that request with the element.
    element: &'static str,
    /// The field with all elements in the answer to `read`.
    elements: &'static str,
}

const WORDS_OF_BROADCAST: Words = Words { add: "broadcast", element: "message", elements: "messages" };
const WORDS_OF_G_SET: Words = Words { add: "add", element: "element", elements: "value" };

struct Elements {
    words: &'static Words,
    /// The first element. The others are the numbers that follow it.
    first: u64,
    /// How many elements were added.
    added: u64,
    /// The elements that requests outside this workload have added, as JSON.
    others: BTreeSet<String>,
    /// The neighbours of each server, if the workload tells the servers.
    neighbours: Option<BTreeMap<NodeName, Vec<NodeName>>>,
}

impl Elements {
    fn new(words: &'static Words, options: &WorkloadOptions, topology: Option<Topology>) -> Self {
        let neighbours = topology.map(|topology| topology.neighbours(&options.servers));
        Self { words, first: options.first_number, added: 0, others: BTreeSet::new(), neighbours }
    }

    /// Returns the index of an element among those of this workload; `None` for any other value.
    fn index_of(&self, element: &Json) -> Option<usize> {
        let index = element.as_u64()?.checked_sub(self.first).filter(|index| *index < self.added)?;
        usize::try_from(index).ok()
    }

    fn name(&self, index: usize) -> String {
        (self.first + index as u64).to_string()
    }
}

impl Workload for Elements {
    fn introduction(&self) -> Option<Json> {
        self.neighbours.as_ref().map(|neighbours| json!({"type": "topology", "topology": neighbours}))
    }

    fn next(&mut self, _client: usize, dice: &mut Dice) -> Json {
        if dice.below(2) == 0 {
            return json!({"type": "read"});
        }
        self.added += 1;
        json!({"type": self.words.add, self.words.element: self.first + self.added - 1})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "read"}))
    }

    fn measures_the_end(&self) -> bool {
        true
    }

    fn answer_fields(&self, request: &Json) -> &'static [&'static str] {
        if kind_of_body(request) == "read" { std::slice::from_ref(&self.words.elements) } else { &[] }
    }

    fn check_answer(&self, request: &Json, answer: &Json) -> Result<(), String> {
        if kind_of_body(request) != "read" {
            return Ok(());
        }
        // Go writes an empty list as null, and Maelstrom takes it.
        expect_field(answer, self.words.elements, |value| value.is_array() || value.is_null(), "a list")
    }

    fn note_others(&mut self, others: &[Call]) {
        let added = others.iter().filter(|operation| operation.kind() == self.words.add);
        self.others = added.map(|operation| operation.body()[self.words.element].to_string()).collect();
    }

    fn adopt(&mut self, operations: &[Call]) {
        let added = operations.iter().filter_map(|operation| operation.body()[self.words.element].as_u64());
        let added: Vec<_> = added.collect();
        self.first = added.iter().copied().min().unwrap_or(0);
        self.added = added.iter().max().map_or(0, |last| last - self.first + 1);
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        let mut elements: Vec<_> = (0..self.added).map(|_| Element::default()).collect();
        for operation in operations.iter().filter(|operation| operation.kind() == self.words.add) {
            // `next` or `adopt` has counted every element that these operations add.
            let element = &mut elements[self.index_of(&operation.body()[self.words.element]).expect("one of ours")];
            element.added = Some(operation);
            if let (CallOutcome::Answered(_), Some(ended)) = (&operation.outcome, operation.ended) {
                element.note_known(ended.number, ended.at.0);
            }
        }
        let mut reads: Vec<_> =
            operations.iter().filter(|operation| operation.answer().is_some() && operation.kind() == "read").collect();
        reads.sort_by_key(|read| read.ended);
        for read in &reads {
            self.check_read(read, &mut elements, &mut report);
        }
        // Whether a read should have found an element depends on when that was first known, which takes a pass over all
        // reads.
        for read in &reads {
            self.note_absent(read, &mut elements);
        }
        note_silent_servers(operations, &mut report);
        self.conclude(&elements, &reads, &mut report);
        report
    }
}

/// An element, and what reads show about it.
#[derive(Default)]
struct Element<'o> {
    added: Option<&'o Call>,
    /// The position in the history, and the time in microseconds, from which on the element was certainly there: its
    /// addition was acknowledged, or a read had found it.
    known: Option<(u64, u64)>,
    /// When the last read began that lacked the element although it was known, in microseconds.
    last_absent: Option<u64>,
    /// The servers that lack the element in the end.
    missing_at: Vec<NodeName>,
    /// The servers that have named the element more than once in an answer.
    repeated_at: BTreeSet<NodeName>,
}

impl Element<'_> {
    fn note_known(&mut self, number: u64, at: u64) {
        self.known = Some(self.known.map_or((number, at), |known| known.min((number, at))));
    }
}

/// Returns the elements that a read found.
fn found<'a>(read: &'a Call, field: &str) -> impl Iterator<Item = &'a Json> {
    read.answer().and_then(|answer| answer[field].as_array()).into_iter().flatten()
}

/// How many elements a problem lists.
const SHOWN: usize = 10;
/// How many elements the grid of a problem has.
const GRID_ELEMENTS: usize = 60;

impl Elements {
    /// Notes which known elements a read lacked.
    fn note_absent(&self, read: &Call, elements: &mut [Element<'_>]) {
        let mut is_there = vec![false; elements.len()];
        found(read, self.words.elements).filter_map(|one| self.index_of(one)).for_each(|index| is_there[index] = true);
        for (element, _) in elements.iter_mut().zip(is_there).filter(|(_, is_there)| !is_there) {
            if element.known.is_some_and(|(number, _)| number < read.begun.number) {
                element.last_absent = element.last_absent.max(Some(read.begun.at.0));
                // Several clients may read from the same server.
                if read.is_last && !element.missing_at.contains(&read.asked()) {
                    element.missing_at.push(read.asked());
                }
            }
        }
    }

    /// Notes the elements that a read found as known, and those that it found twice. Reports those that nobody had
    /// added.
    fn check_read(&self, read: &Call, elements: &mut [Element<'_>], report: &mut WorkloadReport) {
        let mut is_there = vec![false; elements.len()];
        for element in found(read, self.words.elements) {
            let known = self.index_of(element).and_then(|index| Some((elements.get_mut(index)?, &mut is_there[index])));
            let begun = |element: &Element<'_>| element.added.is_some_and(|added| Some(added.begun) < read.ended);
            match known.filter(|(element, _)| begun(element)) {
                Some((known, is_there)) => {
                    if std::mem::replace(is_there, true) {
                        known.repeated_at.insert(read.asked());
                    }
                    let ended = read.ended.expect("it was answered");
                    known.note_known(ended.number, ended.at.0);
                }
                None if self.others.contains(&element.to_string()) => {}
                None => report.wrong_answer(read, format!("{} has {element}, which nobody added", read.asked())),
            }
        }
    }

    /// Returns whether a final read is one that lacks an element. Another client of its server may have found all.
    fn lacks_any(&self, read: &Call, elements: &[Element<'_>]) -> bool {
        let found: BTreeSet<_> = found(read, self.words.elements).filter_map(|one| self.index_of(one)).collect();
        let mut missing = elements.iter().enumerate().filter(|(_, element)| element.missing_at.contains(&read.asked()));
        missing.any(|(index, _)| !found.contains(&index))
    }

    /// Returns which of these servers lacks which element in the end.
    fn grid(&self, elements: &[Element<'_>], servers: BTreeSet<NodeName>) -> Exhibit {
        let mut missing = elements.iter().enumerate().filter(|(_, element)| !element.missing_at.is_empty());
        let row = |(index, element): (usize, &Element<'_>)| LostElement {
            element: self.name(index),
            added: element.added.map_or(0, |call| call.event),
            lacking: element.missing_at.clone(),
        };
        let lost = missing.by_ref().take(GRID_ELEMENTS).map(row).collect();
        Exhibit::Elements { servers: servers.into_iter().collect(), lost, more: missing.count() }
    }

    /// Reports the elements that servers lack in the end, and the figures.
    fn conclude(&self, elements: &[Element<'_>], reads: &[&Call], report: &mut WorkloadReport) {
        let known: Vec<_> = elements.iter().enumerate().filter(|(_, element)| element.known.is_some()).collect();
        let (mut lost, mut repeated) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for (index, element) in &known {
            element.missing_at.iter().for_each(|server| lost.entry(*server).or_default().push(self.name(*index)));
            element.repeated_at.iter().for_each(|server| repeated.entry(*server).or_default().push(self.name(*index)));
        }
        // Maelstrom takes the answer to a read for a set.
        report.warnings.extend(
            repeated.iter().map(|(server, elements)| format!("{server} names more than once: {}", shortened(elements))),
        );
        let final_reads = || reads.iter().filter(|read| read.is_last);
        // One grid shows all servers, so only the first problem has it.
        let mut exhibit = Some(self.grid(elements, final_reads().map(|read| read.asked()).collect()));
        for (server, missing) in &lost {
            let text =
                format!("{server} lacks {} of {} in the end: {}", missing.len(), known.len(), shortened(missing));
            let lacks = |read: &&&Call| read.asked() == *server && self.lacks_any(read, elements);
            let wrong = final_reads().find(lacks).map(|read| read.event);
            report.problems.push(Problem { exhibit: exhibit.take(), ..Problem::of(wrong, text) });
        }
        let is_lost = |element: &Element<'_>| !element.missing_at.is_empty();
        // Returns the stable latency of an element: from when it was known to the last read that lacked it. A read that
        // lacks it at the very microsecond in which it is known counts as one microsecond late.
        let latency = |element: &Element<'_>| {
            let (_, at) = element.known?;
            Some(Span(element.last_absent.map_or(0, |absent| (absent + 1).saturating_sub(at))))
        };
        let stable = known.iter().filter(|(_, element)| !is_lost(element));
        let mut latencies: Vec<_> = stable.filter_map(|(_, element)| latency(element)).collect();
        latencies.sort_unstable();
        report.figure("elements", Figure::count(known.len()));
        report.figure("lost", Figure::count(known.iter().filter(|(_, element)| is_lost(element)).count()));
        report.figure("stale", Figure::count(latencies.iter().filter(|latency| latency.0 > 0).count()));
        for percent in [0, 50, 95, 99, 100] {
            // A percentile is the latency with the nearest rank.
            let rank = (latencies.len() * percent).div_ceil(100).max(1);
            if let Some(latency) = latencies.get(rank - 1) {
                report.figure(format!("stable-latency-p{percent}"), Figure::milliseconds(*latency));
            }
        }
    }
}

/// Returns the first numbers, and how many more there are.
fn shortened(numbers: &[String]) -> String {
    let shown = numbers[..numbers.len().min(SHOWN)].join(", ");
    match numbers.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
