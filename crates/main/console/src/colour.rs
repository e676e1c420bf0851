//! Colours the output that people read on a terminal.
//!
//! Whole lines are coloured when they are written to the terminal, by their form. So text in a file or a pipe never has
//! colours, whatever the environment says, and the code that writes a line need not know where the line goes. On
//! terminals the usual variables apply: NO_COLOR, CLICOLOR, TERM. All colours are readable on a light and on a dark
//! background, so none is yellow, white or blue.

use std::io::{self, IsTerminal as _, Write};

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use splitbrain_core::base::wrap::wrapped_line;
use splitbrain_core::trace::Sink;
use splitbrain_os::progress_line::InPlaceOfProgress;

use crate::prose::fitted;
use crate::width::terminal_width;

/// Errors and failures.
const BAD: Style = AnsiColor::Red.on_default().bold();
/// Warnings, and events of the network and of faults.
const WARNING: Style = AnsiColor::Magenta.on_default();
/// Successes, and changes of state.
const GOOD: Style = AnsiColor::Green.on_default();
/// Hints.
const HELP: Style = AnsiColor::Cyan.on_default();
const BOLD: Style = Style::new().bold();
const FAINT: Style = Style::new().dimmed();

/// The words before the colon at the beginning of a message, with their styles.
const KINDS: [(&str, Style); 13] = [
    ("error", BAD),
    ("failed", BAD),
    ("warning", WARNING),
    ("undecided", WARNING),
    ("stopped", WARNING),
    ("note", HELP),
    ("repeat", FAINT),
    ("debug", FAINT),
    ("show", FAINT),
    ("record", FAINT),
    ("passed", GOOD),
    ("accepted", GOOD),
    ("trace hash", FAINT),
];

/// Returns whether a stream shows colours.
#[must_use]
pub fn has_colours(stream: &impl RawStream) -> bool {
    stream.is_terminal() && AutoStream::choice(stream) != ColorChoice::Never
}

/// Returns the coloured prompt.
#[must_use]
pub fn prompt(prompt: &str) -> String {
    painted(GOOD.bold(), prompt)
}

/// Colours a line of a message on standard error, such as an error, a warning or a finding.
#[must_use]
pub fn message_line(line: &str) -> String {
    if let Some((kind, rest)) = line.split_once(':')
        && let Some((_, style)) = KINDS.iter().find(|(known, _)| *known == kind)
    {
        return painted(*style, &format!("{kind}:")) + rest;
    }
    diagnostic_line(line).unwrap_or_else(|| line.to_owned())
}

/// Colours a line of a diagnostic: the location, the quoted line of the script, the carets below it, or a hint.
/// Returns `None` for other lines.
fn diagnostic_line(line: &str) -> Option<String> {
    if line.trim_start().starts_with("--> ") {
        return Some(painted(FAINT, line));
    }
    if let Some((before, help)) = line.split_once("= help:") {
        if !before.trim().is_empty() {
            return None;
        }
        return Some(format!("{before}{}{help}", painted(HELP, "= help:")));
    }
    // A line of the script has its number before the bar, and a line of marks has only spaces there.
    let (number, rest) = line.split_once(" |")?;
    if !number.trim().chars().all(|c| c.is_ascii_digit()) {
        return None;
    }
    let margin = painted(FAINT, &format!("{number} |"));
    let text = rest.trim_start();
    if !text.starts_with('^') {
        return Some(margin + rest);
    }
    let indent = &rest[..rest.len() - text.len()];
    Some(format!("{margin}{indent}{}", painted(BAD, text)))
}

/// Colours a line of a transcript: a command with its time, or an indented line that belongs to a command.
#[must_use]
pub fn transcript_line(line: &str) -> String {
    let Some((before, text)) = line.split_once(' ') else { return line.to_owned() };
    if !before.is_empty() {
        return format!("{} {}", painted(FAINT, before), painted(BOLD, text));
    }
    let text = text.trim_start();
    let style = match text.chars().next() {
        Some('!') => BAD,
        Some('~') => WARNING,
        Some('=') => GOOD,
        _ => return line.to_owned(),
    };
    let indent = &line[..line.len() - text.len()];
    format!("{indent}{}", painted(style, text))
}

/// Colours a line with which the prompt answers a command.
#[must_use]
pub fn answer_line(line: &str) -> String {
    let is_good = ["success", "ok"].contains(&line);
    if is_good { painted(GOOD, line) } else { line.to_owned() }
}

/// Returns standard error. On a terminal its lines are fitted to the width, and have colours if it shows them.
#[must_use]
pub fn standard_error() -> Box<dyn Write> {
    let stream = io::stderr();
    if stream.is_terminal() {
        Box::new(ColouredLines::new(InPlaceOfProgress(stream), message))
    } else {
        Box::new(stream)
    }
}

/// Returns standard output for a run. On a terminal, each whole line replaces the progress.
#[must_use]
pub fn run_output() -> Box<dyn Write> {
    let stream = io::stdout();
    if stream.is_terminal() {
        Box::new(ColouredLines::new(InPlaceOfProgress(stream), str::to_owned))
    } else {
        Box::new(stream)
    }
}

/// Returns a message as standard error shows it.
pub(super) fn message(text: &str) -> String {
    let text = fitted(text, &io::stderr());
    if !has_colours(&io::stderr()) {
        return text;
    }
    let lines: Vec<_> = text.split('\n').map(message_line).collect();
    lines.join("\n")
}

/// Parses the command line of a program. Only the root package knows the `version`, which includes the commit.
///
/// # Errors
/// If the arguments are wrong, or ask for the help or the version. Pass the error to [`exit_with`].
pub fn parse_arguments<Arguments: clap::Parser>(version: &'static str) -> Result<Arguments, clap::Error> {
    let matches = Arguments::command().version(version).try_get_matches().map_err(with_suggestion)?;
    Arguments::from_arg_matches(&matches)
}

/// Adds a "did you mean" to an error about an enumerated value, by the same rules as in scripts. clap's own rules miss
/// substrings and differences in case.
#[must_use]
pub fn with_suggestion(mut error: clap::Error) -> clap::Error {
    use clap::error::{ContextKind, ContextValue};
    if let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidValue)
        && let Some(ContextValue::Strings(valid)) = error.get(ContextKind::ValidValue)
        && let Some(meant) =
            splitbrain_script::nearest_choice(typed, valid.iter().map(String::as_str)).map(str::to_owned)
    {
        error.insert(ContextKind::SuggestedValue, ContextValue::String(meant));
    }
    error
}

/// Prints an error on the command line as other errors are, or the help that was asked for, and exits.
pub fn exit_with(error: &clap::Error) -> ! {
    if !error.use_stderr() {
        error.exit();
    }
    // An error means that nobody reads standard error.
    let _ = writeln!(standard_error(), "{}", error.render().to_string().trim_end());
    std::process::exit(error.exit_code())
}

/// Returns a sink that writes a transcript to `out`, with colours if `out` shows them.
#[must_use]
pub fn transcript_sink(out: &Sink) -> Sink {
    let shown: fn(&str) -> String = if out.shows_colours() {
        |line| transcript_line(&fitted_warning(line))
    } else if out.is_terminal() {
        fitted_warning
    } else {
        return out.clone();
    };
    Sink::new("standard output", ColouredLines::new(out.clone(), shown)).on_terminal(out.is_terminal())
}

/// Fits a line of a transcript to the terminal if it is a warning or a finding, which standard error does not show then.
fn fitted_warning(line: &str) -> String {
    if line.starts_with(' ')
        && let Some(warning) = line.trim_start().strip_prefix("! ")
        && let Some(width) = terminal_width(&io::stdout())
    {
        let text_column = line.len() - warning.trim_start().len();
        return wrapped_line(line, width, &" ".repeat(text_column + 2));
    }
    line.to_owned()
}

fn painted(style: Style, text: &str) -> String {
    format!("{style}{text}{style:#}")
}

/// Colours each line that is written to a stream.
pub struct ColouredLines<W: Write> {
    stream: W,
    colour: fn(&str) -> String,
    /// The beginning of a line whose end has not been written yet. Its colour depends on the whole line.
    partial_line: Vec<u8>,
}

impl<W: Write> ColouredLines<W> {
    /// Returns a stream that writes each line as `colour` returns it.
    pub fn new(stream: W, colour: fn(&str) -> String) -> Self {
        Self { stream, colour, partial_line: Vec::new() }
    }
}

impl<W: Write> Write for ColouredLines<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.partial_line.extend_from_slice(bytes);
        while let Some(end) = memchr::memchr(b'\n', &self.partial_line) {
            let line: Vec<_> = self.partial_line.drain(..=end).collect();
            match str::from_utf8(&line[..end]) {
                Ok(line) => {
                    let coloured = (self.colour)(line) + "\n";
                    self.stream.write_all(coloured.as_bytes())?;
                }
                // A line that is not UTF-8 is written as it is.
                Err(_) => self.stream.write_all(&line)?,
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all(&std::mem::take(&mut self.partial_line))?;
        self.stream.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replaces escape sequences by names, so that people can read the expected text.
    fn in_words(text: &str) -> String {
        [(BAD, "bad"), (WARNING, "odd"), (GOOD, "good"), (HELP, "help"), (BOLD, "bold"), (FAINT, "faint")]
            .into_iter()
            .fold(text.replace(&format!("{FAINT:#}"), "]"), |text, (style, name)| {
                text.replace(&style.to_string(), &format!("{name}["))
            })
    }

    #[test]
    fn lines_are_coloured_by_their_prefix() {
        for (line, coloured) in [
            ("error: there is no command `gte`", "bad[error:] there is no command `gte`"),
            (" --> prompt:3:1", "faint[ --> prompt:3:1]"),
            ("  |", "faint[  |]"),
            ("3 | gte c1 a: | ^", "faint[3 |] gte c1 a: | ^"),
            ("  | ^^^ not a command", "faint[  |] bad[^^^ not a command]"),
            ("  = help: did you mean `get`?", "  help[= help:] did you mean `get`?"),
            ("server 3 leads: |", "server 3 leads: |"),
        ] {
            assert_eq!(in_words(&message_line(line)), coloured);
        }
        for (line, coloured) in [
            ("0.000000 put c1 a 1", "faint[0.000000] bold[put c1 a 1]"),
            ("         | success", "         | success"),
            ("         ~ s1 -> s2 write lost (cut)", "         odd[~ s1 -> s2 write lost (cut)]"),
            ("         = s1 a:1", "         good[= s1 a:1]"),
            ("", ""),
        ] {
            assert_eq!(in_words(&transcript_line(line)), coloured);
        }
    }

    #[test]
    fn partial_line_is_buffered_until_its_newline() {
        let mut out = ColouredLines::new(Vec::new(), |line| format!("<{line}>"));
        for piece in ["a", "b\nc\n", "d", "\n", "\u{e9}"] {
            out.write_all(piece.as_bytes()).unwrap();
        }
        out.write_all(b"\xff\n").unwrap();
        out.write_all(b"end").unwrap();
        out.flush().unwrap();
        assert_eq!(out.stream, b"<ab>\n<c>\n<d>\n\xc3\xa9\xff\nend");
    }
}
