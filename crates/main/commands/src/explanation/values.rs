//! Names the write that has produced a value, and the writes that a reader may have expected instead.

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::{Completion, ErrorCode};

use crate::explanation::facts::{Explainer, ServersNeeded};
use crate::explanation::faults;
use crate::explanation::journal::{OperationRecord, shown};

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
        let sources = value.map(|value| writes.of_value(value)).unwrap_or_default();
        let source = sources.iter().copied().rfind(|write| !is_refused(write)).or(sources.last().copied());
        let mut lines = Vec::new();
        match (value, source) {
            (Some(value), Some(source)) => {
                let last = if sources.len() > 1 { "last " } else { "" };
                lines.push(format!("`{}` was {last}written by {}", shown(value), self.describe_write(source)));
            }
            (Some(value), None) => {
                lines.push(self.describe_absence(&format!("`{}` to `{}`", shown(value), shown(key))))
            }
            (None, _) if writes.all.is_empty() => lines.push(self.describe_absence(&format!("`{}`", shown(key)))),
            (None, _) => {}
        }
        let named = self.describe_other_writes(&writes, source, &mut lines);
        let is_explained = value.is_none() || source.is_some();
        if let Some(reader) = reader.filter(|_| is_explained && !self.has_other_writers && !self.follows_checker) {
            lines.extend(self.judge_read(reader, &writes, &sources));
        }
        lines.extend(self.describe_faults_since(source.into_iter().chain(named), writes.last));
        lines
    }

    /// Names the last writes of a key, for a response that depends on its value without showing it.
    pub(super) fn explain_key(&self, key: &str, reader: &OperationRecord) -> Vec<String> {
        let writes = self.writes_of(key, Some(reader));
        let mut lines = Vec::new();
        let named = self.describe_other_writes(&writes, None, &mut lines);
        lines.extend(self.describe_faults_since(named.into_iter(), writes.last));
        lines
    }

    fn writes_of(&self, key: &str, reader: Option<&OperationRecord>) -> KeyWrites<'j> {
        let first = reader.and_then(|reader| reader.begun).map_or(u64::MAX, |begun| begun.event);
        let last = reader.and_then(|reader| reader.end.as_ref()).map_or(u64::MAX, |end| end.moment.event);
        let is_wanted = |record: &&OperationRecord| {
            let has_begun = record.begun.is_some_and(|begun| begun.event < last && begun.event != first);
            has_begun && record.written_value().is_some() && record.operation.key().to_string() == key
        };
        let mut all: Vec<_> = self.journal.operations().iter().filter(is_wanted).collect();
        all.sort_by_key(|write| beginning_of(write));
        KeyWrites { all, first, last }
    }

    /// Adds lines for the last acknowledged write and the last write, unless they are `source`. Returns those writes.
    fn describe_other_writes(
        &self,
        writes: &KeyWrites<'j>,
        source: Option<&OperationRecord>,
        lines: &mut Vec<String>,
    ) -> Vec<&'j OperationRecord> {
        let is_source = |write: &OperationRecord| source.is_some_and(|source| std::ptr::eq(source, write));
        let mut named = Vec::new();
        if let Some(write) = writes.last_acknowledged().filter(|write| !is_source(write)) {
            lines.push(format!("the last acknowledged write of the key is {}", self.describe_write(write)));
            named.push(write);
        }
        match writes.all.last().copied() {
            Some(write) if is_source(write) && named.is_empty() => {
                lines.push("that is the last write of the key".to_owned())
            }
            Some(write) if !is_source(write) && !writes.is_acknowledged(write) => {
                lines.push(format!("the last write of the key is {}", self.describe_write(write)));
                named.push(write);
            }
            Some(_) | None => {}
        }
        named
    }

    /// Returns what the promise of the servers says about a read of the value that `sources` have written.
    fn judge_read(
        &self,
        reader: &OperationRecord,
        writes: &KeyWrites<'j>,
        sources: &[&OperationRecord],
    ) -> Option<String> {
        let latest = writes.last_acknowledged()?;
        if sources.iter().any(|source| std::ptr::eq(*source, latest)) {
            return None;
        }
        if let Some(source) = sources.iter().rfind(|source| has_timed_out(source)) {
            let client = source.client;
            let remedy = if self.needed == ServersNeeded::Quorum && !self.has_sockets {
                format!("; `leave {client}` stops the retries of {client}")
            } else {
                String::new()
            };
            return Some(format!("a write that has timed out may take effect later, even after other writes{remedy}"));
        }
        let precedes =
            |source: &&OperationRecord| acknowledgment_of(source).is_some_and(|end| end < beginning_of(latest));
        if !sources.iter().all(precedes) {
            return None;
        }
        match self.needed {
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
                    format!("eventual consistency allows this if that write has not reached {server} yet{conflict}")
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
        if let Some((server, at)) = write.applied {
            text += &format!("; {server} first had its value at {at} s");
        }
        if let Some(at) = write.acknowledged_late {
            text += &format!("; {} got a late acknowledgment at {at} s", write.client);
        }
        text
    }

    fn describe_absence(&self, what: &str) -> String {
        let others = if self.has_other_writers { "; commands and workloads may have" } else { "" };
        format!("no `put` or `cas` of the script has written {what}{others}")
    }

    fn describe_faults_since<'r>(
        &self,
        writes: impl Iterator<Item = &'r OperationRecord>,
        last: u64,
    ) -> Option<String> {
        faults::describe_since(self.journal, writes.map(beginning_of).min()?, last)
    }
}

fn beginning_of(write: &OperationRecord) -> u64 {
    write.begun.map_or(u64::MAX, |begun| begun.event)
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
