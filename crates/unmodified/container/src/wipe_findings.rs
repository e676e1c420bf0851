//! What the master and the guard of a wiped node exchange, if the node has no supervisor. `linux/wipe_monitor.rs` does
//! the watching.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::ops::Range;
use std::path::PathBuf;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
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

/// A reason to doubt that a wipe has removed the data of a node.
#[derive(Debug, Serialize, Deserialize)]
pub enum WipeFinding {
    /// The node has opened this file from before the wipe for reading.
    OldFile(RawPath),
    /// The node has found this name from before the wipe.
    OldName(RawPath),
    /// The node has found this file from before the wipe, and has not changed it yet. Loggers and compilers look for
    /// their files too, but then write them.
    Suspected(RawPath),
    /// The node has used a file from before the wipe under this name in its data directory.
    MovedIntoData(RawPath),
    /// The node can open files through an `io_uring`, which no filter sees.
    IoUring,
    /// The host does not show which files the node opens.
    Unwatched,
}

impl WipeFinding {
    /// Returns a lower number for a finding that tells the user more.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Self::OldFile(_) | Self::MovedIntoData(_) => 0,
            Self::OldName(_) | Self::Suspected(_) => 1,
            Self::IoUring | Self::Unwatched => 2,
        }
    }
}

/// A line in the file of findings.
#[derive(Serialize, Deserialize)]
enum FindingLine<F> {
    Found(F),
    /// The node has changed a file that was [suspected](WipeFinding::Suspected).
    Cleared(RawPath),
}

impl WipeMonitorConfig {
    pub(super) fn report(&self, finding: &WipeFinding) -> io::Result<()> {
        self.append(&FindingLine::Found(finding))
    }

    pub(super) fn clear_suspicion(&self, path: RawPath) -> io::Result<()> {
        self.append(&FindingLine::Cleared(path))
    }

    fn append(&self, line: &FindingLine<&WipeFinding>) -> io::Result<()> {
        let line = serde_json::to_string(line)? + "\n";
        fixed_modes::append(&self.findings)?.write_all(line.as_bytes())
    }

    /// Returns the most serious finding of all incarnations of the node.
    #[must_use]
    pub fn most_serious_finding(&self) -> Option<WipeFinding> {
        let text = fs::read_to_string(&self.findings).ok()?;
        let mut findings = Vec::new();
        // Each incarnation can clear only its own suspicion, so they are counted.
        let mut suspicions: BTreeMap<PathBuf, i64> = BTreeMap::new();
        for line in text.lines().flat_map(serde_json::from_str) {
            match line {
                FindingLine::Found(WipeFinding::Suspected(path)) => {
                    *suspicions.entry(path.to_path_buf()).or_default() += 1;
                }
                FindingLine::Found(finding) => findings.push(finding),
                FindingLine::Cleared(path) => *suspicions.entry(path.to_path_buf()).or_default() -= 1,
            }
        }
        let suspected = suspicions.into_iter().filter(|(_, count)| *count > 0);
        findings.extend(suspected.map(|(path, _)| WipeFinding::Suspected(path.into())));
        findings.into_iter().min_by_key(WipeFinding::rank)
    }
}
