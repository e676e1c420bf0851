//! A file of a record. In a temporary record it keeps only its beginning and its last lines, so that a long run does
//! not fill the disk. If the disk is full already, the beginning ends there, and the run goes on.
//!
//! Between both, a trace keeps its findings and the events that begin and end faults. Without these, a diagram of the
//! end would have wrong faults, and no verdict.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::rc::Rc;

use memchr::memmem::Finder;
use splitbrain_core::base::{SystemError, counted};
use splitbrain_core::trace::Sink;
use splitbrain_os::fixed_modes;

/// The size of the buffer of each file, in bytes.
const BUFFER_BYTES: usize = 64 * 1024;
/// The least length of the end that is kept of a long file, in bytes.
const END_BYTES: usize = 1024 * 1024;

/// The most bytes of lines that are kept between the beginning and the end.
const BETWEEN_BYTES: usize = 256 * 1024;
/// The kinds of events that are kept there, besides all with a change of the faults of links.
const KEPT_KINDS: [&str; 12] = [
    "finding", "warning", "started", "killed", "crashed", "ended", "undone", "refused", "paused", "resumed", "disk",
    "clock",
];

/// A file of a record. Clones write to the same file.
#[derive(Clone)]
pub(super) struct RecordFile {
    path: Rc<str>,
    contents: Rc<RefCell<Contents>>,
}

/// The contents of a file: the beginning is on the disk, and the end in memory.
///
/// The end is in two buffers. When `last` is full it replaces `before`, whose lines are lost. So at least [`END_BYTES`]
/// are kept, and memory stays bounded.
///
/// Invariant: `before` and `last` begin with whole lines.
struct Contents {
    file: BufWriter<File>,
    /// The number of bytes that still belong to the beginning.
    room: u64,
    /// Whether the whole text has to be on the disk.
    is_whole: bool,
    /// The newest lines.
    last: Vec<u8>,
    /// The lines before those in `last`.
    before: Vec<u8>,
    /// The lines of a trace that are kept between the beginning and `before`.
    between: Vec<u8>,
    /// The number of lost lines between the beginning and `before`.
    omitted: u64,
}

impl RecordFile {
    /// Creates the file. Its first `beginning` bytes are kept; with `u64::MAX` a full disk is an error.
    pub fn create(path: &Path, beginning: u64) -> Result<Self, SystemError> {
        let file = File::create_new(path)
            .map_err(SystemError::while_trying(|| format!("create the record file {}", path.display())))?;
        fixed_modes::reset_file(path);
        let contents = Contents {
            file: BufWriter::with_capacity(BUFFER_BYTES, file),
            room: beginning,
            is_whole: beginning == u64::MAX,
            last: Vec::new(),
            before: Vec::new(),
            between: Vec::new(),
            omitted: 0,
        };
        Ok(Self { path: path.display().to_string().into(), contents: Rc::new(RefCell::new(contents)) })
    }

    /// Returns a sink that writes to the file.
    pub fn sink(&self) -> Sink {
        Sink::new(&self.path, self.clone())
    }

    /// Writes the last lines after the beginning. Returns whether the file is complete.
    pub fn finish(&self) -> Result<bool, SystemError> {
        let written = self.contents.borrow_mut().finish(self.path.ends_with(".jsonl"));
        written.map_err(SystemError::while_trying(|| format!("write to {}", self.path)))
    }
}

impl Contents {
    /// Writes the end after the beginning. A line stands for the lost ones, in JSON if `is_json`.
    fn finish(&mut self, is_json: bool) -> io::Result<bool> {
        match self.omitted {
            0 => {}
            lines if is_json => writeln!(self.file, r#"{{"kind":"omitted","lines":{lines}}}"#)?,
            lines => writeln!(self.file, "({} left out here)", counted(lines, "line"))?,
        }
        self.file.write_all(&std::mem::take(&mut self.between))?;
        self.file.write_all(&std::mem::take(&mut self.before))?;
        self.file.write_all(&std::mem::take(&mut self.last))?;
        self.file.flush()?;
        Ok(self.omitted == 0)
    }

    /// Drops the lines in `before`, except those of a trace that are kept.
    fn drop_before(&mut self) {
        let filter = EventFilter::new();
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', &self.before) {
            let line = &self.before[start..=end];
            start = end + 1;
            match filter.budget_for(line) {
                Some(budget) if self.between.len() + line.len() <= budget => self.between.extend_from_slice(line),
                Some(_) | None => self.omitted += 1,
            }
        }
        self.before.clear();
    }

    /// Writes to the beginning. Returns whether there was room.
    fn write_beginning(&mut self, bytes: &[u8]) -> io::Result<bool> {
        match self.file.write_all(bytes) {
            Err(error) if !self.is_whole && is_full(&error) => {
                self.room = 0;
                Ok(false)
            }
            Err(error) => Err(error),
            Ok(()) => Ok(true),
        }
    }
}

/// Selects the events that are kept in the middle of a trace. It sees most lines of a long run, so it parses no JSON.
struct EventFilter {
    kind: Finder<'static>,
    faults: Finder<'static>,
}

impl EventFilter {
    fn new() -> Self {
        Self { kind: Finder::new(r#","kind":""#), faults: Finder::new(r#","faults":[{"command":"#) }
    }

    /// Returns up to how many bytes the middle may grow by keeping this line, or `None` if it is never kept.
    fn budget_for(&self, line: &[u8]) -> Option<usize> {
        if !line.starts_with(br#"{"event":"#) {
            return None;
        }
        match self.kind_of(line) {
            // One crash may lose thousands of disk calls, whose list must leave room for findings.
            Some(b"undone") => Some(BETWEEN_BYTES / 2),
            Some(kind) if KEPT_KINDS.iter().any(|kept| kept.as_bytes() == kind) => Some(BETWEEN_BYTES),
            _ if self.faults.find(line).is_some() => Some(BETWEEN_BYTES),
            _ => None,
        }
    }

    fn kind_of<'l>(&self, line: &'l [u8]) -> Option<&'l [u8]> {
        let start = self.kind.find(line)? + self.kind.needle().len();
        line[start..].split(|byte| *byte == b'"').next()
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl Write for RecordFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let contents = &mut *self.contents.borrow_mut();
        let ends_line = bytes.last() == Some(&b'\n');
        if contents.room > 0 && contents.write_beginning(bytes)? {
            contents.room = contents.room.saturating_sub(bytes.len() as u64);
            if contents.room == 0 && !ends_line {
                // The beginning must end with a whole line, so it takes the next write too.
                contents.room = 1;
            }
            return Ok(bytes.len());
        }
        contents.last.extend_from_slice(bytes);
        if ends_line && contents.last.len() >= END_BYTES {
            contents.drop_before();
            std::mem::swap(&mut contents.before, &mut contents.last);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let contents = &mut *self.contents.borrow_mut();
        match contents.file.flush() {
            Err(error) if !contents.is_whole && is_full(&error) => Ok(()),
            flushed => flushed,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Writes `count` numbered lines of 1,000 bytes. Returns the lines that are left, and whether the file is complete.
    fn lines_left(name: &str, beginning: u64, count: usize) -> (Vec<String>, bool) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(name);
        let mut file = RecordFile::create(&path, beginning).unwrap();
        for number in 1..=count {
            write!(file, "{number}").unwrap();
            writeln!(file, "{}", " ".repeat(999 - number.to_string().len())).unwrap();
        }
        let is_whole = file.finish().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        (text.lines().map(|line| line.trim_end().to_owned()).collect(), is_whole)
    }

    #[test]
    fn long_file_keeps_head_and_tail_and_counts_omitted_lines() {
        let (lines, is_whole) = lines_left("transcript.txt", 2_500, 5_000);
        assert!(!is_whole);
        assert_eq!(&lines[..3], ["1", "2", "3"]);
        let omitted: usize = lines[3].strip_prefix('(').unwrap().split(' ').next().unwrap().parse().unwrap();
        assert_eq!(lines[3], format!("({} left out here)", counted(omitted as u64, "line")));
        let rest: Vec<_> = (4 + omitted..=5_000).map(|number| number.to_string()).collect();
        assert_eq!(&lines[4..], rest);
        assert!(rest.len() >= END_BYTES / 1_000);
        let (lines, _) = lines_left("trace.jsonl", 0, 5_000);
        assert!(lines[0].starts_with(r#"{"kind":"omitted","lines":"#), "{}", lines[0]);
    }

    #[test]
    fn the_losses_of_crashes_are_kept_and_leave_room_for_findings() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("trace.jsonl");
        let mut file = RecordFile::create(&path, 0).unwrap();
        for (kind, count) in [("undone", 300), ("finding", 100), ("io", 3_000)] {
            let line = format!("{{\"event\":1,\"kind\":\"{kind}\"{}}}\n", " ".repeat(1_000));
            for _ in 0..count {
                file.write_all(line.as_bytes()).unwrap();
            }
        }
        assert!(!file.finish().unwrap());
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(["undone", "finding"].map(|kind| text.matches(kind).count()), [127, 100]);
    }

    #[test]
    fn a_short_file_is_whole() {
        let (lines, is_whole) = lines_left("transcript.txt", 2_500, 1_000);
        assert!(is_whole);
        assert_eq!(lines, (1..=1_000).map(|number| number.to_string()).collect::<Vec<_>>());
    }
}
