//! What the programs `server` and `client` add to the nodes of [`splitbrain_realtime`]: their consoles, and the load
//! of `client bench`. Both use parts of the simulator: the commands of scripts, and the charts of pages.

pub mod arguments;
pub mod console;
pub mod load;
mod load_timeline;
pub mod resizing;
