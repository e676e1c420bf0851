//! Tests of the verdicts on transactions.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::ErrorCode;

use super::*;
use crate::history::{CallOutcome, Moment};
use crate::workload::Topology;

/// Returns a transaction that a client asked for, with the positions of its begin and its end in the history.
pub(super) fn call(txn: &Json, begun: u64, ended: u64, outcome: CallOutcome) -> Call {
    let moment = |number: u64| Moment { number, at: Time(number) };
    Call {
        ended: Some(moment(ended)),
        outcome,
        ..Call::of_message(NodeName::client(1), NodeName::node(0), json!({"type": "txn", "txn": txn}), moment(begun))
    }
}

pub(super) fn report_on(values: Values, level: IsolationLevel, operations: &[Call]) -> WorkloadReport {
    let options = WorkloadOptions {
        servers: Vec::new(),
        topology: Topology::Grid,
        consistency: ConsistencyModel::of(level),
        keys: 1,
        has_cas: true,
        has_stale_reads: false,
        transaction_length: 1,
        writes_to_a_key: 1,
        first_number: 0,
        initial: Json::Null,
    };
    Transactions::new(&options, values).check(operations)
}

/// Returns the problems of transactions on lists, each with its begin and its end. A transaction that ends at 0 has
/// failed.
fn problems(level: IsolationLevel, history: &[(Json, u64, u64)]) -> String {
    problems_of(Values::Lists, level, history)
}

fn problems_of(values: Values, level: IsolationLevel, history: &[(Json, u64, u64)]) -> String {
    let operation = |(txn, begun, ended): &(Json, u64, u64)| {
        let outcome = match ended {
            0 => CallOutcome::Refused(ErrorCode(30)),
            _ => CallOutcome::of_message(Some(json!({"type": "txn_ok", "txn": txn}))),
        };
        call(txn, *begun, *ended, outcome)
    };
    let operations: Vec<_> = history.iter().map(operation).collect();
    report_on(values, level, &operations).problem_texts().join("; ")
}

/// Each anomaly is found at the weakest level that forbids it, and not at the next weaker one. Transactions overlap
/// unless their times say otherwise.
#[test]
fn each_anomaly_is_forbidden_from_its_level_on() {
    use IsolationLevel::{ReadCommitted, ReadUncommitted, Serializable, SnapshotIsolation, StrictSerializable};
    let (x, y) = ("x", "y");
    let cases = [
        (
            "G1a",
            Some(ReadUncommitted),
            ReadCommitted,
            vec![(json!([["append", x, 1]]), 1, 0), (json!([["r", x, [1]]]), 2, 9)],
        ),
        (
            "G1b",
            Some(ReadUncommitted),
            ReadCommitted,
            vec![(json!([["append", x, 1], ["append", x, 2]]), 1, 8), (json!([["r", x, [1]]]), 2, 9)],
        ),
        (
            "G0:",
            None,
            ReadUncommitted,
            vec![
                (json!([["append", x, 1], ["append", y, 1]]), 1, 6),
                (json!([["append", x, 2], ["append", y, 2]]), 2, 7),
                (json!([["r", x, [1, 2]], ["r", y, [2, 1]]]), 3, 8),
            ],
        ),
        (
            "G1c:",
            Some(ReadUncommitted),
            ReadCommitted,
            vec![(json!([["append", x, 1], ["r", y, [1]]]), 1, 8), (json!([["append", y, 1], ["r", x, [1]]]), 2, 9)],
        ),
        ("internal", Some(ReadCommitted), SnapshotIsolation, vec![(json!([["append", x, 1], ["r", x, []]]), 1, 2)]),
        (
            "G-single:",
            Some(ReadCommitted),
            SnapshotIsolation,
            vec![
                (json!([["r", x, []], ["r", y, [1]]]), 1, 7),
                (json!([["append", x, 1], ["append", y, 1]]), 2, 8),
                (json!([["r", x, [1]]]), 3, 9),
            ],
        ),
        (
            "G-nonadjacent:",
            Some(ReadCommitted),
            SnapshotIsolation,
            vec![
                (json!([["append", x, 1]]), 1, 6),
                (json!([["append", y, 1]]), 2, 7),
                (json!([["r", x, [1]], ["r", y, []]]), 3, 8),
                (json!([["r", x, []], ["r", y, [1]]]), 4, 9),
            ],
        ),
        (
            "G2:",
            Some(SnapshotIsolation),
            Serializable,
            vec![
                (json!([["r", x, []], ["append", y, 1]]), 1, 7),
                (json!([["r", y, []], ["append", x, 1]]), 2, 8),
                (json!([["r", x, [1]], ["r", y, [1]]]), 3, 9),
            ],
        ),
        (
            "G-single-realtime:",
            Some(Serializable),
            StrictSerializable,
            vec![(json!([["append", x, 1]]), 1, 2), (json!([["r", x, []]]), 3, 4), (json!([["r", x, [1]]]), 5, 6)],
        ),
        (
            "G-single-realtime:",
            Some(Serializable),
            StrictSerializable,
            vec![(json!([["append", x, 1]]), 1, 2), (json!([["r", x, null]]), 3, 4)],
        ),
        (
            "G0-realtime:",
            Some(Serializable),
            StrictSerializable,
            vec![
                (json!([["append", x, 1]]), 1, 2),
                (json!([["append", x, 2]]), 3, 4),
                (json!([["append", x, 3]]), 5, 6),
                (json!([["r", x, [1, 3]]]), 7, 8),
            ],
        ),
    ];
    for (name, weaker, level, history) in cases {
        let found = problems(level, &history);
        assert!(found.starts_with(name), "{name}: {found}");
        if let Some(weaker) = weaker {
            assert_eq!(problems(weaker, &history), "", "{name} is allowed under {weaker:?}");
        }
    }
}

#[test]
fn unread_append_may_be_ordered_later_or_aborted() {
    let append = |value: u64| json!([["append", "x", value]]);
    let history = [(append(1), 1, 0), (append(2), 2, 9), (json!([["r", "x", []]]), 3, 4), (append(3), 5, 6)];
    assert_eq!(problems(IsolationLevel::StrictSerializable, &history), "");
}

/// No transaction reads the register before it writes there, so only real time shows which value is the later one.
#[test]
fn a_register_does_not_go_back_in_real_time() {
    let write = |value: u64| json!([["w", "x", value]]);
    let read = |value: u64| json!([["r", "x", value]]);
    let found = |level, history: &[_]| problems_of(Values::Registers, level, history);
    let stale = [(write(1), 1, 2), (write(2), 3, 4), (read(1), 5, 6)];
    let problem = found(IsolationLevel::StrictSerializable, &stale);
    assert!(problem.starts_with("G-single-realtime:"), "{problem}");
    assert_eq!(found(IsolationLevel::Serializable, &stale), "");
    let overlapping = [(write(1), 1, 4), (write(2), 2, 3), (read(1), 5, 6), (write(3), 7, 9), (read(1), 8, 10)];
    assert_eq!(found(IsolationLevel::StrictSerializable, &overlapping), "");
}

#[test]
fn serial_history_is_valid() {
    let history = [
        (json!([["append", 1, 1], ["r", 1, [1]]]), 1, 2),
        (json!([["r", 1, [1]], ["append", 1, 2], ["r", 1, [1, 2]], ["r", 2, null]]), 3, 4),
        (json!([["append", 2, 1]]), 5, 6),
    ];
    assert_eq!(problems(IsolationLevel::StrictSerializable, &history), "");
}
