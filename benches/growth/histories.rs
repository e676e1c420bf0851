//! Writes histories in Jepsen's EDN: clients work at the same time on a store that is right, or loses one change.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use splitbrain_core::base::{Draw, Rng};

/// A kind of history.
#[derive(Clone, Copy)]
pub struct Shape {
    pub name: &'static str,
    /// The value of `--model`.
    pub model: &'static str,
    clients: usize,
    /// Whether half of the operations are reads. Else about ten are, as where each read finds all that was added.
    reads_often: bool,
    /// Of how many changes one has an unknown outcome.
    unknown_among: u64,
    /// After how many transactions one of their keys is replaced by a new one.
    operations_of_a_key: u64,
}

const fn shape(name: &'static str, model: &'static str, clients: usize, reads_often: bool) -> Shape {
    Shape { name, model, clients, reads_often, unknown_among: u64::MAX, operations_of_a_key: 16 }
}

pub const SHAPES: &[Shape] = &[
    shape("writes, and ten reads", "register", 5, false),
    Shape { unknown_among: 100, ..shape("a register, 50 clients, timeouts", "register", 50, true) },
    Shape { unknown_among: 100, ..shape("a register with cas, timeouts", "cas-register", 5, true) },
    shape("a text that is written and appended to", "kv", 5, true),
    shape("a text that only grows", "append", 50, false),
    shape("a set", "set", 50, false),
    shape("a counter", "counter", 5, true),
    shape("broadcast", "broadcast", 5, false),
    shape("g-set", "g-set", 5, false),
    shape("pn-counter", "pn-counter", 5, true),
    shape("transactions on lists", "list-append", 5, true),
    shape("transactions on registers", "rw-register", 5, true),
    Shape { operations_of_a_key: u64::MAX, ..shape("transactions on ten registers", "rw-register", 5, true) },
];

/// Whether the store loses a change that it has acknowledged, just before the last read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    Right,
    Forgetful,
}

/// How many keys transactions use at a time.
const KEYS: u64 = 10;

/// An operation. Its number is the value that it writes.
#[derive(Clone, Copy)]
enum Request {
    Read,
    Write(u64),
    Cas(u64, u64),
    Add(u64),
    /// Reads the first key, and changes the second.
    Transaction([u64; 2], u64),
}

/// How far a client is with its operation.
#[derive(Clone)]
enum Client {
    Idle,
    Waits(Request),
    /// The operation has taken effect, or failed: the fields of its end.
    Answered(String),
}

struct Writer {
    shape: Shape,
    rng: Rng,
    /// What was written to each key since it was last overwritten.
    keys: BTreeMap<u64, Vec<u64>>,
    text: String,
}

/// Returns a history of about so many operations.
pub fn history(shape: Shape, count: u64, store: Store) -> String {
    let rng = Rng::new(Draw::of(count).named(shape.name));
    let mut writer = Writer { shape, rng, keys: BTreeMap::new(), text: String::new() };
    let mut clients: Vec<_> = (0..shape.clients).map(|process| (process, Client::Idle)).collect();
    let (mut begun, mut ended) = (0, 0);
    while ended < count {
        let (process, client) = &mut clients[writer.rng.index(shape.clients)];
        match std::mem::replace(client, Client::Idle) {
            Client::Idle if begun == count => {}
            Client::Idle => {
                begun += 1;
                let request = writer.draw(begun, count);
                writer.invoke(*process, request);
                *client = Client::Waits(request);
            }
            Client::Waits(request) => *client = Client::Answered(writer.execute(request)),
            Client::Answered(end) if writer.rng.below(shape.unknown_among) == 0 => {
                writer.line(*process, &end.replace(":ok", ":info").replace(":fail", ":info"));
                (*process, ended) = (*process + shape.clients, ended + 1);
            }
            Client::Answered(end) => {
                writer.line(*process, &end);
                ended += 1;
            }
        }
    }
    writer.conclude(clients[0].0, count + 1, store);
    writer.text
}

impl Writer {
    fn has_transactions(&self) -> bool {
        ["list-append", "rw-register"].contains(&self.shape.model)
    }

    fn draw(&mut self, number: u64, count: u64) -> Request {
        let is_read = if self.shape.reads_often { self.rng.below(2) == 0 } else { number.is_multiple_of(count / 10) };
        let held = self.keys.get(&0).and_then(|values| values.last().copied());
        match (self.shape.model, held) {
            _ if self.has_transactions() => Request::Transaction(
                [0; 2].map(|_| number / self.shape.operations_of_a_key + self.rng.below(KEYS)),
                number,
            ),
            _ if is_read => Request::Read,
            ("cas-register", Some(held)) if self.rng.below(2) == 0 => Request::Cas(held, number),
            ("register" | "cas-register", _) => Request::Write(number),
            ("kv", _) if self.rng.below(4) == 0 => Request::Write(number),
            ("counter" | "pn-counter", _) => Request::Add(1 + self.rng.below(5)),
            _ => Request::Add(number),
        }
    }

    /// Writes a change, and a read that finds it unless the store has lost it.
    fn conclude(&mut self, process: usize, number: u64, store: Store) {
        let (change, read) = match self.shape.model {
            _ if self.has_transactions() => {
                (Request::Transaction([number; 2], number), Request::Transaction([number; 2], number + 1))
            }
            "register" | "cas-register" => (Request::Write(number), Request::Read),
            _ => (Request::Add(number), Request::Read),
        };
        let before = self.keys.clone();
        self.invoke(process, change);
        let end = self.execute(change);
        self.line(process, &end);
        if store == Store::Forgetful {
            self.keys = before;
        }
        self.line(process, &format!(":type :invoke, {}, :final? true", self.fields(read, "nil")));
        let end = self.execute(read);
        self.line(process, &end);
    }

    fn invoke(&mut self, process: usize, request: Request) {
        self.line(process, &format!(":type :invoke, {}", self.fields(request, "nil")));
    }

    /// Lets an operation take effect, and returns the fields of its end.
    fn execute(&mut self, request: Request) -> String {
        let found = match request {
            Request::Read => self.read(0),
            Request::Transaction([key, _], _) => self.read(key),
            _ => String::new(),
        };
        let fields = self.fields(request, &found);
        let values =
            self.keys.entry(if let Request::Transaction([_, key], _) = request { key } else { 0 }).or_default();
        match request {
            Request::Read => {}
            Request::Cas(from, _) if values.last() != Some(&from) => {
                return format!(":type :fail, {fields}, :error :precondition-failed");
            }
            Request::Write(value) | Request::Cas(_, value) => *values = vec![value],
            Request::Add(more) if self.shape.model.ends_with("counter") => {
                *values = vec![values.iter().sum::<u64>() + more];
            }
            Request::Add(value) | Request::Transaction(_, value) => values.push(value),
        }
        format!(":type :ok, {fields}")
    }

    fn read(&self, key: u64) -> String {
        let values = self.keys.get(&key).map_or(&[][..], Vec::as_slice);
        let all = || values.iter().map(|value| format!("{value} ")).collect::<String>();
        match self.shape.model {
            "kv" | "append" => format!("\"{}\"", all()),
            "set" | "broadcast" | "g-set" | "list-append" => format!("[{}]", all()),
            "counter" | "pn-counter" => values.iter().sum::<u64>().to_string(),
            _ => values.last().map_or_else(|| "nil".to_owned(), u64::to_string),
        }
    }

    /// Returns the fields of an operation, with what it has found.
    fn fields(&self, request: Request, found: &str) -> String {
        match (request, self.shape.model) {
            (Request::Read, _) => format!(":f :read, :value {found}"),
            (Request::Write(value), "kv") => format!(":f :write, :value \"{value} \""),
            (Request::Write(value), _) => format!(":f :write, :value {value}"),
            (Request::Cas(from, to), _) => format!(":f :cas, :value [{from} {to}]"),
            (Request::Add(value), "kv" | "append") => format!(":f :append, :value \"{value} \""),
            (Request::Add(value), _) => format!(":f :add, :value {value}"),
            (Request::Transaction([read, changed], value), model) => {
                let change = if model == "list-append" { "append" } else { "w" };
                format!(":f :txn, :value [[:r {read} {found}] [:{change} {changed} {value}]]")
            }
        }
    }

    fn line(&mut self, process: usize, fields: &str) {
        writeln!(self.text, "{{:process {process}, {fields}}}").expect("a text takes everything");
    }
}
