//! The values of parameters and counters, which replace `$name` and `${name}`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use splitbrain_core::base::limits;

use crate::diagnostic::Diagnostic;
use crate::directives::leading_name;
use crate::excerpt::in_backquotes;
use crate::nearest::nearest;
use crate::reference::SourceSpan;
use crate::source_line::{Replacements, part_of};

/// The names that a line can use.
#[derive(Default)]
pub(super) struct Bindings {
    pub values: BTreeMap<String, String>,
    pub used: BTreeSet<String>,
    /// The counters whose blocks have ended.
    pub ended: BTreeSet<String>,
    /// The first place of each name that was taken for an environment variable.
    kept: BTreeMap<String, SourceSpan>,
    /// The bytes that were inserted into the current line.
    pub inserted_bytes: usize,
}

impl Bindings {
    /// Returns the replacements for a text at this place. Inserted values are not searched again.
    pub fn replacements(&mut self, text: &str, place: SourceSpan) -> Result<Replacements, Box<Diagnostic>> {
        let (mut found, mut end) = (Replacements::new(), 0);
        let error = |range: Range<usize>, what: &str, help: String| {
            let message = format!("{} {what}", in_backquotes(&text[range.clone()]));
            Box::new(Diagnostic::new(message, part_of(place, text, range)).help(help))
        };
        for (at, _) in text.match_indices(['$', '{']) {
            if at < end {
                continue;
            }
            let mark = ["$${", "$$", "${", "$"].into_iter().find(|mark| text[at..].starts_with(mark)).unwrap_or("{");
            let name = leading_name(&text[at + mark.len()..]);
            end = at + mark.len() + name.len();
            let is_closed = mark.ends_with('{') && text[end..].starts_with('}');
            end += usize::from(is_closed);
            match (mark, self.values.get(name)) {
                _ if name.is_empty() => {}
                ("$$" | "$${", _) => found.push((at..at + 2, "$".to_owned())),
                ("{", Some(_)) if is_closed => {
                    let help = format!("write `${{{name}}}`; if you mean the braces, give `{name}` another name");
                    return Err(error(at..end, "is not replaced by a value", help));
                }
                ("{", _) => {}
                ("${", Some(_)) if !is_closed => {
                    return Err(error(at..end, "must be followed by `}`", "scripts have no expressions".to_owned()));
                }
                (_, Some(value)) => {
                    self.inserted_bytes += value.len();
                    if self.inserted_bytes > limits::SCRIPT_LINE_BYTES {
                        let help = format!("the limit is {} bytes", limits::SCRIPT_LINE_BYTES);
                        return Err(error(at..end, "makes the line too long", help));
                    }
                    found.push((at..end, value.clone()));
                    self.used.insert(name.to_owned());
                }
                (_, None) if self.is_environment_variable(name) => {
                    self.kept.entry(name.to_owned()).or_insert(part_of(place, text, at..end));
                }
                (_, None) => {
                    let near = nearest(name, self.values.keys().map(String::as_str)).map(|it| format!("${{{it}}}"));
                    let error = unknown_name(&text[at..end], name, part_of(place, text, at..end));
                    return Err(Box::new(error.did_you_mean(near.as_deref())));
                }
            }
        }
        Ok(found)
    }

    /// Returns the error for a name that was taken for an environment variable, but is declared elsewhere.
    pub fn use_out_of_scope(&self) -> Option<Diagnostic> {
        let (name, place) =
            self.kept.iter().find(|(name, _)| self.values.contains_key(*name) || self.ended.contains(*name))?;
        Some(unknown_name(&format!("${name}"), name, *place))
    }

    fn is_environment_variable(&self, name: &str) -> bool {
        // `$I` is probably a typo for the counter `i`.
        let is_typo = nearest(name, self.values.keys().map(String::as_str)).is_some();
        !name.contains(char::is_lowercase) && !is_typo
    }
}

fn unknown_name(written: &str, name: &str, place: SourceSpan) -> Diagnostic {
    Diagnostic::new(format!("{} is not a parameter or counter here", in_backquotes(written)), place)
        .help(format!("declare it first with `param` or `repeat N as {name}`, or write `${written}` to keep the text"))
}
