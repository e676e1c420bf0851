//! Runs the adapters of a node: long-lived user programs that perform the requests of workloads with the
//! system's own driver. `docs/programs/workloads.md` defines their protocol, which is Maelstrom's.
//!
//! Each client has its own adapter, so a blocked request holds up no other client. If the client sends another request,
//! the first has timed out. The adapter is then replaced, unless the new request says to wait for it.
//!
//! The *driver* of a client node is an adapter that all its clients share. It is never replaced, and must not exit.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, PipeWriter, Write as _};
use std::path::Path;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use splitbrain_container::AdapterCommands;
use splitbrain_core::base::{NodeName, beginning, limits, user_json};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::gateway::{LOCAL_FIELD, PATIENCE_FIELD, SERVER_FIELD, TEXT_FIELD};
use splitbrain_core::late_output::{LateOutput, read_part};
use splitbrain_core::wire::assertion::SDK_BANNER;
use splitbrain_core::wire::envelope::GiveUp;
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wire::supervisor::{NOT_STARTED, output_files};
use splitbrain_core::wire::{ErrorBody, ErrorCode, Response};
use splitbrain_logs::last_output;

use crate::growing_file::LineCursor;
use crate::time::{MICROSECOND, Nanoseconds};

/// The id of the first adapter among the node's commands.
const FIRST_COMMAND_ID: u64 = 1 << 33;
/// The `msg_id` of `init`. Those of clients count from 1.
const INIT_ID: u64 = 0;
/// The capacity that is requested for an adapter's stdin, which must hold a whole request.
const STDIN_PIPE_BYTES: i32 = 1 << 20;
/// How much of the end of its stderr is searched for the reason of an exit.
const ERROR_TAIL_BYTES: u64 = 1 << 13;

/// The adapters of a node.
#[derive(Default)]
pub(super) struct Adapters {
    pub commands: AdapterCommands,
    /// The argv of the driver.
    pub driver: Option<Vec<String>>,
    /// How the driver has ended, if it has.
    driver_exit: Option<String>,
    running: BTreeMap<Owner, Adapter>,
    /// What the master has not been told yet.
    pub findings: Vec<Finding>,
    /// The `msg_id` of each client's last request. A request that the network duplicates must be performed only once.
    last_ids: BTreeMap<String, u64>,
    started: u64,
    /// The bodies that have not been sent yet, with their clients.
    replies: Vec<(String, String)>,
    /// The first error that ends the run.
    fatal_error: Option<GiveUp>,
}

/// Whose requests an adapter gets.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    /// The client of `call` asks several servers.
    Client { client: String, server: String },
    /// It is the driver of this node.
    Node(String),
}

struct Adapter {
    command_id: u64,
    stdin: PipeWriter,
    stdout: File,
    stderr: File,
    cursor: LineCursor,
    /// The requests that it has not answered, by the `msg_id` with which it has got them.
    open_requests: BTreeMap<u64, OpenRequest>,
    /// The number of requests that it has got.
    requests: u64,
    has_replied: bool,
}

struct OpenRequest {
    client: String,
    msg_id: u64,
    sent_at: Nanoseconds,
}

/// A request of a client, as the adapter gets it.
pub(super) struct AdapterRequest {
    client: String,
    server: String,
    msg_id: u64,
    body: Json,
    owner: Owner,
    /// See [`PATIENCE_FIELD`].
    patience: Nanoseconds,
}

#[derive(Deserialize)]
struct ReplyLine<'a> {
    #[serde(borrow)]
    body: &'a RawValue,
}

#[derive(Deserialize)]
struct ReplyBody {
    #[serde(rename = "type")]
    _kind: String,
    in_reply_to: u64,
}

impl AdapterRequest {
    fn line_with(&self, body: &Json) -> String {
        user_json::to_text(&json!({"src": self.client, "dest": self.server, "body": body})) + "\n"
    }
}

impl Adapters {
    /// Returns whether requests go to adapters, or to a driver.
    pub fn take_requests(&self) -> bool {
        !self.commands.is_empty() || self.driver.is_some()
    }

    /// Parses a message to `node`. Returns `None` unless it is a new request.
    pub fn accept(&mut self, client: &str, node: &str, body: &str) -> Option<AdapterRequest> {
        let mut body = user_json::parse(body).ok()?;
        let msg_id = body["msg_id"].as_u64()?;
        let last_id = self.last_ids.entry(client.to_owned()).or_insert(INIT_ID);
        if msg_id <= *last_id {
            return None;
        }
        *last_id = msg_id;
        // An adapter sees from the JSON that keys and values are texts.
        body.as_object_mut()?.remove(TEXT_FIELD);
        body.as_object_mut()?.remove(LOCAL_FIELD);
        // At a server, a field of this name is the user's.
        let is_at_server = node.parse().is_ok_and(NodeName::is_server);
        let server = if is_at_server { None } else { body.as_object_mut()?.remove(SERVER_FIELD) };
        let is_for_driver = self.driver.is_some() && server.is_none();
        let server = server.as_ref().and_then(Json::as_str).unwrap_or(node).to_owned();
        let patience_us = body.as_object_mut()?.remove(PATIENCE_FIELD).and_then(|it| it.as_u64()).unwrap_or(0);
        let client = client.to_owned();
        let owner = if is_for_driver {
            Owner::Node(node.to_owned())
        } else {
            Owner::Client { client: client.clone(), server: server.clone() }
        };
        Some(AdapterRequest { client, server, msg_id, body, owner, patience: patience_us.saturating_mul(MICROSECOND) })
    }

    /// Returns the argv of the adapter for a request. If its server has none, ends the run. If its driver has exited,
    /// replies with that.
    pub fn command_for(&mut self, request: &AdapterRequest) -> Option<Vec<String>> {
        if let Owner::Node(_) = request.owner {
            let Some(exit) = self.driver_exit.clone() else { return self.driver.clone() };
            self.reply_with_error(&request.client, request.msg_id, &exit);
            return None;
        }
        let words = self.commands.get(&request.server).cloned();
        if words.is_none() {
            let reason = format!("has no adapter for {}, which joined after it", request.server);
            self.give_up(reason, "join all servers before the first client".to_owned());
        }
        words
    }

    /// Forgets the adapter of a request if it has owed a reply for longer than the request allows. Returns the id of
    /// its command, which the caller must kill.
    pub fn abandon_stuck(&mut self, request: &AdapterRequest, now: Nanoseconds) -> Option<u64> {
        let Owner::Client { server, .. } = &request.owner else { return None };
        let (_, oldest) = self.running.get(&request.owner)?.open_requests.first_key_value()?;
        if now - oldest.sent_at < request.patience {
            return None;
        }
        if request.patience > 0 {
            let message = format!(
                "an adapter of {server} was killed and started again, because it never replied to a request; to test \
                 that a client library recovers, use a `driver`"
            );
            self.findings.push(Finding::new(Code::AdapterReplaced, message));
        }
        self.running.remove(&request.owner).map(|adapter| adapter.command_id)
    }

    /// Returns a command id for the adapter of a request, unless that is running.
    pub fn id_if_missing(&mut self, request: &AdapterRequest) -> Option<u64> {
        if self.running.contains_key(&request.owner) {
            return None;
        }
        self.started += 1;
        Some(FIRST_COMMAND_ID + self.started)
    }

    /// Takes over an adapter that has just been started, and sends it `init`. Returns its stderr, for the node's log.
    pub fn adopt(
        &mut self,
        request: &AdapterRequest,
        command_id: u64,
        mut stdin: PipeWriter,
        output_directory: &Path,
    ) -> io::Result<LateOutput> {
        let [stdout, stderr] = output_files(command_id).map(|name| File::open(output_directory.join(name)));
        let stdout = stdout?;
        let stderr = stderr?;
        let log = LateOutput::after(vec![(stderr.try_clone()?, 0)]);
        // If this fails, only very large requests are refused.
        let _ = fcntl(&stdin, FcntlArg::F_SETPIPE_SZ(STDIN_PIPE_BYTES));
        fcntl(&stdin, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let mut servers: Vec<_> = self.commands.keys().collect();
        // The keys are in alphabetical order, which has `s10` before `s2`.
        servers.sort_by_key(|name| name.len());
        let init = json!({"type": "init", "msg_id": INIT_ID, "node_id": request.server, "node_ids": servers});
        stdin.write_all(request.line_with(&init).as_bytes())?;
        let cursor = LineCursor::default();
        let open_requests = BTreeMap::new();
        let adapter =
            Adapter { command_id, stdin, stdout, stderr, cursor, open_requests, requests: 0, has_replied: false };
        self.running.insert(request.owner.clone(), adapter);
        Ok(log)
    }

    /// Writes a request to its adapter, which is running.
    pub fn send(&mut self, request: &AdapterRequest, now: Nanoseconds) {
        let adapter = self.running.get_mut(&request.owner).expect("the adapter has been started");
        adapter.requests += 1;
        // The clients of a driver each count from 1.
        let id = if let Owner::Node(_) = request.owner { adapter.requests } else { request.msg_id };
        let mut body = request.body.clone();
        body["msg_id"] = id.into();
        // If the write fails, the next request replaces the adapter.
        let open = OpenRequest { client: request.client.clone(), msg_id: request.msg_id, sent_at: now };
        adapter.open_requests.insert(id, open);
        if adapter.stdin.write_all(request.line_with(&body).as_bytes()).is_err() {
            let text = "the adapter has closed its standard input, or the request is too large for a pipe";
            self.reply_with_error(&request.client, request.msg_id, text);
        }
    }

    /// Ends the run, because an error in its setup must not read like a verdict on the servers.
    fn give_up(&mut self, reason: String, advice: String) {
        self.fatal_error.get_or_insert(GiveUp { reason, advice, may_run_otherwise: false });
    }

    /// Reports an unknown outcome, which a workload does not count as a sign of life from the server.
    fn reply_with_error(&mut self, client: &str, msg_id: u64, text: &str) {
        let error = Response::Error(ErrorBody::new(msg_id, ErrorCode::CRASH, text));
        self.replies.push((client.to_owned(), serde_json::to_string(&error).expect("an error can be written as JSON")));
    }

    /// Handles the exit of a command. If that was an adapter, the outcome of its open requests is unknown.
    pub fn on_exit(&mut self, command_id: u64, code: i32) {
        self.read_replies();
        let exited = self.running.iter().find(|(_, adapter)| adapter.command_id == command_id);
        let Some(owner) = exited.map(|(owner, _)| owner.clone()) else { return };
        let Adapter { stderr, open_requests, has_replied, .. } = self.running.remove(&owner).expect("it was found");
        let (name, line) = match &owner {
            Owner::Client { .. } => ("adapter", "`adapter=` in the `run` line"),
            Owner::Node(_) => ("driver", "the `driver` line"),
        };
        // The output only explains the exit, which is reported even if it cannot be read.
        let length = stderr.metadata().map_or(0, |file| file.len());
        let tail = read_part(&stderr, length.saturating_sub(ERROR_TAIL_BYTES)..length).unwrap_or_default();
        let tail = String::from_utf8_lossy(&tail);
        if tail.starts_with(NOT_STARTED) {
            return self.give_up(format!("could not start its {name}"), format!("check {line}"));
        }
        let when = if has_replied { "" } else { " before any reply (its first input is `init`, which has no key)" };
        let how = format!("exited with code {code}{when}{}", last_output(&tail));
        let text = format!("the {name} {how}");
        for OpenRequest { client, msg_id, .. } in open_requests.into_values() {
            self.reply_with_error(&client, msg_id, &text);
        }
        if let Owner::Node(node) = owner {
            self.findings.push(Finding::new(Code::DriverExited, format!("the driver of {node} {how}")));
            self.driver_exit = Some(text);
        }
    }

    /// Takes the bodies for clients.
    ///
    /// # Errors
    /// An adapter cannot be started, or has written a line that is not a reply to its open request.
    pub fn take_replies(&mut self) -> Result<Vec<(String, String)>, GiveUp> {
        self.read_replies();
        if let Some(error) = self.fatal_error.take() {
            return Err(error);
        }
        Ok(std::mem::take(&mut self.replies))
    }

    fn read_replies(&mut self) {
        for adapter in self.running.values_mut().filter(|adapter| !adapter.open_requests.is_empty()) {
            for line in adapter.cursor.take_lines(&adapter.stdout) {
                match adapter.accept_line(&line) {
                    Ok(Some(reply)) => self.replies.push(reply),
                    Ok(None) => {}
                    Err(problem) => {
                        self.fatal_error.get_or_insert_with(|| GiveUp {
                            reason: format!("has an adapter that wrote {problem}"),
                            advice: format!("line: {}", on_one_line(&beginning(&line, limits::QUOTED_BYTES))),
                            may_run_otherwise: false,
                        });
                    }
                }
            }
        }
    }
}

impl Adapter {
    /// Returns the client and the body of a line if it answers an open request. The error describes the line.
    fn accept_line(&mut self, line: &str) -> Result<Option<(String, String)>, String> {
        if line.trim().is_empty() || line == SDK_BANNER {
            return Ok(None);
        }
        let ReplyLine { body } = serde_json::from_str(line)
            .map_err(|_| "a line that is not a JSON object with a `body`; write other output to standard error")?;
        let ReplyBody { in_reply_to, .. } =
            serde_json::from_str(body.get()).map_err(|_| "a reply without `type` or `in_reply_to` in its `body`")?;
        self.has_replied = true;
        if in_reply_to == INIT_ID {
            return Ok(None);
        }
        let Some(OpenRequest { client, msg_id, .. }) = self.open_requests.remove(&in_reply_to) else {
            return Err("a reply to no open request; reply once, with the request's `msg_id` as `in_reply_to`".into());
        };
        Ok(Some((client, if msg_id == in_reply_to { body.get().to_owned() } else { in_reply_to_other(body, msg_id) })))
    }
}

/// Returns a reply with another `in_reply_to`. Its other fields keep their text.
fn in_reply_to_other(body: &RawValue, msg_id: u64) -> String {
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(body.get()).unwrap_or_default();
    let msg_id = serde_json::value::to_raw_value(&msg_id).expect("a number is JSON");
    fields.insert("in_reply_to".to_owned(), &msg_id);
    serde_json::to_string(&fields).expect("the fields are JSON")
}
