//! Reads the trace of a record, to find the time and the script line of an event, a byte of a log, or a command.

use std::borrow::Cow;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use serde::Deserialize;
use serde_json::value::RawValue;
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::trace::{SavedTrace, TraceError};
use splitbrain_record::TRACE;

use crate::difference::escaped;

/// How many characters of a command are shown.
const COMMAND_WIDTH: usize = 60;

/// An event, and where the script was then.
#[derive(Clone, Debug, Default)]
pub(super) struct Position {
    pub(super) event: u64,
    pub(super) at: Time,
    /// The command that began last.
    pub(super) command: Option<ScriptCommand>,
}

#[derive(Clone, Debug)]
pub(super) struct ScriptCommand {
    pub(super) line: usize,
    /// The beginning of the command, with invisible characters escaped.
    pub(super) text: String,
    pub(super) has_ended: bool,
}

/// The fields that locate an event in the run.
#[derive(Deserialize)]
struct Head<'a> {
    event: u64,
    at: Time,
    kind: &'a str,
    node: Option<NodeName>,
    #[serde(borrow)]
    text: Option<Cow<'a, str>>,
    script_line: Option<usize>,
    log_bytes: Option<[u64; 2]>,
    #[serde(borrow)]
    line: Option<&'a RawValue>,
}

pub(super) fn open_trace(record: &Path) -> Result<SavedTrace<'static>, TraceError> {
    SavedTrace::new(BufReader::new(File::open(record.join(TRACE))?))
}

/// Visits events until `is_last` holds. The last line of a run that was killed may be incomplete, and is skipped.
fn scan(record: &Path, mut is_last: impl FnMut(&Position, &Head<'_>) -> bool) -> Result<Position, TraceError> {
    let mut trace = open_trace(record)?;
    let mut position = Position::default();
    while let Some(line) = trace.next_line()? {
        let Ok(head) = serde_json::from_str::<Head<'_>>(line) else { continue };
        position.event = head.event;
        position.at = head.at;
        if let ("command", Some(line), Some(text)) = (head.kind, head.script_line, &head.text) {
            let mut chars = text.chars();
            let mut text = escaped(&chars.by_ref().take(COMMAND_WIDTH).collect::<String>());
            if chars.next().is_some() {
                text.push('…');
            }
            position.command = Some(ScriptCommand { line, text, has_ended: false });
        }
        if is_last(&position, &head) {
            break;
        }
        if let ("settled", Some(command)) = (head.kind, &mut position.command) {
            command.has_ended = true;
        }
    }
    Ok(position)
}

pub(super) fn position_of_event(record: &Path, event: u64) -> Result<Position, TraceError> {
    scan(record, |position, _| position.event >= event)
}

/// Returns the step that wrote each of these bytes of logs. What a process writes as it ends belongs to no step.
pub(super) fn writers(record: &Path, bytes: &[(NodeName, u64)]) -> Result<Vec<Option<Position>>, TraceError> {
    let mut writers = vec![None; bytes.len()];
    scan(record, |position, head| {
        if let Some([start, end]) = head.log_bytes {
            for (writer, (node, offset)) in writers.iter_mut().zip(bytes) {
                if head.node == Some(*node) && (start..end).contains(offset) {
                    *writer = Some(position.clone());
                }
            }
        }
        writers.iter().all(Option::is_some)
    })?;
    Ok(writers)
}

/// Returns the length of a node's log after an event, which may be one of the other run.
pub(super) fn log_length_at(record: &Path, node: NodeName, moment: &Position) -> Result<u64, TraceError> {
    let mut length = 0;
    scan(record, |position, head| {
        let is_later = position.event > moment.event || position.at > moment.at;
        if !is_later
            && head.node == Some(node)
            && let Some([_, end]) = head.log_bytes
        {
            length = end;
        }
        is_later
    })?;
    Ok(length)
}

/// Returns the step in which a node starts the command with this number. Commands for client requests have none.
pub(super) fn start_of_command(record: &Path, node: NodeName, number: u64) -> Result<Option<Position>, TraceError> {
    let starts_it = |line: &RawValue| {
        let line: serde_json::Value = serde_json::from_str(line.get()).unwrap_or_default();
        matches!(line["body"]["type"].as_str(), Some("execute" | "drive")) && line["body"]["number"] == number
    };
    let mut is_found = false;
    let position = scan(record, |_, head| {
        is_found = head.node == Some(node) && head.line.is_some_and(starts_it);
        is_found
    })?;
    Ok(is_found.then_some(position))
}
