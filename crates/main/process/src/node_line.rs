//! Parses and checks the lines of nodes. The master trusts none of them, because a user program may write
//! anything.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use splitbrain_core::base::NodeName;
use splitbrain_core::machine::Payload;
use splitbrain_core::wire::control::{InitOk, Inspect, InspectOk, InvokeOk};
use splitbrain_core::wire::disk::{DISK, DiskOutput};
use splitbrain_core::wire::envelope::{
    CLOCK, CancelTimer, Done, FIRST_CLIENT, GiveUp, LineFromNode, MASTER, SetTimer, UNTYPED, kind_of,
};
use splitbrain_core::wire::json::split_near;
use splitbrain_core::wire::{Completion, ErrorBody};
use splitbrain_orchestrator::{InspectedPage, LineProblem, ProtocolError, Quoted, ShownBlock};
use splitbrain_protocols::node::NodeOutput;

/// A line of a node, parsed.
pub(super) enum NodeLine {
    /// An output with an effect, such as a message.
    Effect(NodeOutput),
    /// The answer to `init`.
    InitOk(InitOk),
    /// The end of a step.
    Done(Done),
    /// A shim begins to speak for the program.
    Shim,
    /// A shim gives up, because the program does something that it cannot control, such as a fork.
    Escape,
    /// A supervisor ends its program.
    GiveUp(GiveUp),
}

/// The senders that a node may name in its lines.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AllowedSource {
    /// Only itself. The node is built in, or a supervisor writes all its lines, so its messages are valid JSON.
    BuiltIn,
    /// Only itself.
    Itself,
    /// Anybody, as in Maelstrom, where a node may forward a request in the name of its client.
    Anybody,
}

/// Returns the error of a line that is no message of the node protocol.
pub(super) fn malformed(line: &[u8], reason: impl Into<String>) -> ProtocolError {
    LineProblem::Malformed(reason.into()).of(Quoted::new(line))
}

/// Says what is wrong with the JSON of a line, and in which column.
fn reason_of(error: &serde_json::Error) -> String {
    let reason = LineProblem::in_json_terms(&error.to_string());
    match (error.is_data(), error.line()) {
        (true, 1) => format!("at column {}, {reason}", error.column()),
        (true, _) => reason,
        (false, 1) => format!("invalid JSON at column {}: {reason}", error.column()),
        (false, _) => format!("invalid JSON: {reason}"),
    }
}

/// Returns whether JSON begins like an object. serde would also accept an array with the values of the fields.
fn is_object(json: &[u8]) -> bool {
    json.trim_ascii_start().first() == Some(&b'{')
}

/// The line of a Maelstrom program, which may have no other fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MaelstromLine<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
    /// A program may reuse the envelope of a request for its response.
    #[serde(default, rename = "id")]
    _id: i64,
}

impl<'a> From<MaelstromLine<'a>> for LineFromNode<'a> {
    fn from(MaelstromLine { src, dest, body, .. }: MaelstromLine<'a>) -> Self {
        Self { src, dest, early: false, body }
    }
}

/// Parses the envelope of a line, and the type of its body. With a `name`, lines of other senders are refused. Without
/// one, Maelstrom's rules apply.
fn parse_envelope<'a>(name: Option<&str>, line: &'a [u8]) -> Result<(LineFromNode<'a>, Cow<'a, str>), ProtocolError> {
    if !is_object(line) {
        let reason = "a message must be a JSON object, starting with `{`; write log output to standard error";
        return Err(malformed(line, reason));
    }
    let text = std::str::from_utf8(line)
        .map_err(|error| malformed(line, format!("invalid UTF-8 at byte {}", error.valid_up_to() + 1)))?;
    let envelope = match name {
        Some(_) => serde_json::from_str::<LineFromNode<'a>>(text),
        None => serde_json::from_str::<MaelstromLine<'a>>(text).map(LineFromNode::from),
    };
    let envelope = envelope.map_err(|error| {
        let continues_on_next_line = error.is_eof() && text.trim_end().ends_with(['{', ',']);
        if continues_on_next_line {
            LineProblem::SeveralLines.of(Quoted::new(line))
        } else {
            malformed(line, reason_of(&error))
        }
    })?;
    if !is_object(envelope.body.get().as_bytes()) {
        return Err(malformed(line, "the body is not a JSON object"));
    }
    let body = envelope.body.get();
    let is_for_peer = || name.is_none() && envelope.dest.parse().is_ok_and(NodeName::is_server);
    let kind = match kind_of(body) {
        Ok(kind) => kind,
        Err(_) if is_for_peer() => Cow::Borrowed(UNTYPED),
        Err(error) => return Err(malformed(line, reason_in_body(body, &error))),
    };
    if name.is_some_and(|name| envelope.src != name) {
        return Err(LineProblem::ForgedSource(envelope.src.into_owned()).of(Quoted::new(line)));
    }
    Ok((envelope, kind))
}

/// Says what is wrong with a body, and in which field if the position of the error is in the value of one.
fn reason_in_body(body: &str, error: &serde_json::Error) -> String {
    let reason = LineProblem::in_json_terms(&error.to_string());
    let fields: std::collections::BTreeMap<String, &RawValue> = serde_json::from_str(body).unwrap_or_default();
    let field = fields.iter().find(|(_, value)| {
        // A raw value borrows from the body, so its address gives its offset.
        let start = value.get().as_ptr().addr() - body.as_ptr().addr();
        (start..=start + value.get().len()).contains(&error.column())
    });
    match field {
        Some((name, _)) => format!("in `body.{}`, {reason}", name.escape_debug()),
        None => format!("in the body, {reason}"),
    }
}

fn parse_body<'a, B: Deserialize<'a>>(body: &'a str) -> Result<B, String> {
    serde_json::from_str(body).map_err(|error| reason_in_body(body, &error))
}

/// Parses a line that the node `name` writes in a step.
pub(super) fn parse(name: &str, line: &[u8], allowed: AllowedSource) -> Result<NodeLine, ProtocolError> {
    if let Some(read) = parse_canonical(name, line, allowed) {
        return Ok(read);
    }
    let required_source = if allowed == AllowedSource::Anybody { None } else { Some(name) };
    let (envelope, kind) = parse_envelope(required_source, line)?;
    let body = envelope.body.get();
    let read =
        parse_body_for(&envelope.dest, envelope.early, &kind, body).map_err(|problem| problem.of(Quoted::new(line)))?;
    match read {
        NodeLine::Effect(NodeOutput::Send { to, .. }) if envelope.src != name => {
            let forged = |_| LineProblem::ForgedSource(envelope.src.clone().into_owned()).of(Quoted::new(line));
            let payload = Payload::text_of(envelope.src.parse().map_err(forged)?, &kind, body);
            Ok(NodeLine::Effect(NodeOutput::Send { to, payload }))
        }
        read => Ok(read),
    }
}

/// Parses a line whose envelope is written exactly as splitbrain writes it. That spares a second parse of the body, and
/// most of the time of a step goes into parsing. Returns `None` for any other line, and for one with an error.
fn parse_canonical(name: &str, line: &[u8], allowed: AllowedSource) -> Option<NodeLine> {
    let text = std::str::from_utf8(line).ok()?;
    let rest = text.strip_prefix(r#"{"src":""#)?.strip_prefix(name)?.strip_prefix(r#"","dest":""#)?;
    let (destination, rest) = split_near(rest, b'"')?;
    let (early, rest) = match rest.strip_prefix(r#","early":true,"body":"#) {
        Some(rest) => (true, rest),
        None => (false, rest.strip_prefix(r#","body":"#)?),
    };
    let body = rest.strip_suffix('}').filter(|body| body.starts_with('{'))?;
    let kind = kind_of(body).ok()?;
    if allowed != AllowedSource::BuiltIn && ![CLOCK, MASTER, DISK].contains(&destination) {
        // The master does not read messages between nodes, but a message that is no JSON must not reach another node.
        serde_json::from_str::<IgnoredAny>(body).ok()?;
    }
    parse_body_for(destination, early, &kind, body).ok()
}

fn parse_body_for(destination: &str, early: bool, kind: &str, body: &str) -> Result<NodeLine, LineProblem> {
    match destination {
        CLOCK => parse_for_clock(kind, body).map_err(LineProblem::Malformed),
        MASTER => parse_for_master(kind, body).map_err(LineProblem::Malformed),
        FIRST_CLIENT if kind == "init_ok" => parse_for_master(kind, body).map_err(LineProblem::Malformed),
        DISK => parse_for_disk(kind, body).map_err(LineProblem::Malformed),
        destination => {
            let to = destination.parse().map_err(|_| LineProblem::UnknownDestination(destination.to_owned()))?;
            let payload = Payload::text(kind, body);
            Ok(NodeLine::Effect(if early {
                NodeOutput::SendEarly { to, payload }
            } else {
                NodeOutput::Send { to, payload }
            }))
        }
    }
}

fn parse_for_clock(kind: &str, body: &str) -> Result<NodeLine, String> {
    match kind {
        "done" => Done::decode(body).map(NodeLine::Done).map_err(|error| reason_in_body(body, &error)),
        "shim" => Ok(NodeLine::Shim),
        "give_up" => parse_body(body).map(NodeLine::GiveUp),
        "escape" => Ok(NodeLine::Escape),
        "set_timer" => match SetTimer::decode(body) {
            Ok(SetTimer { id, after }) => Ok(NodeLine::Effect(NodeOutput::SetTimer { id, after })),
            Err(error) => Err(reason_in_body(body, &error)),
        },
        "cancel_timer" => parse_body(body)
            .map(|CancelTimer { id }| NodeLine::Effect(NodeOutput::CancelTimer { id: Cow::Owned(id.into_owned()) })),
        _ => Err(format!("a message to `clock` must have type `set_timer`, `cancel_timer` or `done`, not `{kind}`")),
    }
}

fn parse_for_disk(kind: &str, body: &str) -> Result<NodeLine, String> {
    match DiskOutput::decode(kind, body) {
        Some(Ok(output)) => Ok(NodeLine::Effect(NodeOutput::Disk(output))),
        Some(Err(error)) => Err(reason_in_body(body, &error)),
        None => {
            Err(format!("a message to `disk` must have type `append`, `sync`, `rename` or `truncate`, not `{kind}`"))
        }
    }
}

fn parse_for_master(kind: &str, body: &str) -> Result<NodeLine, String> {
    let completed = |completion| NodeLine::Effect(NodeOutput::Complete(completion));
    match kind {
        "init_ok" => parse_body(body).map(NodeLine::InitOk),
        "invoke_ok" => parse_body::<InvokeOk>(body).map(|ok| completed(Completion::Ok(ok))),
        "error" => parse_body::<ErrorBody>(body).map(|error| completed(Completion::Error(error))),
        _ => Err(format!("a message to `master` must have type `init_ok`, `invoke_ok` or `error`, not `{kind}`")),
    }
}

/// The response to a question about the chain, from a server whose blocks are strings.
#[derive(serde::Deserialize)]
struct ChainOfTexts {
    in_reply_to: u64,
    chain: Vec<String>,
    #[serde(default)]
    more: bool,
}

/// Parses the answer of the node `name` to a question about its chain. Returns `None` if the node does not show that.
pub(super) fn parse_chain(
    name: &str,
    line: &[u8],
    question: &Inspect,
) -> Result<Option<InspectedPage<ShownBlock>>, ProtocolError> {
    let (envelope, kind) = parse_envelope(Some(name), line)?;
    if envelope.dest == MASTER
        && kind == "inspect_ok"
        && let Ok(ChainOfTexts { in_reply_to, chain, more }) = serde_json::from_str(envelope.body.get())
        && in_reply_to == question.msg_id
    {
        let entries = Some(chain.into_iter().map(ShownBlock::Text).collect());
        return Ok(Some(InspectedPage { entries, has_more: more }));
    }
    Ok(parse_inspection(name, line, question)?.map(InspectedPage::of_chain))
}

/// Parses the answer of the node `name` to a question about its state. Returns `None` if the node does not show that
/// part.
pub(super) fn parse_inspection(
    name: &str,
    line: &[u8],
    question: &Inspect,
) -> Result<Option<InspectOk>, ProtocolError> {
    let (envelope, kind) = parse_envelope(Some(name), line)?;
    let body = envelope.body.get();
    let (in_reply_to, answer) = match (&*envelope.dest, &*kind) {
        (MASTER, "inspect_ok") => {
            let answer: InspectOk = parse_body(body).map_err(|reason| malformed(line, reason))?;
            (answer.in_reply_to, Some(answer))
        }
        (MASTER, "error") => {
            let error: ErrorBody = parse_body(body).map_err(|reason| malformed(line, reason))?;
            (error.in_reply_to, None)
        }
        _ => {
            let reason = "the response to an `inspect` request must go to `master`, with type `inspect_ok` or `error`";
            return Err(malformed(line, reason));
        }
    };
    if in_reply_to != question.msg_id {
        return Err(LineProblem::UnexpectedAnswer(in_reply_to).of(Quoted::new(line)));
    }
    Ok(answer)
}
