//! A resident master, which runs one script after the other for `master test`. Each request is a line with the arguments
//! of `master run`, as JSON.
//!
//! It exits after the first run that does not pass, so that no run inherits anything from a failure.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Args as _, FromArgMatches as _};
use splitbrain_core::base::Verdict;
use splitbrain_os::children::SUCCEEDED;
use splitbrain_os::diagnostic_log;
use splitbrain_process::die_of_signals_while;

use crate::arguments::RunArguments;
use crate::shared::memory;
use crate::shared::verdicts::report_error;
use crate::shared::waiting::listen;
use crate::subcommands::run::{ResidentMaster, run_in};

/// With more memory than this, the process exits after its run, which also frees the memory of its nodes.
/// Memory is measured only on Linux.
const MAX_KEPT_BYTES: u64 = 64 << 20;

/// Serves requests until the input ends, or until a run ends this process. Returns the verdict of that run.
pub fn serve() -> io::Result<Verdict> {
    memory::exit_when_allocation_fails();
    diagnostic_log::inherit(None)?;
    // A signal between two runs would interrupt the next one. `master test` replaces a master that has died instead.
    let is_idle = Arc::new(AtomicBool::new(false));
    die_of_signals_while(&is_idle)?;
    let resident = ResidentMaster { interruption: listen().map_err(io::Error::other)?, nodes: Rc::default() };
    let mut parser = RunArguments::augment_args(clap::Command::new("run").no_binary_name(true));
    let mut line = String::new();
    while io::stdin().read_line(&mut line)? > 0 {
        is_idle.store(false, Ordering::SeqCst);
        let words: Vec<OsString> = serde_json::from_str(&line)?;
        line.clear();
        let matches = parser.try_get_matches_from_mut(words).map_err(io::Error::other)?;
        let arguments = RunArguments::from_arg_matches(&matches).map_err(io::Error::other)?;
        let verdict = run_in(&arguments, Some(&resident)).unwrap_or_else(report_error);
        let has_ended_well = verdict == Verdict::Passed && resident.interruption.early_end().is_none();
        if !has_ended_well || memory::used_bytes() > MAX_KEPT_BYTES {
            return Ok(verdict);
        }
        resident.nodes.end_run();
        is_idle.store(true, Ordering::SeqCst);
        io::stdout().write_all(&SUCCEEDED)?;
        io::stdout().flush()?;
    }
    Ok(Verdict::Passed)
}
