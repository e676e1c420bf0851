//! Names the write that has produced a value, and the writes that a reader may have expected instead.

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Value;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::Quoted;

use crate::explanation::facts::{Explainer, ServersNeeded};
use crate::explanation::faults;
use crate::explanation::journal::{LATEST_EVENT, OperationRecord};

/// The most writes that are named as the possible sources of a value.
const MAX_SOURCES: usize = 3;

/// The writes of one key that had begun by some event, in the order of their beginnings.
struct KeyWrites<'j> {
    all: Vec<&'j OperationRecord>,
    /// The event by which a write must have been acknowledged to precede the reader.
    first: u64,
    last: u64,
}

impl<'j> KeyWrites<'j> {
    fn is_acknowledged(&self, write: &OperationRecord) -> bool {
        acknowledgment_of(write).is_some_and(|event| event < self.first)
    }

    fn last_acknowledged(&self) -> Option<&'j OperationRecord> {
        self.all.iter().copied().rfind(|write| self.is_acknowledged(write))
    }

    fn of_value(&self, value: &str) -> Vec<&'j OperationRecord> {
        let has_value = |write: &&OperationRecord| write.written_value().is_some_and(|it| it.to_string() == value);
        self.all.iter().copied().filter(has_value).collect()
    }
}

impl<'j> Explainer<'j> {
    /// Explains that a key has a value, or none. `reader` is the operation that has found that, if one has.
    pub(super) fn explain_value(
        &self,
        key: &str,
        value: Option<&str>,
        reader: Option<&OperationRecord>,
    ) -> Vec<String> {
        let writes = self.writes_of(key, reader);
        let with_value = value.map(|value| writes.of_value(value)).unwrap_or_default();
        let (refused, sources): (Vec<_>, Vec<_>) = with_value.into_iter().partition(|write| is_refused(write));
        let mut named = sources[sources.len().saturating_sub(MAX_SOURCES)..].to_vec();
        let mut lines = Vec::new();
        match (value.map(Quoted::value), &sources[..], refused.last()) {
            (Some(value), [source], _) => {
                lines.push(format!("`{value}` was written by {}", self.describe_write(source)));
            }
            (Some(value), [_, _, ..], _) => {
                lines.push(format!("`{value}` may come from any of {} writes, such as:", sources.len()));
                lines.extend(named.iter().map(|source| format!("  {}", self.describe_write(source))));
            }
            (Some(value), [], Some(write)) => {
                lines.push(format!("`{value}` is only in a refused write: {}", self.describe_write(write)));
                named.push(write);
            }
            (Some(value), [], None) => {
                lines.push(self.describe_absence(&format!("`{value}` to `{}`", Quoted::value(key))));
            }
            (None, ..) if writes.all.is_empty() => {
                lines.push(self.describe_absence(&format!("`{}`", Quoted::value(key))));
            }
            (None, ..) => {}
        }
        if self.follows_checker && !self.has_other_writers {
            lines.extend(reader.and_then(|reader| describe_changed_type(reader, &sources)));
        }
        self.describe_other_writes(&writes, &mut named, &mut lines);
        if self.has_other_writers && !named.is_empty() {
            lines.push("commands and workloads may have written the key too".to_owned());
        }
        let is_explained = value.is_none() || !sources.is_empty();
        if let Some(reader) = reader
            && is_explained
            && !self.has_other_writers
            && !self.follows_checker
        {
            lines.extend(self.describe_legality(reader, &writes, &sources));
        }
        if let Some(latest) = writes.last_acknowledged() {
            lines.extend(self.describe_connections(beginning_of(latest)));
        }
        lines.extend(self.describe_faults_since(&named, writes.last));
        lines
    }

    /// Returns the event in which the last acknowledged write of a key began, if a read has found something else.
    pub fn unseen_write(&self, index: usize) -> Option<u64> {
        let reader = &self.journal.operations()[index];
        let found = match &reader.end.as_ref()?.completion {
            Completion::Ok(ok) if reader.written_value().is_none() => ok.value.as_ref(),
            Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => None,
            Completion::Ok(_) | Completion::Error(_) => return None,
        };
        let latest = self.writes_of(&reader.operation.key().to_string(), Some(reader)).last_acknowledged()?;
        let is_seen = latest.written_value().map(ToString::to_string) == found.map(ToString::to_string);
        (!is_seen).then(|| beginning_of(latest))
    }

    /// Names the last writes of a key, for a response that depends on its value without showing it.
    pub(super) fn explain_key(&self, key: &str, reader: &OperationRecord) -> Vec<String> {
        let writes = self.writes_of(key, Some(reader));
        let mut lines = Vec::new();
        let mut named = Vec::new();
        self.describe_other_writes(&writes, &mut named, &mut lines);
        lines.extend(self.describe_faults_since(&named, writes.last));
        lines
    }

    fn writes_of(&self, key: &str, reader: Option<&OperationRecord>) -> KeyWrites<'j> {
        let first = reader.and_then(|reader| reader.begun).map_or(LATEST_EVENT, |begun| begun.event);
        let last = reader.map_or(LATEST_EVENT, OperationRecord::last_event);
        let is_wanted = |record: &&OperationRecord| {
            let has_begun = record.begun.is_some_and(|begun| begun.event < last && begun.event != first);
            has_begun && record.written_value().is_some() && record.operation.key().to_string() == key
        };
        let mut all: Vec<_> = self.journal.operations().iter().filter(is_wanted).collect();
        all.sort_by_key(|write| beginning_of(write));
        KeyWrites { all, first, last }
    }

    /// Adds lines for the last acknowledged write and the last attempt, unless they are among the `named` writes.
    fn describe_other_writes(
        &self,
        writes: &KeyWrites<'j>,
        named: &mut Vec<&'j OperationRecord>,
        lines: &mut Vec<String>,
    ) {
        let Some(last) = writes.all.last().copied() else { return };
        if let [source] = named[..]
            && std::ptr::eq(source, last)
            && writes.last_acknowledged().is_none_or(|latest| std::ptr::eq(latest, last))
        {
            lines.push("that is the last write of the key".to_owned());
            return;
        }
        if let Some(latest) = writes.last_acknowledged().filter(|latest| !contains(named, latest)) {
            let is_later = |write: &&OperationRecord| acknowledgment_of(write) > acknowledgment_of(latest);
            let which = if writes.all.iter().any(is_later) { "another" } else { "the last acknowledged" };
            lines.push(format!("{which} write of the key is {}", self.describe_write(latest)));
            named.push(latest);
        }
        if !contains(named, last) {
            lines.push(format!("the last attempt to write the key is {}", self.describe_write(last)));
            named.push(last);
        }
    }

    /// Returns what the promise of the servers says about a read of the value that `sources` have written.
    fn describe_legality(
        &self,
        reader: &OperationRecord,
        writes: &KeyWrites<'j>,
        sources: &[&OperationRecord],
    ) -> Option<String> {
        let latest = writes.last_acknowledged()?;
        if contains(sources, latest) {
            return None;
        }
        let may_be_late = |source: &&&OperationRecord| has_timed_out(source) && !took_effect_before(source, latest);
        if let Some(source) = sources.iter().rfind(may_be_late) {
            let client = source.client;
            let remedy = if self.needed == ServersNeeded::Quorum && !self.has_sockets {
                format!("; `leave {client}` stops the retries of {client}")
            } else {
                String::new()
            };
            return Some(format!("a write without a result may take effect later, even after other writes{remedy}"));
        }
        let overlaps = |source: &&OperationRecord| {
            acknowledgment_of(source).is_some_and(|end| end > beginning_of(latest))
                && beginning_of(source) < latest.last_event()
        };
        if sources.iter().any(overlaps) {
            return Some("these writes overlapped, so either may have taken effect last".to_owned());
        }
        let precedes = |source: &&OperationRecord| {
            let late = source.acknowledged_late.map(|late| late.event);
            acknowledgment_of(source).or(late).is_some_and(|end| end < beginning_of(latest))
        };
        if !sources.iter().all(precedes) {
            return None;
        }
        match self.needed {
            ServersNeeded::Quorum if self.has_lost_disks => {
                Some("the script has damaged disks, so even correct servers may lose that write".to_owned())
            }
            ServersNeeded::Quorum if self.has_stale_reads => {
                Some("`agreement ordered` allows this if the read is only stale, but not if that write is lost".to_owned())
            }
            ServersNeeded::Quorum if sources.iter().any(|source| was_repeated(source)) => Some(
                "consensus forbids this: the read is stale, that write is lost, or the earlier write, whose request was \
                 repeated, has taken effect twice"
                    .to_owned(),
            ),
            ServersNeeded::Quorum => Some("consensus forbids this: the read is stale, or that write is lost".to_owned()),
            ServersNeeded::OwnServer if !self.knows_servers => None,
            ServersNeeded::OwnServer => {
                let server = server_of(reader)?;
                let conflict = if sources.is_empty() { "" } else { ", or if the two writes were in conflict" };
                Some(if server_of(latest) == Some(server) {
                    format!("{server} has acknowledged that write itself, so this happens only if it has lost it{conflict}")
                } else {
                    format!("eventual consistency allows this if that write has not reached {server}{conflict}")
                })
            }
            ServersNeeded::Unknown => None,
        }
    }

    /// Returns a write with its line, its end, and when it has taken effect.
    fn describe_write(&self, write: &OperationRecord) -> String {
        let mut text = format!("{} (line {}), which {}", write.command(), write.line, self.ending(write));
        if acknowledgment_of(write).is_some() {
            return text;
        }
        if let Some((server, applied)) = write.applied {
            text += &format!("; {server} first had its value at {}", applied.at.in_words());
        }
        if let Some(late) = write.acknowledged_late {
            text += &format!("; {} got a late acknowledgment at {}", write.client, late.at.in_words());
        }
        text
    }

    fn describe_absence(&self, what: &str) -> String {
        let others = if self.has_other_writers { "; commands and workloads may have" } else { "" };
        format!("no `put` or `cas` of the script has written {what}{others}")
    }

    fn describe_faults_since(&self, writes: &[&OperationRecord], last: u64) -> Option<String> {
        let first = writes.iter().map(|write| beginning_of(write)).min()?;
        faults::describe_since(self.journal, first, last)
    }
}

/// Says that a read has returned a value which only prints like those of its `sources`, such as a number for a string.
fn describe_changed_type(reader: &OperationRecord, sources: &[&OperationRecord]) -> Option<String> {
    let Completion::Ok(response) = &reader.end.as_ref()?.completion else { return None };
    let found = response.value.as_ref()?;
    if sources.iter().any(|source| source.written_value() == Some(found)) {
        return None;
    }
    let written = sources.last()?.written_value()?;
    Some(format!(
        "its type has changed: {} was written, and {} was returned; the server must keep the type",
        describe_type(written),
        describe_type(found)
    ))
}

fn describe_type(value: &Value) -> &'static str {
    match value {
        Value::Text(_) => "a string",
        Value::Integer(_) => "an integer",
        Value::Literal(_) => "a value that is no string",
    }
}

fn contains(writes: &[&OperationRecord], wanted: &OperationRecord) -> bool {
    writes.iter().any(|write| std::ptr::eq(*write, wanted))
}

/// Returns whether a write that has timed out is known to have taken effect before another one began.
fn took_effect_before(write: &OperationRecord, other: &OperationRecord) -> bool {
    let applied = write.applied.map(|(_, applied)| applied);
    applied.into_iter().chain(write.acknowledged_late).any(|effect| effect.event < beginning_of(other))
}

fn beginning_of(write: &OperationRecord) -> u64 {
    write.begun.map_or(LATEST_EVENT, |begun| begun.event)
}

/// Returns the event in which a write has ended with success.
fn acknowledgment_of(write: &OperationRecord) -> Option<u64> {
    let end = write.end.as_ref()?;
    matches!(end.completion, Completion::Ok(_)).then_some(end.moment.event)
}

fn error_of(write: &OperationRecord) -> Option<ErrorCode> {
    match &write.end.as_ref()?.completion {
        Completion::Ok(_) => None,
        Completion::Error(error) => Some(error.code),
    }
}

fn server_of(record: &OperationRecord) -> Option<NodeName> {
    record.end.as_ref()?.server
}

fn was_repeated(write: &OperationRecord) -> bool {
    write.end.as_ref().is_some_and(|end| end.requests > 1)
}

fn has_timed_out(write: &OperationRecord) -> bool {
    error_of(write) == Some(ErrorCode::TIMEOUT)
}

fn is_refused(write: &OperationRecord) -> bool {
    error_of(write).is_some_and(ErrorCode::is_definite)
}
