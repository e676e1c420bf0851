//! Generates histories of clients that read and write registers at the same time. All checkers judge the same
//! histories.

use splitbrain_checker::history::{Answer, Call, CallOutcome, Moment, Request};
use splitbrain_core::base::{Draw, NodeName, Rng, Time};
use splitbrain_core::store::{Operation, Value};

/// How many operations use a key before the next key is used.
pub const OPERATIONS_ON_A_KEY: usize = 200;

/// A read or a write of a client, with its times.
#[derive(Clone, Copy, Debug)]
pub struct Timed {
    pub client: usize,
    pub key: usize,
    /// The positions of the beginning and the end in the order of all events.
    pub begun: u64,
    pub ended: u64,
    /// The value that was written, if the operation is a write. Every write has a different value.
    pub written: Option<u64>,
    /// The value that was read, if the operation is a read. 0 is the initial value.
    pub read: Option<u64>,
}

/// The state of a client.
#[derive(Clone, Copy)]
enum Stage {
    Idle,
    /// The client has begun this operation.
    Asked(usize),
    /// The operation has taken effect, and the client has not got its answer.
    Done(usize),
}

/// Returns a history. A bad one has one read in its middle that returns the initial value, although it was overwritten.
pub fn history(operations: usize, clients: usize, is_good: bool) -> Vec<Timed> {
    let mut rng = Rng::new(Draw::of(operations as u64).named("clients").numbered(clients as u64));
    let mut stages = vec![Stage::Idle; clients];
    let mut history: Vec<Timed> = Vec::new();
    let mut held = vec![0; operations / OPERATIONS_ON_A_KEY + 1];
    let mut event = 0;
    while history.len() < operations || stages.iter().any(|stage| !matches!(stage, Stage::Idle)) {
        event += 1;
        let client = rng.index(clients);
        stages[client] = match stages[client] {
            Stage::Idle if history.len() == operations => Stage::Idle,
            Stage::Idle => {
                let (number, is_write) = (history.len(), rng.below(2) == 0);
                let written = is_write.then_some(number as u64 + 1);
                let key = number / OPERATIONS_ON_A_KEY;
                history.push(Timed { client, key, begun: event, ended: 0, written, read: None });
                Stage::Asked(number)
            }
            Stage::Asked(number) => {
                let operation = &mut history[number];
                match operation.written {
                    Some(value) => held[operation.key] = value,
                    None => operation.read = Some(held[operation.key]),
                }
                Stage::Done(number)
            }
            Stage::Done(number) => {
                history[number].ended = event;
                Stage::Idle
            }
        };
    }
    if !is_good {
        let middle = operations / 2 + operations.min(OPERATIONS_ON_A_KEY) / 4;
        let read = history[middle..].iter().position(|operation| operation.read.is_some()).expect("half of them read");
        history[middle + read].read = Some(0);
    }
    history
}

/// Converts a history for the checker of splitbrain.
pub fn calls(history: &[Timed]) -> Vec<Call> {
    let moment = |event: u64| Moment { number: event, at: Time(event) };
    let value = |number: u64| Value::text(&number.to_string());
    let call = |one: &Timed| {
        let key = value(one.key as u64);
        let client = u32::try_from(one.client).expect("there are few clients");
        Call {
            event: 0,
            process: i64::from(client),
            client: NodeName::client(client),
            server: None,
            request: Request::Operation(match one.written {
                Some(written) => Operation::Put { key, value: value(written) },
                None => Operation::Get { key },
            }),
            begun: moment(one.begun),
            ended: Some(moment(one.ended)),
            outcome: CallOutcome::Answered(Answer::Operation {
                found: one.read.filter(|read| *read > 0).map(value),
                stamp: None,
            }),
            workload: None,
            is_last: false,
        }
    };
    history.iter().map(call).collect()
}
