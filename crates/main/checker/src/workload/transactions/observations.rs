//! What the transactions of a run wrote and read, and what follows from that for their order.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;

use crate::history::{Call, CallOutcome};
use crate::workload::Term;
use crate::workload::isolation::IsolationLevel;
use crate::workload::transactions::Values;
use crate::workload::transactions::dependencies::{Dependencies, Relation, real_time_order};
use crate::workload::transactions::version_order::{OpenKey, Writer};

/// The transactions of a run. Transactions, keys and values are named by their indices.
pub(super) struct Observations<'o> {
    values: Values,
    level: IsolationLevel,
    transactions: Vec<Transaction<'o>>,
    keys: Vec<String>,
    /// The distinct values of all keys.
    found: Vec<Value<'o>>,
}

struct Transaction<'o> {
    steps: Vec<Step>,
    outcome: Outcome,
    call: &'o Call,
    text: &'o Json,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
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
struct ExternalRead {
    reader: usize,
    key: usize,
    values: Vec<usize>,
}

impl ExternalRead {
    /// Returns the version that was read, which has the name of the value that was written last.
    fn version(&self) -> Version {
        self.values.last().copied()
    }
}

/// The version of a key, named by the value that was written last; `None` for the initial version.
type Version = Option<usize>;

/// Two versions of a key whose order is known.
struct Succession {
    key: usize,
    earlier: Version,
    later: usize,
}

/// The transactions that read each version, by key and version.
type Readers = BTreeMap<(usize, Version), Vec<usize>>;

/// The index of a key, and those of its values.
struct KeyIndices {
    key: usize,
    values: BTreeMap<Term, usize>,
}

/// The last value that a transaction wrote to a key.
#[derive(Clone, Copy)]
struct FinalWrite {
    transaction: usize,
    value: usize,
}

/// Collects the anomalies in the reads of one transaction, without duplicates.
struct ReadAnomalies<'p> {
    /// The event of the transaction.
    event: u64,
    reported: BTreeSet<String>,
    problems: &'p mut Vec<Problem>,
}

impl ReadAnomalies<'_> {
    fn report(&mut self, text: String, anomaly: &str) {
        if self.reported.insert(text.clone()) {
            self.problems.push(Problem::of([self.event], text).with_code(Code::TransactionAnomaly).about(anomaly));
        }
    }
}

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
        let mut indices = BTreeMap::new();
        for operation in operations {
            let outcome = match &operation.outcome {
                CallOutcome::Answered(_) if operation.answer().is_some() => Outcome::Committed,
                CallOutcome::Refused(_) => Outcome::Aborted,
                _ => Outcome::Unknown,
            };
            let txn = &operation.answer().unwrap_or(operation.body())["txn"];
            let steps = txn.as_array().into_iter().flatten();
            let steps = steps.map(|step| observations.intern_step(step, initial, &mut indices)).collect();
            let transaction = Transaction { steps, outcome, call: operation, text: txn };
            observations.note_writes(&transaction);
            observations.transactions.push(transaction);
        }
        observations
    }

    /// Converts a step `[function, key, value]`. A new key or value gets the next free index.
    fn intern_step(&mut self, step: &'o Json, initial: &Json, indices: &mut BTreeMap<Term, KeyIndices>) -> Step {
        let of_key = indices.entry(Term::of(&step[1])).or_insert_with(|| {
            self.keys.push(step[1].to_string());
            KeyIndices { key: self.keys.len() - 1, values: BTreeMap::new() }
        });
        let is_read = step[0] == "r";
        let raw_values = if is_read { self.values.after(initial, &step[2]) } else { std::slice::from_ref(&step[2]) };
        let mut values = Vec::with_capacity(raw_values.len());
        for value in raw_values {
            let index = *of_key.values.entry(Term::of(value)).or_insert_with(|| {
                self.found.push(Value { value, write: None });
                self.found.len() - 1
            });
            values.push(index);
        }
        Step { is_read, key: of_key.key, values }
    }

    /// Records where the values of the next transaction were written.
    fn note_writes(&mut self, transaction: &Transaction<'_>) {
        let writer = self.transactions.len();
        let mut keys = BTreeSet::new();
        // In reverse, the first write to each key is the final one.
        for (step, Step { is_read, key, values }) in transaction.steps.iter().enumerate().rev() {
            if *is_read {
                continue;
            }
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

    /// Returns the event of the trace in which a transaction began.
    fn event(&self, transaction: usize) -> u64 {
        self.transactions[transaction].call.event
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
            if self.transactions[index].outcome == Outcome::Committed {
                self.check_reads(index, &mut reads, problems);
            }
        }
        if self.level.forbids_dirty_reads() {
            self.check_dirty_updates(&reads, problems);
        }
        if self.level.forbids_lost_updates() {
            self.check_lost_updates(&reads, problems);
        }
        let has_effect = self.with_effect(&reads);
        // What an aborted transaction wrote was there for a while, but has no place among the versions.
        let is_there = |value: &usize| self.writer(*value).is_some_and(|writer| has_effect[writer]);
        for read in reads.iter_mut() {
            read.values.retain(is_there);
        }
        let readers = self.relate_reads(&reads, dependencies);
        let (successions, open) = match self.values {
            Values::Lists => self.order_of_lists(&reads, &has_effect, problems),
            Values::Registers => self.order_of_registers(&reads, &has_effect, &readers),
        };
        self.relate_versions(&successions, &readers, dependencies);
        open
    }

    /// Adds the write-read dependencies, and returns the readers of each version.
    fn relate_reads(&self, reads: &[ExternalRead], dependencies: &mut Dependencies) -> Readers {
        let mut readers = Readers::new();
        for read in reads {
            let readers = readers.entry((read.key, read.version())).or_default();
            if readers.last() != Some(&read.reader) {
                readers.push(read.reader);
            }
            if let Some(writer) = read.version().and_then(|version| self.writer(version)) {
                dependencies.add(writer, Relation::WriteRead, read.reader);
            }
        }
        readers
    }

    /// Adds the write-write and read-write dependencies that follow from the order of versions.
    fn relate_versions(&self, successions: &[Succession], readers: &Readers, dependencies: &mut Dependencies) {
        for &Succession { key, earlier, later } in successions {
            // Whoever wrote the later version comes after the writer and all readers of the earlier one.
            let writer = self.writer(later).expect("a version was written");
            if let Some(before) = earlier.and_then(|earlier| self.writer(earlier)) {
                dependencies.add(before, Relation::WriteWrite, writer);
            }
            for reader in readers.get(&(key, earlier)).into_iter().flatten() {
                dependencies.add(*reader, Relation::ReadWrite, writer);
            }
        }
    }

    /// Adds what a transaction read of others. Reports reads that no order of the transactions can explain: of values
    /// that nobody wrote, of those of aborted transactions (G1a), of intermediate values (G1b), of what the transaction
    /// writes only later (G1c), and reads that contradict the transaction's own steps.
    fn check_reads(&self, reader: usize, reads: &mut Vec<ExternalRead>, problems: &mut Vec<Problem>) {
        let Transaction { steps, text, call, .. } = &self.transactions[reader];
        let mut anomalies = ReadAnomalies { event: call.event, reported: BTreeSet::new(), problems };
        let mut known: BTreeMap<usize, KnownValue> = BTreeMap::new();
        let mut written: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (step, Step { is_read, key, values }) in steps.iter().enumerate() {
            let name = &self.keys[*key];
            let known = known.entry(*key).or_default();
            let written = written.entry(*key).or_default();
            if !is_read {
                // A write replaces the value of a register, whereas an append extends a list.
                if self.values == Values::Registers {
                    *known = KnownValue { is_whole: true, end: Vec::new() };
                    written.clear();
                }
                known.end.extend(values);
                written.extend(values);
                continue;
            }
            if self.level.requires_internal_consistency() && !known.allows(values) {
                let problem = format!("internal: {text} contradicts its own earlier read or write of key {name}");
                anomalies.report(problem, "internal");
            }
            *known = KnownValue { is_whole: true, end: values.clone() };
            self.check_values_read(reader, step, &mut anomalies);

            // Without the transaction's own writes at its end, the read shows the version that others left.
            let is_own = !written.is_empty() && values.ends_with(written);
            let external = if is_own { &values[..values.len() - written.len()] } else { values.as_slice() };
            let version = external.last().and_then(|value| self.found[*value].write);
            let is_intermediate = version.is_some_and(|write| write.writer != reader && !write.is_final);
            if is_intermediate && self.level.forbids_dirty_reads() {
                let problem = format!("G1b: {text} reads another transaction's intermediate write to key {name}");
                anomalies.report(problem, "G1b");
            }
            // A register that the transaction wrote shows nothing of the others.
            if self.values == Values::Lists || !is_own {
                reads.push(ExternalRead { reader, key: *key, values: external.to_vec() });
            }
        }
    }

    /// Reports the values in one read that are duplicated, never written, aborted (G1a), or from the future (G1c).
    fn check_values_read(&self, reader: usize, step: usize, anomalies: &mut ReadAnomalies<'_>) {
        let Transaction { steps, text, .. } = &self.transactions[reader];
        let Step { key, values, .. } = &steps[step];
        let name = &self.keys[*key];
        let mut seen = BTreeSet::new();
        for value in values {
            let found = self.found[*value].value;
            if !seen.insert(value) {
                anomalies.report(
                    format!("duplicate elements: {text} reads {found} twice in key {name}"),
                    "duplicate-elements",
                );
            }
            let Some(write) = self.found[*value].write else {
                anomalies.report(
                    format!("{text} reads {found} from key {name}, but no transaction wrote that value"),
                    "garbage-read",
                );
                continue;
            };
            if !self.level.forbids_dirty_reads() {
                continue;
            }
            if self.transactions[write.writer].outcome == Outcome::Aborted {
                anomalies.report(format!("G1a: {text} reads {found} from key {name}, but its writer aborted"), "G1a");
            }
            if write.writer == reader && write.step > step {
                anomalies.report(format!("G1c: {text} reads {found} from key {name} before writing it itself"), "G1c");
            }
        }
    }

    /// Reports dirty updates: writes that follow directly on one of an aborted transaction, and so build on a value
    /// that never existed.
    fn check_dirty_updates(&self, reads: &[ExternalRead], problems: &mut Vec<Problem>) {
        let mut reported = BTreeSet::new();
        for read in reads {
            for pair in read.values.windows(2) {
                let (Some(failed), Some(next)) = (self.writer(pair[0]), self.writer(pair[1])) else { continue };
                let is_aborted = |index: usize| self.transactions[index].outcome == Outcome::Aborted;
                if is_aborted(failed) && !is_aborted(next) && reported.insert((read.key, failed)) {
                    let events = [self.event(failed), self.event(next)];
                    let failed = self.text(failed);
                    let next = self.text(next);
                    let key = &self.keys[read.key];
                    let text = format!("dirty update of key {key}: {next} builds on {failed}, which aborted");
                    problems.push(Problem::of(events, text).with_code(Code::TransactionAnomaly).about("dirty-update"));
                }
            }
        }
    }

    /// Reports lost updates: transactions that read the same version and both replaced it. One of them did not see what
    /// the other wrote.
    fn check_lost_updates(&self, reads: &[ExternalRead], problems: &mut Vec<Problem>) {
        let mut updates: BTreeMap<(&str, Version), Vec<usize>> = BTreeMap::new();
        for read in reads {
            if self.last_writes(read.reader).contains_key(&read.key) {
                let updates = updates.entry((&self.keys[read.key], read.version())).or_default();
                if updates.last() != Some(&read.reader) {
                    updates.push(read.reader);
                }
            }
        }
        for ((key, _), updates) in updates {
            let [one, other, ..] = updates[..] else { continue };
            let events = [self.event(one), self.event(other)];
            let one = self.text(one);
            let other = self.text(other);
            let text = format!("lost update of key {key}: {one} and {other} both read the same version and then write");
            problems.push(Problem::of(events, text).with_code(Code::TransactionAnomaly).about("lost-update"));
        }
    }

    /// Returns which transactions certainly took effect. A transaction of unknown outcome did if another one read what
    /// it wrote, unless the isolation level allows reads of aborted transactions.
    fn with_effect(&self, reads: &[ExternalRead]) -> Vec<bool> {
        let mut has_effect: Vec<_> = self.transactions.iter().map(|one| one.outcome == Outcome::Committed).collect();
        if self.level.forbids_dirty_reads() {
            let writers = reads.iter().flat_map(|read| &read.values).filter_map(|value| self.writer(*value));
            for writer in writers {
                if self.transactions[writer].outcome == Outcome::Unknown {
                    has_effect[writer] = true;
                }
            }
        }
        has_effect
    }

    /// Returns which version of a list follows which. The longest read has all its elements in their order. An
    /// element that was appended and is missing there came later, and nothing shows the order of several such elements.
    /// Reports reads that contradict the longest one.
    fn order_of_lists(
        &self,
        reads: &[ExternalRead],
        has_effect: &[bool],
        problems: &mut Vec<Problem>,
    ) -> (Vec<Succession>, Vec<OpenKey>) {
        let longest = self.longest_reads(reads);
        self.check_prefixes(reads, &longest, problems);
        let mut successions = Vec::new();
        // The position of each value in the longest read of its key.
        let mut positions: Vec<Option<usize>> = vec![None; self.found.len()];
        for (key, list) in longest.iter().enumerate() {
            let mut earlier = None;
            for (position, &value) in list.iter().enumerate() {
                positions[value] = Some(position);
                successions.push(Succession { key, earlier, later: value });
                earlier = Some(value);
            }
        }
        let mut open: Vec<BTreeSet<usize>> = vec![BTreeSet::new(); self.keys.len()];
        for (writer, transaction) in self.transactions.iter().enumerate().filter(|(index, _)| has_effect[*index]) {
            if self.level.requires_internal_consistency() {
                self.check_append_order(transaction, &positions, problems);
            }
            for Step { key, values, .. } in transaction.steps.iter().filter(|step| !step.is_read) {
                // An element that nobody read follows all that were read.
                if positions[values[0]].is_none() {
                    successions.push(Succession {
                        key: *key,
                        earlier: longest[*key].last().copied(),
                        later: values[0],
                    });
                    open[*key].insert(writer);
                }
            }
        }
        let open = open.into_iter().enumerate().map(|(key, writers)| {
            let writers = writers.into_iter().map(|transaction| Writer { transaction, readers: Vec::new() });
            OpenKey { key, writers: writers.collect() }
        });
        (successions, open.collect())
    }

    /// Returns the longest list that was read from each key.
    fn longest_reads<'r>(&self, reads: &'r [ExternalRead]) -> Vec<&'r [usize]> {
        let mut longest: Vec<&[usize]> = vec![&[]; self.keys.len()];
        for read in reads {
            if read.values.len() > longest[read.key].len() {
                longest[read.key] = &read.values;
            }
        }
        longest
    }

    /// Reports for each key the first read that is not a prefix of the longest one.
    fn check_prefixes(&self, reads: &[ExternalRead], longest: &[&[usize]], problems: &mut Vec<Problem>) {
        let list = |values: &[usize]| json!(values.iter().map(|value| self.found[*value].value).collect::<Vec<_>>());
        let mut reported = BTreeSet::new();
        for read in reads {
            if longest[read.key].starts_with(&read.values) || reported.contains(&read.key) {
                continue;
            }
            reported.insert(read.key);
            let one = list(&read.values);
            let other = list(longest[read.key]);
            let key = &self.keys[read.key];
            let text = format!(
                "incompatible order: key {key} is read as {one} and as {other}; neither is a prefix of the other"
            );
            let is_longest = |other: &&ExternalRead| other.key == read.key && other.values == longest[read.key];
            let readers = reads.iter().find(is_longest).into_iter().chain([read]);
            let events = readers.map(|read| self.event(read.reader));
            problems.push(Problem::of(events, text).with_code(Code::TransactionAnomaly).about("incompatible-order"));
        }
    }

    /// Reports each append that was read without the transaction's previous append to that key before it. `positions`
    /// has the position of each value that was read.
    fn check_append_order(
        &self,
        transaction: &Transaction<'_>,
        positions: &[Option<usize>],
        problems: &mut Vec<Problem>,
    ) {
        let mut last_appended: BTreeMap<usize, usize> = BTreeMap::new();
        for Step { key, values, .. } in transaction.steps.iter().filter(|step| !step.is_read) {
            let value = values[0];
            let Some(before) = last_appended.insert(*key, value) else { continue };
            let Some(position) = positions[value] else { continue };
            if positions[before].is_some_and(|earlier| earlier <= position) {
                continue;
            }
            let before = self.found[before].value;
            let value = self.found[value].value;
            let text = &transaction.text;
            let key = &self.keys[*key];
            let text = format!(
                "internal: {text} appends {before} and then {value} to key {key}, but a read shows {value} \
                 without {before} before it"
            );
            problems.push(
                Problem::of([transaction.call.event], text).with_code(Code::TransactionAnomaly).about("internal"),
            );
        }
    }

    /// Returns which version of a register certainly follows which. A transaction that reads a register and writes
    /// there shows two versions in their order, and every version follows the initial one. Nothing shows the order of
    /// all others.
    fn order_of_registers(
        &self,
        reads: &[ExternalRead],
        has_effect: &[bool],
        readers: &Readers,
    ) -> (Vec<Succession>, Vec<OpenKey>) {
        // Where reads may be dirty, a read says nothing about the order of versions.
        if !self.level.forbids_dirty_reads() {
            return (Vec::new(), Vec::new());
        }
        let mut successions = Vec::new();
        for read in reads {
            if let Some(last) = self.last_writes(read.reader).get(&read.key) {
                successions.push(Succession { key: read.key, earlier: read.version(), later: *last });
            }
        }
        let mut writers: Vec<Vec<FinalWrite>> = vec![Vec::new(); self.keys.len()];
        for writer in (0..self.transactions.len()).filter(|index| has_effect[*index]) {
            for (key, last) in self.last_writes(writer) {
                successions.push(Succession { key, earlier: None, later: last });
                writers[key].push(FinalWrite { transaction: writer, value: last });
            }
        }
        // Only strict serializability promises that versions are in the order of transactions that do not overlap.
        if self.level == IsolationLevel::StrictSerializable {
            for (key, writers) in writers.iter().enumerate() {
                let calls: Vec<_> = writers.iter().map(|write| self.transactions[write.transaction].call).collect();
                real_time_order(&calls, |earlier, later| {
                    successions.push(Succession {
                        key,
                        earlier: Some(writers[earlier].value),
                        later: writers[later].value,
                    });
                });
            }
        }
        let open = writers.into_iter().enumerate().map(|(key, writers)| {
            let writers = writers.into_iter().map(|FinalWrite { transaction, value }| {
                let readers = readers.get(&(key, Some(value))).cloned().unwrap_or_default();
                Writer { transaction, readers }
            });
            OpenKey { key, writers: writers.collect() }
        });
        (successions, open.collect())
    }
}
