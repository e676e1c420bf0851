//! Which files are captured output.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};

use splitbrain_disk::HostInode;

/// The files from which the master reads the output of a node.
pub struct CapturedOutput {
    pub(super) log: Option<HostInode>,
    pub(super) of_commands: BTreeSet<HostInode>,
}

impl CapturedOutput {
    /// Takes the supervisor's own stderr for the log.
    pub fn of_this_process() -> Self {
        // If stderr is closed or is not a regular file, there is no log to protect.
        let log = fs::metadata("/proc/self/fd/2").ok().filter(Metadata::is_file);
        Self { log: log.as_ref().map(HostInode::of), of_commands: BTreeSet::new() }
    }

    pub fn add_command_output(&mut self, file: HostInode) {
        self.of_commands.insert(file);
    }

    pub fn contains(&self, file: HostInode) -> bool {
        self.log == Some(file) || self.of_commands.contains(&file)
    }
}
