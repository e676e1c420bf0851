//! The machine that a node's programs see. It is the same on every host.
//!
//! | file | job |
//! |---|---|
//! | `limits.rs` | resource limits |
//! | `mounts.rs` | the mount table, device numbers and `statfs` |
//! | `inodes.rs`, `journal.rs` | inode numbers and file times |
//! | `paths.rs` | decides whether a path leads to a file of the host or to a virtual one |
//! | `system_files.rs`, `process_files.rs` | the virtual files in `/proc`, `/sys`, `/dev` and `/etc` |
//! | `substitutes.rs` | the anonymous files that stand in for open virtual files |
//!
//! Deliberately missing: a virtual user, a virtual CPU model, and copies of the host's other files.

pub mod inodes;
mod journal;
pub mod limits;
pub mod mounts;
pub mod paths;
mod process_files;
pub mod substitutes;
mod system_files;

use crate::state::Supervisor;
use crate::time::{Nanoseconds, SECOND, UPTIME_SECONDS};

pub const KERNEL_RELEASE: &str = "6.1.0";
pub const KERNEL_VERSION: &str = "#1 SMP splitbrain";
pub const MEMORY_BYTES: u64 = 8 << 30;
pub const FREE_MEMORY_BYTES: u64 = 7 << 30;

impl Supervisor {
    /// Without a network of its own a node uses the host's resolver, which does not know its name.
    pub fn hostname(&self) -> &str {
        self.network.as_ref().map_or("localhost", |network| &network.hostname)
    }

    /// Returns the date that directories, devices and pipes have until a node changes them.
    pub fn boot_date(&self) -> Nanoseconds {
        self.clock.start_date().saturating_sub(UPTIME_SECONDS * SECOND)
    }
}
