//! The command line of `client bench`.

use std::io;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser as _};
use clap::{Args, ValueEnum};
use splitbrain_core::base::{Span, whole_number};
use splitbrain_diagram::PAGE_MARK;
use splitbrain_os::whole_file::may_be_replaced;

use crate::console::ClusterArguments;
use crate::load::CLIENTS;

/// The end of `client bench --help`.
pub(super) const EXAMPLES: &str = "\
Examples:
  client bench --clients 64 --reads 90   run 64 clients with 90% reads
  client bench --html load.html          also chart throughput and latency";

/// The longest value, in bytes. With its key it must fit into a frame.
const VALUE_BYTES: u64 = 512 * 1024;

/// The load.
#[derive(Args)]
pub struct BenchArguments {
    /// The cluster that the node belongs to.
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Number of concurrent clients. Each client runs one operation at a time
    #[arg(long, value_name = "N", default_value_t = 16, allow_negative_numbers = true, value_parser = whole_number::<u32>(1..=CLIENTS.into()))]
    pub clients: u32,
    /// Total number of operations across all clients. Without this option, the benchmark runs until --duration has
    /// passed
    #[arg(long, value_name = "M", conflicts_with = "duration", allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=u64::MAX))]
    pub operations: Option<u64>,
    /// Duration of the benchmark
    #[arg(long, value_name = "T", default_value = "10s")]
    pub duration: Span,
    /// Size of each value, in bytes
    #[arg(long, value_name = "B", default_value_t = 64, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=VALUE_BYTES))]
    pub value_size: u64,
    /// Percentage of operations that are reads (`get`); the rest are writes (`put`)
    #[arg(long, value_name = "P", default_value_t = 0, allow_negative_numbers = true, value_parser = whole_number::<u32>(0..=100))]
    pub reads: u32,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub format: BenchFormat,
    /// Also write an HTML report that charts throughput and latency over time, and marks leader changes and lost
    /// connections to servers
    #[arg(long, value_name = "FILE", value_parser = PathBufValueParser::new().try_map(destination))]
    pub html: Option<PathBuf>,
}

/// The output format of `client bench`.
#[derive(Clone, Copy, ValueEnum)]
pub enum BenchFormat {
    /// Human-readable text
    Text,
    /// One JSON object, with latencies in microseconds
    Json,
}

/// Checks the argument of `--html`, so that no load is run for a page that has no place.
fn destination(file: PathBuf) -> io::Result<PathBuf> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
    if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
        return Err(io::Error::other(format!("directory `{}` does not exist", folder.display())));
    }
    if file.is_dir() {
        return Err(io::Error::other("expected a file, found a directory"));
    }
    refuse_foreign(&file).map(|()| file)
}

/// Returns an error if a file has content, and is no page of splitbrain.
///
/// # Errors
/// The file has other content.
pub fn refuse_foreign(file: &Path) -> io::Result<()> {
    if may_be_replaced(file, PAGE_MARK) {
        return Ok(());
    }
    Err(io::Error::other("the file exists and is not a splitbrain report; choose another name"))
}
