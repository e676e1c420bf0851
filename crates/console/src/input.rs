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

use crate::editor::{LineEditor, Typed, Typing, UnreadableLine};
use crate::terminal::{LastLine, Printer, Screen, Terminal};

/// An event at standard input.
#[derive(Debug)]
pub enum ConsoleInput {
    /// A line, without its end.
    Line {
        /// The number of the line, from 1.
        number: usize,
        /// The text, or the reason why the line cannot be read.
        text: Result<String, UnreadableLine>,
    },
    /// The user pressed ^C on an empty line in a block, which is dropped. More lines may follow.
    BlockDropped,
    /// The end of the input.
    End,
    /// The user pressed ^C on an empty line outside of a block. Without a line editor ^C is a signal, and not an event
    /// here.
    Interrupted,
    /// Reading failed. No more lines follow.
    Failed(SystemError),
}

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
    goes_on_after_interruption: bool,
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
        let lines = Self { typing: typing.clone(), source, screen, number: 0, goes_on_after_interruption: false };
        Ok(OpenedInput { lines, printer, terminal })
    }

    /// Reads on after ^C on an empty line, which otherwise is the last event.
    #[must_use]
    pub fn going_on_after_interruptions(self) -> Self {
        Self { goes_on_after_interruption: true, ..self }
    }

    /// Starts a thread that reads lines, and gives each event to `take`. The next line is read when `take` returns. The
    /// thread ends with the input, or when `take` breaks.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn on_a_thread(
        mut self,
        mut take: impl FnMut(ConsoleInput) -> ControlFlow<()> + Send + 'static,
    ) -> Result<JoinHandle<()>, SystemError> {
        let read = move || {
            let last = loop {
                let typed = self.read_line();
                match typed {
                    ConsoleInput::Line { .. } | ConsoleInput::BlockDropped => {}
                    ConsoleInput::Interrupted if self.goes_on_after_interruption => {}
                    ConsoleInput::Interrupted | ConsoleInput::End | ConsoleInput::Failed(_) => break typed,
                }
                if take(typed).is_break() {
                    return;
                }
            };
            // The line editor is closed before the last event: as long as it exists, printed lines may wait for its
            // next prompt.
            drop(self);
            let _has_ended = take(last);
        };
        let thread = thread::Builder::new().name("lines".to_owned()).spawn(read);
        thread.map_err(SystemError::while_trying(|| "start the input thread".to_owned()))
    }

    /// Waits for the next event at standard input. On a terminal it shows the prompt, and again after a dropped line.
    fn read_line(&mut self) -> ConsoleInput {
        loop {
            match self.read_typed() {
                // The user types the line again, at a new prompt.
                Ok(Typed::Dropped) => {}
                Ok(Typed::Line(text)) => {
                    self.number += 1;
                    return ConsoleInput::Line { number: self.number, text };
                }
                Ok(Typed::End) => return ConsoleInput::End,
                Ok(Typed::BlockDropped) => return ConsoleInput::BlockDropped,
                Ok(Typed::Interrupted) => return ConsoleInput::Interrupted,
                Err(source) => {
                    return ConsoleInput::Failed(SystemError {
                        attempt: "read from standard input".to_owned(),
                        source,
                    });
                }
            }
        }
    }

    /// Reads one line from the source.
    fn read_typed(&mut self) -> io::Result<Typed> {
        match &mut self.source {
            InputSource::Pipe => take_line(&mut io::stdin().lock()),
            InputSource::BareTerminal if self.screen.is_closed() => Ok(Typed::End),
            InputSource::BareTerminal => {
                write_prompt(&self.typing.prompt()).and_then(|()| take_line(&mut io::stdin().lock()))
            }
            InputSource::Editor(editor) => edit_line(editor, &self.screen),
        }
    }
}

/// Returns the source and the printer for a terminal, with a line editor if the terminal can have one.
fn on_a_terminal(typing: &Typing, history: &str, screen: &Screen) -> io::Result<(InputSource, Printer)> {
    let shown = screen.clone();
    let when_shown = move || _ = shown.change(LastLine::Prompt);
    let mut editor = LineEditor::open(typing, history, when_shown)?;
    match editor.external_printer() {
        Some(beside) => {
            let printer = Printer::beside(beside, screen.clone())?;
            Ok((InputSource::Editor(Box::new(editor)), printer))
        }
        None => Ok((InputSource::BareTerminal, Printer::plain(screen.clone()))),
    }
}

/// Reads the next line with the line editor.
fn edit_line(editor: &mut LineEditor, screen: &Screen) -> io::Result<Typed> {
    // After the terminal was restored, the editor must not change its mode again.
    if !screen.change(LastLine::Coming) {
        return Ok(Typed::End);
    }
    let read = editor.read();
    screen.change(LastLine::Free);
    match read {
        Ok(Typed::Line(Ok(line))) if line.len() > limits::SCRIPT_LINE_BYTES => {
            Ok(Typed::Line(Err(UnreadableLine::TooLong)))
        }
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(Typed::Line(Err(UnreadableLine::NotUtf8))),
        read => read,
    }
}

fn write_prompt(prompt: &str) -> io::Result<()> {
    io::stdout().write_all(prompt.as_bytes())?;
    io::stdout().flush()
}

/// Reads the next line without its end, LF or CRLF. The last line may have no end.
fn take_line(reader: &mut impl BufRead) -> io::Result<Typed> {
    /// The length of the longest line, with CRLF.
    const MOST: usize = limits::SCRIPT_LINE_BYTES + 2;
    let mut line = Vec::new();
    reader.by_ref().take(MOST as u64).read_until(b'\n', &mut line)?;
    if line.is_empty() {
        return Ok(Typed::End);
    }
    if line.len() == MOST && !line.ends_with(b"\n") {
        // The rest of the line is skipped without storing it, so that the next line can be read.
        reader.skip_until(b'\n')?;
    }
    line.pop_if(|last| *last == b'\n');
    line.pop_if(|last| *last == b'\r');
    Ok(Typed::Line(if line.len() > limits::SCRIPT_LINE_BYTES {
        Err(UnreadableLine::TooLong)
    } else {
        String::from_utf8(line).map_err(|_| UnreadableLine::NotUtf8)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_of(bytes: &[u8]) -> Vec<Result<String, UnreadableLine>> {
        // With pieces of seven bytes, most lines arrive in several reads.
        let mut reader = io::BufReader::with_capacity(7, bytes);
        let mut next = || match take_line(&mut reader).expect("a slice can be read") {
            Typed::Line(line) => Some(line),
            Typed::Dropped | Typed::BlockDropped | Typed::End | Typed::Interrupted => None,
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
    fn what_is_no_text_or_too_long_is_refused_and_the_next_line_is_read() {
        let longest = vec![b'a'; limits::SCRIPT_LINE_BYTES];
        let input = [longest.as_slice(), b"\r\n", &longest, b"b\nc\n\xff\xfe\nd\n", &longest, &longest].concat();
        let read = lines_of(&input);
        assert!(read[0].as_ref().is_ok_and(|line| line.len() == limits::SCRIPT_LINE_BYTES));
        let [too_long, not_utf8] = [UnreadableLine::TooLong, UnreadableLine::NotUtf8].map(Err);
        assert_eq!(read[1..], [too_long.clone(), Ok("c".to_owned()), not_utf8, Ok("d".to_owned()), too_long]);
    }
}
