//! Gives the lines of an expanded script their parameters back, so that a script that is made of them accepts `--set`.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::assignment::Assignment;
use crate::directives::{PARAM, leading_name};
use crate::source_line::replaced;

/// A line of a generated script.
pub struct ExpandedLine<'t> {
    /// The line with all its values.
    pub text: String,
    /// See [`ParsedCommand::template`](crate::table::ParsedCommand::template).
    pub template: Option<&'t str>,
}

/// Returns a script that declares those of the parameters that its lines use, or `None` if they use none. The caller
/// must check that it expands to the same lines: a default may have depended on a counter, for example.
#[must_use]
pub fn with_parameters(parameters: &[Assignment], lines: &[ExpandedLine<'_>]) -> Option<String> {
    let templates = lines.iter().filter_map(|line| line.template);
    let mut used: BTreeSet<_> = templates.flat_map(references).map(|(_, name)| name).collect();
    if used.is_empty() {
        return None;
    }
    let mut script = String::new();
    for Assignment { name, value } in parameters.iter().rev() {
        if used.contains(name.as_str()) {
            used.extend(references(value).map(|(_, name)| name));
            let quote = if value.contains([' ', ',']) { "\"" } else { "" };
            script.insert_str(0, &format!("{PARAM} {name} = {quote}{value}{quote}\n"));
        }
    }
    for ExpandedLine { text, template } in lines {
        script += &template.map_or_else(|| escaped(text), str::to_owned);
        script.push('\n');
    }
    Some(script)
}

/// Returns each `$name` and `${name}` in a text, with its place.
pub(super) fn references(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices('$').filter_map(|(at, _)| {
        let braces = usize::from(text[at + 1..].starts_with('{'));
        let name = leading_name(&text[at + 1 + braces..]);
        let is_escaped = text[..at].ends_with('$');
        (!name.is_empty() && !is_escaped).then_some((at..at + 1 + name.len() + 2 * braces, name))
    })
}

fn escaped(text: &str) -> String {
    replaced(text, &references(text).map(|(range, _)| (range.start..range.start, "$".to_owned())).collect())
}
