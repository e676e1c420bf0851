//! A standalone server without sockets: its log is in memory, and its checkpoint in a temporary directory.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::ledger::{BlockRecord, Chain};
use splitbrain_core::machine::{AnyInput, AnyMachine, Outputs, Payload, Setup};
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::{Inspect, Part, ProtocolOptions, Timeouts};
use tempfile::TempDir;

use crate::Protocol;
use crate::invariants::server_name;
use crate::node::checkpoint::{CheckpointOptions, CheckpointProblem, RecordObserver};
use crate::node::log::{Log, LogOwner, LogRecovery, MemoryFolder};
use crate::node::{NodeOutput, Shell, ShellError, program};

pub struct Server {
    protocol: &'static Protocol,
    pub setup: Setup,
    interval_bytes: u64,
    pub shell: Option<Shell>,
    pub disk: MemoryFolder,
    directory: TempDir,
    /// The problems with checkpoints that the server has reported.
    pub problems: Rc<RefCell<Vec<CheckpointProblem>>>,
    pub timers: BTreeMap<String, Time>,
    /// The messages that the server has sent.
    pub sent: Vec<(NodeName, Payload)>,
}

impl Server {
    pub fn new(protocol: &'static Protocol, index: usize, servers: usize, interval_bytes: u64) -> Self {
        let setup = Setup {
            name: server_name(index),
            servers: (0..servers).map(server_name).collect(),
            seed: 1,
            incarnation: Incarnation(0),
            timeouts: Timeouts::for_delay(Span(0)),
            protocol_options: ProtocolOptions::default(),
        };
        let (disk, directory, problems) = (MemoryFolder::default(), tempfile::tempdir().unwrap(), Rc::default());
        let (timers, sent) = (BTreeMap::new(), Vec::new());
        Self { protocol, setup, interval_bytes, shell: None, disk, directory, problems, timers, sent }
    }

    pub fn checkpoint_path(&self) -> PathBuf {
        self.directory.path().join("checkpoint")
    }

    fn owner(&self) -> LogOwner {
        LogOwner::new(self.protocol.name, "main", self.setup.name)
    }

    pub fn with_log<T>(&self, act: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        self.disk.with(|files| act(files.entry("log".to_owned()).or_default()))
    }

    pub fn stop(&mut self) {
        if self.shell.take().is_some() {
            self.setup.incarnation = self.setup.incarnation.next().unwrap();
            self.timers.clear();
        }
    }

    /// Starts the next incarnation. With an observer of records it ignores the checkpoint.
    pub fn start(&mut self, now: Time, on_record: Option<RecordObserver>) -> Result<(), ShellError> {
        self.stop();
        let log = LogRecovery::begin(Box::new(self.disk.file("log")), "log".to_owned(), &self.owner())?;
        let problems = Rc::clone(&self.problems);
        let options = CheckpointOptions {
            path: self.checkpoint_path(),
            interval_bytes: self.interval_bytes,
            on_error: Box::new(move |error| problems.borrow_mut().push(error.problem)),
            on_record,
        };
        let mut effects = Vec::new();
        self.shell =
            Some(Shell::recover(&program::server(self.protocol), log, options, &self.setup, now, &mut effects)?);
        self.execute(now, effects);
        Ok(())
    }

    /// Starts a machine that reads the whole log, and keeps all blocks in memory, as in a simulation.
    pub fn twin(&self, now: Time, outputs: &mut Outputs) -> Box<dyn AnyMachine> {
        let records = Log::open(Box::new(self.disk.file("log")), "log".to_owned(), &self.owner()).unwrap().records;
        let mut twin = (self.protocol.server)(self.setup.clone());
        twin.step(now, AnyInput::Start { records: &records }, outputs).unwrap();
        twin
    }

    pub fn shell(&mut self) -> &mut Shell {
        self.shell.as_mut().expect("the server runs")
    }

    pub fn step(&mut self, now: Time, input: AnyInput<'_>) -> Result<(), ShellError> {
        let mut effects = Vec::new();
        self.shell().step(now, input, &mut effects)?;
        self.execute(now, effects);
        Ok(())
    }

    fn execute(&mut self, now: Time, effects: Vec<NodeOutput>) {
        for effect in effects {
            match effect {
                NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload } => {
                    self.sent.push((to, payload));
                }
                NodeOutput::SetTimer { id, after } => drop(self.timers.insert(id.into_owned(), now + after)),
                NodeOutput::CancelTimer { id } => drop(self.timers.remove(&*id)),
                NodeOutput::Complete(_) | NodeOutput::Disk(_) => {}
            }
        }
        // Waiting for each checkpoint makes the tests repeatable.
        let shell = self.shell();
        shell.maintain_checkpoint();
        while shell.checkpointer.as_ref().unwrap().file.is_being_written() {
            std::thread::yield_now();
            shell.maintain_checkpoint();
        }
    }

    pub fn chain(&mut self) -> &Chain {
        self.shell().machine.as_standalone().unwrap().chain()
    }

    /// Returns the decided blocks, as far as they can be read.
    pub fn blocks(&mut self) -> Vec<BlockRecord> {
        blocks_of(&*self.shell().machine)
    }
}

pub fn blocks_of(machine: &dyn AnyMachine) -> Vec<BlockRecord> {
    let mut blocks = Vec::new();
    loop {
        let piece = machine.inspect(&Inspect { msg_id: 0, part: Part::Chain, skip: blocks.len() as u64 }).unwrap();
        blocks.extend(piece.chain.unwrap());
        if !piece.more {
            return blocks;
        }
    }
}

pub fn store_of(machine: &dyn AnyMachine) -> BTreeMap<Value, Value> {
    let piece = machine.inspect(&Inspect { msg_id: 0, part: Part::Store, skip: 0 }).unwrap();
    assert!(!piece.more);
    piece.store.unwrap().into_iter().collect()
}
