//! Executes a workload: sends its requests to servers as time passes, and takes their answers.
//!
//! Requests begin at random intervals as long as a client is free, even if earlier requests have no answer yet.
//! `execution.rs` calls [`WorkloadRun::act`] after each event, and stops time at [`WorkloadRun::next_due`].
//!
//! Deliberately missing: the end of a workload, which takes time. It is in `commands/workloads.rs`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::Value as Json;
use splitbrain_checker::history::{Call, CallOutcome, Moment, error_code};
use splitbrain_checker::workload::{Figure, Workload, WorkloadKind, outcome_of};
use splitbrain_core::base::{ClockRate, Draw, Incarnation, NodeKind, NodeName, Rng, Span, Time, user_json};
use splitbrain_core::gateway::{PATIENCE_FIELD, SERVER_FIELD};
use splitbrain_core::trace::{Annotation, Problem, Purpose, WorkloadTag};
use splitbrain_core::wire::ErrorCode;
use splitbrain_system::Settings;

use splitbrain_orchestrator::{RequestKinds, RunError, SimulatedCluster};

use crate::state::workload_console::WorkloadConsole;

/// The most wrong answers of a workload that are reported. Further ones are only counted, because a faulty program
/// repeats its error.
const WRONG_ANSWERS_SHOWN: u64 = 3;
/// How many times longer a client waits for a final request. That may ask for everything at once, and a server may need
/// other nodes for each piece. A request at a console gets that time too, because no other can be typed meanwhile.
const FINAL_TIMEOUT_FACTOR: u64 = 12;
/// How many requests may be discarded to get a read or a write.
const MAX_DISCARDED: usize = 32;
/// After so many requests of one kind to a server, a probe that needs the other kind asks for it. An earlier write could
/// cure stale state before a read shows it.
pub const MAX_OF_ONE_KIND: usize = 15;

/// The requests of clients that the master itself runs: workloads and `call`.
#[derive(Default)]
pub struct Workloads {
    /// The workload that is running.
    pub running: Option<WorkloadRun>,
    /// The number of workloads that were started.
    pub started: u64,
    /// The last workload that has ended.
    pub finished: Option<FinishedWorkload>,
    /// The requests of `call` and of workloads that have ended. The running workload must know them, because servers
    /// may still hold what they wrote.
    pub other_calls: Vec<Call>,
    /// The client that sends the requests of `call`. `None` before the first one.
    pub caller: Option<NodeName>,
    /// The number of requests that `caller` has sent.
    pub caller_messages: u64,
}

/// A running workload.
pub struct WorkloadRun {
    /// Its name and summary.
    pub kind: &'static WorkloadKind,
    /// Its generator and checker.
    pub workload: Box<dyn Workload>,
    tag: WorkloadTag,
    /// Its clients, which are spread over the servers in turn.
    pub clients: Vec<WorkloadClient>,
    /// The client nodes among which the clients are spread, with adapters or consoles. Empty if requests go to the
    /// servers.
    pub client_nodes: Vec<NodeName>,
    /// Whether adapters or consoles perform the requests. These answer even if their server does not.
    pub has_adapters: bool,
    /// What a server must take to be addressed.
    pub request_kinds: RequestKinds,
    /// The servers to which the script has limited the workload, if it has.
    pub targets: Option<Vec<NodeName>>,
    /// The servers for which it has had the chance to create clients.
    pub known_servers: BTreeSet<NodeName>,
    /// The servers that need not serve.
    pub optional_servers: BTreeSet<NodeName>,
    /// Those of them that get no more requests.
    pub removed_servers: BTreeSet<NodeName>,
    /// `clients` may be more than this says, because each server needs at least one for the final requests.
    pub pace: Pace,
    /// The workload's own pace, while `load` has set another.
    own_pace: Option<Pace>,
    /// The servers that `load` sends requests to, the next one first.
    loaded: VecDeque<NodeName>,
    /// Whether those include the servers that join later.
    loads_all: bool,
    /// The requests that `load` sends.
    loaded_requests: LoadRequests,
    /// How many of `operations` are writes because `load` has asked for those.
    pub(super) loaded_writes: usize,
    /// When the servers have passed the last `probe`.
    pub served_at: Option<Time>,
    /// For each server, the error of the last request that it did not serve, unless that request timed out.
    pub last_errors: BTreeMap<NodeName, String>,
    /// All requests so far, in the order in which they began.
    pub operations: Vec<Call>,
    /// The time before which requests may begin, except the final ones.
    pub until: Time,
    /// The command that started the workload: its line number and its text.
    pub command: Option<(usize, String)>,
    /// The first wrong answers, as far as they were not reported yet.
    pub wrong_answers: Vec<Problem>,
    /// The indices in `operations` of the requests that had to succeed, and did not.
    pub unserved: Vec<usize>,
    /// The number of wrong answers.
    pub wrong_count: u64,
    /// The number of messages between servers before the workload began.
    pub earlier_messages: u64,
    /// When the next request begins. `None` if no further request begins before the end.
    next: Option<Time>,
    rng: Rng,
    /// The number of begins and ends of requests so far.
    pub moments: u64,
}

/// Which requests of a workload `load` sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LoadRequests {
    /// Reads and writes, as the workload mixes them.
    #[default]
    All,
    /// Those that may change something, as long as the workload has any.
    Writes,
}

/// A client of a workload.
pub struct WorkloadClient {
    pub name: NodeName,
    /// The server that the client sends its requests to, or the client node whose driver gets them.
    pub server: NodeName,
    /// Whether it makes requests before the final ones.
    is_active: bool,
    /// Where its requests are typed, if they are.
    pub console: Option<WorkloadConsole>,
    /// The request whose answer the client waits for.
    pending: Option<PendingRequest>,
    /// The number of requests that the client has sent.
    requests: u64,
    /// The index of its last request in [`WorkloadRun::operations`].
    last_request: Option<usize>,
    /// Whether the server sent any answer to the last request, be it an error.
    pub is_answered: bool,
    /// The last request if its adapter has reported an unknown outcome, with the text of that error.
    pub adapter_failure: Option<(Json, String)>,
}

impl WorkloadClient {
    /// Returns a client of this server that has sent nothing yet.
    pub fn new(name: NodeName, server: NodeName) -> Self {
        Self {
            name,
            server,
            is_active: false,
            console: None,
            pending: None,
            requests: 0,
            last_request: None,
            is_answered: true,
            adapter_failure: None,
        }
    }

    /// Returns whether it can send a request now.
    pub fn is_free(&self) -> bool {
        self.pending.is_none() && self.console.as_ref().is_none_or(WorkloadConsole::is_free)
    }
}

/// Why a request is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestPurpose {
    Load,
    Probe,
    Final,
}

struct PendingRequest {
    /// The index of the request in [`WorkloadRun::operations`].
    index: usize,
    msg_id: u64,
    deadline: Time,
    /// The incarnation of the server, if the request must succeed and nothing has disturbed the server since it was sent.
    owed_by: Option<Incarnation>,
}

/// The rate and the duration of a workload.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Thousandths of a request per second. With 0 there are only the final requests.
    pub rate: u64,
    /// The number of clients that make requests before the end.
    pub clients: usize,
    /// How long requests are made.
    pub time: Span,
    /// How long a client waits for an answer.
    pub timeout: Span,
    /// Whether the script has stated that time. Otherwise it follows the delays.
    pub is_timeout_stated: bool,
}

impl Pace {
    /// Returns how long clients wait for an answer, given the largest delay. That is at least the `timeout` of `run`.
    pub fn timeout_for(settings: &Settings, delay: Span) -> Span {
        let stated = settings.server_program.spec().and_then(|spec| spec.operation_limit).unwrap_or_default();
        Span::seconds(5).max(delay.times(10)).max(stated)
    }

    /// Returns the time of the next request. Intervals are uniform between 0 and twice their average.
    fn next_after(self, last: Time, rng: &mut Rng) -> Option<Time> {
        // A rate of 1 is one request in 1,000 s. With a rate of 0 there is no next request.
        let average_us = 1_000_000_000_u64.checked_div(self.rate)?.max(1);
        Some(last + Span(rng.below(2 * average_us + 1)))
    }
}

/// Returns the incarnation of a server, unless it is dead or paused, or its timers are late.
fn undisturbed_incarnation(cluster: &SimulatedCluster, server: NodeName) -> Option<Incarnation> {
    let clock = cluster.clock_error(server)?;
    let has_late_timers = clock.rate < ClockRate::TRUE || clock.timers_delayed_until > cluster.now();
    if cluster.is_running(server) && !has_late_timers { cluster.incarnation(server) } else { None }
}

/// The metrics of a workload that has ended.
pub struct FinishedWorkload {
    pub name: &'static str,
    pub figures: Vec<(String, Figure)>,
}

impl WorkloadRun {
    /// Creates a workload that begins now. `reserved` are the names of clients that the script uses itself.
    pub fn new(
        cluster: &mut SimulatedCluster,
        kind: &'static WorkloadKind,
        workload: Box<dyn Workload>,
        tag: WorkloadTag,
        servers: &[NodeName],
        reserved: &BTreeSet<NodeName>,
        pace: Pace,
    ) -> Self {
        let now = cluster.now();
        let mut rng = Rng::new(Draw::of(cluster.seed()).named("workload").named(kind.name));
        let count = pace.clients.max(servers.len());
        let known_servers = servers.iter().copied().collect();
        let mut clients = Vec::new();
        for (index, &server) in servers.iter().cycle().take(count).enumerate() {
            let client = WorkloadClient::new(cluster.add_caller(reserved), server);
            clients.push(WorkloadClient { is_active: index < pace.clients, ..client });
        }
        let next = pace.next_after(now, &mut rng);
        Self {
            kind,
            workload,
            tag,
            clients,
            client_nodes: Vec::new(),
            has_adapters: false,
            request_kinds: RequestKinds::Nothing,
            targets: None,
            known_servers,
            optional_servers: BTreeSet::new(),
            removed_servers: BTreeSet::new(),
            pace,
            operations: Vec::new(),
            until: now + pace.time,
            command: None,
            wrong_answers: Vec::new(),
            unserved: Vec::new(),
            wrong_count: 0,
            earlier_messages: cluster.server_messages(),
            next,
            own_pace: None,
            loaded: VecDeque::new(),
            loads_all: false,
            loaded_requests: LoadRequests::All,
            loaded_writes: 0,
            served_at: None,
            last_errors: BTreeMap::new(),
            rng,
            moments: 0,
        }
    }

    /// Gives a server that has joined as many clients as the first one has.
    pub(super) fn add_server(
        &mut self,
        cluster: &mut SimulatedCluster,
        server: NodeName,
        reserved: &BTreeSet<NodeName>,
    ) {
        let is_of_first = |client: &&WorkloadClient| client.is_active && client.server == self.clients[0].server;
        for _ in 0..self.clients.iter().filter(is_of_first).count() {
            let client = WorkloadClient::new(cluster.add_caller(reserved), server);
            self.clients.push(WorkloadClient { is_active: true, ..client });
        }
        if self.loads_all {
            self.loaded.push_front(server);
        }
    }

    /// Returns the clients that make requests before the final ones, with their indices.
    pub(super) fn active_clients(&self) -> impl Iterator<Item = (usize, &WorkloadClient)> {
        let is_active = |client: &WorkloadClient| client.is_active && !self.removed_servers.contains(&client.server);
        self.clients.iter().enumerate().filter(move |(_, client)| is_active(client))
    }

    /// Returns whether the requests go to the drivers of client nodes.
    #[must_use]
    pub fn has_drivers(&self) -> bool {
        !self.clients[0].server.is_server()
    }

    /// Returns whether each kind of request must succeed once, however rarely it was sent. Maelstrom requires that.
    #[must_use]
    pub fn needs_each_kind(&self) -> bool {
        self.clients.iter().all(|client| client.server.kind == NodeKind::Node)
    }

    /// Sets a rate that lasts beyond the workload's time, or returns to the workload's own pace.
    pub fn set_load(
        &mut self,
        rate: Option<u64>,
        servers: Option<Vec<NodeName>>,
        requests: LoadRequests,
        timeout: Span,
        now: Time,
    ) {
        self.loads_all = servers.is_none();
        let mut servers = servers.unwrap_or_else(|| Vec::from_iter(self.servers()));
        // Frequent changes of the rate must not favor the first server.
        servers.sort_by_cached_key(|server| {
            let clients = self.clients.iter().filter(|client| client.server == *server);
            clients.map(|client| client.last_request).max()
        });
        self.loaded = servers.into();
        self.loaded_requests = requests;
        let own = self.own_pace.take().unwrap_or(self.pace);
        if rate.is_some() {
            self.own_pace = Some(own);
        }
        self.pace = Pace { rate: rate.unwrap_or(own.rate), timeout, ..own };
        self.schedule_after(now);
    }

    /// Lets a rate that `load` has set end with the workload's time.
    pub fn end_load(&mut self, now: Time) {
        let was_under_load = self.own_pace.take().is_some();
        if was_under_load && now >= self.until {
            self.next = None;
        }
    }

    /// Returns whether the command `load` sets the rate.
    fn is_under_load(&self) -> bool {
        self.own_pace.is_some()
    }

    /// Chooses when the next request begins, unless the workload's time is over by then.
    fn schedule_after(&mut self, last: Time) {
        let next = self.pace.next_after(last, &mut self.rng);
        self.next = next.filter(|next| self.may_send_at(*next));
    }

    fn may_send_at(&self, time: Time) -> bool {
        time < self.until || self.is_under_load()
    }

    /// Returns whether a client knows that its server is down. An adapter at a client node has to find that out.
    fn avoids_server(&self, cluster: &SimulatedCluster, client: usize) -> bool {
        self.is_under_load() && self.client_nodes.is_empty() && !cluster.is_alive(self.clients[client].server)
    }

    /// Returns a free client of a server. Two take turns, and the others are used only while these wait, because each
    /// client costs a connection or a process.
    fn free_client_of(&self, server: NodeName) -> Option<usize> {
        let free = self.free_clients().filter(|client| self.clients[*client].server == server);
        free.take(2).min_by_key(|client| self.clients[*client].last_request)
    }

    /// Returns the indices of the clients that can send a request now, without those that only make final requests.
    fn free_clients(&self) -> impl Iterator<Item = usize> {
        self.active_clients().filter(|(_, client)| client.is_free()).map(|(index, _)| index)
    }

    /// Returns the client that sends the next request. Under `load` the servers take turns, so that few requests reach
    /// them all.
    fn next_client(&mut self, cluster: &SimulatedCluster) -> Option<usize> {
        if !self.is_under_load() {
            let free: Vec<_> = self.free_clients().collect();
            return if free.is_empty() { None } else { Some(self.rng.one_of(&free)) };
        }
        for _ in 0..self.loaded.len() {
            let client = self.free_client_of(self.loaded[0]);
            self.loaded.rotate_left(1);
            if client.is_some_and(|client| !self.avoids_server(cluster, client)) {
                return client;
            }
        }
        None
    }

    /// Returns the next request, and the client that sends it.
    fn next_request(&mut self, cluster: &SimulatedCluster) -> Option<(usize, Json)> {
        let client = self.next_client(cluster)?;
        if self.is_under_load()
            && self.loaded_requests == LoadRequests::Writes
            && let Some(write) = self.next_of_kind(client, false)
        {
            self.loaded_writes += 1;
            return Some(write);
        }
        Some((client, self.workload.next(client, &mut self.rng)))
    }

    /// Returns the next read or write with its client, unless the workload has too many other requests first. Some
    /// clients only read, so another free client of the same server may have to replace the chosen one.
    fn next_of_kind(&mut self, chosen: usize, is_read: bool) -> Option<(usize, Json)> {
        let server = self.clients[chosen].server;
        let mut free: Vec<_> = self.free_clients().filter(|client| self.clients[*client].server == server).collect();
        free.sort_by_key(|&client| (client != chosen, self.may_be_stuck(client)));
        for client in free {
            for _ in 0..MAX_DISCARDED {
                let request = self.workload.next(client, &mut self.rng);
                if self.is_read(&request) == is_read {
                    return Some((client, request));
                }
            }
        }
        None
    }

    /// Returns whether the last requests to a server were all reads, or with `is_read` false, all writes.
    fn has_sent_only(&self, server: NodeName, is_read: bool) -> bool {
        let latest = self.operations.iter().rev().filter(|call| call.asked() == server).take(MAX_OF_ONE_KIND);
        latest.take_while(|call| self.is_read(call.body()) == is_read).count() == MAX_OF_ONE_KIND
    }

    /// Returns whether the requests are typed at consoles.
    pub fn has_consoles(&self) -> bool {
        self.clients[0].console.is_some()
    }

    /// Lets a free client of a server send the next request, and returns its index in `operations`. `lacks_read` says
    /// whether the probe needs a read or a write from that server, if that matters.
    pub fn probe(
        &mut self,
        cluster: &mut SimulatedCluster,
        server: NodeName,
        lacks_read: Option<bool>,
        timeout: Span,
    ) -> Result<Option<usize>, RunError> {
        let Some(client) = self.probing_client_of(server) else { return Ok(None) };
        let lacking = match lacks_read {
            // Random requests may all be of one kind, above all the few that a console takes during a probe.
            Some(is_read) if self.has_consoles() || self.has_sent_only(server, !is_read) => {
                self.next_of_kind(client, is_read)
            }
            _ => None,
        };
        let (client, request) = lacking.unwrap_or_else(|| (client, self.workload.next(client, &mut self.rng)));
        // A client library gets all its time, because it may have to try several servers.
        let timeout = if self.is_at_clients() { self.pace.timeout } else { timeout };
        cluster.annotate(&Annotation::Purpose(Purpose::Probe));
        self.send(cluster, client, request, RequestPurpose::Probe, timeout)?;
        Ok(Some(self.operations.len() - 1))
    }

    /// Returns a free client of a server. An adapter at the server that is not stuck on a request is preferred.
    fn probing_client_of(&self, server: NodeName) -> Option<usize> {
        let next = self.free_client_of(server)?;
        if !self.may_be_stuck(next) {
            return Some(next);
        }
        let is_unblocked = |client: &usize| self.clients[*client].server == server && !self.may_be_stuck(*client);
        self.free_clients().find(is_unblocked).or(Some(next))
    }

    /// Returns whether a client has an adapter at its server, which has not responded to the last request.
    fn may_be_stuck(&self, client: usize) -> bool {
        self.has_adapters && !self.is_at_clients() && !self.clients[client].is_answered
    }

    /// Returns whether drivers or adapters on client nodes perform the requests.
    fn is_at_clients(&self) -> bool {
        self.has_drivers() || !self.client_nodes.is_empty() && !self.has_consoles()
    }

    /// Returns when the workload must act next if no answer arrives before: at the timeout of a request, or when the
    /// next request begins.
    #[must_use]
    pub fn next_due(&self) -> Option<Time> {
        let deadlines =
            self.clients.iter().filter_map(|client| client.pending.as_ref().map(|pending| pending.deadline));
        // If all clients are busy, the next request has to wait for an answer or a timeout.
        let has_free_client = self.free_clients().next().is_some();
        if has_free_client || self.is_under_load() { deadlines.chain(self.next).min() } else { deadlines.min() }
    }

    /// Returns whether a client waits for an answer.
    pub fn is_waiting(&self) -> bool {
        self.clients.iter().any(|client| client.pending.is_some())
    }

    /// Returns a moment that follows all earlier ones, even at the same virtual time.
    fn moment(&mut self, at: Time) -> Moment {
        self.moments += 1;
        Moment { number: self.moments, at }
    }

    /// Takes the answers that have arrived, and begins the requests that are due. Returns whether there was anything to
    /// do.
    pub fn act(&mut self, cluster: &mut SimulatedCluster) -> Result<bool, RunError> {
        if self.has_drivers() {
            let clients = self.clients.iter().map(|client| client.server);
            self.optional_servers = clients.filter(|node| !cluster.is_alive(*node)).collect();
        }
        let mut has_acted = false;
        for client in 0..self.clients.len() {
            let WorkloadClient { name, server, console, pending, .. } = &mut self.clients[client];
            if let Some(pending) = pending
                && pending.owed_by.is_some()
                && pending.owed_by != undisturbed_incarnation(cluster, *server)
            {
                pending.owed_by = None;
            }
            if let Some(console) = console {
                console.follow_program(cluster, *name);
            }
            if self.clients[client].pending.is_some() || cluster.has_answers() {
                has_acted |= self.take_answers(cluster, client);
            }
        }
        has_acted |= self.begin_requests(cluster)?;
        Ok(has_acted)
    }

    /// Takes the answer to the pending request of a client, or ends the request if it has timed out. Returns whether
    /// the request has ended.
    fn take_answers(&mut self, cluster: &mut SimulatedCluster, client: usize) -> bool {
        let now = cluster.now();
        let answers = cluster.take_answers(self.clients[client].name);
        let WorkloadClient { console, requests, .. } = &mut self.clients[client];
        if let Some(console) = console
            && answers.iter().any(|(_, body)| body["in_reply_to"] == *requests)
        {
            console.note_answer();
        }
        let has_lost_console = console.as_ref().is_some_and(|console| !console.is_busy());
        // An answer that arrives after the timeout is ignored.
        let Some(pending) = &self.clients[client].pending else { return false };
        let PendingRequest { index, msg_id, deadline, owed_by } = *pending;
        let WorkloadClient { name, server, .. } = self.clients[client];
        // A response that left the server before its crash is awaited, because it may acknowledge a write that was lost.
        let is_late = deadline <= now
            || has_lost_console
            || (self.avoids_server(cluster, client) && !cluster.is_in_flight(server, name));
        let answer = answers.into_iter().map(|(_, body)| body).find(|body| body["in_reply_to"] == msg_id);
        if answer.is_none() && !is_late {
            return false;
        }
        self.end_request(cluster, client, index, answer);
        if owed_by.is_some() && self.operations[index].succeeded().is_none() {
            self.unserved.push(index);
        }
        true
    }

    /// Ends `operations[index]`, the pending request of a client, with a response or without one.
    fn end_request(&mut self, cluster: &SimulatedCluster, client: usize, index: usize, answer: Option<Json>) {
        let mut error = None;
        let mut adapter_failure = None;
        if let Some(body) = &answer
            && body["type"] == "error"
        {
            let text = body["text"].as_str();
            error = Some(text.map_or_else(|| user_json::to_text(body), str::to_owned));
            // An adapter reports an unknown outcome even if its server has not responded at all.
            if self.has_adapters && matches!(error_code(body), Some(ErrorCode::CRASH | ErrorCode::NOT_UNDERSTOOD)) {
                let request = self.operations[index].body().clone();
                adapter_failure = Some((request, text.unwrap_or_default().to_owned()));
            }
        }
        let sender = &mut self.clients[client];
        sender.pending = None;
        sender.is_answered = answer.is_some() && adapter_failure.is_none();
        sender.adapter_failure = adapter_failure;
        let server = sender.server;

        let outcome = self.check_response(cluster, index, answer);
        let ended = self.moment(cluster.now());
        let call = &mut self.operations[index];
        call.outcome = outcome;
        call.ended = Some(ended);
        if !call.shows_state() {
            match error {
                Some(error) => self.last_errors.insert(server, error),
                None => self.last_errors.remove(&server),
            };
        }
        if let Some(answer) = call.answer() {
            self.workload.note_answer(client, call.body(), answer);
            self.workload.absorb(call);
        }
    }

    /// Returns the outcome of `operations[index]`, and notes an invalid response for the report.
    fn check_response(&mut self, cluster: &SimulatedCluster, index: usize, answer: Option<Json>) -> CallOutcome {
        let call = &self.operations[index];
        let reason = match outcome_of(&*self.workload, call.body(), answer) {
            Ok(outcome) => return outcome,
            Err(reason) => reason,
        };
        self.wrong_count += 1;
        if self.wrong_count <= WRONG_ANSWERS_SHOWN {
            let server = cluster.services().name_of(call.asked());
            let text = format!("{server} sent an invalid response to {}: {reason}", call.body());
            self.wrong_answers.push(Problem::of([call.event], text));
        }
        // An invalid response does not show whether the request took effect.
        CallOutcome::Unknown
    }

    /// Returns the servers that answered none of the requests that their clients sent last.
    pub fn silent_servers(&self) -> BTreeSet<NodeName> {
        let mut silent: BTreeSet<_> = self.clients.iter().map(|client| client.server).collect();
        for client in self.clients.iter().filter(|client| client.is_answered) {
            silent.remove(&client.server);
        }
        &silent - &self.optional_servers
    }

    /// Sends a request from a client to its server. `is_last` marks the final requests.
    pub fn ask(
        &mut self,
        cluster: &mut SimulatedCluster,
        client: usize,
        request: Json,
        is_last: bool,
    ) -> Result<(), RunError> {
        let timeout = if is_last { self.pace.timeout.times(FINAL_TIMEOUT_FACTOR) } else { self.pace.timeout };
        let purpose = if is_last { RequestPurpose::Final } else { RequestPurpose::Load };
        self.send(cluster, client, request, purpose, timeout)
    }

    /// Repeats the final requests since `operations[first]` whose adapters have failed. Returns whether there were any.
    pub fn repeat_failed(&mut self, cluster: &mut SimulatedCluster, first: usize) -> Result<bool, RunError> {
        let has_asked =
            |client: &WorkloadClient| self.operations[first..].iter().any(|call| call.client == client.name);
        let mut failed = Vec::new();
        for (index, client) in self.clients.iter().enumerate() {
            if has_asked(client)
                && client.is_free()
                && let Some((request, _)) = &client.adapter_failure
            {
                failed.push((index, request.clone()));
            }
        }
        let were_any = !failed.is_empty();
        for (client, request) in failed {
            self.ask(cluster, client, request, true)?;
        }
        Ok(were_any)
    }

    /// Sends a final read of one key, which has the usual timeout because it can be repeated. Returns its index in
    /// `operations`.
    pub fn read_back(&mut self, cluster: &mut SimulatedCluster, client: usize, read: Json) -> Result<usize, RunError> {
        self.send(cluster, client, read, RequestPurpose::Final, self.pace.timeout)?;
        Ok(self.operations.len() - 1)
    }

    fn send(
        &mut self,
        cluster: &mut SimulatedCluster,
        client: usize,
        request: Json,
        purpose: RequestPurpose,
        timeout: Span,
    ) -> Result<(), RunError> {
        let is_last = purpose == RequestPurpose::Final;
        let begun = self.moment(cluster.now());
        let index = self.operations.len();
        let asking = &mut self.clients[client];
        let mut timeout = timeout;
        if let Some(console) = &mut asking.console {
            console.note_request(cluster);
            timeout = self.pace.timeout.times(FINAL_TIMEOUT_FACTOR);
        }
        asking.requests += 1;
        asking.last_request = Some(index);
        let msg_id = asking.requests;
        // A probe does not wait for the whole timeout, and an adapter may fail on its own.
        let is_owed = self.workload.must_serve_all() && purpose != RequestPurpose::Probe && !self.has_adapters;
        let owed_by = if is_owed { undisturbed_incarnation(cluster, asking.server) } else { None };
        asking.pending = Some(PendingRequest { index, msg_id, deadline: begun.at + timeout, owed_by });
        let name = asking.name;
        let server = asking.server;
        let mut body = request.clone();
        body["msg_id"] = msg_id.into();
        if purpose == RequestPurpose::Probe && self.has_adapters && !self.has_consoles() && !self.has_drivers() {
            // At a server, an adapter stands for a connection, which a client gives up after a full timeout. At a client
            // it is under test, and a new process would hide that it is stuck.
            let patience = if self.is_at_clients() { u64::MAX } else { self.pace.timeout.0 };
            body[PATIENCE_FIELD] = patience.into();
        }
        self.operations.push(Call {
            is_last,
            event: cluster.next_event_number(),
            ..Call::of_message(name, server, request, begun)
        });
        let tag = WorkloadTag { is_last, timeout: Some(timeout), ..self.tag.clone() };
        if self.client_nodes.is_empty() {
            return cluster.call(name, server, &body, Some(&tag));
        }
        // A client node serves for all servers, so the request must name its own.
        body[SERVER_FIELD] = server.to_string().into();
        let client_node = self.client_nodes[client % self.client_nodes.len()];
        cluster.call(name, client_node, &body, Some(&tag))
    }

    /// Begins the requests that are due, as long as clients are free. Returns whether there were any.
    fn begin_requests(&mut self, cluster: &mut SimulatedCluster) -> Result<bool, RunError> {
        let now = cluster.now();
        let mut were_any = false;
        if !self.may_send_at(now) {
            // Requests that are overdue because servers were slow are not made up for.
            self.next = None;
        }
        while let Some(next) = self.next
            && next <= now
        {
            if let Some((client, request)) = self.next_request(cluster) {
                self.ask(cluster, client, request, false)?;
                were_any = true;
            } else if !self.is_under_load() {
                // The request waits for a free client. Under `load` it is skipped.
                break;
            }
            // The interval counts from the time at which this request was due. So a late begin does not reduce the
            // rate.
            self.schedule_after(next);
        }
        Ok(were_any)
    }
}
