//! The part of a program's output that checks can see.
//!
//! It starts anew when a line is typed at the program, so that a check sees the response to that line. A line that is
//! typed at another program drops only what a check has seen, so that a second check cannot pass on old output.

use splitbrain_core::base::limits::CONSOLE_BYTES;

/// What a program has printed lately.
#[derive(Debug, Default)]
pub struct ConsoleOutput {
    text: String,
    /// How many bytes of the text a check has seen. `None` if there was no check.
    checked: Option<usize>,
    is_truncated: bool,
    /// Grows with each change.
    version: u64,
}

impl ConsoleOutput {
    /// Returns the output.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text[self.start_of_last(CONSOLE_BYTES)..]
    }

    /// Returns whether the start of the output is missing, because it has grown too long.
    #[must_use]
    pub fn is_truncated(&self) -> bool {
        self.is_truncated || self.text.len() > CONSOLE_BYTES
    }

    /// Returns a number that changes with the output.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Records that a check has seen the output so far.
    pub fn note_check(&mut self) {
        self.checked = Some(self.text.len());
    }

    pub(in crate::cluster) fn append(&mut self, text: &str) {
        self.text.push_str(text);
        self.version += u64::from(!text.is_empty());
        // Dropping in large parts keeps the cost linear.
        if self.text.len() > 2 * CONSOLE_BYTES {
            let dropped = self.start_of_last(CONSOLE_BYTES);
            self.text.drain(..dropped);
            (self.checked, self.is_truncated) = (self.checked.and_then(|it| it.checked_sub(dropped)), true);
        }
    }

    /// Drops the output that a check has seen.
    pub(in crate::cluster) fn drop_checked(&mut self) {
        if let Some(checked) = self.checked.take() {
            self.text.drain(..checked);
            (self.is_truncated, self.version) = (false, self.version + 1);
        }
    }

    fn start_of_last(&self, bytes: usize) -> usize {
        let start = self.text.len().saturating_sub(bytes);
        (start..).find(|at| self.text.is_char_boundary(*at)).unwrap_or(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_checked_output_is_dropped() {
        let mut output = ConsoleOutput::default();
        output.append("one\n");
        output.drop_checked();
        assert_eq!(output.text(), "one\n");
        output.note_check();
        output.append("two\n");
        assert_eq!(output.text(), "one\ntwo\n");
        output.drop_checked();
        assert_eq!(output.text(), "two\n");
    }

    #[test]
    fn long_output_keeps_its_end_in_whole_characters() {
        let mut output = ConsoleOutput::default();
        output.note_check();
        for _ in 0..3 {
            output.append(&"\u{20ac}".repeat(CONSOLE_BYTES / 3 + 1));
            assert!(output.is_truncated());
            assert_eq!(output.text().len(), CONSOLE_BYTES / 3 * 3);
        }
        output.drop_checked();
        assert!(output.is_truncated(), "the check has not seen what is missing");
        output.note_check();
        output.drop_checked();
        assert_eq!((output.text(), output.is_truncated()), ("", false));
    }
}
