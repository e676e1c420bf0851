//! Assigns the lines of a run to the lines of a golden file with wildcards.
//!
//! First all lines are aligned by shape, as if names matched any text. In an unordered block each line may match any
//! line of the block. Then names are bound from the first line to the last, and each block is matched as a set. If the
//! run matches, the first step has already aligned it line by line, so two steps lose nothing.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::difference::{AlignmentStep, align};
use crate::header::Header;
use crate::wildcards::pattern::{Bindings, Pattern, WildcardError};
use crate::wildcards::template::{Template, TemplateLine, UnorderedBlock};
use crate::wildcards::unordered::{Shapes, match_block};

/// A line of the golden file or of the run, with the result of the comparison.
pub(super) enum PlacedLine<'a> {
    /// A comment of the golden file.
    Comment(&'a str),
    /// A line of the golden file that matches a line of the run.
    Kept(&'a str),
    /// A line of the golden file that matches no line of the run. The remark has the values of its names.
    Missing { raw: &'a str, remark: Option<String> },
    /// A line of the run that matches no line of the golden file.
    Extra(&'a str),
}

/// What a line of the run may be aligned with.
enum Expected<'a> {
    Line(&'a Pattern),
    /// Any line of the unordered block with this index.
    Block(usize, &'a Shapes<'a>),
}

/// A line of the run, with a cache of whether it has the shape of a line in each block.
struct FoundLine<'a> {
    text: &'a str,
    blocks: RefCell<BTreeMap<usize, bool>>,
}

/// Lines are equal for `align` if they have the expected shape.
impl PartialEq<Expected<'_>> for FoundLine<'_> {
    fn eq(&self, expected: &Expected<'_>) -> bool {
        match expected {
            Expected::Line(pattern) => pattern.has_shape_of(self.text),
            Expected::Block(block, shapes) => {
                *self.blocks.borrow_mut().entry(*block).or_insert_with(|| shapes.match_any(self.text))
            }
        }
    }
}

/// Aligns all lines of a golden file and of a run, and returns them in one order.
///
/// # Errors
/// If the golden file is malformed, or a block has too many lines with wildcards, or can be matched in too many ways.
pub(super) fn place<'a>(golden: &'a str, found: &'a str) -> Result<Vec<PlacedLine<'a>>, WildcardError> {
    let template = Template::read(golden)?;
    let found: Vec<_> = found.split_terminator('\n').collect();
    let shapes: Vec<_> = template.blocks.iter().map(|block| Shapes::of(&template, block)).collect::<Result<_, _>>()?;
    let expected: Vec<_> = template.slots.iter().map(|slot| expected(slot, &shapes)).collect();
    let lines: Vec<_> = found.iter().map(|text| FoundLine { text, blocks: RefCell::default() }).collect();
    let steps = align(&expected, &lines);
    let mut placer =
        LinePlacer { template: &template, found: &found, bindings: Bindings::default(), next: 0, placed: Vec::new() };
    // New lines of the run must not get before the header, which says that the file has wildcards.
    let first_lines = Header::of(golden).text.lines().count().max(1);
    placer.place_comments(template.raw.len().min(first_lines));
    let mut rest = steps.as_slice();
    while let Some(&step) = rest.first() {
        let block = slot_of(step).and_then(|slot| template.slots[slot].block);
        if let Some(block) = block {
            let length = length_of_block(rest, &template.blocks[block]);
            placer.place_block(block, &rest[..length])?;
            rest = &rest[length..];
        } else {
            placer.place_line(step);
            rest = &rest[1..];
        }
    }
    placer.place_comments(template.raw.len());
    Ok(placer.placed)
}

fn expected<'a>(slot: &'a TemplateLine, shapes: &'a [Shapes<'a>]) -> Expected<'a> {
    match slot.block {
        None => Expected::Line(&slot.pattern),
        Some(block) => Expected::Block(block, &shapes[block]),
    }
}

fn slot_of(step: AlignmentStep) -> Option<usize> {
    match step {
        AlignmentStep::Both { golden, .. } | AlignmentStep::Golden(golden) => Some(golden),
        AlignmentStep::Found(_) => None,
    }
}

fn found_of(step: AlignmentStep) -> Option<usize> {
    match step {
        AlignmentStep::Both { found, .. } | AlignmentStep::Found(found) => Some(found),
        AlignmentStep::Golden(_) => None,
    }
}

/// Returns how many steps belong to the block. These are the steps up to its last line, and then as many extra lines of
/// the run as lines of the block are missing.
fn length_of_block(steps: &[AlignmentStep], block: &UnorderedBlock) -> usize {
    let is_inside = |step: &AlignmentStep| slot_of(*step).is_some_and(|slot| block.slots.contains(&slot));
    let end = steps.iter().rposition(is_inside).map_or(0, |last| last + 1);
    let missing = steps[..end].iter().filter(|step| matches!(step, AlignmentStep::Golden(_))).count();
    let extra = steps[..end].iter().filter(|step| matches!(step, AlignmentStep::Found(_))).count();
    let room = missing.saturating_sub(extra);
    end + steps[end..].iter().take(room).take_while(|step| matches!(step, AlignmentStep::Found(_))).count()
}

/// Goes through the aligned lines, binds names, and records the result for each line.
struct LinePlacer<'t, 'a> {
    template: &'t Template<'a>,
    found: &'t [&'a str],
    bindings: Bindings,
    /// The index of the next line of the golden.
    next: usize,
    placed: Vec<PlacedLine<'a>>,
}

impl<'a> LinePlacer<'_, 'a> {
    fn place_line(&mut self, step: AlignmentStep) {
        match step {
            AlignmentStep::Golden(slot) => self.place_missing(slot, None),
            AlignmentStep::Found(found) => self.place_extra(self.found[found], None),
            AlignmentStep::Both { golden: slot, found } => {
                let TemplateLine { line, pattern, block: _ } = &self.template.slots[slot];
                if pattern.bind(self.found[found], *line, &mut self.bindings).is_some() {
                    self.place_kept(slot);
                } else {
                    // The shapes match, but a name has another value.
                    self.place_missing(slot, self.bindings.describe(pattern.names()));
                    self.place_extra(self.found[found], None);
                }
            }
        }
    }

    fn place_block(&mut self, block: usize, steps: &[AlignmentStep]) -> Result<(), WildcardError> {
        let Self { template, found, .. } = *self;
        let of_block = &template.blocks[block];
        let lines: Vec<_> = steps.iter().filter_map(|step| found_of(*step)).map(|at| found[at]).collect();
        let unmatched = match_block(&template.slots[of_block.slots.clone()], &lines, &mut self.bindings)
            .map_err(|ways| WildcardError { line: of_block.line, what: ways.to_string() })?;
        for slot in of_block.slots.clone() {
            let TemplateLine { line, pattern, block: _ } = &template.slots[slot];
            if unmatched.missing.contains(line) {
                self.place_missing(slot, self.bindings.describe(pattern.names()));
            } else {
                self.place_kept(slot);
            }
        }
        for line in unmatched.extra {
            self.place_extra(line, Some(block));
        }
        Ok(())
    }

    fn place_kept(&mut self, slot: usize) {
        let raw = self.next_raw(slot);
        self.placed.push(PlacedLine::Kept(raw));
    }

    fn place_missing(&mut self, slot: usize, remark: Option<String>) {
        let raw = self.next_raw(slot);
        self.placed.push(PlacedLine::Missing { raw, remark });
    }

    /// Records a line of the run that matches nothing. `block` is the unordered block in which it occurred.
    fn place_extra(&mut self, line: &'a str, block: Option<usize>) {
        // An extra line from outside the last block must not end up inside it.
        let blocks = self.template.blocks.iter().enumerate();
        let others = blocks.filter(|(at, one)| Some(*at) != block && one.holds(self.next));
        let end = others.map(|(_, block)| block.end).max().unwrap_or(self.next);
        self.place_comments(end);
        self.placed.push(PlacedLine::Extra(line));
    }

    /// Records the comments before a compared line of the golden file, and returns that line.
    fn next_raw(&mut self, slot: usize) -> &'a str {
        let at = self.template.slots[slot].line - 1;
        self.place_comments(at);
        self.next += 1;
        self.template.raw[at]
    }

    /// Records the comment lines before the index `end`.
    fn place_comments(&mut self, end: usize) {
        self.placed.extend(self.template.raw[self.next..end].iter().map(|raw| PlacedLine::Comment(raw)));
        self.next = end;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Aligning compares the same lines repeatedly. The cache keeps that from taking longer for long blocks.
    #[test]
    fn a_line_is_compared_with_a_block_once() {
        let template = Template::read("# unordered\na *\nb\n# end\n# unordered\n# end\n").unwrap();
        let [whole, empty] = [0, 1].map(|block| Shapes::of(&template, &template.blocks[block]).unwrap());
        let line = FoundLine { text: "a 1", blocks: RefCell::default() };
        assert!(line == Expected::Block(0, &whole));
        assert!(line == Expected::Block(0, &empty), "it is compared again");
        assert!(line != Expected::Block(1, &empty));
    }
}
