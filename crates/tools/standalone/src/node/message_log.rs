//! Prints the messages that a node sends and receives, for `--debug`.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::is_heartbeat;

use crate::node::options::{RemarkPrinter, ShownMessages};

/// The longest message that `--debug` shows in full, in characters. Copies of logs and large values are longer.
const SHOWN_CHARACTERS: usize = 10_000;

/// The printer of a node's messages.
pub struct MessageLog {
    shown_messages: ShownMessages,
    /// The message that was printed last, so that a broadcast is printed in full only once.
    last_shown: String,
    remarks: RemarkPrinter,
}

impl MessageLog {
    /// Returns a log that prints the selected messages as remarks.
    pub fn new(shown_messages: ShownMessages, remarks: RemarkPrinter) -> Self {
        Self { shown_messages, last_shown: String::new(), remarks }
    }

    /// Prints a message if `--debug` asks for it: `12.034567 s1 -> s2 accept {"ballot":…}`.
    pub fn show(&mut self, now: Time, from: NodeName, to: NodeName, payload: &Payload) {
        let kind = payload.kind();
        match self.shown_messages {
            ShownMessages::None => return,
            ShownMessages::Most if is_heartbeat(kind) => return,
            ShownMessages::Most | ShownMessages::All => {}
        }
        let mut json = Vec::new();
        payload.encode(&mut json);
        let json = String::from_utf8_lossy(&json);
        // The type is already printed before the fields.
        let fields = json.strip_prefix('{').unwrap_or(&json);
        let fields = fields.strip_prefix(&format!("\"type\":\"{kind}\"")).unwrap_or(fields).trim_start_matches(',');
        let shown = match fields.char_indices().nth(SHOWN_CHARACTERS) {
            Some((end, _)) => format!("{}… ({} bytes)", &fields[..end], json.len()),
            None => fields.to_owned(),
        };
        // A message to several servers is printed in full only once.
        let message = format!("{kind} {{{shown}");
        let before = std::mem::replace(&mut self.last_shown, message.clone());
        let message = if before == message { format!("{kind} (same as before)") } else { message };
        (self.remarks)(&format!("{now} {from} -> {to} {message}"));
    }
}
