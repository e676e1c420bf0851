//! Says through what an expectation can see the data of servers, for searches and for sweeps of crash points.

use splitbrain_script::{Claim, PrintedPart, Target};

/// What an expectation reads.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only sweeps of crash points read the nodes"))]
pub enum ExaminedData<'c> {
    /// The response to its own command or operation, which may not reach a server.
    Response,
    /// What these nodes have printed, which may not depend on their data.
    Output(&'c [Target]),
    /// The stores or chains of these servers, or of all if there is none.
    State(&'c [Target]),
}

impl<'c> ExaminedData<'c> {
    /// Returns `None` for a claim that says nothing about data, such as `alive s1`.
    #[must_use]
    pub fn of(claim: &'c Claim) -> Option<Self> {
        match claim {
            Claim::Get { .. } | Claim::Exec { .. } => Some(Self::Response),
            Claim::Output(targets, _) | Claim::OutputsEqual(targets) => Some(Self::Output(targets)),
            Claim::Store { .. }
            | Claim::StoresEqual(_)
            | Claim::ChainsEqual(_)
            | Claim::ChainLength(..)
            | Claim::Printed(
                PrintedPart::Store | PrintedPart::Chain | PrintedPart::ChainLength | PrintedPart::Log,
                ..,
            )
            | Claim::Prefix(_) => Some(Self::State(claim.targets())),
            Claim::Alive(_)
            | Claim::Exit(_)
            | Claim::Answered(_)
            | Claim::Leader(_)
            | Claim::OtherLeader(_)
            | Claim::Term(..)
            | Claim::LeaderTerm(_)
            | Claim::Printed(PrintedPart::Role | PrintedPart::Term | PrintedPart::Leader | PrintedPart::Queue, ..)
            | Claim::Messages(_)
            | Claim::LeaderCount(_) => None,
        }
    }
}
