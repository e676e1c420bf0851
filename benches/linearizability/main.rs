//! Measures how long it takes to judge a history: `cargo bench --bench linearizability`.
//!
//! Clients read and write registers at the same time. A bad history has one wrong read, and its time includes finding
//! the evidence. With `HISTORIES=DIR` the files in that folder are judged as well, all together, such as logs of
//! Jepsen. Every figure is the median of several runs. `benches/peers` judges the same histories with another crate.

mod histories;

use std::fs;
use std::time::{Duration, Instant};

use splitbrain_checker::consistency::{Budget, Question, judge};
use splitbrain_checker::history::{Call, SavedHistory};
use splitbrain_core::base::Verdict;

const RUNS: usize = 7;

fn main() {
    println!("load before: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
    for operations in [100, 1_000, 10_000] {
        for clients in [5, 20, 50] {
            let [good, bad] = [true, false].map(|is_good| {
                let history = histories::calls(&histories::history(operations, clients, is_good));
                let expected = if is_good { Verdict::Passed } else { Verdict::Failed };
                median(|| assert_eq!(verdict(&history), expected))
            });
            println!("{operations} operations of {clients} clients: good {good:.2?}, bad {bad:.2?}");
        }
    }
    if let Some(folder) = std::env::var_os("HISTORIES") {
        let files = fs::read_dir(folder).expect("a folder").map(|entry| fs::read_to_string(entry?.path()));
        let texts: Vec<_> =
            files.map(|text| text.expect("a text")).filter(|text| SavedHistory::read(text).is_ok()).collect();
        let all = median(|| {
            texts.iter().for_each(|text| {
                assert_ne!(verdict(&SavedHistory::read(text).expect("looked at above").calls), Verdict::Undecided);
            });
        });
        println!("{} files, read and judged: {all:.2?}", texts.len());
    }
    println!("load after: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
}

fn median(run: impl Fn()) -> Duration {
    let time = |_| {
        let begin = Instant::now();
        run();
        begin.elapsed()
    };
    let mut times: Vec<_> = (0..RUNS).map(time).collect();
    times.sort_unstable();
    times[RUNS / 2]
}

fn verdict(calls: &[Call]) -> Verdict {
    judge(calls, &Question::default(), &Budget::until(&|| false)).expect("a history of registers").verdict
}
