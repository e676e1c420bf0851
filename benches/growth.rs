//! Checks that cost does not grow faster than the work: `cargo bench --bench growth`. It executes scripts and parses
//! documents of a usual size and of ten times that size, and scripts also of a hundred times. It fails if ten times the
//! work takes more than twenty times as long.
//!
//! Then it runs the programs on large histories and on small machines, each against a goal: see `growth/programs.rs`.
//!
//! The documents are hostile: YAML that is nested, repeated or left open. Each figure is the minimum of several runs,
//! because other work on the machine can only lengthen a run.

#[path = "growth/histories.rs"]
mod histories;
#[path = "growth/programs.rs"]
mod programs;

use std::time::{Duration, Instant};

use mimalloc::MiMalloc;
use splitbrain::{Options, run};
use splitbrain_commands::TABLE;
use splitbrain_script as script;
use splitbrain_script::{Notation, Source};

/// The allocator of `master`, because this program does the work of `master`.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const RUNS: usize = 3;
/// The limit: how many times as long ten times the input may take.
const MOST: f64 = 20.0;
/// Shorter times count as this long, because they are too short to be measured well.
const SHORTEST: Duration = Duration::from_micros(200);

/// The name of a script, and a function that returns its text for a number of operations.
type Script = (&'static str, fn(usize) -> String);

/// The usual number of operations in a script.
const USUAL: usize = 100;

const SCRIPTS: &[Script] = &[
    ("puts under gossip", |count| puts("gossip", count, "")),
    ("puts under Raft", |count| puts("raft", count, "")),
    ("puts under Multi-Paxos", |count| puts("multi-paxos", count, "")),
    ("puts, each with `printDepth`", |count| puts("gossip", count, "printDepth s2\n")),
    ("puts, each with `expect stores equal`", |count| puts("gossip", count, "expect stores equal within 1s\n")),
    ("puts, each with `expect chains equal`", |count| puts("raft", count, "expect chains equal within 1s\n")),
    ("puts, with as many `when` that wait", |count| {
        started("gossip") + &"when s1 sends stabilize to s2: heal\n".repeat(count) + &put_lines(count, "")
    }),
    ("puts, with as many `drop next` that wait", |count| {
        started("gossip") + &"drop next stabilize s1 -> s2\n".repeat(count) + &put_lines(count, "")
    }),
    ("puts, with as many `duplicate next` and `delay next` that wait", |count| {
        started("gossip")
            + &"duplicate next s1 -> s2 50%\ndelay next s1 -> s2 5ms\n".repeat(count)
            + &put_lines(count, "")
    }),
    ("puts, and ten restarts", |count| {
        puts("raft", count, "") + &"kill s2\nrestart s2\nexpect chains equal within 9s\n".repeat(10)
    }),
];

fn puts(protocol: &str, count: usize, then: &str) -> String {
    started(protocol) + &put_lines(count, then)
}

fn started(protocol: &str) -> String {
    format!("cluster servers=5 clients=1 protocol={protocol}\n")
}

fn put_lines(count: usize, then: &str) -> String {
    (0..count).map(|number| format!("put c1 key{number} {number}\n{then}")).collect()
}

/// The name of a document, and a function that returns its text for a size.
type Document = (&'static str, fn(usize) -> String);

const DOCUMENTS: &[Document] = &[
    ("aliases of aliases", |size| {
        let level = |level: usize| format!("a{level}: &a{level} [{}]\n", format!("*a{}, ", level - 1).repeat(9));
        (1..size / 100).map(level).collect()
    }),
    ("lists in lists", |size| "[".repeat(size)),
    ("mappings in mappings", |size| "{a: ".repeat(size)),
    ("lists in lists, as dashes", |size| "- ".repeat(size)),
    ("anchors", |size| "steps:\n".to_owned() + &"- &a x\n".repeat(size)),
    ("comments", |size| "steps:\n".to_owned() + &"# c\n".repeat(5 * size)),
    ("a list that is not closed", |size| format!("steps: [{}", "stabilize, ".repeat(3 * size))),
    ("a long key", |size| format!("? {}\n", "a".repeat(10 * size))),
    ("escapes without an end", |size| format!("steps: \"{}", "\\u00".repeat(5 * size))),
    ("keys without values", |size| "steps: [".to_owned() + &"\"a\": ".repeat(2 * size)),
    ("commands without arguments", |size| "steps:\n".to_owned() + &"- {put: }\n".repeat(2 * size)),
    ("a long text", |size| "--- |\n".to_owned() + &" a\n".repeat(5 * size)),
    ("many documents", |size| "---\n".repeat(size)),
    ("blank lines", |size| format!("steps:\n{}{}", "- heal\n".repeat(size / 5), "\n".repeat(20 * size))),
    ("a long plain text", |size| format!("steps:\n- put: {}", "a ".repeat(4 * size))),
];

fn main() {
    let mut too_dear = Vec::new();
    for (name, script) in SCRIPTS {
        let times = [1, 10, 100].map(|factor| time_to_run(&script(factor * USUAL)));
        println!("{name}: {:.1?}, {:.1?}, {:.1?}", times[0], times[1], times[2]);
        let growth = |two: &[Duration]| two[1].as_secs_f64() / two[0].max(SHORTEST).as_secs_f64();
        if times.windows(2).any(|two| growth(two) > MOST) {
            too_dear.push(name);
        }
    }
    for protocol in ["raft", "multi-paxos"] {
        let idle = |servers| time_to_run(&format!("cluster servers={servers} protocol={protocol}\nwait 10s\n"));
        println!("ten seconds of {protocol} with 10 and 100 servers: {:.1?}, {:.1?}", idle(10), idle(100));
    }
    for (name, document) in DOCUMENTS {
        let [usual, long] = [10_000, 100_000].map(|size| time_to_read(&document(size)));
        let growth = long.as_secs_f64() / usual.max(SHORTEST).as_secs_f64();
        println!("{name}: {usual:.2?}, and {long:.2?} for ten times as much: {growth:.1}");
        if growth > MOST {
            too_dear.push(name);
        }
    }
    let missed = programs::missed_goals();
    assert!(too_dear.is_empty(), "cost grows faster than the input: {too_dear:?}");
    assert!(missed.is_empty(), "goals are missed: {missed:?}");
}

/// Returns how long a script takes in memory.
fn time_to_run(script: &str) -> Duration {
    let time_once = || {
        let begin = Instant::now();
        run(script, &Options::default()).assert_passed();
        begin.elapsed()
    };
    // The times of long runs vary little, so one run is enough.
    let first = time_once();
    let runs = if first > Duration::from_secs(1) { 1 } else { RUNS };
    (1..runs).map(|_| time_once()).chain([first]).min().expect("it ran")
}

/// Returns how long it takes to parse a document, and to describe its mistakes.
fn time_to_read(document: &str) -> Duration {
    let time_once = || {
        let mut source = Source::from_bytes("document", document.into()).expect("it is no longer than a script may be");
        source.notation = Notation::Yaml;
        let begin = Instant::now();
        let said = script::parse(&TABLE, &source).map_or_else(|mistakes| mistakes.to_string(), |_| String::new());
        let time = begin.elapsed();
        assert!(said.len() < 100_000, "{} bytes are said", said.len());
        time
    };
    (0..RUNS).map(|_| time_once()).min().expect("it ran")
}
