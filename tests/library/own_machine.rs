//! Tests a protocol of a library user: with a machine and its messages, it runs in every kind of run.

use splitbrain::Cluster;
use splitbrain_commands::OutputForm;
use splitbrain_core::base::{NodeName, Span, Time, Verdict};
use splitbrain_core::machine::{self, Input, Machine, Message, Outputs, Payload, Violation};
use splitbrain_core::trace::{Observer, TraceLines};
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::request::{Response, WriteOk};
use splitbrain_core::wire::{Request, StateChange};
use splitbrain_orchestrator::InMemory;
use splitbrain_protocols::{Consistency, Protocol};

use crate::support::in_memory::{self, Run, Setup};
use crate::support::messages::message;

/// The only message of the protocol.
#[derive(Clone, Copy, Debug)]
struct Ball;

impl Message for Ball {
    fn kinds() -> &'static [&'static str] {
        &["ball"]
    }

    fn kind(&self) -> &'static str {
        "ball"
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(br#"{"type":"ball"}"#);
    }

    fn decode(kind: &str, _body: &str) -> Option<serde_json::Result<Self>> {
        (kind == "ball").then_some(Ok(Self))
    }
}

/// A server that sends a ball to every other server when a client writes, and returns every ball that it receives.
struct Thrower {
    others: Vec<NodeName>,
}

impl Machine for Thrower {
    type Peer = Ball;

    fn step(&mut self, _now: Time, input: Input<'_, Ball>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            Input::Request { from, request: Request::Write(write) } => {
                for &other in &self.others {
                    outputs.send(other, Payload::peer(Ball));
                }
                outputs.respond(from, Response::Write(WriteOk { in_reply_to: write.msg_id, stamp: None }));
                Ok(())
            }
            Input::Peer { from, message } => {
                outputs.send(from, Payload::peer(*message));
                Ok(())
            }
            Input::Start { .. } => Ok(()),
            Input::Request { .. } | Input::Response { .. } | Input::Timer { .. } | Input::Control(_) => {
                Err(Violation("throwers only throw".to_owned()))
            }
        }
    }

    fn take_changes(&mut self) -> StateChange {
        StateChange::default()
    }

    fn inspect(&self, _question: &Inspect) -> Option<InspectOk> {
        None
    }
}

static THROWING: Protocol = Protocol {
    name: "throwing",
    summary: "servers throw balls",
    consistency: Consistency::Eventual,
    message_types: || &["ball"],
    server: &|setup| {
        let others = setup.servers.into_iter().filter(|&server| server != setup.name).collect();
        Box::new(Thrower { others })
    },
};

fn run(script: &str, readers: Vec<Box<dyn Observer>>) -> Run {
    in_memory::run(script, Setup { protocol: &THROWING, form: OutputForm::Transcript, spawner: InMemory }, readers)
}

/// Runs a script without observers.
fn run_alone(script: &str) -> Run {
    run(script, Vec::new())
}

/// Starts two servers without the message `members`, which a thrower refuses. Server 1 joins while server 0 is dead,
/// and knows of it from its setup.
const ONE_WAY: &str = "joinServer 0\nkillServer 0\njoinServer 1\njoinServer 0\njoinClient 2 1\n";

#[test]
fn custom_messages_go_through_the_network() {
    let script = format!("{ONE_WAY}put 2 a 1\nwait 10ms\ncut 0 1\nwait 10ms\n");
    let Run { verdict, out, err } = run_alone(&script);
    assert_eq!((verdict, err.as_str()), (Verdict::Passed, ""));
    assert!(out.ends_with("~ s0 -> s1 ball lost (cut)\n0.022000 end: 14 messages, 1 lost, 0 in flight\n"), "{out}");
}

#[test]
fn custom_messages_are_serialized_in_the_trace() {
    let script = format!("{ONE_WAY}put 2 a 1\nwait 10ms\n");
    let (writer, lines) = TraceLines::in_memory();
    let with_lines = run(&script, vec![Box::new(writer)]);
    assert_eq!(with_lines.out, run_alone(&script).out);
    let thrown = lines.text().lines().filter(|line| line.contains(r#""body":{"type":"ball"}"#)).count();
    assert!(thrown > 10, "{thrown} lines hold a ball");
}

#[test]
fn rejected_input_ends_the_run_with_its_error() {
    let Run { verdict, err, .. } = run_alone("joinServer 0\njoinServer 1\n");
    assert_eq!(verdict, Verdict::NodeFault);
    assert!(err.contains("error: s0 died: throwers only throw"), "{err}");
    assert!(err.contains(&message("during", &["script:2: joinServer 1"])), "{err}");
}

#[test]
#[ignore = "slow"]
fn zero_delay_message_loop_is_undecided_at_the_step_limit() {
    let script = format!("{ONE_WAY}delay 0 1 0s\nput 2 a 1\n");
    let Run { verdict, err, .. } = run_alone(&script);
    assert_eq!(verdict, Verdict::Undecided);
    assert!(err.contains("1000000 steps without time advancing"), "{err}");
}

#[test]
fn wait_beyond_the_time_limit_is_undecided() {
    let Run { verdict, err, .. } = run_alone("wait 1000000s\nwait 1us\n");
    assert_eq!(verdict, Verdict::Undecided);
    assert!(err.contains("the run would exceed the limit of 1000000s of virtual time"), "{err}");
    assert!(err.contains(&message("during", &["script:2: wait 1us"])), "{err}");
}

/// A server of a wrong election: the first server leads and sends heartbeats, and any other one leads as soon as it
/// misses them.
struct Heir {
    own: NodeName,
    others: Vec<NodeName>,
    leads: bool,
}

impl Machine for Heir {
    type Peer = Ball;

    fn step(&mut self, _now: Time, input: Input<'_, Ball>, outputs: &mut Outputs) -> Result<(), Violation> {
        let is_first = self.own == NodeName::server(1);
        match input {
            Input::Start { .. } => self.leads = is_first,
            Input::Timer { .. } => self.leads = true,
            Input::Peer { .. } => {}
            Input::Request { .. } | Input::Response { .. } | Input::Control(_) => return Ok(()),
        }
        if is_first {
            self.others.iter().for_each(|&other| outputs.send(other, Payload::peer(Ball)));
        }
        outputs.set_timer("alone", Span::milliseconds(if is_first { 100 } else { 500 }));
        Ok(())
    }
}

#[test]
fn invariant_violation_is_found_and_shrunk() {
    let heir = |setup: machine::Setup| {
        let others = setup.servers.into_iter().filter(|server| *server != setup.name).collect();
        Heir { own: setup.name, others, leads: false }
    };
    let one_leads = |servers: &[(NodeName, &Heir)]| {
        let leaders: Vec<_> = servers.iter().filter(|(_, heir)| heir.leads).map(|(name, _)| name.to_string()).collect();
        if leaders.len() < 2 { Ok(()) } else { Err(format!("{} lead", leaders.join(" and "))) }
    };
    let cluster = Cluster::new(heir).with_invariant("one server leads", one_leads);
    let quiet = cluster.run("cluster servers=3 clients=1\nwait 10s\n");
    assert_eq!((quiet.verdict, &*quiet.reported), (Verdict::Passed, ""));
    // Clients of this protocol get no answers. `verify all` finds that in schedules in which the invariant holds.
    let found =
        (1..=50).find_map(|seed| cluster.explore(seed..=seed).filter(|found| found.flaw.kind == "one server leads"));
    let found = found.expect("links are cut in some of fifty schedules");
    assert!(found.script.lines().count() <= 4, "{found}");
    let outcome = cluster.run(&found.script);
    assert_eq!(outcome.verdict, Verdict::Failed);
    assert!(outcome.reported.starts_with("failed: one server leads: s1 and s"), "{}", outcome.reported);
}
