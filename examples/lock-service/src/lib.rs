//! A lock service with leases, and a file that the lock guards.
//!
//! s1 keeps the lock and the file. A server with requests of clients acquires the lock, gets the file with it, appends
//! the requests, and hands both back. It answers its clients when s1 has stored the file. A holder may die, so s1 takes
//! the lock back when its lease ends.
//!
//! The bug is in [`Fencing::Off`]: a holder that was only slow still hands its file back, over newer ones.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use splitbrain::Cluster;
use splitbrain::base::{Incarnation, NodeName, Span, Time};
use splitbrain::ledger::RequestId;
use splitbrain::machine::{Input, Machine, Message, Outputs, Setup, Violation};
use splitbrain::protocol::replicated::{Store, respond};
use splitbrain::store::Operation;

const KEEPER: NodeName = NodeName::server(1);
const LEASE: Span = Span::milliseconds(100);

/// Whether the keeper checks who hands a file back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// It trusts that only the holder of the lock does.
    Off,
    /// It takes a file only with the token of the current lease.
    On,
}

/// Returns servers of the lock service.
pub fn cluster(fencing: Fencing) -> Cluster {
    Cluster::new(move |setup| Server::new(&setup, fencing)).with_consensus()
}

/// All operations so far, in order.
type File = Vec<(RequestId, Operation)>;

/// Names one lease. The keeper's incarnation is a part of it, so the count need not be on the disk.
type Token = (Incarnation, u64);

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum LockMessage {
    Acquire,
    Grant { token: Token, file: File },
    Release { token: Token, file: File },
    Stored { file: File },
}

impl Message for LockMessage {
    fn kinds() -> &'static [&'static str] {
        &["acquire", "grant", "release", "stored"]
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Acquire => "acquire",
            Self::Grant { .. } => "grant",
            Self::Release { .. } => "release",
            Self::Stored { .. } => "stored",
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("a message is JSON");
    }

    fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
        Self::kinds().contains(&kind).then(|| serde_json::from_str(body))
    }
}

struct Server {
    name: NodeName,
    /// The requests that are not answered.
    requests: BTreeMap<RequestId, Operation>,
    // The other fields are used by the keeper only.
    fencing: Fencing,
    file: File,
    last_token: Token,
    is_locked: bool,
    waiting: VecDeque<NodeName>,
}

impl Machine for Server {
    type Peer = LockMessage;

    fn step(&mut self, _now: Time, input: Input<'_, LockMessage>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            Input::Start { records: [.., last] } => {
                self.file = serde_json::from_slice(last).map_err(|error| Violation(error.to_string()))?;
            }
            // Clients repeat their requests, which makes up for every lost message.
            Input::Request { from, request } => {
                self.requests.insert(request.id(from), request.operation());
                self.send(KEEPER, LockMessage::Acquire, outputs);
            }
            Input::Peer { from, message } => self.receive(from, message, outputs),
            Input::Timer { .. } => self.unlock(outputs),
            Input::Start { .. } | Input::Response { .. } | Input::Control(_) => {}
        }
        Ok(())
    }
}

impl Server {
    fn new(setup: &Setup, fencing: Fencing) -> Self {
        Self {
            name: setup.name,
            requests: BTreeMap::new(),
            fencing,
            file: File::new(),
            last_token: (setup.incarnation, 0),
            is_locked: false,
            waiting: VecDeque::new(),
        }
    }

    fn send(&mut self, to: NodeName, message: LockMessage, outputs: &mut Outputs) {
        if to == self.name { self.receive(to, &message, outputs) } else { outputs.send_message(to, message) }
    }

    fn receive(&mut self, from: NodeName, message: &LockMessage, outputs: &mut Outputs) {
        match message {
            LockMessage::Acquire => self.enqueue(from, outputs),
            LockMessage::Grant { token, file } => self.append_requests(*token, file.clone(), outputs),
            LockMessage::Release { token, file } => self.store(from, *token, file, outputs),
            LockMessage::Stored { file } => self.answer(file, outputs),
        }
    }
}

/// The holder of the lock.
impl Server {
    fn append_requests(&mut self, token: Token, mut file: File, outputs: &mut Outputs) {
        for (request, operation) in &self.requests {
            if file.iter().all(|(known, _)| known != request) {
                file.push((*request, operation.clone()));
            }
        }
        self.send(KEEPER, LockMessage::Release { token, file }, outputs);
    }

    fn answer(&mut self, file: &File, outputs: &mut Outputs) {
        let mut store = Store::default();
        for (request, operation) in file {
            let result = store.apply(operation);
            if self.requests.remove(request).is_some() {
                respond(*request, &result, outputs);
            }
        }
    }
}

/// The keeper of the lock.
impl Server {
    fn enqueue(&mut self, server: NodeName, outputs: &mut Outputs) {
        if !self.waiting.contains(&server) {
            self.waiting.push_back(server);
        }
        if !self.is_locked {
            self.grant_next(outputs);
        }
    }

    fn grant_next(&mut self, outputs: &mut Outputs) {
        let Some(holder) = self.waiting.pop_front() else { return };
        self.last_token.1 += 1;
        self.is_locked = true;
        outputs.set_timer("lease", LEASE);
        self.send(holder, LockMessage::Grant { token: self.last_token, file: self.file.clone() }, outputs);
    }

    fn store(&mut self, holder: NodeName, token: Token, file: &File, outputs: &mut Outputs) {
        let has_lock = self.is_locked && token == self.last_token;
        if self.fencing == Fencing::On && !has_lock {
            return;
        }
        self.file.clone_from(file);
        outputs.persist(serde_json::to_vec(file).expect("a file is JSON"));
        self.send(holder, LockMessage::Stored { file: file.clone() }, outputs);
        self.unlock(outputs);
    }

    fn unlock(&mut self, outputs: &mut Outputs) {
        self.is_locked = false;
        outputs.cancel_timer("lease");
        self.grant_next(outputs);
    }
}
