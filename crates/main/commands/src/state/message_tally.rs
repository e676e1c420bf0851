//! Counts warnings and failures, so that a loop prints equal ones once, and only the first few similar ones.
//!
//! Messages are similar if their first lines differ only in numbers. Those of different lines are never folded.

use std::collections::BTreeMap;

/// The most different messages that are counted. Any further one is new each time.
const MAX_MESSAGES: usize = 1_000;
/// The most similar messages that are printed for a line in a loop.
const MAX_SIMILAR: u64 = 3;

/// The written line that has caused a message. Events have only the line of the main script.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageSource {
    /// The file and line of a repeated or included command, and the `include` lines that lead to it.
    path: Vec<String>,
    is_repeated: bool,
}

impl MessageSource {
    /// Returns the source for the origin of a statement. It is the same in every round.
    pub fn of(origin: &str) -> Self {
        let (rounds, path): (Vec<_>, _) =
            origin.split(", ").map(str::to_owned).partition(|part| part.starts_with("round "));
        Self { path, is_repeated: !rounds.is_empty() }
    }
}

/// The line in the main script, the source and the text of a message.
type MessageKey = (usize, MessageSource, String);

/// How often each message has occurred.
#[derive(Default)]
pub struct MessageTally {
    printed: BTreeMap<MessageKey, u64>,
    /// For each text without its numbers: the first such message, and how many there were.
    similar: BTreeMap<MessageKey, (String, u64)>,
}

impl MessageTally {
    /// Counts a message. Returns whether it is to be printed.
    pub fn add(&mut self, line: usize, source: &MessageSource, text: &str) -> bool {
        let key = (line, source.clone(), text.to_owned());
        if let Some(count) = self.printed.get_mut(&key) {
            *count += 1;
            return false;
        }
        if self.printed.len() >= MAX_MESSAGES {
            return true;
        }
        if source.is_repeated {
            let shape = first_line(text).replace(|character: char| character.is_ascii_digit() || character == '.', "");
            let (_, count) = self.similar.entry((line, source.clone(), shape)).or_insert_with(|| (text.to_owned(), 0));
            *count += 1;
            if *count > MAX_SIMILAR {
                return false;
            }
        }
        self.printed.insert(key, 1);
        true
    }

    /// Forgets all messages. Returns notes that count those that were not printed, each with its line.
    pub fn take_notes(&mut self, noun: &str) -> Vec<(usize, String)> {
        let Self { printed, similar } = std::mem::take(self);
        let mut notes = Vec::new();
        for ((line, _, text), count) in printed {
            if count > 1 {
                notes.push((line, format!("this {noun} occurred {count} times: {}", first_line(&text))));
            }
        }
        for ((line, ..), (text, count)) in similar {
            if count > MAX_SIMILAR {
                notes.push((line, format!("{} more like this {noun}: {}", count - MAX_SIMILAR, first_line(&text))));
            }
        }
        notes
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}
