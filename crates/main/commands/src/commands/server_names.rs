//! `let`: gives a name to servers that are chosen at run time.

use std::rc::Rc;

use splitbrain_core::finding::{Code, Finding};
use splitbrain_script::{CommandInfo, NewServerName, ServersToName, arguments};

use crate::command::{Command, CommandFacts, Statement};
use crate::roles::resolve_name;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

arguments! {
    /// `let NAME = SERVERS`
    pub struct Let { name: NewServerName, servers: ServersToName }
}

impl Command for Let {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "let",
            summary: "Name servers for later commands: `let old = leader`.",
            details: "Roles such as `leader`, `follower` and `minority` are resolved now, among the live servers. NAME \
                      stands for the same servers until another `let` redefines it. It works wherever a role does, \
                      as in `restart old`, and in `expect leader != old`. `let rest = all except old` names the other \
                      live servers. For a value such as a number, use `param`. If no server matches, the run is undecided \
                      (exit code 5).",
            example: "let victim = random",
            scripts: &["expectations/a-name-keeps-the-former-leader", "consensus/except-names-the-other-servers"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let servers = resolve_name(experiment, statement, &self.name, &self.servers)?;
        if servers.is_empty() {
            let message = format!("`{}` names no server, so the commands that use it test nothing", self.name);
            experiment.report(Finding::new(Code::EmptyName, message))?;
        }
        Rc::make_mut(&mut experiment.roles_mut().names).insert(self.name.clone(), servers);
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs_own_line: Some("let"), may_precede_expected_exit: true, ..CommandFacts::default() }
    }
}
