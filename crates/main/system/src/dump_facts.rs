//! Records which views of a server's state are known to show writes.
//!
//! Either of two facts proves that:
//! 1. One entry has the key and the value of an acknowledged write that no later one has replaced, each as whole words.
//! 2. The view of one server has changed while clients or commands were at work. A store must also have stayed the same
//!    for a while, which a timestamp or a counter of requests does not. A chain may grow without any request.
//!
//! Deliberately missing: a test that a view shows *all* writes. Reading them back does that.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use splitbrain_checker::history::Call;
use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::store::Value;
use splitbrain_orchestrator::{ServerProgram, SystemPart};

use crate::system::System;

/// How many of the latest writes are searched for in a dump. The search takes their number times the size of the dump.
const MAX_SEARCHED_WRITES: usize = 64;
/// How long a store must stay the same, so that its changes count as those of writes.
pub const STEADY_TIME: Span = Span::seconds(1);

/// A way in which a server shows its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DumpKind {
    /// Its keys and values.
    Store,
    /// Its blocks.
    Chain,
    /// The hash of its store that it reports after each step.
    Digest,
}

impl DumpKind {
    /// Returns the name in messages.
    pub fn word(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Chain => "chain",
            Self::Digest => "digest",
        }
    }
}

/// A line that is void unless one of some views can show writes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Doubt {
    /// Its number in the script.
    pub line: usize,
    /// The views of which one is enough.
    pub views: Vec<DumpKind>,
}

/// What a run has seen of the views.
#[derive(Default)]
pub struct DumpFacts {
    /// The views with the first fact, and those with the second.
    naming: BTreeSet<DumpKind>,
    changing: BTreeSet<DumpKind>,
    /// The views that have had an entry.
    filled: BTreeSet<DumpKind>,
    first_sightings: BTreeMap<(DumpKind, NodeName), Sighting>,
    /// The last content of each server's store, with the time at which it was first seen.
    last_stores: BTreeMap<NodeName, (u64, Time)>,
    has_steady_store: bool,
    doubts: BTreeSet<Doubt>,
    /// The parts that a console has shown without a pattern for their end, each with the first line that asked for it.
    pub(crate) without_end: BTreeMap<SystemPart, usize>,
}

#[derive(Clone, Copy)]
struct Sighting {
    activity: u64,
    fingerprint: u64,
}

impl DumpFacts {
    /// Returns whether a store has shown a key and a value as a client wrote them.
    pub fn store_names_writes(&self) -> bool {
        self.naming.contains(&DumpKind::Store)
    }

    /// Returns whether any server has shown an entry in a view.
    pub fn has_had_entry(&self, view: DumpKind) -> bool {
        self.filled.contains(&view)
    }

    /// Remembers a line that has relied on views without proof.
    pub fn add_doubt(&mut self, doubt: Doubt) {
        self.doubts.insert(doubt);
    }

    /// Takes the doubts that no fact has resolved.
    pub fn take_doubts(&mut self) -> Vec<Doubt> {
        let doubts = std::mem::take(&mut self.doubts);
        doubts.into_iter().filter(|doubt| !doubt.views.iter().any(|view| self.is_proven(*view))).collect()
    }

    fn is_proven(&self, view: DumpKind) -> bool {
        let is_steady = view != DumpKind::Store || self.has_steady_store;
        self.naming.contains(&view) || self.changing.contains(&view) && is_steady
    }

    fn note_sighting(&mut self, view: DumpKind, server: NodeName, activity: u64, at: Time, content: impl Hash) {
        let mut hasher = DefaultHasher::new();
        content.hash(&mut hasher);
        let now = Sighting { activity, fingerprint: hasher.finish() };
        let first = *self.first_sightings.entry((view, server)).or_insert(now);
        if first.activity != now.activity && first.fingerprint != now.fingerprint {
            self.changing.insert(view);
        }
        if view == DumpKind::Store {
            let (fingerprint, since) = self.last_stores.entry(server).or_insert((now.fingerprint, at));
            if *fingerprint != now.fingerprint {
                (*fingerprint, *since) = (now.fingerprint, at);
            }
            self.has_steady_store |= at >= *since + STEADY_TIME;
        }
    }
}

impl System {
    /// Returns whether one of these views is known to show writes.
    pub fn trusts_any(&self, views: &[DumpKind]) -> bool {
        self.has_built_in_servers() || views.iter().any(|view| self.dumps.is_proven(*view))
    }

    /// Returns whether the servers that start from now on run a built-in protocol.
    pub fn has_built_in_servers(&self) -> bool {
        matches!(self.settings.server_program, ServerProgram::Protocol(_)) && !self.settings.has_own_machine()
    }

    /// Returns the views by which `stabilize` compares the servers.
    pub fn compared_views(&self) -> Vec<DumpKind> {
        let Some(spec) = self.settings.server_program.networked() else {
            let has_digest = self.servers.iter().any(|server| self.cluster.digest(*server).is_some());
            return if has_digest && self.servers.len() > 1 { vec![DumpKind::Digest] } else { Vec::new() };
        };
        let parts = [(SystemPart::Store, DumpKind::Store), (SystemPart::Chain, DumpKind::Chain)];
        parts.into_iter().filter(|(part, _)| spec.offers(*part)).map(|(_, view)| view).collect()
    }

    /// Returns whether the history has a write that has succeeded.
    pub fn has_acknowledged_write(&self) -> bool {
        let Some(evidence) = &self.evidence else { return false };
        evidence.operations().iter().any(|call| call.written().is_some() && call.succeeded().is_some())
    }

    /// Returns a number that grows with all work of clients and commands.
    fn activity(&self) -> u64 {
        self.other_writes + self.evidence.as_ref().map_or(0, |evidence| evidence.position())
    }

    /// Records the digests that servers have reported.
    pub fn note_digests(&mut self) {
        if self.trusts_any(&[DumpKind::Digest]) {
            return;
        }
        let activity = self.activity();
        for &server in &self.servers {
            if let Some(digest) = self.cluster.digest(server) {
                self.dumps.note_sighting(DumpKind::Digest, server, activity, self.cluster.now(), digest.0);
            }
        }
    }

    /// Records what a server has shown. `entries` returns the text of each entry.
    pub(crate) fn note_dump(&mut self, view: DumpKind, server: NodeName, entries: impl FnOnce() -> Vec<String>) {
        if self.has_built_in_servers() {
            self.dumps.naming.insert(view);
        }
        if self.dumps.naming.contains(&view) {
            return;
        }
        let mut entries = entries();
        // A store may list its keys in another order each time.
        entries.sort_unstable();
        if !entries.is_empty() {
            self.dumps.filled.insert(view);
        }
        let activity = self.activity();
        self.dumps.note_sighting(view, server, activity, self.cluster.now(), &entries);
        let Some(evidence) = &self.evidence else { return };
        let operations = evidence.operations();
        for (key, value) in latest_writes(&operations).take(MAX_SEARCHED_WRITES) {
            let (key, value) = (key.to_string(), value.to_string());
            if entries.iter().any(|entry| names_write(entry, &key, &value)) {
                self.dumps.naming.insert(view);
                return;
            }
        }
    }
}

/// Returns the keys and values of the acknowledged writes that no other one has followed, the latest first.
fn latest_writes(calls: &[Call]) -> impl Iterator<Item = (&Value, &Value)> {
    let mut last_begun = BTreeMap::new();
    calls.iter().rev().filter_map(move |call| {
        let (key, value, ended) = (call.operation().key(), call.written()?, call.succeeded()?);
        (*last_begun.entry(key).or_insert(call.begun) < ended).then_some((key, value))
    })
}

/// Returns whether an entry has a key, and after it a value.
fn names_write(entry: &str, key: &str, value: &str) -> bool {
    text_after_words(entry, key).is_some_and(|rest| text_after_words(rest, value).is_some())
}

/// Returns what follows the first occurrence of `words` that is not part of a longer word.
fn text_after_words<'t>(text: &'t str, words: &str) -> Option<&'t str> {
    text.match_indices(words).find_map(|(start, _)| {
        let rest = &text[start + words.len()..];
        (!text[..start].ends_with(char::is_alphanumeric) && !rest.starts_with(char::is_alphanumeric)).then_some(rest)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_names_a_write_only_with_its_key_and_its_value_as_whole_words() {
        for entry in ["a 1", "put a 1 (c1, request 4)", "user:a {\"value\": 1}"] {
            assert!(names_write(entry, "a", "1"), "{entry}");
        }
        for entry in ["version 1", "not a directory", "a 12", "data 1", "error 1: not a file"] {
            assert!(!names_write(entry, "a", "1"), "{entry}");
        }
    }

    #[test]
    fn only_a_change_of_one_server_during_work_is_proof() {
        let [s1, s2] = [1, 2].map(NodeName::server);
        for (server, position, content, is_proof) in
            [(s1, 2, "b", true), (s1, 2, "a", false), (s1, 0, "b", false), (s2, 2, "b", false)]
        {
            let mut facts = DumpFacts::default();
            facts.note_sighting(DumpKind::Chain, s1, 0, Time(0), "a");
            facts.note_sighting(DumpKind::Chain, server, position, Time(0), content);
            assert_eq!(facts.is_proven(DumpKind::Chain), is_proof, "{server} {position} {content}");
        }
    }

    #[test]
    fn a_store_that_changes_all_the_time_proves_nothing() {
        for (contents, is_proof) in [(["a", "b", "b"], true), (["a", "b", "c"], false)] {
            let mut facts = DumpFacts::default();
            for (second, content) in (0..).zip(contents) {
                let at = Time(0) + Span::seconds(second);
                facts.note_sighting(DumpKind::Store, NodeName::server(1), second.min(1), at, content);
            }
            assert_eq!(facts.is_proven(DumpKind::Store), is_proof, "{contents:?}");
        }
    }
}
