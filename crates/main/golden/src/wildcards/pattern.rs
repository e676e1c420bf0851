//! Matches a line of a golden file with wildcards, and stores the values of names.

use std::collections::BTreeMap;

/// The reason why a golden file with wildcards is malformed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {what}")]
pub struct WildcardError {
    /// The number of the line.
    pub line: usize,
    /// What is wrong with the line, and how to correct it.
    pub what: String,
}

/// The characters after which a field may end with a wildcard.
const SEPARATORS: [char; 2] = [':', '='];
const SPACES: [char; 2] = [' ', '\t'];
/// The character that makes plain text of the wildcard or `#` after it.
const ESCAPE: char = '\\';

/// A line of a golden file with wildcards. It matches lines of a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern(Vec<Piece>);

/// A part of a pattern. A wildcard is always the end of a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Piece {
    Text(String),
    /// A wildcard for any text without a space.
    Any,
    /// A wildcard for the value of this name, which has no space.
    Named(String),
}

impl Pattern {
    /// Parses a line. The error explains what is wrong with the line, and how to correct it.
    pub(super) fn read(line: &str) -> Result<Self, String> {
        let mut pieces = Vec::new();
        for part in parts(without_hash_escape(line)) {
            let (text, wildcard) = read_field(part)?;
            push_text(&mut pieces, &text);
            pieces.extend(wildcard);
        }
        Ok(Self(pieces))
    }

    /// Matches a line without regard to known values, and returns the values that the names would have. A name that
    /// occurs twice may get two different values here.
    fn capture<'a>(&'a self, line: &'a str) -> Option<Vec<(&'a str, &'a str)>> {
        let mut rest = line;
        let mut values = Vec::new();
        for piece in &self.0 {
            if let Piece::Text(text) = piece {
                rest = rest.strip_prefix(text.as_str())?;
                continue;
            }
            let (field, after) = rest.split_at(rest.find(SPACES).unwrap_or(rest.len()));
            // A wildcard must match at least one character.
            if field.is_empty() {
                return None;
            }
            rest = after;
            if let Piece::Named(name) = piece {
                values.push((name.as_str(), field));
            }
        }
        rest.is_empty().then_some(values)
    }

    /// Returns whether the line matches if names may have any value.
    pub(super) fn has_shape_of(&self, line: &str) -> bool {
        self.capture(line).is_some()
    }

    /// Matches a line, and binds the names that have no value yet. Returns these names, or `None` if the line does not
    /// match.
    pub(super) fn bind(&self, line: &str, number: usize, bindings: &mut Bindings) -> Option<Vec<String>> {
        let values = self.capture(line)?;
        let first = |name: &str| values.iter().find(|(other, _)| *other == name).map(|(_, value)| *value);
        // A name that occurs twice in the line must have the same value in both places.
        let is_same = |(name, value): &(&str, &str)| bindings.value(name).or_else(|| first(name)) == Some(*value);
        if !values.iter().all(is_same) {
            return None;
        }
        let new: Vec<_> = values.into_iter().filter(|(name, _)| bindings.value(name).is_none()).collect();
        let names = new.iter().map(|(name, _)| (*name).to_owned()).collect();
        bindings.bind(new, number);
        Some(names)
    }

    /// Returns the only text that matches, if the pattern has no wildcard.
    pub(super) fn text(&self) -> Option<&str> {
        match self.0.as_slice() {
            [] => Some(""),
            [Piece::Text(text)] => Some(text),
            _ => None,
        }
    }

    /// Returns the names in the pattern.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Named(name) => Some(name.as_str()),
            Piece::Text(_) | Piece::Any => None,
        })
    }

    pub(super) fn has_names(&self) -> bool {
        self.names().next().is_some()
    }

    /// Returns whether a wildcard of the pattern matches any text.
    pub(super) fn has_any(&self) -> bool {
        self.0.contains(&Piece::Any)
    }
}

fn push_text(pieces: &mut Vec<Piece>, text: &str) {
    match pieces.last_mut() {
        Some(Piece::Text(before)) => before.push_str(text),
        Some(Piece::Any | Piece::Named(_)) | None => pieces.push(Piece::Text(text.to_owned())),
    }
}

/// Escapes a line of a run, so that it matches only this text when it is a line of a golden file.
pub(super) fn escaped(line: &str) -> String {
    let text: String = parts(line).map(escaped_field).collect();
    if text.trim_start_matches(ESCAPE).starts_with('#') { format!("{ESCAPE}{text}") } else { text }
}

/// Returns a line of a golden file without the escape of its first `#`. In other lines the first `\` is no such escape.
fn without_hash_escape(line: &str) -> &str {
    let is_hash = line.trim_start_matches(ESCAPE).starts_with('#');
    if is_hash { line.strip_prefix(ESCAPE).unwrap_or(line) } else { line }
}

/// Returns the fields of a line and the spaces between them, in order.
fn parts(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    std::iter::from_fn(move || {
        let is_space = SPACES.contains(&rest.chars().next()?);
        let end = rest.find(|c| SPACES.contains(&c) != is_space).unwrap_or(rest.len());
        let (part, after) = rest.split_at(end);
        rest = after;
        Some(part)
    })
}

/// Returns the literal text of a field, and the wildcard that follows it.
fn read_field(field: &str) -> Result<(String, Option<Piece>), String> {
    let (before, after) = split_after_last_separator(field);
    // The whole field may be a wildcard, even if it contains a separator. Otherwise its end may be one.
    for (before, text) in [("", field), (before, after)] {
        if let Some(wildcard) = read_wildcard(text)? {
            return Ok((before.to_owned(), Some(wildcard)));
        }
        if is_escaped(text) {
            return Ok((format!("{before}{}", &text[1..]), None));
        }
    }
    Ok((field.to_owned(), None))
}

/// Splits `id:7` into `id:` and `7`. Without a separator, the first part is empty.
fn split_after_last_separator(field: &str) -> (&str, &str) {
    match field.rfind(SEPARATORS) {
        Some(index) => field.split_at(index + 1),
        None => ("", field),
    }
}

/// Parses `*` or `{name}`. Returns `None` for literal text, and an error for an invalid name.
fn read_wildcard(text: &str) -> Result<Option<Piece>, String> {
    if text == "*" {
        return Ok(Some(Piece::Any));
    }
    let Some(name) = text.strip_prefix('{').and_then(|text| text.strip_suffix('}')) else { return Ok(None) };
    let is_name = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if is_name {
        Ok(Some(Piece::Named(name.to_owned())))
    } else {
        Err(format!(
            "invalid wildcard `{text}`: a name must start with a lowercase letter and contain only lowercase letters, \
             digits and `_`; to match it literally, write `{ESCAPE}{text}`"
        ))
    }
}

/// Returns whether the text is a wildcard after one or more escapes.
fn is_escaped(text: &str) -> bool {
    let bare = text.trim_start_matches(ESCAPE);
    bare.len() < text.len() && (bare == "*" || bare.starts_with('{') && bare.ends_with('}'))
}

fn escaped_field(field: &str) -> String {
    // Most fields have no meaning beyond their text, and need no escape.
    if read_field(field) == Ok((field.to_owned(), None)) {
        return field.to_owned();
    }
    let looks_like_wildcard = |text: &str| is_escaped(text) || read_wildcard(text) != Ok(None);
    if looks_like_wildcard(field) {
        return format!("{ESCAPE}{field}");
    }
    let (before, after) = split_after_last_separator(field);
    format!("{before}{ESCAPE}{after}")
}

/// The values of names, each with the line of the golden that bound it.
#[derive(Clone, Default)]
pub(super) struct Bindings(BTreeMap<String, BoundName>);

#[derive(Clone)]
struct BoundName {
    value: String,
    line: usize,
}

impl Bindings {
    /// Returns the value of a name, if it has one.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|bound| bound.value.as_str())
    }

    /// Binds names to values at the line with this number. Names that have a value keep it.
    pub(super) fn bind(&mut self, values: Vec<(&str, &str)>, line: usize) {
        for (name, value) in values {
            self.0.entry(name.to_owned()).or_insert_with(|| BoundName { value: value.to_owned(), line });
        }
    }

    /// Removes the bindings of names.
    pub(super) fn unbind(&mut self, names: &[String]) {
        for name in names {
            self.0.remove(name);
        }
    }

    /// Describes the values of these names. Returns `None` if no name has a value.
    pub(super) fn describe<'a>(&self, names: impl Iterator<Item = &'a str>) -> Option<String> {
        let describe_name = |name: &str| {
            let BoundName { value, line } = self.0.get(name)?;
            Some(format!("{{{name}}} was bound to {value} on line {line}"))
        };
        let texts: Vec<_> = names.filter_map(describe_name).collect();
        if texts.is_empty() { None } else { Some(texts.join(", ")) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches(pattern: &str, line: &str) -> bool {
        Pattern::read(pattern).unwrap().bind(line, 1, &mut Bindings::default()).is_some()
    }

    #[test]
    fn wildcard_matches_a_field_or_its_suffix() {
        assert!(matches("* put 2 a 1", "0.004000 put 2 a 1"));
        assert!(!matches("* put 2 a 1", "put 2 a 1"));
        assert!(!matches("* put", "0 1 put"));
        assert!(matches("  = s1 id:*", "  = s1 id:abc:d"));
        assert!(!matches("  = s1 id:*", "  = s1 id:"));
        assert!(!matches("id:*", "it:a"));
        assert!(matches("leader={leader}", "leader=s1"));
        assert!(!matches("a  b", "a b"));
        assert!(!matches("* a", "x a "));
        assert!(matches("a* x*y", "a* x*y"));
        assert!(!matches("a*", "ab"));
    }

    #[test]
    fn named_wildcard_binds_one_value() {
        assert!(matches("{a} {b} {a}", "1 2 1"));
        assert!(!matches("{a} {b} {a}", "1 2 2"));
        assert!(matches("{a} {b}", "1 1"));
    }

    #[test]
    fn escaped_wildcard_is_literal() {
        assert!(matches("\\* k:\\* \\{a}", "* k:* {a}"));
        assert!(!matches("\\*", "x"));
        assert!(matches("\\#a", "#a"));
        assert!(matches("{'a': {b", "{'a': {b"));
        assert_eq!(
            Pattern::read("x {A}").unwrap_err(),
            "invalid wildcard `{A}`: a name must start with a lowercase letter and contain only lowercase letters, \
             digits and `_`; to match it literally, write `\\{A}`"
        );
        assert!(Pattern::read("k:{}").is_err());
    }

    proptest! {
        #[test]
        fn only_the_line_itself_matches_an_escaped_line(
            line in "[a#*{}:=\\\\ ]{0,12}", other in "[a#*{}:=\\\\ ]{0,12}",
        ) {
            let pattern = Pattern::read(&escaped(&line)).unwrap();
            prop_assert_eq!(pattern.text(), Some(line.as_str()));
            prop_assert!(pattern.has_shape_of(&line));
            prop_assert_eq!(pattern.has_shape_of(&other), line == other);
            prop_assert!(!escaped(&line).starts_with('#'));
        }
    }
}
