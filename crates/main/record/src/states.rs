//! Saves what the built-in servers of a run held after each step, so that a later release can show the run without
//! executing this release's protocols.
//!
//! The states come from a replay of the trace after the run, so a run whose directory is not kept pays nothing for them.
//! The file is whole or absent.
//!
//! Deliberately missing: the states of a user's servers. Their programs would have to run a second time.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write};
use std::path::Path;

use serde::Serialize;
use splitbrain_core::base::{SystemError, ToolError};
use splitbrain_core::trace::{StepState, json_error_reason};
use splitbrain_core::wire::control::Revision;
use splitbrain_orchestrator::{InMemory, Interruption, ReplayStop, ReplayedNodes, replay_states};

use crate::directory::{STATES, TRACE};

/// The first line of the file.
const HEADER: &str = r#"{"format":"splitbrain states","version":1}"#;

/// Writes the states into a run directory whose trace is finished. Writes nothing if the replay ends early.
pub(super) fn save_states(record: &Path, interruption: &Interruption) -> Result<(), SystemError> {
    let path = record.join(STATES);
    let failure = |source| SystemError { attempt: format!("write {}", path.display()), source };
    let trace = File::open(record.join(TRACE)).map_err(failure)?;
    let mut file = BufWriter::new(tempfile::NamedTempFile::new_in(record).map_err(failure)?);
    writeln!(file, "{HEADER}").map_err(failure)?;
    let mut write = |state| write_line(&mut file, &state).map_err(failure);
    let servers = ReplayedNodes::BuiltInServers;
    match replay_states(BufReader::new(&trace), servers, Revision::Latest, &mut InMemory, interruption, &mut write) {
        Ok(()) => {}
        Err(ReplayStop::System(error)) => return Err(error),
        // Without the file, `master show` repeats the replay, and reports why it ends.
        Err(_) => return Ok(()),
    }
    let finish = || {
        let file = file.into_inner()?;
        // A temporary file is private, but whoever may read the trace may read this.
        file.as_file().set_permissions(trace.metadata()?.permissions())?;
        file.persist(&path)?;
        Ok(())
    };
    finish().map_err(failure)
}

fn write_line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, value)?;
    out.write_all(b"\n")
}

/// Returns the states of the built-in servers, if this is the trace of a run directory that has them.
///
/// # Errors
/// The file exists, but cannot be read, is damaged, or has another version.
pub fn saved_states(trace: &Path) -> Result<Option<Vec<StepState>>, ToolError> {
    let path = trace.with_file_name(STATES);
    if !trace.ends_with(TRACE) || !path.exists() {
        return Ok(None);
    }
    let failure = |source| SystemError { attempt: format!("read {}", path.display()), source };
    let invalid = |why: String| {
        ToolError::usage(format!(
            "{}: {why}; without this file, the states are computed from the trace",
            path.display()
        ))
    };
    let mut lines = BufReader::new(File::open(&path).map_err(failure)?).lines();
    if lines.next().transpose().map_err(failure)?.as_deref() != Some(HEADER) {
        return Err(invalid(format!("the first line is not {HEADER}")));
    }
    let mut states = Vec::new();
    for (number, line) in (2..).zip(lines) {
        let state = serde_json::from_str(&line.map_err(failure)?);
        states.push(state.map_err(|error| invalid(format!("line {number}: {}", json_error_reason(&error))))?);
    }
    Ok(Some(states))
}
