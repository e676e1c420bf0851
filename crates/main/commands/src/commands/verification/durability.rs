//! Checks whether acknowledged writes are on disks, so that they would survive a loss of power at all servers at once.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_checker::history::Call;
use splitbrain_core::base::{NodeName, Time, counted};
use splitbrain_core::ledger::EntryRecord;
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_system::{Evidence, names, quoted};

use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::state::Experiment;
use splitbrain_orchestrator::{DurableLog, RunError, ServerProgram};

/// A write as clients and logs name it: its client, and the canonical text of the operation.
type WriteName = (NodeName, String);

/// The content of a server's disk.
struct Disk {
    server: NodeName,
    /// How often each write occurs in the log.
    writes: BTreeMap<WriteName, u64>,
    is_damaged: bool,
}

pub(super) fn check_durability(experiment: &mut Experiment, evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    let acknowledged = acknowledged_writes(&evidence.operations());
    if acknowledged.is_empty() {
        return Ok(PropertyOutcome::no_evidence("no write was acknowledged"));
    }
    let program = experiment.settings().server_program.clone();
    if !matches!(program, ServerProgram::Protocol(_)) {
        return Ok(PropertyOutcome::inconclusive("this check can read only the disks of the built-in servers"));
    }
    let config = experiment.start_config();
    let mut disks = Vec::new();
    for &server in &config.members {
        // A member that was never started has no disk.
        let Some(log) = experiment.cluster_mut().durable_log(server, &program, &config)? else { continue };
        let is_damaged = experiment.cluster().has_damaged_disk(server);
        let entries = match log {
            DurableLog::Blocks(entries) => entries,
            // A server may refuse a log that the script has damaged. The log then counts as empty.
            DurableLog::Refused(_) if is_damaged => Vec::new(),
            DurableLog::Refused(why) => {
                let text = format!("{server} would not be able to restart from the data on its disk: {why}");
                return Ok(PropertyViolation::of_kind(text, |reason| FailureKind::UnreadableLog { reason }).into());
            }
            DurableLog::NotKept => {
                return Ok(PropertyOutcome::NotApplicable(format!(
                    "{server} has no replicated log: without consensus, a single server acknowledges each write; use \
                     `verify linearizable` to find lost writes"
                )));
            }
        };
        if let Some(twice) = executed_twice(&entries) {
            let text = format!("{server} has the same request twice in its log: {}", twice.request);
            return Ok(PropertyViolation::of_kind(text, |reason| FailureKind::DuplicateRequest { reason }).into());
        }
        disks.push(Disk { server, writes: count_writes(entries), is_damaged });
    }
    Ok(check_writes(&acknowledged, &disks, config.members.len() / 2 + 1))
}

/// The acknowledgements of equal writes by one client.
#[derive(Default)]
struct Acknowledgements {
    count: u64,
    /// When the last one arrived.
    at: Time,
    /// The event in which the last acknowledged write began.
    event: u64,
}

fn acknowledged_writes(calls: &[Call]) -> BTreeMap<WriteName, Acknowledgements> {
    let mut writes: BTreeMap<_, Acknowledgements> = BTreeMap::new();
    for call in calls.iter().filter(|call| call.written().is_some()) {
        if let Some(answered) = call.succeeded() {
            let acknowledgements = writes.entry((call.client, call.operation().to_string())).or_default();
            acknowledgements.count += 1;
            acknowledgements.at = answered.at;
            acknowledgements.event = call.event;
        }
    }
    writes
}

/// Returns a block whose request also occurs in an earlier block.
fn executed_twice(entries: &[EntryRecord]) -> Option<&EntryRecord> {
    let mut seen = BTreeSet::new();
    entries.iter().find(|entry| !seen.insert((entry.request.client, entry.request.request)))
}

/// Returns how often each write occurs in a log.
fn count_writes(entries: Vec<EntryRecord>) -> BTreeMap<WriteName, u64> {
    let mut writes = BTreeMap::new();
    for EntryRecord { request, .. } in entries {
        *writes.entry((request.client, request.operation)).or_default() += 1;
    }
    writes
}

/// Checks whether each acknowledged write is on a majority of the disks, as often as it was acknowledged.
fn check_writes(
    acknowledged: &BTreeMap<WriteName, Acknowledgements>,
    disks: &[Disk],
    majority: usize,
) -> PropertyOutcome {
    let mut missing = Vec::new();
    let mut unclear = Vec::new();
    for (write @ (client, operation), Acknowledgements { count, at, event }) in acknowledged {
        let has_it = |disk: &&Disk| disk.writes.get(write).is_some_and(|found| found >= count);
        let (with, without): (Vec<_>, Vec<_>) = disks.iter().partition(has_it);
        if with.len() >= majority {
            continue;
        }
        let servers = |disks: &[&Disk]| disks.iter().map(|disk| disk.server).collect::<Vec<_>>();
        let found = if with.is_empty() { "no server".to_owned() } else { format!("only {}", names(&servers(&with))) };
        let text = format!(
            "`{}` from {client} was acknowledged at {}, but is durable on {found} (a majority is {majority})",
            quoted(operation),
            at.in_words()
        );
        // Faults may have removed the write from the damaged disks. If it would be on a majority with them, the servers
        // may have done nothing wrong.
        let damaged: Vec<_> = without.into_iter().filter(|disk| disk.is_damaged).collect();
        if with.len() + damaged.len() >= majority {
            unclear.push(format!("{text}; the script damaged the disk of {}", names(&servers(&damaged))));
        } else {
            missing.push(Problem::of([*event], text));
        }
    }
    let count = counted(acknowledged.len() as u64, "acknowledged write");
    let exercised = format!("{count}, on {}", counted(disks.len() as u64, "disk"));
    if !missing.is_empty() {
        let mut text = format!("checked {count} on {}", counted(disks.len() as u64, "disk"));
        for problem in &missing {
            text.push('\n');
            text.push_str(&problem.text);
        }
        return PropertyViolation { problems: missing, ..PropertyViolation::new(text) }.into();
    }
    if !unclear.is_empty() {
        return PropertyOutcome::inconclusive(format!("{exercised}\n{}", unclear.join("\n")));
    }
    PropertyOutcome::held_for(acknowledged.len(), "write").described_as(exercised)
}
