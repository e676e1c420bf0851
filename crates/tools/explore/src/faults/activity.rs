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
use splitbrain_core::wire::program_disk::{DiskCall, DiskOperation};

/// The most templates that are kept.
const MAX_TEMPLATES: usize = 2_000;
/// How many characters of a log line make its template.
const TEMPLATE_LENGTH: usize = 100;
/// How many of the last messages between servers show who is busy.
const RECENT_MESSAGES: usize = 60;

/// An observer of a run. Clones share what it has seen.
#[derive(Clone, Default)]
pub struct ActivityObserver(Rc<RefCell<ActivityNotes>>);

/// What servers have done. A schedule begins with the notes of the calibration run.
#[derive(Clone, Debug, Default)]
pub struct ActivityNotes {
    log_lines: Templates,
    disk_calls: Templates,
    /// Patterns of the files that servers have changed.
    files: BTreeSet<Arc<str>>,
    /// Those of them that a compaction changes.
    compaction_files: BTreeSet<Arc<str>>,
    /// The files of the rare calls since [`ActivityObserver::begin_compaction`].
    rare_files: BTreeSet<Arc<str>>,
    disk_calls_of: BTreeMap<NodeName, u64>,
    recipients: VecDeque<NodeName>,
    arrivals: BTreeMap<NodeName, u64>,
    activity: u64,
    rare_disk_calls: u64,
    last_rare_caller: Option<NodeName>,
    /// The writes that a crash could have torn, and the server that has made the last.
    tearable_writes: u64,
    last_tearable_writer: Option<NodeName>,
    /// The instants with a rare template, and the last of them.
    rare_events: u64,
    last_rare_at: Option<Time>,
    /// The instants with the first use of a template.
    new_events: Vec<(Time, NodeName)>,
}

/// How often each template has occurred.
#[derive(Clone, Debug, Default)]
struct Templates {
    counts: BTreeMap<String, u64>,
    greatest_count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Frequency {
    New,
    Rare,
    Common,
}

impl Templates {
    fn count(&mut self, template: String) -> Frequency {
        if self.counts.len() >= MAX_TEMPLATES && !self.counts.contains_key(&template) {
            return Frequency::Common;
        }
        let count = self.counts.entry(template).or_default();
        *count += 1;
        self.greatest_count = self.greatest_count.max(*count);
        match *count {
            1 => Frequency::New,
            count if count <= 4 + self.greatest_count / 8 => Frequency::Rare,
            _ => Frequency::Common,
        }
    }
}

impl ActivityObserver {
    /// Returns an observer that knows what an earlier run has done.
    #[cfg(feature = "processes")]
    pub fn knowing(notes: &ActivityNotes) -> Self {
        Self(Rc::new(RefCell::new(ActivityNotes { recipients: VecDeque::new(), ..notes.clone() })))
    }

    #[cfg(feature = "processes")]
    pub fn notes(&self) -> ActivityNotes {
        self.0.borrow().clone()
    }

    /// Marks the start of a load without faults, under which rare disk calls are those of a compaction.
    pub fn begin_compaction(&self) {
        self.0.borrow_mut().rare_files.clear();
    }

    /// Marks the end of that load.
    pub fn end_compaction(&self) {
        let notes = &mut *self.0.borrow_mut();
        notes.compaction_files = std::mem::take(&mut notes.rare_files);
    }

    pub fn rare_disk_calls(&self) -> u64 {
        self.0.borrow().rare_disk_calls
    }

    pub fn last_rare_caller(&self) -> Option<NodeName> {
        self.0.borrow().last_rare_caller
    }

    pub fn tearable_writes(&self) -> u64 {
        self.0.borrow().tearable_writes
    }

    pub fn last_tearable_writer(&self) -> Option<NodeName> {
        self.0.borrow().last_tearable_writer
    }

    /// Returns at how many instants a server has done something for the first time.
    pub fn new_events(&self) -> usize {
        self.0.borrow().new_events.len()
    }

    pub fn server_of_new_event(&self, index: usize) -> Option<NodeName> {
        self.0.borrow().new_events.get(index).map(|(_, server)| *server)
    }

    /// Returns whether a server uses its disk about as much as any other, unlike a witness or a cache.
    pub fn stores_data(&self, server: NodeName) -> bool {
        let calls = &self.0.borrow().disk_calls_of;
        calls.get(&server).is_some_and(|own| calls.values().all(|other| own * 4 >= *other))
    }

    /// Returns how many disk calls and messages of clients there have been.
    pub fn activity(&self) -> u64 {
        self.0.borrow().activity
    }

    /// Returns how many messages a server has received from the others.
    pub fn arrivals_at(&self, server: NodeName) -> u64 {
        self.0.borrow().arrivals.get(&server).copied().unwrap_or(0)
    }

    /// Returns at how many instants a server has done something rare.
    pub fn rare_events(&self) -> u64 {
        self.0.borrow().rare_events
    }

    /// Returns the server that has lately received most messages from the others, as a leader does.
    pub fn busiest(&self, servers: &[NodeName]) -> Option<NodeName> {
        let recipients = &self.0.borrow().recipients;
        let count = |server: &NodeName| recipients.iter().filter(|recipient| *recipient == server).count();
        servers.iter().copied().max_by_key(count).filter(|server| count(server) > 0)
    }

    /// Draws a pattern that matches some of the files of servers.
    pub fn draw_files(&self, rng: &mut Rng, of_compaction: bool) -> Option<Arc<str>> {
        let notes = self.0.borrow();
        let is_any = notes.compaction_files.is_empty() || !of_compaction;
        let patterns = if is_any { &notes.files } else { &notes.compaction_files };
        rng.any_of(&Vec::from_iter(patterns)).cloned()
    }
}

impl ActivityNotes {
    fn note(&mut self, frequency: Frequency, server: NodeName, at: Time) {
        if frequency != Frequency::Common && self.last_rare_at != Some(at) {
            self.last_rare_at = Some(at);
            self.rare_events += 1;
        }
        if frequency == Frequency::New && self.new_events.last() != Some(&(at, server)) {
            self.new_events.push((at, server));
        }
    }

    fn note_disk_call(&mut self, call: &DiskCall, server: NodeName, at: Time) {
        let pattern: Arc<str> = file_pattern(&call.file).into();
        let frequency = self.disk_calls.count(format!("{:?} {pattern}", call.operation));
        self.note(frequency, server, at);
        self.activity += 1;
        *self.disk_calls_of.entry(server).or_default() += 1;
        // A rare write is a part of a compaction, which has a scenario of its own.
        if frequency == Frequency::Common && call.spans_pages() {
            self.tearable_writes += 1;
            self.last_tearable_writer = Some(server);
        }
        if frequency != Frequency::Common {
            self.rare_disk_calls += 1;
            self.last_rare_caller = Some(server);
            if call.operation == DiskOperation::Write {
                self.files.insert(pattern.clone());
                self.rare_files.insert(pattern);
            }
        }
    }
}

impl Observer for ActivityObserver {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let Event::Node(server, event) = event else { return Ok(()) };
        let notes = &mut *self.0.borrow_mut();
        match event {
            NodeEvent::DiskCall(call) if server.is_server() && call.number.is_some() => {
                notes.note_disk_call(call, *server, header.at);
            }
            NodeEvent::Step { log, .. } if server.is_server() => {
                for line in log.lines() {
                    let frequency = notes.log_lines.count(log_template(line));
                    notes.note(frequency, *server, header.at);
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
