//! Tests the search of a scope: its reduction loses nothing, correct servers hold, and wrong ones are found.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use splitbrain::{Cluster, Scope, ScopeEnd, ScopeOutcome};
use splitbrain_commands::{Command, TABLE};
use splitbrain_core::base::{NodeName, SystemError, Time, Verdict};
use splitbrain_core::machine::{Input, Machine, Message, Outputs, Setup, Violation};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer};
use splitbrain_core::wire::ServerRole;
use splitbrain_explore::planted::PlantedBug;
use splitbrain_explore::{
    FirstFailure, LiveRun, RunEnd, ScopeSearch, ScopeSubject, ServerInvariant, ServersUnderTest, StateView,
    drive_schedule, run_schedule, search_scope,
};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::client::{ConsensusSession, EventualSession};
use splitbrain_protocols::gossip::{self, GossipServer};
use splitbrain_protocols::multi_paxos::{self, PaxosServer};
use splitbrain_protocols::raft::{self, RaftServer};
use splitbrain_protocols::replicated::{Store, respond};
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};
use splitbrain_script::LineParser;
use test_series::{one_of, runs_all_cases};

use crate::support::binary::{Run, golden};
use crate::support::project::{Project, quoted};

const fn scope(servers: u8, operations: u8, faults: u8) -> Scope {
    Scope { servers, operations, faults }
}

/// Searches a scope. Returns the outcome, and the states in which its schedules end.
fn searched(
    servers: ServersUnderTest,
    scope: Scope,
    invariants: &[ServerInvariant],
) -> (ScopeOutcome, BTreeSet<String>) {
    let ends = Mutex::new(BTreeSet::new());
    let at_end = &|run: &LiveRun| _ = ends.lock().unwrap().insert(state_of(run));
    let (view, interruption) = (StateView::of_included(servers), &Interruption::default());
    let subject = ScopeSubject { servers, view, invariants, interruption, at_end };
    let (outcome, _) = search_scope(&ScopeSearch { scope, subject, jobs: 1, report: &|_| {} });
    (outcome, ends.into_inner().unwrap())
}

/// Returns the machines, disks and timers of all servers, and the sessions of all clients.
fn state_of(run: &LiveRun) -> String {
    fn shown<M: std::fmt::Debug + 'static>(machine: &dyn std::any::Any) -> Option<String> {
        machine.downcast_ref::<M>().map(|machine| format!("{machine:?}"))
    }
    let views = [
        shown::<RaftServer>,
        shown::<PaxosServer>,
        shown::<GossipServer>,
        shown::<Diarist>,
        shown::<ConsensusSession>,
        shown::<EventualSession>,
    ];
    let of_node = |name| {
        let mut hasher = DefaultHasher::new();
        run.cluster().hash_surroundings(name, &mut hasher);
        let machine = run.cluster().machine(name).unwrap();
        let text = views.iter().find_map(|view| view(machine)).unwrap();
        // The master numbers its calls over all nodes, and a client only repeats the number in its answer.
        let text =
            text.split_inclusive(", ").map(|field| field.split("invocation: ").next().unwrap()).collect::<String>();
        format!("{name}: {text} {:x}\n", hasher.finish())
    };
    run.cluster().node_names().into_iter().map(of_node).collect()
}

/// One run of a search without any reduction, and without the code of the search under test.
struct BruteRun<'r> {
    parser: LineParser<Arc<dyn Command>>,
    run: &'r mut LiveRun,
    protocol: &'static Protocol,
    /// The operations and faults that are left.
    left: Scope,
    begun: u8,
    clients: u32,
    /// Each choice of the run, with the number of its alternatives.
    choices: &'r mut Vec<(usize, usize)>,
    depth: usize,
    loss: LossOfWrites,
}

/// An observer that notes whether the last crash has lost a write.
#[derive(Clone, Default)]
struct LossOfWrites(Rc<Cell<bool>>);

impl Observer for LossOfWrites {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Node(_, NodeEvent::Died { losses, .. }) = event {
            self.0.set(!losses.is_empty());
        }
        Ok(())
    }
}

/// Returns the states without messages under way that any order of any transitions reaches, and the number of runs.
fn brute_force(protocol: &'static Protocol, scope: Scope) -> (BTreeSet<String>, u64) {
    let (mut ends, mut choices) = (BTreeSet::new(), Vec::new());
    for runs in 1.. {
        let loss = LossOfWrites::default();
        let mut driver = |run: &mut LiveRun| {
            let (choices, loss) = (&mut choices, loss.clone());
            let parser = LineParser::new(&TABLE);
            BruteRun { run, parser, protocol, left: scope, begun: 0, clients: 0, choices, depth: 0, loss }.go(&mut ends)
        };
        let watch = |_: &FirstFailure| Some(Box::new(loss.clone()) as Box<dyn Observer>);
        let (script, flaw) = drive_schedule(&mut driver, protocol, &Interruption::default(), &watch);
        assert_eq!(flaw, None, "{script}");
        while choices.pop_if(|(taken, count)| *taken + 1 == *count).is_some() {}
        let Some((taken, _)) = choices.last_mut() else { return (ends, runs) };
        *taken += 1;
    }
    unreachable!("the scope is finite")
}

impl BruteRun<'_> {
    fn execute(&mut self, lines: &str) -> Result<(), RunEnd> {
        for line in lines.lines() {
            let statement = self.parser.parse_line(1, line).expect("a valid line").expect("a command");
            self.run.perform_line(statement.into())?;
        }
        Ok(())
    }

    fn has_consensus(&self) -> bool {
        self.protocol.consistency == Consistency::Consensus
    }

    fn servers(&self) -> impl Iterator<Item = NodeName> + Clone + use<> {
        (1..=u32::from(self.left.servers)).map(NodeName::server)
    }

    fn links(&self) -> BTreeSet<(NodeName, NodeName)> {
        self.run.cluster().held_messages().map(|message| (message.from, message.to)).collect()
    }

    fn choose<T>(&mut self, mut options: Vec<T>) -> Option<T> {
        if self.depth == self.choices.len() && !options.is_empty() {
            self.choices.push((0, options.len()));
        }
        self.depth += 1;
        self.choices.get(self.depth - 1).map(|(taken, _)| options.swap_remove(*taken))
    }

    fn go(mut self, ends: &mut BTreeSet<String>) -> Result<(), RunEnd> {
        let (Scope { servers, operations, .. }, nominate) =
            (self.left, if self.has_consensus() { "nominate s1\n" } else { "" });
        self.execute(&format!(
            "cluster servers={servers} clients={operations}\ndelay * * 0ms\n{nominate}wait 10ms\nhold * *"
        ))?;
        loop {
            if self.links().is_empty() {
                ends.insert(state_of(self.run));
            }
            let deliveries = self.links().into_iter().map(|(from, to)| Choice::Deliver(from, to));
            let options = deliveries.chain(self.operations()).chain(self.faults()).collect();
            match self.choose(options) {
                Some(Choice::Deliver(from, to)) => self.deliver(from, to)?,
                Some(Choice::Begin(client, server, operation)) => self.begin(client, server, &operation)?,
                Some(Choice::Fault(lines)) => {
                    self.left.faults -= 1;
                    self.execute(&lines)?;
                }
                // This ends the run without letting time pass.
                None => return Err(RunEnd::Failure),
            }
            self.restart_and_answer()?;
        }
    }

    fn operations(&self) -> Vec<Choice> {
        let mut choices = Vec::new();
        let clients = (1..=self.clients + 1).map(NodeName::client).filter(|_| self.left.operations > 0);
        for client in clients.filter(|client| !self.run.runner.is_busy(*client)) {
            let (put, get) = (format!("put {client} x v{}", self.begun + 1), format!("get {client} x"));
            for operation in std::iter::once(put).chain((self.begun > 0).then_some(get)) {
                choices.extend(self.servers().map(|server| Choice::Begin(client, server, operation.clone())));
            }
        }
        choices
    }

    fn faults(&self) -> Vec<Choice> {
        let between_servers = self.links().into_iter().filter(|(from, _)| from.is_server());
        let losses = between_servers.map(|(from, to)| format!("cut {from} -> {to}\nmend {from} -> {to}"));
        let crashes = self.servers().map(|server| format!("crash {server}"));
        let nominations = self.servers().filter(|_| self.has_consensus()).map(|server| format!("nominate {server}"));
        let timeout = |node| Some(format!("clock {node} jump +{}", self.run.cluster().time_to_timer(node)?));
        let timeouts = self.run.cluster().node_names().into_iter().filter_map(timeout);
        let all = losses.chain(crashes).chain(nominations).chain(timeouts);
        all.filter(|_| self.left.faults > 0).map(Choice::Fault).collect()
    }

    fn begin(&mut self, client: NodeName, server: NodeName, operation: &str) -> Result<(), RunEnd> {
        (self.left.operations, self.begun) = (self.left.operations - 1, self.begun + 1);
        self.clients = self.clients.max(client.number);
        self.execute(&format!("leave {client}\njoinClient {client} {server}\nasync o{} = {operation}", self.begun))?;
        self.deliver(client, server)
    }

    /// Delivers a message, perhaps with a crash after a message that the protocol sends before its sync.
    fn deliver(&mut self, from: NodeName, to: NodeName) -> Result<(), RunEnd> {
        let may_lead = self.run.cluster().reported_status(to).role != Some(ServerRole::Follower);
        let early = match self.protocol.name {
            "raft" => Some("append").filter(|_| may_lead),
            "multi-paxos" => Some("accept").filter(|_| may_lead),
            "gossip" => Some("write").filter(|_| !from.is_server()),
            _ => None,
        };
        let order = |other| Some(format!("crash {to} when sends {} to {other}", early?));
        let orders = self.servers().filter(|other| *other != to && self.left.faults > 0).filter_map(order);
        let order = self.choose(std::iter::once(None).chain(orders.map(Some)).collect()).flatten();
        order.iter().try_for_each(|order| self.execute(order))?;
        self.execute(&format!("deliver next 1 {from} -> {to}"))?;
        self.left.faults -= u8::from(order.is_some());
        // A scope has crashes within a step only between a write and its sync.
        let is_outside = order.is_some() && (self.run.cluster().is_alive(to) || !self.loss.0.get());
        if is_outside { Err(RunEnd::Failure) } else { Ok(()) }
    }

    fn restart_and_answer(&mut self) -> Result<(), RunEnd> {
        if let Some(dead) = self.servers().find(|server| !self.run.cluster().is_alive(*server)) {
            self.execute(&format!("release * -> {dead}\nhold * -> {dead}\nrestart {dead}"))?;
        }
        while let Some((from, to)) = self.links().into_iter().find(|(_, to)| !to.is_server()) {
            self.execute(&format!("deliver next 1 {from} -> {to}"))?;
        }
        Ok(())
    }
}

enum Choice {
    Deliver(NodeName, NodeName),
    Begin(NodeName, NodeName, String),
    Fault(String),
}

/// A message that is passed on so many more times.
#[derive(Clone, Copy, Debug)]
struct Rumour(u8);

impl Message for Rumour {
    fn kinds() -> &'static [&'static str] {
        &["rumour"]
    }

    fn kind(&self) -> &'static str {
        "rumour"
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend(format!(r#"{{"type":"rumour","hops":{}}}"#, self.0).bytes());
    }

    fn decode(_kind: &str, _body: &str) -> Option<serde_json::Result<Self>> {
        None
    }
}

/// A server whose state is the history of its inputs. Each request starts a rumour, which reaches the others both
/// directly and through the third server.
#[derive(Debug)]
struct Diarist {
    others: Vec<NodeName>,
    inputs: Vec<String>,
    /// How often a rumour is passed on.
    hops: u8,
}

impl Diarist {
    fn new(setup: &Setup, hops: u8) -> Self {
        let others = setup.servers.iter().copied().filter(|server| *server != setup.name).collect();
        Self { others, inputs: Vec::new(), hops }
    }
}

impl Machine for Diarist {
    type Peer = Rumour;

    fn step(&mut self, _now: Time, input: Input<'_, Rumour>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.inputs.push(format!("{input:?}"));
        let (from, hops) = match input {
            Input::Request { from, .. } => (from, self.hops),
            Input::Peer { from, message: Rumour(hops @ 1..) } => (from, hops - 1),
            _ => return Ok(()),
        };
        self.others.iter().filter(|to| **to != from).for_each(|to| outputs.send_message(*to, Rumour(hops)));
        Ok(())
    }
}

const fn diaries(server: &'static splitbrain_protocols::MakeServer) -> Protocol {
    let summary = "servers note their inputs";
    Protocol { name: "diaries", summary, consistency: Consistency::Eventual, message_types: || &["rumour"], server }
}

static PASSED_ON: Protocol = diaries(&|setup| Box::new(Diarist::new(&setup, 1)));
static TOLD_ONCE: Protocol = diaries(&|setup| Box::new(Diarist::new(&setup, 0)));

fn assert_same_ends(protocol: &'static Protocol, scope: Scope) {
    let ((outcome, reduced), (all, runs)) = (searched(protocol.into(), scope, &[]), brute_force(protocol, scope));
    // Servers that answer no client leave the search undecided, although it is complete.
    assert!(outcome.progress.complete == Some(scope) && !matches!(outcome.end, ScopeEnd::Fails(_)), "{outcome}");
    let schedules = outcome.progress.schedules;
    println!("{} {scope}: {} ends, {schedules} schedules, {runs} runs by brute force", protocol.name, all.len());
    assert_eq!(all.difference(&reduced).next(), None, "{} {scope}: the search misses a state", protocol.name);
    assert_eq!(reduced.difference(&all).next(), None, "{} {scope}: the search invents a state", protocol.name);
    assert!(schedules < runs || schedules < 10, "{} {scope}: nothing is reduced", protocol.name);
}

#[test]
#[ignore = "slow"]
fn nodes_have_the_same_histories_of_inputs_as_by_brute_force() {
    assert_same_ends(&PASSED_ON, scope(3, 1, 0));
    assert_same_ends(&TOLD_ONCE, scope(2, 2, 0));
    assert_same_ends(&TOLD_ONCE, scope(3, 1, 1));
    assert_same_ends(&PASSED_ON, scope(3, 1, 1));
    assert_same_ends(&TOLD_ONCE, scope(3, 2, 0));
}

#[test]
#[ignore = "slow"]
fn included_servers_end_in_the_same_states_as_by_brute_force() {
    assert_same_ends(&gossip::PROTOCOL, scope(3, 1, 1));
    assert_same_ends(&gossip::PROTOCOL, scope(2, 2, 0));
    assert_same_ends(&raft::PROTOCOL, scope(3, 1, 0));
    assert_same_ends(&multi_paxos::PROTOCOL, scope(3, 1, 0));
    assert_same_ends(&raft::PROTOCOL, scope(2, 1, 1));
    if runs_all_cases() {
        assert_same_ends(&gossip::PROTOCOL, scope(2, 2, 1));
        assert_same_ends(&gossip::PROTOCOL, scope(3, 1, 2));
        assert_same_ends(&raft::PROTOCOL, scope(2, 2, 0));
        assert_same_ends(&multi_paxos::PROTOCOL, scope(2, 1, 1));
    }
}

/// An invariant turns persistent sets off. This reaches scopes that are too large for brute force.
#[test]
#[ignore = "slow"]
fn persistent_sets_prune_states_but_no_terminal_state() {
    let scope = scope(3, 1, 1);
    let always = [ServerInvariant::new("always", |_: &[(NodeName, &RaftServer)]| Ok(()))];
    let (reduced, ends) = searched((&raft::PROTOCOL).into(), scope, &[]);
    let (whole, all_ends) = searched((&raft::PROTOCOL).into(), scope, &always);
    assert_eq!(reduced.assert_holds(), whole.assert_holds());
    assert!(ends == all_ends && reduced.progress.states < whole.progress.states, "{reduced}{whole}");
}

/// Nominating the leader changes nothing, and must not look like a schedule that runs in a circle.
#[test]
fn a_fault_without_effect_is_no_endless_exchange() {
    let faults = if runs_all_cases() { 3 } else { 2 };
    searched((&raft::PROTOCOL).into(), scope(1, 1, faults), &[]).0.assert_holds();
}

fn explored(arguments: &str) -> String {
    let words = shlex::split(arguments).unwrap();
    let arguments: Vec<_> = ["explore"].into_iter().chain(words.iter().map(String::as_str)).collect();
    golden(&Run::start(&arguments, "").end())
}

#[test]
#[ignore = "slow"]
fn correct_servers_hold_with_the_same_count_on_any_number_of_threads() {
    for Protocol { name, .. } in PROTOCOLS {
        let with = |jobs| explored(&format!("--protocol {name} --scope servers=2,operations=1,faults=1 --jobs {jobs}"));
        let alone = with(1);
        assert!(alone.starts_with("exit code: 0") && alone.contains(" schedules in this scope passed\n"), "{alone}");
        assert_eq!(alone, with(3));
    }
}

#[test]
#[ignore = "slow"]
fn planted_bugs_are_found_with_scripts_that_fail_only_with_them() {
    for name in ["raft-forgets-entries", "paxos-forgets-accepted", "gossip-never-stabilizes", "paxos-never-pulls"] {
        let bug = PlantedBug::named(name).unwrap();
        let ScopeEnd::Fails(found) = searched(bug.into(), scope(3, 1, 1), &[]).0.end else {
            panic!("{name} is missed")
        };
        let flaw_of = |servers: ServersUnderTest| {
            run_schedule(&found.script, servers, &Interruption::default()).failure.map(splitbrain::Flaw::from)
        };
        assert_eq!(flaw_of(bug.into()), Some(found.flaw.clone()), "{name}");
        assert_eq!(flaw_of(Protocol::named(bug.protocol.name).unwrap().into()), None, "{name}");
    }
}

#[test]
#[ignore = "slow"]
fn a_failure_is_the_same_on_any_number_of_threads() {
    let folder = Project::new();
    let out = quoted(&folder);
    let with =
        |jobs| explored(&format!("--plant gossip-never-stabilizes --scope --format json --jobs {jobs} --out {out}"));
    let alone = with(1);
    assert!(alone.starts_with("exit code: 1") && alone.contains(r#""result":"fails""#), "{alone}");
    assert_eq!(alone, with(3));
}

#[test]
fn incomplete_search_gives_no_verdict() {
    let output = explored("--scope servers=5,operations=4,faults=4 --wall-limit 1 --jobs 1");
    assert!(output.starts_with("exit code: 5") && output.contains("the rest were not run"), "{output}");
    assert!(!output.contains("all "), "{output}");
}

#[test]
fn invalid_scope_is_rejected() {
    for (arguments, reason) in [
        ("--scope servers=6", "the number of servers in a scope must be between 1 and 5"),
        ("--scope operations=0", "the number of operations in a scope must be between 1 and 4"),
        ("--scope faults=999", "the number of faults in a scope must be between 0 and 4"),
        ("--scope faults=1,faults=2", "`faults` is given twice"),
        ("--scope clients=2", "invalid bound `clients=2`"),
        ("--scope --seeds 1..9", "cannot be used with '--seeds"),
        ("--scope --shard 1/2", "cannot be used with '--shard"),
        ("--scope --run true", "cannot be used with '--run"),
        ("--scope --script README.md", "cannot be used with:\n  [SCRIPT]"),
    ] {
        let output = explored(arguments);
        assert!(output.starts_with("exit code: 2") && output.contains(reason), "{output}");
    }
}

/// A server without peers, which persists its operations if it is careful.
#[derive(Debug, Default)]
struct Notebook {
    store: Store,
    is_careful: bool,
}

impl Machine for Notebook {
    type Peer = std::convert::Infallible;

    fn step(&mut self, _now: Time, input: Input<'_, Self::Peer>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            Input::Start { records } => {
                records.iter().for_each(|record| _ = self.store.apply(&serde_json::from_slice(record).unwrap()));
            }
            Input::Request { from, request } => {
                if self.is_careful {
                    outputs.persist(serde_json::to_vec(&request.operation()).unwrap());
                }
                respond(request.id(from), &self.store.apply(&request.operation()), outputs);
            }
            _ => {}
        }
        Ok(())
    }
}

fn careful_notebooks() -> Cluster {
    Cluster::new(|_| Notebook { is_careful: true, ..Notebook::default() })
}

#[test]
fn a_machine_of_the_user_holds_or_fails_with_a_script() {
    let faults = 2 / one_of(2) as u8;
    assert!(careful_notebooks().explore_scope(scope(1, 2, faults)).assert_holds() > 10 * u64::from(faults));
    let careless = Cluster::new(|_| Notebook::default()).with_debug_state::<Notebook>();
    let outcome = careless.explore_scope(scope(1, 2, 2));
    assert_eq!(outcome.progress.complete, Some(scope(1, 2, 0)), "{outcome}");
    let ScopeEnd::Fails(found) = outcome.end else { panic!("{outcome}") };
    assert!(found.script.contains("crash s1\n"), "{found}");
    assert_eq!(careless.run(&found.script).verdict, Verdict::Failed);
}

/// The invariant is broken only in the middle of a schedule, and only in one order of two steps that commute.
#[test]
fn an_invariant_is_checked_in_every_state() {
    let heard = |(_, server): &(NodeName, &Diarist)| server.inputs.iter().any(|input| input.contains("Rumour"));
    let in_order = move |servers: &[(NodeName, &Diarist)]| {
        let has_begun = servers[0].1.inputs.iter().any(|input| input.contains("Request"));
        let is_ahead = servers.len() == 3 && has_begun && heard(&servers[2]) && !heard(&servers[1]);
        if is_ahead { Err("s3 is ahead of s2".to_owned()) } else { Ok(()) }
    };
    let cluster = Cluster::new(|setup| Diarist::new(&setup, 0)).with_invariant("in order", in_order);
    let outcome = cluster.explore_scope(scope(3, 1, 0));
    let ScopeEnd::Fails(found) = &outcome.end else { panic!("{outcome}") };
    assert!(cluster.run(&found.script).reported.starts_with("failed: in order: s3 is ahead of s2"), "{found}");
}

/// A server that starts a rumour at its first request, and sends every rumour back.
#[derive(Debug)]
struct Echo {
    has_begun: bool,
}

impl Machine for Echo {
    type Peer = Rumour;

    fn step(&mut self, _now: Time, input: Input<'_, Rumour>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            Input::Request { from, request } => {
                if !std::mem::replace(&mut self.has_begun, true) {
                    outputs.send_message(NodeName::server(2), Rumour(0));
                }
                let mut store = Store::default();
                store.apply(&Operation::Put { key: Value::text("x"), value: Value::text("v1") });
                respond(request.id(from), &store.apply(&request.operation()), outputs);
            }
            Input::Peer { from, message } => outputs.send_message(from, *message),
            _ => {}
        }
        Ok(())
    }
}

#[test]
fn a_search_of_the_library_says_why_it_is_incomplete() {
    let reason = |cluster: Cluster, scope| match cluster.explore_scope(scope).end {
        ScopeEnd::Incomplete(reason) => reason,
        end => panic!("{end:?}"),
    };
    assert_eq!(reason(careful_notebooks(), scope(9, 1, 0)), "the number of servers in a scope must be between 1 and 5");
    let soliloquy = Cluster::new(|setup| Diarist { others: vec![setup.name], inputs: Vec::new(), hops: 0 });
    assert!(reason(soliloquy, scope(1, 1, 0)).contains("sent a message to itself"));
    let endless = Cluster::new(|_| Echo { has_begun: false }).with_debug_state::<Echo>();
    assert!(reason(endless, scope(2, 1, 0)).contains("exchange messages endlessly"));
}
