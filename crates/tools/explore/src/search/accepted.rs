//! Known failures, past which a search goes on.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{beginning, counted};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::printed::on_one_line;

use crate::run::ScheduleOutcome;
use crate::run::failure::ScheduleFailure;

const ID_DIGITS: usize = 8;
const MAX_MESSAGES: usize = 20;
const MAX_MESSAGE_CHARACTERS: usize = 200;
const MAX_MESSAGE_LINES: usize = 3;

/// A value of `--accept`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedFailure {
    /// A [`ScheduleFailure::id`] or a [`ScheduleFailure::exact_id`], with or without the calls.
    pub id: String,
    /// Why the user accepts it.
    pub reason: String,
    /// The schedules that have ended with it.
    pub seeds: BTreeSet<u64>,
    /// The first different messages of these schedules.
    messages: Vec<AcceptedMessage>,
}

/// One form of an accepted failure. Only the user knows whether another number means another bug.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct AcceptedMessage {
    /// The first schedule that had it.
    seed: u64,
    exact_id: String,
    text: String,
}

/// Gives the failure of a program's schedule its ID, or sets the failure aside if it is accepted.
pub(super) fn identify(outcome: &mut ScheduleOutcome, accepted: &[AcceptedFailure]) {
    let Some(failure) = &outcome.failure else { return };
    if !failure.cause.blames_servers() {
        return;
    }
    if accepted.iter().any(|known| known.covers(failure)) {
        outcome.accepted.extend(outcome.failure.take());
        outcome.tally.calls.accept_failures();
        // The run has ended at the failure, so it is no evidence for a pass.
        outcome.tally.unjudged = 1;
        outcome.tally.evidence = None;
    } else {
        outcome.failure_id = Some(failure.id());
    }
}

impl AcceptedFailure {
    pub(super) fn covers(&self, failure: &ScheduleFailure) -> bool {
        self.id == failure.id() || self.id == failure.exact_id() || failure.has_symptom(&self.id)
    }

    /// Counts a schedule. They must come in the order of their seeds.
    pub(super) fn add_schedule(&mut self, seed: u64, failure: &ScheduleFailure) {
        self.seeds.insert(seed);
        let lines = failure.details.verbatim.lines().map(str::trim);
        let with_numbers: Vec<_> = lines.filter(|line| line.contains(char::is_numeric)).collect();
        if !with_numbers.is_empty() {
            let last = with_numbers[with_numbers.len().saturating_sub(MAX_MESSAGE_LINES)..].join(" | ");
            let text = on_one_line(&beginning(&last, MAX_MESSAGE_CHARACTERS)).into_owned();
            // An ID that covers every call must not list the same message for each.
            let calls = if failure.has_symptom(&self.id) { BTreeSet::new() } else { failure.calls.clone() };
            let exact_id = ScheduleFailure { calls, ..failure.clone() }.exact_id();
            self.add_message(AcceptedMessage { seed, exact_id, text });
        }
    }

    fn add_message(&mut self, message: AcceptedMessage) {
        let is_new = self.messages.iter().all(|known| known.exact_id != message.exact_id);
        if is_new && self.messages.len() < MAX_MESSAGES {
            self.messages.push(message);
        }
    }

    /// Replaces the counts with those of all shards, up to a seed.
    pub(super) fn join(&mut self, shards: &[&Self], last: u64) {
        self.seeds = shards.iter().flat_map(|shard| shard.seeds.range(..=last)).copied().collect();
        let mut messages: Vec<_> = shards.iter().flat_map(|shard| &shard.messages).collect();
        messages.sort_by_key(|message| message.seed);
        self.messages.clear();
        for message in messages.into_iter().filter(|message| message.seed <= last) {
            self.add_message(message.clone());
        }
    }

    /// Returns a warning if the ID may have hidden another bug.
    pub(super) fn gap(&self) -> Option<Finding> {
        let message = format!(
            "--accept {} covers messages with different numbers; if one of them is another bug, accept only the exact \
             IDs of the others",
            self.id
        );
        (self.messages.len() > 1).then(|| Finding::new(Code::BroadAcceptance, message))
    }
}

impl FromStr for AcceptedFailure {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (id, reason) = text.split_once('=').unwrap_or((text, ""));
        if id.len() != ID_DIGITS || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err("expected ID=REASON, with the eight characters that follow `id:` in a finding");
        }
        if reason.trim().is_empty() || reason.contains(char::is_control) {
            return Err("expected a reason in one line after the ID, as in '1a2b3c4d=mail may be sent twice'");
        }
        Ok(Self { id: id.to_lowercase(), reason: reason.to_owned(), seeds: BTreeSet::new(), messages: Vec::new() })
    }
}

impl Display for AcceptedFailure {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "accepted: {} in {}: {}", self.id, counted(self.seeds.len() as u64, "schedule"), self.reason)?;
        for AcceptedMessage { seed, exact_id, text } in &self.messages {
            write!(f, "\n  exact ID {exact_id}, seed {seed}: {text}")?;
        }
        if self.messages.len() == MAX_MESSAGES {
            write!(f, "\n  (only the first {MAX_MESSAGES} messages are listed)")?;
        }
        Ok(())
    }
}
