//! Starts and restarts nodes, and says what they run and whether they are ready. `deaths.rs` ends them.

use splitbrain_core::base::{Incarnation, NodeName, SystemError, Time};
use splitbrain_core::fault::LookupFault;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Death, Event, Interest, Measure, NodeEvent};
use splitbrain_core::wire::control::{Init, LOCKSTEP, ProtocolOptions, Timeouts};
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::StepInput;

use crate::clock::NodeClock;
use crate::disk::NodeDisk;
use crate::hosts::{Beginning, LineCapture, NodeStart, ReadinessProbe, Startup};
use crate::node_spec::{NodeSpec, ServerProgram};
use crate::run_error::RunError;
use crate::runtime::{Capabilities, Runtime};
use crate::simulation::node::SimulatedNode;
use crate::simulation::real_time::WallClockRun;
use crate::simulation::state::SimulatedCluster;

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

    /// Returns the log of a live node's process.
    #[must_use]
    pub fn log_path(&self, name: NodeName) -> Option<&std::path::Path> {
        Some(self.process(name)?.log())
    }

    /// Returns the log of a node that is or was a process. All its incarnations append to it.
    #[must_use]
    pub fn log_file(&self, name: NodeName) -> Option<std::path::PathBuf> {
        self.spawner.log_of(name)
    }

    /// Returns the last lines that a program with a network of its own has written to its log since it was started.
    #[must_use]
    pub fn log_since_start(&mut self, name: NodeName) -> Vec<String> {
        let node = self.node(name);
        let Some(probe) = node.probe() else { return Vec::new() };
        let start = probe.log_start;
        let Some(process) = node.process() else { return Vec::new() };
        process.last_log_lines(start)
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

    /// Returns when a node has last started.
    #[must_use]
    pub fn started_at(&self, name: NodeName) -> Time {
        self.nodes.get(name).map(|node| node.start.at).unwrap_or_default()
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
        self.watch_conduct(name, program);
        self.conduct.note_start(name);
        self.record(Event::Node(name, NodeEvent::Started { incarnation, program: program.as_run_by(name.kind) }))?;
        if let Some(plan) = program.threads_of(name) {
            self.record(Event::Node(name, NodeEvent::ThreadsPlanned(&plan)))?;
        }
        self.numbers.control += 1;
        let init = self.init(name, incarnation, config);
        let result = self.step(name, None, StepInput::Init(&init));
        // Other logs are not searched for exceptions, because large servers with sockets log many that they handle.
        let is_watched = self.conduct.watches(name) || self.has_terminal(name);
        if is_watched && let Some(process) = self.process(name) {
            self.conduct.logs.insert(name, process.log().to_owned());
        }
        // The first program that cannot run in virtual time switches the whole run to real time.
        if self.is_alive(name) && !self.capabilities(name).virtual_time {
            self.note_real_time_start();
        }
        result
    }

    /// Begins to monitor a user's program for sanitizer reports and common errors.
    fn watch_conduct(&mut self, name: NodeName, program: &ServerProgram) {
        if program.spec().is_some()
            && let Some(log) = self.spawner.log_of(name)
        {
            let is_under_test = self.is_under_test(name);
            self.conduct.sanitizers.watch(name, log, is_under_test);
        }
        if name.is_server() && program.piped().is_some() {
            self.conduct.watch(name);
        }
    }

    /// Lets the run continue in real time, and schedules a readiness probe for the program that has started.
    fn note_real_time_start(&mut self) {
        if self.wall_clock.is_none() {
            self.trace.measure(self.now, Measure::WallClock);
        }
        let run = self.wall_clock.get_or_insert_with(|| WallClockRun::from(self.now));
        run.note_start();
    }

    /// Gives a new or dead node a host that waits for `init`, and returns its incarnation.
    fn spawn(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        config: &StartConfig,
    ) -> Result<Incarnation, RunError> {
        let mut node = self.take_node_for_start(name, program)?;
        let lines = if self.trace.wants(Interest::Lines) { LineCapture::Wanted } else { LineCapture::Unwanted };
        let now = node.clock.reading(self.now);
        let date = node.clock.date();
        let lookups = node.lookups.map(|(fault, _)| fault).unwrap_or_default();
        let beginning =
            Beginning { now, date, wiped_after: node.wiped_after, lookups, ..self.beginning(node.incarnation) };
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
            self.unreported_gaps.push(Finding::new(Code::DiskModelKept, message));
        }
        node.note_start(self.now);
        node.runtime = host.runtime();
        node.host = Some(host);
        node.disk.note_setup(disk);
        node.known_disk_space = node.disk.room();
        self.nodes.insert(name, node);
        Ok(beginning.incarnation)
    }

    /// Removes a dead node from the cluster and begins its next incarnation, or creates a node that is new.
    fn take_node_for_start(&mut self, name: NodeName, program: &ServerProgram) -> Result<SimulatedNode, SystemError> {
        if let Some(mut node) = self.nodes.remove(name) {
            assert!(!node.is_alive(), "{name} is alive");
            node.begin_next_incarnation(program.clone());
            return Ok(node);
        }
        let disk = match self.prepared_disks.remove(&name) {
            Some(disk) => disk,
            None => self.new_disk(name)?,
        };
        let clock = NodeClock::new(self.initial_date());
        Ok(SimulatedNode { program: program.clone(), disk, clock, ..SimulatedNode::default() })
    }

    /// Returns the beginning of a node whose clock is correct.
    pub(super) fn beginning(&self, incarnation: Incarnation) -> Beginning {
        Beginning {
            now: self.now,
            date: self.initial_date(),
            seed: self.seed,
            incarnation,
            wiped_after: None,
            lookups: LookupFault::Heal,
            may_have_disk: self.may_have_disks,
            // Runs that do not know their later commands simulate disks.
            may_be_wiped: self.has_wipe_command || self.may_have_disks,
        }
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
