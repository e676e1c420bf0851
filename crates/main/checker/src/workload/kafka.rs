//! `kafka`: logs to which clients append messages, and from which they read them in order.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::base::{NodeName, Rng, counted, listed};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;

use crate::history::{Call, CallOutcome, kind_of_body};
use crate::workload::key_pool::KeyPool;
use crate::workload::validation::is_integer;
use crate::workload::{Figure, Workload, WorkloadKind, WorkloadReport};

pub(super) const KAFKA: WorkloadKind = WorkloadKind {
    name: "kafka",
    summary: "clients append to logs and read them in order, without gaps",
    make: |options| Box::new(Logs { keys: KeyPool::new(options), readers: BTreeMap::new(), ends: BTreeMap::new() }),
};

/// How many logs a client reads at a time, at most.
const MAX_POLLED_LOGS: usize = 4;
/// How many final polls a client makes, at most.
const MAX_FINAL_POLLS: u32 = 1_000;
/// How many of them in a row may return nothing before the client has read all logs. Maelstrom makes about as many.
const MAX_FRUITLESS_POLLS: u32 = 50;

struct Logs {
    keys: KeyPool,
    readers: BTreeMap<usize, Reader>,
    /// The greatest offset that a response has named in each log.
    ends: BTreeMap<String, u64>,
}

/// The logs that a client reads, and how far it is.
#[derive(Default)]
struct Reader {
    /// The offset that comes next in each log.
    next: BTreeMap<String, u64>,
    /// The last offset of each log that the client has read and not yet committed.
    uncommitted: BTreeMap<String, u64>,
    /// Whether the last poll was answered with messages.
    has_more: bool,
    /// How many final polls in a row have returned nothing.
    fruitless_polls: u32,
}

impl Workload for Logs {
    fn used_options(&self) -> &'static [&'static str] {
        &["keys", "writes"]
    }

    fn next(&mut self, client: usize, rng: &mut Rng) -> Json {
        let reader = self.readers.entry(client).or_default();
        if !reader.uncommitted.is_empty() {
            return json!({"type": "commit_offsets", "offsets": std::mem::take(&mut reader.uncommitted)});
        }
        // Now and then a client turns to other logs, and begins at their committed offsets.
        if reader.next.is_empty() || rng.below(16) == 0 {
            let keys: BTreeSet<_> =
                (0..MAX_POLLED_LOGS).map(|_| rng.one_of(&self.keys.active).key.to_string()).collect();
            return json!({"type": "list_committed_offsets", "keys": keys});
        }
        if rng.below(2) == 0 {
            return json!({"type": "poll", "offsets": reader.next});
        }
        let (key, message) = self.keys.write(rng.index(self.keys.active.len()));
        json!({"type": "send", "key": key.to_string(), "msg": message})
    }

    fn note_answer(&mut self, client: usize, request: &Json, answer: &Json) {
        let sent = request["key"].as_str().zip(answer["offset"].as_u64());
        for (key, offset) in messages(answer).map(|(key, offset, _)| (key, offset)).chain(sent) {
            let end = self.ends.entry(key.to_owned()).or_default();
            *end = offset.max(*end);
        }
        let reader = self.readers.entry(client).or_default();
        match request["type"].as_str() {
            Some("list_committed_offsets") => {
                let keys = request["keys"].as_array().into_iter().flatten().filter_map(Json::as_str);
                let next = |key: &str| answer["offsets"][key].as_u64().unwrap_or(0);
                reader.next = keys.map(|key| (key.to_owned(), next(key))).collect();
            }
            Some("poll") => {
                reader.has_more = false;
                for (key, offset, _) in messages(answer) {
                    reader.has_more = true;
                    let next = reader.next.entry(key.to_owned()).or_default();
                    *next = (*next).max(offset.saturating_add(1));
                    reader.uncommitted.insert(key.to_owned(), *next - 1);
                }
            }
            _ => {}
        }
    }

    /// Lets every client read all logs once more, from their beginnings on, until polls return no more messages.
    fn last(&mut self, client: usize, round: u32) -> Option<Json> {
        let reader = self.readers.entry(client).or_default();
        if round == 0 {
            reader.next = self.keys.all.clone().map(|key| (key.to_string(), 0)).collect();
            reader.has_more = true;
        }
        if round >= MAX_FINAL_POLLS {
            return None;
        }
        // Only a response with messages sets `has_more` again.
        if std::mem::replace(&mut reader.has_more, false) {
            reader.fruitless_polls = 0;
        } else {
            // A server may return fewer messages than it has, and even none.
            let is_behind = self.ends.iter().any(|(key, end)| reader.next.get(key).is_some_and(|next| next <= end));
            if !is_behind || reader.fruitless_polls == MAX_FRUITLESS_POLLS {
                return None;
            }
            reader.fruitless_polls += 1;
        }
        Some(json!({"type": "poll", "offsets": reader.next}))
    }

    fn measures_the_end(&self) -> bool {
        true
    }

    fn result_field(&self, request: &Json) -> Option<&'static str> {
        match kind_of_body(request) {
            "send" => Some("offset"),
            "poll" => Some("msgs"),
            "list_committed_offsets" => Some("offsets"),
            _ => None,
        }
    }

    fn check_form(&self, request: &Json, result: &Json) -> Result<(), &'static str> {
        let is_message = |pair: &Json| pair.as_array().is_some_and(|pair| pair.len() == 2 && pair[0].is_u64());
        // Go writes an empty list as null, and Maelstrom accepts it.
        let is_log = |log: &Json| log.is_null() || log.as_array().is_some_and(|log| log.iter().all(is_message));
        match kind_of_body(request) {
            "send" if !result.is_u64() => Err("a non-negative integer"),
            "poll" if !result.as_object().is_some_and(|logs| logs.values().all(is_log)) => {
                Err("an object that maps keys to lists of [offset, message] pairs")
            }
            "list_committed_offsets" if !result.as_object().is_some_and(|offsets| offsets.values().all(is_integer)) => {
                Err("an object that maps keys to integer offsets")
            }
            _ => Ok(()),
        }
    }

    fn changes_nothing(&self, request: &Json) -> bool {
        request["type"] != "send"
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        let logs = Log::all(operations, &mut report.problems);
        for operation in operations.iter().filter(|operation| operation.kind() == "poll") {
            check_poll(operation, &logs, &mut report.problems);
        }
        check_order_of_sends(operations, &mut report.problems);
        check_rejected_sends(operations, &logs, &mut report.problems);
        let mut lost = 0;
        let mut unobserved = 0;
        for (key, log) in &logs {
            let lost_offsets = log.report_lost(key, &mut report.problems);
            lost += lost_offsets.len();
            unobserved += log.sent.difference(&log.read).filter(|offset| !lost_offsets.contains(offset)).count();
        }
        let any_sent = logs.values().any(|log| !log.sent.is_empty());
        let any_read = logs.values().any(|log| !log.read.is_empty());
        if any_sent && !any_read {
            let problem = Problem::from("messages were acknowledged, but no poll ever returned one".to_owned());
            report.problems.push(problem.with_code(Code::NothingPolled));
        } else if unobserved > 0 && operations.iter().any(|operation| operation.is_last) {
            let unread = counted(unobserved as u64, "acknowledged message");
            let has_more = |poll: &&Call| poll.answer().is_some_and(|answer| messages(answer).next().is_some());
            if last_polls(operations).values().any(has_more) {
                report.unknown.push(format!("{MAX_FINAL_POLLS} final polls were too few to return {unread}"));
            } else {
                let problem = Problem::from(format!("the final polls failed before any poll had returned {unread}"));
                report.problems.push(problem.with_code(Code::NoFinalResponse));
            }
        }
        report.figure("lost", Figure::count(lost));
        report.figure("unobserved", Figure::count(unobserved));
        report
    }
}

/// The messages in the response to a `poll`: log, offset, message.
fn messages(answer: &Json) -> impl Iterator<Item = (&str, u64, &Json)> {
    let logs = answer["msgs"].as_object().into_iter().flatten();
    logs.flat_map(|(key, log)| {
        let messages = log.as_array().into_iter().flatten();
        messages.filter_map(move |pair| Some((key.as_str(), pair[0].as_u64()?, &pair[1])))
    })
}

/// Returns the log, the offset and the message of an acknowledged `send`; `None` for any other call.
fn sent_message(call: &Call) -> Option<(&str, u64, &Json)> {
    if call.kind() != "send" {
        return None;
    }
    let key = call.body()["key"].as_str()?;
    let offset = call.answer()?["offset"].as_u64()?;
    Some((key, offset, &call.body()["msg"]))
}

/// Returns the last of the final polls of each client.
fn last_polls(operations: &[Call]) -> BTreeMap<NodeName, &Call> {
    operations.iter().filter(|operation| operation.is_last).map(|poll| (poll.client, poll)).collect()
}

/// A log, and what the responses to clients show about it.
#[derive(Default)]
struct Log {
    /// The message at each offset.
    messages: BTreeMap<u64, String>,
    /// The first offset at which each message was seen.
    offsets: BTreeMap<String, u64>,
    /// The offsets of messages whose sending was acknowledged.
    sent: BTreeSet<u64>,
    /// The event of the first call that named each offset.
    named_by: BTreeMap<u64, u64>,
    /// The offsets that any client has read.
    read: BTreeSet<u64>,
    /// The offsets that final polls have returned, which begin at the start of the log.
    last_read: BTreeSet<u64>,
    /// Whether the last poll of a client has returned nothing. Every `send` had ended by then, and the client has asked
    /// many times for what is missing, so that is lost.
    is_read_to_its_end: bool,
}

impl Log {
    /// Returns all logs by their keys. Reports offsets with two messages, and messages with two offsets.
    fn all(operations: &[Call], problems: &mut Vec<Problem>) -> BTreeMap<String, Self> {
        let mut logs: BTreeMap<String, Self> = BTreeMap::new();
        for operation in operations {
            let Some(answer) = operation.answer() else { continue };
            let is_send = operation.kind() == "send";
            for (key, offset, message) in sent_message(operation).into_iter().chain(messages(answer)) {
                let log = logs.entry(key.to_owned()).or_default();
                if is_send {
                    log.sent.insert(offset);
                } else {
                    log.read.insert(offset);
                }
                log.note_message(key, offset, message, operation, problems);
            }
            if operation.is_last {
                for (key, offset, _) in messages(answer) {
                    logs.entry(key.to_owned()).or_default().last_read.insert(offset);
                }
            }
        }
        for poll in last_polls(operations).values() {
            if poll.answer().is_some_and(|answer| messages(answer).next().is_none()) {
                for (key, _) in poll.body()["offsets"].as_object().into_iter().flatten() {
                    logs.entry(key.clone()).or_default().is_read_to_its_end = true;
                }
            }
        }
        logs
    }

    /// Records that a call saw a message at an offset, and reports any conflict with earlier calls.
    fn note_message(&mut self, key: &str, offset: u64, message: &Json, call: &Call, problems: &mut Vec<Problem>) {
        let event = call.event;
        let seen =
            || format!("in the response of {} to {}'s {} at {}", call.asked(), call.client, call.kind(), call.begun.at);
        let first_call = *self.named_by.entry(offset).or_insert(event);
        let message = message.to_string();
        let known = self.messages.entry(offset).or_insert_with(|| message.clone());
        if *known != message {
            let text =
                format!("offset {offset} of log {key} has conflicting messages: {known} and {message}, {}", seen());
            problems.push(Problem::of([event], text).against([first_call]).with_code(Code::ConflictingMessages));
        }
        let first = *self.offsets.entry(message.clone()).or_insert(offset);
        if first != offset {
            let text = format!("message {message} of log {key} has two offsets: {first} and {offset}, {}", seen());
            problems
                .push(Problem::of([event], text).against([self.named_by[&first]]).with_code(Code::DuplicateMessage));
        }
    }

    /// Reports the lost messages, and returns their offsets.
    fn report_lost(&self, key: &str, problems: &mut Vec<Problem>) -> BTreeSet<u64> {
        let skipped = self.skipped_offsets();
        if !skipped.is_empty() {
            let offsets = listed(skipped.iter());
            let text = format!("lost writes in log {key}: polls skipped these offsets: {offsets}");
            problems.push(Problem::from(text).against(self.first_send(&skipped)).with_code(Code::SkippedOffset));
        }
        let missing = self.missing_from_final_polls();
        if !missing.is_empty() {
            let offsets = listed(missing.iter());
            let text = format!("lost writes in log {key}: these offsets are missing from all final polls: {offsets}");
            problems.push(Problem::from(text).against(self.first_send(&missing)).with_code(Code::LostOffset));
        }
        skipped.union(&missing).copied().collect()
    }

    /// Returns the event of the call that named the first of these offsets, which is usually its `send`.
    fn first_send(&self, offsets: &BTreeSet<u64>) -> Option<u64> {
        self.named_by.get(offsets.first()?).copied()
    }

    /// Returns the offsets that were acknowledged and never read, although a later one was.
    fn skipped_offsets(&self) -> BTreeSet<u64> {
        let Some(last) = self.read.last() else { return BTreeSet::new() };
        self.sent.difference(&self.read).filter(|offset| *offset < last).copied().collect()
    }

    /// Returns the other offsets that were acknowledged or read, and that no final poll has returned. Empty if no
    /// client read the log to its end: then it is unknown what is left.
    fn missing_from_final_polls(&self) -> BTreeSet<u64> {
        if !self.is_read_to_its_end {
            return BTreeSet::new();
        }
        let known = self.sent.union(&self.read);
        let passed = self.skipped_offsets();
        known.filter(|offset| !self.last_read.contains(offset) && !passed.contains(offset)).copied().collect()
    }
}

/// Reports messages that a poll returned out of order, or from before the offset that it asked for, and messages that
/// it skipped.
fn check_poll(poll: &Call, logs: &BTreeMap<String, Log>, problems: &mut Vec<Problem>) {
    let mut next: BTreeMap<&str, u64> = BTreeMap::new();
    for (key, offset, _) in poll.answer().into_iter().flat_map(messages) {
        let asked = poll.body()["offsets"][key].as_u64().unwrap_or(0);
        let expected = next.get(key).copied().unwrap_or(asked);
        let client = poll.client;
        let at = poll.begun.at;
        // Offsets may have gaps: a message is skipped only if some response shows that it exists.
        if offset < expected {
            let text =
                format!("{client}'s poll at {at} returned offset {offset} of log {key}, expected {expected} or later");
            problems.push(Problem::of([poll.event], text).with_code(Code::PollGoesBack));
        } else if let Some((passed, _)) = logs[key].messages.range(expected..offset).next() {
            let text = format!("{client}'s poll at {at} returned offset {offset} of log {key}, but skipped {passed}");
            problems
                .push(Problem::of([poll.event], text).against([logs[key].named_by[passed]]).with_code(Code::PollSkips));
        }
        next.insert(key, offset.saturating_add(1));
    }
}

/// Reports each message that has got an earlier offset than the previous one of its client and log.
fn check_order_of_sends(operations: &[Call], problems: &mut Vec<Problem>) {
    let mut previous = BTreeMap::new();
    for send in operations {
        let Some((key, offset, _)) = sent_message(send) else { continue };
        let client = send.client;
        if let Some((earlier, event)) = previous.insert((client, key), (offset, send.event))
            && offset < earlier
        {
            let at = send.begun.at;
            let text =
                format!("{client}'s send at {at} got offset {offset} of log {key}, after an earlier one got {earlier}");
            problems.push(Problem::of([send.event], text).against([event]).with_code(Code::SendGoesBack));
        }
    }
}

/// Reports each message that is in its log, although its `send` has got a definite error.
fn check_rejected_sends(operations: &[Call], logs: &BTreeMap<String, Log>, problems: &mut Vec<Problem>) {
    for send in operations.iter().filter(|operation| operation.kind() == "send") {
        let CallOutcome::Refused(code) = send.outcome else { continue };
        let Some((key, log)) = send.body()["key"].as_str().and_then(|key| logs.get_key_value(key)) else { continue };
        let message = send.body()["msg"].to_string();
        if let Some(offset) = log.offsets.get(&message) {
            let error = format!("error {} ({})", code.0, code.name());
            let text = format!("a poll returned message {message} of log {key}, whose send was rejected with {error}");
            let problem = Problem::of([log.named_by[offset]], text).against([send.event]);
            problems.push(problem.with_code(Code::RejectedMessagePolled));
        }
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Time;

    use super::*;
    use crate::history::Moment;

    /// Returns a request with its response; `None` if there was no response.
    fn operation(request: Json, answer: Option<Json>, is_last: bool) -> Call {
        let moment = Moment { number: 0, at: Time(0) };
        Call {
            ended: Some(moment),
            outcome: CallOutcome::of_message(answer),
            is_last,
            ..Call::of_message(NodeName::client(1), NodeName::node(0), request, moment)
        }
    }

    fn sent(offset: u64) -> Call {
        operation(json!({"type": "send", "key": "0", "msg": offset}), Some(json!({"offset": offset})), false)
    }

    /// Returns a poll of log 0 from an offset on, with the offsets in its response.
    fn poll(from: u64, given: Option<&[u64]>, is_last: bool) -> Call {
        let log = |given: &[u64]| given.iter().map(|offset| json!([offset, offset])).collect::<Vec<_>>();
        let answer = given.map(|given| json!({"msgs": {"0": log(given)}}));
        operation(json!({"type": "poll", "offsets": {"0": from}}), answer, is_last)
    }

    fn gone(operations: &[Call]) -> Vec<u64> {
        let mut problems = Vec::new();
        let logs = Log::all(operations, &mut problems);
        assert_eq!(problems, []);
        logs["0"].missing_from_final_polls().into_iter().collect()
    }

    const NONE: [u64; 0] = [];

    #[test]
    fn the_offsets_of_one_client_rise() {
        let codes = |sends: &[Call]| {
            let mut problems = Vec::new();
            check_order_of_sends(sends, &mut problems);
            Vec::from_iter(problems.into_iter().filter_map(|problem| problem.code))
        };
        assert_eq!(codes(&[sent(0), sent(5), sent(3)]), [Code::SendGoesBack]);
        assert_eq!(codes(&[sent(5), Call { client: NodeName::client(2), ..sent(3) }, sent(6)]), []);
    }

    #[test]
    fn message_missing_from_final_polls_is_lost() {
        let before = [sent(0), sent(1), sent(2), poll(0, Some(&[0, 1]), false)];
        let then = |last: &[Call]| gone(&[&before[..], last].concat());
        assert_eq!(then(&[poll(0, Some(&[0]), true), poll(1, Some(&[]), true)]), [1, 2]);
        assert_eq!(then(&[poll(0, Some(&[0, 1, 2]), true), poll(3, Some(&[]), true)]), NONE);
        // An empty response is no end if a later poll returns the messages.
        assert_eq!(then(&[poll(0, Some(&[]), true), poll(0, Some(&[0, 1, 2]), true), poll(3, None, true)]), NONE);
        // Without a response to the last poll it is unknown what is left.
        assert_eq!(then(&[poll(0, Some(&[0]), true), poll(1, None, true)]), NONE);
        assert_eq!(then(&[poll(0, None, true)]), NONE);
        assert_eq!(then(&[poll(0, Some(&[]), true), poll(0, Some(&[0]), true)]), NONE);
    }
}
