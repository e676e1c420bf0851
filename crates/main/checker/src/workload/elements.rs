//! `broadcast` and `g-set`: in the end every server has each added element once.
//!
//! Each response to a read has all elements, so it is checked when it comes, and not kept.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::base::user_json::canonical;
use splitbrain_core::base::{NodeName, Rng, Span};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::{Exhibit, LostElement, Problem};
use splitbrain_core::wording::RunWarning;

use crate::history::{Call, Moment, kind_of_body};
use crate::workload::{Figure, Topology, Workload, WorkloadKind, WorkloadOptions, WorkloadReport, note_silent_servers};

pub(super) const BROADCAST: WorkloadKind = WorkloadKind {
    name: "broadcast",
    summary: "a message sent to one server must eventually reach all servers",
    make: |options| Box::new(Elements::new(BROADCAST_NAMES, options, Some(options.topology))),
};

pub(super) const G_SET: WorkloadKind = WorkloadKind {
    name: "g-set",
    summary: "clients add elements to a set; every server must eventually have all elements",
    make: |options| Box::new(Elements::new(G_SET_NAMES, options, None)),
};

/// The names in the messages of a workload.
#[derive(Default)]
struct MessageNames {
    /// The `type` of the request that adds an element.
    add: &'static str,
    /// The field of that request with the element.
    element: &'static str,
    /// The field with all elements in the response to `read`.
    elements: &'static str,
}

const BROADCAST_NAMES: MessageNames = MessageNames { add: "broadcast", element: "message", elements: "messages" };
const G_SET_NAMES: MessageNames = MessageNames { add: "add", element: "element", elements: "value" };

#[derive(Default)]
struct Elements {
    names: MessageNames,
    /// The first element of a running workload. The others are the numbers that follow it.
    first: u64,
    /// The elements that were added, in ascending order.
    elements: Vec<Element>,
    unexpected: Vec<UnexpectedElement>,
    /// The event of the first final read of each server that lacked an element. Another client of that server may have
    /// found all.
    lacking_reads: BTreeMap<NodeName, u64>,
    /// The elements that requests outside this workload have added, as JSON.
    others: BTreeSet<String>,
    /// The neighbours of each server, if the workload tells the servers.
    neighbours: Option<BTreeMap<NodeName, Vec<NodeName>>>,
}

/// An element that a read returned, although this workload had not added it.
struct UnexpectedElement {
    /// The event of the read.
    event: u64,
    server: NodeName,
    /// The element as JSON.
    element: String,
}

impl Elements {
    fn new(names: MessageNames, options: &WorkloadOptions, topology: Option<Topology>) -> Self {
        let neighbours = topology.map(|topology| topology.neighbours(&options.servers));
        Self { names, first: options.first_number, neighbours, ..Self::default() }
    }

    /// Returns the index of an element among those of this workload; `None` for any other value.
    fn index_of(&self, element: &Json) -> Option<usize> {
        let number = element.as_u64()?;
        let offset = number.checked_sub(self.elements.first()?.number)?;
        // Fast path: elements are consecutive numbers, except in a saved history.
        if let Ok(index) = usize::try_from(offset)
            && self.elements.get(index).is_some_and(|element| element.number == number)
        {
            return Some(index);
        }
        self.elements.binary_search_by_key(&number, |element| element.number).ok()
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
        json!({"type": self.names.add, self.names.element: number})
    }

    fn absorb(&mut self, call: &mut Call) {
        let ended = call.ended.expect("it was answered");
        if call.kind() == "read" {
            self.note_read(call, ended);
            call.forget_elements();
        } else if let Some(index) = self.index_of(&call.body()[self.names.element]) {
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
        (kind_of_body(request) == "read").then_some(self.names.elements)
    }

    fn check_form(&self, _request: &Json, result: &Json) -> Result<(), &'static str> {
        // Go writes an empty list as null, and Maelstrom accepts it.
        if result.is_array() || result.is_null() { Ok(()) } else { Err("a list") }
    }

    fn note_others(&mut self, others: &[Call]) {
        let added = others.iter().filter(|operation| operation.kind() == self.names.add);
        self.others = added.map(|operation| canonical(&operation.body()[self.names.element]).to_string()).collect();
    }

    fn adopt(&mut self, operations: &[Call]) {
        let added = |operation: &Call| {
            let number = operation.body()[self.names.element].as_u64()?;
            Some(Element { number, begun: operation.begun.number, ..Element::default() })
        };
        self.elements = operations.iter().filter_map(added).collect();
        // Of several additions of one element, the first is kept.
        self.elements.sort_by_key(|element| element.number);
        self.elements.dedup_by_key(|element| element.number);
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        for UnexpectedElement { event, server, element } in &self.unexpected {
            // A request outside the workload may have become known only after the read.
            if self.others.contains(element) {
                continue;
            }
            let problem = Problem::of([*event], format!("{server} returned element {element}, which no client added"));
            report.problems.push(problem.with_code(Code::UnexpectedElement));
        }
        note_silent_servers(operations, &mut report);
        let known: Vec<_> = self.elements.iter().filter(|element| element.known.is_some()).collect();
        report_repeated(&known, &mut report);
        self.report_lost(&known, operations, &mut report);
        report_metrics(&known, &mut report);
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
    /// The servers that have named the element more than once in a response.
    repeated_at: BTreeSet<NodeName>,
}

impl Element {
    fn is_lost(&self) -> bool {
        !self.missing_at.is_empty()
    }

    /// Returns the time from when the element was known to the last read that lacked it.
    fn stable_latency(&self) -> Option<Span> {
        let known_us = self.known?.at.0;
        let Some(absent_us) = self.last_absent else { return Some(Span(0)) };
        // A read that lacks the element in the very microsecond in which it became known is stale too.
        Some(Span((absent_us + 1).saturating_sub(known_us)))
    }
}

/// How many elements a problem lists.
const MAX_SHOWN: usize = 10;
/// How many elements the grid of a problem has.
const GRID_ELEMENTS: usize = 60;

impl Elements {
    /// Records the elements that a read found, found twice, or lacked, and those that nobody had added.
    fn note_read(&mut self, read: &Call, ended: Moment) {
        let server = read.asked();
        let mut is_there = vec![false; self.elements.len()];
        let returned = read.answer().and_then(|answer| answer[self.names.elements].as_array());
        for found in returned.into_iter().flatten() {
            // An addition that began after the end of the read cannot explain it.
            let Some(index) = self.index_of(found).filter(|index| self.elements[*index].begun < ended.number) else {
                let element = canonical(found).to_string();
                if !self.others.contains(&element) {
                    self.unexpected.push(UnexpectedElement { event: read.event, server, element });
                }
                continue;
            };
            if is_there[index] {
                self.elements[index].repeated_at.insert(server);
            }
            is_there[index] = true;
            self.elements[index].known.get_or_insert(ended);
        }
        // All calls that ended before this read began were absorbed before it, so it is known what it had to find.
        for (element, is_there) in self.elements.iter_mut().zip(is_there) {
            let is_required = element.known.is_some_and(|known| known.number < read.begun.number);
            if is_there || !is_required {
                continue;
            }
            element.last_absent = element.last_absent.max(Some(read.begun.at.0));
            // Several clients may read from the same server.
            if read.is_last && !element.missing_at.contains(&server) {
                element.missing_at.push(server);
                self.lacking_reads.entry(server).or_insert(read.event);
            }
        }
    }

    /// Returns which server lacks which element in the end.
    fn grid(&self, operations: &[Call]) -> Exhibit {
        let final_reads = operations.iter().filter(|read| read.is_last && read.answer().is_some());
        let servers: BTreeSet<_> = final_reads.map(Call::asked).collect();
        let event_of = |call: &Call| Some((call.body()[self.names.element].as_u64()?, call.event));
        let events: BTreeMap<_, _> = operations.iter().filter_map(event_of).collect();
        let mut missing = self.elements.iter().filter(|element| element.is_lost());
        let row = |element: &Element| LostElement {
            element: element.number.to_string(),
            added: events.get(&element.number).copied().unwrap_or(0),
            lacking: element.missing_at.clone(),
        };
        let lost = missing.by_ref().take(GRID_ELEMENTS).map(row).collect();
        Exhibit::Elements { servers: servers.into_iter().collect(), lost, more: missing.count() }
    }

    /// Reports each server that lacks some of the known elements in the end.
    fn report_lost(&self, known: &[&Element], operations: &[Call], report: &mut WorkloadReport) {
        let mut lost: BTreeMap<NodeName, Vec<u64>> = BTreeMap::new();
        for element in known {
            for server in &element.missing_at {
                lost.entry(*server).or_default().push(element.number);
            }
        }
        if lost.is_empty() {
            return;
        }
        // One grid shows all servers, so only the first problem has it.
        let mut exhibit = Some(self.grid(operations));
        for (server, missing) in &lost {
            let count = missing.len();
            let all = known.len();
            let listed = shortened(missing);
            let text = format!("the final read from {server} is missing {count} of {all} elements: {listed}");
            let wrong = self.lacking_reads.get(server).copied();
            report
                .problems
                .push(Problem { exhibit: exhibit.take(), ..Problem::of(wrong, text).with_code(Code::LostElement) });
        }
    }
}

/// Warns of servers that returned an element twice. That is not a violation: Maelstrom treats a response as a set.
fn report_repeated(known: &[&Element], report: &mut WorkloadReport) {
    let mut repeated: BTreeMap<NodeName, Vec<u64>> = BTreeMap::new();
    for element in known {
        for server in &element.repeated_at {
            repeated.entry(*server).or_default().push(element.number);
        }
    }
    for (server, elements) in repeated {
        report.warnings.push(RunWarning::RepeatedElements(server, shortened(&elements)));
    }
}

fn report_metrics(known: &[&Element], report: &mut WorkloadReport) {
    let stable = known.iter().filter(|element| !element.is_lost());
    let mut latencies: Vec<_> = stable.filter_map(|element| element.stable_latency()).collect();
    latencies.sort_unstable();
    report.figure("elements", Figure::count(known.len()));
    report.figure("lost", Figure::count(known.iter().filter(|element| element.is_lost()).count()));
    report.figure("stale", Figure::count(latencies.iter().filter(|latency| latency.0 > 0).count()));
    for percent in [0, 50, 95, 99, 100] {
        // A percentile is the latency with the nearest rank.
        let rank = (latencies.len() * percent).div_ceil(100).max(1);
        if let Some(latency) = latencies.get(rank - 1) {
            report.figure(format!("stable-latency-p{percent}"), Figure::milliseconds(*latency));
        }
    }
}

/// Returns the first numbers, and how many more there are.
fn shortened(numbers: &[u64]) -> String {
    let shown = numbers.iter().take(MAX_SHOWN).map(u64::to_string).collect::<Vec<_>>().join(", ");
    match numbers.len().saturating_sub(MAX_SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
