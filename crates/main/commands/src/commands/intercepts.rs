//! `intercept`: injects a fault at one call between two programs.

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_orchestrator::{CallParty, CallTrap, RunError};
use splitbrain_proxy::ReplyKind;
use splitbrain_script::{
    Choice, Choices, CommandInfo, Count, Diagnostic, Duration, Nodes, SourceSpan, Text, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::execution::wait;
use crate::intercept_fault::InterceptFault;
use crate::readiness::await_readiness;
use crate::roles::resolve_roles;
use crate::state::{Experiment, InterceptCommand};

arguments! {
    /// `intercept CALLERS CALLEES "CALL" FAULT [for TIME] [nth=N] [reply=KIND]`
    pub struct Intercept {
        callers: Nodes,
        callees: Nodes,
        call: Text,
        fault: InterceptFault,
        time: Option<Duration> => behind("for"),
        nth: Option<Count> => key_and_name("nth", "N"),
        reply: Option<ReplyChoice> => key_and_name("reply", "KIND"),
    }
}

impl Choices for InterceptFault {
    type Chosen = &'static Self;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        Self::ALL.map(|fault| Choice::word(fault.word, fault)).into()
    }
}

/// The words for a [`ReplyKind`].
pub struct ReplyChoice;

impl Choices for ReplyChoice {
    type Chosen = ReplyKind;

    fn choices() -> Vec<Choice<ReplyKind>> {
        [ReplyKind::Data, ReplyKind::Empty, ReplyKind::Error].map(|kind| Choice::word(kind.word(), kind)).into()
    }
}

impl Command for Intercept {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "intercept",
            summary: "Inject a fault at the next call of a given name between two programs.",
            details: "CALL is the name of a request over TCP, as `master explore --calls` and `master show` print it. \
                      If it ends with `...`, it stands for all names that begin that way. \
                      `nth` chooses a later one, and `reply` counts only replies of one kind. The fault is injected \
                      once, even while another command blocks, and ends on its own. The programs then get 35s to \
                      recover, and the time limit of an `exec` counts only from then on. `probe`, `nemesis end` and \
                      the end of the script wait that long. If the call has not come by then, the run is \
                      undecided. It needs virtual time. See `master help manual applications`. The faults are:",
            glossary: InterceptFault::ALL.map(|fault| (fault.word, fault.summary)).into(),
            example: "intercept s1 s2 \"POST /orders\" lose-reply",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let roles = resolve_roles(experiment, statement, |_, _| true)?;
        let fault = self.fault;
        let trap = CallTrap {
            callers: roles.nodes_of_all(&self.callers),
            callees: roles.nodes_of_all(&self.callees),
            name: self.call.clone(),
            sender: fault.sender,
            reply: self.reply,
            skipped: self.nth.map_or(0, |nth| nth - 1),
            victim: fault.victim(),
            action: fault.packet,
        };
        if let Some(obstacle) = self.obstacle(experiment, &trap) {
            experiment.note_failure();
            return experiment.report(Finding::new(Code::InterceptImpossible, obstacle));
        }
        let duration = self.time.or(fault.duration).unwrap_or_default();
        let id = experiment.intercepts().commands.len();
        experiment.cluster_mut().set_call_trap(id, trap);
        let is_optional = experiment.is_optional();
        experiment.intercepts_mut().commands.push(InterceptCommand {
            line: statement.place.line,
            is_optional,
            fault,
            duration,
        });
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.follows_calls = true;
        settings.wants_disks |= self.fault.is_power_loss();
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let (option, reason) = if self.time.is_some() && self.fault.duration.is_none() {
            ("for", "it takes no time")
        } else if self.reply.is_some() && self.fault.sender == CallParty::Caller {
            ("reply", "it happens before there is a reply")
        } else {
            return None;
        };
        let error = Diagnostic::new(format!("`{option}` does not apply to `{}`", self.fault.word), place);
        Some(error.label(reason).help(format!("remove `{option}`")))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NETWORK, ..CommandFacts::default() }
    }
}

impl Intercept {
    fn obstacle(&self, experiment: &Experiment, trap: &CallTrap) -> Option<String> {
        if experiment.cluster().goes_by_wall_clock() {
            return Some("`intercept` needs virtual time, but this run uses real time; see `master doctor`".to_owned());
        }
        let victims: &[NodeName] = match trap.victim? {
            CallParty::Caller => &trap.callers,
            CallParty::Callee => &trap.callees,
        };
        let client = victims.iter().find(|node| !node.is_server())?;
        Some(format!("`{}` cannot hit the client {client}; run its program as a server", self.fault.word))
    }
}

/// Lets time pass until the programs have had their time to recover from all faults at calls. Then cancels the others.
pub fn finish_intercepts(experiment: &mut Experiment) -> Result<(), RunError> {
    // A call during the recovery may trigger another fault.
    while experiment.cluster().now() < experiment.intercepts().recovered_at {
        wait(experiment, experiment.intercepts().recovered_at - experiment.cluster().now())?;
    }
    experiment.cancel_intercepts()?;
    if experiment.cluster().has_trapped_call() { await_readiness(experiment, None) } else { Ok(()) }
}
