//! Runs a script in memory.

use splitbrain_commands::{
    RunOptions, Script, SnapshotOutput, Statement, Transcript, check, own_program, parse_checked,
    run_script_with_promises,
};
use splitbrain_core::base::Verdict;
use splitbrain_core::finding::{VerdictPolicy, decide};
use splitbrain_core::trace::{Memory, Observer, Sink, TakenSnapshots};
use splitbrain_diagram::DrawingSource;
use splitbrain_explore::{FirstFailure, SearchSwitches, ServerInvariant};
use splitbrain_orchestrator::{InMemory, Interruption};
use splitbrain_protocols::Protocol;
use splitbrain_script::{Diagnostic, DiagnosticReport, Source};
use xxhash_rust::xxh3::xxh3_64;

use crate::library::Outcome;

/// The name in errors and warnings of a script that has no name.
const NAME: &str = "script";

/// The options of a run. By default the script decides.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The name of the script in reports, such as its path. If it is empty, the name is `script`.
    pub name: String,
    /// The seed of all random draws, at most [`GREATEST_SEED`](splitbrain_core::base::limits::GREATEST_SEED). It overrides the
    /// seed in the script.
    pub seed: Option<u64>,
    /// The protocol of the servers. It overrides the one in the script.
    pub protocol: Option<&'static Protocol>,
}

/// Runs a script, in lines or in YAML, with all nodes in the memory of this program.
///
/// A script with errors is not started: the outcome has the verdict [`Verdict::Mistake`], and all errors are
/// reported.
///
/// ```
/// use splitbrain_core::base::Verdict;
/// use splitbrain::{Options, run};
///
/// let script = "cluster servers=2 clients=2\ncut s1 s2\nput c1 x 1\nsnapshot parted parts=store\n";
/// let outcome = run(script, &Options::default());
/// assert_eq!(outcome.snapshots["parted"], "s1: store of 1 key\n  x: 1\ns2: empty store\n");
///
/// let outcome = run("heel\n", &Options { name: "heel.txt".to_owned(), ..Options::default() });
/// assert_eq!(outcome.verdict, Verdict::Mistake);
/// assert!(outcome.reported.contains("did you mean `heal`?"));
/// ```
pub fn run(script: &str, options: &Options) -> Outcome {
    let script = script.to_owned();
    let options = options.clone();
    ScriptRun { script, options, invariants: Vec::new(), switches: SearchSwitches::usual() }.outcome()
}

/// All that decides what a run does.
pub(super) struct ScriptRun {
    pub script: String,
    pub options: Options,
    pub invariants: Vec<ServerInvariant>,
    pub switches: SearchSwitches,
}

impl ScriptRun {
    /// Executes the run, and returns an outcome that can draw it.
    pub fn outcome(self) -> Outcome {
        let outcome = self.execute(&FirstFailure::default(), None);
        let first = xxh3_64(outcome.transcript.as_bytes());
        Outcome { source: self.into_source(move |second| xxh3_64(second.as_bytes()) == first), ..outcome }
    }

    /// Returns the name of the script in reports.
    pub fn name(&self) -> &str {
        if self.options.name.is_empty() { NAME } else { &self.options.name }
    }

    /// Executes the run. `broken` gets the first invariant that does not hold.
    pub fn execute(&self, broken: &FirstFailure, observer: Option<Box<dyn Observer>>) -> Outcome {
        let printed = Memory::default();
        let transcript = Memory::default();
        let stderr = Memory::default();
        let snapshots = TakenSnapshots::default();
        let mut observers: Vec<Box<dyn Observer>> = vec![
            Box::new(Transcript::new(Sink::new("the transcript", transcript.clone()), SnapshotOutput::Separate)),
            Box::new(snapshots.clone()),
        ];
        observers.extend(ServerInvariant::watch(&self.invariants, broken).into_iter().chain(observer));
        let options = RunOptions {
            seed: self.options.seed,
            protocol: self.options.protocol,
            out: Sink::new("standard output", printed.clone()),
            err: Sink::new("standard error", stderr.clone()),
            ..RunOptions::silent(Box::new(InMemory), &Interruption::default())
        };
        let (verdict, gaps, reported) = match read(self.name(), &self.script, self.options.protocol) {
            Ok(script) => {
                let outcome = run_script_with_promises(&script, options, observers, &self.switches.promises());
                let invariant = broken.finding();
                let verdict = decide(outcome.findings().chain(&invariant), outcome.stop, VerdictPolicy::default());
                let failure = invariant.map(|it| format!("{}: {it}\n", it.label())).unwrap_or_default();
                (verdict, outcome.gaps, failure + &stderr.text())
            }
            Err(errors) => (Verdict::Mistake, Vec::new(), format!("{errors}\n")),
        };
        Outcome {
            verdict,
            printed: printed.text(),
            transcript: transcript.text(),
            snapshots: snapshots.texts(),
            reported,
            gaps,
            source: DrawingSource::default(),
        }
    }
}

/// Parses a script. Returns its errors if there are any, or if it would start a process.
fn read(name: &str, text: &str, protocol: Option<&'static Protocol>) -> Result<Script, DiagnosticReport> {
    let source = Source::from_bytes(name, text.as_bytes().to_vec())?;
    parse_checked(&source, |statements| {
        let mut errors = check(statements, protocol);
        errors.extend(own_program(statements).map(starts_a_process));
        errors
    })
}

/// Returns the error that a script starts a process, which a run in memory cannot do.
fn starts_a_process(statement: &Statement) -> Diagnostic {
    Diagnostic::new("`run` starts a process, which an in-memory run cannot do", statement.place)
        .label("not supported in an in-memory run")
        .help("remove this line, or run the script with `master`")
}
