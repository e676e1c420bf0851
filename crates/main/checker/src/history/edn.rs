//! Parses EDN, the notation of Clojure's data: <https://github.com/edn-format/edn>.
//!
//! Only the structure is parsed here. `value.rs` interprets tokens when a checker needs them, because the exceptions
//! and nemesis values in a history contain printed Java objects that are not valid EDN.

/// How deep values may be nested. Reading is recursive, and must not exhaust the stack.
const MAX_DEPTH: usize = 64;

/// An element of an EDN text. Each `&str` is a slice of that text, which gives the position for errors.
#[derive(Clone, Debug)]
pub(super) enum Edn<'t> {
    Nil,
    /// A keyword such as `:read`, without its colon.
    Keyword(&'t str),
    /// A string without its quotes. Escapes are not resolved.
    Text(&'t str),
    /// A number, a boolean, a symbol, a character, or an invalid token.
    Token(&'t str),
    /// A list or a vector, which are equal if their items are.
    List(Vec<Self>),
    /// A set, with its opening bracket.
    Set(&'t str, Box<[Self]>),
    /// A map, with its opening bracket.
    Map(&'t str, Box<[(Self, Self)]>),
    /// A tag without its `#`, and its element. The tag of `#:ns{…}` is `:ns`, and that of a regular expression is
    /// empty.
    Tagged(&'t str, Box<Self>),
}

/// An error in an EDN text.
#[derive(Debug)]
pub(super) struct EdnError<'t> {
    /// A slice of the text that begins at the error.
    pub at: &'t str,
    pub reason: String,
}

impl<'t> EdnError<'t> {
    pub fn new(at: &'t str, reason: impl Into<String>) -> Self {
        Self { at, reason: reason.into() }
    }
}

/// Reads the elements of a string one by one.
pub(super) struct Reader<'t> {
    /// The text that was not read yet.
    pub rest: &'t str,
    /// The items of all collections that are open. When one closes, its size is known.
    items: Vec<Edn<'t>>,
}

impl<'t> Reader<'t> {
    pub fn new(text: &'t str) -> Self {
        Self { rest: text, items: Vec::new() }
    }

    /// Reads the next element. Returns `None` at the end of the text, and before a closing bracket.
    pub fn element(&mut self) -> Result<Option<Edn<'t>>, EdnError<'t>> {
        self.nested_element(0)
    }

    /// Skips whitespace, commas, comments and discarded elements.
    pub fn skip_ignored(&mut self) -> Result<(), EdnError<'t>> {
        self.skip_nested(0)
    }

    /// Reads the bracket `end`, which must close the collection that begins at `start`.
    pub fn close(&mut self, start: &'t str, end: char) -> Result<(), EdnError<'t>> {
        match self.rest.chars().next() {
            Some(found) if found == end => self.take(1),
            Some(found) => return Err(EdnError::new(self.rest, format!("expected `{end}`, found `{found}`"))),
            None => return Err(EdnError::new(start, format!("this bracket has no closing `{end}`"))),
        };
        Ok(())
    }

    /// Consumes and returns the next bytes.
    pub fn take(&mut self, bytes: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        taken
    }

    fn skip_nested(&mut self, depth: usize) -> Result<(), EdnError<'t>> {
        if depth > MAX_DEPTH {
            return Err(EdnError::new(self.rest, format!("values are nested more than {MAX_DEPTH} levels deep")));
        }
        loop {
            let spaces = self.rest.bytes().take_while(|byte| matches!(byte, b' ' | b',' | b'\n')).count();
            self.take(spaces);
            // Fast path: nearly always an element follows, and no UTF-8 has to be decoded.
            let starts_element = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b';' | b'#');
            if self.rest.bytes().next().is_none_or(starts_element) {
                return Ok(());
            }
            self.rest = self.rest.trim_start_matches(is_separator);
            if self.rest.starts_with(';') {
                self.take(self.rest.find('\n').unwrap_or(self.rest.len()));
            } else if self.rest.starts_with("#_") {
                // `#_` discards the next element.
                let mark = self.take(2);
                self.operand(mark, depth)?;
            } else {
                return Ok(());
            }
        }
    }

    fn nested_element(&mut self, depth: usize) -> Result<Option<Edn<'t>>, EdnError<'t>> {
        self.skip_nested(depth)?;
        Ok(Some(match self.rest.as_bytes() {
            [] | [b')' | b']' | b'}', ..] => return Ok(None),
            [b'(', ..] => self.list(')', depth)?,
            [b'[', ..] => self.list(']', depth)?,
            [b'{', ..] => self.map(depth)?,
            [b'"', ..] => self.string()?,
            [b'\\', ..] => self.character(),
            [b'#', b'{', ..] => self.set(depth)?,
            [b'#', b'"', ..] => self.regex()?,
            // `##Inf` and the var `#'name` are single tokens.
            [b'#', b'#' | b'\'', ..] => Edn::Token(self.token()),
            [b'#', ..] => {
                let tag = self.token();
                Edn::Tagged(&tag[1..], Box::new(self.operand(tag, depth)?))
            }
            _ => match self.token() {
                "nil" => Edn::Nil,
                token => token.strip_prefix(':').map_or(Edn::Token(token), Edn::Keyword),
            },
        }))
    }

    /// Reads the element that must follow a tag or `#_`.
    fn operand(&mut self, mark: &'t str, depth: usize) -> Result<Edn<'t>, EdnError<'t>> {
        self.nested_element(depth + 1)?.ok_or_else(|| EdnError::new(mark, "a value is missing after this tag"))
    }

    /// Reads a collection whose opening bracket has `opening` bytes. Returns that bracket and the items.
    fn collection(
        &mut self,
        opening: usize,
        end: char,
        depth: usize,
    ) -> Result<(&'t str, std::vec::Drain<'_, Edn<'t>>), EdnError<'t>> {
        let start = self.take(opening);
        let first = self.items.len();
        while let Some(item) = self.nested_element(depth + 1)? {
            self.items.push(item);
        }
        self.close(start, end)?;
        Ok((start, self.items.drain(first..)))
    }

    fn list(&mut self, end: char, depth: usize) -> Result<Edn<'t>, EdnError<'t>> {
        let (_, items) = self.collection(1, end, depth)?;
        Ok(Edn::List(items.collect()))
    }

    fn set(&mut self, depth: usize) -> Result<Edn<'t>, EdnError<'t>> {
        let (start, items) = self.collection("#{".len(), '}', depth)?;
        Ok(Edn::Set(start, items.collect()))
    }

    fn regex(&mut self) -> Result<Edn<'t>, EdnError<'t>> {
        // Even an empty tag must be a slice of the input, because errors take their position from it.
        let empty_tag = &self.take(1)[1..];
        let pattern = self.string()?;
        Ok(Edn::Tagged(empty_tag, Box::new(pattern)))
    }

    fn map(&mut self, depth: usize) -> Result<Edn<'t>, EdnError<'t>> {
        let (start, mut items) = self.collection(1, '}', depth)?;
        if items.len() % 2 != 0 {
            return Err(EdnError::new(start, "this map has a key without a value"));
        }
        let mut pairs = Vec::with_capacity(items.len() / 2);
        while let (Some(key), Some(value)) = (items.next(), items.next()) {
            pairs.push((key, value));
        }
        Ok(Edn::Map(start, pairs.into()))
    }

    fn string(&mut self) -> Result<Edn<'t>, EdnError<'t>> {
        let mut end = 1;
        while let Some(found) = self.rest.as_bytes().get(end..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
            end += found;
            if self.rest.as_bytes()[end] == b'"' {
                let quoted = self.take(end + 1);
                return Ok(Edn::Text(&quoted[1..end]));
            }
            // The byte after a backslash cannot close the string.
            end += 2;
        }
        Err(EdnError::new(self.rest, "this string has no closing quote"))
    }

    /// Reads a character such as `\a` or `\newline`. The first one after the backslash may be a delimiter: `\(`.
    fn character(&mut self) -> Edn<'t> {
        let delimiter = self.rest.char_indices().skip(2).find(|(_, c)| !c.is_alphanumeric());
        let length = delimiter.map_or(self.rest.len(), |(offset, _)| offset);
        Edn::Token(self.take(length))
    }

    fn token(&mut self) -> &'t str {
        let ends = |c| is_separator(c) || matches!(c, '(' | ')' | '[' | ']' | '{' | '}' | '"' | ';');
        // Names and numbers are skipped without decoding them.
        let plain = self.rest.bytes().take_while(|byte| matches!(byte, b'-'..=b':' | b'a'..=b'z')).count();
        let length = match self.rest[plain..].find(ends) {
            Some(offset) => plain + offset,
            None => self.rest.len(),
        };
        self.take(length)
    }
}

/// Returns whether a character separates elements. A byte order mark does, because concatenated files have several.
fn is_separator(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | '\u{feff}')
}

/// Returns the line and the column, both from 1, at which a slice of `text` begins.
pub(super) fn position(text: &str, slice: &str) -> (u64, usize) {
    let offset = slice.as_ptr().addr() - text.as_ptr().addr();
    let before = &text[..offset];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let line = 1 + line_breaks(before);
    let column = 1 + before[line_start..].chars().count();
    (line, column)
}

pub(super) fn line_breaks(text: &str) -> u64 {
    memchr::memchr_iter(b'\n', text.as_bytes()).count() as u64
}
