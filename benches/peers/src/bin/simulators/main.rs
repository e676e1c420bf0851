//! Compares splitbrain with other crates that simulate hosts and the network between them: `RUSTFLAGS='--cfg madsim'
//! cargo run --release --features simulators --example simulators`.
//!
//! There are three hosts. The first sends requests to the two others in turn, and each is answered. A message has 8
//! bytes and takes 1 ms of virtual time, and none is lost. Each simulator runs in one thread, and only the processor
//! time of that thread is measured, so that other work on the machine does not matter. turmoil and madsim carry
//! datagrams, and splitbrain carries messages as values.

#[cfg(not(madsim))]
compile_error!("without RUSTFLAGS='--cfg madsim' the crate madsim uses the network of this machine");

mod madsim;
mod ours;
mod turmoil;

use std::fs;
use std::time::Duration;

/// The requests of the first host.
#[derive(Clone, Copy)]
struct Exchange {
    /// The number of requests, each of which is answered.
    requests: u64,
    /// How many requests are in flight at once.
    at_once: u64,
}

/// A simulator: runs an exchange, and returns the number of answers.
type Simulator = fn(Exchange) -> u64;

const SIMULATORS: [(&str, Simulator); 3] = [("ours", ours::run), ("turmoil", turmoil::run), ("madsim", madsim::run)];
const EXCHANGES: [Exchange; 3] = [
    Exchange { requests: 200_000, at_once: 1 },
    Exchange { requests: 200_000, at_once: 10 },
    Exchange { requests: 200_000, at_once: 100 },
];
/// The latency of a message.
const DELAY: Duration = Duration::from_millis(1);
/// The number of runs, of which the median counts.
const ROUNDS: usize = 5;

fn main() {
    for exchange in EXCHANGES {
        let mut times = SIMULATORS.map(|_| Vec::new());
        for _ in 0..ROUNDS {
            for ((_, simulator), times) in SIMULATORS.iter().zip(&mut times) {
                let begin = processor_time();
                let answers = simulator(exchange);
                times.push(processor_time() - begin);
                assert_eq!(answers, exchange.requests, "answers are missing");
            }
        }
        let figures = times.map(|mut times| {
            times.sort_unstable();
            (2 * exchange.requests) as f64 / times[ROUNDS / 2].as_secs_f64()
        });
        print!("{} at once:", exchange.at_once);
        for ((name, _), figure) in SIMULATORS.iter().zip(figures) {
            print!("  {name} {figure:.0}/s ({:.2} of ours)", figure / figures[0]);
        }
        println!();
    }
}

/// Returns the processor time of this thread.
fn processor_time() -> Duration {
    let statistics = fs::read_to_string("/proc/thread-self/schedstat").expect("Linux tells it");
    let nanoseconds = statistics.split(' ').next().and_then(|word| word.parse().ok());
    Duration::from_nanos(nanoseconds.expect("the first number"))
}
