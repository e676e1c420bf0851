//! The table of the requests that a log holds.
//!
//! A client has one request at a time, and sends the next one after the answer. Therefore the table keeps only the last
//! request of each client, and the one before as long as the block of the last one may still be removed.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::RequestId;

/// The place of a request in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The request is newer than all others of its client in the log, and has no block yet.
    New,
    /// The block of the request is at this height.
    At(u64),
    /// The log holds a newer request of the same client, so the client waits for no answer to this one.
    Old,
}

/// The requests of a log.
///
/// Invariant: along the log, the requests of each client are in ascending order of session and sequence.
#[derive(Clone, Debug, Default)]
pub struct RequestTable {
    last: BTreeMap<NodeName, LastRequest>,
    /// One record for each undecided block, in order.
    undo: VecDeque<Undo>,
}

/// What the table needs to roll back the request of one block.
#[derive(Clone, Copy, Debug)]
struct Undo {
    client: NodeName,
    /// The client's last request before that block.
    previous: Option<LastRequest>,
}

/// The last request of a client.
#[derive(Clone, Copy, Debug)]
struct LastRequest {
    session: u64,
    sequence: u64,
    height: u64,
}

impl LastRequest {
    fn place(&self, request: RequestId) -> Place {
        match (request.session, request.sequence).cmp(&(self.session, self.sequence)) {
            std::cmp::Ordering::Greater => Place::New,
            std::cmp::Ordering::Equal => Place::At(self.height),
            std::cmp::Ordering::Less => Place::Old,
        }
    }
}

impl RequestTable {
    /// Returns the place of a request in the log.
    pub fn place(&self, request: RequestId) -> Place {
        match self.last.get(&request.client) {
            Some(last) => last.place(request),
            None => Place::New,
        }
    }

    /// Returns the session of a client's last request.
    pub fn latest_session(&self, client: NodeName) -> Option<u64> {
        self.last.get(&client).map(|last| last.session)
    }

    /// Notes that a new request has its block at `height`, the next one of the log. Returns the place that the request
    /// had before: if it was not new, nothing has changed.
    pub fn accept(&mut self, request: RequestId, height: u64) -> Place {
        let RequestId { client, session, sequence } = request;
        let new = LastRequest { session, sequence, height };
        let previous = match self.last.entry(client) {
            Entry::Vacant(entry) => {
                entry.insert(new);
                None
            }
            Entry::Occupied(mut entry) => match entry.get().place(request) {
                Place::New => Some(entry.insert(new)),
                old @ (Place::At(_) | Place::Old) => return old,
            },
        };
        self.undo.push_back(Undo { client, previous });
        Place::New
    }

    /// Forgets the request of the last block, which is being removed. The client's previous request is its last one
    /// again.
    ///
    /// # Panics
    /// If all blocks are decided.
    pub fn remove_last(&mut self) {
        let Undo { client, previous } = self.undo.pop_back().expect("what is taken away is not decided");
        match previous {
            Some(last) => self.last.insert(client, last),
            None => self.last.remove(&client),
        };
    }

    /// Returns the last decided request of each client, with the height of its block.
    pub fn last_decided(&self) -> impl Iterator<Item = (RequestId, u64)> + use<> {
        // Rolling back all undecided blocks in a copy leaves the decided requests.
        let mut table = self.clone();
        while !table.undo.is_empty() {
            table.remove_last();
        }
        let request =
            |(client, LastRequest { session, sequence, height })| (RequestId { client, session, sequence }, height);
        table.last.into_iter().map(request)
    }

    /// Notes the last decided request of a client, from a checkpoint.
    pub fn restore(&mut self, RequestId { client, session, sequence }: RequestId, height: u64) {
        self.last.insert(client, LastRequest { session, sequence, height });
    }

    /// Forgets all requests, although their blocks stay. A server that does this applies repeated requests again, so
    /// only a planted bug calls it.
    pub fn forget(&mut self) {
        self.last.clear();
    }

    /// Notes that the first undecided block is decided. Its request can no longer be removed.
    ///
    /// # Panics
    /// If all blocks are decided.
    pub fn decide_first(&mut self) {
        self.undo.pop_front().expect("a block that was not decided");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn request(sequence: u64) -> RequestId {
        RequestId { client: NodeName::client(1), session: 0, sequence }
    }

    #[test]
    fn removing_block_rolls_back_its_request() {
        let mut table = RequestTable::default();
        assert_eq!(table.place(request(1)), Place::New);
        assert_eq!(table.accept(request(1), 1), Place::New);
        assert_eq!(table.accept(request(2), 2), Place::New);
        assert_eq!([1, 2, 3].map(|number| table.place(request(number))), [Place::Old, Place::At(2), Place::New]);
        table.remove_last();
        assert_eq!([1, 2].map(|number| table.place(request(number))), [Place::At(1), Place::New]);
        table.remove_last();
        assert_eq!(table.place(request(1)), Place::New);
    }

    #[test]
    fn duplicate_request_is_not_recorded_again() {
        let mut table = RequestTable::default();
        table.accept(request(2), 1);
        assert_eq!(table.accept(request(2), 2), Place::At(1));
        assert_eq!(table.accept(request(1), 2), Place::Old);
        table.decide_first();
        assert_eq!(table.place(request(2)), Place::At(1), "a decided request stays");
    }

    #[test]
    fn a_later_session_of_a_client_ends_the_earlier_one() {
        let mut table = RequestTable::default();
        table.accept(request(7), 1);
        let next = RequestId { session: 1, ..request(1) };
        assert_eq!(table.accept(next, 2), Place::New);
        assert_eq!(table.place(request(8)), Place::Old);
    }
}
