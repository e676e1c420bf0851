//! Reads all keys of all databases of a server that speaks Redis's protocol, with commands that only read.
//!
//! A key outside of database 0 is shown as `[db1]KEY`. A value that is not a string is shown as its type and its
//! elements in JSON, in an order that does not depend on the server.

use serde_json::{Value as Json, json};
use splitbrain_core::base::byte_text::text_of_bytes;

use super::conversation::{Conversation, Failure, GatewayAnswer, Turn};
use super::redis::unexpected;
use super::resp::{Reply, command, take_reply};

/// A dump in progress.
pub(super) struct RedisDump {
    /// The commands that are still needed. The last one is the current one.
    steps: Vec<Step>,
    database: u32,
    entries: Vec<[String; 2]>,
}

enum Step {
    /// Without this, a replica in cluster mode refers all reads to its primary.
    AllowReplica,
    ListDatabases,
    Select(u32),
    ListKeys,
    Get(Vec<u8>),
    Type(Vec<u8>),
    Elements(Vec<u8>, &'static Collection),
}

/// A type of values that have elements.
struct Collection {
    name: &'static str,
    command: &'static [u8],
    arguments: &'static [&'static [u8]],
    /// If the order of the reply is arbitrary: how many of its strings make one element.
    unordered_by: Option<usize>,
}

const COLLECTIONS: [Collection; 5] = [
    Collection { name: "list", command: b"LRANGE", arguments: &[b"0", b"-1"], unordered_by: None },
    Collection { name: "set", command: b"SMEMBERS", arguments: &[], unordered_by: Some(1) },
    Collection { name: "hash", command: b"HGETALL", arguments: &[], unordered_by: Some(2) },
    Collection { name: "zset", command: b"ZRANGE", arguments: &[b"0", b"-1", b"WITHSCORES"], unordered_by: None },
    Collection { name: "stream", command: b"XRANGE", arguments: &[b"-", b"+"], unordered_by: None },
];

impl Default for RedisDump {
    fn default() -> Self {
        let steps = vec![Step::ListKeys, Step::ListDatabases, Step::AllowReplica];
        Self { steps, database: 0, entries: Vec::new() }
    }
}

impl RedisDump {
    fn take(&mut self, step: Step, reply: Reply) -> Result<(), Failure> {
        match (step, reply) {
            (Step::ListDatabases, Reply::Bytes(info)) => {
                for number in other_databases(&info) {
                    self.steps.splice(..0, [Step::ListKeys, Step::Select(number)]);
                }
            }
            // A server may have neither clusters nor databases, and a key may have expired since it was listed.
            (Step::AllowReplica | Step::ListDatabases, _) | (Step::Get(_), Reply::Null) => {}
            (Step::Select(number), Reply::Bytes(_)) => self.database = number,
            (Step::ListKeys, Reply::Array(keys)) => {
                for key in keys.into_iter().rev() {
                    let Reply::Bytes(key) = key else { return Err(unexpected(&key)) };
                    self.steps.push(Step::Get(key));
                }
            }
            (Step::Get(key), Reply::Bytes(value)) => self.add(&key, text_of_bytes(&value)),
            (Step::Get(key), Reply::Error(error)) if error.starts_with("WRONGTYPE") => self.steps.push(Step::Type(key)),
            (Step::Type(key), Reply::Bytes(name)) => {
                let Some(collection) = COLLECTIONS.iter().find(|it| it.name.as_bytes() == name) else {
                    let [key, name] = [key, name].map(|bytes| text_of_bytes(&bytes));
                    let help = "give `run` a command that prints the store, with `store=`";
                    return Err(Failure::unknown(format!("the key `{key}` has the unknown type `{name}`; {help}")));
                };
                self.steps.push(Step::Elements(key, collection));
            }
            (Step::Elements(key, collection), Reply::Array(elements)) => self.add(&key, collection.text_of(&elements)),
            (_, other) => return Err(unexpected(&other)),
        }
        Ok(())
    }

    fn add(&mut self, key: &[u8], value: String) {
        let key = text_of_bytes(key);
        let key = if self.database == 0 { key } else { format!("[db{}]{key}", self.database) };
        self.entries.push([key, value]);
    }
}

impl Conversation for RedisDump {
    fn request(&self) -> Vec<u8> {
        match self.steps.last().expect("the dump is not complete") {
            Step::AllowReplica => command(&[b"READONLY"]),
            Step::ListDatabases => command(&[b"INFO", b"keyspace"]),
            Step::Select(number) => command(&[b"SELECT", number.to_string().as_bytes()]),
            Step::ListKeys => command(&[b"KEYS", b"*"]),
            Step::Get(key) => command(&[b"GET", key]),
            Step::Type(key) => command(&[b"TYPE", key]),
            Step::Elements(key, collection) => command(&[&[collection.command, key], collection.arguments].concat()),
        }
    }

    fn read(&mut self, received: &mut Vec<u8>, _is_all: bool) -> Result<Turn, Failure> {
        let Some(reply) = take_reply(received).transpose()? else { return Ok(Turn::Wait) };
        let step = self.steps.pop().expect("the dump is not complete");
        self.take(step, reply)?;
        Ok(if self.steps.is_empty() {
            Turn::Done(GatewayAnswer::State(json!({"store": self.entries})))
        } else {
            Turn::Continue
        })
    }

    /// `READONLY` and `SELECT` would apply to later commands.
    fn keeps_connection(&self) -> bool {
        false
    }
}

impl Collection {
    fn text_of(&self, elements: &[Reply]) -> String {
        let mut elements: Vec<_> = elements.iter().map(Reply::to_json).collect();
        if let Some(size) = self.unordered_by {
            let mut groups: Vec<_> = elements.chunks(size).collect();
            groups.sort_by_key(|group| group[0].as_str());
            elements = groups.concat();
        }
        format!("{} {}", self.name, Json::Array(elements))
    }
}

/// Returns the databases besides 0 that have keys, from lines such as `db1:keys=1,expires=0`.
fn other_databases(info: &[u8]) -> Vec<u32> {
    let number_in = |line: &str| line.strip_prefix("db")?.split_once(':')?.0.parse().ok();
    text_of_bytes(info).lines().filter_map(number_in).filter(|number| *number != 0).collect()
}
