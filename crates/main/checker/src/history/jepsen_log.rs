//! Finds the events in Jepsen's `jepsen.log`, its console output and its `history.txt`.
//!
//! An event is a process, a type, a function, a value in EDN and perhaps an error in free text, separated by tabs or
//! spaces. In `history.txt` it is the whole line. In a log it follows the name of its logger:
//!
//! ```text
//! INFO  jepsen.util - 0 :invoke :read nil
//! INFO [2024-05-01 10:00:00,001] jepsen worker 0 - jepsen.util 0 :ok :read 7
//! 2024-05-01 10:00:00,002{GMT} INFO [jepsen worker 0] jepsen.print: 0 :info :write 3 timed out
//! ```

use crate::history::edn::{Edn, EdnError, Reader};
use crate::history::pairing::Phase;
use crate::history::value::quoted;

/// The loggers of events. Jepsen uses the second since version 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// A line of a log that matters for its history.
pub(super) enum LogLine<'t> {
    /// An event of a client after the name of a logger.
    Logged(&'t str),
    /// An event of a client alone in its line.
    Bare(&'t str),
    /// A line with the columns of an event, but with an unknown logger, process or type.
    Unassigned,
    /// The beginning of a run.
    Start,
    /// The pause before the final reads.
    Recovery,
    /// The end of a run. The analysis that follows may quote events.
    End,
}

impl<'t> LogLine<'t> {
    pub fn of(line: &'t str) -> Option<Self> {
        if let Some(known) = Self::known(line) {
            return Some(known);
        }
        // Silently skipping an event of a client could change the verdict.
        let has_type = line.contains('\t') && (line.contains("\t:invoke\t") || line.contains("\t:ok\t"));
        if has_type && !line.contains(":nemesis") { Some(Self::Unassigned) } else { None }
    }

    fn known(line: &'t str) -> Option<Self> {
        // `contains` is much faster than `split_once`, and a history may have millions of lines without a logger.
        if !line.contains("jepsen.") {
            return is_event(line).then_some(Self::Bare(line));
        }
        let message = |logger: &str| {
            let (prefix, message) = line.split_once(logger)?;
            // After a quotation mark, the name of the logger is part of a string in EDN.
            if prefix.contains('"') {
                return None;
            }
            Some(message.trim_start_matches([' ', '\t', '-', ':']))
        };
        let says = |logger, words| message(logger).is_some_and(|message| message.starts_with(words));
        if let Some(event) = LOGGERS.into_iter().filter_map(message).find(|message| columns(message).is_some()) {
            Some(Self::Logged(event))
        } else if is_event(line) {
            Some(Self::Bare(line))
        } else if LOGGERS.into_iter().filter_map(message).any(resembles_event) {
            Some(Self::Unassigned)
        } else if says("jepsen.core", "Running test") || says("jepsen.util", "Relative time begins now") {
            Some(Self::Start)
        } else if says("jepsen.core", "Run complete") || says("jepsen.core", "Analyzing") {
            Some(Self::End)
        } else if says("jepsen.generator.interpreter", "Waiting for recovery") {
            Some(Self::Recovery)
        } else {
            None
        }
    }
}

/// Returns whether any line is an event of a client in the format of a log.
pub(super) fn is_log(text: &str) -> bool {
    text.lines().any(|line| matches!(LogLine::of(line), Some(LogLine::Logged(_) | LogLine::Bare(_))))
}

/// The first columns of an event.
struct Columns<'t> {
    process: &'t str,
    /// The type, without its colon.
    phase: &'t str,
    rest: &'t str,
}

/// Splits an event of a client. Returns `None` for anything else, such as the nemesis, whose process is not a number.
fn columns(text: &str) -> Option<Columns<'_>> {
    // Concatenated files have a byte-order mark at the start of each.
    let text = text.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    let digits = text.find(|c: char| !c.is_ascii_digit())?;
    if digits == 0 {
        return None;
    }
    let (process, rest) = text.split_at(digits);
    let rest = rest.strip_prefix(char::is_whitespace)?;
    let rest = rest.trim_start().strip_prefix(':')?;
    let phase_end = rest.find(char::is_whitespace).unwrap_or(rest.len());
    let (phase, rest) = rest.split_at(phase_end);
    Some(Columns { process, phase, rest })
}

/// Returns whether a message begins with a number, and has a keyword where an event has its type or function.
fn resembles_event(message: &str) -> bool {
    let mut words = message.split_whitespace();
    words.next().is_some_and(|process| process.parse::<u64>().is_ok())
        && words.take(2).any(|word| word.starts_with(':'))
}

/// Returns whether a line without a logger is an event. With tabs it is one even if its type is misspelled.
fn is_event(line: &str) -> bool {
    let Some(Columns { phase, rest, .. }) = columns(line) else { return false };
    Phase::of(phase).is_some() || rest.starts_with('\t')
}

/// Parses an event to the fields that it has in `history.edn`.
pub(super) fn fields(event: &str) -> Result<Vec<(Edn<'_>, Edn<'_>)>, EdnError<'_>> {
    let Columns { process, phase, rest } = columns(event).expect("it is an event");
    let mut reader = Reader::new(rest);
    let Some(function @ Edn::Keyword(name)) = reader.element()? else {
        return Err(EdnError::new(rest, "expected a function such as `:read` after the type"));
    };
    let column = reader.rest;
    let value = match phase {
        // The value of an operation that did not succeed is not needed, and may be free text.
        "fail" | "info" => reader.element().ok().flatten(),
        _ => reader.element()?,
    };
    if value.is_none() && phase == "ok" && ["read", "get", "txn"].contains(&name) {
        return Err(EdnError::new(column, "the value returned by the read is missing"));
    }
    let surplus = reader.rest.split('\t').next().unwrap_or_default();
    // With tabs between the columns, the value must fill its column. With spaces, an error in free text may follow it.
    let has_more_in_column = column.starts_with('\t') && !surplus.trim().is_empty();
    let is_split = has_more_in_column || surplus.starts_with([',', ']', ')', '}']);
    if is_split && ["invoke", "ok"].contains(&phase) {
        return Err(EdnError::new(surplus, format!("unexpected {} after the value", quoted(surplus.trim()))));
    }
    Ok(vec![
        (Edn::Keyword("process"), Edn::Token(process)),
        (Edn::Keyword("type"), Edn::Keyword(phase)),
        (Edn::Keyword("f"), function),
        (Edn::Keyword("value"), value.unwrap_or(Edn::Nil)),
        (Edn::Keyword("error"), Edn::Text(column)),
    ])
}
