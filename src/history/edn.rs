//! Reads EDN, the notation of Clojure's data, as far as histories use it: <https://github.com/edn-format/edn>.

use std::borrow::Cow;

use serde_json::Value as Json;

/// How deep values may be nested. Reading is recursive, and must not exhaust the stack.
const DEPTH: usize = 64;

/// A value in EDN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Edn<'t> {
    Nil,
    /// A keyword such as `:read`, without its colon.
    Keyword(&'t str),
    Text(Cow<'t, str>),
    /// A number, `true`, or any other symbol, as it is written.
    Symbol(&'t str),
    /// A list, vector or set.
    List(Vec<Self>),
    Map(Vec<(Self, Self)>),
}

impl<'t> Edn<'t> {
    /// Takes the value of a keyword out of a map; `None` for other values, and if the map lacks the keyword.
    pub fn take(&mut self, name: &str) -> Option<Self> {
        let Self::Map(entries) = self else { return None };
        let (_, value) = entries.iter_mut().find(|(key, _)| matches!(key, Self::Keyword(key) if *key == name))?;
        Some(std::mem::replace(value, Self::Nil))
    }

    /// Converts to JSON. Keywords, maps, and symbols that JSON cannot hold exactly, such as `1/2`, become strings.
    pub fn as_json(&self) -> Json {
        match self {
            Self::Nil => Json::Null,
            Self::Symbol(text) => symbol_as_json(text),
            Self::List(items) => items.iter().map(Self::as_json).collect(),
            Self::Text(_) | Self::Keyword(_) | Self::Map(_) => Json::String(self.text().into_owned()),
        }
    }

    /// Returns the value in EDN, but a text without its quotes.
    pub fn text(&self) -> Cow<'t, str> {
        match self {
            Self::Nil => "nil".into(),
            Self::Keyword(name) => [":", name].concat().into(),
            Self::Text(text) => text.clone(),
            Self::Symbol(text) => Cow::Borrowed(text),
            Self::List(items) => format!("[{}]", items.iter().map(Self::text).collect::<Vec<_>>().join(" ")).into(),
            Self::Map(entries) => {
                let entries = entries.iter().map(|(key, value)| format!("{} {}", key.text(), value.text()));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(", ")).into()
            }
        }
    }
}

fn symbol_as_json(text: &str) -> Json {
    // Most symbols are counts, which need not be printed again to see that they are exact.
    if !text.starts_with(['0', '+'])
        && let Ok(count) = text.parse::<u64>()
    {
        return count.into();
    }
    let is_exact = |json: &Json| json.to_string().as_str() == text;
    serde_json::from_str(text).ok().filter(is_exact).unwrap_or_else(|| text.into())
}

/// Reads the values of a text one by one, each with the number of its first line. An error has the line and the reason,
/// and what follows it has no meaning.
pub(super) fn values(text: &str) -> impl Iterator<Item = Result<(u64, Edn<'_>), (u64, String)>> {
    let mut reader = Reader { rest: text, line: 1, items: Vec::new() };
    std::iter::from_fn(move || {
        reader.skip_blanks();
        let line = reader.line;
        match reader.value(0) {
            Ok(Some(value)) => Some(Ok((line, value))),
            Ok(None) if reader.rest.is_empty() => None,
            Ok(None) => Some(Err((reader.line, "a bracket closes that none opens".to_owned()))),
            Err(reason) => Some(Err((reader.line, reason))),
        }
    })
}

/// Returns all [`values`] of a text.
pub(super) fn read(text: &str) -> Result<Vec<(u64, Edn<'_>)>, (u64, String)> {
    values(text).collect()
}

/// Returns the one value that a text has, as JSON.
///
/// # Errors
/// The text has none, or several, or is no EDN.
pub fn read_value(text: &str) -> Result<Json, String> {
    let values = read(text).map_err(|(_, reason)| reason)?;
    match values.as_slice() {
        [(_, value)] => Ok(value.as_json()),
        _ => Err(format!("one value is needed, and not `{text}`")),
    }
}

/// Returns a JSON value without objects as EDN. Only `null` differs: in a list, EDN reads commas as blanks.
#[must_use]
pub fn as_edn(value: &Json) -> String {
    match value {
        Json::Null => "nil".to_owned(),
        Json::Array(items) => format!("[{}]", items.iter().map(as_edn).collect::<Vec<_>>().join(" ")),
        other => other.to_string(),
    }
}

struct Reader<'t> {
    /// The text that was not read yet.
    rest: &'t str,
    line: u64,
    /// The items of all lists and maps that are open. When one closes, its size is known.
    items: Vec<Edn<'t>>,
}

impl<'t> Reader<'t> {
    fn next(&mut self) -> Option<char> {
        let mut letters = self.rest.chars();
        let letter = letters.next()?;
        self.rest = letters.as_str();
        self.line += u64::from(letter == '\n');
        Some(letter)
    }

    fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn skip_blanks(&mut self) {
        while let Some(letter) = self.peek() {
            if letter == ';' {
                while self.next().is_some_and(|letter| letter != '\n') {}
            } else if letter.is_whitespace() || letter == ',' {
                self.next();
            } else {
                return;
            }
        }
    }

    /// Reads the next value. Returns `None` at the end of the text, and before a closing bracket.
    fn value(&mut self, depth: usize) -> Result<Option<Edn<'t>>, String> {
        self.skip_blanks();
        if depth > DEPTH {
            return Err(format!("brackets are deeper than {DEPTH}"));
        }
        // `#_` discards the next value. In a loop, since a file may have any number of them in a row.
        while self.rest.starts_with("#_") {
            self.next();
            self.next();
            self.value(depth + 1)?;
            self.skip_blanks();
        }
        let Some(letter) = self.peek() else { return Ok(None) };
        match letter {
            ')' | ']' | '}' => Ok(None),
            '(' | '[' => {
                self.next();
                self.items(if letter == '(' { ')' } else { ']' }, depth).map(|items| Some(Edn::List(items.collect())))
            }
            '{' => {
                self.next();
                let mut items = self.items('}', depth)?;
                if items.len() % 2 != 0 {
                    return Err("a map has a key without a value".to_owned());
                }
                let mut pairs = Vec::with_capacity(items.len() / 2);
                pairs.extend(std::iter::from_fn(|| Some((items.next()?, items.next()?))));
                Ok(Some(Edn::Map(pairs)))
            }
            '"' => self.quoted().map(Some),
            '#' => {
                self.next();
                match self.peek() {
                    // `#{` begins a set.
                    Some('{') => {
                        self.next();
                        self.items('}', depth).map(|items| Some(Edn::List(items.collect())))
                    }
                    // A regular expression is read as a text.
                    Some('"') => self.quoted().map(Some),
                    // `##Inf` and `##NaN` are numbers.
                    Some('#') => Ok(Some(Edn::Symbol(self.word()))),
                    // A tag such as `#inst` names the type of the next value. Histories need only the value.
                    _ => {
                        self.word();
                        self.value(depth + 1)
                    }
                }
            }
            // A character such as `\a` or `\newline`. The first letter may be one that ends a word elsewhere.
            '\\' => {
                self.next();
                let letter = self.next().ok_or_else(|| "a letter is missing behind `\\`".to_owned())?;
                let rest = if self.peek().is_some_and(char::is_alphanumeric) { self.word() } else { "" };
                Ok(Some(Edn::Text(format!("{letter}{rest}").into())))
            }
            _ => Ok(Some(match self.word() {
                "nil" => Edn::Nil,
                word => match word.strip_prefix(':') {
                    Some(name) => Edn::Keyword(name),
                    None => Edn::Symbol(word),
                },
            })),
        }
    }

    fn items(&mut self, end: char, depth: usize) -> Result<std::vec::Drain<'_, Edn<'t>>, String> {
        let first = self.items.len();
        while let Some(item) = self.value(depth + 1)? {
            self.items.push(item);
        }
        match self.next() {
            Some(letter) if letter == end => Ok(self.items.drain(first..)),
            Some(letter) => Err(format!("`{letter}` stands where `{end}` closes")),
            None => Err(format!("`{end}` is missing at the end")),
        }
    }

    fn quoted(&mut self) -> Result<Edn<'t>, String> {
        self.next();
        let mut text = String::new();
        loop {
            match self.next() {
                Some('"') => return Ok(Edn::Text(text.into())),
                Some('\\') => match self.next() {
                    Some('n') => text.push('\n'),
                    Some('t') => text.push('\t'),
                    Some('r') => text.push('\r'),
                    Some('u') => {
                        let digits: String = (0..4).map_while(|_| self.next()).collect();
                        let letter = u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32);
                        text.push(letter.ok_or_else(|| format!("`\\u{digits}` is no letter"))?);
                    }
                    Some(letter) => text.push(letter),
                    None => return Err("a text has no end".to_owned()),
                },
                Some(letter) => text.push(letter),
                None => return Err("a text has no end".to_owned()),
            }
        }
    }

    /// Reads the letters up to a blank, a bracket or another letter that ends a word; at least one letter.
    fn word(&mut self) -> &'t str {
        let start = self.rest;
        self.next();
        let ends = |letter: char| {
            letter.is_whitespace() || matches!(letter, '(' | ')' | '[' | ']' | '{' | '}' | '"' | ',' | ';')
        };
        self.rest = self.rest.trim_start_matches(|letter| !ends(letter));
        &start[..start.len() - self.rest.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{Dice, Draw};

    fn one(text: &str) -> Edn<'_> {
        read(text).unwrap().remove(0).1
    }

    #[test]
    fn values_are_read_as_they_are_written() {
        let mut operation = one("#jepsen.history.Op{:process 0, :f :cas, :value [1 [\"a\\n\" nil]] ; a comment\n}");
        assert_eq!(operation.take("f"), Some(Edn::Keyword("cas")));
        assert_eq!(operation.take("value").unwrap().text(), "[1 [a\n nil]]");
        assert_eq!(one("#_ 1 #{2 -3.5}").text(), "[2 -3.5]");
        assert_eq!(one(&("#_ 1 ".repeat(1_000_000) + "[1 #_ 2]")).text(), "[1]");
        assert_eq!(read("1\n\n{:a 1}").unwrap().iter().map(|(line, _)| *line).collect::<Vec<_>>(), [1, 3]);
    }

    /// Every text is read or refused: the reader neither hangs nor panics.
    #[test]
    fn any_text_has_an_end() {
        let pieces =
            ["{", "}", "[", "]", "(", ")", "#", "#_", "\"", "\\", ":f", " 1", "nil", ";", "\n", ",", "é", "#x "];
        let mut dice = Dice::new(Draw::of(1).named("edn"));
        let mut read_whole = 0;
        for _ in 0..20_000 {
            let text: String = (0..dice.below(9)).map(|_| pieces[dice.index(pieces.len())]).collect();
            read_whole += u32::from(read(&text).is_ok());
        }
        assert!((1_000..19_000).contains(&read_whole), "both happen often: {read_whole}");
    }

    #[test]
    fn what_is_none_is_refused_with_its_line() {
        for (text, line) in [("{:a}", 1), ("\n[1", 2), ("\"a\n", 2), ("1 )", 1), ("(]", 1), ("#", 1)] {
            match read(text) {
                Err((found, _)) => assert_eq!(found, line, "{text:?}"),
                Ok(values) => assert!(values.is_empty(), "{text:?}: {values:?}"),
            }
        }
        assert!(read(&"[".repeat(100_000)).is_err());
    }
}
