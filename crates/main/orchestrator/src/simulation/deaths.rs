//! Ends nodes: by a command, by a fault, or at the end of the run.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::fault::{CrashPoint, UnusedFault};
use splitbrain_core::trace::{Death, Event, LossReason, NodeEvent};
use splitbrain_core::wording::NoEffect;
use splitbrain_protocols::replicated::ReportedStatus;

use crate::crash::PendingCrash;
use crate::disk::{DiskAfterCrash, DiskError, NodeState};
use crate::protocol_error::ProtocolError;
use crate::run_error::RunError;
use crate::simulation::node::{DiskExit, NodeExit, unused_pause};
use crate::simulation::process_crashes::may_follow_from_disk_fault;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Ends a node at once, because the script orders it. Its timers end with it, but messages that it has sent are
    /// still delivered. [`Death::Killed`] keeps everything that was written to its files, synced or not, and a crash
    /// only what was synced, as a loss of power does.
    ///
    /// # Errors
    /// If an observer fails, or the node had not written what it reported.
    ///
    /// # Panics
    /// If the node is dead.
    pub fn die(&mut self, name: NodeName, death: Death) -> Result<(), RunError> {
        self.end_node(name, death, None)
    }

    /// Schedules a crash of a node at a later output, in this incarnation or a later one. `line` is the line of the
    /// script. Returns the warning about an earlier crash that has not happened yet, which this one replaces.
    pub fn schedule_crash(
        &mut self,
        name: NodeName,
        point: CrashPoint,
        line: usize,
        is_optional: bool,
    ) -> Option<UnusedFault> {
        let replaced =
            self.node(name).pending_crash.replace(PendingCrash { point, line, is_optional, is_cancelled: false })?;
        let unused = UnusedFault::new(replaced.line, "crash", NoEffect::CrashReplaced).of(name);
        Some(UnusedFault { is_optional: replaced.is_optional, ..unused })
    }

    /// Returns the kind and the time of a node's last death.
    #[must_use]
    pub fn last_death(&self, name: NodeName) -> Option<(Death, Time)> {
        self.nodes.get(name).and_then(|node| node.last_death)
    }

    /// Returns the nodes that have died since the last call, in the order of their deaths.
    ///
    /// The caller must tell a client of its server's death only after the last message of that server has arrived, as
    /// on a connection that closes. Otherwise the client would give up an operation whose answer is in flight.
    pub fn take_exits(&mut self) -> Vec<NodeExit> {
        std::mem::take(&mut self.exits)
    }

    /// Handles a node that failed in a step. If the node exited and a fault of its disk may be the reason, the run
    /// continues. Otherwise this returns the error that ends the run.
    ///
    /// The exit code does not matter, because programs have different ones for a full disk. A crash signal does.
    pub(super) fn exit_by_itself(
        &mut self,
        name: NodeName,
        state: NodeState,
        received: Option<u64>,
        error: ProtocolError,
    ) -> Result<(), RunError> {
        let is_interrupted = self.interruption.early_end().is_some();
        let crashes = std::mem::take(&mut self.node(name).crashes.pending);
        let is_excusable = |last: &Option<i32>| crashes.iter().chain(last).copied().all(may_follow_from_disk_fault);
        let how = match &error {
            ProtocolError::Died { how, crash_signal, .. } if !is_interrupted && is_excusable(crash_signal) => {
                how.clone()
            }
            _ => return Err(self.node_failure(name, error)),
        };
        let Some(cause) = self.explain_exit(name, state) else { return Err(self.node_failure(name, error)) };
        let node = self.node(name);
        let stderr_line = node.host.as_ref().and_then(|host| host.last_stderr_lines().pop());
        let stderr_line = stderr_line.unwrap_or_else(|| "its log is empty".to_owned());
        let how = if node.program.spec().is_some() { Some(how) } else { None };
        self.end_node(name, Death::Refused, Some(DiskExit { cause, how, stderr_line, received }))
    }

    /// Ends the process, the timers and the pause of a node, and removes from its files the data that do not survive.
    pub(super) fn end_node(
        &mut self,
        name: NodeName,
        death: Death,
        disk_exit: Option<DiskExit>,
    ) -> Result<(), RunError> {
        let received = disk_exit.as_ref().and_then(|exit| exit.received);
        let last_packets = self.close_sockets(name, death)?;
        let DiskAfterCrash { losses, undone, files, unreported_writes, unused_fault } = self.kill_host(name, death)?;
        let node = self.node(name);
        let unsent = node.disk.drop_delayed();
        let has_lost_data = !losses.is_empty() || undone.as_ref().is_some_and(|undone| !undone.is_empty());
        let has_lost_to_lie = if has_lost_data { node.disk.take_lie() } else { false };
        node.host = None;
        node.digest = None;
        node.status = ReportedStatus::default();
        let mut unused_faults = Vec::new();
        if let Some(warning) = unused_fault {
            unused_faults.push(warning.of(name));
        }
        node.needs_backlog = false;
        if let Some(pause) = node.pause.take()
            && let Some(warning) = unused_pause(pause, name)
        {
            unused_faults.push(warning);
        }
        for key in std::mem::take(&mut node.timers).into_values() {
            self.queue.remove(key);
        }
        // The end of a program was recorded when it happened.
        if death != Death::Ended {
            self.record(Event::Node(
                name,
                NodeEvent::Died { death, losses: &losses, files: &files, received, unsent: &unsent },
            ))?;
            if let Some(losses) = undone {
                self.record(Event::Node(name, NodeEvent::DiskLost(&losses)))?;
                // The program may have synced all of it.
                if !has_lost_to_lie {
                    self.conduct.note_crash(name, losses);
                }
            }
            if has_lost_to_lie {
                self.conduct.note_loss_to_lie(name);
            }
            self.watches.note_death(name);
        }
        // The messages in the queue are lost when they would arrive. Those that waited for the pause to end are no
        // longer in the queue, so they are lost now.
        for message in self.queue.take_deferred_messages(name) {
            let reason = self.loss_reason(&message).unwrap_or(LossReason::Dead);
            self.lose(&message, reason)?;
        }
        self.exits.push(NodeExit { unused_faults, unreported_writes, disk_exit, ..NodeExit::of(name) });
        self.send_last_packets(name, last_packets)
    }

    /// Kills the process of a node, and reduces its files to what survives this kind of death.
    fn kill_host(&mut self, name: NodeName, death: Death) -> Result<DiskAfterCrash, RunError> {
        // A supervisor undoes unsynced changes itself, so it must still be alive for that.
        let supervised_disk =
            if self.has_program_disk(name) { self.end_program_disk(name, death)? } else { DiskAfterCrash::default() };
        let now = self.now;
        let node = self.node(name);
        node.host.as_mut().expect("only nodes that are alive die").kill();
        node.last_death = Some((death, now));
        if !node.capabilities().node_protocol {
            return Ok(supervised_disk);
        }
        // The master truncates the files only now, when the node can no longer write to them.
        node.disk.survive(death).map_err(|error| self.disk_failure(name, error))
    }

    /// Returns the error for a node whose files are not as it reported.
    fn disk_failure(&self, name: NodeName, error: DiskError) -> RunError {
        match error {
            DiskError::FalseReport(reason) => self.node_failure(name, ProtocolError::MissingFile { reason }),
            DiskError::System(error) => error.into(),
        }
    }

    /// Waits briefly for the programs in real time that have not answered `init`, so that a run cannot pass by ending
    /// before they fail. Returns those that stay silent.
    ///
    /// # Errors
    /// If such a program has died, or broken the protocol.
    pub fn confirm_starts(&mut self) -> Result<Vec<NodeName>, RunError> {
        let mut silent = Vec::new();
        for name in self.unready_nodes() {
            let Some(program) = self.node(name).real_time() else { continue };
            let has_started = program.confirm_start().map_err(|error| self.node_failure(name, error))?;
            if !has_started {
                silent.push(name);
            }
        }
        Ok(silent)
    }

    /// Ends the trace and all nodes.
    ///
    /// # Errors
    /// If a user program had died unnoticed, written an unexpected line, or had to be killed.
    pub fn shut_down(&mut self) -> Result<(), RunError> {
        self.measure_leader();
        let counts = self.message_counts_without_heartbeats();
        self.record(Event::End { counts })?;
        for (name, node) in self.nodes.iter().filter(|(_, node)| node.is_alive() && node.capabilities().node_protocol) {
            node.disk.check_lengths().map_err(|error| self.disk_failure(name, error))?;
        }
        // All nodes are asked to exit before the first is waited for, so that they exit at the same time.
        for host in self.nodes.values_mut().filter_map(|node| node.host.as_mut()) {
            host.close();
        }
        // The first failure fails the run, and the remaining nodes are killed when they are dropped. So many nodes that
        // do not exit take no longer than one.
        for name in self.node_names() {
            let Some(host) = &mut self.node(name).host else { continue };
            host.wait().map_err(|error| self.node_failure(name, error))?;
            if let Some(host) = self.node(name).host.take() {
                host.retire();
            }
        }
        Ok(())
    }
}
