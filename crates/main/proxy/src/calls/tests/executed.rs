//! Compares the replies that count with what a model of the callee has executed, over random sizes, pipelines, packet
//! boundaries and delays.

use proptest::prelude::*;
use splitbrain_core::base::{Draw, Rng};

use super::*;

/// A message of the caller, with the callee's response to it.
struct Exchange {
    request: Vec<u8>,
    response: Vec<u8>,
    /// Whether the callee has executed this and all earlier messages when it sends the response.
    commits: bool,
}

/// Returns the messages of an operation with a payload of some size.
type Operation = fn(&mut Rng, &str) -> Vec<Exchange>;

fn exchange(request: impl Into<Vec<u8>>, response: impl Into<Vec<u8>>, commits: bool) -> Exchange {
    Exchange { request: request.into(), response: response.into(), commits }
}

fn of_http(rng: &mut Rng, payload: &str) -> Vec<Exchange> {
    let sized = format!("Content-Length: {}\r\n\r\n{payload}", payload.len());
    let chunked = format!("Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{payload}\r\n0\r\n\r\n", payload.len());
    let (request, response) = match rng.one_of(&[0, 1, 2]) {
        0 => {
            (format!("POST /a HTTP/1.1\r\n{sized}"), format!("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n{sized}"))
        }
        1 => (format!("PUT /a HTTP/1.1\r\n{chunked}"), format!("HTTP/1.1 500 No\r\n{sized}")),
        _ => ("HEAD /a HTTP/1.1\r\n\r\n".to_owned(), "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n".to_owned()),
    };
    vec![exchange(request, response, true)]
}

fn of_redis(rng: &mut Rng, payload: &str) -> Vec<Exchange> {
    let write = format!("*3\r\n$5\r\nRPUSH\r\n$1\r\na\r\n${}\r\n{payload}\r\n", payload.len());
    let result = format!("*2\r\n%1\r\n+a\r\n_\r\n${}\r\n{payload}\r\n", payload.len());
    if rng.one_of(&[true, false]) {
        return vec![exchange(write, result, true)];
    }
    let multi = exchange(redis(&["MULTI"]), "+OK\r\n", false);
    vec![multi, exchange(write, "+QUEUED\r\n", false), exchange(redis(&["EXEC"]), result, true)]
}

fn of_postgres(rng: &mut Rng, payload: &str) -> Vec<Exchange> {
    let rows = [postgres(b'D', payload), postgres(b'C', "INSERT 0 1\0")].concat();
    let mut exchanges = Vec::new();
    if rng.one_of(&[true, false]) {
        exchanges.push(exchange(postgres(b'Q', &format!("INSERT INTO t VALUES ('{payload}')\0")), rows, false));
        exchanges.push(exchange("", postgres(b'Z', "I"), true));
        return exchanges;
    }
    exchanges.push(exchange(postgres(b'P', "\0INSERT INTO t VALUES ($1)\0"), postgres(b'1', ""), false));
    for _ in 0..rng.one_of(&[1, 5]) {
        let request = [postgres(b'B', &format!("\0\0{payload}")), postgres(b'E', "\0")].concat();
        exchanges.push(exchange(request, rows.clone(), false));
    }
    exchanges.push(exchange(postgres(b'S', ""), postgres(b'Z', "I"), true));
    exchanges
}

/// Plays a pipeline of operations. Each call must get one reply, and only after the callee has executed it.
fn check(seed: u64, conversation: &mut Conversation, operation: Operation) {
    let rng = &mut Rng::new(Draw::of(seed));
    let mut requests = Vec::new();
    let mut responses = Vec::new();
    // For each exchange, the end of its request, the beginning and the end of its response, and whether it commits.
    let mut ends = Vec::new();
    for _ in 0..rng.one_of(&[1, 2, 9]) {
        // The payload looks like the messages of all protocols.
        let payload = "*1\r\n$1\r\na\r\nGET / HTTP/1.1\r\n\r\nHTTP/1.1 200 OK\r\n".repeat(rng.one_of(&[1, 3, 400]));
        for Exchange { request, response, commits } in operation(rng, &payload) {
            requests.extend(request);
            ends.push((requests.len(), responses.len()..responses.len() + response.len(), commits));
            responses.extend(response);
        }
    }
    let mut sent = 0;
    let mut received = 0;
    let mut now = Time(0);
    // For each call that waits, where it begins.
    let mut waiting = BTreeMap::new();
    let mut replies = 0;
    while received < responses.len() {
        now = Time(now.0 + rng.one_of(&[0, 1_000, 9_000]));
        let size = rng.one_of(&[40, 41, 43, 97, 1_448, 14_480]);
        let available = ends.iter().rfind(|(end, ..)| *end <= sent).map_or(0, |(_, response, _)| response.end);
        // A caller that pauses between two messages of a transaction is waiting for a response.
        let is_at_boundary = ends.iter().any(|(end, _, commits)| *end == sent && !commits);
        if sent < requests.len() && (received == available || is_at_boundary || rng.one_of(&[true, false])) {
            let end = requests.len().min(sent + size);
            if let Some(event) = conversation.request(&requests[sent..end], sent as u64, now) {
                waiting.insert(event.id, sent);
            }
            sent = end;
            continue;
        }
        let end = available.min(received + size);
        for event in conversation.replies(&responses[received..end], u64::MAX, now) {
            let begin = waiting.remove(&event.id).unwrap_or_else(|| panic!("{event:?} answers no request"));
            let (_, commit, _) = ends.iter().find(|(end, _, commits)| *end > begin && *commits).unwrap();
            assert!(commit.start < end, "{event:?} counts before it is executed");
            replies += 1;
        }
        received = end;
    }
    assert!(replies > 0 && waiting.is_empty(), "{replies} replies, and none for {waiting:?}");
}

proptest! {
    #[test]
    fn a_reply_counts_only_after_its_request_is_executed(seed: u64) {
        check(seed, &mut Conversation::new(80), of_http);
        check(seed, &mut Conversation::new(80), of_redis);
        let conversation = &mut Conversation::new(80);
        ask(conversation, STARTUP);
        answer(conversation, &postgres(b'Z', "I"));
        check(seed, conversation, of_postgres);
    }
}
