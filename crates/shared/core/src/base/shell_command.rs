//! Builds the command lines that are printed for users to paste into a shell.
//!
//! Whatever bytes a key, path or name contains, the shell passes it to the program as one argument and runs nothing
//! else, and the program does not take it for an option or a subcommand. A command is always one line of printable
//! characters. Only text in the source code (`&'static str`) can be added without quoting.

use std::ffi::OsStr;
use std::fmt::{self, Display, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::base::is_printable;

/// The subcommands of `master`. A test compares them with its help.
const SUBCOMMANDS: &str = "run init fmt test grade compare replay show explore crashes check history maelstrom \
    help doctor completions man node schema debug";

/// A command line for a POSIX shell.
#[derive(Clone, Debug)]
#[must_use]
pub struct ShellCommand(String);

impl ShellCommand {
    /// Begins a command with a program and its subcommands, such as `master show`.
    pub fn new(program: &'static str) -> Self {
        Self(program.to_owned())
    }

    /// Appends text as it is: a flag, or a placeholder such as `SCRIPT`. An empty text appends nothing.
    pub fn literal(self, text: &'static str) -> Self {
        self.append(text)
    }

    /// Appends a flag if it is set.
    pub fn flag(self, name: &'static str, is_set: bool) -> Self {
        if is_set { self.append(name) } else { self }
    }

    /// Appends an option with its value.
    pub fn option(self, name: &'static str, value: impl AsRef<OsStr>) -> Self {
        let value = value.as_ref();
        // As a word of its own, a value with a leading dash would be taken for the next option.
        let separator = if value.as_bytes().starts_with(b"-") { '=' } else { ' ' };
        self.append(&format!("{name}{separator}{}", shell_word(value)))
    }

    /// Appends an option if it has a value.
    pub fn optional(self, name: &'static str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.option(name, value.to_string()),
            None => self,
        }
    }

    /// Appends arguments that are passed on unchanged.
    pub fn arguments(mut self, words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        for word in words {
            self = self.append(&shell_word(word));
        }
        self
    }

    /// Appends a path as an operand.
    pub fn path(self, path: impl AsRef<Path>) -> Self {
        let path = path.as_ref();
        let looks_like_option = path.as_os_str().as_bytes().starts_with(b"-");
        if looks_like_option { self.arguments([Path::new(".").join(path)]) } else { self.arguments([path]) }
    }

    /// Appends the path of a script in a position where `master` also accepts a subcommand.
    pub fn script(self, path: impl AsRef<Path>) -> Self {
        let path = path.as_ref();
        let is_subcommand = SUBCOMMANDS.split(' ').any(|name| path == Path::new(name));
        if is_subcommand { self.path(Path::new(".").join(path)) } else { self.path(path) }
    }

    /// Redirects standard input from a file.
    pub fn input(self, path: impl AsRef<Path>) -> Self {
        self.append("<").arguments([path.as_ref()])
    }

    fn append(mut self, text: &str) -> Self {
        if !self.0.is_empty() && !text.is_empty() {
            self.0.push(' ');
        }
        self.0.push_str(text);
        self
    }
}

impl Display for ShellCommand {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Quotes a string so that a shell reads it as one word. For whole commands use [`ShellCommand`].
pub fn shell_word(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    let Some(text) = word.to_str().filter(|text| text.chars().all(is_printable)) else { return escaped(word) };
    let quoted = shlex::try_quote(text).expect("only NUL cannot be quoted, and it is not printable");
    // Golden files contain commands in plain single quotes, where shlex would treat `\` and `^` specially.
    if quoted == text || text.contains('\'') { quoted.into_owned() } else { format!("'{text}'") }
}

/// Writes a word as `$'…'` (POSIX.1-2024), because a terminal would act on its control characters, and copying would
/// lose bytes that are not UTF-8.
fn escaped(word: &OsStr) -> String {
    let mut text = "$'".to_owned();
    for &byte in word.as_bytes() {
        if byte.is_ascii_alphanumeric() || b" +,-./:=@_".contains(&byte) {
            text.push(char::from(byte));
        } else {
            write!(text, "\\{byte:03o}").expect("a string grows");
        }
    }
    text + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_only_where_needed() {
        for (word, quoted) in [
            ("scripts/a.txt", "scripts/a.txt"),
            ("my scripts/a.txt", "'my scripts/a.txt'"),
            (r"get c1 a\b^", r"'get c1 a\b^'"),
            ("o'brien", "\"o'brien\""),
            ("", "''"),
            ("a\n1'", r"$'a\0121\047'"),
        ] {
            assert_eq!(shell_word(word), quoted);
        }
    }

    #[test]
    fn no_argument_becomes_an_option_or_a_subcommand() {
        let master = || ShellCommand::new("master");
        assert_eq!(master().option("--out", "-o").script("-x.txt").to_string(), "master --out=-o ./-x.txt");
        assert_eq!(master().script("test").to_string(), "master ./test");
        assert_eq!(master().literal("show").path("test").path("-").to_string(), "master show test ./-");
    }
}
