//! What the transactions of a run wrote and read, and what follows from that for their order.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::trace::Problem;

use crate::history::{Call, CallOutcome};
use crate::workload::Term;
use crate::workload::isolation::{Dependencies, IsolationLevel, Relation, real_time_order};
use crate::workload::transactions::Values;
use crate::workload::transactions::version_order::{OpenKey, Writer};

/// The transactions of a run. Transactions, keys and values are named by their indices.
pub(super) struct Observations<'o> {
    values: Values,
    level: IsolationLevel,
    transactions: Vec<Transaction<'o>>,
    keys: Vec<String>,
    found: Vec<Value<'o>>,
}

struct Transaction<'o> {
    steps: Vec<Step>,
    fate: Fate,
    call: &'o Call,
    text: &'o Json,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// The transaction took effect, and its reads are known.
    Committed,
    /// The transaction had no effect.
    Aborted,
    Unknown,
}

/// A step of a transaction.
struct Step {
    is_read: bool,
    key: usize,
    /// The value that was written, or all that were read, in the order of a list.
    values: Vec<usize>,
}

/// A value that was written to a key or read there.
struct Value<'o> {
    value: &'o Json,
    write: Option<Write>,
}

/// Where a value was written. Each value of a key is written once.
#[derive(Clone, Copy)]
struct Write {
    writer: usize,
    step: usize,
    /// Whether the transaction writes nothing else to the key later.
    is_final: bool,
}

/// What a transaction read of other transactions. Its own writes before that are left out.
struct ForeignRead {
    reader: usize,
    key: usize,
    values: Vec<usize>,
}

impl ForeignRead {
    /// Returns the version that was read, which has the name of the value that was written last.
    fn version(&self) -> Version {
        self.values.last().copied()
    }
}

/// The version of a key, named by the value that was written last; `None` for the initial version.
type Version = Option<usize>;

/// Two versions of a key, of which the first one came earlier.
type Succession = (usize, Version, usize);

/// What the steps of a transaction so far show about a key.
#[derive(Clone, Default)]
struct KnownValue {
    /// Whether `end` is the whole value. Appends to a list that was not read show only how the list ends.
    is_whole: bool,
    end: Vec<usize>,
}

impl KnownValue {
    /// Returns whether the next read may find these values.
    fn allows(&self, read: &[usize]) -> bool {
        if self.is_whole { self.end == read } else { read.ends_with(&self.end) }
    }
}

impl<'o> Observations<'o> {
    /// Returns what these operations show, which are in the order of their invocations. Each key holds `initial` before
    /// them.
    pub fn of(values: Values, level: IsolationLevel, initial: &Json, operations: &'o [Call]) -> Self {
        let transactions = Vec::with_capacity(operations.len());
        let mut observations = Self { values, level, transactions, keys: Vec::new(), found: Vec::new() };
        let mut names: BTreeMap<Term, (usize, BTreeMap<Term, usize>)> = BTreeMap::new();
        for operation in operations {
            let fate = match &operation.outcome {
                CallOutcome::Answered(_) if operation.answer().is_some() => Fate::Committed,
                CallOutcome::Refused(_) => Fate::Aborted,
                _ => Fate::Unknown,
            };
            let txn = &operation.answer().unwrap_or(operation.body())["txn"];
            let steps = txn.as_array().into_iter().flatten();
            let steps = steps.map(|step| {
                let (key, known) = names.entry(Term::of(&step[1])).or_insert_with(|| {
                    observations.keys.push(step[1].to_string());
                    (observations.keys.len() - 1, BTreeMap::new())
                });
                let is_read = step[0] == "r";
                let values = if is_read { values.after(initial, &step[2]) } else { std::slice::from_ref(&step[2]) };
                let found = &mut observations.found;
                let values = values.iter().map(|value| {
                    *known.entry(Term::of(value)).or_insert_with(|| {
                        found.push(Value { value, write: None });
                        found.len() - 1
                    })
                });
                Step { is_read, key: *key, values: values.collect() }
            });
            let transaction = Transaction { steps: steps.collect(), fate, call: operation, text: txn };
            observations.note_writes(&transaction);
            observations.transactions.push(transaction);
        }
        observations
    }

    /// Notes where the values of the next transaction were written.
    fn note_writes(&mut self, transaction: &Transaction<'_>) {
        let writer = self.transactions.len();
        let mut keys = BTreeSet::new();
        for (step, Step { key, values, .. }) in
            transaction.steps.iter().enumerate().rev().filter(|(_, one)| !one.is_read)
        {
            let is_final = keys.insert(*key);
            for value in values.iter() {
                self.found[*value].write = Some(Write { writer, step, is_final });
            }
        }
    }

    /// Returns the steps of a transaction with what it read, as JSON.
    pub fn text(&self, transaction: usize) -> &Json {
        self.transactions[transaction].text
    }

    /// Returns the name of a key.
    pub fn key(&self, key: usize) -> &str {
        &self.keys[key]
    }

    /// Returns the transaction that wrote a value.
    fn writer(&self, value: usize) -> Option<usize> {
        self.found[value].write.map(|write| write.writer)
    }

    /// Returns the last value that a transaction wrote to each key.
    fn last_writes(&self, transaction: usize) -> BTreeMap<usize, usize> {
        let writes = self.transactions[transaction].steps.iter().filter(|step| !step.is_read);
        writes.map(|step| (step.key, step.values[0])).collect()
    }

    /// Adds the dependencies between transactions to those of real time, and reports what no order can explain.
    /// Returns the keys whose writes are in an order that nothing shows.
    pub fn relate(&self, dependencies: &mut Dependencies, problems: &mut Vec<Problem>) -> Vec<OpenKey> {
        let mut reads = Vec::with_capacity(self.transactions.len());
        for index in 0..self.transactions.len() {
            if self.transactions[index].fate == Fate::Committed {
                self.check_reads(index, &mut reads, problems);
            }
        }
        if self.level.forbids_dirty_reads() {
            self.check_dirty_updates(&reads, problems);
        }
        if self.level.forbids_lost_updates() {
            self.check_updates(&reads, problems);
        }
        let has_effect = self.with_effect(&reads);
        // What an aborted transaction wrote was there for a while, but has no place among the versions.
        let is_there = |value: &usize| self.writer(*value).is_some_and(|writer| has_effect[writer]);
        for read in reads.iter_mut() {
            read.values.retain(is_there);
        }
        let mut readers: BTreeMap<(usize, Version), Vec<usize>> = BTreeMap::new();
        for read in &reads {
            let readers = readers.entry((read.key, read.version())).or_default();
            if readers.last() != Some(&read.reader) {
                readers.push(read.reader);
            }
            if let Some(writer) = read.version().and_then(|version| self.writer(version)) {
                dependencies.add(writer, Relation::WriteRead, read.reader);
            }
        }
        let (successions, open) = match self.values {
            Values::Lists => self.order_of_lists(&reads, &has_effect, problems),
            Values::Registers => self.order_of_registers(&reads, &has_effect, &readers),
        };
        for (key, earlier, later) in successions {
            // Whoever wrote the later version comes after the writer and all readers of the earlier one.
            let writer = self.writer(later).expect("a version was written");
            if let Some(before) = earlier.and_then(|earlier| self.writer(earlier)) {
                dependencies.add(before, Relation::WriteWrite, writer);
            }
            for reader in readers.get(&(key, earlier)).into_iter().flatten() {
                dependencies.add(*reader, Relation::ReadWrite, writer);
            }
        }
        open
    }

    /// Adds what a transaction read of others. Reports reads that no order of the transactions can explain: of values
    /// that nobody wrote, of those of aborted transactions (G1a), of intermediate values (G1b), of what the transaction
    /// writes only later (G1c), and reads that contradict the transaction's own steps.
    fn check_reads(&self, reader: usize, reads: &mut Vec<ForeignRead>, problems: &mut Vec<Problem>) {
        let Transaction { steps, text, call, .. } = &self.transactions[reader];
        let mut told = BTreeSet::new();
        let mut tell = |problem: String, frozen: &str| {
            if told.insert(problem.clone()) {
                problems.push(Problem::of([call.event], problem).identified_as(frozen));
            }
        };
        let mut known: BTreeMap<usize, KnownValue> = BTreeMap::new();
        let mut written: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (place, Step { is_read, key, values }) in steps.iter().enumerate() {
            let name = &self.keys[*key];
            let (known, written) = (known.entry(*key), written.entry(*key).or_default());
            if !is_read {
                let known = known.or_default();
                if self.values == Values::Registers {
                    *known = KnownValue { is_whole: true, end: Vec::new() };
                    written.clear();
                }
                known.end.extend(values);
                written.extend(values);
                continue;
            }
            let known = known.or_insert_with(KnownValue::default);
            if self.level.forbids_odd_views() && !known.allows(values) {
                tell(format!("internal: {text} contradicts its own earlier read or write of key {name}"), "internal");
            }
            *known = KnownValue { is_whole: true, end: values.clone() };
            let is_own = !written.is_empty() && values.ends_with(written);
            let foreign = &values[..values.len() - if is_own { written.len() } else { 0 }];
            let mut seen = BTreeSet::new();
            for value in values {
                let found = self.found[*value].value;
                if !seen.insert(value) {
                    tell(
                        format!("duplicate elements: {text} reads {found} twice in key {name}"),
                        &format!("{text} reads {found} of key {name} twice"),
                    );
                }
                let Some(write) = self.found[*value].write else {
                    tell(
                        format!("{text} reads {found} from key {name}, but no transaction wrote that value"),
                        &format!("{text} reads {found} of key {name}, which nobody wrote"),
                    );
                    continue;
                };
                if !self.level.forbids_dirty_reads() {
                    continue;
                }
                if self.transactions[write.writer].fate == Fate::Aborted {
                    tell(format!("G1a: {text} reads {found} from key {name}, but its writer aborted"), "G1a");
                }
                if write.writer == reader && write.step > place {
                    tell(format!("G1c: {text} reads {found} from key {name} before writing it itself"), "G1c");
                }
            }
            let version = foreign.last().and_then(|value| self.found[*value].write);
            let is_intermediate = version.is_some_and(|write| write.writer != reader && !write.is_final);
            if is_intermediate && self.level.forbids_dirty_reads() {
                tell(format!("G1b: {text} reads another transaction's intermediate write to key {name}"), "G1b");
            }
            // A register that the transaction wrote shows nothing of the others.
            if self.values == Values::Lists || !is_own {
                reads.push(ForeignRead { reader, key: *key, values: foreign.to_vec() });
            }
        }
    }

    /// Reports dirty updates: writes that follow directly on one of an aborted transaction, and so build on a value that
    /// never existed.
    fn check_dirty_updates(&self, reads: &[ForeignRead], problems: &mut Vec<Problem>) {
        let mut told = BTreeSet::new();
        for read in reads {
            for pair in read.values.windows(2) {
                let (Some(failed), Some(next)) = (self.writer(pair[0]), self.writer(pair[1])) else { continue };
                let is_aborted = |index: usize| self.transactions[index].fate == Fate::Aborted;
                if is_aborted(failed) && !is_aborted(next) && told.insert((read.key, failed)) {
                    let events = [failed, next].map(|index| self.transactions[index].call.event);
                    let (failed, next, key) = (self.text(failed), self.text(next), &self.keys[read.key]);
                    let text = format!("dirty update of key {key}: {next} builds on {failed}, which aborted");
                    let frozen = format!("dirty update of key {key}");
                    problems.push(Problem::of(events, text).identified_as(frozen));
                }
            }
        }
    }

    /// Reports lost updates: transactions that read the same version and both replaced it. One of them did not see what
    /// the other wrote.
    fn check_updates(&self, reads: &[ForeignRead], problems: &mut Vec<Problem>) {
        let mut updates: BTreeMap<(&str, Version), Vec<usize>> = BTreeMap::new();
        for read in reads {
            if self.last_writes(read.reader).contains_key(&read.key) {
                let updates = updates.entry((&self.keys[read.key], read.version())).or_default();
                if updates.last() != Some(&read.reader) {
                    updates.push(read.reader);
                }
            }
        }
        for ((key, _), updates) in updates.into_iter().filter(|(_, updates)| updates.len() > 1) {
            let (one, other) = (self.text(updates[0]), self.text(updates[1]));
            let text = format!("lost update of key {key}: {one} and {other} both read the same version and then write");
            let frozen = format!("lost update of key {key}");
            problems.push(
                Problem::of(updates[..2].iter().map(|index| self.transactions[*index].call.event), text)
                    .identified_as(frozen),
            );
        }
    }

    /// Returns which transactions certainly took effect. A transaction of unknown outcome did if another one read what it
    /// wrote, unless the isolation level allows reads of aborted transactions.
    fn with_effect(&self, reads: &[ForeignRead]) -> Vec<bool> {
        let mut has_effect: Vec<_> = self.transactions.iter().map(|one| one.fate == Fate::Committed).collect();
        if self.level.forbids_dirty_reads() {
            let writers = reads.iter().flat_map(|read| &read.values).filter_map(|value| self.writer(*value));
            for writer in writers {
                has_effect[writer] |= self.transactions[writer].fate == Fate::Unknown;
            }
        }
        has_effect
    }

    /// Returns which version of a list follows on which. The longest read has all its elements in their order. An
    /// element that was appended and is missing there came later, and nothing shows the order of several such elements.
    /// Reports reads that contradict the longest one.
    fn order_of_lists(
        &self,
        reads: &[ForeignRead],
        has_effect: &[bool],
        problems: &mut Vec<Problem>,
    ) -> (Vec<Succession>, Vec<OpenKey>) {
        let mut longest: Vec<&[usize]> = vec![&[]; self.keys.len()];
        for read in reads.iter().filter(|read| !read.values.is_empty()) {
            if read.values.len() > longest[read.key].len() {
                longest[read.key] = &read.values;
            }
        }
        let mut told = BTreeSet::new();
        for read in reads {
            if !longest[read.key].starts_with(&read.values) && told.insert(read.key) {
                let list =
                    |values: &[usize]| json!(values.iter().map(|value| self.found[*value].value).collect::<Vec<_>>());
                let (one, other, key) = (list(&read.values), list(longest[read.key]), &self.keys[read.key]);
                let text = format!(
                    "incompatible order: key {key} is read as {one} and as {other}; neither is a prefix of the other"
                );
                let frozen = format!("key {key} is read as {one} and as {other}, of which neither begins the other");
                let is_longest = |other: &&ForeignRead| other.key == read.key && other.values == longest[read.key];
                let readers = reads.iter().find(is_longest).into_iter().chain([read]);
                problems.push(
                    Problem::of(readers.map(|read| self.transactions[read.reader].call.event), text)
                        .identified_as(frozen),
                );
            }
        }
        let mut successions = Vec::new();
        let mut places: Vec<Option<usize>> = vec![None; self.found.len()];
        for (key, list) in longest.iter().enumerate() {
            let mut before = None;
            for (place, value) in list.iter().enumerate() {
                places[*value] = Some(place);
                successions.push((key, before, *value));
                before = Some(*value);
            }
        }
        let mut open: Vec<BTreeSet<usize>> = vec![BTreeSet::new(); self.keys.len()];
        for (writer, transaction) in self.transactions.iter().enumerate().filter(|(index, _)| has_effect[*index]) {
            let mut earlier: BTreeMap<usize, usize> = BTreeMap::new();
            for Step { key, values, .. } in transaction.steps.iter().filter(|step| !step.is_read) {
                let value = values[0];
                let before = earlier.insert(*key, value);
                if places[value].is_none() {
                    successions.push((*key, longest[*key].last().copied(), value));
                    open[*key].insert(writer);
                } else if let Some(before) =
                    before.filter(|before| places[*before].is_none_or(|one| Some(one) > places[value]))
                    && self.level.forbids_odd_views()
                {
                    let [before, value] = [before, value].map(|value| self.found[value].value);
                    let (text, key) = (&transaction.text, &self.keys[*key]);
                    let text = format!(
                        "internal: {text} appends {before} and then {value} to key {key}, but a read shows {value} \
                         without {before} before it"
                    );
                    let frozen = "internal";
                    problems.push(Problem::of([transaction.call.event], text).identified_as(frozen));
                }
            }
        }
        let open = open.into_iter().enumerate().map(|(key, writers)| {
            let writers = writers.into_iter().map(|transaction| Writer { transaction, readers: Vec::new() });
            OpenKey { key, writers: writers.collect() }
        });
        (successions, open.collect())
    }

    /// Returns which version of a register certainly follows on which. A transaction that reads a register and writes
    /// there shows two versions in their order, and every version follows on the initial one. Nothing shows the order of
    /// all others.
    fn order_of_registers(
        &self,
        reads: &[ForeignRead],
        has_effect: &[bool],
        readers: &BTreeMap<(usize, Version), Vec<usize>>,
    ) -> (Vec<Succession>, Vec<OpenKey>) {
        // Where reads may be dirty, a read says nothing about the order of versions.
        if !self.level.forbids_dirty_reads() {
            return (Vec::new(), Vec::new());
        }
        let mut successions = Vec::new();
        for read in reads {
            if let Some(last) = self.last_writes(read.reader).get(&read.key) {
                successions.push((read.key, read.version(), *last));
            }
        }
        let mut writers: Vec<Vec<(usize, usize)>> = vec![Vec::new(); self.keys.len()];
        for writer in (0..self.transactions.len()).filter(|index| has_effect[*index]) {
            for (key, last) in self.last_writes(writer) {
                successions.push((key, None, last));
                writers[key].push((writer, last));
            }
        }
        // Only strict serializability promises that versions are in the order of transactions that do not overlap.
        if self.level == IsolationLevel::StrictSerializable {
            for (key, writers) in writers.iter().enumerate() {
                let calls: Vec<_> = writers.iter().map(|(writer, _)| self.transactions[*writer].call).collect();
                real_time_order(&calls, |earlier, later| {
                    successions.push((key, Some(writers[earlier].1), writers[later].1));
                });
            }
        }
        let open = writers.into_iter().enumerate().map(|(key, writers)| {
            let writers = writers.into_iter().map(|(transaction, last)| {
                let readers = readers.get(&(key, Some(last))).cloned().unwrap_or_default();
                Writer { transaction, readers }
            });
            OpenKey { key, writers: writers.collect() }
        });
        (successions, open.collect())
    }
}
