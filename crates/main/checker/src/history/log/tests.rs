//! Tests what a history records of calls, for each way in which they can end.

use splitbrain_core::base::Time;
use splitbrain_core::store::Value;
use splitbrain_core::trace::Memory;
use splitbrain_core::wire::{ErrorBody, Stamp};

use super::*;
use crate::history::read_history;

const CLIENT: NodeName = NodeName::client(7);
const OTHER: NodeName = NodeName::client(8);
const SERVER: NodeName = NodeName::server(1);

/// A history that is written as text, with the text so far.
struct Bench {
    history: History,
    memory: Memory,
    /// A history in memory that observes the same events.
    unwritten: (History, Rc<RefCell<CallLog>>),
    event: u64,
}

impl Bench {
    fn new() -> Self {
        let memory = Memory::default();
        let history = History::new(Sink::new("memory", memory.clone())).unwrap();
        Self { history, memory, unwritten: History::in_memory(), event: 0 }
    }

    fn observe(&mut self, event: &Event<'_>) {
        self.event += 1;
        let header = EventHeader { event: self.event, at: Time(self.event * 10) };
        self.history.observe(header, event).unwrap();
        self.unwritten.0.observe(header, event).unwrap();
        // Both forms must describe the same calls after every event.
        assert_eq!(self.unwritten.1.borrow().calls, read_history(&self.memory.text()).unwrap());
    }

    fn invoke(&mut self, client: NodeName, operation: &Operation) {
        self.observe(&Event::Operation(client, OperationEvent::Invoked(operation)));
    }

    fn complete(&mut self, client: NodeName, completion: &Completion, requests: Requests) {
        self.observe(&Event::Operation(client, OperationEvent::Completed { completion, requests }));
    }

    /// Returns the lines after the header.
    fn lines(&self) -> Vec<String> {
        self.memory.text().lines().skip(1).map(str::to_owned).collect()
    }
}

fn put() -> Operation {
    Operation::Put { key: "a".into(), value: "1".into() }
}

fn get() -> Operation {
    Operation::Get { key: "a".into() }
}

fn cas() -> Operation {
    Operation::Cas { key: "a".into(), from: "1".into(), to: Value::Integer(2) }
}

fn ok(value: Option<&str>) -> Completion {
    Completion::Ok(InvokeOk { in_reply_to: 1, value: value.map(Value::text), stamp: None })
}

fn error(code: ErrorCode) -> Completion {
    Completion::Error(ErrorBody { in_reply_to: 1, code, text: "why".to_owned() })
}

const fn asked(count: u64) -> Requests {
    Requests { count, server: Some(SERVER), is_server_assumed: false }
}

/// Returns the `type` and the `value` of the line with which an operation ends.
fn end(operation: &Operation, completion: &Completion, requests: Requests) -> (String, serde_json::Value) {
    let mut bench = Bench::new();
    bench.invoke(CLIENT, operation);
    bench.complete(CLIENT, completion, requests);
    let lines = bench.lines();
    assert_eq!(lines.len(), 2);
    let line: serde_json::Value = serde_json::from_str(&lines[1]).unwrap();
    (line["type"].as_str().unwrap().to_owned(), line["value"].clone())
}

#[test]
fn each_operation_is_logged_with_all_fields() {
    let mut bench = Bench::new();
    let stamp = Some(Stamp { clock: 1, server: SERVER, incarnation: splitbrain_core::base::Incarnation(0) });
    bench.invoke(CLIENT, &put());
    bench.complete(CLIENT, &Completion::Ok(InvokeOk { in_reply_to: 1, value: None, stamp }), asked(1));
    bench.invoke(OTHER, &get());
    bench.complete(OTHER, &ok(Some("1")), asked(2));
    bench.invoke(CLIENT, &cas());
    bench.complete(CLIENT, &error(ErrorCode(22)), asked(1));
    let expected = [
        r#"{"index":0,"event":1,"time":10000,"process":0,"client":"c7","type":"invoke","f":"put","key":"a","value":"1"}"#,
        r#"{"index":1,"event":2,"time":20000,"process":0,"client":"c7","type":"ok","f":"put","key":"a","value":"1","server":"s1","stamp":{"clock":1,"server":"s1","incarnation":0}}"#,
        r#"{"index":2,"event":3,"time":30000,"process":1,"client":"c8","type":"invoke","f":"get","key":"a","value":null}"#,
        r#"{"index":3,"event":4,"time":40000,"process":1,"client":"c8","type":"ok","f":"get","key":"a","value":"1","server":"s1"}"#,
        r#"{"index":4,"event":5,"time":50000,"process":0,"client":"c7","type":"invoke","f":"cas","key":"a","value":["1",2]}"#,
        r#"{"index":5,"event":6,"time":60000,"process":0,"client":"c7","type":"fail","f":"cas","key":"a","value":["1",2],"server":"s1","error":{"code":22,"text":"why"}}"#,
    ];
    assert_eq!(bench.lines(), expected);
}

/// Each case has an operation, the error that it ended with, how many requests were sent for it, and the expected
/// `type`.
#[test]
fn only_definite_failures_are_logged_as_fail() {
    let cases = [
        (put(), ErrorCode::NO_SERVER, 0, "fail"),
        (put(), ErrorCode::TEMPORARILY_UNAVAILABLE, 0, "fail"),
        (put(), ErrorCode::TEMPORARILY_UNAVAILABLE, 1, "fail"),
        (put(), ErrorCode::TEMPORARILY_UNAVAILABLE, 2, "info"),
        (put(), ErrorCode::TIMEOUT, 1, "info"),
        (put(), ErrorCode(13), 1, "info"),
        (put(), ErrorCode(4711), 1, "info"),
        (put(), ErrorCode::KEY_DOES_NOT_EXIST, 1, "fail"),
        (cas(), ErrorCode(22), 1, "fail"),
        (cas(), ErrorCode(22), 2, "info"),
        (get(), ErrorCode::DEPENDENCIES_NOT_SATISFIED, 1, "fail"),
        (get(), ErrorCode::DEPENDENCIES_NOT_SATISFIED, 2, "fail"),
        (get(), ErrorCode::TIMEOUT, 2, "info"),
    ];
    for (operation, code, count, expected) in cases {
        let found = end(&operation, &error(code), asked(count)).0;
        assert_eq!(found, expected, "{operation}, {code:?}, asked {count} times");
    }
}

#[test]
fn get_of_missing_key_is_ok() {
    for completion in [ok(None), error(ErrorCode::KEY_DOES_NOT_EXIST)] {
        assert_eq!(end(&get(), &completion, asked(1)), ("ok".to_owned(), serde_json::Value::Null));
    }
}

/// An operation of unknown outcome may take effect at any later time, so its process has no further operations.
#[test]
fn client_gets_new_process_after_info() {
    let mut bench = Bench::new();
    for (client, completion) in [
        (CLIENT, error(ErrorCode::TIMEOUT)),
        (OTHER, ok(None)),
        (CLIENT, error(ErrorCode::NO_SERVER)),
        (CLIENT, ok(None)),
        (OTHER, ok(None)),
    ] {
        bench.invoke(client, &put());
        bench.complete(client, &completion, asked(1));
    }
    let process_of = |line: &String| serde_json::from_str::<serde_json::Value>(line).unwrap()["process"].clone();
    assert_eq!(bench.lines().iter().map(process_of).collect::<Vec<_>>(), [0, 0, 1, 1, 2, 2, 2, 2, 1, 1]);
}

/// Servers of splitbrain execute each request once. So an error that tells the state of the key answers all requests.
#[test]
fn retried_cas_mismatch_is_definite_on_builtin_servers() {
    let ended = |(program, code)| {
        let mut bench = Bench::new();
        bench.observe(&Event::Node(
            SERVER,
            NodeEvent::Started { incarnation: splitbrain_core::base::Incarnation(0), program },
        ));
        bench.invoke(CLIENT, &cas());
        bench.complete(CLIENT, &error(code), asked(2));
        serde_json::from_str::<serde_json::Value>(bench.lines().last().unwrap()).unwrap()["type"].clone()
    };
    let cases = [
        (NodeProgram::Protocol("raft"), ErrorCode::PRECONDITION_FAILED),
        (NodeProgram::Protocol("raft"), ErrorCode::TEMPORARILY_UNAVAILABLE),
        (NodeProgram::Command { words: &[], shared: &[] }, ErrorCode::PRECONDITION_FAILED),
    ];
    assert_eq!(cases.map(ended), ["fail", "info", "info"]);
}

/// A cas whose second request was refused has an unknown outcome too, but the refusal was its response. So the late
/// response belongs to the put, which timed out.
#[test]
fn late_response_is_matched_to_timed_out_operation() {
    let mut bench = Bench::new();
    bench.invoke(CLIENT, &cas());
    bench.complete(CLIENT, &error(ErrorCode::TEMPORARILY_UNAVAILABLE), asked(2));
    bench.invoke(CLIENT, &put());
    bench.complete(CLIENT, &error(ErrorCode::TIMEOUT), asked(2));
    bench.observe(&Event::Operation(CLIENT, OperationEvent::AnsweredLate { operation: &put(), completion: &ok(None) }));
    let last: serde_json::Value = serde_json::from_str(bench.lines().last().unwrap()).unwrap();
    assert_eq!((&last["type"], &last["f"], &last["process"]), (&"late".into(), &"put".into(), &1.into()));
}

#[test]
fn pending_calls_end_once_when_run_stops() {
    let mut bench = Bench::new();
    bench.invoke(OTHER, &put());
    bench.invoke(CLIENT, &get());
    bench.observe(&Event::End { counts: Default::default() });
    bench.observe(&Event::Stopped {
        text: "a node failed at the end",
        reason: splitbrain_core::trace::StopReason::Limit,
    });
    let ends = [
        r#"{"index":2,"event":3,"time":30000,"process":1,"client":"c7","type":"info","f":"get","key":"a","value":null,"error":{"text":"the run stopped"}}"#,
        r#"{"index":3,"event":3,"time":30000,"process":0,"client":"c8","type":"info","f":"put","key":"a","value":"1","error":{"text":"the run stopped"}}"#,
    ];
    assert_eq!(bench.lines()[2..], ends);
}
