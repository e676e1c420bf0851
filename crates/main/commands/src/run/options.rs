//! The options with which a caller starts a run.

use splitbrain_core::trace::Sink;
use splitbrain_orchestrator::{Interruption, Spawner};
use splitbrain_protocols::Protocol;

use crate::output::SnapshotOutput;
use crate::verbosity::Verbosity;

/// The options of a run.
pub struct RunOptions {
    /// The seed of the command line. It takes precedence over the seed of the script.
    pub seed: Option<u64>,
    /// The protocol of the command line. It takes precedence over the protocols of the script.
    pub protocol: Option<&'static Protocol>,
    /// The form of the output on `out`.
    pub form: OutputForm,
    /// Whether snapshots are written to `out` too.
    pub snapshots: SnapshotOutput,
    /// Whether the run continues after a finding.
    pub on_finding: OnFinding,
    /// How much is written to `err`.
    pub verbosity: Verbosity,
    /// Whether the output is compared with golden files, which then rely on all that the script asks for.
    pub has_golden_files: bool,
    /// Starts nodes, as processes or in memory.
    pub spawner: Box<dyn Spawner>,
    /// Tells the run when to stop early.
    pub interruption: Interruption,
    /// Standard output.
    pub out: Sink,
    /// Standard error.
    pub err: Sink,
}

impl RunOptions {
    /// Returns the options of a run that prints nothing, and in which the script chooses the seed and the protocol.
    #[must_use]
    pub fn silent(spawner: Box<dyn Spawner>, interruption: &Interruption) -> Self {
        Self {
            seed: None,
            protocol: None,
            form: OutputForm::Plain,
            snapshots: SnapshotOutput::Printed,
            on_finding: OnFinding::Continue,
            verbosity: Verbosity::Full,
            has_golden_files: false,
            spawner,
            interruption: interruption.clone(),
            out: Sink::new("standard output", std::io::sink()),
            err: Sink::new("standard error", std::io::sink()),
        }
    }
}

/// The form of the output on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputForm {
    /// Only what commands print.
    Plain,
    /// Every command with its time and its effects.
    Transcript,
}

/// What happens to the rest of a script after a finding, such as an expectation that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnFinding {
    /// The run continues, and fails at its end.
    Continue,
    /// The rest of the script is not executed.
    SkipRest,
}
