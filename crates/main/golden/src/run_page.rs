//! Draws the page of a run that did not pass, by starting `master show RECORD --html FILE`.
//!
//! A page is drawn by the thread that ran the case, before the record is shortened, moved or removed. So pages do not
//! depend on whether records are kept.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use splitbrain_core::base::{Verdict, beginning};
use splitbrain_os::children::end_in_words;
use splitbrain_os::diagnostic_log;

use crate::cause::cause;
use crate::evidence::{MAX_PAGE_BYTES, MAX_PAGES, MissingPage, RunPage};
use crate::outcome::CaseOutcome;
use crate::run::RunStarter;

/// The most characters of the cause of a failure in the head of its page.
const CAUSE_CHARACTERS: usize = 400;

/// Draws pages for the threads that run cases.
#[derive(Default)]
pub(super) struct PageDrawer {
    /// The positions of the cases that have asked for a page.
    positions: Mutex<BTreeSet<usize>>,
}

impl PageDrawer {
    /// Draws the record of the case at `position`.
    ///
    /// Cases finish in any order, so a few more than [`MAX_PAGES`] may be drawn. The first ones always are, and the
    /// report drops the others.
    pub fn draw(&self, starter: &RunStarter<'_>, position: usize, record: &Path, outcome: &CaseOutcome) -> RunPage {
        let case = &outcome.case;
        if self.add(position) >= MAX_PAGES {
            return Err(MissingPage::TooMany);
        }
        let cause = beginning(&cause(outcome).unwrap_or_default().replace('\0', ""), CAUSE_CHARACTERS);
        match show(starter, record, [format!("--title={}", case.name), format!("--failed-test={cause}")]) {
            Ok(page) if page.len() > MAX_PAGE_BYTES => Err(MissingPage::TooLarge),
            Ok(page) => Ok(page),
            // The path of the record is different each time.
            Err(reason) => Err(MissingPage::NotDrawn(reason.replace(&record.display().to_string(), &case.name))),
        }
    }

    /// Adds a position. Returns how many earlier cases are known to need a page.
    fn add(&self, position: usize) -> usize {
        let mut positions = self.positions.lock().unwrap_or_else(PoisonError::into_inner);
        positions.insert(position);
        positions.range(..position).count()
    }
}

/// Returns the page of a record, or words that complete the sentence "`master show` …".
fn show(starter: &RunStarter<'_>, record: &Path, options: [String; 2]) -> Result<String, String> {
    let file = record.with_extension("html");
    let mut command = Command::new(&starter.suite.program);
    command.arg("show").arg(record).arg("--html").arg(&file).args(options);
    // The record is replayed, so the user's programs need as much time for a step as in the run.
    command.arg("--step-limit").arg(starter.suite.step_limit_seconds.to_string());
    diagnostic_log::pass_to(&mut command);
    let (end, _, stderr) =
        starter.processes.run_to_end(command, "`master show`").map_err(|error| format!("failed: {error}"))?;
    let page = fs::read_to_string(&file);
    // An error is ignored: the runner removes its whole directory at the end.
    let _ = fs::remove_file(&file);
    let verdict = end.code().and_then(Verdict::of_exit_code);
    // After these ends the file may be incomplete.
    let was_cut_short = matches!(verdict, None | Some(Verdict::Environment | Verdict::Interrupted));
    if !was_cut_short && let Ok(page) = page {
        return Ok(page);
    }
    let stderr = stderr.text();
    match stderr.lines().find_map(|line| line.strip_prefix("error: ")) {
        Some(error) => Err(format!("{}: {error}", end_in_words(end))),
        None => Err(end_in_words(end)),
    }
}

/// Returns the virtual time of a line of a transcript, in seconds. `line` counts from 1. An answer or an effect has the
/// time of the command above.
pub(super) fn time_of_line(transcript: &str, line: usize) -> Option<&str> {
    let is_time = |word: &&str| word.contains('.') && word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    transcript.lines().take(line).filter_map(|line| line.split(' ').next().filter(is_time)).last()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_time_of_its_command() {
        let transcript = "0.000000 put 1 a 1\n         | 2.5\n1.250000 wait 1s\n         = s0 a:1\n";
        let times = [0, 1, 2, 3, 4, 9].map(|line| time_of_line(transcript, line).unwrap_or("none"));
        assert_eq!(times, ["none", "0.000000", "0.000000", "1.250000", "1.250000", "1.250000"]);
    }
}
