//! Tests that a run does not depend on how nodes are connected: every script of the repository runs in memory, once
//! with lines of the node protocol and once without. The tests of records check the same for processes.

use std::path::PathBuf;
use std::time::Duration;

use splitbrain_commands::OutputForm;
use splitbrain_core::base::Verdict;
use splitbrain_core::trace::TraceHash;
use splitbrain_orchestrator::{InMemory, Interruption, Spawner};
use splitbrain_process::Processes;
use splitbrain_protocols::PROTOCOLS;
use test_series::one_of;

use crate::support::files::scripts;
use crate::support::in_memory::{Run, Setup, run};
use crate::support::project::Project;

/// Returns a spawner for nodes as processes. Their files are in `folder`.
fn processes(folder: &Project) -> Processes {
    let executable = PathBuf::from(env!("CARGO_BIN_EXE_master"));
    Processes::on_this_processor(executable, folder.path().to_owned(), Duration::from_secs(60), Interruption::default())
}

fn gossip<S: Spawner>(form: OutputForm, spawner: S) -> Setup<S> {
    Setup { protocol: &PROTOCOLS[0], form, spawner }
}

/// Runs a script with an observer of its lines, and returns the run with its hash.
fn traced(text: &str, form: OutputForm, spawner: impl Spawner + 'static) -> (Run, TraceHash) {
    let hash = TraceHash::default();
    (run(text, gossip(form, spawner), vec![Box::new(hash.clone())]), hash)
}

/// Without an observer of lines, messages are not encoded. The transcript has times, losses and changes, and so shows
/// any difference.
#[test]
fn tracing_does_not_change_in_memory_output() {
    for (path, text) in scripts().into_iter().step_by(one_of(160)) {
        for form in [OutputForm::Plain, OutputForm::Transcript] {
            let (with_lines, _) = traced(&text, form, InMemory);
            let without_lines = run(&text, gossip(form, InMemory), Vec::new());
            assert_eq!(with_lines.out, without_lines.out, "{}", path.display());
            assert_eq!(with_lines.err, without_lines.err, "{}", path.display());
        }
    }
}

/// The state of a node is known from its start. Servers that hold nothing are therefore equal at once, without
/// exchanging messages.
#[test]
fn empty_servers_stabilize_immediately_in_every_runtime() {
    let text = "joinServer 0\njoinServer 1\nstabilize\n";
    let expected = "0.000000 joinServer 0\n0.000000 joinServer 1\n0.000000 stabilize\n\
                    0.000000 end: 0 messages, 0 lost, 0 in flight\n";
    let folder = Project::new();
    let runs = [
        traced(text, OutputForm::Transcript, processes(&folder)).0,
        traced(text, OutputForm::Transcript, InMemory).0,
        run(text, gossip(OutputForm::Transcript, InMemory), Vec::new()),
    ];
    for run in runs {
        assert_eq!((run.verdict, run.out.as_str()), (Verdict::Passed, expected), "{}", run.err);
    }
}

/// This shows that the comparison can fail: another seed gives another trace.
#[test]
fn another_seed_gives_another_trace() {
    let text = "joinServer 0\njoinServer 1\njoinClient 2 0\ndelay 0 1 50ms jitter 40ms\nput 2 a 1\nstabilize\n";
    let (_, one) = traced(&format!("seed 1\n{text}"), OutputForm::Plain, InMemory);
    let (_, other) = traced(&format!("seed 2\n{text}"), OutputForm::Plain, InMemory);
    assert_ne!(one.text(), other.text());
}
