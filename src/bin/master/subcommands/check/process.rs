//! The process in which `master check` reads and judges histories.
//!
//! A process cannot report that its own memory has run out, and not every step of a check looks at the clock. From
//! outside, both end with a verdict. One process judges all histories; after its death a new one takes the rest.

use std::io::{self, BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use signal_hook::consts::{SIGHUP, SIGINT, SIGKILL, SIGTERM};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::Finding;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::platform::platform;

use crate::arguments::CheckArguments;

/// The result of checking one history.
#[derive(Serialize, Deserialize)]
pub struct CheckedHistory {
    /// The findings about lines that are ambiguous, out of order or unreadable.
    pub gaps: Vec<Finding>,
    /// The verdicts on the parts of the history with their texts, or why it is no history.
    pub parts: Result<Vec<(Verdict, String)>, String>,
}

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often the process is waited for after the limit: it may have found a violation, and only lack the details.
const POLLS_AFTER_LIMIT: u32 = 8;

/// Judges the histories of a command line, one after the other.
pub struct CheckProcess<'a> {
    arguments: &'a CheckArguments,
    /// How many histories were asked for.
    asked: usize,
    /// The process, and the lines that it prints.
    running: Option<(Child, Receiver<String>)>,
}

impl<'a> CheckProcess<'a> {
    pub fn new(arguments: &'a CheckArguments) -> Self {
        Self { arguments, asked: 0, running: None }
    }

    /// Returns the verdicts on the next history; `None` if a signal has interrupted the check.
    pub fn next(&mut self, interruption: &Interruption) -> Result<Option<CheckedHistory>, SystemError> {
        self.wait(interruption).map_err(SystemError::while_trying(|| "check a history in a subprocess".to_owned()))
    }

    fn wait(&mut self, interruption: &Interruption) -> io::Result<Option<CheckedHistory>> {
        if self.running.is_none() {
            self.running = Some(self.start()?);
        }
        self.asked += 1;
        let (child, lines) = self.running.as_mut().expect("it was started");
        let mut late_polls = 0;
        while late_polls < POLLS_AFTER_LIMIT {
            match lines.recv_timeout(POLL_INTERVAL) {
                _ if interruption.happened() => return Ok(None),
                Ok(line) => return Ok(Some(serde_json::from_str(&line)?)),
                Err(RecvTimeoutError::Timeout) => late_polls += u32::from(interruption.early_end().is_some()),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        let is_late = late_polls == POLLS_AFTER_LIMIT;
        if is_late {
            child.kill()?;
        }
        let (child, _) = self.running.take().expect("it was started");
        self.explain_exit(&child.wait_with_output()?, is_late)
    }

    /// Returns the result for a history whose process has exited without one. `is_late` says whether it was killed at
    /// the time limit.
    fn explain_exit(&self, end: &Output, is_late: bool) -> io::Result<Option<CheckedHistory>> {
        let stderr = String::from_utf8_lossy(&end.stderr);
        let reason = match (end.status.signal(), self.arguments.limits.run) {
            (_, Some(seconds)) if is_late || end.status.code() == Some(Verdict::Undecided.exit_code().into()) => {
                format!("the check reached its limit of {seconds} s of real time (--wall-limit)")
            }
            (Some(SIGINT | SIGTERM | SIGHUP), _) => return Ok(None),
            (Some(SIGKILL), _) => "the check was killed, possibly because the machine ran out of memory".to_owned(),
            // With these words Rust ends a process whose allocation has failed.
            _ if stderr.contains("memory allocation of") => {
                "the check ran out of memory; allow more memory, or check a shorter history".to_owned()
            }
            _ => {
                return Err(io::Error::other(format!(
                    "the subprocess ended with {}\n{}",
                    end.status,
                    stderr.trim_end()
                )));
            }
        };
        Ok(Some(CheckedHistory { gaps: Vec::new(), parts: Ok(vec![(Verdict::Undecided, reason)]) }))
    }

    /// Starts a process for the histories that were not asked for yet.
    fn start(&self) -> io::Result<(Child, Receiver<String>)> {
        let CheckArguments { histories, model, initial, consistency, order, limits, parent: _, warnings: _ } =
            self.arguments;
        let limit = limits.run.map(|seconds| seconds.to_string());
        let options = [("model", model), ("initial", initial), ("consistency", consistency), ("wall-limit", &limit)];
        let mut child = Command::new(platform().own_program())
            .args(["check", "--parent", &std::process::id().to_string()])
            .args(options.iter().filter_map(|(name, value)| Some(format!("--{name}={}", value.as_ref()?))))
            .args(order.then_some("--order"))
            .arg("--")
            .args(&histories[self.asked..])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let output = BufReader::new(child.stdout.take().expect("it is a pipe"));
        let (sender, lines) = channel();
        // A read has no timeout, so a thread forwards the lines. An error closes the channel, as an exit does.
        let forward = move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line));
        std::thread::Builder::new().spawn(forward)?;
        Ok((child, lines))
    }
}

impl Drop for CheckProcess<'_> {
    fn drop(&mut self) {
        if let Some((child, _)) = &mut self.running {
            // An error is ignored: the process ends with this one in any case.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}
