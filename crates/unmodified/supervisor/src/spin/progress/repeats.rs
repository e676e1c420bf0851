//! Finds a thread that keeps asking the same about the same files, in whichever order and with whichever syscalls.
//!
//! Identifying a call is slow, so the calls are sampled only after thousands of them.

use splitbrain_disk::HostInode;

use crate::spin::pacing::polling_pause;
use crate::time::{MICROSECOND, Nanoseconds, SECOND};

const SAMPLED_CALLS: usize = 128;
/// How often each call of a sample must occur in it.
const MIN_REPETITIONS: usize = 4;
/// A loop that may be working is at first as fast as in the longest busy steps.
const TIME_PER_QUERY: Nanoseconds = 50 * MICROSECOND;
const LATER_TIME_PER_QUERY: Nanoseconds = 500 * MICROSECOND;
const SLOWER_AFTER: Nanoseconds = 8 * SECOND;

/// A syscall that changes nothing if it is repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Query {
    Path(Vec<u8>),
    Read {
        file: HostInode,
        position: u64,
    },
    ReadAtEnd(HostInode),
    /// It is part of opening, listing or closing a file.
    Auxiliary,
}

/// The queries that a thread has made in a row.
#[derive(Default)]
pub(super) struct Repeats {
    sample: Vec<Query>,
    /// When the thread first paused for them.
    pub first_pause: Option<Nanoseconds>,
    /// Whether its next syscall is the one before which it has just paused.
    is_retry: bool,
    /// How many more queries it may make before its next pause.
    free_queries: u64,
}

impl Repeats {
    /// Adds the thread's next query. Returns false once it is clear that the thread does not repeat itself.
    pub fn add(&mut self, query: &Query) -> bool {
        if self.is_complete() {
            return self.sample.contains(query);
        }
        self.sample.push(query.clone());
        let is_repeated = |query| self.sample.iter().filter(|other| *other == query).count() >= MIN_REPETITIONS;
        !self.is_complete() || self.sample.iter().all(is_repeated)
    }

    /// A sample that has not been rejected by then shows a loop.
    pub fn is_complete(&self) -> bool {
        self.sample.len() == SAMPLED_CALLS
    }

    /// Returns whether the thread reads, but never gets data.
    pub fn reads_nothing(&self) -> bool {
        let gets_data = self.sample.iter().any(|query| matches!(query, Query::Read { .. }));
        !gets_data && self.sample.iter().any(|query| matches!(query, Query::ReadAtEnd(_)))
    }

    /// Returns how long the thread pauses before a query, if so. After the query, its result would be stale.
    pub fn pause_before(&mut self, query: &Query, may_work: bool, now: Nanoseconds) -> Option<Nanoseconds> {
        let is_retry = std::mem::take(&mut self.is_retry);
        self.free_queries = self.free_queries.saturating_sub(1);
        if is_retry || self.free_queries > 0 || query != self.start_of_round() {
            return None;
        }
        self.is_retry = true;
        let first_pause = *self.first_pause.get_or_insert(now);
        let paced_for = now - first_pause;
        let pause = polling_pause(paced_for);
        if may_work {
            let time_per_query = if paced_for < SLOWER_AFTER { TIME_PER_QUERY } else { LATER_TIME_PER_QUERY };
            self.free_queries = pause / time_per_query;
        }
        Some(pause)
    }

    fn start_of_round(&self) -> &Query {
        let rank = |query: &&Query| match query {
            Query::Path(_) => 0,
            Query::Read { .. } | Query::ReadAtEnd(_) => 1,
            Query::Auxiliary => 2,
        };
        self.sample.iter().min_by_key(rank).expect("the sample is complete")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_at(position: u64) -> Query {
        Query::Read { file: HostInode::default(), position }
    }

    #[test]
    fn reading_through_a_file_is_no_loop() {
        let mut repeats = Repeats::default();
        assert!(!(0..SAMPLED_CALLS as u64).all(|position| repeats.add(&read_at(position))));
    }

    #[test]
    fn a_loop_that_may_work_makes_many_queries_for_each_pause() {
        let mut repeats = Repeats { sample: vec![read_at(0); SAMPLED_CALLS], ..Repeats::default() };
        assert_eq!((0..400).filter_map(|_| repeats.pause_before(&read_at(0), true, 0)).count(), 10);
    }

    #[test]
    fn a_loop_pauses_once_before_each_open_until_it_reads_something_new() {
        let open = Query::Path(b"state".to_vec());
        let round = [read_at(0), Query::Auxiliary, open.clone()];
        let mut repeats = Repeats::default();
        assert!(round.iter().cycle().take(SAMPLED_CALLS).all(|query| repeats.add(query)));
        assert!(!repeats.reads_nothing());
        let pauses = [&open, &open, &read_at(0), &open].map(|query| repeats.pause_before(query, false, 0).is_some());
        assert_eq!(pauses, [true, false, false, true]);
        assert!(!repeats.add(&read_at(5)));
    }
}
