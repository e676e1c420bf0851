//! The values of parameters and counters, which replace `$name` and `${name}`.
//!
//! Only the parser knows where a comment begins, and that may depend on the values. So a line is substituted as a
//! whole, and a reference counts as a use, or as an error, only once the parser has said that it is in no comment.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use splitbrain_core::base::limits;

use crate::diagnostic::Diagnostic;
use crate::directives::leading_name;
use crate::excerpt::in_backquotes;
use crate::names::KnownNames;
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

/// A `$name`, `${name}` or `{name}` in a line.
pub(super) struct Reference {
    pub place: SourceSpan,
    written: String,
    name: String,
    outcome: Outcome,
}

/// What has become of a reference.
#[derive(Clone, Copy)]
enum Outcome {
    Replaced,
    Undeclared,
    WithoutDollar,
    Unclosed,
    TooLong,
}

impl Bindings {
    /// Returns the replacements for a text at this place, and adds its references to `references`. Inserted values are
    /// not searched again.
    pub fn replacements(&mut self, text: &str, place: SourceSpan, references: &mut Vec<Reference>) -> Replacements {
        let mut found = Replacements::new();
        let mut end = 0;
        for (at, _) in text.match_indices(['$', '{']) {
            // The `{` of `${` and the second `$` of `$$` belong to the previous match.
            if at < end {
                continue;
            }
            let mark = ["$${", "$$", "${", "$"].into_iter().find(|mark| text[at..].starts_with(mark)).unwrap_or("{");
            let name = leading_name(&text[at + mark.len()..]);
            end = at + mark.len() + name.len();
            let is_closed = mark.ends_with('{') && text[end..].starts_with('}');
            if is_closed {
                end += 1;
            }
            let outcome = match (mark, self.values.get(name)) {
                _ if name.is_empty() => continue,
                ("$$" | "$${", _) => {
                    found.push((at..at + 2, "$".to_owned()));
                    continue;
                }
                ("{", Some(_)) if is_closed => Outcome::WithoutDollar,
                ("{", _) => continue,
                ("${", Some(_)) if !is_closed => Outcome::Unclosed,
                (_, Some(value)) if self.inserted_bytes + value.len() > limits::SCRIPT_LINE_BYTES => Outcome::TooLong,
                (_, Some(value)) => {
                    self.inserted_bytes += value.len();
                    found.push((at..end, value.clone()));
                    Outcome::Replaced
                }
                (_, None) => Outcome::Undeclared,
            };
            references.push(Reference::new(text, at..end, place, name, outcome));
        }
        found
    }

    /// Notes a reference that is in no comment.
    ///
    /// # Errors
    /// If the reference is not valid.
    pub fn note(&mut self, reference: Reference, known: &KnownNames) -> Result<(), Box<Diagnostic>> {
        let Reference { place, written, name, outcome } = reference;
        let error = |what: &str| Diagnostic::new(format!("{} {what}", in_backquotes(&written)), place);
        let error = match outcome {
            Outcome::Replaced => {
                self.used.insert(name);
                return Ok(());
            }
            Outcome::Undeclared if self.is_environment_variable(&name) => {
                self.kept.entry(name).or_insert(place);
                return Ok(());
            }
            Outcome::Undeclared if known.refused_variables.contains(&name) => {
                unknown_name(&written, &name, place).help("a script cannot keep a result; write the value itself")
            }
            Outcome::Undeclared if known.servers.contains_key(&name) => unknown_name(&written, &name, place)
                .help(format!("`{name}` names servers: write it without `$`, or declare a value with `param`")),
            Outcome::Undeclared => {
                let near = nearest(&name, self.values.keys().map(String::as_str)).map(|it| format!("${{{it}}}"));
                unknown_name(&written, &name, place).did_you_mean(near.as_deref())
            }
            Outcome::WithoutDollar => error("is not replaced by a value")
                .help(format!("write `${{{name}}}`; if you mean the braces, give `{name}` another name")),
            Outcome::Unclosed => error("must be followed by `}`").help("scripts have no expressions"),
            Outcome::TooLong => {
                error("makes the line too long").help(format!("the limit is {} bytes", limits::SCRIPT_LINE_BYTES))
            }
        };
        Err(Box::new(error))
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

impl Reference {
    fn new(text: &str, range: Range<usize>, place: SourceSpan, name: &str, outcome: Outcome) -> Self {
        let written = text[range.clone()].to_owned();
        Self { place: part_of(place, text, range), written, name: name.to_owned(), outcome }
    }
}

fn unknown_name(written: &str, name: &str, place: SourceSpan) -> Diagnostic {
    Diagnostic::new(format!("{} is not a parameter or counter here", in_backquotes(written)), place)
        .help(format!("declare it first with `param` or `repeat N as {name}`, or write `${written}` to keep the text"))
}
