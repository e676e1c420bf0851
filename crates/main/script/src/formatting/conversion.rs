//! Writes a script in the other notation, and checks that nothing is lost on the way.

use std::collections::BTreeSet;

use crate::diagnostic::{Diagnostic, DiagnosticReport, Diagnostics};
use crate::directives::leading_name;
use crate::expansion::format_source;
use crate::notation::Notation;
use crate::parser::parse;
use crate::reference::SourceSpan;
use crate::source::{FIRST_LINE, Source};
use crate::table::{Script, Statement, Table};
use crate::yaml;

/// Converts a script to a notation.
///
/// # Errors
/// The script has errors, or the result would lack a comment or have another meaning.
pub fn convert<A>(table: &'static Table<A>, source: &Source, to: Notation) -> Result<Source, DiagnosticReport> {
    let script = parse(table, source)?;
    let text = match to {
        _ if script.is_expanded => format_source(table, source, to)?,
        Notation::Lines => script.canonical(),
        Notation::Yaml => yaml::print(&script),
    };
    let converted = Source { notation: to, ..source.with_text(text) };
    let refuse = |what: &str, line: usize, help: &str| {
        let place = SourceSpan { line, ..FIRST_LINE };
        let error = Diagnostic::new(format!("cannot write the script as {to} without {what}"), place);
        Err(DiagnosticReport::gather(source, vec![error.help(help)]))
    };
    let manually = "convert the script manually";
    let Ok(again) = parse(table, &converted) else { return refuse("causing an error in it", 1, manually) };
    if let Some(line) = first_changed_line(&script.statements, &again.statements) {
        return refuse("changing its meaning", line, manually);
    }
    if comment_parts(&script) != comment_parts(&again) {
        return refuse("losing a comment", 1, manually);
    }
    if let Some(line) = first_step_after_the_end(table, source) {
        return refuse("losing this step, which never runs", line, "remove the step, or turn it into a comment");
    }
    if !script.is_expanded
        && let Some(line) = first_line_changed_by_values(table, source, &converted)
    {
        let help = "if `$` is plain text here, put the word in quotes; otherwise convert the script manually";
        return refuse("changing what `$` means to a script that includes it", line, help);
    }
    Ok(converted)
}

/// Returns the line of the first statement of `before` that `after` lacks, or 1 if `after` has more statements.
fn first_changed_line<A>(before: &[Statement<A>], after: &[Statement<A>]) -> Option<usize> {
    let mut after = after.iter().map(Statement::canonical);
    for statement in before {
        if Some(statement.canonical()) != after.next() {
            return Some(statement.place.line);
        }
    }
    if after.next().is_some() { Some(1) } else { None }
}

/// Returns the comments in a form that stays equal when they move, or when two of them share a line.
fn comment_parts<A>(script: &Script<A>) -> Vec<&str> {
    let mut parts: Vec<_> = script.remarks.comments().flat_map(|comment| comment.split('#')).map(str::trim).collect();
    parts.sort_unstable();
    parts
}

/// Returns the line of the first YAML step after `exit`. In the line format, such lines become comments.
fn first_step_after_the_end<A>(table: &Table<A>, source: &Source) -> Option<usize> {
    if source.notation == Notation::Lines {
        return None;
    }
    let (steps, _) = yaml::read(table, &source.text, &BTreeSet::new(), &mut Diagnostics::default());
    let step = steps.iter().skip_while(|step| !table.ends_script(&step.text)).nth(1)?;
    Some(step.place(0..0).line)
}

/// Compares two scripts as an including script reads them, which inserts a value for each `$name`.
fn first_line_changed_by_values<A>(table: &'static Table<A>, before: &Source, after: &Source) -> Option<usize> {
    if !before.text.contains('$') {
        return None;
    }
    // If numbers do not fit the original, there is nothing to compare. An error in the result alone is a change.
    let before = parse(table, &with_values(before)).ok()?;
    let after = parse(table, &with_values(after)).map(|script| script.statements).unwrap_or_default();
    first_changed_line(&before.statements, &after)
}

/// Replaces each `$name` and `${name}` with a number, whose meaning at a console depends on quotes.
fn with_values(source: &Source) -> Source {
    let mut pieces = source.text.split('$');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = match piece.strip_prefix('{') {
            Some(inner) => after_name(inner).and_then(|rest| rest.strip_prefix('}')),
            None => after_name(piece),
        };
        match rest {
            Some(rest) => text.extend(["1", rest]),
            None => text.extend(["$", piece]),
        }
    }
    source.with_text(text)
}

fn after_name(text: &str) -> Option<&str> {
    let name = leading_name(text);
    if name.is_empty() { None } else { Some(&text[name.len()..]) }
}
