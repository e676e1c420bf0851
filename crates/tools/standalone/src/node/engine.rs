//! Runs a machine in real time: gives inputs to it, and executes the outputs of several inputs together.
//!
//! The order is: write all records; send the messages that need not wait for the disk; one `fdatasync`; then everything
//! else. So a message never leaves before the records on which it depends are on the disk.

use std::borrow::Cow;
use std::net::SocketAddr;

use splitbrain_core::base::{NodeName, SystemError, Time, Verdict};
use splitbrain_core::machine::{AnyInput, InputError, Program, Setup};
use splitbrain_core::wire::Completion;
use splitbrain_core::wire::disk::DiskOutput;
use splitbrain_protocols::node::checkpoint::CheckpointOptions;
use splitbrain_protocols::node::log::LogRecovery;
use splitbrain_protocols::node::{NodeOutput, Shell, ShellError};

use crate::node::bounds;
use crate::node::cluster::{AddressError, servers_in_words};
use crate::node::folder::ServerFolderError;
use crate::node::peers::Peers;
use crate::node::secret::SecretError;
use crate::node::system::RealClock;
use crate::node::timer_queue::TimerQueue;

/// Why a server or client cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum FatalError {
    /// The cluster is not possible, or the server does not belong to it.
    #[error(transparent)]
    Cluster(#[from] AddressError),
    /// The secret file cannot be used.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The server has no secret, and other machines could reach this address.
    #[error(
        "without a secret, anyone who reaches {0} could read and change all data. Start all nodes with --secret-file FILE \
         (see `master help manual standalone`), or accept that with --no-secret"
    )]
    Exposed(SocketAddr),
    /// The server's directory cannot be used.
    #[error(transparent)]
    Folder(#[from] ServerFolderError),
    /// The machine refuses an input of its own node, or the log cannot be written.
    #[error(transparent)]
    Machine(#[from] ShellError),
    /// So many servers have committed other blocks that this one can never be part of a majority.
    #[error(
        "this server stops, because its history has forked from that of {}. Its data directory is intact, and may have the \
         only copy of acknowledged writes, so keep it. `server restore` starts a new cluster from either history; see \
         `master help manual backups`",
        servers_in_words(.0)
    )]
    Forked(Vec<NodeName>),
    /// A server refuses this client, and a new connection would not change that.
    #[error("{} rejected this client: {why}", .server.in_words())]
    SentAway {
        /// The server.
        server: NodeName,
        /// The reason that the server gave.
        why: String,
    },
    /// All servers that this client can reach refuse it. The text is one of the refusals.
    #[error("no server accepts this client: {0}")]
    Rejected(String),
    /// The operating system refuses something.
    #[error(transparent)]
    System(#[from] SystemError),
}

impl FatalError {
    /// Returns what to consider before giving up damaged data.
    #[must_use]
    pub fn advice_about_damage(&self) -> Option<&'static str> {
        let is_damage = match self {
            Self::Machine(ShellError::Log(error)) | Self::Folder(ServerFolderError::Log(error)) => {
                error.problem.is_damage()
            }
            Self::Machine(ShellError::Records { .. })
            | Self::Folder(ServerFolderError::Unreadable { .. } | ServerFolderError::Missing { .. }) => true,
            _ => false,
        };
        is_damage.then_some(
            "Keep this directory. If you cannot repair it, `server restore` starts a new cluster from the intact logs.\n\
             An empty directory is the last resort: under consensus, its server never votes again, and a cluster without a \
             voting majority stops for good. See `master help manual backups`.",
        )
    }

    /// Returns the verdict with which the process ends.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Cluster(_) | Self::Secret(_) | Self::Exposed(_) => Verdict::Mistake,
            Self::Machine(ShellError::Input(_)) | Self::SentAway { .. } | Self::Rejected(_) => Verdict::NodeFault,
            Self::Machine(ShellError::Log(_) | ShellError::Records { .. })
            | Self::Folder(_)
            | Self::Forked(_)
            | Self::System(_) => Verdict::Environment,
        }
    }
}

impl From<InputError> for FatalError {
    fn from(error: InputError) -> Self {
        Self::Machine(error.into())
    }
}

/// A running machine, with its log and its timers.
pub struct Engine {
    clock: RealClock,
    /// The machine with its log.
    pub shell: Shell,
    timers: TimerQueue<Cow<'static, str>>,
    effects: Vec<NodeOutput>,
}

impl Engine {
    /// Starts a machine, which recovers from its `storage` if it is a server. Its first messages leave with the next
    /// [flush](Self::flush).
    ///
    /// # Errors
    /// The log is corrupt or cannot be written, or the machine refuses the records in it.
    pub fn start(
        clock: RealClock,
        program: &Program,
        storage: Option<(LogRecovery, CheckpointOptions)>,
        setup: Setup,
    ) -> Result<Self, ShellError> {
        let mut effects = Vec::new();
        let mut shell = match storage {
            Some((log, checkpoints)) => Shell::recover(program, log, checkpoints, &setup, clock.now(), &mut effects)?,
            None => Shell::begin(program, None, setup, clock.now(), &mut effects)?,
        };
        // The caller will count this incarnation in `founding.json`. The log has to contain it first.
        shell.sync()?;
        Ok(Self { clock, shell, timers: TimerQueue::default(), effects })
    }

    /// Gives one input to the machine.
    ///
    /// # Errors
    /// The machine refuses the input.
    pub fn take(&mut self, input: AnyInput<'_>) -> Result<(), InputError> {
        self.shell.take(self.clock.now(), input)
    }

    /// Returns whether the outputs have to be [executed](Self::flush) before the next input. A short request may ask
    /// for a long piece of a log, so many requests at once could fill the memory.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.shell.pending_outputs() >= bounds::OUTPUTS_IN_A_TURN
    }

    /// Returns the time at which the next timer is due.
    #[must_use]
    pub fn next_timer(&self) -> Option<Time> {
        self.timers.next()
    }

    /// Brings the head up to date that precedes the messages of a server under consensus.
    pub fn update_head(&mut self, peers: &mut Peers) {
        if let (Some(head), Some(machine)) = (&mut peers.head, self.shell.machine.as_standalone()) {
            head.decided = machine.decided();
            head.hash = machine.chain().hash_at(head.decided);
            head.accepted = machine.chain().length();
        }
    }

    /// Gives all due timers to the machine, and executes its outputs since the last flush. Returns the operations
    /// that have ended.
    ///
    /// # Errors
    /// The machine refuses a timer or needs a damaged block, or the log cannot be written or synced. The node must stop
    /// then. Nothing was sent that depends on unsynced records.
    pub fn flush(&mut self, peers: &mut Peers) -> Result<Vec<Completion>, ShellError> {
        let now = self.clock.now();
        while let Some(id) = self.timers.take_due(now) {
            self.shell.take(now, AnyInput::Timer { id: &id })?;
        }
        self.shell.flush(&mut self.effects)?;
        self.update_head(peers);
        let mut completions = Vec::new();
        let now = self.clock.now();
        for effect in self.effects.drain(..) {
            match effect {
                NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload } => {
                    peers.send(now, to, &payload);
                }
                NodeOutput::SetTimer { id, after } => {
                    // A timer replaces the one with the same id.
                    self.timers.retain(|other| *other != id);
                    self.timers.add(now + after, id);
                }
                NodeOutput::CancelTimer { id } => self.timers.retain(|other| *other != id),
                NodeOutput::Complete(completion) => completions.push(completion),
                NodeOutput::Disk(DiskOutput::Sync { .. }) => {
                    // Messages before this output need not wait for the disk. They leave now, because the sync takes
                    // time.
                    peers.push(now);
                    self.shell.sync()?;
                }
                // The shell has already written or truncated the file.
                NodeOutput::Disk(_) => {}
            }
        }
        peers.push(self.clock.now());
        // This comes last, so that no answer waits for it.
        self.shell.maintain_checkpoint();
        Ok(completions)
    }
}
