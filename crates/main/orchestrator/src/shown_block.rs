//! A block of a server's chain, in the form in which the server shows it.

use std::fmt;

use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::wire::control::InspectOk;

/// A block that a server shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShownBlock {
    /// With the fields of the built-in blocks.
    Record(BlockRecord),
    /// As a text without a known structure. It can only be compared.
    Text(String),
}

impl ShownBlock {
    /// Returns the height of the block that has this index in its chain. Heights count from 1.
    #[must_use]
    pub fn height(&self, index: usize) -> u64 {
        match self {
            Self::Record(record) => record.height,
            Self::Text(_) => index as u64 + 1,
        }
    }

    /// Returns the blocks of a chain that have fields.
    #[must_use]
    pub fn records(chain: &[Self]) -> Vec<BlockRecord> {
        let record = |block: &Self| if let Self::Record(record) = block { Some(record.clone()) } else { None };
        chain.iter().filter_map(record).collect()
    }
}

impl fmt::Display for ShownBlock {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(record) => record.fmt(formatter),
            Self::Text(text) => formatter.write_str(text),
        }
    }
}

/// The entries in one response to `inspect`.
#[derive(Debug)]
pub struct InspectedPage<T> {
    /// `None` if the response lacks the part that was asked for.
    pub entries: Option<Vec<T>>,
    /// Whether more entries follow.
    pub has_more: bool,
}

impl InspectedPage<ShownBlock> {
    /// Returns the blocks in a response.
    #[must_use]
    pub fn of_chain(response: InspectOk) -> Self {
        let entries = response.chain.map(|blocks| blocks.into_iter().map(ShownBlock::Record).collect());
        Self { entries, has_more: response.more }
    }
}
