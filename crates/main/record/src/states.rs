//! Saves what the built-in servers of a run held after each step, so that a later release can show the run without
//! executing this release's protocols.
//!
//! The states come from a replay of the trace after the run, so a run whose directory is not kept pays nothing for them.
//! The last line has a hash of that trace. A file without it is incomplete or belongs to another run, and is not used.
//!
//! Deliberately missing: the states of a user's servers. Their programs would have to run a second time.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::Path;

use splitbrain_core::base::SystemError;
use splitbrain_core::trace::StepState;
use splitbrain_core::wire::control::Revision;
use splitbrain_orchestrator::{InMemory, Interruption, ReplayStop, ReplayedNodes, replay_states};
use splitbrain_os::fixed_modes;
use xxhash_rust::xxh3::Xxh3;

use crate::directory::{STATES, TRACE};

const FIRST_LINE: &str = r#"{"format":"splitbrain states","version":1}"#;

/// Writes the states into a run directory whose trace is finished. Leaves no file if the replay ends early.
pub(super) fn save_states(record: &Path, interruption: &Interruption) -> Result<(), SystemError> {
    let path = record.join(STATES);
    let Err(stop) = write_states(&record.join(TRACE), &path, interruption) else { return Ok(()) };
    // An incomplete file is never used, so it does no harm if it stays.
    let _ = fs::remove_file(&path);
    // For any other cause, `master show` repeats the replay, and reports why it ends.
    if let ReplayStop::System(error) = stop { Err(error) } else { Ok(()) }
}

fn write_states(trace: &Path, path: &Path, interruption: &Interruption) -> Result<(), ReplayStop> {
    let failure = |source| SystemError { attempt: format!("write {}", path.display()), source };
    let events = BufReader::new(File::open(trace).map_err(failure)?);
    let mut file = BufWriter::new(File::create(path).map_err(failure)?);
    fixed_modes::reset_file(path);
    writeln!(file, "{FIRST_LINE}").map_err(failure)?;
    let mut write = |state| write_state(&mut file, &state).map_err(failure);
    replay_states(events, ReplayedNodes::BuiltInServers, Revision::Latest, &mut InMemory, interruption, &mut write)?;
    writeln!(file, "{}", last_line(trace).map_err(failure)?).map_err(failure)?;
    Ok(file.flush().map_err(failure)?)
}

fn write_state(file: &mut impl Write, state: &StepState) -> io::Result<()> {
    serde_json::to_writer(&mut *file, state)?;
    file.write_all(b"\n")
}

fn last_line(trace: &Path) -> io::Result<String> {
    let mut hasher = Xxh3::new();
    io::copy(&mut File::open(trace)?, &mut hasher)?;
    Ok(format!(r#"{{"trace_xxh3":"{:016x}"}}"#, hasher.digest()))
}

/// Returns the states of the built-in servers, if a whole file beside the trace has those of this trace. Otherwise the
/// caller can still compute them, so the cause does not matter.
#[must_use]
pub fn saved_states(trace: &Path) -> Option<Vec<StepState>> {
    let text = fs::read_to_string(trace.with_file_name(STATES)).ok()?;
    let mut lines = text.lines();
    if lines.next()? != FIRST_LINE || lines.next_back()? != last_line(trace).ok()? {
        return None;
    }
    lines.map(|line| serde_json::from_str(line).ok()).collect()
}
