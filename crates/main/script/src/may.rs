//! The prefix `may`, which lets a command have no effect.
//!
//! It only sets [a flag](crate::ParsedCommand::is_optional), so a command is allowed in the same places with and
//! without it. That is why it is not in the command table, unlike `must` and `!`, which nest their command.
//!
//! Deliberately missing: a reserved word. Servers may still be named `may`.

use std::sync::LazyLock;

use crate::arguments::{Name, parameter};
use crate::command::{CommandInfo, Topic};
use crate::parameter::{Parameter, Syntax};
use crate::words::{SPACES, Word, command_name};

/// The prefix that lets a command have no effect.
pub const MAY: &str = "may";
/// The command that states the opposite of [`MAY`].
pub(super) const MUST: &str = "must";

/// The description of [`MAY`], for help, completion and the forms of its step in YAML.
pub static MAY_INFO: LazyLock<CommandInfo> = LazyLock::new(|| CommandInfo {
    name: MAY,
    topic: Topic::Checks,
    parameters: vec![Parameter { syntax: Syntax::Command, ..parameter::<Name>("command") }],
    summary: "Run a command that is allowed to have no effect.",
    details: "A run is undecided (exit code 5) if a check or a golden file depends on something that did not happen: a \
        fault without a target, a trigger that never came, a timeout before any fault, or a check with nothing to \
        examine. After `may`, that is only a note. The prefix excuses no failure, and changes nothing else in the run. \
        `may` also works before a nested command, as in `when s1 dies: may crash leader`. It cannot be combined with \
        `must`, or applied to `par`, `end`, `exit`, `param`, `repeat` or `include`.",
    example: "may crash leader",
    ..CommandInfo::default()
});

/// Returns the text after a leading `may` and its spaces, or else the whole text.
pub(super) fn without_may(text: &str) -> &str {
    match text.trim_start_matches(SPACES).strip_prefix(MAY) {
        Some(rest) if rest.starts_with(SPACES) => rest.trim_start_matches(SPACES),
        Some(_) | None => text,
    }
}

/// Returns the first word of a line's command, whether or not `may` precedes it.
pub(super) fn name_without_may(line: &str) -> Option<Word<'_>> {
    command_name(line, line.len() - without_may(line).len())
}
