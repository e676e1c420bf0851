//! Commands that run at nodes with a network of their own, while time passes.
//!
//! Whoever starts one gets a [`CommandTicket`], and takes the result with it later.

use std::collections::BTreeMap;
use std::io;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Annotation, Event, NodeEvent, Purpose};
use splitbrain_core::wire::supervisor::{NOT_STARTED, SupervisorOrder};
use splitbrain_logs::{has_cached_go_test, has_startup_error, has_validity_error};

use splitbrain_orchestrator::{
    CommandKind, CommandResult, LiveOutput, NodeCommand, OutputTail, RunError, SimulatedCluster,
};

/// Stands for the number of the fault period in a command at a node. No other language is likely to have this text, so
/// it changes no script that is older than it.
pub const ROUND_PLACEHOLDER: &str = "{nemesis.round}";

/// Identifies a command that was started at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommandTicket(u64);

/// The commands that one line of the script has started, each at its node.
#[derive(Clone, Debug)]
pub struct StartedCommands {
    /// The line number in the script, and the text of the line.
    pub source: (usize, String),
    /// The command as the script has it.
    pub command: String,
    /// The command at each node.
    pub tickets: Vec<(NodeName, CommandTicket)>,
    /// Whether the line is in a fault period, where commands are load and not checks.
    pub is_load: bool,
}

/// How a command at a node has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandEnd {
    /// With this exit code.
    Exited(i32),
    /// It took longer than this, and was ended.
    TimedOut(Span),
    /// With its node, which has died.
    NodeDied,
}

/// What a command that has ended has written, and how it has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedCommand {
    /// How it has ended.
    pub end: CommandEnd,
    /// Its standard output, with its standard error unless that is apart.
    pub output: String,
    /// Its standard error, if that is apart.
    pub errors: String,
    /// Whether it is an HTTP request, so that its exit code says only whether it has failed.
    pub is_request: bool,
    /// Whether `output` lacks its end.
    pub is_truncated: bool,
    /// The end of all its output.
    pub tail: OutputTail,
    /// Whether it may fail, because a server was down after a crash at a call while it ran.
    pub has_met_early_crash: bool,
    /// Whether a fault period had had a fault when it ended.
    pub follows_fault: bool,
}

impl EndedCommand {
    /// Returns whether the launcher, a shell or an interpreter could not load the program, so that its failure says
    /// nothing.
    pub fn was_not_found(&self) -> bool {
        const NOT_FOUND_BY_SHELL: i32 = 127;
        const NOT_EXECUTABLE: i32 = 126;
        match self.end {
            CommandEnd::Exited(0) | CommandEnd::TimedOut(_) | CommandEnd::NodeDied => false,
            // `command -v` exits with this code too, but prints nothing.
            CommandEnd::Exited(NOT_FOUND_BY_SHELL | NOT_EXECUTABLE) => !self.output.is_empty(),
            CommandEnd::Exited(_) => self.output.starts_with(NOT_STARTED) || has_startup_error(&self.output),
        }
    }
}

/// Returns a gap if the output of a command shows that it has not run its tests.
pub fn cached_test_gap(output: &str) -> Option<Finding> {
    let message = "`go test` printed a cached result, and did not run those tests; give it `-count=1`";
    has_cached_go_test(output).then(|| Finding::new(Code::CachedTest, message))
}

/// What is to run at a node, and how.
#[derive(Clone, Copy, Debug)]
pub struct CommandSpec<'a> {
    /// The program and its arguments, in which placeholders such as `{name}` stand for properties of the node.
    pub words: &'a [String],
    /// How the command is run.
    pub kind: CommandKind,
    /// Why it is run.
    pub purpose: Purpose,
    /// How long it may take.
    pub limit: Span,
}

/// The commands that run, and those whose results nobody has taken yet.
#[derive(Default)]
pub struct NodeCommands {
    started: u64,
    running: BTreeMap<CommandTicket, RunningCommand>,
    ended: BTreeMap<CommandTicket, (NodeName, EndedCommand)>,
    /// The ids that supervisors have for the commands that no line has awaited yet.
    unawaited_ids: BTreeMap<CommandTicket, u64>,
    /// The number and text of the last line that has awaited commands, and their ids.
    awaiting_line: Option<(usize, String)>,
    awaited_ids: Vec<u64>,
    /// The node of the last result that was taken, if that says that a certificate is not valid at the node's date.
    pub certificate_error: Option<NodeName>,
    /// Whether a fault period has had a fault. Nothing excuses load that has failed before.
    pub may_excuse_load: bool,
    /// How many fault periods have begun.
    pub rounds: u64,
    /// No time limit counts before this.
    limits_count_from: Time,
}

struct RunningCommand {
    node: NodeName,
    incarnation: Incarnation,
    text: String,
    command: NodeCommand,
    kind: CommandKind,
    limit: Span,
    deadline: Time,
    has_met_early_crash: bool,
}

impl NodeCommands {
    /// Starts a command at a live node. Returns `None` if the node has no network of its own.
    pub(crate) fn start(
        &mut self,
        cluster: &mut SimulatedCluster,
        node: NodeName,
        subject: NodeName,
        CommandSpec { words, kind, purpose, limit }: CommandSpec<'_>,
    ) -> Result<Option<CommandTicket>, RunError> {
        // Placeholders stay in the record, because `{data}` is another directory in each run.
        let text = words.join(" ");
        let round = self.rounds.max(1).to_string();
        let words: Vec<_> =
            words.iter().map(|word| cluster.fill_in(&word.replace(ROUND_PLACEHOLDER, &round), subject)).collect();
        let number = self.started + 1;
        if cluster.capabilities(node).network {
            cluster.annotate(&Annotation::Purpose(purpose));
            cluster.record(Event::Node(node, NodeEvent::CommandStarted { number, text: &text }))?;
        }
        let Some(command) = cluster.start_command(node, &words, kind)? else { return Ok(None) };
        self.started = number;
        let ticket = CommandTicket(self.started);
        if let NodeCommand::Supervised(id, ..) = command {
            self.unawaited_ids.insert(ticket, id);
        }
        // The command may have ended its node in the first step.
        let incarnation = cluster.incarnation(node).unwrap_or(Incarnation(0));
        let deadline = cluster.present().max(self.limits_count_from) + limit;
        let running =
            RunningCommand { node, incarnation, text, command, kind, limit, deadline, has_met_early_crash: false };
        self.running.insert(ticket, running);
        Ok(Some(ticket))
    }

    /// Gives all commands their whole time after a fault, whose length the script's author could not know.
    pub fn count_limits_from(&mut self, time: Time) {
        self.limits_count_from = time;
        for running in self.running.values_mut() {
            running.deadline = running.deadline.max(time + running.limit);
        }
    }

    /// Returns when the next command is to be ended because it takes too long.
    pub fn next_deadline(&self) -> Option<Time> {
        self.running.values().map(|running| running.deadline).min()
    }

    /// Returns when a command times out, or `None` if it has ended.
    pub fn deadline_of(&self, ticket: CommandTicket) -> Option<Time> {
        Some(self.running.get(&ticket)?.deadline)
    }

    /// Opens the output of a command that has just been started.
    pub fn live_output(&self, ticket: CommandTicket) -> io::Result<LiveOutput> {
        LiveOutput::of(&self.running[&ticket].command)
    }

    /// Returns the node, the text and the last output of each running command that has printed something, newest first.
    pub fn unfinished_output(&mut self) -> Vec<(NodeName, String, OutputTail)> {
        let mut outputs = Vec::new();
        for running in self.running.values_mut().rev() {
            // The run stops for another reason, which an error here must not hide.
            if let Ok(tail) = running.command.tail()
                && !tail.text.trim().is_empty()
            {
                outputs.push((running.node, running.text.clone(), tail));
            }
        }
        outputs
    }

    /// Kills a command, and discards its result.
    pub(crate) fn abort(&mut self, cluster: &mut SimulatedCluster, ticket: CommandTicket) -> Result<(), RunError> {
        if let Some(running) = self.running.get_mut(&ticket) {
            running.deadline = cluster.present();
        }
        self.update(cluster)?;
        self.ended.remove(&ticket);
        Ok(())
    }

    /// Notes which commands have ended, and ends those that take too long. Returns whether there were any.
    pub(crate) fn update(&mut self, cluster: &mut SimulatedCluster) -> Result<bool, RunError> {
        let mut ends = Vec::new();
        for (&ticket, running) in &mut self.running {
            running.has_met_early_crash |= cluster.has_crashed_early();
            let is_alive = cluster.incarnation(running.node) == Some(running.incarnation);
            if !is_alive {
                ends.push((ticket, Some(CommandEnd::NodeDied)));
            } else if running.command.has_ended()? {
                ends.push((ticket, None));
            } else if cluster.present() >= running.deadline {
                // Any other command ends when it is dropped.
                if let NodeCommand::Supervised(number, ..) = running.command {
                    cluster.order(running.node, &SupervisorOrder::KillCommand { number })?;
                }
                ends.push((ticket, Some(CommandEnd::TimedOut(running.limit))));
            }
        }
        let were_any = !ends.is_empty();
        for (ticket, end) in ends {
            self.finish(cluster, ticket, end)?;
        }
        Ok(were_any)
    }

    /// Records the result of a command, and keeps it for its ticket. `end` is `None` if the command has exited.
    fn finish(
        &mut self,
        cluster: &mut SimulatedCluster,
        ticket: CommandTicket,
        end: Option<CommandEnd>,
    ) -> Result<(), RunError> {
        let RunningCommand { node, mut command, kind, has_met_early_crash, .. } =
            self.running.remove(&ticket).expect("it ran");
        let tail = command.tail()?;
        let result = cluster.result_of_command(node, command)?;
        // A command without an exit code was killed from outside of the run.
        let end = end.unwrap_or(CommandEnd::Exited(result.code.unwrap_or(1)));
        let code = if let CommandEnd::Exited(code) = end { Some(code) } else { None };
        let output = &(result.output.clone() + &result.errors);
        if let Some(gap) = cached_test_gap(output).or_else(|| cached_test_gap(&tail.text)) {
            cluster.defer_gap(gap);
        }
        cluster.scan_for_sanitizer_reports(node, output);
        cluster.record(Event::Node(node, NodeEvent::CommandEnded { number: ticket.0, code, output }))?;
        let CommandResult { output, errors, is_truncated, .. } = result;
        let follows_fault = self.may_excuse_load;
        let is_request = kind == CommandKind::HttpRequest;
        let ended =
            EndedCommand { end, output, errors, is_request, is_truncated, tail, has_met_early_crash, follows_fault };
        self.ended.insert(ticket, (node, ended));
        Ok(())
    }

    /// Returns whether a command has ended, and its result was not taken.
    pub fn has_ended(&self, ticket: CommandTicket) -> bool {
        self.ended.contains_key(&ticket)
    }

    /// Returns whether a command has timed out, and its result was not taken.
    pub fn has_timed_out(&self, ticket: CommandTicket) -> bool {
        self.ended.get(&ticket).is_some_and(|(_, ended)| matches!(ended.end, CommandEnd::TimedOut(_)))
    }

    /// Returns how many commands have ended whose results were not taken.
    pub fn uncollected(&self) -> u64 {
        self.ended.len() as u64
    }

    /// Notes that a line waits for a command, so that a crash or timeout of that may explain its failure.
    pub fn note_awaited(&mut self, ticket: CommandTicket, line: Option<(usize, String)>) {
        if self.awaiting_line != line {
            self.awaiting_line = line;
            self.awaited_ids.clear();
        }
        if let Some(id) = self.unawaited_ids.remove(&ticket) {
            self.awaited_ids.push(id);
        }
    }

    /// Returns the ids that supervisors have for the commands that the current line has awaited.
    pub fn awaited_by(&self, line: Option<&(usize, String)>) -> &[u64] {
        if self.awaiting_line.as_ref() == line { &self.awaited_ids } else { &[] }
    }

    /// Takes the result of a command, if it has ended.
    pub fn take(&mut self, ticket: CommandTicket) -> Option<EndedCommand> {
        let (node, ended) = self.ended.remove(&ticket)?;
        let has_rejected_certificate = has_validity_error(&ended.output) || has_validity_error(&ended.errors);
        self.certificate_error = if has_rejected_certificate { Some(node) } else { None };
        Some(ended)
    }
}
