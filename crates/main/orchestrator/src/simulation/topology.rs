//! Says which nodes have links, and which of these links can have faults.
//!
//! A server has a link to every other node. Two clients have one if both are hosts with a network. As in Maelstrom,
//! links to services take only delays and rates; a message that escapes any other fault there is reported as a gap.

use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::fault::MessageFilter;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_proxy::{FaultId, LinkEnds, is_between_clients};

use crate::simulation::link_usage::Exemption;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns all nodes that `*` stands for at the end of a link: those that were started, and the services.
    #[must_use]
    pub fn linked_names(&self) -> Vec<NodeName> {
        self.nodes.keys().chain(NodeName::services()).collect()
    }

    /// Returns whether there is a link between two nodes.
    #[must_use]
    pub fn have_link(&self, one: NodeName, other: NodeName) -> bool {
        if one == other {
            return false;
        }
        if one.is_server() || other.is_server() {
            return true;
        }
        self.capabilities(one).network && self.capabilities(other).network
    }

    /// Returns whether a link can have any fault. One to a service can only if servers are named as in Maelstrom.
    #[must_use]
    pub fn is_configurable(&self, link: LinkEnds) -> bool {
        service_of(link).is_none() || self.nodes.keys().any(|name| name.kind == NodeKind::Node)
    }

    /// Returns whether reports list a link. Most clients talk only to servers, and their other links would be noise.
    #[must_use]
    pub fn is_listed(&self, link: LinkEnds) -> bool {
        self.link_usage.uses_client_links || !is_between_clients(link)
    }

    /// Returns those of the selected links that take a fault, and remembers the others. `is_pace` is true for a delay
    /// or a rate.
    pub(super) fn admit_fault(
        &mut self,
        selected: &[LinkEnds],
        id: FaultId,
        filter: &MessageFilter,
        is_pace: bool,
    ) -> Vec<LinkEnds> {
        let takes_fault = |link: LinkEnds| service_of(link).is_none() || (is_pace && self.is_configurable(link));
        let (affected, exempt): (Vec<LinkEnds>, Vec<LinkEnds>) = selected.iter().partition(|link| takes_fault(**link));
        let usage = &mut self.link_usage;
        usage.uses_client_links |= !affected.is_empty() && affected.iter().copied().all(is_between_clients);
        if !exempt.is_empty() {
            usage.exemptions.retain(|exemption| self.proxy.registry.is_in_force(exemption.id));
            usage.exemptions.push(Exemption { id, links: exempt, filter: filter.clone() });
        }
        affected
    }

    /// Notes a message of this type on a link, and reports each fault that it is the first to escape.
    pub(super) fn note_link_use(&mut self, link: LinkEnds, kind: &str) {
        self.link_usage.uses_client_links |= is_between_clients(link) && self.have_link(link.0, link.1);
        let Some(service) = service_of(link) else { return };
        let is_escaped = |exemption: &mut Exemption| exemption.filter.includes(kind) && exemption.links.contains(&link);
        for Exemption { id, .. } in self.link_usage.exemptions.extract_if(.., is_escaped) {
            if self.proxy.registry.is_in_force(id) {
                let message = format!(
                    "`{}` had no effect on the messages of the service {service}, which takes only `delay` and `rate`, \
                     and only after `nodes`; to select just the links between servers, write `all`, as in `cut 1 all`",
                    id.command
                );
                let gap = Finding::new(Code::ServiceExempt, message);
                self.unreported_gaps.push(gap.at(id.line));
            }
        }
    }
}

/// Returns the service at one end of a link, if there is one.
fn service_of((from, to): LinkEnds) -> Option<NodeName> {
    [from, to].into_iter().find(|end| end.kind == NodeKind::Service)
}
