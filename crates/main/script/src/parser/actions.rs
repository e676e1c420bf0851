//! The short forms of actions. `add "COMMAND"` stands for `action add "COMMAND"`, and the name of a declared action,
//! as in `compact s1`, for `perform compact s1`.

use crate::command::CommandInfo;
use crate::notation::{ACTION, ADD, DRIVER, REMOVE, UPGRADE};
use crate::parser::LineParser;
use crate::table::FoundCommand;
use crate::words::TypedCommand;

/// The command that performs any other action.
const PERFORM: &str = "perform";
/// The command that sends operations to the drivers, or to the servers.
const ROUTE: &str = "route";

impl<A> LineParser<A> {
    /// Returns the command that a line in a short form stands for. YAML has no such forms.
    pub(super) fn implied_command(&self, typed: &TypedCommand<'_>) -> Option<FoundCommand<A>> {
        let TypedCommand { line, name, .. } = typed;
        if line.is_mapped() {
            return None;
        }
        let command = if [ADD, REMOVE, UPGRADE].contains(&name.text) {
            line.text[name.range.end..].trim_start().starts_with('"').then_some(ACTION)?
        } else if self.known.actions.contains(name.text) && self.table.find(name.text).is_none() {
            PERFORM
        } else {
            return None;
        };
        let found = self.table.entry(command, name.range.end)?;
        Some(FoundCommand { is_implied: true, ..found })
    }

    /// Notes what the declaration of an action or of a driver allows in later lines.
    pub(super) fn note_declaration(&mut self, command: &CommandInfo, arguments: &[Option<String>]) {
        match (command.name, arguments) {
            (ACTION, [Some(name), ..]) => _ = self.known.actions.insert(name.clone()),
            (DRIVER, _) => self.known.has_driver = true,
            // If the system has no driver, only this line is an error, so a scenario is skipped.
            (ROUTE, [Some(route)]) if route == "drivers" => self.known.has_driver = true,
            _ => return,
        }
        self.has_defined = true;
    }
}
