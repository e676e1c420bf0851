//! Folds the lines of a transcript's diff that only moved in time. One longer wait moves every later line.
//!
//! Only the display changes: a transcript whose lines moved still differs from its golden file.
//!
//! Deliberately missing: golden files with unordered blocks.

use crate::difference::{AlignmentStep, DiffLine, DiffSide, TextDiff, align, lines, push};
use crate::header::Header;
use crate::wildcards;

/// Folding fewer lines would hide them without making the diff shorter.
const MIN_FOLDED_LINES: usize = 2;
/// A command whose duration has changed by this much is news, such as a retry or a slower election.
const MIN_SHOWN_JUMP_US: u128 = 100_000;

/// Returns the rows of a diff in which moved lines count as equal, followed by a remark on how far they moved. Returns
/// `None` if there is nothing to fold.
pub(super) fn folded_rows(golden: &str, found: &str) -> Option<Vec<(DiffSide, String)>> {
    let has_wildcards = Header::of(golden).has_wildcards;
    let steps = align_without_times(golden, found, has_wildcards)?;
    let golden = lines(golden);
    let found = lines(found);
    let mut diff = FoldedDiff { has_wildcards, ..FoldedDiff::default() };
    for step in steps {
        match step {
            AlignmentStep::Golden(at) if has_wildcards && golden[at].starts_with('#') => {
                push(&mut diff.lines, DiffSide::Comment, golden[at]);
            }
            AlignmentStep::Golden(at) => diff.add_change(DiffSide::Golden, golden[at]),
            AlignmentStep::Found(at) => diff.add_change(DiffSide::Found, found[at]),
            AlignmentStep::Both { golden: old, found: new } => diff.add_pair(golden[old], found[new]),
        }
    }
    let shifts_us = &diff.shifts_us;
    if shifts_us.len() < MIN_FOLDED_LINES {
        return None;
    }
    let least = in_seconds(*shifts_us.iter().min()?);
    let most = in_seconds(*shifts_us.iter().max()?);
    let range = if least == most { least } else { format!("{least} to {most}") };
    let mut rows = TextDiff::of(&diff.lines)?.rows();
    rows.push((DiffSide::Remark, format!("\\ {} other lines only moved in time, by {range} s", shifts_us.len())));
    Some(rows)
}

/// A diff under construction, in which moved lines count as equal.
#[derive(Default)]
struct FoldedDiff {
    has_wildcards: bool,
    lines: Vec<DiffLine>,
    /// How far each folded line has moved.
    shifts_us: Vec<i128>,
    /// Whether a line so far is shown as changed.
    shows_change: bool,
    /// The shift of the last line with a time, unless a changed line has followed it, which may explain any jump.
    last_shift_us: Option<i128>,
}

impl FoldedDiff {
    /// Adds a line that only one side has.
    fn add_change(&mut self, side: DiffSide, line: &str) {
        push(&mut self.lines, side, line);
        self.shows_change = true;
        self.last_shift_us = None;
    }

    /// Adds two lines that match except for their times.
    fn add_pair(&mut self, old: &str, new: &str) {
        let shift = shift_us(old, new);
        let jumps = shift.zip(self.last_shift_us).is_some_and(|(now, last)| now.abs_diff(last) >= MIN_SHOWN_JUMP_US);
        self.last_shift_us = shift.or(self.last_shift_us);
        let matches = if self.has_wildcards { shift == Some(0) || split_time(old).is_none() } else { old == new };
        // A move that no change above it explains is what the reader must see, so it is not folded.
        let is_explained_move = shift.is_some() && self.shows_change && !jumps;
        if matches || is_explained_move {
            if let Some(shift) = shift
                && shift != 0
            {
                self.shifts_us.push(shift);
            }
            push(&mut self.lines, DiffSide::Both, new);
        } else {
            push(&mut self.lines, DiffSide::Golden, old);
            push(&mut self.lines, DiffSide::Found, new);
            self.shows_change = true;
        }
    }
}

fn align_without_times(golden: &str, found: &str, has_wildcards: bool) -> Option<Vec<AlignmentStep>> {
    if !has_wildcards {
        return Some(align(&without_times(&lines(golden)), &without_times(&lines(found))));
    }
    let at_any_time = |line: &str| split_time(line).map_or_else(|| line.to_owned(), |(_, rest)| format!("* {rest}"));
    wildcards::alignment(&lines(golden).into_iter().map(at_any_time).collect::<String>(), found)
}

fn without_times<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    lines.iter().map(|&line| split_time(line).map_or(line, |(_, rest)| rest)).collect()
}

/// Returns by how much a line is later than another, if both have times.
fn shift_us(old: &str, new: &str) -> Option<i128> {
    let (old_us, _) = split_time(old)?;
    let (new_us, _) = split_time(new)?;
    Some(i128::from(new_us) - i128::from(old_us))
}

/// Splits `1.250000 heal` into its time in microseconds and the rest.
fn split_time(line: &str) -> Option<(u64, &str)> {
    let (time, rest) = line.split_once(' ')?;
    let (seconds, fraction) = time.split_once('.').filter(|(_, fraction)| fraction.len() == 6)?;
    Some((format!("{seconds}{fraction}").parse().ok()?, rest))
}

fn in_seconds(shift_us: i128) -> String {
    let sign = if shift_us < 0 { '-' } else { '+' };
    let size = shift_us.abs();
    format!("{sign}{}.{:06}", size / 1_000_000, size % 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folded(found: &str) -> Option<String> {
        let rows = folded_rows("1.000000 a\n2.000000 b\n9.000000 c\n", found)?;
        Some(rows[1..].iter().map(|(_, row)| row.as_str()).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn the_first_move_is_shown_if_nothing_explains_it() {
        assert_eq!(
            folded("1.050000 a\n1.999999 b\n9.010000 c\n").unwrap(),
            "-1.000000 a\n+1.050000 a\n 1.999999 b\n 9.010000 c\n\
             \\ 2 other lines only moved in time, by -0.000001 to +0.010000 s"
        );
    }

    #[test]
    fn an_earlier_change_does_not_hide_a_command_that_became_slow() {
        let rows = folded("1.000000 wait\n2.000000 a\n3.000000 b\n15.000000 c\n").unwrap();
        assert!(rows.contains(" 2.000000 a\n 3.000000 b\n-9.000000 c\n+15.000000 c\n"), "{rows}");
    }

    #[test]
    fn lines_with_wildcards_are_folded_if_they_match() {
        let golden = "# with holes\n1.000000 a {x}\n# why\n* b\n3.000000 c {x}\n4.000000 d *\n";
        let found = "1.000000 wait\n1.001000 a 7\n2.001000 b\n3.001000 c 7\n4.001000 e 8\n";
        let rows = folded_rows(golden, found).unwrap();
        let changed: Vec<_> = rows[1..].iter().map(|(_, row)| row).filter(|row| !row.starts_with(' ')).collect();
        let remark = "\\ 2 other lines only moved in time, by +0.001000 s";
        assert_eq!(changed, ["+1.000000 wait", "-4.000000 d *", "+4.001000 e 8", remark]);
        assert_eq!(folded_rows(golden, &found.replace("c 7", "c 9").replace("e 8", "d 8")), None);
    }

    #[test]
    fn lines_that_also_changed_are_not_folded() {
        assert_eq!(folded("1.500000 a\n2.500000 x\n9.500000 y\n"), None);
        assert_eq!(folded("a\nb\nc\n"), None);
    }
}
