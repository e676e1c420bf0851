//! The nodes, links and messages that an action applies to.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_core::base::NodeName;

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
        let separator = if self.is_one_way { " -> " } else { " " };
        write!(f, "{}{separator}{}", self.from, self.to)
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
            if index > 0 {
                f.write_str(",")?;
            }
            write!(f, "{node}")?;
        }
        Ok(())
    }
}
