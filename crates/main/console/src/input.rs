//! Reads the lines that users type at the prompt of `master`, or at the console of a server or client. On a terminal it
//! uses a line editor.
//!
//! Lines are read on a thread of their own ([`InputLines::on_a_thread`]), which blocks until the user has typed one.
//! Without a terminal there is no prompt, and nothing is echoed.
//!
//! A line has at most [`limits::SCRIPT_LINE_BYTES`]. Without a line editor a longer one is skipped, and never held in
//! memory as a whole.

use std::io::{self, BufRead, IsTerminal as _, Read as _, Write as _};
use std::ops::ControlFlow;
use std::thread::{self, JoinHandle};

use splitbrain_core::base::{SystemError, limits};

use crate::editor::{ConsoleInput, LineEditor, Typing, UnreadableLine};
use crate::terminal::{LastLine, Printer, Screen, Terminal};

/// Standard input that has been opened, with its terminal.
pub struct OpenedInput {
    /// The lines that are typed.
    pub lines: InputLines,
    /// Prints without disturbing the line that is being typed.
    pub printer: Printer,
    /// Restores the mode of the terminal when it is dropped.
    pub terminal: Terminal,
}

/// The lines of standard input.
pub struct InputLines {
    typing: Typing,
    source: InputSource,
    screen: Screen,
    number: usize,
    /// Whether more lines are read after [`ConsoleInput::Interrupted`].
    continues_after_interrupt: bool,
}

/// The source of lines.
enum InputSource {
    /// A terminal with a line editor.
    Editor(Box<LineEditor>),
    /// A terminal that cannot move its cursor: it has a prompt, and no line editor.
    BareTerminal,
    /// A file or a pipe.
    Pipe,
}

impl InputLines {
    /// Opens standard input. On a terminal, `typing` has the prompt and the completion of each line, and `history` is
    /// the name of the program under which lines are remembered.
    ///
    /// # Errors
    /// The terminal cannot be used, or no thread can be started.
    pub fn open(typing: &Typing, history: &str) -> Result<OpenedInput, SystemError> {
        let screen = Screen::free();
        let terminal = Terminal::found(screen.clone());
        // If only standard input is a terminal, a prompt on standard output would end up in a file or a pipe.
        let (source, printer) = if io::stdin().is_terminal() && io::stdout().is_terminal() {
            on_a_terminal(typing, history, &screen)
                .map_err(SystemError::while_trying(|| "use the terminal".to_owned()))?
        } else {
            (InputSource::Pipe, Printer::plain(screen.clone()))
        };
        let lines = Self { typing: typing.clone(), source, screen, number: 0, continues_after_interrupt: false };
        Ok(OpenedInput { lines, printer, terminal })
    }

    /// Reads on after ^C on an empty line, which otherwise is the last event.
    #[must_use]
    pub fn going_on_after_interruptions(self) -> Self {
        Self { continues_after_interrupt: true, ..self }
    }

    /// Starts a thread that reads lines, and gives each event to `take`. The next line is read when `take` returns. The
    /// thread ends with the input, or when `take` breaks.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn on_a_thread(
        self,
        take: impl FnMut(ConsoleInput) -> ControlFlow<()> + Send + 'static,
    ) -> Result<JoinHandle<()>, SystemError> {
        let thread = thread::Builder::new().name("lines".to_owned()).spawn(move || self.forward_to(take));
        thread.map_err(SystemError::while_trying(|| "start the input thread".to_owned()))
    }

    /// Passes each event to `take`, until the input ends or `take` breaks.
    fn forward_to(mut self, mut take: impl FnMut(ConsoleInput) -> ControlFlow<()>) {
        let last = loop {
            let typed = self.read_line();
            match typed {
                ConsoleInput::Line { .. } | ConsoleInput::BlockDropped => {}
                ConsoleInput::Interrupted if self.continues_after_interrupt => {}
                ConsoleInput::Interrupted | ConsoleInput::End | ConsoleInput::Failed(_) => break typed,
            }
            if take(typed).is_break() {
                return;
            }
        };
        // The line editor is closed before the last event: as long as it exists, printed lines may wait for its next
        // prompt.
        drop(self);
        let _has_ended = take(last);
    }

    /// Waits for the next event at standard input. On a terminal it shows the prompt.
    fn read_line(&mut self) -> ConsoleInput {
        let number = self.number + 1;
        let read = match &mut self.source {
            InputSource::Pipe => read_bounded_line(&mut io::stdin().lock(), number),
            InputSource::BareTerminal if self.screen.is_closed() => Ok(ConsoleInput::End),
            InputSource::BareTerminal => {
                write_prompt(&self.typing.prompt()).and_then(|()| read_bounded_line(&mut io::stdin().lock(), number))
            }
            InputSource::Editor(editor) => edit_line(editor, &self.screen, number),
        };
        if let Ok(ConsoleInput::Line { .. }) = read {
            self.number = number;
        }
        read.map_err(SystemError::while_trying(|| "read from standard input".to_owned()))
            .unwrap_or_else(ConsoleInput::Failed)
    }
}

/// Returns the source and the printer for a terminal, with a line editor if the terminal can have one.
fn on_a_terminal(typing: &Typing, history: &str, screen: &Screen) -> io::Result<(InputSource, Printer)> {
    let shown = screen.clone();
    let when_shown = move || _ = shown.change(LastLine::Prompt);
    let mut editor = LineEditor::open(typing, history, when_shown)?;
    match editor.external_printer() {
        Some(external_printer) => {
            let printer = Printer::above_prompt(external_printer, screen.clone())?;
            Ok((InputSource::Editor(Box::new(editor)), printer))
        }
        None => Ok((InputSource::BareTerminal, Printer::plain(screen.clone()))),
    }
}

/// Reads the next line with the line editor.
fn edit_line(editor: &mut LineEditor, screen: &Screen, number: usize) -> io::Result<ConsoleInput> {
    // After the terminal was restored, the editor must not change its mode again.
    while screen.change(LastLine::PromptPending) {
        let read = editor.read(number);
        screen.change(LastLine::Free);
        // After a dropped line the user gets a new prompt.
        if let Some(input) = read? {
            return Ok(input);
        }
    }
    Ok(ConsoleInput::End)
}

fn write_prompt(prompt: &str) -> io::Result<()> {
    io::stdout().write_all(prompt.as_bytes())?;
    io::stdout().flush()
}

/// Reads the next line without its end, LF or CRLF. The last line may have no end.
fn read_bounded_line(reader: &mut impl BufRead, number: usize) -> io::Result<ConsoleInput> {
    /// The length of the longest line, with CRLF.
    const MAX_BYTES: usize = limits::SCRIPT_LINE_BYTES + 2;
    let mut line = Vec::new();
    reader.by_ref().take(MAX_BYTES as u64).read_until(b'\n', &mut line)?;
    if line.is_empty() {
        return Ok(ConsoleInput::End);
    }
    if line.len() == MAX_BYTES && !line.ends_with(b"\n") {
        // The rest of the line is skipped without storing it, so that the next line can be read.
        reader.skip_until(b'\n')?;
    }
    line.pop_if(|last| *last == b'\n');
    line.pop_if(|last| *last == b'\r');
    let text = if line.len() > limits::SCRIPT_LINE_BYTES {
        Err(UnreadableLine::TooLong)
    } else {
        String::from_utf8(line).map_err(|_| UnreadableLine::NotUtf8)
    };
    Ok(ConsoleInput::Line { number, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_of(bytes: &[u8]) -> Vec<Result<String, UnreadableLine>> {
        // With pieces of seven bytes, most lines arrive in several reads.
        let mut reader = io::BufReader::with_capacity(7, bytes);
        let mut next = || match read_bounded_line(&mut reader, 1).expect("a slice can be read") {
            ConsoleInput::Line { text, .. } => Some(text),
            _ => None,
        };
        std::iter::from_fn(&mut next).collect()
    }

    #[test]
    fn a_line_ends_with_lf_or_crlf_or_with_the_input() {
        let ok = |text: &str| Ok(text.to_owned());
        assert_eq!(lines_of(b""), []);
        assert_eq!(lines_of(b"\n"), [ok("")]);
        assert_eq!(lines_of(b"get 'a'\r\n\nput 'a' 1"), [ok("get 'a'"), ok(""), ok("put 'a' 1")]);
        assert_eq!(lines_of("größe\n".as_bytes()), [ok("größe")]);
    }

    #[test]
    fn invalid_utf8_and_overlong_lines_are_skipped() {
        let longest = vec![b'a'; limits::SCRIPT_LINE_BYTES];
        let input = [longest.as_slice(), b"\r\n", &longest, b"b\nc\n\xff\xfe\nd\n", &longest, &longest].concat();
        let read = lines_of(&input);
        assert!(read[0].as_ref().is_ok_and(|line| line.len() == limits::SCRIPT_LINE_BYTES));
        let [too_long, not_utf8] = [UnreadableLine::TooLong, UnreadableLine::NotUtf8].map(Err);
        assert_eq!(read[1..], [too_long.clone(), Ok("c".to_owned()), not_utf8, Ok("d".to_owned()), too_long]);
    }
}
