//! Runs of whole scripts through the library, with what they print kept.

use splitbrain_commands::{OnFinding, OutputForm, RunOptions, SnapshotOutput, TABLE, Verbosity, run_script};
use splitbrain_core::base::Verdict;
use splitbrain_core::trace::{Memory, Observer, Sink, TraceLines};
use splitbrain_orchestrator::{InMemory, Interruption, Spawner};
use splitbrain_protocols::Protocol;
use splitbrain_script as script;
use splitbrain_script::Source;

/// What came of a run.
pub struct Run {
    /// How it ended.
    pub verdict: Verdict,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

/// What a run needs beside its script.
pub struct Setup<S> {
    /// What servers run.
    pub protocol: &'static Protocol,
    /// What standard output carries.
    pub form: OutputForm,
    /// Where nodes come from.
    pub spawner: S,
}

/// Runs a script, which must be valid.
pub fn run(text: &str, setup: Setup<impl Spawner + 'static>, readers: Vec<Box<dyn Observer>>) -> Run {
    let source = Source::from_bytes("script", text.as_bytes().to_vec()).expect("a script is UTF-8");
    let script = script::parse(&TABLE, &source).unwrap_or_else(|mistakes| panic!("{mistakes}"));
    let (out, err) = (Memory::default(), Memory::default());
    let Setup { protocol, form, spawner } = setup;
    let options = RunOptions {
        seed: None,
        protocol: Some(protocol),
        form,
        snapshots: SnapshotOutput::Printed,
        on_finding: OnFinding::Continue,
        verbosity: Verbosity::Full,
        has_golden_files: false,
        spawner: Box::new(spawner),
        interruption: Interruption::default(),
        out: Sink::new("standard output", out.clone()),
        err: Sink::new("standard error", err.clone()),
    };
    let verdict = run_script(&script, options, readers).verdict;
    Run { verdict, out: out.text(), err: err.text() }
}

/// The trace of a run in memory; the run may have findings.
pub fn trace_in_memory(protocol: &'static Protocol, script: &str) -> String {
    let (writer, lines) = TraceLines::in_memory();
    let setup = Setup { protocol, form: OutputForm::Plain, spawner: InMemory };
    let Run { verdict, out, err } = run(script, setup, vec![Box::new(writer)]);
    assert!(verdict <= Verdict::Failed, "{out}{err}");
    lines.text()
}

/// Runs a script for built-in servers, which may be invalid. Returns its exit code and output, laid out like those of
/// [`master`](crate::support::binary::golden).
pub fn output_in_memory(script: &str) -> String {
    let outcome = splitbrain::run(script, &splitbrain::Options::default());
    format!("exit code: {}\nstdout:\n{}stderr:\n{}", outcome.verdict.exit_code(), outcome.printed, outcome.reported)
}
