//! A crash that the script has scheduled for a later output or disk call of a node.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::{AwaitedMessage, CrashPoint, UnusedFault};
use splitbrain_core::wire::program_disk::CrashOutcome;
use splitbrain_core::wording::NoEffect;
use splitbrain_protocols::node::NodeOutput;

/// A crash that has not happened yet.
#[derive(Clone, Debug)]
pub(super) struct PendingCrash {
    pub point: CrashPoint,
    /// The line of the script that has scheduled it.
    pub line: usize,
    /// Whether `verify` has cancelled the crash.
    pub is_cancelled: bool,
    /// Whether the command has the prefix `may`.
    pub is_optional: bool,
}

/// A `crash S at call N`. It happens at that call, even if the script has not reached the command yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CrashAtCall {
    /// The server.
    pub server: NodeName,
    /// The number of the call.
    pub call: u64,
    /// What survives, if the command says so.
    pub outcome: Option<CrashOutcome>,
    /// The call at which the power has failed already. It is a later one if `call` came before the previous such crash.
    pub happened_at: Option<u64>,
    /// Whether the server has stayed down since.
    pub keeps_server_down: bool,
}

impl PendingCrash {
    /// Returns after how many of these outputs the crash happens, or `None` if it does not happen within them.
    /// In `effects`, `None` is a sync that a slow disk finishes.
    pub fn within<'e>(&mut self, mut effects: impl Iterator<Item = Option<&'e NodeOutput>> + Clone) -> Option<usize> {
        if self.is_cancelled {
            return None;
        }
        match &mut self.point {
            // The supervisor counts these.
            CrashPoint::AfterCalls(_) => None,
            CrashPoint::AfterOutputs(left) => {
                let count = effects.count() as u64;
                if *left > count {
                    *left -= count;
                    return None;
                }
                let before_crash = std::mem::take(left);
                usize::try_from(before_crash).ok()
            }
            CrashPoint::AtMessage { message, is_sent } => {
                let is_awaited = |effect: Option<&NodeOutput>| match effect {
                    Some(NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload }) => {
                        message.matches(payload.kind(), *to)
                    }
                    _ => false,
                };
                let index = effects.position(is_awaited)?;
                Some(if *is_sent { index + 1 } else { index })
            }
        }
    }

    /// Returns the warning about a crash that has not happened.
    pub fn unused(&self, name: NodeName) -> UnusedFault {
        let reason = match &self.point {
            _ if self.is_cancelled => NoEffect::CrashCancelled(name),
            CrashPoint::AfterOutputs(_) => NoEffect::TooFewOutputs(name),
            CrashPoint::AfterCalls(_) => NoEffect::TooFewCalls(name),
            CrashPoint::AtMessage { message: AwaitedMessage { kind, to }, .. } => {
                NoEffect::NotSent(name, kind.clone(), *to)
            }
        };
        UnusedFault { is_optional: self.is_optional, ..UnusedFault::new(self.line, "crash", reason) }
    }
}
