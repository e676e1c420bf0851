//! Executes the master's control messages for the disk. All threads are stopped meanwhile.

use std::{fs, io};

use splitbrain_core::finding::Finding;
use splitbrain_core::wire::program_disk::{DiskOrder, KeptChanges};
use splitbrain_core::wire::supervisor::{Observation, SupervisorEvent};
use splitbrain_disk::{HostInode, PowerLoss, SyncTarget, UndoLog};

use crate::disk::mappings::is_mapped_by;
use crate::disk::{Disk, DiskContext, NOTES_FILE, gaps};
use crate::time::Nanoseconds;

impl Disk {
    /// Executes a control message. If that is a power loss, adds its gaps to `events`, and returns what it has undone.
    pub(super) fn execute(
        &mut self,
        context: DiskContext<'_>,
        order: DiskOrder,
        events: &mut Vec<SupervisorEvent>,
    ) -> io::Result<Option<PowerLoss>> {
        self.note_closed_files(context.tasks);
        self.finish_syncs(context.now);
        match order {
            DiskOrder::Begin(setup) => self.faults = setup.faults,
            DiskOrder::Faults(faults) => self.faults = faults,
            DiskOrder::Save => self.save(context.now)?,
            DiskOrder::Flipped { file, offset } => {
                if let Ok(file) = &fs::metadata(self.root.join(file)) {
                    self.log.note_flip(HostInode::of(file), offset);
                }
            }
            DiskOrder::Forget => drop(self.take_log()),
            DiskOrder::EndSetup => self.notes.outside.end_setup(),
            DiskOrder::Sync => {
                self.log.forget_uncopied_mappings(is_mapped_by(context.tasks));
                let sync = self.log.start_sync(SyncTarget::Everything);
                self.log.finish_sync(sync);
                self.notes.outside.note_sync(SyncTarget::Everything, self.log.model());
            }
            DiskOrder::LosePower { is_torn, keeps } => {
                self.log.keep(keeps.unwrap_or(KeptChanges::Nothing));
                let pids: Vec<_> = context.tasks.processes().map(|(_, process)| process.virtual_pid.0).collect();
                for gap in self.gaps_of_power_loss(&pids)? {
                    events.push(SupervisorEvent::Observed(Observation::Gap(gap)));
                }
                let tearing = is_torn.then(|| self.tearing.numbered(self.calls));
                let loss = self.take_log().lose_power(&self.root, tearing)?;
                self.notes.unread_losses.extend(loss.losses.iter().map(|loss| loss.file.clone()));
                return Ok(Some(loss));
            }
        }
        Ok(None)
    }

    /// Takes the undo log, and abandons the running syncs, which refer to it.
    fn take_log(&mut self) -> UndoLog {
        let empty = UndoLog::new(self.log.model());
        self.running_syncs.clear();
        std::mem::replace(&mut self.log, empty)
    }

    /// Saves the log for the next incarnation. A sync that has not returned has promised nothing, and saves nothing.
    pub fn save(&mut self, now: Nanoseconds) -> io::Result<()> {
        self.finish_syncs(now);
        let bytes = self.take_log().save();
        fs::write(&self.log_file, bytes)?;
        self.save_notes()
    }

    pub(super) fn save_notes(&self) -> io::Result<()> {
        fs::write(self.log_file.with_file_name(NOTES_FILE), self.notes.save()?)
    }

    /// Returns what the power loss that comes next cannot test. It ends the processes `pids`.
    fn gaps_of_power_loss(&mut self, pids: &[i32]) -> io::Result<Vec<Finding>> {
        for change in self.log.kept_changes(&self.root)? {
            self.unreported_gaps.push(gaps::of_kept_change(&self.node_name, &change));
        }
        if let Some(path) = self.notes.outside.lose_power(self.has_lost_power, pids) {
            self.unreported_gaps.push(gaps::of_unfollowed_file(&self.node_name, &path, self.volumes.is_some()));
        }
        Ok(std::mem::take(&mut self.unreported_gaps))
    }
}
