//! The stages in which a server enters and leaves the cluster.

/// Why a server is not, or not certainly, a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// It is being added. It may count toward a quorum already, although it has not started.
    Joining,
    /// It is being removed. It may exit at any time.
    Leaving,
    /// It has been removed. It may still run.
    Removed,
}
