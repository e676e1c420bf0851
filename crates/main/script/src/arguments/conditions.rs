//! Parameters for the time of an event: the sending of a message, `s1 sends write to s3`, or the death of a node,
//! `s1 dies`.
//!
//! Deliberately missing: what happens at that event.

use std::fmt;

use crate::arguments::kind::{ReadValue, parameter_kinds, with_text};
use crate::arguments::links::ALL_NODES;
use crate::arguments::reader::ArgumentReader;
use crate::reference::{Target, join_targets};
use crate::words::Word;

const SENDS: &str = "sends";
const TO: &str = "to";
/// The words for the two sides of a [`SendingPoint`].
const SIDES: [&str; 2] = ["before", "after"];

/// The event that a command waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WhenCondition {
    /// One of the nodes sends a matching message.
    Sends(Vec<Target>, MessagePattern),
    /// One of the nodes dies, for any reason.
    Dies(Vec<Target>),
}

impl WhenCondition {
    /// Returns the watched nodes, and then the recipients.
    pub fn targets(&self) -> impl Iterator<Item = &Target> {
        let (nodes, recipients) = match self {
            Self::Sends(nodes, message) => (nodes, message.to.as_deref()),
            Self::Dies(nodes) => (nodes, None),
        };
        nodes.iter().chain(recipients.unwrap_or_default())
    }
}

/// Selects messages by their type, and optionally by their recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePattern {
    /// The type of the messages.
    pub kind: String,
    /// The possible recipients of the messages. `None` stands for any recipient.
    pub to: Option<Vec<Target>>,
}

/// A point before or after the sending of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendingPoint {
    /// The sender, if the script names it.
    pub from: Option<Vec<Target>>,
    /// The message, which has at most one recipient.
    pub message: MessagePattern,
    /// Whether the point is after the sending, which is the default.
    pub is_sent: bool,
}

/// Writes the event as scripts do: `s1 sends write to s3`, `s1 dies`.
impl fmt::Display for WhenCondition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sends(from, message) => write!(formatter, "{} {message}", join_targets(from, ",")),
            Self::Dies(nodes) => write!(formatter, "{} dies", join_targets(nodes, ",")),
        }
    }
}

impl fmt::Display for MessagePattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let to = match &self.to {
            Some(nodes) => join_targets(nodes, ","),
            None => ALL_NODES.to_owned(),
        };
        write!(formatter, "{SENDS} {} {TO} {to}", self.kind)
    }
}

parameter_kinds! {
    WhenCondition: WhenCondition, Condition, |_| "A (sends TYPE to B | dies)".to_owned() => |reader, _, word| {
        reader.condition(word).map(with_text)
    };
    SendingPoint: SendingPoint, Phrase, |_| "sends TYPE to B [before|after]".to_owned() => |reader, _, word| {
        reader.sending_point(word)
    };
}

impl<'r> ArgumentReader<'r> {
    /// Parses an event, and the colon after it.
    fn condition(&mut self, word: &Word<'r>) -> Option<WhenCondition> {
        let nodes = self.listed_targets(None, word);
        // The colon may touch the word: `s1 dies:`.
        if self.peek().is_some_and(|word| word.text.split(':').next() == Some("dies")) {
            let dies = self.next_word()?;
            self.cut_at(':', &dies)?;
            return nodes.map(WhenCondition::Dies);
        }
        let sends = match self.word_after(word, SENDS)? {
            sends if sends.text == SENDS => sends,
            other => return self.refuse_rest("sends` or `dies", &other),
        };
        let message = self.message_before_colon(&sends)?;
        let nodes = nodes?;
        if let ([Target::Node(from)], Some([Target::Node(to)])) = (&nodes[..], message.to.as_deref()) {
            self.check_ends(&(from.name, word.range.clone()), &(to.name, word.range.clone()));
        }
        Some(WhenCondition::Sends(nodes, message))
    }

    /// Parses the type and the recipients of a message, which follow `sends`, and the colon after them.
    fn message_before_colon(&mut self, sends: &Word<'r>) -> Option<MessagePattern> {
        let kind = self.word_after(sends, "TYPE to B")?;
        // Only a colon at its end is no part of a type: `tcp:80`.
        if let Some(kind) = kind.text.strip_suffix(':').filter(|kind| !kind.is_empty())
            && self.peek().is_none_or(|word| word.text != TO)
        {
            return Some(self.message_pattern(kind, None));
        }
        let to = self.keyword_after(&kind, TO)?;
        let first = self.word_after(&to, "B")?;
        let mut recipients = self.list_words(&first);
        // The words after the colon belong to the nested command.
        if let Some(last) = recipients.iter().position(|word| word.text.contains(':')) {
            recipients.truncate(last + 1);
        }
        let last = recipients.pop()?;
        recipients.push(self.cut_at(':', &last)?);
        let to = match &recipients[..] {
            [only] if only.text == ALL_NODES => None,
            _ => Some(self.targets(None, &recipients)?),
        };
        Some(self.message_pattern(kind.text, to))
    }

    /// Parses a point before or after the sending of a message.
    fn sending_point(&mut self, word: &Word<'r>) -> ReadValue<SendingPoint> {
        let mut from = None;
        let mut sends = word.clone();
        if word.text != SENDS {
            if !self.known.are_targets(word.text.trim_end_matches(',')) {
                return self.refuse_rest(SENDS, word);
            }
            from = Some(self.listed_targets(None, word)?);
            sends = self.keyword_after(word, SENDS)?;
        }
        let message = self.message_for_one(&sends)?;
        let mut text = match &from {
            Some(senders) => format!("{} {message}", join_targets(senders, ",")),
            None => message.to_string(),
        };
        let side = self.peek().map(|word| word.text).filter(|word| SIDES.contains(word));
        if let Some(side) = side {
            self.next_word();
            text.extend([" ", side]);
        }
        Some((SendingPoint { from, message, is_sent: side != Some("before") }, text))
    }

    /// Parses the type of a message, which follows `sends`, and its recipient, if there is one.
    fn message_for_one(&mut self, sends: &Word<'r>) -> Option<MessagePattern> {
        let kind = self.word_after(sends, "TYPE to B")?;
        if self.peek().is_none_or(|word| SIDES.contains(&word.text)) {
            return Some(self.message_pattern(kind.text, None));
        }
        let to = self.keyword_after(&kind, TO)?;
        let recipient = self.word_after(&to, "B")?;
        let to = match recipient.text {
            ALL_NODES => None,
            _ => Some(vec![self.single_target(None, &recipient)?]),
        };
        Some(self.message_pattern(kind.text, to))
    }

    fn message_pattern(&mut self, kind: &str, to: Option<Vec<Target>>) -> MessagePattern {
        self.parsed.message_types.push(kind.to_owned());
        MessagePattern { kind: kind.to_owned(), to }
    }
}
