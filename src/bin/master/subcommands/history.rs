//! `master history`: writes the history of a run in EDN, for checkers of consistency.

use std::collections::BTreeSet;
use std::fs;

use splitbrain_checker::history::{Request, for_elle, for_knossos, read_history, transactions_for_elle};
use splitbrain_core::base::input_text::decode;
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::store::Value;
use splitbrain_record::HISTORY;

use crate::arguments::{HistoryArguments, HistoryChecker};
use crate::shared::output::print;

/// Prints the history in a record, or in a file.
pub fn history(arguments: &HistoryArguments) -> Result<Verdict, ToolError> {
    let HistoryArguments { record, checker, key } = arguments;
    let path = if record.is_dir() { record.join(HISTORY) } else { record.clone() };
    let name = path.display();
    let bytes = fs::read(&path).map_err(SystemError::while_trying(|| format!("read the history {name}")))?;
    let invalid = |what: String| ToolError::usage(format!("{name}: {what}"));
    let text = decode(&bytes).map_err(|error| invalid(error.to_string()))?;
    let mut calls = read_history(&text).map_err(|error| invalid(error.to_string()))?;
    // A workload may have run transactions. Knossos cannot judge these, and one key would be only a part of them.
    if *checker == HistoryChecker::Elle && key.is_none() {
        let transactions = transactions_for_elle(&calls);
        if !transactions.is_empty() {
            return print(transactions);
        }
    }
    calls.retain(|call| matches!(call.request, Request::Operation(_)));
    if calls.is_empty() {
        return Err(invalid(
            "the history has no put, get or cas; to check the history of a workload, use `master check`".to_owned(),
        ));
    }
    let keys: BTreeSet<_> = calls.iter().map(|call| call.operation().key().clone()).collect();
    let known = || keys.iter().map(|key| key.canonical().to_string()).collect::<Vec<_>>().join(", ");
    let is_chosen = |known: &Value| key.as_ref().is_none_or(|key| *key == known.canonical().to_string());
    let chosen = keys.iter().filter(|key| is_chosen(key)).count();
    if chosen == 0
        && let Some(key) = key.as_ref()
    {
        return Err(invalid(format!("no operation uses the key {key}; the keys are {}", known())));
    }
    if *checker == HistoryChecker::Knossos && chosen > 1 {
        return Err(invalid(format!("Knossos checks one key at a time; choose one with --key: {}", known())));
    }
    calls.retain(|call| is_chosen(call.operation().key()));
    print(match checker {
        HistoryChecker::Knossos => for_knossos(&calls),
        HistoryChecker::Elle => for_elle(&calls),
    })
}
