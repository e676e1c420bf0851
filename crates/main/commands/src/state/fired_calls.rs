//! Remembers the calls that `intercept` has hit, so that a failure can show each request and its caller's reaction.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::sync::Arc;

use splitbrain_core::base::{NodeName, beginning, without_values};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_orchestrator::{SeenCall, SimulatedCluster};

const MAX_CALLS: usize = 3;
const MAX_LINES: usize = 6;
const MAX_LINE_CHARACTERS: usize = 200;
const MAX_READ_BYTES: u64 = 1 << 16;

/// A call at which a fault has begun.
pub struct FiredCall {
    caller: NodeName,
    request: Arc<str>,
    /// The length of the caller's log at that moment.
    log_offset: u64,
}

impl FiredCall {
    pub fn new(cluster: &SimulatedCluster, call: &SeenCall) -> Self {
        let log = cluster.log_file(call.caller).and_then(|path| path.metadata().ok());
        let log_offset = log.map_or(0, |log| log.len());
        Self { caller: call.caller, request: Arc::clone(&call.event.request), log_offset }
    }
}

/// Returns lines about the last calls. `name_of` gives a node's name in messages.
pub fn describe_fired_calls(
    calls: &[FiredCall],
    cluster: &SimulatedCluster,
    name_of: impl Fn(NodeName) -> String,
) -> Vec<String> {
    let mut lines = Vec::new();
    for call in &calls[calls.len().saturating_sub(MAX_CALLS)..] {
        let caller = name_of(call.caller);
        lines.push(format!("the fault hit this call from {caller}: {}", call.request));
        // An unreadable log only leaves the failure with less detail.
        let text = cluster.log_file(call.caller).and_then(|path| read_from(&path, call.log_offset).ok());
        let logged = first_distinct_lines(&text.unwrap_or_default());
        if !logged.is_empty() {
            lines.push(format!("after the fault, {caller} logged:"));
            lines.extend(logged.iter().map(|line| format!("| {line}")));
        }
    }
    lines
}

fn read_from(path: &Path, offset: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut bytes = Vec::new();
    file.take(MAX_READ_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Skips indented lines, because the frames of a stack would crowd out its error.
fn first_distinct_lines(text: &str) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let lines = text.lines().filter(|line| line.starts_with(|first: char| !first.is_whitespace()));
    let distinct = lines.filter(|line| seen.insert(without_values(line))).take(MAX_LINES);
    distinct.map(|line| on_one_line(&beginning(line, MAX_LINE_CHARACTERS)).into_owned()).collect()
}
