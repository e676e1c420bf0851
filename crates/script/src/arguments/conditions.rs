//! Parameters for the time of an event: the sending of a message, `s1 sends write to s3`, or the death of a node,
//! `s1 dies`.
//!
//! Deliberately missing: what happens at that event.

use std::fmt;

use splitbrain_core::base::NodeName;

use crate::arguments::kind::{ReadValue, parameter_kinds, with_text};
use crate::arguments::links::EVERYBODY;
use crate::arguments::reader::ArgumentReader;
use crate::reference::NodeReference;
use crate::words::Word;

/// The event that a command waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WhenCondition {
    /// The node sends a matching message.
    Sends(NodeReference, MessagePattern),
    /// The node dies, for any reason.
    Dies(NodeReference),
}

/// Selects messages by their type, and optionally by their recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePattern {
    /// The type of the messages.
    pub kind: String,
    /// The recipient of the messages. `None` stands for any recipient.
    pub to: Option<NodeReference>,
}

/// A point before or after the sending of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendingPoint {
    /// The message.
    pub message: MessagePattern,
    /// Whether the point is after the sending, which is the default.
    pub is_sent: bool,
}

impl MessagePattern {
    /// Returns the recipient, unless any recipient matches.
    #[must_use]
    pub fn recipient(&self) -> Option<NodeName> {
        self.to.as_ref().map(|reference| reference.name)
    }
}

/// Writes the event as scripts do: `s1 sends write to s3`, `s1 dies`.
impl fmt::Display for WhenCondition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sends(from, message) => write!(formatter, "{from} {message}"),
            Self::Dies(node) => write!(formatter, "{node} dies"),
        }
    }
}

impl fmt::Display for MessagePattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let to = self.to.as_ref().map_or_else(|| EVERYBODY.to_owned(), |node| node.to_string());
        write!(formatter, "sends {} to {to}", self.kind)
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
        let node = self.known_node(None, word);
        // The colon may touch the word: `s1 dies:`.
        if self.peek().is_some_and(|word| word.text.split(':').next() == Some("dies")) {
            let dies = self.next_word()?;
            self.cut_at(':', &dies)?;
            return node.map(WhenCondition::Dies);
        }
        let sends = match self.word_behind(word, "sends")? {
            sends if sends.text == "sends" => sends,
            other => return self.refuse_rest("sends` or `dies", &other),
        };
        let message = self.message_pattern(&sends, Some(':'))?;
        let node = node?;
        if let Some(to) = message.recipient() {
            self.check_ends(&(node.name, word.range.clone()), &(to, word.range.clone()));
        }
        Some(WhenCondition::Sends(node, message))
    }

    /// Parses a point before or after the sending of a message.
    fn sending_point(&mut self, word: &Word<'r>) -> ReadValue<SendingPoint> {
        if word.text != "sends" {
            return self.refuse_rest("sends", word);
        }
        let message = self.message_pattern(word, None)?;
        let side = self.peek().map(|word| word.text).filter(|word| ["before", "after"].contains(word));
        let mut text = message.to_string();
        if let Some(side) = side {
            self.next_word();
            text.extend([" ", side]);
        }
        Some((SendingPoint { message, is_sent: side != Some("before") }, text))
    }

    /// Parses the type and the recipient of a message, which follow `sends`. If `end` is given, that character must
    /// follow them.
    fn message_pattern(&mut self, sends: &Word<'r>, end: Option<char>) -> Option<MessagePattern> {
        let kind = self.word_behind(sends, "TYPE to B")?;
        let to = self.keyword_behind(&kind, "to")?;
        let mut recipient = self.word_behind(&to, "B")?;
        if let Some(end) = end {
            recipient = self.cut_at(end, &recipient)?;
        }
        let to = match recipient.text {
            EVERYBODY => None,
            _ => Some(self.known_node(None, &recipient)?),
        };
        self.parsed.message_types.push(kind.text.to_owned());
        Some(MessagePattern { kind: kind.text.to_owned(), to })
    }
}
