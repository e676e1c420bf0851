//! Sets the faults of disks, and answers questions about them and about scheduled crashes.

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::fault::{DiskFault, UnusedFault};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Event, NodeEvent};
use splitbrain_core::wire::program_disk::{DiskOrder, FailingCalls, FilePattern};
use splitbrain_core::wording::NoEffect;

use crate::clock::ClockError;
use crate::disk::NodeFiles;
use crate::queue::DeferredControl;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Puts a fault of a node's disk in force, or clears all. Returns the warnings about replaced and cleared faults
    /// that had no effect.
    ///
    /// # Errors
    /// If the files cannot be changed, or the node broke the protocol or died.
    pub fn set_disk_fault(
        &mut self,
        name: NodeName,
        fault: DiskFault,
        line: usize,
    ) -> Result<Vec<UnusedFault>, RunError> {
        if matches!(fault, DiskFault::Wipe) {
            let node = self.node(name);
            node.wiped_after = Some(node.incarnation);
            node.wipe_line = line;
            node.is_wipe_optional = false;
            // A later crash must not restore wiped files from the supervisor's undo log.
            node.disk.program.has_saved_log = false;
            self.report_file_change(name, &DiskOrder::Forget)?;
            self.spawner.note_wipe(name);
            self.report_files_surviving_wipe(name);
        }
        let node = self.node(name);
        let room_before = node.disk.room();
        let unused = node.disk.set_fault(fault, line)?.into_iter().map(|unused| unused.of(name)).collect();
        let room = node.disk.room();
        let is_alive = node.is_alive();
        self.report_detached_file(name);
        self.record(Event::Node(name, NodeEvent::DiskFault { fault, file: None }))?;
        // The master does not intercept writes, so it tells the node when its disk becomes full or has space again.
        if is_alive && room != room_before && !self.has_program_disk(name) {
            let news = DeferredControl::DiskSpace(room);
            if self.is_paused(name) { self.defer_control(name, news)? } else { self.deliver_control(name, &news)? }
        }
        Ok(unused)
    }

    /// Injects `flip`, `truncate` or `fail` into the files that a pattern selects. Returns warnings as [`Self::set_disk_fault`] does.
    ///
    /// # Errors
    /// If the files cannot be changed.
    pub fn set_file_fault(
        &mut self,
        name: NodeName,
        fault: DiskFault,
        pattern: &FilePattern,
        line: usize,
    ) -> Result<Vec<UnusedFault>, RunError> {
        if let DiskFault::Truncate { .. } = fault {
            // A later crash could otherwise bring the end of the file back.
            self.sync_disk(name)?;
        }
        let disk = &mut self.node(name).disk;
        let (file, unused) = match fault {
            DiskFault::Fail(access) => (None, disk.fail(FailingCalls { access, files: Some(pattern.clone()) }, line)),
            DiskFault::Flip { offset } => match disk.damage_file(pattern, offset, line, NodeFiles::flip)? {
                Some(file) => (Some(file), Vec::new()),
                None => (None, vec![UnusedFault::new(line, "flip", NoEffect::NoFileWithByte(pattern.0.clone()))]),
            },
            DiskFault::Truncate { length } => match disk.damage_file(pattern, length, line, NodeFiles::cut)? {
                Some(file) => (Some(file), Vec::new()),
                None => (None, vec![UnusedFault::new(line, "truncate", NoEffect::NoLongerFile(pattern.0.clone()))]),
            },
            _ => return self.set_disk_fault(name, fault, line),
        };
        let file_or_pattern = file.as_ref().unwrap_or(&pattern.0);
        self.record(Event::Node(name, NodeEvent::DiskFault { fault, file: Some(file_or_pattern) }))?;
        self.report_detached_file(name);
        if let DiskFault::Flip { offset } = fault
            && let Some(file) = file
        {
            self.report_file_change(name, &DiskOrder::Flipped { file, offset })?;
        }
        Ok(unused.into_iter().map(|unused| unused.of(name)).collect())
    }

    /// Notes that the last wipe of a server begins with `may`, so that its data may survive.
    pub fn make_wipe_optional(&mut self, name: NodeName) {
        self.node(name).is_wipe_optional = true;
    }

    /// Moves a gap to the line of a server's last wipe, which has missed some data.
    pub(super) fn at_last_wipe(&self, name: NodeName, gap: Finding) -> Finding {
        match self.nodes.get(name) {
            Some(node) => gap.at(node.wipe_line).excused_if(node.is_wipe_optional),
            None => gap,
        }
    }

    /// Reports a gap if a server could recover from a wipe with a file outside its data directory.
    fn report_files_surviving_wipe(&mut self, name: NodeName) {
        let files = self.spawner.files_surviving_wipe(name);
        let Some(example) = files.first() else { return };
        let count = counted(files.len() as u64, "file");
        let message = self.services.render(format_args!(
            "{name} still has {count} that it could recover from, such as {example:?}, because `wipe` empties only \
             the data directory; keep the server's files in {{data}} or $SPLITBRAIN_DATA"
        ));
        self.unreported_gaps.push(Finding::new(Code::FilesSurviveWipe, message));
    }

    /// Warns if the last `flip` had to replace a file with a copy.
    fn report_detached_file(&mut self, name: NodeName) {
        let Some(file) = self.node(name).disk.detached_file.take() else { return };
        let message = self.services.render(format_args!(
            "{file:?} of {name} has a hard link outside its data directory, so `flip` has changed a copy, which open \
             descriptors do not see and whose earlier writes survive a crash; copy the file instead of linking it"
        ));
        self.unreported_gaps.push(Finding::new(Code::DiskModelLimit, message));
    }

    /// Returns whether a fault of this server's disk is in force that can be cleared.
    #[must_use]
    pub fn has_disk_fault(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.has_fault())
    }

    /// Returns whether a crash of this node is scheduled, or its clock is wrong.
    #[must_use]
    pub fn has_pending_fault(&self, name: NodeName) -> bool {
        self.has_pending_crash(name) || self.nodes.get(name).is_some_and(|node| !node.clock.is_true())
    }

    /// Returns whether the clock of this node lets its timers take another time than they were set for.
    #[must_use]
    pub fn has_shifted_timers(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.clock.shifts_timers())
    }

    /// Returns how wrong the clock of this node is.
    #[must_use]
    pub fn clock_error(&self, name: NodeName) -> Option<ClockError> {
        self.nodes.get(name).map(|node| node.clock.error())
    }

    /// Returns whether a crash of this node is scheduled.
    #[must_use]
    pub fn has_pending_crash(&self, name: NodeName) -> bool {
        self.nodes.get(name).and_then(|node| node.pending_crash.as_ref()).is_some_and(|crash| !crash.is_cancelled)
    }

    /// Removes the scheduled crash of this node. Returns whether there was one.
    pub fn cancel_crash(&mut self, name: NodeName) -> bool {
        self.node(name).pending_crash.take_if(|crash| !crash.is_cancelled).is_some()
    }

    /// Cancels all crashes that are scheduled and have not happened yet.
    pub fn call_off_crashes(&mut self) {
        for crash in self.nodes.values_mut().filter_map(|node| node.pending_crash.as_mut()) {
            crash.is_cancelled = true;
        }
    }

    /// Returns whether a fault has removed synced data from this server's disk, or prevented a sync.
    #[must_use]
    pub fn has_damaged_disk(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.is_damaged)
    }

    /// Returns whether `flip` or `truncate` has changed a file of this supervised server, which then need not serve.
    #[must_use]
    pub fn has_corrupt_files(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.has_corrupt_files())
    }

    /// Returns whether a fault has made a disk call of this server fail since its start.
    #[must_use]
    pub fn has_met_disk_error(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.program.failed_by_line.is_some())
    }

    /// Returns the files in a server's data directory, each with its length up to the last byte that is not zero.
    ///
    /// # Errors
    /// If the files cannot be read.
    pub fn data_files(&self, name: NodeName) -> Result<Vec<(String, u64)>, RunError> {
        Ok(self.nodes.get(name).map_or(Ok(Vec::new()), |node| node.disk.used_lengths())?)
    }

    /// Returns whether a fault has removed only a part of the data on this server's disk. The server cannot notice
    /// that, and may break promises that it made to others.
    #[must_use]
    pub fn has_gaps_on_disk(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.disk.has_gaps)
    }

    /// Returns the warnings about all faults that are in force and have had no effect so far.
    #[must_use]
    pub fn unused_faults(&self) -> Vec<UnusedFault> {
        let of_nodes = self.nodes.iter().flat_map(|(name, node)| node.unused_faults(name));
        of_nodes.chain(self.proxy.registry.unused_so_far()).collect()
    }
}
