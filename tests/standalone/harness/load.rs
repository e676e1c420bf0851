//! Puts load on a cluster: clients that send one operation after the other, puts of unique values, gets, and comparisons.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::client::Client;
use super::cluster::Cluster;
use super::history::Asked;
use crate::support::waiting::wait_until;

/// The number of keys: few, so that clients compete for them.
const KEYS: u64 = 4;
/// How long a client rests between two operations: chains stay short enough to be printed.
const REST: Duration = Duration::from_millis(2);

pub struct Load {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<Vec<Asked>>>,
}

#[derive(Default)]
struct Shared {
    /// Set to end each client after its current operation.
    is_ending: AtomicBool,
    /// Set to end each client at once.
    is_given_up: AtomicBool,
    answered: AtomicU64,
}

impl Load {
    /// Starts clients with these numbers.
    pub fn begin(cluster: &Cluster, numbers: RangeInclusive<u32>, seed: u64) -> Self {
        let shared = Arc::new(Shared::default());
        let begin = |number| {
            let (client, shared) = (cluster.client(number), Arc::clone(&shared));
            let draws = Draws::new(seed.wrapping_add(u64::from(number)));
            thread::spawn(move || ask(client, draws, &shared))
        };
        let clients = numbers.map(begin).collect();
        Self { shared, clients }
    }

    /// Waits until so many more operations are answered.
    pub fn wait_for_progress(&self, more: u64) {
        let enough = self.shared.answered.load(Ordering::Relaxed) + more;
        wait_until("more is answered", || {
            assert!(!self.clients.iter().any(JoinHandle::is_finished), "a client has left");
            self.shared.answered.load(Ordering::Relaxed) >= enough
        });
    }

    /// Ends the load, and waits until every operation is answered.
    pub fn end(mut self) -> Vec<Asked> {
        self.shared.is_ending.store(true, Ordering::Relaxed);
        let clients = std::mem::take(&mut self.clients);
        clients.into_iter().flat_map(|client| client.join().expect("the client was answered")).collect()
    }
}

/// Ends the clients of a test that fails.
impl Drop for Load {
    fn drop(&mut self) {
        self.shared.is_given_up.store(true, Ordering::Relaxed);
        self.shared.is_ending.store(true, Ordering::Relaxed);
        for client in self.clients.drain(..) {
            // The test has already printed why it fails.
            let _ = client.join();
        }
    }
}

fn ask(mut client: Client, mut draws: Draws, shared: &Shared) -> Vec<Asked> {
    let mut count = 0;
    while !shared.is_ending.load(Ordering::Relaxed) {
        let key = draws.below(KEYS);
        // Every value that is written is unique.
        let line = match draws.below(10) {
            0..6 => format!("put 'k{key}' {}", number(&client, count)),
            6..9 => format!("get 'k{key}'"),
            _ => format!("cas 'k{key}' {} {}", number(&client, count.saturating_sub(1)), number(&client, count)),
        };
        count += 1;
        client.begin(&line);
        if client.answer_unless(&shared.is_given_up).is_none() {
            break;
        }
        shared.answered.fetch_add(1, Ordering::Relaxed);
        thread::sleep(REST);
    }
    client.history()
}

fn number(client: &Client, count: u64) -> u64 {
    u64::from(client.number()) * 1_000_000 + count
}

/// Random numbers, the same for the same seed (splitmix64).
pub struct Draws(u64);

impl Draws {
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// One of `0..bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }
}
