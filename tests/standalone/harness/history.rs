//! What the checker compares: the operations of clients with their answers, and the chains of servers.

use std::time::Instant;

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Operation;

/// The client, and the number of the operation in its session: unique in a history.
pub type Request = (NodeName, u64);

/// An operation of a client.
#[derive(Clone, Debug)]
pub struct Asked {
    pub request: Request,
    pub operation: Operation,
    /// The time before it was typed.
    pub began: Instant,
    /// None if the test did not wait for it.
    pub answered: Option<Answered>,
}

/// An answer, and when it was read.
#[derive(Clone, Debug)]
pub struct Answered {
    pub at: Instant,
    pub text: String,
}

/// A block: `2 put a 1 client=c1 request=1 nonce=4 previous=0b54… hash=97ac…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub height: u64,
    /// The operation's canonical text.
    pub operation: String,
    pub request: Request,
    pub previous: String,
    pub hash: String,
}

/// Parses a chain, as `printBlockchain` prints it.
pub fn read_chain(lines: &[String]) -> Vec<Block> {
    lines.iter().map(|line| block(line).unwrap_or_else(|| panic!("{line:?} is no block"))).collect()
}

fn block(line: &str) -> Option<Block> {
    // From the end, because an operation may contain any words.
    let mut words = line.rsplitn(6, ' ');
    let mut field = |name: &str| words.next()?.strip_prefix(name)?.strip_prefix('=').map(str::to_owned);
    let (hash, previous, _nonce) = (field("hash")?, field("previous")?, field("nonce")?);
    let sequence = field("request")?.parse().ok()?;
    let client = field("client")?.strip_prefix('c')?.parse().ok()?;
    let (height, operation) = words.next()?.split_once(' ')?;
    let request = (NodeName::client(client), sequence);
    Some(Block { height: height.parse().ok()?, operation: operation.to_owned(), request, previous, hash })
}
