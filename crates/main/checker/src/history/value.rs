//! Converts the values in histories to the JSON that checkers compare, and prints them as EDN.
//!
//! Two values have the same JSON if and only if they are equal in Clojure, except that `##NaN` equals itself. What JSON
//! lacks is encoded:
//!
//! - A set is `{"set": […]}`, with its elements sorted.
//! - A keyword, symbol, character, map, tagged element, ratio, decimal or integer beyond 64 bits is a *literal*: a
//!   string of [`LITERAL_MARK`] and its canonical EDN, as in users' JSON. An object would take ten times the memory.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::Value as Json;
use splitbrain_core::base::user_json::{LITERAL_MARK, literal, literal_of};
use splitbrain_core::base::{beginning, listed};

use crate::history::edn::{Edn, EdnError, Reader};
use crate::history::token::{self, Scalar};

const SET: &str = "set";
/// The most characters of a value that a message quotes.
const MAX_QUOTED: usize = 60;

impl<'t> Edn<'t> {
    /// Converts an element to JSON.
    pub fn as_json(&self) -> Result<Json, EdnError<'t>> {
        Ok(match *self {
            Self::Nil => Json::Null,
            Self::Keyword(name) if name.is_empty() || name.starts_with(':') => {
                return Err(EdnError::new(name, "invalid keyword: expected one colon followed by a name"));
            }
            Self::Keyword(name) => literal(&[":", name].concat()),
            Self::Text(text) => string(token::unescaped(text).ok_or_else(|| invalid(text, "has an invalid escape"))?),
            Self::Token(text) => token::scalar(text).map_err(|reason| invalid(text, reason))?.into(),
            Self::List(ref items) => converted(items, |_, item| item.as_json())?.into(),
            Self::Set(at, ref items) => set(at, items)?,
            Self::Map(at, ref entries) => map(at, entries, None)?,
            Self::Tagged(tag, ref element) => tagged(tag, element)?,
        })
    }
}

impl From<Scalar> for Json {
    fn from(scalar: Scalar) -> Self {
        match scalar {
            Scalar::Boolean(value) => value.into(),
            Scalar::Number(number) => number.into(),
            Scalar::Literal(text) => literal(&text),
        }
    }
}

/// Converts each item, given with its index. `collect` would not know the length, and reserve too much memory.
pub(super) fn converted<'t>(
    items: &[Edn<'t>],
    convert: impl Fn(usize, &Edn<'t>) -> Result<Json, EdnError<'t>>,
) -> Result<Vec<Json>, EdnError<'t>> {
    let mut values = Vec::with_capacity(items.len());
    for (index, item) in items.iter().enumerate() {
        values.push(convert(index, item)?);
    }
    Ok(values)
}

fn invalid<'t>(token: &'t str, reason: &str) -> EdnError<'t> {
    EdnError::new(token, format!("{} {reason}", quoted(token)))
}

/// Returns the beginning of a string in backquotes, for a message.
pub(super) fn quoted(text: &str) -> String {
    format!("`{}`", beginning(text, MAX_QUOTED).replace(char::is_control, " "))
}

fn string(text: String) -> Json {
    // A string that happens to begin with the mark is quoted, so that it cannot equal another literal.
    if text.starts_with(LITERAL_MARK) { literal(&Json::from(text).to_string()) } else { text.into() }
}

fn set<'t>(at: &'t str, items: &[Edn<'t>]) -> Result<Json, EdnError<'t>> {
    let mut elements = converted(items, |_, item| item.as_json())?;
    // `Ok` sorts before `Err`: integers come first, by value, and then all others by their EDN.
    elements.sort_by_cached_key(|element| element.as_i64().ok_or_else(|| as_edn(element)));
    if let Some(pair) = elements.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(EdnError::new(at, format!("this set has the element {} twice", quoted(&as_edn(&pair[0])))));
    }
    Ok(Json::from_iter([(SET, elements)]))
}

/// Converts a map. `namespace` is the `ns` of `#:ns{…}`.
fn map<'t>(at: &'t str, entries: &[(Edn<'t>, Edn<'t>)], namespace: Option<&str>) -> Result<Json, EdnError<'t>> {
    let mut sorted = BTreeMap::new();
    for (key, value) in entries {
        let key = match (key, namespace, key.as_json()?) {
            (Edn::Keyword(name), Some(namespace), _) => format!(":{}", qualified(namespace, name)),
            (Edn::Token(name), Some(namespace), Json::String(_)) if token::is_symbol(name) => {
                qualified(namespace, name)
            }
            (_, _, key) => as_edn(&key),
        };
        if sorted.contains_key(&key) {
            return Err(EdnError::new(at, format!("this map has the key {} twice", quoted(&key))));
        }
        sorted.insert(key, as_edn(&value.as_json()?));
    }
    let entries = listed(sorted.iter().map(|(key, value)| format!("{key} {value}")));
    Ok(literal(&format!("{{{entries}}}")))
}

/// Returns the full name of a key in `#:namespace{…}`. A key keeps a namespace of its own, and `_` means none.
fn qualified(namespace: &str, name: &str) -> String {
    match name.split_once('/') {
        None => format!("{namespace}/{name}"),
        Some(("_", bare)) => bare.to_owned(),
        Some(_) => name.to_owned(),
    }
}

fn tagged<'t>(tag: &'t str, element: &Edn<'t>) -> Result<Json, EdnError<'t>> {
    Ok(literal(&match (tag, element) {
        ("", Edn::Text(pattern)) => format!("#\"{pattern}\""),
        ("uuid", Edn::Text(digits)) => format!("#uuid \"{}\"", digits.to_ascii_lowercase()),
        ("inst", Edn::Text(time)) => {
            let utc = token::instant(time).ok_or_else(|| invalid(time, "is not a valid timestamp"))?;
            format!("#inst \"{utc}\"")
        }
        (_, Edn::Map(at, entries)) if tag.strip_prefix(':').is_some_and(token::is_symbol) => {
            return map(at, entries, Some(&tag[1..]));
        }
        _ if tag.starts_with(char::is_alphabetic) && token::is_symbol(tag) => {
            format!("#{tag} {}", as_edn(&element.as_json()?))
        }
        _ => return Err(EdnError::new(tag, format!("{} is not a valid tag", quoted(&format!("#{tag}"))))),
    }))
}

/// Returns the one value that an EDN text has, as JSON.
///
/// # Errors
/// The text has none, or several, or is not EDN.
pub(crate) fn read_value(text: &str) -> Result<Json, String> {
    let mut reader = Reader::new(text);
    let value = reader.element().map_err(|error| error.reason)?;
    reader.skip_ignored().map_err(|error| error.reason)?;
    match value {
        Some(value) if reader.rest.is_empty() => value.as_json().map_err(|error| error.reason),
        _ => Err(format!("expected exactly one value, found `{text}`")),
    }
}

/// Returns a value as EDN. Different values have different texts.
#[must_use]
pub fn as_edn(value: &Json) -> String {
    let joined = |items: &[Json]| items.iter().map(as_edn).collect::<Vec<_>>().join(" ");
    match (value, elements_of(value)) {
        (Json::Null, _) => "nil".to_owned(),
        (Json::Array(items), _) => format!("[{}]", joined(items)),
        (_, Some(elements)) => format!("#{{{}}}", joined(elements)),
        (_, None) => literal_of(value).map_or_else(|| value.to_string(), str::to_owned),
    }
}

/// Returns a key as explanations name it: a string loses its quotes unless it would then read as another value.
#[must_use]
pub fn as_key(value: &Json) -> String {
    match value {
        Json::String(text) if is_word(text) => text.clone(),
        _ => as_edn(value),
    }
}

/// Returns whether EDN reads a string as a symbol.
#[must_use]
pub fn is_word(text: &str) -> bool {
    token::is_symbol(text) && !["nil", "true", "false"].contains(&text)
}

/// Returns the elements of a list or a set.
#[must_use]
pub fn elements_of(value: &Json) -> Option<&Vec<Json>> {
    value.as_array().or_else(|| value.get(SET)?.as_array())
}

/// Converts a set to the list of its elements, and leaves other values as they are.
#[must_use]
pub fn set_as_list(mut value: Json) -> Json {
    match value.get_mut(SET) {
        Some(elements) => elements.take(),
        None => value,
    }
}

/// Returns the characters of a string or a character, and any other value as EDN.
#[must_use]
pub fn as_text(value: &Json) -> Cow<'_, str> {
    match (literal_of(value), value) {
        (Some(edn), _) => match token::character(edn) {
            Some(character) => character.to_string().into(),
            None => edn.into(),
        },
        (None, Json::String(text)) => text.into(),
        (None, other) => as_edn(other).into(),
    }
}

#[cfg(test)]
mod tests;
