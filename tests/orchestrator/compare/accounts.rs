//! What is measured as sent is what the account of the run counts: under every script of this repository.

use std::cell::Cell;
use std::rc::Rc;

use splitbrain_commands::{
    OnFinding, OutputForm, RunOptions, SnapshotOutput, Statistics, TABLE, Verbosity, own_program, run_script,
};
use splitbrain_core::base::SystemError;
use splitbrain_core::trace::{Event, EventHeader, Memory, MessageCounts, Observer, Sink, is_heartbeat};
use splitbrain_orchestrator::{InMemory, Interruption};
use splitbrain_script as script;
use splitbrain_script::Source;

use crate::support::files::scripts;

/// Keeps the account of a run.
#[derive(Clone, Default)]
struct LastAccount(Rc<Cell<Option<MessageCounts>>>);

impl Observer for LastAccount {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::End { counts } = event {
            self.0.set(Some(*counts));
        }
        Ok(())
    }
}

#[test]
#[ignore = "slow"]
fn sent_message_metrics_match_the_run_totals() {
    let mut compared = 0;
    for (path, text) in scripts() {
        let name = path.display().to_string();
        let source = Source::from_bytes(name.clone(), text.into_bytes()).expect("a script");
        let script = script::parse(&TABLE, &source).expect("a script without mistakes");
        if own_program(&script.statements).is_some() {
            continue;
        }
        let (statistics, account) = (Statistics::default(), LastAccount::default());
        let readers: Vec<Box<dyn Observer>> = vec![Box::new(statistics.clone()), Box::new(account.clone())];
        let sink = || Sink::new("memory", Memory::default());
        let options = RunOptions {
            seed: None,
            protocol: None,
            form: OutputForm::Plain,
            snapshots: SnapshotOutput::Separate,
            on_finding: OnFinding::Continue,
            verbosity: Verbosity::Full,
            has_golden_files: false,
            spawner: Box::new(InMemory),
            interruption: Interruption::default(),
            out: sink(),
            err: sink(),
        };
        run_script(&script, options, readers);
        let figures = statistics.figures();
        let of_others = figures.traffic.iter().filter(|(kind, _)| !is_heartbeat(kind));
        let sent: u64 = of_others.map(|(_, traffic)| traffic.messages).sum();
        assert_eq!(Some(sent), account.0.get().map(|account| account.sent), "{name}");
        compared += u32::from(sent > 0);
    }
    assert!(compared > 100, "only {compared} scripts send anything: the test has gone blind");
}
