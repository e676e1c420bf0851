//! The disk of a node: its faults, and what of its files survives the death of the node.
//!
//! The node writes its files itself and reports each change, so the master knows their lengths at every output. When
//! the node dies, the master truncates the files. `kill` keeps everything that was appended, as the page cache does
//! while the machine runs. `crash` keeps only what was synced, as after a loss of power. Data that the node never
//! reported is removed, because a run must not depend on it.
//!
//! `files.rs` changes the files themselves, `faults.rs` has the active faults, and `slow.rs` the effects that wait for
//! a slow disk. `program.rs` is for supervised programs, which report nothing.

mod faults;
mod files;
mod length;
mod program;
mod slow;

pub use faults::{FaultSource, NodeState};
pub use files::NodeFiles;
pub use program::{EXIT_TIME, ProgramDisk};
pub use slow::DelayedEffect;

use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash as _, Hasher};

use splitbrain_core::base::{SystemError, Time};
use splitbrain_core::fault::UnusedFault;
use splitbrain_core::trace::{Death, FileLoss};
use splitbrain_core::wire::disk::{DiskOutput, FileName};
use splitbrain_core::wire::program_disk::DiskLoss;
use splitbrain_core::wording::UnreportedWrite;
use splitbrain_protocols::node::NodeOutput;
use splitbrain_protocols::node::log::MemoryFolder;

use crate::disk::faults::DiskFaults;
use crate::disk::length::FileLength;

/// The disk of a node, with its faults.
#[derive(Debug, Default)]
pub struct NodeDisk {
    pub files: NodeFiles,
    /// The directory of a program with sockets, which reports no writes. The master changes it only for `wipe` and `flip`.
    unreported_files: Option<NodeFiles>,
    /// What is known of a supervised program's disk.
    pub program: ProgramDisk,
    lengths: BTreeMap<FileName, FileLength>,
    faults: DiskFaults,
    /// The file that the last `flip` has replaced by a copy, to spare a hard link outside the directory.
    pub detached_file: Option<String>,
    /// The end of the last sync that a slow disk has begun.
    busy_until: Time,
    /// The effects that wait for syncs of a slow disk, in order. While the node dies, also those that the crash has cut
    /// off, so that their messages are reported as unsent.
    delayed: VecDeque<DelayedEffect>,
    /// Whether a fault has removed synced data, or prevented a sync.
    pub is_damaged: bool,
    /// Whether a fault has removed a part of the data, or prevented a part from getting to the disk. The server cannot
    /// notice that, unlike an empty disk.
    pub has_gaps: bool,
    /// Whether `lie` has skipped a sync since the disk last lost data.
    has_lied: bool,
}

/// The reason why an operation on a disk fails.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The node's report about its files cannot be true.
    #[error("{0}")]
    FalseReport(String),
    /// A file operation of this machine failed.
    #[error(transparent)]
    System(#[from] SystemError),
}

/// The content of a disk after the death of its node.
#[derive(Debug, Default)]
pub struct DiskAfterCrash {
    /// What each file has lost. Files without losses are left out.
    pub losses: Vec<FileLoss>,
    /// What a supervised program has lost in a crash.
    pub undone: Option<Vec<DiskLoss>>,
    /// The lengths of all files.
    pub files: Vec<(FileName, u64)>,
    /// Descriptions of data that the node had written and never reported. It is lost.
    pub unreported_writes: Vec<UnreportedWrite>,
    /// The fault `torn`, if no append could be torn.
    pub unused_fault: Option<UnusedFault>,
}

/// Changes that the node reports.
impl NodeDisk {
    /// Creates an empty disk without faults.
    ///
    /// # Errors
    /// If there are files already, which another run has left.
    pub fn new(files: NodeFiles, unreported_files: Option<NodeFiles>) -> Result<Self, SystemError> {
        files.check_empty()?;
        Ok(Self { files, unreported_files, ..Self::default() })
    }

    /// Hashes the files, if they are in memory, and how much of each is synced.
    pub fn hash_contents(&self, hasher: &mut impl Hasher) {
        if let NodeFiles::Memory(directory) = &self.files {
            directory.with(|files| files.hash(hasher));
        }
        for length in self.lengths.values() {
            length.synced().hash(hasher);
        }
    }

    /// Records a change that the node reports. The node does not rename files itself, but the master does it here.
    /// Otherwise a crash before this output would have to restore the file that was replaced.
    ///
    /// # Errors
    /// If the report cannot be true, or the file cannot be renamed.
    pub fn apply(&mut self, output: &DiskOutput) -> Result<(), DiskError> {
        match output {
            DiskOutput::Append { file, length } => {
                let state = self.lengths.entry(file.clone()).or_default();
                let before = state.length();
                if *length <= before {
                    return Err(DiskError::FalseReport(format!(
                        "`append` must make the file `{file}` longer, but `length` is {length} and the file already \
                         has {before} bytes; set `length` to the size of the whole file after the append"
                    )));
                }
                state.append_up_to(*length);
            }
            DiskOutput::Sync { file } => {
                let length = self.file(file)?.length();
                self.finish_sync(file, length);
            }
            DiskOutput::Rename { file, to } => {
                self.limit_syncs(to, 0);
                // Everything under the new name has to be durable, because the rename itself is.
                self.finish_syncs_of_renamed(file, to);
                self.check_length(file)?;
                self.files.rename(file.as_str(), to.as_str()).map_err(|error| rename_error(file, to, error))?;
                let state = self.lengths.remove(file).expect("looked at above");
                self.lengths.insert(to.clone(), state);
            }
            DiskOutput::Truncate { file, length } => {
                let before = self.file(file)?.length();
                if *length > before {
                    let text = format!("cannot truncate the file `{file}` to {length} bytes: it has only {before}");
                    return Err(DiskError::FalseReport(text));
                }
                self.lengths.entry(file.clone()).or_default().truncate(*length);
                self.limit_syncs(file, *length);
            }
        }
        Ok(())
    }

    /// Discards an output that comes after the node's crash point.
    ///
    /// The node has finished its step before the crash is decided. So a truncation has already destroyed data, and is
    /// recorded anyway. A truncation to more than the known length only concerns appends that are discarded too.
    pub fn cut_off(&mut self, output: DelayedEffect) {
        if let DelayedEffect::Effect(NodeOutput::Disk(DiskOutput::Truncate { file, length }), _) = &output
            && let Some(state) = self.lengths.get_mut(file).filter(|state| state.length() > *length)
        {
            state.truncate(*length);
        }
        self.delayed.push_back(output);
    }

    fn file(&self, file: &FileName) -> Result<&FileLength, DiskError> {
        let unknown = || DiskError::FalseReport(format!("the file `{file}` was never created by an `append` message"));
        self.lengths.get(file).ok_or_else(unknown)
    }

    /// Records the end of a sync. From now on a loss of power leaves the first `length` bytes of the file, unless the
    /// disk lies.
    pub fn finish_sync(&mut self, file: &FileName, length: u64) {
        let Some(state) = self.lengths.get_mut(file) else { return };
        match &mut self.faults.lie {
            Some(lie) => {
                // Skipping a sync without new data has no effect.
                if state.unsynced_appends() > 0 {
                    lie.has_effect = true;
                    self.note_skipped_sync();
                }
            }
            None => state.sync_up_to(length),
        }
    }
}

/// What would survive a loss of power now.
impl NodeDisk {
    /// Returns a copy in memory of everything that would survive a loss of power.
    ///
    /// # Errors
    /// If the files cannot be read.
    pub fn durable_copy(&self) -> Result<NodeFiles, SystemError> {
        let copy = MemoryFolder::default();
        for (file, state) in &self.lengths {
            let bytes = self.files.beginning(file.as_str(), state.synced())?;
            copy.with(|files| files.insert(file.to_string(), bytes));
        }
        Ok(NodeFiles::Memory(copy))
    }
}

/// What happens at the death of the node.
impl NodeDisk {
    /// Truncates the files of a dead node to what survives its death.
    ///
    /// # Errors
    /// If the node had not written what it reported, or the files cannot be truncated.
    pub fn survive(&mut self, death: Death) -> Result<DiskAfterCrash, DiskError> {
        let _access = self.files.owner_access();
        // What the slow disk had not finished is lost with the node.
        self.busy_until = Time(0);
        if matches!(death, Death::Refused | Death::Ended) {
            self.note_truncations()?;
        } else {
            self.check_lengths()?;
        }
        let mut remains = match death {
            Death::Refused | Death::Ended => DiskAfterCrash::default(),
            Death::Killed => DiskAfterCrash { unreported_writes: self.unreported_writes()?, ..Default::default() },
            Death::Crashed => DiskAfterCrash { unreported_writes: self.unreported_writes()?, ..self.lose_power() },
            // The node has executed the whole step, and may have written for outputs that never happened. That is no
            // unreported data.
            Death::CrashedAfter { .. } | Death::CrashedWaiting => self.lose_power(),
        };
        let lengths = &self.lengths;
        // Files and bytes that the node has not reported are removed after any death.
        self.files.remove_others(|name| lengths.keys().any(|file| file.as_str() == name))?;
        for (file, state) in lengths {
            self.files.cut(file.as_str(), state.length())?;
            remains.files.push((file.clone(), state.length()));
        }
        Ok(remains)
    }

    /// Checks that the node has written everything that it reported.
    ///
    /// # Errors
    /// If a file is shorter than reported, or the files cannot be read.
    pub fn check_lengths(&self) -> Result<(), DiskError> {
        for file in self.lengths.keys() {
            self.check_length(file)?;
        }
        Ok(())
    }

    fn check_length(&self, file: &FileName) -> Result<(), DiskError> {
        let reported = self.file(file)?.length();
        let found = self.files.length(file.as_str())?.unwrap_or(0);
        if found < reported {
            let text = format!(
                "the node told the simulated disk that the file `{file}` has {reported} bytes, but it has {found}"
            );
            return Err(DiskError::FalseReport(text));
        }
        Ok(())
    }

    /// Describes the data in the directory that was never reported.
    fn unreported_writes(&self) -> Result<Vec<UnreportedWrite>, SystemError> {
        let mut unreported = Vec::new();
        for name in self.files.names()? {
            let known = self.lengths.iter().find(|(file, _)| file.as_str() == name);
            let reported = known.map(|(_, state)| state.length());
            let found = self.files.length(&name)?.unwrap_or(0);
            match reported {
                Some(reported) if found > reported => {
                    unreported.push(UnreportedWrite::Tail(found - reported, name));
                }
                None if found > 0 => unreported.push(UnreportedWrite::File(name)),
                Some(_) | None => {}
            }
        }
        Ok(unreported)
    }

    /// Records truncations by a node that exited by itself. It may have truncated the torn end of a file when it
    /// started, and had no chance to report that.
    fn note_truncations(&mut self) -> Result<(), DiskError> {
        for (file, state) in &mut self.lengths {
            let found = self.files.length(file.as_str())?.unwrap_or(0);
            if found < state.length() {
                state.truncate(found);
            }
        }
        Ok(())
    }

    /// Removes everything that is not synced, and uses up the fault `torn`.
    fn lose_power(&mut self) -> DiskAfterCrash {
        let is_torn = self.is_torn();
        let mut losses = Vec::new();
        for (file, state) in self.lengths.iter_mut().filter(|(_, state)| state.unsynced_appends() > 0) {
            let (appends, torn) = state.lose_power(is_torn);
            losses.push(FileLoss { file: file.clone(), appends, torn });
        }
        let unused_fault = self.use_up_torn(!losses.is_empty());
        DiskAfterCrash { losses, unused_fault, ..DiskAfterCrash::default() }
    }
}

/// Returns the error of a failed rename. If there is a directory in place of a file, or the node's own directory is
/// missing, the node has caused that, and not this machine.
fn rename_error(file: &FileName, to: &FileName, error: SystemError) -> DiskError {
    use std::io::ErrorKind::{DirectoryNotEmpty, IsADirectory, NotADirectory, NotFound};
    match error.source.kind() {
        IsADirectory | NotADirectory | DirectoryNotEmpty | NotFound => {
            DiskError::FalseReport(format!("cannot rename `{file}` to `{to}`: {}", error.source))
        }
        _ => error.into(),
    }
}

#[cfg(test)]
mod tests;
