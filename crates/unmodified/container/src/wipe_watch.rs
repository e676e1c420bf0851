//! What the master and the guard of a wiped node exchange, if the node has no supervisor. `linux/wipe_monitor.rs` does
//! the watching.

use std::fs;
use std::io::{self, Write as _};
use std::ops::Range;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use splitbrain_os::fixed_modes;

use crate::config::RawPath;

/// The request to watch whether a node recovers from a wipe with files outside its data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WipeWatch {
    /// From the node's first start to its last wipe. A file that was written then may hold the node's data.
    pub period: Range<SystemTime>,
    /// The files and directories that do not count.
    pub ignored: Vec<RawPath>,
    /// The file that gets a line of JSON for each finding. It exists only if there is one.
    pub findings: RawPath,
}

/// A reason to doubt that a wipe has removed the data of a node.
#[derive(Debug, Serialize, Deserialize)]
pub enum WipeFinding {
    /// The node has opened this file from before the wipe for reading.
    OldFile(RawPath),
    /// The host does not show which files the node opens.
    Unwatched,
}

impl WipeWatch {
    pub(super) fn report(&self, finding: &WipeFinding) -> io::Result<()> {
        let line = serde_json::to_string(finding)? + "\n";
        fixed_modes::append(&self.findings)?.write_all(line.as_bytes())
    }

    /// Returns the first finding of any incarnation of the node. An old file takes precedence.
    #[must_use]
    pub fn first_finding(&self) -> Option<WipeFinding> {
        let text = fs::read_to_string(&self.findings).ok()?;
        text.lines().flat_map(serde_json::from_str).min_by_key(|finding| matches!(finding, WipeFinding::Unwatched))
    }
}
