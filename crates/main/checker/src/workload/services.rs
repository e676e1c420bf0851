//! The services of Maelstrom, which any server may ask: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`.
//!
//! Servers send them messages as to nodes with these names, which no script starts. Services never fail, and no
//! partition cuts them off.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use splitbrain_core::base::user_json::{canonical, to_text};
use splitbrain_core::base::{Draw, NodeName, Rng};
use splitbrain_core::wire::ErrorCode;

/// A service and its state.
pub enum Service {
    /// A linearizable store, with the value of each key.
    LinearizableStore(BTreeMap<String, Json>),
    /// A sequentially consistent store: a client may read old values, but none older than what it has already seen.
    SequentialStore(SequentialStore),
    /// An eventually consistent store: each replica responds alone, and the write with the greatest timestamp wins.
    LastWriteWinsStore(LastWriteWinsStore),
    /// An oracle that returns ascending timestamps, with the next one.
    TimestampOracle(u64),
}

impl Service {
    /// Returns the service of this name. Its random draws follow from `seed`.
    ///
    /// # Panics
    /// If there is no such service.
    #[must_use]
    pub fn named(name: NodeName, seed: u64) -> Self {
        let rng = Rng::new(Draw::of(seed).named("service").named(&name.to_string()));
        match &*name.to_string() {
            "lin-kv" => Self::LinearizableStore(BTreeMap::new()),
            "seq-kv" => Self::SequentialStore(SequentialStore::new(rng)),
            "lww-kv" => Self::LastWriteWinsStore(LastWriteWinsStore::new(rng)),
            "lin-tso" => Self::TimestampOracle(0),
            other => panic!("{other} is no service"),
        }
    }

    /// Returns whether a service has the interface that a workload tests, so that a server only has to forward
    /// requests. Building on a service with another interface, such as `g-counter` on `seq-kv`, is what services are
    /// for.
    #[must_use]
    pub fn implements(service: NodeName, workload: &str) -> bool {
        // The weaker stores count too: in a short run their responses are often linearizable.
        matches!(
            (service.service(), workload),
            (Some("lin-kv" | "seq-kv" | "lww-kv"), "lin-kv" | "durable" | "register") | (Some("lin-tso"), "unique-ids")
        )
    }

    /// Returns the body that answers a request, without `in_reply_to`.
    pub fn answer(&mut self, client: NodeName, request: &Json) -> Json {
        match self {
            Self::LinearizableStore(values) => {
                let key = key_of(request);
                let Some(effect) = effect(request, values.get(&key)) else { return not_supported(request) };
                if let Some(value) = effect.written {
                    values.insert(key, value);
                }
                effect.answer
            }
            Self::SequentialStore(store) => store.answer(client, request),
            Self::LastWriteWinsStore(store) => store.answer(request),
            Self::TimestampOracle(next) if request["type"] == "ts" => {
                let timestamp = *next;
                *next += 1;
                json!({"type": "ts_ok", "ts": timestamp})
            }
            Self::TimestampOracle(_) => not_supported(request),
        }
    }
}

fn key_of(request: &Json) -> String {
    canonical(&request["key"]).to_string()
}

fn not_supported(request: &Json) -> Json {
    let text = format!("this service knows no request of the type {}", to_text(&request["type"]));
    error(ErrorCode::NOT_SUPPORTED, &text)
}

fn error(code: ErrorCode, text: &str) -> Json {
    json!({"type": "error", "code": code.0, "text": text})
}

/// The effect of a request on its key.
struct Effect {
    answer: Json,
    /// The new value, if there is one.
    written: Option<Json>,
}

/// Returns the effect of a request on a key with this value; `None` if the type of the request is unknown.
fn effect(request: &Json, value: Option<&Json>) -> Option<Effect> {
    let refused = |code, text: &str| Effect { answer: error(code, text), written: None };
    let done = |kind: &str, written: &Json| Effect { answer: json!({"type": kind}), written: Some(written.clone()) };
    // Clojure takes any other value as true.
    let may_create = !matches!(request["create_if_not_exists"], Json::Null | Json::Bool(false));
    // Programs may match the texts of errors, so these are Maelstrom's.
    Some(match (request["type"].as_str(), value) {
        (Some("read"), Some(value)) => Effect { answer: json!({"type": "read_ok", "value": value}), written: None },
        (Some("write"), _) => done("write_ok", &request["value"]),
        (Some("cas"), Some(value)) if canonical(value) == canonical(&request["from"]) => done("cas_ok", &request["to"]),
        (Some("cas"), Some(value)) => {
            let text = format!("current value {} is not {}", to_text(value), to_text(&request["from"]));
            refused(ErrorCode::PRECONDITION_FAILED, &text)
        }
        (Some("cas"), None) if may_create => done("cas_ok", &request["to"]),
        (Some("read" | "cas"), None) => refused(ErrorCode::KEY_DOES_NOT_EXIST, "key does not exist"),
        _ => return None,
    })
}

/// How old a state may be that a sequentially consistent read finds, in writes.
const MAX_STALENESS_WRITES: u64 = 32;

/// A sequentially consistent store: see [`Service::SequentialStore`].
pub struct SequentialStore {
    rng: Rng,
    /// The versions of each key, each with the number of its write, the latest last.
    values: BTreeMap<String, Vec<(u64, Json)>>,
    /// How many writes there were, to all keys.
    writes: u64,
    /// The number of the latest write whose state each client has seen. It sees no earlier state any more.
    seen: BTreeMap<NodeName, u64>,
}

impl SequentialStore {
    fn new(rng: Rng) -> Self {
        Self { rng, values: BTreeMap::new(), writes: 0, seen: BTreeMap::new() }
    }

    fn answer(&mut self, client: NodeName, request: &Json) -> Json {
        let key = key_of(request);
        let versions = self.values.entry(key).or_default();
        let seen = self.seen.get(&client).copied().unwrap_or(0);
        let least = seen.max(self.writes.saturating_sub(MAX_STALENESS_WRITES));
        // The number of the write whose state answers the request, unless that changes something.
        let instant = least + self.rng.below(self.writes - least + 1);
        let at = |instant: u64| versions.iter().rev().find(|(write, _)| *write <= instant).map(|(_, value)| value);
        let past_value = at(instant);
        let Some(past) = effect(request, past_value) else { return not_supported(request) };
        // An operation that changes nothing may take effect in the past. So may a write of the value that the key
        // had then.
        if past.written.is_none() || past.written.as_ref() == past_value {
            self.seen.insert(client, instant);
            return past.answer;
        }
        // Any other write takes effect now.
        let effect = effect(request, at(self.writes)).expect("the type of the request is known");
        if let Some(value) = effect.written {
            self.writes += 1;
            // Drops the versions that are too old for any read.
            let oldest = self.writes.saturating_sub(MAX_STALENESS_WRITES);
            let kept = versions.iter().rposition(|(write, _)| *write <= oldest).unwrap_or(0);
            versions.drain(..kept);
            versions.push((self.writes, value));
        }
        self.seen.insert(client, self.writes);
        effect.answer
    }
}

/// How many replicas an eventually consistent store has.
const REPLICAS: usize = 5;

/// An eventually consistent store: see [`Service::LastWriteWinsStore`].
pub struct LastWriteWinsStore {
    rng: Rng,
    replicas: [BTreeMap<String, Stamped>; REPLICAS],
}

/// A value with the logical timestamp of its write.
#[derive(Clone)]
struct Stamped {
    stamp: u64,
    value: Json,
}

impl Stamped {
    /// Breaks ties between timestamps by the JSON text, so that all replicas choose the same value.
    fn wins_over(&self, other: &Self) -> bool {
        (self.stamp, self.value.to_string()) > (other.stamp, other.value.to_string())
    }
}

impl LastWriteWinsStore {
    fn new(rng: Rng) -> Self {
        Self { rng, replicas: Default::default() }
    }

    fn answer(&mut self, request: &Json) -> Json {
        // Maelstrom's store of this kind does not create keys by `cas`.
        let mut request = request.clone();
        request["create_if_not_exists"] = false.into();
        let key = key_of(&request);
        self.gossip(&key);
        let replica = &mut self.replicas[self.rng.index(REPLICAS)];
        let known = replica.get(&key);
        let Some(effect) = effect(&request, known.map(|known| &known.value)) else { return not_supported(&request) };
        if let Some(value) = effect.written {
            let stamp = known.map_or(0, |known| known.stamp + 1);
            replica.insert(key, Stamped { stamp, value });
        }
        effect.answer
    }

    /// Sends the value of a key from one random replica to another. Replicas exchange values in no other way.
    fn gossip(&mut self, key: &str) {
        let from = self.rng.index(REPLICAS);
        let to = self.rng.index(REPLICAS);
        let Some(sent) = self.replicas[from].get(key).cloned() else { return };
        if self.replicas[to].get(key).is_none_or(|known| sent.wins_over(known)) {
            self.replicas[to].insert(key.to_owned(), sent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: NodeName = NodeName::node(0);

    fn service(name: &str) -> Service {
        Service::named(name.parse().unwrap(), 1)
    }

    fn store(name: &str) -> impl FnMut(Json) -> Json {
        let mut service = service(name);
        move |request| service.answer(CLIENT, &request)
    }

    #[test]
    fn lin_kv_responses_match_maelstrom() {
        let mut ask = store("lin-kv");
        assert_eq!(ask(json!({"type": "read", "key": "a"}))["code"], 20);
        assert_eq!(ask(json!({"type": "cas", "key": "a", "from": 1, "to": 2}))["code"], 20);
        let create = json!({"type": "cas", "key": "a", "from": 1, "to": 2, "create_if_not_exists": true});
        assert_eq!(ask(create), json!({"type": "cas_ok"}));
        assert_eq!(ask(json!({"type": "cas", "key": "a", "from": 1, "to": 3}))["code"], 22);
        assert_eq!(ask(json!({"type": "write", "key": "a", "value": [1]})), json!({"type": "write_ok"}));
        assert_eq!(ask(json!({"type": "read", "key": "a"})), json!({"type": "read_ok", "value": [1]}));
        assert_eq!(ask(json!({"type": "scan"}))["code"], 10);
    }

    /// Other clients may read old values, but the one that writes reads at least its own write.
    #[test]
    fn seq_kv_reads_are_monotonic() {
        let mut service = service("seq-kv");
        let mut last = 0;
        let mut was_stale = false;
        for number in 0..200_u64 {
            service.answer(CLIENT, &json!({"type": "write", "key": "a", "value": number}));
            assert_eq!(service.answer(CLIENT, &json!({"type": "read", "key": "a"}))["value"], number);
            let seen = service.answer(NodeName::node(1), &json!({"type": "read", "key": "a"}))["value"].as_u64();
            was_stale |= seen != Some(number);
            assert!(seen.unwrap_or(0) >= last, "{seen:?} after {last}");
            last = seen.unwrap_or(0);
        }
        assert!(was_stale);
    }

    /// An operation that changes nothing proves nothing about the latest value.
    #[test]
    fn seq_kv_may_apply_no_op_writes_to_stale_state() {
        let requests =
            [json!({"type": "cas", "key": "a", "from": 0, "to": 0}), json!({"type": "write", "key": "a", "value": 0})];
        for (request, may_be_late) in requests.iter().zip([false, true]) {
            let outcomes = (1..60).map(|client| {
                let mut service = service("seq-kv");
                for value in [0, 1] {
                    service.answer(CLIENT, &json!({"type": "write", "key": "a", "value": value}));
                }
                // Each read by another client draws once more, so that the last client draws another state.
                for other in 1..client {
                    service.answer(NodeName::node(other), &json!({"type": "read", "key": "a"}));
                }
                let is_done = service.answer(NodeName::node(client), request)["type"] != "error";
                // The client that wrote last reads the latest value.
                (is_done, service.answer(CLIENT, &json!({"type": "read", "key": "a"}))["value"].clone())
            });
            let outcomes: Vec<_> = outcomes.collect();
            assert!(outcomes.contains(&(true, json!(1))), "{request}");
            assert_eq!(outcomes.contains(&(true, json!(0))), may_be_late, "{request}");
        }
    }

    #[test]
    fn lww_kv_replicas_converge() {
        let mut ask = store("lww-kv");
        ask(json!({"type": "write", "key": "a", "value": 1}));
        let answers: Vec<_> = (0..300).map(|_| ask(json!({"type": "read", "key": "a"}))["value"].clone()).collect();
        assert!(answers.contains(&Json::Null) && answers[200..].iter().all(|value| *value == 1));
    }

    #[test]
    fn timestamps_ascend() {
        let mut ask = store("lin-tso");
        assert_eq!(
            [ask(json!({"type": "ts"})), ask(json!({"type": "ts"}))].map(|answer| answer["ts"].as_u64()),
            [Some(0), Some(1)]
        );
    }
}
