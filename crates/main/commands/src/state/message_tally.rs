//! Counts equal warnings and failures, so that a loop prints each of them once.

use std::collections::BTreeMap;

/// The most different messages that are counted. Any further one is new each time.
const MAX_MESSAGES: usize = 1_000;

/// How often each message has occurred, by its line in the script and its text.
#[derive(Default)]
pub struct MessageTally(BTreeMap<(usize, String), u64>);

impl MessageTally {
    /// Counts a message. Returns whether it is new.
    pub fn add(&mut self, line: usize, text: &str) -> bool {
        let key = (line, text.to_owned());
        if let Some(count) = self.0.get_mut(&key) {
            *count += 1;
            return false;
        }
        if self.0.len() < MAX_MESSAGES {
            self.0.insert(key, 1);
        }
        true
    }

    /// Forgets all messages. Returns the line, the text and the count of those that have occurred several times.
    pub fn take_repeated(&mut self) -> impl Iterator<Item = (usize, String, u64)> + use<> {
        let counts = std::mem::take(&mut self.0).into_iter();
        counts.filter(|(_, count)| *count > 1).map(|((line, text), count)| (line, text, count))
    }
}
