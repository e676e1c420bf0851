//! `pause` and `resume`: a paused server is alive, and takes no steps.

use splitbrain_core::wording::RunWarning;
use splitbrain_script::{CommandInfo, Programs, arguments};

use crate::command::{Command, CommandFacts, Statement};
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

arguments! {
    /// `pause SERVERS`
    pub struct Pause { servers: Programs }
}

impl Command for Pause {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "pause",
            summary: "Suspend a server until `resume`.",
            details: "A paused server is alive but does nothing. Events for the server (incoming messages, expired \
                      timers and script commands) are queued. `resume` delivers them in order. Messages that the \
                      server has already sent still arrive, and its disk keeps working. `stabilize` ignores a paused \
                      server, and commands such as `printStore` show nothing for that server. `killServer` and `crash` \
                      still work on a paused server, and discard the queued events. A note is printed if nothing \
                      was queued for the server during the pause.",
            example: "pause s1",
            scripts: &["process/what-a-paused-server-is-sent-waits-until-it-is-resumed"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_running)? {
            if !experiment.cluster().is_alive(server) {
                experiment.refuse(&RunWarning::PauseOfDead(server))?;
            } else if experiment.cluster().is_paused(server) {
                experiment.refuse(&RunWarning::AlreadyPaused(server))?;
            } else {
                experiment.cluster_mut().pause(server, statement.place.line)?;
            }
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { sets_state: true, ..CommandFacts::default() }
    }
}

arguments! {
    /// `resume SERVERS`
    pub struct Resume { servers: Programs }
}

impl Command for Resume {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "resume",
            summary: "Resume a paused server.",
            details: "The messages and timers that were queued during the pause are delivered immediately, in the \
                      order in which they became due. A queued message is lost if its link was cut after the message \
                      was sent.",
            example: "resume s1",
            scripts: &["process/what-a-paused-server-is-sent-waits-until-it-is-resumed"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_paused)? {
            if experiment.cluster().is_paused(server) {
                let unused = experiment.cluster_mut().resume(server)?;
                experiment.warn_of_unused(unused)?;
            } else {
                experiment.refuse(&RunWarning::NotPaused(server))?;
            }
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { sets_state: true, ..CommandFacts::default() }
    }
}
