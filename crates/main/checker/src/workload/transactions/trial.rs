//! Compares verdicts on small random histories of transactions with the definitions of the isolation levels, by trying
//! all orders.

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Draw, Rng};
use splitbrain_core::wire::ErrorCode;

use crate::history::{Call, CallOutcome};
use crate::workload::transactions::Values;
use crate::workload::transactions::tests::{call, report_on};
use crate::workload::{ConsistencyModel, IsolationLevel};

/// Returns how many histories are tried for each isolation level and each type of values.
fn count() -> u32 {
    10_000 / test_series::one_of(50) as u32
}

const KEYS: usize = 2;

/// A value of each key: a list, or a register with at most one element.
type State = [Vec<u64>; KEYS];

#[derive(Clone, Debug)]
struct Step {
    is_read: bool,
    key: usize,
    /// What was read, or the one value that was written.
    values: Vec<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Committed,
    Aborted,
    Unknown,
}

#[derive(Clone, Debug)]
struct Transaction {
    steps: Vec<Step>,
    fate: Fate,
    begun: u64,
    ended: u64,
}

impl Transaction {
    fn writes(&self, key: usize) -> impl DoubleEndedIterator<Item = u64> {
        self.steps.iter().filter(move |step| !step.is_read && step.key == key).map(|step| step.values[0])
    }

    fn call(&self, values: Values) -> Call {
        let write = if values == Values::Lists { "append" } else { "w" };
        let steps = self.steps.iter().map(|step| {
            let list = json!(step.values);
            match (step.is_read, values) {
                (true, Values::Lists) => json!(["r", step.key, list]),
                (true, Values::Registers) => json!(["r", step.key, list.get(0)]),
                (false, _) => json!([write, step.key, list[0]]),
            }
        });
        let txn = Json::Array(steps.collect());
        let outcome = match self.fate {
            Fate::Committed => CallOutcome::of_message(Some(json!({"type": "txn_ok", "txn": txn}))),
            Fate::Aborted => CallOutcome::Refused(ErrorCode(30)),
            Fate::Unknown => CallOutcome::Unknown,
        };
        call(&txn, self.begun, self.ended, outcome)
    }
}

/// Returns all orders of some things.
fn orders<T: Copy>(things: &[T]) -> Vec<Vec<T>> {
    let mut orders = vec![Vec::new()];
    for thing in things {
        let with =
            |order: &Vec<T>| (0..=order.len()).map(|at| [&order[..at], &[*thing], &order[at..]].concat()).collect();
        orders = orders.iter().flat_map::<Vec<_>, _>(with).collect();
    }
    orders
}

fn write(state: &mut State, values: Values, step: &Step) {
    if values == Values::Registers {
        state[step.key].clear();
    }
    state[step.key].extend(&step.values);
}

/// Returns whether a transaction reads what it did if it begins with a state.
fn reads_from(state: &State, values: Values, transaction: &Transaction) -> bool {
    let mut state = state.clone();
    transaction.steps.iter().all(|step| {
        if step.is_read {
            return transaction.fate != Fate::Committed || state[step.key] == step.values;
        }
        write(&mut state, values, step);
        true
    })
}

/// Returns whether the transactions may commit in this order. Under snapshot isolation each one may read from an
/// earlier state, if no other has written the keys that it writes since.
fn may_commit(order: &[&Transaction], values: Values, level: IsolationLevel) -> bool {
    let mut states = vec![State::default()];
    for (place, transaction) in order.iter().enumerate() {
        let is_late = |other: &&Transaction| other.fate == Fate::Committed && other.ended < transaction.begun;
        if level == IsolationLevel::StrictSerializable && order[place..].iter().any(is_late) {
            return false;
        }
        let conflicts = |other: &&Transaction| {
            (0..KEYS).any(|key| other.writes(key).next().is_some() && transaction.writes(key).next().is_some())
        };
        let first = if level == IsolationLevel::SnapshotIsolation { 0 } else { place };
        let is_snapshot =
            |from: usize| !order[from..place].iter().any(conflicts) && reads_from(&states[from], values, transaction);
        if !(first..=place).any(is_snapshot) {
            return false;
        }
        let mut state = states[place].clone();
        for step in transaction.steps.iter().filter(|step| !step.is_read) {
            write(&mut state, values, step);
        }
        states.push(state);
    }
    true
}

/// Returns whether the versions of the keys may be in these orders: no cycle of writes, and from `ReadCommitted` on
/// none of writes and reads, and no read of anything but the last write of a committed transaction.
fn obeys_adya(
    history: &[Transaction],
    has_effect: &[bool],
    versions: &[Vec<u64>],
    values: Values,
    level: IsolationLevel,
) -> bool {
    let writer =
        |key: usize, value: u64| history.iter().position(|one| one.writes(key).any(|written| written == value));
    let mut before = vec![vec![false; history.len()]; history.len()];
    for (key, versions) in versions.iter().enumerate() {
        for pair in versions.windows(2) {
            before[writer(key, pair[0]).expect("written")][writer(key, pair[1]).expect("written")] = true;
        }
    }
    for (reader, transaction) in history.iter().enumerate().filter(|(_, one)| one.fate == Fate::Committed) {
        let mut own: State = State::default();
        for (place, step) in transaction.steps.iter().enumerate() {
            if !step.is_read {
                write(&mut own, values, step);
                continue;
            }
            let key = step.key;
            let is_there = |value: &u64| writer(key, *value).is_some_and(|writer| has_effect[writer]);
            let own = &own[key];
            let foreign = if step.values.ends_with(own) { step.values.len() - own.len() } else { step.values.len() };
            let mut found = step.values[..foreign].to_vec();
            if level == IsolationLevel::ReadUncommitted {
                found.retain(is_there);
            }
            if values == Values::Lists && !versions[key].starts_with(&found) {
                return false;
            }
            if level == IsolationLevel::ReadUncommitted {
                continue;
            }
            let is_later = |step: &Step| !step.is_read && step.key == key && found.contains(&step.values[0]);
            if !found.iter().all(is_there) || transaction.steps[place..].iter().any(is_later) {
                return false;
            }
            let Some(last) = found.last() else { continue };
            let from = writer(key, *last).expect("written");
            if from != reader && history[from].writes(key).next_back() != Some(*last) {
                return false;
            }
            before[from][reader] = true;
        }
    }
    for middle in 0..history.len() {
        for from in 0..history.len() {
            for to in 0..history.len() {
                before[from][to] |= before[from][middle] && before[middle][to];
            }
        }
    }
    // A transaction may follow on itself, but not by way of another one.
    !(0..history.len())
        .any(|one| (0..history.len()).any(|other| one != other && before[one][other] && before[other][one]))
}

/// Returns whether an isolation level allows a history, by trying all orders, and each transaction of unknown fate with
/// and without effect.
fn is_allowed(history: &[Transaction], values: Values, level: IsolationLevel) -> bool {
    let is_possible = |step: &Step| {
        let is_written = |value: &u64| history.iter().any(|one| one.writes(step.key).any(|written| written == *value));
        let is_once = |value: &u64| step.values.iter().filter(|other| *other == value).count() == 1;
        step.values.iter().all(|value| is_written(value) && is_once(value))
    };
    let committed = history.iter().filter(|one| one.fate == Fate::Committed);
    if !committed.flat_map(|one| &one.steps).all(is_possible) {
        return false;
    }
    (0..1_u32 << history.len()).any(|chosen| {
        let is_chosen = |index: usize| chosen >> index & 1 == 1;
        let fits = |(index, one): (usize, &Transaction)| match one.fate {
            Fate::Committed => is_chosen(index),
            Fate::Aborted => !is_chosen(index),
            Fate::Unknown => true,
        };
        if !history.iter().enumerate().all(fits) {
            return false;
        }
        let has_effect: Vec<_> = (0..history.len()).map(is_chosen).collect();
        let with_effect: Vec<_> = history.iter().enumerate().filter(|(index, _)| is_chosen(*index)).collect();
        if level >= IsolationLevel::SnapshotIsolation {
            let with_effect: Vec<_> = with_effect.iter().map(|(_, one)| *one).collect();
            return orders(&with_effect).iter().any(|order| may_commit(order, values, level));
        }
        let versions = |key: usize| {
            let writes = with_effect.iter().flat_map(|(_, one)| {
                let skipped = if values == Values::Lists { 0 } else { one.writes(key).count().saturating_sub(1) };
                one.writes(key).skip(skipped)
            });
            orders(&writes.collect::<Vec<_>>())
        };
        let others = versions(1);
        versions(0).into_iter().any(|one| {
            let mut others = others.iter();
            others.any(|other| obeys_adya(history, &has_effect, &[one.clone(), other.clone()], values, level))
        })
    })
}

/// Returns a random history. Each transaction reads from some state that was there, or from the last one, and now and
/// then something else.
fn history(rng: &mut Rng, values: Values, level: IsolationLevel) -> Vec<Transaction> {
    // The weaker levels are tried with all orders of versions, which are many more.
    let is_weak = level < IsolationLevel::SnapshotIsolation;
    let (count, most_writes) = if is_weak { (2 + rng.index(3), 4) } else { (2 + rng.index(4), 8) };
    let mut times: Vec<u64> = (1..=2 * count as u64).collect();
    for at in 1..times.len() {
        times.swap(at, rng.index(at + 1));
    }
    let (is_serial, slips) = (rng.below(2) == 0, rng.below(3));
    let mut states = vec![State::default()];
    let mut written = State::default();
    let mut history = Vec::new();
    for index in 0..count {
        let fate = [Fate::Aborted, Fate::Unknown].get(rng.index(12)).copied().unwrap_or(Fate::Committed);
        let from = if is_serial { states.len() - 1 } else { rng.index(states.len()) };
        let (mut state, mut last) = (states[from].clone(), states[states.len() - 1].clone());
        let mut steps = Vec::new();
        for _ in 0..1 + rng.index(3) {
            let key = rng.index(KEYS);
            let is_read = rng.below(2) == 0 || written[key].len() == most_writes;
            let step = Step {
                is_read,
                key,
                values: if is_read { state[key].clone() } else { vec![written[key].len() as u64 + 1] },
            };
            if !is_read {
                written[key].extend(&step.values);
                write(&mut state, values, &step);
                write(&mut last, values, &step);
            }
            steps.push(step);
        }
        if fate == Fate::Committed || fate == Fate::Unknown && rng.below(2) == 0 || rng.below(8) == 0 {
            states.push(last);
        }
        let (begun, ended) = (times[2 * index], times[2 * index + 1]);
        history.push(Transaction { steps, fate, begun: begun.min(ended), ended: begun.max(ended) });
    }
    for _ in 0..slips {
        let transaction = rng.index(count);
        let steps = &mut history[transaction].steps;
        let step = rng.index(steps.len());
        let Step { is_read, key, values: found } = &mut steps[step];
        if *is_read {
            let mut others = written[*key].clone();
            for at in 1..others.len() {
                others.swap(at, rng.index(at + 1));
            }
            others.truncate(if values == Values::Lists { rng.index(others.len() + 1) } else { rng.index(2) });
            // Nobody writes this value.
            *found = if rng.below(10) == 0 { vec![99] } else { others };
        }
    }
    history.sort_by_key(|transaction| transaction.begun);
    history
}

#[test]
fn transaction_verdicts_match_brute_force() {
    for values in [Values::Lists, Values::Registers] {
        for ConsistencyModel { name, above: level, .. } in
            ConsistencyModel::ALL.into_iter().filter(ConsistencyModel::is_level)
        {
            let mut rng = Rng::new(Draw::of(1).named(name));
            let mut held = 0;
            for _ in 0..count() {
                let history = history(&mut rng, values, level);
                let calls: Vec<_> = history.iter().map(|one| one.call(values)).collect();
                let report = report_on(values, level, &calls);
                let is_allowed = is_allowed(&history, values, level);
                let shown =
                    || calls.iter().map(|call| format!("{:?} {}\n", call.outcome, call.body())).collect::<String>();
                assert_eq!(report.unknown, [""; 0], "{name}");
                assert_eq!(
                    report.problems.is_empty(),
                    is_allowed,
                    "{name}: {:?}\n{}{history:?}",
                    report.problems,
                    shown()
                );
                held += u32::from(is_allowed);
            }
            assert!((count() / 20..count()).contains(&held), "both happen under {name}: {held}");
        }
    }
}
