//! Follows the last `run` line, to tell whether the servers have taken what it chose.

use std::collections::BTreeMap;

use splitbrain_orchestrator::SystemPart;

use crate::command::Statement;

/// What has become of the last `run` line.
#[derive(Default)]
pub struct ProgramChoice {
    /// Its line, until a node starts with its program.
    unused_line: Option<usize>,
    /// If so, the script probably means to test an upgrade.
    is_followed_by_restart: bool,
    /// Whether it has the option `disk`, until the user is told of a server that ignores it.
    has_disk_option: bool,
    /// Where a system file has the line for a part. `None` stands for the `run` line.
    places: BTreeMap<Option<SystemPart>, Box<str>>,
}

impl ProgramChoice {
    pub fn at(run: &Statement, has_disk_option: bool) -> Self {
        let mut choice = Self { unused_line: Some(run.place.line), has_disk_option, ..Self::default() };
        choice.note_description(None, run);
        choice
    }

    /// Notes the `console` or `role` line that describes a part.
    pub fn note_description(&mut self, part: Option<SystemPart>, statement: &Statement) {
        self.places.extend(statement.written_at.clone().map(|place| (part, place)));
    }

    /// Returns the file and the line that describe a part, if a system file does.
    pub fn place_of(&self, part: SystemPart) -> Option<&str> {
        self.places.get(&Some(part)).or(self.places.get(&None)).map(|place| &**place)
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
