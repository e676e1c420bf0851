//! Reports the gaps that are certain only at the end of a run: stalls that missed, assertions that nobody read, and
//! programs that never started.

use std::collections::BTreeSet;
use std::fs;

use memchr::memmem;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::assertion::{ASSERTION_VARIABLES, ASSERTIONS_FILE};

use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The largest file that is searched for signs of assertions. Runs in virtual time are many and short, so they search
/// only what has the size of a script.
const MAX_SEARCHED_BYTES: u64 = 1 << 18;
const MAX_SEARCHED_BYTES_IN_REAL_TIME: u64 = 1 << 26;

/// Reports these gaps for a script that has run to its end.
pub fn report_final_gaps(experiment: &mut Experiment) -> Result<(), RunError> {
    let mut gaps = experiment.cluster().stalls().gaps();
    gaps.extend(experiment.settings().services.describe(|| experiment.cluster().assertions().unflushed_gap()));
    gaps.extend(disabled_assertions(experiment));
    gaps.extend(missed_upgrade(experiment));
    for gap in gaps {
        experiment.report(gap)?;
    }
    Ok(())
}

fn missed_upgrade(experiment: &Experiment) -> Option<Finding> {
    let line = experiment.program_choice().missed_upgrade()?;
    let message = format!(
        "the program of `run` in line {line} never started, because `restart` keeps a server's program; to upgrade a \
         server, start it with `joinServer`"
    );
    Some(Finding::new(Code::ProgramNeverStarted, message))
}

/// Returns a gap if a file on the command line of a server without a supervisor has assertions.
fn disabled_assertions(experiment: &Experiment) -> Option<Finding> {
    let cluster = experiment.cluster();
    let mut files = BTreeSet::new();
    for server in
        experiment.system().joined_servers().iter().filter(|server| !cluster.capabilities(**server).supervisor)
    {
        if let Some(spec) = cluster.spec_of(*server) {
            files.extend(&spec.words);
        }
    }
    let limit = if cluster.goes_by_wall_clock() { MAX_SEARCHED_BYTES_IN_REAL_TIME } else { MAX_SEARCHED_BYTES };
    let file = files.into_iter().find(|file| has_assertions(file, limit))?;
    let message = format!(
        "the assertions in `{file}` were not checked, because it ran in real time, with a shim or in lockstep; run it \
         under the supervisor (`master help manual assertions`)"
    );
    Some(Finding::new(Code::AssertionsNotRead, message))
}

fn has_assertions(path: &str, max_bytes: u64) -> bool {
    if !fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= max_bytes) {
        return false;
    }
    // The search only serves a warning, and an argument need not be a file that the master may read.
    let Ok(bytes) = fs::read(path) else { return false };
    let contains = |text: &str| memmem::find(&bytes, text.as_bytes()).is_some();
    // A program that links this crate contains the signs too, but also the supervisor's own path.
    let mut signs = ASSERTION_VARIABLES.iter().map(|(name, _)| *name).chain(["import antithesis", "from antithesis"]);
    signs.any(contains) && !contains(ASSERTIONS_FILE)
}
