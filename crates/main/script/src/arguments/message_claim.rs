//! Claims about the number of messages that nodes have sent.
//!
//! ```text
//! messages < 100                        all messages
//! messages append >= 2                  those of one type
//! messages append s1 -> * >= 2          those on some links, which are written as for `drop`
//! messages append <= 4 since first      those since the `async` operation `first` began
//! ```

use std::fmt;

use crate::arguments::comparison::{NumberCondition, is_operator};
use crate::arguments::links::{LinkEnd, LinkSelector};
use crate::arguments::reader::ArgumentReader;
use crate::reference::Target;
use crate::words::Word;

/// The word before the operation at which a count begins.
const SINCE: &str = "since";

/// A claim about the number of messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageCountClaim {
    /// The type of the messages. `None` stands for all types.
    pub kind: Option<String>,
    /// The links on which the messages are sent. `None` stands for all links.
    pub links: Option<LinkSelector>,
    /// The condition for their number.
    pub wanted: NumberCondition,
    /// The name of the operation at whose start the count begins.
    pub since: Option<String>,
}

impl MessageCountClaim {
    /// Returns the nodes, roles and names at both ends of the links.
    pub fn ends(&self) -> impl Iterator<Item = &Target> {
        self.links.iter().flat_map(|links| [&links.from, &links.to]).flat_map(|end| match end {
            LinkEnd::All => [].as_slice(),
            LinkEnd::Nodes(targets) => targets.as_slice(),
        })
    }
}

/// Writes the claim as scripts do.
impl fmt::Display for MessageCountClaim {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("messages")?;
        if let Some(kind) = &self.kind {
            write!(formatter, " {kind}")?;
        }
        if let Some(links) = &self.links {
            write!(formatter, " {links}")?;
        }
        write!(formatter, " {}", self.wanted)?;
        if let Some(operation) = &self.since {
            write!(formatter, " {SINCE} {operation}")?;
        }
        Ok(())
    }
}

impl<'r> ArgumentReader<'r> {
    /// Parses `messages [TYPE] [A [->] B] == N [since NAME]`.
    pub(super) fn message_claim(&mut self, subject: &Word<'r>) -> Option<MessageCountClaim> {
        let mut last = subject.clone();
        let mut next = self.word_before_operator();
        let mut kind = None;
        if let Some(word) = next.take_if(|word| self.is_message_type(word.text)) {
            if self.reports_missing_spaces(&word) {
                return None;
            }
            next = self.word_before_operator();
            // This looks like `leader count`, but would count the messages of a type with that name.
            if word.text == "count" && next.is_none() {
                return self.refuse(&word, "is not needed after `messages`", "remove this word");
            }
            self.parsed.message_types.push(word.text.to_owned());
            kind = Some(word.text.to_owned());
            last = word;
        }
        let mut links = None;
        if let Some(first) = next {
            if self.peek().is_some_and(|word| is_operator(word.text)) {
                let node = first.text;
                let expected =
                    format!("write `{node} -> *` for the messages that it sends, or `* -> {node}` for those to it");
                return self.refuse(&first, "is only one end of a link", expected);
            }
            links = Some(self.links(&first)?);
            last = Word::at(first.range.start, &self.line.text[first.range.start..self.words.end]);
        }
        let wanted = self.number_condition(&last)?;
        let keyword = self.peek().filter(|word| word.is_keyword(SINCE));
        let since = match keyword {
            Some(keyword) => Some(self.since_clause(&keyword)?),
            None => None,
        };
        Some(MessageCountClaim { kind, links, wanted, since })
    }

    /// Returns the next word, unless that is the operator.
    fn word_before_operator(&mut self) -> Option<Word<'r>> {
        if self.peek()?.text.starts_with(['=', '!', '<', '>']) {
            return None;
        }
        self.next_word()
    }

    /// Parses `since NAME`, and returns the name.
    fn since_clause(&mut self, first: &Word<'r>) -> Option<String> {
        let keyword = self.cut_keyword(first, |name| name == SINCE).or_else(|| self.next_word())?;
        let name = self.word_after(&keyword, "NAME")?;
        if !self.has_begun(&name) {
            return None;
        }
        Some(name.text.to_owned())
    }
}
