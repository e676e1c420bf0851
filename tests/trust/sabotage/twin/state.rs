//! The state machine of the store: it executes the requests that need the leader.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use crate::bug::shows;
use crate::chain;
use crate::json::{array, field, items, pairs, unquoted};

/// A value that no client writes.
pub const INVENTED: &str = "1000000";

/// The result of a log. A request is a whole message, and a response is the fields of a body, without braces.
#[derive(Default)]
pub struct State {
    pub log: Vec<String>,
    pub store: BTreeMap<String, String>,
    /// `broadcast`, `set` or `counter`, whose requests look alike.
    pub collection: String,
    total: i64,
    /// The position in the log of each key's last write.
    versions: BTreeMap<String, usize>,
    elements: Vec<String>,
    lists: BTreeMap<String, Vec<String>>,
    offsets: BTreeMap<String, usize>,
    responses: BTreeMap<String, String>,
}

pub fn error(code: u32) -> String {
    format!(r#""type":"error","code":{code}"#)
}

pub fn is_update(body: &str) -> bool {
    !["read", "topology", "poll", "list_committed_offsets"].contains(&unquoted(field(body, "type")))
}

/// Returns what all copies of a request have in common.
pub fn request_id(request: &str) -> String {
    let body = field(request, "body");
    format!("[{},{},{}]", field(request, "src"), field(body, "session"), field(body, "msg_id"))
}

impl State {
    /// Appends an update to the log, and executes it.
    pub fn apply(&mut self, request: &str) -> String {
        self.log.push(request.to_owned());
        let response = self.execute(field(request, "body"));
        self.responses.insert(request_id(request), response.clone());
        response
    }

    pub fn earlier_response(&self, request: &str) -> Option<String> {
        self.responses.get(&request_id(request)).cloned()
    }

    pub fn execute(&mut self, body: &str) -> String {
        let kind = unquoted(field(body, "type"));
        let key = field(body, "key");
        let result = match kind {
            "read" if key == "null" => Ok(self.read_all()),
            "read" => self.read(key),
            "write" => Ok(self.write(key, field(body, "value"))),
            "cas" => self.compare_and_set(key, field(body, "from"), field(body, "to")),
            "topology" => Ok(String::new()),
            "broadcast" => Ok(self.add(field(body, "message"))),
            "add" if self.collection == "counter" => Ok(self.count(field(body, "delta"))),
            "add" => Ok(self.add(field(body, "element"))),
            "txn" => Ok(self.transact(field(body, "txn"))),
            "send" => Ok(self.send(key, field(body, "msg"))),
            "poll" => Ok(self.poll(field(body, "offsets"))),
            "commit_offsets" => Ok(self.commit_offsets(field(body, "offsets"))),
            "list_committed_offsets" => Ok(self.list_offsets(field(body, "keys"))),
            _ => Err(10),
        };
        result.map_or_else(error, |fields| format!(r#""type":"{kind}_ok"{fields}{}"#, self.stamp(body)))
    }

    pub fn digest(&self) -> String {
        let mut hasher = DefaultHasher::new();
        self.store.hash(&mut hasher);
        format!("{:032x}", hasher.finish())
    }

    /// Returns the response to `inspect`.
    pub fn inspect(&self, part: &str) -> String {
        let entries: Vec<_> = match part {
            "store" => self.store.iter().map(|(key, value)| format!("[{key},{value}]")).collect(),
            "chain" => chain::blocks(&self.log),
            _ => return error(10),
        };
        format!(r#""type":"inspect_ok","{part}":{}"#, array(&entries))
    }

    fn stamp(&self, body: &str) -> String {
        // Workloads have no sessions, and refuse fields that Maelstrom lacks.
        let version = self.versions.get(field(body, "key")).filter(|_| field(body, "session") != "null");
        version.map_or(String::new(), |clock| format!(r#","stamp":{{"clock":{clock},"server":"s1","incarnation":0}}"#))
    }

    fn read(&self, key: &str) -> Result<String, u32> {
        if shows("invents-values") {
            return Ok(format!(r#","value":{INVENTED}"#));
        }
        let value = self.store.get(key).ok_or(20_u32)?;
        Ok(format!(r#","value":{value}"#))
    }

    fn write(&mut self, key: &str, value: &str) -> String {
        self.store.insert(key.to_owned(), value.to_owned());
        self.versions.insert(key.to_owned(), self.log.len());
        String::new()
    }

    fn compare_and_set(&mut self, key: &str, from: &str, to: &str) -> Result<String, u32> {
        let value = self.store.get(key).ok_or(20_u32)?;
        if value != from && !shows("ignores-preconditions") {
            return Err(22);
        }
        Ok(self.write(key, to))
    }

    fn read_all(&self) -> String {
        match self.collection.as_str() {
            "counter" if shows("invents-values") => format!(r#","value":{INVENTED}"#),
            "counter" => format!(r#","value":{}"#, self.total),
            "broadcast" => format!(r#","messages":{}"#, array(&self.elements)),
            _ => format!(r#","value":{}"#, array(&self.elements)),
        }
    }

    fn add(&mut self, element: &str) -> String {
        self.elements.push(element.to_owned());
        String::new()
    }

    fn count(&mut self, delta: &str) -> String {
        self.total += delta.parse::<i64>().unwrap();
        String::new()
    }

    fn transact(&mut self, transaction: &str) -> String {
        let mut results = Vec::new();
        for operation in items(transaction) {
            let [action, key, value] = items(operation)[..] else { panic!("malformed: {operation}") };
            let mut result = value.to_owned();
            match unquoted(action) {
                "append" => self.lists.entry(key.to_owned()).or_default().push(value.to_owned()),
                "w" => drop(self.write(key, value)),
                _ => result = self.read_in_transaction(key),
            }
            results.push(format!("[{action},{key},{result}]"));
        }
        format!(r#","txn":{}"#, array(&results))
    }

    fn read_in_transaction(&self, key: &str) -> String {
        match (self.lists.get(key), self.store.get(key)) {
            (Some(_), _) if shows("invents-values") => format!("[{INVENTED}]"),
            (Some(list), _) => array(list),
            (None, Some(_)) if shows("invents-values") => INVENTED.to_owned(),
            (None, Some(value)) => value.clone(),
            (None, None) => "null".to_owned(),
        }
    }

    fn send(&mut self, key: &str, message: &str) -> String {
        let list = self.lists.entry(key.to_owned()).or_default();
        let offset = list.len();
        list.push(format!("[{offset},{message}]"));
        format!(r#","offset":{}"#, if offset > 0 && shows("repeats-ids") { 0 } else { offset })
    }

    fn poll(&self, offsets: &str) -> String {
        let from = |(key, first): (&str, &str)| {
            let messages = self.lists.get(key).and_then(|list| list.get(first.parse().unwrap()..));
            format!("{key}:{}", array(messages.unwrap_or_default()))
        };
        format!(r#","msgs":{{{}}}"#, pairs(offsets).map(from).collect::<Vec<_>>().join(","))
    }

    fn commit_offsets(&mut self, offsets: &str) -> String {
        for (key, offset) in pairs(offsets) {
            let committed = self.offsets.entry(key.to_owned()).or_default();
            *committed = offset.parse::<usize>().unwrap().max(*committed);
        }
        String::new()
    }

    fn list_offsets(&self, keys: &str) -> String {
        let known = items(keys).into_iter().filter_map(|key| Some(format!("{key}:{}", self.offsets.get(key)?)));
        format!(r#","offsets":{{{}}}"#, known.collect::<Vec<_>>().join(","))
    }
}
