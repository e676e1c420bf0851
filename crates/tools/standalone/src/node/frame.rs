//! The frames that are sent over a connection: the length in four bytes, then a [`Frame`] encoded with postcard.
//!
//! Messages of protocols are opaque bytes here. The machines encode and decode them.

use std::io;
use std::rc::Rc;

use bytes::BytesMut;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncRead;
use tokio_stream::StreamExt as _;
use tokio_util::codec::{Decoder, FramedRead, LengthDelimitedCodec};

use crate::node::bounds;
use crate::node::cipher::{Cipher, DecryptionError};
use crate::node::founding::Founding;
use crate::node::handshake::{Handshake, HandshakeError, ProtocolVersion};
use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Hash;
use splitbrain_core::machine;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::request::{CompareAndSet, CompareAndSetOk, Read, ReadOk, Request, Response, Write, WriteOk};
use splitbrain_core::wire::state::Digest;
use splitbrain_core::wire::{ErrorBody, ErrorCode, ServerRole, Stamp};
use splitbrain_protocols::gossip::reconciliation::{RangeAnswer, RangeQuery};

/// One frame.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub enum Frame<'a> {
    /// Introduces a node. It is the first frame of both ends.
    Introduction(Box<Handshake>),
    /// Refuses the other end, with the reason. The connection is closed after it.
    Refused(String),
    /// Carries a message of the protocol from server to server, encoded by the machine.
    Peer(#[serde(borrow, with = "serde_bytes")] &'a [u8]),
    /// Carries an operation of a client.
    Request(ClientFrame),
    /// Carries the answer to an operation.
    Response(AnswerFrame),
    /// Tells a client the state of a server: after the introduction, and whenever it changes. An unchanged state is a
    /// keepalive.
    Status(ServerStatus),
    /// Tells another server that the founding record has changed.
    Founding(Founding),
    /// Asks a server to try to lead.
    Nominate,
    /// Tells the other end that the link between both was cut or mended at the console of the sender. If the link is
    /// cut, this also follows the introduction. Only servers send it.
    Link(PeerLink),
    /// Carries a digest of the sender's store to another server. Under every protocol this is also a keepalive.
    Digest(Digest),
    /// Tells another server how far the sender's chain reaches.
    Head(ChainHead),
    /// Says that the chains of both servers have forked.
    Fork(ForkSearch),
    /// Asks for the writes that the sender lacks. The answer repeats the number.
    Pull(u64, Vec<RangeQuery>),
    /// Follows the message with those writes.
    PullAnswer(u64, Vec<RangeAnswer>),
}

/// The end of a server's chain under consensus.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainHead {
    /// The number of committed blocks.
    pub decided: u64,
    /// The hash of the last of them.
    pub hash: Option<Hash>,
    /// The number of all blocks.
    pub accepted: u64,
    /// The server's role at the end of its last turn.
    pub role: Option<ServerRole>,
}

/// A step of the binary search for the first block in which two chains differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForkSearch {
    /// A height up to which they are equal.
    pub equal: u64,
    /// A height at which they differ.
    pub differing: u64,
    /// The sender's hash at the midpoint of both.
    pub hash: Option<Hash>,
}

/// The state of a link between a server and another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerLink {
    /// Messages of the protocol are lost.
    Cut,
    /// Messages of the protocol are delivered.
    Open,
}

/// The state of a server, as its clients know it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerStatus {
    /// Whether the cluster is founded, as far as the server knows.
    pub is_founded: bool,
    /// The role of the server, if its protocol has roles.
    pub role: Option<ServerRole>,
    /// The ballot or the term of the server. Of two servers that claim to lead, the one with the greater number is the
    /// leader.
    pub term: u64,
    /// The number of servers with which this server is connected over links that are not cut, itself included.
    pub connected: u32,
}

/// An operation of a client, as it is sent to a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientFrame {
    /// The number of the operation within the client's session.
    sequence: u64,
    session: u64,
    operation: Operation,
    /// The newest write of the key that the session has seen.
    after: Option<Stamp>,
    /// The greatest Lamport clock that the session has seen.
    clock: u64,
}

/// The answer to an operation of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerFrame {
    /// The session in which the operation was started.
    pub session: u64,
    sequence: u64,
    answer: Answer,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Answer {
    Read { value: Value, stamp: Option<Stamp> },
    Write { stamp: Option<Stamp> },
    CompareAndSet,
    Error { code: ErrorCode, text: String },
}

impl From<&Request> for ClientFrame {
    fn from(request: &Request) -> Self {
        // The client's name is not sent, because the server knows it from the connection.
        let id = request.id(NodeName::client(0));
        let (after, clock) = match request {
            Request::Read(Read { after, .. }) => (*after, 0),
            Request::Write(Write { clock, .. }) => (None, *clock),
            Request::CompareAndSet(_) => (None, 0),
        };
        Self { sequence: id.sequence, session: id.session, operation: request.operation(), after, clock }
    }
}

impl From<ClientFrame> for Request {
    fn from(asked: ClientFrame) -> Self {
        let ClientFrame { sequence: msg_id, session, operation, after, clock } = asked;
        match operation {
            Operation::Get { key } => Self::Read(Read { msg_id, session, key, after }),
            Operation::Put { key, value } => Self::Write(Write { msg_id, session, key, value, clock }),
            Operation::Cas { key, from, to } => Self::CompareAndSet(CompareAndSet { msg_id, session, key, from, to }),
        }
    }
}

impl From<&machine::SessionResponse> for AnswerFrame {
    fn from(machine::SessionResponse { session, response }: &machine::SessionResponse) -> Self {
        let answer = match response.clone() {
            Response::Read(ReadOk { value, stamp, .. }) => Answer::Read { value, stamp },
            Response::Write(WriteOk { stamp, .. }) => Answer::Write { stamp },
            Response::CompareAndSet(CompareAndSetOk { .. }) => Answer::CompareAndSet,
            Response::Error(ErrorBody { code, text, .. }) => Answer::Error { code, text },
        };
        Self { session: *session, sequence: response.in_reply_to(), answer }
    }
}

impl From<AnswerFrame> for Response {
    fn from(answered: AnswerFrame) -> Self {
        let AnswerFrame { session: _, sequence: in_reply_to, answer } = answered;
        match answer {
            Answer::Read { value, stamp } => Self::Read(ReadOk { in_reply_to, value, stamp }),
            Answer::Write { stamp } => Self::Write(WriteOk { in_reply_to, stamp }),
            Answer::CompareAndSet => Self::CompareAndSet(CompareAndSetOk { in_reply_to }),
            Answer::Error { code, text } => Self::Error(ErrorBody { in_reply_to, code, text }),
        }
    }
}

/// The size of a frame's length field, in bytes.
const LENGTH_BYTES: usize = 4;

impl Frame<'_> {
    /// Describes the kind of the frame, for the error about a node that may not send it.
    #[must_use]
    pub fn in_words(&self) -> &'static str {
        match self {
            Self::Introduction(_) => "a second handshake",
            Self::Refused(_) => "a connection refusal",
            Self::Peer(_) => "a server-to-server message",
            Self::Request(_) => "a client request",
            Self::Response(_) => "a server response",
            Self::Status(_) => "a server status",
            Self::Founding(_) => "a bootstrap record",
            Self::Nominate => "a leader nomination",
            Self::Link(_) => "a link status",
            Self::Digest(_) => "a store digest",
            Self::Head(_) => "the head of a chain",
            Self::Fork(_) => "a report of a fork",
            Self::Pull(..) => "a request for missing writes",
            Self::PullAnswer(..) => "an answer about missing writes",
        }
    }

    /// Encodes the frame, with its length field.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }
}

/// Encodes a value as a frame, with its length field.
///
/// # Panics
/// If the frame takes more than 4 GiB, which is a bug. Receivers refuse frames above their own, much lower limits.
#[must_use]
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = postcard::to_io(value, vec![0; LENGTH_BYTES]).expect("frames are representable");
    let length = u32::try_from(bytes.len() - LENGTH_BYTES).expect("a frame takes less than 4 GiB");
    bytes[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
    bytes
}

/// Reads the frames of one connection.
#[derive(Debug)]
pub struct FrameReader<R>(FramedRead<R, FrameDecoder>);

impl<R: AsyncRead + Unpin> FrameReader<R> {
    /// Returns a reader for a stream whose other end has not introduced itself. It accepts only short frames.
    #[must_use]
    pub fn new(stream: R) -> Self {
        let mut frames = LengthDelimitedCodec::builder().length_field_length(LENGTH_BYTES).new_codec();
        frames.set_max_frame_length(bounds::FIRST_FRAME_BYTES);
        let decoder = FrameDecoder { frames, cipher: None, decrypted: BytesMut::new() };
        Self(FramedRead::with_capacity(stream, decoder, bounds::READ_BYTES))
    }

    /// Sets the longest frame that is accepted from now on, in bytes.
    pub fn set_limit(&mut self, bytes: usize) {
        self.0.decoder_mut().frames.set_max_frame_length(bytes);
    }

    /// Decrypts all bytes after the last frame that was returned.
    pub fn decrypt_with(&mut self, cipher: Rc<Cipher>) {
        self.0.decoder_mut().cipher = Some(cipher);
    }

    /// Waits for the next frame, and returns it without its length field.
    ///
    /// # Errors
    /// The stream has ended or failed, or the frame is too long or not authentic. The reason is given in words.
    pub async fn next(&mut self) -> Result<BytesMut, String> {
        match self.0.next().await {
            Some(Ok(frame)) => Ok(frame),
            Some(Err(ReadError::Decryption(error))) => Err(error.to_string()),
            Some(Err(ReadError::Io(error))) if error.raw_os_error().is_some() => Err(error.to_string()),
            Some(Err(ReadError::Io(error))) if error.kind() == io::ErrorKind::InvalidData => {
                Err(format!("received a frame larger than {} bytes", self.0.decoder().frames.max_frame_length()))
            }
            // The only other error is an end in the middle of a frame.
            Some(Err(ReadError::Io(_))) | None => Err("the peer closed the connection".to_owned()),
        }
    }
}

/// Splits a stream into frames, after decrypting it if there is a cipher.
#[derive(Debug)]
struct FrameDecoder {
    frames: LengthDelimitedCodec,
    cipher: Option<Rc<Cipher>>,
    /// The decrypted bytes that were not returned in a frame yet.
    decrypted: BytesMut,
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Decryption(#[from] DecryptionError),
}

impl Decoder for FrameDecoder {
    type Item = BytesMut;
    type Error = ReadError;

    fn decode(&mut self, wire: &mut BytesMut) -> Result<Option<BytesMut>, ReadError> {
        let Some(cipher) = &self.cipher else { return Ok(self.frames.decode(wire)?) };
        loop {
            let frame = self.frames.decode(&mut self.decrypted)?;
            if frame.is_some() || !cipher.decrypt(wire, &mut self.decrypted)? {
                return Ok(frame);
            }
        }
    }
}

/// Decodes a frame without its length field.
///
/// # Errors
/// The bytes are not a frame. The reason is given in words.
pub fn read(bytes: &[u8]) -> Result<Frame<'_>, String> {
    match postcard::take_from_bytes(bytes) {
        // The reason is printed on a terminal and may come from any program, so it must not contain control characters.
        Ok((Frame::Refused(why), [])) => Ok(Frame::Refused(why.replace(char::is_control, "\u{fffd}"))),
        Ok((frame, [])) => Ok(frame),
        Ok((_, rest)) => Err(format!("received a frame with trailing bytes ({} extra)", rest.len())),
        Err(error) => Err(format!("received an invalid frame: {error}")),
    }
}

/// Decodes the introduction with which a connection has to begin.
///
/// # Errors
/// The bytes are not an introduction, or one of another version.
pub fn read_introduction(bytes: &[u8]) -> Result<Handshake, HandshakeError> {
    read_version(bytes)?.check()?;
    match read(bytes) {
        Ok(Frame::Introduction(introduction)) => Ok(*introduction),
        Ok(_) => Err(missing_handshake()),
        Err(error) => Err(HandshakeError(format!("the peer sent an invalid handshake: {error}"))),
    }
}

/// Decodes the beginning of a connection's first frame. The number of the frame's kind and the version come first in
/// every version, so another version is recognized even if the rest differs.
///
/// # Errors
/// The bytes do not begin like an introduction.
pub fn read_version(bytes: &[u8]) -> Result<ProtocolVersion, HandshakeError> {
    match postcard::from_bytes(bytes) {
        Ok((0u32, version)) => Ok(version),
        Ok(_) | Err(_) => Err(missing_handshake()),
    }
}

fn missing_handshake() -> HandshakeError {
    HandshakeError("the peer did not start with a handshake".to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tokio::io::AsyncWriteExt as _;
    use tokio::task::spawn_local;

    use super::*;
    use crate::node::founding::{DiskNumber, DiskStanding};
    use crate::node::system;
    use splitbrain_core::base::{Incarnation, Span};

    fn introduction() -> Handshake {
        let disk = DiskNumber(5);
        let founding = Some(Founding { disks: [(NodeName::server(1), disk)].into() });
        Handshake {
            version: ProtocolVersion::ours(),
            cluster: "main".to_owned(),
            protocol: "raft".to_owned(),
            node: NodeName::server(1),
            servers: vec![NodeName::server(1)],
            delay: Span::seconds(2),
            session: None,
            standing: Some(DiskStanding { disk, founding }),
        }
    }

    /// Encodes a frame without its length field.
    fn body(frame: &Frame<'_>) -> Vec<u8> {
        frame.to_bytes().split_off(LENGTH_BYTES)
    }

    /// Reads frames from a stream that delivers `size` bytes at a time. Returns the frames, and the reason why there
    /// are no more.
    fn read_all(bytes: Vec<u8>, size: usize) -> (Vec<BytesMut>, String) {
        let read = async move {
            let (mut writer, stream) = tokio::io::duplex(size);
            spawn_local(async move { writer.write_all(&bytes).await });
            let (mut reader, mut frames) = (FrameReader::new(stream), Vec::new());
            loop {
                match reader.next().await {
                    Ok(frame) => frames.push(frame),
                    Err(why) => return (frames, why),
                }
            }
        };
        system::run(read).unwrap()
    }

    /// Checks that a frame is decoded to itself, and is refused if a byte is missing or added.
    fn round_trip(frame: &Frame<'_>) {
        let mut bytes = body(frame);
        assert_eq!(&read(&bytes).unwrap(), frame);
        for end in 0..bytes.len() {
            assert!(read(&bytes[..end]).is_err(), "{frame:?} cut off at {end}");
        }
        bytes.push(0);
        assert_eq!(read(&bytes).unwrap_err(), "received a frame with trailing bytes (1 extra)");
    }

    #[test]
    fn every_frame_round_trips() {
        let stamp = Some(Stamp { clock: 9, server: NodeName::server(2), incarnation: Incarnation(1) });
        let (key, value) = (Value::text("k"), Value::from_literal("{'phone': -5}").unwrap());
        let requests = [
            Request::Read(Read { msg_id: 1, session: u64::MAX, key: key.clone(), after: stamp }),
            Request::Write(Write { msg_id: 2, session: 3, key: key.clone(), value: value.clone(), clock: 8 }),
            Request::CompareAndSet(CompareAndSet {
                msg_id: 3,
                session: 3,
                key,
                from: value.clone(),
                to: Value::Integer(1),
            }),
        ];
        for request in requests {
            round_trip(&Frame::Request(ClientFrame::from(&request)));
            assert_eq!(Request::from(ClientFrame::from(&request)), request);
        }
        let error = ErrorBody { in_reply_to: 4, code: ErrorCode::TIMEOUT, text: "late".to_owned() };
        let responses = [
            Response::Read(ReadOk { in_reply_to: 1, value, stamp }),
            Response::Write(WriteOk { in_reply_to: 2, stamp: None }),
            Response::CompareAndSet(CompareAndSetOk { in_reply_to: 3 }),
            Response::Error(error),
        ];
        for response in responses {
            let answer = machine::SessionResponse { session: 7, response };
            let answered = AnswerFrame::from(&answer);
            assert_eq!(answered.session, 7);
            assert_eq!(Response::from(answered.clone()), answer.response);
            round_trip(&Frame::Response(answered));
        }
        round_trip(&Frame::Introduction(Box::new(introduction())));
        round_trip(&Frame::Refused("no".to_owned()));
        round_trip(&Frame::Peer(b"\0\xff"));
        let status = ServerStatus { is_founded: true, role: Some(ServerRole::Leader), term: 9, connected: 3 };
        round_trip(&Frame::Status(status));
        round_trip(&Frame::Founding(Founding { disks: [(NodeName::server(3), DiskNumber(1))].into() }));
        round_trip(&Frame::Nominate);
        round_trip(&Frame::Link(PeerLink::Cut));
        round_trip(&Frame::Link(PeerLink::Open));
        round_trip(&Frame::Digest(Digest(u128::MAX)));
        round_trip(&Frame::Head(ChainHead::default()));
    }

    #[test]
    fn control_characters_in_refusal_are_replaced() {
        let bytes = body(&Frame::Refused("go\u{1b}[2J \"away\"\n".to_owned()));
        assert_eq!(read(&bytes), Ok(Frame::Refused("go\u{fffd}[2J \"away\"\u{fffd}".to_owned())));
    }

    #[test]
    fn frames_are_reassembled_from_reads_of_any_size() {
        let bytes = [Frame::Nominate.to_bytes(), Frame::Pull(300, Vec::new()).to_bytes()].concat();
        for size in 1..=bytes.len() {
            let (frames, why) = read_all(bytes.clone(), size);
            let frames: Vec<_> = frames.iter().map(|frame| read(frame).unwrap()).collect();
            assert_eq!(frames, [Frame::Nominate, Frame::Pull(300, Vec::new())]);
            assert_eq!(why, "the peer closed the connection");
        }
    }

    #[test]
    fn eof_inside_frame_is_reported_as_closed_connection() {
        let bytes = Frame::Pull(300, Vec::new()).to_bytes();
        for length in 0..bytes.len() {
            assert_eq!(
                read_all(bytes[..length].to_vec(), 2),
                (Vec::new(), "the peer closed the connection".to_owned())
            );
        }
    }

    #[test]
    fn oversized_frame_is_rejected_by_its_length_prefix() {
        let (frames, why) = read_all(u32::MAX.to_be_bytes().to_vec(), 4);
        assert!(frames.is_empty());
        assert_eq!(why, "received a frame larger than 8192 bytes");
    }

    #[test]
    fn missing_handshake_is_distinguished_from_version_mismatch() {
        let refused = |bytes: &[u8]| read_introduction(bytes).unwrap_err().to_string();
        assert_eq!(refused(b""), "the peer did not start with a handshake");
        assert_eq!(refused(b"GET / HTTP/1.1"), "the peer did not start with a handshake");
        let newer = postcard::to_stdvec(&(0u32, ("splitbrain", 99u32), "whatever comes then")).unwrap();
        assert!(refused(&newer).starts_with("the peer uses version 99"), "{}", refused(&newer));
        let cut = postcard::to_stdvec(&(0u32, ProtocolVersion::ours(), "main")).unwrap();
        assert!(refused(&cut).starts_with("the peer sent an invalid handshake"), "{}", refused(&cut));
        let mut whole = body(&Frame::Introduction(Box::new(introduction())));
        assert_eq!(read_introduction(&whole).unwrap(), introduction());
        whole.push(0);
        assert!(refused(&whole).contains("trailing bytes"));
    }

    proptest! {
        /// Random bytes can be a short frame, such as a nomination. Then they must be decoded to exactly that frame.
        #[test]
        fn random_bytes_fail_handshake_and_round_trip_if_they_decode(
            bytes in proptest::collection::vec(any::<u8>(), 0..200)
        ) {
            prop_assert!(read_introduction(&bytes).is_err());
            if let Ok(frame) = read(&bytes) {
                let again = body(&frame);
                prop_assert_eq!(read(&again), Ok(frame));
            }
        }
    }
}
