//! Reports a command whose processes write to one file concurrently. They have no stalls, so a search tries one order.

use std::fs;

use splitbrain_core::gap::{Gap, GapKind, Impact};
use splitbrain_core::wire::supervisor::Observation;

use crate::descriptors::fd_link;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::state::Supervisor;

/// The most files whose writers are remembered.
const MAX_FILES: usize = 10_000;

impl Supervisor {
    /// Notes a write by a process that is never held.
    pub(super) fn note_unheld_write(&mut self, tid: Tid, fd: Fd) {
        if self.stalls_mut().rival_writers.is_none() || self.tasks.process_of(tid).command.is_none() {
            return;
        }
        let link = fd_link(tid, fd);
        let Ok(path) = fs::read_link(&link) else { return };
        let output_directory = &self.network().config.output_directory;
        let is_output = path.file_name().is_some_and(|name| output_directory.join(name).exists());
        if is_output || !fs::metadata(&link).is_ok_and(|file| file.is_file() && self.substitutes.find(&file).is_none())
        {
            return;
        }
        let (writer, rivals) = (self.tasks.process_of(tid).virtual_pid, self.rivals_of(self.tasks[tid].pid));
        let stalls = self.stalls_mut();
        let Some(files) = &mut stalls.rival_writers else { return };
        if files.get(&path).is_some_and(|rivals| rivals.contains(&writer)) {
            let message = "several processes of one command write to the same file, but stalls do not hold them, so \
                           races between them are not tested; start them from the program of the `run` line";
            stalls.unreported.push(Observation::Gap(Gap::new(GapKind::NoEffect, Impact::Undecided, message)));
            stalls.rival_writers = None;
        } else if !rivals.is_empty() && files.len() < MAX_FILES {
            files.entry(path).or_default().extend(rivals);
        }
    }

    /// Returns the other live processes of a command. Ancestors are left out, because they mostly wait for their children.
    fn rivals_of(&self, pid: Pid) -> Vec<VirtualPid> {
        let lineage: Vec<_> = std::iter::successors(Some(pid), |pid| self.tasks.process(*pid)?.parent).collect();
        let command = self.tasks[pid].command;
        let processes = self.tasks.processes_where(|process| process.command == command && !process.is_zombie);
        processes.into_iter().filter(|it| !lineage.contains(it)).map(|it| self.tasks[it].virtual_pid).collect()
    }
}
