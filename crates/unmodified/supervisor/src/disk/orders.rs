//! Executes the master's orders for the disk. All threads are stopped meanwhile.

use std::{fs, io};

use splitbrain_core::gap::Gap;
use splitbrain_core::wire::program_disk::{DiskOrder, KeptChanges};
use splitbrain_core::wire::supervisor::{Observation, SupervisorEvent};
use splitbrain_disk::{HostInode, UndoLog};

use crate::disk::{Disk, NOTES_FILE, gaps};
use crate::state::Supervisor;
use crate::time::Nanoseconds;

impl Disk {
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

    fn save_notes(&self) -> io::Result<()> {
        fs::write(self.log_file.with_file_name(NOTES_FILE), self.notes.save()?)
    }

    /// Returns what the power loss that comes next cannot test. It ends the processes `pids`.
    fn gaps_of_power_loss(&mut self, pids: &[i32]) -> io::Result<Vec<Gap>> {
        for change in self.log.kept_changes(&self.root)? {
            self.unreported_gaps.push(gaps::of_kept_change(&self.node_name, &change));
        }
        if let Some((usage, path)) = self.notes.outside.lose_power(self.has_lost_power, pids) {
            self.report_outside_file(usage, &path);
        }
        Ok(std::mem::take(&mut self.unreported_gaps))
    }
}

impl Supervisor {
    /// Returns the answer to an order.
    pub fn on_disk_order(&mut self, order: DiskOrder) -> Vec<SupervisorEvent> {
        let mut answer = Vec::new();
        let result = self.execute_disk_order(order, &mut answer);
        let (had_unsynced_changes, error) = (matches!(result, Ok(true)), result.err().map(|error| error.to_string()));
        answer.push(SupervisorEvent::DiskOrderDone { had_unsynced_changes, error });
        answer
    }

    /// Returns whether a power loss has found unsynced changes.
    fn execute_disk_order(&mut self, order: DiskOrder, answer: &mut Vec<SupervisorEvent>) -> io::Result<bool> {
        self.note_closed_files();
        let now = self.clock.now();
        let pids: Vec<_> = self.tasks.processes().map(|(_, process)| process.virtual_pid.0).collect();
        let disk = self.disk_at_present().ok_or_else(|| io::Error::other("the node has no simulated disk"))?;
        match order {
            DiskOrder::Begin(setup) => disk.faults = setup.faults,
            DiskOrder::Faults(faults) => disk.faults = faults,
            DiskOrder::Save => disk.save(now)?,
            DiskOrder::Flipped { file, offset } => {
                if let Ok(file) = &fs::metadata(disk.root.join(file)) {
                    disk.log.note_flip(HostInode::of(file), offset);
                }
            }
            DiskOrder::Forget => drop(disk.take_log()),
            DiskOrder::LosePower { is_torn, keeps } => {
                disk.log.keep(keeps.unwrap_or(KeptChanges::Nothing));
                let gaps = disk.gaps_of_power_loss(&pids)?;
                answer.extend(gaps.into_iter().map(Observation::Gap).map(SupervisorEvent::Observed));
                let tearing = is_torn.then(|| disk.tearing.numbered(disk.calls));
                let loss = disk.take_log().lose_power(&disk.root, tearing)?;
                for inode in loss.restored {
                    self.note_created(inode);
                }
                self.inodes.end_step();
                if let Some(disk) = &self.disk {
                    disk.save_notes()?;
                }
                answer.extend(loss.losses.into_iter().map(SupervisorEvent::DiskLoss));
                return Ok(loss.had_unsynced_changes);
            }
        }
        Ok(false)
    }
}
