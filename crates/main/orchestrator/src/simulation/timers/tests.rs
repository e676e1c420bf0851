//! Tests the effect of a changed clock on timers that are set, and on operations in progress. No script can cause most
//! of these cases, because each command begins after the one before has ended.

use splitbrain_core::base::Time;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Death, Memory, Trace};
use splitbrain_core::wire::control::Control;

use super::*;
use crate::simulation::OperationId;
use crate::simulation::tests::{cluster_of_silent_nodes, start, started_server, steps_and_waits};

fn fault(text: &str) -> ClockFault {
    match text.split_once(' ').expect("two words") {
        ("rate", rate) => ClockFault::Rate { rate: rate.parse().unwrap() },
        ("jump", offset) => ClockFault::Jump { offset: offset.parse().unwrap() },
        (other, _) => panic!("there is no `{other}`"),
    }
}

fn advance_to(cluster: &mut SimulatedCluster, until: u64) {
    while cluster.run_next_event(Time(until)).unwrap() {}
    cluster.advance_time(Time(until)).unwrap();
}

/// Returns the shifted timers of a trace: the id, the microseconds after which it was due, and the microseconds for
/// which it was set.
fn shifts(memory: &Memory) -> Vec<(String, u64, u64)> {
    let trace = memory.text();
    let lines = trace.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let number = |value: &serde_json::Value| value.as_u64().expect("a number");
    lines
        .filter(|line| line["kind"] == "shifted")
        .map(|line| (line["timer"].as_str().unwrap().to_owned(), number(&line["after"]), number(&line["asked"])))
        .collect()
}

/// Returns the time of each step by the master's clock and by the node's.
fn times(memory: &Memory) -> Vec<(u64, u64)> {
    let trace = memory.text();
    let lines = trace.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let steps = lines.filter(|line| line["kind"] == "step");
    steps.map(|line| (line["at"].as_u64().unwrap(), line["line"]["now"].as_u64().unwrap())).collect()
}

fn shift(id: &str, after: u64, asked: u64) -> (String, u64, u64) {
    (id.to_owned(), after, asked)
}

/// The server has set its timers for 10 ms (`early`) and 20 ms (`late`, which it set first).
#[test]
fn jump_ahead_fires_overdue_timers_in_deadline_order() {
    let (mut cluster, server, memory) = started_server();
    advance_to(&mut cluster, 3_000);
    cluster.set_clock_fault(server, fault("jump +50ms"), 1).unwrap();
    advance_to(&mut cluster, 3_000);
    assert_eq!(
        steps_and_waits(&memory.text()),
        [r#"3000 {"id":"early","type":"timer"}"#, r#"3000 {"id":"late","type":"timer"}"#]
    );
    assert_eq!(times(&memory), [(0, 0), (3_000, 53_000), (3_000, 53_000)]);
    assert_eq!(shifts(&memory), [shift("early", 3_000, 10_000), shift("late", 3_000, 20_000)]);
}

#[test]
fn jump_back_delays_timers() {
    let (mut cluster, server, memory) = started_server();
    advance_to(&mut cluster, 3_000);
    cluster.set_clock_fault(server, fault("jump -2ms"), 1).unwrap();
    advance_to(&mut cluster, 30_000);
    assert_eq!(times(&memory), [(0, 0), (12_000, 10_000), (22_000, 20_000)]);
    assert_eq!(shifts(&memory), [shift("early", 12_000, 10_000), shift("late", 22_000, 20_000)]);
}

#[test]
fn pending_timers_follow_rate_changes() {
    let (mut cluster, server, memory) = started_server();
    advance_to(&mut cluster, 2_000);
    cluster.set_clock_fault(server, fault("rate 2"), 1).unwrap();
    advance_to(&mut cluster, 4_000);
    cluster.set_clock_fault(server, fault("rate 0.5"), 1).unwrap();
    advance_to(&mut cluster, 60_000);
    // 2 ms, then twice 2 ms, then half of what follows.
    assert_eq!(times(&memory), [(0, 0), (12_000, 10_000), (32_000, 20_000)]);
}

#[test]
fn punctual_timer_is_not_shifted() {
    let (mut cluster, server, memory) = started_server();
    cluster.set_clock_fault(server, fault("rate 2"), 1).unwrap();
    advance_to(&mut cluster, 1_000);
    cluster.set_clock_fault(server, fault("jump -1ms"), 1).unwrap();
    cluster.set_clock_fault(server, fault("rate 1"), 1).unwrap();
    advance_to(&mut cluster, 60_000);
    assert_eq!((times(&memory), shifts(&memory)), (vec![(0, 0), (10_000, 10_000), (20_000, 20_000)], vec![]));
}

#[test]
fn clock_fault_does_not_move_deferred_timers() {
    let (mut cluster, server, memory) = started_server();
    cluster.pause(server, 1).unwrap();
    advance_to(&mut cluster, 12_000);
    cluster.set_clock_fault(server, fault("jump -11ms"), 2).unwrap();
    advance_to(&mut cluster, 20_000);
    cluster.resume(server).unwrap();
    // The timer `early` is due already, but has not fired yet.
    cluster.set_clock_fault(server, fault("jump -1ms"), 3).unwrap();
    advance_to(&mut cluster, 40_000);
    assert_eq!(
        steps_and_waits(&memory.text()),
        [r#"10000 "early" waits"#, r#"20000 {"id":"early","type":"timer"}"#, r#"32000 {"id":"late","type":"timer"}"#]
    );
    assert_eq!(shifts(&memory), [shift("late", 32_000, 20_000)], "that it was paused is no matter of its clock");
}

#[test]
fn clock_survives_restarts() {
    let (mut cluster, server, memory) = started_server();
    cluster.set_clock_fault(server, fault("rate 2"), 1).unwrap();
    cluster.die(server, Death::Killed).unwrap();
    advance_to(&mut cluster, 100_000);
    start(&mut cluster, server);
    advance_to(&mut cluster, 200_000);
    assert_eq!(times(&memory), [(0, 0), (100_000, 200_000), (105_000, 210_000), (110_000, 220_000)]);
}

/// At 1.5 ms, the slow clock has shown the same time since 1 ms. The timer must not be due in the past.
#[test]
fn zero_timer_fires_at_once_on_slow_clock() {
    let (mut cluster, server, memory) = started_server();
    cluster.set_clock_fault(server, fault("rate 0.001"), 1).unwrap();
    advance_to(&mut cluster, 1_500);
    cluster.set_timer(server, "now".into(), Span(0));
    advance_to(&mut cluster, 3_000);
    assert_eq!((times(&memory), shifts(&memory)), (vec![(0, 0), (1_500, 1)], vec![]));
}

#[test]
fn a_deadline_beyond_the_end_of_time_is_never_reached() {
    let (mut cluster, server, _) = started_server();
    for change in ["rate 1000", "jump +1000000s", "rate 0.001", "jump -1s"] {
        cluster.set_clock_fault(server, fault(change), 1).unwrap();
        cluster.set_timer(server, "never".into(), Span(u64::MAX));
        let later = cluster.now().0 + 1_000_000;
        advance_to(&mut cluster, later);
    }
    assert!(cluster.node(server).timers.contains_key("never"));
}

/// Returns a cluster in which a client with a changed clock has begun an operation at time 0, with a limit of 10 s.
fn operation_by_a_clock(changes: &[&str]) -> (SimulatedCluster, NodeName, OperationId) {
    let mut cluster = cluster_of_silent_nodes(Trace::default());
    let client = NodeName::client(1);
    start(&mut cluster, client);
    for change in changes {
        cluster.set_clock_fault(client, fault(change), 1).unwrap();
    }
    let operation = cluster.invoke(client, Operation::Get { key: "a".into() }, Span::seconds(10)).unwrap();
    (cluster, client, operation)
}

#[test]
fn client_timeout_follows_its_own_clock() {
    for (changes, seconds) in
        [(&[][..], 10), (&["rate 2"], 5), (&["rate 0.1"], 100), (&["jump +7s"], 10), (&["jump +7s", "rate 2"], 5)]
    {
        let (cluster, _, operation) = operation_by_a_clock(changes);
        assert_eq!(cluster.operation_deadline(operation), Time(seconds * 1_000_000 + 1_000), "{changes:?}");
    }
}

#[test]
fn operation_deadline_moves_only_with_clock() {
    let (mut cluster, client, operation) = operation_by_a_clock(&[]);
    advance_to(&mut cluster, 4_000_000);
    cluster.set_clock_fault(client, fault("rate 2"), 1).unwrap();
    assert_eq!(cluster.operation_deadline(operation), Time(7_001_000));
    cluster.set_clock_fault(client, fault("jump -4s"), 1).unwrap();
    assert_eq!(cluster.operation_deadline(operation), Time(9_001_000));
    advance_to(&mut cluster, 5_000_000);
    cluster.set_clock_fault(client, fault("jump +1min"), 1).unwrap();
    assert_eq!(cluster.operation_deadline(operation), Time(5_001_000), "it is over");
    advance_to(&mut cluster, 60_000_000);
    assert_eq!(cluster.operation_deadline(operation), Time(5_001_000), "and stays so");
}

/// Stands for the end of the run in the results of `idle_lines`.
const END: usize = usize::MAX;

/// Returns the warnings about clock faults that had no effect. Each is the line of the order that gave the warning, or
/// [`END`], and the line of the fault.
fn idle_lines(
    orders: &[(usize, &str)],
    between: impl Fn(&mut SimulatedCluster, NodeName, usize),
) -> Vec<(usize, usize)> {
    let (mut cluster, server, _) = started_server();
    advance_to(&mut cluster, 100_000);
    let mut told = Vec::new();
    for (line, text) in orders {
        let idle = cluster.set_clock_fault(server, fault(text), *line).unwrap();
        told.extend(idle.iter().map(|idle| (*line, idle.line)));
        between(&mut cluster, server, *line);
    }
    told.extend(cluster.unused_faults().iter().map(|idle| (END, idle.line)));
    told
}

fn nothing(_: &mut SimulatedCluster, _: NodeName, _: usize) {}

fn time_passes(cluster: &mut SimulatedCluster, _: NodeName, _: usize) {
    let later = cluster.now().0 + 1_000;
    advance_to(cluster, later);
}

fn it_steps(cluster: &mut SimulatedCluster, server: NodeName, line: usize) {
    time_passes(cluster, server, line);
    cluster.control(server, &Control::Members { servers: vec![server] }).unwrap();
}

#[test]
fn unseen_clock_fault_is_reported_when_replaced_or_at_end() {
    assert_eq!(idle_lines(&[(1, "rate 2"), (2, "rate 3")], nothing), [(2, 1), (END, 2)]);
    assert_eq!(idle_lines(&[(1, "rate 2"), (2, "rate 1")], nothing), [(2, 1)]);
    assert_eq!(idle_lines(&[(1, "jump +1s"), (2, "jump -1s")], time_passes), [(2, 1)]);
    assert_eq!(idle_lines(&[(1, "jump +1s"), (2, "rate 2")], time_passes), [(END, 1), (END, 2)]);
}

/// If time passes while a rate is in force, the clock stays wrong after it. So a later step may still show an effect.
#[test]
fn rate_fault_stays_pending_while_its_drift_remains() {
    assert_eq!(idle_lines(&[(1, "rate 2"), (2, "rate 1")], time_passes), [(END, 1)]);
    let a_step_at_the_end = |cluster: &mut SimulatedCluster, server, line| match line {
        2 => it_steps(cluster, server, line),
        _ => time_passes(cluster, server, line),
    };
    assert!(idle_lines(&[(1, "rate 2"), (2, "rate 1")], a_step_at_the_end).is_empty());
}

#[test]
fn clock_fault_seen_by_step_is_not_reported() {
    let orders = [(1, "rate 2"), (2, "rate 3"), (3, "jump +1s"), (4, "jump -2s"), (5, "rate 1")];
    assert!(idle_lines(&orders, it_steps).is_empty());
}

/// The server is paused and takes no step, so that only the timer can show the fault.
#[test]
fn clock_fault_that_shifts_timer_is_not_reported() {
    let pause_for = |span: u64| {
        move |cluster: &mut SimulatedCluster, server, _: usize| {
            cluster.set_timer(server, "a".into(), Span(2_000));
            cluster.pause(server, 9).unwrap();
            let until = cluster.now().0 + span;
            advance_to(cluster, until);
        }
    };
    assert_eq!(idle_lines(&[(1, "rate 2")], pause_for(900)), [(END, 1), (END, 9)]);
    assert!(idle_lines(&[(1, "rate 2")], pause_for(1_000)).is_empty());
}

#[test]
fn neutral_clock_fault_is_reported_at_once() {
    let orders = [(1, "rate 1"), (2, "jump +0s"), (3, "rate 2"), (4, "rate 2"), (5, "jump -0s")];
    assert_eq!(idle_lines(&orders, nothing), [(1, 1), (2, 2), (4, 4), (5, 5), (END, 3)]);
    let back = idle_lines(&[(1, "jump -1s"), (2, "jump -1s")], nothing);
    assert_eq!(back, [(2, 2), (END, 1)], "it shows 0 already");
}
