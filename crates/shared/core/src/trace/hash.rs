//! The trace hash. Two runs with the same hash had the same events, in the same order, to the byte.

use std::cell::RefCell;
use std::fmt::Display;
use std::rc::Rc;

use serde::Serialize;
use xxhash_rust::xxh3::Xxh3;

use crate::base::SystemError;
use crate::trace::event::FieldVisitor;
use crate::trace::{Event, EventHeader, Interest, Observer};
use crate::wire::json::write_json;

/// Hashes every event with XXH3 (128 bits). Clones share one hash: one observes the run, and another returns the
/// result.
#[derive(Clone, Default)]
pub struct TraceHash {
    state: Rc<RefCell<Xxh3>>,
}

impl TraceHash {
    /// Returns the hash of all events so far, as 32 hexadecimal digits.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{:032x}", self.value())
    }

    /// Returns the hash of all events so far.
    #[must_use]
    pub fn value(&self) -> u128 {
        self.state.borrow().digest128()
    }
}

impl Observer for TraceHash {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut state = self.state.borrow_mut();
        // The number of the event is left out: it follows from the order.
        state.hashed_number(header.at.0);
        event.visit(&mut *state);
        Ok(())
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}

/// Hashes the fields of an event. The length of a string is hashed before it, so that no two sequences of fields hash
/// the same bytes.
impl FieldVisitor for Xxh3 {
    fn kind(&mut self, number: u8, _name: &str) -> &mut Self {
        self.update(&[number]);
        self
    }

    fn json(&mut self, name: &str, value: &impl Serialize) -> &mut Self {
        let mut json = Vec::new();
        write_json(&mut json, value);
        self.line(name, &json)
    }

    fn line(&mut self, _name: &str, line: &[u8]) -> &mut Self {
        self.hashed_number(line.len() as u64).update(line);
        self
    }

    fn lines(&mut self, name: &str, lines: &[u8]) -> &mut Self {
        self.line(name, lines)
    }

    fn hashed(&mut self, text: impl Display) -> &mut Self {
        self.line("", text.to_string().as_bytes())
    }

    fn hashed_number(&mut self, number: u64) -> &mut Self {
        self.update(&number.to_le_bytes());
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{NodeName, Time};
    use crate::trace::{NodeEvent, ScriptEvent, StepMessages};
    use crate::wire::StateChange;

    fn hash(events: &[(u64, Event<'_>)]) -> String {
        let mut hash = TraceHash::default();
        for ((at, event), number) in events.iter().zip(1..) {
            hash.observe(EventHeader { event: number, at: Time(*at) }, event).unwrap();
        }
        hash.text()
    }

    #[test]
    fn different_events_give_different_hashes() {
        let (messages, changes) = (StepMessages::default(), StateChange::default());
        let step = |line, outputs| {
            Event::Node(
                NodeName::server(1),
                NodeEvent::Step {
                    now: Time(0),
                    messages: &messages,
                    line,
                    outputs,
                    changes: &changes,
                    log: "",
                    log_bytes: None,
                },
            )
        };
        let runs = [
            hash(&[(0, step(b"ab", b"c"))]),
            hash(&[(0, step(b"a", b"bc"))]),
            hash(&[(1, step(b"ab", b"c"))]),
            hash(&[(0, step(b"ab", b"c")), (0, step(b"ab", b"c"))]),
            hash(&[(0, ScriptEvent::Printed { text: "abc" }.into())]),
            hash(&[(0, ScriptEvent::Answered { text: "abc" }.into())]),
            hash(&[(0, Event::Begun { seed: 1 })]),
            hash(&[(0, Event::Begun { seed: 2 })]),
            hash(&[]),
        ];
        for (index, run) in runs.iter().enumerate() {
            assert!(!runs[..index].contains(run), "{index}");
        }
    }
}
