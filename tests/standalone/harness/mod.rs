//! Starts and uses clusters of real processes, and checks their answers.

mod checker;
mod client;
mod cluster;
mod console;
mod history;
mod load;
mod plan;
mod relay;
mod shown;
pub mod wire;

pub use checker::{check, violations};
pub use client::Client;
pub use cluster::Cluster;
pub use console::{Console, ended};
pub use history::{Answered, Asked, Block, read_chain};
pub use load::{Draws, Load};
pub use plan::{Addresses, Plan, SECRET, WITH_OTHER_SECRET, WITH_SECRET};
pub use relay::Relay;

use std::thread;

use test_series::one_of;

/// The protocols whose clusters are founded and have one chain.
pub const PROTOCOLS: [&str; 2] = ["multi-paxos", "raft"];

/// Runs a test under each of them, at the same time, because it mostly waits.
pub fn under_both(test: impl Fn(&'static str) + Sync) {
    let failed: Vec<_> = thread::scope(|scope| {
        let runs = PROTOCOLS.map(|protocol| (protocol, scope.spawn(|| test(protocol))));
        runs.into_iter().filter_map(|(protocol, run)| run.join().is_err().then_some(protocol)).collect()
    });
    assert!(failed.is_empty(), "it fails under {}", failed.join(" and "));
}

/// Runs a test under one of them, or under both with `SPLITBRAIN_TESTS=all`.
pub fn under_at_least(protocol: &'static str, test: impl Fn(&'static str) + Sync) {
    if one_of(PROTOCOLS.len()) == 1 {
        under_both(test);
    } else {
        test(protocol);
    }
}
