//! A digest of the first blocks of a chain, by which chains are compared without reading them.

use std::cell::Cell;

use xxhash_rust::xxh3::xxh3_128;

use crate::ledger::{Block, Chain};

/// A digest of the blocks of a chain that never change, with everything that is shown of them. Each call continues from
/// the last one, so no block is read twice.
#[derive(Clone, Debug, Default)]
pub struct ChainDigest {
    /// The number of blocks that were read, and their digest.
    known: Cell<(u64, u128)>,
}

impl ChainDigest {
    /// Returns the digest of the first `length` blocks. `length` must not be less than in an earlier call.
    pub fn of(&self, chain: &Chain, length: u64) -> u128 {
        let (blocks_read, mut digest) = self.known.get();
        for block in chain.read(blocks_read, length) {
            digest = extend(digest, &block);
        }
        self.known.set((length, digest));
        digest
    }
}

/// Adds a block to a digest. The block's hash covers neither the request nor the border between the operation's text
/// and the nonce, so both are added to it.
fn extend(digest: u128, Block { request, nonce, hash, .. }: &Block) -> u128 {
    let mut bytes = [0; 72];
    let client = u64::from(request.client.number) << 1 | u64::from(request.client.is_server());
    let numbers = [client, request.sequence, nonce.0].map(u64::to_le_bytes).concat();
    bytes[..16].copy_from_slice(&digest.to_le_bytes());
    bytes[16..48].copy_from_slice(&hash.0);
    bytes[48..].copy_from_slice(&numbers);
    xxh3_128(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::NodeName;
    use crate::ledger::RequestId;
    use crate::store::Operation;

    fn chain(clients: &[u32]) -> Chain {
        let mut chain = Chain::default();
        for (sequence, &client) in (1..).zip(clients) {
            let request = RequestId { client: NodeName::client(client), session: 0, sequence };
            chain.mine(Operation::Put { key: "a".into(), value: "1".into() }, request);
        }
        chain
    }

    #[test]
    fn digest_is_incremental_and_covers_the_client() {
        let chain_of_three = chain(&[1, 2, 3]);
        let followed = ChainDigest::default();
        followed.of(&chain_of_three, 1);
        let digest = followed.of(&chain_of_three, 3);
        assert_eq!(digest, ChainDigest::default().of(&chain_of_three, 3));
        assert_ne!(digest, ChainDigest::default().of(&chain(&[1, 2, 4]), 3));
    }
}
