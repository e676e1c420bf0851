//! Tests the module as a whole, with a small table of its own.
//!
//! `mistakes` tests the text of every mistake; `properties` tests what holds for any script.

mod bytes;
mod consoles;
mod continuation;
mod ids;
mod may;
mod mistakes;
mod properties;
mod scripts;
mod yaml;

use std::any::Any;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::LazyLock;

use splitbrain_core::base::{ClockRate, NodeKind, Offset, Span};

use super::{
    Actions, Arguments, BegunOperation, Choice, Choices, Client, CommandInfo, CommandLine, ConnectionEnd, ConsoleForm,
    ConsoleShape, Datum, Duration, Entry, Expectation, Factor, Groups, Jump, LinkSelector, List, MessageSelector,
    Nested, NewClient, NewClients, NewOperation, NewServer, NewServers, NewSnapshot, Node, Number, Phase, Rate, Seed,
    SendingPoint, Server, Servers, Source, Statement, Table, Text, WhenCondition, arguments,
};

/// Declares a type with several words to choose from, which have no effect here.
macro_rules! words {
    ($name:ident: $($variant:ident $word:literal),*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        enum $name { $($variant),* }

        impl Choices for $name {
            type Chosen = Self;

            fn choices() -> Vec<Choice<Self>> {
                vec![$(Choice::word($word, Self::$variant)),*]
            }
        }
    };
}

words!(Protocol: Gossip "gossip", Raft "raft", MultiPaxos "multi_paxos");
words!(Shape: Halves "halves", One "one");
words!(Part: Chain "chain", Store "store");

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Lie,
    Flip(u64),
    Slow(Span),
}

impl Choices for Fault {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("lie", Self::Lie),
            Choice::with::<Number>("flip", "OFFSET", Self::Flip),
            Choice::with::<Duration>("slow", "TIME", Self::Slow),
        ]
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    Rate(ClockRate),
    Jump(Offset),
}

impl Choices for Change {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::with::<Factor>("rate", "FACTOR", Self::Rate), Choice::with::<Jump>("jump", "OFFSET", Self::Jump)]
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Point {
    After(Actions),
    When(SendingPoint),
}

impl Choices for Point {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::with::<Actions>("after", "N", Self::After),
            Choice::with::<SendingPoint>("when", "MESSAGE", Self::When),
        ]
    }
}

const PUT: [ConsoleForm; 1] = [ConsoleForm {
    of: NodeKind::Client,
    names: &["put", "Operation put"],
    shape: ConsoleShape::Own,
    example: "c1: put 'a' 1",
    summary: "",
}];
const CUT: [ConsoleForm; 1] = [ConsoleForm {
    of: NodeKind::Server,
    names: &["cut"],
    shape: ConsoleShape::Link,
    example: "s0: cut 1",
    summary: "",
}];

arguments! { #[derive(PartialEq)] struct Protocols { name: List<Protocol, ' '> } }
arguments! { #[derive(PartialEq)] struct SetSeed { seed: Seed } }
arguments! { #[derive(PartialEq)] struct Run { command: CommandLine } }
arguments! {
    #[derive(PartialEq)]
    struct Cluster {
        servers: NewServers => key_and_name("servers", "n"),
        clients: Option<NewClients> => key_and_name("clients", "m"),
        protocol: Option<List<Protocol, ','>> => key_and_name("protocol", "name"),
        seed: Option<Seed> => key_and_name("seed", "number"),
    }
}
arguments! { #[derive(PartialEq)] struct JoinServer { id: NewServer } }
arguments! { #[derive(PartialEq)] struct KillServer { id: Server } }
arguments! { #[derive(PartialEq)] struct JoinClient { client: NewClient, server: Server } }
arguments! { #[derive(PartialEq)] struct BreakConnection { a: ConnectionEnd, b: ConnectionEnd } }
arguments! { #[derive(PartialEq)] struct Stabilize {} }
arguments! { #[derive(PartialEq)] struct PrintStore { id: Server } }
arguments! { #[derive(PartialEq)] struct Put { client: Client, key: Datum, value: Datum } }
arguments! { #[derive(PartialEq)] struct Get { client: Client, key: Datum } }
arguments! {
    #[derive(PartialEq)]
    struct Delay {
        a: ConnectionEnd,
        b: ConnectionEnd,
        delay: Duration,
        jitter: Option<Duration> => behind("jitter"),
        text: Option<CommandLine> => behind("note"),
    }
}
arguments! { #[derive(PartialEq)] struct Pause { node: Node } }
arguments! { #[derive(PartialEq)] struct Crash { node: Server, n: Option<Actions> => behind("after") } }
arguments! { #[derive(PartialEq)] struct Disk { node: Server, fault: Fault } }
arguments! { #[derive(PartialEq)] struct Kill { s: Servers } }
arguments! { #[derive(PartialEq)] struct Cut { links: LinkSelector } }
arguments! {
    #[derive(PartialEq)]
    struct Drop {
        messages: MessageSelector,
        time: Option<Duration> => behind("for"),
        shape: Option<Protocol> => behind_with("dist", "for"),
    }
}
arguments! { #[derive(PartialEq)] struct SetRate { links: LinkSelector, rate: Rate } }
arguments! { #[derive(PartialEq)] struct Partition { groups: Groups<Shape> } }
arguments! { #[derive(PartialEq)] struct Stop { s: Server, point: Option<Point> } }
arguments! { #[derive(PartialEq)] struct Async { name: NewOperation } }
arguments! { #[derive(PartialEq)] struct Await { name: BegunOperation } }
arguments! { #[derive(PartialEq)] struct When { condition: WhenCondition } }
arguments! { #[derive(PartialEq)] struct Par {} }
arguments! { #[derive(PartialEq)] struct End {} }
arguments! { #[derive(PartialEq)] struct Clock { node: Node, change: Change } }
arguments! {
    #[derive(PartialEq)]
    struct Snapshot {
        name: NewSnapshot,
        servers: Option<Servers> => key_and_name("of", "servers"),
        parts: Option<BTreeSet<Part>> => key_and_name("parts", "parts"),
    }
}
arguments! {
    #[derive(PartialEq)]
    struct Expect {
        that: Expectation,
        time: Option<Duration> => behind("within"),
        message: Option<Text> => at_end(),
    }
}
arguments! { #[derive(PartialEq)] struct Fails {} }
arguments! { #[derive(PartialEq)] struct Exit {} }

/// A table with every kind of parameter and every phase.
static TABLE: LazyLock<Table<Rc<dyn Any>>> = LazyLock::new(|| {
    let info = CommandInfo::default;
    Table::new(vec![
        entry::<Protocols>(CommandInfo { name: "protocol", example: "protocol raft", phase: Phase::Setting, ..info() }),
        entry::<SetSeed>(CommandInfo { name: "seed", example: "seed 7", phase: Phase::Setting, ..info() }),
        entry::<Run>(CommandInfo { name: "run", example: "run \"python3 server.py\"", ..info() }),
        entry::<Cluster>(CommandInfo {
            name: "cluster",
            example: "cluster servers=5 clients=2",
            phase: Phase::ClusterSetup,
            ..info()
        }),
        entry::<JoinServer>(CommandInfo { name: "joinServer", example: "joinServer 0", ..info() }),
        entry::<KillServer>(CommandInfo {
            name: "killServer",
            example: "killServer 0",
            aliases: &["failProcess"],
            ..info()
        }),
        entry::<JoinClient>(CommandInfo { name: "joinClient", example: "joinClient 2 0", ..info() }),
        entry::<BreakConnection>(CommandInfo {
            name: "breakConnection",
            example: "breakConnection 0 1",
            aliases: &["failLink"],
            ..info()
        }),
        entry::<Stabilize>(CommandInfo { name: "stabilize", example: "stabilize", ..info() }),
        entry::<PrintStore>(CommandInfo { name: "printStore", example: "printStore 0", ..info() }),
        entry::<Put>(CommandInfo {
            name: "put",
            example: "put 2 a 1",
            phase: Phase::Operation,
            consoles: &PUT,
            ..info()
        }),
        entry::<Get>(CommandInfo { name: "get", example: "get 2 a", phase: Phase::Operation, ..info() }),
        entry::<Delay>(CommandInfo { name: "delay", example: "delay 0 1 50ms jitter 10ms", ..info() }),
        entry::<Pause>(CommandInfo { name: "pause", example: "pause 0", ..info() }),
        entry::<Crash>(CommandInfo { name: "crash", example: "crash 0 after 3 outputs", ..info() }),
        entry::<Disk>(CommandInfo { name: "disk", example: "disk 0 slow 50ms", ..info() }),
        entry::<Kill>(CommandInfo { name: "kill", example: "kill 0,majority", ..info() }),
        entry::<Cut>(CommandInfo { name: "cut", example: "cut 0 -> 1", consoles: &CUT, ..info() }),
        entry::<Drop>(CommandInfo { name: "drop", example: "drop next 2 write 0 -> 1", ..info() }),
        entry::<SetRate>(CommandInfo { name: "rate", example: "rate 0 1 1mbit", ..info() }),
        entry::<Partition>(CommandInfo { name: "partition", example: "partition 0 | 1", ..info() }),
        entry::<Stop>(CommandInfo { name: "stop", example: "stop 0 when sends write to 1", ..info() }),
        entry::<Async>(CommandInfo {
            name: "async",
            example: "async a = get 2 x",
            nested: Some(Nested::Operation),
            ..info()
        }),
        entry::<Await>(CommandInfo { name: "await", example: "await a", phase: Phase::TakesTime, ..info() }),
        entry::<When>(CommandInfo {
            name: "when",
            example: "when 0 sends write to 1: cut 0 1",
            nested: Some(Nested::Instant),
            ..info()
        }),
        entry::<Par>(CommandInfo { name: "par", example: "par", phase: Phase::Block, ..info() }),
        entry::<End>(CommandInfo { name: "end", example: "end", phase: Phase::BlockEnd, ..info() }),
        entry::<Clock>(CommandInfo { name: "clock", example: "clock 0 rate 1.5", ..info() }),
        entry::<Snapshot>(CommandInfo {
            name: "snapshot",
            example: "snapshot a of=0,1 parts=store",
            is_check: true,
            ..info()
        }),
        entry::<Expect>(CommandInfo {
            name: "expect",
            example: "expect stores equal within 5s",
            phase: Phase::TakesTime,
            is_check: true,
            ..info()
        }),
        entry::<Fails>(CommandInfo {
            name: "!",
            example: "! kill 0",
            phase: Phase::TakesTime,
            is_check: true,
            nested: Some(Nested::Fallible),
            ..info()
        }),
        entry::<Exit>(CommandInfo { name: "exit", example: "exit", phase: Phase::End, aliases: &["done"], ..info() }),
    ])
});

fn entry<C: Arguments>(info: CommandInfo) -> Entry<Rc<dyn Any>> {
    Entry::of::<C>(info, |reader| C::read(reader).map(|command| Rc::new(command) as Rc<dyn Any>))
}

/// Returns the command of a statement.
fn action<C: 'static>(statement: &Statement<Rc<dyn Any>>) -> &C {
    statement.action.downcast_ref().expect("a command of this type")
}

/// Two servers and two clients, on lines 1 to 4.
const NODES: &str = "joinServer 0\njoinServer 1\njoinClient 2 0\njoinClient 3 1\n";

/// Parses a script, and returns one canonical line for each statement, or the mistakes.
fn reading(bytes: impl Into<Vec<u8>>) -> String {
    let script = Source::from_bytes("a.txt", bytes.into()).and_then(|source| super::parse(&TABLE, &source));
    match script {
        Ok(script) => script.statements.iter().map(|statement| statement.canonical() + "\n").collect(),
        Err(mistakes) => mistakes.to_string(),
    }
}
