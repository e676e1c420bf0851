//! Runs random schedules of faults with consensus, and checks all [invariants](splitbrain_protocols::invariants) after
//! every step.
//!
//! `SPLITBRAIN_SCHEDULES=100000 cargo test --lib invariant_tests` runs that many schedules of each protocol.
//! `SPLITBRAIN_FIRST_SCHEDULE` is the first seed.

use std::any::Any;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use splitbrain_core::base::{Draw, Incarnation, NodeName, Rng, SystemError, Time};
use splitbrain_core::fault::DiskFault;
use splitbrain_core::machine::{AnyInput, AnyMachine, DecodeError, InputError, Outputs, Payload, Setup};
use splitbrain_core::trace::{Death, Event, EventHeader, Interest, Measure, NodeEvent, Observer, ServerActivity};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Inspect, InspectOk, ReadMode};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::invariants::{
    Checker, Invariant, InvariantViolation, ProtocolUnderTest, ServerLife, ServerState, server_index,
};
use splitbrain_protocols::multi_paxos::{self, MultiPaxos};
use splitbrain_protocols::raft::{self, Raft};
use splitbrain_protocols::{BuggyServer, Protocol};
use test_series::one_of;

use crate::action::{Action, ClusterSetup};
use crate::failing_schedule::FailingSchedule;
use crate::nemesis::machines::{draw_cluster, draw_schedule};
use crate::plan::Plan;
use crate::planted::{BUGS, COUNTS_LEARNERS};
use crate::run::failure::{FailureCause, FirstFailure, ScheduleFailure};
use crate::run::{ScheduleOutcome, ServersUnderTest, run_watched_schedule};
use crate::shrink::Counterexample;

/// How many schedules of each protocol are run, unless `SPLITBRAIN_SCHEDULES` is set.
const SCHEDULES: u64 = 1_000;
/// How many schedules are run with a bug at most, until it breaks its invariant.
const SCHEDULES_WITH_A_BUG: u64 = 1_000;
/// Bugs that break their invariant in few schedules, each with the first seed that does. Earlier seeds would only take
/// time.
const FIRST_SEEDS: [(&str, u64); 3] =
    [("raft-truncates-always", 2_011), ("raft-counts-learners", 8), ("paxos-reads-alone", 12)];

/// Counts what happened in the runs. Invariants that hold because nothing happens prove nothing.
#[derive(Clone, Copy, Debug, Default)]
struct RunCounts {
    /// The entries that were chosen.
    chosen: usize,
    /// The requests that were answered.
    answered: usize,
    /// The gets that were answered without a block.
    reads: usize,
    /// The incarnations that ended.
    deaths: usize,
    /// The servers that have lost their disks.
    learners: usize,
}

/// An observer that checks invariants, and records the first one that does not hold.
struct InvariantChecker<S: ProtocolUnderTest> {
    checker: Checker<S>,
    servers: Vec<CheckedServer<S>>,
    found: FirstFailure,
    has_stopped: bool,
    counts: Rc<RefCell<RunCounts>>,
}

/// What the checks need to know of a server beside its state.
struct CheckedServer<S: ProtocolUnderTest> {
    /// The incarnation that begins with the next step, if one does.
    begins: Option<Incarnation>,
    /// Whether the disk holds nothing.
    is_disk_empty: bool,
    /// Whether the last death has lost everything that was not synced.
    lost_all_unsynced: bool,
    /// Whether the disk has records of an earlier incarnation that no sync has covered yet.
    has_unsynced_past: bool,
    /// The state of the server when it last produced output.
    flushed: Rc<ServerState<S>>,
    /// The states since then.
    held: Vec<Rc<ServerState<S>>>,
    /// States that wait for the disk, in order.
    delayed: VecDeque<DelayedState<S>>,
}

/// A state that takes effect only after earlier syncs.
enum DelayedState<S: ProtocolUnderTest> {
    /// These states are durable after the next sync.
    Synced(Vec<Rc<ServerState<S>>>),
    /// Messages that depend on this state are sent, so that others can see it.
    Shown(Rc<ServerState<S>>),
}

impl<S: ProtocolUnderTest> InvariantChecker<S> {
    fn new(servers: usize, reads: ReadMode, found: &FirstFailure, counts: &Rc<RefCell<RunCounts>>) -> Self {
        let server = || CheckedServer {
            begins: None,
            is_disk_empty: true,
            lost_all_unsynced: true,
            has_unsynced_past: false,
            flushed: Rc::default(),
            held: Vec::new(),
            delayed: VecDeque::new(),
        };
        Self {
            checker: Checker::new(servers, reads),
            servers: (0..servers).map(|_| server()).collect(),
            found: found.clone(),
            has_stopped: false,
            counts: Rc::clone(counts),
        }
    }

    /// Runs a check, unless checking has stopped, as it does after the first violation.
    fn check(&mut self, check: impl FnOnce(&mut Self) -> Result<(), InvariantViolation>) {
        if self.has_stopped {
            return;
        }
        if let Err(InvariantViolation { invariant, found }) = check(self) {
            self.has_stopped = true;
            self.found.note_at(Time(0), ScheduleFailure::new(FailureCause::Check, &format!("{invariant:?}"), found));
        }
    }

    /// Checks the state of a server after a step. `writes` is whether the step has written to the disk.
    fn step(&mut self, index: usize, machine: &dyn Any, writes: bool) -> Result<(), InvariantViolation> {
        let batching = machine.downcast_ref::<BatchingServer>();
        let machine = batching.map_or(machine, |server| server.correct.as_any().expect("a machine of ours"));
        let buggy = || machine.downcast_ref::<BuggyServer<S::Server, S::Bug>>().map(|buggy| &buggy.server);
        let server = machine.downcast_ref::<S::Server>().or_else(buggy).expect("a server of this protocol");
        let Self { checker, servers, .. } = self;
        let watched = &mut servers[index];
        let begins = watched.begins.take();
        if let Some(Incarnation(number)) = begins {
            let is_wiped = number > 0 && watched.is_disk_empty;
            let life = ServerLife { number, lost_all_unsynced: watched.lost_all_unsynced, is_wiped };
            checker.recover(index, server, life)?;
        } else {
            checker.observe(index, S::look(server))?;
        }
        let now = Rc::clone(checker.now(index));
        watched.held.push(Rc::clone(&now));
        // The outputs of this step are held back, so that nobody can see them yet.
        if batching.is_some_and(|server| server.is_holding) {
            return Ok(());
        }
        let before = std::mem::replace(&mut watched.flushed, Rc::clone(&now));
        if begins.is_none() {
            checker.flush(index, &before, writes)?;
        }
        let held = std::mem::take(&mut watched.held);
        if writes {
            watched.is_disk_empty = false;
            watched.delayed.push_back(DelayedState::Synced(held));
        }
        watched.delayed.push_back(DelayedState::Shown(now));
        self.show(index)
    }

    /// Checks the states that others can see now, because no sync before them is missing.
    fn show(&mut self, index: usize) -> Result<(), InvariantViolation> {
        let delayed = &mut self.servers[index].delayed;
        while let Some(DelayedState::Shown(state)) = delayed.front() {
            self.checker.show(index, state)?;
            delayed.pop_front();
        }
        Ok(())
    }

    /// Checks the states that a finished sync has made durable.
    fn sync(&mut self, index: usize) -> Result<(), InvariantViolation> {
        self.servers[index].has_unsynced_past = false;
        if let Some(DelayedState::Synced(states)) = self.servers[index].delayed.pop_front() {
            for state in &states {
                self.checker.sync(index, state)?;
            }
        }
        self.show(index)
    }

    fn send(&mut self, from: NodeName, to: NodeName, body: &Payload) -> Result<(), InvariantViolation> {
        match body {
            Payload::Request(request) => self.checker.answers.ask(from, request),
            _ if from.is_server() => self.checker.check_sent(server_index(from), to, body)?,
            _ => {}
        }
        Ok(())
    }
}

impl<S: ProtocolUnderTest> Observer for InvariantChecker<S> {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Node(name, event) if name.is_server() => {
                let server = &mut self.servers[server_index(*name)];
                match event {
                    NodeEvent::Started { incarnation, .. } => server.begins = Some(*incarnation),
                    NodeEvent::Died { death, losses, files, .. } => {
                        let keeps_unsynced = matches!(death, Death::Killed | Death::Refused);
                        // With a torn append, its first part is still on the disk although it was not synced.
                        let is_torn = losses.iter().any(|loss| loss.torn.is_some());
                        server.lost_all_unsynced = !is_torn && !keeps_unsynced;
                        // The checker takes a recovered state for durable. After a kill that is true only from the next
                        // sync on, and a crash before that sync leaves a state that the checker cannot follow.
                        self.has_stopped |= server.has_unsynced_past && !keeps_unsynced;
                        server.has_unsynced_past =
                            keeps_unsynced && (server.has_unsynced_past || !server.delayed.is_empty());
                        server.is_disk_empty = files.iter().all(|(_, length)| *length == 0);
                        server.delayed.clear();
                        server.held.clear();
                        self.counts.borrow_mut().deaths += 1;
                    }
                    NodeEvent::DiskFault { fault: DiskFault::Wipe, .. } => server.is_disk_empty = true,
                    _ => {}
                }
            }
            Event::End { .. } => {
                let Checker { chosen, answers, .. } = &self.checker;
                let mut counts = self.counts.borrow_mut();
                counts.chosen += chosen.height();
                counts.answered += answers.count();
                counts.reads += answers.without_block();
                counts.learners += (0..self.servers.len()).filter(|&server| self.checker.is_learner(server)).count();
            }
            _ => {}
        }
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        if let Measure::Sent { message, body } = measure {
            self.check(|checker| checker.send(message.from, message.to, body));
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures, Interest::Servers]
    }

    fn watch(&mut self, _at: Time, server: NodeName, activity: &ServerActivity<'_>) {
        let index = server_index(server);
        self.check(|checker| match activity {
            ServerActivity::Stepped { writes, machines } => {
                let (_, machine) = machines.iter().find(|(name, _)| *name == server).expect("it has taken a step");
                checker.step(index, *machine, *writes)
            }
            ServerActivity::Synced => checker.sync(index),
        });
    }
}

/// A server that sometimes holds back the outputs of an input until the next one. In real time several inputs may come
/// before one flush, and the simulator alone never does that.
struct BatchingServer {
    correct: Box<dyn AnyMachine>,
    outputs: Outputs,
    rng: Rng,
    /// Whether the outputs of the last input may be held back.
    may_hold: bool,
    is_holding: bool,
}

impl BatchingServer {
    fn new(protocol: &Protocol, setup: Setup) -> Self {
        let rng = Rng::new(Draw::of(setup.seed).named("batches").numbered(u64::from(setup.name.number)));
        let correct = (protocol.server)(setup);
        Self { correct, outputs: Outputs::default(), rng, may_hold: false, is_holding: false }
    }
}

impl AnyMachine for BatchingServer {
    fn step(&mut self, now: Time, input: AnyInput<'_>, _outputs: &mut Outputs) -> Result<(), InputError> {
        self.may_hold = matches!(input, AnyInput::Message { .. });
        self.correct.step(now, input, &mut self.outputs)
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        self.is_holding = self.may_hold && !self.is_holding && self.rng.below(8) == 0;
        if !self.is_holding {
            self.correct.flush(&mut self.outputs);
            for output in self.outputs.drain() {
                outputs.put(output);
            }
        }
    }

    fn take_changes(&mut self) -> StateChange {
        self.correct.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.correct.inspect(question)
    }

    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError> {
        self.correct.decode_peer(bytes)
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

/// Returns an observer that checks the invariants in a run of this cluster.
fn checker<S: ProtocolUnderTest>(
    cluster: ClusterSetup,
    found: &FirstFailure,
    counts: &Rc<RefCell<RunCounts>>,
) -> Option<Box<dyn Observer>> {
    let reads = if cluster.reads_by_index { ReadMode::Index } else { ReadMode::Chain };
    Some(Box::new(InvariantChecker::<S>::new(cluster.servers as usize, reads, found, counts)))
}

fn draw_checked<S: ProtocolUnderTest>(
    seed: u64,
    servers: ServersUnderTest,
    counts: &Rc<RefCell<RunCounts>>,
) -> ScheduleOutcome {
    let cluster = draw_cluster(servers.protocol, seed);
    draw_schedule(seed, servers, &Interruption::default(), &|found| checker::<S>(cluster, found, counts))
}

fn number_from_environment(name: &str, usual: u64) -> u64 {
    std::env::var(name).map_or(usual, |text| text.parse().expect("a number"))
}

/// Runs schedules with correct servers, and panics with a shrunk script if an invariant is broken.
fn assert_invariants_hold<S: ProtocolUnderTest>(protocol: &'static Protocol) {
    let first = number_from_environment("SPLITBRAIN_FIRST_SCHEDULE", 1);
    let schedules = number_from_environment("SPLITBRAIN_SCHEDULES", SCHEDULES / one_of(10) as u64);
    let counts = Rc::default();
    for seed in first..first + schedules {
        if let ScheduleOutcome { plan, failure: Some(failure), .. } = draw_checked::<S>(seed, protocol.into(), &counts)
        {
            let run = |plan: &Plan| {
                let cluster = plan.actions().find_map(|it| if let Action::Cluster(it) = it { Some(*it) } else { None });
                let watch = |found: &FirstFailure| checker::<S>(cluster?, found, &counts);
                run_watched_schedule(&plan.to_string(), protocol, &Interruption::default(), &watch).failure
            };
            panic!("{}", FailingSchedule::from(Counterexample::new(seed, plan, failure).shrunk(&run)));
        }
    }
    let counts = *counts.borrow();
    let RunCounts { chosen, answered, reads, deaths, learners } = counts;
    let schedules = usize::try_from(schedules).expect("a number of schedules");
    if schedules >= 100 {
        assert!(chosen > 5 * schedules && answered > 5 * schedules, "little is decided: {counts:?}");
        assert!(deaths > schedules && learners > 0, "little fails: {counts:?}");
        assert!(reads > schedules / 10, "few gets are answered without a block: {counts:?}");
    }
}

/// Returns the protocol with servers that sometimes take several inputs before one flush.
fn batching(protocol: Protocol) -> &'static Protocol {
    let correct: &'static Protocol = Box::leak(Box::new(protocol));
    let server = Box::leak(Box::new(|setup| Box::new(BatchingServer::new(correct, setup)) as Box<dyn AnyMachine>));
    Box::leak(Box::new(Protocol { server, ..protocol }))
}

#[test]
#[ignore = "slow"]
fn raft_servers_break_no_invariant() {
    assert_invariants_hold::<Raft>(batching(raft::PROTOCOL));
}

#[test]
#[ignore = "slow"]
fn multi_paxos_servers_break_no_invariant() {
    assert_invariants_hold::<MultiPaxos>(batching(multi_paxos::PROTOCOL));
}

/// Checks that each bug breaks its invariant. Some invariants have no bug, because every bug that could break them
/// fails in a check of the server or breaks another invariant first. `histories.rs` beside the servers tests these.
fn assert_bugs_break_invariants<S: ProtocolUnderTest>(bugs_of: impl Fn(Invariant) -> &'static [&'static str]) {
    let bugs =
        Invariant::ALL.into_iter().flat_map(|invariant| bugs_of(invariant).iter().map(move |bug| (invariant, bug)));
    for (invariant, name) in bugs.step_by(one_of(4)) {
        let bug = BUGS.iter().chain([&*COUNTS_LEARNERS]).find(|bug| bug.name == *name).expect("there is one");
        let breaks = |seed: u64| {
            let outcome = draw_checked::<S>(seed, bug.into(), &Rc::default());
            outcome.failure.is_some_and(|failure| failure.kind == format!("{invariant:?}"))
        };
        let first = FIRST_SEEDS.iter().find(|(rare, _)| rare == name).map_or(1, |(_, seed)| *seed);
        assert!((first..first + SCHEDULES_WITH_A_BUG).any(breaks), "{invariant:?} is never broken by {name}");
    }
}

#[test]
fn bugs_of_raft_servers_break_invariants() {
    assert_bugs_break_invariants::<Raft>(|invariant| match invariant {
        Invariant::OneVotePerTerm => &["raft-votes-twice"],
        Invariant::Persisted => &["raft-forgets-entries"],
        Invariant::ElectionSafety => &["raft-counts-refusals"],
        Invariant::LogMatching => &["raft-ignores-previous-entry"],
        Invariant::LeaderCompleteness => &["raft-votes-for-old-logs", "raft-truncates-always"],
        Invariant::DecidedIsChosen => &["raft-commits-old-terms", "raft-trusts-heartbeats", "raft-counts-learners"],
        Invariant::DurableBeforeSent => &["raft-votes-early", "raft-accepts-early", "raft-never-syncs"],
        Invariant::CorrectAnswer => &["raft-hides-refusals"],
        Invariant::LinearizableRead => &["raft-reads-alone", "raft-reads-too-soon"],
        Invariant::PassiveLearner => &["raft-forgets-lost-disk"],
        Invariant::PromiseKept
        | Invariant::DecidedIsFinal
        | Invariant::LeaderAppendOnly
        | Invariant::UniqueRequests => &[],
    });
}

#[test]
fn bugs_of_multi_paxos_servers_break_invariants() {
    assert_bugs_break_invariants::<MultiPaxos>(|invariant| match invariant {
        Invariant::Persisted => &["paxos-forgets-accepted"],
        Invariant::LogMatching => &["paxos-accepts-any-ballot"],
        Invariant::LeaderCompleteness => &["paxos-overwrites-decided"],
        Invariant::DecidedIsChosen => &["paxos-decides-under-any-ballot"],
        Invariant::DurableBeforeSent => &["paxos-promises-early", "paxos-accepts-early", "paxos-never-syncs"],
        Invariant::CorrectAnswer => &["paxos-hides-refusals"],
        Invariant::LinearizableRead => &["paxos-reads-alone", "paxos-reads-too-soon"],
        Invariant::PassiveLearner => &["paxos-forgets-lost-disk"],
        // Servers of Multi-Paxos have no votes, but promises.
        Invariant::OneVotePerTerm => &[],
        Invariant::PromiseKept
        | Invariant::DecidedIsFinal
        | Invariant::ElectionSafety
        | Invariant::LeaderAppendOnly
        | Invariant::UniqueRequests => &[],
    });
}
