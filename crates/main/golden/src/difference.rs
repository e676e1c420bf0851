//! Compares a golden file with the output of a run line by line, and shows the result as a unified diff of bounded
//! length.
//!
//! In this directory, `golden` is the expected text, and `found` is the text that the run has produced.

use std::fmt;
use std::ops::Range;

use similar::algorithms::{Capture, Replace, myers};
use similar::{DiffOp, DiffTag};
use splitbrain_core::base::{counted, is_printable};

/// How many equal lines are shown before and after lines that differ.
const CONTEXT: usize = 3;
/// How many lines of a difference are shown at most.
const LINES_SHOWN: usize = 100;

/// A line of a diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiffLine {
    /// The text that the line comes from.
    pub side: DiffSide,
    /// The line, with invisible characters escaped. A [`TextDiff`] shortens long lines.
    pub text: String,
}

/// The text that a line of a diff comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiffSide {
    /// The line is in both texts.
    Both,
    /// The line is only in the golden file.
    Golden,
    /// The line is only in the output of the run.
    Found,
    /// The line is a comment of the golden file, which is not compared.
    Comment,
    /// The line is in neither text, and is a remark about the line before it.
    Remark,
}

impl DiffSide {
    /// Returns the character before such a line in a unified diff.
    fn mark(self) -> char {
        match self {
            Self::Both | Self::Comment => ' ',
            Self::Golden => '-',
            Self::Found => '+',
            Self::Remark => '\\',
        }
    }
}

/// Lines that differ, with the equal lines around them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hunk {
    /// The lines of the golden file that the hunk covers.
    golden: LineRange,
    /// The lines of the run's output that the hunk covers.
    found: LineRange,
    /// The lines that are shown.
    pub lines: Vec<DiffLine>,
}

/// One side of a hunk's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LineRange {
    /// The number of the first line, from 1.
    first: usize,
    count: usize,
}

impl LineRange {
    /// Returns the range of `count` lines that follow `preceding` others.
    fn after(preceding: usize, count: usize) -> Self {
        // As in `diff`, an empty range has the number of the line before it.
        let first = if count == 0 { preceding } else { preceding + 1 };
        Self { first, count }
    }
}

impl Hunk {
    /// Returns the lines before the first one that differs.
    fn leading_context(&self) -> impl Iterator<Item = &DiffLine> {
        self.lines.iter().take_while(|line| matches!(line.side, DiffSide::Both | DiffSide::Comment))
    }
}

/// The difference between two texts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextDiff {
    /// The hunks, from the first line of the texts to the last.
    pub hunks: Vec<Hunk>,
    /// How many further lines of the difference are not shown.
    pub more: usize,
    /// The rows for people, if lines that only moved in time are folded in them.
    pub folded: Option<Vec<(DiffSide, String)>>,
}

impl TextDiff {
    /// Describes the first line of each side that differs.
    pub(super) fn first_difference(&self) -> Option<String> {
        let lines = &self.hunks.first()?.lines;
        let first_line_of = |side| match lines.iter().find(|line| line.side == side) {
            Some(line) => format!("`{}`", line.text.trim()),
            None => "nothing".to_owned(),
        };
        let expected = first_line_of(DiffSide::Golden);
        let found = first_line_of(DiffSide::Found);
        Some(format!("line {}: expected {expected}, found {found}", self.first_line()))
    }

    /// Compares a golden file without wildcards with the output of a run. Returns `None` if they are equal.
    pub(super) fn between(golden: &str, found: &str) -> Option<Self> {
        let golden = lines(golden);
        let found = lines(found);
        let mut both = Vec::new();
        for step in align(&golden, &found) {
            let (side, line) = match step {
                AlignmentStep::Both { golden: at, .. } => (DiffSide::Both, golden[at]),
                AlignmentStep::Golden(at) => (DiffSide::Golden, golden[at]),
                AlignmentStep::Found(at) => (DiffSide::Found, found[at]),
            };
            push(&mut both, side, line);
        }
        Self::of(&both)
    }

    /// Makes a diff from the lines of both texts in order. Returns `None` if they are equal.
    pub(super) fn of(both: &[DiffLine]) -> Option<Self> {
        let mut hunks: Vec<_> = hunk_spans(both).into_iter().map(|(start, end)| hunk(both, start, end)).collect();
        if hunks.is_empty() {
            return None;
        }
        let mut room = LINES_SHOWN;
        let mut more = 0;
        for hunk in &mut hunks {
            let shown = shown_ranges(&hunk.lines, room);
            more += hunk.lines.len() - shown.iter().map(Range::len).sum::<usize>();
            hunk.lines = shown.into_iter().flat_map(|range| hunk.lines[range].to_vec()).collect();
            shorten_lines(&mut hunk.lines);
            room -= hunk.lines.len();
        }
        hunks.retain(|hunk| !hunk.lines.is_empty());
        Some(Self { hunks, more, folded: None })
    }

    /// Returns the rows of the diff for people.
    pub(super) fn rows(&self) -> Vec<(DiffSide, String)> {
        self.folded.clone().unwrap_or_else(|| self.exact_rows())
    }

    /// Returns the rows for people as one string.
    pub(super) fn shown(&self) -> String {
        self.rows().into_iter().map(|(_, row)| row + "\n").collect()
    }

    /// Returns the diff as `diff -u` writes it, line by line. The header of each hunk, `@@ -3,7 +3,7 @@`, is a remark,
    /// and so is the last line of a diff that was cut, `… 12 more lines`.
    fn exact_rows(&self) -> Vec<(DiffSide, String)> {
        let mut rows = Vec::new();
        for Hunk { golden, found, lines } in &self.hunks {
            let header = format!("@@ -{},{} +{},{} @@", golden.first, golden.count, found.first, found.count);
            rows.push((DiffSide::Remark, header));
            rows.extend(lines.iter().map(|DiffLine { side, text }| (*side, format!("{}{text}", side.mark()))));
        }
        if self.more > 0 {
            rows.push((DiffSide::Remark, format!("… {}", counted(self.more as u64, "more line"))));
        }
        rows
    }

    /// Returns the number of the first line of the golden file that differs, or after which the run has more lines.
    #[must_use]
    pub fn first_line(&self) -> usize {
        let Some(hunk) = self.hunks.first() else { return 1 };
        hunk.golden.first + hunk.leading_context().count()
    }

    /// Returns the number of the first line of the run that differs, or before which the golden file has more lines.
    pub(super) fn first_found_line(&self) -> usize {
        let Some(hunk) = self.hunks.first() else { return 1 };
        // Comments are only in the golden file.
        hunk.found.first + hunk.leading_context().filter(|line| line.side == DiffSide::Both).count()
    }
}

/// Writes the diff as `diff -u` does, without the names of files.
impl fmt::Display for TextDiff {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.exact_rows().iter().try_for_each(|(_, row)| writeln!(formatter, "{row}"))
    }
}

/// Appends a line of a string to a diff, with a remark if the line has no line break.
pub(super) fn push(both: &mut Vec<DiffLine>, side: DiffSide, line: &str) {
    both.push(DiffLine { side, text: escaped(line) });
    if !line.ends_with('\n') {
        both.push(DiffLine { side: DiffSide::Remark, text: " No newline at end of file".to_owned() });
    }
}

/// Shortens long lines. The shown part of a line contains its first difference from the line that replaces it.
fn shorten_lines(lines: &mut [DiffLine]) {
    let mut differences = vec![0; lines.len()];
    let mut start = 0;
    while start < lines.len() {
        let end = start + lines[start..].iter().take_while(|line| line.side != DiffSide::Both).count();
        let changed = &lines[start..end];
        let of = |side| (start..).zip(changed).filter(move |(_, line)| line.side == side);
        // Lines that differ are paired by their order: the first of the golden file with the first of the run.
        for ((golden, line), (found, other)) in of(DiffSide::Golden).zip(of(DiffSide::Found)) {
            let equal = line.text.chars().zip(other.text.chars()).take_while(|(one, other)| one == other).count();
            differences[golden] = equal;
            differences[found] = equal;
        }
        start = end + 1;
    }
    for (line, difference) in lines.iter_mut().zip(differences) {
        line.text = shortened(&line.text, difference);
    }
}

/// Returns the spans of lines that become hunks: each line that differs, with its context. Spans that touch are merged.
fn hunk_spans(both: &[DiffLine]) -> Vec<(usize, usize)> {
    let mut spans: Vec<(usize, usize)> = Vec::new();
    for (at, line) in both.iter().enumerate() {
        match line.side {
            DiffSide::Both | DiffSide::Comment | DiffSide::Remark => continue,
            DiffSide::Golden | DiffSide::Found => {}
        }
        // The end includes a remark after the last line.
        let start = at.saturating_sub(CONTEXT);
        let end = (at + 1 + CONTEXT).min(both.len());
        match spans.last_mut() {
            Some((_, last)) if start <= *last => *last = end,
            _ => spans.push((start, end)),
        }
    }
    spans
}

/// Returns which lines of a hunk to show if only `room` lines fit. These are the first lines, or the beginnings of both
/// sides if the lines of the golden file would leave no room for those of the run.
fn shown_ranges(lines: &[DiffLine], room: usize) -> [Range<usize>; 2] {
    if lines.len() <= room {
        return [0..lines.len(), 0..0];
    }
    let run_length = |from: usize, side: DiffSide| {
        lines[from..].iter().take_while(|line| line.side == side || line.side == DiffSide::Remark).count()
    };
    let mut at = 0;
    // Goes from change to change, up to the first one that does not fit.
    while at < room {
        let golden = run_length(at, DiffSide::Golden);
        let found = run_length(at + golden, DiffSide::Found);
        if golden > 0 && at + golden + found > room {
            // The golden file gets what the run does not need, and at least half.
            let left = room - at;
            let of_golden = golden.min(left.saturating_sub(found).max(left.div_ceil(2)));
            let of_found = left - of_golden;
            let found_start = at + golden;
            return [0..at + of_golden, found_start..found_start + of_found];
        }
        at += (golden + found).max(1);
    }
    [0..room, 0..0]
}

/// Makes a hunk of the lines from `start` to `end`.
fn hunk(both: &[DiffLine], start: usize, end: usize) -> Hunk {
    let of_golden = |line: &&DiffLine| matches!(line.side, DiffSide::Both | DiffSide::Comment | DiffSide::Golden);
    let of_found = |line: &&DiffLine| matches!(line.side, DiffSide::Both | DiffSide::Found);
    let before = &both[..start];
    let lines = &both[start..end];
    Hunk {
        golden: LineRange::after(before.iter().filter(of_golden).count(), lines.iter().filter(of_golden).count()),
        found: LineRange::after(before.iter().filter(of_found).count(), lines.iter().filter(of_found).count()),
        lines: lines.to_vec(),
    }
}

/// How many lines of each side are aligned, counted from the first that differs. All lines after these count as
/// different. The limit is on lines and not on time, so that a diff is the same on every machine.
const LINES_COMPARED: usize = 3_000;

/// A step of an alignment. Lines are given by their positions in the two sequences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AlignmentStep {
    /// The lines match.
    Both { golden: usize, found: usize },
    /// The line is only in the golden file.
    Golden(usize),
    /// The line is only in the output of the run.
    Found(usize),
}

/// Aligns the lines of a run with those of a golden file, so that as many as possible match.
pub(super) fn align<Golden, Found: PartialEq<Golden>>(golden: &[Golden], found: &[Found]) -> Vec<AlignmentStep> {
    let least = golden.len().min(found.len());
    // Equal lines at the beginning and at the end need no search. Usually these are nearly all lines.
    let start = (0..least).take_while(|&at| found[at] == golden[at]).count();
    let is_end = |&back: &usize| found[found.len() - back] == golden[golden.len() - back];
    let end = (1..=least - start).take_while(is_end).count();
    let golden_end = golden.len() - end;
    let found_end = found.len() - end;
    let golden_compared = golden_end.min(start + LINES_COMPARED);
    let found_compared = found_end.min(start + LINES_COMPARED);

    let mut steps: Vec<_> = (0..start).map(|at| AlignmentStep::Both { golden: at, found: at }).collect();
    let mut hook = Replace::new(Capture::new());
    let result = myers::diff(&mut hook, golden, start..golden_compared, found, start..found_compared);
    result.expect("capturing operations cannot fail");
    for step in hook.into_inner().into_ops() {
        extend(&mut steps, step);
    }
    steps.extend((golden_compared..golden_end).map(AlignmentStep::Golden));
    steps.extend((found_compared..found_end).map(AlignmentStep::Found));
    steps.extend((0..end).map(|at| AlignmentStep::Both { golden: golden_end + at, found: found_end + at }));
    steps
}

/// Appends an operation of the diff library as steps.
fn extend(steps: &mut Vec<AlignmentStep>, operation: DiffOp) {
    let (tag, golden, found): (DiffTag, Range<usize>, Range<usize>) = operation.as_tag_tuple();
    match tag {
        DiffTag::Equal => steps.extend(golden.zip(found).map(|(golden, found)| AlignmentStep::Both { golden, found })),
        DiffTag::Delete | DiffTag::Insert | DiffTag::Replace => {
            steps.extend(golden.map(AlignmentStep::Golden));
            steps.extend(found.map(AlignmentStep::Found));
        }
    }
}

/// The character that is shown for each space at the end of a line.
const TRAILING_SPACE: char = '·';
/// How many characters of a long line are shown.
const WIDTH: usize = 300;
/// How many characters from the beginning of a long line are shown, if its first difference is further back.
const HEAD: usize = 60;
/// How many characters before the first difference are shown.
const BEFORE: usize = 40;

/// Returns the lines of a string, each with its line break.
pub(super) fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

/// Returns a line as it is shown: escaped, shortened, and without its line break.
pub(super) fn visible(line: &str) -> String {
    shortened(&escaped(line), 0)
}

/// Returns a line without its line break, with invisible characters escaped.
pub(super) fn escaped(line: &str) -> String {
    let line = line.strip_suffix('\n').unwrap_or(line);
    let text = line.trim_end_matches(' ');
    let mut shown = String::new();
    for c in text.chars() {
        if is_printable(c) {
            shown.push(c);
        } else {
            shown.extend(c.escape_default());
        }
    }
    shown.extend(std::iter::repeat_n(TRAILING_SPACE, line.len() - text.len()));
    shown
}

/// Returns the first characters of a long line, and those around the position `seen`.
pub(super) fn shortened(line: &str, seen: usize) -> String {
    let count = line.chars().count();
    let start = if seen < WIDTH { HEAD } else { seen - BEFORE };
    let end = count.min(start + WIDTH - HEAD);
    let part = |from: usize, to: usize| line.chars().skip(from).take(to.saturating_sub(from)).collect::<String>();
    let mut shown = part(0, HEAD);
    if start > HEAD {
        shown.push_str(&format!("… {} characters …", start - HEAD));
    }
    shown.push_str(&part(start, end));
    if end < count {
        shown.push_str(&format!("… {} more characters", count - end));
    }
    shown
}

/// Returns the lines of a string as they are shown.
pub(super) fn visible_text(text: &str) -> Vec<String> {
    lines(text).into_iter().map(visible).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn difference(golden: &str, found: &str) -> String {
        TextDiff::between(golden, found).map_or_else(String::new, |difference| difference.to_string())
    }

    #[test]
    fn hunks_have_three_lines_of_context() {
        let golden: String = (1..=20).map(|line| format!("{line}\n")).collect();
        let found = golden.replace("10\n", "ten\n");
        assert_eq!(difference(&golden, &found), "@@ -7,7 +7,7 @@\n 7\n 8\n 9\n-10\n+ten\n 11\n 12\n 13\n");
        assert_eq!(TextDiff::between(&golden, &found).unwrap().first_line(), 10);
        assert_eq!(difference(&golden, &golden), "");
        let far = found.replace("1\n2\n", "2\n");
        assert_eq!(difference(&golden, &far).matches("@@ -").count(), 2);
    }

    #[test]
    fn differences_at_line_ends_are_visible() {
        assert_eq!(difference("a\n", "a \n"), "@@ -1,1 +1,1 @@\n-a\n+a·\n");
        assert_eq!(difference("a\r\n", "a\n"), "@@ -1,1 +1,1 @@\n-a\\r\n+a\n");
        assert_eq!(difference("a\n", "a"), "@@ -1,1 +1,1 @@\n-a\n+a\n\\ No newline at end of file\n");
        assert_eq!(difference("", "a\n"), "@@ -0,0 +1,1 @@\n+a\n");
    }

    #[test]
    fn long_lines_are_shown_around_their_difference() {
        let line = |end: &str| format!("put {}{end}\n", "x".repeat(1_000));
        let shown = difference(&line(&format!("1{}", "y".repeat(500))), &line("2"));
        let x = "x".repeat(56);
        let y = "y".repeat(199);
        let before = format!("put {x}… 904 characters …{}", "x".repeat(40));
        assert_eq!(shown, format!("@@ -1,1 +1,1 @@\n-{before}1{y}… 301 more characters\n+{before}2\n"));
        assert!(difference(&line(""), &line("2")).ends_with("xx2\n"));
        assert_eq!(difference("a b\n", "a\u{a0}b\n"), "@@ -1,1 +1,1 @@\n-a b\n+a\\u{a0}b\n");
        assert_eq!(visible(&line("")), format!("put {}… 704 more characters", "x".repeat(296)));
    }

    #[test]
    fn a_long_change_shows_the_beginning_of_both_sides() {
        let lines = |prefix: &str, count: usize| (0..count).map(|line| format!("{prefix}{line}\n")).collect::<String>();
        for (golden, found, shown) in
            [(150, 150, [50, 50]), (150, 10, [90, 10]), (10, 150, [10, 90]), (150, 0, [100, 0])]
        {
            let difference = TextDiff::between(&lines("a", golden), &lines("b", found)).unwrap();
            let count = |side| difference.hunks[0].lines.iter().filter(|line| line.side == side).count();
            assert_eq!([count(DiffSide::Golden), count(DiffSide::Found)], shown, "{golden} {found}");
            assert_eq!(difference.more, golden + found - 100);
            let text = difference.to_string();
            assert!(text.contains("\n-a0\n") && (found == 0 || text.contains("\n+b0\n")), "{text}");
        }
        // The equal line before the change is still shown.
        let golden = format!("x\n{}", lines("a", 150));
        let found = format!("x\n{}", lines("b", 150));
        let difference = TextDiff::between(&golden, &found).unwrap();
        assert_eq!((difference.hunks[0].lines.len(), difference.first_line()), (100, 2));
    }

    #[test]
    fn a_long_difference_is_cut_and_counted() {
        let found: String = (0..150).map(|line| format!("{line}\n")).collect();
        let shown = difference("", &found);
        assert_eq!(shown.lines().count(), 102);
        assert!(shown.ends_with("… 50 more lines\n"), "{shown}");
    }

    fn aligned(golden: &str, found: &str) -> String {
        let (golden, found): (Vec<_>, Vec<_>) = (golden.chars().collect(), found.chars().collect());
        let sign = |step| match step {
            AlignmentStep::Both { golden: at, .. } => format!(" {}", golden[at]),
            AlignmentStep::Golden(at) => format!("-{}", golden[at]),
            AlignmentStep::Found(at) => format!("+{}", found[at]),
        };
        align(&golden, &found).into_iter().map(sign).collect()
    }

    #[test]
    fn common_lines_are_aligned() {
        assert_eq!(aligned("abc", "abc"), " a b c");
        assert_eq!(aligned("abc", "axc"), " a-b+x c");
        assert_eq!(aligned("", "ab"), "+a+b");
        assert_eq!(aligned("ab", ""), "-a-b");
        assert_eq!(aligned("aab", "ab"), " a-a b");
        assert_eq!(aligned("abcabba", "cbabac").matches(' ').count(), 4);
    }

    #[test]
    fn alignment_covers_every_line_once() {
        let golden: Vec<_> = (0..LINES_COMPARED * 2).collect();
        let found: Vec<_> = golden.iter().map(|line| line * 2 + 1).chain([7; 5]).collect();
        let steps = align(&golden, &found);
        let goldens = steps.iter().filter(|step| !matches!(step, AlignmentStep::Found(_))).count();
        let founds = steps.iter().filter(|step| !matches!(step, AlignmentStep::Golden(_))).count();
        assert_eq!((goldens, founds), (golden.len(), found.len()));
    }

    #[test]
    fn invisible_characters_are_escaped() {
        assert_eq!(visible("a b\n"), "a b");
        assert_eq!(visible("a  \n"), "a··");
        assert_eq!(visible("a\r\n"), "a\\r");
        assert_eq!(visible("\x1b[2J\ta\u{202e}é"), "\\u{1b}[2J\\ta\\u{202e}é");
        assert_eq!(visible(&"x".repeat(302)), format!("{}… 2 more characters", "x".repeat(300)));
    }
}
