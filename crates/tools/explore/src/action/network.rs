//! The actions that inject and heal network faults, and the links and messages that they select.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_core::base::{NodeName, Span};

/// The delay of a link without a fault.
const DEFAULT_DELAY: Span = Span::milliseconds(1);

/// A network fault, or the end of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkAction {
    /// `cut s1 s2,s3`
    Cut(SelectedLinks),
    /// `mend s1 s2,s3`
    Mend(SelectedLinks),
    /// `drop vote s1 -> *`
    Drop(SelectedMessages),
    /// `deliver vote s1 -> *`
    Deliver(SelectedMessages),
    /// `hold vote s1 -> *`
    Hold(SelectedMessages),
    /// `release vote s1 -> *`
    Release(SelectedMessages),
    /// `drop next 1 vote s1 -> *`
    DropNext(SelectedMessages),
    /// `hold next 1 vote s1 -> *`
    HoldNext(SelectedMessages),
    /// `deliver next 2 vote s1 -> s2`
    DeliverNext { count: usize, messages: SelectedMessages },
    /// `duplicate next 1 vote s1 -> * 100% after 3ms`
    DuplicateNext { messages: SelectedMessages, lag: Option<Span> },
    /// `loss * * 5%`
    Loss { percent: u8 },
    /// `duplicate * * 30% after 3ms`
    Duplicate { percent: u8, lag: Option<Span> },
    /// `delay s1 * 5ms`, or with jitter, which also reorders messages: `delay * * 5ms jitter 4ms order any`
    Delay { nodes: SelectedNodes, delay: Span, jitter: Option<Span> },
    /// `rate * * 10mbit`, which also splits TCP data into segments.
    Rate { megabits: u32 },
    /// `reset s1 s2`
    ResetConnections(SelectedLinks),
    /// `network reset`
    Reset,
}

impl LinkAction {
    pub(super) fn undo(&self) -> Option<Self> {
        match self {
            Self::Cut(links) => Some(Self::Mend(links.clone())),
            Self::Drop(messages) => Some(Self::Deliver(messages.clone())),
            Self::Hold(messages) => Some(Self::Release(messages.clone())),
            Self::Loss { percent: 0 } | Self::Duplicate { percent: 0, .. } => None,
            Self::Loss { .. } => Some(Self::Loss { percent: 0 }),
            Self::Duplicate { .. } => Some(Self::Duplicate { percent: 0, lag: None }),
            Self::Delay { delay: DEFAULT_DELAY, jitter: None, .. } => None,
            Self::Delay { nodes, .. } => Some(Self::Delay { nodes: nodes.clone(), delay: DEFAULT_DELAY, jitter: None }),
            // These end with the message that they hit. The nemesis finds a held message in the cluster.
            Self::DropNext(_) | Self::HoldNext(_) | Self::DuplicateNext { .. } => None,
            // It lasts until the network is reset.
            Self::Rate { .. } => None,
            // Programs reconnect without help.
            Self::ResetConnections(_) => None,
            Self::Mend(_) | Self::Deliver(_) | Self::Release(_) | Self::DeliverNext { .. } | Self::Reset => None,
        }
    }

    pub(super) fn command(&self) -> &'static str {
        match self {
            Self::Cut(_) => "cut",
            Self::Mend(_) => "mend",
            Self::Drop(_) | Self::DropNext(_) => "drop",
            Self::Deliver(_) | Self::DeliverNext { .. } => "deliver",
            Self::Hold(_) | Self::HoldNext(_) => "hold",
            Self::Release(_) => "release",
            Self::Loss { .. } => "loss",
            Self::Duplicate { .. } | Self::DuplicateNext { .. } => "duplicate",
            Self::Delay { .. } => "delay",
            Self::ResetConnections(_) => "reset",
            Self::Rate { .. } => "rate",
            Self::Reset => "network",
        }
    }
}

impl Display for LinkAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.command())?;
        match self {
            Self::Cut(links) | Self::Mend(links) | Self::ResetConnections(links) => write!(f, " {links}"),
            Self::Drop(messages) | Self::Deliver(messages) | Self::Hold(messages) | Self::Release(messages) => {
                write!(f, " {messages}")
            }
            Self::DropNext(messages) | Self::HoldNext(messages) => write!(f, " next 1 {messages}"),
            Self::DeliverNext { count, messages } => write!(f, " next {count} {messages}"),
            Self::DuplicateNext { messages, lag: None } => write!(f, " next 1 {messages} 100%"),
            Self::DuplicateNext { messages, lag: Some(lag) } => write!(f, " next 1 {messages} 100% after {lag}"),
            Self::Loss { percent } | Self::Duplicate { percent, lag: None } => write!(f, " * * {percent}%"),
            Self::Duplicate { percent, lag: Some(lag) } => write!(f, " * * {percent}% after {lag}"),
            Self::Delay { nodes, delay, jitter } => {
                // `Span` would write zero as `0s`.
                if *delay == Span(0) { write!(f, " {nodes} * 0ms") } else { write!(f, " {nodes} * {delay}") }?;
                jitter.map_or(Ok(()), |jitter| write!(f, " jitter {jitter} order any"))
            }
            Self::Rate { megabits } => write!(f, " * * {megabits}mbit"),
            Self::Reset => f.write_str(" reset"),
        }
    }
}

/// The messages on some links: `vote s1 -> *`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectedMessages {
    /// The message type. `None` selects all types.
    pub kind: Option<Arc<str>>,
    pub links: SelectedLinks,
}

/// Selects all messages on the links.
impl From<SelectedLinks> for SelectedMessages {
    fn from(links: SelectedLinks) -> Self {
        Self { kind: None, links }
    }
}

impl Display for SelectedMessages {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(kind) = &self.kind {
            write!(f, "{kind} ")?;
        }
        self.links.fmt(f)
    }
}

/// The links between two sets of nodes: `s1 s2,s3` in both directions, `s1 -> s2,s3` in one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectedLinks {
    pub from: SelectedNodes,
    pub to: SelectedNodes,
    pub is_one_way: bool,
}

impl SelectedLinks {
    pub fn one_way(from: impl Into<SelectedNodes>, to: impl Into<SelectedNodes>) -> Self {
        Self { from: from.into(), to: to.into(), is_one_way: true }
    }

    pub fn both_ways(from: impl Into<SelectedNodes>, to: impl Into<SelectedNodes>) -> Self {
        Self { from: from.into(), to: to.into(), is_one_way: false }
    }
}

impl Display for SelectedLinks {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.from, if self.is_one_way { " -> " } else { " " }, self.to)
    }
}

/// One end of some links, or the servers that an action applies to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SelectedNodes {
    /// `*` for links, and `all` for servers.
    All,
    /// `s1,s3`
    Only(Vec<NodeName>),
}

impl SelectedNodes {
    /// Returns the nodes, given all of them.
    #[must_use]
    pub fn among(self, all: &[NodeName]) -> Vec<NodeName> {
        match self {
            Self::All => all.to_vec(),
            Self::Only(nodes) => nodes,
        }
    }
}

impl From<NodeName> for SelectedNodes {
    fn from(node: NodeName) -> Self {
        Self::Only(vec![node])
    }
}

impl From<Vec<NodeName>> for SelectedNodes {
    fn from(nodes: Vec<NodeName>) -> Self {
        Self::Only(nodes)
    }
}

impl Display for SelectedNodes {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self::Only(nodes) = self else { return f.write_str("*") };
        for (index, node) in nodes.iter().enumerate() {
            write!(f, "{}{node}", if index > 0 { "," } else { "" })?;
        }
        Ok(())
    }
}
