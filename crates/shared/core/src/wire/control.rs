//! Control messages and inspections that the master sends to nodes, and their answers.

use serde::{Deserialize, Serialize};

use crate::base::{Incarnation, NodeName, Span, limits};
use crate::ledger::{BlockRecord, EntryRecord, RequestRecord};
use crate::store::{Operation, Value};
use crate::wire::disk::DiskSpace;
use crate::wire::error::{ErrorBody, ErrorCode};
use crate::wire::stamp::Stamp;
use crate::wire::state::Digest;

/// The timeouts of a node, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    /// The time without an answer after which a client session repeats its request.
    pub retry: Span,
    /// The duration of one round of an election. When a leader is lost, other servers try to replace it after this
    /// time.
    #[serde(default = "default_election")]
    pub election: Span,
}

impl Timeouts {
    /// Returns the timeouts for a network in which no message takes longer than `largest_delay`.
    pub fn for_delay(largest_delay: Span) -> Self {
        Self { retry: limits::retry_after(largest_delay), election: limits::election_after(largest_delay) }
    }
}

/// Returns the timeout for hosts that send none for elections.
fn default_election() -> Span {
    limits::election_after(Span(0))
}

/// The options of protocols with consensus.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProtocolOptions {
    /// The way in which servers answer a `get`.
    #[serde(skip_serializing_if = "is_default")]
    pub reads: ReadMode,
    /// Whether servers of Raft hold a pre-vote.
    #[serde(skip_serializing_if = "is_default")]
    pub prevote: PreVoteMode,
    /// The rules that servers follow. Only replays set this.
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub revision: Revision,
}

/// The rules of the built-in protocols. Every new run follows the latest. The others exist only so that stored traces
/// and recordings can be replayed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Revision {
    /// In addition to the rules of `First`, every repeated `prepare` of Multi-Paxos is a sign of life, and the election
    /// timeout of Raft does not adapt to slow votes.
    #[serde(rename = "0")]
    Initial,
    /// In addition to the rules of `Second`, servers repeat pieces that wait on a slow link, and under Multi-Paxos they
    /// depose a leader after a round without answers.
    #[serde(rename = "1")]
    First,
    /// A Multi-Paxos server that receives a long log applies none of it until it has all pieces.
    #[serde(rename = "2")]
    Second,
    /// The present rules. Stored recordings of standalone servers have another name for them.
    #[default]
    #[serde(rename = "3", alias = "2-standalone")]
    Latest,
}

/// Returns whether the value is the default, which nodes assume for an absent field.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The way in which servers answer a `get`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadMode {
    /// The `get` becomes a block, and is answered when that block is decided.
    #[default]
    Chain,
    /// The `get` is answered from the store after a majority has confirmed the leader, and makes no block. Source:
    /// Ongaro 2014, "Consensus: Bridging Theory and Practice", section 6.4.
    Index,
}

impl ReadMode {
    /// Returns the names of the modes in scripts, the default first.
    pub fn names() -> Vec<&'static str> {
        vec!["chain", "index"]
    }

    /// Returns the mode with this name.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "chain" => Some(Self::Chain),
            "index" => Some(Self::Index),
            _ => None,
        }
    }
}

/// Whether a server of Raft holds a pre-vote: asks the others whether they would elect it, before it raises its term.
/// Source: Ongaro 2014, section 9.6.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PreVoteMode {
    /// The server holds a pre-vote.
    #[default]
    On,
    /// The server raises its term without a pre-vote.
    Off,
}

impl PreVoteMode {
    /// Returns the names of the modes in scripts, the default first.
    pub fn names() -> Vec<&'static str> {
        vec!["on", "off"]
    }

    /// Returns the mode with this name.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "on" => Some(Self::On),
            "off" => Some(Self::Off),
            _ => None,
        }
    }
}

/// The message `init`, the first line that a node receives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "init")]
pub struct Init {
    /// The number that the node repeats as `in_reply_to`.
    pub msg_id: u64,
    /// The node's own name.
    pub node_id: NodeName,
    /// All servers of the cluster, including this node if it is a server.
    pub node_ids: Vec<NodeName>,
    /// The version of lockstep that the master offers; absent on hosts that offer none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockstep: Option<u32>,
    /// The run's seed.
    #[serde(default)]
    pub seed: u64,
    /// The incarnation of the node.
    #[serde(default)]
    pub incarnation: Incarnation,
    /// The timeouts of the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeouts: Option<Timeouts>,
    /// The options of protocols with consensus; absent if they are the default.
    #[serde(default, rename = "variant", skip_serializing_if = "is_default")]
    pub protocol_options: ProtocolOptions,
    /// Whether the node's disk is full; absent if it has free space.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk: DiskSpace,
}

/// The consistency that the servers of a program provide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consistency {
    /// Every server accepts writes, and connected servers converge.
    Eventual,
    /// A majority decides on each operation, under a leader. The members are fixed from the start.
    Consensus,
}

/// The version of lockstep that `docs/reference/node-protocol.md` describes.
pub const LOCKSTEP: u32 = 1;

/// The answer `init_ok`: the node is ready, and says whether it accepts lockstep.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "init_ok")]
pub struct InitOk {
    /// The `msg_id` of `init`.
    pub in_reply_to: u64,
    /// The offered version of lockstep, if the node accepts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockstep: Option<u32>,
    /// The consistency of servers with this program, if it reports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreement: Option<Consistency>,
    /// Whether the process can be used for another run: it starts again from the beginning when it receives another
    /// `init`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reset: Option<bool>,
}

/// The control message `invoke`: the client must execute an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invoke {
    /// The number that the client repeats as `in_reply_to`.
    pub msg_id: u64,
    /// The time limit of the operation. It is sent with each operation because the largest delay of the links is not
    /// known in advance at the prompt.
    pub limit: Span,
    /// The operation. Its fields are in the same JSON object as the fields above.
    #[serde(flatten)]
    pub operation: Operation,
}

/// The answer `invoke_ok`: the operation succeeded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "invoke_ok")]
pub struct InvokeOk {
    /// The `msg_id` of `invoke`.
    pub in_reply_to: u64,
    /// The value that was read, for a `get`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The stamp of the write that was read or made, if the server sent one. The history records it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<Stamp>,
}

/// The end of an operation that the master invoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Completion {
    /// The operation succeeded.
    Ok(InvokeOk),
    /// The operation failed, or its result is unknown ([`ErrorCode::TIMEOUT`](crate::wire::ErrorCode::TIMEOUT)).
    Error(ErrorBody),
}

impl Completion {
    /// Returns the `msg_id` of the `invoke` that this answers.
    pub fn in_reply_to(&self) -> u64 {
        match self {
            Self::Ok(InvokeOk { in_reply_to, .. }) | Self::Error(ErrorBody { in_reply_to, .. }) => *in_reply_to,
        }
    }

    /// Returns whether a server answered, even if with an error.
    pub fn is_answered(&self) -> bool {
        match self {
            Self::Ok(_) => true,
            // Clients use these two codes if no server has answered.
            Self::Error(error) => ![ErrorCode::TIMEOUT, ErrorCode::NO_SERVER].contains(&error.code),
        }
    }
}

/// The control message `stabilize`: a server's position in the tree along which the stores of a component are gathered
/// and spread.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StabilizeRound {
    /// The number of this round in the run, from 1. Servers repeat it in their messages.
    pub round: u64,
    /// The server that receives the merged stores. `None` for the root.
    pub parent: Option<NodeName>,
    /// The servers that send their stores to this one first, and receive the result from it.
    pub children: Vec<NodeName>,
}

/// A control message from the master to a node. Each one is a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Control {
    /// The client must execute an operation.
    Invoke(Invoke),
    /// The client must send its requests to these servers from now on.
    Attach {
        /// The servers, in ascending order.
        servers: Vec<NodeName>,
    },
    /// The cluster consists of these servers from now on.
    Members {
        /// All servers including the recipient, in ascending order.
        servers: Vec<NodeName>,
    },
    /// The server must take part in making the stores of a component equal.
    Stabilize(StabilizeRound),
    /// The server must try to become the leader. Only for protocols with consensus.
    Nominate,
}

impl Control {
    /// Returns the `type` of the body.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Invoke(_) => "invoke",
            Self::Attach { .. } => "attach",
            Self::Members { .. } => "members",
            Self::Stabilize(_) => "stabilize",
            Self::Nominate => "nominate",
        }
    }

    /// Decodes a body of the type `kind`. Returns `None` if `kind` is not the type of a control message.
    ///
    /// # Errors
    /// If the body has the type of a control message but not its fields.
    pub fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
        #[derive(Deserialize)]
        struct Servers {
            servers: Vec<NodeName>,
        }
        match kind {
            "invoke" => Some(serde_json::from_str(body).map(Self::Invoke)),
            "attach" => Some(serde_json::from_str(body).map(|Servers { servers }| Self::Attach { servers })),
            "members" => Some(serde_json::from_str(body).map(|Servers { servers }| Self::Members { servers })),
            "stabilize" => Some(serde_json::from_str(body).map(Self::Stabilize)),
            // The message has no fields to parse.
            "nominate" => Some(Ok(Self::Nominate)),
            _ => None,
        }
    }
}

/// A part of a server's state that the master can inspect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// The keys with their values.
    Store,
    /// The decided blocks.
    Chain,
    /// All blocks of the log, decided or not.
    Log,
    /// The requests that wait to be decided.
    Queue,
}

impl std::fmt::Display for Part {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Store => "store",
            Self::Chain => "chain",
            Self::Log => "log",
            Self::Queue => "queue",
        })
    }
}

/// The request `inspect` for a part of a node's state. It is no step: no time passes, the node sends nothing but the
/// answer, and its state does not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "inspect")]
pub struct Inspect {
    /// The number that the node repeats as `in_reply_to`.
    pub msg_id: u64,
    /// The part to show.
    pub part: Part,
    /// The number of entries or blocks to skip, since earlier answers contained them.
    pub skip: u64,
}

/// The answer `inspect_ok`: a chunk of the requested part, in the order of that part. The field of the part is present
/// even if it is empty: an answer without it is an error, and must not be taken for an empty store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "inspect_ok")]
pub struct InspectOk {
    /// The `msg_id` of `inspect`.
    pub in_reply_to: u64,
    /// Keys with their values, for [`Part::Store`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<Vec<(Value, Value)>>,
    /// Blocks, for [`Part::Chain`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain: Option<Vec<BlockRecord>>,
    /// Blocks, decided or not, for [`Part::Log`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<Vec<EntryRecord>>,
    /// Requests, for [`Part::Queue`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<Vec<RequestRecord>>,
    /// Whether there are more entries after this chunk.
    #[serde(default)]
    pub more: bool,
    /// The summary of the whole part, if the request is [for a summary](Inspect::is_for_summary).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<PartSummary>,
}

/// A summary of a part of a server's state. Two parts of the same kind are equal if their summaries are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartSummary {
    /// The number of entries or blocks.
    pub entries: u64,
    /// A digest of everything that an inspection shows of them.
    pub digest: Digest,
}

/// A number of skipped entries that no part can have. It marks a request for a summary.
const ALL_ENTRIES: u64 = limits::INSPECTED_ENTRIES as u64 + 1;

impl Inspect {
    /// Returns the request for the [`PartSummary`] of a store or chain, so that they can be compared without being
    /// read. Only splitbrain's own servers answer it.
    pub fn for_summary(msg_id: u64, part: Part) -> Self {
        Self { msg_id, part, skip: ALL_ENTRIES }
    }

    /// Returns whether the request is for a summary, which it is if it skips every possible entry.
    pub fn is_for_summary(&self) -> bool {
        self.skip >= ALL_ENTRIES
    }

    /// Returns the number of entries or blocks to skip, as [`Iterator::skip`] takes it.
    pub fn skipped(&self) -> usize {
        usize::try_from(self.skip).unwrap_or(usize::MAX)
    }
}

/// Constructors of answers. Each takes as many entries as fit into one chunk, from an iterator without those that the
/// request skips.
impl InspectOk {
    /// Returns an answer with the summary of a part, and without entries.
    pub fn summary(question: &Inspect, summary: PartSummary) -> Self {
        Self { in_reply_to: question.msg_id, summary: Some(summary), ..Self::default() }
    }

    /// Keys with their values.
    pub fn store<'v>(question: &Inspect, pairs: impl Iterator<Item = (&'v Value, &'v Value)>) -> Self {
        let pairs = pairs.map(|(key, value)| (key.clone(), value.clone()));
        // Each pair also has two brackets and two commas.
        let (store, more) = limits::piece(pairs, |(key, value)| key.encoded_bytes() + value.encoded_bytes() + 4);
        Self { in_reply_to: question.msg_id, store: Some(store), more, ..Self::default() }
    }

    /// Returns an answer with decided blocks.
    pub fn chain(question: &Inspect, records: impl Iterator<Item = BlockRecord>) -> Self {
        let (chain, more) = limits::piece(records, BlockRecord::encoded_bytes);
        Self { in_reply_to: question.msg_id, chain: Some(chain), more, ..Self::default() }
    }

    /// Returns an answer with blocks of the log, decided or not.
    pub fn log(question: &Inspect, entries: impl Iterator<Item = EntryRecord>) -> Self {
        let (log, more) = limits::piece(entries, EntryRecord::encoded_bytes);
        Self { in_reply_to: question.msg_id, log: Some(log), more, ..Self::default() }
    }

    /// Returns an answer with requests that wait to be decided.
    pub fn queue(question: &Inspect, requests: impl Iterator<Item = RequestRecord>) -> Self {
        let (queue, more) = limits::piece(requests, RequestRecord::encoded_bytes);
        Self { in_reply_to: question.msg_id, queue: Some(queue), more, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(control: &Control, expected: &str) {
        assert_eq!(serde_json::to_string(control).unwrap(), expected);
        assert_eq!(&Control::decode(control.kind(), expected).unwrap().unwrap(), control);
    }

    #[test]
    fn control_messages_have_the_documented_format() {
        let operation = Operation::Put { key: "a".into(), value: "1".into() };
        round_trip(
            &Control::Invoke(Invoke { msg_id: 7, limit: Span::seconds(10), operation }),
            r#"{"type":"invoke","msg_id":7,"limit":10000000,"f":"put","key":"a","value":"1"}"#,
        );
        round_trip(&Control::Attach { servers: vec![NodeName::server(0)] }, r#"{"type":"attach","servers":["s0"]}"#);
        round_trip(
            &Control::Stabilize(StabilizeRound { round: 1, parent: None, children: vec![NodeName::server(1)] }),
            r#"{"type":"stabilize","round":1,"parent":null,"children":["s1"]}"#,
        );
    }
}
