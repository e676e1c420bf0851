//! Parameters that name links, messages on links, and groups of nodes for a partition.
//!
//! ```text
//! 0 1                     both directions between 0 and 1
//! 0 -> 1                  from 0 to 1 only
//! 0,1 -> 2                from 0 and from 1 to 2
//! 0 *                     between 0 and all other nodes
//! leader -> *             from the leader to all other nodes
//! write 0 -> 1            messages of the type `write` from 0 to 1
//! next 2 write 0 -> 1     the next two messages of this type
//! ```
//!
//! Deliberately missing: which nodes there are, and which one leads (known only when a script runs).

use std::collections::BTreeSet;
use std::fmt;

use splitbrain_core::base::NodeName;
use splitbrain_core::base::identity::parse_number;

use crate::arguments::choices::{Choices, words_of};
use crate::arguments::kind::{ParameterKind, ReadValue, parameter_kinds, with_text};
use crate::arguments::reader::ArgumentReader;
use crate::parameter::Syntax;
use crate::reference::{ARROW, Role, Target, join_targets, looks_like_a_name};
use crate::words::{Word, WordForm};

/// The links that a command names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkSelector {
    /// The first end, which is the sender if only one direction is meant.
    pub from: LinkEnd,
    /// The second end.
    pub to: LinkEnd,
    /// Whether both directions are meant, or only that from `from` to `to`.
    pub ways: LinkWays,
}

/// One end of the links that a command names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkEnd {
    /// `*`: every node that has joined.
    All,
    /// The nodes, in the order in which they were typed.
    Nodes(Vec<Target>),
}

/// The directions of links that a command names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkWays {
    /// Both directions.
    Both,
    /// Only the direction from the first end to the second: `->`.
    One,
}

/// The word for all nodes as the end of links.
pub(super) const ALL_NODES: &str = "*";
/// The word before a number of messages.
const NEXT: &str = "next";

impl LinkSelector {
    /// Returns the directed links, each once, in ascending order. `all` are the nodes that have joined, and `nodes_of`
    /// returns the nodes of a role or name. A node has no link to itself.
    #[must_use]
    pub fn directed(&self, all: &[NodeName], nodes_of: impl Fn(&Target) -> Vec<NodeName>) -> Vec<(NodeName, NodeName)> {
        let mut links = BTreeSet::new();
        for from in self.from.names(all, &nodes_of) {
            for to in self.to.names(all, &nodes_of) {
                if from == to {
                    continue;
                }
                links.insert((from, to));
                if self.ways == LinkWays::Both {
                    links.insert((to, from));
                }
            }
        }
        links.into_iter().collect()
    }

    /// Returns the two ends if each is a single node.
    #[must_use]
    pub fn single(&self) -> Option<(NodeName, NodeName)> {
        let (LinkEnd::Nodes(from), LinkEnd::Nodes(to)) = (&self.from, &self.to) else { return None };
        let ([Target::Node(from)], [Target::Node(to)]) = (&from[..], &to[..]) else { return None };
        Some((from.name, to.name))
    }
}

impl LinkEnd {
    fn names(&self, all: &[NodeName], nodes_of: impl Fn(&Target) -> Vec<NodeName>) -> Vec<NodeName> {
        let names_of = |target: &Target| match target {
            Target::Node(reference) => vec![reference.name],
            Target::Role(_) | Target::Named(_) | Target::Except(_) => nodes_of(target),
        };
        match self {
            Self::All => all.to_vec(),
            Self::Nodes(targets) => targets.iter().flat_map(names_of).collect(),
        }
    }
}

/// Writes the links as scripts do, with the canonical text of each node.
impl fmt::Display for LinkSelector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.ways {
            LinkWays::Both => write!(formatter, "{} {}", self.from, self.to),
            LinkWays::One => write!(formatter, "{} {ARROW} {}", self.from, self.to),
        }
    }
}

impl fmt::Display for LinkEnd {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => formatter.write_str(ALL_NODES),
            Self::Nodes(targets) => formatter.write_str(&join_targets(targets, ",")),
        }
    }
}

/// The messages that a command names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageSelector {
    /// If set, only this number of further messages on each direction of each link is selected. At least 1.
    pub next: Option<u64>,
    /// If set, only messages of this type are selected.
    pub kind: Option<String>,
    /// The links on which the messages are sent.
    pub links: LinkSelector,
}

/// Writes the messages as scripts do. A number always follows `next`, so that the node after it is not taken for the
/// number.
impl fmt::Display for MessageSelector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(next) = self.next {
            write!(formatter, "{NEXT} {next} ")?;
        }
        if let Some(kind) = &self.kind {
            write!(formatter, "{kind} ")?;
        }
        write!(formatter, "{}", self.links)
    }
}

parameter_kinds! {
    LinkSelector: LinkSelector, Links, |_| "A [->] B".to_owned() => |reader, _, word| reader.links(word).map(with_text);
    /// The links of a [`LinkSelector`], which must not have an arrow.
    BothWays: LinkSelector, Links, |_| "A B".to_owned() => |reader, _, word| {
        let links = reader.links(word)?;
        if links.ways == LinkWays::One {
            let what = format!("cannot be followed by `{ARROW}` in `{}`", reader.typed);
            reader.refuse::<()>(word, &what, "this command affects both directions; remove the arrow");
        }
        Some(with_text(links))
    };
    MessageSelector: MessageSelector, Messages, |_| format!("[{NEXT} [N]] [TYPE] A [->] B") => |reader, _, word| {
        reader.messages(word).map(with_text)
    };
    /// All messages of a [`MessageSelector`], which must not have `next`.
    AllMessages: MessageSelector, Messages, |_| "[TYPE] A [->] B".to_owned() => |reader, _, word| {
        if word.is_keyword(NEXT) {
            let expected = "this command affects all matching messages; to release only some, use `deliver next`";
            let what = format!("cannot be used with `{}`", reader.typed);
            reader.refuse::<()>(word, &what, expected);
        }
        reader.messages(word).map(with_text)
    };
}

/// The partition of nodes into groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Grouping<S> {
    /// Explicit groups, none of which is empty.
    Named(Vec<Vec<Target>>),
    /// A shape, which determines the groups when the command is executed.
    Shape(S),
}

/// Groups of nodes separated by `|`, up to the end of the line; or a word for a shape.
pub struct Groups<S>(S);

impl<S: Choices> ParameterKind for Groups<S> {
    type Value = Grouping<S::Chosen>;
    const SYNTAX: Syntax = Syntax::Groups;

    fn usage(_name: &str) -> String {
        let shapes: String = S::usage("").split('|').map(|shape| format!(" or {shape}")).collect();
        format!("NODE... | NODE...{shapes}")
    }

    fn choices() -> Vec<String> {
        <S as ParameterKind>::choices()
    }

    fn read<'r>(reader: &mut ArgumentReader<'r>, name: &str, word: &Word<'r>) -> ReadValue<Self::Value> {
        let shapes = words_of(&<S as Choices>::choices());
        if shapes.contains(&word.text) && !reader.known.servers.contains_key(word.text) {
            return S::read(reader, name, word).map(|(shape, text)| (Grouping::Shape(shape), text));
        }
        let groups = reader.groups(&shapes, word)?;
        let written: Vec<_> = groups.iter().map(|group| join_targets(group, " ")).collect();
        Some((Grouping::Named(groups), written.join(" | ")))
    }
}

impl<'r> ArgumentReader<'r> {
    /// Parses links: one end, optionally an arrow, and the other end.
    pub(super) fn links(&mut self, first: &Word<'r>) -> Option<LinkSelector> {
        let from = self.link_end(first);
        let Some(mut second) = self.next_word() else {
            let (before, missing) = if self.line.is_standalone() {
                // The first end is the node of the console, which is not typed.
                (self.typed, "DEST")
            } else if first.text.ends_with(',') {
                (&self.line.text[first.range.start..self.words.end], "B")
            } else {
                (first.text, "B")
            };
            self.report_missing_after(&Word::at(first.range.start, before), missing);
            return None;
        };
        let mut ways = LinkWays::Both;
        if second.text == ARROW {
            ways = LinkWays::One;
            second = self.word_after(&second, "B")?;
        }
        let to = self.link_end(&second);
        // `?` comes only here, so that errors at both ends are reported.
        let links = LinkSelector { from: from?, to: to?, ways };
        if let Some((from, to)) = links.single() {
            self.check_ends(&(from, first.range.clone()), &(to, second.range));
        }
        Some(links)
    }

    /// Parses one end of links: a node, several separated by commas, or `*`.
    fn link_end(&mut self, word: &Word<'r>) -> Option<LinkEnd> {
        if word.text != ARROW
            && let Some((one, other)) = word.text.split_once(ARROW)
        {
            let expected = format!("expected spaces around the arrow: `{one} {ARROW} {other}`");
            self.refuse::<()>(word, "is not a valid link endpoint", expected);
            self.skip_rest();
            return None;
        }
        if word.text == ALL_NODES {
            return Some(LinkEnd::All);
        }
        let words = self.list_words(word);
        self.targets(None, &words).map(LinkEnd::Nodes)
    }

    /// Parses links, optionally with the number and the type of messages before them.
    fn messages(&mut self, first: &Word<'r>) -> Option<MessageSelector> {
        const MISSING: &str = "[TYPE] A [->] B";
        let first = &self.cut_keyword(first, |name| name == NEXT).unwrap_or_else(|| first.clone());
        let mut word = first.clone();
        let mut next = None;
        if first.text == NEXT {
            word = self.word_after(first, MISSING)?;
            next = Some(1);
            // A number after `next` is a count unless an arrow follows: `next 2 -> 3` is the next message from 2 to 3.
            if let Some(count) = parse_number(word.text)
                && self.peek().is_none_or(|following| following.text != ARROW)
            {
                if count == 0 {
                    self.refuse::<()>(&word, "is not a valid message count", "expected 1 or more");
                    next = None;
                } else {
                    next = Some(u64::from(count));
                }
                word = self.word_after(&word, MISSING)?;
            }
        }
        if !self.is_message_type(word.text) {
            return Some(MessageSelector { next, kind: None, links: self.links(&word)? });
        }
        let kind = word.text.to_owned();
        self.parsed.message_types.push(kind.clone());
        let first = self.word_after(&word, "A [->] B")?;
        Some(MessageSelector { next, kind: Some(kind), links: self.links(&first)? })
    }

    /// Returns whether the word that was just read is a message type, and not the first end of links.
    pub(super) fn is_message_type(&self, word: &str) -> bool {
        if !self.known.are_targets(word) {
            return looks_like_a_name(word);
        }
        // A user's program may have messages of this type. They are meant if two more ends follow.
        let may_be_type = Role::of(word) == Some(Role::Follower) || self.known.servers.contains_key(word);
        let mut ahead = self.words.clone();
        let mut ends = 0;
        let mut previous = word;
        while let Some(Word { text, .. }) = ahead.next(WordForm::Plain) {
            let continues = text == ARROW || text.starts_with(',') || previous.ends_with(',');
            if !continues && text != ALL_NODES && !self.known.are_targets(text.trim_end_matches(',')) {
                break;
            }
            if !continues {
                ends += 1;
            }
            previous = text;
        }
        may_be_type && ends >= 2
    }

    /// Parses groups of nodes separated by `|`. A single word that is no node is reported as an unknown one of the
    /// `shapes`.
    fn groups(&mut self, shapes: &[&'static str], first: &Word<'r>) -> Option<Vec<Vec<Target>>> {
        let words: Vec<_> = self.take_rest(first).iter().flat_map(split_at_bars).collect();
        let mut groups: Vec<Vec<Target>> = Vec::new();
        let mut is_valid = true;
        for group in words.split(|word| word.text == "|") {
            groups.push(Vec::new());
            // An exclusion is one target that consists of all words of its group.
            let words_per_target = if self.find_except(group).is_some() { group.len() } else { 1 };
            for member in group.chunks(words_per_target) {
                let is_last_word = words.last().is_some_and(|last| last.range == member[0].range);
                let is_only_target = is_last_word && groups.len() == 1 && groups[0].is_empty();
                if is_only_target && looks_like_a_name(member[0].text) {
                    self.report_invalid_choice(shapes, &member[0]);
                    return None;
                }
                let Some(target) = self.targets(None, member).and_then(|mut targets| targets.pop()) else {
                    is_valid = false;
                    continue;
                };
                if groups.iter().flatten().any(|other| self.known.overlap(other, &target)) {
                    self.refuse::<()>(&member[0], "is named twice in the partition", "a node can be in only one group");
                    is_valid = false;
                }
                groups.last_mut().expect("one was just added").push(target);
            }
        }
        if !is_valid {
            return None;
        }
        if groups.iter().any(Vec::is_empty) {
            let expected = "each group needs at least one node; separate groups with `|`";
            return self.refuse_as(first, "the partition has an empty group", expected);
        }
        Some(groups)
    }
}

/// Splits a word so that each `|` is a word of its own.
fn split_at_bars<'l>(word: &Word<'l>) -> Vec<Word<'l>> {
    let mut words = Vec::new();
    for part in word.split('|') {
        if part.range.start > word.range.start {
            words.push(Word::at(part.range.start - 1, "|"));
        }
        // An empty word is a node that is missing next to a comma, which is reported.
        if !part.text.is_empty() || word.text.is_empty() {
            words.push(part);
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reference::{NodeReference, Numbering};

    const S: fn(u32) -> NodeName = NodeName::server;
    const C: fn(u32) -> NodeName = NodeName::client;

    fn end(names: &[NodeName]) -> LinkEnd {
        let reference =
            |name: &NodeName| Target::Node(NodeReference { name: *name, numbering: Numbering::Common, alias: None });
        LinkEnd::Nodes(names.iter().map(reference).collect())
    }

    #[test]
    fn directed_links_have_no_duplicates_or_self_loops() {
        let all = [S(0), S(1), C(2), C(3)];
        let links = |from, to, ways| LinkSelector { from, to, ways }.directed(&all, |_| vec![S(1), S(0)]);
        assert_eq!(links(end(&[S(0)]), end(&[S(1)]), LinkWays::One), [(S(0), S(1))]);
        assert_eq!(links(end(&[S(0)]), end(&[S(1)]), LinkWays::Both), [(S(0), S(1)), (S(1), S(0))]);
        let star = links(end(&[S(0)]), LinkEnd::All, LinkWays::One);
        assert_eq!(star, [(S(0), S(1)), (S(0), C(2)), (S(0), C(3))]);
        assert_eq!(links(LinkEnd::All, LinkEnd::All, LinkWays::Both).len(), 4 * 3);
        assert_eq!(links(end(&[C(2)]), end(&[C(3), S(1)]), LinkWays::One), [(C(2), S(1)), (C(2), C(3))]);
        assert_eq!(links(end(&[S(0), S(1)]), end(&[S(1), S(0)]), LinkWays::Both).len(), 2);
        let leaders = LinkEnd::Nodes(vec![Target::Role(Role::Leader)]);
        assert_eq!(links(leaders, end(&[C(2)]), LinkWays::One), [(S(0), C(2)), (S(1), C(2))]);
    }

    #[test]
    fn links_are_displayed_in_script_syntax() {
        let text = |from, to, ways| LinkSelector { from, to, ways }.to_string();
        assert_eq!(text(end(&[S(0), S(1)]), end(&[C(7)]), LinkWays::One), "0,1 -> 7");
        assert_eq!(text(LinkEnd::All, end(&[S(1)]), LinkWays::Both), "* 1");
    }
}
