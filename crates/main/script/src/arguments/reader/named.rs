//! Parses the arguments that may come in any order: `jitter 10ms` has a keyword, and `servers=3` has a key. A keyword
//! takes `=` too.

use splitbrain_core::store::Value;

use crate::arguments::reader::{ArgumentReader, FieldReader};
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::words::Word;

impl<'r> ArgumentReader<'r> {
    /// Parses the arguments after a keyword or with a key, in any order, and reports words that are too many.
    pub(super) fn read_with_keywords(&mut self, fields: &mut [FieldReader<'_>]) {
        while !self.read_at_end(fields) {
            if self.read_text_with_key(fields) {
                continue;
            }
            let Some(keyword) = self.next_name() else { break };
            if let Some((key, value)) = keyword.text.split_once('=')
                && let Some(index) = self.command.parameters.iter().position(|known| known.key() == Some(key))
            {
                self.note_key(index, Word::at(keyword.range.start, key));
                if value.is_empty() {
                    self.report_missing_value(&keyword, &self.command.parameters[index]);
                } else {
                    self.read_field(fields, index, &Word::at(keyword.range.end - value.len(), value));
                }
                continue;
            }
            let found = self.command.parameters.iter().position(|known| known.keyword() == Some(keyword.text));
            // After an unknown word the meaning of the others is unknown, so that one report is for all of them.
            let Some(index) = found else { return self.report_surplus(&keyword, &self.remaining_keywords()) };
            if !self.read_after_keyword(fields, index, keyword) {
                return;
            }
        }
        self.report_missing_prerequisites();
    }

    /// Parses the arguments of the form `key=value`, and those after a keyword, in any order.
    pub(super) fn read_with_keys(&mut self, fields: &mut [FieldReader<'_>]) {
        let mut all_keys_known = true;
        loop {
            if self.read_text_with_key(fields) {
                continue;
            }
            let Some(word) = self.next_name() else { break };
            if let Some(index) = self.command.parameters.iter().position(|known| known.keyword() == Some(word.text)) {
                if !self.read_after_keyword(fields, index, word) {
                    return;
                }
                continue;
            }
            let (key, value) = word.text.split_once('=').unwrap_or((word.text, ""));
            let key = Word::at(word.range.start, key);
            let found = self.command.parameters.iter().position(|known| known.key() == Some(key.text));
            let Some(index) = found else {
                self.report_unknown_key(&word, key.text);
                all_keys_known = false;
                continue;
            };
            self.note_key(index, key);
            if value.is_empty() {
                self.report_missing_value(&word, &self.command.parameters[index]);
                self.skip_detached_value(&word);
            } else {
                self.read_field(fields, index, &Word::at(word.range.end - value.len(), value));
            }
        }
        // After an unknown key nothing is reported as missing, since that key may be a mistyped required one.
        if all_keys_known {
            let absent: Vec<_> = self.not_given().filter(|parameter| parameter.key().is_some()).collect();
            self.report_missing(absent);
        }
    }

    /// Returns the next word. Of `keyword=value` it returns the keyword, so that the value is parsed next.
    fn next_name(&mut self) -> Option<Word<'r>> {
        // Even without a further word, parsing finds the comment or the missing parenthesis.
        let Some(word) = self.peek() else { return self.next_word() };
        let parameters = &self.command.parameters;
        let is_keyword = |name: &str| parameters.iter().any(|known| known.keyword() == Some(name));
        self.cut_keyword(&word, is_keyword).or_else(|| self.next_word())
    }

    /// Returns the keyword of a word such as `within=5s`, if it has one. Its value is then parsed next.
    pub(in crate::arguments) fn cut_keyword(
        &mut self,
        word: &Word<'r>,
        is_keyword: impl Fn(&str) -> bool,
    ) -> Option<Word<'r>> {
        let (keyword, _) = word.text.split_once('=').filter(|(keyword, _)| is_keyword(keyword))?;
        self.words.resume_at(word.range.start + keyword.len() + 1);
        Some(Word::at(word.range.start, keyword))
    }

    /// Parses the argument after the keyword of the parameter with this index. Returns whether there is one, and reports it
    /// if not.
    fn read_after_keyword(&mut self, fields: &mut [FieldReader<'_>], index: usize, keyword: Word<'_>) -> bool {
        if let Some(first) = self.parsed.keys[index].clone() {
            self.report_repeated_keyword(&keyword, first);
        }
        let parameter = &self.command.parameters[index];
        let Some(word) = self.next(parameter.syntax) else {
            self.report_missing_after(&keyword, &parameter.shown());
            return false;
        };
        self.read_field(fields, index, &word);
        self.parsed.keys[index] = Some(keyword.range);
        true
    }

    /// Parses a text after its key, if one comes next: `env="A=1 B=2"`. Without quotes the text is one word. Returns
    /// whether there was such a key.
    fn read_text_with_key(&mut self, fields: &mut [FieldReader<'_>]) -> bool {
        let Some(word) = self.peek() else { return false };
        let Some((key, value)) = word.text.split_once('=').filter(|(_, value)| !value.is_empty()) else { return false };
        let is_meant = |known: &Parameter| known.syntax == Syntax::Text && known.key() == Some(key);
        let Some(index) = self.command.parameters.iter().position(is_meant) else { return false };
        self.note_key(index, Word::at(word.range.start, key));
        // Parsing again from the character after `=` lets quotes enclose spaces.
        self.words.at = word.range.start + key.len() + 1;
        let Some(text) = self.next(Syntax::Text) else { return true };
        let unquoted = text.value.clone().unwrap_or_else(|| Value::text(value));
        if unquoted == Value::text("") {
            self.report_missing_value(&Word::at(word.range.start, key), &self.command.parameters[index]);
        } else {
            self.read_field(fields, index, &Word { value: Some(unquoted), ..text });
        }
        true
    }

    /// Parses the text at the end of the line, if one begins here, and reports words after it. Returns whether there
    /// was such a text.
    fn read_at_end(&mut self, fields: &mut [FieldReader<'_>]) -> bool {
        let last = self.command.parameters.iter().position(|parameter| parameter.place == ArgumentPosition::AtEnd);
        let Some(index) = last else { return false };
        if !self.peek().is_some_and(|word| word.text.starts_with('"')) {
            return false;
        }
        if let Some(word) = self.next(Syntax::Text) {
            self.read_field(fields, index, &word);
        }
        if let Some(surplus) = self.next_word() {
            self.report_surplus(&surplus, &[]);
        }
        true
    }

    /// Returns the beginnings of the arguments that may still follow, as usage lines write them.
    fn remaining_keywords(&self) -> Vec<String> {
        let begins = |parameter: &Parameter| match parameter.place {
            ArgumentPosition::AtEnd => Some(parameter.shown()),
            ArgumentPosition::Behind { keyword, .. } => Some(keyword.to_owned()),
            ArgumentPosition::Key(key) => Some(format!("{key}=")),
            ArgumentPosition::InOrder => None,
        };
        self.not_given().filter_map(begins).collect()
    }

    /// Records the place of a parameter's key, and reports a second one.
    fn note_key(&mut self, index: usize, key: Word<'_>) {
        match self.parsed.keys[index].clone() {
            Some(first) => self.report_repeated_keyword(&key, first),
            None => self.parsed.keys[index] = Some(key.range),
        }
    }

    /// Skips the value that a user separated from the key `word` by spaces around the `=`: `servers = 3`. The error
    /// was reported.
    fn skip_detached_value(&mut self, word: &Word<'_>) {
        let mut has_equals_sign = word.text.ends_with('=');
        while let Some(next) = self.peek() {
            let belongs = if has_equals_sign { !next.text.contains('=') } else { next.text.starts_with('=') };
            if !belongs {
                return;
            }
            self.next_word();
            if has_equals_sign || next.text != "=" {
                return;
            }
            has_equals_sign = true;
        }
    }
}
