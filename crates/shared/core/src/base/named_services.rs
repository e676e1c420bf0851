//! The services that a script has named: `db` for a group of servers, and `db2` for the second of them.
//!
//! These are aliases. Traces, directories and addresses keep the [`NodeName`], so no format depends on a script's names.
//! Nodes get their aliases when a message is [rendered](NamedServices::render); no finished text is searched and replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::base::aliases::with_aliases;
use crate::base::identity::{NodeKind, NodeName};

/// Servers that one `cluster` command has started under a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedService {
    /// The name, which does not end in a digit.
    pub name: String,
    /// The numbers of its servers in the run.
    pub numbers: Range<u32>,
}

impl NamedService {
    /// Returns its servers, in ascending order.
    #[must_use]
    pub fn servers(&self) -> Vec<NodeName> {
        self.numbers.clone().map(NodeName::server).collect()
    }

    /// Returns its servers, each after its name in the service.
    pub fn members(&self) -> impl Iterator<Item = (String, NodeName)> {
        (1..).zip(self.servers()).map(|(id, server)| (format!("{}{id}", self.name), server))
    }
}

/// All named services of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedServices(Vec<NamedService>);

impl NamedServices {
    /// Adds a service, unless its name is known.
    pub fn add(&mut self, service: &NamedService) {
        if self.named(&service.name).is_none() {
            self.0.push(service.clone());
        }
    }

    /// Returns the services, in the order in which they were added.
    #[must_use]
    pub fn all(&self) -> &[NamedService] {
        &self.0
    }

    /// Returns the service with this name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<&NamedService> {
        self.0.iter().find(|service| service.name == name)
    }

    /// Returns the service to which a node belongs.
    #[must_use]
    pub fn of(&self, node: NodeName) -> Option<&NamedService> {
        self.0.iter().find(|service| node.kind == NodeKind::Server && service.numbers.contains(&node.number))
    }

    /// Returns the servers that a word such as `db` or `db2` stands for. Other words stand for none.
    #[must_use]
    pub fn resolve(&self, word: &str) -> Vec<NodeName> {
        let service_name = word.trim_end_matches(|c: char| c.is_ascii_digit());
        let Some(service) = self.named(service_name) else { return Vec::new() };
        if word == service_name {
            return service.servers();
        }
        service.members().filter(|(name, _)| name == word).map(|(_, server)| server).collect()
    }

    /// Returns the number of a node within its service, or else its own.
    #[must_use]
    pub fn id_of(&self, node: NodeName) -> u32 {
        match self.of(node) {
            Some(service) => node.number - service.numbers.start + 1,
            None => node.number,
        }
    }

    /// Returns the name of a node within its service, or else its own.
    #[must_use]
    pub fn name_of(&self, node: NodeName) -> String {
        match self.of(node) {
            Some(service) => format!("{}{}", service.name, self.id_of(node)),
            None => node.to_string(),
        }
    }

    /// Returns both names of a node, if it has two: `db2 (s4)`.
    #[must_use]
    pub fn label_of(&self, node: NodeName) -> String {
        if self.of(node).is_some() { format!("{} ({})", self.name_of(node), node.id()) } else { node.to_string() }
    }

    /// Divides servers by their services. Those without one form a group too.
    #[must_use]
    pub fn groups(&self, servers: impl IntoIterator<Item = NodeName>) -> Vec<Vec<NodeName>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for server in servers {
            let first_member = self.of(server).map(|service| service.numbers.start);
            groups.entry(first_member).or_default().push(server);
        }
        groups.into_values().collect()
    }

    /// Renders a message, in which each part that is a member gets its name in its service. Other parts stay as they are,
    /// so a node must not have become a string before: `render(format_args!("{node} printed {output}"))`.
    #[must_use]
    pub fn render(&self, message: impl Display) -> String {
        self.describe(|| message.to_string())
    }

    /// Calls a function that builds messages, and [renders](Self::render) each of them. The function must not act on a
    /// run, and must use [`NodeName::id`] for paths.
    pub fn describe<T>(&self, build: impl FnOnce() -> T) -> T {
        let aliases = self.0.iter().map(|service| (service.name.clone(), service.numbers.clone())).collect();
        with_aliases(aliases, build)
    }

    /// Returns `s1 is api1, s4 is db2` for the members whose own names, `s4` or `server 4`, are among the words of a
    /// text, if there are any.
    #[must_use]
    pub fn legend(&self, text: &str) -> Option<String> {
        if self.0.is_empty() {
            return None;
        }
        // Both `server s4` and `server 4` become the one word `s4`.
        let text = text.replace("server s", "s").replace("server ", "s");
        let words = text.split(|c: char| !c.is_alphanumeric());
        let nodes: BTreeSet<_> = words.filter_map(|word| self.member(word)).collect();
        if nodes.is_empty() {
            return None;
        }
        let entries: Vec<_> =
            nodes.into_iter().map(|node| format!("{} is {}", node.id(), self.name_of(node))).collect();
        Some(entries.join(", "))
    }

    /// Returns the member with this name of its own, such as `s4`.
    #[must_use]
    pub fn member(&self, word: &str) -> Option<NodeName> {
        word.parse().ok().filter(|node| self.of(*node).is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATA: &str = "s2 `s3` \"server 2\" a/s3 c2";

    fn services() -> NamedServices {
        NamedServices(vec![NamedService { name: "db".to_owned(), numbers: 2..4 }])
    }

    #[test]
    fn only_the_parts_that_are_members_get_service_names() {
        let [first, member] = [1, 2].map(NodeName::server);
        let client = NodeName::client(2);
        let text =
            services().describe(|| format!("{first} {member} {} {} {client}: {DATA}", member.in_words(), member.id()));
        assert_eq!(text, format!("s1 db1 db1 s2 c2: {DATA}"));
        assert_eq!(services().describe(|| serde_json::to_string(&member).unwrap()), "\"s2\"");
    }

    #[test]
    fn aliases_are_restored_after_a_panic() {
        assert_eq!(services().render(NodeName::server(3)), "db2");
        assert!(std::panic::catch_unwind(|| services().describe(|| panic!("a bug"))).is_err());
        assert_eq!(NodeName::server(3).to_string(), "s3");
    }
}
