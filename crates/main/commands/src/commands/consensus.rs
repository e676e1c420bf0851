//! Commands for protocols with consensus: `nominate`, `printLeader`, `printRole`, `printLog` and `printQueue`.

use splitbrain_core::base::NodeKind;
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::{ServerRole, printed};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::replicated::ReportedStatus;
use splitbrain_script::{CommandInfo, ConsoleForm, ConsoleShape, Servers, arguments};

use crate::command::{Command, CommandFacts, ConsoleRequest, LeaderUse, ShownState, Statement, SystemNeed};
use crate::commands::servers::shown_or_refuse;
use crate::printed_state::printed_leader;
use crate::printing::{print_each, print_lines};
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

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
                    summary: "Ask a server (by default, this server) to become leader.",
                },
                ConsoleForm {
                    of: NodeKind::Client,
                    names: &["nominate"],
                    shape: ConsoleShape::Whole,
                    example: "c1: nominate s2",
                    summary: "Ask a server to become leader.",
                },
            ],
            summary: "Ask a server to become leader.",
            details: "Under multi-paxos, the server starts the prepare phase, and becomes leader once it has promises \
                      from a majority. Under raft, the current leader brings the nominated server's log up to date, \
                      and then tells that server to start an election. If this leadership transfer times out, the \
                      leader does not change. If the leader is dead or unreachable, the nominated server starts the \
                      election itself after one or two election timeouts. Servers also elect a leader without this \
                      command. The gossip protocol has no leader.",
            example: "nominate s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_alive)? {
            if !experiment.cluster().is_alive(server) {
                experiment.refuse(&RunWarning::NomineeDead(server))?;
            } else if experiment.cluster().reported_status(server).role == Some(ServerRole::Learner) {
                experiment.refuse(&RunWarning::NomineeIsLearner(server))?;
            } else {
                experiment.cluster_mut().control(server, &Control::Nominate)?;
            }
        }
        Ok(())
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Nominate(&self.servers))
    }

    fn facts(&self) -> CommandFacts<'_> {
        let need = SystemNeed::NodeProtocol("cannot be asked to become leader");
        CommandFacts { leader_use: Some(LeaderUse::WholeCommand), ..need.of_selected_servers() }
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
            summary: "Print the server that claims to be leader, or `none`.",
            details: "If several servers claim to be leader, as in a partition, the one with the highest ballot or \
                      term is printed. An isolated leader may not know that it has been replaced.",
            example: "printLeader",
            scripts: &["consensus/a-leader-that-crashes-is-replaced"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.print(&printed_leader(experiment))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { leader_use: Some(LeaderUse::WholeCommand), ..CommandFacts::default() }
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
                summary: "Print this server's role, its term (ballot under multi-paxos) and its queue length.",
            }],
            summary: "Print a server's role, its term (ballot under multi-paxos) and its queue length.",
            details: "The server reports its role as leader, candidate, follower or learner. Under raft, a server in \
                      the pre-vote phase is reported as a candidate, although it has not yet incremented its term. A \
                      learner is a server that restarted after losing its disk; it copies committed blocks (log \
                      entries), but never votes or leads. The queue length is the number of the server's pending \
                      requests plus the number of its uncommitted blocks.",
            example: "printRole s1",
            scripts: &[
                "consensus/a-leader-that-crashes-is-replaced",
                "consensus/a-server-that-lost-its-disk-only-learns",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.server, SimulatedCluster::is_alive, |experiment, server, margin| {
            let ReportedStatus { role, term, queued } = experiment.cluster().reported_status(server);
            match role {
                Some(role) => {
                    let line = printed::role(role, term.unwrap_or(0), queued.unwrap_or(0));
                    experiment.print(&format!("{margin}{line}"))
                }
                None if experiment.cluster().is_alive(server) => {
                    experiment.refuse(&RunWarning::RoleNotReported(server))
                }
                None => experiment.refuse(&RunWarning::RoleOfDead(server)),
            }
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Role))
    }

    fn facts(&self) -> CommandFacts<'_> {
        let need = SystemNeed::NodeProtocol("report no term and no queue; use `printLeader`");
        CommandFacts { leader_use: Some(LeaderUse::WholeCommand), ..need.of_selected_servers() }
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
                summary: "Print the committed and uncommitted blocks in this server's log, one per line.",
            }],
            summary: "Print the committed and uncommitted blocks in a server's replicated log, one per line.",
            details: "Each line shows one block (a log entry that holds a client operation). A committed block has the \
                      form `HEIGHT OPERATION client=C request=N decided`, where HEIGHT is the block's position in the \
                      blockchain, C is the client, and N is that client's request number. An uncommitted block shows \
                      `accepted ballot=B` (`accepted term=T` under raft) instead of `decided`. A leader may still \
                      replace an uncommitted block. No-op log entries create no block and are not shown.",
            example: "printLog s1",
            scripts: &["consensus/what-waits-is-shown-in-queue-and-log"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.server, SimulatedCluster::is_alive, |experiment, server, margin| {
            let log = experiment.system_mut().inspect(server, SimulatedCluster::inspect_log)?;
            let log = shown_or_refuse(experiment, server, "log", log)?;
            print_lines(experiment, margin, log.iter().flatten())
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Log))
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::NodeProtocol("do not show what is uncommitted").of_selected_servers()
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
                summary: "Print this server's uncommitted requests, one per line.",
            }],
            summary: "Print a server's uncommitted requests, one per line.",
            details: "Each line has the form `OPERATION client=C request=N`, where C is the client and N is that \
                      client's request number. Requests that are already in the server's log are printed first. \
                      Buffered requests follow. (A server buffers requests until it becomes leader or learns who the \
                      leader is.) An operation that the client has not yet sent is not shown. Under the gossip \
                      protocol, servers have no queue.",
            example: "printQueue s1",
            scripts: &["consensus/what-waits-is-shown-in-queue-and-log"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.server, SimulatedCluster::is_alive, |experiment, server, margin| {
            let queue = experiment.system_mut().inspect(server, SimulatedCluster::inspect_queue)?;
            let queue = shown_or_refuse(experiment, server, "queue", queue)?;
            print_lines(experiment, margin, queue.iter().flatten())
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Queue))
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::NodeProtocol("do not show what is uncommitted").of_selected_servers()
    }
}
