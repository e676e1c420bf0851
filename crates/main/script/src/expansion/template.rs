//! One file as its author wrote it: directives, and lines that are not parsed yet.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::assignment::check_value;
use crate::command::Phase;
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::directives::{INCLUDE, NAMES, PARAM, REPEAT, is_name, leading_name, meant_directive};
use crate::may::{MAY, without_may};
use crate::notation::Notation;
use crate::parser::{as_comment, is_readable, misplaced_may};
use crate::reference::SourceSpan;
use crate::remarks::{LineRemarks, comment_text, remark};
use crate::source::Source;
use crate::source_line::{MappedLine, SourceLine};
use crate::table::Table;
use crate::words::{SPACES, SeparateParenthesis, Word, WordForm, Words, command_name};
use crate::yaml;

/// A file before expansion. All places are in that file.
pub(super) struct Template {
    pub source: Source,
    pub lines: Vec<TemplateItem>,
    /// The comments and blank lines, except for comments that follow a command in the line format.
    pub remarks: LineRemarks,
}

/// A line, or a step in YAML.
pub(super) struct TemplateItem {
    pub line: MappedLine,
    pub kind: ItemKind,
}

pub(super) enum ItemKind {
    Command,
    Param {
        name: String,
        values: Vec<String>,
    },
    Include {
        path: String,
    },
    /// The body ends before the item with the index `end`.
    Repeat {
        times: String,
        counter: Option<String>,
        end: usize,
    },
    RepeatEnd,
    /// A directive with an error, which was reported.
    Invalid,
}

impl TemplateItem {
    pub fn name(&self) -> &str {
        first_word(&self.line.text)
    }

    pub fn place(&self) -> SourceSpan {
        let text = &self.line.text;
        let indentation = text.len() - text.trim_start_matches(SPACES).len();
        self.line.place(indentation..text.len())
    }

    /// Reports a misplaced `may` before blocks are matched. Otherwise the only error of `may repeat 3` would be its
    /// unmatched `end`, which YAML does not have.
    fn check_may<A>(&self, table: &Table<A>, errors: &mut Diagnostics) {
        if let Some(may) = command_name(&self.line.text, 0).filter(|first| first.text == MAY)
            && let Some(name) = command_name(&self.line.text, may.range.end)
            && let Some(error) = misplaced_may(table, name.text, self.line.place(name.range))
        {
            errors.add(|| error);
        }
    }
}

fn first_word(line: &str) -> &str {
    command_name(line, 0).map_or("", |name| name.text)
}

/// Returns whether a script has a directive. One that has none is parsed in less time and memory.
pub(crate) fn has_directives<A>(table: &Table<A>, source: &Source) -> bool {
    let has_values = source.text.contains('$');
    if !has_values && !NAMES.iter().any(|name| source.text.contains(name)) {
        return false;
    }
    // After a guess such as `params`, each `$name` would be another error. An expansion reports only the guess.
    let is_guess = |word: &str| {
        has_values && !word.ends_with(':') && table.find(word).is_none() && meant_directive(word, "", false).is_some()
    };
    let is_directive = |line: &str| NAMES.contains(&first_word(without_may(line))) || is_guess(first_word(line));
    match source.notation {
        Notation::Lines => {
            let first_lines = source.logical_lines().map(|logical| logical.first());
            first_lines.take_while(|line| !table.ends_script(line.text)).any(|line| is_directive(line.text))
        }
        Notation::Yaml => {
            let (steps, _) = yaml::read(table, &source.text, &BTreeSet::new(), &mut Diagnostics::default());
            steps.iter().any(|line| is_directive(&line.text))
        }
    }
}

impl Template {
    pub fn read<A>(
        table: &Table<A>,
        source: Source,
        server_names: &BTreeSet<String>,
        errors: &mut Diagnostics,
    ) -> Self {
        let (lines, remarks) = match source.notation {
            Notation::Lines => split_lines(table, &source),
            Notation::Yaml => yaml::read(table, &source.text, server_names, errors),
        };
        let mut template = Self { source, lines: Vec::new(), remarks };
        for line in lines {
            let mut item = TemplateItem { line, kind: ItemKind::Command };
            if NAMES.contains(&item.name()) {
                item.kind = template.read_directive(&item, errors).unwrap_or(ItemKind::Invalid);
            } else if !template.is_yaml() {
                item.check_may(table, errors);
            }
            template.lines.push(item);
        }
        template.match_blocks(errors);
        template
    }

    pub fn is_yaml(&self) -> bool {
        self.source.notation == Notation::Yaml
    }

    pub fn all(&self) -> Range<usize> {
        0..self.lines.len()
    }

    fn read_directive(&mut self, item: &TemplateItem, errors: &mut Diagnostics) -> Option<ItemKind> {
        if item.line.is_refused || !is_readable(SourceLine::of_mapped(&item.line), errors) {
            return None;
        }
        let text = &item.line.text;
        let place = item.place();
        let head = command_name(text, 0)?;
        let Some((kind, comment)) = parse_directive(text, &head) else {
            let help = meant_directive(head.text, &text[head.range.end..], self.is_yaml());
            errors
                .add(|| Diagnostic { help, ..Diagnostic::new(format!("invalid arguments of `{}`", head.text), place) });
            return None;
        };
        if let ItemKind::Param { values, .. } = &kind
            && let Err(message) = values.iter().try_for_each(|value| check_value(value))
        {
            errors.add(|| Diagnostic::new(message, place));
            return None;
        }
        if let Some(at) = comment {
            self.remarks.push((place.line, Some(comment_text(&text[at..]).into())));
        }
        Some(kind)
    }

    /// Finds the `end` of each `repeat`. A block must end in the file in which it begins.
    fn match_blocks(&mut self, errors: &mut Diagnostics) {
        let mut open = Vec::new();
        let mut unmatched = Vec::new();
        for index in self.all() {
            let item = &self.lines[index];
            let name = item.name();
            let place = item.place();
            if [REPEAT, Phase::BLOCK].contains(&name) {
                open.push(index);
            } else if name == PARAM && !open.is_empty() {
                errors.add(|| Diagnostic::new("`param` is not allowed in a block", place).help("move it to the top"));
            } else if name == Phase::BLOCK_END {
                match open.pop() {
                    Some(begin) => self.close(begin, index, errors),
                    None => unmatched.push(place),
                }
            } else if matches!(item.kind, ItemKind::Command)
                && let Some(head) = command_name(&item.line.text, 0)
                && !name.ends_with(':')
                && let Some(help) = meant_directive(name, &item.line.text[head.range.end..], self.is_yaml())
            {
                errors.add(|| Diagnostic::new(format!("unknown command `{name}`"), place).help(help));
            }
        }
        // A wrong guess such as `for` or `endfor` explains why blocks do not match.
        if errors.count() > 0 {
            return;
        }
        for place in unmatched {
            errors.add(|| Diagnostic::new("`end` has no matching `repeat` or `par` in this file", place));
        }
        for item in open.into_iter().map(|index| &self.lines[index]) {
            let error = Diagnostic::new(format!("`{}` has no matching `end`", item.name()), item.place());
            errors.add(|| error.label("the block starts here").help("close the block with `end` on its own line"));
        }
    }

    /// Links the `end` at `index` to the item `begin`, if that is a `repeat`. The `end` of `par` stays a command.
    fn close(&mut self, begin: usize, index: usize, errors: &mut Diagnostics) {
        let ItemKind::Repeat { end, .. } = &mut self.lines[begin].kind else { return };
        *end = index;
        let item = &mut self.lines[index];
        item.kind = ItemKind::RepeatEnd;
        match remark(&item.line.text.trim_start()[Phase::BLOCK_END.len()..]) {
            Some(Some(comment)) => self.remarks.push((item.place().line, Some(comment.into()))),
            Some(None) => {}
            None => errors.add(|| Diagnostic::new("`end` takes no arguments", item.place())),
        }
        if index == begin + 1 && errors.count() == 0 {
            errors.add(|| Diagnostic::new("`repeat` contains no commands", self.lines[begin].place()));
        }
    }
}

fn split_lines<A>(table: &Table<A>, source: &Source) -> (Vec<MappedLine>, LineRemarks) {
    let mut lines = Vec::new();
    let mut remarks = LineRemarks::new();
    let mut has_ended = false;
    for logical in source.logical_lines() {
        let line = logical.first();
        if let Some(remark) = remark(line.text) {
            remarks.push((line.number, remark.map(Box::from)));
        } else if has_ended {
            remarks.extend(logical.physical_lines().map(|line| (line.number, Some(as_comment(line.text)))));
        } else if let Some(joined) = &logical.joined {
            remarks.extend(logical.inner_comments().map(|comment| (line.number, Some(comment.into()))));
            lines.push(joined.clone());
        } else {
            let mut mapped = MappedLine::default();
            mapped.glue(line.text, line.place(0..line.text.len()));
            lines.push(mapped);
            has_ended = table.ends_script(line.text);
        }
    }
    (lines, remarks)
}

/// Returns a directive, and the byte at which its comment begins.
fn parse_directive(line: &str, head: &Word<'_>) -> Option<(ItemKind, Option<usize>)> {
    let mut rest = &line[head.range.end..];
    let name = leading_name(rest.trim_start_matches(SPACES));
    if head.text == PARAM {
        rest = rest.trim_start_matches(SPACES)[name.len()..].trim_start_matches(SPACES).strip_prefix('=')?;
    }
    let mut reader = Words::after(line, &Word::at(line.len() - rest.len(), ""), SeparateParenthesis::Word);
    let words: Vec<_> = std::iter::from_fn(|| reader.next(WordForm::Text)).map(|word| word.text).collect();
    let unquoted = |word: &str| word.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(word).to_owned();
    let is_value = |word: &str| word.starts_with('"') || !word.contains(['|', '[']) && !word.ends_with(',');
    // Values and bars must alternate: `3 | 5 | 7`.
    let is_list = words.len() % 2 == 1
        && words.chunks(2).all(|pair| is_value(pair[0]) && pair.get(1).is_none_or(|mark| *mark == "|"));
    let kind = match (head.text, &words[..]) {
        (PARAM, _) if is_list && is_name(name) => {
            ItemKind::Param { name: name.to_owned(), values: words.iter().copied().step_by(2).map(unquoted).collect() }
        }
        (INCLUDE, [path]) => ItemKind::Include { path: unquoted(path) },
        (REPEAT, [times, options @ ..]) => {
            let counter = match *options {
                [] => None,
                ["as", counter] => Some(counter),
                [option] => Some(option.strip_prefix("as=")?),
                _ => return None,
            };
            if !counter.is_none_or(is_name) {
                return None;
            }
            ItemKind::Repeat { times: unquoted(times), counter: counter.map(str::to_owned), end: 0 }
        }
        _ => return None,
    };
    if reader.error.is_some() {
        return None;
    }
    Some((kind, reader.comment()))
}
