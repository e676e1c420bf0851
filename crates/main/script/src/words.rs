//! Splits a line into words: `name a b` or `name(a, b)`, with comments and quoted texts.
//!
//! The parser requests words one by one, because only the parameter of a word determines whether quotes are special in
//! it. The first syntax error is kept as the error of the line. Splitting continues after it, so that later words are
//! checked as well.
//!
//! Deliberately missing: the meaning of the words.

use std::ops::Range;

use splitbrain_core::base::input_text::first_disguised;
use splitbrain_core::store::Value;
use splitbrain_core::store::literal::{self, LiteralError, LocatedLiteralError};

use crate::quoting::{begins_comment, read_json_string};
use crate::source_line::SourceLine;
use crate::usage::MUST_FAIL;

/// The beginning of a command in a line, before the command is looked up.
pub(super) struct TypedCommand<'l> {
    pub(super) line: SourceLine<'l>,
    /// The node of the console, if the command is typed at one.
    pub(super) node: Option<Word<'l>>,
    /// The first word of the command's name.
    pub(super) name: Word<'l>,
}

/// Returns the first word of the command that begins at or after the byte `at` of a line. `None` if only a comment or
/// nothing follows.
pub(super) fn command_name(line: &str, at: usize) -> Option<Word<'_>> {
    let start = line.len() - line[at..].trim_start_matches(SPACES).len();
    let rest = &line[start..];
    if rest.is_empty() || begins_comment(rest) {
        return None;
    }
    // `!` is a whole name, even without a space after it.
    if rest.starts_with(MUST_FAIL) {
        return Some(Word::at(start, MUST_FAIL));
    }
    // A parenthesis at the beginning counts as part of the name, which is then unknown. So the line is reported and not
    // taken as empty.
    let first = rest.chars().next().map_or(0, char::len_utf8);
    let length = rest[first..].find([' ', '\t', '(']).map_or(rest.len(), |at| first + at);
    Some(Word::at(start, &rest[..length]))
}

/// One word of a line.
#[derive(Clone, Debug)]
pub struct Word<'l> {
    /// The text of the word in the line, including quotes.
    pub text: &'l str,
    /// The bytes of the word in the line.
    pub range: Range<usize>,
    /// The value of the word, if it was parsed as a quoted text or as a literal and is valid.
    pub value: Option<Value>,
}

impl<'l> Word<'l> {
    /// Returns the word `text`, which begins at the byte `start`.
    pub(super) fn at(start: usize, text: &'l str) -> Self {
        Self { text, range: start..start + text.len(), value: None }
    }

    /// Returns whether the word is this keyword, alone or with `=` and a value.
    pub(super) fn is_keyword(&self, keyword: &str) -> bool {
        self.text.split('=').next() == Some(keyword)
    }

    /// Splits the word at a separator. Each part is a word with its place in the line.
    pub(super) fn split(&self, separator: char) -> impl Iterator<Item = Self> + use<'l> {
        let mut start = self.range.start;
        self.text.split(separator).map(move |text| {
            let part = Self::at(start, text);
            start = part.range.end + separator.len_utf8();
            part
        })
    }
}

/// The syntax in which the next word is parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WordForm {
    /// A word without special characters: a quote is a character like any other.
    Plain,
    /// A text in double quotes, or a plain word if it does not begin with a quote.
    Text,
    /// A JSON string, or a plain word if it does not begin with a quote.
    Json,
    /// A Python literal, or a word without quotes, which stands for its own text.
    Literal,
}

/// A syntax error of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WordError {
    /// `put (2, a, 1)`
    SpaceBeforeParenthesis,
    /// `put(2, a, 1`
    MissingParenthesis,
    /// `put(2, a, 1) 4`
    SurplusAfterParenthesis,
    /// `put(2, , 1)`
    MissingWord,
    /// `put(2 a, 1)`
    MissingComma,
    /// `run "a`
    MissingQuote,
    /// `run "a"b`
    MissingSpace,
    /// `run "\a"`
    UnknownEscape,
    /// `put 'a', 1`, `put a = 1` or `put it's 1` at a console: a mark that does not separate words, and is only allowed
    /// in quotes.
    Mark(char),
    /// An invalid literal.
    Literal(LiteralError),
}

/// Splits the line after the command's name into words, one at a time.
#[derive(Clone, Debug)]
pub(super) struct Words<'l> {
    line: &'l str,
    /// The byte after the last word. A caller may set it back into that word, so that the rest of the word is returned
    /// next.
    pub(super) at: usize,
    form: Form,
    /// The end of the last word, or of the name if there was no word yet.
    pub(super) end: usize,
    /// Whether a word began with a quote that has no special meaning there.
    pub(super) saw_ordinary_quote: bool,
    /// Whether the line has ended before the closing quote of a text.
    pub(super) ends_in_quotes: bool,
    /// The first syntax error, with its place in the line.
    pub(super) error: Option<(WordError, Range<usize>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Spaces separate the words.
    Plain,
    /// Commas separate the words, in parentheses. The last token was the opening parenthesis or a word.
    List,
    /// Commas separate the words, in parentheses. The last token was a comma, so that a word must follow.
    ListAfterComma,
    /// No more words: the parenthesis was closed, or should have been.
    Closed,
}

impl<'l> Words<'l> {
    /// Returns the words after the name `head`. `parenthesis` is the meaning of a parenthesis that follows the name
    /// after a space.
    pub(super) fn after(line: &'l str, head: &Word<'_>, parenthesis: SeparateParenthesis) -> Self {
        let end = head.range.end;
        let mut words = Self {
            line,
            at: end,
            form: Form::Plain,
            end,
            saw_ordinary_quote: false,
            ends_in_quotes: false,
            error: None,
        };
        let touches_name = words.rest().starts_with('(');
        words.skip_spaces();
        if words.rest().starts_with('(') && (touches_name || parenthesis == SeparateParenthesis::Error) {
            if !touches_name {
                words.record_error(WordError::SpaceBeforeParenthesis, words.at..words.at + 1);
            }
            words.at += 1;
            words.form = Form::List;
        }
        words
    }

    /// Returns the next word, parsed in this syntax.
    pub(super) fn next(&mut self, form: WordForm) -> Option<Word<'l>> {
        match self.form {
            Form::Plain => {
                self.skip_spaces();
                if self.at_end() { None } else { Some(self.take(form)) }
            }
            Form::List | Form::ListAfterComma => self.next_listed(form),
            Form::Closed => None,
        }
    }

    /// Returns whether spaces separate the words, and not commas in parentheses.
    pub(super) fn are_plain(&self) -> bool {
        self.form == Form::Plain
    }

    /// Continues at a byte of the next or the last word. A list that the last word has closed is open again.
    pub(super) fn resume_at(&mut self, at: usize) {
        self.at = at;
        if self.form == Form::Closed {
            self.form = Form::List;
        }
    }

    /// Returns the byte at which the comment after the last word begins, if there is one. Only valid when no word is
    /// left.
    pub(super) fn comment(&self) -> Option<usize> {
        begins_comment(self.rest()).then_some(self.at)
    }

    /// Returns the byte at which a comment begins after the name `head`, if the syntax of the arguments is unknown.
    pub(super) fn comment_after(line: &'l str, head: &Word<'_>) -> Option<usize> {
        let mut words = Self::after(line, head, SeparateParenthesis::Word);
        while words.next(WordForm::Text).is_some() {}
        words.comment()
    }

    /// Skips all words of a command whose arguments may be quoted texts, also after a key: `env="A=1 B=2"`.
    pub(super) fn skip_texts(&mut self) {
        while let Some(word) = self.clone().next(WordForm::Plain) {
            if let Some((key, value)) = word.text.split_once('=')
                && !key.starts_with('"')
                && value.starts_with('"')
            {
                self.at = word.range.end - value.len();
            }
            self.next(WordForm::Text);
        }
        // This skips the spaces before a comment.
        self.next(WordForm::Plain);
    }

    /// Returns the next word in parentheses, and skips the separator after it.
    fn next_listed(&mut self, form: WordForm) -> Option<Word<'l>> {
        loop {
            self.skip_spaces();
            if self.at_end() {
                self.record_error(WordError::MissingParenthesis, self.end..self.end);
                self.form = Form::Closed;
                return None;
            }
            let here = self.at..self.at + 1;
            if self.rest().starts_with(')') {
                if self.form == Form::ListAfterComma {
                    self.record_error(WordError::MissingWord, here);
                }
                self.close();
                return None;
            }
            if !self.rest().starts_with(',') {
                let word = self.take(form);
                // An invalid literal takes the rest of the line and closes the list.
                if self.form != Form::Closed {
                    self.take_separator();
                }
                return Some(word);
            }
            // A comma without a word before it: the word after it is returned all the same.
            self.record_error(WordError::MissingWord, here);
            self.at += 1;
            self.form = Form::ListAfterComma;
        }
    }

    /// Skips the comma or parenthesis that must follow a word in parentheses.
    fn take_separator(&mut self) {
        self.form = Form::List;
        self.skip_spaces();
        if self.rest().starts_with(',') {
            self.at += 1;
            self.form = Form::ListAfterComma;
        } else if self.rest().starts_with(')') {
            self.close();
        } else if !self.at_end() {
            self.record_error(WordError::MissingComma, self.at..self.at + self.word_length());
        }
    }

    /// Skips the closing parenthesis. Only a comment may follow, after a space.
    fn close(&mut self) {
        self.at += 1;
        self.form = Form::Closed;
        let after = self.at;
        self.skip_spaces();
        let glued = self.at == after && !self.rest().is_empty();
        if glued || !self.at_end() {
            self.record_error(WordError::SurplusAfterParenthesis, self.at..self.line.trim_end_matches(SPACES).len());
        }
    }

    /// Parses the word that begins here.
    fn take(&mut self, form: WordForm) -> Word<'l> {
        let start = self.at;
        let opens = self.rest().starts_with('"');
        let value = match form {
            WordForm::Literal => self.take_literal(),
            WordForm::Text if opens => Some(Value::text(&self.take_quoted())),
            WordForm::Json if opens => Some(Value::text(&self.take_json())),
            WordForm::Text | WordForm::Json | WordForm::Plain => {
                self.saw_ordinary_quote |= opens;
                None
            }
        };
        // The rest of the word: all of it if it is plain, otherwise the characters that touch the closing quote or the
        // literal.
        let glued = match self.rest().chars().next() {
            Some(mark) if value.is_some() && form == WordForm::Literal => self.note_glued(mark, start),
            _ => self.word_length(),
        };
        if value.is_some() && form != WordForm::Literal && glued > 0 {
            self.record_error(WordError::MissingSpace, self.at..self.at + glued);
        }
        self.at += glued;
        self.end = self.at;
        Word { text: &self.line[start..self.at], range: start..self.at, value }
    }

    /// Parses the literal that begins here, which may contain spaces, commas and parentheses. A word that is no literal
    /// is a text, up to the first character that has a meaning in literals.
    fn take_literal(&mut self) -> Option<Value> {
        let start = self.at;
        let word = &self.rest()[..self.word_length()];
        let word = word.find(MARKS_OF_LITERALS).map_or(word, |end| &word[..end]).trim_end_matches(SEPARATORS);
        // A typographic quote or a no-break space in a word is probably an error, and not part of the text.
        let may_be_text = !word.is_empty() && first_disguised(word).is_none();
        let (error, range) = match literal::read(self.rest()) {
            // A literal that is only the beginning of a word is none: `1a` is a text.
            Ok((literal, length)) if length >= word.len() || !may_be_text => {
                self.at += length;
                return Some(literal.value());
            }
            Err(LocatedLiteralError { error, range }) if !may_be_text || !error.may_be_text() => (error, range),
            Ok(_) | Err(_) => {
                self.at += word.len();
                return Some(Value::text(word));
            }
        };
        let error = match error {
            LiteralError::UnexpectedCharacter(mark) if self.are_plain() && SEPARATORS.contains(&mark) => {
                WordError::Mark(mark)
            }
            error => WordError::Literal(error),
        };
        self.record_error(error, start + range.start..start + range.end);
        // The end of an invalid literal is unknown, so nothing after it can be parsed.
        self.at = self.line.trim_end_matches(SPACES).len();
        self.form = Form::Closed;
        None
    }

    /// Reports `mark` and the characters after it that touch the key or value that begins at the byte `start`. Returns
    /// their length in bytes.
    fn note_glued(&mut self, mark: char, start: usize) -> usize {
        let here = self.at;
        let length = self.word_length();
        let is_separator = SEPARATORS.contains(&mark);
        // In parentheses, a wrong separator is reported by `take_separator`.
        if length == 0 || is_separator && !self.are_plain() {
            return 0;
        }
        let is_in_word = MARKS_OF_LITERALS.contains(&mark) && !self.line[start..].starts_with(MARKS_OF_LITERALS);
        if is_separator || is_in_word {
            self.record_error(WordError::Mark(mark), here..here + mark.len_utf8());
        } else {
            self.record_error(WordError::Literal(LiteralError::TrailingText), here..here + length);
        }
        length
    }

    /// Returns the length of the word from here, in bytes.
    fn word_length(&self) -> usize {
        let end = if self.are_plain() { self.rest().find(SPACES) } else { self.rest().find([' ', '\t', ',', ')']) };
        end.unwrap_or(self.rest().len())
    }

    /// Parses the JSON string that begins here.
    fn take_json(&mut self) -> String {
        let Some((text, length)) = read_json_string(self.rest()) else { return self.take_quoted() };
        self.at += length;
        text
    }

    /// Parses the quoted text that begins here, up to the next quote that is not escaped.
    fn take_quoted(&mut self) -> String {
        let start = self.at;
        let mut text = String::new();
        let mut characters = self.line[start + 1..].char_indices().map(|(at, c)| (start + 1 + at, c));
        while let Some((at, c)) = characters.next() {
            match c {
                '"' => {
                    self.at = at + 1;
                    return text;
                }
                '\\' => match characters.next() {
                    Some((_, escaped @ ('"' | '\\'))) => text.push(escaped),
                    // Most languages give these a meaning, so they are ambiguous.
                    Some((after, 'n' | 'r' | 't' | 'u' | 'x' | '0')) => {
                        self.record_error(WordError::UnknownEscape, at..after + 1);
                    }
                    Some((_, other)) => text.extend(['\\', other]),
                    // A backslash at the end of the line: the missing quote is reported below.
                    None => {}
                },
                other => text.push(other),
            }
        }
        self.at = self.line.len();
        self.ends_in_quotes = true;
        self.record_error(WordError::MissingQuote, start..self.line.trim_end_matches(SPACES).len());
        text
    }

    /// Returns whether only a comment or nothing follows. Only valid at the beginning of a word, since `a#b` has no
    /// comment.
    fn at_end(&self) -> bool {
        self.rest().is_empty() || begins_comment(self.rest())
    }

    fn skip_spaces(&mut self) {
        self.at = self.line.len() - self.rest().trim_start_matches(SPACES).len();
    }

    fn rest(&self) -> &'l str {
        &self.line[self.at..]
    }

    /// Records a syntax error, unless there was one before. Later errors are often a consequence of the first.
    fn record_error(&mut self, error: WordError, range: Range<usize>) {
        self.error.get_or_insert((error, range));
    }
}

/// The meaning of a parenthesis that follows the command's name after a space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SeparateParenthesis {
    /// The parenthesis begins a word, since a key or value may begin with one.
    Word,
    /// The parenthesis begins the list of arguments, and the space before it is an error.
    Error,
}

/// The characters that users of other languages write between words or after the last one.
pub(super) const SEPARATORS: [char; 4] = [',', ';', ':', '='];
/// The characters that a text at a console can only contain in quotes.
const MARKS_OF_LITERALS: [char; 9] = ['\'', '"', ',', '(', ')', '[', ']', '{', '}'];

/// Returns whether one pair of parentheses encloses the whole text, except for a comment after it.
pub(super) fn is_in_parentheses(text: &str) -> bool {
    let text = text.trim_start_matches(SPACES);
    if !text.starts_with('(') {
        return false;
    }
    let mut at = 0;
    let mut depth = 0_usize;
    while let Some(c) = text[at..].chars().next() {
        let mut length = c.len_utf8();
        match c {
            '\'' | '"' => match literal::read(&text[at..]) {
                // Parentheses in quotes do not count.
                Ok((_, quoted)) => length = quoted,
                Err(_) => return false,
            },
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        at += length;
        if depth == 0 {
            let rest = text[at..].trim_start_matches(SPACES);
            return rest.is_empty() || begins_comment(rest);
        }
    }
    false
}

/// Returns the first `;` or `&&` that is neither in quotes nor in a comment. Other languages separate commands by
/// these.
pub(super) fn command_separator(line: &str) -> Option<Range<usize>> {
    let mut quote = None;
    let mut before = ' ';
    for (at, c) in line.char_indices() {
        // A quote only opens a text at the beginning of a word: `it's` has none.
        let begins_word = [' ', '\t', '(', ',', '[', '{', ':'].contains(&before);
        before = c;
        match quote {
            Some(open) if c == open => quote = None,
            Some(_) => {}
            None if begins_word && begins_comment(&line[at..]) => return None,
            None if begins_word && ['"', '\''].contains(&c) => quote = Some(c),
            None => {
                if let Some(mark) = [";", "&&"].into_iter().find(|mark| line[at..].starts_with(mark)) {
                    return Some(at..at + mark.len());
                }
            }
        }
    }
    None
}

/// The characters that separate words.
pub(super) const SPACES: [char; 2] = [' ', '\t'];
