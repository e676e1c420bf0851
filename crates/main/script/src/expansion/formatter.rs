//! Formats a script without expanding it.
//!
//! A command that contains `$` keeps its words, because its canonical form depends on the values. The result is
//! expanded again, and is refused unless it gives the same statements.

use crate::command::Phase;
use crate::diagnostic::{Diagnostic, DiagnosticReport};
use crate::directives::{INCLUDE, PARAM, REPEAT, REPEAT_KEYS};
use crate::expansion::expander::Expander;
use crate::expansion::template::ItemKind;
use crate::may::{MAY, without_may};
use crate::notation::{Notation, SECTIONS};
use crate::parameter::{ArgumentPosition, Syntax};
use crate::quoting::is_word;
use crate::remarks::{Remarks, remark};
use crate::source::{FIRST_LINE, Source};
use crate::table::{Statement, Table};
use crate::usage::{flow_scalar, key_in_yaml, name_in_yaml};
use crate::words::{SPACES, SeparateParenthesis, WordForm, Words, command_name};
use crate::yaml;

/// Writes a script with its directives and comments.
///
/// # Errors
/// The script has errors, or would have another meaning in this notation.
pub fn format_source<A>(table: &'static Table<A>, source: &Source, to: Notation) -> Result<String, DiagnosticReport> {
    let expander = Expander::run(table, source);
    expander.result()?;
    let remarks = expander.item_remarks();
    let text = match to {
        Notation::Lines => expander.in_lines(&remarks),
        Notation::Yaml => expander.in_yaml(&remarks),
    };
    for assignments in &expander.matrix {
        let source = Source { assignments: assignments.clone(), ..source.clone() };
        let before = Expander::run(table, &source);
        before.result()?;
        let after = Expander::run(table, &Source { notation: to, text: text.clone(), ..source.clone() });
        let mut again = after.statements.iter().map(Statement::canonical);
        let changed = before.statements.iter().find(|statement| Some(statement.canonical()) != again.next());
        if changed.is_some() || again.next().is_some() || after.result().is_err() {
            let place = changed.map_or(FIRST_LINE, |statement| before.origins.in_main_script(statement.place));
            let error = Diagnostic::new(format!("cannot write the script as {to} without changing its meaning"), place);
            return Err(DiagnosticReport::gather(&source, vec![error.help("convert the commands with `$` manually")]));
        }
    }
    Ok(text)
}

impl<A> Expander<A> {
    fn item_remarks(&self) -> Remarks {
        // In YAML an `end` has the place of its block, but must not take the comment of the step before it.
        let lines = self.main.lines.iter().filter(|item| !self.main.is_yaml() || item.name() != Phase::BLOCK_END);
        let header = self.main.source.lines().take_while(|line| remark(line.text).is_some() || line.text == "---");
        Remarks::of_reordered(self.remarks.clone(), lines.map(|item| item.place().line), header.count())
    }

    /// Returns the remarks before an item and the comment after it. `count` counts the items that can have remarks.
    fn remarks_of(&self, remarks: &Remarks, index: usize, count: &mut usize) -> (Vec<String>, String) {
        if self.main.is_yaml() && self.main.lines[index].name() == Phase::BLOCK_END {
            return Default::default();
        }
        let command = *count;
        *count += 1;
        (remarks.before(command).collect(), remarks.after(command))
    }

    fn in_lines(&self, remarks: &Remarks) -> String {
        let mut text = String::new();
        let mut depth = 0;
        let mut count = 0;
        let quoted = |value: &String| {
            if is_word(value) && !value.contains(['|', '[']) && !value.ends_with(',') {
                value.clone()
            } else {
                format!("\"{value}\"")
            }
        };
        for (index, item) in self.main.lines.iter().enumerate() {
            let (before, trailing) = self.remarks_of(remarks, index, &mut count);
            write(&mut text, depth, before);
            let line = match &item.kind {
                ItemKind::Param { name, values } => {
                    format!("{PARAM} {name} = {}", values.iter().map(quoted).collect::<Vec<_>>().join(" | "))
                }
                ItemKind::Include { path } => format!("{INCLUDE} {}", quoted(path)),
                ItemKind::Repeat { times, counter: None, .. } => format!("{REPEAT} {times}"),
                ItemKind::Repeat { times, counter: Some(counter), .. } => format!("{REPEAT} {times} as {counter}"),
                ItemKind::RepeatEnd => {
                    depth -= 1;
                    Phase::BLOCK_END.to_owned()
                }
                ItemKind::Command | ItemKind::Invalid => match self.constant(index) {
                    Some(statement) => statement.canonical(),
                    None => self.written(index),
                },
            };
            write(&mut text, depth, [line + &trailing]);
            if item.name() == REPEAT {
                depth += 1;
            }
        }
        write(&mut text, 0, remarks.before(count));
        text
    }

    fn in_yaml(&self, remarks: &Remarks) -> String {
        let [cluster, _, steps] = SECTIONS;
        let items = &self.main.lines;
        let parameters = items.iter().take_while(|item| item.name() == PARAM).count();
        let has_cluster = items.get(parameters).is_some_and(|item| item.name() == cluster);
        let first_step = if has_cluster { parameters + 1 } else { parameters };
        let mut text = String::new();
        let mut count = 0;
        let mut depth = 1;
        let mut outer_depths = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let (mut before, trailing) = self.remarks_of(remarks, index, &mut count);
            // The comments before a section's first item go above its key.
            let begins_section = index == 0 || (parameters..=first_step).contains(&index);
            if begins_section {
                write(&mut text, 0, std::mem::take(&mut before));
            }
            if index == 0 && parameters > 0 {
                write(&mut text, 0, [format!("{PARAM}:")]);
            }
            if index == first_step {
                write(&mut text, 0, [format!("{steps}:")]);
            }
            write(&mut text, depth, before);
            if item.name() == Phase::BLOCK_END {
                depth = outer_depths.pop().expect("the blocks match");
                // YAML has no `end`, so its comment gets a line of its own.
                if let Some(comment) = trailing.strip_prefix(' ') {
                    write(&mut text, depth, [comment.to_owned()]);
                }
                continue;
            }
            let step = self.step(index);
            let (indent, line) = match item.name() {
                PARAM if index < parameters => (1, step),
                PARAM => (depth, format!("- {PARAM}: {{{step}}}")),
                _ if index < first_step => (0, step),
                _ => (depth, format!("- {step}")),
            };
            write(&mut text, indent, [line + &trailing]);
            if [REPEAT, Phase::BLOCK].contains(&item.name()) {
                outer_depths.push(depth);
                depth += 2;
            }
            if let ItemKind::Repeat { times, counter, .. } = &item.kind {
                let [times_key, counter_key, body_key] = REPEAT_KEYS;
                write(&mut text, depth, [format!("{times_key}: {}", flow_scalar(times))]);
                if let Some(name) = counter {
                    write(&mut text, depth, [format!("{counter_key}: {name}")]);
                }
                write(&mut text, depth, [format!("{body_key}:")]);
                depth += 1;
            }
        }
        write(&mut text, 1, remarks.before(count));
        text
    }

    /// Returns the first line of an item in YAML, without the `- ` of a list.
    fn step(&self, index: usize) -> String {
        let item = &self.main.lines[index];
        match (&item.kind, self.constant(index)) {
            (ItemKind::Param { name, values }, _) => match values.as_slice() {
                [only] => format!("{name}: {}", flow_scalar(only)),
                _ => format!("{name}: {}", yaml::list(values.iter().map(String::as_str))),
            },
            (ItemKind::Include { path }, _) => format!("{INCLUDE}: {}", flow_scalar(path)),
            _ if [REPEAT, Phase::BLOCK].contains(&item.name()) => format!("{}:", item.name()),
            (_, Some(statement)) => yaml::step(statement),
            (_, None) => {
                item.line.step.clone().unwrap_or_else(|| line_as_step(self.parser.table, &self.written(index)))
            }
        }
    }

    /// Returns the statement of a command that is the same for all values.
    fn constant(&self, index: usize) -> Option<&Statement<A>> {
        let command = self.commands.get(&index)?;
        let text = &self.main.lines[index].line.text[..command.length];
        if text.contains('$') {
            return None;
        }
        Some(&self.statements[command.first_statement])
    }

    /// Returns a command as a line, without its comment.
    fn written(&self, index: usize) -> String {
        let line = &self.main.lines[index].line;
        match self.commands.get(&index) {
            Some(command) if !self.main.is_yaml() => line.text[..command.length].trim_matches(SPACES).to_owned(),
            Some(_) | None => line.with_quoted_data().trim_matches(SPACES).to_owned(),
        }
    }
}

fn write(text: &mut String, depth: usize, lines: impl IntoIterator<Item = String>) {
    for line in lines {
        if !line.is_empty() {
            text.push_str(&"  ".repeat(depth));
        }
        text.push_str(&line);
        text.push('\n');
    }
}

/// Converts a line to a step without parsing its arguments.
fn line_as_step<A>(table: &Table<A>, line: &str) -> String {
    if command_name(line, 0).is_some_and(|head| head.text == MAY) {
        return yaml::optional_step(&command_as_step(table, without_may(line)));
    }
    command_as_step(table, line)
}

fn command_as_step<A>(table: &Table<A>, line: &str) -> String {
    let Some(head) = command_name(line, 0).filter(|head| head.range.end < line.len()) else { return flow_scalar(line) };
    let name = flow_scalar(name_in_yaml(head.text.trim_end_matches(':')));
    let parameters = table.find(head.text).map_or(&[][..], |command| &command.parameters);
    let rest = line[head.range.end..].trim_matches(SPACES);
    if rest.starts_with('(') && !parameters.is_empty() {
        let mut words = Words::after(line, &head, SeparateParenthesis::Word);
        let arguments = std::iter::from_fn(|| words.next(WordForm::Plain)).map(|word| word.text);
        return format!("{name}: {}", yaml::list(arguments));
    }
    // A string after a command such as `run` would be its first argument as a whole, so the others need their keys.
    if let [first, others @ ..] = parameters
        && (first.syntax == Syntax::Text || first.key().is_some())
        && others.iter().all(|other| other.place != ArgumentPosition::InOrder)
        && let Some(words) = shlex::split(rest)
    {
        let mut words = words.iter().map(String::as_str);
        let mut pairs = Vec::new();
        if first.key().is_none() {
            pairs.push(format!("{}: {}", key_in_yaml(first), flow_scalar(words.next().unwrap_or_default())));
        }
        while let Some(word) = words.next() {
            let (key, value) = word.split_once('=').unwrap_or_else(|| (word, words.next().unwrap_or_default()));
            pairs.push(format!("{key}: {}", flow_scalar(value)));
        }
        return format!("{name}: {{{}}}", pairs.join(", "));
    }
    format!("{name}: {}", flow_scalar(rest))
}
