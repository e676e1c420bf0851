//! Shows each case whose golden files would change, and asks whether to accept it: `master test --review`.
//!
//! What is written is the output that was shown: the script does not run again. Exactly the cases that `--accept` would change
//! are offered, and only `y` writes anything.

use std::io::{self, IsTerminal as _};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;

use nix::sys::termios::{FlushArg, tcflush};
use splitbrain_console::erase_progress;
use splitbrain_core::base::{SystemError, ToolError};
use splitbrain_core::trace::Sink;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::children::ChildProcesses;

use crate::accepting::accept;
use crate::difference::{TextDiff, escaped, lines};
use crate::mode::Mode;
use crate::outcome::{CaseOutcome, DifferenceKind, GoldenDifference, GoldenFiles};
use crate::report::HumanReporter;
use crate::wall_time::POLL_INTERVAL;

/// The dialog on the terminal.
pub struct Review {
    out: Sink,
    report: HumanReporter,
    has_quit: bool,
}

impl Review {
    /// Creates a dialog that prints to `out`, and wraps sentences at `width`.
    ///
    /// # Errors
    /// This process runs in CI, or without a terminal.
    pub fn new(out: Sink, width: usize) -> Result<Self, ToolError> {
        Mode::accept().map_err(ToolError::usage)?;
        if !io::stdin().is_terminal() || !io::stdout().is_terminal() {
            return Err(ToolError::usage(
                "--review needs a terminal; without one, read the diffs of `master test`, and then use --accept",
            ));
        }
        Ok(Self { report: HumanReporter::new(out.clone(), width).verbose(true), out, has_quit: false })
    }

    /// Returns whether the user wants to see no further case.
    pub(super) fn has_quit(&self) -> bool {
        self.has_quit
    }

    /// Asks about a case if it can be accepted. If the user agrees, writes its golden files and updates the outcome.
    pub(super) fn offer(
        &mut self,
        outcome: &mut CaseOutcome,
        processes: &ChildProcesses,
        interruption: &Interruption,
    ) -> Result<(), SystemError> {
        let Some(proposal) = outcome.proposal.take() else { return Ok(()) };
        erase_progress();
        self.out.line(format_args!("\n{}", self.report.problem(&with_new_files(outcome, &proposal.files))))?;
        for line in outcome.warnings().iter().chain(&outcome.notice) {
            self.out.line(format_args!("  {line}"))?;
        }
        let question = format!("Accept {}? [y]es, [n]o, [v]iew whole files, [q]uit: ", outcome.case.name);
        loop {
            match self.ask(&question, interruption)?.as_deref() {
                Some("y" | "yes") => break,
                Some("n" | "no") => return Ok(()),
                Some("v" | "view") => self.view(&outcome.differences, &proposal.files)?,
                Some("q" | "quit") | None => {
                    self.has_quit = true;
                    return Ok(());
                }
                Some(_) => {}
            }
        }
        accept(outcome, &proposal, processes)
    }

    /// Prints the output for each file that would change, without the limits of a diff.
    fn view(&self, differences: &[GoldenDifference], files: &GoldenFiles) -> Result<(), SystemError> {
        for difference in differences {
            let Some(output) = output_for(difference, files) else { continue };
            self.out.line(format_args!("{}:", difference.path.display()))?;
            for line in lines(output) {
                self.out.line(format_args!("  {}", escaped(line)))?;
            }
        }
        Ok(())
    }

    /// Returns the answer in lower case, or `None` at the end of input or after a signal.
    fn ask(&self, question: &str, interruption: &Interruption) -> Result<Option<String>, SystemError> {
        // Keys that were typed ahead must not accept a diff that nobody has seen. If the terminal is gone, so is the input.
        let _ = tcflush(io::stdin(), FlushArg::TCIFLUSH);
        self.out.bytes(question.as_bytes())?;
        self.out.flush()?;
        // A signal does not end a blocking read, so another thread reads.
        let (sender, answer) = channel();
        let reader = thread::Builder::new().spawn(move || sender.send(io::stdin().lines().next()));
        reader.map_err(SystemError::while_trying(|| "start a thread to read the terminal".to_owned()))?;
        while !interruption.happened() {
            match answer.recv_timeout(POLL_INTERVAL) {
                Ok(Some(Ok(line))) => return Ok(Some(line.trim().to_lowercase())),
                Ok(_) | Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        self.out.line("")?;
        Ok(None)
    }
}

/// Returns the outcome with the content of each new file as a diff. A report gives only the number of its lines.
fn with_new_files(outcome: &CaseOutcome, files: &GoldenFiles) -> CaseOutcome {
    let mut shown = CaseOutcome { accept: None, ..outcome.clone() };
    for difference in &mut shown.differences {
        if matches!(difference.what, DifferenceKind::Missing { .. })
            && let Some(diff) = output_for(difference, files).and_then(|output| TextDiff::between("", output))
        {
            difference.what = DifferenceKind::Differs(diff);
        }
    }
    shown
}

fn output_for<'a>(difference: &GoldenDifference, files: &'a GoldenFiles) -> Option<&'a str> {
    let name = difference.path.file_name()?.to_str()?;
    files.get(name)?.as_deref()
}
