//! Models client sessions, and the responses of servers.
//!
//! A client runs its operations one at a time, in order. It sends each to any one of its servers, and retries until it
//! gets a response or times out: a put at the same server, a get at the next one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::command;
use super::network::{UnderWay, What, When};
use super::specification::World;
use super::store::{Stamp, Write};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Client {
    /// The servers that it is connected to.
    pub servers: BTreeSet<u32>,
    /// Its view of `servers`. It notices a crash only after the server's last messages have arrived.
    known: BTreeSet<u32>,
    /// The crashed servers that are still in `known`.
    unnoticed_crashes: BTreeSet<u32>,
    /// The dead servers to which it returns at their `restart`.
    pub awaited_servers: BTreeSet<u32>,
    /// The greatest clock that it saw.
    clock: u64,
    /// The newest write of each key that it wrote or read.
    newest: BTreeMap<String, Stamp>,
    /// How many operations it has begun.
    begun: u64,
    /// The current operation, then the queued ones.
    operations: VecDeque<Operation>,
}

/// Identifies an operation, so that a command can wait for it.
pub type Ticket = u64;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Operation {
    ticket: Ticket,
    key: String,
    /// The value of a put, or `None` for a get.
    value: Option<String>,
    state: State,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Queued,
    /// The request was sent to this server.
    Pending(u32, Request),
    Completed,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Request {
    /// The sequence number of the operation in its session.
    number: u64,
    key: String,
    kind: Kind,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// Reads a value whose stamp is at least this one.
    Get(Option<Stamp>),
    /// Writes this value, with a stamp above this clock.
    Put(String, u64),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Response {
    number: u64,
    key: String,
    /// The stamp of the write that was read or applied.
    stamp: Option<Stamp>,
    text: String,
}

impl Client {
    fn saw(&mut self, key: &str, stamp: Stamp) {
        self.clock = self.clock.max(stamp.clock);
        let newest = self.newest.entry(key.to_owned()).or_insert(stamp);
        *newest = stamp.max(*newest);
    }

    /// Returns the next known server in round-robin order.
    fn server_after(&self, server: u32) -> Option<u32> {
        self.known.range(server + 1..).next().or_else(|| self.known.first()).copied()
    }

    /// Returns the pending request and its server. With `wanted`, the request must have that sequence number.
    fn pending(&mut self, wanted: Option<u64>) -> Option<(&mut u32, &Request)> {
        match &mut self.operations.front_mut()?.state {
            State::Pending(server, request) if wanted.is_none_or(|number| number == request.number) => {
                Some((server, request))
            }
            State::Pending(..) | State::Queued | State::Completed => None,
        }
    }

    /// Returns whether it has no operation to start and no crash to notice at this instant.
    pub fn is_settled(&self) -> bool {
        let is_over = self.operations.front().is_some_and(|operation| operation.state == State::Completed);
        !is_over && self.unnoticed_crashes.is_empty()
    }

    pub fn is_at_rest(&self) -> bool {
        self.operations.is_empty()
    }
}

/// Clients.
impl World {
    fn client(&mut self, id: u32) -> &mut Client {
        self.clients.get_mut(&id).expect("it joined before")
    }

    /// Queues an operation, which starts at once if the client is idle.
    pub fn give(mut self, operation: &command::Operation) -> (Vec<Self>, Ticket) {
        self.tickets += 1;
        let ticket = self.tickets;
        let command::Operation { client, key, value } = operation.clone();
        let is_first = self.client(client).is_at_rest();
        self.client(client).operations.push_back(Operation { ticket, key, value, state: State::Queued });
        let worlds = if is_first { self.begin(client) } else { vec![self] };
        (worlds, ticket)
    }

    /// Starts the next operation of each client that has completed one. This precedes all other events.
    pub fn start_queued_operations(mut self) -> Vec<Self> {
        for (&id, client) in &mut self.clients {
            if client.operations.front().is_some_and(|operation| operation.state == State::Completed) {
                client.operations.pop_front();
                return self.begin(id).into_iter().flat_map(Self::start_queued_operations).collect();
            }
        }
        vec![self]
    }

    /// Starts the first queued operation. Returns a world for each server that the client may choose.
    fn begin(mut self, id: u32) -> Vec<Self> {
        let limit = self.limit;
        let client = self.client(id);
        let Some(operation) = client.operations.front() else { return vec![self] };
        if client.known.is_empty() {
            self.end(id, None, "ERR_NO_SERVER");
            return vec![self];
        }
        client.begun += 1;
        let kind = match &operation.value {
            Some(value) => Kind::Put(value.clone(), client.clock),
            None => Kind::Get(client.newest.get(&operation.key).copied()),
        };
        let request = Request { number: client.begun, key: operation.key.clone(), kind };
        let servers = client.known.clone();
        self.under_way.push(UnderWay::timer(id, limit, What::Limit(request.number)));
        let send_request = |server: u32| {
            let mut world = self.clone();
            world.client(id).operations[0].state = State::Pending(server, request.clone());
            world.send_request(id);
            world
        };
        servers.into_iter().map(send_request).flat_map(Self::follow_conditions).collect()
    }

    fn send_request(&mut self, id: u32) {
        let (&mut server, request) = self.client(id).pending(None).expect("it has begun");
        let request = request.clone();
        let alarm = UnderWay::timer(id, self.patience, What::Alarm(request.number));
        self.send(id, server, What::Request(request));
        self.under_way.push(alarm);
    }

    /// Retries a put at the same server, and a get at the next one.
    pub fn retry(&mut self, id: u32, number: u64) {
        let client = self.client(id);
        let Some((&mut server, request)) = client.pending(Some(number)) else { return };
        if matches!(request.kind, Kind::Get(_)) {
            let next = client.server_after(server).unwrap_or(server);
            *client.pending(Some(number)).expect("checked above").0 = next;
        }
        self.send_request(id);
    }

    /// Completes the pending operation. A response to an earlier one is ignored.
    pub fn handle_response(&mut self, id: u32, answer: Response) {
        if self.client(id).pending(Some(answer.number)).is_some() {
            self.end(id, answer.stamp.map(|stamp| (answer.key, stamp)), &answer.text);
        }
    }

    pub fn time_out(&mut self, id: u32, number: u64) {
        if self.client(id).pending(Some(number)).is_some() {
            self.end(id, None, "ERR_TIMEOUT");
        }
    }

    /// A put prints nothing.
    fn end(&mut self, id: u32, seen: Option<(String, Stamp)>, text: &str) {
        let client = self.client(id);
        if let Some((key, stamp)) = seen {
            client.saw(&key, stamp);
        }
        let operation = client.operations.front_mut().expect("it has one");
        operation.state = State::Completed;
        let (ticket, key) = (operation.ticket, operation.key.clone());
        let lines = if operation.value.is_some() { Vec::new() } else { vec![format!("{key}:{text}")] };
        self.ended.insert(ticket, lines);
        self.under_way.retain(|due| due.to != id || !matches!(due.what, What::Alarm(_) | What::Limit(_)));
    }

    /// Updates a client's view of its servers. A get at a lost server is retried elsewhere, and a put times out.
    pub fn update_known_servers(&mut self, id: u32) {
        let client = self.client(id);
        client.known = client.servers.clone();
        client.unnoticed_crashes.clear();
        let Some((&mut server, request)) = client.pending(None) else { return };
        let (number, is_get) = (request.number, matches!(request.kind, Kind::Get(_)));
        if client.known.contains(&server) {
            return;
        }
        if is_get && !client.known.is_empty() {
            self.under_way.retain(|due| due.to != id || !matches!(due.what, What::Alarm(_)));
            self.retry(id, number);
        } else {
            self.end(id, None, "ERR_TIMEOUT");
        }
    }

    /// Disconnects a crashed server from its clients.
    pub fn disconnect_clients(&mut self, server: u32) {
        for client in self.clients.values_mut().filter(|client| client.servers.contains(&server)) {
            client.servers.remove(&server);
            client.unnoticed_crashes.insert(server);
            client.awaited_servers.insert(server);
        }
        self.notify_drained_clients();
    }

    /// Notifies the clients to which a crashed server has no more messages in flight.
    pub fn notify_drained_clients(&mut self) {
        let is_drained = |id: u32, server: u32| {
            let is_in_flight = |due: &UnderWay| (due.from, due.to) == (server, id) && matches!(due.when, When::In(_));
            !self.under_way.iter().any(is_in_flight)
        };
        let mut notified = Vec::new();
        for (&id, client) in &self.clients {
            if client.unnoticed_crashes.iter().any(|&server| is_drained(id, server)) {
                notified.push(id);
            }
        }
        for id in notified {
            self.update_known_servers(id);
        }
    }

    /// Notifies all remaining clients, as happens at the end of each command.
    pub fn notify_all_clients(&mut self) {
        while let Some((&id, _)) = self.clients.iter().find(|(_, client)| !client.unnoticed_crashes.is_empty()) {
            self.update_known_servers(id);
        }
    }
}

/// Servers.
impl World {
    pub fn handle_request(&mut self, id: u32, client: u32, request: Request) {
        let Request { number, key, kind } = request;
        match kind {
            Kind::Get(depends_on) => {
                let answer = self.read(id, number, key, depends_on);
                self.send(id, client, What::Response(answer));
            }
            Kind::Put(value, clock) => match self.servers[&id].taken.get(&client) {
                // A retry.
                Some(&(last, stamp)) if last == number => {
                    let answer = Response { number, key, stamp: Some(stamp), text: String::new() };
                    self.send(id, client, What::Response(answer));
                }
                // A stale request.
                Some(&(last, _)) if last > number => {}
                Some(_) | None => self.apply_put(id, client, number, clock, key, value),
            },
        }
    }

    /// `ERR_DEP` takes precedence over `ERR_KEY`.
    fn read(&self, id: u32, number: u64, key: String, depends_on: Option<Stamp>) -> Response {
        let present = self.servers[&id].store.get(&key);
        let stamp = present.map(|write| write.stamp);
        let (stamp, text) = match present {
            _ if stamp < depends_on => (None, "ERR_DEP".to_owned()),
            None => (None, "ERR_KEY".to_owned()),
            Some(write) => (stamp, write.value.clone()),
        };
        Response { number, key, stamp, text }
    }

    /// Emits the outputs of a put: the append, a message to each other server, the sync and the response. The server may
    /// crash between any two.
    fn apply_put(&mut self, id: u32, client: u32, number: u64, clock: u64, key: String, value: String) {
        let server = self.server(id);
        let stamp = Stamp { clock: server.clock().max(clock) + 1, server: id, life: server.life };
        let outputs = server.crash_after.take();
        let others: Vec<_> = server.others.iter().copied().collect();
        let happens = |output: usize| outputs.is_none_or(|outputs| outputs > output as u64);
        let write = Write { key: key.clone(), stamp, value };
        if happens(others.len() + 1) {
            server.merge(&write);
            server.taken.insert(client, (number, stamp));
        }
        for (_, &other) in (1..).zip(&others).filter(|(output, _)| happens(*output)) {
            self.send(id, other, What::Write(write.clone()));
        }
        if happens(others.len() + 2) {
            let answer = Response { number, key, stamp: Some(stamp), text: String::new() };
            self.send(id, client, What::Response(answer));
        }
        if outputs.is_some() {
            self.kill_server(id);
        }
    }
}
