//! Reads a literal: decides what kind begins at a position, and reads the members between brackets.

use std::collections::BTreeMap;

use crate::base::limits;
use crate::store::literal::error::{LiteralError, LocatedLiteralError};
use crate::store::literal::{Literal, numbers, strings};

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

impl<'t> Reader<'t> {
    fn literal(&mut self) -> Result<Literal, LocatedLiteralError> {
        let start = self.at;
        let Some(first) = self.peek() else { return Err(LiteralError::Missing.at(start..start)) };
        match first {
            '\'' | '"' => self.take(strings::read),
            '0'..='9' | '.' | '+' | '-' => self.take(numbers::read),
            '(' => self.within(Self::tuple),
            '[' => self.within(Self::list),
            '{' => self.within(Self::braces),
            c if c.is_alphabetic() || c == '_' => self.word(),
            other => Err(LiteralError::UnexpectedCharacter(other).at(start..start + other.len_utf8())),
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
        let (word, after) = rest.split_at(length);
        // Python's prefixes, such as `r` and `rb`, have at most two letters.
        if after.starts_with(['\'', '"']) && length <= 2 {
            return self.take(strings::read_prefixed);
        }
        self.at += length;
        match word {
            "None" => Ok(Literal::None),
            "True" => Ok(Literal::Boolean(true)),
            "False" => Ok(Literal::Boolean(false)),
            // `{}` is an empty dict, so this call is the only way to write an empty set.
            "set" if after.starts_with("()") => {
                self.at += 2;
                Ok(Literal::Set(Vec::new()))
            }
            _ => Err(LiteralError::BareName(word.to_owned()).at(start..self.at)),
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
            return Err(LiteralError::TooDeeplyNested.at(open..open + 1));
        }
        self.depth += 1;
        self.at += 1;
        let literal = read(self, open);
        self.depth -= 1;
        literal
    }

    fn list(&mut self, open: usize) -> Result<Literal, LocatedLiteralError> {
        let (members, _ends_with_comma) = self.members(open, ']')?;
        Ok(Literal::List(members))
    }

    /// Reads a tuple. A single literal without a comma is not a tuple, but only in parentheses.
    fn tuple(&mut self, open: usize) -> Result<Literal, LocatedLiteralError> {
        let (mut members, ends_with_comma) = self.members(open, ')')?;
        Ok(if members.len() == 1 && !ends_with_comma { members.remove(0) } else { Literal::Tuple(members) })
    }

    /// Reads all members up to the closing bracket. Returns them, and whether a comma precedes the bracket.
    fn members(&mut self, open: usize, close: char) -> Result<(Vec<Literal>, bool), LocatedLiteralError> {
        let mut members = Vec::new();
        let mut after_comma = false;
        while !self.skip_closing(open, close)? {
            members.push(self.literal()?);
            after_comma = self.skip_comma(open, close)?;
        }
        Ok((members, after_comma))
    }

    /// Reads a dict or a set. The first member determines which.
    fn braces(&mut self, open: usize) -> Result<Literal, LocatedLiteralError> {
        let mut pairs: Vec<(Literal, Literal)> = Vec::new();
        let mut members = Vec::new();
        // The index at which each key first appeared, in whichever of the two lists is in use.
        let mut indices = BTreeMap::new();
        while !self.skip_closing(open, '}')? {
            let start = self.at;
            let key = self.literal()?;
            let Some(identity) = key.identity() else {
                return Err(LiteralError::Unhashable.at(start..self.at));
            };
            let index = *indices.entry(identity).or_insert(pairs.len() + members.len());
            let value = self.value_after_colon()?;
            let span = start..self.at;
            match value {
                None if !pairs.is_empty() => return Err(LiteralError::MissingColon.at(span)),
                Some(_) if !members.is_empty() => {
                    return Err(LiteralError::SetMemberWithValue.at(span));
                }
                // The first of several equal members stays, as in Python.
                None if index < members.len() => {}
                None => members.push(key),
                // A repeated key stays as it was first written, and has the last value, as in Python.
                Some(value) if index < pairs.len() => pairs[index].1 = value,
                Some(value) => pairs.push((key, value)),
            }
            self.skip_comma(open, '}')?;
        }
        // A fixed order makes equal sets print alike.
        members.sort_by_cached_key(Literal::value);
        // Empty braces are a dict.
        Ok(if members.is_empty() { Literal::Dictionary(pairs) } else { Literal::Set(members) })
    }

    /// Reads a colon and the value after it, if a colon follows.
    fn value_after_colon(&mut self) -> Result<Option<Literal>, LocatedLiteralError> {
        self.skip_spaces();
        if self.peek() != Some(':') {
            return Ok(None);
        }
        self.at += 1;
        self.skip_spaces();
        self.literal().map(Some)
    }

    /// Skips the closing bracket, if it is at this position. Returns whether it was.
    fn skip_closing(&mut self, open: usize, close: char) -> Result<bool, LocatedLiteralError> {
        self.skip_spaces();
        match self.peek() {
            None => Err(LiteralError::UnclosedBracket(close).at(open..open + 1)),
            Some(c) if c == close => {
                self.at += 1;
                Ok(true)
            }
            Some(_) => Ok(false),
        }
    }

    /// Skips the comma after a member. Returns whether there was one: the last member may have none.
    fn skip_comma(&mut self, open: usize, close: char) -> Result<bool, LocatedLiteralError> {
        self.skip_spaces();
        match self.peek() {
            None => Err(LiteralError::UnclosedBracket(close).at(open..open + 1)),
            Some(',') => {
                self.at += 1;
                Ok(true)
            }
            Some(c) if c == close => Ok(false),
            Some(c) => Err(LiteralError::MissingComma.at(self.at..self.at + c.len_utf8())),
        }
    }

    fn skip_spaces(&mut self) {
        self.at = self.text.len() - self.rest().trim_start_matches([' ', '\t']).len();
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }
}
