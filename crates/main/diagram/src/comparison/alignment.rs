//! Pairs the lines of two runs.
//!
//! Up to the first difference, both runs have the same lines at the same times. After it, lines with the same node and
//! text are paired even if their times differ, because one difference shifts the times of most later events.

use std::collections::BTreeMap;

use similar::{Algorithm, DiffOp, capture_diff_slices};

use crate::columns::Line;

/// The lines of two runs, in pairs.
pub(super) struct Alignment<'a> {
    /// The rows before the first difference.
    pub before: Vec<Row<'a>>,
    /// The rows from the first difference on. Empty if the runs have the same lines.
    pub after: Vec<Row<'a>>,
}

/// A line of each run, or of only one.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    pub lines: [Option<&'a Line>; 2],
    pub likeness: Likeness,
}

/// How the lines of a row compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    /// Time, node and text are equal.
    Equal,
    /// Only the times differ.
    Shifted,
    /// The nodes or the texts differ, or one run has no line here.
    Different,
}

impl<'a> Alignment<'a> {
    /// Pairs at most `most` lines of each run from the first difference on. The work grows with the square of `most`.
    pub fn new([left, right]: [&'a [Line]; 2], most: usize) -> Self {
        let pairs = left.iter().zip(right).map(|(left, right)| Row::pair(left, right));
        let before: Vec<_> = pairs.take_while(|row| row.likeness == Likeness::Equal).collect();
        let [left, right] = [left, right].map(|lines| &lines[before.len()..lines.len().min(before.len() + most)]);
        // Numbers are compared faster than texts. The time is no part of the keys.
        let mut numbers = BTreeMap::new();
        let [left_keys, right_keys] = [left, right].map(|lines| {
            let number = |line: &'a Line| {
                let next = numbers.len();
                *numbers.entry((line.node, &line.text)).or_insert(next)
            };
            lines.iter().map(number).collect::<Vec<_>>()
        });
        let mut after = Vec::new();
        for operation in capture_diff_slices(Algorithm::Myers, &left_keys, &right_keys) {
            let (_, old, new) = operation.as_tag_tuple();
            let (left, right) = (&left[old], &right[new]);
            after.extend((0..left.len().max(right.len())).map(|index| match operation {
                DiffOp::Equal { .. } => Row::pair(&left[index], &right[index]),
                _ => Row { lines: [left.get(index), right.get(index)], likeness: Likeness::Different },
            }));
        }
        Self { before, after }
    }
}

impl<'a> Row<'a> {
    pub fn pair(one: &'a Line, other: &'a Line) -> Self {
        let likeness = if (one.node, &one.text) != (other.node, &other.text) {
            Likeness::Different
        } else if one.moment.at != other.moment.at {
            Likeness::Shifted
        } else {
            Likeness::Equal
        };
        Self { lines: [Some(one), Some(other)], likeness }
    }
}
