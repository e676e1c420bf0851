//! `client bench`: puts load on a cluster, and prints its throughput and latencies.

use std::cell::Cell;
use std::io::{self, Write as _};
use std::rc::Rc;

use splitbrain_console::{erase_progress, show_progress_bar};
use splitbrain_core::base::{NodeName, Span, SystemError, Verdict, counted};
use splitbrain_standalone::arguments::{BenchArguments, BenchFormat};
use splitbrain_standalone::load::{LatencyPercentiles, Load, LoadEnd, LoadFigures, put_load as put};
use splitbrain_standalone::node::engine::FatalError;
use splitbrain_standalone::node::options::StandaloneOptions;

use crate::page;

/// The time between updates of the progress bar. Drawing it after each operation would distort the measurement.
const PROGRESS_INTERVAL_US: u64 = 50_000;

/// Puts load on the cluster, and prints the measurements.
pub fn put_load(arguments: &BenchArguments) -> Result<Verdict, FatalError> {
    let options = arguments.cluster.options(NodeName::client(0))?;
    let end = arguments.operations.map_or(LoadEnd::After(arguments.duration), LoadEnd::Operations);
    let load = Load {
        // With a delay of 0, the clients take over the delay of the servers.
        options: StandaloneOptions { delay: Span(0), ..options },
        clients: arguments.clients,
        end,
        value_bytes: usize::try_from(arguments.value_size).expect("it is bounded"),
        reads_percent: arguments.reads,
        remarks: Rc::new(|text| eprintln!("{text}")),
    };
    let setting = page::setting(&load);
    let next_update_us = Cell::new(0);
    let figures = put(load, move |count, Span(elapsed_us)| {
        if elapsed_us >= next_update_us.get() {
            next_update_us.set(elapsed_us + PROGRESS_INTERVAL_US);
            show_progress(end, count, elapsed_us);
        }
    });
    erase_progress();
    let figures = figures?;
    let text = match arguments.format {
        BenchFormat::Text => in_words(&figures),
        BenchFormat::Json => serde_json::to_string(&figures).expect("numbers are representable in JSON"),
    };
    // Each output is tried even if the other fails: a load cannot be repeated exactly.
    let printed = writeln!(io::stdout(), "{text}");
    if let Some(file) = &arguments.html {
        page::write(file, &page::load_page(&figures, &setting))?;
    }
    let printed = printed.map_err(SystemError::while_trying(|| "write to standard output".to_owned()));
    printed.or_else(|error| if error.is_closed_output() { Ok(()) } else { Err(error) })?;
    Ok(match figures {
        LoadFigures { was_interrupted: true, .. } => Verdict::Interrupted,
        LoadFigures { errors: 0, unanswered: 0, .. } => Verdict::Passed,
        LoadFigures { .. } => Verdict::Failed,
    })
}

/// Shows how much of the load is done, on a terminal.
fn show_progress(end: LoadEnd, count: u64, elapsed_us: u64) {
    match end {
        LoadEnd::Operations(total) => {
            let rate = count * 1_000_000 / elapsed_us.max(1);
            show_progress_bar(count, total, 40, &format!("{count}/{total} operations, {rate}/s"));
        }
        LoadEnd::After(span) => {
            show_progress_bar(elapsed_us, span.0, 40, &format!("{}s elapsed", elapsed_us / 1_000_000));
        }
    }
}

fn in_words(figures: &LoadFigures) -> String {
    let LoadFigures { clients, operations, errors, unanswered, elapsed_us, operations_per_second, .. } = figures;
    if *operations == 0 {
        return format!("no operation got a response; {unanswered} still pending");
    }
    let milliseconds = |microseconds: u64| format!("{}.{:03} ms", microseconds / 1000, microseconds % 1000);
    let LatencyPercentiles { p50, p90, p99, p999, max } = figures.latency_us;
    let latencies = [("p50", p50), ("p90", p90), ("p99", p99), ("p99.9", p999), ("max", max)];
    let shown: Vec<_> = latencies.iter().map(|(name, value)| format!("{name} {}", milliseconds(*value))).collect();
    format!(
        "{} from {} in {}.{:03} s: {operations_per_second} per second, {}, {unanswered} unanswered\n{}",
        counted(*operations, "operation"),
        counted(u64::from(*clients), "client"),
        elapsed_us / 1_000_000,
        elapsed_us / 1000 % 1000,
        counted(*errors, "error"),
        shown.join(", ")
    )
}
