//! Reads histories of Jepsen, Maelstrom and Elle: their EDN, and their logs.

use splitbrain_core::base::escape_sequences::without_escape_sequences;

use crate::history::edn::{Edn, EdnError, Reader, line_breaks, position};
use crate::history::error::HistoryError;
use crate::history::jepsen_event::JepsenEvent;
use crate::history::jepsen_log::{self, LogLine};
use crate::history::pairing::{Pairing, Phase, WarningKind};

/// Returns all operations of clients in a history of Jepsen or Maelstrom.
pub(super) fn read_jepsen(text: &str) -> Result<Pairing, HistoryError> {
    let plain = without_escape_sequences(text);
    if jepsen_log::is_log(&plain) { Events::of(&plain).read_log() } else { Events::of(text).read_edn() }
}

/// Collects the events of a history, and finds out whether their values are pairs of a key and a value.
#[derive(Default)]
struct Events<'t> {
    text: &'t str,
    pairing: Pairing,
    /// The events so far, as long as the value of each invocation may be `[key value]`.
    waiting: Vec<JepsenEvent<'t>>,
    /// The line of the first invocation whose value is not such a pair.
    first_plain: Option<u64>,
    /// The line of the first read that is invoked with `[key nil]`.
    first_keyed_read: Option<u64>,
    /// The line of the first invocation, and whether it has `:key`.
    first_invocation: Option<(u64, bool)>,
    /// The line of the first write.
    first_write: Option<u64>,
    /// Whether a write has `:key`, or a value that is not a pair.
    has_plain_write: bool,
    /// The number of the last event.
    last: u64,
}

impl<'t> Events<'t> {
    fn of(text: &'t str) -> Self {
        /// Fewer bytes than the invocation and the completion of a call usually take.
        const CALL_BYTES: usize = 64;
        // Reserving avoids copying the calls several times. Most calls have two lines.
        let calls_by_lines = line_breaks(text) as usize / 2;
        let calls_by_bytes = text.len() / CALL_BYTES;
        let mut pairing = Pairing::default();
        pairing.calls.reserve(calls_by_lines.min(calls_by_bytes) + 1);
        Self { text, pairing, ..Self::default() }
    }

    /// Reads a history in EDN: one event after the other, or all in one list.
    fn read_edn(mut self) -> Result<Pairing, HistoryError> {
        let text = self.text;
        let located = |error| located(text, error);
        let mut reader = Reader::new(text);
        reader.skip_ignored().map_err(located)?;
        // The list is not parsed as one value, which would keep all events in memory at once.
        let list = match reader.rest.chars().next() {
            Some('[') => Some((reader.take(1), ']')),
            Some('(') => Some((reader.take(1), ')')),
            _ => None,
        };
        let mut line = 1;
        let mut event_start = text;
        let mut is_first = true;
        loop {
            reader.skip_ignored().map_err(located)?;
            // Counting lines from the start of the file for each event would take quadratic time.
            let consumed = event_start.len() - reader.rest.len();
            line += line_breaks(&event_start[..consumed]);
            event_start = reader.rest;
            if is_first && starts_with_json_object(event_start) {
                return Err(located(EdnError::new(event_start, "expected a Jepsen history in EDN, found JSON")));
            }
            let Some(element) = reader.element().map_err(located)? else { break };
            match fields_of(element) {
                Some(fields) => self.add(line, fields, |_| false)?,
                None if is_first => return Err(HistoryError::Empty),
                None => return Err(located(EdnError::new(event_start, "expected an event (an EDN map)"))),
            }
            is_first = false;
        }
        if let Some((start, close)) = list {
            reader.close(start, close).map_err(located)?;
            reader.skip_ignored().map_err(located)?;
        }
        match reader.rest.chars().next() {
            None => self.finish(),
            Some('[' | '(') => Err(HistoryError::second_run(position(text, reader.rest).0)),
            Some(']' | ')' | '}') => Err(located(EdnError::new(reader.rest, "unmatched closing bracket"))),
            Some(_) => Err(located(EdnError::new(reader.rest, "unexpected text after the list of events"))),
        }
    }

    /// Reads the events in a log, and skips its other lines.
    fn read_log(mut self) -> Result<Pairing, HistoryError> {
        let text = self.text;
        // A log does not show `:final?`. Maelstrom sets it on the reads after its pause for recovery.
        let is_maelstrom = text.contains("maelstrom.");
        let mut has_ended = false;
        let mut has_recovered = false;
        let mut next_run = None;
        for (line, content) in (1..).zip(text.split_inclusive('\n')) {
            match LogLine::of(content.trim_end()) {
                Some(LogLine::Start) if self.last > 0 => next_run = next_run.or(Some(line)),
                Some(LogLine::End) => has_ended = self.last > 0,
                Some(LogLine::Recovery) => has_recovered = is_maelstrom,
                // The analysis after a run may quote its events.
                Some(LogLine::Bare(_)) if has_ended => {}
                Some(LogLine::Logged(_) | LogLine::Bare(_)) if has_ended || next_run.is_some() => {
                    return Err(HistoryError::second_run(next_run.unwrap_or(line)));
                }
                Some(LogLine::Logged(event) | LogLine::Bare(event)) => {
                    self.add_log_event(line, content, event, has_recovered)?;
                }
                Some(LogLine::Unassigned) => {
                    let text = || "this line is ignored: the event's process or type cannot be parsed".to_owned();
                    self.pairing.warnings.add(WarningKind::Unreadable, line, text);
                }
                Some(LogLine::Start) | None => {}
            }
        }
        self.finish()
    }

    /// Parses and adds `event`, a slice of `content`, which is the whole line including its newline.
    fn add_log_event(
        &mut self,
        line: u64,
        content: &str,
        event: &'t str,
        has_recovered: bool,
    ) -> Result<(), HistoryError> {
        let fields = match jepsen_log::fields(event) {
            Ok(fields) => fields,
            Err(_) if !content.ends_with('\n') => {
                let text = || "this event is ignored, because the log ends in the middle of it".to_owned();
                self.pairing.warnings.add(WarningKind::Unreadable, line, text);
                return Ok(());
            }
            Err(error) => return Err(located(self.text, error)),
        };
        // A log that was cut within a number looks complete, and so does one typed without a last newline.
        if content.ends_with(|last: char| last.is_ascii_digit()) {
            let text = || "the log has no final newline, so its last number may be cut off".to_owned();
            self.pairing.warnings.add(WarningKind::Truncated, line, text);
        }
        self.add(line, fields, |event| has_recovered && event.is_read())
    }

    /// Adds the event with these fields, unless it is one of the nemesis.
    fn add(
        &mut self,
        line: u64,
        fields: Vec<(Edn<'t>, Edn<'t>)>,
        is_final: impl Fn(&JepsenEvent<'t>) -> bool,
    ) -> Result<(), HistoryError> {
        let event = JepsenEvent::of(line, fields, &mut self.pairing.warnings);
        let Some(mut event) = event.map_err(|reason| HistoryError::Line { line, reason })? else { return Ok(()) };
        self.pairing.check_order(event.order)?;
        // Events are checked by their numbers, and several may be in one line. Otherwise the number of an event is that
        // of its line, by which people find it.
        self.last = line.max(self.last + 1);
        event.number = self.last;
        event.is_final |= is_final(&event);
        self.note_keys(&event)?;
        self.waiting.push(event);
        // One plain value proves that the values are not `[key value]` pairs, so events need not wait any longer.
        if self.first_plain.is_some() { self.flush() } else { Ok(()) }
    }

    /// Records what an event shows about the keys of the history.
    fn note_keys(&mut self, event: &JepsenEvent<'t>) -> Result<(), HistoryError> {
        let line = event.order.line;
        let has_key = event.key.is_some();
        if event.phase != Phase::Invoke {
            if has_key {
                self.first_plain.get_or_insert(line);
            }
            return Ok(());
        }
        let (first, first_has_key) = *self.first_invocation.get_or_insert((line, has_key));
        if has_key != first_has_key {
            let (with, without) = if has_key { (line, first) } else { (first, line) };
            let text = || {
                format!(
                    "the event on line {with} has a `:key`, but the event on line {without} does not; assuming that \
                     they use different keys"
                )
            };
            self.pairing.warnings.add(WarningKind::Keys, line, text);
        }
        let is_plain = has_key || !event.has_pair();
        if is_plain {
            self.first_plain.get_or_insert(line);
        } else if event.is_read() && event.shows_key() {
            self.first_keyed_read.get_or_insert(line);
        }
        if ["write", "put"].contains(&event.function) {
            self.first_write.get_or_insert(line);
            self.has_plain_write |= is_plain;
        }
        let (Some(keyed), Some(plain)) = (self.first_keyed_read, self.first_plain) else { return Ok(()) };
        let reason = format!(
            "line {keyed} has a `[key value]` pair as its `:value`, but line {plain} does not; use such pairs in all \
             operations or in none"
        );
        Err(HistoryError::Line { line, reason })
    }

    /// Turns the waiting events into calls.
    fn flush(&mut self) -> Result<(), HistoryError> {
        for event in self.waiting.drain(..) {
            event.add_to(&mut self.pairing, |error| located(self.text, error))?;
        }
        Ok(())
    }

    /// Decides whether the values of the waiting events are `[key value]` pairs, and returns all calls.
    fn finish(mut self) -> Result<Pairing, HistoryError> {
        // If pairs occur only in writes, each may be one value. Other invocations show that they have keys.
        let invocations = || self.waiting.iter().filter(|event| event.phase == Phase::Invoke);
        let suggests_key =
            |event: &&JepsenEvent<'_>| event.is_read() || ["cas", "acquire", "release"].contains(&event.function);
        if let Some(first) = invocations().find(suggests_key) {
            if !invocations().any(JepsenEvent::shows_key) {
                let text = "assuming that a `:value` such as `[1 2]` means key 1 and value 2; if the whole vector is \
                            the value, invoke reads with `:value nil`";
                self.pairing.warnings.add(WarningKind::Keys, first.order.line, || text.to_owned());
            }
            for event in &mut self.waiting {
                event.split_pair();
            }
        } else if let Some(line) = self.first_write
            && !self.has_plain_write
            && self.first_plain.is_some()
        {
            let text = "assuming that a `:value` such as `[1 2]` is a single value; if it means key 1 and value 2, \
                        invoke reads with `:value [key nil]`";
            self.pairing.warnings.add(WarningKind::Keys, line, || text.to_owned());
        }
        self.flush()?;
        Ok(self.pairing)
    }
}

/// Tells JSON from EDN: an object begins with a quoted name, and an event in EDN with a keyword.
pub(super) fn starts_with_json_object(text: &str) -> bool {
    text.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'))
}

/// Returns the fields of a map, or of a record such as `#jepsen.history.Op{…}`.
fn fields_of(element: Edn<'_>) -> Option<Vec<(Edn<'_>, Edn<'_>)>> {
    match element {
        Edn::Map(_, fields) => Some(fields.into()),
        Edn::Tagged(_, record) => fields_of(*record),
        _ => None,
    }
}

/// Adds the line and the column to an error in `text`.
fn located(text: &str, EdnError { at, reason }: EdnError<'_>) -> HistoryError {
    let (line, column) = position(text, at);
    HistoryError::Line { line, reason: format!("column {column}: {reason}") }
}
