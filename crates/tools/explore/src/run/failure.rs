//! The failure of a schedule: the one form in which searches and shrinkers pass on what has gone wrong.
//!
//! Users keep kinds and IDs. So these consist of codes, operands, numbers and the output of programs, and rewording one
//! of our messages changes none.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use xxhash_rust::xxh3::xxh3_64;

use splitbrain_commands::{FailureDetails, FailureIdentity, ProgramFailure, ScriptFailure, ScriptOutcome};
use splitbrain_core::base::{Time, Verdict};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wording::LOG_PREFIX;

use crate::run::headline::{HeadlineRecorder, headline_of_death};

/// What is wrong with a run, whether a check, an invariant or the end of a server has shown it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleFailure {
    /// What decides how a search treats the failure.
    pub cause: FailureCause,
    /// See [`Flaw::kind`](crate::Flaw::kind). It is only compared with the kinds of other failures.
    pub kind: String,
    /// The evidence.
    pub text: String,
    /// See [`ScriptOutcome::is_debuggable`].
    pub is_debuggable: bool,
    /// What tells it from others of its kind, and what else may explain it.
    pub details: Box<FailureDetails>,
    /// What its exact ID covers besides its ID.
    pub values: Box<str>,
    /// In a sweep, the calls whose faults lead to it.
    pub calls: BTreeSet<String>,
}

/// Why a run has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureCause {
    /// A check, a command or an invariant has failed.
    Check,
    /// The servers have not passed a `probe`.
    Outage,
    /// A program with a network has exited unexpectedly. Its node stays up, and the run continued.
    Exit,
    /// A process of a server has crashed, or a sanitizer has reported a bug in it.
    Crash,
    /// A server has not become ready.
    NotReady {
        /// The line that waited for it, from 1.
        line: usize,
    },
    /// A server has died, or violated the node protocol.
    NodeFault,
    /// A server in memory, or splitbrain itself, has panicked.
    Panic,
    /// The run has reached a limit.
    Limit,
    /// The script has an error, so it proves nothing.
    InvalidScript,
    /// A file or process of this machine has failed.
    Environment,
}

impl FailureCause {
    /// Returns whether the failure says something about the servers.
    #[must_use]
    pub fn blames_servers(self) -> bool {
        !matches!(self, Self::InvalidScript | Self::Environment)
    }
}

impl ScheduleFailure {
    pub(crate) fn new(cause: FailureCause, kind: &str, text: String) -> Self {
        Self {
            cause,
            kind: kind.to_owned(),
            text,
            is_debuggable: false,
            details: Box::default(),
            values: Box::default(),
            calls: BTreeSet::new(),
        }
    }

    /// Returns whether both failures have the same identity.
    ///
    /// Failures of a user's program are the same if they are of one kind, and agree in these parts:
    ///
    /// | failure | parts |
    /// |---|---|
    /// | `exec`, `expect exec`, a health check | the text of the line, the service, the exit code, and the error messages |
    /// | one of these that times out | the text of the line, and the service |
    /// | an unexpected exit, a crash loop | the service, how the program ended, and the error in its log |
    /// | another `expect`, `must` or `!` | the text of the line |
    ///
    /// The error messages of a command are its last exception and the lines that name failed tests. Without an exception,
    /// all lines at the end of its output count. Words with digits are ignored. The ID is stricter, so that an accepted
    /// failure hides fewer others: it covers all lines of the output, and the numbers of an output without words.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind && self.details.identity == other.details.identity
    }

    /// Returns the short form of its identity. Users keep it in `--accept`, so it must stay as it is.
    #[must_use]
    pub fn id(&self) -> String {
        let symptom = self.symptom_id();
        if self.calls.is_empty() {
            return symptom;
        }
        short_hash(&Vec::from_iter([&symptom].into_iter().chain(&self.calls).map(String::as_str)))
    }

    /// Returns the ID that it has at any call.
    #[must_use]
    pub fn symptom_id(&self) -> String {
        let FailureIdentity { line, service, end, messages } = &self.details.identity;
        // Of the words about the end of a program, only its exit code or its signal count.
        let is_status = |word: &&str| word.starts_with("SIG") || word.contains(|it: char| it.is_ascii_digit());
        let end = &end.split(|it: char| !it.is_alphanumeric()).filter(is_status).collect();
        let parts: Vec<_> = [&self.kind, line, service, end, &self.details.particulars]
            .into_iter()
            .chain(messages)
            .map(String::as_str)
            .collect();
        short_hash(&parts)
    }

    /// Returns an ID that also covers the numbers in the complaint. Users keep it too.
    #[must_use]
    pub fn exact_id(&self) -> String {
        short_hash(&[&self.id(), &self.values])
    }

    /// Returns whether an ID, exact or not, covers it at any call.
    #[must_use]
    pub fn has_symptom(&self, id: &str) -> bool {
        let symptom = self.symptom_id();
        id == symptom || id == short_hash(&[&symptom, &self.values])
    }

    pub(crate) fn invalid_script(text: String) -> Self {
        Self::new(FailureCause::InvalidScript, Verdict::Mistake.name(), text)
    }

    /// Classifies a failed check. Its text begins with a headline, if the recorder has one.
    pub(super) fn of_check(failed: &ScriptFailure, recorder: Option<&HeadlineRecorder>) -> Self {
        let cause = match failed.program {
            _ if matches!(failed.finding.code, Code::ProgramCrashed | Code::SanitizerReport) => FailureCause::Crash,
            Some(ProgramFailure::Exited) => FailureCause::Exit,
            Some(ProgramFailure::NotReady) => FailureCause::NotReady { line: failed.finding.line.unwrap_or_default() },
            None if failed.check == "probe" => FailureCause::Outage,
            None => FailureCause::Check,
        };
        let mut text = match recorder.and_then(|recorder| recorder.headline(failed)) {
            Some(headline) => format!("{headline}\n{failed}"),
            None => failed.to_string(),
        };
        let is_quoted = matches!(&failed.details.output[..], [line] if failed.finding.message.contains(line.trim()));
        if !is_quoted && !failed.details.output.is_empty() {
            text += "\n  the output of the command:";
            text.extend(failed.details.output.iter().flat_map(|line| ["\n", LOG_PREFIX, line]));
        }
        if failed.details.follows_failed_load {
            text += "\n  load in the fault period had failed before, which a check must allow for";
        }
        for line in &failed.details.fired_calls {
            text += &format!("\n  {line}");
        }
        let mut details = Box::new(failed.details.clone());
        let mut values = details.verbatim.clone();
        if values.is_empty() && failed.program.is_none() {
            values = values_of(&failed.finding);
            details.verbatim.clone_from(&failed.finding.message);
        }
        Self { details, values: values.into(), ..Self::new(cause, &failed.finding.identifier(), text) }
    }

    /// Returns why a run did not pass: what stopped it, or else its first failed check.
    pub(super) fn of(outcome: &ScriptOutcome, recorder: Option<&HeadlineRecorder>) -> Option<Self> {
        let stopped = |cause, kind| Some(Self::new(cause, kind, outcome.stopped.clone()?));
        match outcome.verdict {
            // A correct server may refuse the files that a disk error has left.
            Verdict::Failed if !outcome.refusing_servers.is_empty() => {
                let may_be_outage = |code: Code| code.is_lack_of_service() || code.is_ambiguous();
                let violation = outcome.failures.iter().find(|it| !may_be_outage(it.finding.code))?;
                Some(Self::of_check(violation, recorder))
            }
            Verdict::Failed => Some(Self::of_check(outcome.failures.first()?, recorder)),
            Verdict::NodeFault => {
                let mut failure = stopped(FailureCause::NodeFault, Code::NodeFault.name())?;
                if let Some(headline) = headline_of_death(outcome) {
                    failure.text = format!("{headline}\n{}", failure.text);
                    failure.details.identity = FailureIdentity::of_log(&outcome.stop_log);
                }
                Some(failure)
            }
            // `stopped` is empty if no limit was reached, but a check could not decide. The gaps say why.
            Verdict::Undecided => stopped(FailureCause::Limit, Code::LimitReached.name()),
            Verdict::Mistake => stopped(FailureCause::InvalidScript, outcome.verdict.name()),
            Verdict::Environment => stopped(FailureCause::Environment, outcome.verdict.name()),
            Verdict::Passed | Verdict::Interrupted => None,
        }
    }
}

/// Returns the operands of a finding and the numbers in its message, in an order that does not depend on the wording.
fn values_of(finding: &Finding) -> String {
    let mut numbers: Vec<_> = finding.message.split(|it: char| !it.is_ascii_digit()).collect();
    numbers.retain(|number| !number.is_empty());
    numbers.sort_unstable();
    format!("{}\n{}", finding.signature(), numbers.join(" "))
}

fn short_hash(parts: &[&str]) -> String {
    format!("{:08x}", xxh3_64(parts.join("\n").as_bytes()) as u32)
}

/// The first failure that an observer of servers has found. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FirstFailure(Rc<RefCell<Option<(ScheduleFailure, Time)>>>);

impl FirstFailure {
    /// Records a failure with its time, unless there was an earlier one.
    pub fn note_at(&self, at: Time, failure: ScheduleFailure) {
        self.0.borrow_mut().get_or_insert((failure, at));
    }

    /// Returns the time of the failure, if one was found.
    #[must_use]
    pub fn time(&self) -> Option<Time> {
        self.0.borrow().as_ref().map(|(_, at)| *at)
    }

    /// Returns the failure of an invariant as a finding of its run, if one was found.
    #[must_use]
    pub fn finding(&self) -> Option<Finding> {
        let first = self.0.borrow();
        let (failure, _) = first.as_ref()?;
        Some(Finding::new(Code::BrokenInvariant, &failure.text).about(&failure.kind))
    }

    /// Takes the failure out, if one was found.
    #[must_use]
    pub fn take(&self) -> Option<ScheduleFailure> {
        self.0.take().map(|(failure, _)| failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(message: &str) -> ScheduleFailure {
        let finding = Finding::new(Code::Unexpected, message).about("get c1 x == 1");
        ScheduleFailure::of_check(&ScriptFailure { finding, ..ScriptFailure::default() }, None)
    }

    #[test]
    fn no_id_depends_on_the_words_of_a_message() {
        let ids = |message| (failure(message).kind, failure(message).id(), failure(message).exact_id());
        assert_eq!(ids("expected 1, found 2"), ids("2 was read instead of 1"));
    }

    #[test]
    fn an_id_covers_the_status_of_an_exit_but_not_its_words() {
        let id = |end: &str| {
            let mut exit = failure("");
            exit.details.identity.end = end.to_owned();
            exit.id()
        };
        assert_eq!(id("exit status 1"), id("code 1"));
        assert_ne!(id("exit status 1"), id("exit status 2"));
        assert_ne!(id("killed by SIGKILL"), id("killed by SIGTERM"));
    }

    #[test]
    fn only_the_exact_id_depends_on_the_numbers_of_a_message() {
        assert_eq!(failure("found 2").id(), failure("found 3").id());
        assert_ne!(failure("found 2").exact_id(), failure("found 3").exact_id());
    }
}
