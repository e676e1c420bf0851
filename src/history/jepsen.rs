//! Reads histories of Jepsen, Maelstrom and Elle: their EDN, and the lines of Jepsen's log.
//!
//! An operation becomes a call with a message, in the form of Maelstrom's: `{:f :write, :value 1}` sends
//! `{"type":"write","value":1}`. In a history of several keys the message has a `key`. A `cas` has `from` and `to`, and
//! a transaction has `txn`.

use serde_json::{Map, Value as Json};

use crate::base::{NodeName, Time};
use crate::history::call::{Answer, Call, CallOutcome, Moment};
use crate::history::edn::{self, Edn};
use crate::history::saved::{HistoryError, NANOSECONDS_IN_A_MICROSECOND, Pairing, Phase};
use crate::wire::ErrorCode;

/// An operation of a process begins or ends.
struct Event<'t> {
    moment: Moment,
    process: i64,
    phase: Phase,
    f: &'t str,
    key: Option<Edn<'t>>,
    value: Edn<'t>,
    /// Why the operation failed, if the history has a reason.
    error: Option<Edn<'t>>,
    /// Whether the operation is a final read: it shows what there is after the system had time to recover.
    is_final: bool,
}

/// Returns all operations of clients in a history of Jepsen or Maelstrom.
pub(super) fn read_jepsen(text: &str) -> Result<Vec<Call>, HistoryError> {
    let is_log = text.lines().any(|line| log_event(line).is_some());
    if is_log { calls_of(log_entries(text)) } else { calls_of(edn_entries(text)) }
}

/// A value in a history, with its line.
type Entry<'t> = Result<(u64, Edn<'t>), HistoryError>;

/// Joins the events of a history to calls.
fn calls_of<'t>(entries: impl Iterator<Item = Entry<'t>>) -> Result<Vec<Call>, HistoryError> {
    let mut pairing = Pairing::default();
    // In a history of several keys each value may be a pair of a key and a value. Events wait as long as it looks so.
    let (mut waiting, mut may_have_pairs) = (Vec::new(), true);
    let mut last = 0;
    for entry in entries {
        let (line, entry) = entry?;
        let event = Event::of(line, entry).map_err(|reason| HistoryError::Line { line, reason })?;
        let Some(mut event) = event else { continue };
        // Events are judged by their numbers, and several may be in one line. Otherwise the number of an event is that
        // of its line, by which people find it.
        last = line.max(last + 1);
        event.moment.number = last;
        may_have_pairs &= event.key.is_none() && (event.phase != Phase::Invoke || event.has_pair());
        waiting.push(event);
        if !may_have_pairs {
            waiting.drain(..).try_for_each(|event| pairing.add(event.phase, event.call()))?;
        }
    }
    // If pairs occur only in writes, each may be one value, and not a key with its value. Other invocations show that.
    let shows_keys = |event: &Event<'_>| {
        event.phase == Phase::Invoke && ["read", "get", "cas", "acquire", "release"].contains(&event.f)
    };
    if waiting.iter().any(shows_keys) {
        waiting.iter_mut().for_each(Event::split_pair);
    }
    waiting.into_iter().try_for_each(|event| pairing.add(event.phase, event.call()))?;
    Ok(pairing.calls)
}

/// Returns the event in a line of Jepsen's log, if there is one. It follows the name of the logger: `jepsen.util - 0
/// :invoke :read nil`, `jepsen.util: 0 …` in newer versions, and `jepsen.print` since version 0.3.12. A line of Jepsen's
/// `history.txt` is such an event alone.
fn log_event(line: &str) -> Option<&str> {
    // `contains` is much faster than `split_once`, and a history may have millions of lines without a logger.
    let behind = |logger: &str| line.contains(logger).then(|| line.split_once(logger)).flatten();
    match behind("jepsen.util").or_else(|| behind("jepsen.print")) {
        Some((_, rest)) => rest.trim_start().strip_prefix(['-', ':']).filter(|event| event.contains(':')),
        None => {
            let mut words = line.split_whitespace();
            let is_process = |word: &str| word == ":nemesis" || word.bytes().all(|byte| byte.is_ascii_digit());
            let has_process = words.next().is_some_and(is_process);
            let has_phase = words.next().and_then(|word| Phase::of(word.strip_prefix(':')?)).is_some();
            (has_process && has_phase).then_some(line)
        }
    }
}

/// Reads the events of Jepsen's log as maps, which the other formats have. An event is a process, a type, a function, a
/// value and perhaps an error, with tabs or blanks between them.
fn log_entries(text: &str) -> impl Iterator<Item = Entry<'_>> {
    // A log also has remarks, and events of the nemesis, which injects faults.
    let is_of_client = |event: &&str| {
        let mut words = event.split_whitespace();
        let is_process = words.next().is_some_and(|word| word.bytes().all(|byte| byte.is_ascii_digit()));
        let has_phase = words.next().and_then(|word| Phase::of(word.strip_prefix(':')?)).is_some();
        is_process && has_phase && words.next().is_some_and(|word| word.starts_with(':'))
    };
    let events = (1..).zip(text.lines());
    events.filter_map(move |(line, text)| Some((line, log_event(text).filter(is_of_client)?))).map(|(line, event)| {
        let values = edn::read(event).map_err(|(_, reason)| HistoryError::Line { line, reason })?;
        let names = ["process", "type", "f", "value", "error"].map(Edn::Keyword);
        Ok((line, Edn::Map(names.into_iter().zip(values.into_iter().map(|(_, value)| value)).collect())))
    })
}

/// Reads the events of a history in EDN: one event after the other, or all in one list.
fn edn_entries(text: &str) -> impl Iterator<Item = Entry<'_>> {
    // The brackets of a list are removed before the text is parsed, so that each event has a line of its own for
    // errors.
    let is_comment = |line: &&str| line.trim().is_empty() || line.trim_start().starts_with(';');
    let comments = text.split_inclusive('\n').take_while(is_comment);
    let (before, length) = comments.fold((0, 0), |(lines, length), line| (lines + 1, length + line.len()));
    let listed = text[length..].trim().strip_prefix(['[', '(']).and_then(|text| text.strip_suffix([']', ')']));
    let (text, before) = listed.map_or((text, 0), |text| (text, before));
    edn::values(text).map(move |value| match value {
        Ok((line, value)) => Ok((line + before, value)),
        Err((line, reason)) => Err(HistoryError::Line { line: line + before, reason }),
    })
}

impl<'t> Event<'t> {
    /// Reads the event in this line. Returns `None` for an event of the nemesis, and the reason if `entry` is no event.
    fn of(line: u64, mut entry: Edn<'t>) -> Result<Option<Self>, String> {
        let [phase, f] = ["type", "f"].map(|name| match entry.take(name) {
            Some(Edn::Keyword(word)) => Ok(word),
            _ => Err(format!("it has no `:{name}`")),
        });
        let value = entry.take("value").unwrap_or(Edn::Nil);
        let process = entry.take("process").map_or("0".into(), |process| process.text());
        if process.starts_with(':') {
            return Ok(None);
        }
        let phase = phase?;
        let time = entry.take("time").and_then(|time| time.text().parse::<u64>().ok()).unwrap_or_default();
        Ok(Some(Self {
            moment: Moment { number: line, at: Time(time / NANOSECONDS_IN_A_MICROSECOND) },
            process: process.parse().map_err(|_| format!("a process is a number, and not `{process}`"))?,
            phase: Phase::of(phase)
                .ok_or_else(|| format!("`:type` is :invoke, :ok, :fail or :info, and not `:{phase}`"))?,
            // Elle needs no name for transactions, which are the only operations that it knows.
            f: f.or_else(|reason| if is_transaction(&value) { Ok("txn") } else { Err(reason) })?,
            key: entry.take("key"),
            value,
            error: entry.take("error"),
            is_final: entry.take("final?").is_some_and(|is_final| is_final.text() == "true"),
        }))
    }

    /// Returns whether the value of an invocation may be a key with its value. That of a read is `[key nil]` then.
    fn has_pair(&self) -> bool {
        let is_pair = |value: &Edn<'_>| matches!(value, Edn::List(items) if items.len() == 2);
        match &self.value {
            // The value of a `cas` without a key is a pair as well: `[from to]`. With a key it is `[key [from to]]`.
            Edn::List(items) if self.f == "cas" => items.len() == 2 && is_pair(&items[1]),
            value => is_pair(value),
        }
    }

    /// Separates the key from the value, if that is a pair.
    fn split_pair(&mut self) {
        if let Edn::List(pair) = &mut self.value
            && pair.len() == 2
        {
            let value = pair.swap_remove(1);
            (self.key, self.value) = (pair.pop(), value);
        }
    }

    /// Returns the call as far as this event describes it. Its time is that of the event, also if the event is its end.
    /// Only an invocation has the request.
    fn call(&self) -> Call {
        let client = NodeName::client(u32::try_from(self.process).unwrap_or(u32::MAX));
        let request = if self.phase == Phase::Invoke { self.body(self.f.to_owned()) } else { Json::Null };
        // The history does not say which server was asked: each process is taken to have a server of its own.
        let call = Call::of_message((client, NodeName::node(client.number)), request, self.moment);
        let outcome = match self.phase {
            Phase::Ok => CallOutcome::Answered(Answer::Message(self.body([self.f, "_ok"].concat()))),
            Phase::Fail => CallOutcome::Refused(self.error_code()),
            Phase::Invoke | Phase::Info | Phase::Late => CallOutcome::Unknown,
        };
        Call { process: self.process, is_last: self.is_final, outcome, ..call }
    }

    /// Returns the body of the message with this type that the event stands for.
    fn body(&self, kind: String) -> Json {
        // `json!` would copy each value once more.
        let mut body = Map::new();
        let mut set = |name: &str, value: Json| drop(body.insert(name.to_owned(), value));
        set("type", kind.into());
        match (self.f, &self.value) {
            ("cas", Edn::List(values)) if values.len() == 2 => {
                set("from", values[0].as_json());
                set("to", values[1].as_json());
            }
            ("txn", steps) => set("txn", with_short_names(steps.as_json())),
            (_, value) => set("value", value.as_json()),
        }
        if let Some(key) = &self.key {
            set("key", key.as_json());
        }
        body.into()
    }

    /// Returns why the operation failed. Only a `cas` needs its reason: see [`Call::is_mismatch`].
    fn error_code(&self) -> ErrorCode {
        let error = self.error.as_ref().map(Edn::text).unwrap_or_default();
        let known = [
            ("precondition-failed", ErrorCode::PRECONDITION_FAILED),
            ("key-does-not-exist", ErrorCode::KEY_DOES_NOT_EXIST),
        ];
        let code = known.into_iter().find(|(name, _)| error.contains(name)).map(|(_, code)| code);
        code.unwrap_or(ErrorCode::TEMPORARILY_UNAVAILABLE)
    }
}

/// Returns whether a value is a list of steps, such as `[[:r x nil] [:append y 1]]`, or `nil` because they are unknown.
fn is_transaction(value: &Edn<'_>) -> bool {
    let is_step = |step: &Edn<'_>| matches!(step, Edn::List(parts) if matches!(parts.first(), Some(Edn::Keyword(_))));
    matches!(value, Edn::Nil) || matches!(value, Edn::List(steps) if steps.iter().all(is_step))
}

/// Returns the steps of a transaction with the names `r`, `w` and `append`. Some histories write `:read` and `:write`.
fn with_short_names(mut steps: Json) -> Json {
    for step in steps.as_array_mut().into_iter().flatten().filter_map(Json::as_array_mut) {
        if let Some(Json::String(name)) = step.first_mut() {
            *name = match name.trim_start_matches(':') {
                "read" => "r".to_owned(),
                "write" => "w".to_owned(),
                other => other.to_owned(),
            };
        }
    }
    steps
}
