//! The shell of a machine: it writes the machine's records to a log, and gives them back to the machine when the node
//! starts again.
//!
//! Nodes in processes, in the master's memory and in real time all use this shell, so a machine behaves alike in all
//! three.

use std::any::Any;
use std::io;
use std::path::Path;
use std::rc::Rc;

use splitbrain_core::base::Time;
use splitbrain_core::machine::{AnyInput, AnyMachine, InputError, Output, Outputs, Program, Setup};
use splitbrain_core::wire::DATA_FOLDER;
use splitbrain_core::wire::control::{Init, Inspect, InspectOk};
use splitbrain_core::wire::disk::{DiskOutput, DiskSpace, FileName};

use crate::node::checkpoint::{CheckpointOptions, Checkpointer, RecoveryError};
use crate::node::log::{LockedFolder, Log, LogError, LogFile, LogOwner, LogRecovery, Medium, OpenedLog, REPAIR};
use crate::node::step::{NodeOutput, StepInput, StepOutput};

/// Where a node keeps its log in a simulation.
pub struct Storage {
    /// The file that holds the log.
    pub medium: Box<dyn Medium>,
    /// The name of the file in errors.
    pub place: String,
}

/// The name of the cluster if none is given.
pub const DEFAULT_CLUSTER: &str = "main";

/// Returns a server's storage in `directory`. The directory is created if it does not exist, and is locked until the
/// storage is dropped.
///
/// # Errors
/// Another node has locked the directory, or the directory cannot be created or written.
pub fn storage_in(directory: &Path) -> io::Result<Storage> {
    let file = FileName::log();
    let locked = LockedFolder::open(directory).map_err(io::Error::other)?;
    let medium = LogFile::open(Rc::new(locked), file.as_str()).map_err(io::Error::other)?;
    let place = directory.join(file.as_str()).display().to_string();
    Ok(Storage { medium: Box::new(medium), place })
}

/// Returns a server's storage in the directory that the master has given it. Errors name the log file without its path:
/// the master repeats them in output that must be the same on every machine.
///
/// # Errors
/// See [`storage_in`].
pub fn storage_of_host(directory: &Path) -> io::Result<Storage> {
    Ok(Storage { place: FileName::log().to_string(), ..storage_in(directory)? })
}

/// Returns a server's storage in the directory that the environment variable [`DATA_FOLDER`] names, or none if it is
/// not set. Errors name the log file without its path.
///
/// # Errors
/// See [`storage_in`].
pub fn storage_from_environment() -> io::Result<Option<Storage>> {
    let Some(directory) = std::env::var_os(DATA_FOLDER) else { return Ok(None) };
    storage_of_host(Path::new(&directory)).map(Some)
}

/// Why a machine cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// The machine refused an input.
    #[error(transparent)]
    Input(#[from] InputError),
    /// The log cannot be read or written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The machine refused the records in its log.
    #[error("{place}: {source}; {REPAIR}")]
    Records {
        /// The name of the log in errors.
        place: String,
        /// Why the machine refused the records.
        source: InputError,
    },
}

/// A machine that has started, with its log.
pub struct Shell {
    /// The machine. Its inputs must go through the shell, which collects the outputs.
    pub machine: Box<dyn AnyMachine>,
    /// Only standalone servers have checkpoints. This is dropped before the log, which keeps the directory locked.
    pub(super) checkpointer: Option<Checkpointer>,
    /// Keeps the machine's records. Clients have no log, nor have servers without a directory.
    log: Option<Log>,
    /// What the machine has emitted since the last flush.
    outputs: Outputs,
}

impl Shell {
    /// Starts a machine with the records in its log.
    ///
    /// # Errors
    /// The log is corrupt, belongs to another node, or cannot be read or written; or the machine refuses the records.
    pub fn start(
        program: &Program,
        storage: Option<Storage>,
        init: &Init,
        now: Time,
        effects: &mut Vec<NodeOutput>,
    ) -> Result<Self, ShellError> {
        let Init { node_id, node_ids, seed, incarnation, timeouts, protocol_options, disk, .. } = init.clone();
        let timeouts = timeouts.expect("an `init` that offers lockstep holds timeouts");
        let owner = LogOwner::new(program.name, DEFAULT_CLUSTER, node_id);
        let mut opened = match storage {
            Some(Storage { medium, place }) => Some(Log::open(medium, place, &owner)?),
            None => None,
        };
        if let Some(OpenedLog { log, cut, .. }) = &mut opened {
            log.space = disk;
            // The master tracks the length of the file, so it has to learn that a torn write was cut off.
            if let Some(truncation) = cut.take() {
                effects.push(NodeOutput::Disk(truncation));
            }
        }
        let setup = Setup { name: node_id, servers: node_ids, seed, incarnation, timeouts, protocol_options };
        Self::begin(program, opened, setup, now, effects)
    }

    /// Starts a machine with a log that is already open.
    ///
    /// # Errors
    /// The log cannot be written, or the machine refuses its records.
    pub fn begin(
        program: &Program,
        opened: Option<OpenedLog>,
        setup: Setup,
        now: Time,
        effects: &mut Vec<NodeOutput>,
    ) -> Result<Self, ShellError> {
        let (log, records) = match opened {
            Some(OpenedLog { log, records, .. }) => (Some(log), records),
            None => (None, Vec::new()),
        };
        let machine = (program.machine)(setup);
        let mut shell = Self { machine, checkpointer: None, log, outputs: Outputs::default() };
        if let Err(source) = shell.take(now, AnyInput::Start { records: &records }) {
            return Err(match shell.log {
                // The first input consists of the log's records, so the error names the log.
                Some(log) => ShellError::Records { place: log.place, source },
                None => ShellError::Input(source),
            });
        }
        shell.flush(effects)?;
        Ok(shell)
    }

    /// Starts the machine of a standalone server from its checkpoint and its log.
    ///
    /// # Errors
    /// The log is corrupt or cannot be read or written, or the machine refuses its records.
    pub fn recover(
        program: &Program,
        log: LogRecovery,
        checkpoints: CheckpointOptions,
        setup: &Setup,
        now: Time,
        effects: &mut Vec<NodeOutput>,
    ) -> Result<Self, ShellError> {
        let place = log.contents.place.clone();
        let recovered = Checkpointer::recover(checkpoints, log, || (program.machine)(setup.clone()));
        let (checkpointer, machine, log) = recovered.map_err(|error| match error {
            RecoveryError::Log(error) => ShellError::Log(error),
            RecoveryError::Record(why) => ShellError::Records { place, source: why.into() },
        })?;
        let mut shell = Self { machine, checkpointer: Some(checkpointer), log: Some(log), outputs: Outputs::default() };
        // The recovery has given the machine all records already.
        shell.step(now, AnyInput::Start { records: &[] }, effects)?;
        Ok(shell)
    }

    /// Gives one input to the machine, and appends what the machine emits to `effects`.
    ///
    /// # Errors
    /// The machine refuses the input, or the log cannot be written. Then nothing is sent that depends on the lost
    /// records.
    pub fn step(&mut self, now: Time, input: AnyInput<'_>, effects: &mut Vec<NodeOutput>) -> Result<(), ShellError> {
        self.take(now, input)?;
        self.flush(effects)
    }

    /// Gives one of several inputs to the machine. Its outputs wait for the next [flush](Self::flush).
    ///
    /// # Errors
    /// The machine refuses the input.
    pub fn take(&mut self, now: Time, input: AnyInput<'_>) -> Result<(), InputError> {
        self.machine.step(now, input, &mut self.outputs)
    }

    /// Returns how many outputs wait for the next flush.
    #[must_use]
    pub fn pending_outputs(&self) -> usize {
        self.outputs.count()
    }

    /// Writes the records of all inputs since the last flush as one frame, and appends their outputs to `effects`. One
    /// sync covers them all.
    ///
    /// # Errors
    /// The log cannot be written, or the machine needed an old block that is damaged. The node must stop then, and
    /// nothing is sent that depends on the lost data.
    pub fn flush(&mut self, effects: &mut Vec<NodeOutput>) -> Result<(), ShellError> {
        self.machine.flush(&mut self.outputs);
        self.check_archive()?;
        let Self { outputs, log, .. } = self;
        let (records, outputs) = outputs.drain_records();
        if let Some(log) = log {
            // The records go into one frame, so a loss of power keeps all of them or none.
            for record in records {
                log.add(record);
            }
            if let Some(append) = log.append()? {
                effects.push(NodeOutput::Disk(append));
            }
        }
        for output in outputs {
            let effect = match output {
                Output::Persist(_) => unreachable!("records come before everything else"),
                Output::Sync if log.is_none() => continue,
                Output::Sync => NodeOutput::Disk(DiskOutput::Sync { file: FileName::log() }),
                Output::Send { to, payload } => NodeOutput::Send { to, payload },
                Output::SendEarly { to, payload } => NodeOutput::SendEarly { to, payload },
                Output::SetTimer { id, after } => NodeOutput::SetTimer { id, after },
                Output::CancelTimer { id } => NodeOutput::CancelTimer { id },
                Output::Complete(completion) => NodeOutput::Complete(completion),
            };
            effects.push(effect);
        }
        Ok(())
    }

    /// Syncs the log to the disk. Only nodes in real time do this; in virtual time the master decides what a loss of
    /// power destroys.
    ///
    /// # Errors
    /// The disk failed. The node must stop, because it is unknown what is on the disk.
    pub fn sync(&mut self) -> Result<(), ShellError> {
        if let Some(log) = &mut self.log {
            log.sync()?;
        }
        Ok(())
    }

    /// Evicts old blocks from memory, and writes a checkpoint if one is due. All inputs must have been flushed and synced.
    pub fn maintain_checkpoint(&mut self) {
        if let (Some(checkpointer), Some(log)) = (&mut self.checkpointer, &self.log) {
            checkpointer.maintain(&mut *self.machine, log.end());
        }
    }

    /// Checks that all old blocks could be read which the machine has needed since the last call. An inspection must be
    /// followed by this, because it ends early at a damaged block.
    ///
    /// # Errors
    /// A block is damaged, or the log cannot be read.
    pub fn check_archive(&self) -> Result<(), LogError> {
        match &self.checkpointer {
            Some(checkpointer) => checkpointer.check_archive(),
            None => Ok(()),
        }
    }

    /// Sets whether the disk has space. While it is full, appends to the log fail.
    pub fn set_space(&mut self, space: DiskSpace) {
        if let Some(log) = &mut self.log {
            log.space = space;
        }
    }
}

/// A machine that is driven step by step, with `init` as its first input. It runs in a process of its own, or in the
/// master's memory.
pub struct SteppedNode {
    program: Program,
    /// The file of the log, until `init` opens it.
    storage: Option<Storage>,
    shell: Option<Shell>,
}

impl SteppedNode {
    /// Returns a node that waits for its `init`. Without a storage its records are not kept.
    #[must_use]
    pub fn new(program: Program, storage: Option<Storage>) -> Self {
        Self { program, storage, shell: None }
    }

    /// Takes one step.
    ///
    /// # Errors
    /// See [`Shell::start`] and [`Shell::step`].
    ///
    /// # Panics
    /// If its first step is not `init`.
    pub fn step(&mut self, now: Time, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ShellError> {
        let effects = &mut output.effects;
        if let StepInput::Init(init) = input {
            self.shell = Some(Shell::start(&self.program, self.storage.take(), init, now, effects)?);
        }
        let shell = self.shell.as_mut().expect("`init` comes first");
        match input {
            StepInput::Init(_) => {}
            StepInput::Input(input) => shell.step(now, input, effects)?,
            StepInput::DiskSpace(space) => shell.set_space(space),
        }
        output.changes = shell.machine.take_changes();
        Ok(())
    }

    /// Answers a question about the machine's state: see [`AnyMachine::inspect`].
    ///
    /// # Panics
    /// If the node has not got its `init` yet.
    #[must_use]
    pub fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.shell.as_ref().expect("`init` comes first").machine.inspect(question)
    }

    /// Returns the node's machine after `init`: see [`AnyMachine::as_any`].
    #[must_use]
    pub fn machine(&self) -> Option<&dyn Any> {
        self.shell.as_ref()?.machine.as_any()
    }
}
