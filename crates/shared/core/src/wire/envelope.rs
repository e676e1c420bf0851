//! The envelope around every message: its sender and recipient, and in a line to a node also the time and the number of
//! the step.
//!
//! An envelope is parsed without its body, which stays raw text. So the master reads nothing but the `type` of messages
//! between nodes.

use std::borrow::Cow;
use std::sync::LazyLock;

use memchr::memmem;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::base::{NodeDate, NodeName, Span, Time};
use crate::wire::json::{ObjectWriter, parse_whole, split_near, write_json, write_number};
use crate::wire::state::StateChange;

/// The name of the pseudo-node for time. It receives `set_timer`, `cancel_timer` and `done`, and sends `timer`.
pub const CLOCK: &str = "clock";
/// The name of the pseudo-node for the script. It sends control messages and inspections.
pub const MASTER: &str = "master";
/// The sender of `init` for programs that are written for Maelstrom, which has it from its first client.
pub const FIRST_CLIENT: &str = "c0";
/// The id of the only timer that a supervisor sets.
pub const WAKE_TIMER: &str = "wake";

/// A line that a node receives.
#[derive(Debug, Deserialize)]
pub struct LineToNode<'a> {
    /// The sender.
    #[serde(borrow)]
    pub src: Cow<'a, str>,
    /// The node's clock, in microseconds; absent from inspections, which are no steps.
    pub now: Option<Time>,
    /// The number of the step, from 1 in each incarnation; absent from inspections.
    pub step: Option<u64>,
    /// The date of a node under the supervisor; absent from the lines of other nodes, and if it is the default.
    #[serde(default)]
    pub date: NodeDate,
    /// The message. If [`LineToNode::read_common`] parsed the line, the text up to the last brace, whose JSON is not
    /// checked yet.
    #[serde(borrow, deserialize_with = "raw_text")]
    pub body: &'a str,
}

fn raw_text<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<&'de str, D::Error> {
    <&RawValue>::deserialize(deserializer).map(RawValue::get)
}

impl<'a> LineToNode<'a> {
    /// Parses a line whose envelope is written exactly as [`write_step`] does, which is faster than a JSON parser.
    /// Returns `None` for any other line, valid or not.
    #[must_use]
    pub fn read_common(line: &'a str) -> Option<Self> {
        let (src, rest) = split_near(line.strip_prefix(r#"{"src":""#)?, b'"')?;
        // The recipient is the node that reads the line.
        let (_dest, rest) = split_near(rest.strip_prefix(r#","dest":""#)?, b'"')?;
        let (now, rest) = split_near(rest.strip_prefix(r#","now":"#)?, b',')?;
        let (step, rest) = split_near(rest.strip_prefix(r#""step":"#)?, b',')?;
        let body = rest.strip_prefix(r#""body":"#)?.strip_suffix('}')?;
        // An escape in the sender's name would have to be decoded: the JSON parser does that.
        if !body.starts_with('{') || src.contains('\\') {
            return None;
        }
        let now = Time(now.parse().ok()?);
        let step = step.parse().ok()?;
        Some(Self { src: Cow::Borrowed(src), now: Some(now), step: Some(step), date: NodeDate::default(), body })
    }
}

/// A line that a node sends.
#[derive(Debug, Deserialize)]
pub struct LineFromNode<'a> {
    /// The sender; in lockstep the node itself.
    #[serde(borrow)]
    pub src: Cow<'a, str>,
    /// The recipient: a node, or a pseudo-node.
    #[serde(borrow)]
    pub dest: Cow<'a, str>,
    /// Whether the message is sent without waiting for a slow disk.
    #[serde(default)]
    pub early: bool,
    /// The message.
    #[serde(borrow)]
    pub body: &'a RawValue,
}

/// Returns the `type` of a body.
///
/// # Errors
/// If the body is not a JSON object with a `type`.
pub fn kind_of(body: &str) -> serde_json::Result<Cow<'_, str>> {
    #[derive(Deserialize)]
    struct Head<'a> {
        #[serde(borrow, rename = "type")]
        kind: Cow<'a, str>,
    }
    // Most bodies begin with their type: then the rest need not be parsed.
    if let Some(rest) = body.strip_prefix(r#"{"type":""#)
        && let Some((kind, _)) = split_near(rest, b'"')
        && !kind.contains('\\')
    {
        return Ok(Cow::Borrowed(kind));
    }
    let Head { kind } = serde_json::from_str(body)?;
    Ok(kind)
}

/// What stands for the `type` of a body that has none. The nodes of a Maelstrom program may send each other any object.
pub const UNTYPED: &str = "untyped";

/// Returns the `type` of a body, or [`UNTYPED`].
#[must_use]
pub fn kind_or_untyped(body: &str) -> Cow<'_, str> {
    kind_of(body).unwrap_or(Cow::Borrowed(UNTYPED))
}

/// The search for the name of the field that requests an answer.
static MSG_ID: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new("\"msg_id\""));

/// Returns whether a body expects an answer, which it does if it has a `msg_id`.
pub fn expects_answer(body: &str) -> bool {
    #[derive(Deserialize)]
    struct Head {
        msg_id: Option<serde::de::IgnoredAny>,
    }
    // A body is only parsed if it contains the name, or a backslash, which may escape a letter of the name.
    let may_have_it = MSG_ID.find(body.as_bytes()).is_some() || body.contains('\\');
    may_have_it && serde_json::from_str(body).is_ok_and(|Head { msg_id }| msg_id.is_some())
}

/// The output `set_timer`: the node wants a `timer` after this time. A timer with the same id is replaced.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename = "set_timer")]
pub struct SetTimer<'a> {
    /// The timer's name.
    #[serde(borrow)]
    pub id: Cow<'a, str>,
    /// The time from now until the timer fires.
    pub after: Span,
}

impl SetTimer<'_> {
    /// Appends the output as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        ObjectWriter::begin(out).word("type", "set_timer").value("id", &self.id).number("after", self.after.0).end();
    }

    /// Decodes the body of a `set_timer`. That of a supervisor, which most of its steps have, needs no JSON parser.
    ///
    /// # Errors
    /// If the body does not have the fields of a `set_timer`.
    pub fn decode(body: &str) -> serde_json::Result<SetTimer<'static>> {
        if let Some(rest) = body.strip_prefix(r#"{"type":"set_timer","id":"wake","after":"#)
            && let Some(digits) = rest.strip_suffix('}')
            && let Some(after) = parse_whole(digits)
        {
            return Ok(SetTimer { id: Cow::Borrowed(WAKE_TIMER), after: Span(after) });
        }
        let SetTimer { id, after } = serde_json::from_str(body)?;
        Ok(SetTimer { id: Cow::Owned(id.into_owned()), after })
    }
}

/// The output `cancel_timer`: the node no longer wants this timer. It has no effect if there is no such timer.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename = "cancel_timer")]
pub struct CancelTimer<'a> {
    /// The timer's name.
    #[serde(borrow)]
    pub id: Cow<'a, str>,
}

impl CancelTimer<'_> {
    /// Appends the output as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        ObjectWriter::begin(out).word("type", "cancel_timer").value("id", &self.id).end();
    }
}

/// The message `timer`: a timer of the node fires.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename = "timer")]
pub struct Timer<'a> {
    /// The timer's name.
    #[serde(borrow)]
    pub id: Cow<'a, str>,
}

/// The output `done`, which ends a step. Nothing that the node started may continue after it, except timers.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "type", rename = "done")]
pub struct Done {
    /// The number of the step, from the line that began it.
    pub step: u64,
    /// The changes of the node's state.
    #[serde(default)]
    pub state: StateChange,
}

impl Done {
    /// Appends the output as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut object = ObjectWriter::begin(out);
        object.word("type", "done").number("step", self.step);
        if !self.state.is_empty() {
            object.field("state", |out| self.state.encode(out));
        }
        object.end();
    }

    /// Decodes the body of a `done`.
    ///
    /// # Errors
    /// If the body does not have the fields of a `done`.
    pub fn decode(body: &str) -> serde_json::Result<Self> {
        match Self::parse_encoded(body) {
            Some(done) => Ok(done),
            None => serde_json::from_str(body),
        }
    }

    /// Parses the text that [`Done::encode`] writes for most steps. Returns `None` for any other text, valid or not.
    fn parse_encoded(body: &str) -> Option<Self> {
        let fields = body.strip_prefix(r#"{"type":"done","step":"#)?.strip_suffix('}')?;
        let (step, state) = match split_near(fields, b',') {
            Some((step, state)) => (step, StateChange::parse_encoded(state.strip_prefix(r#""state":"#)?)?),
            None => (fields, StateChange::default()),
        };
        Some(Self { step: parse_whole(step)?, state })
    }
}

/// The fields that make a line to a node a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepHeader {
    /// The node's clock.
    pub now: Time,
    /// The number of the step.
    pub step: u64,
    /// The node's date. Only a supervisor is told of it, by [`add_date`].
    pub date: NodeDate,
}

impl StepHeader {
    /// Returns the header for a node without a date.
    #[must_use]
    pub fn new(now: Time, step: u64) -> Self {
        Self { now, step, date: NodeDate::default() }
    }
}

/// Adds the field `date` to the envelope of the last line in `lines`, unless the date is the default.
///
/// # Panics
/// If `lines` does not end with an envelope and a newline.
pub fn add_date(lines: &mut Vec<u8>, date: NodeDate) {
    if date != NodeDate::default() {
        assert!(lines.ends_with(b"}\n"), "the line is complete");
        lines.truncate(lines.len() - 2);
        lines.extend_from_slice(br#","date":"#);
        write_json(lines, &date);
        lines.extend_from_slice(b"}\n");
    }
}

/// The sender or the recipient of a line.
#[derive(Clone, Copy, Debug)]
pub enum Address<'a> {
    /// A node.
    Node(NodeName),
    /// A node or a pseudo-node, by a name that needs no escapes in JSON.
    Name(&'a str),
}

impl From<NodeName> for Address<'_> {
    fn from(name: NodeName) -> Self {
        Self::Node(name)
    }
}

impl<'a> From<&'a str> for Address<'a> {
    fn from(name: &'a str) -> Self {
        Self::Name(name)
    }
}

/// Appends a line to a node that begins a step.
pub fn write_step<'a>(
    line: &mut Vec<u8>,
    src: impl Into<Address<'a>>,
    dest: NodeName,
    header: StepHeader,
    body: impl FnOnce(&mut Vec<u8>),
) {
    write_addresses(line, src.into(), dest.into());
    line.extend_from_slice(br#","now":"#);
    write_number(line, header.now.0);
    line.extend_from_slice(br#","step":"#);
    write_number(line, header.step);
    write_body(line, body);
}

/// Appends a line without time and step: an inspection of a node, or any line from a node.
pub fn write_line<'a>(
    line: &mut Vec<u8>,
    src: impl Into<Address<'a>>,
    dest: impl Into<Address<'a>>,
    body: impl FnOnce(&mut Vec<u8>),
) {
    write_addresses(line, src.into(), dest.into());
    write_body(line, body);
}

/// Appends a line for a Maelstrom program. `id` differs in all lines that its process gets.
pub fn write_maelstrom_line<'a>(
    line: &mut Vec<u8>,
    id: u64,
    src: impl Into<Address<'a>>,
    dest: NodeName,
    body: impl FnOnce(&mut Vec<u8>),
) {
    write_addresses(line, src.into(), dest.into());
    line.extend_from_slice(br#","id":"#);
    line.extend_from_slice(itoa::Buffer::new().format(id).as_bytes());
    write_body(line, body);
}

/// Appends a line with a message from node to node that does not wait for a slow disk.
pub fn write_early_message(line: &mut Vec<u8>, src: NodeName, dest: NodeName, body: impl FnOnce(&mut Vec<u8>)) {
    write_addresses(line, src.into(), dest.into());
    line.extend_from_slice(br#","early":true"#);
    write_body(line, body);
}

fn write_addresses(line: &mut Vec<u8>, src: Address<'_>, dest: Address<'_>) {
    line.extend_from_slice(br#"{"src":""#);
    write_address(line, src);
    line.extend_from_slice(br#"","dest":""#);
    write_address(line, dest);
    line.push(b'"');
}

fn write_address(line: &mut Vec<u8>, address: Address<'_>) {
    match address {
        Address::Node(name) => name.write_onto(line),
        Address::Name(name) => line.extend_from_slice(name.as_bytes()),
    }
}

fn write_body(line: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    line.extend_from_slice(br#","body":"#);
    body(line);
    line.extend_from_slice(b"}\n");
}

/// The last line of a supervisor whose program cannot go on, to the clock.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, Deserialize)]
#[serde(tag = "type", rename = "give_up")]
pub struct GiveUp {
    /// What the program does, in one line.
    pub reason: String,
    /// A second line for the user.
    pub advice: String,
    /// Whether a program that has only begun may be tried without a supervisor.
    pub may_run_otherwise: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_line_has_time_and_step_number() {
        let mut line = Vec::new();
        let header = StepHeader::new(Time(150_000), 41);
        write_step(&mut line, "s2", NodeName::server(1), header, |out| out.extend_from_slice(b"{}"));
        assert_eq!(
            String::from_utf8(line).unwrap(),
            "{\"src\":\"s2\",\"dest\":\"s1\",\"now\":150000,\"step\":41,\"body\":{}}\n"
        );
    }

    /// Both parsers read the same from a line.
    #[test]
    fn fast_parser_agrees_with_json_parser() {
        let mut line = Vec::new();
        let header = StepHeader::new(Time(7), 2);
        write_step(&mut line, "s2", NodeName::server(1), header, |out| {
            out.extend_from_slice(br#"{"type":"x","a":"}"}"#);
        });
        let line = String::from_utf8(line).unwrap();
        let loose = line.replace(':', " : ");
        assert!(LineToNode::read_common(line.trim_end()).is_some() && LineToNode::read_common(&loose).is_none());
        for line in [line.trim_end(), &loose] {
            let read = LineToNode::read_common(line).map_or_else(|| serde_json::from_str(line), Ok);
            let LineToNode { src, now, step, body, .. } = read.unwrap();
            assert_eq!((&*src, now, step), ("s2", Some(Time(7)), Some(2)), "{line}");
            assert_eq!(body.replace(" : ", ":"), r#"{"type":"x","a":"}"}"#);
        }
        for line in
            [r#"{"src":"s2","dest":"s1","now":-1,"step":2,"body":{}}"#, r#"{"src":"s2","dest":"s1","now":1,"step":2}"#]
        {
            assert!(LineToNode::read_common(line).is_none(), "{line}");
        }
    }

    #[test]
    fn a_date_is_added_unless_it_is_the_default() {
        let mut line = Vec::new();
        write_step(&mut line, "s2", NodeName::server(1), StepHeader::new(Time(7), 2), |out| out.extend(b"{}"));
        let date = NodeDate { start: "2030-01-31".parse().unwrap(), offset: -5 };
        add_date(&mut line, NodeDate::default());
        add_date(&mut line, date);
        let line = String::from_utf8(line).unwrap();
        assert!(line.ends_with("\"body\":{},\"date\":{\"start\":\"2030-01-31\",\"offset\":-5}}\n"), "{line}");
        assert_eq!(serde_json::from_str::<LineToNode<'_>>(&line).unwrap().date, date);
    }

    #[test]
    fn body_from_a_node_stays_raw() {
        let up: LineFromNode<'_> =
            serde_json::from_str(r#"{ "body" : {"type": "x", "deep": [1, {}]}, "dest":"s2","src":"s1"}"#).unwrap();
        assert_eq!((&*up.src, &*up.dest, up.body.get()), ("s1", "s2", r#"{"type": "x", "deep": [1, {}]}"#));
    }

    #[test]
    fn type_field_is_found_at_any_position() {
        for body in [r#"{"type":"x","a":1}"#, r#"{ "a": {"type":"y"}, "type" : "x" }"#, r#"{"type":"\u0078"}"#] {
            assert_eq!(kind_of(body).unwrap(), "x", "{body}");
        }
        for body in ["{}", "[]", r#"{"type":1}"#, r#"{"type":"x"#, r#"{"a":"type"}"#] {
            assert!(kind_of(body).is_err(), "{body}");
        }
    }

    #[test]
    fn a_body_with_a_msg_id_expects_an_answer() {
        assert!(expects_answer(r#"{"type":"x","msg_id":3}"#) && expects_answer(r#"{"\u006dsg_id":3}"#));
        assert!(!expects_answer(r#"{"type":"x","a":{"msg_id":3}}"#));
    }

    #[test]
    fn done_without_state_is_short() {
        let mut out = Vec::new();
        Done { step: 3, state: StateChange::default() }.encode(&mut out);
        let text = String::from_utf8(out).unwrap();
        assert_eq!(text, r#"{"type":"done","step":3}"#);
        assert_eq!(Done::parse_encoded(&text).unwrap().step, 3);
        for other in ["", "+3", "03", "3.0", "-1", "18446744073709551616", "3,\"state\":{}", "3,\"state\":{\"a\":1}"] {
            assert!(Done::parse_encoded(&text.replace('3', other)).is_none(), "{other}");
        }
    }
}
