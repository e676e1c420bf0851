//! Reads histories of Jepsen, Maelstrom and Elle: their EDN, and their logs.

use crate::history::edn::{Edn, EdnError, Reader, line_breaks, position};
use crate::history::error::HistoryError;
use crate::history::jepsen_event::JepsenEvent;
use crate::history::jepsen_log::{self, LogLine};
use crate::history::pairing::{HistoryDoubt, Pairing, Phase};

/// Returns all operations of clients in a history of Jepsen or Maelstrom.
pub(super) fn read_jepsen(text: &str) -> Result<Pairing, HistoryError> {
    let plain = jepsen_log::without_colors(text);
    if jepsen_log::is_log(&plain) { Events::of(&plain).read_log() } else { Events::of(text).read_edn() }
}

/// Collects the events of a history, and finds out whether their values are pairs of a key and a value.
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
    /// The line of the first write, and whether all writes have pairs.
    writes: Option<(u64, bool)>,
    /// The number of the last event.
    last: u64,
}

impl<'t> Events<'t> {
    fn of(text: &'t str) -> Self {
        /// Fewer bytes than the invocation and the completion of a call usually take.
        const CALL_BYTES: usize = 64;
        let (mut pairing, waiting): (Pairing, _) = Default::default();
        // A list that grows would be copied several times. Most calls have two lines.
        pairing.calls.reserve((line_breaks(text) as usize / 2).min(text.len() / CALL_BYTES) + 1);
        let (first_plain, first_keyed_read, first_invocation, writes) = Default::default();
        Self { text, pairing, waiting, first_plain, first_keyed_read, first_invocation, writes, last: 0 }
    }

    /// Reads a history in EDN: one event after the other, or all in one list.
    fn read_edn(mut self) -> Result<Pairing, HistoryError> {
        let text = self.text;
        let located = |error| located(text, error);
        let mut reader = Reader::new(text);
        reader.skip_ignored().map_err(located)?;
        // The list is not parsed as one value, which would keep all events in memory at once.
        let brackets = [('[', ']'), ('(', ')')].into_iter().find(|(open, _)| reader.rest.starts_with(*open));
        let list = brackets.map(|(_, close)| (reader.take(1), close));
        let (mut line, mut counted, mut is_first) = (1, text, true);
        loop {
            reader.skip_ignored().map_err(located)?;
            line += line_breaks(&counted[..counted.len() - reader.rest.len()]);
            counted = reader.rest;
            if is_first && counted.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"')) {
                return Err(located(EdnError::new(counted, "expected a Jepsen history in EDN, found JSON")));
            }
            let Some(element) = reader.element().map_err(located)? else { break };
            match fields_of(element) {
                Some(fields) => self.add(line, fields, |_| false)?,
                None if is_first => return Err(HistoryError::Empty),
                None => return Err(located(EdnError::new(counted, "expected an event (an EDN map)"))),
            }
            is_first = false;
        }
        if let Some((start, close)) = list {
            reader.close(start, close).and_then(|()| reader.skip_ignored()).map_err(located)?;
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
        let (mut has_ended, mut has_recovered, mut next_run) = (false, false, None);
        for (line, content) in (1..).zip(text.split_inclusive('\n')) {
            match LogLine::of(content.trim_end()) {
                Some(LogLine::Start) if self.last > 0 => next_run = next_run.or(Some(line)),
                Some(LogLine::End) => has_ended = self.last > 0,
                Some(LogLine::Recovery) => has_recovered = is_maelstrom,
                Some(LogLine::Bare(_)) if has_ended => {}
                Some(LogLine::Logged(_) | LogLine::Bare(_)) if has_ended || next_run.is_some() => {
                    return Err(HistoryError::second_run(next_run.unwrap_or(line)));
                }
                Some(LogLine::Logged(event) | LogLine::Bare(event)) => match jepsen_log::fields(event) {
                    Ok(fields) => {
                        // A log that was cut within a number looks complete, and so does one typed without a last newline.
                        if content.ends_with(|last: char| last.is_ascii_digit()) {
                            let text = || "the log has no final newline, so its last number may be cut off".to_owned();
                            self.pairing.warnings.add(HistoryDoubt::Truncated, line, text);
                        }
                        self.add(line, fields, |event| has_recovered && event.is_read())?;
                    }
                    Err(_) if !content.ends_with('\n') => {
                        let text = || "this event is ignored, because the log ends in the middle of it".to_owned();
                        self.pairing.warnings.add(HistoryDoubt::Truncated, line, text);
                    }
                    Err(error) => return Err(located(text, error)),
                },
                Some(LogLine::Unassigned) => {
                    let text = || "this line is ignored: the event's process or type cannot be parsed".to_owned();
                    self.pairing.warnings.add(HistoryDoubt::Unassigned, line, text);
                }
                Some(LogLine::Start) | None => {}
            }
        }
        self.finish()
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
        if self.first_plain.is_some() { self.flush() } else { Ok(()) }
    }

    /// Records what an event shows about the keys of the history.
    fn note_keys(&mut self, event: &JepsenEvent<'t>) -> Result<(), HistoryError> {
        let (line, has_key) = (event.order.line, event.key.is_some());
        if event.phase != Phase::Invoke {
            self.first_plain = self.first_plain.or(has_key.then_some(line));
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
            self.pairing.warnings.add(HistoryDoubt::Keys, line, text);
        }
        if has_key || !event.has_pair() {
            self.first_plain.get_or_insert(line);
        } else if event.is_read() && event.shows_key() {
            self.first_keyed_read.get_or_insert(line);
        }
        if ["write", "put"].contains(&event.function) {
            self.writes.get_or_insert((line, true)).1 &= !has_key && event.has_pair();
        }
        let Some((keyed, plain)) = self.first_keyed_read.zip(self.first_plain) else { return Ok(()) };
        let reason = format!(
            "line {keyed} has a `[key value]` pair as its `:value`, but line {plain} does not; use such pairs in all \
             operations or in none"
        );
        Err(HistoryError::Line { line, reason })
    }

    fn flush(&mut self) -> Result<(), HistoryError> {
        self.waiting.drain(..).try_for_each(|event| event.add_to(&mut self.pairing, |error| located(self.text, error)))
    }

    fn finish(mut self) -> Result<Pairing, HistoryError> {
        // If pairs occur only in writes, each may be one value. Other invocations show that they have keys.
        let invocations = || self.waiting.iter().filter(|event| event.phase == Phase::Invoke);
        let suggests_key =
            |event: &&JepsenEvent<'_>| event.is_read() || ["cas", "acquire", "release"].contains(&event.function);
        if let Some(first) = invocations().find(suggests_key) {
            if !invocations().any(JepsenEvent::shows_key) {
                let text = "assuming that a `:value` such as `[1 2]` means key 1 and value 2; if the whole vector is \
                            the value, invoke reads with `:value nil`";
                self.pairing.warnings.add(HistoryDoubt::Keys, first.order.line, || text.to_owned());
            }
            for event in &mut self.waiting {
                event.split_pair();
            }
        } else if let (Some((line, true)), Some(_)) = (self.writes, self.first_plain) {
            let text = "assuming that a `:value` such as `[1 2]` is a single value; if it means key 1 and value 2, \
                        invoke reads with `:value [key nil]`";
            self.pairing.warnings.add(HistoryDoubt::Keys, line, || text.to_owned());
        }
        self.flush()?;
        Ok(self.pairing)
    }
}

/// Returns the fields of a map, or of a record such as `#jepsen.history.Op{…}`.
fn fields_of(element: Edn<'_>) -> Option<Vec<(Edn<'_>, Edn<'_>)>> {
    match element {
        Edn::Map(_, fields) => Some(fields.into()),
        Edn::Tagged(_, record) => fields_of(*record),
        _ => None,
    }
}

fn located(text: &str, EdnError { at, reason }: EdnError<'_>) -> HistoryError {
    let (line, column) = position(text, at);
    HistoryError::Line { line, reason: format!("column {column}: {reason}") }
}
