//! Entries and requests that may not be decided yet, as every server shows them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::NodeName;
use crate::ledger::block::{BlockRecord, RequestId};
use crate::store::Operation;

/// A request that waits for a decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestRecord {
    /// The operation's canonical text.
    pub operation: String,
    /// The client.
    pub client: NodeName,
    /// The number of the operation in the client's session.
    pub request: u64,
}

/// A block of a log, which may not be decided yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryRecord {
    /// The height of the block in the log, from 1.
    pub height: u64,
    /// The request of the block.
    #[serde(flatten)]
    pub request: RequestRecord,
    /// Whether the block is decided, and so can never change.
    pub decided: bool,
    /// The ballot or term under which the block was accepted, if the server knows it.
    #[serde(flatten)]
    pub under: Option<Under>,
}

/// The ballot or term under which an entry was accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Under {
    /// A ballot, as text.
    Ballot(String),
    /// A term.
    Term(u64),
}

/// Writes `ballot=1.s2` or `term=3`.
impl fmt::Display for Under {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ballot(ballot) => write!(formatter, "ballot={ballot}"),
            Self::Term(term) => write!(formatter, "term={term}"),
        }
    }
}

/// About how many bytes a record takes encoded, without its texts.
const OVERHEAD_BYTES: usize = 100;

impl RequestRecord {
    /// Returns the record of a request and its operation.
    pub fn of(request: &RequestId, operation: &Operation) -> Self {
        Self { operation: operation.to_string(), client: request.client, request: request.sequence }
    }

    /// Returns about how many bytes the record takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        OVERHEAD_BYTES + self.operation.len()
    }
}

impl EntryRecord {
    /// Returns about how many bytes the record takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        let ballot_bytes = match &self.under {
            Some(Under::Ballot(ballot)) => ballot.len(),
            Some(Under::Term(_)) | None => 0,
        };
        self.request.encoded_bytes() + ballot_bytes
    }
}

/// Converts a block of a chain to the decided entry that it is.
impl From<BlockRecord> for EntryRecord {
    fn from(BlockRecord { height, operation, client, request, .. }: BlockRecord) -> Self {
        Self { height, request: RequestRecord { operation, client, request }, decided: true, under: None }
    }
}

/// Writes `put a 1 client=c1 request=3`.
impl fmt::Display for RequestRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { operation, client, request } = self;
        write!(formatter, "{operation} client={client} request={request}")
    }
}

/// Writes `2 put a 1 client=c1 request=1 decided`, or `3 put b 2 client=c1 request=2 accepted ballot=1.s2`.
impl fmt::Display for EntryRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, request, decided, under } = self;
        write!(formatter, "{height} {request} {}", if *decided { "decided" } else { "accepted" })?;
        if let Some(under) = under {
            write!(formatter, " {under}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_have_the_documented_format() {
        let request = RequestRecord { operation: "put b 2".to_owned(), client: NodeName::client(1), request: 2 };
        let entry = EntryRecord { height: 3, request, decided: false, under: Some(Under::Ballot("1.s2".to_owned())) };
        let json = r#"{"height":3,"operation":"put b 2","client":"c1","request":2,"decided":false,"ballot":"1.s2"}"#;
        assert_eq!(serde_json::to_string(&entry).unwrap(), json);
        assert_eq!(serde_json::from_str::<EntryRecord>(json).unwrap(), entry);
        assert_eq!(entry.to_string(), "3 put b 2 client=c1 request=2 accepted ballot=1.s2");
        let decided = EntryRecord { decided: true, under: None, ..entry };
        assert_eq!(decided.to_string(), "3 put b 2 client=c1 request=2 decided");
    }
}
