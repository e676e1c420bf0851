//! What the master and the guard of a wiped node exchange, if the node has no supervisor. `linux/wipe_monitor.rs` does
//! the watching.

use std::fs;
use std::io::{self, Write as _};
use std::ops::Range;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use splitbrain_os::file_content::FileContent;
use splitbrain_os::fixed_modes;

use crate::config::RawPath;

/// The request to watch whether a node recovers from a wipe with files outside its data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WipeMonitorConfig {
    /// From the node's first start to its last wipe. A file that was written then may hold the node's data.
    pub period: Range<SystemTime>,
    /// The paths of the data directory.
    pub data: Vec<RawPath>,
    /// The files and directories that do not count.
    pub ignored: Vec<RawPath>,
    /// The file that gets a line of JSON for each finding. It exists only if there is one.
    pub findings: RawPath,
}

/// What the guard of a wiped node has seen. The master decides whether a file matters.
#[derive(Debug, Serialize, Deserialize)]
pub enum WipeFinding {
    /// The node has opened this file from before the wipe for reading.
    OldFile(RawPath, FileContent),
    /// The same, but the file has this name in the data directory.
    MovedIntoData(RawPath, FileContent),
    /// The node can open files through an `io_uring`, which no filter sees.
    IoUring,
    /// The host does not show which files the node opens.
    Unwatched,
}

impl WipeMonitorConfig {
    pub(super) fn report(&self, finding: &WipeFinding) -> io::Result<()> {
        let line = serde_json::to_string(finding)? + "\n";
        fixed_modes::append(&self.findings)?.write_all(line.as_bytes())
    }

    /// Returns the findings of all incarnations of the node, in their order.
    #[must_use]
    pub fn read_findings(&self) -> Vec<WipeFinding> {
        let text = fs::read_to_string(&self.findings).unwrap_or_default();
        text.lines().flat_map(serde_json::from_str).collect()
    }
}
