//! Exports a history as EDN, for the checkers Knossos and Elle.

use std::fmt::Write as _;

use splitbrain_core::store::{Operation, Value};

use crate::history::call::{Call, Moment, Request};
use crate::history::pairing::NANOSECONDS_PER_MICROSECOND;
use crate::history::value::as_edn;

/// Returns the history of one key for Knossos and its model `cas-register`.
///
/// In that model a read of `nil` may have found any value. So a key without a value has the value `:none` here, which
/// the first operation writes.
#[must_use]
pub fn for_knossos(calls: &[Call]) -> String {
    const NONE: &str = ":none";
    let mut edn = Edn::default();
    for kind in ["invoke", "ok"] {
        edn.line(Moment::default(), -1, kind, ":write", NONE);
    }
    for Entry { call, kind, moment } in entries(calls) {
        let Request::Operation(operation) = &call.request else { continue };
        let (f, value) = match operation {
            Operation::Put { value, .. } => (":write", term(value)),
            Operation::Cas { from, to, .. } => (":cas", format!("[{} {}]", term(from), term(to))),
            Operation::Get { .. } if kind != "ok" => (":read", "nil".to_owned()),
            Operation::Get { .. } => (":read", call.found().map_or_else(|| NONE.to_owned(), term)),
        };
        edn.line(moment, call.process, kind, f, &value);
    }
    edn.text
}

/// Returns the history of all keys for Elle's `elle.rw-register`: every operation is a transaction. Elle assumes that
/// no two writes of a key write the same value.
#[must_use]
pub fn for_elle(calls: &[Call]) -> String {
    let mut edn = Edn::default();
    for Entry { call, kind, moment } in entries(calls) {
        let Request::Operation(operation) = &call.request else { continue };
        let has_succeeded = kind == "ok";
        let transaction = match operation {
            Operation::Put { key, value } => format!("[[:w {} {}]]", term(key), term(value)),
            Operation::Get { key } => {
                let found = if has_succeeded { call.found() } else { None };
                format!("[[:r {} {}]]", term(key), found.map_or_else(|| "nil".to_owned(), term))
            }
            Operation::Cas { key, from, to } => {
                // Only a successful cas is known to have read `from`.
                let read = if has_succeeded { term(from) } else { "nil".to_owned() };
                let key = term(key);
                format!("[[:r {key} {read}] [:w {key} {}]]", term(to))
            }
        };
        edn.line(moment, call.process, kind, ":txn", &transaction);
    }
    edn.text
}

/// Returns the transactions of a workload for Elle's `elle.list-append` and `elle.rw-register`.
#[must_use]
pub fn transactions_for_elle(calls: &[Call]) -> String {
    let mut edn = Edn::default();
    for Entry { call, kind, moment } in entries(calls).into_iter().filter(|entry| entry.call.kind() == "txn") {
        let body = match call.answer() {
            Some(answer) if kind == "ok" => answer,
            _ => call.body(),
        };
        let steps = body["txn"].as_array().into_iter().flatten();
        let steps = steps.map(|step| {
            let name = step[0].as_str().unwrap_or_default();
            format!("[:{name} {} {}]", as_edn(&step[1]), as_edn(&step[2]))
        });
        let steps = steps.collect::<Vec<_>>().join(" ");
        edn.line(moment, call.process, kind, ":txn", &format!("[{steps}]"));
    }
    edn.text
}

/// The invocation or the end of a call: one line of the export.
struct Entry<'c> {
    call: &'c Call,
    /// `invoke`, `ok`, `fail` or `info`.
    kind: &'static str,
    moment: Moment,
}

/// Returns the invocations and ends of calls, in the order of the history.
fn entries(calls: &[Call]) -> Vec<Entry<'_>> {
    let mut entries: Vec<_> = calls.iter().map(|call| Entry { call, kind: "invoke", moment: call.begun }).collect();
    for call in calls {
        if let Some(moment) = call.ended {
            entries.push(Entry { call, kind: call.outcome.name(), moment });
        }
    }
    entries.sort_by_key(|entry| entry.moment.number);
    entries
}

/// A history in EDN: one line for each entry, with an `:index` from 0.
#[derive(Default)]
struct Edn {
    text: String,
    lines: u64,
}

impl Edn {
    fn line(&mut self, moment: Moment, process: i64, kind: &str, f: &str, value: &str) {
        let index = self.lines;
        let time = moment.at.0 * NANOSECONDS_PER_MICROSECOND;
        self.lines += 1;
        writeln!(
            self.text,
            "{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f {f}, :value {value}}}"
        )
        .expect("writing to a string cannot fail");
    }
}

/// Returns a key or value of the store as EDN. Texts are written as in JSON, whose escapes EDN has as well.
fn term(value: &Value) -> String {
    let quoted = |text: &str| serde_json::to_string(text).expect("every text is a JSON string");
    match value {
        Value::Text(text) => quoted(text),
        Value::Integer(integer) => integer.to_string(),
        Value::Literal(repr) => format!("{{:literal {}}}", quoted(repr)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read_history;

    #[test]
    fn every_operation_is_exported_for_knossos_and_elle() {
        let entries = read_history(concat!(
            "{\"format\":\"splitbrain history\",\"version\":1}\n",
            r#"{"index":0,"event":1,"time":5000,"process":0,"client":"c1","type":"invoke","f":"get","key":"a","value":null}"#,
            "\n",
            r#"{"index":1,"time":6000,"process":0,"type":"ok","f":"get","key":"a","value":null,"server":"s1"}"#,
            "\n",
            r#"{"time":7000,"process":0,"type":"invoke","f":"put","key":"a","value":"say \"1\"\n"}"#,
            "\n",
            r#"{"time":8000,"process":0,"type":"info","f":"put","key":"a","value":"say \"1\"\n","error":{"text":"late"}}"#,
            "\n",
            r#"{"time":8000,"process":1,"type":"invoke","f":"cas","key":"a","value":[1,{"literal":"None"}]}"#,
            "\n",
            r#"{"time":8500,"process":0,"type":"late","f":"put","key":"a","value":"say \"1\"\n"}"#,
            "\n",
            r#"{"time":9000,"process":1,"type":"ok","f":"cas","key":"a","value":[1,{"literal":"None"}]}"#,
            "\n",
        ))
        .unwrap();
        insta::assert_snapshot!(for_knossos(&entries), @r#"
        {:index 0, :time 0, :type :invoke, :process -1, :f :write, :value :none}
        {:index 1, :time 0, :type :ok, :process -1, :f :write, :value :none}
        {:index 2, :time 5000, :type :invoke, :process 0, :f :read, :value nil}
        {:index 3, :time 6000, :type :ok, :process 0, :f :read, :value :none}
        {:index 4, :time 7000, :type :invoke, :process 0, :f :write, :value "say \"1\"\n"}
        {:index 5, :time 8000, :type :info, :process 0, :f :write, :value "say \"1\"\n"}
        {:index 6, :time 8000, :type :invoke, :process 1, :f :cas, :value [1 {:literal "None"}]}
        {:index 7, :time 9000, :type :ok, :process 1, :f :cas, :value [1 {:literal "None"}]}
        "#);
        insta::assert_snapshot!(for_elle(&entries), @r#"
        {:index 0, :time 5000, :type :invoke, :process 0, :f :txn, :value [[:r "a" nil]]}
        {:index 1, :time 6000, :type :ok, :process 0, :f :txn, :value [[:r "a" nil]]}
        {:index 2, :time 7000, :type :invoke, :process 0, :f :txn, :value [[:w "a" "say \"1\"\n"]]}
        {:index 3, :time 8000, :type :info, :process 0, :f :txn, :value [[:w "a" "say \"1\"\n"]]}
        {:index 4, :time 8000, :type :invoke, :process 1, :f :txn, :value [[:r "a" nil] [:w "a" {:literal "None"}]]}
        {:index 5, :time 9000, :type :ok, :process 1, :f :txn, :value [[:r "a" 1] [:w "a" {:literal "None"}]]}
        "#);
    }
}
