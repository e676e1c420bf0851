//! A server of the store. `s1` is always the leader: it syncs each update before it responds, and copies its log to the
//! followers, which forward requests to it. That is linearizable and durable, but unavailable without `s1`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{Write as _, stdin};
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use std::{env, thread};

use crate::bug::{has, shows};
use crate::json::{array, field, items, unquoted};
use crate::state::{INVENTED, State, error, is_update, request_id};

const LEADER: &str = "s1";
/// The only server with the bugs of followers.
const BROKEN_FOLLOWER: &str = "s2";
pub const HEARTBEAT: Duration = Duration::from_millis(500);
/// How long `sleeps-after-restart` ignores clients.
const SLEEP: Duration = Duration::from_secs(5);

pub fn serve_in_lockstep(collection: &str) {
    let mut server = Server::new(collection, true);
    for line in stdin().lines() {
        let message = line.unwrap();
        if let Ok(now) = field(&message, "now").parse() {
            server.now = Duration::from_micros(now);
        }
        server.handle(&message);
        server.end_step(field(&message, "step"));
    }
}

pub fn serve_with_own_clock(collection: &str) {
    let mut server = Server::new(collection, false);
    let (sender, lines) = channel();
    thread::spawn(move || stdin().lines().try_for_each(|line| sender.send(line.unwrap())));
    let start = Instant::now();
    let mut next_heartbeat = start + HEARTBEAT;
    loop {
        let received = lines.recv_timeout(next_heartbeat.saturating_duration_since(Instant::now()));
        server.now = start.elapsed();
        match received {
            Ok(message) => server.handle(&message),
            Err(RecvTimeoutError::Timeout) => {
                server.send_heartbeats();
                next_heartbeat = Instant::now() + HEARTBEAT;
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

/// What the leader knows about a follower.
#[derive(Default)]
struct Follower {
    length: usize,
    missed_heartbeats: u32,
}

#[derive(Default)]
struct Server {
    name: String,
    is_lockstep: bool,
    now: Duration,
    restarted_at: Option<Duration>,
    state: State,
    followers: BTreeMap<String, Follower>,
    /// The requests that wait for the leader's response.
    forwarded: BTreeSet<String>,
    /// The first response to a read of each key, for `stale-reads`.
    first_reads: BTreeMap<String, String>,
    /// The number of updates that reached the leader since it started.
    updates: u32,
    /// Whether `usurps-briefly` claims to lead. It does from an `append` until a timer at the same instant.
    is_usurping: bool,
}

fn data_directory() -> PathBuf {
    env::var_os("SPLITBRAIN_DATA").unwrap().into()
}

/// Serves the workloads that must stay available in a partition.
fn respond_locally(request: &str) -> Option<String> {
    let body = field(request, "body");
    let is_late = field(body, "msg_id").parse().is_ok_and(|id: u32| id > 3);
    match unquoted(field(body, "type")) {
        "echo" if shows("invents-values") => Some(format!(r#""type":"echo_ok","echo":{INVENTED}"#)),
        "echo" => Some(format!(r#""type":"echo_ok","echo":{}"#, field(body, "echo"))),
        "generate" if is_late && shows("repeats-ids") => Some(r#""type":"generate_ok","id":1"#.to_owned()),
        "generate" => Some(format!(r#""type":"generate_ok","id":{}"#, request_id(request))),
        _ => None,
    }
}

impl Server {
    fn new(collection: &str, is_lockstep: bool) -> Self {
        let mut server = Self { is_lockstep, ..Self::default() };
        server.state.collection = collection.to_owned();
        server
    }

    fn handle(&mut self, message: &str) {
        let source = unquoted(field(message, "src"));
        let body = field(message, "body");
        self.is_usurping = unquoted(field(body, "type")) == "append" && has("usurps-briefly");
        if self.is_usurping {
            self.send("clock", r#""type":"set_timer","id":"step-down","after":0"#);
        }
        match unquoted(field(body, "type")) {
            "init" => self.start(message),
            "members" => self.add_followers(field(body, "servers")),
            "inspect" => self.respond(message, &self.state.inspect(unquoted(field(body, "part")))),
            "timer" => self.send_heartbeats(),
            "append" => self.append(body),
            "append_ok" => self.note_length(source, field(body, "length")),
            "forward" => self.serve_follower(source, field(body, "request")),
            "result" => self.relay(field(body, "request"), field(body, "response")),
            "nominate" | "stabilize" => {}
            _ => self.serve_client(message),
        }
    }

    fn send(&self, destination: &str, fields: &str) {
        println!(r#"{{"src":"{}","dest":"{destination}","body":{{{fields}}}}}"#, self.name);
    }

    fn respond(&self, request: &str, response: &str) {
        let id = field(field(request, "body"), "msg_id");
        self.send(unquoted(field(request, "src")), &format!(r#"{response},"in_reply_to":{id}"#));
    }

    fn end_step(&self, step: &str) {
        if step == "null" {
            return;
        }
        let (role, term) = match self.name.as_str() {
            LEADER => ("leader", 1),
            BROKEN_FOLLOWER if shows("shares-term") => ("leader", 1),
            BROKEN_FOLLOWER if shows("usurps") => ("leader", 2),
            BROKEN_FOLLOWER if self.is_usurping && shows("usurps-briefly") => ("leader", 2),
            _ => ("follower", 1),
        };
        let content = format!(r#""digest":"{}","length":{}"#, self.state.digest(), self.state.log.len());
        self.send(
            "clock",
            &format!(r#""type":"done","step":{step},"state":{{{content},"role":"{role}","term":{term}}}"#),
        );
    }

    fn start(&mut self, init: &str) {
        let body = field(init, "body");
        self.name = unquoted(field(body, "node_id")).to_owned();
        self.respond(init, if self.is_lockstep { r#""type":"init_ok","lockstep":1"# } else { r#""type":"init_ok""# });
        let log = fs::read_to_string(data_directory().join("log"));
        for entry in log.iter().flat_map(|log| log.lines()).filter(|line| *line != "start") {
            self.state.apply(entry);
        }
        self.restarted_at = log.is_ok().then_some(self.now);
        self.persist("start");
        self.add_followers(field(body, "node_ids"));
        self.send_heartbeats();
    }

    fn persist(&self, line: &str) {
        let mut log = File::options().create(true).append(true).open(data_directory().join("log")).unwrap();
        log.write_all(format!("{line}\n").as_bytes()).unwrap();
        if self.is_lockstep {
            self.send("disk", &format!(r#""type":"append","file":"log","length":{}"#, log.metadata().unwrap().len()));
            self.send("disk", r#""type":"sync","file":"log""#);
        } else {
            log.sync_all().unwrap();
        }
    }

    fn add_followers(&mut self, servers: &str) {
        if self.name == LEADER {
            for server in items(servers).into_iter().map(unquoted).filter(|server| *server != LEADER) {
                self.followers.entry(server.to_owned()).or_default();
            }
        }
    }

    fn send_heartbeats(&mut self) {
        if self.name != LEADER || shows("sends-nothing") {
            return;
        }
        self.replicate();
        for follower in self.followers.values_mut() {
            follower.missed_heartbeats += 1;
        }
        if self.is_lockstep {
            self.send("clock", &format!(r#""type":"set_timer","id":"heartbeat","after":{}"#, HEARTBEAT.as_micros()));
        }
    }

    fn replicate(&self) {
        for (name, Follower { length, .. }) in &self.followers {
            // The log of a broken follower can be the longer one.
            let entries = array(self.state.log.get(*length..).unwrap_or_default());
            self.send(name, &format!(r#""type":"append","first":{length},"entries":{entries}"#));
        }
    }

    fn note_length(&mut self, follower: &str, length: &str) {
        self.followers.insert(follower.to_owned(), Follower { length: length.parse().unwrap(), missed_heartbeats: 0 });
    }

    fn append(&mut self, body: &str) {
        let first: usize = field(body, "first").parse().unwrap();
        for (index, entry) in (first..).zip(items(field(body, "entries"))) {
            let is_next = index == self.state.log.len();
            if is_next && index > 0 && self.name == BROKEN_FOLLOWER && shows("stuck-follower") {
                break;
            }
            if is_next {
                let forked = entry.replace(r#""key":"a""#, r#""key":"b""#);
                let entry = if self.name == BROKEN_FOLLOWER && shows("forks-log") { &forked } else { entry };
                self.persist(entry);
                self.state.apply(entry);
            }
        }
        self.send(LEADER, &format!(r#""type":"append_ok","length":{}"#, self.state.log.len()));
    }

    fn serve_client(&mut self, request: &str) {
        if let Some(restart) = self.restarted_at
            && (shows("deaf-after-restart") || self.now < restart + SLEEP && shows("sleeps-after-restart"))
        {
            return;
        }
        if let Some(response) = respond_locally(request) {
            self.respond(request, &response);
        } else if self.name == LEADER || shows("answers-alone") {
            if let Some(response) = self.decide(request) {
                self.respond(request, &response);
            }
        } else {
            self.forwarded.insert(request_id(request));
            self.send(LEADER, &format!(r#""type":"forward","request":{request}"#));
        }
    }

    fn serve_follower(&mut self, follower: &str, request: &str) {
        if let Some(response) = self.decide(request) {
            self.send(follower, &format!(r#""type":"result","request":{request},"response":{{{response}}}"#));
        }
    }

    fn relay(&mut self, request: &str, response: &str) {
        if !self.forwarded.remove(&request_id(request)) {
            return;
        }
        let mut response = response[1..response.len() - 1].to_owned();
        let body = field(request, "body");
        if !is_update(body) {
            let first = self.first_reads.entry(field(body, "key").to_owned()).or_insert(response.clone());
            if *first != response && shows("stale-reads") {
                response.clone_from(first);
            }
        }
        self.respond(request, &response);
    }

    /// Executes a request at most once, and returns the response.
    fn decide(&mut self, request: &str) -> Option<String> {
        let body = field(request, "body");
        if self.followers.values().any(|follower| follower.missed_heartbeats > 2) && shows("needs-all-servers") {
            return None;
        }
        if !is_update(body) {
            return Some(self.state.execute(body));
        }
        if let Some(response) = self.state.earlier_response(request).or_else(|| self.skip_update(body)) {
            return Some(response);
        }
        self.persist(request);
        let response = self.state.apply(request);
        self.replicate();
        Some(response)
    }

    /// Returns the response of a broken leader that does not execute this update.
    fn skip_update(&mut self, body: &str) -> Option<String> {
        self.updates += 1;
        let kind = unquoted(field(body, "type"));
        let success = Some(format!(r#""type":"{kind}_ok""#));
        if self.state.store.contains_key(field(body, "key")) && shows("ignores-overwrites") {
            return success;
        }
        if self.updates % 2 == 0 && shows("rejects-updates") {
            return Some(error(14));
        }
        if self.updates > 1 && kind != "cas" && has("loses-updates") {
            // A fault may drop the first few responses, and a write without a response may be lost.
            if self.updates > 6 {
                shows("loses-updates");
            }
            return success;
        }
        None
    }
}
