//! `crash`: a power loss, now or at a later output or disk call.

use std::cmp::Ordering;

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::CrashPoint;
use splitbrain_core::trace::Death;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Actions, CallNumber, Choice, Choices, CommandInfo, Diagnostic, SendingPoint, Servers, SourceSpan, Target,
    WhenCondition, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, ScriptedFault, Statement};
use crate::execution::handle_node_exits;
use crate::roles::{resolve_roles, resolve_targets};
use crate::state::Experiment;
use splitbrain_orchestrator::{CrashAtCall, RunError, SimulatedCluster};

arguments! {
    /// `crash SERVERS [after N outputs|after N calls|at call N [OUTCOME]|when sends TYPE to B [before|after]|off]`
    pub struct Crash { servers: Servers, point: Option<CrashSchedule> }
}

/// When a scheduled crash happens.
#[derive(Clone, Debug)]
pub enum CrashSchedule {
    At(CrashPoint),
    /// The recipient of the message may be known only when the command runs.
    AtMessage(SendingPoint),
    /// The crash happens at this call, which may come before the command.
    AtCall(CallNumber),
    /// Cancels the scheduled crash.
    Off,
}

impl Choices for CrashSchedule {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::with::<Actions>("after", "N", |actions| match actions {
                Actions::Outputs(count) => Self::At(CrashPoint::AfterOutputs(count)),
                Actions::Calls(count) => Self::At(CrashPoint::AfterCalls(count)),
            }),
            Choice::with::<CallNumber>("at", "N", Self::AtCall),
            Choice::with::<SendingPoint>("when", "MESSAGE", Self::AtMessage),
            Choice::word("off", Self::Off),
        ]
    }
}

impl Command for Crash {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "crash",
            summary: "Crash a server as in a power failure: unsynced writes are lost.",
            details: "By default the crash is immediate. `after` and `when` schedule it for later, also across a \
                      restart, and `off` cancels that. The run has a gap if a scheduled crash never happens.\n\n\
                      `when sends TYPE to B` crashes the server right after it sends such a message, or with \
                      `before`, just before. Without `to B`, or with `to *`, any recipient counts. The server may \
                      be repeated: `crash leader when leader sends append`.\n\n\
                      `after N outputs` is for built-in and node-protocol servers. An output is one action, such as \
                      sending a message or syncing the disk. See `master help manual faults`.\n\n\
                      `after N calls` and `at call N` are for programs under the supervisor. They count disk calls, \
                      such as writes, syncs and renames: from now on, or from the server's first start. The word \
                      after `at call N` says which unsynced changes survive. See `master help manual disks`.",
            example: "crash s1 after 3 outputs",
            scripts: &[
                "process/a-kill-keeps-and-a-crash-keeps-what-was-synced",
                "process/a-crash-between-append-and-sync",
                "process/a-crash-at-a-message-before-and-after-it",
                "process/a-crash-that-is-called-off-does-not-happen",
                "consensus/the-leader-crashes-during-replication",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let line = statement.place.line;
        if let Some(CrashSchedule::Off) = self.point {
            return cancel_crashes(experiment, statement, &self.servers);
        }
        let roles = resolve_roles(experiment, statement, SimulatedCluster::is_alive)?;
        let scheduled = match &self.point {
            Some(CrashSchedule::At(point)) => Some(point.clone()),
            Some(CrashSchedule::AtMessage(SendingPoint { message, is_sent, .. })) => {
                // A recipient that matches no server was reported.
                let Some(message) = roles.awaited_messages(message).pop() else { return Ok(()) };
                Some(CrashPoint::AtMessage { message, is_sent: *is_sent })
            }
            Some(CrashSchedule::AtCall(_) | CrashSchedule::Off) | None => None,
        };
        for server in roles.nodes_of_all(&self.servers) {
            let is_at_call = matches!(self.point, Some(CrashSchedule::AtCall(_)));
            let at_call = if is_at_call { experiment.cluster_mut().take_crash_at_call(server) } else { None };
            // The call came during an earlier command, so the server has crashed already.
            if let Some(CrashAtCall { call, happened_at: Some(actual), .. }) = at_call {
                if actual != call {
                    experiment.warn(&RunWarning::CallPassed(server, call))?;
                }
                continue;
            }
            if scheduled.is_none() && !experiment.cluster().is_alive(server) {
                experiment.refuse(&RunWarning::AlreadyDead(server))?;
            } else if let Some(failure) = self.obstacle(experiment.cluster(), server) {
                experiment.report_failure(&failure)?;
            } else if let Some(point) = &scheduled {
                let is_optional = experiment.is_optional();
                let replaced = experiment.cluster_mut().schedule_crash(server, point.clone(), line, is_optional);
                experiment.warn_of_unused(replaced)?;
            } else {
                crash_now(experiment, server, at_call)?;
            }
        }
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_disks = true;
        if let (Some(CrashSchedule::AtCall(CallNumber { number, outcome })), [Target::Node(node)]) =
            (&self.point, &self.servers[..])
        {
            let crash = CrashAtCall {
                server: node.name,
                call: *number,
                outcome: *outcome,
                happened_at: None,
                keeps_server_down: false,
            };
            settings.crashes_at_calls.push(crash);
        }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if let Some(CrashSchedule::AtMessage(SendingPoint { from: Some(from), message, .. })) = &self.point
            && *from != self.servers
        {
            let condition = WhenCondition::Sends(from.clone(), message.clone());
            let servers: Vec<_> = self.servers.iter().map(Target::to_string).collect();
            let error = Diagnostic::new("`crash … when` waits only for a message of the server that crashes", place);
            return Some(error.help(format!("write `when {condition}: crash {}`", servers.join(","))));
        }
        let is_at_call = matches!(self.point, Some(CrashSchedule::AtCall(_)));
        if !is_at_call || matches!(self.servers[..], [Target::Node(_)]) {
            return None;
        }
        Some(
            Diagnostic::new("`at call` needs exactly one server, by its name", place)
                .label("the server must be known before the run begins")
                .help("for a role or several servers, use `after N calls`"),
        )
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs_own_line: matches!(self.point, Some(CrashSchedule::AtCall(_))).then_some("at call"),
            sets_state: self.point.is_none(),
            fault: self.point.is_none().then_some(ScriptedFault::CrashNow),
            ..CommandFacts::default()
        }
    }
}

impl Crash {
    /// Returns why a server cannot crash in this way.
    fn obstacle(&self, cluster: &SimulatedCluster, server: NodeName) -> Option<CommandFailure> {
        let counts_calls =
            matches!(self.point, Some(CrashSchedule::AtCall(_) | CrashSchedule::At(CrashPoint::AfterCalls(_))));
        if !cluster.can_lose_power(server) {
            return Some(CommandFailure::WritesNotReported(server));
        }
        // A supervised program makes disk calls, and any other server has outputs.
        match (cluster.has_program_disk(server), counts_calls) {
            (false, true) => Some(CommandFailure::OnlyForSupervised(server, "a crash at a disk call".to_owned())),
            (true, false) if self.point.is_some() => Some(CommandFailure::OutputsNotKnown(server)),
            _ => None,
        }
    }
}

/// Crashes a live server. `missed` is its crash at a disk call, if that call has not come.
fn crash_now(experiment: &mut Experiment, server: NodeName, missed: Option<CrashAtCall>) -> Result<(), RunError> {
    if let Some(crash) = missed {
        note_missed_call(experiment, crash)?;
    }
    // A program that writes outside its data directory loses nothing, so the crash would test less than it seems to.
    if experiment.cluster().has_program_disk(server)
        && experiment.cluster().disk_calls(server) == 0
        && !is_stateless(experiment, server)
    {
        experiment.warn(&RunWarning::NoDiskCalls(server))?;
    }
    experiment.cluster_mut().die(server, Death::Crashed)?;
    handle_node_exits(experiment)
}

/// Prepares the crash of a server that has not reached its call. The crash just after the last call needs no warning.
fn note_missed_call(experiment: &mut Experiment, crash: CrashAtCall) -> Result<(), RunError> {
    experiment.cluster_mut().choose_crash_outcome(crash.server, crash.outcome);
    let calls = experiment.cluster().disk_calls(crash.server);
    match crash.call.cmp(&(calls + 1)) {
        Ordering::Less => experiment.warn(&RunWarning::CallPassed(crash.server, crash.call)),
        Ordering::Equal => Ok(()),
        Ordering::Greater => experiment.warn(&RunWarning::CallNotReached(crash.server, calls)),
    }
}

fn cancel_crashes(experiment: &mut Experiment, statement: &Statement, servers: &[Target]) -> Result<(), RunError> {
    for server in resolve_targets(experiment, statement, servers, SimulatedCluster::has_pending_crash)? {
        if !experiment.cluster_mut().cancel_crash(server) {
            experiment.refuse(&RunWarning::NoPendingCrash(server))?;
        }
    }
    Ok(())
}

/// Returns whether a server belongs to a named service whose `run` line gives it no data directory.
fn is_stateless(experiment: &Experiment, server: NodeName) -> bool {
    let Some(spec) = experiment.cluster().spec_of(server) else { return false };
    experiment.settings().services.of(server).is_some() && !spec.templates().any(|text| text.contains("{data}"))
}
