//! Collects the assertions that the node's processes write to their virtual file.
//!
//! Each `open` gets a substitute of its own. So an SDK that truncates the file when it starts loses no line of another
//! process, writers cannot overwrite each other, and a power loss has nothing to undo.

use std::collections::BTreeSet;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::assertion::{AssertionOutput, AssertionReport, AssertionResult, SDK_BANNER};
use splitbrain_core::wire::supervisor::Observation;

use crate::growing_file::LineCursor;
use crate::machine::virtual_files::Substitute;

/// The most results that are told apart. Beyond that only failures are reported, up to twice this number.
const MAX_RESULTS: usize = 10_000;

/// The open files of assertions, and what the master knows of them.
pub struct AssertionFiles {
    /// The name of the node in messages.
    pub node_name: String,
    /// In the order in which they were opened.
    files: Vec<(Rc<Substitute>, LineCursor)>,
    reported: BTreeSet<(String, AssertionResult)>,
    /// One gap of each code is enough.
    reported_gaps: BTreeSet<Code>,
    /// `None` until the file is opened.
    output: Option<AssertionOutput>,
    reported_output: Option<AssertionOutput>,
    /// Whether the last line on stdout was the banner. Its empty line may follow in a later step.
    is_after_banner: bool,
    unreported: Vec<Observation>,
}

impl AssertionFiles {
    pub fn new(node: NodeName) -> Self {
        Self {
            node_name: node.to_string(),
            files: Vec::new(),
            reported: BTreeSet::new(),
            reported_gaps: BTreeSet::new(),
            output: None,
            reported_output: None,
            is_after_banner: false,
            unreported: Vec::new(),
        }
    }

    pub fn was_opened(&self) -> bool {
        self.output.is_some()
    }

    /// Appends the stdout of a program that may write only messages there to `messages`, without the SDK's banner.
    pub fn append_without_banner(&mut self, stdout: &[u8], messages: &mut Vec<u8>) {
        // A step may write hundreds of megabytes, and each copy counts as the node's memory when it is graded.
        messages.reserve(stdout.len());
        for line in stdout.split_inclusive(|byte| *byte == b'\n') {
            let is_banner = line.trim_ascii_end() == SDK_BANNER.as_bytes();
            self.is_after_banner = is_banner || self.is_after_banner && line == b"\n";
            if !self.is_after_banner {
                messages.extend(line);
            }
        }
    }

    pub fn add(&mut self, file: Rc<Substitute>) {
        // A program that opens the file for each line must not pile up fds in the supervisor.
        self.read();
        self.output.get_or_insert(AssertionOutput::Empty);
        self.files.push((file, LineCursor::default()));
    }

    /// Returns what is new in the lines that were written since the last call.
    pub fn take_observations(&mut self) -> Vec<Observation> {
        self.read();
        let is_incomplete = self.files.iter().any(|(_, cursor)| cursor.has_partial_line());
        let output = if is_incomplete { Some(AssertionOutput::Incomplete) } else { self.output };
        if std::mem::replace(&mut self.reported_output, output) != output {
            self.unreported.extend(output.map(Observation::AssertionOutput));
        }
        std::mem::take(&mut self.unreported)
    }

    fn read(&mut self) {
        let (mut lines, mut has_lost_line) = (Vec::new(), false);
        self.files.retain_mut(|(file, cursor)| {
            lines.extend(cursor.take_lines(&file.backing));
            // The table of substitutes drops a file when no process has it open.
            let is_open = Rc::strong_count(file) > 1;
            has_lost_line |= !is_open && cursor.has_partial_line();
            is_open
        });
        if has_lost_line {
            self.report_gap(
                Code::AssertionUnreadable,
                "closed the file of assertions in the middle of a line; write each line whole",
            );
        }
        for line in lines.iter().filter(|line| !line.trim().is_empty()) {
            self.output = Some(AssertionOutput::Complete);
            match AssertionReport::parse(line) {
                Ok(Some(report)) => self.note(report),
                Ok(None) => {}
                Err(why) => {
                    let remedy = "write one JSON object of at most 16 MiB per line (`master help manual assertions`)";
                    self.report_gap(
                        Code::AssertionUnreadable,
                        &format!("wrote an assertion that cannot be read ({why}); {remedy}"),
                    );
                }
            }
        }
    }

    fn note(&mut self, report: AssertionReport) {
        let key = (report.id.clone(), report.result);
        let limit = if report.result == AssertionResult::Failed { 2 * MAX_RESULTS } else { MAX_RESULTS };
        if self.reported.len() >= limit && !self.reported.contains(&key) {
            // Violations have room of their own, so the verdict does not depend on what is dropped.
            let cause = format!("reported more than {MAX_RESULTS} different assertions, so only violations count now");
            self.report_gap(Code::TooManyAssertions, &format!("{cause}; put values into `details`, not `message`"));
        } else if self.reported.insert(key) {
            self.unreported.push(Observation::Assertion(report));
        }
    }

    fn report_gap(&mut self, code: Code, what: &str) {
        if self.reported_gaps.insert(code) {
            let gap = Finding::new(code, format!("{} {what}", self.node_name));
            self.unreported.push(Observation::Gap(gap));
        }
    }
}
