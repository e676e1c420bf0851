//! The services that a script has named: `db` for a group of servers, and `db2` for the second of them.
//!
//! These are aliases. Traces, directories and addresses keep the [`NodeName`], so no format depends on a script's names.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::base::identity::{NodeKind, NodeName};

/// Servers that one `cluster` command has started under a name.
#[derive(Clone, Debug, PartialEq, Eq)]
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
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
        let Some(service) = self.named(word.trim_end_matches(|c: char| c.is_ascii_digit())) else { return Vec::new() };
        service.members().filter(|(name, _)| name == word || service.name == word).map(|(_, server)| server).collect()
    }

    /// Returns the number of a node within its service, or else its own.
    #[must_use]
    pub fn id_of(&self, node: NodeName) -> u32 {
        self.of(node).map_or(node.number, |service| node.number - service.numbers.start + 1)
    }

    /// Returns the name of a node within its service, or else its own.
    #[must_use]
    pub fn name_of(&self, node: NodeName) -> String {
        self.of(node).map_or_else(|| node.to_string(), |service| format!("{}{}", service.name, self.id_of(node)))
    }

    /// Returns both names of a node, if it has two: `db2 (s4)`.
    #[must_use]
    pub fn label_of(&self, node: NodeName) -> String {
        if self.of(node).is_some() { format!("{} ({node})", self.name_of(node)) } else { node.to_string() }
    }

    /// Replaces words such as `s4` and `s4:80` by `db2` and `db2:80`. Not for text that quotes a program's output.
    #[must_use]
    pub fn rename(&self, text: &str) -> String {
        const ENDS: [char; 3] = [' ', ':', ','];
        let rename = |part: &str| {
            let word = part.trim_end_matches(ENDS);
            self.member(word).map_or_else(|| part.to_owned(), |node| self.name_of(node) + &part[word.len()..])
        };
        text.split_inclusive(ENDS).map(rename).collect()
    }

    /// Returns `s1 is api1, s4 is db2` for the members that a text mentions as `s4` or `server 4`, if there are any.
    #[must_use]
    pub fn legend(&self, text: &str) -> Option<String> {
        if self.0.is_empty() {
            return None;
        }
        let text = text.replace("server s", "s").replace("server ", "s");
        let nodes: BTreeSet<_> = text.split(|c: char| !c.is_alphanumeric()).filter_map(|it| self.member(it)).collect();
        let entries: Vec<_> = nodes.into_iter().map(|node| format!("{node} is {}", self.name_of(node))).collect();
        (!entries.is_empty()).then(|| entries.join(", "))
    }

    /// Adds the legend to the first line of a message. What the message quotes stays as it is.
    #[must_use]
    pub fn with_legend(&self, text: &str) -> String {
        let Some(legend) = self.legend(text) else { return text.to_owned() };
        let (first, rest) = text.split_at(text.lines().next().unwrap_or_default().trim_end_matches(':').len());
        format!("{first} ({legend}){rest}")
    }

    fn member(&self, word: &str) -> Option<NodeName> {
        word.parse().ok().filter(|node| self.of(*node).is_some())
    }
}
