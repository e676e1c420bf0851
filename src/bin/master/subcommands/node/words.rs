//! The positional arguments of `master node`.

use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::str::FromStr;

/// The arguments that are not parsed yet.
pub struct Words(pub std::vec::IntoIter<OsString>);

impl Words {
    pub fn next(&mut self) -> io::Result<OsString> {
        self.0.next().ok_or_else(|| misuse("an argument is missing at the end"))
    }

    /// Returns the words after `--`: a program and its arguments.
    pub fn command(mut self) -> io::Result<Vec<String>> {
        match self.next()? {
            word if word == "--" => self.0.map(|word| read(&word)).collect(),
            word => Err(unknown(&word.to_string_lossy())),
        }
    }
}

pub fn read<T: FromStr>(word: &OsStr) -> io::Result<T> {
    word.to_str().and_then(|text| text.parse().ok()).ok_or_else(|| unknown(&word.to_string_lossy()))
}

pub fn unknown(word: &str) -> io::Error {
    misuse(format_args!("invalid argument `{word}`"))
}

pub fn misuse(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, format!("`master node` is for internal use only: {what}"))
}
