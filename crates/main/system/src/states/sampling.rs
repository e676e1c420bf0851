//! Asks servers with sockets for a part of their state, all at once, and lets time pass until they have replied.

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time, limits, user_json};
use splitbrain_core::gateway::Access;
use splitbrain_core::trace::{Annotation, Purpose};
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wire::supervisor::StatePart;
use splitbrain_logs::last_output;
use splitbrain_orchestrator::{CommandKind, ConsoleLine, PartSource, RunError, SystemPart};
use splitbrain_script::OutputPattern;

use crate::client::{SystemClient, Timekeeper};
use crate::inspection::{Inspected, quoted};
use crate::node_commands::{CommandEnd, CommandSpec, CommandTicket, EndedCommand};
use crate::states::replies::Reply;
use crate::system::System;

/// The interval at which the master looks for replies.
const POLL_INTERVAL: Span = Span::milliseconds(1);
const TOO_LONG: &str = "it has printed more than 1 MiB; print less, for example a hash of each block";

/// A question whose reply has not come yet.
enum Question {
    Command(CommandTicket),
    /// One to a gateway or an adapter, with its number.
    Inspection(u64),
    /// The line waits until the program has read all earlier ones.
    Untyped(ConsoleLine),
    Typed(TypedQuestion),
}

struct TypedQuestion {
    line: ConsoleLine,
    /// The offset of the output after the line.
    offset: usize,
    /// When the program was first seen to have read the line.
    read_at: Option<Time>,
}

type Answer = Result<Reply, String>;

/// The pauses between samples while a check waits. They grow, because each sample may start a process at each server.
pub struct PollPauses(Span);

impl Default for PollPauses {
    fn default() -> Self {
        Self(limits::EXPECTED_GET_AGAIN)
    }
}

impl PollPauses {
    const LONGEST: Span = Span::seconds(2);

    /// Returns the next pause, which ends at `deadline` at the latest.
    pub fn next(&mut self, now: Time, deadline: Time) -> Span {
        let pause = self.0;
        self.0 = pause.times(2).min(Self::LONGEST);
        pause.min(deadline.max(now) - now)
    }
}

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Returns the replies of those `servers` that have sockets and offer the part. If there are none, no time passes.
    pub(super) fn sample(
        &mut self,
        servers: &[NodeName],
        part: SystemPart,
    ) -> Result<BTreeMap<NodeName, Inspected<Reply>>, RunError> {
        let mut replies = BTreeMap::new();
        if servers.iter().all(|server| self.source_of(*server, part).is_none()) {
            return Ok(replies);
        }
        self.timekeeper.settle()?;
        let mut open: BTreeMap<NodeName, (Option<Incarnation>, Question)> = BTreeMap::new();
        for &server in servers {
            if self.source_of(server, part).is_none() || open.contains_key(&server) {
                continue;
            }
            if !self.cluster.runs_program(server) {
                replies.insert(server, Inspected::Dead);
            } else if self.cluster.is_paused(server) {
                self.cluster.note_pause_effect(server);
                replies.insert(server, Inspected::Paused);
            } else {
                let incarnation = self.cluster.incarnation(server);
                open.insert(server, (incarnation, self.ask(server, part)?));
            }
        }
        let deadline = self.cluster.present() + self.settings.operation_limit();
        while !open.is_empty() {
            for (server, (incarnation, mut question)) in std::mem::take(&mut open) {
                match self.poll(server, incarnation, &mut question, part, deadline)? {
                    Some(reply) => _ = replies.insert(server, reply),
                    None => _ = open.insert(server, (incarnation, question)),
                }
            }
            let next = self.cluster.present() + POLL_INTERVAL;
            while !open.is_empty() && self.advance_or_idle(next)? {}
        }
        Ok(replies)
    }
}

impl System {
    /// Returns how a server with sockets offers a part.
    pub(super) fn source_of(&self, server: NodeName, part: SystemPart) -> Option<PartSource<'_>> {
        let spec = self.cluster.spec_of(server).filter(|spec| spec.network.is_some())?;
        if part == SystemPart::Leader && self.settings.asks_adapter_for_role() {
            return matches!(spec.access, Some(Access::Adapter(_))).then_some(PartSource::Translator);
        }
        spec.source_of(part)
    }

    /// Returns whether requests reach a server through a gateway.
    pub fn has_gateway(&self, server: NodeName) -> bool {
        self.cluster.spec_of(server).is_some_and(|spec| matches!(spec.access, Some(Access::Gateway(..))))
    }

    fn ask(&mut self, server: NodeName, part: SystemPart) -> Result<Question, RunError> {
        match self.source_of(server, part) {
            Some(PartSource::Command(words)) => {
                let words = words.to_vec();
                let limit = self.settings.operation_limit();
                let spec = CommandSpec {
                    words: &words,
                    kind: CommandKind::Query.or_request_in(&words),
                    purpose: Purpose::Probe,
                    limit,
                };
                let ticket = self.start_command(server, spec)?;
                Ok(Question::Command(ticket.expect("the server has a network")))
            }
            Some(PartSource::Console(line)) => {
                let line = line.filled(|text| self.cluster.fill_in(text, server));
                if line.ok.is_none() {
                    let asked_at = self.line;
                    self.dumps.without_end.entry(part).or_insert(asked_at);
                }
                Ok(Question::Untyped(line))
            }
            Some(PartSource::Translator) => {
                self.require_supervisor(server, "ask for the state of")?;
                let part = match part {
                    SystemPart::Store => StatePart::Store,
                    SystemPart::Chain => StatePart::Chain,
                    SystemPart::Leader => StatePart::Role,
                    SystemPart::Put | SystemPart::Get | SystemPart::Cas => unreachable!("clients perform operations"),
                };
                Ok(Question::Inspection(self.cluster.begin_inspection(server, part)?))
            }
            Some(PartSource::NodeProtocol) | None => unreachable!("only servers with sockets are sampled"),
        }
    }

    /// Returns the result of a question, once it has one.
    fn poll(
        &mut self,
        server: NodeName,
        incarnation: Option<Incarnation>,
        question: &mut Question,
        part: SystemPart,
        deadline: Time,
    ) -> Result<Option<Inspected<Reply>>, RunError> {
        let cluster = &self.cluster;
        if cluster.incarnation(server) != incarnation || !cluster.runs_program(server) {
            if let Question::Command(ticket) = question {
                self.abort_command(*ticket)?;
            }
            return Ok(Some(Inspected::Dead));
        }
        let answer = match question {
            // A command has a time limit of its own.
            Question::Command(ticket) => {
                self.update_commands()?;
                let answer = self.node_commands.take(*ticket).map(|ended| answer_of_command(&ended));
                return Ok(answer.map(inspected));
            }
            Question::Inspection(number) => match self.cluster.take_inspection(server, *number) {
                // A gateway offers every part, but its server may lack the commands for one.
                Some(body) if body["code"] == ErrorCode::NOT_SUPPORTED.0 && self.has_gateway(server) => {
                    return Ok(Some(Inspected::NotShown));
                }
                body => body.map(answer_in_body),
            },
            Question::Untyped(line) => {
                if let Some(typed) = self.type_when_idle(server, line)? {
                    *question = Question::Typed(typed);
                }
                None
            }
            Question::Typed(typed) => self.read_console(server, typed, part)?,
        };
        if answer.is_none() && self.cluster.present() >= deadline {
            return Ok(Some(Inspected::Failed(describe_silence(question, self.settings.operation_limit()))));
        }
        Ok(answer.map(inspected))
    }

    /// Types a line unless the program is still at work on an earlier one, whose output would count as the response.
    fn type_when_idle(&mut self, server: NodeName, line: &ConsoleLine) -> Result<Option<TypedQuestion>, RunError> {
        let cluster = &mut self.cluster;
        let is_idle = cluster
            .console_activity(server)
            .is_some_and(|(status, _)| !status.has_unread_input && !status.is_handling_line);
        if !is_idle || cluster.is_paused(server) {
            return Ok(None);
        }
        cluster.annotate(&Annotation::Purpose(Purpose::Probe));
        let offset = cluster.type_query(server, &line.text)?;
        Ok(Some(TypedQuestion { line: line.clone(), offset, read_at: None }))
    }

    /// Returns the response of a console, once it is complete.
    fn read_console(
        &mut self,
        server: NodeName,
        typed: &mut TypedQuestion,
        part: SystemPart,
    ) -> Result<Option<Answer>, RunError> {
        let now = self.cluster.now();
        let (status, last_activity) = self.cluster.console_activity(server).expect("the line was typed there");
        if status.has_unread_input {
            return Ok(None);
        }
        let read_at = *typed.read_at.get_or_insert(now);
        let has_waited_enough = now >= read_at + limits::CONSOLE_RESPONSE;
        let is_silent = !status.is_busy && now >= last_activity + limits::CONSOLE_SILENCE;
        if !is_silent && !has_waited_enough {
            return Ok(None);
        }
        let output = self.cluster.console_output(server)?.expect("the line was typed there");
        if output.since(typed.offset).is_truncated {
            return Ok(Some(Err(TOO_LONG.to_owned())));
        }
        Ok(answer_of_console(&output.lines_since(typed.offset), &typed.line, part, status.is_handling_line))
    }
}

fn inspected(answer: Answer) -> Inspected<Reply> {
    answer.map_or_else(Inspected::Failed, Inspected::Shown)
}

fn describe_silence(question: &Question, limit: Span) -> String {
    match question {
        Question::Command(_) | Question::Inspection(_) => format!("it did not respond within {limit}"),
        Question::Untyped(_) | Question::Typed(TypedQuestion { read_at: None, .. }) => {
            format!("it did not read its console within {limit}")
        }
        Question::Typed(TypedQuestion { line: ConsoleLine { text, ok: Some(ok), .. }, .. }) => {
            format!("its response to `{}` did not match `{}` within {limit}", quoted(text), quoted(ok))
        }
        Question::Typed(TypedQuestion { line, .. }) => format!(
            "it did not ask for the line after `{}` within {limit}; give `console` a pattern for the end of the \
             response, with `ok=`",
            quoted(&line.text)
        ),
    }
}

fn answer_of_command(ended: &EndedCommand) -> Answer {
    match ended.end {
        CommandEnd::Exited(0) if ended.is_truncated => Err(TOO_LONG.to_owned()),
        CommandEnd::Exited(0) => Ok(Reply::Output(without_sdk_banner(&ended.output))),
        CommandEnd::Exited(_) if ended.is_request => Err(quoted(&ended.errors)),
        CommandEnd::Exited(code) => {
            let output = ended.output.clone() + &ended.errors;
            Err(format!("the command exited with code {code}{}", last_output(&output)))
        }
        CommandEnd::TimedOut(limit) => Err(format!("the command did not end within {limit}")),
        CommandEnd::NodeDied => Err("it died meanwhile".to_owned()),
    }
}

fn answer_in_body(body: serde_json::Value) -> Answer {
    if body["type"] == "inspect_ok" {
        return Ok(Reply::Body(body));
    }
    let error =
        body["text"].as_str().filter(|text| !text.is_empty()).map_or_else(|| user_json::to_text(&body), str::to_owned);
    Err(format!("the response to `inspect` was: {}", quoted(&error)))
}

/// Returns how often the pattern `entry` of a line matches a response.
pub(super) fn count_entries(response: &str, line: &ConsoleLine) -> usize {
    let pattern = line.entry.as_ref().and_then(|entry| OutputPattern::new(entry).ok());
    pattern.map_or(0, |pattern| pattern.captures(response).len())
}

/// Picks the entries from what a quiet program has printed. Returns `None` if more may follow.
fn answer_of_console(response: &str, line: &ConsoleLine, part: SystemPart, is_handling_line: bool) -> Option<Answer> {
    // `console` has checked the patterns, but not with the `{id}` of every server.
    if let Some(reason) = line.ok.iter().chain(&line.entry).find_map(|pattern| OutputPattern::new(pattern).err()) {
        return Some(Err(format!("a pattern is invalid for this server: {reason}")));
    }
    let matches_of = |pattern: &Option<String>| {
        let pattern = OutputPattern::new(pattern.as_ref()?).ok()?;
        let owned = |groups: Vec<&str>| groups.into_iter().map(str::to_owned).collect();
        Some(pattern.captures(response).into_iter().map(owned).collect::<Vec<Vec<_>>>())
    };
    let ok = matches_of(&line.ok);
    if part == SystemPart::Leader {
        let claims = ok.unwrap_or_default();
        let is_complete = !claims.is_empty() || !is_handling_line;
        return is_complete.then_some(Ok(Reply::Entries(claims)));
    }
    let is_complete = ok.as_ref().map_or(!is_handling_line, |matches| !matches.is_empty());
    if !is_complete {
        return None;
    }
    let entries = matches_of(&line.entry).unwrap_or_default();
    if entries.is_empty() && ok.is_none() && !response.trim().is_empty() {
        return Some(Err(format!(
            "`entry` matches nothing in its response `{}`; correct `entry`, or if this response means that there \
             are no entries, add a pattern that every response matches, with `ok=`",
            quoted(response.trim())
        )));
    }
    Some(Ok(Reply::Entries(entries)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries_in(response: &str, ok: Option<&str>, is_handling_line: bool) -> Option<Result<usize, ()>> {
        let line = ConsoleLine { ok: ok.map(Into::into), entry: Some(r"(\w+)=(\w+)".into()), ..ConsoleLine::default() };
        let answer = answer_of_console(response, &line, SystemPart::Store, is_handling_line)?;
        Some(answer.and_then(Reply::into_store).map(|store| store.len()).map_err(|_| ()))
    }

    #[test]
    fn an_unfinished_or_strange_response_is_not_an_empty_store() {
        assert_eq!(entries_in("a=1\nb=2", None, false), Some(Ok(2)));
        assert_eq!(entries_in("", None, false), Some(Ok(0)));
        assert_eq!(entries_in("a=1", None, true), None);
        assert_eq!(entries_in("unknown command", None, false), Some(Err(())));
        assert_eq!(entries_in("a=1", Some("^end"), false), None);
        assert_eq!(entries_in("nothing\nend", Some("^end"), true), Some(Ok(0)));
    }
}
