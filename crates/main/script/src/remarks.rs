//! Keeps the comments and blank lines of a script, so that the formatter can write them again.

use splitbrain_core::base::limits;

use crate::quoting::begins_comment;
use crate::words::SPACES;

/// A comment without its mark but with the spaces after that, or `None` for a blank line.
pub(super) type Remark = Option<Box<str>>;

/// The comments and blank lines with the numbers of their lines, in order.
pub(super) type LineRemarks = Vec<(usize, Remark)>;

/// The comments and blank lines of a script in order, each with its slot: `2 * index` before the command with this
/// index, and `2 * index + 1` after it on the same line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remarks(Vec<(usize, Remark)>);

impl Remarks {
    /// Assigns each comment on the line of a command to the last command of that line, and all other comments and blank
    /// lines to the next command. `commands` are the lines of the commands.
    pub(super) fn new(mut remarks: LineRemarks, commands: impl Iterator<Item = usize>) -> Self {
        let mut commands = commands.peekable();
        let mut next = 0;
        let mut last = None;
        for (position, remark) in &mut remarks {
            // `next` becomes the index of the first command after this line.
            while let Some(line) = commands.next_if(|command| command <= position) {
                next += 1;
                last = Some(line);
            }
            let follows_command = remark.is_some() && last == Some(*position);
            // The line number becomes a slot, so that no second list is allocated.
            *position = if follows_command { slot_after(next - 1) } else { slot_before(next) };
        }
        Self(remarks)
    }

    /// As [`new`](Self::new), for commands that are executed in another order than they are written. The remarks in the
    /// first `header_lines` lines are about the whole script, and stay at its top.
    pub(super) fn of_reordered(
        remarks: LineRemarks,
        commands: impl Iterator<Item = usize>,
        header_lines: usize,
    ) -> Self {
        let mut written: Vec<(usize, usize)> = commands.zip(0..).collect();
        written.sort_unstable();
        let header = remarks.partition_point(|(line, _)| *line <= header_lines);
        let Self(mut remarks) = Self::new(remarks, written.iter().map(|(line, _)| *line));
        for (slot, _) in &mut remarks[header..] {
            if let Some((_, index)) = written.get(*slot / 2) {
                *slot = if *slot % 2 == 0 { slot_before(*index) } else { slot_after(*index) };
            }
        }
        remarks.sort_by_key(|(slot, _)| *slot);
        Self(remarks)
    }

    /// Returns all comments, without their marks.
    pub fn comments(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|(_, remark)| remark.as_deref()).map(str::trim)
    }

    /// Returns the comments and blank lines before the command with this index, as lines of a script.
    pub(super) fn before(&self, index: usize) -> impl Iterator<Item = String> {
        self.in_slot(slot_before(index)).map(|line| line.map(marked).unwrap_or_default())
    }

    /// Returns the comment after the command with this index, with a space and a mark before it. The text is empty if
    /// there is none.
    pub(super) fn after(&self, index: usize) -> String {
        self.in_slot(slot_after(index)).flatten().map(|comment| format!(" {}", marked(comment))).collect()
    }

    fn in_slot(&self, slot: usize) -> impl Iterator<Item = Option<&str>> {
        let from = &self.0[self.0.partition_point(|(other, _)| *other < slot)..];
        from.iter().take_while(move |(other, _)| *other == slot).map(|(_, remark)| remark.as_deref())
    }
}

fn slot_before(command: usize) -> usize {
    2 * command
}

fn slot_after(command: usize) -> usize {
    2 * command + 1
}

/// Returns a comment with the mark that both notations have.
fn marked(comment: &str) -> String {
    format!("#{comment}")
}

/// Returns the comment of a line without a command, without its mark, or `Some(None)` for a blank line. `None` if the
/// line may have a command.
pub(super) fn remark(line: &str) -> Option<Option<&str>> {
    let text = line.trim_matches(SPACES);
    if text.is_empty() {
        return Some(None);
    }
    // An invalid comment is left to the parser, which reports it.
    if !begins_comment(text) || text.contains(is_control_except_tab) || text.len() > limits::SCRIPT_LINE_BYTES {
        return None;
    }
    Some(Some(comment_text(text)))
}

/// Returns a comment without its mark.
pub(super) fn comment_text(comment: &str) -> &str {
    comment.strip_prefix('#').or_else(|| comment.strip_prefix("//")).unwrap_or(comment).trim_end()
}

/// Returns whether a character is a control character other than a tab.
pub(super) fn is_control_except_tab(c: char) -> bool {
    c.is_control() && c != '\t'
}
