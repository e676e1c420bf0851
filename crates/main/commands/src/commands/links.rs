//! Commands that change whole links: `cut`, `mend`, `connect` and `isolate`; and `printBrokenLinks`. Nodes do not learn
//! of these changes.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::wire::printed::{self, CutDirection};
use splitbrain_core::wording::{RunWarning, UnchangedLink};
use splitbrain_script::{CommandInfo, ConsoleForm, ConsoleShape, LinkSelector, Nodes, Server, ServerList, arguments};

use crate::command::{Command, ConsoleRequest, ShownState, Statement};
use crate::printing::print_each;
use crate::roles::{resolve_roles, resolve_targets};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};
use splitbrain_proxy::{LinkEnds, both_ways};

type LinkChange<'c> = dyn Fn(&mut SimulatedCluster, &[LinkEnds]) -> Result<usize, RunError> + 'c;

/// Changes each direction of the `links` that a command names. `change` returns how many directions it has changed. If
/// it has changed none, warns that the links were already in the state `unchanged`, or that there are none.
pub(super) fn change_links(
    experiment: &mut Experiment,
    statement: &Statement,
    links: &LinkSelector,
    unchanged: UnchangedLink,
    change: &LinkChange<'_>,
) -> Result<(), RunError> {
    let roles = resolve_roles(experiment, statement, |_, _| true)?;
    if let Some(console) = &statement.console {
        warn_of_dead_server(experiment, console.name)?;
    }
    let cluster = experiment.cluster();
    let mut directed = links.directed(&cluster.linked_names(), |target| roles.nodes_of(target));
    directed.retain(|(from, to)| cluster.have_link(*from, *to));
    if !directed.iter().any(|link| cluster.is_configurable(*link)) {
        return experiment.refuse(&RunWarning::NoSuchLink);
    }
    let changed = change(experiment.cluster_mut(), &directed)?;
    if changed > 0 {
        return Ok(());
    }
    match links.single() {
        Some((one, other)) => experiment.refuse(&RunWarning::LinkUnchanged(one, other, unchanged)),
        None => experiment.refuse(&RunWarning::LinksUnchanged(unchanged)),
    }
}

/// Warns that a server is dead, because changing its links does not restart it.
fn warn_of_dead_server(experiment: &mut Experiment, server: NodeName) -> Result<(), RunError> {
    if experiment.cluster().is_alive(server) {
        return Ok(());
    }
    experiment.warn(&RunWarning::LinksOfDead(server))
}

arguments! {
    /// `cut A [->] B`
    pub struct Cut { links: LinkSelector }
}

impl Command for Cut {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "cut",
            aliases: &["failLink"],
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["failLink", "cut"],
                shape: ConsoleShape::Link,
                example: "s1: failLink(s1, s3)",
                summary: "Cut the link to DEST in both directions. DEST is a server id, a port, or a client like `c1`.",
            }],
            summary: "Cut links and drop all their messages, including messages in flight or held by `hold`.",
            details: "`cut A B` cuts both directions; `cut A -> B` cuts only the direction from A to B. A and B may \
                      each be a comma-separated list of nodes, or `*` for all nodes that have joined. Nodes are not \
                      notified: a client keeps trying an unreachable server until its operation times out.",
            example: "cut s1 -> s2",
            scripts: &["network/a-one-way-cut-lets-the-other-way-pass"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault_id = experiment.fault_id(statement);
        change_links(experiment, statement, &self.links, UnchangedLink::Cut, &|cluster, links| {
            cluster.cut(links, fault_id)
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Cut(&self.links))
    }
}

arguments! {
    /// `mend A [->] B`
    pub struct Mend { links: LinkSelector }
}

impl Command for Mend {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "mend",
            aliases: &["fixLink"],
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["fixLink", "mend"],
                shape: ConsoleShape::Link,
                example: "s1: fixLink(s1, s3)",
                summary: "Restore the link to a server or client, in both directions.",
            }],
            summary: "Restore cut links, including links cut by a partition.",
            details: "Specify the links as in the `cut` command. Messages that were dropped while a link was cut stay \
                      lost.",
            example: "mend s1 s2",
            scripts: &["network/a-one-way-cut-lets-the-other-way-pass"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        change_links(experiment, statement, &self.links, UnchangedLink::NotCut, &|cluster, links| {
            Ok(links.iter().filter(|ends| cluster.mend(**ends)).count())
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Mend(&self.links))
    }
}

arguments! {
    /// `connect SERVER [BUT...]`
    pub struct Connect { server: Server, but: Option<ServerList> }
}

impl Command for Connect {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "connect",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["reconnect", "c", "connect"],
                shape: ConsoleShape::Own,
                example: "s1: reconnect s3",
                summary: "Connect to all servers except the listed ones, whose links are cut, and report the result.",
            }],
            summary: "Restore a server's links to all other servers.",
            details: "To leave the links to some servers unchanged, list those servers after SERVER. The form \
                      for a console, as in `s1: reconnect 2 3`, cuts the links to the listed servers instead.",
            example: "connect s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let roles = resolve_roles(experiment, statement, |_, _| true)?;
        let Some(server) = roles.node_of(&self.server) else { return Ok(()) };
        let but = roles.nodes_of_all(self.but.as_deref().unwrap_or_default());
        warn_of_dead_server(experiment, server)?;
        for other in experiment.system().servers() {
            if other != server && !but.contains(&other) {
                experiment.cluster_mut().mend_both_ways(server, other);
            }
        }
        // The course defines `reconnect 2 3` as being connected to all servers except 2 and 3.
        if statement.console.is_some() && !but.is_empty() {
            let excluded = but.into_iter().filter(|other| *other != server);
            let links: Vec<_> = excluded.flat_map(|other| both_ways(server, other)).collect();
            let fault_id = experiment.fault_id(statement);
            experiment.cluster_mut().cut(&links, fault_id)?;
        }
        Ok(())
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Connect(self.but.as_deref().unwrap_or_default()))
    }
}

arguments! {
    /// `isolate NODES`
    pub struct Isolate { nodes: Nodes }
}

impl Command for Isolate {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "isolate",
            summary: "Cut all links of a node, in both directions.",
            details: "Only links to nodes that have already joined are cut. `heal` restores the cut links.",
            example: "isolate s1",
            scripts: &["network/network-reset-lifts-delays-too"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault_id = experiment.fault_id(statement);
        let nodes = resolve_targets(experiment, statement, &self.nodes, |_, _| true)?;
        let mut links = BTreeSet::new();
        for other in experiment.cluster().linked_names() {
            for &node in &nodes {
                if experiment.cluster().have_link(node, other) {
                    links.extend(both_ways(node, other));
                }
            }
        }
        let newly_cut = experiment.cluster_mut().cut(&Vec::from_iter(links), fault_id)?;
        if newly_cut == 0 && !nodes.is_empty() {
            experiment.refuse(&RunWarning::AlreadyIsolated(nodes.into_iter().collect()))?;
        }
        Ok(())
    }
}

arguments! {
    /// `printBrokenLinks NODE`
    pub struct PrintBrokenLinks { node: Nodes }
}

impl Command for PrintBrokenLinks {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printBrokenLinks",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printBrokenLinks", "print brokenLinks"],
                shape: ConsoleShape::Own,
                example: "s1: print brokenLinks",
                summary: "Print this server's cut links, one per line.",
            }],
            summary: "Print a node's links that are cut or partitioned, one per line.",
            details: "`s1 s2` means that both directions are cut; `s1 -> s2` means that only the direction from s1 to \
                      s2 is cut.",
            example: "printBrokenLinks s1",
            scripts: &["network/printBrokenLinks-shows-what-is-cut-at-a-node"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.node, |_, _| true, print_broken_links)
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::BrokenLinks))
    }
}

fn print_broken_links(experiment: &mut Experiment, node: NodeName, margin: &str) -> Result<(), RunError> {
    for other in experiment.cluster().node_names() {
        if !experiment.cluster().is_listed((node, other)) {
            continue;
        }
        let cluster = experiment.cluster();
        let broken = match (cluster.is_cut_one_way((node, other)), cluster.is_cut_one_way((other, node))) {
            (false, false) => continue,
            (true, true) => CutDirection::Both,
            (true, false) => CutDirection::Outgoing,
            (false, true) => CutDirection::Incoming,
        };
        let link = experiment.settings().services.describe(|| printed::cut_link(node, other, broken));
        experiment.print(&format!("{margin}{link}"))?;
    }
    Ok(())
}
