//! Compares what a node wrote in two runs byte by byte, and shows a few lines of it. The bytes need not be text.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::trace::TraceError;
use splitbrain_record::node_log;

use super::timeline::writers;
use crate::difference::{DiffSide, escaped, shortened};

/// How many lines are shown before the line of interest, and from that line on.
const LINES_BEFORE: usize = 5;
const LINES_FROM: usize = 3;
/// How many bytes are read on each side of the byte of interest.
const WINDOW_BYTES: u64 = 32 * 1024;

/// Returns the offset of the first byte in which two files differ. A missing file is empty.
pub(super) fn first_difference([one, other]: [&Path; 2]) -> io::Result<Option<u64>> {
    let reader = |path| -> io::Result<Box<dyn BufRead>> {
        Ok(match open(path)? {
            Some(file) => Box::new(BufReader::new(file)),
            None => Box::new(io::empty()),
        })
    };
    let mut one = reader(one)?;
    let mut other = reader(other)?;
    let mut offset = 0;
    loop {
        let left = one.fill_buf()?;
        let right = other.fill_buf()?;
        let equal = common_length(left, right);
        if equal == 0 {
            let have_both_ended = left.is_empty() && right.is_empty();
            return Ok(if have_both_ended { None } else { Some(offset) });
        }
        one.consume(equal);
        other.consume(equal);
        offset += equal as u64;
    }
}

/// Returns the number of equal bytes at the beginning.
pub(super) fn common_length(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

fn open(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

/// Returns bytes as one line of visible text. A long line is shortened around the byte `focus`.
pub(super) fn visible_bytes(bytes: &[u8], focus: usize) -> String {
    let text = |bytes: &[u8]| {
        let chunks = bytes.utf8_chunks().map(|chunk| format!("{}{}", chunk.valid(), chunk.invalid().escape_ascii()));
        escaped(&chunks.collect::<String>())
    };
    // Escapes make the text longer, so the offset of the byte is not that of its character.
    let before_focus = text(&bytes[..focus.min(bytes.len())]);
    shortened(&text(bytes), before_focus.chars().count())
}

/// A few lines of a file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Excerpt {
    lines: Vec<Line>,
    /// Whether the first difference is that the file ends after these lines.
    ends_early: bool,
}

#[derive(Debug, PartialEq, Eq)]
struct Line {
    /// The offset of the first differing byte if the line has it, and otherwise of the first byte.
    offset: u64,
    /// When that byte was written.
    at: Option<Time>,
    text: String,
    has_difference: bool,
}

impl Excerpt {
    /// Returns the lines of a log around the byte `focus`, with their times.
    pub(super) fn of_log(
        record: &Path,
        node: NodeName,
        focus: u64,
        difference: Option<u64>,
    ) -> Result<Self, TraceError> {
        let mut excerpt = Self::read(&node_log(record, node), focus, difference)?;
        let bytes: Vec<_> = excerpt.lines.iter().map(|line| (node, line.offset)).collect();
        for (line, writer) in excerpt.lines.iter_mut().zip(writers(record, &bytes)?) {
            line.at = writer.map(|writer| writer.at);
        }
        Ok(excerpt)
    }

    /// Returns the lines of a file around the byte `focus`.
    pub(super) fn read(path: &Path, focus: u64, difference: Option<u64>) -> io::Result<Self> {
        let start = focus.saturating_sub(WINDOW_BYTES);
        let mut window = Vec::new();
        let mut length = 0;
        if let Some(mut file) = open(path)? {
            length = file.metadata()?.len();
            file.seek(SeekFrom::Start(start))?;
            file.take(2 * WINDOW_BYTES).read_to_end(&mut window)?;
        }
        let mut lines = Vec::new();
        let mut line_start = start;
        for bytes in window.split_inclusive(|byte| *byte == b'\n') {
            let line_end = line_start + bytes.len() as u64;
            lines.push((line_start..line_end, bytes));
            line_start = line_end;
        }
        let before = lines.partition_point(|(range, _)| range.end <= focus);
        let shown = &lines[before.saturating_sub(LINES_BEFORE)..lines.len().min(before + LINES_FROM)];
        let ends_early = difference == Some(length) && shown.last().map_or(0, |(range, _)| range.end) == length;
        let lines = shown.iter().map(|(range, bytes)| {
            let differing = difference.filter(|offset| range.contains(offset));
            let offset = differing.unwrap_or(range.start);
            // The window may begin in the middle of a line.
            let cut = if start > 0 && range.start == start { "…" } else { "" };
            let text = format!("{cut}{}", visible_bytes(bytes, (offset - range.start) as usize));
            Line { offset, at: None, text, has_difference: differing.is_some() }
        });
        Ok(Self { lines: lines.collect(), ends_early })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Returns whether the first difference of the file is shown.
    pub(super) fn has_difference(&self) -> bool {
        self.ends_early || self.lines.iter().any(|line| line.has_difference)
    }

    /// Returns the lines with their times. The first differing line has the mark `>`, and is of `side`.
    pub(super) fn rows(&self, side: DiffSide) -> Vec<(DiffSide, String)> {
        let time = |line: &Line| line.at.map(|at| format!("{at} ")).unwrap_or_default();
        let width = self.lines.iter().map(|line| time(line).len()).max().unwrap_or(0);
        let row = |line: &Line| {
            let (side, mark) = if line.has_difference { (side, '>') } else { (DiffSide::Both, ' ') };
            (side, format!("{mark} {:>width$}| {}", time(line), line.text))
        };
        let mut rows: Vec<_> = self.lines.iter().map(row).collect();
        if self.ends_early {
            rows.push((side, "> (end of file)".to_owned()));
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rows of both files around their first difference.
    fn shown(one: &[u8], other: &[u8]) -> Option<[Vec<String>; 2]> {
        let directory = tempfile::tempdir().unwrap();
        let paths = ["one", "other"].map(|name| directory.path().join(name));
        for (path, bytes) in paths.iter().zip([one, other]) {
            std::fs::write(path, bytes).unwrap();
        }
        let offset = first_difference([&paths[0], &paths[1]]).unwrap()?;
        let rows = |path: &Path| Excerpt::read(path, offset, Some(offset)).unwrap().rows(DiffSide::Found);
        Some(paths.map(|path| rows(&path).into_iter().map(|(_, row)| row).collect()))
    }

    #[test]
    fn a_file_that_ends_early_is_marked_at_its_end() {
        assert_eq!(shown(b"a\nb\n", b"a\nb\n"), None);
        assert_eq!(shown(b"a\n", b"a\nb\n").unwrap(), [["  | a", "> (end of file)"], ["  | a", "> | b"]]);
        assert_eq!(shown(b"", b"a").unwrap(), [["> (end of file)"], ["> | a"]]);
    }

    #[test]
    fn invalid_bytes_are_compared_and_escaped() {
        let rows = shown(b"\x1b[2J\xc3\xa9\r\xfe\n", b"\x1b[2J\xc3\xa9\r\xff\n").unwrap();
        assert_eq!(rows, [[r"> | \u{1b}[2Jé\r\xfe"], [r"> | \u{1b}[2Jé\r\xff"]]);
    }

    #[test]
    fn a_huge_line_is_shown_around_its_difference() {
        let line = |middle: &str| format!("{0}{middle}{0}", "x".repeat(200_000)).into_bytes();
        let [one, other] = shown(&line("one"), &line("other")).unwrap();
        assert_eq!((one.len(), other.len()), (1, 1));
        assert!(one[0].contains("xonex") && other[0].contains("xotherx") && one[0].len() < 400, "{one:?}");
    }
}
