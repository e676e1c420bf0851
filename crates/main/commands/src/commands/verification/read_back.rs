//! The step of `verify all` that looks for lost writes: in the stores that servers show, and with reads at each server.
//!
//! A loss needs a read, because a server may show its keys and values in another form. If all stores have all writes, only
//! a sample of the keys is read. Under a fault, only the servers that the fault leaves are examined, and a note names it.
//!
//! Deliberately missing: the recovery, and the rule for final values, which is in `lost_writes.rs`.

use std::rc::Rc;

use splitbrain_checker::consistency::{Budget, without_stale_reads};
use splitbrain_checker::history::{Call, CallOutcome};
use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::store::Value;
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::ErrorCode;
use splitbrain_protocols::Consistency;
use splitbrain_system::{Evidence, Inspected, KeyReads, ReadError, Retries, names, quoted};

use crate::commands::verification::answers::{history_until, lacks_successful_read};
use crate::commands::verification::chains::shown_chains;
use crate::commands::verification::lost_writes::{Store, WrittenKeys, describe_value, written_keys};
use crate::commands::verification::recovery::{
    CONVERGED, Reach, doubt_about_responses, progress_limit, unless_excused,
};
use crate::commands::verification::{DURABLE, PropertyOutcome, PropertyViolation};
use crate::execution::wait;
use crate::judge::ResponseCheck;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram, SystemPart};

/// The names of this step and of its parts, in notes.
pub(super) const READ_BACK: &str = "read-back";
const EQUAL_STORES: &str = "equal stores";
const EVERY_SERVER: &str = "reads at every server";
/// The time until the servers are examined for the second time. Each further pause is twice as long.
const FIRST_PAUSE: Span = Span::milliseconds(50);
/// The most keys that are read at servers whose stores have all writes.
const MAX_SAMPLED_KEYS: usize = 16;

/// Where in the run a `verify all` stands.
#[derive(Clone, Copy)]
pub(super) struct Occasion {
    /// Whether nothing of the script follows, so that nothing can notice what the check does.
    pub is_last: bool,
    /// Whether a server was down when the check began. It may need long until it serves.
    had_stopped_server: bool,
}

impl Occasion {
    pub fn of(experiment: &Experiment) -> Self {
        let has_background_work =
            experiment.workloads().running.is_some() || experiment.system().node_commands().next_deadline().is_some();
        Self {
            is_last: experiment.is_last_line() && !has_background_work,
            had_stopped_server: experiment
                .system()
                .joined_servers()
                .iter()
                .any(|server| !experiment.cluster().runs_program(*server)),
        }
    }
}

/// How the search for lost writes has ended.
pub(super) enum ReadBackResult {
    Confirmed,
    /// There was nothing to look for, or a note says why it was not possible.
    Skipped,
    /// With a violation of the check with this name.
    Violated(&'static str, PropertyViolation),
    Undecided(String),
}

/// What is wrong with the final values.
enum Defect {
    Loss(Box<Problem>),
    Difference(String),
    FailedRead(String, ErrorCode),
    NoAccess(AccessGap),
}

/// Why no read was made.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AccessGap {
    NoReadOffered,
    /// Faults, or operations of the script, leave no client and server for one.
    NoRoute,
}

/// What the servers show of their stores.
enum Inspection {
    /// All have the same values, which are possible final ones.
    Complete,
    /// They lack this write.
    Lacking(Box<Problem>),
    /// Two servers differ in this way, and one has possible final values.
    Different(String),
    /// A server shows no store, or the stores differ and may show values in another form.
    Unclear,
}

/// The search for lost writes.
pub(super) struct WriteSearch {
    /// The keys that the script has written. Empty if there is nothing to look for.
    keys: Vec<Value>,
}

impl WriteSearch {
    /// Returns the search for the writes so far. If their final values cannot be judged, notes why.
    pub fn plan(experiment: &mut Experiment, evidence: &Evidence, is_promised: bool) -> Self {
        let mut keys = Vec::new();
        if is_promised {
            keys = written_keys(&evidence.operations_of_joined_clients());
            keys.retain(|key| !experiment.settings().is_probe_key(key));
        }
        if !WrittenKeys::new(&keys, &evidence.operations()).has_acknowledged_write() {
            keys.clear();
        } else if let Some(obstacle) = find_obstacle(experiment, evidence) {
            note_skipped(experiment, obstacle);
            keys.clear();
        }
        Self { keys }
    }

    /// Returns whether all stores have all writes, and the servers are among those that are spared the reads.
    pub fn is_confirmed_by_stores(
        &self,
        experiment: &mut Experiment,
        evidence: &Evidence,
        occasion: Occasion,
    ) -> Result<bool, RunError> {
        let all_run = experiment.system().replicas().into_iter().all(|server| experiment.cluster().is_running(server));
        if self.keys.is_empty() || !all_run || !are_stores_enough(experiment, evidence, occasion)? {
            return Ok(false);
        }
        let reach = Reach::whole(experiment);
        Ok(matches!(self.inspect(experiment, evidence, &reach)?, Inspection::Complete))
    }

    /// Looks for the writes until they are found, or the servers have had their time.
    pub fn run(
        &self,
        experiment: &mut Experiment,
        evidence: &Evidence,
        occasion: Occasion,
    ) -> Result<ReadBackResult, RunError> {
        if self.keys.is_empty() {
            return Ok(ReadBackResult::Skipped);
        }
        experiment.begin_stage("read the writes back")?;
        experiment.judge_mut().begin_check();
        let begin = experiment.cluster().now();
        let reach = Reach::now(experiment);
        let defect = if reach.servers.is_empty() {
            Some(Defect::NoAccess(AccessGap::NoRoute))
        } else {
            self.await_final_values(experiment, evidence, occasion, &reach)?
        };
        Ok(match (defect, reach.obstacle) {
            // Under consensus, no fault allows a server to return an old value.
            (Some(Defect::Loss(problem)), Some(_)) if has_current_reads(experiment) => {
                ReadBackResult::Violated(DURABLE, describe_loss(*problem))
            }
            (Some(Defect::Loss(problem)), Some(obstacle)) => ReadBackResult::Undecided(format!(
                "{}; this is inconclusive because {obstacle}; end the faults first",
                problem.text
            )),
            (None, Some(obstacle)) if !occasion.is_last => {
                let servers = experiment.describe(|| names(&reach.servers));
                let reason = format!("the writes were looked for only at {servers}, as far as they could get there");
                experiment.judge_mut().skip(READ_BACK, &format!("{reason}, because {obstacle}"));
                ReadBackResult::Confirmed
            }
            (_, Some(obstacle)) => kept_by_fault(experiment, occasion, &obstacle),
            (Some(Defect::NoAccess(AccessGap::NoRoute)), None) => {
                kept_by_fault(experiment, occasion, "no idle client reaches a server")
            }
            (Some(defect), None) => judge_defect(experiment, evidence, begin, defect),
            (None, None) => ReadBackResult::Confirmed,
        })
    }

    /// Examines the servers again and again. Returns what is still wrong at the end.
    fn await_final_values(
        &self,
        experiment: &mut Experiment,
        evidence: &Evidence,
        occasion: Occasion,
        reach: &Reach,
    ) -> Result<Option<Defect>, RunError> {
        if are_stores_enough(experiment, evidence, occasion)? {
            // Stores that only lag behind must not cause reads.
            if !matches!(self.inspect(experiment, evidence, reach)?, Inspection::Complete) {
                exchange(experiment, experiment.system().convergence_limit())?;
            }
            if matches!(self.inspect(experiment, evidence, reach)?, Inspection::Complete) {
                return Ok(None);
            }
        }
        let mut deadline = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let Some(defect) = self.examine(experiment, evidence, occasion, reach)? else { return Ok(None) };
            let is_final = match defect {
                // Under consensus no later read can make up for a wrong one.
                Defect::Loss(_) => has_current_reads(experiment),
                Defect::FailedRead(_, code) => code == ErrorCode::NOT_SUPPORTED || reach.obstacle.is_some(),
                Defect::NoAccess(gap) => reach.obstacle.is_some() || gap == AccessGap::NoRoute && !occasion.is_last,
                Defect::Difference(_) => false,
            };
            let now = experiment.cluster().now();
            let deadline = *deadline.get_or_insert(now + recovery_limit(experiment));
            if is_final || now >= deadline {
                return Ok(Some(defect));
            }
            // Digests may agree although the values do not.
            let until = deadline.min(now + pause);
            exchange(experiment, until - now)?;
            wait(experiment, until.max(experiment.cluster().now()) - experiment.cluster().now())?;
            pause = pause.times(2);
        }
    }

    /// Inspects the stores and reads the keys, once.
    fn examine(
        &self,
        experiment: &mut Experiment,
        evidence: &Evidence,
        occasion: Occasion,
        reach: &Reach,
    ) -> Result<Option<Defect>, RunError> {
        let inspection = self.inspect(experiment, evidence, reach)?;
        let read_defect = if !can_read(experiment) {
            Some(Defect::NoAccess(AccessGap::NoReadOffered))
        } else if matches!(inspection, Inspection::Complete) {
            self.sample().read(experiment, evidence, occasion, reach)?
        } else {
            self.read(experiment, evidence, occasion, reach)?
        };
        let has_served_read = || evidence.operations().iter().any(|it| it.written().is_none() && it.shows_state());
        Ok(match (read_defect, inspection) {
            (Some(Defect::FailedRead(_, ErrorCode::NOT_SUPPORTED)), Inspection::Complete) if !has_served_read() => {
                note_skipped(experiment, "the servers do not support reads");
                None
            }
            // Without reads, the stores are the only evidence. They show a loss only if they show keys as they are.
            (Some(Defect::NoAccess(gap)), Inspection::Complete) => {
                if gap == AccessGap::NoRoute {
                    let reason = "no idle client reaches a server, so only the stores were examined";
                    experiment.judge_mut().note_omission(EVERY_SERVER, reason);
                }
                None
            }
            (Some(Defect::NoAccess(_)), Inspection::Lacking(problem))
                if experiment.system().dumps().store_names_writes() =>
            {
                Some(Defect::Loss(problem))
            }
            // The stores show what the server misses, and no fault excuses that.
            (Some(Defect::FailedRead(_, ErrorCode::DEPENDENCIES_NOT_SATISFIED)), Inspection::Lacking(problem)) => {
                Some(Defect::Loss(problem))
            }
            (None | Some(Defect::NoAccess(_)), Inspection::Different(how)) if promise_equal_stores(experiment)? => {
                Some(Defect::Difference(how))
            }
            (None, Inspection::Different(how)) => {
                let reason = format!("without a `digest` or a blockchain, stores may differ, and here {how}");
                experiment.judge_mut().skip(EQUAL_STORES, &reason);
                None
            }
            (defect, _) => defect,
        })
    }

    /// Returns the search for some of the keys, evenly spaced from the first to the last.
    fn sample(&self) -> Self {
        if self.keys.len() <= MAX_SAMPLED_KEYS {
            return Self { keys: self.keys.clone() };
        }
        let last = self.keys.len() - 1;
        let indexes = (0..MAX_SAMPLED_KEYS).map(|number| number * last / (MAX_SAMPLED_KEYS - 1));
        Self { keys: indexes.map(|index| self.keys[index].clone()).collect() }
    }

    fn inspect(&self, experiment: &mut Experiment, evidence: &Evidence, reach: &Reach) -> Result<Inspection, RunError> {
        let position = evidence.position();
        let mut stores = Vec::new();
        for (server, store) in experiment.client().read_sorted_stores(&reach.servers)? {
            let Inspected::Shown(entries) = store else { return Ok(Inspection::Unclear) };
            let mut store: Store = self.keys.iter().map(|key| (key.canonical().to_string(), None)).collect();
            for (key, value) in entries {
                store.entry(key).and_modify(|known| *known = Some(value));
            }
            stores.push((server, store));
        }
        let history = FinalHistory::at(experiment, evidence, position);
        let find_loss = |store: &(NodeName, Store)| self.find_loss(experiment, &history, reach, store);
        if reach.obstacle.is_some() {
            return Ok(stores.iter().find_map(find_loss).map_or(Inspection::Complete, Inspection::Lacking));
        }
        if let Some(how) = find_difference(&stores) {
            let is_comparable = stores.iter().any(|store| find_loss(store).is_none());
            return Ok(if is_comparable { Inspection::Different(how) } else { Inspection::Unclear });
        }
        let Some(store) = stores.first() else { return Ok(Inspection::Unclear) };
        Ok(find_loss(store).map_or(Inspection::Complete, Inspection::Lacking))
    }

    /// Reads all keys at each server.
    fn read(
        &self,
        experiment: &mut Experiment,
        evidence: &Evidence,
        occasion: Occasion,
        reach: &Reach,
    ) -> Result<Option<Defect>, RunError> {
        let is_eventual = experiment.consistency() == Consistency::Eventual;
        let can_wait_long = occasion.is_last && !experiment.cluster().goes_by_wall_clock();
        let retries = if reach.obstacle.is_some() {
            Retries::None
        } else if is_eventual || can_wait_long && occasion.had_stopped_server {
            Retries::AtEveryServer
        } else {
            Retries::UntilOneAnswers
        };
        let position = evidence.position();
        let separates = |client, server| reach.separates(client, server);
        let reads = experiment.client().read_keys(&reach.servers, &self.keys, retries, separates)?;
        if reads.is_empty() {
            return Ok(Some(Defect::NoAccess(AccessGap::NoRoute)));
        }
        let stores: Vec<_> = reads.iter().map(|(server, results)| (*server, self.store_of(results))).collect();
        if is_eventual
            && reach.obstacle.is_none()
            && let Some(how) = find_difference(&stores)
        {
            return Ok(Some(Defect::Difference(how)));
        }
        let history = FinalHistory::at(experiment, evidence, position);
        // Equal stores need only one search for an order of the operations.
        let mut distinct = stores.clone();
        distinct.dedup_by(|(_, one), (_, other)| reach.obstacle.is_none() && one == other);
        if let Some(problem) = distinct.iter().find_map(|store| self.find_loss(experiment, &history, reach, store)) {
            return Ok(Some(Defect::Loss(problem)));
        }
        note_unread_servers(experiment, reach, &stores);
        Ok(self.find_failed_read(experiment, &reads))
    }

    fn store_of(&self, results: &[Result<Option<Value>, ReadError>]) -> Store {
        let entry = |(key, result): (&Value, &Result<_, _>)| Some((key.canonical().to_string(), result.clone().ok()?));
        self.keys.iter().zip(results).filter_map(entry).collect()
    }

    /// Returns a read that should have been served. Under consensus, one server is enough for each key.
    fn find_failed_read(&self, experiment: &Experiment, reads: &KeyReads) -> Option<Defect> {
        let needs_all = experiment.consistency() == Consistency::Eventual;
        self.keys.iter().enumerate().find_map(|(index, key)| {
            if !needs_all && reads.values().any(|results| results[index].is_ok()) {
                return None;
            }
            let (server, error) = reads.iter().find_map(|(server, it)| Some((server, it[index].as_ref().err()?)))?;
            let key = quoted(&key.to_string());
            let text = experiment.render(format_args!("the read of `{key}` at {server} fails with {error}"));
            Some(Defect::FailedRead(text, error.code))
        })
    }

    /// Returns a write that a server lacks, although it could have got it.
    fn find_loss(
        &self,
        experiment: &Experiment,
        FinalHistory(calls): &FinalHistory,
        reach: &Reach,
        (server, store): &(NodeName, Store),
    ) -> Option<Box<Problem>> {
        let consistency = experiment.consistency();
        let mut reachable;
        let mut calls = &calls[..];
        if reach.obstacle.is_some() && consistency == Consistency::Eventual {
            reachable = calls.to_vec();
            for call in &mut reachable {
                if call.succeeded().is_some() && !call.server.is_some_and(|other| reach.connects(*server, other)) {
                    call.outcome = CallOutcome::Unknown;
                }
            }
            calls = &reachable;
        }
        let must_end = || experiment.cluster().must_end();
        let keys = WrittenKeys::new(&self.keys, calls);
        let mut problem = keys.find_lost_write(store, consistency, &Budget::until(&must_end))?;
        problem.text = experiment.render(format_args!("on {server}, {}", problem.text));
        Some(Box::new(problem))
    }
}

/// The history as a look at the servers must reflect it. What has ended during that look may or may not show.
struct FinalHistory(Rc<[Call]>);

impl FinalHistory {
    fn at(experiment: &Experiment, evidence: &Evidence, position: u64) -> Self {
        let mut calls = evidence.operations();
        if evidence.position() != position {
            let later = calls.iter().filter(|call| call.begun.number > position);
            let later = later.map(|call| Call { ended: None, outcome: CallOutcome::Unknown, ..call.clone() });
            calls = history_until(&calls, position).into_iter().chain(later).collect();
        }
        if experiment.settings().server_program.has_stale_reads() {
            calls = without_stale_reads(&calls).into();
        }
        Self(calls)
    }
}

/// Returns why the final values of keys cannot be judged.
fn find_obstacle(experiment: &Experiment, evidence: &Evidence) -> Option<&'static str> {
    Some(if experiment.judge().expects_wrong_data() {
        "the script expects a violation"
    } else if experiment.has_lost_disks() {
        "the script damaged disks"
    } else if experiment.settings().server_program.has_unknown_agreement() {
        "the servers declare no consistency model"
    } else if !experiment.settings().is_sampled()
        && experiment.system().replicas().len() < experiment.system().joined_servers().len()
    {
        "some servers do not use the node protocol"
    } else if evidence.has_other_requests() {
        "requests other than `put`, `get` and `cas` may have changed keys"
    } else if !can_read(experiment) && !offered_by_all(experiment, SystemPart::Store) {
        "the system can neither read a key nor show its store"
    } else {
        return None;
    })
}

/// Returns whether complete stores make reads unnecessary. A user's program may serve reads from other state than it
/// shows, such as an index. But if it has a chain, a read may become a block that later lines would show.
fn are_stores_enough(experiment: &mut Experiment, evidence: &Evidence, occasion: Occasion) -> Result<bool, RunError> {
    if lacks_successful_read(&evidence.operations()) {
        return Ok(false);
    }
    if matches!(experiment.settings().server_program, ServerProgram::Protocol(_)) {
        return Ok(true);
    }
    if occasion.is_last || !offered_by_all(experiment, SystemPart::Store) {
        return Ok(false);
    }
    let has_chain = if experiment.settings().is_sampled() {
        offered_by_all(experiment, SystemPart::Chain)
    } else {
        let replicas = experiment.system().replicas();
        let lengths = experiment.client().read_chain_lengths(&replicas)?;
        lengths.iter().any(|(_, length)| matches!(length, Inspected::Shown(1..)))
    };
    if has_chain {
        let reason = "reads may add blocks, so they are made only in the last line, or if a store lacks a write";
        experiment.judge_mut().note_omission(EVERY_SERVER, reason);
    }
    Ok(has_chain)
}

/// Returns whether the servers can be read, and promise that a read shows every acknowledged write.
fn has_current_reads(experiment: &Experiment) -> bool {
    can_read(experiment)
        && ResponseCheck::promised_by(&experiment.settings().server_program) == ResponseCheck::Linearizable
}

fn can_read(experiment: &Experiment) -> bool {
    offered_by_all(experiment, SystemPart::Get)
}

fn offered_by_all(experiment: &Experiment, part: SystemPart) -> bool {
    experiment.system().replicas().into_iter().all(|server| experiment.system().offers(server, part))
}

fn note_skipped(experiment: &mut Experiment, reason: &str) {
    experiment.judge_mut().skip(READ_BACK, &format!("the writes were not read back, because {reason}"));
}

/// Names the servers that have served no read although others have, as followers may.
fn note_unread_servers(experiment: &mut Experiment, reach: &Reach, stores: &[(NodeName, Store)]) {
    let has_served = |server: &NodeName| stores.iter().any(|(other, store)| other == server && !store.is_empty());
    let (served, unread): (Vec<_>, Vec<_>) = reach.servers.iter().copied().partition(has_served);
    let clients = &experiment.settings().clients;
    let chooses_server = clients.iter().any(|client| experiment.system().has_client_console(*client, SystemPart::Get));
    if !served.is_empty() && !unread.is_empty() && !chooses_server {
        let reason = experiment.describe(|| format!("no read was served by {}", names(&unread)));
        experiment.judge_mut().note_omission(EVERY_SERVER, &reason);
    }
}

/// Returns the result of a search that a fault has stopped. Before the last line, the script has chosen that fault.
fn kept_by_fault(experiment: &mut Experiment, occasion: Occasion, reason: &str) -> ReadBackResult {
    if occasion.is_last {
        return ReadBackResult::Undecided(reason.to_owned());
    }
    note_skipped(experiment, &reason.replace('\n', ": "));
    ReadBackResult::Skipped
}

/// Decides what a defect other than a loss means, when all servers run and are connected.
fn judge_defect(experiment: &Experiment, evidence: &Evidence, begin: Time, defect: Defect) -> ReadBackResult {
    let is_eventual = experiment.consistency() == Consistency::Eventual;
    let (name, violation) = match defect {
        Defect::Loss(problem) => return ReadBackResult::Violated(DURABLE, describe_loss(*problem)),
        Defect::NoAccess(_) => {
            return ReadBackResult::Undecided("the system has no `get`, and its stores lack written keys".to_owned());
        }
        Defect::FailedRead(text, _) if !is_eventual => match doubt_about_responses(experiment) {
            Some(doubt) => return ReadBackResult::Undecided(doubt),
            None => (DURABLE, describe_loss(text.into())),
        },
        // Eventual consistency does not promise a response. But `ERR_DEP` says that the server lacks a write.
        Defect::FailedRead(text, code) if code != ErrorCode::DEPENDENCIES_NOT_SATISFIED => {
            return ReadBackResult::Undecided(text);
        }
        Defect::FailedRead(text, _) | Defect::Difference(text) => (CONVERGED, describe_difference(experiment, &text)),
    };
    // A wrong clock or a slow link can delay a response or an exchange.
    match unless_excused(experiment, evidence, begin, &experiment.cluster().node_names(), violation) {
        PropertyOutcome::Violated(violation) => ReadBackResult::Violated(name, violation),
        PropertyOutcome::Undecided(cause) => ReadBackResult::Undecided(cause.text),
        PropertyOutcome::Held(_) | PropertyOutcome::NotApplicable(_) => {
            unreachable!("a violation stays, or is excused")
        }
    }
}

/// Returns the time that servers have to recover and to exchange their data.
fn recovery_limit(experiment: &Experiment) -> Span {
    experiment.system().convergence_limit().max(progress_limit(experiment))
}

/// Lets the servers exchange their data until they agree, at most for `limit`.
fn exchange(experiment: &mut Experiment, limit: Span) -> Result<(), RunError> {
    let stabilized = experiment.client().let_servers_agree(limit)?;
    experiment.client().end_rounds(&stabilized.components)
}

/// Returns whether the servers claim to be replicas of one state. Otherwise each may hold a part, as in a quorum
/// register.
fn promise_equal_stores(experiment: &mut Experiment) -> Result<bool, RunError> {
    if experiment.system().has_dumps()
        || experiment.system().joined_servers().iter().all(|server| experiment.cluster().digest(*server).is_some())
    {
        return Ok(true);
    }
    if experiment.consistency() == Consistency::Eventual {
        return Ok(false);
    }
    let chains = shown_chains(experiment)?;
    Ok(chains.len() == experiment.system().joined_servers().len()
        && chains.iter().any(|(_, blocks)| !blocks.is_empty()))
}

/// Returns the first key for which two servers have shown different values, in words.
fn find_difference(stores: &[(NodeName, Store)]) -> Option<String> {
    let ((first, expected), others) = stores.split_first()?;
    others.iter().find_map(|(other, found)| {
        let (key, value) = expected.iter().find(|(key, value)| found.get(*key).is_some_and(|it| it != *value))?;
        let on_first = describe_value(value.as_ref());
        let on_other = describe_value(found[key].as_ref());
        Some(format!("key `{}` has {on_first} on {first}, and {on_other} on {other}", quoted(key)))
    })
}

fn describe_difference(experiment: &Experiment, difference: &str) -> PropertyViolation {
    let advice = if experiment.settings().is_sampled() {
        "if the servers need longer, give `run` a larger `timeout=`".to_owned()
    } else {
        format!(
            "the servers had {}; if they need longer, give `cluster` a larger `timeout=`",
            recovery_limit(experiment)
        )
    };
    let kind = FailureKind::Divergence { difference: difference.to_owned() };
    PropertyViolation::of_kind(format!("{difference}\n{advice}"), |_| kind)
}

/// Returns a violation in the form of `verify durable`: what was checked, and then the problem.
fn describe_loss(problem: Problem) -> PropertyViolation {
    let text = format!("read the written keys back\n{}", problem.text);
    PropertyViolation { problems: vec![problem], ..PropertyViolation::new(text) }
}
