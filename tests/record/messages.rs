//! Messages are numbered in the trace: the step that sends a message gives the number, and all later events of the
//! message repeat it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use splitbrain_explore::script_of_seed;
use splitbrain_protocols::{gossip, raft};

use crate::support::files::scripts;
use crate::support::in_memory::trace_in_memory;

/// A script in which faults of links and disks meet messages on their way.
const FAULTS: &str = "cluster servers=3 clients=1 protocol=raft seed=3\nput c1 a 0\nloss s1 s2 30%\nduplicate s2 s3 60%\n\
    reorder s1 s3 50%\ndelay s1 s2 2ms jitter 1ms\nput c1 a 1\nhold s1 -> s3\nput c1 a 2\nwait 1s\nrelease s1 -> s3\n\
    cut s1 s3\nput c1 a 3\nmend s1 s3\ncrash s1 after 3 outputs\nput c1 a 4\nwait 1s\nrestart s1\n\
    disk s1,s2,s3 slow 20ms\nput c1 a 5\ncrash s2 when sends append_ok to s3\nput c1 a 6\nwait 1s\nrestart s2\ncrash s1\ncrash s3\n\
    restart s1,s3\nput c1 a 7\ndisk s1 full\nput c1 a 8\nwait 1s\nworkload lin-kv rate=5 time=2s\n";

/// The messages of a trace, up to the last line read.
#[derive(Default)]
struct Messages {
    /// The bodies of all messages that were sent, by number.
    bodies: BTreeMap<u64, Value>,
    /// The numbers of messages that have arrived or are lost.
    ended: BTreeSet<u64>,
    /// How many events of each kind named a message.
    named: BTreeMap<String, usize>,
}

impl Messages {
    fn read(trace: &str) -> Result<Self, String> {
        let mut messages = Self::default();
        for text in trace.lines() {
            let line = serde_json::from_str(text).map_err(|error| error.to_string())?;
            messages.read_line(&line).map_err(|reason| format!("{reason}: {text}"))?;
        }
        let count = messages.bodies.len() as u64;
        let is_numbered = messages.bodies.keys().copied().eq(1..=count);
        is_numbered.then_some(messages).ok_or_else(|| "a number is missing".to_owned())
    }

    fn read_line(&mut self, line: &Value) -> Result<(), String> {
        let number = |field: &str| line[field].as_u64();
        let kind = line["kind"].as_str().unwrap_or_default();
        if let Some(message) = number("message") {
            *self.named.entry(kind.to_owned()).or_default() += 1;
            if kind != "sent" && (!self.bodies.contains_key(&message) || self.ended.contains(&message)) {
                return Err(format!("message {message} is not on its way"));
            }
            if line["type"].is_string() && kind != "sent" && line["type"] != self.bodies[&message]["type"] {
                return Err(format!("message {message} has another type"));
            }
        }
        match kind {
            "step" => self.read_step(line)?,
            "sent" => self.send(number("message"), &line["body"])?,
            "received" => self.arrive(number("message"), &line["body"])?,
            "duplicated" => self.send(number("copy"), &self.bodies[&number("message").ok_or("no number")?].clone())?,
            "lost" => self.end(number("message"))?,
            // A server may end by itself at another input.
            "refused" if number("message").is_some() => self.end(number("message"))?,
            _ => {}
        }
        for unsent in line["unsent"].as_array().into_iter().flatten() {
            *self.named.entry("unsent".to_owned()).or_default() += 1;
            self.end(unsent.as_u64())?;
        }
        Ok(())
    }

    fn read_step(&mut self, step: &Value) -> Result<(), String> {
        let is_node = |name: &Value| !["master", "clock", "disk"].iter().any(|other| name == other);
        if is_node(&step["line"]["src"]) {
            self.arrive(step["message"].as_u64(), &step["line"]["body"])?;
        }
        let sent = step["outputs"].as_array().into_iter().flatten().filter(|output| is_node(&output["dest"]));
        let mut numbers = step["first_sent"].as_u64().into_iter().flat_map(|first| first..);
        sent.into_iter().try_for_each(|output| self.send(numbers.next(), &output["body"]))
    }

    fn send(&mut self, number: Option<u64>, body: &Value) -> Result<(), String> {
        let number = number.ok_or("a message without a number is sent")?;
        let other = self.bodies.insert(number, body.clone());
        other.map_or(Ok(()), |_| Err(format!("two messages have the number {number}")))
    }

    fn arrive(&mut self, number: Option<u64>, body: &Value) -> Result<(), String> {
        self.end(number)?;
        let is_it = number.and_then(|number| self.bodies.get(&number)) == Some(body);
        is_it.then_some(()).ok_or_else(|| format!("message {number:?} arrives with another body"))
    }

    fn end(&mut self, number: Option<u64>) -> Result<(), String> {
        let is_first = number.is_some_and(|number| self.bodies.contains_key(&number) && self.ended.insert(number));
        is_first.then_some(()).ok_or_else(|| format!("message {number:?} ends and is not on its way"))
    }
}

#[test]
#[ignore = "slow"]
fn every_message_event_has_the_message_id() {
    let drawn = (0..20).map(|seed| script_of_seed(&raft::PROTOCOL, seed));
    let drawn = drawn.chain([FAULTS.to_owned()]).map(|script| (&raft::PROTOCOL, script));
    let written = scripts().into_iter().map(|(_, script)| (&gossip::PROTOCOL, script));
    let mut named: BTreeMap<String, usize> = BTreeMap::new();
    for (protocol, script) in written.chain(drawn) {
        let messages = Messages::read(&trace_in_memory(protocol, &script));
        let messages = messages.unwrap_or_else(|reason| panic!("{reason}\n{script}"));
        messages.named.into_iter().for_each(|(kind, count)| *named.entry(kind).or_default() += count);
    }
    for kind in [
        "step",
        "sent",
        "received",
        "delayed",
        "held",
        "released",
        "duplicated",
        "reordered",
        "let_through",
        "lost",
        "unsent",
        "refused",
    ] {
        assert!(named.get(kind) > Some(&0), "no message was {kind}: {named:?}");
    }
}

#[test]
fn wrong_message_id_is_detected() {
    let trace = trace_in_memory(&raft::PROTOCOL, FAULTS);
    assert!(Messages::read(&trace).is_ok());
    for field in ["message", "first_sent", "copy", "unsent"] {
        let field = format!("\"{field}\":");
        let (before, after) = trace.split_once(&field).unwrap_or_else(|| panic!("no {field} in the trace"));
        // Another digit in front of the number makes it one of no message, or of a later one.
        let digit = after.find(|letter: char| letter.is_ascii_digit()).expect("a number");
        let wrong = format!("{before}{field}{}9{}", &after[..digit], &after[digit..]);
        assert!(Messages::read(&wrong).is_err(), "{field}");
    }
}
