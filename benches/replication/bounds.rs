//! Measures work that no replicated ledger can avoid: making the blocks, and writing and syncing them.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::time::Instant;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::{Chain, Proof, RequestId};
use splitbrain_core::store::{Operation, Value};
use splitbrain_protocols::multi_paxos::PaxosRecord;
use splitbrain_protocols::replicated::ReplicatedRecord as _;

use crate::measure::{Bound, Medium, Row, operation};

/// Each block is mined in one chain and added to two others. These share the block, so that its hash is not checked
/// again.
const LEDGER: Bound = Bound { name: "making blocks alone", run: blocks_a_second };
/// The records of a round are written to three files, which are synced.
const FILES: Bound = Bound { name: "writing and syncing alone", run: writes_a_second };

/// Returns the bounds that apply to a row.
pub fn of(row: Row) -> &'static [Bound] {
    match row.medium {
        Medium::Memory => &[LEDGER],
        Medium::Files => &[LEDGER, FILES],
    }
}

/// The number of rounds in one run with files.
const ROUNDS: usize = 60;
/// The number of blocks in one run without files.
const BLOCKS: usize = 100_000;

/// Returns the first `count` operations of a run as puts, with their requests.
fn puts(count: usize) -> impl Iterator<Item = (Operation, RequestId)> {
    (0..count).map(|place| {
        let (key, value) = operation(place);
        let request = RequestId { client: NodeName::client(1), session: 0, sequence: place as u64 };
        (Operation::Put { key: Value::text(&key), value: Value::text(&value) }, request)
    })
}

fn blocks_a_second(_row: Row) -> f64 {
    let mut chains = [Chain::default(), Chain::default(), Chain::default()];
    let puts: Vec<_> = puts(BLOCKS).collect();
    let start = Instant::now();
    for (operation, request) in puts {
        let [leader, followers @ ..] = &mut chains;
        leader.mine(operation, request);
        let block = leader.block(leader.length()).expect("it was just mined");
        for follower in followers {
            follower.push(block.clone()).expect("a right block");
        }
    }
    BLOCKS as f64 / start.elapsed().as_secs_f64()
}

fn writes_a_second(row: Row) -> f64 {
    let mut chain = Chain::new(Proof::Nothing);
    puts(row.operations).for_each(|(operation, request)| chain.mine(operation, request));
    let blocks = chain.blocks_after(0).into();
    let bytes = PaxosRecord::Accept { ballot: None, skip: 0, decided: 0, blocks }.encode();
    let folder = tempfile::tempdir().expect("a folder");
    let open = |name: u32| OpenOptions::new().append(true).create_new(true).open(folder.path().join(name.to_string()));
    let mut files = [1, 2, 3].map(|name| open(name).expect("a file"));
    let start = Instant::now();
    for _ in 0..ROUNDS {
        for file in &mut files {
            file.write_all(&bytes).expect("an append");
            file.sync_data().expect("a durable append");
        }
    }
    (row.operations * ROUNDS) as f64 / start.elapsed().as_secs_f64()
}
