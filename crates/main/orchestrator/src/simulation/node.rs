//! The state of a node in the simulation.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::BTreeSet;

use nix::sys::signal::Signal;
use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::fault::{LookupFault, TrackedFault, UnusedFault};
use splitbrain_core::trace::Death;
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wire::disk::DiskSpace;
use splitbrain_core::wire::{Digest, StateChange};
use splitbrain_core::wording::{CommandFailure, DiskExitCause, NoEffect, UnreportedWrite};
use splitbrain_protocols::node::NodeOutput;
use splitbrain_protocols::replicated::ReportedStatus;

use crate::clock::NodeClock;
use crate::console::NodeConsole;
use crate::crash::PendingCrash;
use crate::disk::{FaultSource, NodeDisk, NodeState};
use crate::hosts::{
    Host, HostedProcess, NetworkDevice, ProgramEnd, ReadinessProbe, SteppedProcess, SupervisorMailbox, WallClockProgram,
};
use crate::node_spec::ServerProgram;
use crate::queue::EventKey;
use crate::runtime::{Capabilities, Runtime};

/// A program that exits this soon after its start has not started. Many listen before they read their files.
pub const START_TIME: Span = Span::seconds(2);

/// The crashes of one incarnation.
#[derive(Default)]
pub(super) struct ProcessCrashes {
    /// The signals that have not been judged yet.
    pub pending: Vec<i32>,
    /// The signals that have failed the run.
    pub reported: BTreeSet<Signal>,
    /// Whether the script has sent a crash signal. A supervisor knows that for each process instead.
    pub is_provoked: bool,
}

/// What tells whether an incarnation has refused to start on the files that a disk error has left.
#[derive(Default)]
pub(super) struct StartRecord {
    pub at: Time,
    /// The line of the fault that has made a disk call fail, if no incarnation has got through its start since then.
    pub disk_error_line: Option<usize>,
    pub is_refused: bool,
}

/// A node that was started at least once. Its clock, disk and pending crash stay when it dies.
#[derive(Default)]
pub(super) struct SimulatedNode {
    pub incarnation: Incarnation,
    /// The last incarnation before the latest wipe of its data directory.
    pub wiped_after: Option<Incarnation>,
    /// `None` while the node is dead.
    pub host: Option<Box<dyn Host>>,
    /// The program of the last start.
    pub program: ServerProgram,
    /// How that program runs. It outlives the process, because faults can be set for a dead node.
    pub runtime: Runtime,
    /// The number of steps that this incarnation has taken.
    pub steps: u64,
    /// The number of inputs that the node has early: those of steps that were not executed yet. See `ahead.rs`.
    pub inputs_ahead: u64,
    /// The positions in the event queue of all timers that are set, by the ids of the timers.
    pub timers: BTreeMap<Cow<'static, str>, EventKey>,
    /// The digest of the store that the node reported last.
    pub digest: Option<Digest>,
    /// The role, and what else the node has reported last.
    pub status: ReportedStatus,
    pub clock: NodeClock,
    pub disk: NodeDisk,
    /// Whether the disk has space left, as far as the node was told.
    pub known_disk_space: DiskSpace,
    pub pending_crash: Option<PendingCrash>,
    /// The fault of its lookups, which outlasts a restart.
    pub lookups: Option<(LookupFault, TrackedFault)>,
    /// The pause in force. `None` while the node takes steps, or is dead.
    pub pause: Option<TrackedFault>,
    /// Whether its supervisor has not taken a step since the end of a pause.
    pub needs_backlog: bool,
    /// Whether the program has ended, while its machine lives on.
    pub program_has_ended: bool,
    /// Whether the script has asked for the end of the program.
    pub end_is_expected: bool,
    /// The signal with which the script has asked the program to exit.
    pub stop_signal: Option<Signal>,
    pub crashes: ProcessCrashes,
    /// The line of the latest wipe, and whether that begins with `may`.
    pub wipe_line: usize,
    pub is_wipe_optional: bool,
    /// The console of the last program, which outlives it. `None` unless that program had a network.
    pub console: Option<NodeConsole>,
    /// Whether the node is known to have led, in any incarnation.
    pub has_led: bool,
    /// The kind and the time of the last death.
    pub last_death: Option<(Death, Time)>,
    pub start: StartRecord,
}

/// The death of a node that the script caused, by a command or by a fault, or the end of a program whose machine lives on.
#[derive(Clone, Debug)]
pub struct NodeExit {
    /// The node that died.
    pub node: NodeName,
    /// The faults that ended with the node's death and had no effect: `torn` of its disk, and a pause.
    pub unused_faults: Vec<UnusedFault>,
    /// Descriptions of the data that the node had written and never reported to the master. It is lost.
    pub unreported_writes: Vec<UnreportedWrite>,
    /// The reason why the node exited by itself, if it did.
    pub disk_exit: Option<DiskExit>,
    /// The failure to report if a program has exited unexpectedly, while its machine lives on.
    pub surprise: Option<CommandFailure>,
    /// How the program has ended, if neither the script nor a disk fault explains that.
    pub unexpected_end: Option<ProgramEnd>,
}

impl NodeExit {
    /// Returns the exit of a node with which nothing was lost.
    #[must_use]
    pub fn of(node: NodeName) -> Self {
        Self {
            node,
            unused_faults: Vec::new(),
            unreported_writes: Vec::new(),
            disk_exit: None,
            surprise: None,
            unexpected_end: None,
        }
    }
}

/// The reason why a node exited by itself because of its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskExit {
    /// The fault that caused the exit.
    pub cause: FaultSource,
    /// The signal or exit status of a user's program, in words. A state machine in memory has none.
    pub how: Option<String>,
    /// The last line of the node's standard error, or a remark that there is none.
    pub stderr_line: String,
    /// The number of the message that the node was handling, if its input was a message.
    pub received: Option<u64>,
}

/// Where a crash cuts off the outputs of a step.
#[derive(Clone, Copy)]
pub(super) struct StepCrash {
    /// The number of outputs that have happened. Those that wait for the disk do not count.
    pub outputs: usize,
    /// The index of the first output that is discarded.
    pub first_discarded: usize,
}

impl SimulatedNode {
    /// Resets what belongs to one incarnation, before a restart.
    pub fn begin_next_incarnation(&mut self, program: ServerProgram) {
        self.incarnation = self.incarnation.next().expect("fewer starts than events in a run");
        self.program = program;
        self.steps = 0;
        self.inputs_ahead = 0;
        self.program_has_ended = false;
        self.end_is_expected = false;
        self.stop_signal = None;
        self.crashes = ProcessCrashes::default();
    }

    /// Begins the record of an incarnation, while the disk still has the facts of the last one.
    pub fn note_start(&mut self, now: Time) {
        let has_started = self.last_death.is_some_and(|(_, at)| at > self.start.at + START_TIME);
        let is_unproven = self.start.is_refused || !has_started;
        let earlier = if is_unproven { self.start.disk_error_line } else { None };
        self.start =
            StartRecord { at: now, disk_error_line: self.disk.program.failed_by_line.or(earlier), is_refused: false };
    }

    /// Returns the disk fault that may have caused the exit of the program, and notes if that is a refusal to start.
    pub fn explain_exit(&mut self, state: NodeState, now: Time) -> Option<FaultSource> {
        let is_starting = self.disk.program.failed_by_line.is_none() && now <= self.start.at + START_TIME;
        match self.start.disk_error_line {
            Some(line) if is_starting => {
                self.start.is_refused = true;
                Some(FaultSource { line, effect: DiskExitCause::Contents })
            }
            _ => {
                // A server may read the damaged part of a file long after its start.
                self.start.is_refused |= self.disk.has_corrupt_files();
                self.disk.exit_cause(state)
            }
        }
    }

    pub fn is_alive(&self) -> bool {
        self.host.is_some()
    }

    /// Returns whether the node is alive, and its program has not ended.
    pub fn runs_program(&self) -> bool {
        self.is_alive() && !self.program_has_ended
    }

    /// Returns what the runtime of the last start supports.
    pub fn capabilities(&self) -> Capabilities {
        self.runtime.capabilities()
    }

    pub fn stepped(&mut self) -> Option<&mut dyn SteppedProcess> {
        self.host.as_mut()?.stepped()
    }

    pub fn real_time(&mut self) -> Option<&mut dyn WallClockProgram> {
        self.host.as_mut()?.real_time()
    }

    pub fn supervisor(&mut self) -> Option<&mut SupervisorMailbox> {
        self.stepped()?.supervisor()
    }

    pub fn device(&mut self) -> Option<&mut dyn NetworkDevice> {
        self.real_time()?.device()
    }

    /// Returns the readiness probe of a live node with a network.
    pub fn probe(&mut self) -> Option<&mut ReadinessProbe> {
        match self.runtime {
            Runtime::TunDevice => Some(self.device()?.readiness_probe()),
            _ => self.supervisor()?.readiness.as_mut(),
        }
    }

    pub fn process(&self) -> Option<&dyn HostedProcess> {
        self.host.as_ref()?.process()
    }

    /// Returns the readiness probe, if the program has conditions that are not met yet.
    pub fn readiness(&mut self) -> Option<&mut ReadinessProbe> {
        self.probe().filter(|probe| !probe.is_ready())
    }

    /// Returns whether the node is dead, or may die in its next step.
    pub fn is_dead_or_may_die(&self) -> bool {
        !self.is_alive() || self.pending_crash.is_some() || self.disk.room() == DiskSpace::Full
    }

    /// Returns whether the node takes steps: it is alive, and not paused.
    pub fn runs(&self) -> bool {
        self.is_alive() && self.pause.is_none()
    }

    pub fn note_role(&mut self, role: ServerRole) {
        self.status.role = Some(role);
        self.has_led |= role == ServerRole::Leader;
    }

    /// Records the changes that a step reports. A value that is absent has not changed.
    pub fn note_changes(&mut self, changes: &StateChange) {
        self.digest = changes.digest.or(self.digest);
        if let Some(role) = changes.role {
            self.note_role(role);
        }
        self.status.term = changes.term.or(self.status.term);
        self.status.queued = changes.queued.or(self.status.queued);
    }

    /// Returns after how many of these outputs the pending crash happens, if it happens within them. The crash is then
    /// no longer pending. `None` is a sync that a slow disk finishes.
    pub fn crash_within<'e>(&mut self, effects: impl Iterator<Item = Option<&'e NodeOutput>> + Clone) -> Option<usize> {
        let outputs = self.pending_crash.as_mut()?.within(effects)?;
        self.pending_crash = None;
        Some(outputs)
    }

    /// Returns where the pending crash cuts off a step, if it does. Outputs with a time in `due` wait for the disk.
    pub fn crash_in_step(&mut self, effects: &[NodeOutput], due: &[Option<Time>]) -> Option<StepCrash> {
        let waits_for_disk = |index: usize| matches!(due.get(index), Some(Some(_)));
        let mut immediate = (0..effects.len()).filter(|index| !waits_for_disk(*index));
        let outputs = self.crash_within(immediate.clone().map(|index| Some(&effects[index])))?;
        let first_discarded = immediate.nth(outputs).unwrap_or(effects.len());
        Some(StepCrash { outputs, first_discarded })
    }

    /// Returns the warnings about faults of this node that are in force and have had no effect so far.
    pub fn unused_faults(&self, name: NodeName) -> Vec<UnusedFault> {
        let faults = self.disk.unused_faults().into_iter().chain(self.clock.unused_faults());
        let crash = self.pending_crash.as_ref().map(|crash| crash.unused(name));
        let pause = self.pause.and_then(|pause| unused_pause(pause, name));
        let lookups = self.lookups.and_then(|(_, fault)| fault.unused("lookups", NoEffect::NoLookup));
        faults.chain(lookups).map(|fault| fault.of(name)).chain(crash).chain(pause).collect()
    }
}

/// Returns the warning about a pause, unless something was due for the node meanwhile.
pub(super) fn unused_pause(pause: TrackedFault, name: NodeName) -> Option<UnusedFault> {
    pause.unused("pause", NoEffect::IdleWhilePaused(name))
}
