//! Reports a command whose processes write to one file concurrently. They have no stalls, so a search tries one order.

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::supervisor::Observation;

use crate::descriptors::fd_link;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::machine::virtual_files::Substitutes;
use crate::stalls::node::Stalls;
use crate::tasks::Tasks;

/// The most files whose writers are remembered.
const MAX_FILES: usize = 10_000;

impl Stalls {
    /// Notes a write by a process that is never held.
    pub(super) fn note_unheld_write(&mut self, tasks: &Tasks, tid: Tid, path: PathBuf) {
        let pid = tasks[tid].pid;
        self.add_writer(path, tasks[pid].virtual_pid, rivals_of(tasks, pid));
    }

    /// Reports a gap if `writer` could have run before an earlier write to the file. `rivals` could run before this one.
    fn add_writer(&mut self, path: PathBuf, writer: VirtualPid, rivals: Vec<VirtualPid>) {
        let Some(files) = &mut self.rival_writers else { return };
        if files.get(&path).is_some_and(|rivals| rivals.contains(&writer)) {
            let message = "several processes of one command write to the same file, but stalls do not hold them, so \
                           races between them are not tested; start them from the program of the `run` line";
            self.unreported.push(Observation::Gap(Finding::new(Code::WritersNotHeld, message)));
            self.rival_writers = None;
        } else if !rivals.is_empty() && files.len() < MAX_FILES {
            files.entry(path).or_default().extend(rivals);
        }
    }
}

/// Returns the path of an fd's file, unless that is the output of a command, a virtual file, or not a regular file.
pub(super) fn written_file(tid: Tid, fd: Fd, output_directory: &Path, substitutes: &Substitutes) -> Option<PathBuf> {
    let link = fd_link(tid, fd);
    // These lookups fail for an fd that is not open, and then so does the write.
    let path = fs::read_link(&link).ok()?;
    let is_output = path.file_name().is_some_and(|name| output_directory.join(name).exists());
    if is_output {
        return None;
    }
    let file = fs::metadata(&link).ok()?;
    let is_ordinary = file.is_file() && substitutes.find(&file).is_none();
    is_ordinary.then_some(path)
}

/// Returns the other live processes of a command. Ancestors are left out, because they mostly wait for their children.
fn rivals_of(tasks: &Tasks, pid: Pid) -> Vec<VirtualPid> {
    let lineage: Vec<_> = std::iter::successors(Some(pid), |pid| tasks.process(*pid)?.parent).collect();
    let command = tasks[pid].command;
    let processes = tasks.processes_where(|process| process.command == command && !process.is_zombie);
    processes.into_iter().filter(|it| !lineage.contains(it)).map(|it| tasks[it].virtual_pid).collect()
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Draw, NodeName, Time};
    use splitbrain_core::fault::ThreadPlan;

    use super::*;

    #[test]
    fn concurrent_writers_of_one_file_are_reported_once() {
        let plan = ThreadPlan { is_random: true, commands: Vec::new() };
        let mut stalls = Stalls::new(NodeName::server(1), &plan, Draw::of(1), 0, Time(0));
        let mut reports_after = |path: &str, writer, rival| {
            stalls.add_writer(path.into(), VirtualPid(writer), vec![VirtualPid(rival)]);
            stalls.take_observations().count()
        };
        assert_eq!(reports_after("a", 2, 3), 0);
        assert_eq!(reports_after("b", 3, 2), 0);
        assert_eq!(reports_after("a", 3, 2), 1);
        assert_eq!(reports_after("b", 2, 3), 0);
    }
}
