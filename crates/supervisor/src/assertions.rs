//! Collects the assertions that the node's processes write to their virtual file.
//!
//! Each `open` gets a substitute of its own. So an SDK that truncates the file when it starts loses no line of another
//! process, writers cannot overwrite each other, and a power loss has nothing to undo.

use std::collections::BTreeSet;
use std::rc::Rc;

use splitbrain_core::wire::assertion::{AssertionReport, AssertionResult};
use splitbrain_core::wire::supervisor::Observation;

use crate::growing_file::LineCursor;
use crate::machine::virtual_files::Substitute;

/// The most results that are told apart. Beyond that only failures are reported, up to twice this number.
const MAX_RESULTS: usize = 10_000;

/// The open files of assertions, and what the master knows of them.
#[derive(Default)]
pub struct AssertionFiles {
    /// In the order in which they were opened.
    files: Vec<(Rc<Substitute>, LineCursor)>,
    reported: BTreeSet<(String, AssertionResult)>,
    has_skipped: bool,
    unreported: Vec<Observation>,
}

impl AssertionFiles {
    pub fn add(&mut self, file: Rc<Substitute>) {
        // A program that opens the file for each line must not pile up fds in the supervisor.
        self.read();
        self.files.push((file, LineCursor::default()));
    }

    /// Returns what is new in the lines that were written since the last call.
    pub fn take_observations(&mut self) -> Vec<Observation> {
        self.read();
        std::mem::take(&mut self.unreported)
    }

    fn read(&mut self) {
        let mut lines = Vec::new();
        self.files.retain_mut(|(file, cursor)| {
            lines.extend(cursor.take_lines(&file.backing));
            // The table of substitutes drops a file when no process has it open.
            Rc::strong_count(file) > 1
        });
        for line in lines.iter().filter(|line| !line.trim().is_empty()) {
            match AssertionReport::parse(line) {
                Ok(Some(report)) => self.note(report),
                Ok(None) => {}
                Err(why) => self.skip(why),
            }
        }
    }

    fn note(&mut self, report: AssertionReport) {
        let key = (report.id.clone(), report.result);
        let limit = if report.result == AssertionResult::Failed { 2 * MAX_RESULTS } else { MAX_RESULTS };
        if self.reported.len() >= limit && !self.reported.contains(&key) {
            self.skip(format!("more than {MAX_RESULTS} different results; put values into `details`, not `message`"));
        } else if self.reported.insert(key) {
            self.unreported.push(Observation::Assertion(report));
        }
    }

    fn skip(&mut self, why: String) {
        if !std::mem::replace(&mut self.has_skipped, true) {
            self.unreported.push(Observation::SkippedAssertion(why));
        }
    }
}
