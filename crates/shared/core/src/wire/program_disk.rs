//! The disk of a supervised program, as the master and the supervisor describe it to each other and in the trace.
//!
//! Such a program reports nothing itself. Its supervisor sees each *disk call*: a syscall that changes or syncs
//! something in the data directory. The master sends [`DiskOrder`]s between steps, so they take no virtual time.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::{Span, counted, grouped};
use crate::fault::DiskAccess;

/// What a program may rely on when the power fails. `docs/programs/disks.md` states both models.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskModel {
    /// What ext4 and XFS have in common.
    #[default]
    Journal,
    /// Only what POSIX promises.
    Posix,
}

/// Which unsynced changes survive a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CrashOutcome {
    /// The seed chooses them.
    Torn,
    /// They are the same for every seed.
    Keeps(KeptChanges),
}

/// The canonical outcomes of a power loss, which every [`DiskModel`] permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeptChanges {
    /// No unsynced change survives.
    Nothing,
    /// Changes of names, truncations and allocations survive, with only the data that the model orders before them.
    Names,
    /// All changes survive, except the writes that a failed sync has dropped.
    All,
}

impl CrashOutcome {
    /// All outcomes.
    pub const ALL: [Self; 4] =
        [Self::Torn, Self::Keeps(KeptChanges::Nothing), Self::Keeps(KeptChanges::Names), Self::Keeps(KeptChanges::All)];

    /// Returns the word that selects the outcome after `crash S at call N`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Torn => "torn",
            Self::Keeps(KeptChanges::Nothing) => "keep-none",
            Self::Keeps(KeptChanges::Names) => "keep-names",
            Self::Keeps(KeptChanges::All) => "keep-all",
        }
    }
}

/// What a supervisor must know about the disk before it starts the program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskSetup {
    /// What survives a power loss.
    pub model: DiskModel,
    /// Whether reads may have to fail, or to take time. If not, `pread` needs no stop.
    pub may_fail_reads: bool,
    /// The number of disk calls of earlier incarnations.
    pub calls: u64,
    /// Whether the last incarnation has left unsynced changes, which a power loss can still take.
    pub continues_log: bool,
    /// The faults at the start.
    pub faults: ActiveDiskFaults,
}

/// The faults that a supervisor applies to disk calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveDiskFaults {
    /// Whether syncs save nothing.
    pub lies: bool,
    /// Whether calls that need space fail with `ENOSPC`.
    pub is_full: bool,
    /// How long each sync takes.
    pub sync_time: Option<Span>,
    /// How long each read takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_time: Option<Span>,
    /// How long each write takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_time: Option<Span>,
    /// The calls that fail with `EIO`.
    pub failing: Vec<FailingCalls>,
    /// The power fails just before the call with this number, or the first later one.
    pub crash_at: Option<u64>,
}

/// The calls that `disk S fail` selects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailingCalls {
    /// Their kind.
    pub access: DiskAccess,
    /// Their files. `None` selects all.
    pub files: Option<FilePattern>,
}

/// A path in the data directory, in which `*` stands for any part of one name. It also selects what is below it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FilePattern(pub String);

/// What the master tells a supervisor between two steps. The answer is [`SupervisorEvent::DiskOrderDone`].
///
/// [`SupervisorEvent::DiskOrderDone`]: crate::wire::supervisor::SupervisorEvent::DiskOrderDone
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskOrder {
    /// The first order, which the supervisor gets on its command line.
    Begin(DiskSetup),
    /// These faults apply from now on.
    Faults(ActiveDiskFaults),
    /// The power fails: undo unsynced changes. The node is killed next.
    LosePower {
        /// Whether the seed chooses changes that survive.
        is_torn: bool,
        /// The changes that survive, if the script names them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        keeps: Option<KeptChanges>,
    },
    /// Save the unsynced changes for the next incarnation. The node is killed next.
    Save,
    /// The master has flipped a bit, which is not a store of the program.
    Flipped {
        /// The path in the data directory.
        file: String,
        /// The offset of the byte.
        offset: u64,
    },
    /// The data directory was wiped.
    Forget,
    /// Everything that was written so far is durable, whatever faults the disk has.
    Sync,
    /// The server is ready. What it has written outside its data directory since its start is setup, and not data.
    EndSetup,
}

/// The unit in which a simulated disk writes its cache back.
pub const PAGE_BYTES: u64 = 4_096;

/// A disk call, or a read that a fault has hit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskCall {
    /// Its number among all calls of the node in the run, from 1. Reads have none.
    #[serde(rename = "call", default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// What it does.
    #[serde(rename = "op")]
    pub operation: DiskOperation,
    /// The path in the data directory, which itself is `.`.
    pub file: String,
    /// The new path, for a rename.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Where a write begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<u64>,
    /// The length of a write, or the new length of a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The fault that has hit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<CallFault>,
}

impl DiskCall {
    /// Returns whether it writes to several pages. A crash can tear no other append.
    #[must_use]
    pub fn spans_pages(&self) -> bool {
        let (DiskOperation::Write, Some(offset), Some(bytes)) = (self.operation, self.offset, self.bytes) else {
            return false;
        };
        offset % PAGE_BYTES + bytes > PAGE_BYTES
    }
}

/// What a disk call does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the names are those of the syscalls")]
pub enum DiskOperation {
    Read,
    Write,
    /// Stores into a shared mapping. They are no calls, and appear only among losses.
    MappedWrite,
    Sync,
    /// `truncate`, `O_TRUNC` or `fallocate`.
    Resize,
    /// A new name: a file, directory or link.
    Create,
    Remove,
    Rename,
}

/// What a fault has done to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallFault {
    /// It has failed with `ENOSPC`.
    Full,
    /// The disk is full, and has stored only the beginning of this write.
    Short,
    /// It has failed with `EIO`.
    Fail,
    /// It has reported success, and saved nothing.
    Lie,
    /// It takes time.
    Slow,
    /// The power has failed before it took effect.
    Crash,
    /// The undo log cannot hold it, so it and all earlier changes count as written back.
    WriteBack,
}

/// A change that a power loss has undone, or all such writes to one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskLoss {
    /// The kind of change.
    #[serde(rename = "op")]
    pub operation: DiskOperation,
    /// The path at the time of the change.
    pub file: String,
    /// The numbers of the calls.
    pub calls: Vec<u64>,
    /// How many written bytes are lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Whether a part of one of the writes has survived.
    #[serde(rename = "torn", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_torn: bool,
}

impl FilePattern {
    /// Returns whether the pattern selects a path in the data directory.
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        let mut names = path.split('/');
        let mut patterns = self.0.split('/').filter(|pattern| !["", "."].contains(pattern));
        patterns.all(|pattern| names.next().is_some_and(|name| name_matches(pattern, name)))
    }
}

fn name_matches(pattern: &str, name: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(after_start) = name.strip_prefix(start) else { return false };
    let Some(mut unmatched) = after_start.strip_suffix(end) else { return false };
    // The first occurrence of each part leaves the most room for the others, so no backtracking is needed.
    for part in middle.split('*') {
        let Some((_, after)) = unmatched.split_once(part) else { return false };
        unmatched = after;
    }
    true
}

impl FailingCalls {
    /// Returns whether these calls include an access to a file.
    #[must_use]
    pub fn include(&self, access: DiskAccess, file: &str) -> bool {
        self.access == access && self.files.as_ref().is_none_or(|files| files.matches(file))
    }
}

impl DiskLoss {
    /// How many losses [`DiskLoss::summary`] names.
    const NAMED: usize = 6;

    /// Describes losses for a transcript: `3 writes to wal/0.wal (4,210 B) and the rename of state.tmp`.
    #[must_use]
    pub fn summary(losses: &[Self]) -> String {
        let merged = Self::merge(losses);
        // If there are too many, the count of the rest takes the last position.
        let named = if merged.len() > Self::NAMED { Self::NAMED - 1 } else { Self::NAMED };
        let mut parts: Vec<_> = merged.iter().take(named).map(ToString::to_string).collect();
        // Mapped writes have no calls, and count as one change.
        let more: usize = merged.iter().skip(named).map(|loss| loss.calls.len().max(1)).sum();
        if more > 0 {
            parts.push(format!("{more} more changes"));
        }
        match parts.as_slice() {
            [] => "nothing".to_owned(),
            [only] => only.clone(),
            [others @ .., last] => format!("{} and {last}", others.join(", ")),
        }
    }

    /// Combines the losses with the same operation and file, in the order of their first appearance.
    fn merge(losses: &[Self]) -> Vec<Self> {
        let mut merged: Vec<Self> = Vec::new();
        let mut indices = BTreeMap::new();
        for loss in losses {
            let index = *indices.entry((loss.operation, &loss.file)).or_insert(merged.len());
            let Some(earlier) = merged.get_mut(index) else {
                merged.push(loss.clone());
                continue;
            };
            earlier.calls.extend(&loss.calls);
            earlier.bytes = earlier.bytes.zip(loss.bytes).map(|(one, other)| one + other);
            earlier.is_torn |= loss.is_torn;
        }
        merged
    }
}

/// Programs choose their file names, which must not forge lines of a transcript.
fn escaped(file: &str) -> impl fmt::Display {
    crate::wire::printed::on_one_line(file)
}

/// Writes the loss as transcripts do, so the text never changes.
impl fmt::Display for DiskLoss {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = escaped(&self.file);
        let bytes = grouped(self.bytes.unwrap_or(0));
        let torn = if self.is_torn { ", torn" } else { "" };
        let with_count = |noun| match self.calls.len() {
            1 => format!("the {noun}"),
            count => counted(count as u64, noun),
        };
        match self.operation {
            DiskOperation::MappedWrite => write!(formatter, "mapped writes to {file} ({bytes} B{torn})"),
            DiskOperation::Resize => write!(formatter, "{} of {file}", with_count("new length")),
            DiskOperation::Create => write!(formatter, "{} of {file}", with_count("creation")),
            DiskOperation::Remove => write!(formatter, "{} of {file}", with_count("removal")),
            DiskOperation::Rename => write!(formatter, "{} of {file}", with_count("rename")),
            DiskOperation::Write | DiskOperation::Read | DiskOperation::Sync => {
                write!(formatter, "{} to {file} ({bytes} B{torn})", counted(self.calls.len() as u64, "write"))
            }
        }
    }
}

/// Writes the call as transcripts do: `rename state.tmp to state`.
impl fmt::Display for DiskCall {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.operation, escaped(&self.file))?;
        if let Some(to) = &self.to {
            write!(formatter, " to {}", escaped(to))?;
        }
        Ok(())
    }
}

impl fmt::Display for DiskOperation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::MappedWrite => "mapped write",
            Self::Sync => "sync",
            Self::Resize => "resize",
            Self::Create => "create",
            Self::Remove => "remove",
            Self::Rename => "rename",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_selects_a_path_and_what_is_below_it() {
        let selects = |pattern: &str, path| FilePattern(pattern.to_owned()).matches(path);
        for pattern in ["wal", "wal/", "./wal/0.wal", "*", "*/*.wal", "w*l/0*", "wal/*0*.*l", "wal/0.wal*", "."] {
            assert!(selects(pattern, "wal/0.wal"), "{pattern}");
        }
        for pattern in ["wa", "0.wal", "*.wal", "wal/0.wal/x", "wal/0*0.wal", "wal*wal", "wal/*x*"] {
            assert!(!selects(pattern, "wal/0.wal"), "{pattern}");
        }
    }

    #[test]
    fn a_summary_names_the_first_losses() {
        let loss = |operation, file: &str| {
            let (calls, bytes) = (if operation == DiskOperation::Write { vec![4, 5, 6] } else { vec![7] }, Some(4_210));
            DiskLoss { operation, file: file.to_owned(), calls, bytes, is_torn: false }
        };
        let two = [loss(DiskOperation::Write, "wal/0.wal"), loss(DiskOperation::Rename, "state.tmp")];
        assert_eq!(DiskLoss::summary(&two), "3 writes to wal/0.wal (4,210 B) and the rename of state.tmp");
        let files = ["a", "b", "a", "c", "d", "e\n", "f", "g", "g"];
        let many = DiskLoss::summary(&files.map(|file| loss(DiskOperation::Create, file)));
        assert!(many.starts_with("2 creations of a, ") && many.ends_with(r"of e\n and 3 more changes"), "{many}");
    }
}
