//! Explains unknown commands and nodes, and a second command on one line.

use splitbrain_core::base::NodeKind;

use crate::diagnostic::Diagnostic;
use crate::directives::{find_directive, meant_directive};
use crate::excerpt::in_backquotes;
use crate::may::MAY;
use crate::names::{JoinedNode, NodeId};
use crate::nearest::nearest;
use crate::parser::console::{meant_console, name_split_in_two, unknown_command};
use crate::parser::{LineParser, console};
use crate::source_line::SourceLine;
use crate::table::FoundCommand;
use crate::words::{TypedCommand, command_name, command_separator};

impl<A> LineParser<A> {
    /// Looks up the command that a line names. If there is none, that is reported.
    pub(super) fn find_command(&mut self, typed: &TypedCommand<'_>) -> Option<FoundCommand<A>> {
        if let Some(node) = &typed.node {
            return self.find_at_console(typed, node);
        }
        let named = || self.table.entry(typed.name.text, typed.name.range.end);
        if let Some(found) = self.implied_command(typed).or_else(named) {
            return Some(found);
        }
        match misplaced_directive(typed) {
            Some(error) => self.diagnostics.add(|| error),
            None => self.report_unknown_command(typed),
        }
        None
    }

    /// Reports an unknown command. If a command with a similar name joins nodes, the line joins them too.
    fn report_unknown_command(&mut self, typed: &TypedCommand<'_>) {
        let name = typed.name.text;
        // No suggestion is computed for errors that are only counted: that would take most of the time.
        if !self.diagnostics.keeps() {
            self.diagnostics.add_hidden();
            return;
        }
        if let Some(help) = self.help_for_lost_option(typed) {
            return self.diagnostics.add(|| unknown_command(typed, help));
        }
        let is_console_or_yaml = meant_console(name).is_some() || name.ends_with(':');
        let near = if is_console_or_yaml {
            None
        } else {
            name_split_in_two(typed, self.table.names()).or_else(|| nearest(name, self.table.names().chain([MAY])))
        };
        let help = if let Some(near) = near
            && let Some(command) = self.table.find_with_may(near)
        {
            format!("did you mean `{near}`?\n{}", typed.line.hint(command, None))
        } else {
            self.help_for_unknown_command(typed)
        };
        let mut error = unknown_command(typed, help);
        if console::named(&self.table.console_names, name).is_some() {
            error = error.label("not a script command");
        }
        self.diagnostics.add(|| error);
        if let Some(near) = near {
            self.read_names_as(near, typed);
        }
    }

    /// Returns the help for an unknown command, which may be one of a console or of a script in YAML.
    fn help_for_unknown_command(&self, typed: &TypedCommand<'_>) -> String {
        let name = typed.name.text;
        if let Some(node) = meant_console(name) {
            let example = if node.is_server() { "printStore" } else { "get 'a'" };
            return format!(
                "to send a command to a node's console, start the line with `{node}:`\nexample: {node}: {example}"
            );
        }
        if name == "-" || name.strip_suffix(':').is_some_and(|name| !name.is_empty()) {
            if typed.line.is_order() {
                return "this looks like YAML, but orders are script lines, such as `cut s1 s2`".to_owned();
            }
            return "this looks like YAML; start the script with `cluster:`, `network:` or `steps:`, give it the \
                extension .yaml, or pass --format yaml"
                .to_owned();
        }
        if name == "fails" {
            return "in the line format, write `!` instead of `fails`\nexample: ! put c1 x 1".to_owned();
        }
        match console::named(&self.table.console_names, name) {
            Some(known) => {
                let example = console::example_of(known.form, name);
                let of = known.form.of;
                format!("`{name}` is a console command; start the line with a {of} name and `:`\nexample: {example}")
            }
            None if typed.line.is_at_prompt() => "`help` lists the commands".to_owned(),
            None => "`master help commands` lists the commands".to_owned(),
        }
    }

    /// Explains an error about an unknown node if the node joins on a later line. Only valid at the end of the script.
    /// `number` converts the line of a place to the number that the user sees.
    pub(crate) fn explain_unknown_id(
        &self,
        error: &mut Diagnostic,
        id: NodeId,
        wanted: Option<NodeKind>,
        number: impl Fn(usize) -> usize,
    ) {
        let Some(&JoinedNode { name, place, .. }) = self.known.nodes.find(id, wanted) else { return };
        if place.line > error.place.line {
            error.help = Some(format!(
                "the node joins later, on line {}; a node must join before it is used",
                number(place.line)
            ));
            error.also = Some((place, format!("node {} joins as a {} here", self.known.nodes.text(name), name.kind)));
        }
    }

    /// If a line has errors and contains a second command, replaces them by one error that says so. `before` is the
    /// number of errors in earlier lines.
    pub(super) fn explain_second_command(&mut self, line: SourceLine<'_>, before: usize) {
        // In YAML there is no next line for the second command, so this explanation would not help.
        if self.diagnostics.count() == before || line.is_mapped() {
            return;
        }
        let Some(mark) = command_separator(line.text) else { return };
        let Some(second) = command_name(line.text, mark.end) else { return };
        if !self.begins_command(second.text) {
            return;
        }
        self.diagnostics.replace_since(before, || {
            let next = in_backquotes(line.text[second.range.start..].trim_end());
            Diagnostic::new("two commands on one line", line.place(mark.clone()))
                .label("only one command per line is allowed")
                .help(format!("write {next} on the next line"))
        });
        // Later lines may name the nodes that any of the commands joins.
        let mut rest = line.text;
        while let Some(mark) = command_separator(rest) {
            self.read_for_names(line.with_text(&rest[..mark.start]));
            rest = &rest[mark.end..];
        }
        self.read_for_names(line.with_text(rest));
    }

    /// Returns whether a line can begin with this word.
    fn begins_command(&self, word: &str) -> bool {
        let is_console = |(id, _)| NodeId::of(id).is_some();
        self.table.find_with_may(word).is_some()
            || console::named(&self.table.console_names, word).is_some()
            || word.split_once(':').is_some_and(is_console)
    }
}

/// Returns the error for a directive where none is expanded, or for a guess at one.
fn misplaced_directive(TypedCommand { line, name, .. }: &TypedCommand<'_>) -> Option<Diagnostic> {
    let help = meant_directive(name.text, &line.text[name.range.end..], line.is_mapped())?;
    let message = match find_directive(name.text) {
        Some(_) => format!("`{}` is not allowed here", name.text),
        None => format!("unknown command `{}`", name.text),
    };
    let at_prompt = "`param`, `repeat` and `include` work only in scripts; run one with `master SCRIPT`";
    let error = Diagnostic::new(message, line.place(name.range.clone()));
    if line.is_order() {
        return Some(error.help("`param`, `repeat` and `include` work only in scripts; use the test's own language"));
    }
    Some(error.help(if line.is_at_prompt() { at_prompt } else { &help }))
}
