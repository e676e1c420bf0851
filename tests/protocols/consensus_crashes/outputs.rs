//! What servers put out in a run.

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::Value;
use splitbrain_core::base::SystemError;
use splitbrain_core::trace::{Event, EventHeader, Interest, NodeEvent, Observer, ScriptEvent};

/// The kinds of the outputs of each step of a server, in order.
#[derive(Default)]
pub struct Steps(Vec<Vec<String>>);

impl Steps {
    /// How often servers said something or did something to their disks: neither timers nor heartbeats.
    pub fn count(&self) -> usize {
        let counts = |kind: &&String| {
            !matches!(kind.as_str(), "init_ok" | "done" | "set_timer" | "cancel_timer" | "heartbeat" | "heartbeat_ok")
        };
        self.0.iter().flatten().filter(counts).count()
    }

    /// How often a message of a kind was said.
    pub fn count_sent(&self, kind: &str) -> usize {
        self.0.iter().flatten().filter(|output| *output == kind).count()
    }
}

/// Collects what servers put out. It begins when a crash is ordered, and ends when another is.
pub struct Collector {
    orders: u32,
    steps: Rc<RefCell<Steps>>,
}

impl Collector {
    /// Collects in `steps`.
    pub fn new(steps: Rc<RefCell<Steps>>) -> Self {
        Self { orders: 0, steps }
    }
}

impl Observer for Collector {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Script(ScriptEvent::Command { text, .. }) => self.orders += u32::from(text.starts_with("crash ")),
            Event::Node(node, NodeEvent::Step { outputs, .. }) if node.is_server() && self.orders == 1 => {
                self.steps.borrow_mut().0.push(kinds(outputs));
            }
            _ => {}
        }
        Ok(())
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}

fn kinds(outputs: &[u8]) -> Vec<String> {
    let lines = outputs.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let kind = |line| {
        let line: Value = serde_json::from_slice(line).expect("a line is JSON");
        line["body"]["type"].as_str().expect("a body has a type").to_owned()
    };
    lines.map(kind).collect()
}
