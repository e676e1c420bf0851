//! What it has promised and accepted is only in memory.

use splitbrain_core::machine::Output;
use splitbrain_explore::planted::Bug;
use splitbrain_protocols::Protocol;
use splitbrain_protocols::multi_paxos::PaxosRecord;
use splitbrain_protocols::replicated::ReplicatedRecord as _;

use super::paxos::{protocol, server};

pub static DIVERGED: Protocol = protocol(&|setup| server(Diverged, setup));

struct Diverged;

impl Bug for Diverged {
    fn alter(&mut self, output: Output) -> Option<Output> {
        let Output::Persist(record) = &output else { return Some(output) };
        let is_kept = match PaxosRecord::decode(record).expect("the right server makes records") {
            PaxosRecord::Promise { .. } | PaxosRecord::Accept { .. } => false,
            PaxosRecord::Life | PaxosRecord::Learner | PaxosRecord::Raised { .. } => true,
        };
        is_kept.then_some(output)
    }
}
