//! Checks the order of commands in a script: settings first, then the command that starts nodes. Also checks blocks
//! from `par` to `end`, and commands nested in another one: `async a = put 2 x 1`, `when 0 sends write to 1: cut 0 1`.

use std::collections::BTreeMap;

use crate::command::{CommandInfo, Nested, Phase};
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::may::MUST;
use crate::names::{KnownNames, NewNames};
use crate::reference::SourceSpan;
use crate::source_line::SourceLine;
use crate::usage::MUST_FAIL;

/// The commands so far that determine which ones may follow.
#[derive(Clone, Debug, Default)]
pub(super) struct ScriptOrder {
    /// The place of each setting, by its name.
    settings: BTreeMap<&'static str, SourceSpan>,
    /// The first command that is no setting.
    first_step: Option<SourceSpan>,
    /// The command that starts the nodes of a cluster.
    cluster_setup: Option<SourceSpan>,
    /// The name and the place of the command that begins the open block.
    pub(super) block: Option<(&'static str, SourceSpan)>,
    pub(super) has_ended: bool,
}

/// A command, its line, and the place of its name.
#[derive(Clone, Copy)]
pub(super) struct PlacedCommand<'l> {
    pub command: &'static CommandInfo,
    pub line: SourceLine<'l>,
    pub place: SourceSpan,
}

impl ScriptOrder {
    /// Records a command, and reports it if it is not allowed here. `first_node` is the place at which the first node
    /// joined.
    pub(super) fn note(
        &mut self,
        placed: PlacedCommand<'_>,
        first_node: Option<SourceSpan>,
        starts_service: bool,
        diagnostics: &mut Diagnostics,
    ) {
        let PlacedCommand { command, place, .. } = placed;
        if !command.is_prefix() {
            self.check_block(command, place, diagnostics);
        }
        match command.phase {
            Phase::Setting => self.note_setting(placed, diagnostics),
            Phase::BlockEnd => self.block = None,
            Phase::End => self.has_ended = true,
            // A block in a block was reported above; the outer one stays open.
            Phase::Block => {
                self.block.get_or_insert((command.name, place));
            }
            Phase::ClusterSetup if starts_service && self.cluster_setup.is_some() => {}
            Phase::ClusterSetup => self.note_cluster_setup(placed, first_node, diagnostics),
            Phase::Step | Phase::Operation | Phase::TakesTime => {}
        }
        // At the prompt the run has begun, so it is too late for a seed.
        let is_header = command.describes_system && !placed.line.is_at_prompt();
        let allows_later_settings = is_header || matches!(command.phase, Phase::Setting | Phase::BlockEnd | Phase::End);
        if !allows_later_settings {
            self.first_step.get_or_insert(place);
        }
    }

    /// Records a setting, which may be an argument of another command.
    pub(super) fn note_setting(&mut self, placed: PlacedCommand<'_>, diagnostics: &mut Diagnostics) {
        let PlacedCommand { command, line, place } = placed;
        let name = command.name;
        if let Some(step) = self.first_step {
            diagnostics.add(|| {
                Diagnostic::new(format!("the setting `{name}` must come before other commands"), place)
                    .label("move this setting to the top")
                    .help("put all settings at the start of the script")
                    .also(step, "this is the first command that is not a setting")
                    .too_late_at(line)
            });
        } else if let Some(first) = self.settings.get(name) {
            diagnostics.add(|| {
                Diagnostic::new(format!("`{name}` is set twice"), place)
                    .label("repeated here")
                    .help("a setting applies to the whole script, so set it only once")
                    .also(*first, "first set here")
                    .too_late_at(line)
            });
        }
        self.settings.entry(name).or_insert(place);
    }

    /// Records the command that starts the nodes of a cluster.
    fn note_cluster_setup(
        &mut self,
        placed: PlacedCommand<'_>,
        first_node: Option<SourceSpan>,
        diagnostics: &mut Diagnostics,
    ) {
        let PlacedCommand { command, line, place } = placed;
        let name = command.name;
        let hint = || line.hint(command, None);
        if let Some(first) = self.cluster_setup {
            diagnostics.add(|| {
                Diagnostic::new(format!("`{name}` appears more than once"), place)
                    .label("repeated here")
                    .help(format!(
                        "add nodes with `joinServer`, or another program with `cluster service=NAME`\n{}",
                        hint()
                    ))
                    .also(first, "the cluster is first defined here")
                    .too_late_at(line)
            });
        } else if let Some(joined) = first_node {
            diagnostics.add(|| {
                Diagnostic::new(format!("`{name}` must come before any node joins"), place)
                    .label("move this line before the first node joins")
                    .help(format!("`cluster` numbers its nodes from 1, so it must create the first node\n{}", hint()))
                    .also(joined, "the first node joins here")
                    .too_late_at(line)
            });
        }
        self.cluster_setup.get_or_insert(place);
    }

    /// Reports a block that is still open at the end of the script.
    pub(super) fn note_end(&mut self, diagnostics: &mut Diagnostics) {
        if let Some((name, place)) = self.block.take() {
            diagnostics.add(|| {
                Diagnostic::new(format!("`{name}` has no matching `end`"), place)
                    .label("the block starts here")
                    .help("close the block with `end` on its own line")
            });
        }
    }

    /// Reports a command that is not allowed in a block, or only there.
    pub(super) fn check_block(&self, command: &CommandInfo, place: SourceSpan, diagnostics: &mut Diagnostics) {
        let name = command.name;
        match (self.block, command.phase) {
            (None, Phase::BlockEnd) => diagnostics.add(|| {
                Diagnostic::new(format!("`{name}` has no matching `par`"), place)
                    .label("no block is open here")
                    .help("remove this `end`, or open a block with `par` before it")
            }),
            (None, _) | (Some(_), Phase::Step | Phase::Operation | Phase::BlockEnd) => {}
            (Some((block, begin)), _) => {
                diagnostics.add(|| {
                    Diagnostic::new(not_allowed_inside(name, block), place)
                        .label("cannot start in parallel with other commands")
                        .help(
                            "a `par` block allows only client operations, `exec` and instantaneous commands such as \
                            `cut`; run this command outside the block",
                        )
                        .also(begin, format!("`{block}` begins here"))
                });
            }
        }
    }
}

impl Diagnostic {
    /// Replaces the help if the line was typed at the prompt, where no earlier line can be moved or removed: only a new
    /// run helps.
    fn too_late_at(self, line: SourceLine<'_>) -> Self {
        if line.is_at_prompt() {
            self.label("too late in this run").help("to start over, quit with `exit` and run `master` again")
        } else {
            self
        }
    }
}

/// Returns the message that the command `inner` must not be in the command or block `outer`.
fn not_allowed_inside(inner: &str, outer: &str) -> String {
    match (inner, outer) {
        ("!", "!") => "the prefix `!` (expect failure) cannot be repeated".to_owned(),
        ("!", _) => format!("the prefix `!` (expect failure) is not allowed inside `{outer}`"),
        (_, "!") => format!("the prefix `!` (expect failure) cannot be applied to `{inner}`"),
        _ => format!("`{inner}` is not allowed inside `{outer}`"),
    }
}

/// A command in which another one is nested.
#[derive(Clone, Copy)]
pub(super) struct OuterCommand {
    pub(super) name: &'static str,
    pub(super) takes: Nested,
    pub(super) depth: usize,
    /// Whether this is a `must` or `!` at the beginning of its line, so that its command is that of the line.
    pub(super) is_line_prefix: bool,
    /// Whether this is a `must` or `!`, or directly follows one. An operation has only one.
    pub(super) has_prefix: bool,
}

impl OuterCommand {
    /// Returns `command` as the outer one of the next, if it nests any. `outer` is the one in which it is nested itself.
    pub(super) fn of(command: &CommandInfo, outer: Option<Self>, depth: usize) -> Option<Self> {
        let is_in_async = outer.is_some_and(|outer| outer.takes == Nested::Operation);
        Some(Self {
            name: command.name,
            takes: if is_in_async && command.is_prefix() { Nested::Operation } else { command.nested? },
            depth,
            is_line_prefix: outer.is_none() && command.is_prefix(),
            has_prefix: command.is_prefix() || outer.is_some_and(|outer| outer.takes == Nested::Fallible),
        })
    }

    /// Reports `command` if it must not be nested in this one.
    pub(super) fn check(self, command: &CommandInfo, place: SourceSpan, diagnostics: &mut Diagnostics) {
        let Self { name, takes: kind, .. } = self;
        let is_negated = name == MUST_FAIL && kind == Nested::Fallible && command.can_be_negated;
        let is_required_operation = kind == Nested::Operation && command.is_prefix() && !self.has_prefix;
        if kind.allows(command) || is_negated || is_required_operation {
            return;
        }
        diagnostics.add(|| {
            let takes = match (kind, command.phase) {
                (Nested::Instant, Phase::Operation) => {
                    format!(
                        "an instantaneous command, such as `cut` or `kill`; use `async NAME = {} ...` to start the \
                         operation without waiting for its response",
                        command.name
                    )
                }
                (Nested::Instant, _) => "an instantaneous command, such as `cut` or `kill`".to_owned(),
                (Nested::Fallible, _) if name == MUST_FAIL => {
                    "a command that can fail: an operation, a fault, `stabilize` or `verify`; to negate an `expect`, \
                     write `expect not ...`"
                        .to_owned()
                }
                (Nested::Fallible, _) => {
                    "a command that can fail: an operation, a fault or `stabilize`; a check fails the run by itself"
                        .to_owned()
                }
                (Nested::Operation, _) => "either `exec` or a client operation such as `put` or `get`".to_owned(),
            };
            Diagnostic::new(not_allowed_inside(command.name, name), place)
                .label("not allowed here")
                .help(format!("`{name}` requires {takes}"))
        });
    }

    /// Reports new nodes that the nested command joins. It may never be executed, so that later lines could not rely on
    /// these nodes.
    pub(super) fn check_no_new_nodes(
        self,
        new: &NewNames,
        known: &KnownNames,
        place: SourceSpan,
        diagnostics: &mut Diagnostics,
    ) {
        // This prefix always runs its command.
        if self.name == MUST && self.is_line_prefix {
            return;
        }
        for (node, _) in &new.joined {
            if known.nodes.iter().any(|name| name == node.name) {
                continue;
            }
            diagnostics.add(|| {
                let kind = node.name.kind;
                let nested = match self.name {
                    "!" => "a command that is expected to fail (`!`)".to_owned(),
                    name => format!("a command inside `{name}`"),
                };
                Diagnostic::new(format!("{nested} cannot add a new {kind}"), place)
                    .label(format!("node {node} has not joined before"))
                    .help(format!("the nested command might fail or never run, so add node {node} on an earlier line"))
            });
        }
    }
}
