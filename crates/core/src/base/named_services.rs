//! The services that a script has named: `db` for a group of servers, and `db2` for the second of them.
//!
//! These are aliases. Traces, directories and addresses keep the [`NodeName`], so no format depends on a script's names.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::base::identity::{NodeKind, NodeName};

/// What precedes the number of a server in prose.
const SERVER: &str = "server ";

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

    /// Divides servers by their services. Those without one form a group too.
    #[must_use]
    pub fn groups(&self, servers: impl IntoIterator<Item = NodeName>) -> Vec<Vec<NodeName>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for server in servers {
            groups.entry(self.of(server).map(|service| service.numbers.start)).or_default().push(server);
        }
        groups.into_values().collect()
    }

    /// Replaces `s4` and `server 4` by `db2`, except in quotes, in paths, and in what is marked as a program's output.
    #[must_use]
    pub fn rename(&self, text: &str) -> String {
        if self.0.is_empty() {
            return text.to_owned();
        }
        let mut renamed = String::new();
        for line in text.split_inclusive('\n') {
            let (prose, output) = line.split_at(start_of_output(line));
            renamed.extend([&self.rename_prose(prose), output]);
        }
        renamed
    }

    fn rename_prose(&self, text: &str) -> String {
        let (mut renamed, mut rest) = (String::new(), text);
        while let Some(first) = rest.chars().next() {
            let length = if let Some((node, length)) = self.leading_member(rest) {
                renamed += &self.name_of(node);
                length
            } else {
                let length = match first {
                    '`' | '"' => rest[1..].find(first).map_or(rest.len(), |inside| inside + 2),
                    _ => leading_word(rest).len().max(first.len_utf8()),
                };
                renamed += &rest[..length];
                length
            };
            rest = &rest[length..];
        }
        renamed
    }

    /// Returns the member with which a text begins, and the length of its mention. A legend is no mention.
    fn leading_member(&self, text: &str) -> Option<(NodeName, usize)> {
        let (node, length) = match text.strip_prefix(SERVER).map(leading_word) {
            Some(number) => (self.member(&format!("s{number}"))?, SERVER.len() + number.len()),
            None => (self.member(leading_word(text))?, leading_word(text).len()),
        };
        let is_legend = text[length..].starts_with(&format!(" is {}", self.name_of(node)));
        (!is_legend).then_some((node, length))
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

    /// [Renames](Self::rename) the members in the first line of a message. Later lines may be a program's output, so
    /// they stay as they are, and a legend explains the names that remain.
    #[must_use]
    pub fn in_message(&self, text: &str) -> String {
        let (first, rest) = text.split_at(text.lines().next().unwrap_or_default().trim_end_matches(':').len());
        let first = self.rename(first);
        let renamed = format!("{first}{rest}");
        match self.legend(&renamed) {
            Some(legend) if !first.contains(&legend) => format!("{first} ({legend}){rest}"),
            Some(_) | None => renamed,
        }
    }

    fn member(&self, word: &str) -> Option<NodeName> {
        word.parse().ok().filter(|node| self.of(*node).is_some())
    }
}

/// Returns where a line of a message begins to repeat a program's output without quotes, or else its length.
fn start_of_output(line: &str) -> usize {
    if line.trim_start().starts_with("| ") {
        return 0;
    }
    let Some(last) = line.find("; last output: ") else { return line.len() };
    // An exception may come first: `exited with code 1 after KeyError: s3; last output: bye`.
    line[..last].find(" after ").unwrap_or(last)
}

/// Returns the word, hostname or path with which a text begins.
fn leading_word(text: &str) -> &str {
    let end = text.find(|c: char| !c.is_alphanumeric() && !"/._-".contains(c)).unwrap_or(text.len());
    text[..end].trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_renamed_but_not_what_they_quote() {
        let services = NamedServices(vec![NamedService { name: "db".to_owned(), numbers: 2..4 }]);
        for (text, expected) in [
            ("server 2 → s3:80 (s2), s1, s22, server 22, s3.", "db1 → db2:80 (db1), s1, s22, server 22, db2."),
            ("s2 has `s3`, \"s3\", a/s3 and s3.log", "db1 has `s3`, \"s3\", a/s3 and s3.log (s3 is db2)"),
            ("s2 failed after E: s3; last output: s3", "db1 failed after E: s3; last output: s3 (s3 is db2)"),
            ("s2 printed:\n  s3", "db1 printed (s3 is db2):\n  s3"),
        ] {
            assert_eq!(services.in_message(text), expected);
            assert_eq!(services.in_message(expected), expected);
        }
    }
}
