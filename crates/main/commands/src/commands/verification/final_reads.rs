//! Reads back what clients have written, once the servers have recovered from all faults.
//!
//! `verify all` only inspects the stores, because later lines and golden files would notice a read. The reads follow
//! after the script, in a part of the run that its trace conceals.
//!
//! A loss needs a read, because a server may show its keys and values in another form.

use splitbrain_checker::consistency::Budget;
use splitbrain_core::base::{NodeKind, NodeName, Span, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_protocols::Consistency;

use crate::commands::operations::{await_answer, submit};
use crate::commands::stabilization::let_servers_agree;
use crate::commands::verification::answers::{lacks_successful_read, warn_of_failed_reads};
use crate::commands::verification::chains::shown_chains;
use crate::commands::verification::lost_writes::{Store, WrittenKeys, describe_value};
use crate::commands::verification::recovery::{CONVERGED, clear_faults, progress_limit, unless_excused};
use crate::commands::verification::{DURABLE, PropertyOutcome, PropertyViolation, conclude};
use crate::execution::{settle, wait};
use crate::inspection::{Inspected, quoted};
use crate::state::{Evidence, Experiment, FinalReads, InspectedWrites, LostWrite};
use crate::system::read_sorted_stores;
use splitbrain_orchestrator::{RunError, ServerProgram, SystemPart};

/// The names of this step and of its comparison, in notes.
const READ_BACK: &str = "read-back";
const EQUAL_STORES: &str = "equal stores";
/// The time until the stores are examined for the second time. Each further pause is twice as long.
const FIRST_PAUSE: Span = Span::milliseconds(50);

/// Explains why the transcript lacks the events that led to a failure.
pub(super) const AFTER_THE_SCRIPT: &str = "this happened after the script, when `verify all` had cleared all faults, restarted all \
                                servers and read the keys; to see such steps, add `heal`, `restart` and `get` before it";

const LATER_FAULTS: &str = "faults after `verify all` may be the cause, so make it the last line";

/// What the servers show of their stores.
enum Inspection {
    /// All have the same values, which are possible final ones.
    Complete,
    /// All have the same values, and lack this write.
    Lacking(LostWrite),
    /// Two servers differ in this way, and one has possible final values.
    Different(String),
    /// A server does not run or shows no store, or the stores differ and may show values in another form.
    Unclear,
}

/// What is wrong after the recovery.
enum Defect {
    Loss(Box<Problem>),
    Difference(String),
    /// Reads are right, but the dumps lack a write, so comparing them has shown little.
    IncompleteDump(String),
    FailedRead {
        text: String,
        code: ErrorCode,
    },
}

impl Defect {
    fn text(&self) -> &str {
        match self {
            Self::Loss(problem) => &problem.text,
            Self::Difference(text) | Self::IncompleteDump(text) | Self::FailedRead { text, .. } => text,
        }
    }
}

/// Inspects the stores, and leaves the rest to [`read_back`]. Returns whether there is an acknowledged write to check in
/// one of these ways.
pub(super) fn inspect_writes(experiment: &mut Experiment, evidence: &Evidence) -> Result<bool, RunError> {
    let operations = evidence.operations();
    let keys = WrittenKeys::new(&operations, &evidence.operations_of_joined_clients());
    if !keys.has_acknowledged_write() || is_skipped(experiment, evidence) {
        return Ok(false);
    }
    let inspected = match inspect_stores(experiment, &keys)? {
        Inspection::Complete => InspectedWrites::Present,
        Inspection::Lacking(lost_write) => InspectedWrites::Lacking(lost_write),
        Inspection::Different(_) | Inspection::Unclear => InspectedWrites::Unknown,
    };
    let mut unconfirmed_at = matches!(inspected, InspectedWrites::Unknown).then(|| evidence.position());
    if let Some(earlier) = &experiment.final_reads {
        // A later write may have hidden the loss that an earlier `verify all` has seen.
        if matches!(earlier.inspected, InspectedWrites::Lacking(_)) {
            return Ok(true);
        }
        unconfirmed_at = earlier.unconfirmed_at.or(unconfirmed_at);
    }
    let command = experiment.current().cloned();
    experiment.final_reads = Some(FinalReads { command, inspected, unconfirmed_at, has_later_fault: false });
    Ok(true)
}

/// After the script, clears its faults, and reads the keys for the last `verify all`.
pub fn read_back(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(reads) = experiment.final_reads.take() else { return Ok(()) };
    let evidence = experiment.evidence.clone().expect("`verify` has had evidence");
    if !experiment.judge.failures().is_empty() {
        return Ok(());
    }
    let operations = evidence.operations();
    let has_write_after =
        |position| operations.iter().any(|call| call.written().is_some() && call.begun.number > position);
    if reads.unconfirmed_at.is_some_and(has_write_after) {
        experiment.judge.skip(READ_BACK, "keys that the script writes again are read back only afterwards");
    }
    let is_confirmed = matches!(reads.inspected, InspectedWrites::Present) && !lacks_successful_read(&operations);
    if is_confirmed && (reads.has_later_fault || !must_always_read(experiment)) {
        return Ok(());
    }
    experiment.on_behalf_of(reads.command.clone(), |experiment| {
        if is_skipped(experiment, &evidence) {
            return warn_of_failed_reads(experiment, &evidence);
        }
        read_and_report(experiment, &evidence, reads)
    })
}

/// Returns whether right stores are not enough. A program may serve reads from other state than it shows, such as an
/// index. State machines are spared the reads, which would slow down every schedule of a search.
fn must_always_read(experiment: &Experiment) -> bool {
    matches!(experiment.settings.server_program, ServerProgram::User(_))
}

fn read_and_report(experiment: &mut Experiment, evidence: &Evidence, reads: FinalReads) -> Result<(), RunError> {
    let is_present = matches!(reads.inspected, InspectedWrites::Present);
    let suspected = match reads.inspected {
        InspectedWrites::Lacking(lost_write) => Some(lost_write),
        InspectedWrites::Present | InspectedWrites::Unknown => None,
    };
    let may_blame_later_fault = reads.has_later_fault && suspected.is_none();
    let begin = experiment.cluster.now();
    let defect = experiment.run_concealed(|experiment| recover_and_read(experiment, evidence, suspected));
    if let (Err(RunError::Node(_)), Some((err, _))) = (&defect, experiment.error_output()) {
        err.line(format_args!("note: {AFTER_THE_SCRIPT}"))?;
    }
    let Some(defect) = defect? else { return Ok(()) };
    match defect {
        Defect::FailedRead { code: ErrorCode::NOT_SUPPORTED, .. } if is_present => {
            note_skipped(experiment, "the servers do not support reads");
            Ok(())
        }
        _ if may_blame_later_fault => report_unread_writes(experiment, &format!("{}; {LATER_FAULTS}", defect.text())),
        // Eventual consistency does not promise a response. But `ERR_DEP` says that the server lacks a write.
        Defect::FailedRead { text, code }
            if experiment.consistency() == Consistency::Eventual && code != ErrorCode::DEPENDENCIES_NOT_SATISFIED =>
        {
            report_unread_writes(experiment, &text)
        }
        _ => report_defect(experiment, evidence, begin, defect),
    }
}

/// Returns whether the final values of keys cannot be judged. Notes the reason for the user.
fn is_skipped(experiment: &mut Experiment, evidence: &Evidence) -> bool {
    let obstacle = if experiment.judge.expects_wrong_data() {
        "the script expects a violation"
    } else if experiment.has_lost_disks() {
        "the script damaged disks"
    } else if experiment.settings.server_program.has_unknown_agreement() {
        "the servers declare no consistency model"
    } else if !experiment.settings.is_sampled() && experiment.replicas().len() < experiment.servers.len() {
        "some servers do not use the node protocol"
    } else if evidence.has_other_requests() {
        "requests other than `put`, `get` and `cas` may have changed keys"
    } else if !offered_by_all(experiment, SystemPart::Get) && !offered_by_all(experiment, SystemPart::Store) {
        "the system can neither read a key nor show its store"
    } else if offered_by_all(experiment, SystemPart::Get) && reader(experiment).is_none() {
        "no client is running"
    } else {
        return false;
    };
    note_skipped(experiment, obstacle);
    true
}

fn note_skipped(experiment: &mut Experiment, reason: &str) {
    experiment.judge.skip(READ_BACK, &format!("the writes were not read back, because {reason}"));
}

/// Returns the client that reads the keys.
fn reader(experiment: &Experiment) -> Option<NodeName> {
    let mut nodes = experiment.cluster.node_names().into_iter();
    let runs = |node| experiment.cluster.is_running(node) && experiment.cluster.runs_program(node);
    nodes.find(|node| node.kind == NodeKind::Client && runs(*node) && experiment.offers(*node, SystemPart::Get))
}

fn offered_by_all(experiment: &Experiment, part: SystemPart) -> bool {
    experiment.replicas().into_iter().all(|server| experiment.offers(server, part))
}

fn recover_and_read(
    experiment: &mut Experiment,
    evidence: &Evidence,
    mut suspected: Option<LostWrite>,
) -> Result<Option<Defect>, RunError> {
    let operations = evidence.operations();
    let keys = WrittenKeys::new(&operations, &evidence.operations_of_joined_clients());
    clear_faults(experiment)?;
    experiment.cluster.reset_pace();
    let deadline = experiment.cluster.now() + recovery_limit(experiment);
    let mut pause = FIRST_PAUSE;
    let can_read = offered_by_all(experiment, SystemPart::Get);
    loop {
        let inspection = inspect_stores(experiment, &keys)?;
        if matches!(inspection, Inspection::Complete) {
            // The stores show values as reads return them. So an earlier loss was real, if a later write has hidden it.
            if let Some(hidden) = suspected.take().filter(|lost| keys.count_writes(&lost.key) > lost.writes) {
                return Ok(Some(Defect::Loss(hidden.problem)));
            }
            if !can_read || !must_always_read(experiment) && !lacks_successful_read(&operations) {
                return Ok(None);
            }
        }
        let read_defect = if can_read { read_keys_back(experiment, &keys)? } else { None };
        let defect = match (read_defect, inspection) {
            // Without reads, the stores are the only evidence.
            (None, Inspection::Lacking(lost)) if !can_read => Defect::Loss(lost.problem),
            (None, Inspection::Unclear) if !can_read => {
                Defect::Difference("no server shows all written keys".to_owned())
            }
            // The stores show what the server misses, and no fault excuses that.
            (
                Some(Defect::FailedRead { code: ErrorCode::DEPENDENCIES_NOT_SATISFIED, .. }),
                Inspection::Lacking(lost),
            ) => Defect::Loss(lost.problem),
            (Some(defect), _) => defect,
            (None, Inspection::Different(how)) => {
                if !promise_equal_stores(experiment)? {
                    let reason = format!("without a `digest` or a blockchain, stores may differ, and here {how}");
                    experiment.judge.skip(EQUAL_STORES, &reason);
                    return Ok(None);
                }
                Defect::Difference(how)
            }
            (None, Inspection::Lacking(lost)) if experiment.has_dumps() => Defect::IncompleteDump(format!(
                "reads return the right values, but the stores that the servers show do not: {}; correct `store`",
                lost.problem.text
            )),
            (None, Inspection::Complete | Inspection::Lacking(_) | Inspection::Unclear) => return Ok(None),
        };
        let is_final = match defect {
            // Under consensus no later read can make up for a wrong one.
            Defect::Loss(_) => can_read && experiment.consistency() == Consistency::Consensus,
            Defect::FailedRead { code, .. } => code == ErrorCode::NOT_SUPPORTED,
            Defect::Difference(_) | Defect::IncompleteDump(_) => false,
        };
        let now = experiment.cluster.now();
        if is_final || now >= deadline {
            return Ok(Some(defect));
        }
        exchange_until(experiment, deadline.min(now + pause))?;
        pause = pause.times(2);
    }
}

/// Returns the time that servers have to recover and to exchange their data.
fn recovery_limit(experiment: &Experiment) -> Span {
    experiment.convergence_limit().max(progress_limit(experiment))
}

/// Lets the servers exchange their data, and lets time pass until `until` even if their digests agree before.
fn exchange_until(experiment: &mut Experiment, until: Time) -> Result<(), RunError> {
    let_servers_agree(experiment, until - experiment.cluster.now())?;
    let now = experiment.cluster.now();
    wait(experiment, until.max(now) - now)
}

/// Returns whether the servers claim to be replicas of one state. Otherwise each may hold a part, as in a quorum register.
fn promise_equal_stores(experiment: &mut Experiment) -> Result<bool, RunError> {
    if experiment.has_dumps() || experiment.servers.iter().all(|server| experiment.cluster.digest(*server).is_some()) {
        return Ok(true);
    }
    if experiment.consistency() == Consistency::Eventual {
        return Ok(false);
    }
    let chains = shown_chains(experiment)?;
    Ok(chains.len() == experiment.servers.len() && chains.iter().any(|(_, blocks)| !blocks.is_empty()))
}

fn inspect_stores(experiment: &mut Experiment, keys: &WrittenKeys<'_>) -> Result<Inspection, RunError> {
    let mut stores: Vec<(NodeName, Store)> = Vec::new();
    let servers = experiment.replicas();
    if !servers.iter().all(|server| experiment.cluster.is_running(*server)) {
        return Ok(Inspection::Unclear);
    }
    for (server, store) in read_sorted_stores(experiment, &servers)? {
        let Inspected::Shown(entries) = store else { return Ok(Inspection::Unclear) };
        stores.push((server, entries.into_iter().filter(|(key, _)| keys.contains(key)).collect()));
    }
    if let Some(how) = find_difference(&stores) {
        let is_comparable = stores.iter().any(|(_, store)| find_lost_write(experiment, keys, store).is_none());
        return Ok(if is_comparable { Inspection::Different(how) } else { Inspection::Unclear });
    }
    let Some((_, store)) = stores.first() else { return Ok(Inspection::Unclear) };
    Ok(find_lost_write(experiment, keys, store).map_or(Inspection::Complete, Inspection::Lacking))
}

/// Reads all keys: at each server, or under consensus at whichever responds.
fn read_keys_back(experiment: &mut Experiment, keys: &WrittenKeys<'_>) -> Result<Option<Defect>, RunError> {
    let Some(client) = reader(experiment) else {
        return Ok(Some(Defect::FailedRead { text: "no client is running".to_owned(), code: ErrorCode::NO_SERVER }));
    };
    let mut servers = experiment.replicas();
    // The program of a client chooses its server itself.
    if experiment.consistency() == Consistency::Consensus || experiment.has_client_console(client, SystemPart::Get) {
        servers.truncate(1);
    }
    let mut stores = Vec::new();
    for server in servers {
        experiment.join(client, server)?;
        let mut store = Store::new();
        for key in keys.keys() {
            match read_key(experiment, client, key)? {
                Ok(value) => store.extend(value.map(|value| (key.canonical().to_string(), value))),
                Err(code) => {
                    let get = quoted(&format!("get {client} {key}"));
                    let text = format!("`{get}` at {server} fails with {}", code.err_name());
                    return Ok(Some(Defect::FailedRead { text, code }));
                }
            }
        }
        stores.push((server, store));
    }
    if let Some(how) = find_difference(&stores) {
        return Ok(Some(Defect::Difference(how)));
    }
    let lost = stores.first().and_then(|(_, store)| find_lost_write(experiment, keys, store));
    Ok(lost.map(|lost| Defect::Loss(lost.problem)))
}

/// Returns the value of a key, or the error of its read.
fn read_key(
    experiment: &mut Experiment,
    client: NodeName,
    key: &Value,
) -> Result<Result<Option<Value>, ErrorCode>, RunError> {
    let ticket = submit(experiment, client, Operation::Get { key: key.clone() })?;
    let completion = await_answer(experiment, ticket)?;
    // Servers may have got inputs ahead, and must finish those steps before they are inspected or stopped.
    settle(experiment)?;
    Ok(match completion {
        Completion::Ok(ok) => Ok(ok.value),
        Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => Ok(None),
        Completion::Error(error) => Err(error.code),
    })
}

fn find_lost_write(experiment: &Experiment, keys: &WrittenKeys<'_>, store: &Store) -> Option<LostWrite> {
    let must_end = || experiment.cluster.must_end();
    keys.find_lost_write(store, experiment.consistency(), &Budget::until(&must_end))
}

/// Returns the first key in which a store differs from the first one, in words.
fn find_difference(stores: &[(NodeName, Store)]) -> Option<String> {
    let ((first, expected), others) = stores.split_first()?;
    let (other, found) = others.iter().find(|(_, store)| store != expected)?;
    let key = expected.keys().chain(found.keys()).find(|key| expected.get(*key) != found.get(*key))?;
    let on_first = describe_value(expected.get(key));
    let on_other = describe_value(found.get(key));
    Some(format!("key `{}` has {on_first} on {first}, and {on_other} on {other}", quoted(key)))
}

fn report_defect(
    experiment: &mut Experiment,
    evidence: &Evidence,
    begin: Time,
    defect: Defect,
) -> Result<(), RunError> {
    let is_loss = matches!(defect, Defect::Loss(_));
    let is_eventual = experiment.consistency() == Consistency::Eventual;
    let (name, violation) = match defect {
        Defect::IncompleteDump(text) => return experiment.report(Finding::new(Code::DumpLacksWrites, text)),
        Defect::Loss(problem) => (DURABLE, describe_loss(*problem)),
        Defect::FailedRead { text, .. } if !is_eventual => (DURABLE, describe_loss(text.into())),
        Defect::FailedRead { text, .. } | Defect::Difference(text) => {
            let kind = FailureKind::Divergence { difference: text.clone() };
            let limit = recovery_limit(experiment);
            let text = if experiment.settings.is_sampled() {
                format!("{text}\nif the servers need longer, give `run` a larger `timeout=`")
            } else {
                format!("{text}\nthe servers had {limit}; if they need longer, give `cluster` a larger `timeout=`")
            };
            (CONVERGED, PropertyViolation::of_kind(text, |_| kind))
        }
    };
    // A wrong clock can delay a response or an exchange, but must not lose a write.
    let outcome = if is_loss {
        violation.into()
    } else {
        unless_excused(experiment, evidence, begin, &experiment.cluster.node_names(), violation)
    };
    match outcome {
        PropertyOutcome::Violated(mut violation) => {
            violation.text += &format!("\n{AFTER_THE_SCRIPT}");
            conclude(experiment, name, violation.into())
        }
        PropertyOutcome::Undecided(cause) => report_unread_writes(experiment, &cause.text),
        PropertyOutcome::Held(_) | PropertyOutcome::NotApplicable(_) => {
            unreachable!("a violation stays, or is excused")
        }
    }
}

/// Returns a violation in the form of `verify durable`: what was checked, and then the problem.
fn describe_loss(problem: Problem) -> PropertyViolation {
    let text = format!("read the written keys back\n{}", problem.text);
    PropertyViolation { problems: vec![problem], ..PropertyViolation::new(text) }
}

fn report_unread_writes(experiment: &mut Experiment, reason: &str) -> Result<(), RunError> {
    let reason = reason.replace('\n', ": ");
    let message = format!("`verify all` could not read the writes back after the script: {reason}");
    experiment.report(Finding::new(Code::WritesNotReadBack, message))
}
