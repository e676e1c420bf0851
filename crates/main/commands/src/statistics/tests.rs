//! Tests metrics against small runs with known results.

use splitbrain_core::base::Incarnation;
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{MessageCounts, MessageName, NodeProgram, Requests};
use splitbrain_core::wire::ErrorBody;
use splitbrain_core::wire::control::InvokeOk;

use super::*;

const CLIENT: NodeName = NodeName::client(1);
const A: NodeName = NodeName::server(1);
const B: NodeName = NodeName::server(2);

/// An event or measure of a run.
enum Step {
    Start(NodeName),
    Begin(Operation),
    End(Option<ErrorCode>),
    Lead(Option<(NodeName, u64)>),
    Send(&'static str, &'static str),
    Over,
}

fn figures(steps: &[(u64, Step)]) -> Figures {
    let mut statistics = Statistics::default();
    for (at, step) in steps {
        let at = Time(*at);
        let mut observe = |event: &Event<'_>| statistics.observe(EventHeader { event: 1, at }, event).unwrap();
        match step {
            Step::Start(node) => {
                observe(&Event::Node(
                    *node,
                    NodeEvent::Started { incarnation: Incarnation(0), program: NodeProgram::Session(None) },
                ));
            }
            Step::Begin(operation) => observe(&Event::Operation(CLIENT, OperationEvent::Invoked(operation))),
            Step::End(error) => {
                let completion = match error {
                    None => Completion::Ok(InvokeOk { in_reply_to: 1, value: None, stamp: None }),
                    Some(code) => Completion::Error(ErrorBody { in_reply_to: 1, code: *code, text: String::new() }),
                };
                let requests = Requests::default();
                observe(&Event::Operation(CLIENT, OperationEvent::Completed { completion: &completion, requests }));
            }
            Step::Lead(leader) => {
                let leader = leader.map(|(server, term)| Leader { server, term: Some(term) });
                statistics.measure(at, &Measure::Leads { leader });
            }
            Step::Send(kind, body) => {
                let message = MessageName { number: 1, from: A, to: B, kind };
                statistics.measure(at, &Measure::Sent { message, body: &Payload::text(kind, body) });
            }
            Step::Over => observe(&Event::End { counts: MessageCounts::default() }),
        }
    }
    statistics.figures()
}

fn get() -> Operation {
    Operation::Get { key: "k".into() }
}

fn put() -> Operation {
    Operation::Put { key: "k".into(), value: "v".into() }
}

#[test]
fn time_without_a_leader_begins_with_the_first_server() {
    let figures = figures(&[
        (5, Step::Start(CLIENT)),
        (10, Step::Start(A)),
        (20, Step::Start(B)),
        (110, Step::Lead(Some((A, 1)))),
        (200, Step::Lead(None)),
        (230, Step::Lead(Some((B, 2)))),
        (300, Step::Lead(None)),
        (301, Step::Over),
        (302, Step::Over),
    ]);
    assert_eq!(figures.time_without_leader, Span(100 + 30 + 1));
    assert_eq!(figures.leader_changes, 1);
}

#[test]
fn leaderless_time_is_zero_without_servers() {
    assert_eq!(figures(&[(5, Step::Start(CLIENT)), (100, Step::Over)]).time_without_leader, Span(0));
}

#[test]
fn new_server_or_higher_term_counts_as_leader_change() {
    let leaders = [(A, 1), (A, 1), (A, 3), (B, 3), (A, 2)];
    let steps = leaders.map(|leader| (1, Step::Lead(Some(leader))));
    assert_eq!(figures(&steps).leader_changes, 3);
}

#[test]
fn error_responses_count_as_answered_and_timeouts_as_unknown() {
    let figures = figures(&[
        (0, Step::Begin(put())),
        (4, Step::End(None)),
        (4, Step::Begin(get())),
        (6, Step::End(Some(ErrorCode::KEY_DOES_NOT_EXIST))),
        (6, Step::Begin(put())),
        (7, Step::End(Some(ErrorCode::PRECONDITION_FAILED))),
        (7, Step::Begin(get())),
        (99, Step::End(Some(ErrorCode::TIMEOUT))),
        (99, Step::Begin(get())),
        (99, Step::End(Some(ErrorCode::NO_SERVER))),
        (99, Step::Begin(put())),
        (100, Step::Over),
    ]);
    assert_eq!((figures.answered, figures.unknown, figures.without_server), (3, 2, 1));
    let percentiles = |latencies: &Latencies| [50, 90, 100].map(|percent| latencies.percentile(percent));
    assert_eq!(percentiles(&figures.latencies), [Some(Span(2)), Some(Span(4)), Some(Span(4))]);
    assert_eq!(percentiles(&figures.get_latencies), [Some(Span(2)); 3]);
}

#[test]
fn percentiles_are_nearest_ranks() {
    let mut latencies = Latencies::default();
    assert_eq!(latencies.percentile(50), None);
    for length in (1..=10).rev() {
        latencies.add(Span(length));
    }
    let of = |percent| latencies.percentile(percent).unwrap().0;
    assert_eq!([of(50), of(51), of(90), of(91), of(99), of(100)], [5, 6, 9, 10, 10, 10]);
}

#[test]
fn traffic_is_counted_by_message_type() {
    let figures = figures(&[
        (0, Step::Send("b", "{\"c\":1}")),
        (0, Step::Send("a", "{\"c\":1234}")),
        (0, Step::Send("b", "{   }")),
    ]);
    let traffic: Vec<_> = figures.traffic.iter().map(|(kind, of)| (kind.as_str(), of.messages, of.bytes)).collect();
    assert_eq!(traffic, [("a", 1, 10), ("b", 2, 12)]);
    assert_eq!(figures.total_traffic(), Traffic { messages: 3, bytes: 22 });
}
