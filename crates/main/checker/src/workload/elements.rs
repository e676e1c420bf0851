//! `broadcast` and `g-set`: in the end every server has each added element once.
//!
//! Each answer to a read has all elements, so it is judged when it comes, and not kept.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::base::{NodeName, Rng, Span};
use splitbrain_core::trace::{Exhibit, LostElement, Problem};
use splitbrain_core::wording::RunWarning;

use crate::history::{Call, Moment, kind_of_body};
use crate::workload::{Figure, Topology, Workload, WorkloadKind, WorkloadOptions, WorkloadReport, note_silent_servers};

pub(super) const BROADCAST: WorkloadKind = WorkloadKind {
    name: "broadcast",
    summary: "a message sent to one server must eventually reach all servers",
    make: |options| Box::new(Elements::new(WORDS_OF_BROADCAST, options, Some(options.topology))),
};

pub(super) const G_SET: WorkloadKind = WorkloadKind {
    name: "g-set",
    summary: "clients add elements to a set; every server must eventually have all elements",
    make: |options| Box::new(Elements::new(WORDS_OF_G_SET, options, None)),
};

/// The names in the messages of a workload.
#[derive(Default)]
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

#[derive(Default)]
struct Elements {
    words: Words,
    /// The first element of a running workload. The others are the numbers that follow it.
    first: u64,
    /// The elements that were added, in ascending order.
    elements: Vec<Element>,
    /// What reads found that was none of these: the event of the read, its server, and the element as JSON.
    strangers: Vec<(u64, NodeName, String)>,
    /// The event of the first final read of each server that lacked an element. Another client of that server may have
    /// found all.
    lacking_reads: BTreeMap<NodeName, u64>,
    /// The elements that requests outside this workload have added, as JSON.
    others: BTreeSet<String>,
    /// The neighbours of each server, if the workload tells the servers.
    neighbours: Option<BTreeMap<NodeName, Vec<NodeName>>>,
}

impl Elements {
    fn new(words: Words, options: &WorkloadOptions, topology: Option<Topology>) -> Self {
        let neighbours = topology.map(|topology| topology.neighbours(&options.servers));
        Self { words, first: options.first_number, neighbours, ..Self::default() }
    }

    /// Returns the index of an element among those of this workload; `None` for any other value.
    fn index_of(&self, element: &Json) -> Option<usize> {
        let number = element.as_u64()?;
        // Only the elements of a saved history may have gaps.
        let counted = usize::try_from(number.checked_sub(self.elements.first()?.number)?).ok();
        let counted = counted.filter(|index| self.elements.get(*index).is_some_and(|one| one.number == number));
        counted.or_else(|| self.elements.binary_search_by_key(&number, |element| element.number).ok())
    }
}

impl Workload for Elements {
    fn used_options(&self) -> &'static [&'static str] {
        if self.neighbours.is_some() { &["topology"] } else { &[] }
    }

    fn introduction(&self) -> Option<Json> {
        self.neighbours.as_ref().map(|neighbours| json!({"type": "topology", "topology": neighbours}))
    }

    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        if rng.below(2) == 0 {
            return json!({"type": "read"});
        }
        let number = self.first + self.elements.len() as u64;
        self.elements.push(Element { number, ..Element::default() });
        json!({"type": self.words.add, self.words.element: number})
    }

    fn absorb(&mut self, call: &mut Call) {
        let ended = call.ended.expect("it was answered");
        if call.kind() == "read" {
            self.note_read(call, ended);
            call.forget_elements();
        } else if let Some(index) = self.index_of(&call.body()[self.words.element]) {
            self.elements[index].known.get_or_insert(ended);
        }
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "read"}))
    }

    fn measures_the_end(&self) -> bool {
        true
    }

    fn result_field(&self, request: &Json) -> Option<&'static str> {
        (kind_of_body(request) == "read").then_some(self.words.elements)
    }

    fn check_form(&self, _request: &Json, result: &Json) -> Result<(), &'static str> {
        // Go writes an empty list as null, and Maelstrom takes it.
        if result.is_array() || result.is_null() { Ok(()) } else { Err("a list") }
    }

    fn note_others(&mut self, others: &[Call]) {
        let added = others.iter().filter(|operation| operation.kind() == self.words.add);
        self.others = added.map(|operation| operation.body()[self.words.element].to_string()).collect();
    }

    fn adopt(&mut self, operations: &[Call]) {
        let added = |operation: &Call| {
            let number = operation.body()[self.words.element].as_u64()?;
            Some(Element { number, begun: operation.begun.number, ..Element::default() })
        };
        self.elements = operations.iter().filter_map(added).collect();
        // Of several additions of one element, the first is kept.
        self.elements.sort_by_key(|element| element.number);
        self.elements.dedup_by_key(|element| element.number);
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        for (read, server, element) in self.strangers.iter().filter(|(.., element)| !self.others.contains(element)) {
            let problem = Problem::of([*read], format!("{server} returned element {element}, which no client added"));
            report.problems.push(problem.identified_as(format!("{} has {element}, which nobody added", server.id())));
        }
        note_silent_servers(operations, &mut report);
        self.conclude(operations, &mut report);
        report
    }
}

/// An element, and what reads show about it.
#[derive(Default)]
struct Element {
    number: u64,
    /// The position of its addition in a saved history; 0 in a run, where no earlier read can be absorbed.
    begun: u64,
    /// The moment from which on the element was certainly there: its addition was acknowledged, or a read had found it.
    known: Option<Moment>,
    /// When the last read began that lacked the element although it was known, in microseconds.
    last_absent: Option<u64>,
    /// The servers that lack the element in the end.
    missing_at: Vec<NodeName>,
    /// The servers that have named the element more than once in an answer.
    repeated_at: BTreeSet<NodeName>,
}

/// How many elements a problem lists.
const SHOWN: usize = 10;
/// How many elements the grid of a problem has.
const GRID_ELEMENTS: usize = 60;

impl Elements {
    /// Notes the elements that a read found, found twice, or lacked, and those that nobody had added.
    fn note_read(&mut self, read: &Call, ended: Moment) {
        let server = read.asked();
        let mut is_there = vec![false; self.elements.len()];
        for found in read.answer().and_then(|answer| answer[self.words.elements].as_array()).into_iter().flatten() {
            let Some(index) = self.index_of(found).filter(|index| self.elements[*index].begun < ended.number) else {
                let stranger = Some(found.to_string()).filter(|found| !self.others.contains(found));
                self.strangers.extend(stranger.map(|stranger| (read.event, server, stranger)));
                continue;
            };
            if std::mem::replace(&mut is_there[index], true) {
                self.elements[index].repeated_at.insert(server);
            }
            self.elements[index].known.get_or_insert(ended);
        }
        // All calls that ended before this read began were absorbed before it, so it is known what it had to find.
        for (element, _) in self.elements.iter_mut().zip(is_there).filter(|(_, is_there)| !is_there) {
            if element.known.is_some_and(|known| known.number < read.begun.number) {
                element.last_absent = element.last_absent.max(Some(read.begun.at.0));
                // Several clients may read from the same server.
                if read.is_last && !element.missing_at.contains(&server) {
                    element.missing_at.push(server);
                    self.lacking_reads.entry(server).or_insert(read.event);
                }
            }
        }
    }

    /// Returns which server lacks which element in the end.
    fn grid(&self, operations: &[Call]) -> Exhibit {
        let final_reads = operations.iter().filter(|read| read.is_last && read.answer().is_some());
        let servers: BTreeSet<_> = final_reads.map(Call::asked).collect();
        let event_of = |call: &Call| Some((call.body()[self.words.element].as_u64()?, call.event));
        let events: BTreeMap<_, _> = operations.iter().filter_map(event_of).collect();
        let mut missing = self.elements.iter().filter(|element| !element.missing_at.is_empty());
        let row = |element: &Element| LostElement {
            element: element.number.to_string(),
            added: events.get(&element.number).copied().unwrap_or(0),
            lacking: element.missing_at.clone(),
        };
        let lost = missing.by_ref().take(GRID_ELEMENTS).map(row).collect();
        Exhibit::Elements { servers: servers.into_iter().collect(), lost, more: missing.count() }
    }

    /// Reports the elements that servers lack in the end, and the figures.
    fn conclude(&self, operations: &[Call], report: &mut WorkloadReport) {
        let known: Vec<_> = self.elements.iter().filter(|element| element.known.is_some()).collect();
        let (mut lost, mut repeated) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for element in &known {
            for server in &element.missing_at {
                lost.entry(*server).or_default().push(element.number);
            }
            for server in &element.repeated_at {
                repeated.entry(*server).or_default().push(element.number);
            }
        }
        // Maelstrom takes the answer to a read for a set.
        report.warnings.extend(
            repeated.iter().map(|(server, elements)| RunWarning::RepeatedElements(*server, shortened(elements))),
        );
        // One grid shows all servers, so only the first problem has it.
        let mut exhibit = (!lost.is_empty()).then(|| self.grid(operations));
        for (server, missing) in &lost {
            let (count, all, listed) = (missing.len(), known.len(), shortened(missing));
            let text = format!("the final read from {server} is missing {count} of {all} elements: {listed}");
            let wrong = self.lacking_reads.get(server).copied();
            let frozen = format!("{} lacks {} of {} in the end", server.id(), missing.len(), known.len());
            report.problems.push(Problem { exhibit: exhibit.take(), ..Problem::of(wrong, text).identified_as(frozen) });
        }
        let is_lost = |element: &Element| !element.missing_at.is_empty();
        // Returns the stable latency of an element: from when it was known to the last read that lacked it. A read that
        // lacks it at the very microsecond in which it is known counts as one microsecond late.
        let latency = |element: &Element| {
            let at = element.known?.at.0;
            Some(Span(element.last_absent.map_or(0, |absent| (absent + 1).saturating_sub(at))))
        };
        let stable = known.iter().filter(|element| !is_lost(element));
        let mut latencies: Vec<_> = stable.filter_map(|element| latency(element)).collect();
        latencies.sort_unstable();
        report.figure("elements", Figure::count(known.len()));
        report.figure("lost", Figure::count(known.iter().filter(|element| is_lost(element)).count()));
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
fn shortened(numbers: &[u64]) -> String {
    let shown = numbers.iter().take(SHOWN).map(u64::to_string).collect::<Vec<_>>().join(", ");
    match numbers.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
