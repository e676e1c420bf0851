//! Expands `param`, `repeat` and `include`, and passes the resulting lines to the parser.
//!
//! Guarantees:
//! 1. The result is a flat list of statements, whose canonical text needs no other file and no `--set`.
//! 2. An error shows the line that the user wrote, once, however often that line is repeated.
//! 3. The expansion is bounded in lines, bytes and depth.
//!
//! Deliberately missing: conditions, arithmetic, and values that are only known at run time.

mod bindings;
mod expander;
mod formatter;
mod origins;
mod parameters;
mod template;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use crate::assignment::Assignment;
use crate::diagnostic::{Diagnostic, DiagnosticReport};
use crate::directives::{INCLUDE, PARAM};
use crate::reference::SourceSpan;
use crate::remarks::Remarks;
use crate::source::{FIRST_LINE, Source};
use crate::table::{Script, Statement, Table};

pub use expander::DivertedInclude;
use expander::Expander;
pub(super) use expander::ReplacedFile;
pub use formatter::format_source;
pub use parameters::{ExpandedLine, with_parameters};
pub(super) use template::has_directives;

/// Returns all combinations of the values of those parameters that list several. A script without such parameters has
/// one combination, which is empty.
#[must_use]
pub fn matrix<A>(table: &'static Table<A>, source: &Source) -> Vec<Vec<Assignment>> {
    if source.text.contains(PARAM) && has_directives(table, source) {
        Expander::run(table, source).matrix
    } else {
        vec![Vec::new()]
    }
}

/// Returns the `include` lines that would read other files if the script were not on standard input.
#[must_use]
pub fn diverted_includes<A>(table: &'static Table<A>, source: &Source) -> BTreeSet<DivertedInclude> {
    if source.is_standard_input && source.text.contains(INCLUDE) && has_directives(table, source) {
        Expander::run(table, source).diverted
    } else {
        BTreeSet::new()
    }
}

/// Expands a script once for each combination of its [`matrix`], and gives `visit` the values and the statements, unless
/// there are errors. Returns the canonical paths of all included files, or `None` if the script has no directives.
pub fn expand_each<A>(
    table: &'static Table<A>,
    source: &Source,
    mut visit: impl FnMut(Vec<Assignment>, Option<&[Statement<A>]>),
) -> Option<BTreeSet<PathBuf>> {
    if !has_directives(table, source) {
        return None;
    }
    let mut expander = Expander::run(table, source);
    let mut included = BTreeSet::new();
    for (index, assignments) in std::mem::take(&mut expander.matrix).into_iter().enumerate() {
        // The first combination consists of the defaults.
        if index > 0 {
            expander = Expander::run(table, &Source { assignments: assignments.clone(), ..source.clone() });
        }
        included.append(&mut expander.included);
        match expander.result() {
            Ok(()) => visit(assignments, Some(&expander.statements)),
            Err(_) => visit(assignments, None),
        }
    }
    Some(included)
}

/// Returns the statements of a script with directives, or `None` if it has errors.
pub(super) fn statements<A>(
    table: &'static Table<A>,
    source: &Source,
    replaced: Option<&ReplacedFile>,
) -> Option<Vec<Statement<A>>> {
    let expander = Expander::run_with(table, source, replaced);
    expander.result().is_ok().then_some(expander.statements)
}

/// Parses a script with directives. `check` finds further errors in its statements.
pub(super) fn parse<A>(
    table: &'static Table<A>,
    source: &Source,
    check: impl FnOnce(&[Statement<A>]) -> Vec<Diagnostic>,
) -> Result<Script<A>, DiagnosticReport> {
    let mut expander = Expander::run(table, source);
    expander.result()?;
    let mut seen = BTreeSet::new();
    for error in check(&expander.statements) {
        // All rounds of a repeated line have the same error, which is shown once.
        if seen.insert((expander.origins.written(error.place.line), error.message.clone())) {
            expander.parser.diagnostics.add(|| error);
        }
    }
    expander.result()?;
    let Expander { mut parser, mut statements, origins, remarks, parameters, .. } = expander;
    for statement in &mut statements {
        let parsed = Arc::get_mut(&mut statement.parsed).expect("expanded lines share nothing");
        parsed.origin = origins.describe(statement.place.line).map(Box::from);
        if parsed.is_of_system {
            let (file, line) = origins.written(statement.place.line);
            parsed.written_at = Some(format!("{file}:{line}").into());
        }
        statement.change_places(&|place| origins.in_main_script(place));
    }
    let mut warnings = parser.take_warnings();
    warnings.change_lines(|line| origins.in_main_script(SourceSpan { line, ..FIRST_LINE }).line);
    let remarks = Remarks::new(remarks, statements.iter().map(|statement| statement.place.line));
    Ok(Script { source_name: source.name.clone(), statements, remarks, warnings, is_expanded: true, parameters })
}
