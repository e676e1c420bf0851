//! The messages that wait on held links.

use std::collections::BTreeMap;

use splitbrain_proxy::LinkEnds;

use crate::queue::MessageDue;

/// The held messages of each link, in the order in which they are sent on: those that had arrived come first.
#[derive(Debug, Default)]
pub(super) struct HeldMessages(BTreeMap<LinkEnds, Vec<HeldMessage>>);

/// A message that waits on a held link.
#[derive(Debug)]
pub(super) struct HeldMessage {
    pub message: MessageDue,
    /// Whether the message had reached the end of its link when it was held. Otherwise it was held when it was sent.
    pub has_arrived: bool,
}

impl HeldMessages {
    /// Adds a message after all others of its link that were held at the same end.
    pub fn add(&mut self, message: MessageDue, has_arrived: bool) {
        let held = self.0.entry(message.link()).or_default();
        let index = if has_arrived { held.partition_point(|other| other.has_arrived) } else { held.len() };
        held.insert(index, HeldMessage { message, has_arrived });
    }

    /// Takes the messages of a link that are `wanted`.
    pub fn take(&mut self, link: LinkEnds, mut wanted: impl FnMut(&MessageDue) -> bool) -> Vec<HeldMessage> {
        let Some(held) = self.0.get_mut(&link) else { return Vec::new() };
        held.extract_if(.., |held| wanted(&held.message)).collect()
    }

    pub fn links(&self) -> Vec<LinkEnds> {
        self.0.keys().copied().collect()
    }

    pub fn count(&self) -> u64 {
        self.0.values().map(|held| held.len() as u64).sum()
    }

    pub fn all(&self) -> impl Iterator<Item = &MessageDue> {
        self.0.values().flatten().map(|held| &held.message)
    }
}
