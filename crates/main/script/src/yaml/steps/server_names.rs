//! Recognizes the names from `let` and of services where the form of a step depends on whether a word is a node.
//!
//! Commands and their own words take precedence, so that a name never changes the meaning of another step.

use splitbrain_core::base::limits;

use crate::command::CommandInfo;
use crate::may::without_may;
use crate::names::{name_given_by, names_nodes};
use crate::usage::FAILS;
use crate::yaml::document::{Content, Node};
use crate::yaml::steps::StepWriter;

impl<A> StepWriter<'_, A> {
    /// Records the name that the current line gives to servers, if it does.
    pub(super) fn note_server_name(&mut self) {
        if let Some(name) = name_given_by(&self.line.text) {
            self.server_names.insert(name.to_owned());
        }
        if let Some(options) = without_may(&self.line.text).strip_prefix("cluster ") {
            let value = |key: &str| options.split(' ').find_map(|option| option.strip_prefix(key));
            let Some(name) = value("service=") else { return };
            // The count may still be a parameter.
            let count = value("servers=").and_then(|count| count.parse().ok()).unwrap_or(u32::MAX);
            self.server_names.extend((1..=count.min(limits::CLUSTER_SERVERS)).map(|id| format!("{name}{id}")));
            self.server_names.insert(name.to_owned());
        }
    }

    /// Returns whether the key of a step names the nodes at which its value is typed.
    pub(super) fn are_consoles(&self, key: &str) -> bool {
        let is_command = key == FAILS || self.table.find(key).is_some();
        !is_command && key.split(',').all(|word| names_nodes(word) || self.server_names.contains(word))
    }

    /// Returns whether an element in the arguments of a command is a name for servers.
    pub(super) fn is_server_name(&self, command: &CommandInfo, node: &Node) -> bool {
        let Content::Text(word) = &node.content else { return false };
        let mut choices = command.parameters.iter().flat_map(|parameter| &parameter.choices);
        self.server_names.contains(&word.text) && !choices.any(|choice| choice.split(' ').next() == Some(&word.text))
    }
}
