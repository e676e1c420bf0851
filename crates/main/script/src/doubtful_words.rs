//! Warnings about keys and values that were probably not meant as they are written: `1;`, `"x"`, a no-break space,
//! a `$name` that nothing replaces. A check after `exit` gets such a warning too.
//!
//! Such keys and values are stored unchanged. There is one warning for each reason, with the first place and the number
//! of further ones.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::input_text::{first_disguised, name_of_disguised};
use splitbrain_core::finding::{Code, Finding};

use crate::directives::leading_name;
use crate::excerpt::in_backquotes;
use crate::names::KnownNames;
use crate::source_line::SourceLine;

/// The warnings about the keys and values of a script.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DoubtfulWords {
    warnings: BTreeMap<Doubt, FirstOccurrence>,
    /// The keys and values whose quotes a line in the courses' syntax has kept.
    kept_quotes: BTreeSet<String>,
}

/// The reason why a word was probably not meant as it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    /// The word ends with a separator of other languages.
    Separator,
    /// The word is in quotes, which have no special meaning there.
    Quotes,
    /// The word has only an opening quote: a space or a comment has ended it.
    OpenQuote,
    /// The word has an invisible character, or a look-alike of a space or a quote.
    Disguised,
    /// The text has a `$` before a name for servers.
    NameOfServers,
    /// The word has a `$name`, but the script has no parameters.
    Undeclared,
    /// The word begins a check after the end of the script.
    SkippedCheck,
}

/// The first word with this reason.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FirstOccurrence {
    line: usize,
    text: String,
    /// The number of further words with this reason.
    more: usize,
}

impl DoubtfulWords {
    /// Checks a key or value.
    pub(super) fn check_datum(&mut self, word: &str, line: &SourceLine<'_>) {
        let Some((doubt, text)) = doubt(word) else { return };
        // In YAML a quote can only be in the text itself: the document's own quotes were removed.
        if line.is_mapped() && matches!(doubt, Doubt::Quotes | Doubt::OpenQuote) {
            return;
        }
        if doubt == Doubt::Quotes {
            self.kept_quotes.insert(word.to_owned());
        }
        self.add(doubt, text, line);
    }

    /// Returns whether an earlier line has taken this word with its quotes.
    pub(super) fn has_kept_quotes(&self, word: &str) -> bool {
        self.kept_quotes.contains(word)
    }

    /// Checks a text in which a `$` may be meant as it is, such as a quoted one, for a `$` before a name for servers.
    pub(super) fn check_server_references(&mut self, text: &str, line: &SourceLine<'_>, known: &KnownNames) {
        let Some(name) = unreplaced_names(text, known).find(|name| known.servers.contains_key(*name)) else { return };
        let warning = format!(
            "`${name}` is not replaced, because `{name}` names servers and has no value; for a value, write `param \
             {name} = VALUE`"
        );
        self.add(Doubt::NameOfServers, warning, line);
    }

    /// Checks a key or value without quotes for any `$name`.
    pub(super) fn check_parameter_references(&mut self, word: &str, line: &SourceLine<'_>, known: &KnownNames) {
        // Names in capitals are left to the shell, and `Outer$Inner` and password hashes such as `$2a$10$abc` are data.
        let is_hash = word.split('$').skip(1).any(|rest| rest.starts_with(|first: char| first.is_ascii_digit()));
        let looks_like_parameter = |name: &str| name.starts_with(char::is_lowercase) && !is_hash;
        let is_doubtful = |name: &&str| known.servers.contains_key(*name) || looks_like_parameter(name);
        match unreplaced_names(word, known).find(is_doubtful) {
            Some(name) if !known.servers.contains_key(name) => {
                let warning = format!(
                    "`${name}` is not replaced, because the script has no such parameter; write `param {name} = \
                     VALUE`, or quote the text to keep it"
                );
                self.add(Doubt::Undeclared, warning, line);
            }
            Some(_) | None => self.check_server_references(word, line, known),
        }
    }

    /// Notes a line with the command `name`, which follows the end of the script on `end_line`.
    pub(super) fn note_skipped_check(&mut self, name: &str, end_line: usize, line: &SourceLine<'_>) {
        let warning =
            format!("`{name}` never runs, because the script ends on line {end_line}; move it up, or comment it out");
        self.add(Doubt::SkippedCheck, warning, line);
    }

    fn add(&mut self, doubt: Doubt, text: String, line: &SourceLine<'_>) {
        let first = FirstOccurrence { line: line.number, text, more: 0 };
        self.warnings.entry(doubt).and_modify(|first| first.more += 1).or_insert(first);
    }

    pub(super) fn change_lines(&mut self, change: impl Fn(usize) -> usize) {
        for warning in self.warnings.values_mut() {
            warning.line = change(warning.line);
        }
    }

    /// Returns the warnings in the order of the script.
    pub fn gaps(&self) -> impl Iterator<Item = Finding> {
        let mut warnings: Vec<_> = self.warnings.values().collect();
        warnings.sort_by_key(|warning| warning.line);
        warnings.into_iter().map(move |FirstOccurrence { line, text, more }| {
            let more = if *more > 0 { format!(" (and {more} more like it)") } else { String::new() };
            Finding::new(Code::DoubtfulWord, format!("{text}{more}")).at(*line)
        })
    }
}

/// Returns the name of each `$name` and `${name}` in a text, unless its author has escaped it.
fn unreplaced_names<'t>(text: &'t str, known: &KnownNames) -> impl Iterator<Item = &'t str> {
    let names = text.split('$').skip(1).map(|rest| leading_name(rest.strip_prefix('{').unwrap_or(rest)));
    // An expansion refuses other names than those in capitals, so these come from `$$name`.
    let is_escaped = |name: &str| known.has_parameters && name.contains(char::is_lowercase);
    names.filter(move |name| !name.is_empty() && !is_escaped(name))
}

/// Returns the reason why a word was probably not meant as it is written, with the text of the warning.
fn doubt(word: &str) -> Option<(Doubt, String)> {
    // Only evaluated for words with a warning, which are rare.
    let stored = || in_backquotes(word);
    if let Some((_, c)) = first_disguised(word) {
        let text = format!("the key or value {} contains {}", stored(), name_of_disguised(c));
        return Some((Doubt::Disguised, text));
    }
    // A single punctuation mark is meant as it is.
    if word.len() <= 1 {
        return None;
    }
    if let Some(last @ (';' | ',')) = word.chars().next_back() {
        return Some((
            Doubt::Separator,
            format!("{} is stored with its trailing `{last}`; arguments are separated by spaces", stored()),
        ));
    }
    let Some(quote @ ('"' | '\'')) = word.chars().next() else { return None };
    if word.ends_with(quote) {
        let advice = if quote == '"' { "; add `quoted` after the last key or value to remove them" } else { "" };
        return Some((Doubt::Quotes, format!("{} is stored with its quotes{advice}", stored())));
    }
    let is_unclosed = quote == '"' && !word[1..].contains(quote);
    if !is_unclosed {
        return None;
    }
    let text = format!(
        "{} has no closing quote, so the opening quote is stored too; if a `#` or `//` comment cut the string \
             short, write the space before the comment as `\\u0020`",
        stored()
    );
    Some((Doubt::OpenQuote, text))
}

/// Returns a word without the quotes around it and the separator after it, which its author may not mean as text.
#[must_use]
pub fn without_punctuation(word: &str) -> &str {
    const QUOTES: [(char, char); 5] =
        [('"', '"'), ('\'', '\''), ('`', '`'), ('\u{201c}', '\u{201d}'), ('\u{2018}', '\u{2019}')];
    let word = word.strip_suffix([';', ',']).filter(|rest| !rest.is_empty()).unwrap_or(word);
    QUOTES.iter().find_map(|(open, close)| word.strip_prefix(*open)?.strip_suffix(*close)).unwrap_or(word)
}
