//! Commands for protocols with consensus: `nominate`, `printLeader`, `printRole`, `printLog` and `printQueue`.

use crate::base::NodeKind;
use crate::cluster::{RunError, SimulatedCluster};
use crate::experiment::command::{Command, ConsoleRequest, ShownState, Statement};
use crate::experiment::commands::servers::inspect_or_refuse;
use crate::experiment::printing::print_each;
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::Experiment;
use crate::protocol::replicated::ReportedStatus;
use crate::script::{CommandInfo, ConsoleForm, ConsoleShape, Servers, arguments};
use crate::wire::control::Control;
use crate::wire::{ServerRole, printed};
use crate::wording::RunWarning;

arguments! {
    /// `nominate SERVERS`
    pub struct Nominate { servers: Servers }
}

impl Command for Nominate {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "nominate",
            consoles: &[
                ConsoleForm {
                    of: NodeKind::Server,
                    names: &["nominate"],
                    shape: ConsoleShape::OwnUnlessNamed,
                    example: "s1: nominate",
                    summary: "Asks this server to lead, or the one that is named.",
                },
                ConsoleForm {
                    of: NodeKind::Client,
                    names: &["nominate"],
                    shape: ConsoleShape::Whole,
                    example: "c1: nominate 2",
                    summary: "Asks a server to lead.",
                },
            ],
            summary: "Asks a server to lead.",
            details: "Under multi-paxos it asks for promises, and leads as soon as a majority gives them. Under raft \
                      the leader brings it up to date first, and then lets it begin an election; if that does not \
                      come about in time, the leader goes on. If the leader is dead or cut off, the server begins \
                      when it misses it, one or two election timeouts later. Servers elect a leader by themselves as \
                      well; under gossip nobody leads.",
            example: "nominate 1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_alive)? {
            if !experiment.cluster.is_alive(server) {
                experiment.refuse(&RunWarning::NomineeDead(server))?;
            } else if experiment.cluster.reported_status(server).role == Some(ServerRole::Learner) {
                experiment.refuse(&RunWarning::NomineeIsLearner(server))?;
            } else {
                experiment.cluster.control(server, &Control::Nominate)?;
            }
        }
        Ok(())
    }

    fn mistake_without_leader(&self, protocol: &str) -> Option<String> {
        Some(format!("`nominate` has no meaning under {protocol}"))
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Nominate(&self.servers))
    }
}

arguments! {
    /// `printLeader`
    pub struct PrintLeader {}
}

impl Command for PrintLeader {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printLeader",
            summary: "Prints the server that says that it leads, or `none`.",
            details: "Of several that say so, which are apart then, the one with the greatest ballot or term. One \
                      that was cut off may not know that it leads no longer.",
            example: "printLeader",
            scripts: &["consensus/a-leader-that-crashes-is-replaced"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let leader = experiment.cluster.leader().map_or_else(|| "none".to_owned(), |leader| leader.to_string());
        experiment.print(&leader)
    }

    fn mistake_without_leader(&self, protocol: &str) -> Option<String> {
        Some(format!("`printLeader` has no meaning under {protocol}"))
    }
}

arguments! {
    /// `printRole SERVER`
    pub struct PrintRole { server: Servers }
}

impl Command for PrintRole {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printRole",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printRole"],
                shape: ConsoleShape::Own,
                example: "s1: printRole",
                summary: "Prints which part this server plays, in which ballot or term, and how much waits.",
            }],
            summary: "Prints which part a server says that it plays, in which ballot or term, and how much waits \
                      there.",
            details: "leader, candidate (under raft also a server that only asks whether it would be elected, and has \
                      not raised its term), follower or learner: a server that began without the disk that it had, \
                      and only copies what is decided from then on. What waits is requests, and blocks that are not \
                      decided.",
            example: "printRole 1",
            scripts: &[
                "consensus/a-leader-that-crashes-is-replaced",
                "consensus/a-server-that-lost-its-disk-only-learns",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, (statement, &self.server), SimulatedCluster::is_alive, |experiment, server, margin| {
            match experiment.cluster.reported_status(server) {
                ReportedStatus { role: Some(role), term, queued } => {
                    let (term, queued) = (term.unwrap_or(0), queued.unwrap_or(0));
                    experiment.print(&format!("{margin}{}", printed::role(role, term, queued)))
                }
                ReportedStatus { role: None, .. } => experiment.refuse(&match experiment.cluster.is_alive(server) {
                    true => RunWarning::RoleNotReported(server),
                    false => RunWarning::RoleOfDead(server),
                }),
            }
        })
    }

    fn mistake_without_leader(&self, protocol: &str) -> Option<String> {
        Some(format!("`printRole` has no meaning under {protocol}"))
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Role))
    }
}

arguments! {
    /// `printLog SERVER`
    pub struct PrintLog { server: Servers }
}

impl Command for PrintLog {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printLog",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printLog"],
                shape: ConsoleShape::Own,
                example: "s1: printLog",
                summary: "Prints the blocks that this server has accepted, decided or not, one a line.",
            }],
            summary: "Prints all blocks that a server has accepted, decided or not, one a line.",
            details: "HEIGHT OPERATION client=C request=N decided, or in place of `decided`: accepted ballot=B, or \
                      term=T under raft. What is only accepted may still be replaced by a leader. A no-op makes no \
                      block, and is not shown.",
            example: "printLog 1",
            scripts: &["consensus/what-waits-is-shown-in-queue-and-log"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, (statement, &self.server), SimulatedCluster::is_alive, |experiment, server, margin| {
            let log = inspect_or_refuse(experiment, server, "log", SimulatedCluster::inspect_log)?;
            log.iter().flatten().try_for_each(|entry| experiment.print(&format!("{margin}{entry}")))
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Log))
    }
}

arguments! {
    /// `printQueue SERVER`
    pub struct PrintQueue { server: Servers }
}

impl Command for PrintQueue {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printQueue",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printQueue", "print rq"],
                shape: ConsoleShape::Own,
                example: "s1: print rq",
                summary: "Prints the requests that wait at this server to be decided, one a line.",
            }],
            summary: "Prints the requests that wait at a server to be decided, one a line.",
            details: "OPERATION client=C request=N: first those that stand in its log, then those that it keeps until \
                      it leads, or knows who does. What waits behind another operation of its client is at no server \
                      yet. Under gossip nothing waits, and no server shows a queue.",
            example: "printQueue 1",
            scripts: &["consensus/what-waits-is-shown-in-queue-and-log"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, (statement, &self.server), SimulatedCluster::is_alive, |experiment, server, margin| {
            let queue = inspect_or_refuse(experiment, server, "queue", SimulatedCluster::inspect_queue)?;
            queue.iter().flatten().try_for_each(|request| experiment.print(&format!("{margin}{request}")))
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Queue))
    }
}
