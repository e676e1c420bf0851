//! Decides which key is read from which server, and when, as writes are read back.
//!
//! Each server is asked for each key, and again after a failure, since it may still be recovering. A key is read at
//! most `1 + RETRIES` times from a server, so the cost is linear in the keys.
//!
//! Deliberately missing: sending and waiting, which `read_back.rs` does.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Span, Time};

/// How often a failed read is repeated.
const RETRIES: u32 = 5;
/// The pause before the first retry. Each further pause is twice as long.
const FIRST_PAUSE: Span = Span::seconds(1);
/// How long all reads from a server may fail before it is asked no more. Otherwise each key would cost a timeout. The
/// pauses of all retries fit into this time.
const PATIENCE: Span = Span::seconds(40);
/// After how many failures in a row the other servers are asked first, unless the plan waits for every server.
const FAILURES_IN_A_ROW: u32 = 4;

/// The reads that remain to be made.
pub struct ReadBack {
    servers: BTreeMap<NodeName, ServerReads>,
    /// For each key, whether any server has answered for it.
    is_read: Vec<bool>,
    retries: Retries,
}

/// Which failed reads are repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retries {
    /// All, so that each server has time to recover.
    AtEveryServer,
    /// A read that another server has answered is repeated only once.
    UntilOneAnswers,
    /// No read is repeated.
    None,
}

impl Retries {
    /// Returns how often a read is repeated. `is_read` says whether another server has answered for its key.
    fn count(self, is_read: bool) -> u32 {
        match self {
            Self::UntilOneAnswers if is_read => 1,
            Self::AtEveryServer | Self::UntilOneAnswers => RETRIES,
            Self::None => 0,
        }
    }
}

/// One attempt to read a key from a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlannedRead {
    due: Time,
    /// The index of the key.
    pub key: usize,
    retry: u32,
}

struct ServerReads {
    queue: BTreeSet<PlannedRead>,
    /// When the last read succeeded, or else when reading began.
    last_success: Time,
    /// The highest retry that has failed since then; 0 if none has.
    failed_retry: u32,
    /// How many reads have failed since then.
    failures: u32,
}

impl ReadBack {
    /// Plans to read `keys` keys from each of these servers.
    pub fn new(servers: &[NodeName], keys: usize, retries: Retries, now: Time) -> Self {
        let reads = || ServerReads {
            queue: (0..keys).map(|key| PlannedRead { due: now, key, retry: 0 }).collect(),
            last_success: now,
            failed_retry: 0,
            failures: 0,
        };
        Self { servers: servers.iter().map(|server| (*server, reads())).collect(), is_read: vec![false; keys], retries }
    }

    /// Takes the next read from this server, if one is due.
    pub fn take(&mut self, server: NodeName, now: Time) -> Option<PlannedRead> {
        let reads = self.servers.get_mut(&server)?;
        while let Some(&read) = reads.queue.first()
            && read.due <= now
        {
            reads.queue.remove(&read);
            // A replica may reject every read. If other servers have answered for its keys, one failure is enough to
            // postpone them all.
            let is_probed = self.is_read[read.key] && (1..=reads.failed_retry).contains(&read.retry);
            let is_left_to_others =
                self.retries != Retries::AtEveryServer && read.retry == 0 && reads.failures >= FAILURES_IN_A_ROW;
            if !is_probed && !is_left_to_others {
                return Some(read);
            }
            reads.postpone(read, now, self.retries.count(self.is_read[read.key]));
        }
        None
    }

    /// Returns when the next read from this server is due.
    pub fn next_due(&self, server: NodeName) -> Option<Time> {
        self.servers.get(&server)?.queue.first().map(|read| read.due)
    }

    /// Notes that a read has shown what its key holds.
    pub fn note_success(&mut self, server: NodeName, read: PlannedRead, now: Time) {
        self.is_read[read.key] = true;
        if let Some(reads) = self.servers.get_mut(&server) {
            reads.last_success = now;
            reads.failed_retry = 0;
            reads.failures = 0;
        }
    }

    /// Notes that a read was rejected, has failed or has timed out.
    pub fn note_failure(&mut self, server: NodeName, read: PlannedRead, now: Time) {
        let Some(reads) = self.servers.get_mut(&server) else { return };
        if now >= reads.last_success + PATIENCE {
            self.servers.remove(&server);
        } else {
            reads.failed_retry = reads.failed_retry.max(read.retry);
            reads.failures += 1;
            reads.postpone(read, now, self.retries.count(self.is_read[read.key]));
        }
    }
}

impl ServerReads {
    /// Schedules the next retry of a read with exponential backoff.
    fn postpone(&mut self, read: PlannedRead, now: Time, retries: u32) {
        if read.retry < retries {
            let due = now + FIRST_PAUSE.times(1 << read.retry);
            self.queue.insert(PlannedRead { due, key: read.key, retry: read.retry + 1 });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: usize = 100;

    /// Reads from two servers, of which `succeeds` says how they respond after `latency`. Returns for each server how
    /// many reads it got, and how many succeeded.
    fn read_all(latency: Span, succeeds: impl Fn(usize, usize, Span) -> bool) -> [(usize, usize); 2] {
        read_with(Retries::AtEveryServer, latency, succeeds)
    }

    fn read_with(
        retries: Retries,
        latency: Span,
        succeeds: impl Fn(usize, usize, Span) -> bool,
    ) -> [(usize, usize); 2] {
        let servers = [1, 2].map(NodeName::server);
        let (mut plan, mut counts) = (ReadBack::new(&servers, KEYS, retries, Time(0)), [(0, 0); 2]);
        let mut now = Time(0);
        while let Some(due) = servers.iter().filter_map(|server| plan.next_due(*server)).min() {
            now = now.max(due);
            let reads = servers.map(|server| plan.take(server, now));
            now = now + latency;
            for (index, read) in reads.into_iter().enumerate().filter_map(|(index, read)| Some((index, read?))) {
                counts[index].0 += 1;
                if succeeds(index, read.key, now - Time(0)) {
                    counts[index].1 += 1;
                    plan.note_success(servers[index], read, now);
                } else {
                    plan.note_failure(servers[index], read, now);
                }
            }
        }
        counts
    }

    #[test]
    fn healthy_servers_get_one_read_for_each_key() {
        assert_eq!(read_all(Span::seconds(1), |_, _, _| true), [(KEYS, KEYS); 2]);
    }

    #[test]
    fn a_replica_that_rejects_all_reads_gets_one_probe_for_each_retry() {
        assert_eq!(read_all(Span(0), |server, _, _| server == 0), [(KEYS, KEYS), (KEYS + RETRIES as usize, 0)]);
    }

    #[test]
    fn a_server_that_recovers_late_is_read_completely() {
        let late = Span::seconds(30);
        assert_eq!(read_all(Span(0), |server, _, at| server == 0 || at > late).map(|count| count.1), [KEYS; 2]);
        assert_eq!(read_all(Span(0), |_, _, at| at > late).map(|count| count.1), [KEYS; 2]);
    }

    #[test]
    fn a_plan_that_does_not_wait_for_every_server_retries_only_for_unread_keys() {
        assert_eq!(read_with(Retries::UntilOneAnswers, Span(0), |_, _, _| true), [(KEYS, KEYS); 2]);
        assert_eq!(read_with(Retries::UntilOneAnswers, Span(0), |server, _, _| server == 0), [(KEYS, KEYS), (5, 0)]);
        assert_eq!(
            read_with(Retries::UntilOneAnswers, Span(0), |server, _, at| server == 0 && at > Span::seconds(30))[0].1,
            KEYS
        );
    }

    #[test]
    fn each_shard_is_asked_for_its_keys() {
        let counts = read_all(Span(0), |server, key, at| key % 2 == server && at > Span::seconds(2));
        assert_eq!(counts.map(|count| count.1), [KEYS / 2; 2]);
    }

    #[test]
    fn servers_that_never_recover_are_given_up() {
        assert_eq!(read_all(Span::seconds(5), |_, _, _| false), [(8, 0); 2]);
        assert_eq!(read_all(Span(0), |_, _, _| false), [(KEYS * (1 + RETRIES as usize), 0); 2]);
    }
}
