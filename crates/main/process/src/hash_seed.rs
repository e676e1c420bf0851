//! Draws `PYTHONHASHSEED` for programs without a supervisor, so that `hash()` of a text differs between nodes and
//! between the incarnations of a node, as it does in production. Under a supervisor Python draws it from the random
//! numbers of the node.

use splitbrain_core::base::{Draw, NodeName};
use splitbrain_orchestrator::Beginning;

/// How many different values one incarnation of a node gets over all seeds. A process cannot change its value, so a
/// search keeps an idle process for each.
const VARIANTS: u64 = 4;

/// Returns the value for an incarnation of a node. It is never 0, which would turn off Python's randomization.
pub(super) fn hash_seed(name: NodeName, Beginning { seed, incarnation, .. }: Beginning) -> u64 {
    let variant = Draw::of(seed).named("hash seed").below(VARIANTS);
    let draw = Draw::of(variant).named("hash seed").named(&name.to_string()).numbered(incarnation.0.into());
    1 + draw.below(u32::MAX.into())
}
