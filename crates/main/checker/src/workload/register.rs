//! `register`: every key is a linearizable register, and the requests are chosen so that no wrong write stays hidden.
//!
//! Each value is written once, so a read shows which write it found. A key is retired after a few writes and then
//! hardly written again, so a lost write stays lost until a read finds that. Few writes also keep the check quick.
//!
//! Deliberately missing: a checker of its own. The request types and their meaning are those of `lin-kv`.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Rng, counted};

use crate::history::Call;
use crate::workload::durable::{is_conclusive, key_of, value_of, why_unread};
use crate::workload::lin_kv::{check_keys, other_requests};
use crate::workload::other_requests::OtherRequests;
use crate::workload::{Workload, WorkloadKind, WorkloadOptions, WorkloadReport};

pub(super) const REGISTER: WorkloadKind = WorkloadKind {
    name: "register",
    summary: "like lin-kv, with unique values, few writes per key and reads of older keys",
    make: |options| Box::new(UniqueRegisters::new(options)),
};

/// How many keys get most requests at a time.
const HOT_KEYS: usize = 3;
/// The most acknowledged writes after which a key is retired.
const MAX_QUOTA: u64 = 8;
/// After this many writes without an acknowledgment, a server's writes go to a spare key. So the hot keys outlast an
/// outage, and the first writes after it conflict with the last ones before it.
const WRITES_BEFORE_SPARE: u64 = 3;
/// How many reads come first at a server that has had no request for two rounds. A write could cure its stale state.
const READS_AFTER_PAUSE: u64 = 3;
/// The most writes that are sent for a key. Each one with an unknown outcome may double the work of the check.
const MAX_ATTEMPTS: u64 = 12;
/// How many of the last retired keys are preferred among the older keys.
const RECENT_KEYS: usize = 6;
/// Values are above this number, so that neither a key nor a part of a value passes for a value.
const VALUE_OFFSET: u64 = 1_000_000;
/// How many of the last results before an impossible one are shown, besides the writes.
const SHOWN_RESULTS: usize = 4;

struct UniqueRegisters {
    first_key: u64,
    has_cas: bool,
    has_stale_reads: bool,
    servers: Vec<ServerUse>,
    requests: usize,
    last_value: u64,
    /// All keys so far, from `first_key` on. `hot` and `retired` have indices into them.
    keys: Vec<KeyUse>,
    hot: Vec<usize>,
    /// The retired keys that are known to have had a value, oldest first.
    retired: Vec<usize>,
    last_acknowledged: Option<usize>,
    others: OtherRequests,
}

/// What clients have sent to a server.
#[derive(Clone, Default)]
struct ServerUse {
    /// The number of its last request among all.
    last_request: usize,
    /// How many reads come before its next write.
    reads_due: u64,
    /// The writes since its last acknowledgment.
    unacknowledged: u64,
    spare_key: Option<usize>,
}

/// What clients have done with a key. A compare-and-set counts as a write.
#[derive(Default)]
struct KeyUse {
    /// After how many acknowledged writes the key is retired.
    quota: u64,
    attempts: u64,
    acknowledged: u64,
    last_sent: u64,
    /// The last value that was acknowledged or read.
    last_seen: Option<u64>,
}

impl KeyUse {
    fn is_spent(&self) -> bool {
        self.acknowledged >= self.quota || self.attempts >= MAX_ATTEMPTS
    }
}

impl UniqueRegisters {
    fn new(options: &WorkloadOptions) -> Self {
        Self {
            first_key: options.first_number,
            has_cas: options.has_cas,
            has_stale_reads: options.has_stale_reads,
            servers: vec![ServerUse::default(); options.servers.len().max(1)],
            requests: 0,
            last_acknowledged: None,
            last_value: options.first_number + VALUE_OFFSET,
            keys: Vec::new(),
            hot: Vec::new(),
            retired: Vec::new(),
            others: OtherRequests::default(),
        }
    }

    fn replace_spent_keys(&mut self, rng: &mut Rng) {
        for index in self.hot.extract_if(.., |index| self.keys[*index].is_spent()) {
            if self.keys[index].last_seen.is_some() {
                self.retired.push(index);
            }
        }
        while self.hot.len() < HOT_KEYS {
            self.hot.push(self.keys.len());
            self.keys.push(KeyUse { quota: 1 + rng.below(MAX_QUOTA), ..KeyUse::default() });
        }
    }

    /// Chooses a recently retired key, or sometimes any key.
    fn older_key(&self, rng: &mut Rng) -> usize {
        let recent = &self.retired[self.retired.len().saturating_sub(RECENT_KEYS)..];
        if recent.is_empty() || rng.one_in(3) { rng.index(self.keys.len()) } else { rng.one_of(recent) }
    }

    fn key_to_read(&self, rng: &mut Rng) -> usize {
        match (rng.below(3), self.last_acknowledged) {
            (0, Some(index)) => index,
            (1, _) => self.older_key(rng),
            _ => rng.one_of(&self.hot),
        }
    }

    /// Chooses the key for a write to a server, and counts that write as unacknowledged.
    fn key_to_write(&mut self, server: usize, rng: &mut Rng) -> usize {
        let usage = &mut self.servers[server];
        usage.unacknowledged += 1;
        if usage.unacknowledged <= WRITES_BEFORE_SPARE {
            return if rng.one_in(16) { self.older_key(rng) } else { rng.one_of(&self.hot) };
        }
        // The server seems to be unavailable, and writes to it must not use up the hot keys.
        if let Some(spare) = usage.spare_key
            && !self.keys[spare].is_spent()
        {
            return spare;
        }
        let spare = self.keys.len();
        self.keys.push(KeyUse { quota: 1, ..KeyUse::default() });
        usage.spare_key = Some(spare);
        spare
    }

    fn read(&self, index: usize) -> Json {
        json!({"type": "read", "key": self.first_key + index as u64})
    }

    /// Returns a write or a compare-and-set of a new value.
    fn write(&mut self, index: usize, rng: &mut Rng) -> Json {
        self.last_value += 1;
        let key = self.first_key + index as u64;
        let value = self.last_value;
        let usage = &mut self.keys[index];
        usage.attempts += 1;
        let previous = std::mem::replace(&mut usage.last_sent, value);
        match usage.last_seen {
            Some(seen) if self.has_cas && rng.one_in(2) => {
                // Expecting the last value sent tests whether a write without an acknowledgment took effect.
                let from = if rng.one_in(4) { previous } else { seen };
                json!({"type": "cas", "key": key, "from": from, "to": value})
            }
            _ => json!({"type": "write", "key": key, "value": value}),
        }
    }
}

impl Workload for UniqueRegisters {
    fn next(&mut self, client: usize, rng: &mut Rng) -> Json {
        self.replace_spent_keys(rng);
        let server_count = self.servers.len();
        let server_index = client % server_count;
        let server = &mut self.servers[server_index];
        self.requests += 1;
        let pause = self.requests - server.last_request;
        server.last_request = self.requests;
        if pause > 2 * server_count {
            server.reads_due = READS_AFTER_PAUSE;
        }
        // A deposed leader blocks every client that writes, but may still answer reads.
        // So the second client of each server never writes.
        let only_reads = client / server_count == 1;
        if only_reads || server.reads_due > 0 {
            server.reads_due = server.reads_due.saturating_sub(1);
            return self.read(self.key_to_read(rng));
        }
        // A server gets a read between any two writes.
        server.reads_due = 1;
        let index = self.key_to_write(server_index, rng);
        if self.keys[index].attempts >= MAX_ATTEMPTS { self.read(index) } else { self.write(index, rng) }
    }

    fn note_answer(&mut self, client: usize, request: &Json, answer: &Json) {
        let Some(key) = request["key"].as_u64() else { return };
        let index = (key - self.first_key) as usize;
        let written = written_by(request);
        let Some(value) = written.unwrap_or(&answer["value"]).as_u64() else { return };
        let Some(usage) = self.keys.get_mut(index) else { return };
        if written.is_some() {
            let server = client % self.servers.len();
            usage.acknowledged += 1;
            self.servers[server].unacknowledged = 0;
            self.last_acknowledged = Some(index);
        }
        let is_first_value = usage.last_seen.is_none();
        usage.last_seen = Some(value);
        // A spare key, or one that was replaced before any response, is worth reading only now.
        if is_first_value && !self.hot.contains(&index) {
            self.retired.push(index);
        }
    }

    fn last(&mut self, _client: usize, _round: u32) -> Option<Json> {
        None
    }

    fn reads_back(&self, _operations: &[Call]) -> Vec<Json> {
        // A faulty server may have executed a write that it rejected. The first key is read in any case, to find a
        // server that no longer responds.
        let written = (1..self.keys.len()).filter(|index| self.keys[*index].attempts > 0);
        std::iter::once(0).chain(written).map(|index| self.read(index)).collect()
    }

    fn waits_for_every_server(&self) -> bool {
        false
    }

    fn note_others(&mut self, others: &[Call]) {
        self.others = other_requests(others, self.first_key);
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = check_keys(operations, &self.others, self.has_stale_reads, evidence);
        if let Some(reason) = unread_keys(operations) {
            report.unknown.push(reason);
        }
        if operations.iter().all(|call| call.is_last) {
            report.unknown.push("no request was sent; raise `rate`, `time` or `load`".to_owned());
        }
        report
    }
}

fn written_by(request: &Json) -> Option<&Json> {
    request.get("value").or(request.get("to"))
}

/// Returns the value that a call has found in its key.
fn found_by(call: &Call) -> Option<&Json> {
    call.succeeded()?;
    call.body().get("from").or(value_of(call))
}

/// Picks the last results before an impossible one, and however old they are, the writes that were acknowledged or
/// whose values were found.
fn evidence<'c>(operations: &[&'c Call], broken: &'c Call) -> Vec<&'c Call> {
    let mut shown = operations.to_vec();
    shown.retain(|call| call.begun != broken.begun && Some(call.begun) < broken.ended);
    let results = shown.iter().copied().filter(|call| call.shows_state());
    let recent: Vec<_> = results.clone().rev().take(SHOWN_RESULTS).map(|call| call.begun).collect();
    let found: Vec<_> = results.chain([broken]).filter_map(found_by).collect();
    // A failed compare-and-set does not say what it found, so any write may be the cause.
    let is_cause = |value: &Json| broken.is_mismatch() || found.contains(&value);
    shown.retain(|call| {
        if recent.contains(&call.begun) {
            return true;
        }
        let Some(value) = written_by(call.body()) else { return false };
        call.succeeded().is_some() || is_cause(value)
    });
    shown.push(broken);
    shown
}

/// Returns why the verdict is undecided, if a key has had a value and no final read shows what became of it.
fn unread_keys(operations: &[Call]) -> Option<String> {
    let mut unread = BTreeSet::new();
    for call in operations {
        if call.is_last && is_conclusive(call) {
            unread.remove(&key_of(call));
        } else if call.succeeded().is_some() && (call.kind() != "read" || value_of(call).is_some()) {
            unread.insert(key_of(call));
        }
    }
    let reason = why_unread(*unread.first()?, operations);
    Some(format!("{} could not be read back, so writes may be lost: {reason}", counted(unread.len() as u64, "key")))
}

#[cfg(test)]
mod tests;
