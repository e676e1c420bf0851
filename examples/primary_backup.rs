//! A small machine that is right, and passes `stabilize`, `verify all` and `explore`: `cargo run --example primary_backup`.
//!
//! s1 orders all operations, and sends its log to the others again and again. While it is down nobody answers.

use serde::{Deserialize, Serialize};
use splitbrain::Cluster;
use splitbrain::base::{NodeName, Span, Time};
use splitbrain::ledger::RequestId;
use splitbrain::machine::{Input, Machine, Message, Outputs, Setup, Violation};
use splitbrain::protocol::replicated::{Place, ReplicatedLog, respond};
use splitbrain::store::Operation;
use splitbrain::wire::StateChange;

const PRIMARY: NodeName = NodeName::server(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename = "log")]
struct WholeLog {
    entries: Vec<(RequestId, Operation)>,
}

impl Message for WholeLog {
    fn kinds() -> &'static [&'static str] {
        &["log"]
    }
    fn kind(&self) -> &'static str {
        "log"
    }
    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("a log is JSON");
    }
    fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
        (kind == "log").then(|| serde_json::from_str(body))
    }
}

struct Server {
    setup: Setup,
    log: ReplicatedLog,
}

impl Machine for Server {
    type Peer = WholeLog;

    fn step(&mut self, _now: Time, input: Input<'_, WholeLog>, outputs: &mut Outputs) -> Result<(), Violation> {
        let is_primary = self.setup.name == PRIMARY;
        match input {
            Input::Start { records } => {
                for record in records {
                    self.append(&serde_json::from_slice(record).map_err(|error| Violation(error.to_string()))?);
                }
                self.log.end_recovery();
                outputs.set_timer("copy", Span::milliseconds(100));
            }
            Input::Request { from, request } if is_primary => {
                let entry = (request.id(from), request.operation());
                if self.append(&entry) {
                    outputs.persist(serde_json::to_vec(&entry).expect("an entry is JSON"));
                }
                // A repeated request gets its first answer again.
                if let Place::At(height) = self.log.place(entry.0) {
                    respond(entry.0, self.log.outcome(height).expect("every block is decided"), outputs);
                }
            }
            Input::Timer { .. } if is_primary => {
                let entries = self.log.blocks_after(0).iter().map(|block| (block.request, block.operation.clone()));
                let log = WholeLog { entries: entries.collect() };
                for &backup in self.setup.servers.iter().filter(|server| **server != PRIMARY) {
                    outputs.send_message(backup, log.clone());
                }
                outputs.set_timer("copy", Span::milliseconds(100));
            }
            Input::Peer { message, .. } => message.entries.iter().for_each(|entry| _ = self.append(entry)),
            // A client that gets no answer from a backup asks the next server.
            Input::Request { .. } | Input::Timer { .. } | Input::Response { .. } | Input::Control(_) => {}
        }
        Ok(())
    }

    fn take_changes(&mut self) -> StateChange {
        self.log.take_changes()
    }
}

impl Server {
    /// Appends and executes an entry, unless the log has it. Returns whether it was new.
    fn append(&mut self, (request, operation): &(RequestId, Operation)) -> bool {
        let place = self.log.propose(*request, || operation.clone());
        self.log.decide(self.log.accepted(), |_, _| {});
        place == Place::New
    }
}

/// Returns servers of this machine.
pub fn cluster() -> Cluster {
    Cluster::new(|setup| Server { setup, log: ReplicatedLog::default() }).with_consensus()
}

fn main() {
    check(20);
}

/// Runs a script, and then this many random schedules.
pub fn check(schedules: u64) {
    let script = "cluster servers=3 clients=2\nput c1 x 1\nstabilize\ncrash s1\nverify progress\nverify all\n";
    let outcome = cluster().run(script);
    print!("{outcome}");
    outcome.assert_passed();
    cluster().assert_survives(1..=schedules);
}
