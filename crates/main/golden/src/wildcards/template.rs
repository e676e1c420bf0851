//! Parses a golden file with wildcards.

use std::ops::Range;

use crate::wildcards::pattern::{Pattern, WildcardError};

/// A parsed golden file with wildcards.
pub(super) struct Template<'a> {
    /// All lines of the file, without line breaks.
    pub(super) raw: Vec<&'a str>,
    /// The lines that are compared.
    pub(super) slots: Vec<TemplateLine>,
    /// The unordered blocks.
    pub(super) blocks: Vec<UnorderedBlock>,
}

/// A line of the golden file that is compared.
pub(super) struct TemplateLine {
    /// The number of the line, from 1.
    pub(super) line: usize,
    pub(super) pattern: Pattern,
    /// The index of the unordered block that contains the line.
    pub(super) block: Option<usize>,
}

/// Lines that match in any order.
pub(super) struct UnorderedBlock {
    /// The line number of `# unordered`.
    pub(super) line: usize,
    /// The line number of `# end`.
    pub(super) end: usize,
    /// The indices of the block's lines among the compared lines.
    pub(super) slots: Range<usize>,
}

impl<'a> Template<'a> {
    /// Parses a golden file.
    ///
    /// # Errors
    /// If a wildcard has an invalid name, or blocks are nested or unclosed.
    pub(super) fn read(golden: &'a str) -> Result<Self, WildcardError> {
        let mut template = Self { raw: golden.lines().collect(), slots: Vec::new(), blocks: Vec::new() };
        // The line number and the first slot of the block whose `# end` is still to come.
        let mut open: Option<(usize, usize)> = None;
        for (line, raw) in (1..).zip(golden.lines()) {
            let fault = |what: String| WildcardError { line, what };
            match raw.strip_prefix('#').map(str::trim) {
                None => {
                    let pattern = Pattern::read(raw).map_err(fault)?;
                    // Blocks are stored when they end, so the open block will have the next index.
                    let block = open.map(|_| template.blocks.len());
                    template.slots.push(TemplateLine { line, pattern, block });
                }
                Some("unordered") => {
                    if let Some((outer, _)) = open.replace((line, template.slots.len())) {
                        return Err(fault(format!(
                            "`# unordered` blocks cannot be nested; close the one on line {outer} with `# end` first"
                        )));
                    }
                }
                Some("end") => {
                    let Some((begin, first)) = open.take() else {
                        return Err(fault("`# end` has no matching `# unordered`".to_owned()));
                    };
                    template.blocks.push(UnorderedBlock { line: begin, end: line, slots: first..template.slots.len() });
                }
                // A comment.
                Some(_) => {}
            }
        }
        match open {
            None => Ok(template),
            Some((line, _)) => Err(WildcardError { line, what: "`# unordered` has no matching `# end`".to_owned() }),
        }
    }
}

impl UnorderedBlock {
    /// Returns whether the line with this index, from 0, is after `# unordered` and not after `# end`. `line` and `end`
    /// are numbers from 1, and thereby the indices of the lines after these marks.
    pub(super) fn holds(&self, position: usize) -> bool {
        (self.line..self.end).contains(&position)
    }
}
