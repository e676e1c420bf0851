//! Types operations at consoles, and picks their responses from the lines that programs print.
//!
//! A printed line answers the oldest open operation of its console that has a pattern for it. An operation that has
//! timed out stays open, unless the option `within` ends it. Otherwise its late `success` would acknowledge a later
//! write. For the same reason, an operation with several responses stays open until it has all of them.

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode};
use splitbrain_orchestrator::{ConsoleLine, RunError, SimulatedCluster};
use splitbrain_script::OutputPattern;

use crate::inspection::quoted;
use crate::sessions::outcomes::AttemptEnd;

/// How many of the last lines that matched no pattern a timeout shows.
const UNMATCHED_LINES: usize = 3;

/// The operations that were typed at each node.
#[derive(Default)]
pub(super) struct Dialogs(BTreeMap<NodeName, ConsoleDialogs>);

/// The operations that were typed at one incarnation of a program.
#[derive(Default)]
struct ConsoleDialogs {
    incarnation: Option<Incarnation>,
    /// The offset of the first line of output that was not examined.
    offset: usize,
    /// Those that expect a response, the oldest first.
    open: Vec<Dialog>,
    responses: BTreeMap<u64, ConsoleResponse>,
    /// The last one that has all its responses.
    closed: Option<Dialog>,
    /// Whether a further response to such an operation has been reported.
    has_surplus: bool,
}

struct Dialog {
    number: u64,
    typed: String,
    /// Whether its success has its key, so that it cannot pass for that of another key.
    names_key: bool,
    /// How many responses it expects after the next one.
    repeats: u64,
    /// The last of its responses, while further ones are due.
    last_response: Option<String>,
    /// Whether one of its responses has left the result open.
    may_have_effect: bool,
    /// The patterns in the order in which they are tried.
    patterns: Vec<(Meaning, OutputPattern)>,
    /// When its response can no longer come.
    expires_at: Option<Time>,
    /// The last line that would have answered it, and has answered an earlier operation.
    missed_line: Option<String>,
    /// The last lines since it was typed that have answered nothing.
    unmatched: Vec<String>,
}

/// What a line says about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    Missing,
    Mismatch,
    Refused,
    Unknown,
    Written,
    Read,
}

/// A line that answers an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ConsoleResponse {
    meaning: Meaning,
    /// The value that was read, or else the whole line.
    text: String,
}

impl Dialogs {
    /// Types an operation at a running program.
    pub fn begin(
        &mut self,
        cluster: &mut SimulatedCluster,
        node: NodeName,
        number: u64,
        line: &ConsoleLine,
        operation: &Operation,
    ) -> Result<(), RunError> {
        let dialogs = self.0.entry(node).or_default();
        let incarnation = cluster.incarnation(node);
        if dialogs.incarnation != incarnation {
            *dialogs = ConsoleDialogs { incarnation, ..ConsoleDialogs::default() };
        }
        dialogs.read(cluster, node)?;
        let dialog = Dialog::new(number, line, operation);
        let offset = cluster.type_query(node, &dialog.typed)?;
        if dialogs.open.is_empty() {
            dialogs.offset = offset;
        }
        let expires_at = line.within.map(|span| cluster.now() + span);
        dialogs.open.push(Dialog { expires_at, ..dialog });
        dialogs.forget_expired(cluster.now());
        Ok(())
    }

    /// Returns the response to an operation, if its program has printed one.
    pub fn response(
        &mut self,
        cluster: &mut SimulatedCluster,
        node: NodeName,
        number: u64,
    ) -> Result<Option<ConsoleResponse>, RunError> {
        let Some(dialogs) = self.0.get_mut(&node) else { return Ok(None) };
        // The console of a dead program stays until the next one starts.
        if cluster.incarnation(node).is_none_or(|incarnation| dialogs.incarnation == Some(incarnation)) {
            dialogs.read(cluster, node)?;
            dialogs.forget_expired(cluster.now());
        }
        Ok(dialogs.responses.get(&number).cloned())
    }

    /// Returns whether a program still owes a line for an operation.
    pub fn is_open(&self, node: NodeName, number: u64) -> bool {
        self.open_dialog(node, number).is_some()
    }

    fn open_dialog(&self, node: NodeName, number: u64) -> Option<&Dialog> {
        self.0.get(&node)?.open.iter().find(|dialog| dialog.number == number)
    }

    /// Says what a program has done in place of responding, if the operation was typed at it.
    pub fn describe_open(&self, node: NodeName, number: u64) -> Option<String> {
        Some(self.open_dialog(node, number)?.describe(""))
    }

    /// Says what a program has printed after its last operation, if that is not a response that a pattern matches.
    pub fn describe_unmatched(&self, node: NodeName) -> Option<String> {
        let dialogs = self.0.get(&node)?;
        let newest = dialogs.open.last().filter(|dialog| !dialog.unmatched.is_empty())?;
        let is_last = dialogs.responses.last_key_value().is_none_or(|(answered, _)| *answered < newest.number);
        is_last.then(|| newest.describe(""))
    }

    /// Does what [`Self::describe_open`] does for an operation that has timed out, and adds the remedy.
    pub fn describe_unanswered(&self, node: NodeName, number: u64, limit: Span) -> Option<String> {
        let dialog = self.open_dialog(node, number)?;
        let remedy = if dialog.missed_line.is_some() {
            "if the program can leave a line unanswered, give `console` the option `unknown` or `within`"
        } else {
            "correct the pattern of the `console` line, or if the program is only slow, give `run` a longer `timeout`"
        };
        Some(format!("{}; {remedy}", dialog.describe(&format!(" within {limit}"))))
    }
}

impl ConsoleDialogs {
    /// Examines the complete lines that the program has printed since the last call.
    fn read(&mut self, cluster: &mut SimulatedCluster, node: NodeName) -> Result<(), RunError> {
        let Some(output) = cluster.console_output(node)? else { return Ok(()) };
        if self.open.is_empty() && self.closed.is_none() {
            return Ok(());
        }
        let new = output.since(self.offset);
        let Some((complete, rest)) = new.text.rsplit_once('\n') else { return Ok(()) };
        self.offset = new.end - rest.len();
        let mut surplus = None;
        for line in complete.lines().map(|line| output.without_prompts(line)) {
            if !self.examine(line) && surplus.is_none() {
                surplus = self.note_surplus(node, line);
            }
        }
        if let Some(finding) = surplus {
            cluster.defer_gap(finding);
        }
        Ok(())
    }

    /// Returns a finding for the first line that repeats a response. The next such line may count for a later operation.
    fn note_surplus(&mut self, node: NodeName, line: &str) -> Option<Finding> {
        let closed = self.closed.as_ref().filter(|closed| !self.has_surplus && !closed.names_key)?;
        closed.response_in(line)?;
        self.has_surplus = true;
        let message = format!(
            "{node} printed a second response to `{}`: `{}`; such a line can count for the next operation, so give \
             `console` their number, as in `responses=2`, or a stricter pattern",
            quoted(&closed.typed),
            quoted(line)
        );
        Some(Finding::new(Code::SurplusResponse, message))
    }

    /// The newest operation stays, because no later one could take its response.
    fn forget_expired(&mut self, now: Time) {
        let newest = self.open.last().map(|dialog| dialog.number);
        self.open.retain(|dialog| Some(dialog.number) == newest || dialog.expires_at.is_none_or(|time| now < time));
    }

    /// Returns whether a line answers an operation.
    fn examine(&mut self, line: &str) -> bool {
        let mut open = self.open.iter().enumerate();
        let Some((index, response)) = open.find_map(|(index, dialog)| Some((index, dialog.response_in(line)?))) else {
            if !line.trim().is_empty()
                && let Some(newest) = self.open.last_mut()
            {
                newest.unmatched.push(line.to_owned());
                newest.unmatched.drain(..newest.unmatched.len().saturating_sub(UNMATCHED_LINES));
            }
            return false;
        };
        for later in self.open[index + 1..].iter_mut().filter(|later| later.response_in(line).is_some()) {
            later.missed_line = Some(line.to_owned());
        }
        let dialog = &mut self.open[index];
        dialog.last_response = Some(line.to_owned());
        // One server may refuse what another one performs.
        if dialog.repeats == 0 || !matches!(response.meaning, Meaning::Refused | Meaning::Unknown) {
            let is_doubtful = dialog.may_have_effect && response.meaning == Meaning::Refused;
            let meaning = if is_doubtful { Meaning::Unknown } else { response.meaning };
            self.responses.entry(dialog.number).or_insert(ConsoleResponse { meaning, ..response });
        } else {
            dialog.may_have_effect |= response.meaning == Meaning::Unknown;
        }
        match dialog.repeats.checked_sub(1) {
            Some(fewer) => dialog.repeats = fewer,
            None => self.closed = Some(self.open.remove(index)),
        }
        true
    }
}

impl Dialog {
    fn new(number: u64, line: &ConsoleLine, operation: &Operation) -> Self {
        let success = if matches!(operation, Operation::Get { .. }) { Meaning::Read } else { Meaning::Written };
        // The pattern for a success is the last, because it may match every line.
        let texts = [
            (Meaning::Missing, &line.missing),
            (Meaning::Mismatch, &line.mismatch),
            (Meaning::Refused, &line.refused),
            (Meaning::Unknown, &line.unknown),
            (success, &line.ok),
        ];
        let mut patterns = Vec::new();
        for (meaning, text) in texts {
            // `console` has checked the pattern. If what was filled in makes it invalid, the operation times out.
            if let Some(Ok(pattern)) = text.as_ref().map(|text| fill_in_pattern(text, operation)) {
                patterns.push((meaning, pattern));
            }
        }
        let typed = operation.fill_in(&line.text, str::to_owned);
        Self {
            number,
            typed,
            names_key: line.ok.as_ref().is_some_and(|ok| ok.contains("{key}")),
            repeats: line.repeats,
            last_response: None,
            may_have_effect: false,
            patterns,
            expires_at: None,
            missed_line: None,
            unmatched: Vec::new(),
        }
    }

    /// Says what the program has printed in place of the missing response. `period` says for how long.
    fn describe(&self, period: &str) -> String {
        let typed = quoted(&self.typed);
        if let Some(line) = &self.missed_line {
            return format!("printed `{}`, which counts as its response to an earlier line", quoted(line));
        }
        if let Some(line) = &self.last_response {
            return format!("printed `{}` after `{typed}`, but not all of its `responses`{period}", quoted(line));
        }
        if self.unmatched.is_empty() {
            return format!("printed no line{period} after `{typed}`");
        }
        let lines: Vec<_> = self.unmatched.iter().map(|line| format!("`{}`", quoted(line))).collect();
        let patterns: Vec<_> = self.patterns.iter().map(|(_, pattern)| format!("`{}`", pattern.as_str())).collect();
        format!(
            "printed {} after `{typed}`, but no line that matches {}{period}",
            lines.join(", "),
            patterns.join(" or ")
        )
    }

    fn response_in(&self, line: &str) -> Option<ConsoleResponse> {
        self.patterns.iter().find_map(|(meaning, pattern)| {
            let groups = pattern.captures(line).into_iter().next()?;
            let text =
                if *meaning == Meaning::Read { groups.first().copied().unwrap_or_default().trim_end() } else { line };
            Some(ConsoleResponse { meaning: *meaning, text: text.to_owned() })
        })
    }
}

impl ConsoleResponse {
    pub fn into_attempt_end(self, in_reply_to: u64) -> AttemptEnd {
        let Self { meaning, text } = self;
        let ok = |value| Completion::Ok(InvokeOk { in_reply_to, value, stamp: None });
        let error = |code, text| Completion::Error(ErrorBody::new(in_reply_to, code, text));
        match meaning {
            Meaning::Written => AttemptEnd::Answered(ok(None)),
            Meaning::Read => AttemptEnd::Answered(ok(Some(Value::text(&text)))),
            Meaning::Missing => AttemptEnd::Answered(error(ErrorCode::KEY_DOES_NOT_EXIST, text)),
            Meaning::Mismatch => AttemptEnd::Answered(error(ErrorCode::PRECONDITION_FAILED, text)),
            Meaning::Refused => AttemptEnd::Refused(text),
            Meaning::Unknown => AttemptEnd::Unknown(text),
        }
    }
}

/// Compiles a pattern of `console`, in which the placeholders of an operation match its key and values.
pub fn fill_in_pattern(text: &str, operation: &Operation) -> Result<OutputPattern, String> {
    OutputPattern::new(&operation.fill_in(text, OutputPattern::escape))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &str) -> Operation {
        Operation::Put { key: key.into(), value: "1".into() }
    }

    /// Returns the operations that these lines answer, after puts of `a` and `b`.
    fn answered(ok: &str, lines: &[&str]) -> Vec<(u64, Meaning)> {
        let line = ConsoleLine { ok: Some(ok.into()), unknown: Some("gave up".into()), ..ConsoleLine::default() };
        let open = vec![Dialog::new(1, &line, &put("a")), Dialog::new(2, &line, &put("b"))];
        let mut dialogs = ConsoleDialogs { open, ..ConsoleDialogs::default() };
        for line in lines {
            dialogs.examine(line);
        }
        dialogs.responses.into_iter().map(|(number, response)| (number, response.meaning)).collect()
    }

    #[test]
    fn a_late_success_does_not_acknowledge_a_later_write() {
        assert_eq!(answered("success", &["noise", "success"]), [(1, Meaning::Written)]);
        assert_eq!(answered("success", &["gave up", "success"]), [(1, Meaning::Unknown), (2, Meaning::Written)]);
    }

    #[test]
    fn of_several_responses_a_success_counts() {
        let line =
            ConsoleLine { ok: Some("yes".into()), refused: Some("no".into()), repeats: 1, ..ConsoleLine::default() };
        for (lines, meaning) in
            [(["no", "yes"], Meaning::Written), (["yes", "no"], Meaning::Written), (["no", "no"], Meaning::Refused)]
        {
            let mut dialogs =
                ConsoleDialogs { open: vec![Dialog::new(1, &line, &put("a"))], ..ConsoleDialogs::default() };
            assert!(lines.iter().all(|line| dialogs.examine(line)));
            assert_eq!(dialogs.responses[&1].meaning, meaning, "{lines:?}");
        }
    }

    #[test]
    fn a_pattern_with_the_key_allows_any_order() {
        assert_eq!(answered("^stored {key}$", &["stored b"]), [(2, Meaning::Written)]);
    }

    #[test]
    fn keys_and_values_stay_text() {
        assert_eq!(put("{value}é").fill_in("put {key} {value} {to}", str::to_owned), "put {value}é 1 {to}");
        assert!(!fill_in_pattern("^{key}$", &put("a.")).unwrap().is_match("ab"));
    }
}
