//! Decides when a file outside a node's data directory defeats a crash or a wipe.

mod entries;
mod survivors;

pub use entries::files_below;
pub use survivors::{Actor, SurvivedFault, SurvivorRead, is_in_cache};
