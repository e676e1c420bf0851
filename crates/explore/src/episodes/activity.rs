//! Watches what servers do, and finds the moments at which a server does something rare.
//!
//! Log lines and disk calls are grouped by their templates, in which numbers do not count. An election, a snapshot or
//! the rotation of a log then stands out among thousands of appends, without any knowledge of the program.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_core::base::{NodeName, Rng, SystemError, Time};
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, NodeEvent, Observer};

/// The most templates that are kept.
const MAX_TEMPLATES: usize = 2_000;
/// How many characters of a log line make its template.
const TEMPLATE_LENGTH: usize = 100;
/// How many of the last messages between servers show who is busy.
const RECENT_MESSAGES: usize = 60;

/// An observer of a run. Clones share what it has seen.
#[derive(Clone, Default)]
pub struct ActivityObserver(Rc<RefCell<ActivityNotes>>);

#[derive(Default)]
struct ActivityNotes {
    /// How often each template has occurred.
    templates: BTreeMap<String, u64>,
    /// The count of the most frequent template.
    greatest_count: u64,
    /// Patterns of the files that servers have changed.
    files: BTreeSet<Arc<str>>,
    recipients: VecDeque<NodeName>,
    arrivals: BTreeMap<NodeName, u64>,
    activity: u64,
    rare_instants: u64,
    last_rare_at: Option<Time>,
}

impl ActivityObserver {
    /// Returns how many disk calls and messages of clients there have been.
    pub(super) fn activity(&self) -> u64 {
        self.0.borrow().activity
    }

    /// Returns how many messages a server has received from the others.
    pub(super) fn arrivals_at(&self, server: NodeName) -> u64 {
        self.0.borrow().arrivals.get(&server).copied().unwrap_or(0)
    }

    /// Returns at how many instants a server has done something rare.
    pub(super) fn rare_instants(&self) -> u64 {
        self.0.borrow().rare_instants
    }

    /// Returns the server that has lately received most messages from the others, as a leader does.
    pub(super) fn busiest(&self, servers: &[NodeName]) -> Option<NodeName> {
        let recipients = &self.0.borrow().recipients;
        let count = |server: &NodeName| recipients.iter().filter(|recipient| *recipient == server).count();
        servers.iter().copied().max_by_key(count).filter(|server| count(server) > 0)
    }

    /// Draws a pattern that matches some of the files of servers.
    pub(super) fn draw_files(&self, rng: &mut Rng) -> Option<Arc<str>> {
        rng.any_of(&Vec::from_iter(&self.0.borrow().files)).cloned()
    }
}

impl ActivityNotes {
    fn note(&mut self, template: String, at: Time) {
        if self.templates.len() >= MAX_TEMPLATES && !self.templates.contains_key(&template) {
            return;
        }
        let count = self.templates.entry(template).or_default();
        *count += 1;
        self.greatest_count = self.greatest_count.max(*count);
        if *count <= 4 + self.greatest_count / 8 && self.last_rare_at.replace(at) != Some(at) {
            self.rare_instants += 1;
        }
    }
}

impl Observer for ActivityObserver {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let Event::Node(server, event) = event else { return Ok(()) };
        let notes = &mut *self.0.borrow_mut();
        match event {
            NodeEvent::DiskCall(call) if server.is_server() && call.number.is_some() => {
                let pattern = file_pattern(&call.file);
                notes.activity += 1;
                notes.note(format!("{:?} {pattern}", call.operation), header.at);
                if call.bytes.is_some() && notes.files.len() < MAX_TEMPLATES {
                    notes.files.insert(pattern.into());
                }
            }
            NodeEvent::Step { log, .. } if server.is_server() => {
                for line in log.lines() {
                    notes.note(log_template(line), header.at);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        let Measure::Arrived { message } = measure else { return };
        let notes = &mut *self.0.borrow_mut();
        if !message.from.is_server() {
            notes.activity += u64::from(message.kind != "read");
        } else if message.to.is_server() {
            *notes.arrivals.entry(message.to).or_default() += 1;
            notes.recipients.truncate(RECENT_MESSAGES);
            notes.recipients.push_front(message.to);
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines, Interest::Measures]
    }
}

/// Returns the words of a log line, without numbers and ids, and without paths, which may be those of the host.
fn log_template(line: &str) -> String {
    let words =
        line.split([' ', '"', ',', '=']).filter(|word| !word.contains(|it: char| it.is_ascii_digit() || it == '/'));
    words.flat_map(str::chars).take(TEMPLATE_LENGTH).collect()
}

/// Returns a pattern for a path, with `*` for each part that has a digit or would need quoting.
fn file_pattern(path: &str) -> String {
    const SEPARATORS: [char; 4] = ['/', '.', '-', '_'];
    let mut pattern = String::new();
    for part in path.split_inclusive(SEPARATORS) {
        let word = part.trim_end_matches(SEPARATORS);
        pattern += if word.chars().all(|it| it.is_ascii_alphabetic()) { word } else { "*" };
        pattern += &part[word.len()..];
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_ignore_numbers_ids_and_paths() {
        assert_eq!(
            log_template("12:01 8e9e05c5 became leader at term=2 in /a"),
            log_template("3:15 a1 became leader at term=17 in /b/c")
        );
        assert_ne!(log_template("s1 became leader"), log_template("s1 became candidate"));
        assert_eq!(file_pattern("member/wal/00a1-0002.wal"), "member/wal/*-*.wal");
        assert_eq!(file_pattern("a \"b\"/{data}.tmp"), "*/*.tmp");
    }
}
