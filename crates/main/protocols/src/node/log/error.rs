//! The errors of a log, with their remedies.

use std::io;

use crate::node::log::owner::{FORMAT, LogOwner};
use crate::node::log::reader::Corrupt;

/// The remedy for a damaged log. A server with an older log would vote as if it had never acknowledged the later writes.
pub const REPAIR: &str = "copy the damaged bytes from a backup (not the whole file, which lacks later writes), or use an empty data directory";

/// Why a log cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct LogError {
    /// The name of the log file.
    pub place: String,
    /// The reason.
    pub problem: LogProblem,
}

/// The reasons for which a log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogProblem {
    /// The file cannot be read.
    #[error("could not read it: {0}")]
    Unreadable(io::Error),
    /// The file cannot be written.
    #[error("could not {attempt} it: {source}; nothing that was acknowledged is lost")]
    Unwritable {
        /// The operation that failed.
        attempt: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A frame before the end of the log is corrupt.
    #[error("{0}. Nothing was changed; {REPAIR}")]
    Corrupt(Corrupt),
    /// The end of the log is missing or damaged, although it was synced.
    #[error(
        "the log was synced up to offset {synced}, but is intact only up to offset {whole}: its end has been truncated \
         or damaged. Nothing was changed; {REPAIR}"
    )]
    CutShort {
        /// The end of the synced part, as an offset in the file.
        synced: u64,
        /// The end of the last good frame, as an offset in the file.
        whole: u64,
    },
    /// The log is shorter than it was at its last checkpoint.
    #[error(
        "the log ends before offset {synced}, up to which it was synced according to the file `checkpoint`, so it may \
         lack acknowledged writes. Nothing was changed; put the complete log back. If this directory is a backup, \
         pass it to `server restore`"
    )]
    BehindCheckpoint {
        /// The end of the checkpoint's last frame, as an offset in the file.
        synced: u64,
    },
    /// Blocks before the checkpoint cannot be read back.
    #[error(
        "{} damaged: {why}. No damaged block was printed or sent. The server can run without these blocks while another \
         one leads, so start it again if it has stopped. To repair it, copy the damaged bytes from a backup (not the whole \
         file, which lacks later writes)",
        if first == last { format!("block {first} is") } else { format!("blocks {first} to {last} are") }
    )]
    DamagedBlocks {
        /// The height of the first block that cannot be read.
        first: u64,
        /// The height of the last one.
        last: u64,
        /// What is wrong with them.
        why: String,
    },
    /// The log belongs to another node.
    #[error(
        "this log belongs to {found}, but this is {expected}. Nothing was changed; each server needs its own data \
         directory"
    )]
    Foreign {
        /// The owner of the log.
        found: Box<LogOwner>,
        /// The node that tried to open the log.
        expected: Box<LogOwner>,
    },
    /// The file is not a log, or is a log of another version.
    #[error(
        "not a splitbrain log of format version {FORMAT}. Nothing was changed; each server needs its own data directory"
    )]
    Unknown,
}

impl LogProblem {
    /// Returns whether the log lacks something that it once had.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Corrupt(_) | Self::CutShort { .. } | Self::BehindCheckpoint { .. } | Self::DamagedBlocks { .. }
        )
    }
}
