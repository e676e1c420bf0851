//! Converts links and messages that a step names by keys: `drop: {from: s1, to: s2, type: write, next: 2}`.
//!
//! `from` and `to` select one direction, as an arrow does, and an absent one stands for all nodes. `between` selects
//! both directions. A connection has no direction, so that there `from` and `to` are only its ends.

use crate::command::CommandInfo;
use crate::excerpt::in_backquotes;
use crate::parameter::Syntax;
use crate::reference::ARROW;
use crate::usage::key_in_yaml;
use crate::yaml::document::{Content, Entry};
use crate::yaml::steps::StepWriter;

const FROM: &str = "from";
const TO: &str = "to";
const BETWEEN: &str = "between";
const TYPE: &str = "type";
const NEXT: &str = "next";

/// Returns the keys of this module that a command takes.
pub(crate) fn link_keys(command: &CommandInfo) -> &'static [&'static str] {
    match command.parameters.first().map(|first| first.syntax) {
        Some(Syntax::Links | Syntax::LinkEnd) => &[FROM, TO, BETWEEN],
        Some(Syntax::Messages) => &[FROM, TO, BETWEEN, TYPE, NEXT],
        _ => &[],
    }
}

impl<A> StepWriter<'_, A> {
    /// Appends the links that a command begins with, if the entries name them by the keys of this module. Returns those
    /// of the keys that the command takes.
    pub(super) fn links_by_name(&mut self, command: &CommandInfo, entries: &[Entry]) -> &'static [&'static str] {
        let Some(first) = command.parameters.first() else { return &[] };
        let keys = link_keys(command);
        let given = |name: &str| entries.iter().find(|entry| entry.key.text == name);
        let taken = |name: &str| if keys.contains(&name) { given(name) } else { None };
        let Some(any) = keys.iter().find_map(|key| given(key)) else { return keys };
        let from = given(FROM);
        let to = given(TO);
        let between = given(BETWEEN);
        // A step may select its links in only one way: by the parameter's name, by `from` and `to`, or by `between`.
        let mut own_keys = command.parameters.iter().filter(|one| one.syntax == first.syntax).map(key_in_yaml);
        let mut conflict = own_keys.find_map(|key| given(&key));
        if conflict.is_none() && (from.is_some() || to.is_some()) {
            conflict = between;
        }
        if let Some(other) = conflict {
            let what = format!("`{}` cannot be combined with {}", any.key.text, in_backquotes(&other.key.text));
            self.refuse(other.key.place, what, "this also selects links", self.hint(command));
            return keys;
        }
        if let Some(Entry { key, value }) = taken(NEXT) {
            self.line.push(NEXT, key.place);
            self.argument(command, Syntax::Word, value);
        }
        if let Some(Entry { value, .. }) = taken(TYPE) {
            self.argument(command, Syntax::Word, value);
        }
        if let Some(Entry { value, .. }) = between {
            match &value.content {
                Content::List(ends) if ends.len() == 2 => {
                    for end in ends.iter() {
                        self.argument(command, Syntax::Nodes, end);
                    }
                }
                _ => self.refuse(
                    value.place,
                    "`between` takes a list of two endpoints",
                    "expected [A, B]",
                    self.hint(command),
                ),
            }
            return keys;
        }
        let has_direction = first.syntax != Syntax::LinkEnd;
        for (index, end) in [from, to].into_iter().enumerate() {
            if index > 0 && has_direction {
                self.line.mark(&format!(" {ARROW}"));
            }
            match end {
                Some(Entry { value, .. }) => self.argument(command, Syntax::Nodes, value),
                None if has_direction => self.line.push("*", any.key.place),
                None => {}
            }
        }
        keys
    }
}
