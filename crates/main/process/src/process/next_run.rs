//! Cleans up between successive runs, such as those of a search.

use std::fs;
use std::io;

use splitbrain_container::EmulatedMounts;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_orchestrator::RunLoops;

use crate::cpus::pin_to_nth_cpu;
use crate::process::{Processes, UNDO_LOG_DIRECTORY};

/// The entries in the directory of a node that are in use between runs, or that remove themselves.
const KEPT_ENTRIES: [&str; 3] = ["log", EmulatedMounts::DIRECTORY, UNDO_LOG_DIRECTORY];

impl Processes {
    /// Prepares the next run: empties the directories of the nodes, and keeps what was learned about programs.
    ///
    /// # Errors
    /// The files of the last run cannot be removed.
    pub fn for_next_run(&self) -> Result<Self, SystemError> {
        if let Some(worker) = self.context.worker {
            // A program that runs in real time may have made the thread leave its CPU. The process id lets
            // searches that run side by side on this machine begin with different CPUs.
            pin_to_nth_cpu(worker + std::process::id() as usize);
        }
        self.context.file_times.remove();
        self.forget_nodes().map_err(SystemError::while_trying(|| format!("empty {}", self.nodes.display())))?;
        Ok(self.without_nodes().knowing_loops(RunLoops::default()))
    }

    /// Ends the processes that wait for the next run. Returns whether the last run has reused any.
    pub fn forget_idle_nodes(&self) -> bool {
        self.context.idle.as_ref().is_some_and(|idle| idle.forget())
    }

    pub(super) fn without_nodes(&self) -> Self {
        Self::new(self.context.clone(), self.nodes.clone())
    }

    /// Empties the directories of the nodes. A log is emptied and not removed, because an idle process still writes to
    /// it.
    fn forget_nodes(&self) -> io::Result<()> {
        let entries = match fs::read_dir(&self.nodes) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let directory = entry?.path();
            let is_of_node =
                directory.file_name().is_some_and(|name| name.to_string_lossy().parse::<NodeName>().is_ok());
            if !is_of_node || !directory.is_dir() {
                continue;
            }
            // A program may have created files next to its data directory.
            for entry in fs::read_dir(&directory)? {
                let entry = entry?;
                if !KEPT_ENTRIES.iter().any(|kept| entry.file_name() == *kept) {
                    remove_tree(&entry.path())?;
                }
            }
            let log = directory.join("log");
            if log.exists() {
                fs::write(log, "")?;
            }
        }
        Ok(())
    }
}
