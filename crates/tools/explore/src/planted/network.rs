//! Bugs of the network: messages that arrive under the name of another server, and a link that stays cut.

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::Payload;

use crate::planted::nodes::NodeBug;

/// Delivers every other message between servers under the name of the server that sent the one before it.
#[derive(Default)]
pub struct MisnamesSenders {
    last: Option<NodeName>,
}

impl NodeBug for MisnamesSenders {
    fn change_message(&mut self, from: &mut NodeName, _message: &mut Payload) -> bool {
        if from.is_server() {
            match self.last.take() {
                Some(other) => *from = other,
                None => self.last = Some(*from),
            }
        }
        true
    }
}

/// How many messages of the first server arrive at each other server.
const MESSAGES: u32 = 3;

/// Loses the later messages of the first server, as if a link that was cut were never restored.
#[derive(Default)]
pub struct KeepsCut {
    /// How many messages of the first server were to be delivered.
    arrived: u32,
}

impl NodeBug for KeepsCut {
    fn change_message(&mut self, from: &mut NodeName, _message: &mut Payload) -> bool {
        let is_first = *from == NodeName::server(1);
        self.arrived += u32::from(is_first);
        !is_first || self.arrived <= MESSAGES
    }
}
