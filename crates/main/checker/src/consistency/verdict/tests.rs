//! Checks histories with known verdicts, and random ones whose verdict is found by trying every order.

use std::collections::BTreeMap;

use splitbrain_core::base::{Draw, Rng};
use test_series::one_of;

use super::*;
use crate::consistency::model::{Effect, ModelState};
use crate::consistency::search::search;
use crate::history::SavedHistory;

fn judged(text: &str) -> HistoryVerdict {
    let calls = SavedHistory::read(text).unwrap().calls;
    judge(&calls, &Question::default(), &Budget::until(&|| false)).unwrap()
}

#[test]
fn stale_read_is_reported_with_valid_results() {
    let log = "jepsen.util - 0 :invoke :write 1\njepsen.util - 0 :ok :write 1\njepsen.util - 0 :invoke :write 2\n\
               jepsen.util - 0 :ok :write 2\njepsen.util - 1 :invoke :read nil\njepsen.util - 1 :ok :read 1\n";
    let result = judged(log);
    assert_eq!(result.verdict, Verdict::Failed);
    let expected = "checked 3 operations on 1 key\nthe history is not linearizable: no order of operations explains \
                    the result on line 6\n  1 to 2  process 0: write 1: ok\n  3 to 4  process 0: write 2: ok\n\
                    > 5 to 6  process 1: read: 1\n  valid results: 2";
    assert_eq!(result.text, expected);
    assert_eq!(judged(&log.replace(":ok :read 1", ":ok :read 2")).text, "3 operations on 1 key");
}

#[test]
fn each_model_applies_its_own_semantics() {
    let histories = [
        (":f :append, :key \"a\", :value \"x\"", ":f :get, :key \"a\", :value", "\"x\"", "\"xx\""),
        (":f :add, :value 3", ":f :read, :value", "[3]", "[3 4]"),
        (":f :add, :value 3", ":f :read, :value", "3", "6"),
        (":f :write, :value [7 3]", ":f :read, :value", "[7 3]", "[7 4]"),
    ];
    for (write, read, right, wrong) in histories {
        let asked = if right.starts_with("[7") { "[7 nil]" } else { "nil" };
        let history = |found: &str| {
            format!(
                "{{:process 0, :type :invoke, {write}}}\n{{:process 0, :type :ok, {write}}}\n\
                 {{:process 1, :type :invoke, {read} {asked}}}\n{{:process 1, :type :ok, {read} {found}}}\n"
            )
        };
        assert_eq!(judged(&history(right)).verdict, Verdict::Passed, "{}", history(right));
        assert_eq!(judged(&history(wrong)).verdict, Verdict::Failed, "{}", history(wrong));
    }
}

/// Returns whether an order explains all responses, by trying every order. `done` has a bit for each operation that has
/// taken effect.
fn holds_by_trial(operations: &[CheckedOperation], done: u32, state: &ModelState, model: ModelName) -> bool {
    let left = || (0..operations.len()).filter(|index| done & 1 << index == 0);
    if left().all(|index| operations[index].ended.is_none()) {
        return true;
    }
    left().any(|index| {
        let comes_too_soon =
            left().any(|other| operations[other].ended.is_some_and(|end| end < operations[index].begun));
        let after = state.after(&Effect::of(&operations[index].action, model));
        !comes_too_soon && after.is_some_and(|state| holds_by_trial(operations, done | 1 << index, &state, model))
    })
}

/// Returns whether a history holds, by trying every order. Asserts that the verdict agrees, and that its order explains
/// all responses.
fn is_judged_as_by_trial(operations: &[CheckedOperation], model: ModelName) -> bool {
    let holds = holds_by_trial(operations, 0, &ModelState::first(model), model);
    let result = check_linearizable(operations, model, None, &Budget::until(&|| false));
    assert_eq!(result.violated.is_empty() && result.undecided.is_empty(), holds, "{operations:?}");
    if !holds {
        assert_first_wrong_answer_is_named(operations, model);
    }
    let mut state = ModelState::first(model);
    for (at, index) in result.order.iter().enumerate() {
        let operation = &operations[*index];
        state = state.after(&Effect::of(&operation.action, model)).expect("the order explains all answers");
        let is_before = |later: &usize| operations[*later].ended.is_some_and(|end| end < operation.begun);
        assert!(!result.order[at..].iter().any(is_before), "{operations:?}: {:?}", result.order);
    }
    holds
}

/// Asserts that the response which is named is the first that no order explains, by trying every order.
fn assert_first_wrong_answer_is_named(operations: &[CheckedOperation], model: ModelName) {
    let holds_until = |line: u64| {
        let begun = operations.iter().filter(|operation| operation.begun <= line).cloned();
        let part = begun.map(|one| CheckedOperation { ended: one.ended.filter(|end| *end <= line), ..one });
        holds_by_trial(&part.collect::<Vec<_>>(), 0, &ModelState::first(model), model)
    };
    let (key, budget) = (NumberedKey::of(&operations.iter().collect::<Vec<_>>(), model), Budget::until(&|| false));
    let first = (0..operations.len()).filter(|index| operations[*index].ended.is_some_and(|end| !holds_until(end)));
    let first = first.min_by_key(|index| operations[*index].ended).expect("the whole has no order");
    let all = key.until(u64::MAX);
    let Found::NothingAt(index) = search(&all, &budget) else { panic!("there is no order: {operations:?}") };
    assert_eq!(all.operations[index].index, first, "{operations:?}");
    let KeyVerdict::NoneFor(named, _) = check_key(&key, &budget) else { panic!("there is time: {operations:?}") };
    // A read of what nobody had begun to write is named without a search for an earlier wrong response.
    let is_unwritten = |found: &String| {
        let mut begun = operations.iter().filter(|other| Some(other.begun) < operations[named].ended);
        !begun.any(
            |other| matches!(&other.action, HistoryAction::Write(to) | HistoryAction::Replace(_, to) if to == found),
        )
    };
    let is_excused = matches!(model, ModelName::Register | ModelName::Text)
        && matches!(&operations[named].action, HistoryAction::Read(Some(found)) if is_unwritten(found));
    assert!(named == first || is_excused, "{named}, and not {first}: {operations:?}");
}

/// Returns operations that clients make at the same time on a store that is right, in the order of their invocations.
/// `draw` makes the action with a number from the actions that have taken effect.
fn of_right_store(
    count: u64,
    rng: &mut Rng,
    draw: impl Fn(u64, &[HistoryAction], &mut Rng) -> HistoryAction,
) -> Vec<CheckedOperation> {
    let (mut actions, mut operations) = (Vec::new(), Vec::new());
    for number in 0..count {
        let action = draw(number, &actions, rng);
        let is_unknown = !action.is_read() && rng.below(5) == 0;
        if !is_unknown || rng.below(2) == 0 {
            actions.push(action.clone());
        }
        // The last digits make all lines differ.
        let line = |time: u64| 10 + 2 * (time * count + number);
        let (begun, ended) = (line(number + rng.below(4)), line(number + 3 + rng.below(4)) + 1);
        let (process, ended) = (number.to_string(), (!is_unknown).then_some(ended));
        operations.push(CheckedOperation { process, key: None, action, command: None, begun, ended });
    }
    operations.sort_by_key(|operation| operation.begun);
    operations
}

/// Returns the next action on a register whose values all differ.
fn on_register(number: u64, before: &[HistoryAction], rng: &mut Rng) -> HistoryAction {
    let held = before.iter().rev().find_map(|action| match action {
        HistoryAction::Write(value) | HistoryAction::Replace(_, value) => Some(value.clone()),
        _ => None,
    });
    match (rng.below(7), held, rng.below(number + 1).to_string()) {
        (0 | 1, Some(held), _) => HistoryAction::Replace(held, number.to_string()),
        (2 | 3, held, _) => HistoryAction::Read(held),
        (4, held, other) if held.as_ref() != Some(&other) => HistoryAction::Differs(other),
        _ => HistoryAction::Write(number.to_string()),
    }
}

/// Returns the next action on a counter, to which `least` or a little more is added.
fn on_counter(least: i64, before: &[HistoryAction], rng: &mut Rng) -> HistoryAction {
    let added = |action: &HistoryAction| if let HistoryAction::Add(more) = action { more.parse().unwrap() } else { 0 };
    match rng.below(2) {
        0 => HistoryAction::Read(Some(before.iter().map(added).sum::<i64>().to_string())),
        _ => HistoryAction::Add((least + rng.below(4).cast_signed()).to_string()),
    }
}

/// Returns the next action on a string that is written and appended to.
fn on_text(number: u64, before: &[HistoryAction], rng: &mut Rng) -> HistoryAction {
    let held = before.iter().fold(String::new(), |held, action| match action {
        HistoryAction::Write(text) => text.clone(),
        HistoryAction::Append(more) => held + more,
        _ => held,
    });
    match rng.below(5) {
        0 => HistoryAction::Write(number.to_string()),
        1 | 2 => HistoryAction::Append(number.to_string()),
        _ => HistoryAction::Read(Some(held)),
    }
}

type DrawAction = fn(u64, &[HistoryAction], &mut Rng) -> HistoryAction;
const RIGHT_STORES: [(ModelName, DrawAction); 4] = [
    (ModelName::Register, on_register),
    (ModelName::Text, on_text),
    (ModelName::Counter, |_, before, rng| on_counter(0, before, rng)),
    (ModelName::Counter, |_, before, rng| on_counter(-2, before, rng)),
];

/// Histories that hold, and the same with one value changed, are close to the border between both verdicts.
#[test]
fn verdict_on_mutated_history_matches_brute_force() {
    let mut rng = Rng::new(Draw::of(6).named("changed"));
    let count = 1_000 / one_of(8) as u32;
    for (model, draw) in RIGHT_STORES {
        let mut held = 0;
        for _ in 0..count {
            let mut operations = of_right_store(8, &mut rng, draw);
            assert!(is_judged_as_by_trial(&operations, model), "{operations:?}");
            let other = rng.below(8).to_string();
            match &mut operations[rng.index(8)].action {
                HistoryAction::Read(found) => *found = Some(other),
                HistoryAction::Replace(from, _) | HistoryAction::Differs(from) => *from = other,
                _ => continue,
            }
            held += u32::from(is_judged_as_by_trial(&operations, model));
        }
        assert!((count / 100..count * 2 / 5).contains(&held), "both happen often under {model:?}: {held}");
    }
}

/// Only the last operations before a wrong response are searched for other answers. The others must leave the right
/// state.
#[test]
fn violation_in_long_history_lists_valid_results() {
    let mut rng = Rng::new(Draw::of(7).named("long"));
    for (model, draw) in &RIGHT_STORES {
        let (mut actions, mut operations) = (Vec::new(), Vec::new());
        // Each operation ends before the next one begins, so a read has just one possible answer.
        for number in 0..1_500 {
            let (action, begun) = (draw(number, &actions, &mut rng), 10 + 2 * number);
            actions.push(action.clone());
            let (process, ended) = ("0".to_owned(), Some(begun + 1));
            operations.push(CheckedOperation { process, key: None, action, command: None, begun, ended });
        }
        let is_read = |action: &HistoryAction| matches!(action, HistoryAction::Read(_));
        let last = (1..actions.len()).rfind(|index| is_read(&actions[*index]) && is_read(&actions[index - 1])).unwrap();
        let HistoryAction::Read(Some(right)) = &actions[last] else { panic!("something was written") };
        operations[last].action = HistoryAction::Read(Some("-9999".to_owned()));
        let budget = Budget { bytes: 200 * operations.len(), is_over: &|| false };
        let result = check_operations(&operations, *model, &Question::default(), &budget).text;
        assert!(result.ends_with(&format!("\n  valid results: {right}")), "{result}");
    }
}

#[test]
fn invalid_set_read_lists_offending_elements() {
    let operation = |f: &str, value: &str| {
        format!(
            "{{:process 0, :type :invoke, :f :{f}, :value {value}}}\n{{:process 0, :type :ok, :f :{f}, :value {value}}}\n"
        )
    };
    let adds: String = (0..100).map(|element| operation("add", &element.to_string())).collect();
    for (without, more, expected) in [
        (17..18, "", "read: 99 elements\n  missing elements: 17"),
        (1..21, "", "read: 80 elements\n  missing elements: 1 2 3 4 5 6 7 8 9 10 11 12 and 8 more"),
        (0..0, "400", "read: 101 elements\n  elements that were never added: 400"),
        (2..3, "5", "read: 100 elements\n  missing elements: 2\n  duplicate elements: 5"),
    ] {
        let found: String = (0..100).filter(|one| !without.contains(one)).map(|one| format!("{one} ")).collect();
        let result = judged(&(adds.clone() + &operation("read", &format!("[{found}{more}]")))).text;
        assert!(result.ends_with(expected), "{result}");
    }
}

#[test]
fn linearizability_matches_brute_force() {
    let mut rng = Rng::new(Draw::of(1).named("histories"));
    let count = 1_500 / one_of(10) as u32;
    for model in [ModelName::Register, ModelName::Text, ModelName::Set, ModelName::Counter] {
        let mut held = 0;
        for _ in 0..count {
            let mut operations = Vec::new();
            for number in 0..7 {
                let value = rng.below(3).to_string();
                let is_read = rng.below(2) == 0;
                let found = Some(value.clone()).filter(|value| value != "2");
                let action = match (model, is_read) {
                    (ModelName::Register, true) if rng.below(4) == 0 => HistoryAction::Differs(value),
                    (ModelName::Register | ModelName::Counter, true) => HistoryAction::Read(found),
                    (ModelName::Text, true) => HistoryAction::Read(found.map(|value| value.repeat(1 + rng.index(2)))),
                    (ModelName::Set, true) => {
                        HistoryAction::ReadAll((0..rng.below(3)).map(|one| one.to_string()).collect())
                    }
                    (ModelName::Register, false) if rng.below(2) == 0 => {
                        HistoryAction::Replace(value, rng.below(3).to_string())
                    }
                    (ModelName::Register, false) => HistoryAction::Write(value),
                    (ModelName::Text, false) if rng.below(3) == 0 => HistoryAction::Write(value),
                    (ModelName::Text, false) => HistoryAction::Append(value),
                    (ModelName::Set | ModelName::Counter, false) => HistoryAction::Add(value),
                };
                let begun = 100 * rng.below(6) + number;
                let ended = (is_read || rng.below(4) > 0).then(|| begun + 10 + 100 * rng.below(5));
                operations.push(CheckedOperation {
                    process: number.to_string(),
                    key: None,
                    action,
                    command: None,
                    begun,
                    ended,
                });
            }
            operations.sort_by_key(|operation| operation.begun);
            let holds = is_judged_as_by_trial(&operations, model);
            held += u32::from(holds);
            if let Some(read) = operations.iter().position(|operation| holds && operation.action.is_read()) {
                // A history that holds, with one answer changed, is close to the border between both verdicts.
                operations[read].action = match &operations[read].action {
                    HistoryAction::Read(_) => HistoryAction::Read(Some("1".to_owned())),
                    HistoryAction::ReadAll(_) => HistoryAction::ReadAll(vec!["1".to_owned()]),
                    other => other.clone(),
                };
                is_judged_as_by_trial(&operations, model);
            }
        }
        assert!((count / 30..count - count / 30).contains(&held), "both happen often under {model:?}: {held}");
    }
}

/// A search that tries each operation of unknown outcome both ways doubles its work with each of them.
#[test]
fn many_unknown_outcomes_stay_within_budget() {
    let operation = |number: u64, action, ended| CheckedOperation {
        process: number.to_string(),
        key: None,
        action,
        command: None,
        begun: number,
        ended,
    };
    let write = |number: u64| operation(number, HistoryAction::Write((number % 5).to_string()), None);
    let read =
        |number: u64, value: u64| operation(number, HistoryAction::Read(Some(value.to_string())), Some(number + 1));
    let mut operations: Vec<_> = (0..60).map(write).collect();
    operations.extend((0..30).map(|number| read(100 + 2 * number, number % 5)));
    let result = |operations: &[CheckedOperation]| {
        check_operations(operations, ModelName::Register, &Question::default(), &Budget::until(&|| false)).verdict
    };
    assert_eq!(result(&operations), Verdict::Passed);
    operations.push(read(200, 9));
    assert_eq!(result(&operations), Verdict::Failed);
}

#[test]
fn history_values_keep_their_edn_semantics() {
    let log = |lines: &[&str]| {
        lines
            .iter()
            .map(|line| format!("2026-12-20 08:00:00{{GMT}}\tINFO\t[worker 0] jepsen.util: {line}\n"))
            .collect::<String>()
    };
    // The number `1` and the text `"1"` are different values.
    let edn = "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n\
               {:process 0, :type :invoke, :f :read, :value nil}\n{:process 0, :type :ok, :f :read, :value \"1\"}";
    assert_eq!(judged(edn).verdict, Verdict::Failed);
    assert_eq!(judged(&format!("\n[{}]", edn.replace("\"1\"", "1"))).verdict, Verdict::Passed);
    // Only some errors of a cas show that the key held another value.
    for (error, verdict) in [
        (", :error [:precondition-failed \"1\"]", Verdict::Failed),
        ("", Verdict::Passed),
        (", :error :timeout", Verdict::Passed),
    ] {
        let cas = format!(
            "{{:process 0, :type :invoke, :f :write, :value 1}}\n{{:process 0, :type :ok, :f :write, :value 1}}\n\
             {{:process 0, :type :invoke, :f :cas, :value [1 2]}}\n{{:process 0, :type :fail, :f :cas, :value [1 2]{error}}}"
        );
        assert_eq!(judged(&cas).verdict, verdict, "{cas}");
    }
    // A log may have several keys, and a value may be a list.
    let keyed =
        ["0\t:invoke\t:write\t[7 1]", "0\t:ok\t:write\t[7 1]", "1\t:invoke\t:read\t[8 nil]", "1\t:ok\t:read\t[8 nil]"];
    assert_eq!(judged(&log(&keyed)).text, "2 operations on 2 keys");
    let list =
        ["0\t:invoke\t:write\t[7 1 2]", "0\t:ok\t:write\t[7 1 2]", "1\t:invoke\t:read\tnil", "1\t:ok\t:read\t[7 1 2]"];
    assert_eq!(judged(&log(&list)).verdict, Verdict::Passed);
    assert!(SavedHistory::read(&log(&list[1..])).is_err(), "an operation ends that has not begun");
    let write = SavedHistory::read("{:process 0, :type :invoke, :f :write, :value 1}").unwrap().calls;
    let question = Question { model: Some(ModelName::Set), ..Question::default() };
    assert_eq!(judge(&write, &question, &Budget::until(&|| false)).unwrap().verdict, Verdict::Mistake);
}

/// Returns whether an order explains all responses and keeps that of each process, by trying every such order.
fn has_an_order(left: &[Vec<CheckedOperation>], held: &BTreeMap<Option<String>, ModelState>) -> bool {
    let is_left = |process: &Vec<CheckedOperation>| process.iter().any(|operation| operation.ended.is_some());
    !left.iter().any(is_left)
        || (0..left.len()).any(|process| {
            let Some(first) = left[process].first() else { return false };
            let first_state = ModelState::first(ModelName::Register);
            let state = held.get(&first.key).unwrap_or(&first_state);
            let after = state.after(&Effect::of(&first.action, ModelName::Register));
            after.is_some_and(|after| {
                let (mut left, mut held) = (left.to_vec(), held.clone());
                held.insert(first.key.clone(), after);
                left[process].remove(0);
                has_an_order(&left, &held)
            })
        })
}

#[test]
fn sequential_consistency_matches_brute_force() {
    let mut rng = Rng::new(Draw::of(3).named("sequential"));
    let (mut held, mut linearizable) = (0, 0);
    let count = 2_000 / one_of(4) as u32;
    for _ in 0..count {
        let mut operations = Vec::new();
        for line in 0..8 {
            let value = rng.below(3).to_string();
            let action = match rng.below(5) {
                0 | 1 => HistoryAction::Write(value),
                2 => HistoryAction::Replace(value, rng.below(3).to_string()),
                _ => HistoryAction::Read(Some(value).filter(|value| value != "0")),
            };
            let (process, key) = (rng.below(3).to_string(), Some(rng.below(2).to_string()));
            let ended = (action.is_read() || rng.below(8) > 0).then_some(2 * line + 1);
            operations.push(CheckedOperation { process, key, action, command: None, begun: 2 * line, ended });
        }
        // A process makes no further operation after one of unknown outcome.
        let ends = operations.clone();
        let is_over = |one: &CheckedOperation| {
            ends.iter().any(|end| end.ended.is_none() && end.process == one.process && end.begun < one.begun)
        };
        operations.retain(|operation| !is_over(operation));
        let mut processes: BTreeMap<&str, Vec<CheckedOperation>> = BTreeMap::new();
        for one in operations.iter() {
            processes.entry(&one.process).or_default().push(one.clone());
        }
        let expected = has_an_order(&processes.into_values().collect::<Vec<_>>(), &BTreeMap::new());
        let judged = |guarantee| {
            let question = Question { guarantee, ..Question::default() };
            let budget = Budget::until(&|| false);
            check_operations(&operations, ModelName::Register, &question, &budget).verdict == Verdict::Passed
        };
        assert_eq!(judged(Guarantee::Sequential), expected, "{operations:?}");
        assert!(expected || !judged(Guarantee::Linearizable), "what is linearizable is sequential: {operations:?}");
        held += u32::from(expected);
        linearizable += u32::from(judged(Guarantee::Linearizable));
    }
    assert!(
        count / 40 < linearizable && linearizable < held && held < count - count / 20,
        "all happen often: {linearizable} of {held}"
    );
}

/// If each write has a value of its own, no order is tried. The verdict and the order must be right all the same.
#[test]
#[ignore = "slow"]
fn unique_write_registers_match_brute_force() {
    let mut rng = Rng::new(Draw::of(4).named("register"));
    let model = ModelName::Register;
    let mut held = 0;
    for _ in 0..10_000 {
        let mut operations = Vec::new();
        for number in 0..7_u64 {
            let value = Some(rng.below(8)).filter(|value| *value < 7).map(|value| value.to_string());
            let is_read = rng.below(2) == 0;
            let action = if is_read { HistoryAction::Read(value) } else { HistoryAction::Write(number.to_string()) };
            let begun = 10 * rng.below(12) + number;
            let ended = (is_read || rng.below(6) > 0).then(|| begun + 10 * (1 + rng.below(8)));
            let process = number.to_string();
            operations.push(CheckedOperation { process, key: None, action, command: None, begun, ended });
        }
        operations.sort_by_key(|operation| operation.begun);
        held += u32::from(is_judged_as_by_trial(&operations, model));
    }
    assert!((500..9_500).contains(&held), "both happen often: {held}");
}

/// If reads show the order of all changes, no order is tried. The verdict and the order must be right all the same.
#[test]
fn inferred_order_of_strings_and_sets_matches_brute_force() {
    let mut rng = Rng::new(Draw::of(5).named("ordered"));
    for model in [ModelName::Text, ModelName::Set] {
        let (mut held, count) = (0, 10_000 / one_of(100) as u32);
        for _ in 0..count {
            let mut changes: Vec<_> = ["a", "ba", "c", "dd"].map(str::to_owned).to_vec();
            for index in 1..changes.len() {
                changes.swap(index, rng.index(index + 1));
            }
            let mut operations = Vec::new();
            for number in 0..7_u64 {
                let is_change = usize::try_from(number).is_ok_and(|number| number < changes.len());
                let mut known: Vec<_> = changes[..rng.index(changes.len() + 1)].to_vec();
                if known.len() > 1 && rng.below(8) == 0 {
                    known.swap(0, 1);
                }
                let action = match model {
                    _ if is_change && model == ModelName::Text => {
                        HistoryAction::Append(changes[operations.len()].clone())
                    }
                    _ if is_change => HistoryAction::Add(changes[operations.len()].clone()),
                    ModelName::Text => HistoryAction::Read(Some(known.concat()).filter(|text| !text.is_empty())),
                    _ => HistoryAction::ReadAll(known),
                };
                let begun = 10 * rng.below(9) + number;
                let ended = (!is_change || rng.below(6) > 0).then(|| begun + 10 * (2 + rng.below(8)));
                let process = number.to_string();
                operations.push(CheckedOperation { process, key: None, action, command: None, begun, ended });
            }
            operations.sort_by_key(|operation| operation.begun);
            held += u32::from(is_judged_as_by_trial(&operations, model));
        }
        assert!((count / 20..count - count / 20).contains(&held), "both happen often under {model:?}: {held}");
    }
}
