//! Reads a literal: decides what kind begins at a position, and reads the members between brackets.

use std::collections::BTreeMap;

use crate::base::limits;
use crate::store::literal::error::{LiteralError, LocatedLiteralError};
use crate::store::literal::{Literal, numbers, texts};

/// Reads the literal at the beginning of `text`, and returns it with its length in bytes. The rest of the text is
/// ignored.
///
/// # Errors
/// If there is no valid literal. The error has its position.
pub fn read(text: &str) -> Result<(Literal, usize), LocatedLiteralError> {
    let mut reader = Reader { text, at: 0, depth: 0 };
    let literal = reader.literal()?;
    Ok((literal, reader.at))
}

struct Reader<'t> {
    text: &'t str,
    at: usize,
    depth: usize,
}

/// A member between braces, of a set or a dict.
enum Member {
    Single(Literal),
    Pair(Literal, Literal),
}

impl<'t> Reader<'t> {
    fn literal(&mut self) -> Result<Literal, LocatedLiteralError> {
        let start = self.at;
        let Some(first) = self.peek() else { return LocatedLiteralError::new(LiteralError::Missing, start..start) };
        match first {
            '\'' | '"' => self.take(texts::read),
            '0'..='9' | '.' | '+' | '-' => self.take(numbers::read),
            '(' => self.within(Self::tuple),
            '[' => self.within(|reader, open| Ok(Literal::List(reader.members(open, ']')?.0))),
            '{' => self.within(Self::braces),
            c if c.is_alphabetic() || c == '_' => self.word(),
            other => {
                LocatedLiteralError::new(LiteralError::UnexpectedCharacter(other), start..start + other.len_utf8())
            }
        }
    }

    /// Reads a literal with `read`, and continues after it.
    fn take(
        &mut self,
        read: impl FnOnce(&'t str, usize) -> Result<(Literal, usize), LocatedLiteralError>,
    ) -> Result<Literal, LocatedLiteralError> {
        let (literal, end) = read(self.text, self.at)?;
        self.at = end;
        Ok(literal)
    }

    /// Reads `None`, `True`, `False`, `set()`, or a string with a prefix before its quote.
    fn word(&mut self) -> Result<Literal, LocatedLiteralError> {
        let start = self.at;
        let rest = self.rest();
        let length = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        let (word, behind) = rest.split_at(length);
        // Python's prefixes, such as `r` and `rb`, have at most two letters.
        if behind.starts_with(['\'', '"']) && length <= 2 {
            return self.take(texts::read_prefixed);
        }
        self.at += length;
        match word {
            "None" => Ok(Literal::None),
            "True" => Ok(Literal::Boolean(true)),
            "False" => Ok(Literal::Boolean(false)),
            // `{}` is an empty dict, so this call is the only way to write an empty set.
            "set" if behind.starts_with("()") => {
                self.at += 2;
                Ok(Literal::Set(Vec::new()))
            }
            _ => LocatedLiteralError::new(LiteralError::BareName(word.to_owned()), start..self.at),
        }
    }

    /// Reads the members within the bracket at this position, one level deeper.
    fn within(
        &mut self,
        read: impl FnOnce(&mut Self, usize) -> Result<Literal, LocatedLiteralError>,
    ) -> Result<Literal, LocatedLiteralError> {
        let open = self.at;
        // The reader is recursive. Without a limit, a long text could overflow the stack.
        if self.depth == limits::LITERAL_DEPTH {
            return LocatedLiteralError::new(LiteralError::TooDeeplyNested, open..open + 1);
        }
        self.depth += 1;
        self.at += 1;
        let literal = read(self, open);
        self.depth -= 1;
        literal
    }

    /// Reads a tuple. A single literal without a comma is not a tuple, but only in parentheses.
    fn tuple(&mut self, open: usize) -> Result<Literal, LocatedLiteralError> {
        let (mut members, ends_with_comma) = self.members(open, ')')?;
        match members.pop() {
            Some(only) if members.is_empty() && !ends_with_comma => Ok(only),
            last => {
                members.extend(last);
                Ok(Literal::Tuple(members))
            }
        }
    }

    /// Reads all members up to the closing bracket. Returns them, and whether a comma precedes the bracket.
    fn members(&mut self, open: usize, close: char) -> Result<(Vec<Literal>, bool), LocatedLiteralError> {
        let mut members = Vec::new();
        let mut after_comma = false;
        while !self.closes(open, close)? {
            members.push(self.literal()?);
            after_comma = self.separator(open, close)?;
        }
        Ok((members, after_comma))
    }

    /// Reads a dict or a set. The first member determines which.
    fn braces(&mut self, open: usize) -> Result<Literal, LocatedLiteralError> {
        let (mut pairs, mut members): (Unique<(Literal, Literal)>, Unique<Literal>) = Default::default();
        while !self.closes(open, '}')? {
            let start = self.at;
            let (identity, member) = self.member()?;
            let here = start..self.at;
            match member {
                Member::Single(_) if !pairs.items.is_empty() => {
                    return LocatedLiteralError::new(LiteralError::MissingColon, here);
                }
                Member::Pair(..) if !members.items.is_empty() => {
                    return LocatedLiteralError::new(LiteralError::SetMemberWithValue, here);
                }
                // The first of several equal members stays, as in Python.
                Member::Single(member) => drop(members.place(identity, || member)),
                Member::Pair(key, value) => {
                    // A repeated key stays as it was first written, and has the last value, as in Python.
                    if let Some(known) = pairs.place(identity, || (key, value.clone())) {
                        known.1 = value;
                    }
                }
            }
            self.separator(open, '}')?;
        }
        // Empty braces are a dict.
        if members.items.is_empty() {
            return Ok(Literal::Dictionary(pairs.items));
        }
        // A fixed order makes equal sets print alike.
        members.items.sort_by_cached_key(Literal::value);
        Ok(Literal::Set(members.items))
    }

    /// Reads a member of a set, or a key of a dict with its value. Returns it with the identity by which Python
    /// compares it.
    fn member(&mut self) -> Result<(String, Member), LocatedLiteralError> {
        let start = self.at;
        let first = self.literal()?;
        let Some(identity) = first.identity() else {
            return LocatedLiteralError::new(LiteralError::Unhashable, start..self.at);
        };
        self.skip_blanks();
        if self.peek() != Some(':') {
            return Ok((identity, Member::Single(first)));
        }
        self.at += 1;
        self.skip_blanks();
        Ok((identity, Member::Pair(first, self.literal()?)))
    }

    /// Skips the closing bracket, if it is at this position. Returns whether it was.
    fn closes(&mut self, open: usize, close: char) -> Result<bool, LocatedLiteralError> {
        self.skip_blanks();
        match self.peek() {
            None => LocatedLiteralError::new(LiteralError::UnclosedBracket(close), open..open + 1),
            Some(c) if c == close => {
                self.at += 1;
                Ok(true)
            }
            Some(_) => Ok(false),
        }
    }

    /// Skips the comma after a member. Returns whether there was one: the last member may have none.
    fn separator(&mut self, open: usize, close: char) -> Result<bool, LocatedLiteralError> {
        self.skip_blanks();
        match self.peek() {
            None => LocatedLiteralError::new(LiteralError::UnclosedBracket(close), open..open + 1),
            Some(',') => {
                self.at += 1;
                Ok(true)
            }
            Some(c) if c == close => Ok(false),
            Some(c) => LocatedLiteralError::new(LiteralError::MissingComma, self.at..self.at + c.len_utf8()),
        }
    }

    fn skip_blanks(&mut self) {
        self.at = self.text.len() - self.rest().trim_start_matches([' ', '\t']).len();
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }
}

/// Items in the order in which they were added, without duplicates.
struct Unique<T> {
    items: Vec<T>,
    places: BTreeMap<String, usize>,
}

impl<T> Default for Unique<T> {
    fn default() -> Self {
        Self { items: Vec::new(), places: BTreeMap::new() }
    }
}

impl<T> Unique<T> {
    /// Adds an item, unless there is one with this identity already. Returns that one.
    fn place(&mut self, identity: String, make: impl FnOnce() -> T) -> Option<&mut T> {
        match self.places.entry(identity) {
            std::collections::btree_map::Entry::Occupied(known) => Some(&mut self.items[*known.get()]),
            std::collections::btree_map::Entry::Vacant(free) => {
                free.insert(self.items.len());
                self.items.push(make());
                None
            }
        }
    }
}
