//! Slow disks: syncs take time, one after the other, and messages that follow a sync wait for it.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::disk::{DiskOutput, FileName};
use splitbrain_protocols::node::NodeOutput;

use crate::disk::{DiskError, NodeDisk};

/// An effect that waits for a slow disk.
#[derive(Clone, Debug)]
pub enum DelayedEffect {
    /// A sync of a file. When it ends, this many bytes are durable.
    Sync(FileName, u64),
    /// Any other effect. A message has its number, other effects have the number of the next message.
    Effect(NodeOutput, u64),
}

impl NodeDisk {
    /// Returns when each output of a step happens, or `None` for an output that does not wait for this disk. The result
    /// is empty if the disk is not slow.
    pub fn due_times(&mut self, now: Time, outputs: &[NodeOutput]) -> Vec<Option<Time>> {
        if !self.is_slow(now) {
            return Vec::new();
        }
        outputs.iter().map(|output| self.due_time(now, output)).collect()
    }

    /// Returns whether anything waits for this disk now, or would wait if it synced.
    #[must_use]
    pub fn is_slow(&self, now: Time) -> bool {
        self.faults.slow.is_some() || self.busy_until > now
    }

    /// Returns until when an output waits, if it does. A sync keeps the disk busy for longer.
    fn due_time(&mut self, now: Time, output: &NodeOutput) -> Option<Time> {
        match output {
            NodeOutput::Disk(DiskOutput::Sync { .. }) => {
                self.busy_until = self.busy_until.max(now);
                if let Some((by, slow)) = &mut self.faults.slow {
                    self.busy_until = self.busy_until + *by;
                    slow.has_effect = true;
                }
            }
            // Messages and results may depend on what is being synced.
            NodeOutput::Send { .. } | NodeOutput::Complete(_) => {}
            // Timers do not depend on the disk, and a timer that was cancelled must not fire.
            NodeOutput::SendEarly { .. }
            | NodeOutput::SetTimer { .. }
            | NodeOutput::CancelTimer { .. }
            | NodeOutput::Disk(_) => return None,
        }
        if self.busy_until > now { Some(self.busy_until) } else { None }
    }

    /// Queues an output that waits for this disk. `message` is the number of the output if it is a message.
    ///
    /// # Errors
    /// If the output is a sync of a file that does not exist.
    pub fn delay(&mut self, output: NodeOutput, message: u64) -> Result<(), DiskError> {
        let effect = match output {
            NodeOutput::Disk(DiskOutput::Sync { file }) => {
                let length = self.file(&file)?.length();
                DelayedEffect::Sync(file, length)
            }
            output => DelayedEffect::Effect(output, message),
        };
        self.delayed.push_back(effect);
        Ok(())
    }

    /// Takes the next waiting effect, for which the disk is ready now. If it is a sync, the sync has ended.
    ///
    /// # Panics
    /// If no effect waits.
    pub fn next_delayed(&mut self) -> DelayedEffect {
        self.delayed.pop_front().expect("what is due waits")
    }

    /// Removes all waiting effects, and returns the numbers of the messages among them.
    pub fn drop_delayed(&mut self) -> Vec<u64> {
        let numbers = self.delayed_messages().map(|(number, _)| number).collect();
        self.delayed.clear();
        numbers
    }

    /// Returns the number and the recipient of each waiting message.
    pub fn delayed_messages(&self) -> impl Iterator<Item = (u64, NodeName)> {
        self.delayed.iter().filter_map(|delayed| match delayed {
            DelayedEffect::Effect(NodeOutput::Send { to, .. } | NodeOutput::SendEarly { to, .. }, number) => {
                Some((*number, *to))
            }
            DelayedEffect::Effect(..) | DelayedEffect::Sync(..) => None,
        })
    }

    /// Limits the syncs in progress of a file that is replaced or truncated. They were begun for its old content, and
    /// must not make new content durable.
    pub(super) fn limit_syncs(&mut self, file: &FileName, limit: u64) {
        for delayed in &mut self.delayed {
            if let DelayedEffect::Sync(synced, length) = delayed
                && synced == file
            {
                *length = limit.min(*length);
            }
        }
    }

    /// Ends the syncs in progress of a file that is renamed. A rename is durable at once. If the content were not, a
    /// loss of power would leave a file under the new name without the data that the node had synced.
    pub(super) fn finish_syncs_of_renamed(&mut self, file: &FileName, to: &FileName) {
        let mut delayed = std::mem::take(&mut self.delayed);
        for delayed in &mut delayed {
            if let DelayedEffect::Sync(synced, length) = delayed
                && synced == file
            {
                self.finish_sync(file, *length);
                // The entry stays, since the event queue has an event for it, but it has nothing left to sync.
                *length = 0;
                *synced = to.clone();
            }
        }
        self.delayed = delayed;
    }
}
