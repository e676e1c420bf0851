//! The part of a program's output that checks can see.
//!
//! It is reset when a line is typed at the program, so that a check sees the response to that line. After a line
//! that is typed at another program, what a check has seen is *old*, so that a second check cannot pass on it.

use splitbrain_core::base::limits::CONSOLE_BYTES;
use splitbrain_core::wire::assertion::without_sdk_banner;

/// What a program has printed since the last line that was typed at it.
#[derive(Debug, Default)]
pub struct ConsoleOutput {
    text: String,
    /// The offset of the end of `text`. All offsets count from the first byte that the program has printed.
    end: usize,
    /// The offset at which the last line was typed.
    typed: usize,
    /// The offset up to which a check has seen the output.
    checked: usize,
    /// The offset of the end of the old output.
    old: usize,
    /// The incomplete line before the first typed line. `None` until a line is typed.
    prompt: Option<String>,
    /// The first incomplete line after which the line of a `console` command was typed.
    query_prompt: String,
    /// The offset at which an action of the script first reached the program: see `simulation/startup_output.rs`.
    startup_end: Option<usize>,
    /// The offset at which a command began on the program's node, unless the program printed nothing while that ran.
    command_start: Option<usize>,
}

/// The output between an offset and the present.
#[derive(Clone, Copy, Debug)]
pub struct OutputView<'o> {
    /// Its last [`CONSOLE_BYTES`].
    pub text: &'o str,
    /// Whether there was more.
    pub is_truncated: bool,
    /// How many bytes the program has printed in all.
    pub end: usize,
}

impl ConsoleOutput {
    /// Returns all output since the last typed line.
    #[must_use]
    pub fn all(&self) -> OutputView<'_> {
        self.since(self.typed)
    }

    /// Returns the part of that which is not old.
    #[must_use]
    pub fn recent(&self) -> OutputView<'_> {
        self.since(self.typed.max(self.old))
    }

    /// Returns whether a line has ever been typed at the program.
    #[must_use]
    pub fn has_had_input(&self) -> bool {
        self.prompt.is_some()
    }

    /// Returns [all output](Self::all) without the SDK's banner and the next prompt.
    #[must_use]
    pub fn response(&self) -> String {
        let text = without_sdk_banner(self.all().text);
        let text = text.trim_end();
        let prompt = self.prompt.as_deref().unwrap_or_default();
        text.strip_suffix(prompt).unwrap_or(text).trim().to_owned()
    }

    /// Returns whether the program has printed something since an action of the script first reached it.
    #[must_use]
    pub fn has_responded(&self) -> bool {
        self.has_text_after(self.startup_end)
    }

    /// Returns whether the program has printed something while a command ran on its node.
    #[must_use]
    pub fn has_printed_during_command(&self) -> bool {
        self.has_text_after(self.command_start)
    }

    fn has_text_after(&self, offset: Option<usize>) -> bool {
        offset.is_some_and(|offset| !self.since(offset).text.trim().is_empty())
    }

    pub(crate) fn note_command_start(&mut self) {
        self.command_start.get_or_insert(self.end);
    }

    pub(crate) fn note_command_end(&mut self) {
        let has_printed_nothing = self.command_start == Some(self.end);
        if has_printed_nothing {
            self.command_start = None;
        }
    }

    pub(crate) fn is_starting(&self) -> bool {
        self.startup_end.is_none()
    }

    pub(crate) fn end_startup(&mut self) {
        self.startup_end.get_or_insert(self.end);
    }

    /// Records that a check has seen the output so far.
    pub fn note_check(&mut self) {
        self.checked = self.end;
    }

    pub(crate) fn append(&mut self, text: &str) {
        self.text.push_str(text);
        self.end += text.len();
        // Dropping in large parts keeps the cost linear.
        if self.text.len() > 2 * CONSOLE_BYTES {
            let kept = last_bytes(&self.text, CONSOLE_BYTES).len();
            self.text.drain(..self.text.len() - kept);
        }
    }

    /// Records that a line is typed at the program.
    pub fn note_own_line(&mut self) {
        if self.prompt.is_none() {
            self.prompt = Some(self.incomplete_line().trim().to_owned());
        }
        self.typed = self.end;
        self.end_startup();
    }

    /// Records that the line of a `console` command is typed at the program. Returns the offset of further output.
    pub(crate) fn note_query(&mut self) -> usize {
        // After a line that the program has ignored, its prompt stands twice. The first one is the better guide.
        if self.query_prompt.is_empty() {
            self.query_prompt = self.incomplete_line().trim().to_owned();
        }
        self.end
    }

    /// Returns a line of output without the prompts before it.
    #[must_use]
    pub fn without_prompts<'l>(&self, mut line: &'l str) -> &'l str {
        while !self.query_prompt.is_empty()
            && let Some(rest) = line.strip_prefix(&self.query_prompt)
        {
            line = rest.trim_start();
        }
        line
    }

    /// Returns the output after its first `offset` bytes, without prompts.
    #[must_use]
    pub fn lines_since(&self, offset: usize) -> String {
        let lines: Vec<_> = self.since(offset).text.lines().map(|line| self.without_prompts(line)).collect();
        lines.join("\n")
    }

    fn incomplete_line(&self) -> &str {
        self.text.rsplit('\n').next().unwrap_or_default()
    }

    /// Records that a line is typed at any program, which makes the checked output old.
    pub(crate) fn note_other_line(&mut self) {
        self.old = self.checked;
    }

    /// Returns the output after its first `offset` bytes.
    #[must_use]
    pub fn since(&self, offset: usize) -> OutputView<'_> {
        let length = self.end - offset;
        let text = last_bytes(&self.text, length.min(CONSOLE_BYTES));
        OutputView { text, is_truncated: length > CONSOLE_BYTES, end: self.end }
    }
}

impl<'o> OutputView<'o> {
    /// Returns the text that came after the output had `end` bytes, and `overlap` bytes before that.
    #[must_use]
    pub fn after(&self, end: usize, overlap: usize) -> &'o str {
        last_bytes(self.text, self.end.saturating_sub(end) + overlap)
    }
}

/// Returns the whole characters among the last bytes of a text.
fn last_bytes(text: &str, count: usize) -> &str {
    let mut start = text.len().saturating_sub(count);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    &text[start..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_checked_output_gets_old() {
        let mut output = ConsoleOutput::default();
        output.append("one\n");
        output.note_other_line();
        output.note_check();
        output.append("two\n");
        assert_eq!(output.recent().text, "one\ntwo\n");
        output.note_other_line();
        assert_eq!([output.all().text, output.recent().text], ["one\ntwo\n", "two\n"]);
        assert_eq!(output.all().after(5, 2), "\ntwo\n");
        output.note_own_line();
        assert_eq!([output.all().text, output.recent().text], ["", ""]);
    }

    #[test]
    fn long_output_keeps_its_end_in_whole_characters() {
        let mut output = ConsoleOutput::default();
        for _ in 0..3 {
            output.append(&"\u{20ac}".repeat(CONSOLE_BYTES / 3 + 1));
            assert!(output.all().is_truncated);
            assert_eq!(output.all().text.len(), CONSOLE_BYTES / 3 * 3);
        }
        output.note_check();
        output.note_other_line();
        assert_eq!([output.all().is_truncated, output.recent().is_truncated], [true, false]);
    }
}
