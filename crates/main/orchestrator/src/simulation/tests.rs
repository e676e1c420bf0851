//! Tests with nodes that no script can start. Included clients always report a result, and included servers do not set
//! these timers.

use std::convert::Infallible;

use splitbrain_core::base::{NodeName, Span, SystemError, Time, Verdict};
use splitbrain_core::machine::{Input, Machine, Outputs, Program, Violation};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Death, Memory, Trace, TraceLines};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Control, Inspect, InspectOk, ProtocolOptions, Timeouts};
use splitbrain_protocols::PROTOCOLS;
use splitbrain_protocols::node::log::MemoryFolder;

use crate::disk::NodeFiles;
use crate::hosts::{Host, Interruption, MemoryHost, NodeStart, Spawner};
use crate::node_spec::ServerProgram;
use crate::simulation::{SimulatedCluster, StartConfig};

/// A machine that accepts every input, sends no messages, and sets two timers when it starts.
struct Silent;

impl Machine for Silent {
    type Peer = Infallible;

    fn step(&mut self, _now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        if matches!(input, Input::Start { .. }) {
            outputs.set_timer("late", Span::milliseconds(20));
            outputs.set_timer("early", Span::milliseconds(10));
        }
        Ok(())
    }

    fn take_changes(&mut self) -> StateChange {
        StateChange::default()
    }

    fn inspect(&self, _question: &Inspect) -> Option<InspectOk> {
        None
    }
}

struct SilentNodes;

impl Spawner for SilentNodes {
    fn files(&mut self, _: NodeName) -> NodeFiles {
        NodeFiles::Memory(MemoryFolder::default())
    }

    fn spawn(&mut self, NodeStart { name, lines, .. }: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        let program = Program { name: "silent", machine: Box::new(|_setup| Box::new(Silent)) };
        Ok(Box::new(MemoryHost::new(name, program, None, lines)))
    }
}

pub(super) fn cluster_of_silent_nodes(trace: Trace) -> SimulatedCluster {
    let interruption = Interruption::default();
    SimulatedCluster::new(1, Box::new(SilentNodes), trace, interruption)
}

/// Returns the steps of a trace and the inputs that waited, except the first. Each has its time, and the body or type
/// of its input.
pub(super) fn steps_and_waits(trace: &str) -> Vec<String> {
    let lines = trace.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let tell = |line: serde_json::Value| match line["kind"].as_str() {
        Some("step") => Some(format!("{} {}", line["at"], line["line"]["body"])),
        Some("waits") => Some(format!("{} {} waits", line["at"], line["type"])),
        _ => None,
    };
    lines.filter_map(tell).skip(1).collect()
}

pub(super) fn start(cluster: &mut SimulatedCluster, node: NodeName) {
    let timeouts = Timeouts { retry: Span::milliseconds(300), election: Span::milliseconds(300) };
    let terms = StartConfig {
        members: vec![node],
        timeouts,
        protocol_options: ProtocolOptions::default(),
        may_fail_reads: false,
    };
    cluster.start(node, &ServerProgram::Protocol(&PROTOCOLS[0]), &terms).unwrap();
}

/// Returns a cluster with a started server, and the trace of the run in memory.
pub(super) fn started_server() -> (SimulatedCluster, NodeName, Memory) {
    let (lines, memory) = TraceLines::in_memory();
    let mut trace = Trace::default();
    trace.add(Box::new(lines));
    let mut cluster = cluster_of_silent_nodes(trace);
    let server = NodeName::server(1);
    start(&mut cluster, server);
    (cluster, server, memory)
}

fn paused_server() -> (SimulatedCluster, NodeName, Memory) {
    let (mut cluster, server, memory) = started_server();
    cluster.pause(server, 1).unwrap();
    (cluster, server, memory)
}

#[test]
fn paused_node_gets_timers_and_control_messages_in_order() {
    let (mut cluster, server, memory) = paused_server();
    while cluster.run_next_event(Time(15_000)).unwrap() {}
    cluster.advance_time(Time(15_000)).unwrap();
    cluster.control(server, &Control::Members { servers: vec![server] }).unwrap();
    while cluster.run_next_event(Time(30_000)).unwrap() {}
    cluster.advance_time(Time(30_000)).unwrap();
    assert_eq!(cluster.resume(server).unwrap(), None);
    while cluster.run_next_event(Time(40_000)).unwrap() {}
    assert_eq!(
        steps_and_waits(&memory.text()),
        [
            r#"10000 "early" waits"#,
            r#"15000 "members" waits"#,
            r#"20000 "late" waits"#,
            r#"30000 {"id":"early","type":"timer"}"#,
            r#"30000 {"servers":["s1"],"type":"members"}"#,
            r#"30000 {"id":"late","type":"timer"}"#,
        ]
    );
}

/// That includes timers that were deferred, are due again since the node was resumed, and have not fired yet.
#[test]
fn timers_of_a_paused_node_die_with_it() {
    let (mut cluster, server, memory) = paused_server();
    while cluster.run_next_event(Time(15_000)).unwrap() {}
    cluster.resume(server).unwrap();
    cluster.die(server, Death::Killed).unwrap();
    assert!(!cluster.run_next_event(Time(60_000)).unwrap(), "nothing is due");
    assert_eq!(steps_and_waits(&memory.text()), [r#"10000 "early" waits"#]);
}

#[test]
fn uncompleted_operation_is_protocol_error_after_deadline() {
    let mut cluster = cluster_of_silent_nodes(Trace::default());
    let client = NodeName::client(1);
    start(&mut cluster, client);
    let operation = Operation::Get { key: "a".into() };
    let operation = cluster.invoke(client, operation, Span::seconds(10)).unwrap();
    while cluster.run_next_event(cluster.operation_deadline(operation)).unwrap() {}
    assert_eq!(cluster.take_completion(operation).unwrap(), None);
    let stop = cluster.never_completed(operation);
    assert_eq!(stop.verdict(), Verdict::NodeFault);
    assert_eq!(
        stop.to_string().lines().next(),
        Some("c1 never responded to `invoke` 2, although the operation's timeout has expired")
    );
}
