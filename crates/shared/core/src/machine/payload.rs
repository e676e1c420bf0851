//! A message between nodes: a typed value within one process, JSON text on a pipe, binary on a socket.

use std::any::Any;
use std::fmt::Debug;
use std::rc::Rc;

use serde_json::value::RawValue;

use crate::base::NodeName;
use crate::wire::envelope::kind_of;
use crate::wire::json::write_json;
use crate::wire::{Request, Response};

/// The messages between servers of one protocol.
pub trait Message: Any + Debug {
    /// Returns the types of all messages of the protocol. Scripts may name them.
    fn kinds() -> &'static [&'static str]
    where
        Self: Sized;

    /// Returns the body's `type`, one of [these](Message::kinds).
    fn kind(&self) -> &'static str;

    /// Appends the body as JSON, its `type` included.
    fn encode(&self, out: &mut Vec<u8>);

    /// Decodes a body of the type `kind`; `None` if the protocol has no such message.
    ///
    /// # Errors
    /// If the body does not have the fields of its type.
    fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>>
    where
        Self: Sized;

    /// Appends the message in a binary form, for connections between servers in real time. The connection transmits the
    /// length. By default the binary form is the JSON.
    fn encode_binary(&self, out: &mut Vec<u8>) {
        self.encode(out);
    }

    /// Decodes the form that [`encode_binary`](Message::encode_binary) writes, from all of `bytes`. They may come from
    /// a faulty sender.
    ///
    /// # Errors
    /// If `bytes` are not exactly one message of the protocol.
    fn decode_binary(bytes: &[u8]) -> Result<Self, DecodeError>
    where
        Self: Sized,
    {
        let body: &RawValue = serde_json::from_slice(bytes)
            .map_err(|error| DecodeError(format!("a message must be a single JSON object: {error}")))?;
        let kind = kind_of(body.get())
            .map_err(|error| DecodeError(format!("a message must be a JSON object with a `type`: {error}")))?;
        let message = Self::decode(&kind, body.get()).ok_or_else(|| {
            DecodeError(format!("unknown message type `{kind}`; known types: {}", Self::kinds().join(", ")))
        })?;
        message.map_err(|error| DecodeError(format!("malformed `{kind}` message: {error}")))
    }
}

/// The reason why bytes are not a message, as a sentence.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(pub String);

/// The messages of a machine without peers: there are none.
impl Message for std::convert::Infallible {
    fn kinds() -> &'static [&'static str] {
        &[]
    }

    fn kind(&self) -> &'static str {
        match *self {}
    }

    fn encode(&self, _out: &mut Vec<u8>) {
        match *self {}
    }

    fn decode(_kind: &str, _body: &str) -> Option<serde_json::Result<Self>> {
        None
    }
}

/// The body of a message in transit. Clones are cheap, because they share the body.
#[derive(Clone, Debug)]
pub enum Payload {
    /// A client's request.
    Request(Rc<Request>),
    /// A server's answer.
    Response(Rc<SessionResponse>),
    /// A message of the protocol.
    Peer(Rc<dyn Message>),
    /// A body as text: its `type` and the JSON.
    Text(Rc<TextBody>),
    /// A packet of a program that talks TCP or UDP.
    Packet(Rc<Packet>),
}

/// A packet of a network device. It may stand for several packets of one connection, into which the recipient's device,
/// or a node on the way, divides it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The protocol, and the port of the service: `tcp:80`, `udp:53`, `icmp`.
    pub kind: Box<str>,
    /// The length of the packet on a network, in bytes.
    pub length: usize,
    /// The packet with its headers, preceded by the description that the sender's device has added.
    pub bytes: Box<[u8]>,
}

/// A server's answer, and the client's session that it is for. Pipes do not transmit the session: there a message
/// reaches only the incarnation of the client that it was sent to, and each incarnation is one session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionResponse {
    /// The session; 0 if it is unknown.
    pub session: u64,
    /// The answer.
    pub response: Response,
}

/// A body in the form that it has on a pipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextBody {
    /// The body's `type`.
    pub kind: Box<str>,
    /// The body, one JSON object without a line break.
    pub json: Box<str>,
    /// The node in whose name the body is sent, if that is not the sender. A server of Maelstrom may forward a client's
    /// request in the client's name.
    pub speaker: Option<NodeName>,
}

impl Payload {
    /// Creates the payload of a client's request.
    pub fn request(request: Request) -> Self {
        Self::Request(Rc::new(request))
    }

    /// Creates the payload of a server's answer, whose session is unknown.
    pub fn response(response: Response) -> Self {
        Self::answer(0, response)
    }

    /// Creates the payload of a server's answer to one session of the client.
    pub fn answer(session: u64, response: Response) -> Self {
        Self::Response(Rc::new(SessionResponse { session, response }))
    }

    /// Creates the payload of a message of the protocol.
    pub fn peer(message: impl Message) -> Self {
        Self::Peer(Rc::new(message))
    }

    /// Creates the payload of a body as text.
    pub fn text(kind: &str, json: &str) -> Self {
        Self::Text(Rc::new(TextBody { kind: kind.into(), json: json.into(), speaker: None }))
    }

    /// Creates the payload of a body as text that is sent in the name of another node than the sender.
    pub fn text_of(speaker: NodeName, kind: &str, json: &str) -> Self {
        Self::Text(Rc::new(TextBody { kind: kind.into(), json: json.into(), speaker: Some(speaker) }))
    }

    /// Creates the payload of a packet.
    pub fn packet(packet: Packet) -> Self {
        Self::Packet(Rc::new(packet))
    }

    /// Returns the node in whose name the payload is sent, if that is not the sender.
    pub fn speaker(&self) -> Option<NodeName> {
        if let Self::Text(body) = self { body.speaker } else { None }
    }

    /// Returns the body's `type`.
    pub fn kind(&self) -> &str {
        match self {
            Self::Request(request) => request.kind(),
            Self::Response(answer) => answer.response.kind(),
            Self::Peer(message) => message.kind(),
            Self::Text(body) => &body.kind,
            Self::Packet(packet) => &packet.kind,
        }
    }

    /// Returns whether both payloads are the same message in memory, sent to several nodes.
    pub fn is_shared_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Peer(one), Self::Peer(other)) => Rc::ptr_eq(one, other),
            (Self::Text(one), Self::Text(other)) => Rc::ptr_eq(one, other),
            _ => false,
        }
    }

    /// Returns the length of the body as JSON, in bytes. It does not depend on whether the sender is a process.
    pub fn length(&self) -> u64 {
        if let Self::Packet(packet) = self {
            return packet.length as u64;
        }
        let mut text = Vec::new();
        self.encode(&mut text);
        text.len() as u64
    }

    /// Appends the body as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Request(request) => write_json(out, &**request),
            Self::Response(answer) => write_json(out, &answer.response),
            Self::Peer(message) => message.encode(out),
            Self::Text(body) => out.extend_from_slice(body.json.as_bytes()),
            Self::Packet(packet) => {
                write_json(out, &serde_json::json!({"type": packet.kind, "bytes": packet.length}));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::json::write_typed;
    use crate::wire::request::{Read, Write};

    /// The message of a user who has defined its JSON only.
    #[derive(Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    struct Ball {
        speed: u64,
    }

    impl Message for Ball {
        fn kinds() -> &'static [&'static str] {
            &["ball"]
        }

        fn kind(&self) -> &'static str {
            "ball"
        }

        fn encode(&self, out: &mut Vec<u8>) {
            write_typed(out, "ball", self);
        }

        fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
            (kind == "ball").then(|| serde_json::from_str(body))
        }
    }

    #[test]
    fn binary_encoding_defaults_to_json() {
        let mut bytes = Vec::new();
        Ball { speed: 3 }.encode_binary(&mut bytes);
        assert_eq!(bytes, br#"{"type":"ball","speed":3}"#);
        assert_eq!(Ball::decode_binary(&bytes), Ok(Ball { speed: 3 }));
    }

    #[test]
    fn invalid_message_is_rejected_with_a_reason() {
        let refused = |bytes: &[u8]| Ball::decode_binary(bytes).unwrap_err().to_string();
        let sentences = [
            refused(b"\xff"),
            refused(br#"{"type":"ball","speed":3}{}"#),
            refused(br#"{"speed":3}"#),
            refused(br#"{"type":"bat"}"#),
            refused(br#"{"type":"ball"}"#),
        ];
        insta::assert_snapshot!(sentences.join("\n"), @"
        a message must be a single JSON object: expected value at line 1 column 1
        a message must be a single JSON object: trailing characters at line 1 column 26
        a message must be a JSON object with a `type`: missing field `type` at line 1 column 11
        unknown message type `bat`; known types: ball
        malformed `ball` message: missing field `speed` at line 1 column 15
        ");
    }

    #[test]
    fn a_machine_without_peers_decodes_nothing() {
        assert!(std::convert::Infallible::decode_binary(br#"{"type":"ball"}"#).is_err());
    }

    /// The rate of a link must not depend on whether the sender is a process.
    #[test]
    fn typed_and_text_bodies_have_equal_length() {
        let requests = [
            Request::Read(Read { msg_id: 7, session: 0, key: "é\n".into(), after: None }),
            Request::Write(Write { msg_id: 1, session: 3, key: "a".into(), value: "\"5\"".into(), clock: 12 }),
        ];
        for request in requests {
            let typed = Payload::request(request);
            let mut json = Vec::new();
            typed.encode(&mut json);
            let text = Payload::text(typed.kind(), std::str::from_utf8(&json).unwrap());
            assert_eq!((typed.length(), text.length()), (json.len() as u64, json.len() as u64));
        }
    }
}
