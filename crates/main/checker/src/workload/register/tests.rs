//! Tests the `register` workload with handwritten histories, and against a model of a store.

use std::collections::BTreeMap;

use splitbrain_core::base::{Draw, NodeName, Time};

use super::*;
use crate::history::{CallOutcome, Moment};

fn workload(has_cas: bool) -> UniqueRegisters {
    let servers = (1..=3).map(NodeName::server).collect();
    UniqueRegisters::new(&WorkloadOptions { servers, has_cas, ..WorkloadOptions::default() })
}

fn error(code: u64) -> Json {
    json!({"type": "error", "code": code})
}

/// Returns the call at this index of a history, which ends after `overlap` further calls have begun.
fn call(index: usize, overlap: usize, request: Json, answer: Option<Json>) -> Call {
    let moment = |number: usize| Moment { number: number as u64, at: Time(number as u64) };
    let begun = Call::of_message(NodeName::client(1), NodeName::server(1), request, moment(10 * index + 1));
    Call {
        ended: Some(moment(10 * (index + overlap) + 2 + overlap)),
        outcome: CallOutcome::of_message(answer),
        ..begun
    }
}

/// Checks consecutive calls on one key, each a request followed by its result.
fn check(history: &str) -> WorkloadReport {
    let number = |word: &str| word.parse::<u64>().unwrap();
    let mut calls = Vec::new();
    for (index, text) in history.split(", ").enumerate() {
        let words: Vec<_> = text.split(' ').collect();
        let request = match words[0] {
            "write" => json!({"type": "write", "key": 0, "value": number(words[1])}),
            "cas" => json!({"type": "cas", "key": 0, "from": number(words[1]), "to": number(words[2])}),
            _ => json!({"type": "read", "key": 0}),
        };
        let answer = match words[words.len() - 1] {
            "timeout" => None,
            "rejected" => Some(error(11)),
            "nothing" => Some(error(20)),
            "differs" => Some(error(22)),
            "ok" => Some(json!({})),
            value => Some(json!({"value": number(value)})),
        };
        calls.push(Call { is_last: words[0] == "final", ..call(index, 0, request, answer) });
    }
    workload(true).check(&calls)
}

#[test]
fn anomaly_report_includes_old_writes() {
    let cases = [
        ("write 1 ok", "read 1", "final nothing", "write 1: ok"),
        ("write 1 ok, write 2 ok", "read 2", "read 1", "write 2: ok"),
        ("write 1 rejected", "read nothing", "read 1", "write 1: error 11"),
        ("write 1 timeout", "read 1", "read nothing", "write 1: unknown"),
        ("write 1 timeout, read 1, write 2 ok", "read 2", "read 1", "write 1: unknown"),
        ("write 1 ok, cas 1 2 ok", "read 2", "cas 1 3 ok", "cas 1 2: ok"),
        ("write 1 ok, cas 7 2 differs", "read 1", "read 2", "cas 7 2: error 22"),
        ("write 1 ok, write 2 rejected", "read 1", "cas 1 3 differs", "write 2: error 11"),
        ("write 1 ok", "read 1", "read 9", "read: 9"),
    ];
    for (first, repeated, last, expected) in cases {
        let texts = check(&format!("{first}, {}, {last}", [repeated; 20].join(", "))).problem_texts();
        assert!(texts.len() == 1 && texts[0].contains(expected), "{first}, {last}: {texts:?}");
    }
}

#[test]
fn a_value_without_a_final_read_is_undecided() {
    let cases = [
        ("write 1 ok, read 1", 1),
        ("final nothing", 1),
        ("write 1 ok, final rejected, final timeout", 1),
        ("write 1 timeout, read 1, final rejected", 1),
        ("write 1 ok, final rejected, final 1, final timeout", 0),
        ("write 1 rejected, final rejected", 0),
    ];
    for (history, unknown) in cases {
        let report = check(history);
        assert_eq!((report.problems.len(), report.unknown.len()), (0, unknown), "{history}");
    }
}

fn execute(store: &mut BTreeMap<String, Json>, request: &Json) -> Json {
    let key = request["key"].to_string();
    match (store.get(&key), request.get("from"), written_by(request)) {
        (None, Some(_), _) | (None, _, None) => error(20),
        (Some(held), _, None) => json!({"value": held}),
        (Some(held), Some(from), _) if held != from => error(22),
        (_, _, Some(value)) => {
            store.insert(key, value.clone());
            json!({})
        }
    }
}

/// Runs 1,000 requests and the final reads. A third time out, and half of those take effect, often late. If the store
/// `loses_writes`, it once returns to its state of 40 requests before.
fn model_history(seed: u64, loses_writes: bool) -> Vec<Call> {
    let (mut workload, mut rng) = (workload(true), Rng::new(Draw::of(seed)));
    let (mut store, mut backup, mut late, mut calls) = (BTreeMap::new(), BTreeMap::new(), Vec::new(), Vec::new());
    for index in 0..1_000 {
        if index == 500 {
            backup.clone_from(&store);
        } else if index == 540 && loses_writes {
            store.clone_from(&backup);
        }
        let client = rng.index(9);
        let request = workload.next(client, &mut rng);
        let answer = if rng.one_in(3) { None } else { Some(execute(&mut store, &request)) };
        let call = call(index, rng.index(6), request, answer);
        if let Some(answer) = call.answer() {
            workload.note_answer(client, call.body(), answer);
        } else if call.outcome == CallOutcome::Unknown && rng.one_in(2) {
            late.push(call.body().clone());
        }
        if !late.is_empty() && rng.one_in(4) {
            execute(&mut store, &late.remove(0));
        }
        calls.push(call);
    }
    for read in workload.reads_back(&calls) {
        let answer = execute(&mut store, &read);
        calls.push(Call { is_last: true, ..call(calls.len(), 0, read, Some(answer)) });
    }
    calls
}

#[test]
fn a_correct_store_passes_and_one_that_loses_writes_fails() {
    for seed in 0..4 {
        assert_eq!(workload(true).check(&model_history(seed, false)), WorkloadReport::default(), "seed {seed}");
        assert!(!workload(true).check(&model_history(seed, true)).problems.is_empty(), "seed {seed}");
    }
}

#[test]
fn values_are_unique_and_most_answered_cas_requests_succeed() {
    let calls = model_history(0, false);
    let values: Vec<_> = calls.iter().filter_map(|call| written_by(call.body())?.as_u64()).collect();
    assert_eq!(BTreeSet::from_iter(&values).len(), values.len());
    let succeeded = calls.iter().filter(|call| call.kind() == "cas" && call.succeeded().is_some()).count();
    assert!(succeeded > calls.iter().filter(|call| call.is_mismatch()).count());
}

#[test]
fn the_hot_keys_outlast_an_outage() {
    let (mut workload, mut rng) = (workload(true), Rng::new(Draw::of(1)));
    for client in (0..3).cycle().take(300) {
        workload.next(client, &mut rng);
    }
    assert_eq!(workload.hot, [0, 1, 2]);
    assert!(workload.keys.iter().all(|key| key.attempts <= MAX_ATTEMPTS));
}

#[test]
fn a_server_gets_reads_first_after_a_pause() {
    let (mut workload, mut rng) = (workload(false), Rng::new(Draw::of(1)));
    let clients = [0, 0, 0, 0, 0, 0, 1, 1, 1, 1];
    let kinds = clients.map(|client| if workload.next(client, &mut rng)["type"] == "read" { 'r' } else { 'w' });
    assert_eq!(String::from_iter(kinds), "wrwrwrrrrw");
}

#[test]
fn each_server_has_a_client_that_only_reads_and_cas_is_optional() {
    let (mut workload, mut rng, mut writers) = (workload(false), Rng::new(Draw::of(1)), BTreeSet::new());
    for client in (0..9).cycle().take(200) {
        let request = workload.next(client, &mut rng);
        workload.note_answer(client, &request, &json!({}));
        if request["type"] != "read" {
            assert_eq!(request["type"], "write");
            writers.insert(client);
        }
    }
    assert_eq!(writers, BTreeSet::from([0, 1, 2, 6, 7, 8]));
}
