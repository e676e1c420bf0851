//! The nemesis: watches a run, and chooses operations and faults for the moments at which something happens.
//!
//! A schedule is a sequence of turns. Each waits for a cue, such as the next round of messages or a new leader, and
//! then executes a few commands that aim at a message in flight. So a fault often follows on another that has just
//! changed something, and rare messages meet as many faults as heartbeats do.
//!
//! Each schedule first draws a profile: which kinds of faults it has at all, and how often. A few kinds often find more
//! together than all of them (Groce et al. 2012, *Swarm Testing*).
//!
//! Deliberately missing: learning from earlier schedules. A seed names its schedule.

mod declarations;
pub mod machines;
mod operations;
pub mod program;

use splitbrain_core::base::{NodeName, Rng, Span, Time};
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{LinkAction, SelectedLinks, SelectedMessages};
use crate::faults::definition::RapidInjector;
use crate::faults::testbed::Testbed;
use crate::nemesis::operations::OperationWriter;
use crate::run::live::RunEnd;
use crate::run::traffic::{Cue, MessageHeader, TypeIndex};
use crate::switches::ScheduleFault;

/// The most commands that are drawn for one turn.
const MAX_ACTIONS: usize = 4;

/// Chooses the commands of one schedule.
pub struct Nemesis<'r> {
    pub testbed: Testbed<'r>,
    /// The faults that may be drawn, with their usual weights.
    faults: Vec<(u64, RapidInjector)>,
    profile: Profile,
    operations: OperationWriter,
    /// The servers that were alive when the last wait began.
    alive: Vec<NodeName>,
}

/// How often a schedule does what. The numbers are weights.
#[derive(Clone)]
struct Profile {
    faults: Vec<(u64, RapidInjector)>,
    waits: [(u64, WaitKind); 5],
    operation: u64,
    fault: u64,
    /// The weight of healing a fault, for each active one; and of releasing a held message.
    heal: u64,
    /// How many faults may be active at once. With more the servers would mostly do nothing.
    max_active: usize,
}

#[derive(Clone, Copy)]
enum WaitKind {
    NextRound,
    SeveralRounds,
    Change,
    AnyType,
    Time,
}

#[derive(Clone, Copy)]
enum Choice {
    Operation,
    Fault,
    Heal,
    Release,
}

impl Profile {
    fn draw(usual: &[(u64, RapidInjector)], rng: &mut Rng) -> Self {
        // Half of the kinds are off, and one in six is four times as frequent as usual.
        let mut faults = Vec::new();
        for &(weight, fault) in usual {
            let weight = weight * rng.one_of(&[0, 0, 0, 1, 1, 4]);
            if weight > 0 {
                faults.push((weight, fault));
            }
        }
        let mut varied = |weight: u64| weight * rng.one_of(&[1, 2, 4]);
        Self {
            faults: if faults.is_empty() { usual.to_vec() } else { faults },
            waits: [
                (varied(8), WaitKind::NextRound),
                (varied(4), WaitKind::SeveralRounds),
                (varied(3), WaitKind::Change),
                (varied(1), WaitKind::AnyType),
                (varied(2), WaitKind::Time),
            ],
            operation: varied(8),
            fault: varied(8),
            heal: varied(2),
            max_active: rng.one_of(&[2, 3, 4]),
        }
    }
}

impl<'r> Nemesis<'r> {
    pub fn new(mut testbed: Testbed<'r>, faults: Vec<(u64, RapidInjector)>) -> Self {
        let profile = Profile::draw(&faults, &mut testbed.rng);
        let operations = OperationWriter::draw(&mut testbed);
        Self { testbed, faults, profile, operations, alive: Vec::new() }
    }

    fn now(&self) -> Time {
        self.testbed.cluster().now()
    }

    /// Takes a turn against a program, and sometimes goes on with another profile: schedules of programs are few, so
    /// each has several.
    pub fn act_and_vary(&mut self) -> Result<(), RunEnd> {
        self.act()?;
        if self.testbed.rng.one_in(12) {
            self.profile = Profile::draw(&self.faults, &mut self.testbed.rng);
        }
        Ok(())
    }

    /// Executes the commands of a turn.
    pub fn act(&mut self) -> Result<(), RunEnd> {
        self.restart_at_once()?;
        self.deliver_stale_answer()?;
        for _ in 0..MAX_ACTIONS {
            self.testbed.choose_focus();
            let begun = self.operations.begun;
            self.take_action()?;
            // Only a fault of this turn can meet the request of a new operation.
            let percent_with_more = if self.operations.begun > begun { 55 } else { 40 };
            if self.testbed.rng.below(100) >= percent_with_more {
                break;
            }
        }
        Ok(())
    }

    /// Lets time pass until the next turn, at most for `longest`.
    pub fn await_cue(&mut self, longest: Span) -> Result<(), RunEnd> {
        self.alive = self.testbed.servers_with(SimulatedCluster::is_alive);
        let answers = if self.testbed.rng.one_in(2) { self.held_answers() } else { Vec::new() };
        let questions = answers.into_iter().map(|(answer, question)| (answer.to, question)).collect();
        let Testbed { run, timeout, traffic, rng, .. } = &mut self.testbed;
        // Servers notice a fault after one or two timeouts.
        let timeout = *timeout;
        let reaction = timeout.times(3);
        let (cue, limit) = match rng.weighted(&self.profile.waits) {
            WaitKind::NextRound => (Cue::NovelRounds(1), reaction),
            WaitKind::SeveralRounds => (Cue::NovelRounds(2 + rng.below(5)), timeout),
            WaitKind::Change => (Cue::Change, reaction),
            WaitKind::AnyType if traffic.types() > 0 => (Cue::Type(rng.index(traffic.types())), reaction),
            WaitKind::AnyType | WaitKind::Time => {
                (Cue::Never, rng.one_of(&[Span::milliseconds(10), Span::milliseconds(30), timeout, reaction]))
            }
        };
        traffic.wait_for(cue, questions);
        run.wait_until(limit.min(longest), &mut |_| traffic.is_reached())
    }

    fn take_action(&mut self) -> Result<(), RunEnd> {
        let testbed = &mut self.testbed;
        let profile = &self.profile;
        let dead = testbed.servers_with(|cluster, server| !cluster.runs_program(server));
        let held = testbed.targetable(testbed.cluster().held_messages());
        let active = testbed.pending_heals.len() + dead.len();
        let may_disturb = active < profile.max_active && !profile.faults.is_empty();
        let choices = [
            (profile.operation, Choice::Operation),
            (profile.fault * u64::from(may_disturb), Choice::Fault),
            (profile.heal * active as u64, Choice::Heal),
            (profile.heal * u64::from(!held.is_empty()), Choice::Release),
        ];
        match testbed.rng.weighted(&choices) {
            // A workload makes its own operations, and needs the time for them.
            Choice::Operation if testbed.target.clients.is_empty() => Ok(()),
            Choice::Operation => self.operations.execute_next(testbed),
            Choice::Fault => {
                let inject = testbed.rng.weighted(&profile.faults);
                inject(testbed)
            }
            Choice::Heal => {
                let drawn = testbed.rng.index(active);
                if let Some(server) = dead.get(drawn) {
                    return testbed.restart((*server).into());
                }
                let heal = testbed.pending_heals.remove(drawn - dead.len());
                testbed.perform(heal)
            }
            Choice::Release => {
                let message = testbed.rng.one_of(&held);
                self.release(message)
            }
        }
    }

    /// Often restarts a server that has died since the last turn, so that it meets the rest of the same round.
    fn restart_at_once(&mut self) -> Result<(), RunEnd> {
        for server in std::mem::take(&mut self.alive) {
            if !self.testbed.cluster().is_alive(server) && self.testbed.rng.one_in(2) {
                self.testbed.restart(server.into())?;
            }
        }
        Ok(())
    }

    /// Lets one held message go on, and leaves the others of its link held.
    fn release(&mut self, MessageHeader { from, to, kind }: MessageHeader) -> Result<(), RunEnd> {
        let messages = SelectedMessages { kind: self.testbed.type_name(kind), links: SelectedLinks::one_way(from, to) };
        self.testbed.perform(LinkAction::DeliverNext { count: 1, messages })
    }

    /// Returns the held messages that are answers, each with a type that it has answered.
    fn held_answers(&self) -> Vec<(MessageHeader, TypeIndex)> {
        let testbed = &self.testbed;
        let mut held = testbed.targetable(testbed.cluster().held_messages());
        held.dedup();
        let with_questions = |answer: MessageHeader| {
            testbed.traffic.questions(answer.kind).into_iter().map(move |question| (answer, question))
        };
        held.into_iter().flat_map(with_questions).collect()
    }

    /// Delivers a held answer just after its recipient has sent a new request. Half of the time the links from the
    /// recipient are cut, so that only the stale answer arrives.
    fn deliver_stale_answer(&mut self) -> Result<(), RunEnd> {
        let now = self.testbed.cluster().now();
        let is_asked = |(answer, question): &(MessageHeader, TypeIndex)| {
            self.testbed.traffic.has_just_sent(answer.to, *question, now)
        };
        let awaited: Vec<_> = self.held_answers().into_iter().filter(is_asked).collect();
        let testbed = &mut self.testbed;
        let Some((answer, _)) = testbed.rng.any_of(&awaited) else { return Ok(()) };
        if !testbed.rng.one_in(2) {
            return Ok(());
        }
        let others = testbed.servers_with(|_, server| server != answer.to);
        if testbed.rng.one_in(2) && !others.is_empty() && testbed.draws(ScheduleFault::Partitions) {
            testbed.inject(LinkAction::Cut(SelectedLinks::one_way(answer.to, others)))?;
        }
        self.release(answer)
    }
}
