//! The commands that inject and heal network faults.
//!
//! This file has all that generators and shrinkers know about such a command: its text, its [facts](LinkFacts), its
//! heal and its simpler forms. At the end of a schedule, `network reset` heals whatever is left.

use std::fmt::{self, Display, Formatter};

use splitbrain_core::base::Span;

use crate::action::selection::{SelectedLinks, SelectedMessages, SelectedNodes};
use crate::action::simpler::{absent_or, fewer_links, fewer_messages, shorter};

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

/// How generators and shrinkers treat a [`LinkAction`].
#[derive(Clone, Copy)]
pub(crate) struct LinkFacts {
    /// The name of the command.
    pub command: &'static str,
    /// The name under which a report counts the fault. `None` if the action is no fault.
    pub counted_as: Option<&'static str>,
    /// Whether shrinking tries a schedule that has only this action.
    pub is_tried_alone: bool,
    /// Whether it decides when messages arrive. Such actions need each other, so shrinking removes them together.
    pub times_delivery: bool,
    /// Whether it only sets the speed of links.
    pub only_slows_down: bool,
}

impl LinkFacts {
    fn heal(command: &'static str) -> Self {
        Self { command, counted_as: None, is_tried_alone: false, times_delivery: false, only_slows_down: false }
    }

    fn fault(command: &'static str, counted_as: &'static str) -> Self {
        Self { counted_as: Some(counted_as), is_tried_alone: true, ..Self::heal(command) }
    }

    /// Describes a command that sets the quality of links. It heals them if it sets the default.
    fn quality(command: &'static str, is_default: bool) -> Self {
        let fault = Self::fault(command, "slow or lossy links");
        if is_default { Self { counted_as: None, ..fault } } else { fault }
    }
}

impl LinkAction {
    pub(crate) fn facts(&self) -> LinkFacts {
        match self {
            Self::Cut(_) => LinkFacts::fault("cut", "partitions"),
            Self::Mend(_) => LinkFacts::heal("mend"),
            Self::Drop(_) | Self::DropNext(_) => LinkFacts::fault("drop", "slow or lossy links"),
            Self::Deliver(_) | Self::DeliverNext { .. } => {
                LinkFacts { times_delivery: true, ..LinkFacts::heal("deliver") }
            }
            Self::Hold(_) | Self::HoldNext(_) => {
                LinkFacts { times_delivery: true, ..LinkFacts::fault("hold", "held links") }
            }
            Self::Release(_) => LinkFacts { times_delivery: true, ..LinkFacts::heal("release") },
            Self::DuplicateNext { .. } => LinkFacts::fault("duplicate", "slow or lossy links"),
            Self::Loss { percent } => LinkFacts::quality("loss", *percent == 0),
            Self::Duplicate { percent, .. } => LinkFacts::quality("duplicate", *percent == 0),
            Self::Delay { delay, jitter, .. } => {
                let is_default = *delay == DEFAULT_DELAY && jitter.is_none();
                LinkFacts { times_delivery: true, only_slows_down: true, ..LinkFacts::quality("delay", is_default) }
            }
            Self::Rate { .. } => LinkFacts { only_slows_down: true, ..LinkFacts::fault("rate", "slow or lossy links") },
            Self::ResetConnections(_) => LinkFacts::fault("reset", "connection resets"),
            Self::Reset => LinkFacts::heal("network"),
        }
    }

    /// Returns the action that heals this fault and no other.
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

    /// Returns what shrinking tries in place of the action, the simplest first.
    pub(crate) fn simpler(&self) -> Vec<Self> {
        use LinkAction::*;
        match self {
            Cut(links) => fewer_links(links).map(Cut).collect(),
            Mend(links) => fewer_links(links).map(Mend).collect(),
            ResetConnections(links) => fewer_links(links).map(ResetConnections).collect(),
            Drop(messages) => fewer_messages(messages).map(Drop).collect(),
            Deliver(messages) => fewer_messages(messages).map(Deliver).collect(),
            Hold(messages) => fewer_messages(messages).map(Hold).collect(),
            Release(messages) => fewer_messages(messages).map(Release).collect(),
            // Each of these names at most one node at either end.
            DropNext(_) | HoldNext(_) | DeliverNext { .. } => Vec::new(),
            DuplicateNext { messages, lag } => {
                absent_or(*lag, shorter).map(|lag| DuplicateNext { messages: messages.clone(), lag }).collect()
            }
            Duplicate { percent, lag } => {
                absent_or(*lag, shorter).map(|lag| Duplicate { percent: *percent, lag }).collect()
            }
            Delay { nodes, delay, jitter } => {
                let with = |delay, jitter| Delay { nodes: nodes.clone(), delay, jitter };
                let less_jitter = jitter.iter().copied().flat_map(shorter).map(|jitter| with(*delay, Some(jitter)));
                shorter(*delay).map(|delay| with(delay, *jitter)).chain(less_jitter).collect()
            }
            Loss { .. } | Rate { .. } | Reset => Vec::new(),
        }
    }
}

impl Display for LinkAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.facts().command)?;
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
                if *delay == Span(0) {
                    write!(f, " {nodes} * 0ms")?;
                } else {
                    write!(f, " {nodes} * {delay}")?;
                }
                if let Some(jitter) = jitter {
                    write!(f, " jitter {jitter} order any")?;
                }
                Ok(())
            }
            Self::Rate { megabits } => write!(f, " * * {megabits}mbit"),
            Self::Reset => f.write_str(" reset"),
        }
    }
}
