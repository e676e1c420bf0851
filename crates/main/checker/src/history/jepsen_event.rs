//! Converts an event of Jepsen to the invocation or the completion of a call.
//!
//! The call has a message in the form of Maelstrom's: `{:f :write, :value 1}` sends `{"type":"write","value":1}`. In a
//! history of several keys the message has a `key`. A `cas` has `from` and `to`, and a transaction has `txn`.
//! The response to a write is `null`.

use std::mem::replace;

use serde_json::{Map, Value as Json};
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::ErrorCode;

use crate::history::call::{Answer, Call, CallOutcome, Moment};
use crate::history::edn::{Edn, EdnError};
use crate::history::error::HistoryError;
use crate::history::pairing::{EventOrder, HistoryWarnings, NANOSECONDS_PER_MICROSECOND, Pairing, Phase, WarningKind};
use crate::history::value::{as_edn, converted, quoted};

/// The fields on which a verdict depends.
const CHECKED_FIELDS: [&str; 7] = ["process", "type", "f", "value", "key", "error", "final?"];

/// The operations whose value is given at the invocation.
const WRITES: [&str; 6] = ["write", "put", "cas", "add", "append", "broadcast"];

/// An operation of a process begins or ends.
pub(super) struct JepsenEvent<'t> {
    pub order: EventOrder,
    /// The position by which checkers compare events.
    pub number: u64,
    process: i64,
    pub phase: Phase,
    /// The name of the operation; empty if the event has none.
    pub function: &'t str,
    pub key: Option<Edn<'t>>,
    value: Edn<'t>,
    /// Why the operation failed. Only a `cas` needs its reason: see [`Call::is_mismatch`].
    error: ErrorCode,
    /// Whether the operation is a final read: it shows what there is after the system had time to recover.
    pub is_final: bool,
}

impl<'t> JepsenEvent<'t> {
    /// Reads the event on a line. Returns `None` for an event of the nemesis, and an error if it is malformed.
    pub fn of(
        line: u64,
        mut fields: Vec<(Edn<'t>, Edn<'t>)>,
        warnings: &mut HistoryWarnings,
    ) -> Result<Option<Self>, String> {
        check_duplicates(line, &fields, warnings)?;
        let mut take = |name: &str| {
            let (_, value) = fields.iter_mut().find(|(key, _)| matches!(key, Edn::Keyword(key) if *key == name))?;
            Some(replace(value, Edn::Nil))
        };
        let number = |element: Option<Edn<'_>>| match element? {
            Edn::Text(token) | Edn::Token(token) => Edn::Token(token).as_json().ok(),
            _ => None,
        };
        let process = match take("process") {
            Some(Edn::Keyword(_)) => return Ok(None),
            None => 0,
            process => number(process).and_then(|process| process.as_i64()).ok_or("`:process` is not an integer")?,
        };
        let phase = phase_of(take("type").as_ref())?;
        let value = take("value").unwrap_or(Edn::Nil);
        let function = match take("f") {
            Some(Edn::Keyword(name)) => name,
            _ if phase != Phase::Invoke && matches!(value, Edn::Nil) => "",
            // Elle needs no name for transactions, which are the only operations that it knows.
            _ if is_transaction(&value) => "txn",
            _ => return Err("the event has no `:f`".to_owned()),
        };
        let index = number(take("index")).and_then(|index| index.as_u64());
        let time = number(take("time")).and_then(|time| time.as_u64());
        let error = match take("error") {
            Some(error) if phase == Phase::Fail => error,
            _ => Edn::Nil,
        };
        Ok(Some(Self {
            order: EventOrder { line, index, time },
            number: line,
            process,
            phase,
            function,
            key: take("key"),
            value,
            error: error_code(&error),
            is_final: matches!(take("final?"), Some(Edn::Token("true"))),
        }))
    }

    pub fn is_read(&self) -> bool {
        ["read", "get"].contains(&self.function)
    }

    /// Returns whether the value of an invocation may be a key with its value.
    pub fn has_pair(&self) -> bool {
        let Some([_, value]) = pair(&self.value) else { return false };
        match self.function {
            // The value of a `cas` without a key is a pair as well: `[from to]`. With a key it is `[key [from to]]`.
            "cas" => pair(value).is_some(),
            // So is a transaction of two steps.
            "txn" => !is_transaction(&self.value),
            _ => true,
        }
    }

    /// Returns whether the value of an invocation can only be a key with its value, such as `[key nil]` in a read.
    pub fn shows_key(&self) -> bool {
        let Some([key, value]) = pair(&self.value) else { return false };
        match self.function {
            "read" | "get" => matches!(value, Edn::Nil),
            "cas" => pair(key).is_none() && !matches!(key, Edn::Nil),
            "acquire" | "release" => true,
            _ => false,
        }
    }

    /// Separates the key from the value, if that is a pair.
    pub fn split_pair(&mut self) {
        if let Edn::List(pair) = &mut self.value
            && pair.len() == 2
        {
            let value = pair.swap_remove(1);
            self.key = pair.pop();
            self.value = value;
        }
    }

    /// Adds the event to the calls of its history. `located` gives an invalid value its position.
    pub fn add_to(
        self,
        pairing: &mut Pairing,
        located: impl Fn(EdnError<'t>) -> HistoryError,
    ) -> Result<(), HistoryError> {
        let (request, outcome) = match self.phase {
            Phase::Invoke => (self.body(self.function.to_owned()).map_err(located)?, CallOutcome::Unknown),
            Phase::Ok => {
                let answer = self.body([self.function, "_ok"].concat()).map_err(located)?;
                self.compare_with_invocation(&answer, pairing)?;
                // The response to a write says nothing more, and a map for each would double the memory of a history.
                let answer = if WRITES.contains(&self.function) { Json::Null } else { answer };
                (Json::Null, CallOutcome::Answered(Answer::Message(answer)))
            }
            Phase::Fail => (Json::Null, CallOutcome::Refused(self.error)),
            Phase::Info | Phase::Late => (Json::Null, CallOutcome::Unknown),
        };
        let client = NodeName::client(u32::try_from(self.process).unwrap_or(u32::MAX));
        let at = Time(self.order.time.unwrap_or(0) / NANOSECONDS_PER_MICROSECOND);
        // The history does not say which server was asked: each process is taken to have a server of its own.
        let call = Call::of_message(client, NodeName::node(client.number), request, Moment { number: self.number, at });
        let call = Call { process: self.process, is_last: self.is_final, outcome, ..call };
        let function = if self.function.is_empty() { None } else { Some(self.function) };
        pairing.add(self.order.line, self.phase, function, call)
    }

    /// Checks that a successful operation has the key and the written value of its invocation.
    fn compare_with_invocation(&self, answer: &Json, pairing: &mut Pairing) -> Result<(), HistoryError> {
        let Some((invocation, invoked)) = pairing.invocation(self.process) else { return Ok(()) };
        // `Pairing::add` reports the completion of a different operation.
        if invocation.kind() != self.function {
            return Ok(());
        }
        let request = invocation.body();
        let fields: &[_] = if WRITES.contains(&self.function) { &["key", "value", "from", "to"] } else { &["key"] };
        // A completion may leave out what its invocation says.
        let changed = |name: &&'static str| {
            let asked = request.get(*name)?;
            let done = answer.get(*name)?;
            if asked == done || done.is_null() {
                return None;
            }
            Some((*name, asked, done))
        };
        let Some((name, asked, done)) = fields.iter().find_map(changed) else { return Ok(()) };
        // Some clients complete a write with the response of the database, or an addition with the new total.
        let is_response = name == "value";
        let line = self.order.line;
        let name = if name == "key" { "key" } else { "value" };
        let reason = format!(
            "process {} completes its `:{}` with the {name} {}, but invoked it with {} on line {invoked}",
            self.process,
            self.function,
            quoted(&as_edn(done)),
            quoted(&as_edn(asked))
        );
        if !is_response {
            return Err(HistoryError::Line { line, reason });
        }
        pairing.warnings.add(WarningKind::ChangedValue, line, || format!("{reason}; the invoked value is used"));
        Ok(())
    }

    /// Returns the body of the message with this type that the event stands for.
    fn body(&self, kind: String) -> Result<Json, EdnError<'t>> {
        // `json!` would copy each value once more.
        let mut body = Map::new();
        let mut set = |name: &str, value: Json| drop(body.insert(name.to_owned(), value));
        set("type", kind.into());
        match (self.function, pair(&self.value)) {
            ("cas", Some([from, to])) => {
                set("from", from.as_json()?);
                set("to", to.as_json()?);
            }
            ("txn", _) => set("txn", transaction(&self.value)?),
            _ => set("value", self.value.as_json()?),
        }
        if let Some(key) = &self.key {
            set("key", key.as_json()?);
        }
        Ok(body.into())
    }
}

/// Parses the `:type` of an event.
fn phase_of(field: Option<&Edn<'_>>) -> Result<Phase, String> {
    match field {
        Some(Edn::Keyword(name)) => Phase::of(name).ok_or_else(|| {
            format!("`:type` must be :invoke, :ok, :fail or :info, found {}", quoted(&format!(":{name}")))
        }),
        Some(_) => Err("`:type` must be a keyword: :invoke, :ok, :fail or :info".to_owned()),
        None => Err("the event has no `:type`".to_owned()),
    }
}

/// Returns the items of a list that has exactly two.
fn pair<'e, 't>(value: &'e Edn<'t>) -> Option<&'e [Edn<'t>; 2]> {
    if let Edn::List(items) = value { items.as_slice().try_into().ok() } else { None }
}

/// Reports keys that an event has twice. That is an error if a verdict depends on which value counts.
fn check_duplicates(line: u64, fields: &[(Edn<'_>, Edn<'_>)], warnings: &mut HistoryWarnings) -> Result<(), String> {
    if !may_have_duplicates(fields) {
        return Ok(());
    }
    let mut named = Vec::new();
    for (key, value) in fields {
        if let Edn::Keyword(name) = key {
            named.push((*name, value));
        }
    }
    named.sort_unstable_by_key(|(name, _)| (name.len(), *name));
    for neighbours in named.windows(2) {
        let (name, value) = neighbours[0];
        let (next_name, next_value) = neighbours[1];
        if name != next_name {
            continue;
        }
        let text = format!("the event has the key {} twice", quoted(&format!(":{name}")));
        let is_same = matches!((value.as_json(), next_value.as_json()), (Ok(one), Ok(other)) if one == other);
        if CHECKED_FIELDS.contains(&name) && !is_same {
            return Err(format!("{text}, with different values"));
        }
        warnings.add(WarningKind::DuplicateKey, line, || text);
    }
    Ok(())
}

/// A Bloom filter on the length and the first byte of each key. It saves sorting the fields of most events.
fn may_have_duplicates(fields: &[(Edn<'_>, Edn<'_>)]) -> bool {
    let mut seen = 0_u128;
    for (key, _) in fields {
        let Edn::Keyword(name) = key else { continue };
        let first_byte = name.bytes().next().unwrap_or(0);
        let hash = name.len() * 26 + usize::from(first_byte);
        let bit = 1 << (hash % 128);
        if seen & bit != 0 {
            return true;
        }
        seen |= bit;
    }
    false
}

/// Returns the code for the `:error` of a failed operation.
fn error_code(error: &Edn<'_>) -> ErrorCode {
    if mentions(error, "precondition-failed") {
        ErrorCode::PRECONDITION_FAILED
    } else if mentions(error, "key-does-not-exist") {
        ErrorCode::KEY_DOES_NOT_EXIST
    } else {
        // Any definite code will do that says nothing about the value of the key.
        ErrorCode::TEMPORARILY_UNAVAILABLE
    }
}

fn mentions(element: &Edn<'_>, word: &str) -> bool {
    let any = |items: &[Edn<'_>]| items.iter().any(|item| mentions(item, word));
    match element {
        Edn::Nil => false,
        Edn::Keyword(text) | Edn::Text(text) | Edn::Token(text) => text.contains(word),
        Edn::List(items) => any(items),
        Edn::Set(_, items) => any(items),
        Edn::Map(_, entries) => entries.iter().any(|(key, value)| mentions(key, word) || mentions(value, word)),
        Edn::Tagged(_, element) => mentions(element, word),
    }
}

/// Returns whether a value is a list of steps, such as `[[:r x nil] [:append y 1]]`, or `nil` because they are unknown.
fn is_transaction(value: &Edn<'_>) -> bool {
    let is_step = |step: &Edn<'_>| matches!(step, Edn::List(parts) if matches!(parts.first(), Some(Edn::Keyword(_))));
    match value {
        Edn::Nil => true,
        Edn::List(steps) => steps.iter().all(is_step),
        _ => false,
    }
}

/// Returns the steps of a transaction with the names `r`, `w` and `append`. Some histories write `:read` and `:write`.
fn transaction<'t>(value: &Edn<'t>) -> Result<Json, EdnError<'t>> {
    let Edn::List(steps) = value else { return value.as_json() };
    let part = |index, part: &Edn<'t>| match (index, part) {
        (0, Edn::Keyword(name) | Edn::Text(name) | Edn::Token(name)) => Ok(Json::from(match *name {
            "read" => "r",
            "write" => "w",
            other => other,
        })),
        _ => part.as_json(),
    };
    let step = |_, step: &Edn<'t>| match step {
        Edn::List(parts) => converted(parts, part).map(Json::from),
        other => other.as_json(),
    };
    converted(steps, step).map(Json::from)
}
