//! The outputs of a machine, and the order of writing and sending that makes them safe.
//!
//! The outputs of a step take effect in this order, whatever order the machine added them in:
//! 1. records, in their order, which are written to the disk together, as one frame;
//! 2. messages that are sent early, which wait for nothing;
//! 3. the sync, if there is a record, after which the records survive a loss of power;
//! 4. everything else, in its order: messages, timers, completions.
//!
//! An ordinary message therefore never leaves before the records that it reports are durable, and no machine can forget
//! a sync.

use std::borrow::Cow;

use crate::base::{NodeName, Span};
use crate::machine::{Message, Payload};
use crate::wire::{Completion, Request, Response};

/// An output of a machine. Outputs take effect in their order.
#[derive(Clone, Debug)]
pub enum Output {
    /// Write a record, which the machine receives when it is restarted.
    Persist(Vec<u8>),
    /// Make all records so far durable before any later output takes effect.
    Sync,
    /// Send a message.
    Send {
        /// The recipient.
        to: NodeName,
        /// The message.
        payload: Payload,
    },
    /// Send a message before this step's records are durable: see [`Outputs::send_early`].
    SendEarly {
        /// The recipient.
        to: NodeName,
        /// The message.
        payload: Payload,
    },
    /// Set a timer. It replaces one with the same name.
    SetTimer {
        /// The name of the timer.
        id: Cow<'static, str>,
        /// The time from now until the timer fires.
        after: Span,
    },
    /// Cancel a timer, if it is set.
    CancelTimer {
        /// The name of the timer.
        id: Cow<'static, str>,
    },
    /// Report to the master how an invoked operation has ended.
    Complete(Completion),
}

/// The outputs of one step.
#[derive(Debug, Default)]
pub struct Outputs {
    records: Vec<Vec<u8>>,
    early: Vec<Output>,
    others: Vec<Output>,
}

impl Outputs {
    /// Writes a record. It is durable before any message of this step leaves, except those of
    /// [`send_early`](Self::send_early).
    pub fn persist(&mut self, record: Vec<u8>) {
        self.records.push(record);
    }

    /// Sends a request to a server.
    pub fn request(&mut self, to: NodeName, request: Request) {
        self.send(to, Payload::request(request));
    }

    /// Answers a client.
    pub fn respond(&mut self, to: NodeName, response: Response) {
        self.send(to, Payload::response(response));
    }

    /// Answers one session of a client. On standalone nodes, a later session under the same client name does not
    /// receive the answer.
    pub fn respond_in(&mut self, session: u64, to: NodeName, response: Response) {
        self.send(to, Payload::answer(session, response));
    }

    /// Sends a message of the protocol.
    pub fn send_message(&mut self, to: NodeName, message: impl Message) {
        self.send(to, Payload::peer(message));
    }

    /// Sends a payload that may be shared with other recipients.
    pub fn send(&mut self, to: NodeName, payload: Payload) {
        self.others.push(Output::Send { to, payload });
    }

    /// Sends a payload without waiting for the disk. This is only for messages that do no harm if this node loses power
    /// and forgets them. Other servers would rely on any other message, such as a vote or an acknowledgement, and this
    /// node could contradict it later.
    pub fn send_early(&mut self, to: NodeName, payload: Payload) {
        self.early.push(Output::SendEarly { to, payload });
    }

    /// Sets a timer.
    pub fn set_timer(&mut self, id: &'static str, after: Span) {
        self.others.push(Output::SetTimer { id: id.into(), after });
    }

    /// Cancels a timer.
    pub fn cancel_timer(&mut self, id: &'static str) {
        self.others.push(Output::CancelTimer { id: id.into() });
    }

    /// Reports how an invoked operation has ended.
    pub fn complete(&mut self, completion: Completion) {
        self.others.push(Output::Complete(completion));
    }

    /// Adds an output that was drained before, at its place in the order. Syncs are left out, because
    /// [`drain`](Self::drain) adds one if there are records.
    pub fn put(&mut self, output: Output) {
        match output {
            Output::Persist(record) => self.records.push(record),
            Output::SendEarly { .. } => self.early.push(output),
            Output::Sync => {}
            Output::Send { .. } | Output::SetTimer { .. } | Output::CancelTimer { .. } | Output::Complete(_) => {
                self.others.push(output);
            }
        }
    }

    /// Removes the messages for which `keep` returns false. It gets them in the order in which they would leave.
    #[doc(hidden)]
    pub fn retain_messages(&mut self, mut keep: impl FnMut(NodeName, &Payload) -> bool) {
        for outputs in [&mut self.early, &mut self.others] {
            outputs.retain(|output| match output {
                Output::Send { to, payload } | Output::SendEarly { to, payload } => keep(*to, payload),
                _ => true,
            });
        }
    }

    /// Returns the number of outputs.
    pub fn count(&self) -> usize {
        self.records.len() + self.early.len() + self.others.len()
    }

    /// Removes all outputs, in the order in which they take effect.
    pub fn drain(&mut self) -> impl Iterator<Item = Output> + '_ {
        let (records, others) = self.drain_records();
        records.map(Output::Persist).chain(others)
    }

    /// Removes all outputs in the order in which they take effect, with the records apart from the outputs after them.
    #[doc(hidden)]
    pub fn drain_records(&mut self) -> (impl Iterator<Item = Vec<u8>> + '_, impl Iterator<Item = Output> + '_) {
        let sync = (!self.records.is_empty()).then_some(Output::Sync);
        let after_records = self.early.drain(..).chain(sync).chain(self.others.drain(..));
        (self.records.drain(..), after_records)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(outputs: &mut Outputs) -> Vec<String> {
        let shown = |output| match output {
            Output::Persist(record) => format!("persist {}", String::from_utf8(record).unwrap()),
            Output::Sync => "sync".to_owned(),
            Output::Send { payload, .. } => format!("send {}", payload.kind()),
            Output::SendEarly { payload, .. } => format!("early {}", payload.kind()),
            Output::SetTimer { id, .. } => format!("set {id}"),
            Output::CancelTimer { id } => format!("cancel {id}"),
            Output::Complete(_) => "complete".to_owned(),
        };
        outputs.drain().map(shown).collect()
    }

    #[test]
    fn records_are_synced_before_messages_are_sent() {
        let to = NodeName::server(1);
        let mut outputs = Outputs::default();
        outputs.send(to, Payload::text("answer", "{}"));
        outputs.persist(b"a".to_vec());
        outputs.set_timer("t", Span(1));
        outputs.send_early(to, Payload::text("write", "{}"));
        outputs.persist(b"b".to_vec());
        outputs.cancel_timer("t");
        let expected = ["persist a", "persist b", "early write", "sync", "send answer", "set t", "cancel t"];
        assert_eq!(order(&mut outputs), expected);
        assert!(order(&mut outputs).is_empty(), "the next step begins with nothing");
    }

    #[test]
    fn reinserted_outputs_keep_their_order() {
        let to = NodeName::server(1);
        let mut first = Outputs::default();
        first.send(to, Payload::text("answer", "{}"));
        first.cancel_timer("t");
        first.send_early(to, Payload::text("write", "{}"));
        first.persist(b"a".to_vec());
        let mut again = Outputs::default();
        for output in first.drain() {
            again.put(output);
        }
        assert_eq!(order(&mut again), ["persist a", "early write", "sync", "send answer", "cancel t"]);
    }

    #[test]
    fn a_step_without_records_has_no_sync() {
        let mut outputs = Outputs::default();
        outputs.send(NodeName::server(1), Payload::text("answer", "{}"));
        assert_eq!(order(&mut outputs), ["send answer"]);
    }
}
