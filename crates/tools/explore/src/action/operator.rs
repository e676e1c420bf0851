//! The commands with which a search does what an operator does. The system file declares how.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_commands::{ADD, REMOVE, UPGRADE};
use splitbrain_core::base::NodeName;

/// An action that is begun in the background, so that faults can meet it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorAction {
    /// `add s4 wait=none`
    Add(NodeName),
    /// `remove s1 wait=none`
    Remove(NodeName),
    /// `upgrade s1 wait=none`
    Upgrade(NodeName),
    /// `perform compact s1 wait=none`
    Perform(Arc<str>, NodeName),
}

impl OperatorAction {
    pub(super) fn command(&self) -> &'static str {
        match self {
            Self::Add(_) => ADD,
            Self::Remove(_) => REMOVE,
            Self::Upgrade(_) => UPGRADE,
            Self::Perform(..) => "perform",
        }
    }

    pub(super) fn counted_as(&self) -> &'static str {
        match self {
            Self::Add(_) => "added servers",
            Self::Remove(_) => "removed servers",
            Self::Upgrade(_) => "upgrades",
            Self::Perform(..) => "other actions",
        }
    }
}

impl Display for OperatorAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let command = self.command();
        match self {
            Self::Add(server) | Self::Remove(server) | Self::Upgrade(server) => write!(f, "{command} {server}")?,
            Self::Perform(name, server) => write!(f, "{command} {name} {server}")?,
        }
        f.write_str(" wait=none")
    }
}
