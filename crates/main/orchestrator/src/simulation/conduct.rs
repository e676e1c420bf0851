//! Watches user programs for common errors that no check would name: exceptions in threads, answers that
//! match no request, output that is never flushed, wrong senders, spin loops, and storms of messages.
//!
//! Only a wrong sender ends the run. All else is a hint: no event, and so in no trace or hash unless a failure quotes it.
//!
//! Deliberately missing: answers between servers. The master does not know which of their messages are requests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use splitbrain_core::base::{NodeKind, NodeName, Span, Time, user_json};
use splitbrain_core::machine::Payload;
use splitbrain_core::wire::program_disk::DiskLoss;
use splitbrain_core::wire::supervisor::{PausedThread, SpinLoop};
use splitbrain_logs::exception_in_file;

use crate::protocol_error::Quoted;
use crate::simulation::sanitizers::Sanitizers;

/// The most types of messages that are remembered for one sender.
const MAX_TYPES: usize = 64;
/// The most lost changes that are remembered for one server.
const MAX_LOSSES: usize = 10_000;
/// The most spin loops that are remembered.
const MAX_SPIN_LOOPS: usize = 64;
/// A storm is this many messages of one type from one server within [`STORM_WINDOW`], and at least
/// [`STORM_PER_REQUEST`] for each request of a client in that time.
const STORM_MESSAGES: u64 = 2_000;
const STORM_PER_REQUEST: u64 = 50;
const STORM_WINDOW: Span = Span::seconds(1);

/// What the servers that run a user program have done so far.
#[derive(Default)]
pub struct Conduct {
    programs: BTreeMap<NodeName, ProgramConduct>,
    /// The logs of these servers, and of all programs on terminals.
    pub(crate) logs: BTreeMap<NodeName, PathBuf>,
    /// What crashes have taken from each supervised program, if anything.
    pub crash_losses: BTreeMap<NodeName, CrashLosses>,
    /// The servers, also built-in ones, that have lost data in a crash after `disk lie` had skipped a sync. Each has
    /// whether it has started again since.
    lost_to_lies: BTreeMap<NodeName, bool>,
    /// The reports of sanitizers, such as AddressSanitizer.
    pub sanitizers: Sanitizers,
    callers: BTreeMap<NodeName, CallerRequests>,
    /// The first answer that matched no request, while a request stayed unanswered.
    unmatched_answer: Option<UnmatchedAnswer>,
    /// When the present window for counting messages began, and the requests of clients since.
    window_start: Time,
    window_requests: u64,
    /// The first storm of the run.
    pub storm: Option<MessageStorm>,
    /// Each loop without a syscall, with the first node in which it was found. Clients count too.
    pub spin_loops: BTreeMap<SpinLoop, NodeName>,
    /// Where each node has last been seen to wait without blocking, as in `at server.py:12 in main`.
    pub busy_waits: BTreeMap<NodeName, String>,
    /// The thread of each node that its supervisor has paused for longest.
    pub paused_threads: BTreeMap<NodeName, PausedThread>,
}

/// The unsynced changes that a server has lost.
#[derive(Default)]
pub struct CrashLosses {
    /// How many crashes have lost any.
    pub crashes: u64,
    /// Whether the server has started again since the first of them.
    pub has_restarted: bool,
    /// Oldest first.
    pub losses: Vec<DiskLoss>,
    /// The files among those that were read afterwards, or found missing.
    pub read_files: BTreeSet<String>,
}

/// Far more messages of one type from one server than the requests of clients explain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageStorm {
    sender: NodeName,
    kind: String,
    count: u64,
    start: Time,
    end: Time,
}

impl MessageStorm {
    /// Returns the description of the storm, followed by its likely cause.
    #[must_use]
    pub fn with_hint(&self) -> String {
        format!("{self}; are the servers responding to or forwarding each other's messages in an endless loop?")
    }
}

impl fmt::Display for MessageStorm {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { sender, kind, count, start, end } = self;
        let kind = Quoted::new(kind.as_bytes());
        write!(formatter, "message storm: {sender} sent {count} `{kind}` messages between {start} s and {end} s")
    }
}

/// What is wrong with an answer that its client could not match with a request, and the body of that answer.
type UnmatchedAnswer = (String, Quoted);

#[derive(Default)]
struct ProgramConduct {
    has_sent: bool,
    /// The types of the messages that the program has received, by their senders.
    received: BTreeMap<NodeName, BTreeSet<String>>,
    /// The messages that the program has sent to servers and services in the present window, by their types.
    sent_in_window: BTreeMap<String, u64>,
}

/// The requests of a client that the master simulates.
#[derive(Default)]
struct CallerRequests {
    /// The type of each request without an answer, by its `msg_id`.
    unanswered: BTreeMap<u64, String>,
    last_id: u64,
    /// An answer that matched no request. It is forgiven if the last request gets its answer: servers may answer twice.
    suspect: Option<UnmatchedAnswer>,
}

/// Recording what nodes do.
impl Conduct {
    pub(super) fn note_spin_loop(&mut self, node: NodeName, found: SpinLoop) {
        if self.spin_loops.len() < MAX_SPIN_LOOPS {
            self.spin_loops.entry(found).or_insert(node);
        }
    }

    pub(super) fn note_busy_wait(&mut self, node: NodeName, location: String) {
        self.busy_waits.insert(node, location);
    }

    pub(super) fn note_paused_thread(&mut self, node: NodeName, thread: PausedThread) {
        if self.paused_threads.get(&node).is_none_or(|longest| longest.paused <= thread.paused) {
            self.paused_threads.insert(node, thread);
        }
    }

    /// Begins to watch a server, or continues after its restart.
    pub(super) fn watch(&mut self, server: NodeName) {
        self.programs.entry(server).or_default();
    }

    pub(super) fn watches(&self, server: NodeName) -> bool {
        self.programs.contains_key(&server)
    }

    pub(super) fn note_crash(&mut self, node: NodeName, losses: Vec<DiskLoss>) {
        if losses.is_empty() {
            return;
        }
        let known = self.crash_losses.entry(node).or_default();
        known.crashes += 1;
        let room = MAX_LOSSES - known.losses.len();
        known.losses.extend(losses.into_iter().take(room));
    }

    pub(super) fn note_loss_to_lie(&mut self, node: NodeName) {
        self.lost_to_lies.entry(node).or_default();
    }

    /// Returns the servers that have started again after a crash had lost data whose syncs were skipped.
    pub fn restarted_after_lies(&self) -> impl Iterator<Item = NodeName> {
        self.lost_to_lies.iter().filter(|(_, has_restarted)| **has_restarted).map(|(server, _)| *server)
    }

    pub(super) fn note_start(&mut self, node: NodeName) {
        if let Some(known) = self.crash_losses.get_mut(&node) {
            known.has_restarted = true;
        }
        if let Some(has_restarted) = self.lost_to_lies.get_mut(&node) {
            *has_restarted = true;
        }
    }

    pub(super) fn note_loss_read(&mut self, node: NodeName, file: String) {
        if let Some(known) = self.crash_losses.get_mut(&node) {
            known.read_files.insert(file);
        }
    }

    pub(super) fn note_received(&mut self, from: NodeName, to: NodeName, kind: &str) {
        let Some(program) = self.programs.get_mut(&to) else { return };
        if from.kind == NodeKind::Client {
            self.window_requests += 1;
        }
        let types = program.received.entry(from).or_default();
        if types.len() < MAX_TYPES && !types.contains(kind) {
            types.insert(kind.to_owned());
        }
    }

    /// Counts a message in the current window, and records the first storm.
    pub(super) fn note_sent(&mut self, now: Time, from: NodeName, to: NodeName, kind: &str) {
        if now >= self.window_start + STORM_WINDOW {
            self.window_start = now;
            self.window_requests = 0;
            for program in self.programs.values_mut() {
                program.sent_in_window.clear();
            }
        }
        let Some(program) = self.programs.get_mut(&from) else { return };
        program.has_sent = true;
        if to.kind == NodeKind::Client || self.storm.is_some() {
            return;
        }
        let counts = &mut program.sent_in_window;
        if counts.len() < MAX_TYPES && !counts.contains_key(kind) {
            counts.insert(kind.to_owned(), 0);
        }
        let Some(count) = counts.get_mut(kind) else { return };
        *count += 1;
        if *count >= STORM_MESSAGES.max(self.window_requests * STORM_PER_REQUEST) {
            let kind = kind.to_owned();
            let start = self.window_start;
            self.storm = Some(MessageStorm { sender: from, kind, count: *count, start, end: now });
        }
    }

    /// Returns the `src` of a message if the sender must not use it. As in Maelstrom, a server may pass on what it has
    /// received, and may ask other nodes in the name of a client.
    pub(super) fn wrong_source(&self, from: NodeName, to: NodeName, payload: &Payload) -> Option<NodeName> {
        let source = payload.speaker()?;
        let types = self.programs.get(&from)?.received.get(&source);
        // A full set may have missed the type, so the sender gets the benefit of the doubt.
        let is_passed_on = types.is_some_and(|types| types.len() == MAX_TYPES || types.contains(payload.kind()));
        let is_for_client = source.kind == NodeKind::Client && to != from;
        if is_passed_on || is_for_client { None } else { Some(source) }
    }

    pub(super) fn note_request(&mut self, caller: NodeName, server: NodeName, body: &Json) {
        if !self.watches(server) {
            return;
        }
        let Some(id) = body["msg_id"].as_u64() else { return };
        let requests = self.callers.entry(caller).or_default();
        // The caller has given up on its last request, which confirms the suspicion.
        let suspect = requests.suspect.take();
        if self.unmatched_answer.is_none() {
            self.unmatched_answer = suspect;
        }
        requests.unanswered.insert(id, body["type"].as_str().unwrap_or_default().to_owned());
        requests.last_id = id;
    }

    /// Matches a response with its request. One that matches none is suspect while the last request is unanswered.
    pub(super) fn note_answer(&mut self, server: NodeName, caller: NodeName, body: &Json) {
        let Some(CallerRequests { unanswered, last_id, suspect }) = self.callers.get_mut(&caller) else { return };
        if let Some(id) = body["in_reply_to"].as_u64()
            && unanswered.remove(&id).is_some()
        {
            if id == *last_id {
                *suspect = None;
            }
            return;
        }
        if suspect.is_some() {
            return;
        }
        let Some(request) = unanswered.get(last_id) else { return };
        let quoted = |json: &Json| Quoted::new(user_json::to_text(json).as_bytes());
        let defect = match body.get("in_reply_to") {
            Some(id) => format!("with `in_reply_to` {}", quoted(id)),
            None => "without `in_reply_to`".to_owned(),
        };
        let text = format!(
            "{server} responded to `{request}` from {caller} {defect}; `in_reply_to` must be the request's `msg_id`, \
             {last_id}"
        );
        *suspect = Some((text, quoted(body)));
    }
}

/// Hints.
impl Conduct {
    /// Returns a sentence about the first answer that its client could not match with a request, and its body.
    #[must_use]
    pub fn unmatched_answer(&self) -> Option<&UnmatchedAnswer> {
        self.unmatched_answer.as_ref().or_else(|| self.callers.values().find_map(|caller| caller.suspect.as_ref()))
    }

    /// Returns the first exception in the log of each server that has one. This is slow, because it reads the logs.
    pub fn exceptions(&self) -> impl Iterator<Item = (NodeName, Quoted)> {
        self.logs.iter().filter_map(|(node, log)| {
            let exception = exception_in_file(log)?;
            Some((*node, Quoted::whole(&exception)))
        })
    }

    /// Returns the servers that have sent no message, each with whether a client has asked it anything.
    pub fn silent_servers(&self) -> impl Iterator<Item = (NodeName, bool)> {
        let was_asked = |program: &ProgramConduct| program.received.keys().any(|from| from.kind == NodeKind::Client);
        let silent = self.programs.iter().filter(|(_, program)| !program.has_sent);
        silent.map(move |(server, program)| (*server, was_asked(program)))
    }
}
