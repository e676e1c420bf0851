//! `pause` and `resume`: a paused server is alive, and takes no steps.

use crate::cluster::{RunError, SimulatedCluster};
use crate::experiment::command::{Command, Statement};
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::Experiment;
use crate::script::{CommandInfo, Servers, arguments};
use crate::wording::RunWarning;

arguments! {
    /// `pause SERVERS`
    pub struct Pause { servers: Servers }
}

impl Command for Pause {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "pause",
            summary: "Lets a server take no steps until it is resumed.",
            details: "It is alive and silent: messages, timers and orders that are due for it wait, and come in that \
                      order at `resume`. What it has sent arrives, and its disk goes on. `stabilize` leaves it out, \
                      and it prints nothing. `kill` and `crash` end it; what waited for it is lost. A pause in which \
                      nobody wanted anything of it is a warning.",
            example: "pause 1",
            scripts: &["process/what-a-paused-server-is-sent-waits-until-it-is-resumed"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let runs = |cluster: &SimulatedCluster, server| cluster.is_alive(server) && !cluster.is_paused(server);
        for server in resolve_targets(experiment, statement, &self.servers, runs)? {
            if !experiment.cluster.is_alive(server) {
                experiment.refuse(&RunWarning::PauseOfDead(server))?;
            } else if experiment.cluster.is_paused(server) {
                experiment.refuse(&RunWarning::AlreadyPaused(server))?;
            } else {
                experiment.cluster.pause(server, statement.place.line)?;
            }
        }
        Ok(())
    }
}

arguments! {
    /// `resume SERVERS`
    pub struct Resume { servers: Servers }
}

impl Command for Resume {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "resume",
            summary: "Lets a paused server take steps again.",
            details: "What has waited for it comes at this instant, in the order in which it became due; messages \
                      whose link was cut since they were sent are lost.",
            example: "resume 1",
            scripts: &["process/what-a-paused-server-is-sent-waits-until-it-is-resumed"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_paused)? {
            if experiment.cluster.is_paused(server) {
                let unused = experiment.cluster.resume(server)?;
                experiment.warn_of_unused(unused)?;
            } else {
                experiment.refuse(&RunWarning::NotPaused(server))?;
            }
        }
        Ok(())
    }
}
