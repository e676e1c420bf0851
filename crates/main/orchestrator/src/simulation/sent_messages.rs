//! Counts the messages that nodes have sent, by link and type, for `expect messages`.
//!
//! A message counts when it is sent, even if the network loses it. Copies and resets that the network makes do not count.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_proxy::LinkEnds;

/// The numbers of sent messages.
#[derive(Clone, Debug, Default)]
pub struct SentMessages(BTreeMap<String, BTreeMap<LinkEnds, u64>>);

impl SentMessages {
    pub(super) fn note(&mut self, link: LinkEnds, kind: &str) {
        // `entry` would allocate the type for every message.
        if let Some(links) = self.0.get_mut(kind) {
            *links.entry(link).or_default() += 1;
        } else {
            self.0.insert(kind.to_owned(), BTreeMap::from([(link, 1)]));
        }
    }

    /// Returns the number of messages of the selected types on the selected links.
    pub fn count(&self, is_type: impl Fn(&str) -> bool, is_link: impl Fn(LinkEnds) -> bool) -> u64 {
        let links = self.0.iter().filter(|(kind, _)| is_type(kind)).flat_map(|(_, links)| links);
        links.filter(|(link, _)| is_link(**link)).map(|(_, count)| count).sum()
    }

    /// Returns the types of which a message was sent.
    #[must_use]
    pub fn types(&self) -> BTreeSet<&str> {
        self.0.keys().map(String::as_str).collect()
    }
}
