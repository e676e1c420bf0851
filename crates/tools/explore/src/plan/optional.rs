//! Decides which lines of a plan get the prefix `may`, so that its script passes with correct servers.
//!
//! A fault that aims at a bug may find no target once that is fixed, and the search's faults may take the target of a
//! user's line away. The prefix changes nothing else in a run.
//!
//! Deliberately missing: `may` before a check. One that has nothing to examine must not pass.

use splitbrain_commands::{ScriptedFault, Statement};
use splitbrain_core::fault::DiskFault;
use splitbrain_script::{MAY, Phase, Role};

use crate::action::{Action, CrashTrigger, LinkAction, ServerAction};
use crate::plan::{Origin, Plan, PlanLine, is_check};

/// When a line can fail to do what it asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MissRisk {
    Never,
    /// It needs a server that is alive.
    WhileServerIsDead,
    /// It needs a server that is alive and not paused.
    WhileServerIsDown,
    /// It has a role, for which a fault may leave no server.
    AfterFault,
    /// It waits for an event, which any fault of the run may prevent.
    WithAnyFault,
    Always,
}

impl Plan {
    /// Returns each line with the prefix that the script gives it: `may ` or nothing.
    pub fn prefixed_lines(&self) -> impl Iterator<Item = (String, &PlanLine)> {
        let has_any_fault = self.actions().any(Action::is_fault);
        // Such a crash comes before its line.
        let is_at_call = |it: &Action| matches!(it, Action::Server(ServerAction::CrashAt(_, CrashTrigger::AtCall(..))));
        let mut may_be_dead = self.actions().any(is_at_call);
        let mut may_be_paused = false;
        let mut follows_fault = may_be_dead;
        self.lines.iter().map(move |line| {
            let is_optional = match line.miss_risk() {
                MissRisk::Never => false,
                MissRisk::WhileServerIsDead => may_be_dead,
                MissRisk::WhileServerIsDown => may_be_dead || may_be_paused,
                MissRisk::AfterFault => follows_fault,
                MissRisk::WithAnyFault => has_any_fault,
                MissRisk::Always => true,
            };
            follows_fault |= line.action.is_fault();
            let is_healed = line.origin == Origin::Recovery;
            may_be_dead = !is_healed && (may_be_dead || may_end_server(&line.action));
            may_be_paused =
                !is_healed && (may_be_paused || matches!(line.action, Action::Server(ServerAction::Pause(_))));
            (if is_optional { format!("{MAY} ") } else { String::new() }, line)
        })
    }
}

impl PlanLine {
    fn miss_risk(&self) -> MissRisk {
        match &self.action {
            Action::User(user) => risk_of_statement(&user.statement),
            Action::Link(action) => risk_of_link_action(action),
            Action::Server(action) => risk_of_server_action(action),
            Action::Intercept(_) | Action::Operator(_) | Action::Stall(_) | Action::PrintLeader => MissRisk::Always,
            _ => MissRisk::Never,
        }
    }
}

fn may_end_server(action: &Action) -> bool {
    match action {
        Action::Intercept(_) => true,
        Action::Server(action) => action.facts().may_end_server,
        _ => false,
    }
}

fn risk_of_link_action(action: &LinkAction) -> MissRisk {
    use LinkAction::*;
    let messages = match action {
        Drop(messages) | Hold(messages) | Deliver(messages) | DropNext(messages) | HoldNext(messages) => messages,
        DuplicateNext { messages, .. } | DeliverNext { messages, .. } => messages,
        _ => return MissRisk::Never,
    };
    if messages.kind.is_some() { MissRisk::Always } else { MissRisk::Never }
}

fn risk_of_server_action(action: &ServerAction) -> MissRisk {
    use ServerAction::*;
    match action {
        CrashAt(..) | Damage(..) | Disk(_, DiskFault::Wipe) => MissRisk::Always,
        Pause(_) | Nominate(_) => MissRisk::WhileServerIsDead,
        Stop { .. } => MissRisk::WhileServerIsDown,
        _ => MissRisk::Never,
    }
}

fn risk_of_statement(statement: &Statement) -> MissRisk {
    let is_block = matches!(statement.command.phase, Phase::Block | Phase::BlockEnd);
    if statement.is_optional || is_block || is_check(statement, false) {
        return MissRisk::Never;
    }
    let facts = statement.action.facts();
    let name = statement.command.name;
    let is_scheduled_crash = name == "crash" && facts.fault != Some(ScriptedFault::CrashNow);
    if is_scheduled_crash || !statement.message_types.is_empty() || ["when", "intercept", "stall"].contains(&name) {
        MissRisk::WithAnyFault
    } else if statement.roles().any(|role| role != Role::All) {
        MissRisk::AfterFault
    } else if facts.types_line || name == "stop" {
        MissRisk::WhileServerIsDown
    } else if ["pause", "nominate", "log"].contains(&name) {
        MissRisk::WhileServerIsDead
    } else {
        MissRisk::Never
    }
}
