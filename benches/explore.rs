//! Measures `master explore` on one processor: `cargo bench --profile release --bench explore`.
//!
//! | after `--` | what is measured |
//! |---|---|
//! | nothing, or a number of schedules | how many schedules of each protocol are executed and judged in a second |
//! | `planted` | the first seed that finds each planted bug, the time until then, and the lines of its script |

use std::time::Instant;

use mimalloc::MiMalloc;
use splitbrain_explore::planted::{BUGS, PlantedBug};
use splitbrain_explore::{Counterexample, ScheduleOutcome, draw_schedule, run_schedule};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::{PROTOCOLS, Protocol};

/// The allocator of `master`, so that the figures are comparable.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// How many schedules of each protocol are run by default.
const SCHEDULES: u64 = 2_000;
/// How many seeds are tried for a planted bug.
const SEEDS: u64 = 20_000;

fn main() {
    if std::env::args().any(|argument| argument == "planted") {
        // Servers with bugs panic.
        std::panic::set_hook(Box::new(|_| {}));
        return BUGS.iter().for_each(measure_search);
    }
    let schedules = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(SCHEDULES);
    PROTOCOLS.iter().for_each(|protocol| measure_speed(protocol, schedules));
}

fn measure_speed(protocol: &'static Protocol, schedules: u64) {
    let interruption = Interruption::default();
    let begin = Instant::now();
    let mut steps = 0;
    for seed in 1..=schedules {
        let outcome = draw_schedule(seed, protocol, &interruption, &|_| None);
        assert!(outcome.failure.is_none(), "seed {seed} under {}: {:?}", protocol.name, outcome.failure);
        steps += outcome.steps;
    }
    let seconds = begin.elapsed().as_secs_f64();
    let (schedules, steps) = (schedules as f64 / seconds, steps as f64 / seconds);
    println!("{}: {schedules:.0} schedules and {steps:.0} events a second", protocol.name);
}

fn measure_search(bug: &'static PlantedBug) {
    let interruption = Interruption::default();
    let begin = Instant::now();
    let failing = |seed: u64| {
        let ScheduleOutcome { plan, failure, .. } = draw_schedule(seed, bug, &interruption, &|_| None);
        Some(Counterexample::new(seed, plan, failure?))
    };
    let Some(found) = (1..=SEEDS).find_map(failing) else { return println!("{}: not found", bug.name) };
    let shortest = found.shrunk_against_correct_servers(bug.into(), &interruption, &|plan| {
        run_schedule(&plan.to_string(), bug, &interruption).failure
    });
    let (seconds, lines) = (begin.elapsed().as_secs_f64(), shortest.plan.lines.len());
    println!("{}: seed {}, {seconds:.1} s, {lines} lines", bug.name, shortest.seed);
}
