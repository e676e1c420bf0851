//! Decides when a file outside a node's data directory defeats a crash or a wipe.

mod entries;
mod survivors;
mod tree_state;

pub use entries::files_below;
pub use survivors::{Actor, SurvivedFault, SurvivorRead, is_cache_path, is_in_cache};
pub use tree_state::TreeState;
