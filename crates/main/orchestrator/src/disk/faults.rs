//! The active faults of a disk.

use splitbrain_core::base::{Span, SystemError};
use splitbrain_core::fault::{DiskAccess, DiskFault, TrackedFault, UnusedFault};
use splitbrain_core::wire::disk::{DiskSpace, FileName};
use splitbrain_core::wire::program_disk::{FailingCalls, FilePattern};
use splitbrain_core::wording::{DiskExitCause, NoEffect};

use crate::disk::files::NodeFiles;
use crate::disk::length::FileLength;
use crate::disk::{NodeDisk, ProgramDisk};

/// How much of a file is searched for its data.
const MAX_EXAMINED_BYTES: u64 = 16 << 20;

/// The active faults of a disk.
#[derive(Debug, Default)]
pub(super) struct DiskFaults {
    pub lie: Option<TrackedFault>,
    pub torn: Option<TrackedFault>,
    pub full: Option<TrackedFault>,
    pub failing: Vec<(FailingCalls, TrackedFault)>,
    pub slow: Option<(Span, TrackedFault)>,
    pub slow_reads: Option<(Span, TrackedFault)>,
    pub slow_writes: Option<(Span, TrackedFault)>,
    /// The line of the script that last changed the content of the disk. `None` once a node has started with that
    /// content.
    changed: Option<usize>,
    /// The line of the last `flip` or `truncate`. A supervised program may read the changed file at any time.
    corrupted: Option<usize>,
}

impl DiskFaults {
    /// Returns the faults that can be cleared, each with the warning for a fault that had no effect.
    fn all(&self, reason_for_full: NoEffect) -> impl Iterator<Item = (TrackedFault, &'static str, NoEffect)> {
        let single = [
            (self.lie, "lie", NoEffect::NoSyncSkipped),
            (self.torn, "torn", NoEffect::NoPowerFailure),
            (self.full, "full", reason_for_full),
            (self.slow.map(|(_, fault)| fault), "slow", NoEffect::NoSyncDelayed),
            (self.slow_reads.map(|(_, fault)| fault), "slow", NoEffect::NoCallDelayed),
            (self.slow_writes.map(|(_, fault)| fault), "slow", NoEffect::NoCallDelayed),
        ];
        let failing = self.failing.iter().map(|(_, fault)| (*fault, "fail", NoEffect::NoCallFailed));
        single.into_iter().filter_map(|(fault, command, reason)| Some((fault?, command, reason))).chain(failing)
    }

    fn unused(&self, program: &ProgramDisk) -> Vec<UnusedFault> {
        let reason_for_full = if program.setup.is_some() { NoEffect::NoCallFailed } else { NoEffect::NoExitOnFullDisk };
        self.all(reason_for_full).filter_map(|(fault, command, reason)| fault.unused(command, reason)).collect()
    }
}

/// A fault that may have made a node exit by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultSource {
    /// The line of the script with the fault.
    pub line: usize,
    /// The effect of the fault.
    pub effect: DiskExitCause,
}

/// Whether a node has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The node takes its first step, in which it reads its disk.
    Starting,
    /// The node takes a later step.
    Running,
}

impl NodeDisk {
    /// Activates a fault, or clears all faults. Returns the faults that were replaced or cleared without having had an
    /// effect.
    ///
    /// # Errors
    /// If the files cannot be changed.
    pub fn set_fault(&mut self, fault: DiskFault, line: usize) -> Result<Vec<UnusedFault>, SystemError> {
        let new = TrackedFault::new(line);
        let mut replaced = DiskFaults::default();
        match fault {
            DiskFault::Lie => replaced.lie = self.faults.lie.replace(new),
            DiskFault::Torn => replaced.torn = self.faults.torn.replace(new),
            DiskFault::Full => replaced.full = self.faults.full.replace(new),
            DiskFault::SlowCalls { access: DiskAccess::Reads, by } => {
                replaced.slow_reads = self.faults.slow_reads.replace((by, new));
            }
            DiskFault::SlowCalls { access: DiskAccess::Writes, by } => {
                replaced.slow_writes = self.faults.slow_writes.replace((by, new));
            }
            DiskFault::Slow { by } | DiskFault::SlowCalls { access: DiskAccess::Syncs, by } => {
                replaced.slow = self.faults.slow.replace((by, new));
            }
            DiskFault::Fail(access) => return Ok(self.fail(FailingCalls { access, files: None }, line)),
            DiskFault::Heal if !self.has_fault() => {
                return Ok(Vec::from_iter(new.unused("heal", NoEffect::NoDiskFault)));
            }
            DiskFault::Heal => {
                // `heal` does not undo changes of the content, which may still make the next start fail.
                let healed = DiskFaults {
                    changed: self.faults.changed,
                    corrupted: self.faults.corrupted,
                    ..DiskFaults::default()
                };
                replaced = std::mem::replace(&mut self.faults, healed);
            }
            DiskFault::Flip { offset } => return self.flip(offset, new),
            DiskFault::Truncate { .. } => unreachable!("it names its file"),
            DiskFault::Wipe => return self.wipe(new),
        }
        Ok(replaced.unused(&self.program))
    }

    /// Makes calls fail. Returns the warning about an equal fault that had no effect, which this one replaces.
    pub fn fail(&mut self, calls: FailingCalls, line: usize) -> Vec<UnusedFault> {
        let failing = self.faults.failing.extract_if(.., |(other, _)| *other == calls).collect();
        self.faults.failing.push((calls, TrackedFault::new(line)));
        DiskFaults { failing, ..DiskFaults::default() }.unused(&self.program)
    }

    /// Applies `damage` to the first file that matches and has a byte at `offset`. Returns its path.
    ///
    /// # Errors
    /// If the files cannot be read or changed.
    pub fn damage_file(
        &mut self,
        pattern: &FilePattern,
        offset: u64,
        line: usize,
        damage: fn(&NodeFiles, &str, u64) -> Result<(), SystemError>,
    ) -> Result<Option<String>, SystemError> {
        for files in std::iter::once(&self.files).chain(&self.unreported_files) {
            let _access = files.owner_access();
            let is_chosen = |(path, length): &(String, u64)| offset < *length && pattern.matches(path);
            if let Some((path, _)) = files.all_files()?.into_iter().find(is_chosen) {
                let was_copied = files.detach(&path)?;
                self.detached_file = if was_copied { Some(path.clone()) } else { None };
                damage(files, &path, offset)?;
                if self.program.setup.is_some() {
                    // A checksum lets the program notice this.
                    self.is_damaged = true;
                } else {
                    self.note_silent_damage();
                }
                self.faults.changed = Some(line);
                self.faults.corrupted = Some(line);
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// Returns whether `flip` or `truncate` has changed a file of a supervised program.
    pub fn has_corrupt_files(&self) -> bool {
        self.program.setup.is_some() && self.faults.corrupted.is_some()
    }

    /// Returns the path of each file, and its length without the zeros at its end, which are mostly reserved space.
    ///
    /// # Errors
    /// If the files cannot be read.
    pub fn used_lengths(&self) -> Result<Vec<(String, u64)>, SystemError> {
        let mut lengths = Vec::new();
        for files in std::iter::once(&self.files).chain(&self.unreported_files) {
            let _access = files.owner_access();
            for (path, length) in files.all_files()? {
                let bytes = files.beginning(&path, length.min(MAX_EXAMINED_BYTES))?;
                let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
                lengths.push((path, used as u64));
            }
        }
        Ok(lengths)
    }

    /// Returns whether the next crash is torn.
    #[must_use]
    pub fn is_torn(&self) -> bool {
        self.faults.torn.is_some()
    }

    /// Makes the next crash torn, without a warning if that has no effect.
    pub fn tear_next_crash(&mut self) {
        self.faults.torn = Some(TrackedFault { has_effect: true, ..TrackedFault::new(0) });
    }

    /// Clears `torn` at a crash. Returns the warning if there was nothing to tear.
    pub fn use_up_torn(&mut self, had_unsynced_data: bool) -> Option<UnusedFault> {
        let torn = self.faults.torn.take()?;
        if had_unsynced_data { None } else { torn.unused("torn", NoEffect::AllSynced) }
    }

    /// Returns whether `lie` has skipped a sync since the last call, at a crash that loses data.
    pub fn take_lie(&mut self) -> bool {
        std::mem::take(&mut self.has_lied)
    }

    pub(super) fn note_skipped_sync(&mut self) {
        self.has_lied = true;
        self.note_silent_damage();
    }

    /// Records that a fault has corrupted or dropped a part of the data, without telling the node.
    pub(super) fn note_silent_damage(&mut self) {
        self.is_damaged = true;
        self.has_gaps = true;
    }

    /// Flips a bit in the node's log file. Returns a warning if the file is too short.
    fn flip(&mut self, offset: u64, flip: TrackedFault) -> Result<Vec<UnusedFault>, SystemError> {
        let _access = self.files.owner_access();
        let file = FileName::log();
        let reported = self.lengths.get(&file).map_or(0, FileLength::length);
        // The file may be shorter than the node has reported. That error is found when the node dies.
        let found = self.files.length(file.as_str())?.unwrap_or(0);
        if offset >= reported.min(found) {
            return Ok(Vec::from_iter(flip.unused("flip", NoEffect::NoSuchByte)));
        }
        let was_copied = self.files.detach(file.as_str())?;
        self.detached_file = if was_copied { Some(file.to_string()) } else { None };
        self.files.flip(file.as_str(), offset)?;
        self.note_silent_damage();
        self.faults.changed = Some(flip.line);
        Ok(Vec::new())
    }

    /// Deletes all files. Returns a warning if there were none.
    fn wipe(&mut self, wipe: TrackedFault) -> Result<Vec<UnusedFault>, SystemError> {
        let mut was_empty = self.lengths.is_empty();
        for files in std::iter::once(&self.files).chain(&self.unreported_files) {
            let had_files = files.wipe()?;
            if had_files {
                was_empty = false;
            }
        }
        self.lengths.clear();
        // An empty disk is not a gap: the server knows that it has lost everything.
        self.is_damaged |= !was_empty;
        self.faults.changed = Some(wipe.line);
        self.faults.corrupted = None;
        let unused = if was_empty { wipe.unused("wipe", NoEffect::EmptyDisk) } else { None };
        Ok(Vec::from_iter(unused))
    }

    /// Returns whether a fault is active that `heal` clears.
    #[must_use]
    pub fn has_fault(&self) -> bool {
        self.faults.all(NoEffect::NoCallFailed).next().is_some()
    }

    /// Returns whether the disk has space left.
    #[must_use]
    pub fn room(&self) -> DiskSpace {
        if self.faults.full.is_some() { DiskSpace::Full } else { DiskSpace::Space }
    }

    /// Returns the fault that may have made a node exit by itself, if there is one. Changed content can be the reason
    /// only at a start, unless the node is a supervised program, because other nodes read their disks only then.
    pub fn exit_cause(&mut self, state: NodeState) -> Option<FaultSource> {
        if self.program.setup.is_some() {
            if let Some(failure) = &self.program.last_failure {
                return Some(failure.clone());
            }
            if let Some(line) = self.faults.corrupted {
                return Some(FaultSource { line, effect: DiskExitCause::Contents });
            }
        } else if let Some(full) = &mut self.faults.full {
            full.has_effect = true;
            return Some(FaultSource { line: full.line, effect: DiskExitCause::Full });
        }
        match state {
            NodeState::Starting => Some(FaultSource { line: self.faults.changed?, effect: DiskExitCause::Contents }),
            NodeState::Running => None,
        }
    }

    /// Records that the node has read the content of the disk and runs. A later exit has another reason.
    pub fn accept_contents(&mut self) {
        self.faults.changed = None;
    }

    /// Returns the active faults that have had no effect so far.
    #[must_use]
    pub fn unused_faults(&self) -> Vec<UnusedFault> {
        self.faults.unused(&self.program)
    }
}
