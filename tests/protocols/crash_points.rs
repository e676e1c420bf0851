//! Lets a server crash at every output of a script. What it has acknowledged must be there after its restart, and the
//! run must continue. If a server answers before its sync, the same loop must find what is lost.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;
use splitbrain_commands::OutputForm;
use splitbrain_core::base::{NodeName, SystemError, Verdict};
use splitbrain_core::machine::Output;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Death, Event, EventHeader, Interest, NodeEvent, Observer, OperationEvent, ScriptEvent};
use splitbrain_core::wire::Completion;
use splitbrain_explore::planted::{Bug, planted};
use splitbrain_orchestrator::{InMemory, Interruption, Spawner};
use splitbrain_process::Processes;
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};

use crate::support::in_memory::{Run, Setup, run};
use crate::support::project::Project;

const SERVERS: [u32; 3] = [0, 1, 2];
/// More outputs than a server has before its final restart.
const OUTPUTS: usize = 200;
/// The least number of crash points. With fewer, the loop would no longer test what it should.
const LEAST_POINTS: usize = 150;
/// The least number of crash points at which a server that answers too early would lose something.
const LEAST_POINTS_BETWEEN_SEND_AND_SYNC: usize = 30;

/// Returns a script in which a server crashes in the first part, is restarted and inspected, and in which all servers
/// then continue.
fn script(server: u32, outputs: usize) -> String {
    let joins = "joinServer 0\njoinServer 1\njoinServer 2\n";
    let clients = "joinClient 10 0\njoinClient 11 1\njoinClient 12 2\n";
    let puts = |round: usize| (10..13).map(move |client| format!("put {client} key{client}-{round} {round}\n"));
    let first: String = (0..3).flat_map(puts).collect();
    let second: String = (3..6).flat_map(puts).collect();
    format!(
        "{joins}{clients}crash {server} after {outputs} outputs\n{first}\
         cut 0 2\nput 10 apart-0 1\nput 12 apart-2 1\nmend 0 2\nstabilize\n\
         kill {server}\nput 10 while-dead 1\nrestart {server}\n{clients}{second}\
         restart {server}\nprintStore {server}\n\
         {clients}put 10 last-0 1\nput 11 last-1 1\nput 12 last-2 1\nstabilize\n\
         printStore 0\nprintStore 1\nprintStore 2\n"
    )
}

/// What an observer has recorded of a run.
#[derive(Default)]
struct Seen {
    /// The puts that were acknowledged before the server was inspected, and the server that acknowledged each.
    acknowledged: Vec<(NodeName, String)>,
    operation: Option<Operation>,
    /// The output of each `printStore`.
    stores: Vec<Vec<String>>,
    is_printing: bool,
    /// The types of the outputs in the last step of the server.
    step: Vec<String>,
    /// The types of the outputs in the step of the crash: those that happened, and those that did not.
    crash: Option<(Vec<String>, Vec<String>)>,
}

/// An observer of one server.
struct Witness {
    server: NodeName,
    seen: Rc<RefCell<Seen>>,
}

impl Observer for Witness {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut seen = self.seen.borrow_mut();
        match event {
            Event::Script(ScriptEvent::Command { text, .. }) => {
                seen.is_printing = text.starts_with("printStore");
                if seen.is_printing {
                    seen.stores.push(Vec::new());
                }
            }
            Event::Script(ScriptEvent::Printed { text }) if seen.is_printing => {
                seen.stores.last_mut().expect("a store is printed").push((*text).to_owned());
            }
            Event::Node(node, NodeEvent::Step { outputs, .. }) if *node == self.server => seen.step = types(outputs),
            // After a later crash the store is not printed again, so that nothing could be checked.
            Event::Node(node, NodeEvent::Died { death: Death::CrashedAfter { outputs, .. }, .. })
                if *node == self.server && seen.stores.is_empty() =>
            {
                let (happened, left) = seen.step.split_at(*outputs);
                seen.crash = Some((happened.to_vec(), left.to_vec()));
            }
            Event::Operation(_, OperationEvent::Invoked(operation)) => seen.operation = Some((*operation).clone()),
            Event::Operation(_, OperationEvent::Completed { completion: Completion::Ok(_), requests })
                if seen.stores.is_empty() =>
            {
                if let (Some(Operation::Put { key, value }), Some(server)) = (seen.operation.take(), requests.server) {
                    seen.acknowledged.push((server, format!("{key}:{value}")));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}

/// Returns the types of the outputs of a step. Messages to nodes are all `send`, and `init_ok` and `done` are left out.
fn types(outputs: &[u8]) -> Vec<String> {
    let lines = outputs.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let kind = |line| {
        let line: Value = serde_json::from_slice(line).expect("a line is JSON");
        let kind = line["body"]["type"].as_str().expect("a body has a type").to_owned();
        let is_node = line["dest"].as_str().is_some_and(|dest| dest.parse::<NodeName>().is_ok());
        if is_node { "send".to_owned() } else { kind }
    };
    lines.map(kind).filter(|kind| kind != "init_ok" && kind != "done").collect()
}

/// The run of a crash point.
struct Point {
    outputs: usize,
    server: NodeName,
    run: Run,
    seen: Seen,
}

impl Point {
    fn of(server: u32, outputs: usize, protocol: &'static Protocol, spawner: impl Spawner + 'static) -> Self {
        let server_name = NodeName::server(server);
        let seen = Rc::default();
        let witness = Witness { server: server_name, seen: Rc::clone(&seen) };
        let setup = Setup { protocol, form: OutputForm::Plain, spawner };
        let run = run(&script(server, outputs), setup, vec![Box::new(witness)]);
        Self { outputs, server: server_name, run, seen: seen.take() }
    }

    fn is_reached(&self) -> bool {
        self.seen.crash.is_some()
    }

    /// Returns whether the server had sent a message before the sync that followed in the same step.
    fn is_between_send_and_sync(&self) -> bool {
        let has = |outputs: &[String], kind: &str| outputs.iter().any(|output| output == kind);
        self.seen.crash.as_ref().is_some_and(|(happened, left)| has(happened, "send") && has(left, "sync"))
    }

    /// Returns the puts that the server had acknowledged and has lost.
    fn lost(&self) -> Vec<&str> {
        let store = self.seen.stores.first().expect("the server is looked at");
        let its_own = self.seen.acknowledged.iter().filter(|(server, _)| *server == self.server);
        its_own.map(|(_, put)| put.as_str()).filter(|put| !store.iter().any(|line| line == put)).collect()
    }

    /// Checks everything that has to hold at every crash point.
    fn check(&self) {
        let Self { outputs, server, run, seen } = self;
        let place = format!("{server} after {outputs} outputs");
        assert_eq!(self.lost(), [""; 0], "{place}: acknowledged and lost");
        assert_eq!(run.verdict, Verdict::Passed, "{place}: {}", run.err);
        let [_, stores @ ..] = seen.stores.as_slice() else { panic!("{place}: {}", run.err) };
        assert_eq!(stores.len(), 3, "{place}: the run did not come to its end: {}", run.err);
        for last in ["last-0:1", "last-1:1", "last-2:1"] {
            assert!(
                stores.iter().all(|store| store.iter().any(|line| line == last)),
                "{place}: {last} is not everywhere"
            );
        }
        assert!(stores.iter().all(|store| store == &stores[0]), "{place}: stores differ after stabilize");
    }
}

/// Runs all crash points of all servers.
fn all_points(protocol: &'static Protocol) -> Vec<Point> {
    let points_of = |server| {
        let point = move |outputs| Point::of(server, outputs, protocol, InMemory);
        let points: Vec<_> = (0..OUTPUTS).map(point).take_while(Point::is_reached).collect();
        assert!(points.len() < OUTPUTS, "server {server} has more outputs than are tried");
        points
    };
    SERVERS.into_iter().flat_map(points_of).collect()
}

#[test]
#[ignore = "slow"]
fn in_memory_a_crash_after_any_output_loses_nothing_that_was_acknowledged() {
    let points = all_points(&PROTOCOLS[0]);
    points.iter().for_each(Point::check);
    let between = points.iter().filter(|point| point.is_between_send_and_sync()).count();
    let acknowledged: usize = points.iter().map(|point| point.seen.acknowledged.len()).sum();
    println!("{} points, {between} between a send and a sync, {acknowledged} puts acknowledged", points.len());
    assert!(points.len() >= LEAST_POINTS, "only {} points were reached", points.len());
    assert!(between >= LEAST_POINTS_BETWEEN_SEND_AND_SYNC, "only {between} points lie between a send and a sync");
    assert!(acknowledged > 10 * points.len(), "only {acknowledged} puts were acknowledged");
}

#[test]
#[ignore = "slow"]
fn on_processes_a_crash_after_every_tenth_output_loses_nothing_that_was_acknowledged() {
    let mut reached = 0;
    for server in SERVERS {
        for outputs in (0..OUTPUTS).step_by(10) {
            let folder = Project::new();
            let executable = PathBuf::from(env!("CARGO_BIN_EXE_master"));
            let nodes = folder.path().to_owned();
            let spawner =
                Processes::on_this_processor(executable, nodes, Duration::from_secs(60), Interruption::default());
            let on_processes = Point::of(server, outputs, &PROTOCOLS[0], spawner);
            if !on_processes.is_reached() {
                break;
            }
            on_processes.check();
            let in_memory = Point::of(server, outputs, &PROTOCOLS[0], InMemory);
            assert_eq!(on_processes.run.out, in_memory.run.out, "server {server} after {outputs} outputs");
            reached += 1;
        }
    }
    assert!(reached >= LEAST_POINTS / 10, "only {reached} points were reached");
}

/// The bug of a server that answers clients before the answered write is durable.
struct AnswersEarly;

impl Bug for AnswersEarly {
    fn alter(&mut self, output: Output) -> Option<Output> {
        Some(match output {
            Output::Send { to, payload } if !to.is_server() => Output::SendEarly { to, payload },
            Output::Send { .. }
            | Output::SendEarly { .. }
            | Output::Persist(_)
            | Output::Sync
            | Output::SetTimer { .. }
            | Output::CancelTimer { .. }
            | Output::Complete(_) => output,
        })
    }
}

static ANSWERS_EARLY: Protocol = Protocol {
    name: "answers-early",
    summary: "gossip with the sync and the answer swapped",
    consistency: Consistency::Eventual,
    message_types: PROTOCOLS[0].message_types,
    server: &|setup| planted(AnswersEarly, (PROTOCOLS[0].server)(setup)),
};

/// This shows that the loop can fail. It finds the crash points between an answer and its sync, and no others.
#[test]
#[ignore = "slow"]
fn crash_sweep_detects_a_reply_before_the_sync() {
    let points = all_points(&ANSWERS_EARLY);
    let has_lost = |point: &&Point| !point.lost().is_empty();
    let lost: Vec<_> = points.iter().filter(has_lost).collect();
    assert!(lost.len() >= 15, "only {} of {} points lose something", lost.len(), points.len());
    for point in lost {
        let (happened, left) = point.seen.crash.as_ref().expect("the point was reached");
        assert_eq!(happened.last().map(String::as_str), Some("send"), "{happened:?} | {left:?}");
        assert_eq!(left, &["sync"], "{happened:?}");
    }
}
