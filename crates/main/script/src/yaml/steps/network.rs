//! Checks that the section `network` has only commands about the network.

use crate::command::{CommandInfo, Phase};
use crate::directives::NAMES;
use crate::may::MAY;
use crate::parameter::{Parameter, Syntax};
use crate::reference::SourceSpan;
use crate::usage::NESTED_KEY;
use crate::words::command_name;
use crate::yaml::document::{Content, Entry, Node};
use crate::yaml::steps::StepWriter;

impl<A> StepWriter<'_, A> {
    /// Reports commands in the section `network` that are not about the network.
    pub(super) fn check_network(&mut self, list: &Node) {
        let Content::List(nodes) = &list.content else { return };
        for node in nodes {
            let Some((name, place)) = self.command_of(node) else { continue };
            if NAMES.contains(&name) || self.table.find(name).is_some_and(|command| !is_about_the_network(command)) {
                let names = self.table.commands().filter(|command| is_about_the_network(command));
                let names: Vec<_> = names.map(|command| command.name).collect();
                let what = format!("`{name}` is not a network command");
                let help = format!("move the command to `steps`; `network` allows only {}", names.join(", "));
                self.refuse(place, what, "not allowed here", help);
            }
        }
    }

    /// Returns the name of a step's command, with its place. `may` does not change where a command is allowed.
    fn command_of<'n>(&self, step: &'n Node) -> Option<(&'n str, SourceSpan)> {
        let name = match &step.content {
            Content::Text(name) => name,
            Content::Map { entries, .. } => match entries.first()? {
                Entry { key, value } if key.text == MAY && !self.are_consoles(MAY) => return nested_command(value),
                Entry { key, .. } => key,
            },
            Content::List(_) | Content::Null | Content::Refused => return None,
        };
        Some((&name.text, name.place))
    }
}

/// Returns the name of a nested command in any of its forms, with its place.
fn nested_command(node: &Node) -> Option<(&str, SourceSpan)> {
    match &node.content {
        Content::Text(line) => command_name(&line.text, 0).map(|name| (name.text, line.part(name.range))),
        Content::List(nodes) => nested_command(nodes.first()?),
        Content::Map { entries, .. } => match entries.first()? {
            Entry { key, value } if key.text == NESTED_KEY => nested_command(value),
            Entry { key, .. } => Some((&key.text, key.place)),
        },
        Content::Null | Content::Refused => None,
    }
}

/// Returns whether a command changes links and nothing else.
fn is_about_the_network(command: &CommandInfo) -> bool {
    let names_links =
        |parameter: &Parameter| matches!(parameter.syntax, Syntax::LinkEnd | Syntax::Links | Syntax::Groups);
    command.phase == Phase::Step
        && (command.parameters.iter().any(names_links)
            || command.scripts.iter().any(|script| script.starts_with("network/")))
}
