//! Follows the last `run` line, to tell whether the servers have taken what it chose.

/// What has become of the last `run` line.
#[derive(Default)]
pub struct ProgramChoice {
    /// Its line, until a node starts with its program.
    unused_line: Option<usize>,
    /// If so, the script probably means to test an upgrade.
    is_followed_by_restart: bool,
    /// Whether it has the option `disk`, until the user is told of a server that ignores it.
    has_disk_option: bool,
}

impl ProgramChoice {
    pub fn at(line: usize, has_disk_option: bool) -> Self {
        Self { unused_line: Some(line), is_followed_by_restart: false, has_disk_option }
    }

    pub(super) fn note_start(&mut self) {
        self.unused_line = None;
    }

    pub(super) fn note_restart(&mut self) {
        self.is_followed_by_restart = true;
    }

    /// Returns whether the line has the option `disk`, but only once.
    pub(super) fn take_disk_option(&mut self) -> bool {
        std::mem::take(&mut self.has_disk_option)
    }

    /// Returns the line, if servers have restarted after it and none has started with its program.
    pub fn missed_upgrade(&self) -> Option<usize> {
        self.unused_line.filter(|_| self.is_followed_by_restart)
    }
}
