//! Visits every state of a scope depth first, smaller scopes first, and has a schedule executed for each end.
//!
//! One thread walks the model, and all threads execute the schedules that it collects, in batches. So neither the
//! counts nor the finding depend on the number of threads.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use splitbrain_core::checks::CheckCounts;

use crate::plan::Plan;
use crate::run::failure::FailureCause;
use crate::run::tally::NOTHING_JUDGED;
use crate::scope::model::{GlobalState, LinkSet, ScopeModel};
use crate::scope::script::{Epilogue, FailedScript, ScheduleChecks, ScopeAction, ScopeSubject, Slot, Transition};
use crate::scope::{Scope, ScopeEnd, ScopeOutcome, ScopeProgress, grouped};
use crate::shrink::Counterexample;

/// The most states of a search. Each takes about 100 bytes, with its share of the model.
const MAX_STATES: u64 = 100_000_000;
/// The most transitions of a schedule. More mean that servers answer each other without end.
const MAX_TRANSITIONS: usize = 300;
/// How many schedules are collected before they are executed.
const BATCH: usize = 256;
/// After how many states the progress is reported.
const STATES_BETWEEN_REPORTS: u64 = 1_000;

/// The options of the search of a scope.
#[derive(Clone, Copy)]
pub struct ScopeSearch<'s> {
    /// The bounds.
    pub scope: Scope,
    /// The servers.
    pub subject: ScopeSubject<'s>,
    /// How many schedules are executed at once.
    pub jobs: usize,
    /// Receives the progress of a long search from time to time.
    pub report: &'s dyn Fn(ScopeProgress),
}

/// Searches a scope until a schedule fails, or until all hold. In that case, also returns the checks of the schedules.
pub fn search_scope(search: &ScopeSearch<'_>) -> (ScopeOutcome, CheckCounts) {
    let mut progress = ScopeProgress::default();
    let result = Walk::begin(search).and_then(|(mut walk, first)| {
        let result = walk.visit_all(&first);
        progress = walk.progress;
        result?;
        let needs_evidence = search.subject.servers.switches.checks_servers() && search.subject.invariants.is_empty();
        match walk.checks.into_inner().expect("no thread panics with it") {
            ScheduleChecks { counts: None, .. } if needs_evidence => Err(Halt::Incomplete(NOTHING_JUDGED.to_owned())),
            ScheduleChecks { doubt: Some(doubt), .. } => {
                Err(Halt::Incomplete(format!("a schedule could not be decided: {doubt}")))
            }
            ScheduleChecks { counts, doubt: None } => Ok(counts.unwrap_or_default()),
        }
    });
    let checks = result.as_ref().ok().cloned().unwrap_or_default();
    let end = match result {
        Ok(_) => ScopeEnd::Holds,
        Err(Halt::Incomplete(reason)) => ScopeEnd::Incomplete(reason),
        Err(Halt::Failed((_, failure))) if failure.cause == FailureCause::InvalidScript => {
            ScopeEnd::Incomplete(failure.text)
        }
        Err(Halt::Failed((plan, failure))) => {
            let found = Counterexample::new(1, *plan, *failure);
            let subject = search.subject;
            let is_over = || subject.interruption.early_end().is_some();
            let run = |plan: &Plan| if is_over() { None } else { subject.run(plan) };
            ScopeEnd::Fails(found.shrunk_against_correct_servers(subject.servers, subject.interruption, &run).into())
        }
    };
    (ScopeOutcome { scope: search.scope, progress, end }, checks)
}

/// The reason why a walk ends before its last state.
enum Halt {
    Failed(FailedScript),
    Incomplete(String),
}

impl Halt {
    fn out_of_time() -> Self {
        Self::Incomplete("the search was interrupted or reached its time limit".to_owned())
    }
}

struct Walk<'w> {
    search: &'w ScopeSearch<'w>,
    model: ScopeModel,
    /// The scope that is searched now, and its number among the smaller scopes.
    bounds: Scope,
    pass: u8,
    /// The states that were reached without an election, and with one. The two have different futures in a scope.
    visits: [BTreeMap<u128, Visit>; 2],
    /// The states in which a schedule has ended.
    ends: BTreeSet<u128>,
    /// The results of [`Walk::links_used_without`].
    links_used_cache: BTreeMap<u128, LinkSet>,
    /// The transitions to the present state, and the hashes of the states on the way.
    path: Vec<Transition>,
    ancestors: Vec<u128>,
    /// The combinations of the servers' states that were reached, if there are invariants.
    combinations: BTreeSet<Vec<u32>>,
    /// Whether the path has a combination that no collected schedule has.
    has_unchecked_state: bool,
    batch: Vec<(Vec<Transition>, Epilogue)>,
    checks: Mutex<ScheduleChecks>,
    progress: ScopeProgress,
}

/// The last visit of a state.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Visit {
    /// The fewest faults that are known to lead to the state.
    faults: u8,
    pass: u8,
}

impl<'w> Walk<'w> {
    fn begin(search: &'w ScopeSearch<'w>) -> Result<(Self, GlobalState), Halt> {
        let ScopeSearch { scope, subject, .. } = *search;
        scope.check().map_err(Halt::Incomplete)?;
        let nodes: Vec<_> = Slot::servers(scope.servers).chain(Slot::clients(scope.operations)).collect();
        let start = subject.probe(scope, &[], &nodes).map_err(Halt::Failed)?.ok_or_else(Halt::out_of_time)?;
        let (model, first) = ScopeModel::new(&subject, &start.observations);
        let walk = Self {
            search,
            model,
            bounds: scope,
            pass: 0,
            visits: Default::default(),
            ends: BTreeSet::new(),
            links_used_cache: BTreeMap::new(),
            path: Vec::new(),
            ancestors: Vec::new(),
            combinations: BTreeSet::new(),
            has_unchecked_state: false,
            batch: Vec::new(),
            checks: Mutex::default(),
            progress: ScopeProgress::default(),
        };
        Ok((walk, first))
    }

    /// Searches one scope after the other, by faults and then by operations, so that a finding has the fewest of them.
    fn visit_all(&mut self, first: &GlobalState) -> Result<(), Halt> {
        let scope = self.search.scope;
        for faults in 0..=scope.faults {
            for operations in 1..=scope.operations {
                self.bounds = Scope { operations, faults, ..scope };
                self.pass += 1;
                let result = self.visit(first);
                // Schedules that were collected before a halt come first, as they would without batches.
                self.execute_batch().and(result)?;
                self.progress.complete = Some(self.bounds);
            }
        }
        Ok(())
    }

    fn visit(&mut self, state: &GlobalState) -> Result<(), Halt> {
        if !self.search.subject.invariants.is_empty() {
            self.has_unchecked_state |= self.combinations.insert(state.servers(self.bounds).to_vec());
        }
        let depth = self.ancestors.len();
        // A state with an urgent message has no choice of actions, so it is not worth its memory.
        if state.urgent_link().is_some() || self.enter(state)? {
            for transition in self.choices(state)? {
                self.follow(state, &transition)?;
            }
        }
        self.ancestors.truncate(depth);
        if self.has_unchecked_state { self.collect(Epilogue::Nothing) } else { Ok(()) }
    }

    /// Notes the visit of a state. Returns whether its successors have to be visited.
    fn enter(&mut self, state: &GlobalState) -> Result<bool, Halt> {
        let (hash, visit) = (state.hash(), Visit { faults: state.faults, pass: self.pass });
        // If fewer faults lead to the state, this pass reaches it that way too, and can do more from there.
        let is_cheaper = |other: &Visit| other.faults < visit.faults;
        if state.has_election && self.visits[0].get(&hash).is_some_and(is_cheaper) {
            return Ok(false);
        }
        match self.visits[usize::from(state.has_election)].entry(hash) {
            Entry::Occupied(last) if is_cheaper(last.get()) => return Ok(false),
            Entry::Occupied(mut last) => {
                if *last.get() == visit {
                    // A schedule that runs in a circle may never come to an end at which it is judged.
                    return if self.ancestors.contains(&hash) { self.give_up_endless_path() } else { Ok(false) };
                }
                last.insert(visit);
            }
            Entry::Vacant(new) => {
                new.insert(visit);
                self.count_state()?;
                if state.is_quiet() && self.ends.insert(hash) {
                    self.collect(Epilogue::Verify)?;
                }
            }
        }
        self.ancestors.push(hash);
        Ok(true)
    }

    fn count_state(&mut self) -> Result<(), Halt> {
        if self.search.subject.interruption.early_end().is_some() {
            return Err(Halt::out_of_time());
        }
        if self.progress.states == MAX_STATES {
            return Err(Halt::Incomplete(format!("the scope has more than {} states", grouped(MAX_STATES))));
        }
        self.progress.states += 1;
        if self.progress.states.is_multiple_of(STATES_BETWEEN_REPORTS) {
            (self.search.report)(self.progress);
        }
        Ok(())
    }

    /// Visits the state after a transition, and those after each crash within it.
    fn follow(&mut self, state: &GlobalState, transition: &Transition) -> Result<(), Halt> {
        self.within(state, transition, Self::visit)?;
        if state.faults + transition.faults() < self.bounds.faults {
            for message in self.model.crash_points(state, transition) {
                let crash = Transition { crash_after: Some(message), action: transition.action };
                if self.admits(state, &crash) {
                    self.within(state, &crash, Self::visit)?;
                }
            }
        }
        Ok(())
    }

    /// Calls `work` with the state after a transition, which is on the path meanwhile.
    fn within<T>(
        &mut self,
        state: &GlobalState,
        transition: &Transition,
        work: impl FnOnce(&mut Self, &GlobalState) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        if self.path.len() == MAX_TRANSITIONS {
            return self.give_up_endless_path();
        }
        self.path.push(transition.clone());
        let next = match self.model.after(state, transition) {
            Some(next) => next,
            None => self.learn(state, transition)?,
        };
        let result = work(self, &next);
        self.path.pop();
        result
    }

    fn admits(&mut self, state: &GlobalState, transition: &Transition) -> bool {
        let is_left_out = state.is_left_out(transition, self.bounds);
        self.progress.is_narrowed |= is_left_out;
        !is_left_out
    }

    /// Executes the path, whose last transition the model does not know. Returns the state after it.
    fn learn(&mut self, state: &GlobalState, transition: &Transition) -> Result<GlobalState, Halt> {
        let ScopeSearch { scope, subject, .. } = *self.search;
        let nodes: Vec<_> = self.model.affected(state, transition).collect();
        let activity = subject.probe(scope, &self.path, &nodes).map_err(Halt::Failed)?.ok_or_else(Halt::out_of_time)?;
        self.model.learn(state, transition, &activity);
        Ok(self.model.after(state, transition).expect("the model has just learned the transition"))
    }
}

/// Partial order reduction.
impl Walk<'_> {
    /// Returns the transitions that have to be followed from a state: a persistent set if one is found, or else all.
    fn choices(&mut self, state: &GlobalState) -> Result<Vec<Transition>, Halt> {
        let actions = self.model.actions(state, self.bounds).into_iter();
        let all: Vec<_> = actions.map(Transition::from).filter(|transition| self.admits(state, transition)).collect();
        // An operation or a fault that is still to come can reach any node, and an invariant needs every state.
        let has_only_deliveries = all.iter().all(|transition| matches!(transition.action, ScopeAction::Deliver { .. }));
        if all.len() < 2 || !has_only_deliveries || !self.search.subject.invariants.is_empty() {
            return Ok(all);
        }
        let to = |server| Vec::from_iter(all.iter().filter(|transition| transition.node() == server).cloned());
        let mut candidates: Vec<_> = Slot::servers(self.bounds.servers).map(to).collect();
        candidates.retain(|deliveries| (1..all.len()).contains(&deliveries.len()));
        candidates.sort_by_key(Vec::len);
        for deliveries in candidates {
            if self.is_persistent(state, &deliveries)? {
                return Ok(deliveries);
            }
        }
        Ok(all)
    }

    /// Returns whether all that the other nodes can do first commutes with these deliveries, which are all to one
    /// server.
    fn is_persistent(&mut self, state: &GlobalState, deliveries: &[Transition]) -> Result<bool, Halt> {
        let server = deliveries[0].node();
        // A message on any other link to the server would have to wait for one of the deliveries.
        let mut conflicts = state.empty_links_to(server);
        for delivery in deliveries {
            self.within(state, delivery, |_, _| Ok(()))?;
            // Answers arrive at once, so the order of two answers to one client is that of the servers' steps.
            let clients = self.model.sent_links(state, delivery).map(|(_, to)| to).filter(|to| !to.is_server());
            conflicts =
                conflicts.union(clients.flat_map(|client| Slot::all().map(move |from| (from, client))).collect());
        }
        Ok(self.links_used_without(state, server)?.is_disjoint(conflicts))
    }

    /// Returns the links on which the other nodes may send while a server takes no step, and no operation or fault is
    /// left.
    fn links_used_without(&mut self, state: &GlobalState, server: Slot) -> Result<LinkSet, Halt> {
        let hash = state.hash_without(server);
        if let Some(links) = self.links_used_cache.get(&hash) {
            return Ok(*links);
        }
        let mut links = LinkSet::default();
        for action in self.model.actions(state, Scope { operations: 0, faults: 0, ..self.bounds }) {
            let delivery = Transition::from(action);
            if delivery.node() != server {
                let later = self.within(state, &delivery, |walk, next| walk.links_used_without(next, server))?;
                links = links.union(later).union(self.model.sent_links(state, &delivery).collect());
            }
        }
        self.links_used_cache.insert(hash, links);
        Ok(links)
    }
}

/// Executing schedules.
impl Walk<'_> {
    /// Ends the walk at a path whose messages never run out. The cause is often a bug that `verify` can show, so the
    /// path is judged as it is.
    fn give_up_endless_path<T>(&mut self) -> Result<T, Halt> {
        self.collect(Epilogue::VerifyUnfinished)?;
        Err(Halt::Incomplete("servers exchange messages endlessly while no virtual time passes".to_owned()))
    }

    /// Adds the path to the schedules that are executed.
    fn collect(&mut self, epilogue: Epilogue) -> Result<(), Halt> {
        self.has_unchecked_state = false;
        self.batch.push((self.path.clone(), epilogue));
        if self.batch.len() < BATCH { Ok(()) } else { self.execute_batch() }
    }

    /// Executes the collected schedules, and counts those that hold before the first that does not.
    fn execute_batch(&mut self) -> Result<(), Halt> {
        let ScopeSearch { scope, subject, jobs, .. } = *self.search;
        let (batch, next) = (std::mem::take(&mut self.batch), AtomicUsize::new(0));
        let all_checks = &self.checks;
        let halt_at = |(path, epilogue): &(Vec<Transition>, Epilogue)| match subject.judge(scope, path, *epilogue) {
            Err(failed) => Some(Halt::Failed(failed)),
            Ok(checks) => {
                all_checks.lock().expect("no thread panics with it").add(checks);
                // The run may have been ended early, and proves nothing then.
                subject.interruption.early_end().map(|_| Halt::out_of_time())
            }
        };
        let work = || {
            let indices = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
            indices.take_while(|index| *index < batch.len()).find_map(|index| Some((index, halt_at(&batch[index])?)))
        };
        let first_halt = std::thread::scope(|threads| {
            let helpers: Vec<_> = (1..jobs.min(batch.len())).map(|_| threads.spawn(work)).collect();
            let own = work();
            let others = helpers.into_iter().filter_map(|thread| thread.join().expect("a run catches its panics"));
            others.chain(own).min_by_key(|(index, _)| *index)
        });
        let held = &batch[..first_halt.as_ref().map_or(batch.len(), |(index, _)| *index)];
        self.progress.schedules += held.iter().filter(|(_, epilogue)| *epilogue == Epilogue::Verify).count() as u64;
        first_halt.map_or(Ok(()), |(_, halt)| Err(halt))
    }
}
