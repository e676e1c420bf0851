//! Remembers the stalls of a run, for the hints below a failure and for the commands that have missed.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::Time;
use splitbrain_core::fault::{Stall, StallCommand};
use splitbrain_core::finding::{Code, Finding};

/// The stalls of a run so far.
#[derive(Default)]
pub struct StallLog {
    /// The commands that have not caused a stall yet, with their lines.
    pub pending: BTreeMap<StallCommand, usize>,
    /// The commands that have held a thread in other code than they were written for.
    misplaced: BTreeMap<StallCommand, usize>,
    /// The commands with the prefix `may`.
    pub optional: BTreeSet<StallCommand>,
    /// The stalls that commands have caused, with the times of their steps.
    pub scripted: Vec<(Time, Stall)>,
    /// How many stalls the seed has chosen.
    pub random_count: u64,
}

impl StallLog {
    /// Returns the gaps of a run that ends now: one for each way to miss, at the first line that has missed so.
    pub fn gaps(&self) -> Vec<Finding> {
        let missed = "had no effect: no thread reached the place that often; check its spelling, and that the process \
                      has several threads, or after a rebuild";
        let misplaced = "held a thread in other code than it was written for, so the race may remain;";
        let mut gaps = Vec::new();
        for (commands, what) in [(&self.pending, missed), (&self.misplaced, misplaced)] {
            let commands: Vec<_> = commands.iter().filter(|(stall, _)| !self.optional.contains(stall)).collect();
            let Some(&(stall, line)) = commands.iter().min_by_key(|(_, line)| **line) else { continue };
            let others = if commands.len() > 1 { format!(" (and {} more)", commands.len() - 1) } else { String::new() };
            let message = format!("`{stall}`{others} {what} search again with `master explore --faults threads`");
            gaps.push(Finding::new(Code::StallMissed, message).at(*line));
        }
        gaps
    }

    /// Records a stall, and whether its command has hit the code that it was written for.
    pub(super) fn note(&mut self, now: Time, stall: Stall) {
        if stall.is_random {
            self.random_count += 1;
            return;
        }
        let is_misplaced = stall.command.code.is_some() && stall.command.code != stall.code;
        let pending = self.pending.remove_entry(&stall.command);
        if is_misplaced && let Some((command, line)) = pending {
            self.misplaced.insert(command, line);
        }
        self.scripted.push((now, stall));
    }
}
