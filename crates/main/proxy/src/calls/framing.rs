//! What the sessions of the known protocols report about a packet, and the reader of lines that two of them share.
//!
//! A session numbers the replies of its connection from 1. A call may span several of them, as a pipeline does.

use std::ops::RangeInclusive;

use super::name::{CallName, NamedRequest, ReplyKind};

/// The rest of a longer line is skipped.
const MAX_LINE_BYTES: usize = 1_024;

/// What a packet of the caller means.
pub(super) enum RequestPacket {
    /// A call begins, and is answered by these replies.
    Begins(NamedRequest, RangeInclusive<u64>),
    /// The last call continues, and now ends with this reply.
    Continues(u64),
    /// The packet belongs to no call with a name.
    Unnamed,
}

/// What a packet of the callee means.
#[derive(Default)]
pub(super) struct ReplyPacket {
    pub answers: Answers,
    /// The numbers and kinds of the replies whose kinds are now known, in ascending order.
    pub kinds: Vec<(u64, ReplyKind)>,
    /// A message for a subscriber with which it begins.
    pub pushed: Option<CallName>,
    /// Whether it begins within a message, and so is no push.
    pub continues_message: bool,
    /// Whether the rest of the connection has another protocol.
    pub switches_protocol: bool,
    /// How many of its bytes leave the reply incomplete.
    pub truncated_length: usize,
}

/// The calls that a packet answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Answers {
    #[default]
    Nothing,
    /// Those that end with this reply, or an earlier one.
    UpTo(u64),
    /// All complete requests, because the replies cannot be counted.
    All(ReplyKind),
}

/// Joins the parts of a line that spans packets.
#[derive(Debug, Default)]
pub(super) struct LineReader {
    line: Vec<u8>,
}

impl LineReader {
    /// Consumes data up to the end of a line. Returns the line without its line break, if it is complete.
    pub fn take(&mut self, data: &mut &[u8]) -> Option<Vec<u8>> {
        let end = data.iter().position(|byte| *byte == b'\n');
        let (part, rest) = data.split_at(end.map_or(data.len(), |end| end + 1));
        *data = rest;
        self.line.extend(part.iter().take(MAX_LINE_BYTES - self.line.len()));
        end.map(|_| std::mem::take(&mut self.line).trim_ascii_end().to_vec())
    }

    pub fn is_within_line(&self) -> bool {
        !self.line.is_empty()
    }
}

/// Consumes up to `missing` bytes, and subtracts them from that.
pub(super) fn take_bytes<'d>(data: &mut &'d [u8], missing: &mut usize) -> &'d [u8] {
    let (taken, rest) = data.split_at(data.len().min(*missing));
    *missing -= taken.len();
    *data = rest;
    taken
}
