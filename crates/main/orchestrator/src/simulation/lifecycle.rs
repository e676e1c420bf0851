//! Starts nodes, and ends them: by a command, by a fault, or at the end of the run.

use splitbrain_core::base::{Incarnation, NodeName, SystemError, Time};
use splitbrain_core::fault::{CrashPoint, UnusedFault};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::trace::{Death, Event, Interest, LossReason, Measure, NodeEvent};
use splitbrain_core::wire::control::{Init, LOCKSTEP, ProtocolOptions, Timeouts};
use splitbrain_core::wire::supervisor::SupervisorOrder;
use splitbrain_core::wording::NoEffect;
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::StepInput;
use splitbrain_protocols::replicated::ReportedStatus;

use crate::clock::NodeClock;
use crate::crash::PendingCrash;
use crate::disk::{DiskAfterCrash, DiskError, NodeDisk, NodeState};
use crate::hosts::{
    Beginning, CommandResult, ErrorStream, LineCapture, NodeCommand, NodeStart, ReadinessProbe, Startup,
};
use crate::node_spec::{NodeSpec, ServerProgram};
use crate::protocol_error::ProtocolError;
use crate::run_error::RunError;
use crate::runtime::{Capabilities, Runtime};
use crate::simulation::node::{DiskExit, NodeExit, SimulatedNode, unused_pause};
use crate::simulation::state::SimulatedCluster;
use crate::simulation::wall_clock_run::WallClockRun;

/// What `init` tells a node about its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartConfig {
    /// All servers, including the node itself if it is one.
    pub members: Vec<NodeName>,
    /// The timeouts of the node.
    pub timeouts: Timeouts,
    /// The options of the protocol that the command `cluster` has set.
    pub protocol_options: ProtocolOptions,
    /// Whether a command may make the reads of a supervised server fail.
    pub may_fail_reads: bool,
}

/// Starting nodes.
impl SimulatedCluster {
    /// Starts the processes of several nodes together, which is faster than one after the other. None of the nodes was
    /// started before, and the caller must start each of them next.
    ///
    /// # Errors
    /// If a process cannot be started.
    pub fn prepare(&mut self, names: &[NodeName], program: &ServerProgram) -> Result<(), RunError> {
        for name in names {
            // The check for files of other runs has to come before the process starts, because the process may write
            // files at once.
            let disk = self.new_disk(*name)?;
            self.prepared_disks.insert(*name, disk);
        }
        let prepared = self.spawner.prepare(names, program, self.beginning(Incarnation(0)));
        prepared.map_err(|error| self.start_failure(error))
    }

    fn new_disk(&mut self, name: NodeName) -> Result<NodeDisk, SystemError> {
        NodeDisk::new(self.spawner.files(name), self.spawner.files_of_socket_program(name))
    }

    /// Returns the nodes that are not ready: they have not answered `init`, or have not met their readiness
    /// conditions.
    #[must_use]
    pub fn unready_nodes(&self) -> Vec<NodeName> {
        let is_ready = |node: &SimulatedNode| node.host.as_ref().is_none_or(|host| host.startup() != Startup::Pending);
        self.nodes.iter().filter(|(_, node)| !is_ready(node)).map(|(name, _)| name).collect()
    }

    /// Returns the readiness probe of a program with its own network, if it is not ready yet.
    pub fn readiness(&mut self, name: NodeName) -> Option<&mut ReadinessProbe> {
        self.nodes.get_mut(name)?.readiness()
    }

    /// Returns the last lines that a program with a network of its own has written to its log since it was started.
    #[must_use]
    pub fn log_since_start(&mut self, name: NodeName) -> Vec<String> {
        let node = self.node(name);
        let start = node.probe().map(|probe| probe.log_start);
        node.process().zip(start).map(|(process, start)| process.last_log_lines(start)).unwrap_or_default()
    }

    /// Returns how the servers agree, if a live one has said so in `init_ok`.
    #[must_use]
    pub fn agreement(&self) -> Option<Consistency> {
        self.nodes.values().find_map(|node| match node.host.as_ref()?.startup() {
            Startup::Ready { agreement } => agreement,
            Startup::Pending => None,
        })
    }

    /// Returns what a node supports, or did before it died. A node that has never started counts as built in.
    #[must_use]
    pub fn capabilities(&self, name: NodeName) -> Capabilities {
        self.nodes.get(name).map_or(Runtime::InMemory, |node| node.runtime).capabilities()
    }

    /// Blames the host for an `attempt` on a node that would have run under the supervisor on another host.
    ///
    /// # Errors
    /// This is such a node.
    pub fn check_host_supervises(&self, name: NodeName, attempt: &str) -> Result<(), RunError> {
        let Capabilities { node_protocol, supervisor, .. } = self.capabilities(name);
        if !node_protocol
            && !supervisor
            && let Some(why) = self.spawner.missing_supervisor()
        {
            return Err(SystemError { attempt: attempt.to_owned(), source: std::io::Error::other(why) }.into());
        }
        Ok(())
    }

    /// Returns whether a node is alive, and does not speak the node protocol.
    #[must_use]
    pub fn runs_foreign_program(&self, name: NodeName) -> bool {
        self.is_alive(name) && !self.capabilities(name).node_protocol
    }

    /// Returns whether a server reports its writes or a supervisor sees them, or that was so before it died.
    #[must_use]
    pub fn can_lose_power(&self, name: NodeName) -> bool {
        self.capabilities(name).node_protocol || self.has_program_disk(name)
    }

    /// Returns the program of a node's last start, or `None` if the node was never started.
    #[must_use]
    pub fn program_of(&self, name: NodeName) -> Option<&ServerProgram> {
        self.nodes.get(name).map(|node| &node.program)
    }

    /// Returns the `run` line under which a node has last started, if there is one.
    #[must_use]
    pub fn spec_of(&self, name: NodeName) -> Option<&NodeSpec> {
        self.program_of(name)?.spec_of(name)
    }

    /// Starts a node, for the first time or again. A node that has outlived its program starts over. The node may be
    /// dead when this returns, because a fault may end it in its first step.
    ///
    /// # Errors
    /// If the node cannot be started, or breaks the protocol in its answer to `init`.
    ///
    /// # Panics
    /// If the node is alive, and its program has not ended.
    pub fn start(&mut self, name: NodeName, program: &ServerProgram, config: &StartConfig) -> Result<(), RunError> {
        if self.nodes.get(name).is_some_and(|node| node.is_alive() && node.program_has_ended) {
            self.end_node(name, Death::Ended, None)?;
        }
        self.members.extend(&config.members);
        let incarnation = self.spawn(name, program, config)?;
        if program.is_on_localhost() {
            self.ports.join(name);
        }
        self.open_console(name);
        if program.spec().is_some()
            && let Some(log) = self.spawner.log_of(name)
        {
            self.conduct.sanitizers.watch(name, log);
        }
        if name.is_server() && program.piped().is_some() {
            self.conduct.watch(name);
        }
        self.record(Event::Node(name, NodeEvent::Started { incarnation, program: program.as_run_by(name.kind) }))?;
        if let Some(plan) = program.threads_of(name) {
            self.record(Event::Node(name, NodeEvent::ThreadsPlanned(&plan)))?;
        }
        self.numbers.control += 1;
        let mut init = self.init(name, incarnation, config);
        // Revisions differ only under consensus, and a user's program must not see them.
        if name.is_server() && program.spec().is_none() && program.consistency() == Consistency::Consensus {
            self.depends_on_revision = true;
            init.protocol_options.revision = self.revision;
        }
        let result = self.step(name, None, StepInput::Init(&init));
        // Large servers with sockets log many exceptions that they handle.
        let is_watched = self.conduct.watches(name) || self.has_terminal(name);
        if is_watched && let Some(process) = self.process(name) {
            self.conduct.logs.insert(name, process.log().to_owned());
        }
        // The first program that cannot run in virtual time switches the whole run to real time.
        if self.is_alive(name) && !self.capabilities(name).virtual_time {
            if self.wall_clock.is_none() {
                self.trace.measure(self.now, Measure::WallClock);
            }
            self.wall_clock.get_or_insert_with(|| WallClockRun::from(self.now)).note_start();
        }
        result
    }

    /// Gives a new or dead node a host that waits for `init`, and returns its incarnation.
    fn spawn(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        config: &StartConfig,
    ) -> Result<Incarnation, RunError> {
        let mut node = if let Some(mut node) = self.nodes.remove(name) {
            assert!(!node.is_alive(), "{name} is alive");
            node.begin_next_incarnation(program.clone());
            node
        } else {
            let disk = self.prepared_disks.remove(&name).map_or_else(|| self.new_disk(name), Ok)?;
            let clock = NodeClock::new(self.initial_date());
            SimulatedNode { program: program.clone(), disk, clock, ..SimulatedNode::default() }
        };
        let lines = if self.trace.wants(Interest::Lines) { LineCapture::Wanted } else { LineCapture::Unwanted };
        let (now, date) = (node.clock.reading(self.now), node.clock.date());
        let beginning = Beginning { now, date, ..self.beginning(node.incarnation) };
        let model = match program.spec() {
            Some(spec) if name.is_server() && self.may_have_disks => Some(spec.disk),
            Some(_) | None => None,
        };
        let disk = model.map(|model| node.disk.setup_for(model, config.may_fail_reads, self.crash_call(name, &node)));
        let start = NodeStart { name, program, files: &node.disk.files, lines, beginning, disk: disk.as_ref() };
        let host = self.spawner.spawn(start).map_err(|error| self.start_failure(error))?;
        if model != disk.as_ref().map(|setup| setup.model) {
            let message = self.services.render(format_args!(
                "{name} keeps the disk model of its earlier `run` line until its next crash; give both lines the same `disk=`"
            ));
            self.unreported_gaps.push(Gap::warning(GapKind::NoEffect, message));
        }
        node.runtime = host.runtime();
        node.host = Some(host);
        node.disk.note_setup(disk);
        node.known_disk_space = node.disk.room();
        self.nodes.insert(name, node);
        Ok(beginning.incarnation)
    }

    /// Returns the beginning of a node whose clock is correct.
    pub(super) fn beginning(&self, incarnation: Incarnation) -> Beginning {
        Beginning {
            now: self.now,
            date: self.initial_date(),
            seed: self.seed,
            incarnation,
            may_have_disk: self.may_have_disks,
        }
    }

    /// Starts a command in the network of a live node. Returns `None` if the node has no network of its own.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start_command(
        &mut self,
        name: NodeName,
        words: &[String],
        errors: ErrorStream,
    ) -> Result<Option<NodeCommand>, RunError> {
        self.spawner.before_command(words);
        self.note_command_start(name)?;
        let number = self.numbers.control + 1;
        if self.capabilities(name).network
            && let Some(supervisor) = self.node(name).supervisor()
        {
            let command = supervisor.expect_command(number);
            self.numbers.control = number;
            let errors_apart = errors == ErrorStream::Apart;
            let order = SupervisorOrder::Execute { number, words: words.to_vec(), errors_apart };
            self.order(name, &order)?;
            return Ok(Some(command));
        }
        self.guess_signal_of_command(name, words);
        let program = self.node(name).device();
        Ok(program.map(|program| program.start_command(words, errors)).transpose()?)
    }

    /// Returns the result of a command that has run at a node. What it has left in the background continues, and writes
    /// to the log of the node.
    ///
    /// # Errors
    /// If the output cannot be read.
    pub fn result_of_command(&mut self, name: NodeName, command: NodeCommand) -> Result<CommandResult, RunError> {
        self.note_command_end(name)?;
        let (result, late_output) = command.result()?;
        if let (Some(output), Some(program)) = (late_output, self.node(name).device()) {
            program.keep_late_output(output);
        }
        Ok(result)
    }

    /// Gives the supervisor of a program with a network a control message. The program does not get it.
    pub fn order(&mut self, name: NodeName, order: &SupervisorOrder) -> Result<(), RunError> {
        let payload = &Payload::text("order", &order.to_json());
        self.step(name, None, StepInput::Input(AnyInput::Message { from: name, payload }))
    }

    /// Returns the last lines of a live node's standard error.
    #[must_use]
    pub fn last_log_lines(&mut self, name: NodeName) -> Vec<String> {
        if let Some(program) = self.node(name).device() {
            program.log_late_output();
        }
        self.host(name).map(|host| host.last_stderr_lines()).unwrap_or_default()
    }

    /// Creates the message `init` for a node that starts.
    pub(super) fn init(&self, name: NodeName, incarnation: Incarnation, config: &StartConfig) -> Init {
        let StartConfig { members, timeouts, protocol_options, .. } = config;
        Init {
            msg_id: self.numbers.control,
            node_id: name,
            node_ids: members.clone(),
            lockstep: Some(LOCKSTEP),
            seed: self.seed,
            incarnation,
            timeouts: Some(*timeouts),
            protocol_options: *protocol_options,
            disk: self.nodes.get(name).map(|node| node.disk.room()).unwrap_or_default(),
        }
    }

    /// Returns whether the run uses real time, because a program cannot run in virtual time, or the user wants
    /// it.
    #[must_use]
    pub fn goes_by_wall_clock(&self) -> bool {
        self.wall_clock.is_some()
    }
}

/// Ending nodes.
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

    /// Orders a crash of a node at a later output, in this incarnation or a later one. `line` is the line of the
    /// script. Returns the warning about an earlier order that had not led to a crash yet, which this one replaces.
    pub fn schedule_crash(&mut self, name: NodeName, point: CrashPoint, line: usize) -> Option<UnusedFault> {
        let replaced = self.node(name).pending_crash.replace(PendingCrash { point, line, is_called_off: false })?;
        Some(UnusedFault::new(replaced.line, "crash", NoEffect::CrashReplaced).of(name))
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
    /// The exit status does not matter, because programs have different ones for a full disk.
    pub(super) fn exit_by_itself(
        &mut self,
        name: NodeName,
        state: NodeState,
        received: Option<u64>,
        error: ProtocolError,
    ) -> Result<(), RunError> {
        let is_interrupted = self.interruption.early_end().is_some();
        let node = self.node(name);
        let (cause, how) = match (node.disk.exit_cause(state), &error) {
            (Some(cause), ProtocolError::Died { how, .. }) if !is_interrupted => (cause, how.clone()),
            _ => return Err(self.node_failure(name, error)),
        };
        let stderr_line = node.host.as_ref().and_then(|host| host.last_stderr_lines().pop());
        let stderr_line = stderr_line.unwrap_or_else(|| "its log is empty".to_owned());
        let how = if node.program.spec().is_some() { Some(how) } else { None };
        self.end_node(name, Death::Refused, Some(DiskExit { cause, how, stderr_line, received }))
    }

    /// Ends the process, the timers and the pause of a node, and removes from its files the data that do not survive.
    fn end_node(&mut self, name: NodeName, death: Death, disk_exit: Option<DiskExit>) -> Result<(), RunError> {
        let received = disk_exit.as_ref().and_then(|exit| exit.received);
        let now = self.now;
        let last_packets = self.close_sockets(name, death)?;
        // Unreported files are removed after any death.
        if death == Death::Crashed || self.capabilities(name).node_protocol {
            self.spawner.save_user_files(name);
        }
        let of_program =
            if self.has_program_disk(name) { self.end_program_disk(name, death)? } else { DiskAfterCrash::default() };
        let node = self.node(name);
        let host = node.host.as_mut().expect("only nodes that are alive die");
        host.kill();
        node.last_death = Some((death, now));
        let unsent = node.disk.drop_delayed();
        let left = if node.capabilities().node_protocol { node.disk.survive(death) } else { Ok(of_program) };
        let DiskAfterCrash { losses, undone, files, unreported_writes, unused_fault } = match left {
            Ok(left) => left,
            Err(error) => return Err(self.disk_failure(name, error)),
        };
        node.host = None;
        node.digest = None;
        node.status = ReportedStatus::default();
        let pause = node.pause.take().and_then(|pause| unused_pause(pause, name));
        let unused_faults = unused_fault.map(|fault| fault.of(name)).into_iter().chain(pause).collect();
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
                if self.has_terminal(name) {
                    self.conduct.note_crash(name, &losses);
                }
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
            if !program.confirm_start().map_err(|error| self.node_failure(name, error))? {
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
            if let Some(Err(error)) = self.node(name).host.as_mut().map(|host| host.wait()) {
                return Err(self.node_failure(name, error));
            }
            if let Some(host) = self.node(name).host.take() {
                host.retire();
            }
        }
        Ok(())
    }
}
