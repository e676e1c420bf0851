//! Parameters that are chosen from a list of words.

use std::collections::BTreeSet;

use crate::arguments::kind::{ParameterKind, ReadValue};
use crate::arguments::reader::ArgumentReader;
use crate::diagnostic::Diagnostic;
use crate::excerpt::in_backquotes;
use crate::nearest::nearest_choice;
use crate::parameter::Syntax;
use crate::words::Word;

/// The most choices that the first line of an error lists. More are listed in its help.
const CHOICES_IN_MESSAGE: usize = 7;

/// A kind of parameter whose values a script chooses by a word.
pub trait Choices: 'static {
    /// The type of the values. It is `Self`, unless that type belongs to another crate.
    type Chosen: 'static;

    /// Returns the words with their values, in the order in which errors list them.
    fn choices() -> Vec<Choice<Self::Chosen>>;
}

/// A word that can be chosen, the argument that may follow it, and the value that both stand for.
pub struct Choice<T> {
    word: &'static str,
    /// The text for the word and its argument in usage lines: `flip OFFSET`.
    usage: String,
    read: ReadChoice<T>,
}

/// Parses the argument after the word that was chosen.
type ReadChoice<T> = Box<dyn for<'r> Fn(&mut ArgumentReader<'r>, &Word<'r>) -> ReadValue<T>>;

impl<T: 'static> Choice<T> {
    /// Returns a choice that is only a word.
    pub fn word(word: &'static str, value: T) -> Self
    where
        T: Clone,
    {
        let read = move |_: &mut ArgumentReader<'_>, _: &Word<'_>| Some((value.clone(), word.to_owned()));
        Self { word, usage: word.to_owned(), read: Box::new(read) }
    }

    /// Returns a choice that is a word followed by an argument, which usage lines write as `name`.
    pub fn with<K: ParameterKind>(word: &'static str, name: &'static str, make: fn(K::Value) -> T) -> Self {
        let read: ReadChoice<T> = Box::new(move |reader, typed| {
            let Some(following) = reader.next(K::SYNTAX) else {
                reader.report_missing_after(typed, &K::usage(name));
                return None;
            };
            let (value, text) = K::read(reader, name, &following)?;
            Some((make(value), format!("{word} {text}")))
        });
        Self { word, usage: format!("{word} {}", K::usage(name)), read }
    }
}

impl<T: Choices> ParameterKind for T {
    type Value = T::Chosen;
    const SYNTAX: Syntax = Syntax::Choice;

    fn usage(_name: &str) -> String {
        let choices = <Self as ParameterKind>::choices();
        // Choices of several words need parentheses to show where each begins and ends.
        if choices.iter().any(|choice| choice.contains(' ')) {
            format!("({})", choices.join(" | "))
        } else {
            choices.join("|")
        }
    }

    fn choices() -> Vec<String> {
        <T as Choices>::choices().into_iter().map(|choice| choice.usage).collect()
    }

    fn read<'r>(reader: &mut ArgumentReader<'r>, _name: &str, word: &Word<'r>) -> ReadValue<T::Chosen> {
        let choices = <T as Choices>::choices();
        let has_argument = |name: &str| choices.iter().any(|choice| choice.word == name && choice.usage != name);
        let word = &reader.cut_keyword(word, has_argument).unwrap_or_else(|| word.clone());
        match choices.iter().find(|choice| choice.word == word.text) {
            Some(choice) => (choice.read)(reader, word),
            None => {
                reader.report_invalid_choice(&words_of(&choices), word);
                // The words after an unknown choice may belong to it. Among keys, they do only if choices take arguments.
                let has_keys = reader.command.parameters.iter().any(|parameter| parameter.key().is_some());
                if !has_keys || <Self as ParameterKind>::choices().iter().any(|choice| choice.contains(' ')) {
                    reader.skip_rest();
                }
                None
            }
        }
    }
}

/// Several of the words that can be chosen, each at most once, with this separator between them. Their order has a
/// meaning.
pub struct List<T, const SEPARATOR: char>(T);

impl<T: Choices, const SEPARATOR: char> ParameterKind for List<T, SEPARATOR> {
    type Value = Vec<T::Chosen>;
    const SYNTAX: Syntax = if SEPARATOR == ' ' { Syntax::List } else { Syntax::Word };

    fn usage(name: &str) -> String {
        if SEPARATOR == ' ' { format!("{name}...") } else { format!("{name}{SEPARATOR}...") }
    }

    fn read<'r>(reader: &mut ArgumentReader<'r>, _name: &str, word: &Word<'r>) -> ReadValue<Self::Value> {
        let words: Vec<_> = match SEPARATOR {
            ' ' => reader.take_rest(word),
            ',' => reader.comma_separated(word),
            _ => word.split(SEPARATOR).collect(),
        };
        let (found, values): (Vec<_>, Vec<_>) = reader.known_choices::<T>(&words).into_iter().unzip();
        Some((values, found.join(&SEPARATOR.to_string())))
    }
}

/// A set of the words that can be chosen, at least one, separated by commas. Their order has no meaning.
impl<T: Choices<Chosen: Ord>> ParameterKind for BTreeSet<T> {
    type Value = BTreeSet<T::Chosen>;

    fn read<'r>(reader: &mut ArgumentReader<'r>, _name: &str, word: &Word<'r>) -> ReadValue<Self::Value> {
        let words = reader.comma_separated(word);
        let found = reader.known_choices::<T>(&words);
        // The canonical text has the words in the order of the choices, so that equal sets have equal texts.
        let in_order = words_of(&<T as Choices>::choices());
        let written = in_order.into_iter().filter(|choice| found.iter().any(|(word, _)| word == choice));
        let written = written.collect::<Vec<_>>().join(",");
        Some((found.into_iter().map(|(_, value)| value).collect(), written))
    }
}

pub(super) fn words_of<T>(choices: &[Choice<T>]) -> Vec<&'static str> {
    choices.iter().map(|choice| choice.word).collect()
}

impl<'r> ArgumentReader<'r> {
    /// Returns the valid ones of the words, each once, with their values. Reports all others.
    fn known_choices<T: Choices>(&mut self, words: &[Word<'r>]) -> Vec<(&'static str, T::Chosen)> {
        let choices = T::choices();
        let mut found: Vec<(&'static str, T::Chosen)> = Vec::new();
        for word in words {
            match choices.iter().find(|choice| choice.word == word.text) {
                Some(choice) if found.iter().any(|(known, _)| *known == choice.word) => {
                    self.refuse::<()>(word, "is listed twice", "repeated here");
                }
                Some(choice) => {
                    if let Some((value, _)) = (choice.read)(self, word) {
                        found.push((choice.word, value));
                    }
                }
                None => self.report_invalid_choice(&words_of(&choices), word),
            }
        }
        found
    }

    /// Reports a word that is none of the choices.
    pub(super) fn report_invalid_choice(&mut self, choices: &[&'static str], word: &Word<'_>) {
        self.report(word.range.clone(), |reader, place| {
            let meant = nearest_choice(word.text, choices.iter().copied());
            let invalid = format!("invalid argument {} for `{}`", in_backquotes(word.text), reader.typed);
            let expected = format!("expected {}", super::phrases::alternatives(choices.iter().copied()));
            let error = if choices.len() <= CHOICES_IN_MESSAGE {
                Diagnostic::new(format!("{invalid}; {expected}"), place)
            } else {
                Diagnostic::new(invalid, place).help(expected)
            };
            error.label("invalid value").did_you_mean(meant)
        });
    }
}
